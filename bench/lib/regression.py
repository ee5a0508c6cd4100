# SPDX-License-Identifier: Apache-2.0
"""Decides whether a figure has regressed. bench/README.md states the rule.

Only ratios to something that was measured in the same run are judged, because a machine's speed
varies by more than any margin that would be useful.
"""
import math
from collections.abc import Iterator
from statistics import median
from typing import Any

from lib import report, tables

ROUNDS_MIN = 3
MARGIN = 1.25
TAIL_MARGIN = 2.0  # One stall of the machine can decide a p99.
# For all other units, a lower figure is better.
RATE_UNITS = ("records/s", "commits/s", "jobs/s", "MB/s")
# A faster broker makes more device requests, and idle cores only explain a rate.
UNJUDGED = ("device requests", report.IDLE)
WORSE, DOUBTFUL, BETTER = "WORSE", "DOUBTFUL", "better"
MARK_MARGIN = 1.05
MARK_LATENCY_MARGIN = 1.25


def cost_ratio(ours: float, theirs: float, unit: str) -> float:
    """Returns a ratio that is above 1 if our figure is the worse one."""
    dividend, divisor = (theirs, ours) if unit.endswith(RATE_UNITS) else (ours, theirs)
    if divisor == 0:
        return math.inf if dividend else 1
    return dividend / divisor


def cost_ratios(headline: dict[str, Any], name: str) -> list[float]:
    return [cost_ratio(ours, theirs, headline["unit"]) for ours, theirs in
            zip(tables.rounds_of(headline), tables.rounds_of(headline, name), strict=True)]


def is_latency_uncertain(headline: dict[str, Any], name: str) -> bool:
    """Returns whether a third of a latency's rounds are beyond the margin. Latencies vary so much
    that the median of a few rounds can miss a regression."""
    ratios = cost_ratios(headline, name)
    return (headline["unit"] == " ms" and len(ratios) >= ROUNDS_MIN
            and 3 * sum(ratio > MARK_LATENCY_MARGIN for ratio in ratios) >= len(ratios))


def mark(headline: dict[str, Any], name: str) -> str:
    """Judges the median of the rounds' ratios, because the two builds of one round have met the
    machine in the same state. A worse median is DOUBTFUL if any round was not worse."""
    ratios = cost_ratios(headline, name)
    margin = MARK_LATENCY_MARGIN if headline["unit"] == " ms" else MARK_MARGIN
    if len(ratios) < ROUNDS_MIN:
        return ""
    if median(ratios) > margin:
        return WORSE if min(ratios) > 1 else DOUBTFUL
    return BETTER if median(ratios) < 1 / margin and max(ratios) < 1 else ""


def is_judged(headline: dict[str, Any], name: str) -> bool:
    return (len(tables.ratios(headline, name)) >= ROUNDS_MIN
            and not headline["what"].endswith(UNJUDGED))


def is_worse(headline: dict[str, Any], name: str, expected: list[float], margins: int = 1) -> bool:
    """Returns whether the best ratio found is worse than the worst expected one by the margin."""
    found = tables.ratios(headline, name)
    margin = (TAIL_MARGIN if "p99" in headline["what"] else MARGIN) ** margins
    if headline["unit"].endswith(RATE_UNITS):
        return max(found) * margin < min(expected)
    return min(found) > max(expected) * margin


def against_build(run: dict[str, Any]) -> Iterator[str]:
    """Describes each figure that is worse than that of the other build in the same run."""
    for headline in run["headlines"]:
        for name in headline["beside"]:
            if is_judged(headline, name) and is_worse(headline, name, [1]):
                yield f"{headline['what']}: {tables.ratio_cell(headline, name)} times {name}'s"


def comparable(run: dict[str, Any],
               recorded: dict[str, Any]) -> list[tuple[dict[str, Any], dict[str, Any], str]]:
    """Returns the ratios that can be judged, each as headline, recorded row and the other's name.
    The row must come from the same kind of hardware."""
    rows = {(row["what"], report.hardware(row)): row for row in recorded.get("headlines", [])}
    return [(headline, row, name) for headline in run["headlines"]
            if (row := rows.get((headline["what"], report.hardware(headline))))
            for name in sorted(headline["beside"].keys() & row["beside"].keys())
            if is_judged(headline, name)]


def against_record(run: dict[str, Any], recorded: dict[str, Any]) -> Iterator[str]:
    """Describes each ratio that is worse than the recorded one. Where the record lacks the range of
    its rounds, a second margin stands for it."""
    for headline, row, name in comparable(run, recorded):
        expected = tables.ratios(row, name)
        if is_worse(headline, name, expected, 1 if len(expected) >= ROUNDS_MIN else 2):
            yield (f"{headline['what']}: the ratio to {name} is "
                   f"{tables.ratio_cell(headline, name)}, and was {tables.ratio_cell(row, name)}")
