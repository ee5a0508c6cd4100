# SPDX-License-Identifier: Apache-2.0
# mypy: allow-untyped-calls
"""Rebalances of a classic group, on Esker and on Kafka in turn, with the same settings.

Ten kcat processes join a topic of 900 partitions; then one is killed. The clock stops when the
living ones have reported even shares that cover the topic. The first round warms up. Most of the
time behind a kill is the session time-out, give or take a heartbeat at either end.
"""
import os
import pathlib
import re
import shutil
import subprocess
import sys
import threading
import time

from lib import Run, median
from lib.run import ROOT
from peers.peers import Kafka
from peers.warmup import warm_up

TOPIC = "wide"
PARTITIONS = 900
MEMBERS = 10
DELAY_MS = 250  # without one, who is overtaken within its first sync backs off for 1 to 2 s
SESSION_MS = 2000
HEARTBEAT_MS = 100
LIMIT_S = 60.0  # for a group to settle at all


class Group:
    """The members' processes, and the partitions that each says it has."""

    def __init__(self, address: str, name: str) -> None:
        command = ["kcat", "-b", address, "-X", f"session.timeout.ms={SESSION_MS}",
                   "-X", f"heartbeat.interval.ms={HEARTBEAT_MS}", "-G", name, TOPIC]
        self.changed = threading.Condition()
        self.shares: list[list[int]] = [[] for _ in range(MEMBERS)]
        self.processes = [subprocess.Popen(command, stderr=subprocess.PIPE) for _ in self.shares]
        for number in range(MEMBERS):
            threading.Thread(target=self._listen, args=(number,), daemon=True).start()

    def _listen(self, number: int) -> None:
        for line in self.processes[number].stderr or ():
            if b" rebalanced " in line:
                assigned = re.findall(rb"\[(\d+)\]", line.partition(b"assigned:")[2])
                with self.changed:
                    self.shares[number] = [int(partition) for partition in assigned]
                    self.changed.notify()

    def _is_settled(self, count: int) -> bool:
        shares = self.shares[:count]
        return all(len(share) == PARTITIONS // count for share in shares) and \
            len({partition for share in shares for partition in share}) == PARTITIONS

    def settle(self, count: int) -> None:
        with self.changed:
            if not self.changed.wait_for(lambda: self._is_settled(count), LIMIT_S):
                raise RuntimeError(f"shares of {[len(share) for share in self.shares]} stayed")

    def end(self) -> None:
        for process in self.processes:
            process.kill()
            process.wait()


def measure(address: str, name: str) -> tuple[float, float]:
    """Seconds until all have joined, and from the kill until the others have taken over."""
    began = time.monotonic()
    group = Group(address, name)
    try:
        group.settle(MEMBERS)
        joined = time.monotonic()
        group.processes[-1].kill()
        group.settle(MEMBERS - 1)
        return joined - began, time.monotonic() - joined
    finally:
        group.end()


def compare(run: Run, esker: str, kafka: str) -> None:
    rounds = [(measure(esker, f"round-{number}"), measure(kafka, f"round-{number}"))
              for number in range(run.rounds + 1)][1:]
    for step, what in enumerate(["10 classic members join 900 partitions", "one of 10 is killed"]):
        ours, theirs = (median([pair[side][step] for pair in rounds]) for side in (0, 1))
        run.note(f"{what}: Esker {ours:.3f} s, Kafka {theirs:.3f} s")
        run.goal(f"{what}: Esker's time to Kafka's", ours / theirs, 1)


def main() -> int:
    with Run("rebalances of classic groups beside Kafka", rounds=5) as run:
        tools = pathlib.Path(os.environ.get("ESKER_PEERS", ROOT / "build" / "peers"))
        if not Kafka.is_there(tools):
            subprocess.run([ROOT / "bench" / "peers" / "get.sh", tools], check=True)
        if not Kafka.is_there(tools) or not shutil.which("kcat"):
            run.note("skipped: it needs Kafka and kcat")
            return 0
        broker = run.broker("--group-initial-delay", f"{DELAY_MS}ms",
                            "--group-min-session-timeout", f"{SESSION_MS}ms")
        broker.client().create_topic(TOPIC, PARTITIONS)
        kafka = Kafka(tools, run.folder / "kafka", False)
        try:
            kafka.start({"group.initial.rebalance.delay.ms": DELAY_MS,
                         "group.min.session.timeout.ms": SESSION_MS})
            kafka.load_program("create", topic=TOPIC, parts=PARTITIONS)
            address = f"127.0.0.1:{kafka.port}"
            warm_up(run, [kafka.pid], lambda: measure(address, f"warm-{time.monotonic_ns()}"))
            compare(run, broker.door("kafka"), address)
        finally:
            kafka.stop()
        run.stop(broker)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
