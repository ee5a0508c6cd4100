# SPDX-License-Identifier: Apache-2.0
"""The table of log events names only events that exist, each with a remedy."""
import pathlib
import re
import sys
import tomllib

import pytest

ROOT = pathlib.Path(__file__).resolve().parents[2]
sys.path.insert(0, str(ROOT / "tools"))
import generate_log_events


def test_the_source_has_every_listed_event():
    table = tomllib.loads((ROOT / "definitions/log_events.toml").read_text("utf-8"))
    listed = {name for section in table["section"] for event in section["event"]
              for name in event["names"]}
    literals = {word for file in ROOT.glob("src/**/*.c") if not file.stem.endswith("_test")
                for word in re.findall(r'"([\w-]+)"', file.read_text("utf-8"))}
    assert listed
    assert listed - literals == set()


def test_an_event_without_a_remedy_is_refused():
    with pytest.raises(ValueError, match=r"disk-full.*remedy"):
        generate_log_events.render(
            'section = [{title = "Disks", event = [{names = ["disk-full"], meaning = "Full."}]}]')
