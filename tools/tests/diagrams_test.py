# SPDX-License-Identifier: Apache-2.0
"""The manual's pictures agree with their sources."""
import pathlib
import shutil
import sys

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))

import diagrams


def test_every_picture_was_drawn_from_its_present_source():
    assert diagrams.outdated() == [], "run ./do docs"


def test_a_changed_source_is_noticed(tmp_path):
    for folder in "diagrams", "images":
        shutil.copytree(diagrams.ROOT / "docs" / folder, tmp_path / "docs" / folder)
    source = tmp_path / "docs/diagrams/mirror.dot"
    source.write_text(source.read_text().replace("source", "origin"))
    assert diagrams.outdated(tmp_path) == [source]
