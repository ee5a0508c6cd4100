# SPDX-License-Identifier: Apache-2.0
"""The tail of the latencies of several rounds together. A median of rounds would hide a stall."""
import itertools
from collections.abc import Iterable, Sequence

Histogram = Sequence[Sequence[float]]  # pairs of a latency and the number of records that had it


def quantile(rounds: Iterable[Histogram], share: float) -> float:
    """All records of all rounds have the same weight. A share of 1 gives the longest latency."""
    buckets = sorted(itertools.chain.from_iterable(rounds), key=lambda bucket: bucket[0])
    seen = list(itertools.accumulate(count for _, count in buckets))
    rank = min(int(share * seen[-1]), seen[-1] - 1)
    return next(latency for (latency, _), count in zip(buckets, seen, strict=True) if count > rank)
