# SPDX-License-Identifier: Apache-2.0
"""Runs `./do check --full` in a tree whose tests only record that they ran."""
import json
import pathlib
import shutil
import subprocess
import sys
import tomllib

import pytest

TOOLS = pathlib.Path(__file__).resolve().parents[1]
TESTS = ["sim.a.slow", "b.slow", "c.slow"]
MAIN = "import check; check.FULL[:] = ['sim', 'slow']; raise SystemExit(check.main())"


class Tree:
    def __init__(self, root):
        self.root = root
        shutil.copytree(TOOLS, root / "tools", ignore=shutil.ignore_patterns("tests"))
        for name in "compile.sh", "install-packages.sh":
            (root / "tools" / name).write_text("")
        (root / "tools/pytest_server.py").write_text(
            "import os, sys; os.execvp('ctest', [*sys.argv[1:], '-j1'])")
        build = root / "build" / "release"
        build.mkdir(parents=True)
        (build / "python.txt").write_text(sys.executable)
        (build / "CTestTestfile.cmake").write_text("".join(
            f'add_test({name} sh "{root}/{name}")\nset_tests_properties({name} PROPERTIES '
            f'LABELS "slow;{name.partition(".")[0]}" COST {9 - index})\n'
            for index, name in enumerate(TESTS)))
        for name in TESTS:
            self.write(name, "")

    def write(self, test, script):
        (self.root / test).write_text(f"echo {test} >>'{self.root}/ran'\n{script}\n")

    def check(self, *arguments):
        """Returns the exit status and the tests that ran."""
        (self.root / "ran").write_text("")
        done = subprocess.run([sys.executable, "-c", MAIN, *arguments], cwd=self.root / "tools",
                              start_new_session=True, check=False)
        return done.returncode, (self.root / "ran").read_text().split()

    @property
    def seed(self):
        return json.loads((self.root / "build/full-check/progress.json").read_text())["first_seed"]


@pytest.fixture
def tree(tmp_path):
    return Tree(tmp_path)


def test_a_full_check_resumes_until_it_has_passed(tree, capfd):
    tree.write("c.slow", "until grep -q b.slow ../full-check/progress.json; do :; done; kill -9 0")
    assert tree.check("--full") == (-9, TESTS)
    seed = tree.seed
    tree.write("c.slow", "false")
    assert tree.check("--full") == (1, ["c.slow"])
    assert tree.check("slow") == (1, ["b.slow", "c.slow"])
    tree.write("c.slow", "")
    capfd.readouterr()
    assert tree.check("--full", "sim") == (0, ["sim.a.slow", "c.slow"]) and tree.seed == seed
    assert "a failure in the part slow" in capfd.readouterr().out
    tree.write("c.slow", "false")
    assert tree.check("--full") == (1, TESTS) and tree.seed != seed
    assert tree.check("--full", "--restart") == (1, TESTS)


@pytest.mark.parametrize("last", ["", "kill 0"], ids=["completed", "interrupted"])
def test_the_output_of_a_failed_test_is_kept(tree, last):
    tree.write("b.slow", "echo the cause; false")
    tree.write("c.slow", last)
    assert subprocess.run(["sh", tree.root / "tools/run_tests.sh", "release"],
                          start_new_session=True, check=False).returncode != 0
    (kept,) = (tree.root / "build/failures").iterdir()
    assert "the cause" in kept.read_text()


@pytest.mark.parametrize(("message", "status"), [("this machine has no IPv6", 0), ("no disk", 1)])
def test_a_full_check_allows_only_the_listed_skips(tree, message, status):
    row = json.dumps(["scenario/listeners_test.py::test_a", message])
    tree.write("sim.a.slow", f"echo '{row}' >>$ESKER_CASES")
    assert tree.check("--full") == (status, TESTS)


def test_each_allowed_skip_names_a_case_and_a_reason():
    for row in tomllib.loads((TOOLS / "allowed_skips.toml").read_text())["skip"]:
        file, case = row["cases"].split("::")
        assert row["reason"] and case.strip("*") in (TOOLS.parent / "tests" / file).read_text()
