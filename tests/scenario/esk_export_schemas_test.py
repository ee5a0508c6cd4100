# SPDX-License-Identifier: Apache-2.0
"""A schema id keeps its meaning through an export and an import."""
import base64
import json
import uuid

import pytest

from harness.access import Admin
from harness.broker import ROOT

PAID = '{"amount":5,"account":4711}\n'
REGISTER = "--register-schemas"


def record(*names, name="R", kind="long", **more):
    fields = [{"name": field, "type": kind} for field in names]
    return json.dumps({"type": "record", "name": name, "fields": fields, **more})


def register(broker, subject, schema, **fields):
    answer = broker.client().post(f"/subjects/{subject}/versions", {"schema": schema, **fields})
    assert answer.status == 200, answer
    return answer.json


def framed(schema_id, payload):
    return b"\0" + schema_id.to_bytes(4, "big") + payload


def put(broker, topic, value, key=None, **headers):
    def text(data):
        return data and base64.b64encode(data).decode()

    broker.client().produce(topic, {"key": text(key), "value": text(value), "headers": {
        name: text(data) for name, data in headers.items()}}, encoding="base64")


def stored(broker, topic, part="value"):
    return [base64.b64decode(row[part])
            for row in broker.client().consume(topic, encoding="base64")["records"]]


def export(broker, topic="t"):
    return broker.esk("topic", "export", topic, "-").stdout


def take(broker, text, *arguments, check=True):
    return broker.esk("topic", "import", *arguments, "-", stdin=text, check=check)


def decoded(broker, topic):
    return broker.esk("consume", topic, "--decode").stdout


def payments(broker, **config):
    broker.client().create_topic("t", **config)
    register(broker, "t-value", record("amount", "account"))
    broker.esk("produce", "t", "--encode", stdin=PAID)
    return export(broker)


@pytest.fixture
def target(make_broker):
    return make_broker()


def test_an_id_with_another_meaning_is_refused_or_rewritten(broker, target):
    text = payments(broker)
    assert take(target, text, "--allow-schema-conflicts", "early").stderr == ""
    assert stored(target, "early") == stored(broker, "t")
    register(target, "refunds-value", record("account", "amount"))
    refused = take(target, text, check=False)
    assert refused.returncode == 1 and REGISTER in refused.stderr
    assert "id 1 in values means version 1 of t-value" in refused.stderr
    assert target.client().get("/topics/t").status == 404
    assert "topic name" in take(target, text, REGISTER, "no name", check=False).stderr
    assert target.client().get("/subjects").json == ["refunds-value"]
    assert take(target, text, REGISTER).stdout == "1 record written\n"
    assert decoded(target, "t") == PAID
    assert take(target, text, REGISTER).stdout == "0 records written, and 1 by an earlier run\n"
    take(target, text, "--allow-schema-conflicts", "forced")
    assert stored(target, "forced") == stored(broker, "t")


def test_a_spelling_is_no_conflict_but_another_reference_is(broker, target):
    for node, subject, kind, doc in (broker, "t", "long", "ours"), (target, "u", "int", "theirs"):
        register(node, f"{subject}-part", record("n", name="P", kind=kind))
        register(node, f"{subject}-value", record("n", doc=doc))
        node.client().put(f"/config/{subject}-value", {"compatibility": "NONE"})
        register(node, f"{subject}-value", record("p", kind="P"),
                 references=[{"name": "P", "subject": f"{subject}-part", "version": 1}])
    broker.client().create_topic("t")
    put(broker, "t", framed(2, b"\2"))
    assert take(target, export(broker), "same").stderr == ""
    put(broker, "t", framed(3, b"\2"))
    assert "id 3 in values" in take(target, export(broker), check=False).stderr


def test_a_validated_topic_imports_under_any_name_with_its_history(broker, target):
    client = broker.client()
    client.create_topic("t", schema_validation="full")
    client.put("/config/t-value", {"compatibility": "NONE"})
    register(broker, "common", record("n", name="P"))
    part = [{"name": "P", "subject": "common", "version": 1}]
    proto = 'syntax = "proto3"; message M { string text = 1; }'
    for schema, fields, line in [(record("old"), {}, '{"old":1}'),
                                 (proto, {"schemaType": "PROTOBUF"}, '{"text":"a"}'),
                                 (record("p", kind="P"), {"references": part}, '{"p":{"n":2}}')]:
        last = register(broker, "t-value", schema, **fields)
        broker.esk("produce", "t", "--encode", stdin=line)
    put(broker, "t", b"\6", __value_schema_id=b"\1" + uuid.UUID(last["guid"]).bytes)
    put(broker, "t", b"\x08", __value_schema_id=framed(last["id"], b""))
    register(broker, "t-value", record("unused"))
    client.delete("/subjects/t-value/versions/1")
    register(target, "common", record("other", name="Q"))
    register(target, "more", '"string"')
    take(target, export(broker), REGISTER, "copy")
    assert decoded(target, "copy") == decoded(broker, "t")
    assert decoded(target, "copy").endswith('{"p":{"n":3}}\n{"p":{"n":4}}\n')
    there = target.client()
    assert there.get("/subjects/common/versions").json == [1]
    assert there.get("/subjects/copy-value/versions/latest").json["schema"] == record("unused")
    assert there.get("/config/copy-value").json == {"compatibilityLevel": "NONE"}
    assert there.get("/subjects/copy-value/versions").json == [2, 3, 4]
    take(target, export(broker), REGISTER, "copy")  # The validation now needs the deleted version.
    assert decoded(target, "copy") == 2 * decoded(broker, "t")
    assert there.get("/subjects/copy-value/versions/latest").json["schema"] == record("unused")
    assert "registered" not in take(target, export(broker), REGISTER, "copy").stderr


def test_a_subject_in_use_keeps_its_compatibility_level(broker, target):
    text = payments(broker)
    register(target, "t-value", record("other"))
    refused = take(target, text, REGISTER, check=False)
    assert refused.returncode == 1 and "incompatible" in refused.stderr
    assert target.client().get("/subjects/t-value/versions").json == [1]
    assert target.client().get("/topics/t").status == 404


def test_an_id_that_the_export_lacks_gets_a_warning_if_it_is_taken(broker, target):
    payments(broker)
    client = broker.client()
    client.delete("/subjects/t-value")
    client.delete("/subjects/t-value?permanent=true")
    register(broker, "t-value", record("account", "amount"))
    text = export(broker)
    assert take(target, text, "--allow-schema-conflicts", "early").stderr == ""
    register(target, "other", '"int"')
    for arguments in [REGISTER], ["late"]:
        assert "id 1, which the export lacks" in take(target, text, *arguments).stderr


def test_keys_keep_their_bytes_and_their_ids(broker, target):
    broker.client().create_topic("t", schema_validation="full", key_schema_validation="full")
    register(broker, "t-value", record("amount", "account"))
    register(broker, "other", '"int"')
    register(broker, "t-key", '"long"')
    broker.esk("produce", "t", "--encode", "--key-field", ".account", stdin=PAID)
    text = export(broker)
    take(target, text, REGISTER)
    assert stored(target, "t", "key") == stored(broker, "t", "key")
    assert stored(target, "t") == stored(broker, "t")
    assert target.esk("consume", "t", "--decode", "-k", " ").stdout == f"4711 {PAID}"
    assert target.client().get("/mode/t-key").json == {"mode": "READWRITE"}
    take(target, text, REGISTER, "second")
    assert stored(target, "second", "key") == stored(broker, "t", "key")

    text = text.replace('\\"long\\""', '\\"double\\""').replace('"full"', '"off"')
    refused = take(target, text, REGISTER, "third", check=False)
    assert refused.returncode == 1 and "keys are never rewritten" in refused.stderr
    assert target.client().get("/subjects/third-value/versions").status == 404
    take(target, text, REGISTER, "--allow-schema-conflicts", "third")
    assert stored(target, "third", "key") == stored(broker, "t", "key")
    assert decoded(target, "third") == PAID


@pytest.mark.parametrize(("strategy", "subject"), [("record_name", "R"),
                                                   ("topic_record_name", "t-R")])
def test_subjects_named_after_types_travel_too(broker, target, data_root, strategy, subject):
    broker.client().create_topic("t", schema_validation="full", subject_name_strategy=strategy)
    for name in "another-value", subject:
        register(broker, name, record("amount", "account"))
    put(broker, "t", framed(1, b"\2\4"))
    text = export(broker)
    (data_root / "t.jsonl.part").write_text("".join(text.splitlines(keepends=True)[:2]))
    broker.esk("topic", "export", "t", data_root / "t.jsonl")
    assert (data_root / "t.jsonl").read_text() == text
    register(target, "refunds-value", record("account", "amount"))
    assert take(target, text, check=False).returncode == 1
    take(target, text, REGISTER, "copy")
    assert decoded(target, "copy") == '{"amount":1,"account":2}\n'


def test_bytes_that_only_look_like_an_id_stay_as_they_are(broker, target):
    register(broker, "another-value", record("n"))
    register(target, "another-value", record("m"))
    broker.client().create_topic("t")
    put(broker, "t", (2**24 + 7).to_bytes(8, "big"), key=(2**25).to_bytes(8, "big"))
    assert take(target, export(broker), REGISTER).stderr == ""
    assert stored(target, "t") == stored(broker, "t")


def test_binary_numbers_are_no_ids_although_the_export_has_that_schema(broker, target):
    """Eight bytes from 2**24 on begin like the id 1, and a few of them decode by chance."""
    numbers = [(20_000_000 + 7919 * n).to_bytes(8, "big") for n in range(40)]
    text = [base64.b64encode(number).decode() for number in numbers]
    payments(broker)
    value = base64.b64encode(stored(broker, "t")[0]).decode()
    client = broker.client()
    client.produce("t", *({"key": key, "value": value} for key in text), encoding="base64")
    client.create_topic("sums")
    client.produce("sums", *text, encoding="base64")
    register(target, "refunds-value", record("account", "amount"))
    take(target, export(broker), REGISTER)
    assert decoded(target, "t") == PAID * 41
    sums = export(broker, "sums")
    assert '"subject":"t-value"' in sums
    for arguments in [REGISTER, "registered"], ["plain"]:
        assert take(target, sums, *arguments).stderr == ""
        assert stored(target, arguments[-1]) == numbers


def test_an_import_registers_unknown_schemas_by_default(broker, target):
    register(broker, "other", '"int"')
    text = payments(broker)
    take(target, text)
    assert register(target, "refunds-value", record("account", "amount"))["id"] == 3
    assert take(target, text).stdout == "0 records written, and 1 by an earlier run\n"
    assert decoded(target, "t") == PAID


def test_an_unknown_id_becomes_that_of_the_same_schema(broker, target):
    register(broker, "other", '"int"')
    text = payments(broker)
    register(target, "t-value", record("amount", "account"))
    for _ in range(2):
        take(target, text)
        assert decoded(target, "t") == PAID


def test_an_import_that_may_not_register_writes_nothing(broker, make_broker):
    target = Admin(make_broker("--auth", "required"))
    target.http.create_topic("t")
    key = target.add_user("w", "write:t").secret
    refused = take(target.broker, payments(broker), "--key", key, check=False)
    assert refused.returncode == 1 and "could not be registered" in refused.stderr
    assert target.http.values("t") == []


def test_a_new_id_leaves_room_for_the_keys_of_other_topics(broker, target):
    payments(broker)
    broker.client().create_topic("u")
    put(broker, "u", b"v", key=framed(register(broker, "u-key", '"long"')["id"], b"\2"))
    register(target, "other", '"int"')
    for topic in "tu":
        take(target, export(broker, topic), REGISTER)
    assert target.esk("consume", "u", "--decode", "-k", " ").stdout == "1 v\n"
    assert decoded(target, "t") == PAID


def test_a_topic_in_use_gets_no_first_key_schema(broker, target):
    payments(broker)
    put(broker, "t", None, key=framed(register(broker, "t-key", '"long"')["id"], b"\2"))
    payments(target)
    assert "keys without a schema" in take(target, export(broker), REGISTER, check=False).stderr
    target.esk("produce", "t", "--encode", "--record-key", "text", stdin=PAID)


def test_a_key_that_may_not_choose_ids_gets_new_ones_and_demotes_no_schema(broker, make_broker):
    register(broker, "other", '"int"')
    payments(broker, schema_validation="id")
    register(broker, "t-value", record("amount"))
    target = make_broker("--auth", "required")
    admin = target.admin()
    key = admin.post("/admin/keys", {
        "name": "w", "acls": [{"action": "write", "topic_prefix": "*"}]}).json
    for operation, kind in ("Create", "--topic"), ("Write", "--subject"):
        target.esk("--key", target.bootstrap_key(), "acl", "add", "--allow-principal", "User:*",
                   "--operation", operation, kind, "*")
    arguments = [export(broker), REGISTER, "--key", key["secret"]]
    take(target, *arguments)
    assert admin.consume("t", encoding="schema")["records"][0]["value"] == json.loads(PAID)
    assert admin.get("/subjects/t-value/versions/latest").json["id"] == 2
    assert admin.get("/topics/t/config").json["schema_validation"] == "id"

    admin.post("/subjects/u-value/versions", {"schema": record("amount")})
    assert "would replace the newest version" in take(target, *arguments, "u", check=False).stderr
    assert admin.get("/subjects/u-value/versions").json == [1]
    assert admin.get("/topics/u").status == 404
    chosen = "/subjects/v/versions?import=true", {"schema": '"int"', "id": 77}
    assert target.client(key=key["secret"]).post(*chosen).status == 422
    admin.put("/mode/v", {"mode": "READONLY"})
    assert admin.post(*chosen).status == 422


def test_only_a_created_topic_gets_its_validation_and_after_its_history(broker, make_broker):
    client = broker.client()
    client.create_topic("t")
    client.produce("t", "before the validation", "x" * 3000)
    client.put("/topics/t/config", {"schema_validation": "full", "key_schema_validation": "id"})
    text, target = export(broker), make_broker("--max-record-bytes", "2000")
    assert "lacks its validation" in take(target, text, "--batch=1", check=False).stderr
    target.stop()
    target = make_broker(data_dir=target.data_dir)
    assert take(target, text).stdout == "1 record written, and 1 by an earlier run\n"
    assert take(target, text).stdout == "0 records written, and 2 by an earlier run\n"
    there = target.client()
    assert there.get("/topics/t/config").json == client.get("/topics/t/config").json
    there.create_topic("own", schema_validation="off")
    take(target, text, "own")
    assert there.get("/topics/own/config").json["schema_validation"] == "off"
    there.delete("/topics/t")
    there.create_topic("t", schema_validation="id")
    assert "has no schema id" in take(target, text, check=False).stderr


def test_exports_with_and_without_schemas_stay_readable(broker):
    text = (ROOT / "tests" / "golden" / "export-v1-schemas.jsonl").read_text()
    register(broker, "other", '"int"')
    take(broker, text, REGISTER)
    assert decoded(broker, "golden") == '{"p":{"n":1}}\n"a"\n'
    head, *records, _ = map(json.loads, text.splitlines())
    broken = {**head, "schemas": head["schemas"][1:]}
    del head["schemas"]
    rest = [*records, {"esker_export_records": 2}]
    old = "\n".join(map(json.dumps, [head, *rest]))
    assert "has no schemas to register" in take(broker, old, REGISTER, "old", check=False).stderr
    result = take(broker, old, "old")
    assert (result.stdout, "has no schemas" in result.stderr) == ("2 records written\n", True)
    refused = take(broker, "\n".join(map(json.dumps, [broken, *rest])), check=False)
    assert "line 1: schemas[0] refers to a schema that does not precede it" in refused.stderr


def test_an_export_has_only_the_schemas_that_its_key_may_read(make_broker):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    admin.create_topic("t")
    for subject in "t-value", "secret-value":
        admin.post(f"/subjects/{subject}/versions", {"schema": record(subject[0])})
    admin.produce("t", *[framed(number, b"\2").decode() for number in (1, 2)])
    key = admin.post("/admin/keys", {
        "name": "r", "acls": [{"action": "read", "topic_prefix": "t"}]}).json["secret"]
    assert broker.esk("--key", key, "topic", "export", "t", "-", check=False).returncode == 1
    result = broker.esk("--key", key, "topic", "export", "t", "-", "--allow-missing-schemas")
    assert '"subject":"t-value"' in result.stdout and "secret" not in result.stdout
    assert "offset 1: the export lacks the schema with the id 2" in result.stderr
