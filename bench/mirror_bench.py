# SPDX-License-Identifier: Apache-2.0
"""A mirror from one Kafka 4.4 node into one Esker broker, beside MirrorMaker 2 into Esker.

Records have 1,000 bytes and are not compressed. The copying rate is that of a backlog in 16
partitions, after backlogs have warmed MirrorMaker up. Its CPU time is that of Esker and MirrorMaker
together. The lag is the time until Esker has the ends that Kafka had at some moment. With --other,
the mirror of another build takes the place of MirrorMaker, and each round has a new broker.
"""
import contextlib
import functools
import os
import pathlib
import re
import subprocess
import sys
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from statistics import median
from typing import Any

from lib import Process, Run, tables
from peers import brokers, mixed
from peers.warmup import warm_up

# isort: split
from harness.kafka import KafkaClient, batch
from harness.transactions import Producer
from harness.waiting import attempts, until
from interop.clients import jars

PARTITIONS = 16
BATCH_RECORDS = 16  # This fills the Java producer's default batch.size.
BACKLOG_RECORDS = 128000  # for each of --seconds
LAG_RATE = 20000
LAG_BATCH_RECORDS = 50
MEMORY_MIB = 512
PATIENCE_S = 300
CASES = ["mirror-maker", "promotion", "memory"]
FIGURES = {"copying a backlog": " records/s", "CPU time per record": " µs",
           "longest lag at 20,000 records/s": " s"}


class Side:
    """One connection to a single broker."""

    def __init__(self, address: str) -> None:
        self.address = address
        self.kafka: Any = KafkaClient(address, PATIENCE_S)

    def ends(self, topic: str, partitions: int = PARTITIONS) -> list[int]:
        """A partition without a leader has the end -1."""
        asked = [{"PartitionIndex": index, "Timestamp": -1} for index in range(partitions)]
        [found] = self.kafka.call("ListOffsets", 7, ReplicaId=-1,
                                  Topics=[{"Name": topic, "Partitions": asked}])["Topics"]
        return [row["Offset"] for row in sorted(found["Partitions"],
                                                key=lambda row: row["PartitionIndex"])]

    def await_ends(self, topic: str, ends: list[int]) -> None:
        for _ in attempts(f"the ends of {topic}", PATIENCE_S):
            if all(map(int.__ge__, self.ends(topic, len(ends)), ends, strict=False)):
                return
            time.sleep(len(ends) / 10000)  # A long request costs both sides CPU time.

    def create(self, topic: str, partitions: int = PARTITIONS) -> None:
        self.kafka.call("CreateTopics", 7, timeoutMs=PATIENCE_S * 1000, Topics=[
            {"Name": topic, "NumPartitions": partitions, "ReplicationFactor": 1}])
        until(lambda: not any(self.ends(topic, partitions)), "empty partitions", PATIENCE_S)

    def produce(self, topic: str, data: bytes, partitions: range = range(PARTITIONS)) -> None:
        """Appends one batch to each partition."""
        rows = [{"Index": index, "Records": data} for index in partitions]
        [found] = self.kafka.call("Produce", 9, Acks=-1, TimeoutMs=60000,
                                  TopicData=[{"Name": topic, "PartitionData": rows}])["Responses"]
        assert not any(row["ErrorCode"] for row in found["PartitionResponses"]), found


def records(count: int) -> bytes:
    return bytes(batch(*(os.urandom(1000) for _ in range(count)),
                       timestamp=int(time.time() * 1000)))


@contextlib.contextmanager
def mirror(_: Any, source: Side, broker: Any) -> Iterator[list[int]]:
    """Copies the topic "load". Yields the processes that do the work."""
    broker.esk("mirror", "create", "prod", "--from", source.address, "--topic", "load")
    yield [broker.pid]


@contextlib.contextmanager
def mirror_maker(run: Any, source: Side, broker: Any) -> Iterator[list[int]]:
    """Its producer has larger batches than by default, which raises its rate."""
    settings = {
        "clusters": "kafka, esker", "kafka->esker.enabled": "true", "topics": "load",
        "kafka.bootstrap.servers": source.address, "esker.bootstrap.servers": broker.door("kafka"),
        "replication.policy.class": "org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
        "tasks.max": 2, "esker.producer.batch.size": 262144, "emit.heartbeats.enabled": "false",
        "kafka.consumer.isolation.level": "read_committed", "sync.topic.acls.enabled": "false",
        "esker.plugin.discovery": "service_load",
        **{f"{kind}replication.factor": 1 for kind in (
            "", "checkpoints.topic.", "heartbeats.topic.", "offset-syncs.topic.",
            "config.storage.", "offset.storage.", "status.storage.")}}
    path = run.folder / "mirror-maker.properties"
    path.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
    with open(path.with_suffix(".log"), "wb") as log, subprocess.Popen(
            ["java", *brokers.JVM, "-cp", f"{jars('connect')}/*",
             "org.apache.kafka.connect.mirror.MirrorMaker", path], stdout=log, stderr=log) as java:
        try:
            yield [broker.pid, java.pid]
        finally:
            java.kill()


def copy_backlog(run: Any, source: Side, target: Side, pids: list[int]) -> tuple[float, float]:
    """Returns records per second, and CPU microseconds per record. An open transaction holds the
    backlog back until it is complete."""
    gate: Any = Producer(source.kafka)
    for partition in range(PARTITIONS):
        assert not gate.send("load", "gate", partition=partition)
    data, before = records(BATCH_RECORDS), target.ends("load")
    backlog = 10000 if run.quick else run.seconds * BACKLOG_RECORDS
    requests = backlog // (BATCH_RECORDS * PARTITIONS)
    for _ in range(requests):
        source.produce("load", data)
    os.sync()
    processes: list[Any] = [Process(pid) for pid in pids]
    assert not gate.end(True)
    began = time.monotonic()
    target.await_ends("load", [end + 1 + requests * BATCH_RECORDS for end in before])
    count = requests * BATCH_RECORDS * PARTITIONS
    return (count / (time.monotonic() - began),
            sum(process.used_cpu_seconds() for process in processes) * 1e6 / count)


def longest_lag_s(run: Any, source: Side, target: Side, name: str) -> float:
    """The load has a thread of its own, so that a busy target cannot slow it down."""
    data, before = records(LAG_BATCH_RECORDS), target.ends("load")
    interval_s = LAG_BATCH_RECORDS * PARTITIONS / LAG_RATE
    requests = int(2 * run.seconds / interval_s)
    sent: list[float] = []
    os.sync()  # Writing back the backlogs would delay Kafka's appends.
    copied, longest_s, began = 0, 0.0, time.monotonic()

    def load() -> None:
        for number in range(requests):
            time.sleep(max(0.0, began + number * interval_s - time.monotonic()))
            source.produce("load", data)
            sent.append(time.monotonic())

    with ThreadPoolExecutor() as pool:
        loading = pool.submit(load)
        while copied < (len(sent) if loading.done() else requests) and longest_s < PATIENCE_S:
            time.sleep(interval_s / 2)
            ends = target.ends("load")
            if copied < len(sent):
                longest_s = max(longest_s, time.monotonic() - sent[copied])
            copied = min(map(int.__sub__, ends, before, strict=False)) // LAG_BATCH_RECORDS
        loading.result()
    run.goal(f"rate of the load for {name}", requests * interval_s / (sent[-1] - began) * 100, 95,
             " % of 20,000 records/s", at_least=True)
    return longest_s


def measure(run: Any, source: Side, copier: Any, build: brokers.Build,
            count: int) -> list[list[float]]:
    """Returns the rate, the CPU time and the lag of each of `count` rounds."""
    source.create("load")
    source.produce("load", records(1))
    broker = run.broker(*build.options, start=False)
    broker.program = build.program
    target = Side(broker.start().door("kafka"))
    with copier(run, source, broker) as pids:
        target.await_ends("load", [1] * PARTITIONS)
        if jvms := pids[1:]:
            warm_up(run, "all rows", jvms, lambda: copy_backlog(run, source, target, pids))
        rounds = [copy_backlog(run, source, target, pids) for _ in range(1 + count)][1:]
        figures = [*map(list, zip(*rounds, strict=True)),
                   [longest_lag_s(run, source, target, copier.__name__) for _ in range(count)]]
    run.stop(broker)
    source.kafka.call("DeleteTopics", 5, TopicNames=["load"], TimeoutMs=60000)
    return figures


def report_figures(run: Any, ours: list[list[float]], name: str, theirs: list[list[float]]) -> None:
    for (what, unit), own, other in zip(FIGURES.items(), ours, theirs, strict=True):
        run.headline(what, own, unit, {name: other})
        run.note(f"{what}: mirror {median(own):,.2f}{unit}, {name} {median(other):,.2f}{unit}, "
                 f"ratio {tables.ratio_cell(run.headlines[-1], name)}")


def compare_builds(run: Any, source: Side) -> None:
    builds = brokers.builds(run)
    rounds: dict[str, list[list[float]]] = {build.name: [[] for _ in FIGURES] for build in builds}
    for build in mixed.alternating(builds, run.rounds):
        found = measure(run, source, mirror, build, 1)
        for figures, new in zip(rounds[build.name], found, strict=True):
            figures += new
    ours, theirs = rounds.values()
    report_figures(run, ours, builds[1].name, theirs)


def compare(run: Any, source: Side) -> None:
    for _ in attempts("the transaction coordinator", PATIENCE_S):
        source.kafka.call("FindCoordinator", 3, Key="tx", KeyType=1)
        if not Producer(source.kafka).code:
            break
    if run.arguments.other:
        compare_builds(run, source)
        return
    # MirrorMaker goes first, and its warm-up also warms Kafka.
    theirs, ours = (measure(run, source, copier, brokers.builds(run)[0], run.rounds)
                    for copier in (mirror_maker, mirror))
    report_figures(run, ours, "MirrorMaker 2", theirs)
    run.goal("rate to MirrorMaker's", median(ours[0]) / median(theirs[0]), 2, at_least=True)
    run.goal("CPU to MirrorMaker's and Esker's", median(ours[1]) / median(theirs[1]), 1 / 4)
    run.goal("longest lag to MirrorMaker's", median(ours[2]) / median(theirs[2]), 1)


def copy_many(source: Side, broker: Any, partitions: int, count: int) -> None:
    """Creates a mirror, and lets it copy `count` records from each of that many partitions."""
    source.create("many", partitions)
    data = records(count)
    for first in range(0, partitions, 50):
        source.produce("many", data, range(first, first + 50))
    broker.esk("mirror", "create", "prod", "--from", source.address, "--topic", "many")
    Side(broker.door("kafka")).await_ends("many", [count] * partitions)
    broker.esk("mirror", "status", "prod")


def promotion(run: Any, source: Side) -> None:
    broker, partitions = run.broker(*run.arguments.esker_option), 100 if run.quick else 1000
    copy_many(source, broker, partitions, 1)
    began = time.monotonic()
    broker.esk("mirror", "promote", "prod")
    seconds = time.monotonic() - began
    run.stop(broker)
    run.headline(f"promotion of {partitions:,} partitions", seconds, " s")
    run.goal(f"promotion of {partitions:,} partitions", seconds, 5, " s")


def memory(run: Any) -> None:
    """The source is Esker, which keeps the run short. The backlog
    is larger than --memory."""
    source, partitions = run.broker(), 500 if run.quick else 10000
    broker = run.broker("--memory", f"{MEMORY_MIB}MiB", *run.arguments.esker_option)
    copy_many(Side(source.door("kafka")), broker, partitions, 64)
    status = pathlib.Path(f"/proc/{broker.pid}/status").read_text(encoding="ascii")
    peak_mib = int(re.findall(r"VmHWM:\s+(\d+)", status)[0]) / 1024
    what = f"peak memory with {partitions:,} partitions"
    run.headline(what, peak_mib, " MiB", {"--memory": MEMORY_MIB})
    run.goal(what, peak_mib, MEMORY_MIB, " MiB")


def main() -> int:
    add_options = functools.partial(brokers.add_options, CASES, has_kafka=False)
    with Run("Mirroring", seconds=3, rounds=3, add_options=add_options) as run:
        chosen = run.arguments.case or CASES
        if {"mirror-maker", "promotion"} & set(chosen):
            setup = brokers.Setup(kafka_settings=brokers.PROMPT_GROUPS)
            with brokers.started(run, brokers.KAFKA, setup) as kafka:
                source = Side(kafka.address)
                if "mirror-maker" in chosen:
                    compare(run, source)
                if "promotion" in chosen:
                    promotion(run, source)
        if "memory" in chosen:
            memory(run)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
