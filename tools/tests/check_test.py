# SPDX-License-Identifier: Apache-2.0
"""The parts of `./do check` leave out no test, and the cache of clang-tidy hides no change."""
import os
import pathlib
import shutil
import subprocess
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

import check
import check_parts
import lint
import list_pytests
from skipped_cases import other_cases, skipped_cases


@pytest.fixture(scope="module")
def tests(tmp_path_factory):
    """CTest lists them from another folder, because it rewrites the log in the folder of a run."""
    folder = tmp_path_factory.mktemp("listing")
    build = os.environ.get("ESKER_BUILD", lint.BUILD)
    (folder / "CTestTestfile.cmake").write_text(f'subdirs("{build}")\n')
    return check.list_tests(folder)


def selected(parts, preset, tests):
    return sorted(name for part in parts if check.preset_of(part) == preset
                  for name in check.select(part, tests))


def test_the_full_check_runs_every_test_once(tests):
    assert len(tests) > 400 and selected(check.FULL, "release", tests) == sorted(tests)
    assert selected(check.FULL, "asan", tests) == sorted(
        name for name, labels in tests.items()
        if labels & {"unit", "scenario", "hooks"} and "further" not in labels)
    assert selected(check.FULL, "tsan", tests) == sorted(
        name for name in tests if name.startswith(check_parts.THREADED)
        and not name.startswith(check_parts.UNTHREADED))


def test_every_check_runs_the_quick_tests_under_the_address_sanitizer(tests):
    assert {*selected(check.USUAL, "asan", tests)} >= {
        name for name in selected(["test", "scenarios"], "release", tests)
        if tests[name] & {"unit", "scenario"}}


def test_do_test_runs_the_listed_scenarios_and_no_other_python_test(tests):
    schedule = (check.ROOT / "cmake" / "schedule.cmake").read_text()
    listed = schedule.partition("set(ESK_FIRST_SCENARIOS")[2].partition(")")[0].split()
    assert {name for name in check.select("test", tests)
            if not tests[name] & {"unit", "sim", "bench"}} == {
        f"scenario.{name}" for name in listed}


def test_only_the_full_check_emulates_arm64(tests):
    assert selected(check.USUAL, "arm64", tests) == []
    assert {*selected(check.FULL, "arm64", tests)} >= {
        "base.hash", "scenario.stored_data", "scenario.kafka_records", "further.portability"}


def test_every_check_runs_the_cases_that_need_test_hooks():
    listed = {"crash.disk_full": {"crash"}, "crash.disk_full.hooks": {"crash", "hooks"}}
    assert selected(check.USUAL, "asan", listed) == ["crash.disk_full.hooks"]
    assert selected(check.FULL, "debug", listed) == ["crash.disk_full.hooks"]


def test_every_check_runs_the_promises_the_simulation_and_the_model(tests):
    always = {*selected(check.USUAL, "release", tests)}
    assert always >= {"scenario.programs", "further.cluster_release", "further.rust",
                      "sim.seeds.slow", "sim.full_seeds.slow", "scenario.log_model.slow"}
    assert always >= {name for name in tests if name.startswith("scenario.stored_")}


@pytest.mark.parametrize(("cases", "has_hooks", "suffixes"), [
    ([set(), {"slow"}, {"hooks"}], False, ["", ".slow"]),
    ([set(), {"slow"}, {"hooks"}], True, ["", ".slow", ".hooks"]),
    ([{"slow", "hooks"}], True, [".hooks"]),
    ([{"shortened"}], False, ["", ".slow"]),
    ([{"manual"}], False, [])])
def test_markers_divide_a_file_into_tests(cases, has_hooks, suffixes):
    assert [entry[0] for entry in list_pytests.entries_of(cases, has_hooks)] == suffixes


def test_the_output_of_a_failed_simulation_with_new_seeds_is_kept(tmp_path, monkeypatch):
    monkeypatch.setattr(check, "ROOT", tmp_path)
    (tmp_path / "build").mkdir()
    assert check.passes_or_keeps_output("true")
    assert not check.passes_or_keeps_output("sh", "-c", "expr 6 '*' 7; false")
    (kept,) = (tmp_path / "build/failures").iterdir()
    assert kept.read_text().endswith("\n42\n")


def test_lint_fails_without_its_pinned_tools(tmp_path, monkeypatch):
    monkeypatch.setattr(lint, "TOOLS", tmp_path)
    with pytest.raises(FileNotFoundError, match="ruff"):
        lint.main()


def test_a_case_is_reported_as_skipped_unless_another_run_executes_it(tmp_path):
    (tmp_path / "a_test.py").write_text(
        "import os, pytest\n"
        "def test_never(): pytest.skip('no disk')\n"
        "def test_once(): os.environ['RUNS'] or pytest.skip('not now')\n")
    log = tmp_path / "cases.log"

    def run(runs):
        return subprocess.run([sys.executable, check.ROOT / "tools" / "run_pytest.py"],
                              env={"ESKER_CASES": log, "RUNS": runs}, cwd=tmp_path, check=False,
                              capture_output=True).returncode

    assert run("") == 77
    assert skipped_cases(log) == {"no disk": ["a_test.py::test_never"],
                                  "not now": ["a_test.py::test_once"]}
    assert run("1") == 0
    assert skipped_cases(log) == {"no disk": ["a_test.py::test_never"]}


def test_skips_outside_of_pytest_are_reported(tmp_path):
    (tmp_path / "CTestTestfile.cmake").write_text(
        'add_test(unit printf "[       OK ] runs\\n[  SKIPPED ] skips\\n")\n'
        'add_test(whole sh -c "exit 77")\n'
        'add_test(python sh -c "exit 77" pytest_client.py)\n'
        "set_tests_properties(whole python PROPERTIES SKIP_RETURN_CODE 77)\n")
    subprocess.run(["ctest", "--output-log", "tests.log"], cwd=tmp_path, check=True)
    assert {case: reason is not None for case, reason in other_cases(tmp_path)} == {
        "unit": False, "unit::runs": False, "unit::skips": True, "whole": True}


def test_a_file_that_skips_while_it_loads_is_refused(tmp_path):
    (tmp_path / "a_test.py").write_text("def test_a(): pass\n")
    (tmp_path / "b_test.py").write_text("import pytest\npytest.importorskip('absent')\n")
    done = subprocess.run([sys.executable, list_pytests.__file__, tmp_path, tmp_path / "list", "0"],
                          capture_output=True, text=True, check=False)
    assert done.returncode == 1 and "b_test.py is skipped while it loads" in done.stderr


@pytest.mark.slow  # Only `./do check` installs clang-tidy.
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
