# SPDX-License-Identifier: Apache-2.0
"""Loads at a fixed rate for tails of keys and for a mirror. The CPU time is that of one record."""
import contextlib
import os
import selectors
import socket
import time
from collections.abc import Callable
from concurrent.futures import Future, ThreadPoolExecutor
from statistics import median
from typing import Any

from harness.kafka import batch
from harness.waiting import until
from lib import Process
from lib.host import CoreTime
from peers import brokers
from peers.brokers import Build
from peers.loads import Figures
from peers.many_clients import TIMEOUT_SECONDS, new_broker

TAIL_PARTITIONS = 12
TAIL_RATE = 1000
TAIL_REQUEST_RECORDS = 10
MIRROR_PARTITIONS = 16
MIRROR_RATE = 20000
MIRROR_BATCH_RECORDS = 6
SAMPLE_PAUSE_SECONDS = 0.037  # This is no multiple of a mirror's interval.


def cpu_us(broker: Any) -> float:
    return sum(Process(broker.pid).thread_seconds().values()) * 1e6


def send_paced(send: Callable[[int], object], count: int, interval_s: float) -> None:
    began = time.monotonic()
    for number in range(count):
        time.sleep(max(0.0, began + number * interval_s - time.monotonic()))
        send(number)


def await_events(selector: selectors.BaseSelector, count: int, loading: Future[None]) -> None:
    """Counts the events by the one opening bracket of their headers, which no read can split."""
    while count > 0:
        ready = selector.select(TIMEOUT_SECONDS)
        pieces = [key.data.recv(1 << 16) for key, _ in ready]
        if not pieces or not all(pieces):
            loading.result()
            raise SystemExit(f"{count} events have not reached their tails")
        count -= sum(piece.count(b"[") for piece in pieces)
    loading.result()


def keyed_tails(tail_count: int, has_one_key: bool, run: Any, build: Build) -> Figures:
    """The records have as many keys as there are tails, so each load has an event for a record."""
    with (new_broker(run, build, TAIL_PARTITIONS) as broker, contextlib.ExitStack() as stack,
          selectors.DefaultSelector() as selector, ThreadPoolExecutor() as pool):
        host, port = broker.address.split(":")
        for number in range(tail_count):
            tail = stack.enter_context(socket.create_connection((host, int(port)), TIMEOUT_SECONDS))
            tail.sendall(f"GET /topics/t/tail?decode=json&key={0 if has_one_key else number} "
                         f"HTTP/1.1\r\nHost: {broker.address}\r\n\r\n".encode())
            tail.recv(1)  # The tail now has its position.
            selector.register(tail, selectors.EVENT_READ, tail)
        client = broker.client()

        def load(records: int) -> None:
            """Each request has all records that are due, so a slow broker prolongs no round."""
            began, sent = time.monotonic(), 0
            while sent < records:
                time.sleep(max(0.0, began + sent / TAIL_RATE - time.monotonic()))
                due = int((time.monotonic() - began) * TAIL_RATE) + TAIL_REQUEST_RECORDS
                numbers = range(sent, min(due, records, sent + TAIL_RATE))
                client.produce("t", *[{"key": str(number % tail_count), "value": "1" * 200}
                                      for number in numbers])
                sent += len(numbers)

        def deliver(seconds: float) -> int:
            records = int(seconds * TAIL_RATE)
            events = len(range(0, records, tail_count)) * tail_count if has_one_key else records
            await_events(selector, events, pool.submit(load, records))
            return records

        deliver(0.5)
        cores, before = CoreTime(), cpu_us(broker)
        records = deliver(run.seconds)
        return cores.shares() | {"cpu_us": (cpu_us(broker) - before) / records}


def mirror_lag(run: Any, build: Build) -> Figures:
    """The source is always the build under test, and its CPU time is left out. The lag lasts from
    the source's acknowledgement until a waiting consumer of the copy has the record."""
    interval_s = MIRROR_PARTITIONS * MIRROR_BATCH_RECORDS / MIRROR_RATE
    requests = int(run.seconds / interval_s)
    data = bytes(batch(*(os.urandom(1000) for _ in range(MIRROR_BATCH_RECORDS)),
                       timestamp=int(time.time() * 1000)))
    topics = [{"Name": "t", "PartitionData": [{"Index": index, "Records": data}
                                              for index in range(MIRROR_PARTITIONS)]}]
    with (new_broker(run, brokers.builds(run)[0], MIRROR_PARTITIONS) as source,
          brokers.started(run, build) as target, contextlib.closing(source.kafka()) as kafka,
          ThreadPoolExecutor() as pool):
        copy, client = target.nodes[0], target.nodes[0].client()
        sent: list[float] = []
        seen: dict[int, float] = {}

        def send(_: int) -> None:
            kafka.call("Produce", 9, Acks=-1, TimeoutMs=60000, TopicData=topics)
            sent.append(time.monotonic())

        def await_copy(request: int, partition: int) -> None:
            """A consume beyond the log's end waits for the next record, whichever that is."""
            offset = request * MIRROR_BATCH_RECORDS
            until(lambda: client.consume("t", partition, offset, max_records=1, wait_ms=1000,
                                         encoding="base64")["high_watermark"] > offset)

        send(0)
        copy.esk("mirror", "create", "m", "--from", source.door("kafka"), "--topic", "t")
        until(lambda: client.get("/topics/t").status == 200)
        for partition in range(MIRROR_PARTITIONS):
            await_copy(0, partition)
        cores, before = CoreTime(), cpu_us(copy)
        loading = pool.submit(send_paced, send, requests, interval_s)
        while not loading.done() and (request := len(sent)) <= requests:
            await_copy(request, len(seen) % MIRROR_PARTITIONS)
            seen[request] = time.monotonic()
            time.sleep(SAMPLE_PAUSE_SECONDS)
        loading.result()
        lags = [at - sent[request] for request, at in seen.items()]
        return cores.shares() | {
            "cpu_us": (cpu_us(copy) - before) / (requests * interval_s * MIRROR_RATE),
            "p50_ms": median(lags) * 1e3, "max_ms": max(lags) * 1e3}
