# SPDX-License-Identifier: Apache-2.0
"""The generator of routes refuses tables that break a rule."""
import pathlib
import sys

import pytest

sys.path.insert(0, str(pathlib.Path(__file__).parents[1]))
import generate_routes  # noqa: E402


def table(**changes):
    entry = {"method": '"GET"', "path": '"/a/:b"', "operation": '"look"', "body": "false",
             "summary": '"Look at it."', **changes}
    return "[[route]]\n" + "".join(f"{n} = {v}\n" for n, v in entry.items() if v is not None)


def test_a_good_table_is_rendered():
    files = generate_routes.render(generate_routes.load(table()))
    handlers = files["server/http/calls/handlers_private.h"]
    table_source = files["server/http/calls/route_table.c"]
    assert "void eski_look_run(struct esk_request *request);" in handlers
    assert 'false, ESK_ACCESS_ADMIN,\n     2, {"a", nullptr}' in table_source


def test_a_reader_is_generated_or_named_or_none():
    text = table(read='"look"') + table(path='"/c"', operation='"other"', read='"look"')
    text += table(path='"/d"', operation='"third"', read='"nothing"')
    text += table(path='"/e/:f"', operation='"fourth"', prepare="true")
    files = generate_routes.render(generate_routes.load(text))
    header = files["server/http/calls/handlers_private.h"]
    source = files["server/http/calls/route_table.c"]
    assert header.count("eski_look_read(") == 1 and "eski_third_read(" not in header
    assert source.count("eski_look_read, ") == 2 and "nullptr, eski_third_run," in source
    assert "nullptr, &esk_input_fourth_shape, eski_fourth_prepare, eski_fourth_run," in source


@pytest.mark.parametrize("text, part", [
    ("", "no routes"),
    (table(method='"PATCH"'), "method must be one of"),
    (table(concurrency="-1"), "concurrency is negative"),
    (table(concurrency="4", body="true"), "route with a body"),
    (table(path='"a"'), "not a path"),
    (table(path='"/a/"'), "not a path"),
    (table(operation='"Look"'), "not an operation"),
    (table(operation='"none"'), "not an operation"),
    (table() + table(operation='"other"', path='"/a/:c"'), "given twice"),
    (table() + table(path='"/b"'), "given twice"),
    (table(summary='""'), "summary"),
    (table(body='"no"'), "body must be of type bool"),
    (table(body=None), "fields must be"),
    (table(extra="1"), "fields must be"),
    (table(read='"a b"'), "read is not"),
    (table(read='"nothing"', body="true"), "a body that nothing reads"),
    (table(read='"look"', prepare="true"), "has no prepare"),
    (table(access='"root"'), "access must be one of"),
    (table(access='"read"', path='"/a"'), "without a topic"),
])
def test_a_bad_table_is_refused(text, part):
    with pytest.raises(generate_routes.Invalid, match=part):
        generate_routes.load(text)
