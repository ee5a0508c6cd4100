# SPDX-License-Identifier: Apache-2.0
"""This build and the previous release in turn, under short forms of the other benchmarks' loads.

usage: regression_bench.py [--case NAME...] [--other ESKER]

Each turn has new brokers, so that the rounds are independent. bench/README.md describes the method.
"""
import argparse
import concurrent.futures
import contextlib
import dataclasses
import functools
import json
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
from lib.host import CoreTime
from lib.run import ROOT

# isort: split
import mixed_load_bench
from harness.releases import released_broker
from overload.clients import fetcher
from overload.crowd import Crowd, Manner
from overload.site import Site
from peers import brokers, loads, many_clients, mixed, paced, perf_tools
from peers.brokers import Build, Setup, Target
from peers.loads import Figures
from peers.mixed import Load, Rounds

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
    "cpu_us_per_second": ("broker CPU per second", " µs"),
    "cpu_us_per_job": ("broker CPU per job", " µs"),
    "cpu_us_per_request": ("broker CPU per request", " µs"),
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
    with brokers.started(run, build) as esker, concurrent.futures.ThreadPoolExecutor() as pool:
        target = esker.with_options(keep=True)
        found = mixed.run_load(run, target, load, secs=run.seconds,
                               warmup=0 if run.quick else WARMUP_SECONDS)
        if not load.rate:
            service = pool.submit(service_p99_ms, run, target)
            mixed.run_load(run, target, load, topic="bulk", secs=run.seconds, warmup=1)
            found["p99_ms"] = service.result()
        return found


def replicated_load(name: str, run: Any, build: Build) -> Figures:
    case = mixed_load_bench.CASES[name]
    with brokers.started(run, build, case.setup) as esker:
        return mixed.run_load(run, esker.with_options(keep=True), case.load, secs=run.seconds,
                              warmup=0 if run.quick else WARMUP_SECONDS if case.load.rate else 1)


def single_jobs(run: Any, build: Build) -> Figures:
    count = 2500 * run.seconds
    with brokers.started(run, build) as esker:
        process, cores = Process(esker.nodes[0].pid), CoreTime()
        found = loads.peerload(esker, "jobs", addr=esker.nodes[0].address, topic="jobs", conns=16,
                               records=count, batch=10)
        return found | cores.shares() | {"cpu_us_per_job": process.used_cpu_seconds() * 1e6 / count}


def producer_test(run: Any, build: Build) -> Figures:
    with (brokers.started(run, build, brokers.CLOUD_VOLUME) as target,
          loads.new_topic(target, 1) as topic):
        found = perf_tools.produce(run, topic, perf_tools.java_producer(topic), 1)[0]
        with (loads.new_topic(target, 1) as other,
              perf_tools.producing(other, perf_tools.java_producer(other))):
            return found | {"p99_ms": service_p99_ms(run, target)}


def backlog(run: Any, build: Build) -> Figures:
    live, setup = mixed_load_bench.CASES["backlog"].load, Setup(memory_bytes=MEMORY_MIB << 20)
    with brokers.started(run, build, setup) as esker:
        target = esker.with_options(keep=True)
        mixed_load_bench.write_backlog(run, live, target, setup.memory_bytes)
        return mixed.run_load(run, target, live, topic="backlog", drain=True)


def slow_readers(run: Any, build: Build) -> Figures:
    with (tempfile.TemporaryDirectory(dir=run.folder) as folder,
          Site(pathlib.Path(folder), 1, MEMORY_MIB, *build.options, program=build.program) as site,
          concurrent.futures.ThreadPoolExecutor() as pool, contextlib.closing(Crowd()) as crowd):
        site.fill("usual")
        node, manner = site.nodes[0], Manner(bytes_per_tick=SLOW_BYTES_PER_TICK)
        for number in range(SLOW_READERS):
            crowd.add("fetcher", functools.partial(fetcher, site, "usual", number), manner)
        target = Target(build.name, [node], {"addr": site.address(node, "kafka", manner)})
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
    with (brokers.started(run, build, brokers.THREE_NODES) as target,
          loads.new_topic(target, FAILOVER_PARTITIONS) as topic):
        command = loads.peerload_command(
            "probe", target.options | {"topic": topic.name, "parts": topic.partitions})
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as probe:
            assert probe.stdout is not None
            probe.stdout.readline()  # It now writes to every partition, until its input ends.
            target.nodes[0].kill9()
            rest, began = [Process(pid) for pid in target.pids[1:]], time.monotonic()
            cores = CoreTime()
            time.sleep(run.seconds)
            found = json.loads(probe.communicate()[0])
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
    "cluster-5k": Case(functools.partial(replicated_load, "cluster-5k"), (*COSTS, "p99_ms")),
    "cluster-full": Case(functools.partial(replicated_load, "cluster-full"),
                         ("records_per_second", *COSTS)),
    "producer-test": Case(producer_test, ("mb_per_second", *COSTS, "p99_ms")),
    "backlog": Case(backlog),
    "slow-readers": Case(slow_readers, ("read_mb_per_second", *COSTS, "p99_ms")),
    "failover": Case(failover, ("records_per_second", *COSTS, "p99_ms", "max_ms")),
    "idle-tails": Case(many_clients.idle_tails, ("cpu_us_per_second",)),
    "busy-tails": Case(many_clients.busy_tails, ("cpu_us", "p50_ms")),
    "one-key-tails": Case(functools.partial(paced.keyed_tails, 500, True), ("cpu_us",)),
    "keyed-tails": Case(functools.partial(paced.keyed_tails, 500, False), ("cpu_us",)),
    "many-keyed-tails": Case(functools.partial(paced.keyed_tails, 5000, False), ("cpu_us",)),
    "mirror-lag": Case(paced.mirror_lag, ("p50_ms", "cpu_us")),
    "waiting-workers": Case(many_clients.waiting_workers, ("cpu_us_per_job", "p50_ms")),
    "single-jobs": Case(single_jobs, ("records_per_second", "cpu_us_per_job", "p50_ms")),
    "describe-groups": Case(many_clients.describe_groups, ("cpu_us_per_request", "p50_ms")),
}


def compare(run: Any, name: str, case: Case, builds: list[Build]) -> None:
    """A case with a marked or uncertain figure gets more rounds, and is judged by all of them."""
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
        is_suspect = bool({regression.WORSE, regression.DOUBTFUL} & set(marks)) or any(
            regression.is_latency_uncertain(row, other) for row in rows)
        if run.quick or is_confirmed or not is_suspect:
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
    brokers.add_options(CASES, parser, has_kafka=False)
    parser.set_defaults(repeats=0)


def main() -> int:
    with Run("This build and the previous release", seconds=4, add_options=add_options) as run:
        loads.build_peerload()
        run.arguments.other = run.arguments.other or previous_release(run)
        if run.quick or run.rounds < regression.ROUNDS_MIN:
            run.say(f"Nothing is marked with --quick, or below {regression.ROUNDS_MIN} rounds.")
        for name in run.arguments.case or CASES:
            compare(run, name, CASES[name], brokers.builds(run))
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
