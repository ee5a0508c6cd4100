# SPDX-License-Identifier: Apache-2.0
"""Three brokers on this machine, in turn with three Kafka nodes and three of NATS.

usage: cluster_bench.py [--case NAME]... [--without kafka|nats]... [--other ESKER] [--gigabytes N]

single, batches   rate, p99 and CPU of all three nodes per record
kill              the longest wait of any partition when a node that leads a third is killed
rolling           latency, retries included, while all three are restarted
growth            produce's p99 while a filled broker is copied to two new nodes
rest              CPU and memory of idle partitions
alone             one node without a cluster beside an older build, which --other names
"""
import argparse
import contextlib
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
from peers.clusters import EskerTrio, KafkaTrio, NatsTrio, Report, Trio
from peers.peers import Kafka, Nats

TOOLS = pathlib.Path(os.environ.get("ESKER_PEERS", ROOT / "build" / "peers"))
SomeTrio = TypeVar("SomeTrio", bound=Trio)


@contextlib.contextmanager
def started(run: Any, kind: type[SomeTrio]) -> Iterator[SomeTrio]:
    with contextlib.closing(kind(run, TOOLS)) as trio:
        trio.start()
        yield trio


def contenders(run: Any, with_nats: bool) -> list[type[Trio]]:
    kinds: list[type[Trio]] = [EskerTrio]
    if Kafka.is_there(TOOLS) and "kafka" not in run.arguments.without:
        kinds.append(KafkaTrio)
    if with_nats and Nats.is_there(TOOLS) and "nats" not in run.arguments.without:
        kinds.append(NatsTrio)
    return kinds


def checked(run: Any, name: str, report: Report) -> Report:
    if report["errors"]:
        run.fail(f"{name}: {report['errors']} errors")
    return report


def rates(run: Any, title: str, **shape: int) -> dict[str, Report]:
    """The clusters all run; one at a time has load."""
    with contextlib.ExitStack() as stack:
        loads: dict[str, tuple[Trio, Callable[..., Report]]] = {}
        for kind in contenders(run, shape["batch"] == 1):
            trio = stack.enter_context(started(run, kind))
            trio.create("load", shape["parts"])
            loads[trio.name] = trio, trio.produce
            if isinstance(trio, EskerTrio):
                loads["Esker, ES01 through one node"] = trio, trio.produce_by_es01
            is_slow_to_warm = kind is KafkaTrio and not run.quick
            trio.produce(topic="load", secs=60 if is_slow_to_warm else 1, **shape)
        rounds = [{name: checked(run, name,
                                 trio.with_cpu(load, topic="load", secs=run.seconds, **shape))
                   for name, (trio, load) in loads.items()} for _ in range(run.rounds)]
    found = {name: {figure: median(each[name][figure] for each in rounds)
                    for figure in ("records_per_second", "p99_ms", "cpu_us")} for name in loads}
    for name, one in found.items():
        run.note(f"{title}, {name}: {one['records_per_second']:,.0f} records/s, "
                 f"p99 {one['p99_ms']:.1f} ms, {one['cpu_us']:.2f} us of CPU a record")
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
    for kind in contenders(run, True):
        with started(run, kind) as trio:
            seconds = checked(run, trio.name, trio.kill_under_load(partitions))["max_ms"] / 1000
        if kind is EskerTrio:
            run.goal(f"kill -9, longest wait of {partitions:,} partitions", seconds, 1, " s")
        else:
            run.note(f"kill -9, {trio.name}: {seconds:.2f} s")


def rolling(run: Any) -> None:
    for kind in contenders(run, False):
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


def growth(run: Any) -> None:
    partitions, gigabytes = (20, 0.05) if run.quick else (1000, run.arguments.gigabytes)
    with contextlib.closing(EskerTrio(run, TOOLS)) as trio:
        first = trio.add()
        for topic, count in ("bulk", partitions), ("before", 6), ("meanwhile", 6), ("after", 6):
            first.client().create_topic(topic, count)
        run.load(first.url, "produce", binary=first.door("binary"), topic="bulk", connections=4,
                 records=500, size=1000, spread=True, requests=int(gigabytes * 2000))
        time.sleep(run.seconds)
        with trio.probing("before", 6) as before:
            time.sleep(run.seconds)
        began = time.monotonic()
        with trio.probing("meanwhile", 6) as meanwhile:
            trio.start()
            trio.wait_in_sync("bulk")
        seconds = time.monotonic() - began
        trio.wait_in_sync("after")
        with trio.probing("after", 6) as after:
            time.sleep(run.seconds)
    p99 = [checked(run, "growth", report)["p99_ms"] for report in (before, meanwhile, after)]
    run.note(f"{gigabytes:g} GB in {partitions:,} partitions copied twice in {seconds:.0f} s; "
             f"p99 before {p99[0]:.1f}, meanwhile {p99[1]:.1f}, afterwards {p99[2]:.1f} ms")
    run.goal("growth, p99 over that before", p99[1] / p99[0], 2)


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


def measure_alone(run: Any, program: str) -> dict[str, float]:
    """Costs: less is better."""
    os.environ["ESKER_BINARY"] = program
    broker = run.broker("--bind-binary", "127.0.0.1:0")
    broker.client().create_topic("idle", 100 if run.quick else 1000)
    broker.stop()
    began = time.monotonic()
    broker.start()
    found = {"start": time.monotonic() - began, "memory": Process(broker.pid).memory_mb()[0]}
    shapes = {"es01_single": {"connections": 64}, "es01_one": {"connections": 1},
              "es01_batches": {"connections": 16, "in_flight": 5, "records": 1300}}
    for name, shape in shapes.items():
        report = run.load(broker.url, "produce", binary=broker.door("binary"), topic=name, size=100,
                          spread=True, **shape)
        found[f"{name}, time a record"] = 1 / report["records_per_second"]
    run.stop(broker)
    return found


def alone(run: Any) -> None:
    if run.arguments.other is None:
        run.say("alone: left out, since --other names no older build")
        return
    programs = run.arguments.other, os.environ["ESKER_BINARY"]
    pairs = [[measure_alone(run, program) for program in programs] for _ in range(run.rounds)]
    for name in pairs[0][0]:
        run.goal(f"one node over the older build, {name}",
                 median(ours[name] / older[name] for older, ours in pairs), 1.05)


CASES = {case.__name__: case for case in (single, batches, kill, rolling, growth, rest, alone)}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--case", action="append", choices=CASES)
    parser.add_argument("--without", action="append", choices=["kafka", "nats"], default=[])
    parser.add_argument("--other")
    parser.add_argument("--gigabytes", type=float, default=10)


def main() -> int:
    with Run("three brokers beside their peers", add_options=add_options) as run:
        subprocess.run([ROOT / "bench" / "peers" / "get.sh", TOOLS], check=True)
        for name in run.arguments.case or CASES:
            CASES[name](run)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
