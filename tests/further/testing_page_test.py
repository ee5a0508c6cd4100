# SPDX-License-Identifier: Apache-2.0
"""Runs the examples of docs/guides/testing.md with each language's own test runner."""
import os
import re
import shutil
import subprocess
import sys

import pytest

from harness.broker import ROOT
from harness.installed import user_environment
from harness.registries import installed, required
from interop import clients

PAGE = (ROOT / "docs/guides/testing.md").read_text(encoding="utf-8")
JUNIT = ["mvn", "-q", "-B", "dependency:copy", "-DoutputDirectory=.",
         "-Dartifact=org.junit.platform:junit-platform-console-standalone:1.11.4"]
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


def example(language):
    return re.search(f"```{language}\n(.*?)```", PAGE, re.DOTALL)[1]


def test_python(run, tmp_path):
    env, path, _, transact = clients.python("transact.py")
    (tmp_path / "test_orders.py").write_text(example("python") + TRANSACTIONS.format(transact))
    assert "3 passed" in run(env, f"{path}:{ROOT}/packaging/python", sys.executable, "-m", "pytest",
                             "-p", "esker_broker.pytest_plugin")


def test_junit(run, tmp_path):
    (tmp_path / "OrdersTest.java").write_text(example("java"))
    path = f".:{clients.jars()}/*:{installed('junit', JUNIT)}/*"
    run(required("javac"), "-proc:none", "-cp", path, "OrdersTest.java")
    assert " 1 tests successful" in run(
        *clients.JAVA, "-cp", path, "org.junit.platform.console.ConsoleLauncher", "execute",
        "--select-class", "OrdersTest")


def test_go(run, tmp_path):
    (tmp_path / "orders_test.go").write_text(example("go"))
    module = installed("kafka-go", ["go", "mod", "download"], *sorted(clients.DRIVERS.glob("go/*")))
    for name in "go.mod", "go.sum":
        shutil.copy(module / name, tmp_path)
    assert "PASS: TestAnOrderIsStored" in run("go", "test", "-v", "-vet=off")


def test_node(run, tmp_path):
    (tmp_path / "orders.test.js").write_text(example("js"))
    assert "pass 1" in run(*clients.node(tmp_path / "orders.test.js"))
