# SPDX-License-Identifier: Apache-2.0
"""The mixed load on a simulated cloud volume, against Esker and against Kafka in turn.

usage: cloud_volume_bench.py [--case NAME]... [--without kafka | --other ESKER]

lib/volume.py describes the volume. peers/neighbours.py has the cases in which other work shares it.
"""
import argparse
import contextlib
import pathlib
import sys
import tempfile
from typing import Any

from lib import Run
from lib.disk import Disk
from lib.volume import cloud_volume
from peers import mixed, neighbours
from peers.mixed import Load, Target
from peers.peers import Kafka

LOADS = {f"{rate // 1000}k": Load(f"{rate:,}/s", 100, rate, keyed=True)
         for rate in (5000, 20000, 40000, 80000)}
P99_GOAL_MS = 25


def start(run: Any, stack: contextlib.ExitStack, volume: pathlib.Path) -> list[Target]:
    device = Disk(volume).device / "stat"
    targets = [mixed.age_journals(run, mixed.start_esker(run, stack, build, parent=volume,
                                                         device=device))
               for build in mixed.builds(run)]
    if mixed.has_kafka(run):
        kafka = Kafka(mixed.TOOLS, volume / "kafka")
        mixed.start_kafka(kafka, stack, {})
        targets += mixed.kafka_targets(kafka.name, [kafka.pid], addr=f"127.0.0.1:{kafka.port}",
                                       device=device)
    return targets


def fixed_rate(run: Any, targets: list[Target], load: Load) -> None:
    # A Kafka that flushes falls behind even at the lowest rate, and would need minutes above it.
    rounds = mixed.measure(run, targets if load is LOADS["5k"] else targets[:2], load)
    if run.arguments.other:
        mixed.compare_builds(run, f"cloud volume, {load.title}", load, rounds)
        return
    mixed.headlines(run, f"cloud volume, {load.title}", rounds, "records_per_second", "p99_ms")
    mixed.tail_headlines(run, f"cloud volume, {load.title}", rounds)
    ours, *theirs = (found["p99_ms"] for found in mixed.medians(rounds).values())
    run.goal(f"{load.title}: end-to-end p99", ours, max([P99_GOAL_MS, *theirs[:1]]), " ms")


def add_options(parser: argparse.ArgumentParser) -> None:
    mixed.add_options([*LOADS, *neighbours.CASES], parser)
    parser.add_argument("--readahead-kib", type=int, default=neighbours.READAHEAD_KIB,
                        help="the device's readahead in the cases with other work")


def main() -> int:
    with Run("The mixed load on a cloud volume", add_options=add_options) as run:
        mixed.get_tools(run)
        chosen = run.arguments.case or [*LOADS, *neighbours.CASES]
        loads = [LOADS[name] for name in chosen if name in LOADS]
        # Esker keeps its topics, and one volume has no room for all those of two builds.
        for group in [[load] for load in loads] if run.arguments.other or not loads else [loads]:
            with contextlib.ExitStack() as stack:
                folder = stack.enter_context(tempfile.TemporaryDirectory(dir=run.folder))
                targets = start(run, stack, stack.enter_context(cloud_volume(pathlib.Path(folder))))
                for load in group:
                    fixed_rate(run, targets, load)
        if names := [name for name in neighbours.CASES if name in chosen]:
            neighbours.measure(run, names)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
