# SPDX-License-Identifier: Apache-2.0
"""Lists the Python test cases that were skipped and never ran, with the reasons.

usage: skipped_cases.py FILE, where FILE was given to run_pytest.py in ESKER_CASES.
"""
import collections
import json
import pathlib
import sys


def skipped_cases(file: pathlib.Path) -> dict[str, list[str]]:
    """Returns the cases by their reasons."""
    rows = [json.loads(line) for line in file.read_text().splitlines()] if file.exists() else []
    run = {case for case, reason in rows if reason is None}
    found = collections.defaultdict(list)
    for case, reason in sorted({case: reason for case, reason in rows if case not in run}.items()):
        found[reason].append(case)
    return found


def report(skipped: dict[str, list[str]]) -> None:
    for reason, cases in skipped.items():
        counts = collections.Counter(case.partition("::")[0] for case in cases)
        files = ", ".join(f"{file} ({count})" for file, count in counts.items())
        print(f"SKIPPED, {reason}: {files}")


if __name__ == "__main__":
    report(skipped_cases(pathlib.Path(sys.argv[1])))
