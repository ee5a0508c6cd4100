# SPDX-License-Identifier: Apache-2.0
"""Entries of older versions are read with the values that later fields had then."""
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))
from generate import outputs_of


def generate(root, fields, level="[1, 1]"):
    (root / "definitions").mkdir()
    (root / "definitions/entries.toml").write_text(
        '[[family]]\nname = "things"\nentry = "ESK_ENTRY_THINGS"\n'
        '[[family.entry_kind]]\nname = "made"\nkind = 1\nversion = 2\nrestored = false\n'
        f'level = {level}\nabout = "A thing."\nfields = [{fields}]\n')
    return outputs_of(["generate_entries"], root)


def test_a_later_field_has_its_value_in_older_entries(tmp_path):
    files = generate(tmp_path, '["id", "u64"], ["age", "i64", 2, 70], ["note", "text", 2]')
    code = files["model/entries.c"]
    assert "known = version >= 1 && version <= 2;" in code
    assert "made.id = esk_read_u64(&reader);" in code
    assert "made.age = version >= 2 ? esk_read_i64(&reader) : 70;" in code
    assert "made.note = version >= 2 ? esk_read_bytes(" in code


@pytest.mark.parametrize("fields", ['["a", "u8", 2, 0], ["b", "u8"]', '["a", "u8", 3, 0]'])
def test_versions_that_do_not_fit_the_fields_are_refused(tmp_path, fields):
    with pytest.raises(SystemExit, match="made"):
        generate(tmp_path, fields)


@pytest.mark.parametrize("level", ["1", "[1]", "[5, 1]"])
def test_each_version_needs_a_level(tmp_path, level):
    with pytest.raises(SystemExit, match="the level of each version"):
        generate(tmp_path, '["id", "u64"], ["age", "i64", 2, 70]', level)


def test_a_version_of_a_higher_level_is_written_only_if_its_fields_are_used(tmp_path):
    code = generate(tmp_path, '["id", "u64"], ["age", "i64", 2, 70]', "[1, 5]")["model/entries.c"]
    assert "return change->made.age != 70 ? 2 : 1;" in code
    assert '{"made", {0, 1, 5}, 0}' in code
