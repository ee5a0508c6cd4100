# SPDX-License-Identifier: Apache-2.0
"""One consumer replays 100 partitions that are not in the page cache, from Esker and from Kafka.

usage: replay_bench.py [--case NAME...] [--without kafka | --other ESKER]

Each turn writes a new topic, because Esker reads through the page cache once a topic has a second
consumer. Each replay of a turn begins with an empty page cache, and nothing else runs. Only in the
third replay do both brokers reuse the pages that were just dropped.
"""
import dataclasses
import functools
import os
import subprocess
import sys
import time
from typing import Any

from lib import Run
from peers import brokers, loads, mixed
from peers.brokers import Setup, Target
from peers.loads import Figures

LOAD = mixed.Load("a cold replay of 100 partitions", 100, keyed=True)
RECORDS = 1 << 20
QUIET_SECONDS = 11  # For 10 s after a write, Esker protects live records from a replay.
REPLAYS = ("first", "second", "third")


@dataclasses.dataclass(frozen=True)
class Case:
    title: str
    setup: Setup


CASES = {
    "local": Case(LOAD.title, brokers.ONE_NODE),
    "volume": Case(f"{LOAD.title} on a cloud volume", brokers.CLOUD_VOLUME),
}


def replay(target: Target, topic: str) -> float:
    """Returns the records a second. The consumer checks every record."""
    for pattern in "*.log", "*.segment":
        for path in target.nodes[0].data_dir.rglob(pattern):
            with path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
    command = loads.peerload_command("drain", {
        "addr": target.address, "topic": topic, "parts": LOAD.partitions,
        "size": LOAD.record_bytes, "secs": loads.PATIENCE_SECONDS})
    began = time.monotonic()
    return int(subprocess.check_output(command)) / (time.monotonic() - began)


def turn(run: Any, target: Target) -> Figures:
    topic = f"replay{next(loads.TOPIC_NUMBERS)}"
    written = mixed.turn(run, target.with_options(keep=True), LOAD, topic=topic, warmup=0,
                         secs=3600, records=50000 if run.quick else RECORDS)
    time.sleep(0 if run.quick else QUIET_SECONDS)
    return written | {name: replay(target, topic) for name in REPLAYS}


def measure(run: Any, case: Case, targets: list[Target]) -> None:
    rounds = mixed.take_rounds(run, case.title, targets, functools.partial(turn, run))
    for name in REPLAYS:
        title = f"{case.title}, {name}"
        rates = {target: [{"records_per_second": each[name]} for each in found]
                 for target, found in rounds.items()}
        mixed.headlines(run, title, rates, "records_per_second")
        for target, found in mixed.medians(rates).items():
            run.note(f"{title}, {target}: {found['records_per_second']:,.0f} records/s")
        if len(targets) > 1:
            mixed.ratio_goal(run, title, rates, "records_per_second", 1)


def main() -> int:
    with Run("A replay from the disk",
             add_options=functools.partial(brokers.add_options, CASES)) as run:
        brokers.measure_cases(run, [CASES[name] for name in run.arguments.case or CASES], measure)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
