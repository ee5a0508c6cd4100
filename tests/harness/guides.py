# SPDX-License-Identifier: Apache-2.0
"""Runs the commands in a guide's ```console blocks, which must print what the guide shows."""
import os
import re
import subprocess
from pathlib import Path

from harness.broker import esk_binary

GUIDES = Path(__file__).resolve().parents[2] / "docs/guides"


def console_blocks(text):
    return re.findall(r"```console\n(.*?)```", text, re.DOTALL)


def steps_of(block):
    """[(command, expected output)] of a console block."""
    steps = []
    for part in block.split("\n\n"):
        for step in re.split(r"^\$ ", part, flags=re.MULTILINE)[1:]:
            if step.startswith("#"):
                continue
            lines = step.rstrip("\n").split("\n")
            size = 1
            while lines[size - 1].endswith("\\"):
                size += 1
            steps.append(("\n".join(lines[:size]), "\n".join(lines[size:])))
    return steps


def all_steps(text):
    return steps_of("\n".join(console_blocks(text)))


def check_guide(broker, name, folder):
    page = (GUIDES / name).read_text(encoding="utf-8")
    lines = "".join(re.findall(r"(?s)```console\n(.*?)```", page)).splitlines()
    script = "\n".join(line[2:] for line in lines if line.startswith("$ "))
    path = f"{os.path.dirname(os.path.abspath(esk_binary()))}:{os.environ['PATH']}"
    result = subprocess.run(["sh", "-ec", script.replace("localhost:9000", broker.url)],
                            env=os.environ | {"ESK_SERVER": broker.url, "PATH": path}, cwd=folder,
                            capture_output=True, text=True, timeout=120, check=False)
    assert result.stdout.splitlines() == [line for line in lines if line[:2] != "$ "], result
