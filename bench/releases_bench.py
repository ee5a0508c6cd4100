# SPDX-License-Identifier: Apache-2.0
"""This broker in turn with another build of it, under the loads of es01_one, es01_single,
produce_single, es01_batches and es01_consume, and at a start with 1,000 partitions: whether a
change has cost speed or memory. Consumed records were read before: the first read of batches that
were written once comes from the disk, at about half the rate.

usage: releases_bench.py --other ESKER
"""
import os
import sys
import time
from statistics import median
from typing import Any

from lib import Run
from lib.process import Process

SINGLE = {"connections": 64, "size": 100}
BATCHES = {"connections": 16, "in_flight": 5, "records": 1300, "size": 100}
LOADS: dict[str, dict[str, Any]] = {
    "es01_one": {"connections": 1, "size": 100},
    "es01_single": SINGLE, "produce_single": SINGLE, "es01_batches": BATCHES,
    "es01_consume": {"connections": 16, "max_records": 10000, "max_bytes": 1 << 20},
}


def measure_start(run: Any) -> dict[str, float]:
    broker = run.broker()
    broker.client().create_topic("idle", 1000)
    seconds = []
    for _ in range(5):
        broker.stop()
        began = time.monotonic()
        broker.start()
        seconds.append(time.monotonic() - began)
    found = {"time": median(seconds), "memory": Process(broker.pid).memory_mb()[0]}
    run.stop(broker)
    return found


def measure(run: Any, program: str) -> dict[str, dict[str, float]]:
    os.environ["ESKER_BINARY"] = program
    broker = run.broker("--bind-binary", "127.0.0.1:0")
    broker.client().create_topic("load", 16)
    reports = {}
    for name, shape in LOADS.items():
        door = {"binary": broker.door("binary")} if name.startswith("es01") else {}
        mode = "consume" if name.endswith("consume") else "produce"
        if mode == "consume":
            run.load(broker.url, mode, topic="load", seconds=3 * run.seconds, **door, **shape)
        reports[name] = run.broker_load(broker, mode, topic="load", **door, **shape)
    run.stop(broker)
    return reports | {"start": measure_start(run)}


def main() -> int:
    with Run("beside another build", seconds=2,
             add_options=lambda parser: parser.add_argument("--other", required=True)) as run:
        programs = (os.environ["ESKER_BINARY"], run.arguments.other)
        orders = [(1, -1)[number % 2] for number in range(run.rounds)]  # each is first in turn
        rounds = [[measure(run, program) for program in programs[::order]][::order]
                  for order in orders]
        run.note(f"the other: {os.path.basename(run.arguments.other)}; {run.rounds} rounds")
        for name in LOADS:
            rate, cpu = (median(ours[name][figure] / other[name][figure] for ours, other in rounds)
                         for figure in ("records_per_second", "cpu_us_per_record"))
            run.goal(f"{name}, rate to the other's", rate, 0.95, at_least=True)
            run.note(f"{name}, CPU a record to the other's: {cpu:.2f}")
        for figure in "time", "memory":
            run.goal(f"start, {figure} to the other's", median(
                ours["start"][figure] / other["start"][figure] for ours, other in rounds), 1.05)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
