# SPDX-License-Identifier: Apache-2.0
"""Builds and runs the load generator peerload, and makes topics for loads on Esker or Kafka."""
import contextlib
import dataclasses
import functools
import itertools
import json
import os
import pathlib
import shutil
import subprocess
from collections.abc import Iterator, Mapping
from typing import Any

from harness.waiting import until
from lib.run import ROOT
from peers.brokers import Target, call

SOURCES = pathlib.Path(__file__).with_name("peerload")
FULL_SPEED_SECONDS = 10  # In a shorter round, Kafka would only fill the page cache.
PATIENCE_SECONDS = 120
TOPIC_NUMBERS = itertools.count(1)
Figures = dict[str, Any]  # numbers, and histograms whose names end in "latencies"


@functools.cache
def build_peerload() -> pathlib.Path:
    program = ROOT / "build" / "peers" / "peerload"
    changed = max(path.stat().st_mtime for path in SOURCES.iterdir())
    if not program.exists() or program.stat().st_mtime < changed:
        if not shutil.which("go"):
            raise SystemExit("The load generator cannot be built. Install Go.")
        subprocess.run(["go", "build", "-buildvcs=false", "-o", program], cwd=SOURCES, check=True)
    return program


def peerload_command(verb: str, options: Mapping[str, object]) -> list[str]:
    return [str(build_peerload()), verb, *(f"-{name}={value}" for name, value in options.items())]


def peerload(target: Target, verb: str, **options: object) -> Figures:
    """Returns the report. A failed request or a failed check of the records ends the benchmark."""
    result = subprocess.run(
        peerload_command(verb, target.options | {"addr": target.address} | options),
        capture_output=True, text=True, check=False)
    if result.returncode != 0 or (found := json.loads(result.stdout or "{}")).get("errors"):
        raise SystemExit(f"FAIL  peerload {verb}, {target.name}: {result.stderr}{result.stdout}")
    return dict(found)


def await_removal(target: Target, topic: str) -> None:
    """Kafka removes the folders of a deleted topic in the background, after it has responded."""
    until(lambda: not any(any(node.data_dir.glob(f"{topic}-*")) for node in target.nodes),
          f"the removal of the folders of {topic}", PATIENCE_SECONDS)


@dataclasses.dataclass(frozen=True)
class Topic:
    name: str
    partitions: int
    target: Target

    def high_watermarks(self) -> dict[int, int] | None:
        """Returns None while a partition has no leader."""
        asked = [{"Name": self.name, "Partitions": [{"PartitionIndex": index, "Timestamp": -1}
                                                    for index in range(self.partitions)]}]
        found = {row["PartitionIndex"]: row["Offset"] for node in self.target.nodes
                 for row in call(node.door("kafka"), "ListOffsets", 2, ReplicaId=-1,
                                 Topics=asked)["Topics"][0]["Partitions"] if not row["ErrorCode"]}
        return found if len(found) == self.partitions else None

    def records(self) -> int:
        found = until(self.high_watermarks, f"the leaders of {self.name}", PATIENCE_SECONDS)
        return int(sum(found.values()))

    def peerload(self, verb: str, **options: object) -> Figures:
        return peerload(self.target, verb, topic=self.name, parts=self.partitions, **options)


@contextlib.contextmanager
def new_topic(target: Target, partitions: int) -> Iterator[Topic]:
    """Kafka serves several cases, so its topic is deleted afterwards."""
    topic = Topic(f"load{next(TOPIC_NUMBERS)}", partitions, target)
    topic.peerload("create")
    topic.records()
    if target.cluster:
        target.cluster.settle()
    yield topic
    if target.is_kafka:
        call(target.address, "DeleteTopics", 5, TopicNames=[topic.name], TimeoutMs=60000)
        await_removal(target, topic.name)
        os.sync()
