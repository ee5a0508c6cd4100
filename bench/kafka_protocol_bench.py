# SPDX-License-Identifier: Apache-2.0
"""Esker, durable, beside Kafka 4.4 without fsync, in turn, through Kafka's protocol and with the
same cheap client. Between turns the disk is synced, so that nobody pays for the other's writes.
Beside each case stands the bare program, which keeps each byte, durably, in one file a thread,
or sends it by sendfile; it speaks ES01."""
import sys
from statistics import median

from lib import Run
from peers.pair import Case, Figures, Pair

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


def tell_bound(pair: Pair, mode: str, brokers: tuple[Figures, Figures], **shape: object) -> None:
    run, (ours, theirs) = pair.run, brokers
    bare = run.bare(mode)
    reports = [run.bare_load(bare, pair.esker.broker, "consume" if mode == "fetch" else "produce",
                             warmup_seconds=0, **shape) for _ in range(3)]
    run.end_bare(bare[0])
    rate, cpu_us = (median(report[name] for report in reports)
                    for name in ("records_per_second", "cpu_us_per_record"))
    run.note(f"the bare program has {rate / theirs['records_per_second']:.2f} of Kafka's rate and "
             f"{cpu_us / theirs['cpu_us']:.2f} of its CPU; Esker has "
             f"{ours['records_per_second'] / rate:.2f} of that rate")


def produce(pair: Pair, case: Case, rate_goal: float, cpu_goal: float | None) -> None:
    run = pair.run
    with pair.topic(case.partitions) as topic:
        ours, theirs = pair.in_turn(lambda peer: peer.produce(topic, case, run.seconds))
        pair.tell(f"produce, {case.name}", ours, theirs, rate_goal, cpu_goal)
        if case.records == 1:
            run.goal("p99 to Kafka's", ours["p99_ms"] / theirs["p99_ms"], 1)
        tell_bound(pair, "keep", (ours, theirs), topic=topic, connections=case.connections,
                   in_flight=case.in_flight, records=case.records, size=case.size)


def fetch(pair: Pair, case: Case) -> None:
    with pair.topic(case.partitions) as topic:
        for each in pair.peers:
            each.produce(topic, case, 1)
        ours, theirs = pair.in_turn(lambda peer: peer.report(
            "fetch", topic=topic, parts=case.partitions, conns=case.connections,
            secs=pair.run.seconds))
        pair.tell(f"fetch, {case.name}", ours, theirs, 1.3, 0.5)
        tell_bound(pair, "fetch", (ours, theirs), topic=topic, connections=case.connections,
                   max_records=10000, max_bytes=1 << 20)


def main() -> int:
    with Run("Esker compared with Kafka", seconds=2, rounds=5) as run, Pair(run) as pair:
        for case, rate_goal, cpu_goal in PRODUCES:
            produce(pair, case, rate_goal, cpu_goal)
        for case in FETCHES:
            fetch(pair, case)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
