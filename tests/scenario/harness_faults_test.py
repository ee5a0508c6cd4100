# SPDX-License-Identifier: Apache-2.0
"""A test fails if a fault that it set up did not happen (harness/fault_rules.py)."""
import os
import re
import subprocess
import sys

from harness.broker import ROOT, has_test_hooks

CASES = """
from harness import fault_rules

fault_rules.REMOVAL_WAIT_S = 0.1

def write(make_broker, rules, switch=None):
    client = make_broker(environment={"ESKER_FAULTS": rules}).client()
    if switch:
        switch.touch()
    client.create_topic("t")
    if switch:
        switch.unlink()

def test_applied(make_broker):
    write(make_broker, "write:1-:lag:*journal*;?read:1:EIO:*.absent")

def test_applied_while_switched_on(make_broker, tmp_path):
    on, off = tmp_path / "on", tmp_path / "off"
    write(make_broker, f"write:@{on}:lag;lock:@{on}:EIO;write:@{off}:EIO", on)

def test_one_of_two_patterns_matches_nothing(make_broker):
    write(make_broker, "write:1-:lag:*journal*;write:1-:EIO:*.absent")

def test_switched_on_without_effect(make_broker, tmp_path):
    on = tmp_path / "on"
    write(make_broker, f"write:1-:lag:*journal*;write:@{on}:EIO:*.absent", on)

def test_never_switched_on(make_broker, tmp_path):
    write(make_broker, f"write:@{tmp_path}/off:EIO")
"""


def test_only_faults_that_happen_let_a_test_pass(tmp_path, data_root):
    """A build without test hooks injects nothing, so it fails all cases."""
    (tmp_path / "trial_test.py").write_text(CASES)
    output = subprocess.run(
        [sys.executable, "-m", "pytest", "-qrA", "-p", "conftest"], cwd=tmp_path, text=True,
        env=os.environ | {"PYTHONPATH": str(ROOT / "tests"), "ESKER_TEST_DIR": str(data_root)},
        stdout=subprocess.PIPE, check=False).stdout
    cases = set(re.findall(r"def (test_\w+)", CASES))
    assert set(re.findall(r"PASSED trial_test.py::(\w+)", output)) == cases, output
    passing = {case for case in cases if "applied" in case and has_test_hooks()}
    failed = set(re.findall(r"teardown of (\w+) _*\nthe fault \S+ never happened", output))
    assert failed == cases - passing, output
