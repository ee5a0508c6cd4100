# SPDX-License-Identifier: Apache-2.0
"""The generator of esk's rows refuses a row that disagrees with its route."""
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))
import generate_esk_rows

ROUTES = generate_esk_rows.load_routes(pathlib.Path(__file__).parents[2])
TAKE = {"name": "queue take", "arguments": "GROUP TOPIC", "route": "take",
        "fields": ["group", "topic"]}
LIST = {"name": "group list", "arguments": "", "route": "group_list"}
COUNT = {"name": "count", "field": "max_records", "type": "integer", "min": "1", "max": "10000"}
TEXT = {"name": "from", "field": "from", "type": "text"}


def source(command):
    return generate_esk_rows.render([command], ROUTES)["esk/command_rows.c"]


def test_a_row_gets_the_path_of_its_route_and_the_positions_of_its_arguments():
    made = source(TAKE | {"option": [COUNT], "question": "Take from {TOPIC}?"})
    assert '{"POST", "/groups/:group/take",' in made and '"Take from {1}?"' in made
    assert '.field = "max_records",\n        .option = "count",' in made


def test_a_column_is_aligned_by_the_type_of_its_field():
    made = source(LIST | {"columns": {"groups": ["group", "lag", "duration(lag_ms) as AGE"]}})
    assert '{"GROUP", "group", false},\n    {">LAG", "lag", false},\n' in made
    assert '{">AGE", "lag_ms", true},' in made


@pytest.mark.parametrize(("command", "message"), [
    (TAKE | {"route": "give"}, "queue take: there is no route give"),
    (TAKE | {"further_routes": ["give"]}, "there is no route give"),
    (TAKE | {"fields": ["group", "subject"]}, "subject is no field of take"),
    (TAKE | {"fields": ["group"]}, "one entry for each argument"),
    (TAKE | {"fields": ["group", ""]}, "nothing gives topic to take"),
    (TAKE | {"fields": ["", "topic"]}, "nothing gives group to take"),
    (TAKE | {"fields": ["group", "number(topic)"]}, "topic of take: its type is not integer"),
    (TAKE | {"arguments": "GROUP TOPIC..."}, "its type is not an array of string"),
    (TAKE | {"option": [COUNT | {"field": "max_jobs"}]}, "max_jobs is no field of take"),
    (TAKE | {"option": [COUNT | {"max": "10001"}]}, "1 to 10001 is not within 1 to 10000"),
    (TAKE | {"option": [COUNT | {"min": "0"}]}, "0 to 10000 is not within 1 to 10000"),
    (TAKE | {"option": [COUNT | {"field": "wait_ms"}]}, "only a duration"),
    (TAKE | {"option": [TEXT | {"field": "max_records"}]}, "its type is not string"),
    (TAKE | {"option": [TEXT | {"type": "flag"}]}, "its type is not boolean"),
    (TAKE | {"option": [TEXT | {"type": "choice", "choices": ["oldest"]}]}, "cannot be oldest"),
    (TAKE | {"option": [TEXT | {"field": "topic", "clears": True}]}, "cannot be null"),
    (TAKE | {"constants": ["from=oldest"]}, "cannot be oldest"),
    (TAKE | {"constants": ["max_records=0"]}, "0 to 0 is not within"),
    (TAKE | {"says": "{QUEUE} has jobs"}, "{QUEUE} is neither a required argument"),
    (TAKE | {"says": "{jobs} jobs"}, "{jobs} is neither a required argument"),
    (TAKE | {"arguments": "GROUP [TOPIC]", "says": "{TOPIC}"}, "neither a required argument"),
    (TAKE | {"done": "taken"}, "a path that ends with its only parameter"),
    (LIST | {"columns": {"queues": ["group"]}}, "no response has an array of objects queues"),
    (LIST | {"columns": {"groups": ["name"]}}, "the column name is no field of groups"),
    (LIST | {"columns": {"groups": ["time(lag)"]}}, "is not a number of ms"),
])
def test_a_row_that_disagrees_with_its_route_is_refused(command, message):
    with pytest.raises(ValueError, match=message):
        source(command)
