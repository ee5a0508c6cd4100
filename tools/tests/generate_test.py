# SPDX-License-Identifier: Apache-2.0
"""The committed outputs are current, and a forgotten column or row fails the build."""
import pathlib
import re
import shutil
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))
import generate
import generate_kafka_apis


def test_the_committed_outputs_are_current():
    outputs = generate.committed(generate.outputs_of(generate.GENERATORS))
    assert {"docs/reference/esk.md", "monitoring/prometheus-rules.yml",
            "src/README.md"} < set(outputs)
    assert generate.outdated(generate.ROOT, outputs) == [], "run ./do generate"


@pytest.mark.parametrize("notes", ["[Vote]", '[Fetch]\n["Produce Fetch"]'])
def test_notes_on_an_unserved_or_repeated_kafka_api_are_refused(notes: str) -> None:
    with pytest.raises(ValueError, match=r"(Vote|Fetch) is not served, or is in two tables"):
        generate_kafka_apis.render([], '{"Produce", 0, 13, {"Fetch", 0, 18,', notes, {})


def test_only_changed_outputs_are_written(tmp_path):
    generate.write(tmp_path, {"a/same.h": "1", "a/other.h": "1"})
    assert generate.outdated(tmp_path, {"a/same.h": "1", "a/other.h": "2", "new.h": "1"}) == [
        "a/other.h", "new.h"]


@pytest.mark.parametrize(("generator", "table", "forgotten", "named"), [
    ("topic_settings", "topic_settings", r"^mirrored = .*", "mirrored"),
    ("topic_settings", "topic_settings", r"^binds = .*", "retention_ms.*binds"),
    ("entries", "entries", r"^restored = .*", "topic_created.*restored"),
    ("entries", "entries", r"^part = .*", "topic_created.*part"),
    ("needs", "needs", r'"Produce"', "kafka request Produce needs a row"),
    ("needs", "needs", r'"topic_trim"', "http request topic_trim needs a row"),
    ("needs", "needs", r', "watch"', "es01 request watch needs a row"),
    ("esk", "esk", r"^function = .esk_ping.*", "function"),
    ("libraries", "layers", r"^about = .*", "base.*about")])
def test_what_is_forgotten_is_named(tmp_path, generator, table, forgotten, named):
    shutil.copytree(generate.ROOT / "definitions", tmp_path / "definitions",
                    ignore=shutil.ignore_patterns("kafka", "openapi"))
    (tmp_path / "src").symlink_to(generate.ROOT / "src")
    path = tmp_path / "definitions" / f"{table}.toml"
    path.write_text(re.sub(forgotten, "", path.read_text(), count=1, flags=re.MULTILINE))
    with pytest.raises(SystemExit, match=named):
        generate.outputs_of([f"generate_{generator}"], tmp_path)
