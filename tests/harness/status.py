# SPDX-License-Identifier: Apache-2.0
"""The status without the warning about a nearly full disk, which the machine's own disk may be."""
import re
from typing import Any

DISK_WARNING = r"  warning +The disk of .* is \d+ % full\.\n  effect .*\n  remedy .*\n\n"


def problems_in(health: dict[str, Any]) -> list[dict[str, str]]:
    return [each for each in health.get("problems", []) if each["reason"] != "disk_nearly_full"]


def status_text(broker: Any, *arguments: str) -> str:
    text = re.sub(DISK_WARNING, "", broker.esk("status", *arguments, check=False).stdout)
    return text.replace("healthy, with warnings\nproduces", "healthy\nproduces")
