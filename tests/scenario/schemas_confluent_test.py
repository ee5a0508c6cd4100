# SPDX-License-Identifier: Apache-2.0
"""The schema registry for people who come from Confluent's: its verdicts, imports, descriptors."""
import base64
import concurrent.futures
import json

import pytest

from harness.bucket import COLD, QUICK, freeze
from harness.waiting import until

PROTO = 'syntax = "proto2";\npackage shop;\n\nmessage M {\n  required string id = 1;\n}\n'
NOT_PERMITTED, INVALID_SCHEMA = 42205, 42201


def record(name, *fields):
    return json.dumps({"type": "record", "name": name, "fields": [
        {"name": field, "type": "int", "default": 0} for field in fields]})


def register(client, subject, schema, **more):
    return client.post(f"/subjects/{subject}/versions", {"schema": schema, **more})


def listed(client, query=""):
    return [(row["id"], row["subject"], row["version"])
            for row in client.get("/schemas" + query).json["schemas"]]


@pytest.mark.parametrize("changed, reason", [
    (PROTO.replace("shop", "store"), "the package changes from 'shop' to 'store'"),
    (PROTO.replace("required string id = 1;", ""), "removes required field 'id'")])
def test_confluents_routes_give_confluents_verdicts(broker, client, changed, reason):
    register(client, "s", PROTO, schemaType="PROTOBUF")
    refused = register(client, "s", changed, schemaType="PROTOBUF")
    assert refused.status == 409 and reason in refused.error
    body = {"schema": changed, "schemaType": "PROTOBUF"}
    assert reason in client.post("/compatibility/subjects/s/versions", body).json["messages"][0]
    # Esker's own route keeps its verdict, and `esk schema check` predicts that one.
    assert broker.esk("schema", "check", "s", "-t", "protobuf", stdin=changed).returncode == 0
    broker.esk("schema", "register", "s", "-t", "protobuf", stdin=changed)


def test_slashes_verbose_and_filters(client):
    assert client.put("/config/", {"compatibility": "FULL"}).json == {"compatibility": "FULL"}
    assert client.get("/config/").json == {"compatibilityLevel": "FULL"}
    assert client.get("/mode/").json == {"mode": "READWRITE"}
    for subject, fields in [("a-1", ""), ("a-1", "x"), ("b", "y"), ("a-2", "z")]:
        assert client.post(f"/subjects/{subject}/versions/",
                           {"schema": record("R", *fields)}).status == 200
    for path in ("versions", "versions/latest"):
        assert client.post(f"/compatibility/subjects/b/{path}?verbose=true", {
            "schema": record("R")}).json == {"is_compatible": True, "messages": []}
    client.delete("/subjects/a-2")
    assert client.get("/subjects/?subjectPrefix=a").json == ["a-1"]
    assert listed(client, "?subjectPrefix=a") == [(1, "a-1", 1), (2, "a-1", 2)]
    assert listed(client, "?subjectPrefix=a&latestOnly=true&deleted=true") == [
        (2, "a-1", 2), (4, "a-2", 1)]
    assert listed(client, "?offset=1&limit=1") == [(2, "a-1", 2)]
    refused = register(client, "j", '{"minimum": "n/a"}', schemaType="JSON")
    assert refused.json["error_code"] == INVALID_SCHEMA and "'minimum'" in refused.error


def test_a_secret_is_accepted_as_the_password_of_basic_authentication(make_broker):
    broker = make_broker("--auth", "required")
    secret = (broker.data_dir / "bootstrap.key").read_text().strip()

    def status(path, credentials, **more):
        basic = "Basic " + base64.b64encode(credentials.encode()).decode()
        return broker.client().get(path, headers={"authorization": basic, **more}).status

    assert status("/subjects", f"anyone:{secret}") == status("/schemas", f":{secret}") == 200
    assert status("/subjects", "proxy:password", **{"x-es-key": secret}) == 200
    for wrong in (f"anyone:{secret}x", f"{secret}:", secret, ""):
        assert status("/subjects", wrong) == 401
    assert status("/topics", f"anyone:{secret}") == 401


def test_a_registration_never_gets_another_id_than_it_names(client):
    refused = register(client, "s", record("R"), id=500)
    assert refused.json["error_code"] == NOT_PERMITTED and "IMPORT" in refused.error
    assert register(client, "s", record("R"), version=3).json["error_code"] == INVALID_SCHEMA
    assert register(client, "s", record("R"), id="1").json["error_code"] == INVALID_SCHEMA
    own = client.post("/schemas", {"subject": "s", "type": "avro", "schema": '"int"', "id": 500})
    assert own.status == 403 and not listed(client)
    for none in (None, -1, 0, 1):
        assert register(client, "s", record("R"), id=none, version=none).json["id"] == 1
    assert register(client, "s", record("R"), id=500).json["error_code"] == NOT_PERMITTED


def test_an_import_keeps_ids_and_versions(broker, client):
    assert client.put("/mode", {"mode": "IMPORT"}).json == {"mode": "IMPORT"}
    # Far apart, out of order, incompatible with each other, and one schema under two ids.
    rows = [(2_000_000_000, "s", 7, '"string"'), (500, "s", 2, '"int"'), (500, "t", 1, '"int"'),
            (7, "u", 4, '{"type": "int"}'), (8, "u", 5, '"long"')]
    for _ in range(2):  # an import can be repeated
        for number, subject, version, text in rows:
            assert register(client, subject, text, id=number, version=version).json["id"] == number
        client.delete("/subjects/u/versions/5")
    for more, reason in [({}, "needs an id"), ({"id": 500}, "belongs to another schema"),
                         ({"id": 9, "version": 2}, "already has a version 2")]:
        refused = register(client, "s", '"float"', **more)
        assert refused.json["error_code"] == NOT_PERMITTED and reason in refused.error
    for restart in (broker.kill9, broker.stop):
        restart()
        client = broker.start().client()
        assert listed(client, "?deleted=true") == sorted(row[:3] for row in rows)
        assert client.get("/subjects/s/versions").json == [2, 7]
        assert client.get("/schemas/ids/2000000000").json["schema"] == '"string"'
    client.put("/mode", {"mode": "READWRITE"})
    assert register(client, "u", '"int"').json["id"] == 7
    assert register(client, "s", '"bytes"').json["id"] == 2_000_000_001
    assert client.get("/subjects/s/versions/latest").json["version"] == 8


def test_imported_versions_are_restored_from_cold_storage(make_broker, data_root):
    options = ("--tier", f"file://{data_root}/store", *QUICK)
    lost = make_broker(*options)
    client = lost.client()
    client.put("/mode/s", {"mode": "IMPORT"})
    register(client, "s", '"int"', id=900, version=5)
    register(client, "s", '"long"', id=40, version=2)
    client.create_topic("last", **COLD)
    freeze(client, 0, 8, "last")
    until(lambda: any(b"last" in copy.read_bytes()
                      for copy in data_root.glob("store/*/catalogue.b")))
    lost.kill9()
    restored = make_broker(*options, start=False).start_recovered()
    assert listed(restored.client()) == [(40, "s", 2), (900, "s", 5)]


def test_import_mode_needs_force_where_there_are_schemas(client):
    register(client, "s", '"int"')
    for path in ("/mode", "/mode/s"):
        assert client.put(path, {"mode": "IMPORT"}).json["error_code"] == NOT_PERMITTED
    assert client.put("/mode/new", {"mode": "IMPORT"}).status == 200
    assert client.put("/mode/s?force=true", {"mode": "IMPORT"}).status == 200
    assert register(client, "s", '"int"').json["id"] == 1  # running producers go on
    assert register(client, "s", '"long"', id=2**31 - 2).status == 200
    assert "highest possible" in register(client, "other", '"float"').error


def test_another_registry_is_imported_with_its_ids(make_broker):
    source, target = make_broker(), make_broker()
    client = source.client()
    register(client, "gone", '"int"')
    client.delete("/subjects/gone")
    register(client, "z%2Fmoney", record("Money"))
    register(client, "a", '["null", "Money"]',
             references=[{"name": "Money", "subject": "z/money", "version": 1}])
    assert target.client().put("/mode", {"mode": "IMPORT"}).status == 200
    for subject in ["z%2Fmoney", "a", "gone"] * 2:
        schema = client.get(f"/subjects/{subject}/versions/1?deleted=true").json
        assert target.client().post(f"/subjects/{subject}/versions", schema).status == 200
    assert listed(target.client()) == [(1, "gone", 1), (2, "z/money", 1), (3, "a", 1)]


def test_concurrent_registrations_are_not_compared_again_and_again(make_broker):
    broker, count = make_broker("--shards", "1", "--log-level", "debug"), 48
    clients = [broker.client() for _ in range(count)]

    def at_once(subject_of, schema_of):
        with concurrent.futures.ThreadPoolExecutor(count) as pool:
            return set(pool.map(
                lambda n: register(clients[n], subject_of(n), schema_of(n)).json["id"],
                range(count)))

    assert len(at_once(lambda n: f"s{n}", lambda n: record(f"R{n}"))) == count
    assert len(at_once(lambda _: "one", lambda n: record("R", f"f{n}"))) == count
    assert len(at_once(lambda n: f"t{n}", lambda _: record("Same"))) == 1
    assert broker.client().get("/subjects/one/versions").json == list(range(1, count + 1))
    broker.stop()
    assert len(broker.events("schema-retried")) < 3 * count


def field(number, value):
    """One field on the wire: a small number, or bytes."""
    def varint(n):
        return bytes([n]) if n < 128 else bytes([n & 127 | 128]) + varint(n >> 7)

    if isinstance(value, int):
        return varint(number << 3) + varint(value)
    return varint(number << 3 | 2) + varint(len(value)) + value


def test_a_descriptor_is_shown_as_text(broker, client):
    register(client, "text", PROTO + "// as it was sent\n", schemaType="PROTOBUF")
    descriptor = client.get("/schemas/ids/1/schema?format=serialized").body.decode()
    assert register(client, "s", descriptor, schemaType="PROTOBUF").json["id"] == 1
    assert broker.esk("schema", "latest", "s").stdout == PROTO
    assert broker.esk("schema", "show", "1").stdout.endswith("// as it was sent\n")
    assert json.loads(broker.esk("schema", "latest", "s", "--json").stdout)["schema"] == descriptor
    assert client.get("/subjects/s/versions/1?format=stored").json["schema"] == descriptor

    extension = (field(1, b"unit") + field(2, b".google.protobuf.FieldOptions") + field(3, 5000)
                 + field(4, 1) + field(5, 9))
    member = (field(1, b"size") + field(3, 1) + field(4, 1) + field(5, 5)
              + field(8, field(3, 1) + field(5000, b"kg") + field(5001, 1)))
    file = (field(2, b"p") + field(3, b"google/protobuf/descriptor.proto") + field(7, extension)
            + field(4, field(1, b"M") + field(2, member)) + field(8, field(1, b"com.\x1b")))
    register(client, "options", base64.b64encode(file).decode(), schemaType="PROTOBUF")
    shown = broker.esk("schema", "show", "2").stdout
    assert 'option java_package = "com.\\033";' in shown
    assert ('optional int32 size = 1 [deprecated = true, (p.unit) = "kg"] '
            "/* options that cannot be shown: #5001, encoded c8b80201 */;") in shown
    assert register(client, "again", shown, schemaType="PROTOBUF").status == 200


def test_the_type_of_a_file_is_inferred_from_its_name(broker, client, data_root):
    for name, text, kind in [("a.avsc", record("R"), "avro"), ("b.PROTO", PROTO, "protobuf"),
                             ("c.json", "{}", "json_schema")]:
        (data_root / name).write_text(text)
        broker.esk("schema", "register", name, str(data_root / name))
        broker.esk("schema", "check", name, str(data_root / name))
        assert client.get(f"/subjects/{name}/versions/latest").json["type"] == kind
    (data_root / "d.avsc").write_text('{"type": "string"}')
    broker.esk("schema", "register", "d", str(data_root / "d.avsc"), "--type", "json_schema")
    assert client.get("/subjects/d/versions/latest").json["type"] == "json_schema"
