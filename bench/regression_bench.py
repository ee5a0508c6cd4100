# SPDX-License-Identifier: Apache-2.0
"""This build and the previous release in turn, under short forms of the other benchmarks' loads.

usage: regression_bench.py [--case NAME]... [--other ESKER]

Each turn has new brokers, so that the rounds are independent. bench/README.md describes the method.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import functools
import os
import pathlib
import re
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

from lib import Process, Run, regression, report, tables
from lib.cgroup import memory_limit
from lib.host import CoreTime
from lib.run import ROOT

# isort: split
import mixed_load_bench
import sustained_bench
from harness.releases import released_broker
from overload.clients import fetcher
from overload.crowd import Crowd, Manner
from overload.site import Site
from peers import mixed, perf_tools
from peers.clusters import EskerTrio
from peers.mixed import Build, Load, Rounds, Target
from peers.pair import Figures

WARMUP_SECONDS = 3
CONFIRMING_ROUNDS = (2, 4)
MEMORY_MIB = 1024  # of the broker with a backlog or slow readers, including its page cache
SLOW_READERS = 200
SLOW_BYTES_PER_TICK = 8192
FAILOVER_PARTITIONS = 300
SERVICE = Load("a service", 16, 2000, keyed=True)
FIGURES = mixed.FIGURES | {
    "mb_per_second": ("rate", " MB/s"),
    "read_mb_per_second": ("the readers' rate", " MB/s"),
    "p99_ms": ("p99", " ms"),
    "max_ms": ("longest wait", " ms"),
}
COSTS = ("cpu_us", "memory_mb")


def service_p99_ms(run: Any, target: Target) -> float:
    """A load at full speed has no useful latency of its own, which would only show how long the
    producers' buffers are. So it runs a second time, beside this service."""
    found = mixed.run_load(run, target, SERVICE, topic="service", keep=True, secs=run.seconds,
                           warmup=1)
    return float(found["p99_ms"])


def mixed_load(name: str, run: Any, build: Build) -> Figures:
    load = mixed_load_bench.CASES[name].load
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor() as pool:
        target = mixed.start_esker(run, stack, build, keep=True)
        found = mixed.run_load(run, target, load, secs=run.seconds,
                               warmup=0 if run.quick else WARMUP_SECONDS)
        if not load.rate:
            service = pool.submit(service_p99_ms, run, target)
            mixed.run_load(run, target, load, topic="bulk", secs=run.seconds, warmup=1)
            found["p99_ms"] = service.result()
        return found


def producer_test(run: Any, build: Build) -> Figures:
    with (perf_tools.brokers(run, build, perf_tools.Place()) as target,
          perf_tools.new_topic(run, target, 1) as topic):
        found = perf_tools.produce(run, topic, perf_tools.java_producer(topic), 1)[0]
        with (perf_tools.new_topic(run, target, 1) as other,
              perf_tools.producing(other, perf_tools.java_producer(other))):
            return found | {"p99_ms": service_p99_ms(run, target)}


def backlog(run: Any, build: Build) -> Figures:
    live = sustained_bench.LIVE
    with memory_limit(MEMORY_MIB << 20) as wrapper, contextlib.ExitStack() as stack:
        target = mixed.start_esker(run, stack, build, wrapper=wrapper, keep=True)
        mixed.turn(run, target, dataclasses.replace(live, rate=0), topic="backlog", warmup=0,
                   records=50000 if run.quick else 2 * MEMORY_MIB * 1024, secs=3600)
        return mixed.run_load(run, target, live, topic="backlog", drain=True)


def slow_readers(run: Any, build: Build) -> Figures:
    with (tempfile.TemporaryDirectory(dir=run.folder) as folder,
          Site(pathlib.Path(folder), 1, MEMORY_MIB, *build.options, program=build.program) as site,
          concurrent.futures.ThreadPoolExecutor() as pool, contextlib.closing(Crowd()) as crowd):
        site.fill("usual")
        node, manner = site.nodes[0], Manner(bytes_per_tick=SLOW_BYTES_PER_TICK)
        for number in range(SLOW_READERS):
            crowd.add("fetcher", functools.partial(fetcher, site, "usual", number), manner)
        target = Target(build.name, [node.pid], {"addr": site.address(node, "kafka", manner)})
        began = time.monotonic()
        service = pool.submit(mixed.run_load, run, target, SERVICE, keep=True,
                              warmup=0 if run.quick else WARMUP_SECONDS)
        # The readers leave in time, because a broker may starve the service while they stay.
        crowd.run_until(service.done, 2 * (WARMUP_SECONDS + run.seconds))
        rate = manner.received / (time.monotonic() - began) / 1e6
        crowd.close()
        if crowd.failures:
            run.fail(f"slow readers, {build.name}: {crowd.failures[0]}")
        return service.result() | {"read_mb_per_second": rate, "memory_mb": site.peak_bytes / 1e6}


def failover(run: Any, build: Build) -> Figures:
    """The CPU time and the memory are those of the two nodes that remain."""
    with contextlib.closing(EskerTrio(run, mixed.TOOLS)) as trio:
        trio.program, trio.options = build.program, build.options
        trio.start()
        trio.create("probe", FAILOVER_PARTITIONS)
        with trio.probing("probe", FAILOVER_PARTITIONS) as found:
            trio.nodes[0].kill9()
            rest, began = [Process(node.pid) for node in trio.nodes[1:]], time.monotonic()
            cores = CoreTime()
            time.sleep(run.seconds)
        seconds = time.monotonic() - began
        if found["errors"]:
            run.fail(f"failover, {build.name}: {found['errors']} records were lost or duplicated")
        return perf_tools.figures(rest, found["records"], seconds) | cores.shares() | {
            "records_per_second": found["records"] / seconds, "p99_ms": found["p99_ms"],
            "max_ms": found["max_ms"]}


@dataclasses.dataclass(frozen=True)
class Case:
    turn: Callable[[Any, Build], Figures]
    figures: tuple[str, ...] = ("records_per_second", *COSTS, "p99_ms")


CASES = {
    "20k": Case(functools.partial(mixed_load, "20k")),
    "keyed": Case(functools.partial(mixed_load, "keyed")),
    "producer-test": Case(producer_test, ("mb_per_second", *COSTS, "p99_ms")),
    "backlog": Case(backlog),
    "slow-readers": Case(slow_readers, ("read_mb_per_second", *COSTS, "p99_ms")),
    "failover": Case(failover, ("records_per_second", *COSTS, "p99_ms", "max_ms")),
}


def compare(run: Any, name: str, case: Case, builds: list[Build]) -> None:
    """A case with a worse or doubtful figure gets more rounds, and is judged by all of them."""
    rounds: Rounds = {build.name: [] for build in builds}
    other = builds[1].name
    order = mixed.alternating(builds, run.rounds + sum(CONFIRMING_ROUNDS))
    for count in run.rounds, *CONFIRMING_ROUNDS:
        for _ in range(count * len(builds)):
            build = next(order)
            os.sync()
            rounds[build.name].append(
                run.keeper.take(name, functools.partial(case.turn, run, build)))
        ours, theirs = rounds.values()
        rows = [report.new_headline(FIGURES[key][0], [each[key] for each in ours], FIGURES[key][1],
                                    {other: [each[key] for each in theirs]})
                for key in case.figures]
        marks = ["" if run.quick else regression.mark(row, other) for row in rows]
        is_confirmed = regression.WORSE in marks and len(ours) > run.rounds
        if is_confirmed or not {regression.WORSE, regression.DOUBTFUL} & set(marks):
            break
    run.say(f"{name}, rounds: {len(ours)}; the ratio, and this build against {other}")
    for row, mark in zip(rows, marks, strict=True):
        cells = [tables.figure_cell(tables.rounds_of(row, who), row["unit"])
                 for who in (None, other)]
        run.say(f"  {row['what']:<23}{tables.ratio_cell(row, other):<21}{mark:<10}"
                + " against ".join(cells))
    if regression.WORSE in marks:
        run.fail(f"{name} is worse than with {other}")
    elif regression.DOUBTFUL in marks:
        run.fail(f"{name} may be worse than with {other}; repeat it with more --rounds")


def previous_commit(changelog: str) -> str:
    """Only the heading of a finished release names a commit."""
    return str(re.findall(r"^## [\d.]+ \(`(\w+)`\)", changelog, re.MULTILINE)[0])


def previous_release(run: Any) -> str:
    commit = previous_commit((ROOT / "CHANGELOG.md").read_text(encoding="utf-8"))
    if subprocess.run(["git", "-C", ROOT, "cat-file", "-e", commit], check=False).returncode:
        raise SystemExit(f"Git's history lacks the previous release, {commit}. Give its program "
                         "with --other.")
    run.say(f"The previous release is {commit}. The first run builds it, which takes minutes.")
    return str(released_broker(commit, optimized=True))


def add_options(parser: argparse.ArgumentParser) -> None:
    mixed.add_options(CASES, parser, usual_peer="the previous release")
    parser.set_defaults(repeats=0)


def main() -> int:
    with Run("This build and the previous release", seconds=4, add_options=add_options) as run:
        if run.record:
            raise SystemExit("A comparison of two builds is not recorded. Leave out --record.")
        mixed.get_tools(run, needs_kafka=False)
        run.arguments.other = run.arguments.other or previous_release(run)
        if run.quick or run.rounds < regression.ROUNDS_MIN:
            run.say(f"Nothing is marked with --quick, or below {regression.ROUNDS_MIN} rounds.")
        for name in run.arguments.case or CASES:
            compare(run, name, CASES[name], mixed.builds(run))
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
