# SPDX-License-Identifier: Apache-2.0
"""The manual that the packages install has every file that its links name."""
import os
import pathlib
import re
import subprocess

ROOT = pathlib.Path(__file__).resolve().parents[2]
BUILD = os.environ.get("ESKER_BUILD", ROOT / "build" / "release")


def test_no_link_is_dead(tmp_path):
    subprocess.run(["cmake", "--install", BUILD, "--prefix", tmp_path, "--component", "manual"],
                   check=True, capture_output=True)
    links = [(page, target) for page in tmp_path.rglob("*.md")
             for target in re.findall(r"\]\(([^)#:\s]+)(?:#[^)]*)?\)", page.read_text("utf-8"))]
    assert links
    assert [(page, target) for page, target in links if not (page.parent / target).exists()] == []
