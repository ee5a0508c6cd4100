# SPDX-License-Identifier: Apache-2.0
"""esk encodes keys, names refused lines, and manages subjects and cluster-wide defaults."""
import json

import pytest
from esk_moving_test import troubled  # noqa: F401
from schema_records_test import framed, register, stored
from schemas_test import make_key

from harness.access import DENY, Admin, acl


def record(name, **fields):
    return json.dumps({"type": "record", "name": name,
                       "fields": [{"name": each, "type": kind} for each, kind in fields.items()]})


def refusal(broker, *arguments, code=1, **more):
    result = broker.esk(*arguments, check=False, **more)
    assert result.returncode == code, result
    return result.stderr


def test_a_key_is_encoded_with_the_schema_that_the_topic_has_for_keys(broker, client):
    for topic, schema, keys in [
        ("plain", None, {'{"id":1}': b'{"id":1}', '"a"': b'"a"'}),
        ("record", record("Key", id="int"), {'{"id":1}': b"\2"}),
        ("number", '"long"', {"1": b"\2"}),
        ("text", '"string"', {"a": b"\2a", '"a"': b"\2a", "1": b"\x021"}),
    ]:
        client.create_topic(topic)
        register(client, f"{topic}-value", record("Value", id="int"))
        prefix = framed(register(client, f"{topic}-key", schema), b"") if schema else b""
        broker.esk("produce", topic, "--encode", "-k", "|",
                   stdin="".join(key + '|{"id":2}\n' for key in keys))
        assert stored(client, topic, "key") == [prefix + key for key in keys.values()]
    broker.esk("produce", "number", "--encode", "--key-field", ".id", stdin='{"id":3}\n')
    assert stored(client, "number", "key")[1][5:] == b"\6"
    said = refusal(broker, "produce", "record", "--encode", "-k", "|", stdin='{"id":""}|{"id":2}\n')
    assert "line 1, key: " in said and "field 'id'" in said
    messages = 'syntax = "proto3"; message Value { int32 id = 1; } message Key { int32 id = 1; }'
    schema_id = register(client, "plain-key", messages, "PROTOBUF")
    broker.esk("produce", "plain", "--key-schema-message", "Key", "-k", "|",
               stdin='{"id":1}|{"id":2}\n')
    assert stored(client, "plain", "key")[-1] == framed(schema_id, b"\2\2\x08\1")


MESSAGES = 'syntax = "proto3"; message Other { bool a = 1; } message Key { int32 id = 2; }'


@pytest.mark.parametrize("schema, forms, options", [
    ((), ["k%d"], []), (('"string"',), ["k%d", "%d", ' "q%d"'], []),
    ((record("Key", id=["null", "int"]),), ['{"id": %d}'], []),
    ((record("Key", id=["long", "int"]),), ['{"id":{"int":%d}}'], ["--unions", "named"]),
    (('{"type":["object","string"]}', "JSON"), ['{ "id": %d.0 }', "%d"], []),
    ((MESSAGES, "PROTOBUF"), ['{"id":%d}'], ["--key-schema-message", "Key"])])
def test_a_retry_of_encoded_records_adds_none_and_keys_keep_the_brokers_partitions(
        broker, client, troubled, data_root, schema, forms, options):  # noqa: F811
    client.create_topic("t", partitions=7)
    register(client, "t-value", '"int"')
    if schema:
        register(client, "t-key", *schema)
    keys = ["", *(form % n for form in forms for n in range(1, 11))]
    (data_root / "lines").write_text("".join(f"{keys[n % len(keys)]}|{n}\n" for n in range(600)))
    command = "produce", "t", "--encode", "-k", "|", *options
    broker.esk("--server", troubled("lost", None, "lost"), *command, data_root / "lines")
    broker.esk(*command, stdin="".join(f"{key}|-1\n" for key in keys))  # The broker routes these.
    found = [record for partition in range(7) for record in
             client.consume("t", partition, encoding="schema", max_records=2000)["records"]]
    assert sorted(record["value"] for record in found) == [-1] * len(keys) + list(range(600))
    assert len({(str(record["key"]), record["partition"]) for record in found
                if record["key"]}) == len(keys) - 1


def test_keys_are_encoded_for_a_producer_that_may_not_read_their_schema(make_broker):
    broker = make_broker("--auth", "required")
    admin = Admin(broker)
    admin.http.create_topic("t", partitions=3)
    register(admin.http, "t-value", '"int"')
    register(admin.http, "t-key", '"string"')
    secret = admin.add_user("writer", "write:t").secret
    admin.create(acl("writer", "Read", "topic", "t", permission=DENY))
    assert broker.client(key=secret).get("/subjects/t-key/versions/1").status in (403, 404)
    done = broker.esk("--key", secret, "produce", "t", "--encode", "-k", "|", "--batch", "1",
                      stdin="a|1\nb|2\n")
    assert done.stdout == "2 records written\n"


def test_each_part_of_a_record_can_have_its_own_encoding(client):
    def produce(key, value, **fields):
        records = [{"key": key, "value": value, "headers": {"h": "/w=="}}]
        return client.post("/topics/t/produce", {"encoding": "schema", "records": records} | fields)

    client.create_topic("t")
    assert "'t-key'" in produce("1", "a", key_encoding="schema_text", value_encoding="utf8").error
    register(client, "t-key", '["null", "int"]')
    assert produce(1, "a", value_encoding="utf8").status == 200
    assert produce("/w==", "null", key_encoding="base64", value_encoding="schema_text",
                   headers_encoding="base64", schema_id=1).status == 200
    assert stored(client, "t", "key") == [framed(1, b"\2\2"), b"\xff"]
    assert stored(client, "t") == [b"a", framed(1, b"\0")]
    assert client.consume("t", encoding="base64")["records"][1]["headers"] == {"h": "/w=="}
    for name in ("key_encoding", "value_encoding", "headers_encoding"):
        assert name in produce(1, 1, **{name: "hex"}).error


def test_a_refused_record_is_named_by_its_line(make_broker, tmp_path):
    broker = make_broker("--bind-binary", "127.0.0.1:0", "--max-record-bytes", "2000")
    client = broker.client()
    client.create_topic("t")
    register(client, "t-value", {"type": "long", "logicalType": "timestamp-millis"})
    lines = [f'"2026-01-31T13:00:00{zone}"' for zone in ("+0100", "+01:00", "+01", "-0130")] * 200
    lines[600], lines[776] = "", '"2026-01-31T13:00:00+01:"'
    (file := tmp_path / "times").write_text("\n".join(lines))
    assert "times, line 777, value: does not" in refusal(broker, "produce", "t", "--encode", file)
    times = [each["value"][11:16] for each in client.consume("t", encoding="schema")["records"]]
    assert times[:4] == ["12:00", "12:00", "12:00", "14:30"]
    for way in ([], ["--binary", "--binary-server", broker.door("binary")]):
        said = refusal(broker, "produce", "t", *way, stdin="a\nb\n" + "c" * 3000)
        assert "line 3 has 3000 bytes" in said


def test_schemas_are_referenced_and_deleted(broker, client):
    def schema(*arguments, **more):
        return broker.esk("schema", *arguments, **more).stdout

    for kind in ("int", "long"):
        register(client, "a%2Fb:c", record("Money", cents=kind))
    order = record("Order", total="Money")
    for reference in ("Money=a/b:c:1", "Money=a/b:c"):
        for command in ("check", "register"):
            schema(command, "order", "-t", "avro", "--reference", reference, stdin=order)
    assert schema("references", "order").splitlines()[1].split() == ["Money", "a/b:c", "2"]
    assert json.loads(schema("references", "order", "1", "--json")) == {
        "references": [{"name": "Money", "subject": "a/b:c", "version": 1}], "referenced_by": []}
    assert schema("references", "a/b:c", "1").endswith("schema ids: 3\n")
    for bad in ("Money", "=a", "a=", "a=b:0"):
        assert "NAME=SUBJECT" in refusal(broker, "schema", "check", "o", "--reference", bad, code=2)
    assert "refer" in refusal(broker, "schema", "delete", "a/b:c", "--permanent")
    assert "empty" in refusal(broker, "schema", "delete", "order", "", code=2)
    assert "number" in refusal(broker, "schema", "delete", "order", "latest", "--permanent", code=2)
    assert schema("delete", "order", "1") == "version 1 of order deleted\n"
    assert client.get("/subjects/order/versions").json == [2]
    assert client.get("/schemas/ids/3").status == 200
    for version in "12":
        schema("delete", "order", version, "--permanent", "--yes")
    assert schema("delete", "a/b:c", "--permanent") == "versions 1,2 of a/b:c deleted permanently\n"
    assert client.get("/subjects?deleted=true").json == []
    assert "404" in refusal(broker, "schema", "delete", "order")


def test_compatibility_levels_are_shown_set_and_checked(broker, client):
    def level(*arguments):
        return broker.esk("schema", "compatibility", *arguments).stdout.strip()

    assert [level(), level("--set", "NONE")] == ["BACKWARD", "NONE"]
    register(client, "s", '"string"')
    register(client, "s", '"int"')
    assert level("s", "--set", "BACKWARD_TRANSITIVE") == "BACKWARD_TRANSITIVE"
    for command in ("check", "register"):
        refusal(broker, "schema", command, "s", "-t", "avro", stdin='"long"')
    assert [level("s", "--reset"), level("--reset"), level("s")] == ["NONE"] + ["BACKWARD"] * 2
    assert broker.esk("schema", "compatibility", "s").stderr == ""
    mistyped = broker.esk("schema", "compatibility", "typo")
    assert mistyped.stdout == "BACKWARD\n" and "'typo' has no schemas" in mistyped.stderr
    assert "FULL" in refusal(broker, "schema", "compatibility", "--set", "most")
    refusal(broker, "schema", "compatibility", "--set", "FULL", "--reset", code=2)
    refusal(broker, "schema", "compatibility", "", "--set", "FULL", code=2)


def test_defaults_apply_to_topics_without_a_value_of_their_own(broker, client):
    def retentions():
        return [client.get(f"/topics/{name}/config").json["retention_ms"] for name in "ab"]

    client.create_topic("a")
    client.create_topic("b", retention_ms=5)
    table = broker.esk("cluster", "defaults", "log.retention.ms=1d", "segment_bytes=1MiB").stdout
    assert [line.split() for line in table.splitlines()[1:3]] == [
        ["retention_ms", "86400000", "changed"], ["retention_bytes", "unlimited", "built-in"]]
    assert retentions() == [86400000, 5] and broker.esk("cluster", "defaults").stdout == table
    broker.esk("cluster", "defaults", "--reset", "retention.ms")
    assert retentions() == [None, 5]
    assert "no cluster-wide" in refusal(broker, "cluster", "defaults", "partitioner=murmur2")
    refusal(broker, "cluster", "defaults", "--reset", "colour", code=2)
    for body in ({"reset": "segment_ms"}, {"reset": [1]}, {"config": []}, {"segment_ms": 1},
                 {"config": {"segment_ms": 1}, "reset": ["segment_ms"]}):
        assert client.put("/cluster/defaults", body).status == 400
    assert client.get("/cluster/defaults").json["changed"] == ["segment_bytes"]


def test_defaults_need_the_rights_on_the_clusters_configs(make_broker):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    client, headers = broker.client(), make_key(admin, {}, "write", "*")
    for operation, statuses in [("describe", [403, 403]), ("describe_configs", [200, 403]),
                                ("alter_configs", [200, 200])]:
        broker.esk("acl", "add", "--key", admin.key, "--allow-principal", "User:k", "--cluster",
                   "--operation", operation)
        assert [client.get("/cluster/defaults", headers=headers).status,
                client.put("/cluster/defaults", {}, headers=headers).status] == statuses
    assert client.put("/cluster/defaults", {}, headers=headers).json["config"]
    broker.esk("acl", "add", "--key", admin.key, "--deny-principal", "User:k", "--cluster",
               "--operation", "describe_configs")
    assert client.put("/cluster/defaults", {}, headers=headers).json["config"] == {}
