# SPDX-License-Identifier: Apache-2.0
"""What only the Python package has: plain functions, threads, forks and cancellation."""
import asyncio
import concurrent.futures
import signal
import ssl
import subprocess
import sys
import threading

import esker_client
import pytest
from esker_client import blocking

from harness.certificates import Authority
from harness.client_packages import environment, jobs
from harness.waiting import TIMEOUT_S


def in_flight(client):
    return client.get("/groups/workers/queue").json["in_flight"]


def test_plain_functions_run_in_as_many_threads_as_there_are_slots(broker, client):
    together, seen = threading.Barrier(40, timeout=TIMEOUT_S), []

    def handle(job):
        together.wait()
        producer.send("results", job.value)

    def count(message):
        seen.append(message.value)
        if len(seen) == 40:
            worker.stop()
            member.stop()

    with (blocking.Client(broker.url) as esker, blocking.Producer(esker) as producer,
          concurrent.futures.ThreadPoolExecutor() as pool):
        esker.create_queue("workers", "jobs")
        esker.create_topic("results")
        for number in range(40):
            producer.enqueue("jobs", number)
        worker = blocking.Worker(esker, "workers", "jobs", handle, max_jobs=40)
        member = blocking.Consumer(esker, "crew", "results", count)
        working = pool.submit(worker.run)
        member.run()
        working.result()
        assert next(esker.feed("results", from_start=True)).value == seen[0]
        with pytest.raises(esker_client.NotFoundError):
            producer.send("nowhere", 1)
    assert sorted(seen) == list(range(40))
    assert in_flight(client) == 0


def test_a_coroutine_is_awaited_although_a_plain_function_returned_it(broker, client):
    async def main():
        async def handle(job):
            seen.append(job.value)
            with pytest.raises(RuntimeError, match="async handler"):
                blocking.Client(broker.url).create_topic("other")
            worker.stop()

        worker = blocking.Worker(esker, "workers", "jobs", lambda job: handle(job))
        await asyncio.to_thread(worker.run)

    seen = []
    with blocking.Client(broker.url) as esker:
        esker.create_queue("workers", "jobs")
        client.produce("jobs", *jobs("ann"))
        asyncio.run(main())
    assert seen == ["ann"]
    assert client.get("/groups/workers/offsets").json["offsets"] == {"jobs": {"0": 1}}


def test_a_cancelled_worker_finishes_its_job(broker, client):
    async def main():
        async def handle(_):
            running.cancel()
            await esker.create_topic("done")

        async with esker_client.Client(broker.url) as esker:
            await esker.create_queue("workers", "jobs")
            await esker_client.Producer(esker).send("jobs", 1)
            running = asyncio.create_task(
                esker_client.Worker(esker, "workers", "jobs", handle).run())
            with pytest.raises(asyncio.CancelledError):
                await running
        assert asyncio.all_tasks() == {asyncio.current_task()}

    asyncio.run(main())
    assert client.get("/topics/done").status == 200
    assert client.get("/groups/workers/offsets").json["offsets"] == {"jobs": {"0": 1}}


def test_ctrl_c_stops_a_blocking_worker_after_its_job(broker, client):
    script = """
import signal
from esker_client.blocking import Client, Worker
signal.signal(signal.SIGINT, signal.default_int_handler)  # A background job inherits SIG_IGN.
def handle(job):
    print(job.value, flush=True)
    input()
with Client() as esker:
    worker = Worker(esker, "workers", "jobs", handle)
    stop, worker.stop = worker.stop, lambda: (stop(), print("stopping", flush=True))
    worker.run()
"""
    client.put("/groups/workers/queue", {"topic": "jobs"})
    client.produce("jobs", *jobs("first", "second"))
    with subprocess.Popen([sys.executable, "-B", "-c", script], text=True, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, env=environment(ESK_SERVER=broker.url)) as worker:
        try:
            assert worker.stdout.readline() == "first\n"
            worker.send_signal(signal.SIGINT)
            assert worker.stdout.readline() == "stopping\n"
            assert worker.communicate("\n", timeout=TIMEOUT_S)[0] == ""
        finally:
            worker.kill()
    assert client.get("/groups/workers/offsets").json["offsets"] == {"jobs": {"0": 1}}


def test_a_client_trusts_only_the_authority_that_it_was_given(make_broker, data_root):
    pair = (authority := Authority(data_root / "certificates")).server()
    broker = make_broker("--tls-cert", str(pair.certificate), "--tls-key", str(pair.key),
                         start=False)
    broker.start(ready=False).wait_for_event("ready")
    url = f"https://{broker.address}"
    with (blocking.Client(url, retry_for=0) as esker,
          pytest.raises(esker_client.UnavailableError, match="certificate")):
        esker.create_topic("orders")
    context = ssl.create_default_context(cafile=authority.certificate)
    with blocking.Client(url, ssl=context) as esker:
        assert esker.call("GET", "/topics") == {"topics": []}


def test_a_forked_process_keeps_its_producer(broker, client):
    script = """
import os
from esker_client.blocking import Client, Producer
with Client() as esker, Producer(esker) as producer:
    producer.send("orders", "before")
    if child := os.fork():
        os.waitpid(child, 0)
    producer.send("orders", "parent" if child else "child")
"""
    client.create_topic("orders")
    done = subprocess.run([sys.executable, "-B", "-c", script], capture_output=True, text=True,
                          env=environment(ESK_SERVER=broker.url), check=True, timeout=TIMEOUT_S)
    assert client.values("orders") == ['"before"', '"child"', '"parent"']
    assert "trying again" not in done.stderr
