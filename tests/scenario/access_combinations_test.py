# SPDX-License-Identifier: Apache-2.0
"""Access control where it meets other features: idle ACLs, redrives, expiries and the log."""
import time

import pytest
from acl_enforcement_test import commits
from acl_tools_test import check
from oidc_providers_test import add_acl

from harness import dead_letters, queues
from harness.access import Admin
from harness.kafka import frame
from harness.kafka_errors import Errors
from harness.raw import RawConnection
from harness.transactions import Producer
from harness.waiting import until


@pytest.fixture
def admin(make_broker):
    return Admin(make_broker("--auth", "required", "--bind-binary", "127.0.0.1:0"))


def test_an_acl_for_a_group_of_users_reserves_nothing_while_groups_are_off(admin):
    admin.http.create_topic("orders")
    app = admin.add_user("app", "write:orders")
    for resource in ("group", "transactional_id"):
        add_acl(admin, "shop", "All", resource, "shop*")
    admin.allow("ann", "Read", "group", "shop.ann*")
    assert commits(admin, app, "shop.app") and not commits(admin, app, "shop.ann")
    assert Producer(app.kafka, "shop.app").code == Errors.NONE


def test_the_owner_of_a_queue_can_redrive_after_an_admin_has(admin):
    admin.http.create_topic("jobs")
    app = admin.add_user("app", "write:*").http
    queues.take(app)
    dead_letters.enable(admin.http)
    app.produce("jobs", "job")
    for count, client in enumerate([admin.http, app, admin.http], start=1):
        assert queues.ack(app, queues.take(app), "reject").status == 200
        dead_letters.wait_for_dead(app, count)
        response = client.post("/groups/workers/redrive", {})
        assert response.status == 200, response


def test_a_user_without_rights_cannot_flood_the_audit_trail(admin):
    eve = admin.add_user("eve")
    http = RawConnection(admin.broker.address)
    over_http = ("DELETE /groups/none HTTP/1.1\r\nhost: esker\r\n"
                 f"authorization: Bearer {eve.secret}\r\n\r\n")
    over_kafka = frame("DeleteGroups", 2, {"GroupsNames": ["none"]})

    def is_counted(operation, connection, request, receive):
        """The requests are pipelined, because a slow client could stay below the limit's rate."""
        connection.send(request * 150)
        for _ in range(150):
            receive()
        return any(event["more"] for event in admin.broker.events("audit", operation=operation))

    until(lambda: is_counted("group_delete", http, over_http,
                             lambda: http.read_until(b"HTTP/1.1 404")))
    until(lambda: is_counted("DeleteGroups", eve.kafka.raw, over_kafka, eve.kafka.read_frame))


def test_a_request_that_names_nothing_is_no_administrative_act(admin):
    eve = admin.add_user("eve")
    for api in ("CreateAcls", "DeleteAcls", "DeleteGroups", "DeleteTopics", "CreateTopics"):
        eve.kafka.call(api, 2)
    admin.http.create_topic("last")
    admin.broker.wait_for_event("audit", operation="topic_create")
    events = admin.broker.events("audit", name="eve", status=200)
    assert [event["operation"] for event in events] == ["login"]


def test_a_session_and_a_check_know_the_expiry_of_a_key(admin):
    expires_ms = int(time.time() + 3600) * 1000
    app = admin.add_user("app", "read:*", expires_ms=expires_ms)
    assert app.http.post("/sessions").json["expires_at_ms"] == expires_ms
    assert check(admin.http, "app", "read", "topic", "orders").json["allowed"]
    until(lambda: admin.http.post("/admin/keys", {
        "name": "brief", "acls": [{"action": "read", "topic_prefix": "*"}],
        "expires_ms": int(time.time() * 1000) + 300}).status == 201)
    until(lambda: not check(admin.http, "brief", "read", "topic", "orders").json["allowed"])


def test_no_user_gets_the_name_that_means_everybody_in_acls(admin):
    assert admin.http.post("/admin/users", {"name": "*", "password": "x"}).status == 400
