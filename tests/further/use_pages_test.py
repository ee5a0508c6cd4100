# SPDX-License-Identifier: Apache-2.0
"""Runs the programs in examples/clients with the commands that docs/guides/clients.md gives. An
example is skipped if its language or library is missing."""
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys

import pytest

from harness.broker import ROOT
from harness.registries import installed, required
from interop.clients import JAVA, confluent_javascript, jars

ALSO_NEEDED = {"java": ["javac"], "shell": ["curl", "jq"]}
ENVIRONMENT = {**os.environ, "LC_ALL": "C.UTF-8", "POWERSHELL_TELEMETRY_OPTOUT": "1",
               "POWERSHELL_UPDATECHECK": "Off"}
CONSOLE_TOOLS = {"producer": "ConsoleProducer", "consumer": "consumer.ConsoleConsumer"}

PAGE = ROOT / "docs/guides/clients.md"
SHOWN = "0 user-1 checkout\n1 user-2 café\n"

each_language = pytest.mark.parametrize("language",
                                        ["go", "java", "node", "powershell", "python", "shell"])


def example(language, client):
    """The program that the page links, and the command that runs it."""
    [(link, command)] = re.findall(rf"(?im)^\| \[{language}\]\((.*?)\) \| {client} .*`(.*)` \|$",
                                   PAGE.read_text(encoding="utf-8"))
    return (PAGE.parent / link).read_text(encoding="utf-8"), shlex.split(command)


def install_kafka_client(language, folder):
    """Makes the language's client available in the folder and returns environment variables.
    Java's and Node's are those of interop/clients.py, so they are downloaded only once."""
    if language == "python":
        return {"PATH": f"{pathlib.Path(sys.executable).parent}:{os.environ['PATH']}"}
    if language == "java":
        required("javac")
        (folder / "libs").symlink_to(jars())
    elif language == "go":
        module = installed("example-go", ["go", "mod", "download"],
                           *sorted(ROOT.glob("examples/clients/go-kafka/go.*")))
        for name in ("go.mod", "go.sum"):
            shutil.copy(module / name, folder)
    elif language == "node":
        variables = dict(word.split("=", 1) for word in map(str, confluent_javascript())
                         if "=" in word)
        (folder / "node_modules").symlink_to(variables["NODE_PATH"])
        return variables
    elif language == "shell":
        required("kcat")
    elif language == "powershell":
        for tool, main in CONSOLE_TOOLS.items():
            java = [*JAVA, "-cp", f"{jars()}/*", f"org.apache.kafka.tools.{main}"]
            script = folder / f"kafka-console-{tool}.sh"
            script.write_text(f'#!/bin/sh\nexec {shlex.join(java)} "$@"\n')
            script.chmod(0o755)
        return {"PATH": f"{folder}:{os.environ['PATH']}"}
    return {}


@each_language
def test_the_kafka_example_prints_what_the_page_shows(make_broker, tmp_path, language):
    code, command = example(language, "Kafka")
    # Kafka's console consumer prints no offsets.
    shown = "user-1:checkout\nuser-2:café\n" if language == "powershell" else SHOWN
    required(command[0])
    variables = install_kafka_client(language, tmp_path)
    broker = make_broker()
    assert "localhost:9092" in code
    (tmp_path / command[-1]).write_text(code.replace("localhost:9092", broker.door("kafka")),
                                        encoding="utf-8")
    result = subprocess.run(command, cwd=tmp_path, capture_output=True, encoding="utf-8",
                            timeout=300, check=False, env=ENVIRONMENT | variables)
    assert (result.returncode, result.stdout) == (0, shown), result.stderr
    assert broker.client().get("/groups/billing/offsets").json == {"offsets": {"orders": {"0": 2}}}


@each_language
def test_the_http_example_prints_what_the_page_shows(make_broker, tmp_path, language):
    code, command = example(language, "HTTP")
    missing = [name for name in [command[0], *ALSO_NEEDED.get(language, [])]
               if not shutil.which(name)]
    missing += [word for word in command if word.startswith("/") and not os.path.exists(word)]
    if missing:
        pytest.skip(f"there is no {missing[0]}")
    (tmp_path / command[-1]).write_text(code, encoding="utf-8")
    broker = make_broker()

    def run(**variables):
        return subprocess.run(
            command, cwd=tmp_path, capture_output=True, encoding="utf-8", timeout=300, check=False,
            env={**ENVIRONMENT, "ESK_SERVER": broker.url, **variables})

    result = run()
    assert (result.returncode, result.stdout) == (0, SHOWN), result.stderr
    broker.restart("--auth", "required")
    assert run().returncode != 0
    assert run(ESK_KEY=broker.bootstrap_key()).stdout == "2 user-1 checkout\n3 user-2 café\n"
    assert broker.admin().values("orders") == ["checkout", "café"] * 2
