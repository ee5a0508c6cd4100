# SPDX-License-Identifier: Apache-2.0
"""Restarts on a simulated cloud volume, compared with the previous release and with Kafka.

usage: restart_bench.py [--case NAME]... [--previous ESKER] [--without kafka]

It needs root. bench/README.md describes the cases.
"""
import argparse
import contextlib
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from statistics import median
from typing import Any

from lib import Run
from lib.run import ROOT
from lib.volume import BYTES_PER_SECOND, Volume, output, simulated_volume

# isort: split
from harness import all_partitions
from harness.cluster import Cluster
from harness.kafka import KafkaClient, batch, records_of
from harness.waiting import until
from peers.mixed import TOOLS
from peers.peers import KAFKA_NAME, Kafka
from regression_bench import previous_release

TIMEOUT_S = 300
KAFKA_CLUSTER_ID = "AAAAAAAAQACAAAAAAAAAew"
QUIET_S = 2.5  # Esker begins its checkpoints after two idle seconds.
QUIET_OPERATIONS = 40
OPTIONS = "--shards", "2", "--balance-disk-percent", "100"
UNITS = {"time": " s", "read from the volume": " MB", "device requests": ""}
Figures = dict[str, float]


class Site:
    """One round of one program: Kafka if `kafka_tools` is given, or else a build of Esker."""

    def __init__(self, run: Any, stack: contextlib.ExitStack, program: str | None,
                 kafka_tools: pathlib.Path | None) -> None:
        self.run, self.stack, self.program, self.kafka_tools = run, stack, program, kafka_tools
        self.volumes: list[Volume] = []
        self.broker: Any = None  # the newest

    def add_volume(self) -> pathlib.Path:
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.run.folder))
        self.volumes.append(
            self.stack.enter_context(simulated_volume(folder, BYTES_PER_SECOND, "ext4")))
        return self.volumes[-1].mount

    def add_esker(self, *options: str, start: bool = True) -> Any:
        broker = self.run.broker(*options, *OPTIONS, start=False, parent=self.add_volume())
        self.broker, broker.program = broker, self.program
        self.stack.callback(lambda: broker.running and broker.kill9())
        return broker.start() if start else broker

    def start_with_topic(self, partitions: int) -> Any:
        """Starts a single broker, and returns a connection to it."""
        if self.kafka_tools:
            self.broker = Kafka(self.kafka_tools, self.add_volume() / "kafka")
            self.stack.callback(self.kill)
            self.broker.format(KAFKA_CLUSTER_ID, None)
            self.broker.launch()
            self.broker.load_program("ready", secs=TIMEOUT_S)
            self.broker.load_program("create", topic="t", parts=partitions)
        else:
            self.add_esker("--memory", "2GiB").client().create_topic("t", partitions)
        return self.connect(partitions)

    def connect(self, partitions: int) -> Any:
        """Returns a connection as soon as all partitions are served."""
        def try_connect() -> Any:
            with contextlib.suppress(ConnectionError):
                if self.kafka_tools:
                    return KafkaClient(f"127.0.0.1:{self.broker.port}", TIMEOUT_S)
                return self.broker.kafka(TIMEOUT_S)
            return None

        kafka = until(try_connect, "the listener", TIMEOUT_S)
        self.stack.callback(kafka.close)
        until(lambda: all_partitions.offsets(kafka, "t", partitions), "the leaders", TIMEOUT_S)
        return kafka

    def kill(self) -> None:
        if not self.kafka_tools:
            self.broker.kill9()
        elif self.broker.process:
            self.broker.process.kill()
            self.broker.process.wait()

    def start_again(self, partitions: int) -> Any:
        if self.kafka_tools:
            self.broker.launch()
        else:
            self.broker.start()
        return self.connect(partitions)

    def await_quiet(self) -> None:
        def is_quiet() -> bool:
            return self.measure(lambda: time.sleep(QUIET_S))["device requests"] < QUIET_OPERATIONS

        output("sync", "--file-system", self.volumes[-1].mount)
        if not self.kafka_tools:
            until(is_quiet, "the end of the checkpoints", TIMEOUT_S)

    def measure(self, work: Callable[[], object]) -> Figures:
        before, began = self.volumes[-1].totals(), time.monotonic()
        work()
        taken_s, after = time.monotonic() - began, self.volumes[-1].totals()
        return {"time": taken_s, "read from the volume": (after[1] - before[1]) / 1e6,
                "device requests": after[0] - before[0]}


def kibibytes(count: int) -> bytes:
    return bytes(batch(*(os.urandom(1024) for _ in range(count)),
                       timestamp=int(time.time() * 1000)))


def first_read(site: Site) -> Figures:
    partitions, times, records = 32, 50 if site.run.quick else 2000, kibibytes(15)
    all_partitions.append(site.start_with_topic(partitions), "t", partitions, records, times)
    site.await_quiet()
    site.broker.stop()
    site.volumes[-1].empty_caches()
    kafka, last = site.start_again(partitions), times * 15 - 1
    found: list[bytes] = []
    figures = site.measure(lambda: found.extend(all_partitions.fetch(kafka, "t", partitions, last)))
    expected = records_of(records)[-1] | {"offset": last}
    if [records_of(each)[-1:] for each in found] != [[expected]] * partitions:
        site.run.fail("the first fetch did not return each partition's last record")
    return figures


def start(site: Site) -> Figures:
    partitions = 40 if site.run.quick else 1000
    kafka = site.start_with_topic(partitions)
    all_partitions.append(kafka, "t", partitions, kibibytes(2))
    site.await_quiet()
    all_partitions.append(kafka, "t", partitions, kibibytes(10), 20)
    site.kill()
    site.volumes[-1].empty_caches()
    figures = site.measure(lambda: site.start_again(partitions))
    until(lambda: all_partitions.offsets(site.connect(partitions), "t", partitions)
          == [202] * partitions, "all acknowledged records")
    return figures


def catch_up(site: Site) -> Figures:
    def write(count: int) -> None:
        client = cluster[1].client()
        for _ in range(count):
            client.produce("t", *({"value": "v" * 10_000, "partition": partition}
                                  for partition in range(partitions)))

    def sizes(node: int) -> set[bytes]:
        lines = cluster[node].client().get("/metrics").body.splitlines()
        return {line for line in lines if line.startswith(b"esker_partition_size_bytes{")}

    def return_node() -> None:
        cluster[3].start()
        deadline = time.monotonic() + TIMEOUT_S
        while sizes(3) != expected:
            if time.monotonic() > deadline:
                raise SystemExit("The node has not caught up.")
            time.sleep(0.25)  # More scrapes would take the nodes' CPU time.

    partitions = 40 if site.run.quick else 400
    cluster = Cluster(site.add_esker, site.run.folder, "--memory", "128MiB")
    site.stack.callback(cluster.close)
    for _ in range(3):
        cluster.add(program=site.program)
    cluster.settle()[1].client().create_topic("t", partitions)
    cluster.settle()
    write(2)
    cluster[3].stop()
    cluster.settle()
    write(25)
    time.sleep(2 * QUIET_S)
    expected = sizes(1)
    return site.measure(return_node)


CASES = {
    "first-read": ("the last records of 32 partitions of 31 MB, after a clean restart", first_read),
    "start": ("a start with 1,000 partitions, after kill -9", start),
    "catch-up": ("a node that has missed 100 MB in 400 partitions", catch_up),
}


def compare(run: Any, case: str, previous: str, kafka_tools: pathlib.Path | None) -> None:
    title, measure = CASES[case]
    previous_name = "Esker " + output(previous, "--version").split()[1]
    programs: dict[str, tuple[str | None, pathlib.Path | None]] = {
        "Esker": (None, None), previous_name: (previous, None)}
    if kafka_tools and measure is not catch_up:  # Three JVMs would only measure the two cores.
        programs[KAFKA_NAME] = None, kafka_tools
    rounds: dict[str, list[Figures]] = {name: [] for name in programs}
    for name in [*programs] * run.rounds:
        with contextlib.ExitStack() as stack:
            figures = measure(Site(run, stack, *programs[name]))
        rounds[name].append(figures)
        run.note(f"{title}, {name}: " + ", ".join(
            f"{figure} {value:,.5g}{UNITS[figure]}" for figure, value in figures.items()))
    for figure, unit in UNITS.items():
        others = {name: [each[figure] for each in found] for name, found in rounds.items()}
        ours = others.pop("Esker")
        run.headline(f"{title}: {figure}", ours, unit, others)
        if measure is first_read and unit == " MB":
            run.goal(f"{title}, read for each partition", median(ours) / 32, 2, unit)


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--case", action="append", choices=CASES)
    parser.add_argument("--previous", metavar="ESKER",
                        help="the previous release's program, which is otherwise built")
    parser.add_argument("--without", choices=["kafka"])


def main() -> int:
    with Run("restarts on a cloud volume", rounds=1, add_options=add_options) as run:
        previous = run.arguments.previous or previous_release(run)
        kafka_tools = None if run.arguments.without else TOOLS
        if kafka_tools:
            subprocess.run([ROOT / "bench" / "peers" / "get.sh", kafka_tools], check=True)
            if not Kafka.is_there(kafka_tools):
                raise SystemExit("Kafka needs Maven and Go. `--without kafka` runs only Esker.")
        for case in run.arguments.case or CASES:
            compare(run, case, previous, kafka_tools)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
