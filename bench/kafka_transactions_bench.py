# SPDX-License-Identifier: Apache-2.0
"""Transactions of 100 records of 100 B over 4 partitions, by franz-go: Esker, durable, beside Kafka
4.4 without fsync, in turn. Kafka pauses for 20 ms when a transaction begins before the last one's
markers are written; many producers hide that."""
import sys

from lib import Run
from peers.pair import Pair

SHAPE = {"parts": 4, "batch": 100, "size": 100}


def measure(pair: Pair, topic: str, producers: int) -> None:
    ours, theirs = pair.in_turn(lambda peer: peer.report(
        "transactions", topic=topic, conns=producers, secs=pair.run.seconds, **SHAPE))
    pair.tell(f"transactions of 100 records, {producers} at a time", ours, theirs, 1.5, None)


def main() -> int:
    with Run("Transactions beside Kafka", seconds=2, rounds=5) as run, Pair(run) as pair, \
            pair.topic(SHAPE["parts"]) as topic:
        for producers in (64, 1):  # one producer sends too little to warm a new JVM up
            measure(pair, topic, producers)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
