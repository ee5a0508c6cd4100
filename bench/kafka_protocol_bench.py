# SPDX-License-Identifier: Apache-2.0
"""Esker, durable, beside Kafka 4.4 without fsync, in turn, through Kafka's protocol and with the
same cheap client. Between turns the disk is synced, so that nobody pays for the other's writes.

Transactions are made by franz-go. Kafka pauses for 20 ms when one begins before the markers of the
last one are written, which many producers hide."""
import argparse
import sys

from lib import Run
from peers.pair import FULL_SPEED_SECONDS, Case, Pair

# The work, and the goals for Esker's rate and CPU time to Kafka's.
PRODUCES = (
    (Case("64 connections × 1 record of 100 B", 64, 1, 1, 100, 16), 2.5, 1 / 3),
    (Case("100 B × 1,300, 16 × 5 in flight, 16 partitions", 16, 5, 1300, 100, 16), 1.5, 1 / 3),
    (Case("1 KiB × 127, 16 × 5 in flight, 1 partition", 16, 5, 127, 1024, 1), 1.3, None),
    (Case("1 KiB × 127, 16 × 5 in flight, 16 partitions", 16, 5, 127, 1024, 16), 1.3, None),
    (Case("64 KiB × 2, 16 × 5 in flight, 1 partition", 16, 5, 2, 65536, 1), 1.0, None),
    (Case("64 KiB × 2, 16 × 5 in flight, 16 partitions", 16, 5, 2, 65536, 16), 1.0, None),
)
FETCHES = (
    Case("1 KiB records, 1 connection and partition", 1, 5, 127, 1024, 1),
    Case("1 KiB records, 16 connections and partitions", 16, 5, 127, 1024, 16),
)
CASES = ["produce", "fetch", "transactions"]
TRANSACTION = {"parts": 4, "batch": 100, "size": 100}


def produce(pair: Pair, case: Case, rate_goal: float, cpu_goal: float | None) -> None:
    run = pair.run
    with pair.topic(case.partitions) as topic:
        ours, theirs = pair.in_turn(lambda peer: peer.produce(topic, case, run.seconds))
        pair.tell(f"produce, {case.name}", ours, theirs, rate_goal, cpu_goal)


def fetch(pair: Pair, case: Case) -> None:
    with pair.topic(case.partitions) as topic:
        for each in pair.peers:
            each.produce(topic, case, min(1, pair.run.seconds))
        ours, theirs = pair.in_turn(lambda peer: peer.report(
            "fetch", topic=topic, parts=case.partitions, conns=case.connections,
            secs=pair.run.seconds))
        pair.tell(f"fetch, {case.name}", ours, theirs, 1.3, 0.5)


def transactions(pair: Pair, producers: int) -> None:
    with pair.topic(TRANSACTION["parts"]) as topic:
        ours, theirs = pair.in_turn(lambda peer: peer.report(
            "transactions", topic=topic, conns=producers, secs=pair.run.seconds, **TRANSACTION))
        pair.tell(f"transactions of 100 records, {producers} at a time", ours, theirs, 1.5, None)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--case", action="append", choices=CASES,
                        help="run and record only this case; may be repeated")


def main() -> int:
    with Run("Esker compared with Kafka", seconds=FULL_SPEED_SECONDS, quick_seconds=0.2,
             add_options=add_options) as run, Pair(run) as pair:
        chosen = run.arguments.case or CASES
        if "produce" in chosen:
            for case, rate_goal, cpu_goal in PRODUCES:
                produce(pair, case, rate_goal, cpu_goal)
        if "fetch" in chosen:
            for case in FETCHES:
                fetch(pair, case)
        if "transactions" in chosen:
            for producers in 64, 1:  # One producer sends too little to warm the JVM up.
                transactions(pair, producers)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
