# SPDX-License-Identifier: Apache-2.0
# mypy: allow-untyped-calls
"""Rebalances of a served group (KIP-848), with each broker's default settings.

Members are threads that send heartbeats at the interval that the broker names and acknowledge an
assignment at once, as the clients do; they fetch nothing. The first one has all partitions before
the others come. The clock stops when all hold even shares that cover the topic.
"""
import os
import pathlib
import sys
import threading
import time

from lib import Run, median
from lib.run import ROOT
from peers.peers import Kafka
from peers.warmup import warm_up

# isort: split
from harness.kafka import KafkaClient
from harness.served import Consumer

LIMIT_S = 120.0  # for a group to settle at all
GOAL_S = 2


class Group:
    def __init__(self, address: str, name: str, partitions: int) -> None:
        self.address, self.name, self.partitions = address, name, partitions
        self.changed = threading.Condition()
        self.shares: dict[threading.Event, list[int]] = {}  # by the event that ends the member
        self.threads: list[threading.Thread] = []

    def _be_member(self, ended: threading.Event) -> None:
        kafka = KafkaClient(self.address)
        kafka.call("FindCoordinator", 3, Key=self.name)
        member = Consumer(kafka, self.name, SubscribedTopicNames=[f"t{self.partitions}"])
        pause_ms = 0
        while not ended.wait(pause_ms / 1000):
            before = member.partitions
            member.beat()
            pause_ms = member.answer["HeartbeatIntervalMs"] or 100
            if member.partitions != before:
                pause_ms = 0
                with self.changed:
                    if not ended.is_set():
                        self.shares[ended] = member.partitions
                    self.changed.notify()
        member.beat(MemberEpoch=-1)
        kafka.close()

    def _is_settled(self) -> bool:
        sizes = [len(share) for share in self.shares.values()]
        return not sizes or (max(sizes) - min(sizes) <= 1 and sum(sizes) == self.partitions == len(
            {partition for share in self.shares.values() for partition in share}))

    def resize(self, count: int) -> float:
        """Seconds until it has settled with so many members."""
        began = time.monotonic()
        with self.changed:
            while len(self.shares) > count:
                self.shares.popitem()[0].set()
            while len(self.shares) < count:
                ended = threading.Event()
                self.shares[ended] = []
                self.threads.append(
                    threading.Thread(target=self._be_member, args=(ended,), daemon=True))
                self.threads[-1].start()
            if not self.changed.wait_for(self._is_settled, LIMIT_S):
                raise RuntimeError(f"{count} members do not settle")
        return time.monotonic() - began


def measure(address: str, name: str, partitions: int, *counts: int) -> list[float]:
    group = Group(address, name, partitions)
    seconds = [group.resize(count) for count in counts]
    group.resize(0)
    for thread in group.threads:
        thread.join()
    return seconds


def measure_joins(run: Run, addresses: list[str]) -> list[float]:
    """The brokers in turn; the first round warms up."""
    rounds = [[sum(measure(address, f"join-{number}", 900, 1, 10)) for address in addresses]
              for number in range(run.rounds + 1)][1:]
    return [median(list(side)) for side in zip(*rounds, strict=True)]


def main() -> int:
    with Run("rebalances of served groups beside Kafka", rounds=3) as run:
        tools = pathlib.Path(os.environ.get("ESKER_PEERS", ROOT / "build" / "peers"))
        broker = run.broker()
        address = broker.door("kafka")
        broker.client().create_topic("t900", 900)
        if Kafka.is_there(tools):
            kafka = Kafka(tools, run.folder / "kafka", False)
            try:
                kafka.start()
                kafka.load_program("create", topic="t900", parts=900)
                other = f"127.0.0.1:{kafka.port}"
                warm_up(run, [kafka.pid],
                        lambda: measure(other, f"warm-{time.monotonic_ns()}", 900, 1, 10))
                ours, theirs = measure_joins(run, [address, other])
            finally:
                kafka.stop()
            run.note(f"10 served members join 900 partitions: Kafka {theirs:.2f} s")
        else:
            run.note("without Kafka: bench/peers/get.sh fetches it")
            [ours] = measure_joins(run, [address])
        run.goal("10 served members join 900 partitions", ours, GOAL_S, " s")
        broker.client().create_topic("t10000", 10000)
        leaves = [measure(address, f"leave-{number}", 10000, 100, 99)[1]
                  for number in range(run.rounds)]
        run.goal("one of 100 leaves 10,000 partitions", median(leaves), GOAL_S, " s")
        run.stop(broker)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
