"""Runs Celery with rkv as broker and result backend: `python3 celery_app.py PORT PORT`."""

import subprocess
import sys

from celery import Celery, chain, chord

broker, backend = (f"redis://127.0.0.1:{port}" for port in sys.argv[1:3])
app = Celery("tasks", broker=broker, backend=backend)


@app.task
def add(a, b):
    return a + b


@app.task
def total(numbers):
    return sum(numbers)


@app.task(bind=True)
def flaky(task):
    if task.request.retries < 2:
        raise task.retry(countdown=0)
    return task.request.retries


def check():
    results = [add.apply_async((i, i), priority=i % 10) for i in range(20)]
    assert [result.get(timeout=40) for result in results] == list(range(0, 40, 2))
    assert chain(add.s(1, 2), add.s(3))().get(timeout=20) == 6
    assert chord(add.s(i, 1) for i in range(5))(total.s()).get(timeout=20) == 15
    assert flaky.delay().get(timeout=20) == 2
    assert isinstance(add.delay(1, "x").get(timeout=20, propagate=False), TypeError)
    assert len(app.control.ping(timeout=20, limit=1)) == 1


if sys.argv[-1] == "worker":
    app.worker_main(["worker", "--concurrency=2"])
else:
    with subprocess.Popen([sys.executable, *sys.argv, "worker"]) as worker:
        try:
            check()
        finally:
            worker.terminate()
