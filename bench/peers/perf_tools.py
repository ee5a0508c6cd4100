# SPDX-License-Identifier: Apache-2.0
"""Runs Kafka's performance tools, or librdkafka's producer, against new brokers.

A producer runs until it is killed. Its rate comes from the partitions' high watermarks, so all
clients are counted in the same way. A client that ends early or makes no progress ends the run.
"""
import contextlib
import pathlib
import subprocess
import sys
import time
from collections.abc import Iterator
from typing import Any

from interop.clients import jars
from lib import Process
from lib.host import CoreTime
from peers.loads import Figures, Topic

RECORD_BYTES = 1024
UNCOUNTED_SECONDS = 4
CONSUMED_RECORDS = 400_000
PATIENCE_SECONDS = 60


def tool(name: str, topic: Topic, *arguments: object) -> list[str]:
    return ["java", "-Xmx512M", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp",
            f"{jars()}/*", f"org.apache.kafka.tools.{name}",
            "--bootstrap-server", topic.target.address, "--topic", topic.name, *map(str, arguments)]


def java_producer(topic: Topic, batch_bytes: int = 0) -> list[str]:
    return tool("ProducerPerformance", topic, "--num-records", 10**9, "--throughput", -1,
                "--record-size", RECORD_BYTES,
                *(["--command-property", f"batch.size={batch_bytes}"] if batch_bytes else []))


def librdkafka_producer(topic: Topic) -> list[str]:
    return [sys.executable, str(pathlib.Path(__file__).with_name("librdkafka_producer.py")),
            topic.target.address, topic.name, str(RECORD_BYTES)]


@contextlib.contextmanager
def producing(topic: Topic, command: list[str]) -> Iterator[None]:
    """The block begins when the first record is stored."""
    with subprocess.Popen(command, stdout=subprocess.DEVNULL) as producer:
        try:
            deadline = time.monotonic() + PATIENCE_SECONDS
            while not topic.records():
                if producer.poll() is not None or time.monotonic() > deadline:
                    raise SystemExit(f"FAIL  no record came from {command}")
                time.sleep(0.1)
            yield
            if producer.poll() is not None:
                raise SystemExit(f"FAIL  the producer ended early: {command}")
        finally:
            producer.kill()


def figures(processes: list[Process], records: int, seconds: float) -> Figures:
    return {"mb_per_second": records * RECORD_BYTES / seconds / 1e6,
            "cpu_us": sum(each.used_cpu_seconds() for each in processes) * 1e6 / max(records, 1),
            "memory_mb": sum(each.memory_mb()[0] for each in processes)}


def produce(run: Any, topic: Topic, command: list[str], windows: int,
            stretch: int = 1) -> list[Figures]:
    """Returns the figures of consecutive windows of --seconds, from the fifth second on. `stretch`
    multiplies both times."""
    def window() -> Figures:
        before, began = topic.records(), time.monotonic()
        processes, cores = [Process(pid) for pid in topic.target.pids], CoreTime()
        time.sleep(run.seconds if run.quick else stretch * run.seconds)
        records = topic.records() - before
        return figures(processes, records, time.monotonic() - began) | cores.shares()

    with producing(topic, command):
        time.sleep(0 if run.quick else stretch * UNCOUNTED_SECONDS)
        return [window() for _ in range(windows)]


def consume(run: Any, topic: Topic) -> Figures:
    """Fills the topic with batches like those of Java's producer, and reads it once. The tool's
    time omits joining the group."""
    count = CONSUMED_RECORDS // (20 if run.quick else 1)
    while (before := topic.records()) < count:
        topic.peerload("kafka", conns=4 * topic.partitions, depth=5, batch=15, size=RECORD_BYTES,
                       secs=1)
        if topic.records() == before:
            raise SystemExit(f"FAIL  the topic {topic.name} takes no records")
    processes, cores = [Process(pid) for pid in topic.target.pids], CoreTime()
    *_, names, values = subprocess.check_output(
        tool("ConsumerPerformance", topic, "--num-records", count), text=True,
        timeout=PATIENCE_SECONDS).splitlines()
    found = dict(zip(names.split(", "), values.split(", "), strict=False))
    if (records := int(found.get("data.consumed.in.nMsg", 0))) < count:
        raise SystemExit(f"FAIL  the consumer did not get {count:,} records: {names} {values}")
    return figures(processes, records, int(found["fetch.time.ms"]) / 1000) | cores.shares()
