# SPDX-License-Identifier: Apache-2.0
"""Runs the tests in examples/testing with each language's own test runner."""
import os
import shutil
import subprocess
import sys

import pytest

from harness.broker import ROOT
from harness.installed import user_environment
from harness.registries import installed, required
from interop import clients

EXAMPLES = ROOT / "examples/testing"
JUNIT = ["mvn", "-q", "-B", "dependency:copy", "-DoutputDirectory=.",
         "-Dartifact=org.junit.platform:junit-platform-console-standalone:6.1.3"]
TRANSACTIONS = """
import json, subprocess, sys, urllib.request
def test_transactions(esker):
    subprocess.run([sys.executable, "{}", esker.bootstrap_servers, "confluent-kafka"], check=True)
    read = json.load(urllib.request.urlopen(esker.url + "/topics/t/consume?partition=0&offset=0"))
    assert [record["value"] for record in read["records"]] == ["committed"]
"""


@pytest.fixture
def run(tmp_path, data_root):
    def output_of(*command):
        done = subprocess.run(command, cwd=tmp_path, env=user_environment(data_root), text=True,
                              capture_output=True, timeout=300, check=False)
        assert done.returncode == 0, done.stdout + done.stderr
        assert not [name for name in os.listdir(data_root) if name.startswith("esker")]
        return done.stdout

    return output_of


def test_python(run, tmp_path):
    env, path, _, transact = clients.python("transact.py")
    example = (EXAMPLES / "orders_test.py").read_text()
    (tmp_path / "test_orders.py").write_text(example + TRANSACTIONS.format(transact))
    assert "3 passed" in run(env, f"{path}:{ROOT}/packaging/python", sys.executable, "-m", "pytest",
                             "-p", "esker_broker.pytest_plugin")


def test_junit(run, tmp_path):
    shutil.copy(EXAMPLES / "OrdersTest.java", tmp_path)
    path = f".:{clients.jars()}/*:{installed('junit', JUNIT)}/*"
    run(required("javac"), "-proc:none", "-cp", path, "OrdersTest.java")
    assert " 1 tests successful" in run(
        *clients.JAVA, "-cp", path, "org.junit.platform.console.ConsoleLauncher", "execute",
        "--select-class", "OrdersTest")


def test_go(run, tmp_path):
    shutil.copy(EXAMPLES / "orders_test.go", tmp_path)
    module = installed("kafka-go", ["go", "mod", "download"], *sorted(clients.DRIVERS.glob("go/*")))
    for name in "go.mod", "go.sum":
        shutil.copy(module / name, tmp_path)
    assert "PASS: TestAnOrderIsStored" in run("go", "test", "-v", "-vet=off")


def test_node(run, tmp_path):
    shutil.copy(EXAMPLES / "orders.test.js", tmp_path)
    assert "pass 1" in run(*clients.confluent_javascript()[:-1], tmp_path / "orders.test.js")
