# SPDX-License-Identifier: Apache-2.0
"""A mirror's copies of ACLs and schemas, with Esker as the source."""
import json

import pytest

from harness.access import Admin
from harness.broker import BrokerFailed
from harness.mirrors import Mirror, allow_addresses, by_kind


@pytest.fixture
def source(make_broker, tmp_path):
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic("orders")
    (tmp_path / "reader").write_text(
        "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-256\nsasl.username=bootstrap\n"
        f"sasl.password={admin.secret}\nbasic.auth.user.info=bootstrap:{admin.secret}\n")
    allow_addresses(tmp_path / "reader", admin.broker.door("kafka"), admin.broker.url)
    return admin


@pytest.fixture
def target(make_broker, tmp_path):
    return Admin(make_broker("--auth", "required", "--mirror-credentials", str(tmp_path)))


def mirror_of(source, target, **settings):
    return Mirror(target.http, source.broker.door("kafka"), credentials="reader", groups=[],
                  **settings)


def restart(target, *mirrors):
    target.broker.restart()
    restarted = Admin(target.broker)
    for mirror in mirrors:
        mirror.client = restarted.http
    return restarted


def test_credentials_need_their_directory(make_broker, client, tmp_path):
    answer = client.post("/admin/mirrors", {"name": "m", "bootstrap_servers": client.address,
                                            "credentials": "reader"})
    assert answer.status == 400 and "--mirror-credentials" in answer.error
    with pytest.raises(BrokerFailed, match="it is not a directory"):
        make_broker("--mirror-credentials", str(tmp_path / "absent"))


def topics_of_ann(admin):
    return {row["ResourceName"] for row in admin.kafka.call(
        "DescribeAcls", 3, ResourceTypeFilter=1, ResourceNameFilter=None, PatternTypeFilter=1,
        PrincipalFilter="User:ann", HostFilter=None, Operation=1, PermissionType=1)["Resources"]}


def test_acls_are_followed_and_local_ones_stay(source, target):
    for name in "copied", "both", "adopted":
        source.allow("ann", "Read", "topic", name)
    source.deny("ann", "Read", "topic", "denied")
    for name in "local", "both":
        target.allow("ann", "Read", "topic", name)
    mirror = mirror_of(source, target, acls=True)
    status = mirror.await_warning("user 'ann' has ACLs but cannot log in here")
    assert {kind: len(texts) for kind, texts in by_kind(status).items()} == {
        "local_acl": 1, "no_password": 1}
    mirror.refresh()
    assert topics_of_ann(target) == topics_of_ann(source) | {"local"}
    target.allow("ann", "Read", "topic", "adopted")
    target.remove("denied")
    mirror.refresh()
    assert "denied" in topics_of_ann(target)

    target = restart(target, mirror)
    for name in topics_of_ann(source):
        source.remove(name)
    source.allow("ann", "Read", "topic", "last")
    mirror.promote()
    assert topics_of_ann(target) == {"local", "both", "adopted", "last"}
    stored = b"".join(path.read_bytes() for path in target.broker.data_dir.rglob("*")
                      if path.is_file() and "ballast" not in path.name)
    assert b"reader" in stored and source.secret.encode() not in stored


def register(admin, subject, name, kind="int", **fields):
    schema = {"type": "record", "name": name, "fields": [{"name": "f", "type": kind}]}
    return admin.http.post(f"/subjects/{subject}/versions",
                           {"schema": json.dumps(schema), **fields})


def remove(admin, path):
    for query in "", "?permanent=true":
        assert admin.http.delete(f"/subjects/{path}{query}").status == 200


def registry_of(admin, query="?deleted=true"):
    get = admin.http.get
    found = {"": get("/config").json}
    for row in get(f"/schemas{query}").json["schemas"]:
        subject = row["subject"].replace("/", "%2F")
        path = f"/subjects/{subject}/versions/{row['version']}"
        found[path] = (get(f"{path}?deleted=true").json, get(path).status,
                       get(f"/config/{subject}").json)
    return found


def test_schemas_are_followed_until_the_promotion(source, target):
    source.http.put("/config", {"compatibility": "NONE"})
    source.http.put("/config/z%2Fpart", {"compatibility": "FULL_TRANSITIVE"})
    for subject, name in ("gaps", "A"), ("gaps", "B"), ("gaps", "C"), ("z%2Fpart", "P"), ("x", "C"):
        assert register(source, subject, name).status == 200
    reference = {"name": "P", "subject": "z/part", "version": 1}
    assert register(source, "whole", "W", "P", references=[reference]).status == 200
    assert source.http.post("/subjects/proto/versions", {
        "schemaType": "PROTOBUF", "schema": 'syntax = "proto3"; message M {}'}).status == 200
    remove(source, "gaps/versions/1")
    source.http.delete("/subjects/gaps/versions/2")
    mirror = mirror_of(source, target, schema_registry=source.broker.url)
    assert mirror.refresh() == []
    assert registry_of(target) == registry_of(source)
    refusal = register(target, "own", "O")
    assert refusal.status == 422 and b"mirror 'prod'" in refusal.body
    assert register(target, "gaps", "C").json["id"] == 3  # A serializer still finds its schema.

    target = restart(target, mirror)
    for subject in "whole", "z%2Fpart", "x":
        remove(source, subject)
    register(source, "x", "Anew")
    source.http.delete("/subjects/proto")
    source.http.put("/config/gaps", {"compatibility": "FORWARD"})
    target.http.delete("/subjects/gaps")
    mirror.promote()
    assert registry_of(target, "") == registry_of(source, "")
    assert [target.http.get(f"/schemas/ids/{n}").status for n in range(2, 8)] == [200] * 6
    assert register(target, "own", "O").json["id"] == 8
    assert register(target, "same", "C").json["id"] == 3


def test_a_conflicting_id_prevents_the_promotion(source, target):
    for admin in source, target:
        register(admin, "equal", "Equal")
    register(source, "theirs", "T")
    register(target, "ours", "O")
    mirror = mirror_of(source, target, schema_registry=source.broker.url)
    assert len(mirror.await_warning("its id 2 belongs to another schema")["warnings"]) == 1
    refusal = mirror.act("promote")
    assert refusal.status == 409 and "'ours'" in refusal.error
    remove(target, "ours")
    mirror.promote()
    assert registry_of(target) == registry_of(source)


@pytest.mark.parametrize("query, next_id", [("", 1002), ("?no_gap=true", 2)])
def test_a_lost_registry_costs_no_schema(source, target, broker, tmp_path, query, next_id):
    register(source, "s", "S")
    mirror = mirror_of(source, target, schema_registry=source.broker.url)
    assert mirror.refresh() == []
    assert registry_of(target) == registry_of(source)
    for url, words in ((f"{broker.url}/elsewhere", "status 404"),
                       (broker.url, "has lost 1 of the 1 copied schemas")):
        allow_addresses(tmp_path / "reader", source.broker.door("kafka"), url)
        mirror.change(schema_registry=url)
        mirror.await_warning(words)
    assert mirror.act(f"failover{query}", force=True).status == 200
    assert registry_of(target) == registry_of(source)
    assert register(target, "own", "O").json["id"] == next_id


@pytest.mark.slow
def test_a_large_registry_is_read_in_turns(source, target):
    source.http.put("/config", {"compatibility": "NONE"})
    for number in range(260):
        register(source, f"s{number}", f"S{number}")
    mirror = mirror_of(source, target, schema_registry=source.broker.url)
    mirror.wait_until(lambda _: mirror.refresh() == [])
    assert len(target.http.get("/subjects").json) == 260
    for number in range(0, 260, 13):
        register(source, f"s{number}", f"Next{number}")
        source.http.delete(f"/subjects/s{number + 1}")
    mirror.refresh()
    assert len(target.http.get("/schemas?deleted=true").json["schemas"]) == 280
    for _ in range(5):
        mirror.refresh()
    assert len(target.http.get("/subjects").json) == 240
    for number in range(2, 260, 13):
        source.http.put(f"/config/s{number}", {"compatibility": "FULL"})
    mirror.promote()
    assert registry_of(target) == registry_of(source)
