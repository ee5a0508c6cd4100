# SPDX-License-Identifier: Apache-2.0
"""This broker in turn with another build of it, under the loads of es01_one, es01_single,
produce_single, es01_batches and es01_consume, under Kafka producers that wait for each response,
under transactions, with batches on three nodes, and at a start with 1,000 partitions: whether a
change has cost speed or memory. A machine's pace changes by more than that within seconds, so both
run at once and get many short loads in turn. Consumed records were read before: the first read of
batches that were written once comes from the disk, at about half the rate.

usage: releases_bench.py --other ESKER [--case NAME]...
"""
import argparse
import contextlib
import json
import os
import subprocess
import sys
import time
from collections.abc import Iterator
from statistics import median, quantiles
from typing import Any

from lib import Run
from lib.process import Process
from lib.run import ROOT
from peers.clusters import EskerTrio
from peers.mixed import TOOLS, peerload_command

SINGLE = {"connections": 64, "size": 100, "requests": 20000}
BATCHES = {"connections": 16, "in_flight": 5, "records": 1300, "size": 100, "requests": 3000}
LOADS: dict[str, dict[str, Any]] = {
    "es01_one": {"connections": 1, "size": 100, "requests": 2000},
    "es01_single": SINGLE, "produce_single": SINGLE, "es01_batches": BATCHES,
    "es01_consume": {"connections": 16, "max_records": 10000, "max_bytes": 1 << 20},
}
TRANSACTION = {"parts": 4, "batch": 100}
KAFKA_LOADS = {
    "kafka_one": ("kafka", {"conns": 1, "parts": 1}),
    "kafka_single": ("kafka", {"conns": 64, "parts": 16}),
    "one transaction at a time": ("transactions", TRANSACTION | {"conns": 1}),
    "64 transactions at a time": ("transactions", TRANSACTION | {"conns": 64}),
}
IN_TURN = 0, 1, 1, 0  # ours and the other


def start_both(run: Any, programs: tuple[str, str], partitions: int) -> list[Any]:
    brokers = []
    for program in programs:
        os.environ["ESKER_BINARY"] = program
        brokers.append(run.broker("--bind-binary", "127.0.0.1:0"))
        brokers[-1].client().create_topic("load", partitions)
    return brokers


def start_warm(run: Any, programs: tuple[str, str]) -> list[Any]:
    """Writes until the journals reuse their files. A new broker fills each file with zeros once,
    which halves the rate for a second, and builds differ in when they do it."""
    brokers = start_both(run, programs, 16)
    for broker in brokers:
        broker.client().create_topic("warm", 16)
        run.load(broker.url, "produce", topic="warm", binary=broker.door("binary"), connections=64,
                 size=8000, requests=1000 if run.quick else 100_000, warmup_seconds=0)
    os.sync()
    return brokers


def compare_starts(run: Any, programs: tuple[str, str]) -> None:
    brokers = start_both(run, programs, 1000)
    for broker in brokers:
        broker.stop()
    found: list[list[dict[str, float]]] = [[], []]
    for which in IN_TURN * (4 * run.rounds):
        os.environ["ESKER_BINARY"] = programs[which]
        began = time.monotonic()
        brokers[which].start()
        found[which].append({"time": time.monotonic() - began,
                             "memory": Process(brokers[which].pid).memory_mb()[0]})
        brokers[which].stop()
    for figure in "time", "memory":
        ours, other = (median(start[figure] for start in starts) for starts in found)
        run.goal(f"start, {figure} to the other's", ours / other, 1.05)


def measure_pairs(run: Any, brokers: list[Any], name: str) -> Iterator[tuple[Any, Any]]:
    """Reports of ours and of the other, one right after the other."""
    mode = "consume" if name.endswith("consume") else "produce"
    shapes = [LOADS[name] | {"topic": "load", "warmup_seconds": 0}
              | ({"binary": broker.door("binary")} if name.startswith("es01") else {})
              for broker in brokers]
    if mode == "consume":
        for broker, shape in zip(brokers, shapes, strict=True):
            run.load(broker.url, mode, seconds=3 * run.seconds, **shape)
    found: list[list[Any]] = [[], []]
    for which in IN_TURN * (3 if LOADS[name].keys() == SINGLE.keys() else 1):
        found[which].append(run.broker_load(brokers[which], mode, **shapes[which]))
    return zip(*found, strict=True)


def judge(run: Any, name: str, pairs: list[tuple[Any, Any]], cpu_figure: str) -> None:
    rates, cpus = ([ours[figure] / other[figure] for ours, other in pairs]
                   for figure in ("records_per_second", cpu_figure))
    low, middle, high = quantiles(rates)
    run.goal(f"{name}, rate to the other's", middle, 0.95, at_least=True)
    run.note(f"{name}: half of {len(rates)} pairs between {low:.2f} and {high:.2f}; "
             f"CPU a record to the other's: {median(cpus):.2f}")


def compare_http_and_es01(run: Any, programs: tuple[str, str]) -> None:
    pairs: dict[str, list[tuple[Any, Any]]] = {name: [] for name in LOADS}
    for _ in range(run.rounds):
        brokers = start_warm(run, programs)
        for name in LOADS:
            pairs[name] += measure_pairs(run, brokers, name)
        for broker in brokers:
            run.stop(broker)
    for name in LOADS:
        judge(run, name, pairs[name], "cpu_us_per_record")


def compare_peerload(run: Any, name: str, sides: list[list[Any]], verb: str,
                     **shape: object) -> None:
    """Each side is the nodes of one program. The first pair only warms them up."""
    found: list[list[Any]] = [[], []]
    for which in (0, 1, *IN_TURN * (1 if run.quick else 2 * run.rounds)):
        processes = [Process(node.pid) for node in sides[which]]
        report = json.loads(subprocess.check_output(
            peerload_command(verb, shape | {"addr": sides[which][0].door("kafka")})))
        if report["errors"]:
            run.fail(f"{name}: {report['errors']} errors")
        used = sum(process.used_cpu_seconds() for process in processes)
        found[which].append(report | {"cpu_us": used * 1e6 / max(report["records"], 1)})
    judge(run, name, list(zip(*found, strict=True))[1:], "cpu_us")


def compare_kafka(run: Any, programs: tuple[str, str]) -> None:
    subprocess.run([ROOT / "bench" / "peers" / "get.sh", TOOLS], check=True)
    brokers = start_warm(run, programs)
    for name, (verb, shape) in KAFKA_LOADS.items():
        compare_peerload(run, name, [[broker] for broker in brokers], verb, secs=run.seconds / 2,
                         **shape)
    for broker in brokers:
        run.stop(broker)


def compare_clusters(run: Any, programs: tuple[str, str]) -> None:
    subprocess.run([ROOT / "bench" / "peers" / "get.sh", TOOLS], check=True)
    with contextlib.ExitStack() as stack:
        sides = []
        for program in programs:
            os.environ["ESKER_BINARY"] = program
            trio = stack.enter_context(contextlib.closing(EskerTrio(run, TOOLS)))
            trio.start()
            trio.create("load", 12)
            sides.append(trio.nodes)
        compare_peerload(run, "three nodes, batches of 1,300", sides, "kafka", replicas=3, parts=12,
                         conns=12, depth=5, batch=1300, secs=run.seconds)


CASES = {"start": compare_starts, "http-es01": compare_http_and_es01, "kafka": compare_kafka,
         "cluster": compare_clusters}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--other", required=True)
    parser.add_argument("--case", action="append", choices=CASES)


def main() -> int:
    with Run("beside another build", seconds=1, add_options=add_options) as run:
        programs = (os.environ["ESKER_BINARY"], run.arguments.other)
        run.note(f"the other: {os.path.basename(run.arguments.other)}; {run.rounds} rounds")
        for name in run.arguments.case or CASES:
            CASES[name](run, programs)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
