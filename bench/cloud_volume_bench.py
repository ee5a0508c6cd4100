# SPDX-License-Identifier: Apache-2.0
"""The mixed load on a simulated cloud volume, against Esker and against Kafka in turn.

usage: cloud_volume_bench.py [--case NAME]... [--without kafka | --other ESKER]

lib/volume.py describes the volume. In the case `replay`, another consumer reads old records from
the volume as fast as it can.
"""
import concurrent.futures
import contextlib
import functools
import json
import os
import pathlib
import subprocess
import sys
import tempfile
from typing import Any

from lib import Run
from lib.disk import Disk
from lib.volume import cloud_volume
from peers import mixed
from peers.mixed import Load, Target
from peers.pair import Figures
from peers.peers import Kafka

LOADS = {f"{rate // 1000}k": Load(f"{rate:,}/s", 100, rate, keyed=True)
         for rate in (5000, 20000, 40000, 80000)}
P99_GOAL_MS = 25
OLD_PARTITIONS = 4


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
    ours, *theirs = (found["p99_ms"] for found in mixed.medians(rounds).values())
    run.goal(f"{load.title}: end-to-end p99", ours, max([P99_GOAL_MS, *theirs[:1]]), " ms")


def evict(files: list[pathlib.Path]) -> None:
    for path in files:
        with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def replay_old_records(target: Target, seconds: int) -> float:
    found = json.loads(subprocess.check_output(mixed.peerload_command("fetch", {
        "addr": target.options["addr"], "topic": "old", "parts": OLD_PARTITIONS,
        "conns": OLD_PARTITIONS, "secs": seconds})))
    if found["errors"]:
        raise SystemExit(f"FAIL  {target.name} failed a fetch of old records")
    return float(found["records_per_second"])


def replay(run: Any, targets: list[Target], volume: pathlib.Path) -> None:
    seconds = run.seconds + 2  # A turn also creates a topic and warms up.
    for target in targets:  # More than a replay can read, so it reads no record twice.
        mixed.turn(run, target, Load("old records", OLD_PARTITIONS, 130000, keyed=True),
                   topic="old", keep=True, secs=seconds)
    files = [path for path in volume.rglob("*") if path.is_file()]

    def beside_replay(_: Any, target: Target, load: Load) -> Figures:
        alone = mixed.turn(run, target, load)
        evict(files)
        with concurrent.futures.ThreadPoolExecutor() as pool:
            rate = pool.submit(replay_old_records, target, seconds)
            return mixed.turn(run, target, load) | {"replayed": rate.result(),
                                                    "alone_ms": alone["produce_p99_ms"]}

    load = Load("5,000/s beside a replay", 100, 5000, keyed=True)
    rounds = mixed.measure(run, targets, load, beside_replay)
    if run.arguments.other:
        mixed.compare_builds(run, f"cloud volume, {load.title}", load, rounds)
    else:
        mixed.headlines(run, f"cloud volume, {load.title}", rounds, "produce_p99_ms")
    medians = mixed.medians(rounds)
    for name, found in medians.items():
        run.note(f"{load.title}, {name}: produce p99 {found['produce_p99_ms']:.1f} ms, and "
                 f"{found['alone_ms']:.1f} ms without the replay of {found['replayed']:,.0f}/s")
    run.goal(f"{load.title}: produce p99, ratio to that without the replay",
             medians["Esker"]["produce_p99_ms"] / medians["Esker"]["alone_ms"], 2)


def main() -> int:
    cases = [*LOADS, "replay"]
    with Run("The mixed load on a cloud volume",
             add_options=functools.partial(mixed.add_options, cases)) as run:
        mixed.get_tools(run)
        chosen = run.arguments.case or cases
        # Esker keeps its topics, and one volume has no room for all those of two builds.
        for group in [[name] for name in chosen] if run.arguments.other else [chosen]:
            with contextlib.ExitStack() as stack:
                folder = stack.enter_context(tempfile.TemporaryDirectory(dir=run.folder))
                volume = stack.enter_context(cloud_volume(pathlib.Path(folder)))
                targets = start(run, stack, volume)
                for name in group:
                    if name in LOADS:
                        fixed_rate(run, targets, LOADS[name])
                    else:
                        replay(run, targets[:2], volume)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
