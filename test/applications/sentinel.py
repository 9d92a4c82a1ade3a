"""Like sentinel.js, for redis-py and Celery: `python3 sentinel.py CLIENT PORT...`.

`celery` fills a queue that has no worker, and `celery-results` calls `celery-worker`.
"""

import faulthandler
import gc
import itertools
import os
import sys
import time

import redis.retry

client, *ports = sys.argv[1:]
NAME = "mymaster"
TIMEOUTS = {"socket_timeout": 2, "socket_connect_timeout": 2}
SENTINEL_KWARGS = {**TIMEOUTS, "retry": None}


def fail_on_backoff(_seconds):
    print("redis-py is retrying a dead node instead of asking the next sentinel", file=sys.stderr)
    os._exit(1)


# A client that backs off does recover in the end, so the test would not notice it otherwise.
redis.retry.sleep = fail_on_backoff

if client == "redis-py":
    from redis.sentinel import Sentinel

    sentinels = [("127.0.0.1", int(port)) for port in ports]
    master = Sentinel(sentinels, sentinel_kwargs=SENTINEL_KWARGS, **TIMEOUTS).master_for(NAME)

    def write(n):
        master.sadd("written:redis-py", n)

else:
    from celery import Celery

    url = ";".join(f"sentinel://127.0.0.1:{port}" for port in ports)
    options = {"master_name": NAME, "sentinel_kwargs": SENTINEL_KWARGS, **TIMEOUTS}
    app = Celery("tasks", broker=url, backend=url)
    app.conf.update(
        broker_transport_options=options,
        result_backend_transport_options=options,
        redis_socket_timeout=2,
        redis_socket_connect_timeout=2,
    )

    @app.task(name="add")
    def add(n):
        app.backend.client.sadd("written:celery-results", n)

    def write(n):
        # Celery loses a task whose BRPOP reply is lost, so a worker's task counts once it has a result.
        if client == "celery-results":
            add.apply_async((n,), expires=4).get(timeout=4)
        else:
            add.apply_async((n,), task_id=str(n), queue="backlog", ignore_result=True)

    if client == "celery-worker":
        # With kombu 5.2.3 to 5.3, the event loop stops consuming after any reconnection
        # (https://github.com/celery/kombu/pull/2007).
        app.Worker(pool="solo", use_eventloop=False, without_mingle=True, without_gossip=True).start()
        sys.exit()

# The finalizer of a Celery result unsubscribes, which can deadlock if it interrupts redis-py while
# that holds a lock. So garbage is collected only between writes.
gc.disable()
for n in itertools.count():
    if n % 50 == 0:
        gc.collect()
    # Every socket has a timeout, so a write that hangs is stuck in the client. This shows where.
    faulthandler.dump_traceback_later(60)
    try:
        write(n)
        print(n, flush=True)
    except Exception as error:
        print(repr(error), file=sys.stderr)
    time.sleep(0.1)
