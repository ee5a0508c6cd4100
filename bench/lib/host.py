# SPDX-License-Identifier: Apache-2.0
"""Reads the CPU time that a virtual machine's host takes, and repeats the rounds that lost it."""
import pathlib
from collections.abc import Callable, Mapping
from typing import Any, TypeVar

STAT = pathlib.Path("/proc/stat")
STOLEN_SHARE_MAX = 0.1
REPEATS_MAX = 2  # of one round
Found = TypeVar("Found", bound=Mapping[str, Any])


class CoreTime:
    """How all cores together have spent their time since this object was made."""

    def __init__(self) -> None:
        self.began = self.ticks()

    @staticmethod
    def ticks() -> list[int]:
        """The columns after `steal` count time that `user` and `nice` already include."""
        return [int(word) for word in STAT.read_text(encoding="ascii").split()[1:9]]

    def shares(self) -> dict[str, float]:
        spent = [after - before for before, after in zip(self.began, self.ticks(), strict=True)]
        _, _, _, idle, waiting_for_disk, _, _, stolen = spent
        total = max(sum(spent), 1)
        return {"stolen_share": stolen / total,
                "idle_percent": 100 * (idle + waiting_for_disk) / total}


class RoundKeeper:
    """Takes the rounds of a run, and counts them for the record."""

    def __init__(self, repeats_max: int, say: Callable[[str], None]) -> None:
        self.repeats_max, self.say = repeats_max, say
        # By case: the rounds that were kept, those that were discarded and repeated, and those that
        # were kept although the host took too much.
        self.counts: dict[str, dict[str, int]] = {}

    def take(self, case: str, measure: Callable[[], Found]) -> Found:
        """Returns the first attempt from which the host took at most a tenth, or else the last one.
        An attempt's result includes CoreTime.shares(), and nothing else in it is looked at."""
        counts = self.counts.setdefault(case, {"kept": 0, "repeated": 0, "disturbed": 0})
        found = measure()
        for _ in range(self.repeats_max):
            if found["stolen_share"] <= STOLEN_SHARE_MAX:
                break
            self.say(f"{case}: the host took {found['stolen_share']:.0%}, so the round is repeated")
            counts["repeated"] += 1
            found = measure()
        counts["kept"] += 1
        if found["stolen_share"] > STOLEN_SHARE_MAX:
            self.say(f"{case}: the host took {found['stolen_share']:.0%} of a round that is kept")
            counts["disturbed"] += 1
        return found
