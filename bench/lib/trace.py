# SPDX-License-Identifier: Apache-2.0
"""The latency of each record of a load at a fixed rate, by the time at which the record was due."""
import array
import bisect
import pathlib
from collections.abc import Iterable
from typing import Self

STEPS_PER_SECOND = 10


class Trace:
    """All times are seconds from the start of the load. A span excludes its end."""

    def __init__(self, records: Iterable[tuple[float, float]]) -> None:
        """Takes the time at which each record was due, and how long it then waited."""
        ordered = sorted(records)
        self.dues = [due for due, _ in ordered]
        self.waits = [wait for _, wait in ordered]
        self.acknowledgements = sorted(due + wait for due, wait in ordered)

    @classmethod
    def read(cls, path: pathlib.Path) -> Self:
        """Reads the file of `peerload mixed -trace`."""
        numbers = array.array("d", path.read_bytes())
        return cls(zip(numbers[::2], numbers[1::2], strict=True))

    def quantile_ms(self, share: float, start: float, end: float) -> float:
        """A record counts where it was due, however late it was acknowledged."""
        waits = sorted(self.waits[bisect.bisect_left(self.dues, start):
                                  bisect.bisect_left(self.dues, end)])
        return 1000 * waits[min(int(share * len(waits)), len(waits) - 1)]

    def acknowledged(self, start: float, end: float) -> int:
        return (bisect.bisect_left(self.acknowledgements, end)
                - bisect.bisect_left(self.acknowledgements, start))

    def seconds_until_below(self, p99_ms: float, start: float, end: float) -> float:
        """Returns how long after the start a whole second begins whose p99 is at most the given
        one, or the length of the span if it has no such second."""
        for step in range(int((end - start - 1) * STEPS_PER_SECOND) + 1):
            begin = start + step / STEPS_PER_SECOND
            if self.quantile_ms(0.99, begin, begin + 1) <= p99_ms:
                return step / STEPS_PER_SECOND
        return end - start
