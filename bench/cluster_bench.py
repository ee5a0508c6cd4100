# SPDX-License-Identifier: Apache-2.0
"""Three brokers on this machine, in turn with three Kafka nodes.

usage: cluster_bench.py [--case NAME]... [--without kafka]

The cases single and batches: rate, p99 and CPU of all three nodes per record. kill: the longest
wait of any partition when a node that leads a third is killed. rolling: latency, retries included,
while all three are restarted. rest: CPU and memory of idle partitions.
"""
import argparse
import contextlib
import functools
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Callable, Iterator
from statistics import median
from typing import Any, TypeVar

from lib import Run
from lib.process import Process
from lib.run import ROOT
from peers.clusters import EskerTrio, KafkaTrio, Report, Trio
from peers.pair import FULL_SPEED_SECONDS
from peers.peers import Kafka
from peers.warmup import warm_up

TOOLS = pathlib.Path(os.environ.get("ESKER_PEERS", ROOT / "build" / "peers"))
SomeTrio = TypeVar("SomeTrio", bound=Trio)


@contextlib.contextmanager
def started(run: Any, kind: type[SomeTrio]) -> Iterator[SomeTrio]:
    with contextlib.closing(kind(run, TOOLS)) as trio:
        trio.start()
        yield trio


def contenders(run: Any) -> list[type[Trio]]:
    kinds: list[type[Trio]] = [EskerTrio]
    if Kafka.is_there(TOOLS) and not run.arguments.without:
        kinds.append(KafkaTrio)
    return kinds


def checked(run: Any, name: str, report: Report) -> Report:
    if report["errors"]:
        run.fail(f"{name}: {report['errors']} errors")
    return report


def rates(run: Any, title: str, **shape: int) -> dict[str, Report]:
    """The clusters all run; one at a time has load."""
    with contextlib.ExitStack() as stack:
        loads: dict[str, tuple[Trio, Callable[..., Report]]] = {}
        for kind in contenders(run):
            trio = stack.enter_context(started(run, kind))
            trio.create("load", shape["parts"])
            loads[trio.name] = trio, trio.produce
            if isinstance(trio, EskerTrio):
                loads["Esker, ES01 through one node"] = trio, trio.produce_by_es01
            first_load = functools.partial(trio.produce, topic="load", secs=2, **shape)
            first_load()
            if kind is KafkaTrio:
                warm_up(run, [node.pid for node in trio.nodes], first_load)
        rounds = [{name: checked(run, name,
                                 trio.with_cpu(load, topic="load", secs=run.seconds, **shape))
                   for name, (trio, load) in loads.items()} for _ in range(run.rounds)]
    found = {name: {figure: median(each[name][figure] for each in rounds)
                    for figure in ("records_per_second", "p99_ms", "cpu_us")} for name in loads}
    for name, one in found.items():
        run.note(f"{title}, {name}: {one['records_per_second']:,.0f} records/s, "
                 f"p99 {one['p99_ms']:.1f} ms, {one['cpu_us']:.2f} us of CPU a record")
    if KafkaTrio.name in found:
        ours, theirs = ([each[name]["records_per_second"] for each in rounds]
                        for name in ("Esker", KafkaTrio.name))
        run.headline(f"Kafka protocol, three nodes: produce, {title}", ours, " records/s",
                     {KafkaTrio.name: theirs})
    return found


def beside_kafka(run: Any, found: dict[str, Report], figure: str, what: str, goal: float) -> None:
    if KafkaTrio.name in found:
        run.goal(f"{what} over Kafka's", found["Esker"][figure] / found[KafkaTrio.name][figure],
                 goal, at_least=goal > 1)


def single(run: Any) -> None:
    found = rates(run, "1 record on each of 64 connections", parts=12, conns=64, depth=1, batch=1)
    beside_kafka(run, found, "records_per_second", "single records, rate", 2)
    beside_kafka(run, found, "cpu_us", "single records, CPU", 1 / 3)


def batches(run: Any) -> None:
    found = rates(run, "batches of 1,300", parts=12, conns=12, depth=5, batch=1300)
    beside_kafka(run, found, "records_per_second", "batches, rate", 1.3)


def kill(run: Any) -> None:
    partitions = 30 if run.quick else 3000
    waits: dict[type[Trio], float] = {}
    for kind in contenders(run):
        with started(run, kind) as trio:
            seconds = checked(run, trio.name, trio.kill_under_load(partitions))["max_ms"] / 1000
        waits[kind] = seconds
        if kind is EskerTrio:
            run.goal(f"kill -9, longest wait of {partitions:,} partitions", seconds, 1, " s")
        else:
            run.note(f"kill -9, {trio.name}: {seconds:.2f} s")
    if KafkaTrio in waits:
        run.headline("Kafka protocol, three nodes: the longest wait of any of "
                     f"{partitions:,} partitions after `kill -9` of a node",
                     waits[EskerTrio], " s", {KafkaTrio.name: waits[KafkaTrio]})


def rolling(run: Any) -> None:
    for kind in contenders(run):
        with started(run, kind) as trio:
            trio.create("probe", 48)
            with trio.probing("probe", 48) as report:
                for node in trio.nodes:
                    trio.restart(node)
                    trio.wait_in_sync("probe")
        checked(run, trio.name, report)
        run.note(f"rolling restart, {trio.name}: p99 {report['p99_ms']:.0f} ms, "
                 f"longest {report['max_ms']:.0f} ms")
        if kind is EskerTrio:
            run.goal("rolling restart, p99", report["p99_ms"], 100, " ms")


def rest(run: Any) -> None:
    partitions = 100 if run.quick else 10000
    with started(run, EskerTrio) as trio:
        trio.create("idle", partitions)
        time.sleep(6 * run.seconds)
        processes = [Process(node.pid) for node in trio.nodes]
        time.sleep(2 * run.seconds)
        share = max(process.used_cpu_seconds() for process in processes) / (2 * run.seconds)
        run.goal(f"{partitions:,} partitions at rest, a node's CPU", share * 100, 2, " % of a core")
        run.goal("its memory", max(process.memory_mb()[0] for process in processes), 150, " MB")


CASES = {case.__name__: case for case in (single, batches, kill, rolling, rest)}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--case", action="append", choices=CASES)
    parser.add_argument("--without", choices=["kafka"])


def main() -> int:
    with Run("three brokers compared with Kafka", seconds=FULL_SPEED_SECONDS,
             add_options=add_options) as run:
        subprocess.run([ROOT / "bench" / "peers" / "get.sh", TOOLS], check=True)
        for name in run.arguments.case or CASES:
            CASES[name](run)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
