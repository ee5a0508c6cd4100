# SPDX-License-Identifier: Apache-2.0
"""Esker and Kafka side by side, both spoken to in Kafka's protocol."""
import contextlib
import dataclasses
import os
import pathlib
import subprocess
from collections.abc import Callable, Iterator
from statistics import median
from typing import Any, Self

from harness.kafka import KafkaClient
from lib import Process
from peers.peers import Kafka
from peers.warmup import warm_up

HERE = pathlib.Path(__file__).resolve().parent
FULL_SPEED_SECONDS = 10  # In a shorter round, Kafka would only fill the page cache.
Figures = dict[str, float]


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    connections: int
    in_flight: int
    records: int  # of a request
    size: int
    partitions: int


class Pair:
    """with Pair(run) as pair: both serve."""

    def __init__(self, run: Any) -> None:
        self.run = run
        self.tools = pathlib.Path(os.environ.get("ESKER_PEERS", HERE.parents[1] / "build/peers"))
        subprocess.run([HERE / "get.sh", self.tools], check=True)
        self.kafka = Kafka(self.tools, run.folder / "kafka")
        # The same loads, at another port and process.
        self.esker: Any = Kafka(self.tools, run.folder / "esker")
        self.peers = (self.esker, self.kafka)
        self.topics = 0

    def __enter__(self) -> Self:
        self.esker.name = "Esker"
        self.esker.broker = self.run.broker()
        self.esker.process = self.esker.broker.process
        self.esker.port = int(self.esker.broker.door("kafka").rpartition(":")[2])
        self.kafka.start({"log.retention.bytes": -1})  # Retention would make fetches fail.
        return self

    def __exit__(self, *_: object) -> None:
        self.kafka.stop()

    @contextlib.contextmanager
    def topic(self, partitions: int) -> Iterator[str]:
        self.topics += 1
        name = f"case{self.topics}"
        for peer in self.peers:
            peer.prepare(name, partitions)
        yield name
        for peer in self.peers:
            with contextlib.closing(KafkaClient(f"127.0.0.1:{peer.port}")) as client:
                client.call("DeleteTopics", 5, TopicNames=[name], TimeoutMs=60000)

    def in_turn(self, work: Callable[[Any], Figures]) -> tuple[list[Figures], list[Figures]]:
        """The rounds of Esker and of Kafka, with cpu_us a record; a first round only warms them."""
        reports: tuple[list[Figures], ...] = ([], [])
        warm_up(self.run, [self.kafka.pid], lambda: work(self.kafka))
        for _ in range(1 + self.run.rounds):
            for peer, found in zip(self.peers, reports, strict=True):
                used = Process(peer.pid)
                report = work(peer)
                os.sync()
                found.append(report | {"cpu_us": used.used_cpu_seconds() * 1e6 / report["records"]})
        return reports[0][1:], reports[1][1:]

    def tell(self, what: str, our_rounds: list[Figures], their_rounds: list[Figures],
             rate_goal: float, cpu_goal: float | None) -> None:
        ours, theirs = ({name: median(report[name] for report in found) for name in found[0]}
                        for found in (our_rounds, their_rounds))
        rate, other = ours["records_per_second"], theirs["records_per_second"]
        self.run.note(f"{what}: " + "; ".join(
            f"{name} {found['records_per_second']:,.0f}/s, CPU {found['cpu_us']:.3g} µs a record"
            + (f", p99 {found['p99_ms']:.2f} ms" if "p99_ms" in found else "")
            for name, found in (("Esker", ours), ("Kafka", theirs))))
        self.run.headline(f"Kafka protocol: {what}",
                          [each["records_per_second"] for each in our_rounds], " records/s",
                          {self.kafka.name: [each["records_per_second"] for each in their_rounds]})
        self.run.goal(f"{what}: rate to Kafka's", rate / other, rate_goal, at_least=True)
        if cpu_goal is not None:
            self.run.goal(f"{what}: CPU to Kafka's", ours["cpu_us"] / theirs["cpu_us"], cpu_goal)
