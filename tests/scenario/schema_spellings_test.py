# SPDX-License-Identifier: Apache-2.0
"""The registry reads what Confluent's registry reads, and keeps apart what clients keep apart."""
import base64
import json

import pytest
from schema_records_test import framed, in_base64, produce_json, register, stored

NESTED = """syntax = "proto3"; package shop; message Order { %s
  message Paid { int32 paid_cents = 1; } message Refunded { int32 refunded_cents = 1; } }"""
MAP = "map<string, string> tags = 1;"
JAVA_MAP = """repeated .shop.Order.TagsEntry tags = 1;
  message TagsEntry { option map_entry = true; string key = 1; string value = 2; }"""
SECOND_NESTED = b"\x04\0\x02\x08\x05"  # The message indexes 0 and 1, and a 5 in field 1.


def record(*fields, name="R", **more):
    return {"type": "record", "name": name, "fields": list(fields), **more}


def post(client, path, schema, kind="AVRO", **more):
    text = schema if isinstance(schema, str) else json.dumps(schema)
    return client.post(f"/subjects/{path}", {"schema": text, "schemaType": kind, **more})


def decoded(client, topic):
    return [each["value"] for each in client.consume(topic, encoding="schema")["records"]]


def test_spellings_whose_message_indexes_differ_get_different_ids(broker, client):
    client.create_topic("t", schema_validation="full")
    text = register(client, "t-value", NESTED % MAP, "PROTOBUF")
    java = register(client, "java", NESTED % JAVA_MAP, "PROTOBUF")
    descriptor = client.get(f"/schemas/ids/{java}?format=serialized").json["schema"]
    assert base64.b64decode(descriptor).count(b"\x0a\x09TagsEntry") == 1
    assert post(client, "t-value", descriptor, "PROTOBUF").json["id"] == text
    assert register(client, "t-value", descriptor, "PROTOBUF") == java != text
    client.produce("t", *(in_base64(framed(each, SECOND_NESTED)) for each in (java, text)),
                   encoding="base64")
    broker.restart()
    client = broker.client()
    assert decoded(client, "t") == [{"paidCents": 5}, {"refundedCents": 5}]
    first = client.consume("t", encoding="schema")["records"][0]
    assert first["value_schema_message"] == "shop.Order.Paid"
    assert post(client, "t-value", NESTED % MAP, "PROTOBUF").json["id"] == text
    assert post(client, "t-value", descriptor, "PROTOBUF").json["id"] == java
    # With normalize.schemas, Java sends the same text, but does not count the entry.
    for path in ("t-value?normalize=true", "other/versions?normalize=true"):
        assert post(client, path, NESTED % JAVA_MAP, "PROTOBUF").json["id"] == text


def test_a_map_as_java_registers_it_is_a_map(client):
    order = 'syntax = "proto3"; package shop; message Order { %s }'
    client.create_topic("t")
    schema_id = register(client, "t-value", order % JAVA_MAP, "PROTOBUF")
    assert produce_json(client, "t", {"tags": {"a": "b"}}).status == 200
    assert stored(client, "t") == [framed(schema_id, b"\0\x0a\x06\x0a\x01a\x12\x01b")]
    assert decoded(client, "t") == [{"tags": {"a": "b"}}]
    assert register(client, "t-value", order % MAP, "PROTOBUF") == schema_id
    client.put("/config", {"compatibility": "FULL"})
    assert register(client, "t-value", order % (MAP + "bool b = 2;"), "PROTOBUF") != schema_id


def test_a_changed_doc_is_a_new_version_and_a_look_up_falls_back(client):
    field = {"name": "a", "type": "int"}
    versions = [record(field), record(field, doc="d"), record({**field, "doc": "d"}),
                record({**field, "order": "ignore"})]
    assert [register(client, "s", each) for each in versions] == [1, 2, 3, 4]
    assert [post(client, "s", each).json["version"] for each in versions] == [1, 2, 3, 4]
    assert post(client, "s", record(field, doc="unknown")).json["version"] == 4
    client.put("/mode/s", {"mode": "READONLY"})
    assert register(client, "s", record(field, doc="unknown")) == 4


def builtin(file, name):
    return f'syntax = "proto3"; import "{file}.proto"; message M {{ {name} a = 1; }}'


GOOGLE_TYPES = [
    ("calendar_period", "CalendarPeriod", "YEAR"), ("color", "Color", {"red": 1, "alpha": 0.5}),
    ("datetime", "DateTime", {"year": 1, "utcOffset": "60s"}), ("month", "Month", "MAY"),
    ("dayofweek", "DayOfWeek", "SUNDAY"), ("expr", "Expr", {"title": "t"}),
    ("fraction", "Fraction", {"numerator": "1"}), ("quaternion", "Quaternion", {"w": 1}),
    ("interval", "Interval", {"endTime": "2026-01-31T12:00:00Z"}),
    ("phone_number", "PhoneNumber", {"shortCode": {"number": "1"}}),
    ("postal_address", "PostalAddress", {"addressLines": ["a"]})]
ENUM = {"type": "enum", "name": "E", "symbols": ["A"]}
ACCEPTED = [
    ("AVRO", record(namespace="my-db.1public.orders", aliases=["old-name"]), {}),
    ("AVRO", record({"name": "größe", "type": "int", "aliases": ["a b"]}), {"größe": 1}),
    ("AVRO", record({"name": "a", "type": "E"}, {"name": "b", "type": ENUM}), {"a": "A", "b": "A"}),
    ("AVRO", record({"name": "a", "type": "double", "default": float("nan")}), {"a": 1}),
    ("AVRO", '/* a */ {"type": "int", // b\r\n "doc": "//", "type": "string"}', "a"),
    ("JSON", '{"properties": {"a": {"type": "null"}, "a": {"type": "integer"}}}', {"a": 1}),
    ("JSON", {"$ref": "#/$defs/a", "definitions": {"a": {"type": "integer"}}}, 1),
    ("PROTOBUF", 'syntax = "proto3"; package my-db.orders; message M { M a = 1; }', {"a": {}}),
    ("PROTOBUF", builtin("confluent/type/variant", "confluent.type.Variant"), {"a": {}}),
    ("PROTOBUF", builtin("google/protobuf/api", "google.protobuf.Api"),
     {"a": {"sourceContext": {"fileName": "f"}}}),
    ("PROTOBUF", """message M { optional google.type.Month a = 1 [(tags) = ["a", "b"]]; }
     extend google.protobuf.FieldOptions { repeated string tags = 1088; }""", {"a": "MAY"}),
    *(("PROTOBUF", builtin("google/protobuf/descriptor", f"google.protobuf.{name}"), {"a": value})
      for name, value in [("FieldDescriptorProto.Type", "TYPE_BOOL"), ("FileDescriptorSet", {
          "file": [{"messageType": [{"field": [{"number": 0, "options": {"packed": True}}]}]}]})]),
    ("PROTOBUF", 'import public "google/protobuf/duration.proto";', "1s"),
    *(("PROTOBUF", builtin(f"google/type/{file}", f"google.type.{name}"), {"a": value})
      for file, name, value in GOOGLE_TYPES)]


def test_schemas_that_confluents_registry_accepts_can_be_used(client):
    client.create_topic("t")
    for number, (kind, schema, value) in enumerate(ACCEPTED):
        schema_id = register(client, f"s{number}", schema, kind)
        assert post(client, f"s{number}", schema, kind).json["id"] == schema_id
        answer = produce_json(client, "t", value, schema_id=schema_id)
        assert answer.status == 200, (schema, answer)
        if kind != "PROTOBUF":
            json.loads(client.get(f"/schemas/{schema_id}").json["schema"],
                       parse_constant=pytest.fail)
    assert decoded(client, "t") == [value for *_, value in ACCEPTED]


def test_patterns_of_java_and_javascript_match(client):
    client.create_topic("t")
    for number, (pattern, good, bad) in enumerate([
            (r"^[\w-.]+$", "a-b.c", "a,b"), (r"^[+-\d]+$", "+-1", ","),
            (r"^[\p{L}-\s]+$", "é- ", "1"), (r"^[.a.][:b:][[:digit:]]$", ".:1", "ab:"),
            (r"^\p{Alnum}[\p{Punct}]\P{Digit}\p{IsLatin}$", "1!aé", "1!1é"),
            (r"^[\uD83D\uDE00-\uD83D\uDE4F]\x{41}\u{42}$", "😁AB", "xAB"),
            (r"^[^\uD800-\uDFFF][,-.]$", "a-", "a/")]):
        schema_id = register(client, f"s{number}", {"pattern": pattern}, "JSON")
        assert produce_json(client, "t", good, schema_id=schema_id).status == 200, pattern
        assert "does not match" in produce_json(client, "t", bad, schema_id=schema_id).error


def test_an_import_takes_schemas_that_a_registration_refuses(client):
    client.create_topic("t")
    flawed = [("AVRO", record({"name": "a", "type": "string", "default": None}), {"a": "x"}),
              ("JSON", {"properties": {"a": {"required": True}}}, {"a": 1}),
              ("PROTOBUF", "message M { optional Unknown a = 1; reserved 1; }", {})]
    for number, (kind, schema, value) in enumerate(flawed, 7):
        path = f"{kind}/versions"
        assert post(client, path, schema, kind).json["error_code"] == 42201
        client.put(f"/mode/{kind}", {"mode": "IMPORT"})
        assert post(client, path, "", kind, id=number).json["error_code"] == 42201
        assert post(client, path, schema, kind, id=number).json["id"] == number
        client.delete(f"/mode/{kind}")
        spaced = " " + (schema if isinstance(schema, str) else json.dumps(schema))
        assert post(client, kind, spaced, kind).json["id"] == number
        assert register(client, kind, spaced, kind) == number
        assert produce_json(client, "t", value, schema_id=number).status == 200


def test_the_resolved_format_defines_each_referenced_type_once(client):
    parts = {name: record({"name": "e", "type": ENUM}, name=name, doc="d") for name in "AB"}
    for name, part in parts.items():
        register(client, name, part)
    whole = record({"name": "a", "type": "A"}, {"name": "b", "type": ["A", "B"]})
    references = [{"name": name, "subject": name, "version": 1} for name in parts]
    answer = post(client, "s/versions", whole, references=references).json
    second = {**parts["B"], "fields": [{"name": "e", "type": "E"}]}
    for path in (f"/schemas/ids/{answer['id']}", f"/schemas/guids/{answer['guid']}",
                 "/subjects/s/versions/latest"):
        assert json.loads(client.get(path + "?format=resolved").json["schema"]) == record(
            {"name": "a", "type": parts["A"]}, {"name": "b", "type": ["A", second]})
    other = {**ENUM, "symbols": ["B"]}
    assert "defined twice" in post(client, "x/versions", other, references=references).error


def test_the_setting_normalize_is_kept_and_inherited(broker, client):
    assert client.put("/config", {"normalize": True}).json == {"normalize": True}
    client.put("/config/s", {"normalize": False})
    client.put("/config/s", {"compatibility": "NONE"})
    assert client.put("/config", {"normalize": False, "compatibility": "ANY"}).status == 422
    assert client.put("/config", {"normalize": "yes"}).status == 400
    broker.restart()
    client = broker.client()
    own = {"compatibilityLevel": "NONE", "normalize": False}
    assert client.get("/config/s").json == client.delete("/config/s").json == own
    assert client.get("/config/s").json == {"compatibilityLevel": "BACKWARD", "normalize": True}
