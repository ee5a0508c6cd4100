# SPDX-License-Identifier: Apache-2.0
"""The Python package in programs that end abruptly: by cancelling all tasks, or by `sys.exit`."""
import asyncio
import subprocess
import sys
import threading

import esker_client
import pytest
from esker_client import blocking

from harness.client_packages import environment, jobs
from harness.waiting import TIMEOUT_S


def offsets(client, group):
    return client.get(f"/groups/{group}/offsets").json["offsets"]


def test_a_producer_whose_tasks_were_cancelled_still_stores_its_records(broker, client):
    async def main():
        async with esker_client.Client(broker.url) as esker:
            producer = esker_client.Producer(esker)
            for number in range(6):
                await producer.enqueue("orders", number)
                if number % 2:  # The others are cancelled before their request has begun.
                    await esker.call("GET", "/topics")
                for task in asyncio.all_tasks() - {asyncio.current_task()}:
                    task.cancel()
            await producer.close()

    client.create_topic("orders")
    asyncio.run(main())
    assert client.values("orders") == list("012345")


@pytest.mark.parametrize("kind", [esker_client.Worker, esker_client.Consumer])
def test_the_end_of_the_event_loop_waits_for_a_handler_in_a_thread(broker, client, kind):
    has_begun, is_cancelled, ended = threading.Event(), threading.Event(), []

    def handle(job):
        has_begun.set()
        assert is_cancelled.wait(TIMEOUT_S)
        client.get("/topics")
        ended.append(job.value)

    async def serve():
        async with esker_client.Client(broker.url) as esker:
            await kind(esker, "crew", "jobs", handle).run()

    async def witness():
        try:
            await asyncio.Event().wait()
        finally:
            is_cancelled.set()

    async def main():
        tasks = [asyncio.create_task(serve()), asyncio.create_task(witness())]
        assert await asyncio.to_thread(has_begun.wait, TIMEOUT_S)
        return tasks

    client.create_topic("jobs")
    client.produce("jobs", *jobs(0, 1))
    asyncio.run(main())
    assert (ended, offsets(client, "crew")) == ([0], {"jobs": {"0": 1}})


@pytest.mark.parametrize("kind", [blocking.Worker, blocking.Consumer])
def test_an_exit_in_a_handler_reaches_the_caller(broker, client, kind):
    client.create_topic("jobs")
    client.produce("jobs", *jobs(0))
    with blocking.Client(broker.url) as esker:
        with pytest.raises(SystemExit, match="3"):
            kind(esker, "crew", "jobs", lambda _: sys.exit(3)).run()
        esker.create_topic("later")
    assert offsets(client, "crew").get("jobs", {}).get("0", 0) == 0


def test_a_stuck_handler_does_not_keep_the_process_running(broker, client):
    script = """
import threading
from esker_client.blocking import Client, Worker
def handle(job):
    worker.stop()
    threading.Event().wait()
with Client() as esker:
    (worker := Worker(esker, "crew", "jobs", handle, stop_timeout=0.1)).run()
"""
    client.create_topic("jobs")
    client.produce("jobs", *jobs(0))
    subprocess.run([sys.executable, "-B", "-c", script], env=environment(ESK_SERVER=broker.url),
                   check=True, timeout=TIMEOUT_S)
    [job] = client.post("/groups/crew/take", {"topic": "jobs", "wait_ms": 20000}).json["records"]
    assert job["delivery_count"] == 1


def test_a_generator_is_no_handler():
    def handle(job):
        yield job

    with pytest.raises(TypeError, match="would never run"):
        esker_client.Worker(esker_client.Client(), "crew", "jobs", handle)


def test_a_process_that_ends_without_close_stores_what_it_has_enqueued(broker, client):
    script = """
from esker_client.blocking import Client, Producer
producer = Producer(Client())
for number in range(5):
    producer.enqueue("orders", number)
"""
    client.create_topic("orders")
    done = subprocess.run([sys.executable, "-B", "-c", script], capture_output=True, check=True,
                          env=environment(ESK_SERVER=broker.url), timeout=TIMEOUT_S)
    assert (client.values("orders"), done.stderr) == (list("01234"), b"")
