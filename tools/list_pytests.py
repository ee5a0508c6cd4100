# SPDX-License-Identifier: Apache-2.0
"""Writes the CTest entries for one folder of Python tests, according to the cases' markers.

usage: list_pytests.py FOLDER OUTPUT HAS_HOOKS

FOLDER/x_test.py becomes the test KIND.x, its slow cases become KIND.x.slow, and in a build with
test hooks the cases that need them become KIND.x.hooks. The markers in LABELS become labels of
KIND.x. Each entry is a call of esk_pytest, which cmake/pytests.cmake.in defines.
"""
import collections
import contextlib
import io
import pathlib
import sys

import pytest

FEW_ROUNDS = "ESKER_CRASH_ROUNDS=8;ESKER_JOURNAL_FILE_BYTES=4MiB"
LABELS = {"always", "emulated", "promise"}


class Collector:
    """A pytest plugin that remembers the markers of each file's cases."""

    def __init__(self) -> None:
        self.cases: dict[pathlib.Path, list[set[str]]] = collections.defaultdict(list)
        self.skipped_files: list[str] = []

    def pytest_collectreport(self, report: pytest.CollectReport) -> None:
        if report.skipped:
            self.skipped_files.append(report.nodeid)

    def pytest_itemcollected(self, item: pytest.Item) -> None:
        self.cases[item.path].append({marker.name for marker in item.iter_markers()})


def entries_of(cases: list[set[str]], has_hooks: bool) -> list[tuple[str, str, str]]:
    """Returns each entry's suffix, marker expression and environment."""
    cases = [markers for markers in cases if "manual" not in markers]
    usual = [markers for markers in cases if not (has_hooks and "hooks" in markers)]
    base = "not manual and not hooks" if has_hooks else "not manual"
    entries = []
    if any("shortened" in markers for markers in usual):
        entries += [("", f"{base} and not slow", FEW_ROUNDS), (".slow", base, "")]
    else:
        if any("slow" not in markers for markers in usual):
            entries.append(("", f"{base} and not slow", ""))
        if any("slow" in markers for markers in usual):
            entries.append((".slow", f"{base} and slow", ""))
    if len(usual) < len(cases):
        entries.append((".hooks", "not manual and hooks", ""))
    return entries


def labels_of(kind: str, suffix: str, cases: list[set[str]]) -> str:
    return ";".join([kind, *sorted(LABELS & set().union(*cases) if suffix == "" else [])])


def main() -> int:
    folder, output = pathlib.Path(sys.argv[1]), pathlib.Path(sys.argv[2])
    kind = folder.parent.name if folder.name == "tests" else folder.name
    collector = Collector()
    with contextlib.redirect_stdout(io.StringIO()) as report:
        status = pytest.main(["--collect-only", "-qq", "--assert=plain", "-p", "no:cacheprovider",
                              str(folder)], plugins=[collector])
    if status != 0:
        print(report.getvalue(), file=sys.stderr)
        return 1
    if collector.skipped_files:
        print(f"{collector.skipped_files[0]} is skipped while it loads, so nothing would report "
              "its cases; skip in a fixture or with a marker", file=sys.stderr)
        return 1
    output.write_text("".join(
        f'esk_pytest({kind}.{file.stem.removesuffix("_test")}{suffix} '
        f'"{labels_of(kind, suffix, cases)}" "{file}" "{expression}" "{environment}")\n'
        for file, cases in collector.cases.items()
        for suffix, expression, environment in entries_of(cases, sys.argv[3] == "1")))
    return 0


if __name__ == "__main__":
    sys.exit(main())
