# SPDX-License-Identifier: Apache-2.0
"""The warm-up that Kafka gets in every benchmark, so that its JVM has compiled the code in use."""
import os
import time
from collections.abc import Callable
from typing import Any

# A JVM that has just started has the most code to compile, and three of them share the cores.
FIRST_LOAD_FACTORS = {1: 3, 3: 6}
warmed: set[int] = set()


def warm_up(run: Any, pids: list[int], load: Callable[[], object]) -> None:
    """Repeats the load that is about to be measured against the Kafka nodes with these pids."""
    factor = 1 if warmed.issuperset(pids) else FIRST_LOAD_FACTORS[len(pids)]
    warmed.update(pids)
    end = time.monotonic() + run.warmup_seconds * factor
    while time.monotonic() < end:
        load()
    os.sync()
