# SPDX-License-Identifier: Apache-2.0
"""The warm-up that Kafka gets in every benchmark, so that its JVM has compiled the code in use."""
import contextlib
import os
import pathlib
import time
from collections.abc import Callable
from typing import Any

BUSY_SHARE_MAX = 0.25  # A JVM is warm when its compilers are busy for less than this of a period.
NEW_JVM_FACTOR = 3  # The first warm-up of a JVM may take this many times --warmup-periods.


def compiler_seconds(pids: list[int]) -> dict[str, float]:
    """Returns for how long each JIT compiler thread has run or has waited for a core."""
    found = {}
    for pid in pids:
        for thread in pathlib.Path(f"/proc/{pid}/task").iterdir():
            with contextlib.suppress(FileNotFoundError, ProcessLookupError):
                if b" Compiler" in (thread / "comm").read_bytes():
                    running_ns, waiting_ns, _ = (thread / "schedstat").read_bytes().split()
                    found[thread.name] = (int(running_ns) + int(waiting_ns)) / 1e9
    if not found:
        raise SystemExit("The JVM's compiler threads were not found. The warm-up needs a HotSpot "
                         "JVM and /proc/PID/schedstat; `--warmup-seconds 0` skips it.")
    return found


def busy_share(pids: list[int], load: Callable[[], object], seconds: float) -> float:
    """Repeats the load for one period, and returns the share in which a node was compiling."""
    before, began = compiler_seconds(pids), time.monotonic()
    while time.monotonic() < began + seconds:
        load()
    busy = sum(after - before.get(thread, 0) for thread, after in compiler_seconds(pids).items())
    return busy / len(pids) / (time.monotonic() - began)


def warm_up(run: Any, title: str, pids: list[int], load: Callable[[], object],
            periods_max: int = 0) -> None:
    """Repeats the load that is about to be measured against the JVMs with these pids."""
    if run.warmup_seconds == 0:
        return
    factor = 1 if pids[0] in run.warmed_pids else NEW_JVM_FACTOR
    periods_max = periods_max or factor * run.arguments.warmup_periods
    run.warmed_pids.add(pids[0])
    end = time.monotonic() + periods_max * run.warmup_seconds
    while (share := busy_share(pids, load, run.warmup_seconds)) >= BUSY_SHARE_MAX:
        if time.monotonic() >= end:
            run.note(f"{title}: the JVM is not warm, and compiled for {share:.0%} of the time")
            run.not_warm.append(title)
            break
    os.sync()
