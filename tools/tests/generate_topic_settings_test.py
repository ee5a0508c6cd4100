# SPDX-License-Identifier: Apache-2.0
"""The table of topic settings: a row reaches code and manual, a wrong one stops the build."""
import pathlib
import subprocess
import sys

import pytest

TOOL = pathlib.Path(__file__).parents[1] / "generate_topic_settings.py"
ROW = ('[[setting]]\nname = "nap_ms"\nlevel = 1\nmirrored = "never"\ntype = "duration"\n'
       'default = 5\nabout = "A rest."\n')


def generate(folder, text):
    (folder / "table.toml").write_text(text)
    return subprocess.run([sys.executable, TOOL, "--out", folder, folder / "table.toml"],
                          capture_output=True, text=True, check=False)


def test_a_row_becomes_a_field_and_a_line_of_the_manual(tmp_path):
    assert generate(tmp_path, ROW + "max = 9\n").returncode == 0
    assert "int64_t nap_ms;" in (tmp_path / "model" / "topic_table.h").read_text()
    assert "| 0 to 9 | 5 | A rest. |" in (tmp_path / "docs/reference/topic-settings.md").read_text()


@pytest.mark.parametrize(("more", "said"), [
    ("max = 4\n", "out of order"), ("kept = true\n", "Kafka's"), ("mx = 9\n", "mx"),
    (ROW, "twice")])
def test_a_wrong_row_is_named(tmp_path, more, said):
    done = generate(tmp_path, ROW + more)
    assert done.returncode == 1 and said in done.stderr and "Traceback" not in done.stderr


@pytest.mark.parametrize("column", ["level = 1\n", 'mirrored = "never"\n'])
def test_a_forgotten_column_is_named(tmp_path, column):
    done = generate(tmp_path, ROW.replace(column, ""))
    assert done.returncode == 1 and column.split()[0] in done.stderr
