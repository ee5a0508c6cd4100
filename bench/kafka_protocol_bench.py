# SPDX-License-Identifier: Apache-2.0
"""One kind of request at a time, against Esker and against Kafka in turn: produces, fetches,
transactions, and the workers of a share group.

usage: kafka_protocol_bench.py [--case NAME...] [--fio] [--without kafka | --other ESKER]

bench/README.md describes the method.
"""
import argparse
import contextlib
import dataclasses
import functools
import os
import sys
from collections.abc import Callable, Iterator
from typing import Any

from lib import Process, Run, fio
from lib.host import CoreTime
from peers import brokers, loads, mixed
from peers.brokers import THREE_NODES, Setup, Target
from peers.loads import Figures, Topic

RECORD_HEADER_BYTES = 10  # about what a batch adds to each value
QUEUE_RECORDS = 500_000
ONE_NODE = Setup(kafka_settings={"group.share.min.heartbeat.interval.ms": 500,
                                 "group.share.assignment.interval.ms": 0})


@dataclasses.dataclass(frozen=True)
class Case:
    title: str
    verb: str  # of peerload, where "kafka" produces
    partitions: int
    options: dict[str, Any]
    rate_goal: float = 1  # Esker's rate, divided by Kafka's
    setup: Setup = ONE_NODE


def batches(records: int, size: int) -> dict[str, int]:
    return {"conns": 16, "depth": 5, "batch": records, "size": size}


SINGLE = {"conns": 64, "depth": 1, "batch": 1, "size": 100}
TRANSACTION = {"batch": 100, "size": 100}
LARGE = {"conns": 1, "batchbytes": 1_000_000, "codec": "lz4"}
CASES = {
    "single": Case("produce, 64 connections × 1 record of 100 B", "kafka", 16, SINGLE, 2.5),
    "100b-16": Case("produce, 100 B × 1,300, 16 partitions", "kafka", 16, batches(1300, 100), 1.5),
    "1k-1": Case("produce, 1 KiB × 127, 1 partition", "kafka", 1, batches(127, 1024), 1.3),
    "64k-16": Case("produce, 64 KiB × 2, 16 partitions", "kafka", 16, batches(2, 65536)),
    "fetch-1": Case("fetch, 1 KiB records, 1 connection and partition", "fetch", 1, {"conns": 1},
                    1.3),
    "fetch-16": Case("fetch, 1 KiB records, 16 connections and partitions", "fetch", 16,
                     {"conns": 16}, 1.3),
    # One producer sends too little to warm the JVM up, so it comes second.
    **{f"transactions-{count}": Case(f"transactions of 100 records, {count} at a time",
                                     "transactions", 4, TRANSACTION | {"conns": count}, 1.5)
       for count in (64, 1)},
    "queue-50": Case("50 workers, batches of 16 KiB", "queue", 4, {"conns": 50}),
    "queue-1": Case("1 worker, batches of 16 KiB", "queue", 4, {"conns": 1}),
    "queue-large": Case("1 worker, batches of 1 MB", "queue", 4, LARGE),
    "queue-limit": Case("1 worker, batches of 1 MB, record_limit", "queue", 4,
                        LARGE | {"strict": True}),
    "cluster-single": Case("three nodes, produce, 64 connections × 1 record of 100 B", "kafka", 12,
                           SINGLE, 2, THREE_NODES),
}


def seconds_of(run: Any, case: Case) -> float:
    is_given = case.verb != "kafka" or run.quick or run.arguments.seconds
    return float(run.seconds if is_given else loads.FULL_SPEED_SECONDS)


def send_requests(run: Any, case: Case, topic: Topic) -> Figures:
    os.sync()  # This turn must not pay for the unwritten pages of an earlier one.
    processes, cores = [Process(pid) for pid in topic.target.pids], CoreTime()
    found = topic.peerload(case.verb, secs=seconds_of(run, case), **case.options) | cores.shares()
    used = sum(each.used_cpu_seconds() for each in processes)
    return found | {"cpu_us": used * 1e6 / max(found["records"], 1)}


def produce(run: Any, case: Case, target: Target) -> Figures:
    """Each turn has its own topic, so that Kafka's warm-up does not fill the disk."""
    with loads.new_topic(target, case.partitions) as topic:
        return send_requests(run, case, topic)


def drain_queue(run: Any, case: Case, target: Target) -> Figures:
    """peerload creates and fills the topic, and measures the broker's CPU time only afterwards."""
    os.sync()
    cores = CoreTime()
    return loads.peerload(target, "queue", topic=f"queue{next(loads.TOPIC_NUMBERS)}",
                          parts=case.partitions, size=100, pids=target.pids[0],
                          records=QUEUE_RECORDS // (10 if run.quick else 1),
                          **case.options) | cores.shares()


@contextlib.contextmanager
def prepared_turn(run: Any, case: Case, target: Target) -> Iterator[Callable[[], Figures]]:
    if own_topics := {"kafka": produce, "queue": drain_queue}.get(case.verb):
        yield functools.partial(own_topics, run, case, target)
        return
    with loads.new_topic(target, case.partitions) as topic:
        if case.verb == "fetch":
            topic.peerload("kafka", secs=min(1, run.seconds), **batches(127, 1024) | case.options)
        yield functools.partial(send_requests, run, case, topic)


def measure(run: Any, case: Case, targets: list[Target]) -> None:
    with contextlib.ExitStack() as stack:
        turns = {each.name: stack.enter_context(prepared_turn(run, case, each)) for each in targets}
        for target in targets:
            if not (target.is_kafka or run.quick):
                turns[target.name]()  # This fills the caches and the journal files.
        rounds = mixed.take_rounds(run, case.title, targets, lambda each: turns[each.name]())
    for name, found in mixed.medians(rounds).items():
        run.note(f"{case.title}, {name}: {found['records_per_second']:,.0f} records/s, CPU per "
                 f"record {found['cpu_us']:.3g} µs, cores {found['idle_percent']:.0f}% idle")
    mixed.headlines(run, case.title, rounds, "records_per_second", "cpu_us")
    if brokers.has_kafka(run):
        mixed.ratio_goal(run, case.title, rounds, "records_per_second", case.rate_goal)
    shape = case.options
    if run.arguments.fio and case.verb == "kafka" and shape["batch"] > 1:
        fio.compare(run, case.title, [each["records_per_second"] for each in rounds["Esker"]],
                    shape["size"] + RECORD_HEADER_BYTES,
                    shape["conns"] * shape["depth"] * shape["batch"], case.partitions,
                    seconds_of(run, case))


def add_options(parser: argparse.ArgumentParser) -> None:
    brokers.add_options(CASES, parser)
    fio.add_option(parser)


def main() -> int:
    with Run("Single loads", quick_seconds=0.5, add_options=add_options) as run:
        fio.check_installed(run)
        brokers.measure_cases(run, [CASES[name] for name in run.arguments.case or CASES], measure)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
