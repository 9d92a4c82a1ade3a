"""Calls every JSON method of redis-py. Arguments: the standard and the cluster address."""
import json
import os
import sys
import tempfile
import warnings

import redis
from redis.commands.json.commands import JSONCommands

warnings.simplefilter("ignore", DeprecationWarning)
METHODS = {name for name in vars(JSONCommands) if not name.startswith("_")}
BIKE = {"name": "Zoë", "gears": 3, "sold": False, "sizes": [48, 52], "bell": {"gears": "none"}}


def exercise(client, resp3, key, other):
    commands = client.json()
    called = set()

    def check(expected, method, *args, **options):
        called.add(method)
        actual = getattr(commands, method)(*args, **options)
        assert actual == expected, f"{method}{args}: {actual!r} instead of {expected!r}"

    client.delete(key, other)
    check(None, "set", key, "$", BIKE, xx=True)
    check(True, "set", key, "$", BIKE, nx=True)
    check(BIKE, "get", key)
    check("Zoë", "get", key, ".name", no_escape=True)
    check({"$..gears": [3, "none"], "$.sizes[?(@>50)]": [52]}, "get", key, "$..gears", "$.sizes[?(@>50)]")
    check([[3], None], "mget", [key, other], "$.gears")
    check(["object"] if resp3 else "object", "type", key)
    types = ["integer", "string"]
    check([types] if resp3 else types, "type", key, "$..gears")
    check([5, None], "numincrby", key, "$..gears", 2)
    check([7.5] if resp3 else 7.5, "nummultby", key, ".gears", 1.5)
    check([1], "toggle", key, "$.sold")
    check(False, "toggle", key, ".sold")
    check([None, 5], "strappend", key, "!", "$..gears")
    check(5, "strlen", key, ".bell.gears")
    check([4], "arrappend", key, "$.sizes", 56, 60)
    check(5, "arrinsert", key, ".sizes", 0, 44)
    check([2], "arrindex", key, "$.sizes", 52)
    check(60, "arrpop", key, ".sizes")
    check([2], "arrtrim", key, "$.sizes", 1, 2)
    check(2, "arrlen", key, ".sizes")
    check(["[", 48, 52], "resp", key, ".sizes")
    check(7, "debug", "MEMORY", key, ".sizes")
    check(list(BIKE), "objkeys", key)
    check([1], "objlen", key, "$.bell")
    check(1, "clear", key, "$.sizes")
    check(2, "delete", key, "$..gears")
    check(1, "forget", key, ".sold")
    check({"name": "Zoë", "sizes": [], "bell": {}}, "get", key)
    if "jsonset" in METHODS:
        check(True, "jsonset", other, ".", [2**63 - 1])
        check([2**63 - 1], "jsonget", other)
        check([2**63 - 1], "jsonmget", [other], "[0]")
    if "merge" in METHODS:
        check(True, "mset", [(key, "$.name", "Ida"), (other, "$", {"name": "Max"})])
        check(True, "merge", key, "$", {"sizes": None, "bell": {"loud": True}})
        check([{"name": "Ida", "bell": {"loud": True}}, {"name": "Max"}], "mget", [key, other], ".")
    with tempfile.TemporaryDirectory() as directory:
        os.chdir(directory)
        os.mkdir("bikes")
        with open("bikes/one.json", "w") as file:
            json.dump(BIKE, file)
        check(True, "set_file", other, "$", "bikes/one.json")
        check({"bikes/one.json": True}, "set_path", "$", "bikes")
        check(BIKE, "get", "bikes/one")
        os.chdir("/")
    assert called == METHODS, f"not called: {METHODS - called}"

    pipeline = commands.pipeline()
    pipeline.arrappend(key, "$.missing", 1)
    pipeline.get(other, "$.gears")
    assert pipeline.execute() == [[], [3]]


standard, cluster = (f"redis://{address}" for address in sys.argv[1:])
for protocol in [None, 2, 3] if redis.VERSION[0] >= 5 else [None]:
    options = {"decode_responses": True, **({"protocol": protocol} if protocol else {})}
    client = redis.Redis.from_url(standard, **options)
    exercise(client, protocol == 3, "py:{a}", "py:{b}")
    assert any("MEMORY" in line for line in client.json().debug("HELP"))
    exercise(redis.RedisCluster.from_url(cluster, **options), protocol == 3, "{py}a", "{py}b")
print(redis.__version__)
