# SPDX-License-Identifier: Apache-2.0
"""What an operator finds of refused requests: counters by status and key, and lines in the log."""
import base64
import concurrent.futures
import re

import pytest

from harness.es01 import Es01Client, produce_payload, record
from harness.kafka_errors import Errors
from harness.logins import sasl

PAGE = re.compile(r'^esker_(requests|key)_refused_total\{(?:door|key_id)="([^"]*)",'
                  r'status="(\d+)"\} (\d+)$', re.MULTILINE)


def refusals(client):
    """{(door or key, status): count} of those that are not 0."""
    page = client.get("/metrics").body.decode()
    return {(who, status): int(count) for _, who, status, count in PAGE.findall(page)
            if count != "0"}


def test_refusals_are_counted_and_logged(make_broker):
    broker = make_broker("--auth", "required", "--bind-binary", "127.0.0.1:0")
    admin = broker.client(key=(broker.data_dir / "bootstrap.key").read_text().strip())
    admin.create_topic("orders")
    key = admin.post("/admin/keys", {
        "name": "reader", "acls": [{"action": "read", "topic_prefix": "orders"}]}).json
    reader = broker.client(key=key["secret"])
    body = {"records": [{"value": "v"}]}
    for _ in range(3):
        assert reader.post("/topics/orders/produce", body).status == 403
    assert broker.client().get("/topics").status == 401
    with Es01Client(broker.door("binary"), token=key["secret"].encode()) as binary:
        assert "write" in binary.error(1, produce_payload("orders", [record(b"v")]))
    assert refusals(admin) == {("http", "401"): 1, ("http", "403"): 3, ("es01", "403"): 1,
                               (key["key_id"], "403"): 4}
    lines = broker.events("request-refused")
    assert 1 <= len(lines) <= 5  # one a second, for each door and shard
    line = broker.events("request-refused", door="http", status="403")[0]
    assert (line["operation"], line["key"], line["peer"], line["level"]) == (
        "produce", key["key_id"], "127.0.0.1", "warn")
    assert line["user"] == "reader"


@pytest.mark.parametrize(("name", "logged"), [("ann", "ann"), ("nobody", "")])
def test_a_401_names_the_user_if_that_user_exists(make_broker, name, logged):
    broker = make_broker("--auth", "required")
    assert broker.admin().post("/admin/users", {"name": "ann", "password": "a" * 12}).status == 201
    basic = base64.b64encode(f"{name}:wrong".encode()).decode()
    answer = broker.client().post("/sessions", headers={"authorization": f"Basic {basic}"})
    assert answer.status == 401
    assert sasl(broker.kafka(), "wrong", name)["ErrorCode"] == Errors.SASL_AUTHENTICATION_FAILED
    for door in "http", "kafka":
        assert broker.wait_for_event("request-refused", door=door, status="401")["user"] == logged


def test_members_without_a_commit_show_how_far_they_are_behind(client):
    client.create_topic("orders", 2)
    client.produce("orders", *[{"value": "v", "partition": 0}] * 5)
    client.produce("orders", *[{"value": "v", "partition": 1}] * 3)
    client.post("/groups/g/join", {"topics": ["orders"]})
    client.post("/groups/g/commit", {"topic": "orders", "partition": 1, "offset": 1})
    page = client.get("/metrics").body.decode()
    lag = re.findall(r'esker_group_lag_records\{group="g",topic="orders",partition="(\d)"\} (\d)',
                     page)
    assert lag == [("0", "5"), ("1", "2")]
    committed = re.findall(r'esker_group_committed_offset\{.*partition="(\d)"\} (\d)', page)
    assert committed == [("1", "1")]


def test_a_full_group_is_not_a_lacking_grant(make_broker):
    broker = make_broker("--coord-member-timeout", "10m")
    broker.client().create_topic("orders")

    def join(times):
        client = broker.client()
        return [client.post("/groups/g/join", {"topics": ["orders"]}).status for _ in range(times)]

    with concurrent.futures.ThreadPoolExecutor(40) as pool:
        for statuses in pool.map(join, [50] * 40):
            assert statuses == [200] * 50
    answer = broker.client().post("/groups/g/join", {"topics": ["orders"]})
    assert answer.status == 409
    assert answer.error == ("the group is full: at most 2000 members and 2000000 partitions; "
                            "split it into several groups")
