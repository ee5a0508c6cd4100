# SPDX-License-Identifier: Apache-2.0
"""Runs Kafka's performance tools, or librdkafka's producer, against new brokers.

A producer runs until it is killed. Its rate comes from the partitions' high watermarks, so all
clients are counted in the same way. A client that ends early or makes no progress ends the run.
"""
import contextlib
import dataclasses
import os
import pathlib
import subprocess
import tempfile
import time
from collections.abc import Iterator
from typing import Any

from harness.kafka import KafkaClient
from lib import Process
from lib.host import CoreTime
from lib.volume import BYTES_PER_SECOND, simulated_volume
from peers import mixed
from peers.clusters import EskerTrio, KafkaTrio, wait_until
from peers.mixed import Build, Target
from peers.pair import Figures, await_removal
from peers.peers import Kafka

RECORD_BYTES = 1024
UNCOUNTED_SECONDS = 4
CONSUMED_RECORDS = 400_000
PATIENCE_SECONDS = 60


@dataclasses.dataclass(frozen=True)
class Place:
    nodes: int = 1
    file_system: str | None = "ext4"  # of each node's cloud volume; None is the machine's disk


@contextlib.contextmanager
def disk(run: Any, place: Place) -> Iterator[pathlib.Path]:
    with tempfile.TemporaryDirectory(dir=run.folder) as name:
        folder = pathlib.Path(name)
        if place.file_system is None:
            yield folder
        else:
            with simulated_volume(folder, BYTES_PER_SECOND, place.file_system) as volume:
                yield volume.mount


@contextlib.contextmanager
def brokers(run: Any, build: Build | None, place: Place) -> Iterator[Target]:
    """Starts a build of Esker, or else Kafka, on new disks."""
    with contextlib.ExitStack() as stack:
        disks = [stack.enter_context(disk(run, place)) for _ in range(place.nodes)]
        if place.nodes > 1:
            trio = (EskerTrio if build else KafkaTrio)(run, mixed.TOOLS, disks)
            if build and isinstance(trio, EskerTrio):
                trio.program, trio.options = build.program, build.options
            stack.callback(trio.kill)
            trio.start()
            wait_until(lambda: len(trio.metadata([])["Brokers"]) == 3, "three brokers")
            yield Target(build.name if build else trio.name, [node.pid for node in trio.nodes],
                         {"addr": trio.addresses[0]})
        elif build:
            yield mixed.start_esker(run, stack, build, parent=disks[0])
        else:
            kafka = Kafka(mixed.TOOLS, disks[0] / "kafka")
            mixed.start_kafka(kafka, stack, {"group.initial.rebalance.delay.ms": 0,
                                             "offsets.topic.num.partitions": 1})
            yield Target(kafka.name, [kafka.pid], {"addr": f"127.0.0.1:{kafka.port}"})


def call(address: str, api: str, version: int, **fields: object) -> Any:
    with contextlib.closing(KafkaClient(address)) as client:
        return client.call(api, version, **fields)


@dataclasses.dataclass(frozen=True)
class Topic:
    name: str
    partitions: int
    address: str
    pids: list[int]

    def high_watermarks(self) -> dict[int, int]:
        """Leaves out the partitions that have no leader."""
        asked = [{"Name": self.name, "Partitions": [{"PartitionIndex": index, "Timestamp": -1}
                                                    for index in range(self.partitions)]}]
        return {row["PartitionIndex"]: row["Offset"]
                for node in call(self.address, "Metadata", 7, Topics=[])["Brokers"]
                for row in call(f"{node['Host']}:{node['Port']}", "ListOffsets", 2, ReplicaId=-1,
                                Topics=asked)["Topics"][0]["Partitions"] if not row["ErrorCode"]}

    def records(self) -> int:
        deadline = time.monotonic() + PATIENCE_SECONDS
        while len(found := self.high_watermarks()) < self.partitions:
            if time.monotonic() > deadline:
                raise SystemExit(f"FAIL  a partition of {self.name} has no leader")
            time.sleep(0.05)
        return sum(found.values())

    def peerload(self, verb: str, **options: object) -> None:
        subprocess.check_output(mixed.peerload_command(verb, options | {
            "addr": self.address, "topic": self.name, "parts": self.partitions}))


@contextlib.contextmanager
def new_topic(run: Any, target: Target, partitions: int) -> Iterator[Topic]:
    """Kafka serves several cases, so its topic is deleted afterwards."""
    is_kafka = target.name.startswith("Kafka")
    topic = Topic(f"perf{next(mixed.TOPIC_NUMBERS)}", partitions, str(target.options["addr"]),
                  target.pids)
    configs = [each.split("=") for each in mixed.KAFKA_TOPIC_CONFIGS.split(",") if is_kafka]
    call(topic.address, "CreateTopics", 5, Topics=[{
        "Name": topic.name, "NumPartitions": partitions, "ReplicationFactor": len(target.pids),
        "Configs": [{"Name": name, "Value": value} for name, value in configs]}])
    topic.records()
    yield topic
    if is_kafka:
        call(topic.address, "DeleteTopics", 5, TopicNames=[topic.name], TimeoutMs=60000)
        await_removal(run.folder, topic.name)
        os.sync()


def tool(name: str, topic: Topic, *arguments: object) -> list[str]:
    return ["java", "-Xmx512M", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error", "-cp",
            str(mixed.TOOLS / "kafka" / "*"), f"org.apache.kafka.tools.{name}",
            "--bootstrap-server", topic.address, "--topic", topic.name, *map(str, arguments)]


def java_producer(topic: Topic, batch_bytes: int = 0) -> list[str]:
    return tool("ProducerPerformance", topic, "--num-records", 10**9, "--throughput", -1,
                "--record-size", RECORD_BYTES,
                *(["--command-property", f"batch.size={batch_bytes}"] if batch_bytes else []))


def librdkafka_producer(topic: Topic) -> list[str]:
    return ["/usr/bin/python3", str(pathlib.Path(__file__).with_name("librdkafka_producer.py")),
            topic.address, topic.name, str(RECORD_BYTES)]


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


def produce(run: Any, topic: Topic, command: list[str], windows: int) -> list[Figures]:
    """Returns the figures of consecutive windows of --seconds, from the fifth second on."""
    def window() -> Figures:
        before, began = topic.records(), time.monotonic()
        processes, cores = [Process(pid) for pid in topic.pids], CoreTime()
        time.sleep(run.seconds)
        records = topic.records() - before
        return figures(processes, records, time.monotonic() - began) | cores.shares()

    with producing(topic, command):
        time.sleep(0 if run.quick else UNCOUNTED_SECONDS)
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
    processes, cores = [Process(pid) for pid in topic.pids], CoreTime()
    *_, names, values = subprocess.check_output(
        tool("ConsumerPerformance", topic, "--num-records", count), text=True,
        timeout=PATIENCE_SECONDS).splitlines()
    found = dict(zip(names.split(", "), values.split(", "), strict=False))
    if (records := int(found.get("data.consumed.in.nMsg", 0))) < count:
        raise SystemExit(f"FAIL  the consumer did not get {count:,} records: {names} {values}")
    return figures(processes, records, int(found["fetch.time.ms"]) / 1000) | cores.shares()
