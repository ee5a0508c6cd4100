# SPDX-License-Identifier: Apache-2.0
"""Decides whether a figure has regressed. bench/README.md states the rule.

Only ratios to something that was measured in the same run are judged, because a machine's speed
varies by more than any margin that would be useful.
"""
from collections.abc import Iterator
from typing import Any

from lib import report

ROUNDS_MIN = 3
MARGIN = 1.25
TAIL_MARGIN = 2.0  # One stall of the machine can decide a p99.
RATE_UNITS = ("records/s", "MB/s")  # For all other units, a lower figure is better.
UNJUDGED = "device requests"  # A faster broker makes more of them.


def is_worse(headline: dict[str, Any], found: list[float], expected: list[float]) -> bool:
    """Returns whether the best ratio found is worse than the worst expected one by the margin."""
    if len(found) < ROUNDS_MIN or headline["what"].endswith(UNJUDGED):
        return False
    margin = TAIL_MARGIN if "p99" in headline["what"] else MARGIN
    if headline["unit"].endswith(RATE_UNITS):
        return max(found) * margin < min(expected)
    return min(found) > max(expected) * margin


def against_build(run: dict[str, Any]) -> Iterator[str]:
    """Describes each figure that is worse than that of the other build in the same run."""
    for headline in run["headlines"]:
        for name in headline["beside"]:
            if is_worse(headline, report.ratios(headline, name), [1]):
                yield f"{headline['what']}: {report.ratio_cell(headline, name)} times {name}'s"


def against_record(run: dict[str, Any], recorded: dict[str, Any]) -> Iterator[str]:
    """Describes each ratio that is worse than the one recorded on the same kind of hardware."""
    rows = {row["what"]: row for row in recorded.get("headlines", [])
            if report.hardware(recorded | row) == report.hardware(run)}
    for headline in run["headlines"]:
        row = rows.get(headline["what"], {"beside": {}})
        for name in sorted(headline["beside"].keys() & row["beside"].keys()):
            expected = report.ratios(row, name)
            if len(expected) >= ROUNDS_MIN and is_worse(headline, report.ratios(headline, name),
                                                        expected):
                yield (f"{headline['what']}: the ratio to {name} is "
                       f"{report.ratio_cell(headline, name)}, and was "
                       f"{report.ratio_cell(row, name)}")
