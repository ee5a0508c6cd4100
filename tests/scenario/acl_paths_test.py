# SPDX-License-Identifier: Apache-2.0
"""No route reveals or changes what a DENY forbids, and every administrative change is audited."""
import re
import tomllib

import pytest
from acl_enforcement_test import http_commit, kafka_commit
from acl_tools_test import check

from compare import acl_kinds
from compare.session import served
from harness.access import DENY, Admin, acl
from harness.broker import ROOT
from harness.transactions import Producer

ROUTES = tomllib.loads((ROOT / "definitions/routes.toml").read_text())["route"]
TYPES = ("topic", "group", "transactional_id")
INT = {"schema": '"int"'}
PARTITION = {"topic": "orders", "partition": 0}
BODIES = {"commit": PARTITION | {"offset": 0}, "take": {"topic": "orders"},
          "ack": {"lease": "l_0000000000000002"}, "group_join": {"topics": ["orders"]},
          "group_heartbeat": {"member_id": "m", "generation": 1}, "group_leave": {"member_id": "m"},
          "queue_create": {"topic": "orders"},
          "group_seek": {"to": "end"}, "subject_register": INT, "subject_look_up": INT}
QUERIES = {"group_consume": "?topic=orders&partition=0", "group_assignment": "?member_id=m"}


@pytest.fixture
def admin(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    for topic in ("orders", "hidden"):
        admin.http.create_topic(topic)
        admin.http.produce(topic, "v")
    return admin


def call(user, route, name):
    path = re.sub(r":(topic|group|subject)|(?<=transactions/):id", name, route["path"])
    path = re.sub(r":\w+", "1", path) + QUERIES.get(route["operation"], "")
    body = BODIES.get(route["operation"], {}) if route["body"] else None
    return user.http.request(route["method"], path, body)


def test_no_route_reveals_or_changes_a_denied_resource(admin):
    eve = admin.add_user("eve", "write:*")
    admin.create(acl("eve", "All"), *(acl("eve", "All", kind, "*") for kind in TYPES))
    for name in ("hidden", "orders"):
        assert admin.http.post(f"/subjects/{name}/versions", INT).json["id"] == 1
        member = eve.http.post(f"/groups/{name}/join", {"topics": ["hidden", "orders"]}).json
        assert eve.http.put(f"/groups/{name}/config", {"consumer.session.timeout.ms": 50000}).json
    Producer(admin.kafka, "hidden").send("hidden", "v")
    admin.create(*(acl("eve", "All", kind, "hidden", permission=DENY) for kind in TYPES))
    for route in ROUTES:
        if re.search(r":(topic|group|subject)|transactions/:id", route["path"]):
            assert call(eve, route, "hidden").status == 403, route
        if route["method"] == "GET" and route["operation"] not in (
                "tail", "acl_list", "openapi", "console"):
            assert b"hidden" not in call(eve, route, "orders").body, route
    guid = eve.http.post("/subjects/orders/versions", INT).json["guid"]
    by_guid = eve.http.get(f"/schemas/guids/{guid}")
    assert by_guid.status == 200 and b"hidden" not in by_guid.body
    assignment = eve.http.get(f"/groups/orders/assignment?member_id={member['member_id']}")
    assert assignment.json["assignment"] == [PARTITION]
    move = {"topic": "hidden", "partition": 0, "nodes": [1]}
    assert eve.http.post("/cluster/moves", move).status == 403
    resources = eve.kafka.call("ListConfigResources", 1, ResourceTypes=[2, 32])["ConfigResources"]
    assert [row["ResourceName"] for row in resources] == ["orders", "orders"]


def test_a_deny_of_describe_configs_hides_the_settings_in_every_response(admin):
    eve = admin.add_user("eve")
    for kind in ("topic", "group"):
        admin.allow("eve", "All", kind, "*")
        admin.deny("eve", "DescribeConfigs", kind, "*")
    for config in (eve.http.get("/topics/orders").json["config"],
                   eve.http.put("/topics/orders/config", {"retention_ms": 99999}).json,
                   eve.http.post("/topics", {"name": "new"}).json["config"]):
        assert set(config) <= {"partitioner"}
    admin.http.create_topic("dlq.q", errors_deadletterqueue_group_enable=True)
    assert eve.http.post("/groups/q/take", {"topic": "orders"}).status == 200
    settings = {"errors.deadletterqueue.topic.name": "dlq.q"}
    assert eve.http.put("/groups/q/config", settings).json == {}
    for path, text in (("/groups/q/queue", b"dlq.q"), ("/topics?totals=1", b"cleanup_policy")):
        assert [text in user.http.get(path).body for user in (admin, eve)] == [True, False]


def test_acknowledging_a_whole_lease_needs_read_on_its_topic(admin):
    worker = admin.add_user("worker", "write:hidden")
    admin.allow("worker", "All", "topic", "orders")
    leases = {topic: worker.http.post("/groups/q/take", {
        "topic": topic, "from": "earliest", "lease_ms": 600000}).json["lease"]
        for topic in ("orders", "hidden")}

    def ack(topic, action):
        return worker.http.post("/groups/q/ack", {"lease": leases[topic], "action": action}).status

    assert ack("hidden", "renew") == 200
    admin.deny("worker", "Read", "topic", "hidden")
    assert {ack("hidden", action) for action in ("renew", "reject", "release", "accept")} == {403}
    assert ack("orders", "renew") == 200
    admin.remove("orders")
    assert ack("orders", "renew") == 403
    assert admin.http.get("/groups/q/queue").json["in_flight"] == 2


def test_the_check_agrees_with_the_request(admin):
    ops, view = admin.add_user("ops", "read:*"), "__consumer_offsets"
    admin.create(acl("ops", "Delete"), acl("ops", "Create"),
                 acl("ops", "Delete", "topic", "hidden", permission=DENY))
    for expected, question, is_done in (
            (True, ("delete", "topic", "orders"), ops.http.delete("/topics/orders").status == 200),
            (False, ("delete", "topic", "hidden"), ops.http.delete("/topics/hidden").status == 200),
            (False, ("create", "topic", view),
             ops.http.post("/topics", {"name": view}).status == 201),
            (False, ("read", "topic", view), not ops.kafka.fetch(view)["ErrorCode"]),
            (False, ("alter_configs", "group", "g"),
             ops.http.put("/groups/g/config", {}).status == 200)):
        assert check(admin.http, "ops", *question).json["allowed"] == is_done == expected, question


# The audit trail


def audited(admin, **fields):
    """Returns the lines so far. The log is complete once the broker has stopped."""
    admin.broker.stop()
    return [(line["operation"], line["target"], line["status"])
            for line in admin.broker.events("audit", **fields) if line["operation"] != "login"]


def test_changes_of_a_group_are_audited_and_ordinary_work_is_not(admin):
    app = admin.add_user("app", "write:orders")
    app.http.produce("orders", "v")
    assert http_commit(app, "g") and http_commit(app, "h")
    app.http.post("/groups/g/seek", {"to": "end", "dry_run": True})
    app.http.post("/groups/g/seek", {"to": "end"})
    app.http.put("/groups/g/config", {"consumer.session.timeout.ms": 50000})
    app.http.delete("/groups/g")
    for _ in range(3):
        kafka_commit(app, "k")
    for group in ("k", "none"):
        app.kafka.call("OffsetDelete", 0, GroupId=group, Topics=[
            {"Name": "orders", "Partitions": [{"PartitionIndex": 9}, {}]}])
    app.kafka.call("DeleteGroups", 2, GroupsNames=["none", "neither", "h"])
    app.kafka.call("CreateTopics", 7, Topics=[], validateOnly=True)
    lines = audited(admin, name="app")
    assert lines[:6] == [
        ("group_seek", "/groups/g/seek", 200), ("group_configure", "/groups/g/config", 200),
        ("group_delete", "/groups/g", 200), ("OffsetCommit", "k", 200),
        ("OffsetDelete", "k,orders", 200), ("OffsetDelete", "none,orders", 404)]
    # The groups are deleted concurrently, and only the failure that ends first is audited.
    assert sorted(lines[6:]) in [[("DeleteGroups", "h", 200), ("DeleteGroups", name, 404)]
                                 for name in ("none", "neither")]


def test_every_administrative_route_and_api_is_audited(admin):
    routes = [route for route in ROUTES if route.get("audit", route["method"] != "GET")]
    apis = {label.split()[0] for label in acl_kinds.requests({})
            if re.match("Create|Delete|Alter|Incremental|Elect|Write|OffsetDelete", label)}
    for route in routes:
        call(admin, route, "none")
    for api in apis:
        admin.kafka.call(api, served(api)[-1])
    assert {line[0] for line in audited(admin)} >= apis | {route["operation"] for route in routes}
