# SPDX-License-Identifier: Apache-2.0
"""The tables of feature levels and of access checks refuse rows that leave something open."""
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))
import generate_features
import generate_needs

DEFINITIONS = pathlib.Path(__file__).parents[2] / "definitions"
FEATURES = """releases = ["0.2", "0.3"]
[[feature]]
name = "holds"
level = 2
about = "Holds."
"""


@pytest.mark.parametrize("line", ['transactional_id = "Write"\n', 'or_cluster = "Create"\n'])
def test_a_need_that_lacks_a_column_is_refused(line):
    with pytest.raises(ValueError, match=f"give the column `{line.split()[0]}`"):
        generate_needs.load((DEFINITIONS / "needs.toml").read_text().replace(line, "", 1))


@pytest.mark.parametrize("right, wrong, words", [
    ("level = 2\n", "", "a feature needs"),
    ("level = 2\n", "level = 1\n", "only level 2 has gates"),
    ('name = "', 'name = "5', "a `name` of words"),
])
def test_a_feature_needs_a_name_and_the_level_of_a_release(right, wrong, words):
    with pytest.raises(ValueError, match=words):
        generate_features.render(FEATURES.replace(right, wrong))


def test_the_manual_has_each_requests_rights_beside_it():
    kafka, http = (generate_needs.rights(DEFINITIONS.parent, name) for name in ("kafka", "http"))
    assert kafka["Produce"] == "Write on the topic and Write on the transactional id"
    assert http["produce"] == "Write on the topic"
    assert kafka["CreateTopics"] == "Create on the topic, or Create on the cluster"
    assert kafka["InitProducerId"].endswith("Write on any topic is enough")
    pages = DEFINITIONS.parent / "docs/reference"
    assert f"| {kafka['Produce']} |" in (pages / "kafka-apis.md").read_text("utf-8")
    assert ("The route needs Write on the topic. A key with the grant `write` needs no ACL."
            in (pages / "http-records.md").read_text("utf-8"))
