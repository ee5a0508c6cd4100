# SPDX-License-Identifier: Apache-2.0
"""Reads and applies the plans of `esk cluster accept-loss`."""
import json
from typing import Any

from harness.broker import Broker
from harness.waiting import until

COMMAND = "cluster", "accept-loss"


def read_plan(broker: Broker, *arguments: str) -> Any:
    """Returns None while the broker cannot make the plan."""
    result = broker.esk(*COMMAND, *arguments, "--json", check=False)
    return json.loads(result.stdout) if result.returncode == 0 else None


def accept_loss(broker: Broker, *arguments: str) -> Any:
    """Waits for a plan with a loss, applies it, and returns its first partition."""
    def apply() -> Any:
        plan = read_plan(broker, *arguments)
        return plan and plan["partitions"] and broker.esk(
            *COMMAND, *arguments, "--apply", plan["id"], check=False).returncode == 0 and plan

    plan = until(apply, lambda: f"a plan: {broker.esk(*COMMAND, *arguments, check=False)}")
    return plan["partitions"][0]


def ranges(partition: Any, kind: str) -> list[tuple[int, int | None]]:
    """`kind` is "kept" or "lost"."""
    return [(each["start_offset"], each["end_offset"]) for each in partition[kind]]
