# SPDX-License-Identifier: Apache-2.0
"""The crate's PipelinedClient and libesker's pipeline in turn, one connection with 32 requests in
flight, records of 100 B, durable. Needs cargo."""
import resource
import statistics
import subprocess
import sys
from typing import Any

import lib.run
from lib.run import BUILD, ROOT

TARGET = ROOT / "build" / "rust"
PROGRAMS = {"C": BUILD / "bench" / "bench_pipeline_load",
            "Rust": TARGET / "release" / "examples" / "load"}
SHAPES = [("produce", 1), ("produce", 100), ("consume", 1000)]
TURNS = 4  # of each program in a round: short ones see the same machine


def children_cpu_s() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def compare(run: Any, address: str, mode: str, count: int) -> None:
    turn_ms = run.seconds * 1000 // TURNS
    rates: dict[str, list[float]] = {name: [] for name in PROGRAMS}
    cpu_s = dict.fromkeys(PROGRAMS, 0.0)
    for turn in range(run.rounds * TURNS):
        for name in sorted(PROGRAMS, reverse=turn % 2 == 1):
            before_s = children_cpu_s()
            rates[name].append(float(subprocess.check_output(
                [PROGRAMS[name], address, mode, mode, str(count), str(turn_ms)])))
            cpu_s[name] += children_cpu_s() - before_s
    what = f"{mode}, {count} a request"
    run.note(what + ": " + "; ".join(
        f"{name} {statistics.median(rates[name]):,.0f} records/s, "
        f"{cpu_s[name] * 1e12 / (sum(rates[name]) * turn_ms):.0f} ns of its CPU each"
        for name in PROGRAMS))
    ratios = [rust / c for rust, c in zip(rates["Rust"], rates["C"], strict=True)]
    run.goal(f"{what}, Rust's share of C's rate", statistics.median(ratios), 0.9, at_least=True)


def main() -> int:
    make_run: Any = lib.run.Run
    with make_run("PipelinedClient beside libesker's pipeline", seconds=1, rounds=5) as run:
        subprocess.run(["cargo", "build", "--quiet", "--release", "--example", "load",
                        "--target-dir", TARGET], cwd=ROOT / "clients" / "rust", check=True)
        broker = run.broker("--bind-binary", "127.0.0.1:0", "--retention-interval", "1s")
        client = broker.client()
        client.create_topic("produce", retention_bytes=64 << 20)
        client.create_topic("consume")
        client.produce("consume", *["v" * 100] * 1000)
        for mode, count in SHAPES:
            compare(run, broker.door("binary"), mode, count)
        run.stop(broker)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
