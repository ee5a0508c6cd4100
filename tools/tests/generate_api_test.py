# SPDX-License-Identifier: Apache-2.0
"""The generator of the HTTP API's structs gives each field its member and its row."""
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))
import generate_api
import generate_openapi
import generate_routes
from openapi_types import Invalid

ROUTE = """[[route]]
method = "POST"
path = "/a/:topic"
operation = "look"
body = true
summary = "Look at it."
"""
COMMON = """path.topic = "TopicName"
type.TopicName = { type = "string" }
object.Place = { partition = "0..9" }
"""


def render(rows, route=ROUTE):
    definitions = generate_openapi.load({"common.toml": COMMON,
                                         "own.toml": "[operation.look]\n" + rows})
    return generate_api.render(generate_routes.load(route), definitions)


def header(rows, route=ROUTE):
    return render(rows, route)["server/http/calls/api_own.h"]


@pytest.mark.parametrize("kind, member, row", [
    ("1..100", "uint32_t x;", "ESK_INPUT_UINT32, .low = 1, .high = 100, .is_required = true"),
    ("count", "uint64_t x;", f".low = 0, .high = {2**63 - 1},"),
    ("optional boolean", "bool x; bool has_x;", ".is_required = false, .is_nullable = false"),
    ("string|null", "struct esk_slice x; bool has_x; bool nulls_x;", ".is_nullable = true"),
    ("'a'|'b'", "{ ESK_INPUT_LOOK_X_A, ESK_INPUT_LOOK_X_B }", '{"a", "b", nullptr}'),
    ("[TopicName;1..5]", "struct esk_input_texts x;", ".count_min = 1, .count_max = 5"),
    ("[Place]", "struct esk_input_place *items;", ".count_min = 0, .count_max = 100000"),
])
def test_a_field_of_a_request_is_translated(kind, member, row):
    text = header(f'request.x = "{kind}"')
    assert member in text and row in text


@pytest.mark.parametrize("kind, member, row", [
    ("integer", "int64_t x;", "ESK_OUTPUT_INT64, false"),
    ("optional count", "struct { bool is_set; uint64_t value; } x;", "ESK_OUTPUT_UINT64, true"),
    ("optional string|null", "struct esk_slice x;", "ESK_OUTPUT_TEXT, false"),
    ("Place|null", "const struct esk_output_place * x;", "&esk_output_place_shape"),
    ("optional [Place]", "struct esk_output_array x;", "ESK_OUTPUT_ARRAY, true"),
])
def test_a_field_of_a_response_is_translated(kind, member, row):
    text = header(f'response.x = "{kind}"')
    assert member in text and row in text


def test_the_rows_of_a_request_are_those_of_the_path_the_query_and_the_body():
    text = header('request = { include = ["Place"], b = "string" }\nquery.a = "string"')
    places = [text.index(f'.name = "{name}"') for name in ("topic", "a", "partition", "b")]
    assert places == sorted(places) and "sizeof(struct esk_input_look), 1, 1, 2," in text
    assert "union { struct esk_input_place place; struct { uint32_t partition; }; };" in text
    assert '#include "server/http/calls/api_common.h"' in text


def test_a_new_field_changes_only_the_header_of_its_file():
    before, after = (render('response.a = "Place"\n' + more) for more in ("", 'response.b = "any"'))
    changed = [path for path in after if before[path] != after[path]]
    assert changed == ["server/http/calls/api_own.h"]


def test_a_route_with_its_own_reader_gets_no_struct_for_its_request():
    assert "esk_input_look" not in header('request.x = "any"\nresponse.y = "count"',
                                          ROUTE + 'read = "look"')


@pytest.mark.parametrize("rows, part", [
    ('request.x = "string|count"', "operation.look: the reader does not know the type of"),
    ('request.x = "integer"', "does not know the type"),
    ('request.x = "[count;1]"', "is not closed"),
    (f'response.{"x" * 30} = "count"', "more than 29 characters"),
])
def test_a_field_that_has_no_member_is_refused(rows, part):
    with pytest.raises(Invalid, match=part):
        render(rows)
