# SPDX-License-Identifier: Apache-2.0
"""A broker with 10 GB in 1,000 partitions gets two more nodes, on the same disk and cores. A probe
writes a record to each of six partitions every 10 ms: before, until all is in place, and
afterwards. A virtual machine's p99 follows the time that its host takes away, so that is given too.

usage: growth_bench.py [--gigabytes N]
"""
import contextlib
import os
import pathlib
import subprocess
import sys
import time
from collections.abc import Iterator
from statistics import median
from typing import Any

from lib import Run
from lib.run import ROOT
from peers.clusters import EskerTrio, wait_until

TOOLS = pathlib.Path(os.environ.get("ESKER_PEERS", ROOT / "build" / "peers"))
PHASES = "before", "meanwhile", "afterwards"


def stolen_seconds() -> float:
    ticks = pathlib.Path("/proc/stat").read_text(encoding="ascii").split()[8]
    return int(ticks) / os.sysconf("SC_CLK_TCK")


@contextlib.contextmanager
def probing(run: Any, trio: EskerTrio, phase: str, p99: dict[str, float]) -> Iterator[None]:
    began, stolen = time.monotonic(), stolen_seconds()
    with trio.probing(phase, 6) as report:
        yield
    seconds = time.monotonic() - began
    if report["errors"]:
        run.fail(f"{phase}: {report['errors']} errors")
    p99[phase] = report["p99_ms"]
    run.note(f"{phase}, {seconds:.0f} s: p50 {report['p50_ms']:.1f} ms, p99 {p99[phase]:.1f} ms; "
             f"the host took {(stolen_seconds() - stolen) / seconds:.0%} of a core")


def grow(run: Any) -> dict[str, float]:
    """The p99 of each phase."""
    partitions, gigabytes = (20, 0.05) if run.quick else (1000, run.arguments.gigabytes)
    p99: dict[str, float] = {}
    with contextlib.closing(EskerTrio(run, TOOLS)) as trio:
        first = trio.add()
        first.client().create_topic("bulk", partitions)
        for phase in PHASES:
            first.client().create_topic(phase, 6)
        run.load(first.url, "produce", binary=first.door("binary"), topic="bulk", connections=4,
                 records=500, size=1000, spread=True, requests=int(gigabytes * 2000))
        time.sleep(run.seconds)
        with probing(run, trio, "before", p99):
            time.sleep(run.seconds)
        with probing(run, trio, "meanwhile", p99):
            trio.start()
            client = first.client()

            def is_in_place() -> bool:
                counts = client.get("/cluster").json["partitions"]
                return not any(count for name, count in counts.items() if name != "total")
            wait_until(is_in_place, "all replicas in their places")
        trio.wait_in_sync("bulk")
        with probing(run, trio, "afterwards", p99):
            time.sleep(run.seconds)
    return p99


def main() -> int:
    with Run("a broker gets two more nodes", seconds=15, add_options=lambda parser:
             parser.add_argument("--gigabytes", type=float, default=10)) as run:
        subprocess.run([ROOT / "bench" / "peers" / "get.sh", TOOLS], check=True)
        rounds = [grow(run) for _ in range(run.rounds)]
        run.goal("p99 meanwhile, over that before",
                 median(p99["meanwhile"] / p99["before"] for p99 in rounds), 2)
        with_copies = median(p99["meanwhile"] / p99["afterwards"] for p99 in rounds)
        run.note(f"p99 meanwhile, over that afterwards: {with_copies:.2f}")
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
