# SPDX-License-Identifier: Apache-2.0
"""Restarts on a simulated cloud volume, compared with the previous release and with Kafka.

usage: restart_bench.py [--case NAME]... [--previous ESKER] [--without kafka]

It needs root. bench/README.md describes the cases.
"""
import argparse
import contextlib
import os
import sys
import time
from collections.abc import Callable
from statistics import median
from typing import Any

from lib import Run

# isort: split
from harness import all_partitions
from harness.kafka import KafkaClient, batch, records_of
from harness.volume import output
from harness.waiting import until
from peers import brokers, loads
from peers.brokers import Build, Setup, Target
from regression_bench import previous_release

TIMEOUT_S = 300
QUIET_S = 2.5  # Esker begins its checkpoints after two idle seconds.
QUIET_OPERATIONS = 40
OPTIONS = "--shards", "2", "--balance-disk-percent", "100"
SINGLE = Setup(file_system="ext4", esker_options=[*OPTIONS, "--memory=2GiB"])
CLUSTER = Setup(nodes=3, file_system="ext4", esker_options=[*OPTIONS, "--memory=128MiB"])
UNITS = {"time": " s", "read from the volume": " MB", "device requests": ""}
Figures = dict[str, float]


class Site:
    """One round of one program. The last node is the one that restarts."""

    def __init__(self, run: Any, stack: contextlib.ExitStack, target: Target) -> None:
        self.run, self.stack, self.target = run, stack, target
        self.broker, self.volume = target.nodes[-1], target.volumes[-1]

    def create_topic(self, partitions: int) -> Any:
        """Returns a connection."""
        loads.peerload(self.target, "create", topic="t", parts=partitions)
        return self.connect(partitions)

    def connect(self, partitions: int) -> Any:
        """Returns a connection as soon as all partitions are served."""
        def try_connect() -> Any:
            with contextlib.suppress(ConnectionError):
                return KafkaClient(self.target.address, TIMEOUT_S)
            return None

        kafka = until(try_connect, "the listener", TIMEOUT_S)
        self.stack.callback(kafka.close)
        until(lambda: all_partitions.offsets(kafka, "t", partitions), "the leaders", TIMEOUT_S)
        return kafka

    def start_again(self, partitions: int) -> Any:
        self.broker.start()
        return self.connect(partitions)

    def await_quiet(self) -> None:
        def is_quiet() -> bool:
            return self.measure(lambda: time.sleep(QUIET_S))["device requests"] < QUIET_OPERATIONS

        output("sync", "--file-system", self.volume.mount)
        if not self.target.is_kafka:
            until(is_quiet, "the end of the checkpoints", TIMEOUT_S)

    def measure(self, work: Callable[[], object]) -> Figures:
        before, began = self.volume.totals(), time.monotonic()
        work()
        taken_s, after = time.monotonic() - began, self.volume.totals()
        return {"time": taken_s, "read from the volume": (after[1] - before[1]) / 1e6,
                "device requests": after[0] - before[0]}


def kibibytes(count: int) -> bytes:
    return bytes(batch(*(os.urandom(1024) for _ in range(count)),
                       timestamp=int(time.time() * 1000)))


def first_read(site: Site) -> Figures:
    partitions, times, records = 32, 50 if site.run.quick else 2000, kibibytes(15)
    all_partitions.append(site.create_topic(partitions), "t", partitions, records, times)
    site.await_quiet()
    site.broker.stop()
    site.volume.empty_caches()
    kafka, last = site.start_again(partitions), times * 15 - 1
    found: list[bytes] = []
    figures = site.measure(lambda: found.extend(all_partitions.fetch(kafka, "t", partitions, last)))
    expected = records_of(records)[-1] | {"offset": last}
    if [records_of(each)[-1:] for each in found] != [[expected]] * partitions:
        site.run.fail("the first fetch did not return each partition's last record")
    return figures


def start(site: Site) -> Figures:
    partitions = 40 if site.run.quick else 1000
    kafka = site.create_topic(partitions)
    all_partitions.append(kafka, "t", partitions, kibibytes(2))
    site.await_quiet()
    all_partitions.append(kafka, "t", partitions, kibibytes(10), 20)
    site.broker.kill9()
    site.volume.empty_caches()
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
    cluster = site.target.cluster
    cluster[1].client().create_topic("t", partitions)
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


def compare(run: Any, case: str, previous: Build) -> None:
    title, measure = CASES[case]
    setup = CLUSTER if measure is catch_up else SINGLE
    builds = [Build("Esker", None, []), previous]
    if setup is SINGLE and not run.arguments.without:  # Three JVMs would only measure the cores.
        builds.append(brokers.KAFKA)
    rounds: dict[str, list[Figures]] = {build.name: [] for build in builds}
    for build in builds * run.rounds:
        with brokers.started(run, build, setup) as target, contextlib.ExitStack() as stack:
            figures = measure(Site(run, stack, target))
        rounds[build.name].append(figures)
        run.note(f"{title}, {build.name}: " + ", ".join(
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
        previous = brokers.other_build(run.arguments.previous or previous_release(run), [])
        for case in run.arguments.case or CASES:
            compare(run, case, previous)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
