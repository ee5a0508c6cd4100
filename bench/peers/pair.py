# SPDX-License-Identifier: Apache-2.0
"""Esker and Kafka side by side, both spoken to in Kafka's protocol."""
import contextlib
import dataclasses
import functools
import os
import pathlib
import subprocess
import time
from collections.abc import Callable, Iterator
from statistics import median
from typing import Any, Self

from harness.kafka import KafkaClient
from lib import Process, report
from lib.host import CoreTime
from peers.peers import Kafka
from peers.warmup import warm_up

HERE = pathlib.Path(__file__).resolve().parent
FULL_SPEED_SECONDS = 10  # In a shorter round, Kafka would only fill the page cache.
REMOVAL_SECONDS_MAX = 120
Figures = dict[str, Any]  # numbers, and histograms whose names end in "latencies"


def await_removal(folder: pathlib.Path, topic: str) -> None:
    """Kafka removes the folders of a deleted topic in the background, after it has responded."""
    deadline = time.monotonic() + REMOVAL_SECONDS_MAX
    while any(name.startswith(f"{topic}-") for _, names, _ in os.walk(folder) for name in names):
        if time.monotonic() > deadline:
            raise SystemExit(f"FAIL  the deleted topic {topic} still has folders in {folder}")
        time.sleep(0.2)


@dataclasses.dataclass(frozen=True)
class Case:
    name: str
    connections: int
    in_flight: int
    records: int  # of a request
    size: int
    partitions: int


class Pair:
    """with Pair(run) as pair, pair.topic(1) as topic: both serve."""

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
        self.kafka.start({"log.retention.bytes": -1})  # Retention would make fetches fail.
        return self

    def __exit__(self, *_: object) -> None:
        self.kafka.stop()

    @contextlib.contextmanager
    def topic(self, partitions: int) -> Iterator[str]:
        """Each topic gets a new Esker broker, because Esker goes on erasing journal files and
        segments for a while after a deletion. Kafka stays, because its JVM is warm."""
        self.topics += 1
        name = f"case{self.topics}"
        broker = self.run.broker()
        self.esker.process = broker.process
        self.esker.port = int(broker.door("kafka").rpartition(":")[2])
        for peer in self.peers:
            peer.prepare(name, partitions)
        yield name
        self.run.stop(broker)
        with contextlib.closing(KafkaClient(f"127.0.0.1:{self.kafka.port}")) as client:
            client.call("DeleteTopics", 5, TopicNames=[name], TimeoutMs=60000)
        await_removal(self.kafka.folder, name)
        os.sync()

    def in_turn(self, what: str,
                work: Callable[[Any], Figures]) -> tuple[list[Figures], list[Figures]]:
        """The rounds of Esker and of Kafka, with cpu_us a record, after both are warmed up."""
        def turn(peer: Any) -> Figures:
            used, cores = Process(peer.pid), CoreTime()
            found = work(peer) | cores.shares()
            os.sync()
            return found | {"cpu_us": used.used_cpu_seconds() * 1e6 / found["records"]}

        warm_up(self.run, [self.kafka.pid], lambda: work(self.kafka))
        turn(self.esker)
        reports: tuple[list[Figures], list[Figures]] = ([], [])
        for _ in range(self.run.rounds):
            for peer, found in zip(self.peers, reports, strict=True):
                found.append(self.run.keeper.take(what, functools.partial(turn, peer)))
        return reports

    def tell(self, what: str, our_rounds: list[Figures], their_rounds: list[Figures],
             rate_goal: float, cpu_goal: float | None) -> None:
        ours, theirs = ({name: median(each[name] for each in found) for name in found[0]}
                        for found in (our_rounds, their_rounds))
        rate, other = ours["records_per_second"], theirs["records_per_second"]
        self.run.note(f"{what}: " + "; ".join(
            f"{name} {found['records_per_second']:,.0f}/s, CPU {found['cpu_us']:.3g} µs a record"
            + (f", p99 {found['p99_ms']:.2f} ms" if "p99_ms" in found else "")
            + f", cores {found['idle_percent']:.0f}% idle"
            for name, found in (("Esker", ours), ("Kafka", theirs))))
        for figure, label, unit in (("records_per_second", "", " records/s"),
                                    ("idle_percent", f": {report.IDLE}", " %")):
            self.run.headline(f"Kafka protocol: {what}{label}",
                              [each[figure] for each in our_rounds], unit,
                              {self.kafka.name: [each[figure] for each in their_rounds]})
        self.run.goal(f"{what}: rate to Kafka's", rate / other, rate_goal, at_least=True)
        if cpu_goal is not None:
            self.run.goal(f"{what}: CPU to Kafka's", ours["cpu_us"] / theirs["cpu_us"], cpu_goal)
