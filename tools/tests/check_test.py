# SPDX-License-Identifier: Apache-2.0
"""The shares of `./do check` leave out no test, and the cache of clang-tidy hides no change."""
import os
import pathlib
import shutil
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

import check
import lint


@pytest.fixture(scope="module")
def tests(tmp_path_factory):
    """CTest lists them from another folder, because it rewrites the log in the folder of a run."""
    folder = tmp_path_factory.mktemp("listing")
    build = os.environ.get("ESKER_BUILD", lint.BUILD)
    (folder / "CTestTestfile.cmake").write_text(f'subdirs("{build}")\n')
    return check.list_tests(folder)


def rotated(preset, tests):
    parts = check.ALWAYS + [part for share in check.SHARES for part in share]
    return sorted(name for part in parts if check.preset_of(part) == preset
                  for name in check.select(part, tests))


def test_the_shares_run_every_test_once(tests):
    assert len(tests) > 400 and rotated("release", tests) == sorted(tests)
    assert rotated("asan", tests) == sorted(
        name for name, labels in tests.items() if "unit" in labels or name.startswith("scenario."))
    assert rotated("tsan", tests) == sorted(filter(check.THREADED.match, tests))
    assert "fuzz" in check.PARTS


def test_only_the_full_check_emulates_arm64(tests):
    assert "arm64" in check.PARTS and rotated("arm64", tests) == []
    assert set(check.select("arm64", tests)) >= {
        "base.hash", "scenario.stored_data", "scenario.kafka_records", "further.portability"}


def test_the_full_check_injects_the_faults_that_no_sanitizer_build_runs(tests):
    chosen = set(check.select("hooks", tests))
    assert chosen >= {"further.cluster_impaired", "crash.disk_full", "crash.disk_full.slow"}
    assert not chosen & {"scenario.faults", "further.rust"}


def test_every_share_tests_compatibility_with_earlier_releases(tests):
    always = {name for part in check.ALWAYS for name in check.select(part, tests)}
    assert always >= {"scenario.programs", "further.cluster_release", "further.rust"}
    assert always >= {name for name in tests if name.startswith("scenario.stored_")}


def test_the_slow_cases_exist_and_have_a_test_that_runs_them(tests):
    for line in (check.ROOT / "tests" / "slow.txt").read_text().splitlines():
        name, _, case = line.partition(" ")
        if name == "#":
            continue
        assert "slow" in tests[name + ".slow" if case else name], line
        if case:
            source = check.ROOT / "tests" / f"{name.replace('.', '/')}_test.py"
            assert f"def {case.partition('[')[0]}(" in source.read_text(), line


@pytest.mark.skipif(not shutil.which("clang-tidy"), reason="needs clang-tidy")
def test_a_changed_header_is_linted_again_and_a_failure_is_not_remembered(tmp_path, monkeypatch):
    monkeypatch.setattr(lint, "CACHE", tmp_path)
    shutil.copy(check.ROOT / ".clang-tidy", tmp_path)
    source, header = tmp_path / "a.c", tmp_path / "a.h"
    source.write_text('#include "a.h"\nint rest(number n) { return n % 2; }\n')
    entry = {"file": str(source), "command": "cc -o a.o"}
    for kind, is_accepted in ("int", True), ("int", True), ("float", False), ("float", False):
        header.write_text(f"typedef {kind} number;\n")
        lint.digest_of.cache_clear()
        assert lint.tidy(entry, {"a.o": [str(header)]}, []) == is_accepted
        assert len(list((tmp_path / "clang-tidy").iterdir())) == 1
