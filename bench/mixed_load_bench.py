# SPDX-License-Identifier: Apache-2.0
"""Producers and consumers at the same time, against Esker and against Kafka in turn.

usage: mixed_load_bench.py [--case NAME...] [--fio] [--without kafka | --other ESKER]

bench/README.md describes the method.
"""
import argparse
import dataclasses
import functools
import sys
from collections.abc import Callable
from typing import Any

from lib import Run, fio
from peers import brokers, mixed
from peers.brokers import CLOUD_VOLUME, ONE_NODE, THREE_NODES, THROTTLED_DISK, Setup, Target
from peers.mixed import Load, Rounds

LIMITED = Setup(memory_bytes=2 << 30, esker_options=["--retention-interval=5s"],
                kafka_settings={"log.retention.check.interval.ms": 5000})
STORED_RECORD_BYTES_MAX = 1280
DRAIN_SECONDS_MAX = 120


def short_rounds(run: Any, load: Load, targets: list[Target]) -> Rounds:
    aged = [each if each.is_kafka else mixed.age_journals(run, each) for each in targets]
    return mixed.take_rounds(run, load.title, aged, functools.partial(mixed.turn, run, load=load))


def also_flushing(run: Any, load: Load, targets: list[Target]) -> Rounds:
    """The same Kafka nodes also serve topics that they flush."""
    return short_rounds(run, load, targets + [
        dataclasses.replace(each.with_options(configs="flush.messages=1"),
                            name="Kafka, flush.messages=1") for each in targets if each.is_kafka])


def with_retention(run: Any, load: Load, targets: list[Target], retained_bytes: int,
                   segment_bytes: int) -> Rounds:
    # Even if all unread records are in one partition, retention cannot reach them.
    turn = functools.partial(
        mixed.turn, run, load=load,
        unread=0 if load.rate else retained_bytes // STORED_RECORD_BYTES_MAX,
        configs=f"retention.bytes={retained_bytes},segment.bytes={segment_bytes}")
    rounds = mixed.take_rounds(run, load.title, targets, functools.partial(turn, keep=True),
                               warming_turn=functools.partial(turn, secs=run.warmup_seconds),
                               count=run.arguments.rounds or 1)
    for name, found in mixed.medians(rounds).items():
        if not (found["deleted_records"] or run.quick or run.arguments.seconds):
            run.fail(f"the retention of {name} deleted nothing")
    return rounds


def write_backlog(run: Any, load: Load, target: Target, memory_bytes: int) -> None:
    mixed.turn(run, target, dataclasses.replace(load, rate=0), topic="backlog", keep=True, warmup=0,
               records=50000 if run.quick else 2 * memory_bytes // load.record_bytes, secs=3600)


def drain_backlog(run: Any, load: Load, targets: list[Target]) -> Rounds:
    for target in targets:
        write_backlog(run, load, target, LIMITED.memory_bytes)
    return mixed.take_rounds(run, load.title, targets, functools.partial(
        mixed.turn, run, load=load, topic="backlog", keep=True, drain=True,
        secs=run.arguments.seconds or DRAIN_SECONDS_MAX))


@dataclasses.dataclass(frozen=True)
class Case:
    load: Load
    cpu_goal: float = 1  # Esker's CPU time for a record, divided by Kafka's
    setup: Setup = ONE_NODE
    take_rounds: Callable[[Any, Load, list[Target]], Rounds] = short_rounds


CASES = {
    "5k": Case(Load("5,000/s, keyed, 100 partitions", 100, 5000, keyed=True), 0.25),
    "5k-wide": Case(Load("5,000/s, keyed, 1,000 partitions", 1000, 5000, keyed=True), 0.25),
    "20k": Case(Load("20,000/s, keyed, 100 partitions", 100, 20000, keyed=True), 0.3,
                take_rounds=also_flushing),
    "fanout": Case(Load("20,000/s, 16 partitions, each read three times", 16, 20000, reads=3), 0.3),
    "full": Case(Load("full speed, 16 partitions", 16), 0.6, take_rounds=also_flushing),
    "behind": Case(Load("full speed, 16 partitions, consumers 2 s behind", 16, behind_seconds=2)),
    "keyed": Case(Load("full speed, keyed, 100 partitions", 100, keyed=True), 0.6,
                  take_rounds=also_flushing),
    "lz4": Case(Load("full speed, keyed, 100 partitions, LZ4", 100, keyed=True, codec="lz4"), 0.6),
    "zstd": Case(Load("full speed, 16 partitions, zstd", 16, codec="zstd"), 0.8),
    "tls": Case(Load("full speed, 16 partitions, TLS", 16), 0.6, Setup(has_tls=True)),
    "cluster-5k": Case(Load("three nodes, 5,000/s, keyed, 100 partitions", 100, 5000, keyed=True),
                       0.3, THREE_NODES),
    "cluster-full": Case(Load("three nodes, full speed, 16 partitions", 16), 0.4, THREE_NODES,
                         also_flushing),
    **{f"volume-{rate // 1000}k": Case(
        Load(f"{rate:,}/s on a cloud volume", 100, rate, keyed=True, seconds=5),
        setup=dataclasses.replace(CLOUD_VOLUME, ready_bytes=rate << 16))
       for rate in (20000, 40000, 60000, 80000)},
    "throttled-80k": Case(Load("80,000/s on a throttled disk", 100, 80000, keyed=True, seconds=5),
                          setup=THROTTLED_DISK),
    "backlog": Case(Load("draining a backlog of 4 GiB beside 5,000/s", 16, 5000), setup=LIMITED,
                    take_rounds=drain_backlog),
    "long-20k": Case(
        Load("ten minutes at 20,000/s, keyed, with retention", 16, 20000, keyed=True, seconds=600),
        setup=LIMITED, take_rounds=functools.partial(with_retention, retained_bytes=64 << 20,
                                                     segment_bytes=64 << 20)),
    "long-full": Case(
        Load("five minutes at full speed, with retention", 16, seconds=300),
        setup=LIMITED, take_rounds=functools.partial(with_retention, retained_bytes=512 << 20,
                                                     segment_bytes=256 << 20)),
}


def measure(run: Any, case: Case, targets: list[Target]) -> None:
    load = case.load
    rounds = case.take_rounds(run, load, targets)
    mixed.print_medians(run, load, rounds)
    mixed.table_row(run, load, rounds)
    if brokers.has_kafka(run):
        speed = "p99_ms" if load.rate else "records_per_second"
        mixed.ratio_goal(run, load.title, rounds, speed, 1)
        mixed.ratio_goal(run, load.title, rounds, "cpu_us", case.cpu_goal)
    if run.arguments.fio and not load.rate and case.setup is ONE_NODE and not run.arguments.other:
        mixed.compare_with_disk(run, load, rounds["Esker"])


def add_options(parser: argparse.ArgumentParser) -> None:
    brokers.add_options(CASES, parser)
    fio.add_option(parser)


def main() -> int:
    with Run("Producers and consumers at the same time", seconds=3, add_options=add_options) as run:
        fio.check_installed(run)
        brokers.measure_cases(run, [CASES[name] for name in run.arguments.case or CASES], measure)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
