# SPDX-License-Identifier: Apache-2.0
"""Kafka's own producer and consumer tests on a new broker, against Esker and against Kafka.

usage: kafka_tools_bench.py [--case NAME]... [--file-system xfs] [--without kafka | --other ESKER]

bench/README.md describes the method.
"""
import argparse
import contextlib
import dataclasses
import functools
import itertools
import subprocess
import sys
import time
from collections.abc import Callable
from statistics import median
from typing import Any

from lib import Run
from lib.volume import FILE_SYSTEMS
from peers import mixed, perf_tools
from peers.mixed import Rounds, Target
from peers.pair import Figures
from peers.perf_tools import Place, Topic, java_producer, librdkafka_producer
from peers.warmup import warm_up

IN_FLIGHT_BYTES = 80 << 10  # Java's producer has five batches of 16 KiB in flight.
DISK_RATIO_GOAL = 0.8
WARMUP_PERIODS_MAX = 2


@dataclasses.dataclass(frozen=True)
class Case:
    title: str
    producer: Callable[[Topic], list[str]] | None = java_producer  # None runs the consumer.
    partitions: int = 1
    nodes: int = 1
    has_volume: bool = True
    goal_mb_per_second: int = 0


CASES = {
    "defaults": Case("defaults"),
    "three-partitions": Case("three partitions", partitions=3, goal_mb_per_second=40),
    "64k": Case("`batch.size=65536`", functools.partial(java_producer, batch_bytes=64 << 10),
                goal_mb_per_second=40),
    "256k": Case("`batch.size=262144`", functools.partial(java_producer, batch_bytes=256 << 10),
                 goal_mb_per_second=80),
    "librdkafka": Case("librdkafka's producer", librdkafka_producer),
    "consumer": Case("the consumer test", None),
    "three-nodes": Case("three nodes", nodes=3),
    "own-disk": Case("defaults, on the machine's disk", has_volume=False),
}


def disk_mb_per_second(run: Any, place: Place) -> float:
    """Returns the rate of synchronous writes into a file whose blocks are already written."""
    writes = 100 if run.quick else 800
    with perf_tools.disk(run, place) as folder:
        command = ["dd", "if=/dev/zero", f"of={folder}/filled", f"bs={IN_FLIGHT_BYTES}",
                   f"count={writes}", "status=none"]
        subprocess.run([*command, "conv=fsync"], check=True)
        began = time.monotonic()
        subprocess.run([*command, "conv=notrunc", "oflag=direct,dsync"], check=True)
        return writes * IN_FLIGHT_BYTES / (time.monotonic() - began) / 1e6


def warm_kafka(run: Any, kafka: Target, cases: list[Case]) -> None:
    with perf_tools.new_topic(run, kafka, 1) as topic:
        with perf_tools.producing(topic, java_producer(topic)):
            warm_up(run, kafka.pids, lambda: time.sleep(0.1), kafka.name, WARMUP_PERIODS_MAX)
        if CASES["consumer"] in cases:
            topic.peerload("fetch", secs=run.warmup_seconds / 2)


def turn(run: Any, target: Target, case: Case) -> list[Figures]:
    with perf_tools.new_topic(run, target, case.partitions) as topic:
        found = (perf_tools.produce(run, topic, case.producer(topic), run.rounds) if case.producer
                 else [perf_tools.consume(run, topic)])
    usual = mixed.medians({"": found})[""]
    rates = ", ".join(f"{each['mb_per_second']:.1f}" for each in found)
    run.note(f"{title_of(run, case)}, {target.name}: {rates} MB/s, {usual['cpu_us']:.1f} µs of CPU "
             f"per record, {usual['memory_mb']:,.0f} MB, cores {usual['idle_percent']:.0f}% idle "
             f"and {usual['stolen_share']:.0%} stolen")
    return found


def title_of(run: Any, case: Case) -> str:
    return case.title + f", {FILE_SYSTEMS[run.arguments.file_system].name}" * case.has_volume


def measure(run: Any, case: Case, place: Place, kafka: Target | None) -> None:
    title, rounds = title_of(run, case), Rounds()
    for build in mixed.builds(run):
        with perf_tools.brokers(run, build, place) as esker:
            rounds[esker.name] = turn(run, esker, case)
    if kafka:
        rounds[kafka.name] = turn(run, kafka, case)
    rates = {name: [each["mb_per_second"] for each in found] for name, found in rounds.items()}
    ours = rates.pop("Esker")
    if case is CASES["defaults"]:
        limit = disk_mb_per_second(run, place)
        run.note(f"{title}, dd: {limit:.1f} MB/s")
        run.goal(f"{title}: rate, ratio to dd's", median(ours) / limit, DISK_RATIO_GOAL,
                 at_least=True)
        rates |= {} if run.arguments.other else {"`dd`": [limit]}
    if case.goal_mb_per_second:
        run.goal(f"{title}: rate", median(ours), case.goal_mb_per_second, " MB/s", at_least=True)
    run.headline(f"{title}: rate", ours, " MB/s", rates)
    mixed.headlines(run, title, rounds, "cpu_us")


def add_options(parser: argparse.ArgumentParser) -> None:
    mixed.add_options(CASES, parser)
    parser.add_argument("--file-system", choices=list(FILE_SYSTEMS), default="ext4")


def main() -> int:
    with Run("Kafka's own performance tests", seconds=3, add_options=add_options) as run:
        mixed.get_tools(run)
        # A record for one file system keeps the rows of the other.
        run.arguments.case = run.arguments.case or list(CASES)
        chosen = [case for name, case in CASES.items() if name in run.arguments.case]
        for place, group in itertools.groupby(chosen, lambda case: Place(
                case.nodes, run.arguments.file_system if case.has_volume else None)):
            cases = list(group)
            with (perf_tools.brokers(run, None, place) if mixed.has_kafka(run)
                  else contextlib.nullcontext()) as kafka:
                if kafka and run.warmup_seconds:
                    warm_kafka(run, kafka, cases)
                for case in cases:
                    measure(run, case, place, kafka)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
