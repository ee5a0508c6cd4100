# SPDX-License-Identifier: Apache-2.0
"""The schema registry: the page's routes, and those that Confluent's clients call."""
import base64
import concurrent.futures
import json
import os
import pathlib
import subprocess
import sys

import pytest

from harness.registries import NPM, PIP, installed

HERE = pathlib.Path(__file__).parent
ID_SCHEMA = {"type": "object", "properties": {"id": {"type": "integer"}}, "required": ["id"]}


def with_property(schema, name, *, required=False):
    changed = json.loads(json.dumps(schema))
    changed["properties"][name] = {"type": "string"}
    if required:
        changed["required"].append(name)
    return changed


def register(client, schema, subject="orders-value", kind="json_schema"):
    text = schema if isinstance(schema, str) else json.dumps(schema)
    return client.post("/schemas", {"subject": subject, "type": kind, "schema": text})


def test_the_pages_example(broker):
    client = broker.client()
    answer = register(client, ID_SCHEMA)
    assert (answer.status, answer.json) == (200, {"id": 1})
    answer = register(client, with_property(ID_SCHEMA, "phone", required=True))
    assert answer.status == 400
    assert answer.json == {
        "error": "backward-incompatible: new schema adds required field 'phone'",
        "code": "INVALID", "maybe_written": False}
    assert client.get("/schemas").json == {"schemas": [
        {"id": 1, "subject": "orders-value", "version": 1, "type": "json_schema"}]}


def test_versions_and_ids(broker):
    client = broker.client()
    second = with_property(ID_SCHEMA, "phone")
    assert register(client, ID_SCHEMA).json == {"id": 1}
    assert register(client, second).json == {"id": 2}
    # The newest again, equal as JSON: keys in another order, other white space.
    shuffled = json.dumps(dict(reversed(list(second.items()))), indent=3)
    assert register(client, shuffled).json == {"id": 2}
    # Ids count over all subjects, and the same schema has the same one everywhere.
    assert register(client, shuffled, subject="orders-key").json == {"id": 2}
    assert register(client, {}, subject="any").json == {"id": 3}
    # Only the newest is compared with: the first one again lacks a property by now.
    answer = register(client, ID_SCHEMA)
    assert answer.status == 400
    assert answer.error == "backward-incompatible: new schema removes property 'phone'"
    newest = client.get("/subjects/orders-value/versions/latest")
    assert newest.json == {
        "guid": "988736d8-142a-9d06-73eb-a261505f097e",
        "id": 2, "subject": "orders-value", "version": 2, "type": "json_schema",
        "schemaType": "JSON", "schema": json.dumps(second)}
    assert client.get("/schemas/2").json == newest.json
    assert [(s["id"], s["subject"]) for s in client.get("/schemas").json["schemas"]] == [
        (1, "orders-value"), (2, "orders-value"), (2, "orders-key"), (3, "any")]


@pytest.mark.parametrize("body, status, text", [
    ({"type": "json_schema", "schema": "{}"}, 400, "subject is required"),
    ({"subject": "s", "schema": "{}"}, 400, "type is required"),
    ({"subject": "s", "type": "json_schema"}, 400, "schema is required"),
    ({"subject": "s", "type": "json_schema", "schema": {}}, 400,
     "schema must be a string, not object"),
    ({"subject": "s", "type": "xml", "schema": "{}"}, 400,
     "type must be json_schema, avro or protobuf"),
    ({"subject": "a\nb", "type": "json_schema", "schema": "{}"}, 400,
     "subject may not have control characters"),
    ({"subject": "s" * 1001, "type": "json_schema", "schema": "{}"}, 400,
     "subject must have 1 to 1000 bytes, not 1001"),
    ({"subject": "s", "type": "json_schema", "schema": "{"}, 400,
     "schema: invalid JSON at byte 1"),
    ({"subject": "s", "type": "avro", "schema": "{}"}, 400,
     "schema: an object must have a 'type'"),
    ({"subject": "s", "type": "protobuf", "schema": "message M { int32 a = 0; }"}, 400,
     "schema: the number must be 1 to 536870911, and not 19000 to 19999, in field 'a'"),
])
def test_what_is_refused(broker, body, status, text):
    answer = broker.client().post("/schemas", body)
    assert answer.status == status
    assert answer.error.startswith(text)


def test_unknown_ones(broker):
    client = broker.client()
    assert client.get("/schemas/1").status == 404
    assert client.get("/schemas/x").status == 400
    assert client.get("/schemas/0").status == 400
    answer = client.get("/subjects/none/versions/latest")
    assert answer.status == 404
    assert answer.json["error_code"] == 40401
    assert answer.json["message"] == answer.json["error"] == "subject 'none' does not exist"


def test_they_survive_kill_and_restart(broker):
    client = broker.client()
    large = dict(ID_SCHEMA, description="x" * 3_000_000)
    assert register(client, ID_SCHEMA).json == {"id": 1}
    assert register(client, large).json == {"id": 2}
    broker.kill9()
    broker.start()
    client = broker.client()
    assert json.loads(client.get("/schemas/2").json["schema"]) == large
    assert register(client, large).json == {"id": 2}
    broker.restart("--shards", "3", "--journals", "3")
    client = broker.client()
    assert [s["version"] for s in client.get("/schemas").json["schemas"]] == [1, 2]
    assert register(client, with_property(ID_SCHEMA, "a"), subject="other").json == {"id": 3}


def test_one_version_when_many_register_at_once(broker):
    """Each is compared with the one that came just before it, whichever that was."""
    def one(number):
        client = broker.client()
        return register(client, with_property(ID_SCHEMA, f"p{number}")).status
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        statuses = list(pool.map(one, range(16)))
    # The first is accepted; each other one lacks its property, whatever the order.
    assert sorted(statuses) == [200] + [400] * 15
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(lambda _: register(broker.client(), ID_SCHEMA, "same").json,
                                range(16)))
    assert answers == [{"id": 2}] * 16


def test_numbers_beyond_64_bits(broker):
    client = broker.client()
    schema = '{"type":"number","maximum":18446744073709552000}'
    assert register(client, schema).json == {"id": 1}
    assert client.get("/schemas/1").json["schema"] == schema


def test_avro(broker):
    client = broker.client()
    first = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}]}
    wider = {"type": "record", "name": "Order", "fields": [
        {"name": "id", "type": "long"}, {"name": "note", "type": ["null", "string"],
                                         "default": None}]}
    assert register(client, first, kind="avro").json == {"id": 1}
    assert register(client, wider, kind="avro").json == {"id": 2}
    answer = register(client, first, kind="avro")
    assert answer.status == 400
    assert answer.error == "backward-incompatible: type of 'id' changes from long to int"
    answer = register(client, ID_SCHEMA)
    assert answer.error == "backward-incompatible: new schema is of type json_schema, not avro"


def test_protobuf(broker):
    client = broker.client()
    text = 'syntax = "proto3"; message Order { int32 id = 1; reserved 2; %s }'
    assert register(client, text % "", kind="protobuf").json == {"id": 1}
    assert register(client, text % "/* note */", kind="protobuf").json == {"id": 1}
    assert register(client, text % "string note = 3;", kind="protobuf").json == {"id": 2}
    answer = register(client, 'syntax = "proto3"; message Order { string id = 1; }',
                      kind="protobuf")
    assert answer.error == "backward-incompatible: type of 'Order.id' changes from int32 to string"


def make_key(client, headers, action, prefix):
    answer = client.post("/admin/keys", {
        "name": "k", "acls": [{"action": action, "topic_prefix": prefix}]}, headers=headers)
    assert answer.status == 201, answer
    return {"Authorization": "Bearer " + answer.json["secret"]}


def test_a_grant_on_a_topic_covers_its_schemas(make_broker):
    broker = make_broker("--auth", "required")
    client = broker.client()
    admin = {"X-Es-Key": (broker.data_dir / "bootstrap.key").read_text().strip()}
    for subject in ["orders-value", "orders.eu-key", "ordersecret-value"]:
        body = {"subject": subject, "type": "json_schema",
                "schema": json.dumps({"title": subject})}
        assert client.post("/schemas", body, headers=admin).status == 200
    reader = make_key(client, admin, "read", "orders")
    writer = make_key(client, admin, "write", "orders")
    for headers in [reader, writer]:
        shown = client.get("/schemas", headers=headers).json["schemas"]
        assert [s["subject"] for s in shown] == ["orders-value", "orders.eu-key"]
        assert client.get("/subjects", headers=headers).json == ["orders-value", "orders.eu-key"]
        assert client.get("/subjects/orders-value/versions/latest", headers=headers).status == 200
        assert client.get("/schemas/2", headers=headers).status == 200
        for path in ["/subjects/ordersecret-value/versions/latest", "/subjects/none/versions",
                     "/config/none"]:
            answer = client.get(path, headers=headers)
            assert (answer.status, answer.error) == (
                403, "the user has no grant or ACL to read this subject"), path
        for path in ["/schemas/", "/schemas/ids/"]:  # 3 is there, and 4 is not
            for number in (3, 4):
                answer = client.get(f"{path}{number}", headers=headers)
                assert (answer.status, answer.error) == (404, f"schema {number} does not exist")
        body = {"subject": "orders-value", "type": "json_schema", "schema": "{}"}
        assert client.post("/schemas", body, headers=headers).status == 403
        answer = client.post("/subjects/orders-value/versions", {"schema": AVRO}, headers=headers)
        assert (answer.status, answer.json["error_code"]) == (403, 403)
        assert client.post("/subjects/orders-value", {
            "schema": '{"title":"orders-value"}', "schemaType": "JSON"},
            headers=headers).status == 200
    answer = client.get("/subjects")
    assert (answer.status, answer.json["error_code"]) == (401, 401)


# --- Confluent's routes ---

AVRO = json.dumps({"type": "record", "name": "R", "fields": [{"name": "a", "type": "int"}]})
AVRO_MORE = json.dumps({"type": "record", "name": "R", "fields": [
    {"name": "a", "type": "int"}, {"name": "b", "type": "int", "default": 0}]})
AVRO_LESS = json.dumps({"type": "record", "name": "R", "fields": [
    {"name": "a", "type": "int"}, {"name": "c", "type": "string"}]})


def test_registry_register_and_look_up(broker):
    client = broker.client()
    assert client.post("/subjects/r-value/versions", {"schema": AVRO}).json["id"] == 1
    assert client.post("/subjects/r-value/versions",
                       {"schema": AVRO_MORE, "schemaType": "AVRO"}).json["id"] == 2
    # An older version again is that version: its programs still run.
    assert client.post("/subjects/r-value/versions", {"schema": AVRO}).json["id"] == 1
    answer = client.post("/subjects/r-value/versions", {"schema": AVRO_LESS})
    assert answer.status == 409
    assert answer.json["error_code"] == 409
    assert answer.json["message"] == answer.error
    assert answer.error == "backward-incompatible: new schema adds field 'c' without a default"

    answer = client.post("/subjects/r-value", {"schema": AVRO})
    assert answer.json == {"id": 1, "subject": "r-value", "version": 1, "type": "avro",
                           "guid": "8399055a-b1aa-6288-cf0e-82990eae78a1",
                           "schemaType": "AVRO", "schema": AVRO}
    answer = client.post("/subjects/r-value", {"schema": AVRO_LESS})
    assert (answer.status, answer.json["error_code"]) == (404, 40403)
    answer = client.post("/subjects/other", {"schema": AVRO})
    assert (answer.status, answer.json["error_code"]) == (404, 40401)


def test_registry_reads(broker):
    client = broker.client()
    client.post("/subjects/b/versions", {"schema": AVRO})
    client.post("/subjects/a/versions", {"schema": "{}", "schemaType": "JSON"})
    client.post("/subjects/b/versions", {"schema": AVRO_MORE})
    assert client.get("/subjects").json == ["a", "b"]
    assert client.get("/subjects/b/versions").json == [1, 2]
    assert client.get("/subjects/b/versions/1").json["schema"] == AVRO
    assert client.get("/subjects/b/versions/latest").json["id"] == 3
    assert client.get("/schemas/ids/2").json["schemaType"] == "JSON"
    assert client.get("/config").json == {"compatibilityLevel": "BACKWARD"}
    assert client.get("/config/b").json == {"compatibilityLevel": "BACKWARD"}
    for path, status, code in [("/subjects/b/versions/3", 404, 40402),
                               ("/subjects/c/versions", 404, 40401),
                               ("/schemas/ids/9", 404, 40403),
                               ("/subjects/b/versions/x", 422, 42202),
                               ("/subjects/b/versions/0", 422, 42202)]:
        answer = client.get(path)
        assert (answer.status, answer.json["error_code"]) == (status, code), path
        assert answer.json["message"] == answer.json["error"]


def test_registry_compatibility(broker):
    client = broker.client()
    path = "/compatibility/subjects/s/versions/"
    assert client.post(path + "latest", {"schema": AVRO}).json == {"is_compatible": True}
    client.post("/subjects/s/versions", {"schema": AVRO})
    assert client.post(path + "latest", {"schema": AVRO_MORE}).json == {"is_compatible": True}
    answer = client.post(path + "1", {"schema": AVRO_LESS})
    assert answer.json["is_compatible"] is False
    assert "'c' without a default" in answer.json["messages"][0]
    assert client.get("/subjects/s/versions").json == [1]
    answer = client.post(path + "7", {"schema": AVRO})
    assert (answer.status, answer.json["error_code"]) == (404, 40402)


def test_registry_refusals(broker):
    client = broker.client()
    answer = client.post("/subjects/s/versions", {"schema": '"strin"'})
    assert (answer.status, answer.json["error_code"]) == (422, 42201)
    for body, text in [
            ({"schema": AVRO, "schemaType": "XML"}, "schemaType must be AVRO, JSON or PROTOBUF"),
            ({}, "schema is required"),
            ({"schema": AVRO, "references": [{"name": "x", "subject": "y", "version": 1}]},
             "reference 'x': subject 'y' has no version 1"),
            ({"schema": AVRO, "references": [{"name": "x"}]},
             "a reference must have name, subject and version")]:
        answer = client.post("/subjects/s/versions", body)
        assert (answer.status, answer.json["error_code"], answer.error) == (422, 42201, text)
    answer = client.post("/subjects/s/versions", {
        "schema": AVRO, "ruleSet": {"domainRules": [{"name": "encrypt"}]}})
    assert (answer.status, answer.json["error_code"]) == (422, 42210)
    assert answer.error == "ruleSet is not supported"
    answer = client.post("/subjects/s/versions", "{")
    assert answer.status == 400
    assert answer.json["message"] == answer.json["error"]


def descriptor():
    """m.proto with message M { int32 a = 1; }, as the Python client sends it."""
    field = b"\x0a\x01a\x18\x01\x20\x01\x28\x05"
    message = b"\x0a\x01M\x12" + bytes([len(field)]) + field
    file = b"\x0a\x07m.proto\x22" + bytes([len(message)]) + message + b"\x62\x06proto3"
    return base64.b64encode(file).decode()


def test_a_descriptor_in_base64(broker):
    text = descriptor()
    client = broker.client()
    body = {"schema": text, "schemaType": "PROTOBUF"}
    assert client.post("/subjects/p/versions", body).json["id"] == 1
    assert client.get("/schemas/ids/1?format=stored").json["schema"] == text
    answer = client.post("/subjects/p/versions", {
        "schema": 'syntax = "proto3"; message M { string a = 1; }', "schemaType": "PROTOBUF"})
    assert answer.status == 409


def refused(answer, status, code, text):
    assert (answer.status, answer.json["error_code"], answer.error) == (status, code, text)
    assert answer.json["message"] == answer.error


def test_levels(broker):
    client = broker.client()

    def fits(schema, path="/compatibility/subjects/l/versions"):
        return client.post(path, {"schema": schema}).json["is_compatible"]

    def level(name, path="/config/l"):
        answer = client.put(path, {"compatibility": name})
        assert answer.json == {"compatibility": name}
        assert client.get(path).json == {"compatibilityLevel": name}

    def record(**fields):
        return json.dumps({"type": "record", "name": "R", "fields": [
            {"name": name, "type": "int"} | default for name, default in fields.items()]})

    register = "/subjects/l/versions"
    assert client.post(register, {"schema": record(a={}, b={"default": 0})}).status == 200
    more, less = record(a={}, b={}, c={}), record(a={})
    for name, takes_more, takes_less in [
            ("NONE", True, True), ("BACKWARD", False, True), ("FORWARD", True, True),
            ("FULL", False, True)]:
        level(name)
        assert (fits(more), fits(less)) == (takes_more, takes_less), name
        assert fits(less, "/compatibility/subjects/l/versions/1") == takes_less

    # Only the transitive ones look further back than to the newest version.
    level("NONE")
    assert client.post(register, {"schema": record(c={"default": 0})}).status == 200
    needs_b = record(a={"default": 0}, b={"default": 0}, c={"default": 0}, d={"default": 0})
    level("FORWARD")
    assert fits(record(d={}))
    level("FORWARD_TRANSITIVE")
    assert not fits(record(d={}))
    assert fits(needs_b)
    answer = client.post(register, {"schema": record(d={})})
    refused(answer, 409, 409, "forward-incompatible: to read it, version 1 adds field 'a' without "
                              "a default")


def test_levels_of_the_registry_and_of_subjects(broker):
    client = broker.client()
    assert client.put("/config", {"compatibility": "none"}).json == {"compatibility": "NONE"}
    assert client.get("/config/s").json == {"compatibilityLevel": "NONE"}
    refused(client.get("/config/s?defaultToGlobal=false"), 404, 40408,
            "subject 's' has no compatibility level of its own")
    client.put("/config/s", {"compatibility": "FULL"})
    assert client.get("/config/s?defaultToGlobal=false").json == {"compatibilityLevel": "FULL"}
    broker.kill9()
    broker.start()
    client = broker.client()
    assert client.get("/config/s").json == {"compatibilityLevel": "FULL"}
    assert client.get("/subjects?deleted=true").json == []
    assert client.delete("/config/s").json == {"compatibilityLevel": "FULL"}
    refused(client.delete("/config/s"), 404, 40408,
            "subject 's' has no compatibility level of its own")
    assert client.get("/config/s").json == {"compatibilityLevel": "NONE"}
    assert client.delete("/config").json == {"compatibilityLevel": "NONE"}
    assert client.get("/config").json == {"compatibilityLevel": "BACKWARD"}
    refused(client.put("/config", {"compatibility": "SOME"}), 422, 42203,
            "compatibility must be NONE, BACKWARD, FORWARD or FULL, or one of the last three with "
            "_TRANSITIVE")
    refused(client.put("/config/s", {"compatibility": "FULL", "aliases": "t"}), 400, 400,
            "'aliases' is not supported; compatibility, normalize and alias are")


def test_modes(broker):
    client = broker.client()
    register = "/subjects/m/versions"
    assert client.get("/mode").json == {"mode": "READWRITE"}
    assert client.post(register, {"schema": AVRO}).json["id"] == 1
    assert client.put("/mode/m", {"mode": "READONLY"}).json == {"mode": "READONLY"}
    assert client.post(register, {"schema": AVRO}).json["id"] == 1  # it is there
    read_only = (422, 42205, "subject 'm' is read-only: see its mode, "
                             "which PUT /mode/SUBJECT changes")
    refused(client.post(register, {"schema": AVRO_MORE}), *read_only)
    refused(client.delete("/subjects/m"), *read_only)
    assert client.post("/subjects/other/versions", {"schema": AVRO_MORE}).json["id"] == 2
    assert client.delete("/mode/m").json == {"mode": "READONLY"}
    assert client.post(register, {"schema": AVRO_MORE}).json["id"] == 2
    client.put("/mode", {"mode": "READONLY"})
    refused(client.post(register, {"schema": '"int"'}), *read_only)
    client.put("/mode/m", {"mode": "READWRITE"})
    refused(client.post(register, {"schema": '"int"'}), 409, 409,
            "backward-incompatible: type of the schema changes from record R to int")
    client.put("/mode", {"mode": "READONLY_OVERRIDE"})
    refused(client.post(register, {"schema": '"int"'}), *read_only)
    refused(client.put("/mode", {"mode": "EXPORT"}), 422, 42204,
            "mode must be READWRITE, READONLY, READONLY_OVERRIDE or IMPORT")


def test_deletion_softly_and_for_good(broker):
    client = broker.client()
    register = "/subjects/d/versions"
    for schema in (AVRO, AVRO_MORE):
        client.post(register, {"schema": schema})
    refused(client.delete(register + "/1?permanent=true"), 404, 40407,
            "version 1 of subject 'd' must be deleted without permanent=true first")
    refused(client.delete("/subjects/d?permanent=true"), 404, 40405,
            "subject 'd' must be deleted without permanent=true first")
    refused(client.delete(register + "/7"), 404, 40402, "version 7 of subject 'd' does not exist")
    refused(client.delete("/subjects/none"), 404, 40401, "subject 'none' does not exist")
    assert client.delete(register + "/latest").json == 2
    refused(client.delete(register + "/2"), 404, 40406,
            "version 2 of subject 'd' is deleted; permanent=true removes it for good")
    assert client.get(register).json == [1]
    assert client.get(register + "?deleted=true").json == [1, 2]
    assert client.get(register + "?deletedOnly=true").json == [2]
    assert client.get(register + "/latest").json["version"] == 1
    assert client.get("/schemas/ids/2").json["schema"] == AVRO_MORE  # records name it
    answer = client.post("/subjects/d", {"schema": AVRO_MORE})
    assert (answer.status, answer.json["error_code"]) == (404, 40403)
    assert client.post("/subjects/d?deleted=true", {"schema": AVRO_MORE}).json["version"] == 2
    # The same schema again is a new version with its old id.
    assert client.post(register, {"schema": AVRO_MORE}).json["id"] == 2
    assert client.get(register).json == [1, 3]
    assert client.delete("/subjects/d").json == [1, 3]
    refused(client.delete("/subjects/d"), 404, 40404,
            "subject 'd' is deleted; permanent=true removes it for good")
    refused(client.get(register), 404, 40401, "subject 'd' does not exist")
    assert client.get("/subjects").json == []
    assert client.get("/subjects?deleted=true").json == ["d"]
    assert client.get("/schemas").json == {"schemas": []}
    broker.kill9()
    broker.start()
    client = broker.client()
    assert client.get(register + "?deleted=true").json == [1, 2, 3]
    assert client.delete("/subjects/d?permanent=true").json == [1, 2, 3]
    assert client.get("/schemas/ids/2").json["error_code"] == 40403
    broker.restart("--shards", "3", "--journals", "3")
    client = broker.client()
    assert client.get("/subjects?deleted=true").json == []
    assert client.post(register, {"schema": AVRO}).json["id"] == 3  # no id is used again
    assert client.get(register).json == [1]


def test_references(broker):
    client = broker.client()
    unit = 'syntax = "proto3"; package common; message Unit { string code = 1; }'
    money = ('syntax = "proto3"; package common; import "common/unit.proto"; '
             "message Money { int64 cents = 1; Unit unit = 2; }")
    order = ('syntax = "proto3"; import "common/money.proto"; '
             "message Order { int64 id = 1; common.Money total = 2; }")

    def add(subject, text, *references):
        return client.post(f"/subjects/{subject}/versions", {
            "schema": text, "schemaType": "PROTOBUF", "references": list(references)})

    def reference(name, version=1):
        return {"name": name, "subject": name, "version": version}

    assert add("common%2Funit.proto", unit).json["id"] == 1
    assert add("common%2Fmoney.proto", money, reference("common/unit.proto", -1)).json["id"] == 2
    refused(add("orders-value", order, reference("common/money.proto", 2)), 422, 42201,
            "reference 'common/money.proto': subject 'common/money.proto' has no version 2")
    assert add("orders-value", order, reference("common/money.proto")).json["id"] == 3
    shown = client.get("/subjects/common%2Fmoney.proto/versions/latest").json
    assert shown["references"] == [reference("common/unit.proto")]
    assert client.get("/schemas/3").json["references"] == [reference("common/money.proto")]
    assert client.get("/subjects/common%2Funit.proto/versions/1/referencedby").json == [2]
    assert client.get("/subjects").json == [
        "common/money.proto", "common/unit.proto", "orders-value"]
    assert client.get("/subjects?subjectPrefix=common%2F").json == [
        "common/money.proto", "common/unit.proto"]

    # What another schema needs stays, softly deleted or not.
    refused(client.delete("/subjects/common%2Funit.proto"), 422, 42206,
            "version 1 of subject 'common/unit.proto' is referred to by version 1 of "
            "'common/money.proto'; delete the referring schema first")
    assert client.delete("/subjects/orders-value").json == [1]
    assert client.delete("/subjects/common%2Fmoney.proto").json == [1]
    refused(client.delete("/subjects/common%2Fmoney.proto?permanent=true"), 422, 42206,
            "version 1 of subject 'common/money.proto' is referred to by version 1 of "
            "'orders-value'; delete the referring schema first")
    broker.kill9()
    broker.start()
    client = broker.client()
    assert client.get("/schemas/3").json["references"] == [reference("common/money.proto")]
    for subject in ("orders-value", "common%2Fmoney.proto"):
        assert client.delete(f"/subjects/{subject}?permanent=true").json == [1]


def test_a_reference_is_readable_with_what_refers_to_it(make_broker):
    broker = make_broker("--auth", "required")
    client = broker.client()
    admin = {"X-Es-Key": (broker.data_dir / "bootstrap.key").read_text().strip()}
    reader = make_key(client, admin, "read", "orders")
    last = []
    for subject in ("Unit Of Money", "money.json", "orders-value"):
        text = json.dumps({"title": subject, "allOf": [{"$ref": r["name"]} for r in last]})
        answer = client.post(f"/subjects/{subject.replace(' ', '%20')}/versions", {
            "schema": text, "schemaType": "JSON", "references": last}, headers=admin)
        assert answer.status == 200, answer
        last = [{"name": "urn:" + subject.replace(" ", "-"), "subject": subject, "version": 1}]
    client.post("/subjects/secret/versions", {"schema": AVRO}, headers=admin)
    for path in ("/subjects/money.json/versions/1", "/subjects/Unit%20Of%20Money/versions/latest",
                 "/schemas/ids/1"):
        assert client.get(path, headers=reader).status == 200, path
    refused(client.get("/subjects/secret/versions/1", headers=reader), 403, 403,
            "the user has no grant or ACL to read this subject")
    assert client.get("/schemas/ids/4", headers=reader).status == 404
    assert client.get("/subjects", headers=reader).json == ["orders-value"]


def test_lists_in_parts(broker):
    client = broker.client()
    for number in range(5):
        client.post(f"/subjects/s{number}/versions", {"schema": AVRO})
    assert client.get("/subjects?offset=1&limit=2").json == ["s1", "s2"]
    assert client.get("/subjects?offset=4&limit=-1").json == ["s4"]
    assert client.get("/schemas/ids/1/subjects?limit=2").json == ["s0", "s1"]
    assert client.get("/schemas/ids/1/versions?subject=s3").json == [
        {"subject": "s3", "version": 1}]
    assert client.get("/subjects/s0/versions?offset=1").json == []
    assert client.get("/schemas/ids/1/schema").json == json.loads(AVRO)
    assert client.get("/subjects/s0/versions/latest/schema").json == json.loads(AVRO)
    refused(client.get("/subjects?deleted=perhaps"), 400, 400, "deleted must be true or false")


def test_one_schema_in_other_spellings(broker):
    client = broker.client()

    def add(subject, kind, text):
        return client.post(f"/subjects/{subject}/versions", {"schema": text, "schemaType": kind})

    for number, (kind, one, other) in enumerate([
            ("AVRO", '"string"', '{"type":"string"}'),
            ("AVRO", '{"type":"record","name":"R","namespace":"n","fields":[]}',
             '{"type":"record","name":"n.R","fields":[]}'),
            ("JSON", '{"type":"object","title":"T"}', '{ "title": "T", "type": "object" }'),
            ("PROTOBUF", 'syntax = "proto3"; message M { int32 a = 1; }', descriptor())], 1):
        assert add(f"a{number}", kind, one).json["id"] == number
        assert add(f"b{number}", kind, other).json["id"] == number
        answer = client.post(f"/subjects/a{number}", {"schema": other, "schemaType": kind})
        assert (answer.json["version"], answer.json["schema"]) == (1, one)
        # As it was sent there.
        assert client.get(f"/subjects/b{number}/versions/1?format=stored").json[
            "schema"] == other
        assert client.get(f"/schemas/ids/{number}?subject=b{number}&format=stored").json[
            "schema"] == other


def test_protobuf_for_clients_without_a_parser(broker):
    """?format=serialized: the descriptor says what the text says."""
    client = broker.client()
    money = 'syntax = "proto3"; package common; message Money { int64 cents = 1; }'
    order = ('syntax = "proto3"; package shop; import "common/money.proto"; message Order { '
             "reserved 9, 20 to 30; int64 order_id = 1; map<string, common.Money> by_day = 2; "
             "optional string note = 3; oneof paid { bool cash = 4; Card card = 5; } "
             "repeated Kind kinds = 6 [packed = false]; message Card { bytes number = 1; } "
             "enum Kind { option allow_alias = true; A = 0; B = 0; } }")
    imports = [{"name": "common/money.proto", "subject": "common/money.proto", "version": 1}]
    for number, (subject, text, references) in enumerate([
            ("common%2Fmoney.proto", money, []), ("orders-value", order, imports)], 1):
        body = {"schema": text, "schemaType": "PROTOBUF", "references": references}
        assert client.post(f"/subjects/{subject}/versions", body).json["id"] == number
        for path in (f"/subjects/{subject}/versions/1", f"/schemas/ids/{number}"):
            shown = client.get(path + "?format=serialized").json
            base64.b64decode(shown["schema"], validate=True)
            assert shown.get("references", []) == references
            answer = client.post("/subjects/again/versions", body | {"schema": shown["schema"]})
            assert answer.json["id"] == number
            client.delete("/subjects/again")
    # A descriptor that was sent, and what is no protobuf, is shown in one form, too.
    client.post("/subjects/a/versions", {"schema": AVRO})
    assert client.get("/subjects/a/versions/1?format=serialized").json["schema"] == AVRO


def test_unknown_paths_of_the_registry(broker):
    """JavaScript's client 1.9.0 ends when an error has no error_code."""
    client = broker.client()
    for path in ("/schemas/tags/1", "/subjects/a/metadata", "/dek-registry/v1/keks"):
        refused(client.get(path), 404, 404, "no such path")
    answer = client.put("/subjects", {})
    refused(answer, 405, 405, "method not allowed; allowed: GET, HEAD")
    assert "error_code" not in client.get("/topic").json


# --- Confluent's clients, from their registries; skipped where those do not answer ---

def run_client(*command, **environment):
    done = subprocess.run([str(part) for part in command], capture_output=True, text=True,
                          check=False, env={"PATH": os.environ["PATH"], **environment}, timeout=120)
    assert done.returncode == 0, done.stdout + done.stderr


@pytest.mark.slow
def test_confluents_python_serializers(broker):
    folder = installed("confluent-python", [
        *PIP, "confluent-kafka[avro,json,protobuf,schemaregistry]"])
    run_client(sys.executable, HERE / "confluent_serializers.py", broker.url,
               PYTHONPATH=str(folder))


@pytest.mark.slow
def test_confluents_javascript_serializers(broker):
    folder = installed("confluent-javascript", [*NPM, "@confluentinc/schemaregistry"])
    run_client("node", HERE / "confluent_serializers.js", folder, broker.url)
