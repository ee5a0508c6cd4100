# SPDX-License-Identifier: Apache-2.0
"""Who may read and change the subjects of the schema registry."""
import json

import kafka_access_test as access
import pytest
from acl_tools_test import add, check, listed

from harness.access import Admin, acl
from harness.kafka_errors import Errors

INT, LONG = {"schema": '"int"'}, {"schema": '"long"'}
PAY = {"schema": json.dumps(
    {"type": "record", "name": "Pay", "fields": [{"name": "salary", "type": "int"}]})}
USES_PAY = {"schema": '"Pay"', "references": [{"name": "Pay", "subject": "hr", "version": 1}]}


@pytest.fixture
def admin(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    assert register(admin, "orders-value", INT).status == register(admin, "hr", PAY).status == 200
    return admin


def register(user, subject, schema):
    return user.http.post(f"/subjects/{subject}/versions", schema)


def on_subject(operation, name, permission="allow", **more):
    return {"permission": permission, "principal": "User:app", "operation": operation,
            "resource_type": "subject", "resource_name": name, **more}


def changes(user, subject):
    """Returns the letters of Write, AlterConfigs and Delete that the user has."""
    http = user.http
    answers = {
        "W": [register(user, subject, LONG),
              http.post("/schemas", {"subject": subject, "type": "avro", **LONG})],
        "A": [http.put(f"/config/{subject}", {"compatibility": "NONE"}),
              http.put(f"/mode/{subject}", {"mode": "READWRITE"}),
              http.delete(f"/config/{subject}"), http.delete(f"/mode/{subject}")],
        "D": [http.delete(f"/subjects/{subject}/versions/1"), http.delete(f"/subjects/{subject}")]}
    assert all(len({each.status == 403 for each in row}) == 1 for row in answers.values()), answers
    return "".join(letter for letter, row in answers.items() if row[0].status != 403)


def test_registering_an_existing_version_needs_only_the_right_to_read(admin):
    app = admin.add_user("app", "write:orders")
    assert register(app, "orders-value", {"schema": '{"type": "int"}'}).json["id"] == 1
    assert register(app, "hr", PAY).status == register(app, "orders-key", INT).status == 403
    assert register(admin, "orders-key", USES_PAY).status == 200
    assert register(app, "hr", PAY).json["id"] == 2
    assert check(admin.http, "app", "read", "subject", "hr").json["rule"] == "reference"
    admin.allow("app", "All", "topic", "*")
    assert changes(app, "orders-value") == ""
    assert admin.http.delete("/subjects/orders-value").status == 200
    assert register(app, "orders-value", INT).status == 403
    admin.broker.wait_for_event("audit", operation="subject_delete", status=200)
    assert admin.broker.events("audit", name="app", operation="subject_register", status=200) == []


def test_an_acl_on_a_subject_gives_exactly_its_operation(admin):
    app = admin.add_user("app")
    for operation, letters in {"read": "", "write": "W", "alter_configs": "A", "delete": "D",
                               "all": "WAD"}.items():
        admin.broker.esk("--key", admin.secret, "acl", "add", "--allow-principal", "User:app",
                         "--operation", operation, "--subject", f"{operation}.",
                         "--resource-pattern-type", "prefixed")
        assert register(admin, f"{operation}.a", INT).status == 200
        assert (changes(app, f"{operation}.a"), changes(app, operation)) == (letters, "")
    assert app.http.get("/subjects").json == ["read.a", "write.a"]
    assert app.http.put("/mode/all.b", {"mode": "IMPORT"}).status == 403
    assert app.http.put("/config", {"compatibility": "NONE"}).status == 403
    assert add(admin.http, on_subject("create", "a")).status == 400
    admin.allow("app", "Alter")
    add(admin.http, on_subject("delete", "kept", "deny"), on_subject("read", "hr", "deny"))
    assert [changes(app, name) for name in ("free", "kept", "hr")] == ["WAD", "WA", ""]
    assert [check(admin.http, "app", "delete", "subject", name).json["rule"]
            for name in ("free", "kept")] == ["allow", "deny"]


def test_kafkas_apis_leave_acls_on_subjects_alone(admin):
    add(admin.http, on_subject("read", "hr"))
    assert [row for row in access.listed(admin.kafka) if row[0] == "app"] == []
    assert admin.remove("hr") == 0
    assert admin.create(acl("app", "Read", "topic", "a") | {"ResourceType": 8}) == {
        Errors.INVALID_REQUEST}
    assert len(listed(admin.broker.restart().admin(), resource_type="subject")) == 1


def test_a_reference_reveals_no_subject_that_the_user_cannot_read(admin):
    app = admin.add_user("app", "write:orders")

    def statuses():
        return {app.http.post(path, USES_PAY).status for path in (
            "/compatibility/subjects/orders-value/versions/1",
            "/compatibility/subjects/orders-value/versions", "/subjects/orders-key/versions")}

    assert statuses() == {403}
    add(admin.http, on_subject("write", "orders-key"))
    assert statuses() == {403}
    add(admin.http, on_subject("read", "hr"))
    assert statuses() == {200}


def test_a_denied_subject_is_not_used_or_named(admin):
    app = admin.add_user("app", "read:*")
    admin.http.create_topic("orders")
    admin.http.produce("orders", "\0\0\0\0\x01\x02")
    assert register(admin, "orders-key", USES_PAY).status == 200
    add(admin.http, on_subject("delete", "hr"))

    def revealed():
        (record,) = app.http.get("/topics/orders/records?encoding=schema").json["records"]
        return ["value_error" not in record, "orders-key" in app.http.delete("/subjects/hr").error,
                app.http.get("/subjects/hr/versions/1/referencedby").json != []]

    assert all(revealed())
    add(admin.http, on_subject("read", "orders", "deny", pattern_type="prefixed"))
    assert not any(revealed())


def test_a_denied_subject_is_not_revealed_through_a_schema_that_references_it(admin):
    app = admin.add_user("app", "read:pay")
    admin.http.create_topic("pay")
    admin.http.produce("pay", "\0\0\0\0\x03\x02")
    assert register(admin, "pay-value", USES_PAY).json["id"] == 3
    guid = admin.http.get("/schemas/ids/3").json["guid"]
    paths = ["/topics/pay/records?encoding=schema"] + [f"{path}?format=resolved" for path in (
        "/schemas/3", "/schemas/ids/3", "/schemas/ids/3/schema", f"/schemas/guids/{guid}",
        "/subjects/pay-value/versions/1", "/subjects/pay-value/versions/1/schema")]

    def revealing():
        return [path for path in paths if b"salary" in app.http.get(path).body]

    assert revealing() == paths
    admin.deny("app", "Read", "topic", "hr")
    assert revealing() == paths[:1]
    add(admin.http, on_subject("read", "hr", "deny"))
    assert revealing() == [] and app.http.get("/schemas/ids/3").status == 200
