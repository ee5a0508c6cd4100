# SPDX-License-Identifier: Apache-2.0
"""The share of the broker's CPU time that the accounts of clients take in produces and fetches.

The accounts cannot be turned off, so `perf` samples the broker's call stacks. A sample counts if
its stack has a function of the files that keep the accounts. The accounts' cost is for each request
and partition, so all loads have small requests. The benchmark needs perf, nm and Go.
"""
import collections
import functools
import pathlib
import signal
import subprocess
import sys
from collections.abc import Callable
from typing import Any

from lib import Run
from lib.run import BUILD
from peers import loads, mixed
from peers.brokers import Target
from peers.mixed import Load

OBJECTS = ["server/**/accounting.c.o", "server/connection/account.c.o",
           "broker/report/clients/*.c.o", "broker/progress/fetch_positions.c.o"]
SAMPLES_PER_SECOND = 4000
STACK_BYTES = 2048  # enough to unwind from a library call or a system call to its caller
LIMIT_PERCENT = 2


def functions_in(*paths: pathlib.Path) -> list[str]:
    listing = subprocess.check_output(["nm", "--defined-only", *paths], text=True)
    rows = [line.split() for line in listing.splitlines()]
    return [row[2] for row in rows if len(row) == 3 and row[1] in "tT"]


def accounting_functions() -> set[str]:
    """Leaves out static functions that share their name with others. Their callers still count."""
    paths = [path for each in OBJECTS for path in BUILD.glob(f"CMakeFiles/esk_*.dir/src/{each}")]
    counts = collections.Counter(functions_in(BUILD / "esker"))
    return {name for name in functions_in(*paths) if counts[name] == 1}


def sampled_stacks(run: Any, pid: int, load: Callable[[], object]) -> list[set[str]]:
    """Returns the functions on the stack of each sample."""
    data = run.folder / "perf.data"
    with subprocess.Popen(["perf", "record", "--quiet", "--no-buildid-cache", "-e", "cpu-clock",
                           "-F", str(SAMPLES_PER_SECOND), "--call-graph", f"dwarf,{STACK_BYTES}",
                           "-o", data, "-p", str(pid)]) as perf:
        try:
            load()
        finally:
            perf.send_signal(signal.SIGINT)
    text = subprocess.check_output(["perf", "script", "--no-inline", "-F", "ip,sym", "-i", data],
                                   text=True)
    return [{line.split()[-1] for line in sample.strip().splitlines()}
            for sample in text.split("\n\n") if sample.strip()]


def kafka_load(run: Any, broker: Any) -> None:
    target = Target("Esker", [broker], {"addr": broker.door("kafka"), "keep": True})
    mixed.turn(run, target, Load("Kafka", 100, 5000, keyed=True))


def native_load(run: Any, broker: Any, **options: object) -> None:
    """Produces and then consumes one record in each request."""
    broker.client().create_topic("orders", 4)
    options |= {"topic": "orders", "rate": 10000, "warmup_seconds": 0, "seconds": run.seconds}
    run.load(broker.url, "produce", records=1, **options)
    run.load(broker.url, "consume", max_records=1, **options)


def es01_load(run: Any, broker: Any) -> None:
    native_load(run, broker, binary=broker.door("binary"))


def main() -> int:
    with Run("CPU time of the accounts of clients", seconds=4) as run:
        loads.build_peerload()
        functions = accounting_functions()
        for name, load in ("Kafka", kafka_load), ("HTTP", native_load), ("ES01", es01_load):
            broker = run.broker("--bind-binary", "127.0.0.1:0")
            stacks = sampled_stacks(run, broker.pid, functools.partial(load, run, broker))
            run.stop(broker)
            count = sum(not functions.isdisjoint(stack) for stack in stacks)
            if count == 0 and not run.quick:
                run.fail(f"{name}: no sample is in the accounts, so perf cannot unwind the stacks")
            percent = 100 * count / len(stacks)
            run.note(f"{name}: {count:,} of {len(stacks):,} samples")
            run.goal(f"the accounts' share over {name}", percent, LIMIT_PERCENT, " %")
            run.headline(f"the accounts' share of the CPU time over {name}", percent, " %")
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
