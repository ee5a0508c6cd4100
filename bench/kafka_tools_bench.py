# SPDX-License-Identifier: Apache-2.0
"""Kafka's own producer and consumer tests on a new broker, against Esker and against Kafka.

usage: kafka_tools_bench.py [--case NAME...] [--file-system xfs] [--without kafka | --other ESKER]

bench/README.md describes the method.
"""
import argparse
import dataclasses
import functools
import pathlib
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from statistics import median
from typing import Any

from lib import Run

# isort: split
from harness.volume import FILE_SYSTEMS, simulated_volume
from peers import brokers, loads, mixed, perf_tools
from peers.brokers import CLOUD_VOLUME, ONE_NODE, THREE_NODES, Setup, Target
from peers.loads import Figures, Topic
from peers.perf_tools import java_producer, librdkafka_producer
from peers.warmup import warm_up

IN_FLIGHT_KIB = 80  # Java's producer has five batches of 16 KiB in flight for each partition.
DD_KIB = 128_000
WARMUP_PERIODS_MAX = 4  # The volume must hold all records of the warm-up.
THREE_VOLUMES = dataclasses.replace(THREE_NODES, file_system="ext4")


@dataclasses.dataclass(frozen=True)
class Case:
    title: str
    producer: Callable[[Topic], list[str]] | None = java_producer  # None runs the consumer.
    partitions: int = 1
    setup: Setup = CLOUD_VOLUME
    goal_mb_per_second: int = 0
    in_flight_kib: int = 0  # dd shows what the volume can do with this much at a time.
    goal_ratio_to_dd: float = 0
    stretch: int = 1
    caches_writes: bool = False  # Only Esker's topic gets the setting.
    goal_ratio_to_kafka: float = 0
    goal_ratio_to_durable: float = 0  # The same broker first runs without write caching.


CASES = {
    "defaults": Case("defaults", in_flight_kib=IN_FLIGHT_KIB, goal_ratio_to_dd=0.8),
    # The producer's own JVM first compiles its code, on the cores that it shares with the broker.
    # A longer run also includes the writeback of Kafka's page cache.
    "long": Case("defaults, for a minute", stretch=5, in_flight_kib=IN_FLIGHT_KIB),
    "three-partitions": Case("three partitions", partitions=3, goal_mb_per_second=40,
                             in_flight_kib=3 * IN_FLIGHT_KIB),
    "256k": Case("`batch.size=262144`", functools.partial(java_producer, batch_bytes=256 << 10),
                 goal_mb_per_second=80, in_flight_kib=5 * 256),
    "librdkafka": Case("librdkafka's producer", librdkafka_producer, in_flight_kib=5000),
    "consumer": Case("the consumer test", None),
    "three-nodes": Case("three nodes", setup=THREE_VOLUMES),
    "own-disk": Case("defaults, on the machine's disk", setup=ONE_NODE),
    "cached": Case("defaults, with write caching", caches_writes=True, goal_ratio_to_kafka=1),
    "cached-long": Case("defaults, with write caching, for a minute", stretch=5,
                        caches_writes=True),
    "cached-three-partitions": Case("three partitions, with write caching", partitions=3,
                                    caches_writes=True, goal_ratio_to_kafka=0.9),
    "cached-three-nodes": Case("three nodes, with write caching", setup=THREE_VOLUMES,
                               caches_writes=True, goal_ratio_to_durable=1.5),
}


def disk_mb_per_second(run: Any, setup: Setup, write_kib: int) -> float:
    """Returns the rate of synchronous writes into a file whose blocks are already written."""
    writes = DD_KIB // write_kib // (16 if run.quick else 1)
    with (tempfile.TemporaryDirectory(dir=run.folder) as folder,
          simulated_volume(pathlib.Path(folder), setup.bytes_per_second,
                           run.arguments.file_system) as volume):
        command = ["dd", "if=/dev/zero", f"of={volume.mount}/filled", f"bs={write_kib}K",
                   f"count={writes}", "status=none"]
        subprocess.run([*command, "conv=fsync"], check=True)
        began = time.monotonic()
        subprocess.run([*command, "conv=notrunc", "oflag=direct,dsync"], check=True)
        return writes * write_kib * 1024 / (time.monotonic() - began) / 1e6


def warm_kafka(run: Any, kafka: Target) -> None:
    with loads.new_topic(kafka, 1) as topic:
        with perf_tools.producing(topic, java_producer(topic)):
            warm_up(run, "all rows", kafka.pids, lambda: time.sleep(0.1), WARMUP_PERIODS_MAX)
        if len(kafka.nodes) == 1:
            topic.peerload("fetch", secs=run.warmup_seconds / 2)


def turn(run: Any, target: Target, case: Case) -> list[Figures]:
    if target.is_kafka and run.warmup_seconds and target.pids[0] not in run.warmed_pids:
        warm_kafka(run, target)
    with loads.new_topic(target, case.partitions) as topic:
        if case.caches_writes and not target.is_kafka:
            answer = target.nodes[0].client().put(f"/topics/{topic.name}/config",
                                                  {"write_caching": True})
            if answer.status != 200:
                raise SystemExit(f"FAIL  {target.name} refuses write caching: {answer}")
        found = (perf_tools.produce(run, topic, case.producer(topic), run.rounds, case.stretch)
                 if case.producer else [perf_tools.consume(run, topic)])
    usual = mixed.medians({"": found})[""]
    rates = ", ".join(f"{each['mb_per_second']:.1f}" for each in found)
    run.note(f"{case.title}, {target.name}: {rates} MB/s, {usual['cpu_us']:.1f} µs of CPU "
             f"per record, {usual['memory_mb']:,.0f} MB, cores {usual['idle_percent']:.0f}% idle "
             f"and {usual['stolen_share']:.0%} stolen")
    return found


def on_file_system(case: Case, name: str) -> Case:
    if case.setup.file_system is None:
        return case
    return dataclasses.replace(case, title=f"{case.title}, {FILE_SYSTEMS[name].name}",
                               setup=dataclasses.replace(case.setup, file_system=name))


def measure(run: Any, case: Case, targets: list[Target]) -> None:
    durable_case = dataclasses.replace(case, title=f"{case.title}, turned off", caches_writes=False)
    durable = turn(run, targets[0], durable_case) if case.goal_ratio_to_durable else []
    title, rounds = case.title, {target.name: turn(run, target, case) for target in targets}
    rates = {name: [each["mb_per_second"] for each in found] for name, found in rounds.items()}
    ours = rates.pop("Esker")
    if case.in_flight_kib:
        limit = disk_mb_per_second(run, case.setup, case.in_flight_kib)
        run.note(f"{title}, dd: {limit:.1f} MB/s")
        if case.goal_ratio_to_dd:
            run.goal(f"{title}: rate, ratio to dd's", median(ours) / limit, case.goal_ratio_to_dd,
                     at_least=True)
        rates |= {} if run.arguments.other else {"`dd`": [limit]}
    if case.goal_mb_per_second:
        run.goal(f"{title}: rate", median(ours), case.goal_mb_per_second, " MB/s", at_least=True)
    if case.goal_ratio_to_kafka and (kafka := [each for each in targets if each.is_kafka]):
        run.goal(f"{title}: rate, ratio to Kafka's", median(ours) / median(rates[kafka[0].name]),
                 case.goal_ratio_to_kafka, at_least=True)
    if durable:
        run.goal(f"{title}: rate, ratio to the durable rate",
                 median(ours) / median(each["mb_per_second"] for each in durable),
                 case.goal_ratio_to_durable, at_least=True)
    run.headline(f"{title}: rate", ours, " MB/s", rates)
    mixed.headlines(run, title, rounds, "cpu_us")


def add_options(parser: argparse.ArgumentParser) -> None:
    brokers.add_options(CASES, parser)
    parser.add_argument("--file-system", choices=list(FILE_SYSTEMS), default="ext4")


def main() -> int:
    with Run("Kafka's own performance tests", seconds=3, add_options=add_options) as run:
        brokers.measure_cases(run, [on_file_system(CASES[name], run.arguments.file_system)
                                    for name in run.arguments.case or CASES], measure)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
