# SPDX-License-Identifier: Apache-2.0
"""What the users of one schema registry can learn about each other, and take from each other."""
import json
import select

import pytest
from acl_subjects_test import on_subject, register

from harness.access import Admin
from harness.waiting import until


def record(name, *uses, fields=(), doc=""):
    """The body that registers an Avro record. Each of `uses` is (type, subject, version)."""
    members = [{"name": each, "type": "int", "default": 0} for each in fields]
    members += [{"name": kind.lower(), "type": kind} for kind, _, _ in uses]
    return {"schema": json.dumps({"type": "record", "name": name, "doc": doc, "fields": members}),
            "references": [{"name": kind, "subject": subject, "version": version}
                           for kind, subject, version in uses]}


@pytest.fixture
def admin(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    assert admin.http.put("/config", {"compatibility": "NONE"}).status == 200
    return admin


def allow(admin, *acls):
    assert admin.http.post("/admin/acls", {"acls": acls}).status == 200


def test_a_reference_opens_only_its_version(admin):
    first, later = record("Pay", ("Unit", "unit", 1)), record("Pay", ("Bonus", "bonus", 1))
    ids = [register(admin, *each).json["id"] for each in [
        ("unit", record("Unit")), ("bonus", record("Bonus")), ("hr", first), ("hr", later),
        ("orders-value", record("Order", ("Pay", "hr", 1))),
        ("layoffs", record("Layoff", ("Pay", "hr", 1)))]]
    app = admin.add_user("app", "read:orders")
    allow(admin, on_subject("write", "own"))
    assert [app.http.get(f"/schemas/ids/{each}").status for each in ids] == [
        200, 404, 200, 404, 200, 404]
    assert [app.http.get(f"/subjects/{path}").status for path in (
        "hr/versions/1", "unit/versions/1", "hr/versions/2", "hr/versions/3", "hr/versions/latest",
        "hr/versions/2/schema", "hr/versions", "bonus/versions/1")] == [200] * 2 + [403] * 6
    assert app.http.get("/subjects/hr/versions/1/referencedby").json == [ids[4]]
    assert [app.http.post("/subjects/hr", each).status for each in (first, record("Pay"))] == [
        200, 404]
    register(admin, "hr", record("Pay"))
    assert app.http.post("/subjects/hr", record("Pay")).status == 404
    assert [register(app, "hr", each).status for each in (first, record("Pay"))] == [200, 403]
    assert [register(app, "own", record("Own", ("Pay", "hr", version))).status
            for version in (2, -1, 9, 1)] == [403, 403, 403, 200]
    for subject in ("own", "orders-value"):
        for query in ("", "?permanent=true"):
            assert admin.http.delete(f"/subjects/{subject}{query}").status == 200
    assert app.http.get("/subjects/hr/versions/1").status == 403


def test_no_response_names_a_subject_that_the_caller_may_not_read(admin):
    register(admin, "merger", record("Order"))
    shared = register(admin, "orders-value", record("Order")).json
    register(admin, "merger", record("Plan", ("Order", "orders-value", 1)))
    app = admin.add_user("app", "read:orders")
    allow(admin, on_subject("delete", "orders-value"))
    for path in ("/schemas/{id}", "/schemas/ids/{id}", "/schemas/ids/{id}?subject=merger",
                 "/schemas/guids/{guid}", "/schemas/ids/{id}/versions"):
        response = app.http.get(path.format(**shared))
        assert response.status == 200 and b"merger" not in response.body, path
    refusal = app.http.delete("/subjects/orders-value")
    assert refusal.status == 422 and b"merger" not in refusal.body
    assert b"merger" in admin.http.delete("/subjects/orders-value").body


def test_one_user_leaves_room_for_the_others(admin):
    app, other = admin.add_user("app"), admin.add_user("other")
    allow(admin, on_subject("write", "app.", pattern_type="prefixed"),
          on_subject("write", "other", principal="User:other"))
    statuses = [register(app, f"app.{i}", record(f"R{i}", doc="x" * (6 << 20))).status
                for i in range(5)]
    assert statuses == [200] * 4 + [507]
    assert register(other, "other", record("Other", doc="x" * (6 << 20))).status == 200
    assert register(admin, "app.4", record("R4", doc="x" * (6 << 20))).status == 200


def test_a_users_checks_do_not_delay_those_of_another(admin):
    wide = record("Wide", fields=[f"f{i}" for i in range(20000)])
    register(admin, "orders-value", wide)
    admin.http.put("/config/orders-value", {"compatibility": "FULL"})
    app = admin.add_user("app", "read:orders")
    text = json.dumps(wide).encode()
    head = ("POST /compatibility/subjects/orders-value/versions/1 HTTP/1.1\r\nHost: x\r\n"
            f"X-Es-Key: {app.secret}\r\nContent-Length: {len(text)}\r\n\r\n").encode()
    checkers = [admin.broker.raw() for _ in range(12)]
    for each in checkers:
        each.send(head + text)

    def answered():
        return len(select.select([each.socket for each in checkers], [], [], 0)[0])

    assert admin.http.get("/readyz").status == 200
    assert register(admin, "small", record("Small")).status == 200
    assert answered() < 8
    for count in range(len(checkers)):  # An instrumented broker needs seconds for each check.
        until(lambda count=count: answered() > count)
