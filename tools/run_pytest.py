# SPDX-License-Identifier: Apache-2.0
"""Runs pytest like `python3 -m pytest`, but collects no garbage while it loads or exits. Each test
file has its own process, and those collections take a sixth of a process's fixed cost.

It exits with 77 if every case was skipped. If ESKER_CASES names a file, it appends a line of JSON
for each case, with the case's name and the reason for skipping it, or null."""
import atexit
import gc
import importlib
import json
import os
import sys
from typing import Any

ALL_SKIPPED = 77


class Outcomes:
    """A pytest plugin that remembers why each case was skipped."""

    def __init__(self) -> None:
        self.reasons: dict[str, str | None] = {}

    def pytest_runtest_logreport(self, report: Any) -> None:
        self.reasons.setdefault(report.nodeid, None)
        if report.skipped and isinstance(report.longrepr, tuple):
            self.reasons[report.nodeid] = report.longrepr[2].removeprefix("Skipped: ")


def main() -> int:
    sys.path[0] = os.getcwd()
    gc.disable()
    pytest = importlib.import_module("pytest")
    gc.freeze()
    gc.enable()
    atexit.register(gc.freeze)
    outcomes = Outcomes()
    status = int(pytest.main(plugins=[outcomes]))
    if path := os.environ.get("ESKER_CASES"):
        with open(path, "ab", buffering=0) as file:  # Tests run in parallel, so this is one write.
            file.write("".join(json.dumps(row) + "\n" for row in outcomes.reasons.items()).encode())
    is_skipped = bool(outcomes.reasons) and None not in outcomes.reasons.values()
    return ALL_SKIPPED if status == 0 and is_skipped else status


if __name__ == "__main__":
    sys.exit(main())
