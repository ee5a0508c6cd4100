# SPDX-License-Identifier: Apache-2.0
"""Loads whose cost must not grow with the number of waiting clients, or by a turn for each group.

One Python thread drives each load, so the rates say little. The figures are the broker's CPU time,
and the median time from a request to its effect.
"""
import contextlib
import http.client
import json
import resource
import selectors
import time
from collections.abc import Callable, Iterator
from statistics import median
from typing import Any

from harness.kafka import frame
from lib import Process
from lib.host import CoreTime
from peers import brokers
from peers.brokers import Build
from peers.loads import Figures

CLIENTS = 1000
PARTITIONS = 20
GROUPS = 3000
SECONDS = 2
PAUSE_SECONDS = 0.005  # lets the broker finish what the last step has caused
TIMEOUT_SECONDS = 60
IDLE_US_MIN = 2000  # A lower CPU time for a second is noise, and counts as this much.


@contextlib.contextmanager
def new_broker(run: Any, build: Build, partitions: int) -> Iterator[Any]:
    """Yields a broker with the topic "t"."""
    hard_limit = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (hard_limit, hard_limit))
    with brokers.started(run, build) as target:
        target.nodes[0].client().create_topic("t", partitions)
        yield target.nodes[0]


def connect(stack: contextlib.ExitStack, broker: Any) -> list[http.client.HTTPConnection]:
    return [stack.enter_context(contextlib.closing(
        http.client.HTTPConnection(broker.address, timeout=TIMEOUT_SECONDS)))
        for _ in range(CLIENTS)]


def measure(run: Any, broker: Any, step: Callable[[], object]) -> Figures:
    """Repeats the step after one for warming up. `cpu_us` is the broker's CPU time for one step."""
    process, waits = Process(broker.pid), []
    step()
    cores, before, began = CoreTime(), sum(process.thread_seconds().values()), time.monotonic()
    while (start := time.monotonic()) < began + min(run.seconds, SECONDS):
        step()
        waits.append(time.monotonic() - start)
        time.sleep(PAUSE_SECONDS)
    cpu_us = (sum(process.thread_seconds().values()) - before) * 1e6
    return cores.shares() | {"cpu_us": cpu_us / len(waits), "p50_ms": median(waits) * 1e3,
                             "cpu_us_per_second": cpu_us / (time.monotonic() - began)}


def open_tails(stack: contextlib.ExitStack, broker: Any) -> list[http.client.HTTPResponse]:
    connections = connect(stack, broker)
    for connection in connections:
        connection.request("GET", "/topics/t/tail")
    return [stack.enter_context(connection.getresponse()) for connection in connections]


def idle_tails(run: Any, build: Build) -> Figures:
    with new_broker(run, build, PARTITIONS) as broker, contextlib.ExitStack() as stack:
        open_tails(stack, broker)
        found = measure(run, broker, lambda: time.sleep(0.5))
        return found | {"cpu_us_per_second": max(found["cpu_us_per_second"], IDLE_US_MIN)}


def busy_tails(run: Any, build: Build) -> Figures:
    """The CPU time is that of one record for one tail."""
    with new_broker(run, build, PARTITIONS) as broker, contextlib.ExitStack() as stack:
        tails, client = open_tails(stack, broker), broker.client()

        def deliver() -> None:
            client.produce("t", "x" * 200)
            if not all(any(line.startswith(b"data:") for line in tail) for tail in tails):
                raise SystemExit(f"a tail of {build.name} has ended without its record")

        found = measure(run, broker, deliver)
        return found | {"cpu_us": found["cpu_us"] / CLIENTS}


def waiting_workers(run: Any, build: Build) -> Figures:
    def take(worker: http.client.HTTPConnection) -> None:
        worker.request("POST", "/groups/g/take", json.dumps({"topic": "t", "wait_ms": 30000}),
                       {"Content-Type": "application/json"})

    with (new_broker(run, build, 1) as broker, contextlib.ExitStack() as stack,
          selectors.DefaultSelector() as selector):
        client = broker.client()
        client.post("/groups/g/take", {"topic": "t"})
        for worker in connect(stack, broker):
            take(worker)
            selector.register(worker.sock, selectors.EVENT_READ, worker)

        def run_job() -> None:
            client.produce("t", "job")
            worker = selector.select(TIMEOUT_SECONDS)[0][0].data
            answer = client.post("/groups/g/ack",
                                 {"lease": json.load(worker.getresponse())["lease"]})
            if answer.status != 200:
                raise SystemExit(f"{build.name} has refused an acknowledgement: {answer}")
            take(worker)

        found = measure(run, broker, run_job)
        return found | {"cpu_us_per_job": found["cpu_us"]}


def describe_groups(run: Any, build: Build) -> Figures:
    """Several connections take turns, because the cost depends on the shard of the connection."""
    groups = [f"service-{number}" for number in range(GROUPS)]
    topics = [{"Name": "t", "Partitions": [{"CommittedOffset": 0}]}]
    with new_broker(run, build, 1) as broker, contextlib.ExitStack() as stack:
        clients = [stack.enter_context(contextlib.closing(broker.kafka())) for _ in range(50)]
        for first in range(0, GROUPS, len(clients)):
            for client, group in zip(clients, groups[first:], strict=False):
                client.send("OffsetCommit", 8, GroupId=group, GenerationIdOrMemberEpoch=-1,
                            Topics=topics)
            for client in clients:
                client.receive()
        described = clients[0].call("DescribeGroups", 5, Groups=groups)["Groups"]
        if [group["GroupState"] for group in described] != ["Empty"] * GROUPS:
            run.fail(f"{build.name} has not described all groups")
        request = frame("DescribeGroups", 5, {"Groups": groups})

        def describe() -> None:
            clients.append(clients.pop(0))
            clients[0].raw.send(request)
            clients[0].read_frame()

        found = measure(run, broker, describe)
        return found | {"cpu_us_per_request": found["cpu_us"]}
