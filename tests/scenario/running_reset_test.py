# SPDX-License-Identifier: Apache-2.0
"""POST /admin/reset-offsets takes effect for running members, whose commits cannot undo it."""
from typing import Any

import pytest

from harness import Answer, HttpClient, served
from harness.broker import Broker
from harness.kafka_errors import Errors
from harness.members import Member, commit, committed, settle

AT_START = {("orders", 0): 0, ("orders", 1): 0}


@pytest.fixture
def broker(make_broker: Any) -> Broker:
    started = make_broker("--group-initial-delay", "0ms")
    started.client().create_topic("orders", 2)
    started.client().create_topic("other")
    return started


def reset(client: HttpClient, topic: str = "orders") -> Answer:
    return client.post("/admin/reset-offsets", {"topic": topic})


def join(client: HttpClient) -> dict[str, Any]:
    joined = client.post("/groups/g/join", {"topics": ["orders"]}).json
    return {name: joined[name] for name in ("member_id", "generation")}


def commit_over_http(client: HttpClient, **fields: Any) -> int:
    body = {"topic": "orders", "partition": 0, "offset": 7, **fields}
    return client.post("/groups/g/commit", body).status


@pytest.mark.parametrize("instance", [None, "static"])
def test_a_classic_member_must_start_again(broker: Broker, instance: str | None) -> None:
    [member] = settle(Member(broker.kafka(), "g", instance))
    assert member.commit({0: 5}) == [Errors.NONE]
    assert reset(broker.client(), "other").json["groups"] == 0
    assert member.heartbeat() == Errors.NONE
    assert reset(broker.client()).json["groups"] == 1
    assert member.commit({0: 7}) == [Errors.UNKNOWN_MEMBER_ID]
    broker.kill9()
    member.kafka = broker.start().kafka()
    assert member.heartbeat() == Errors.UNKNOWN_MEMBER_ID
    assert committed(member.kafka, "g") == AT_START
    [successor] = settle(Member(broker.kafka(), "g", instance))
    assert successor.commit({0: 1}) == [Errors.NONE]


def test_a_member_of_the_consumer_protocol_must_start_again(broker: Broker) -> None:
    [member] = served.settle(served.Consumer(broker.kafka()))
    assert reset(broker.client()).json["groups"] == 1  # It has not committed yet.
    assert member.commit(0) == Errors.UNKNOWN_MEMBER_ID
    assert member.beat() == Errors.UNKNOWN_MEMBER_ID
    assert committed(broker.kafka(), "g") == AT_START
    member.epoch, member.owned["TopicPartitions"] = 0, []
    served.settle(member)
    assert member.commit(0) == Errors.NONE


def test_the_page_that_an_http_member_has_in_work_is_not_committed(broker: Broker) -> None:
    client = broker.client()
    member = join(client)
    assert commit_over_http(client, **member) == 200
    assert reset(client).json["groups"] == 1
    assert commit_over_http(client, **member) == commit_over_http(client) == 409
    assert client.post("/groups/g/heartbeat", member).json["status"] == "unknown_member"
    assert committed(broker.kafka(), "g") == AT_START
    assert commit_over_http(client, **join(client)) == commit_over_http(client) == 200
    assert commit_over_http(client, **member) == 409


def test_a_group_of_other_clients_is_named(broker: Broker) -> None:
    [member] = settle(Member(broker.kafka(), "workers", ProtocolType="connect"))
    assert member.commit({0: 5}) == commit(broker.kafka(), "g", {0: 5}) == [Errors.NONE]
    refused = reset(broker.client())
    assert refused.status == 409 and "group 'workers'" in refused.error
    assert member.heartbeat() == Errors.NONE
    assert committed(broker.kafka(), "g") == {("orders", 0): 0}


def test_every_node_resets_a_running_group(make_cluster: Any) -> None:
    cluster = make_cluster(3)
    cluster[1].client().create_topic("orders", 2)
    for node in cluster:
        client = node.client()
        member = join(client)
        assert commit_over_http(client, **member) == 200
        assert reset(client).json["groups"] == 1
        assert commit_over_http(client, **member) == 409
        assert client.get("/groups/g/offsets").json["offsets"] == {"orders": {"0": 0, "1": 0}}
