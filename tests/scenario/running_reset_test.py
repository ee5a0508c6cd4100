# SPDX-License-Identifier: Apache-2.0
"""POST /admin/reset-offsets takes effect for running members, whose commits cannot undo it."""
import struct
import threading
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import es01_members_test as es01
import pytest

from harness import Answer, HttpClient, queues, served
from harness.broker import Broker
from harness.es01 import Es01Error
from harness.kafka_errors import Errors
from harness.members import Member, commit, committed, settle
from harness.transactions import Producer, stable_offset_of
from harness.waiting import until

AT_START = {("orders", 0): 0, ("orders", 1): 0}


@pytest.fixture
def broker(make_broker: Any) -> Broker:
    started = make_broker("--group-initial-delay", "0ms", "--bind-binary", "127.0.0.1:0")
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
    assert commit_over_http(client, **join(client)) == 200
    assert commit_over_http(client, **member) == 409


def join_again(client: HttpClient, member: dict[str, Any]) -> dict[str, Any]:
    assert client.post("/groups/g/heartbeat", member).json["status"] == "unknown_member"
    return join(client)


def test_a_member_that_has_joined_again_commits_only_after_a_read(make_cluster: Any) -> None:
    cluster = make_cluster(3)
    clients = [node.client() for node in cluster]
    clients[0].create_topic("orders", 2)
    member = join(clients[0])
    for client in clients:
        assert reset(client).json["groups"] == 1
        assert client.get("/groups/g/offsets").json["offsets"] == {"orders": {"0": 0, "1": 0}}
        member = join_again(client, member)
        assert commit_over_http(client) == 409
        assert client.get("/groups/g/consume?topic=orders&partition=1").status == 200
        assert [commit_over_http(client, partition=p) for p in (0, 1)] == [409, 200]
        assert client.get("/groups/g/offsets").json["offsets"] == {"orders": {"0": 0, "1": 7}}
        assert commit_over_http(client) == 200


def test_one_members_read_does_not_count_for_the_next(broker: Broker) -> None:
    client = broker.client()
    members = [join(client), join(client)]
    assert reset(client).json["groups"] == 1
    for member in members:
        join_again(client, member)
        assert commit_over_http(client) == 409
        assert client.get("/groups/g/offsets").status == 200
    assert commit_over_http(client) == 200


def test_a_member_that_never_reads_its_commits_goes_on_in_the_end(make_broker: Any) -> None:
    client = make_broker("--coord-member-timeout", "1s").client()
    client.create_topic("orders", 2)
    until(lambda: join(client) and reset(client).json["groups"] == 1)
    until(lambda: join(client) and commit_over_http(client) == 200)


def test_a_reset_refuses_no_commit_for_another_topic(broker: Broker) -> None:
    client = broker.client()
    member = join(client)
    assert reset(client).json["groups"] == 1
    for fields in {}, member:
        assert commit_over_http(client, topic="other", **fields) == 200
    assert reset(client, "other").json["groups"] == 1  # The member is removed already.
    for fields in {}, member:
        for topic in "orders", "other":
            assert commit_over_http(client, topic=topic, **fields) == 409


@pytest.mark.parametrize("farewell", ["join", "leave"])
def test_a_removed_member_cannot_commit_before_it_joins(broker: Broker, farewell: str) -> None:
    client = broker.client()
    members = [join(client), join(client)]
    assert reset(client).json["groups"] == 1
    for member in members:
        assert client.post("/groups/g/heartbeat", member).json["status"] == "unknown_member"
    for member in members:
        assert commit_over_http(client) == 409
        if farewell == "join":
            join(client)
        else:
            client.post("/groups/g/leave", {"member_id": member["member_id"]})
    assert client.get("/groups/g/offsets").json["offsets"] == {"orders": {"0": 0, "1": 0}}
    assert commit_over_http(client) == 200


def test_the_next_coordinator_refuses_the_removed_members_too(make_broker: Any) -> None:
    broker = make_broker("--coord-member-timeout", "10m")
    broker.client().create_topic("orders", 2)
    removed = join(broker.client())
    assert reset(broker.client()).json["groups"] == 1
    for offset in 1, 2:
        broker.kill9()
        client = broker.start().client()
        assert commit_over_http(client, **removed) == commit_over_http(client) == 409
        successor = join(client)
        assert commit_over_http(client, **successor, offset=offset) == 200
        assert client.post("/groups/g/leave", {"member_id": successor["member_id"]}).status == 200
    assert committed(broker.kafka(), "g") == {("orders", 0): 2, ("orders", 1): 0}


def test_the_next_coordinator_accepts_a_nameless_commit_in_the_end(make_broker: Any) -> None:
    broker = make_broker("--coord-member-timeout", "1s")
    broker.client().create_topic("orders", 2)
    removed = join(broker.client())
    until(lambda: join(broker.client()) and reset(broker.client()).json["groups"] == 1)
    broker.kill9()
    client = broker.start().client()
    assert commit_over_http(client, **removed) == 409
    until(lambda: commit_over_http(client) == 200)


def test_a_streams_member_must_start_again(broker: Broker) -> None:
    served.configure(broker.kafka(), "g", streams_initial_rebalance_delay_ms=0)
    topology = {"Subtopologies": [{"SubtopologyId": "0", "SourceTopics": ["orders"]}]}
    [member] = served.settle(served.StreamsMember(broker.kafka(), Topology=topology))
    assert member.commit(0) == Errors.NONE
    assert reset(broker.client()).json["groups"] == 1
    assert member.commit(0) == member.beat() == Errors.UNKNOWN_MEMBER_ID
    assert committed(broker.kafka(), "g") == AT_START


def test_an_es01_member_must_start_again(broker: Broker) -> None:
    broker.client().create_topic("t")
    member = es01.Member(broker)
    row = struct.pack(">IHIQQ", 1, 0, 0, 7, 0)
    member.call(es01.MEMBER_COMMIT, row)
    assert reset(broker.client(), "t").json["groups"] == 1
    with pytest.raises(Es01Error, match="an admin reset"):
        member.call(es01.MEMBER_COMMIT, row)
    assert committed(broker.kafka(), "g") == {("t", 0): 0}
    es01.Member(broker).call(es01.MEMBER_COMMIT, row)
    assert committed(broker.kafka(), "g") == {("t", 0): 7}


@pytest.mark.parametrize("earlier", [None, "orders", "other"])
def test_an_open_transaction_does_not_undo_the_reset(broker: Broker, earlier: str | None) -> None:
    if earlier:
        assert commit_over_http(broker.client(), topic=earlier) == 200
    producer = Producer(broker.kafka())
    assert producer.send_offset("g", "orders", 9) == Errors.NONE
    assert producer.send_offset("g", "other", 9) == Errors.NONE
    assert reset(broker.client()).json["groups"] == 1
    assert producer.end(True) == Errors.NONE
    until(lambda: stable_offset_of(broker.kafka(), "g", "other") == (Errors.NONE, 9))
    assert stable_offset_of(broker.kafka(), "g", "orders") == (Errors.NONE, 0)


def test_a_lease_from_before_the_reset_finishes_no_job(broker: Broker) -> None:
    client = broker.client()
    client.create_topic("jobs")
    client.produce("jobs", "a", "b", "c")
    assert queues.ack(client, queues.take(client, 1)).status == 200
    leased, sharer = queues.take(client, 1), queues.Sharer(broker, "m")
    assert sharer.fetch(1) == [(2, 2, 1)]
    assert reset(client, "jobs").json["groups"] == 1
    assert queues.ack(client, leased, "accept", 0).status == 409
    assert sharer.acknowledge((2, 2, queues.ACCEPT)) == Errors.INVALID_RECORD_STATE
    assert queues.seen(queues.take(client)) == [("a", 1), ("b", 1), ("c", 1)]


def test_busy_workers_start_again(broker: Broker) -> None:
    client = broker.client()
    client.create_topic("jobs")
    for _ in range(5):
        client.produce("jobs", *["job"] * 1000)
    offsets: list[int] = []
    stopping = threading.Event()

    def work(worker: HttpClient) -> None:
        while not stopping.is_set():
            taken = worker.post("/groups/workers/take", {"topic": "jobs", "max_records": 1})
            if taken.status == 200 and taken.json["records"]:
                offsets.append(taken.json["records"][0]["offset"])
                queues.ack(worker, taken.json)

    with ThreadPoolExecutor() as pool:
        workers = [pool.submit(work, broker.client()) for _ in range(8)]
        try:
            for _ in range(20):
                until(lambda: len(offsets) > 40)
                offsets.clear()
                assert reset(client, "jobs").status == 200
                before = len(offsets)
                until(lambda: 0 in offsets, f"the first job after {before} others")
        finally:
            stopping.set()
    for each in workers:
        each.result()


def test_a_group_of_other_clients_is_named(broker: Broker) -> None:
    [member] = settle(Member(broker.kafka(), "workers", ProtocolType="connect"))
    assert member.commit({0: 5}) == commit(broker.kafka(), "g", {0: 5}) == [Errors.NONE]
    refused = reset(broker.client())
    assert refused.status == 409 and "group 'workers'" in refused.error
    assert member.heartbeat() == Errors.NONE
    assert committed(broker.kafka(), "g") == {("orders", 0): 0}


def test_a_surviving_node_refuses_the_removed_members_too(make_cluster: Any) -> None:
    cluster = make_cluster(3)
    cluster[1].client().create_topic("orders", 2)
    removed = join(cluster[1].client())
    assert reset(cluster[1].client()).json["groups"] == 1
    node_id = cluster[1].kafka().call("FindCoordinator", 3, Key="g")["NodeId"]
    cluster[node_id].stop()
    client = cluster[node_id % 3 + 1].client()
    until(lambda: client.get("/groups/g/offsets").status == 200)
    assert commit_over_http(client, **removed) == 409
    assert client.get("/groups/g/offsets").json["offsets"] == {"orders": {"0": 0, "1": 0}}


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
