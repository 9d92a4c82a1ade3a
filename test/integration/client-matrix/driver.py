"""Drives redis-py. See client-matrix.test.ts for the protocol."""
import os
import sys

import redis
from redis.cluster import ClusterNode

HOST = "127.0.0.1"
mode, ports = sys.argv[1], [int(port) for port in sys.argv[2:]]
login = {
    "username": "app",
    "password": os.environ["PASSWORD"],
    "ssl": True,
    "ssl_ca_certs": os.environ["CA_FILE"],
}
if mode == "cluster":
    client = redis.RedisCluster(startup_nodes=[ClusterNode(HOST, port) for port in ports], **login)
elif mode == "sentinel":
    sentinel = redis.Sentinel([(HOST, port) for port in ports], sentinel_kwargs={**login, "retry": None})
    client = sentinel.master_for("mymaster", db=1, **login)
else:
    client = redis.Redis(HOST, ports[0], db=1, **login)


def run(verb, *keys):
    if verb == "read":
        values = map(client.get, keys) if mode == "cluster" else client.mget(keys)
        return b" ".join(values).decode()
    target = client if mode == "cluster" else client.pipeline(transaction=True)
    for key in keys:
        target.set(key, key)
    if mode != "cluster":
        target.execute()
    return "OK"


for line in sys.stdin:
    try:
        print(run(*line.split()), flush=True)
    except Exception as error:
        print(repr(error), flush=True)
