"""The Celery load of the `sequential` benchmark, which sends a task and waits for its result.

Usage: REDIS_URL=redis://... WARM_UP_TASKS=N TASKS=N python3 celery_load.py. Prints JSON metrics.
"""

import json
import os
import signal
import subprocess
import sys
import time

from celery import Celery

app = Celery("tasks", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


@app.task
def add(a, b):
    return a + b


def run_tasks(count):
    """Returns the milliseconds that `count` tasks took, one after the other."""
    started_at = time.perf_counter()
    for i in range(count):
        assert add.delay(i, 1).get(timeout=60) == i + 1
    return (time.perf_counter() - started_at) * 1000


def measure():
    # The first task also waits for the worker to start.
    run_tasks(1 + int(os.environ["WARM_UP_TASKS"]))
    count = int(os.environ["TASKS"])
    print(json.dumps({"ms per task": run_tasks(count) / count}))


if sys.argv[-1] == "worker":
    # Looking for other workers ("mingle") would only delay the start by a second.
    app.worker_main(["worker", "--concurrency=2", "--without-mingle"])
else:
    command = [sys.executable, *sys.argv, "worker"]
    with subprocess.Popen(command, stdout=sys.stderr, start_new_session=True) as worker:
        try:
            measure()
        finally:
            # In a graceful shutdown, a pool process can wait 30 s for its last result to be read.
            os.killpg(worker.pid, signal.SIGKILL)
