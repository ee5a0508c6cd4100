# SPDX-License-Identifier: Apache-2.0
"""A decoded value is written back as the same value, or is refused."""
import json

from schema_records_test import framed, in_base64, produce_json, register, stored
from tail_test import Events

ID = {"name": "id", "type": "long"}
CREATED = {"type": "record", "name": "Created",
           "fields": [ID, {"name": "note", "type": ["null", "string"]}]}
EVENTS = [CREATED, {"type": "record", "name": "Cancelled", "fields": [ID]}]
COUNTS = {"type": "map", "values": "long"}
# A schema, a payload and its form with named unions.
FORMS = [
    (EVENTS, b"\0\x02\x02\x02a", {"id": 1, "note": "a"}),
    (EVENTS, b"\x02\x02", {"Cancelled": {"id": 1}}),
    ([CREATED, {**CREATED, "namespace": "b"}], b"\x02\x02\0",
     {"b.Created": {"id": 1, "note": None}}),
    (["int", "long"], b"\x02\x02", {"long": 1}),
    (["int", "long"], b"\x02\x80\x80\x80\x80\x20", 2**32),
    (["bytes", "string"], b"\0\x06abc", {"bytes": "YWJj"}),
    (["float", "double"], b"\0\0\0\0\x3f", {"float": 0.5}),
    (["string", {"type": "enum", "name": "E", "symbols": ["A"]}], b"\x02\0", {"E": "A"}),
    (["null", "string"], b"\0", {"null": None}),
    (["null", COUNTS], b"\x02\x02\x06map\x02\0", {"map": {"map": 1}}),
    (["long", COUNTS], b"\x02\x02\x08long\x02\0", {"map": {"long": 1}}),
    ({"type": "array", "items": ["null", *EVENTS]}, b"\x04\0\x04\x02\0",
     [None, {"Cancelled": {"id": 1}}]),
]


def test_a_branch_is_named_wherever_the_first_fit_would_be_wrong(client):
    client.create_topic("t")
    for offset, (schema, payload, value) in enumerate(FORMS):
        schema_id = register(client, f"s{offset}", schema)
        assert produce_json(client, "t", value, schema_id=schema_id, unions="named").status == 200
        assert stored(client, "t")[offset] == framed(schema_id, payload)
    records = client.consume("t", encoding="schema", unions="named")["records"]
    assert [record["value"] for record in records] == [value for *_, value in FORMS]
    assert client.consume("t", encoding="schema")["records"][1]["value"] == {"id": 1}
    assert "unions must be" in produce_json(client, "t", 1, unions="yes").error
    assert "unions must be" in client.get("/topics/t/records?unions=yes").error


def test_every_way_of_reading_names_branches(broker, client):
    client.create_topic("t")
    register(client, "t-value", EVENTS)
    value = {"Cancelled": {"id": 1}}
    produce_json(client, "t", value, unions="named")
    query = "encoding=schema&unions=named"
    take = {"topic": "t", "encoding": "schema", "unions": "named"}
    for answer in (client.get(f"/topics/t/records?{query}"), client.post("/groups/w/take", take),
                   client.get(f"/groups/g/consume?topic=t&partition=0&{query}")):
        assert answer.json["records"][0]["value"] == value
    tail = Events(broker, f"/topics/t/tail?partition=0&offset=0&{query}")
    assert tail.record()[1]["value"] == value
    produce_json(client, "t", value, unions="named")
    assert tail.record()[1]["value"] == value
    tail.connection.close()
    tailed = broker.esk("topic", "tail", "t", "--decode", "--unions", "named", "--offset", "start",
                        "--max", "1")
    assert json.loads(tailed.stdout) == value


def test_esk_writes_a_union_back_or_refuses_it(broker, client):
    client.create_topic("t")
    schema_id = register(client, "t-value", EVENTS)
    produce_json(client, "t", {"Cancelled": {"id": 1}}, unions="named")
    plain, named, whole = (broker.esk("consume", "t", "--decode", *more).stdout
                           for more in ([], ["--unions", "named"], ["--json"]))
    for line, option, reason in [(plain, "--encode", "fits both Created and Cancelled"),
                                 (named, "--encode", "does not fit"),
                                 (whole, "--encode", "whole record"),
                                 (whole, "--records", "value_encoding is schema")]:
        refused = broker.esk("produce", "t", option, stdin=line, check=False)
        assert (refused.returncode, reason in refused.stderr) == (1, True), refused.stderr
    broker.esk("produce", "t", "--encode", "--unions", "named", stdin=named)
    broker.esk("produce", "t", "--encode", "--unions", "plain", stdin=plain)
    broker.esk("produce", "t", "--encode", stdin='{"id":1,"note":null}\n')
    assert stored(client, "t") == [framed(schema_id, payload) for payload in
                                   (b"\x02\x02", b"\x02\x02", b"\0\x02\0", b"\0\x02\0")]


def test_a_bare_number_is_refused_if_another_branch_prints_it_too(client):
    client.create_topic("t")
    date = {"type": "int", "logicalType": "date"}
    for number, (union, value, status) in enumerate([
            (["int", "long"], 1, 400), (["int", "long"], 2**32, 200),
            (["float", "double"], 0.1, 400), (["float", "double"], 0.123456789012, 200),
            (["long", "double"], 1.5, 200), (["null", "string", "long"], 1, 200),
            (["long", date], 1, 200), (["long", date], 2**30, 400)]):
        answer = produce_json(client, "t", value, unions="strict",
                              schema_id=register(client, f"s{number}", union))
        assert answer.status == status, (union, value, answer)


def test_esk_writes_a_key_back_or_refuses_it(broker, client):
    client.create_topic("t")
    register(client, "t-key", ["int", "long", "string"])
    register(client, "t-value", '"int"')
    lines, options = '|1\n""|2\n"1"|3\n', ["t", "--key-separator", "|"]
    broker.esk("produce", *options, "--encode", stdin=lines)
    refused = broker.esk("produce", *options, "--encode", stdin="1|4\n", check=False)
    assert "fits both int and long" in refused.stderr
    assert broker.esk("consume", *options, "--decode").stdout == lines


def test_esk_writes_back_the_bytes_of_a_record_that_it_could_not_decode(broker, client):
    client.create_topic("t")
    record = {"key": "/w==", "value": in_base64(framed(99, b"x")), "headers": {"h": "/g=="}}
    client.produce("t", record, encoding="base64")
    line = broker.esk("consume", "t", "--decode", "--json").stdout
    assert "ignored" not in broker.esk("produce", "t", "--records", stdin=line).stderr
    copy = client.consume("t", encoding="base64")["records"][1]
    assert {name: copy[name] for name in record} == record


def test_esk_does_not_guess_what_a_line_does_not_show(broker, client):
    client.create_topic("t")
    schema_id = register(client, "t-value", "message A {} message B {}", "PROTOBUF")
    broker.esk("produce", "t", "--schema-message", "B", stdin="{}\n")
    assert stored(client, "t") == [framed(schema_id, b"\x02\x02")]
    client.produce("t", in_base64(framed(register(client, "n", '"null"'), b"")), encoding="base64")
    warnings = broker.esk("consume", "t", "--decode").stderr
    assert "--schema-message B" in warnings
    assert "offset 1: the value is an encoded null" in warnings
    for line, number, reason in (("{}", "1", "fits both A and B"), ("null", "2", "tombstone")):
        command = ["produce", "t", "--schema-id", number]
        assert reason in broker.esk(*command, stdin=line, check=False).stderr
        broker.esk(*command, "--unions", "plain", stdin=line)
    broker.esk("produce", "t", "--encode", stdin="null")
    whole = register(client, "w", "message A { optional B b = 1; } message B {}", "PROTOBUF")
    broker.esk("produce", "t", "--schema-id", str(whole), stdin="{}")
    assert stored(client, "t")[2:] == [framed(schema_id, b"\0"), None, None, framed(whole, b"\0")]
