# SPDX-License-Identifier: Apache-2.0
"""A steady load at a third of a simulated cloud volume's bandwidth, from a new broker's start.

usage: steady_volume_bench.py [--case NAME...] [--file-system ext4|xfs] [--other ESKER]

Each round has a new volume and a new broker. bench/README.md describes the method.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import functools
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from typing import Any

from lib import Run
from lib.disk import Disk
from lib.host import CoreTime
from lib.trace import Trace

# isort: split
from harness.volume import FILE_SYSTEMS
from peers import brokers, loads, mixed
from peers.brokers import Build, Setup, Target
from peers.loads import Figures
from peers.mixed import Load, Rounds

BYTES_PER_SECOND = 50 * 10**6  # Simulating a faster volume takes CPU time that the broker needs.
LOAD = Load("16,000/s", 100, 16000, keyed=True)
WINDOW_SECONDS = 10
WINDOWS_SECONDS = 60
DELETION_SECOND = 4  # of each window
SECONDS_BEFORE_PAUSES = 25
USUAL_SECONDS = 5
PAUSES = 3
PAUSE_SECONDS = 0.3
SECONDS_BETWEEN_PAUSES = 8
RECOVERY_GOAL_SECONDS = 2
USUAL_FACTOR = 2  # A p99 is usual again when it is at most this multiple of the one before.
P99_GOAL_MS = 100
WRITTEN_GOAL = 2.5


@dataclasses.dataclass
class Site:
    """A new broker on a new volume."""

    run: Any
    target: Target
    began: float = 0  # when the load began

    def sleep_until(self, second: float) -> None:
        time.sleep(max(self.began + second - time.monotonic(), 0))

    def load(self, seconds: float, meanwhile: Callable[[], None]) -> tuple[Figures, Trace]:
        def begin() -> None:
            self.began = time.monotonic()
            meanwhile()

        path = self.run.folder / "trace"
        found = mixed.run_load(self.run, self.target, LOAD, begin, secs=seconds, warmup=0,
                               keep=True, trace=path)
        return found, Trace.read(path)

    def delete_tiny_topic(self, window: int) -> None:
        topic = f"tiny{window}"
        with contextlib.closing(self.target.nodes[0].client()) as client:
            self.sleep_until(window * WINDOW_SECONDS)
            client.create_topic(topic)
            client.produce(topic, {"value": "one"})
            self.sleep_until(window * WINDOW_SECONDS + DELETION_SECOND)
            if (answer := client.delete(f"/topics/{topic}")).status >= 300:
                raise SystemExit(f"FAIL  the topic {topic} was not deleted: {answer}")


@contextlib.contextmanager
def new_site(run: Any, build: Build) -> Iterator[Site]:
    setup = Setup(file_system=run.arguments.file_system, bytes_per_second=BYTES_PER_SECOND)
    with brokers.started(run, build, setup) as target:
        yield Site(run, target)


def windows(run: Any, build: Build, is_deleting: bool) -> Figures:
    """Returns the worst value that each figure has in any window."""
    count = max(run.seconds // WINDOW_SECONDS, 1)
    uses: list[Figures] = []
    with new_site(run, build) as site, concurrent.futures.ThreadPoolExecutor(1) as thread:
        disk, deletions = Disk(site.target.volumes[0].mount), []

        def watch() -> None:
            for window in range(count):
                if is_deleting:
                    deletions.append(thread.submit(site.delete_tiny_topic, window))
                cores, writes, (_, written) = CoreTime(), disk.writes(), disk.transferred_bytes()
                site.sleep_until((window + 1) * WINDOW_SECONDS)
                uses.append(cores.shares() | {"writes": disk.writes() - writes,
                                              "bytes": disk.transferred_bytes()[1] - written})

        found, trace = site.load(count * WINDOW_SECONDS, watch)
        for deletion in deletions:
            deletion.result()
    figures = []
    for window, use in enumerate(uses):
        start, end = window * WINDOW_SECONDS, (window + 1) * WINDOW_SECONDS
        stored_bytes = max(trace.acknowledged(start, end), 1) * LOAD.record_bytes
        figures.append(each := {"window_p99_ms": trace.quantile_ms(0.99, start, end),
                                "window_written": use["bytes"] / stored_bytes,
                                "window_writes": use["writes"] / WINDOW_SECONDS})
        run.say(f"  {build.name}, {start:3} to {end:3} s: produce p50 "
                f"{trace.quantile_ms(0.5, start, end):.1f}, p99 {each['window_p99_ms']:.1f}, "
                f"longest {trace.quantile_ms(1, start, end):.0f} ms; {each['window_written']:.2f} "
                f"bytes written per byte, {each['window_writes']:,.0f} writes/s; cores "
                f"{use['idle_percent']:.0f}% idle, {use['stolen_share']:.0%} stolen")
    return found | {name: max(each[name] for each in figures) for name in figures[0]}


def pauses(run: Any, build: Build) -> Figures:
    """Returns the worst value that each figure has after any pause."""
    first = run.arguments.seconds or (2 if run.quick else SECONDS_BEFORE_PAUSES)
    count = 1 if run.quick else PAUSES
    starts = [first + number * SECONDS_BETWEEN_PAUSES for number in range(count)]
    resumed = []
    with new_site(run, build) as site:
        def pause() -> None:
            for start in starts:
                site.sleep_until(start)
                with site.target.volumes[0].paused():
                    time.sleep(PAUSE_SECONDS)
                resumed.append(time.monotonic() - site.began)

        found, trace = site.load(starts[-1] + SECONDS_BETWEEN_PAUSES, pause)
    usual_ms = trace.quantile_ms(0.99, first - USUAL_SECONDS, first)
    limit_ms = min(USUAL_FACTOR * usual_ms, P99_GOAL_MS)
    figures = []
    for start, resumption in zip(starts, resumed, strict=True):
        end = start + SECONDS_BETWEEN_PAUSES
        figures.append(each := {
            "recovery_seconds": trace.seconds_until_below(limit_ms, resumption, end),
            "later_p99_ms": trace.quantile_ms(0.99, resumption + RECOVERY_GOAL_SECONDS, end)})
        seconds = " ".join(f"{trace.quantile_ms(0.99, second, second + 1):.0f}"
                           for second in range(start, end))
        run.say(f"  {build.name}, pause at {start} s: usual p99 {usual_ms:.1f} ms, usual again "
                f"after {each['recovery_seconds']:.1f} s, later p99 {each['later_p99_ms']:.1f} ms; "
                f"p99 of each second: {seconds}")
    return found | {"usual_p99_ms": usual_ms} | {name: max(each[name] for each in figures)
                                                 for name in figures[0]}


# The label and the unit of each figure, and its goal if it has one.
WINDOW_FIGURES = {"window_p99_ms": ("produce p99 of the worst 10 s", " ms", P99_GOAL_MS),
                  "window_written": ("bytes written per byte in the worst 10 s", "", WRITTEN_GOAL),
                  "window_writes": ("writes in the busiest 10 s", "/s", None)}
PAUSE_FIGURES = {"usual_p99_ms": ("produce p99 before", " ms", None),
                 "recovery_seconds": ("time until the latency is usual", " s",
                                      RECOVERY_GOAL_SECONDS),
                 "later_p99_ms": ("produce p99 from 2 s later", " ms", P99_GOAL_MS)}


@dataclasses.dataclass(frozen=True)
class Case:
    title: str
    measure: Callable[[Any, Build], Figures]
    figures: Mapping[str, tuple[str, str, float | None]]


CASES = {
    "steady": Case("a new broker", functools.partial(windows, is_deleting=False), WINDOW_FIGURES),
    "deletions": Case("a new broker with deletions", functools.partial(windows, is_deleting=True),
                      WINDOW_FIGURES),
    "pause": Case("pauses of 300 ms", pauses, PAUSE_FIGURES),
}


def measure(run: Any, case: Case) -> None:
    title = f"{case.title}, {FILE_SYSTEMS[run.arguments.file_system].name}"
    run.say(title)
    rounds: Rounds = {}
    for build in mixed.alternating(brokers.builds(run), run.rounds):
        rounds.setdefault(build.name, []).append(
            run.keeper.take(title, functools.partial(case.measure, run, build)))
    for figure, (label, unit, goal) in case.figures.items():
        worst = {name: max(each[figure] for each in found) for name, found in rounds.items()}
        run.note(f"{title}, {label}: " + "; ".join(f"{name} {value:,.4g}{unit}"
                                                   for name, value in worst.items()))
        ours = worst.pop("Esker")
        run.headline(f"{title}: {label}", ours, unit, worst)
        if goal:
            run.goal(f"{title}: {label}", ours, goal, unit)


def add_options(parser: argparse.ArgumentParser) -> None:
    brokers.add_options(CASES, parser, has_kafka=False)
    parser.add_argument("--file-system", choices=list(FILE_SYSTEMS), default="ext4")


def main() -> int:
    with Run("A steady load on a cloud volume", seconds=WINDOWS_SECONDS, rounds=1,
             add_options=add_options) as run:
        loads.build_peerload()
        for name in run.arguments.case or CASES:
            measure(run, CASES[name])
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
