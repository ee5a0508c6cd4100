# SPDX-License-Identifier: Apache-2.0
"""Searches compare fields, refuse what they do not understand, and find what the console shows."""
import json
import urllib.parse

from schema_records_test import ORDER, PAID, framed, in_base64, produce_json, register


def search(client, topic="t", **query):
    return client.get(f"/topics/{topic}/records?order=oldest&" + urllib.parse.urlencode(query))


def found(client, topic="t", **query):
    answer = search(client, topic, **query)
    assert answer.status == 200, (query, answer)
    return [record["offset"] for record in answer.json["records"]]


def test_fields_are_compared_by_value_and_other_syntax_is_refused(client):
    client.create_topic("t")
    client.produce("t", *map(json.dumps, [
        {"status": "paid", "total": 200, "tags": ["a", "b"], "at": "2026-01-31T12:00:00Z"},
        {"status": "refund", "total": "1000.50", "tags": ["b"], "at": "2026-01-31T12:00:00.250Z"},
        {"status": None, "total": 19.99, "tags": [], "id": 2**63 - 1, "clock": "08:00:00.500"},
        {"total": "-0.050", "id": "123456789012345678901234567890.1", "a=b": "x and y=1"},
        {"total": "many", "dn": "CN=a,OU=b", "to": "Bob <b@x>", "first name": "", "v[0]": '"q"'},
        7]), "no JSON")
    for where, offsets in {
        "status!=paid": [1, 2], "total>=200": [0, 1], "total>200": [1], "total<200": [2, 3],
        "total<=19.99": [2, 3], "total=1000.5": [1], 'total="1000.5"': [], 'total>"300"': [1],
        "total=2e2": [0], "total=-5e-2": [3], "total<-0.04": [3], "total<-0.06": [],
        "total>0": [0, 1, 2], " status == 'paid' ": [0], '$."status" = "paid"': [0],
        "status=null": [2], 'status="null"': [], 'status>"q"': [1], "absent!=1": [],
        "tags=b": [0, 1], "tags!=a": [1, 2], "tags[0]=b": [1], ".tags[]=a": [0], ".>5": [5],
        f"id>{2**63 - 2}": [2, 3], "id>123456789012345678901234567890": [3],
        "at>2026-01-31T13:00:00+0100": [1], "at>=2026-01-31": [0, 1], "clock>08:00:00": [2],
        '"a=b"="x and y=1"': [3], "dn=CN=a,OU=b": [4], "to=Bob <b@x>": [4], "first name=": [4],
        'v[0]="q"': [4],
    }.items():
        assert found(client, where=where) == offsets, where
    for where in ["", "status", "=1", "status:paid", "status<>paid", "total=>5", "total=<5", "a>",
                  "status===paid", "status!==paid", "status=~pa", "status~=pa", "!status=paid",
                  "status=paid and total>5", "status=paid&&total>5", 'a="x" or a="y"', "1<total<5",
                  "a='x' or a='y'", "total>1,000", "len(tags)>1", "tags.*=a", "tags[-1]=a",
                  'status="paid', "tags=[]", "at>2026-02-30"]:
        answer = search(client, where=where)
        assert answer.status == 400 and "double quotes" in answer.error, where


def test_a_filter_sees_protobufs_defaults_and_names_and_avros_branches(client):
    client.create_topic("t")
    register(client, "t-value", """syntax = "proto3"; enum State { NEW = 0; PAID = 1; }
        message Order { State state = 1; int64 total_cents = 2; optional bool gift = 3; }""",
             "PROTOBUF")
    produce_json(client, "t", {}, {"state": "PAID", "totalCents": 1000, "gift": False})
    for where, offsets in {"state!=PAID": [0], "total_cents<200": [0], "totalCents>=200": [1],
                           "gift=false": [1]}.items():
        assert found(client, where=where) == offsets, where
    assert search(client, where="state=NEW", decode="schema").json["records"][0]["value"] == {}
    client.create_topic("u")
    union = register(client, "u-value", [ORDER, ORDER | {"name": "shop.Return"}])
    client.produce("u", *(in_base64(framed(union, branch + PAID)) for branch in (b"\0", b"\2")),
                   encoding="base64")
    for form in ({}, {"decode": "schema", "unions": "named"}):
        assert found(client, "u", where="id=1", **form) == [0, 1]
        assert found(client, "u", where="shop.Return.id=1", **form) == [1]
    assert found(client, "u", contains="shop.Return", decode="schema", unions="named") == [1]


def test_a_record_is_found_in_each_form_in_which_it_is_shown(client):
    client.create_topic("t")
    order, text = register(client, "t-key", ORDER), register(client, "t-value", '"string"')
    client.produce("t", *({"key": in_base64(key), "value": in_base64(value)} for key, value in [
        (framed(order, PAID), b"two\n\tlines"), (framed(text, b"\x06abc"), b'{"a" : [1,2]}'),
        (b"\xff\x00A", b"B"), (b'{"n":"a, b"}', b"twolines")]),
        {"value": None, "headers": {"h": in_base64(b"\xfe\xed")}}, encoding="base64")
    for name, typed, offsets in [
        ("key", '{"status":"paid","id":1}', [0]), ("key", '{ "status": "paid", "id": 1 }', [0]),
        ("key", '"status"', []), ("key", "abc", [1]), ("key", '"abc"', [1]), ("key", "", []),
        ("key", "ff 00 41", [2]), ("key", "/wBB", [2]), ("key", '{ "n": "a, b" }', [3]),
        ("key", '{"n":"a,b"}', []), ("contains", '  "status": "paid",', [0]),
        ("contains", '"a": [ 1, 2 ]', [1]), ("contains", "two lines", [0]),
        ("contains", "ff 00", [2]), ("contains", "fe ed", [4]), ("contains", "42", []),
    ]:
        assert found(client, decode="schema_text", **{name: typed}) == offsets, typed
    assert found(client, decode="schema", key="abc", contains="lines") == []
    assert found(client, key="abc") == found(client, contains="two lines") == []


def test_a_check_names_the_records_that_do_not_fit_the_topics_schemas(client):
    def violations(name):
        records = search(client, check="schema").json["records"]
        return [record.get(f"{name}_violation") for record in records]

    client.create_topic("t")
    values = [framed(1, b"1"), b"1", framed(1, b'"x"'), framed(2, b"\2")]
    client.produce("t", *map(in_base64, values), {"key": "aw==", "value": None}, encoding="base64")
    assert violations("value") == violations("key") == [None] * 5
    register(client, "t-value", {"type": "integer"}, "JSON")
    assert client.get("/topics/t/schemas").json == {
        "key": None, "value": {"id": 1, "type": "json_schema"}}
    register(client, "t-key", '"int"')
    good, plain, wrong, foreign, tombstone = violations("value")
    assert good is tombstone is None
    assert "no schema id" in plain and "schema 1" in wrong and "t-value" in foreign
    assert list(map(bool, violations("key"))) == [False] * 4 + [True]
    assert b"violation" not in search(client, decode="schema").body
    assert search(client, check="yes").status == 400
    client.create_topic("u", subject_name_strategy="record_name")
    assert client.get("/topics/u/schemas").json == {"key": None, "value": {}}
    assert client.get("/topics/none/schemas").status == 404
