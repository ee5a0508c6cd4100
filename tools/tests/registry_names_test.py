# SPDX-License-Identifier: Apache-2.0
"""Nothing is published, so no page may fetch Esker by a name that a stranger could register."""
import pathlib
import re

import pytest

ROOT = pathlib.Path(__file__).parents[2]
NAME = r"""['"]?(?:lib)?(?:esker|esk|es[-_]broker)(?:[-_](?:broker|client))?(?![\w.-])"""
FETCHES = re.compile("|".join([
    (rf"\b(?:pip[3x]?|uv|poetry|npm|cargo|apt|apt-get|dnf|brew) (?:install|add)(?: [\w-]+)* {NAME}"
     r"(?! --git| --path)"),
    rf"(?:docker pull|image:|FROM|uvx|npx) (?!localhost/)(?:\w+/|\w+\.io/\S*)?{NAME}",
    rf"docker run(?: -d| -it| --rm| --?(?!d |it |rm )\w\S* \S+)* (?!localhost/)(?:\w+/)?{NAME}"]))


@pytest.mark.parametrize("line", [
    "pip install pytest esker-broker", "cargo add es_broker", "apt install -y esker",
    "docker run --rm -p 1:1 esker:1", "image: someone/esker", "npm install esker-client"])
def test_a_public_name_is_noticed(line):
    assert FETCHES.search(line)


def test_no_page_fetches_esker_from_a_public_registry():
    files = [file for pattern in ("*.md", "*.yaml", "docs/**/*.md", "clients/*/*.md",
                                  "examples/**/*.md", "packaging/**/*.yaml")
             for file in ROOT.glob(pattern)]
    assert len(files) > 20
    assert not [(file.name, found) for file in files
                for found in FETCHES.findall(re.sub(r"\\\n *", "", file.read_text("utf-8")))]
