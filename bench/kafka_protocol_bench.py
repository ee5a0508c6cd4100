# SPDX-License-Identifier: Apache-2.0
"""Esker, durable, beside Kafka 4.4 without fsync, in turn, through Kafka's protocol and with the
same cheap client. Between turns the disk is synced, so that nobody pays for the other's writes.

Transactions are made by franz-go. Kafka pauses for 20 ms when one begins before the markers of the
last one are written, which many producers hide."""
import argparse
import sys

from lib import Run, fio
from peers.pair import FULL_SPEED_SECONDS, Case, Pair

# The work, and the goals for Esker's rate and CPU time to Kafka's.
PRODUCES = {
    "single": (Case("64 connections × 1 record of 100 B", 64, 1, 1, 100, 16), 2.5, 1 / 3),
    "100b-16": (Case("100 B × 1,300, 16 × 5 in flight, 16 partitions", 16, 5, 1300, 100, 16),
                1.5, 1 / 3),
    "1k-1": (Case("1 KiB × 127, 16 × 5 in flight, 1 partition", 16, 5, 127, 1024, 1), 1.3, None),
    "1k-16": (Case("1 KiB × 127, 16 × 5 in flight, 16 partitions", 16, 5, 127, 1024, 16),
              1.3, None),
    "64k-1": (Case("64 KiB × 2, 16 × 5 in flight, 1 partition", 16, 5, 2, 65536, 1), 1.0, None),
    "64k-16": (Case("64 KiB × 2, 16 × 5 in flight, 16 partitions", 16, 5, 2, 65536, 16), 1.0, None),
}
FETCHES = {
    "fetch-1": Case("1 KiB records, 1 connection and partition", 1, 5, 127, 1024, 1),
    "fetch-16": Case("1 KiB records, 16 connections and partitions", 16, 5, 127, 1024, 16),
}
GROUPS = ["produce", "fetch", "transactions"]
RECORD_HEADER_BYTES = 10  # about what a batch adds to each value
TRANSACTION = {"parts": 4, "batch": 100, "size": 100}


def produce(pair: Pair, case: Case, rate_goal: float, cpu_goal: float | None) -> None:
    run, what = pair.run, f"produce, {case.name}"
    with pair.topic(case.partitions) as topic:
        ours, theirs = pair.in_turn(what, lambda peer: peer.produce(topic, case, run.seconds))
        pair.tell(what, ours, theirs, rate_goal, cpu_goal)
    if run.arguments.fio and case.records > 1:  # Single records go to the journal.
        fio.compare(run, what, [each["records_per_second"] for each in ours],
                    case.size + RECORD_HEADER_BYTES,
                    case.connections * case.in_flight * case.records, case.partitions, run.seconds)


def fetch(pair: Pair, case: Case) -> None:
    what = f"fetch, {case.name}"
    with pair.topic(case.partitions) as topic:
        for each in pair.peers:
            each.produce(topic, case, min(1, pair.run.seconds))
        ours, theirs = pair.in_turn(what, lambda peer: peer.report(
            "fetch", topic=topic, parts=case.partitions, conns=case.connections,
            secs=pair.run.seconds))
        pair.tell(what, ours, theirs, 1.3, 0.5)


def transactions(pair: Pair, producers: int) -> None:
    what = f"transactions of 100 records, {producers} at a time"
    with pair.topic(TRANSACTION["parts"]) as topic:
        ours, theirs = pair.in_turn(what, lambda peer: peer.report(
            "transactions", topic=topic, conns=producers, secs=pair.run.seconds, **TRANSACTION))
        pair.tell(what, ours, theirs, 1.5, None)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--case", action="append", choices=[*GROUPS, *PRODUCES, *FETCHES],
                        help="run and record only this case or group; may be repeated")
    fio.add_option(parser)


def main() -> int:
    with Run("Esker compared with Kafka", seconds=FULL_SPEED_SECONDS, quick_seconds=0.2,
             add_options=add_options) as run, Pair(run) as pair:
        fio.check_installed(run)
        chosen = set(run.arguments.case or GROUPS)
        for name, (case, rate_goal, cpu_goal) in PRODUCES.items():
            if chosen & {"produce", name}:
                produce(pair, case, rate_goal, cpu_goal)
        for name, case in FETCHES.items():
            if chosen & {"fetch", name}:
                fetch(pair, case)
        if "transactions" in chosen:
            for producers in 64, 1:  # One producer sends too little to warm the JVM up.
                transactions(pair, producers)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
