# SPDX-License-Identifier: Apache-2.0
"""Groups behind two doors: one name space, one set of commits; restarts, owners, expiry, bounds."""
import pytest

from harness.kafka_errors import Errors
from harness.members import Member, assignment, commit, committed, describe, settle, subscription
from harness.transactions import Producer
from harness.waiting import until


@pytest.fixture
def start(make_broker):
    def make(*options, delay="0ms", partitions=3):
        broker = make_broker("--group-initial-delay", delay, "--group-min-session-timeout", "1ms",
                             *options)
        http = broker.admin() if "--auth" in options else broker.client()
        http.create_topic("orders", partitions)
        return broker

    return make


@pytest.fixture
def broker(start):
    return start()


def http_commit(client, group, partition, offset):
    return client.post(f"/groups/{group}/commit",
                       {"topic": "orders", "partition": partition, "offset": offset})


def http_join(client, group):
    return client.post(f"/groups/{group}/join", {"topics": ["orders"]})


def names(client):
    return [group["group"] for group in client.get("/groups").json["groups"]]


@pytest.mark.parametrize("ending", ["kill9", "stop"])
def test_members_go_on_after_a_restart_without_a_join(broker, ending):
    one, old = settle(Member(broker.kafka(), "g"), Member(broker.kafka(), "g", "static"))
    two = Member(broker.kafka(), "g", "static")
    two.join()
    one.commit({0: {"CommittedOffset": 5, "CommittedLeaderEpoch": 2, "CommittedMetadata": "m"}})

    def everything(kafka):
        return describe(kafka, "g"), kafka.call("OffsetFetch", 7, GroupId="g", Topics=None)

    before = everything(one.kafka)
    getattr(broker, ending)()
    broker.start()
    one.kafka = two.kafka = old.kafka = broker.kafka()
    assert everything(one.kafka) == before
    assert [one.heartbeat(), two.heartbeat(), *two.commit({1: 1}), old.heartbeat()] == [
        Errors.NONE, Errors.NONE, Errors.NONE, Errors.FENCED_INSTANCE_ID]
    assert two.sync()["Assignment"] == assignment(orders=[1])


def test_a_stop_answers_a_waiting_join_and_the_last_generation_comes_back(broker):
    [one] = settle(Member(broker.kafka(), "g"))
    two = Member(broker.kafka(), "g")
    two.begin_join()
    until(one.heartbeat)
    broker.process.terminate()
    assert two.end_join()["ErrorCode"] == Errors.COORDINATOR_NOT_AVAILABLE
    assert broker.wait_exit() == 0
    one.kafka = broker.start().kafka()
    assert one.heartbeat() == Errors.NONE


def test_a_member_that_hangs_up_within_its_join_falls_silent(broker):
    [one] = settle(Member(broker.kafka(), "g"))
    two = Member(broker.kafka(), "g", SessionTimeoutMs=1)
    two.begin_join()
    until(one.heartbeat)
    two.kafka.close()
    until(lambda: len(describe(one.kafka, "g")["Members"]) == 1)
    assert one.join()["GenerationId"] == 2


def test_members_that_start_together_share_the_first_generation(start):
    broker = start(delay="1500ms")
    members = [Member(broker.kafka(), "g") for _ in range(3)]
    for member in members:
        member.begin_join()
    assert [member.end_join()["GenerationId"] for member in members] == [1, 1, 1]


def test_both_doors_have_the_same_commits(broker, client):
    kafka = broker.kafka()
    assert commit(kafka, "g", {0: 4, 2: 6}) == [Errors.NONE, Errors.NONE]
    assert http_commit(client, "g", 1, 5).status == 200
    assert commit(kafka, "g", {2: -1}) == [Errors.NONE]
    assert client.get("/groups/g/offsets").json == {"offsets": {"orders": {"0": 4, "1": 5}}}
    assert committed(kafka, "g") == {("orders", 0): 4, ("orders", 1): 5, ("orders", 2): -1}
    client.delete("/topics/orders")
    client.create_topic("orders")
    assert committed(kafka, "g") == {}


def test_a_group_keeps_its_generations_from_one_kind_to_the_other(broker, client):
    kafka = broker.kafka()
    [one] = settle(Member(kafka, "g"))
    assert client.get("/groups").json["groups"] == \
        [{"group": "g", "members": 1, "generation": 1, "topics": ["orders"]}]
    assert b'esker_group_rebalances_total{group="g"} 1\n' in client.get("/metrics").body
    for answer in http_commit(client, "g", 0, 1), client.delete("/groups/g"):
        assert answer.status == 409 and "Kafka" in answer.error
    one.leave()
    expected = Member(kafka, "g", ProtocolType="connect")
    assert expected.join(9)["ErrorCode"] == Errors.MEMBER_ID_REQUIRED
    served = http_join(client, "g").json
    assert served["generation"] == 3
    assert [expected.join()["ErrorCode"], *commit(kafka, "g", {0: 1})] == [
        Errors.INCONSISTENT_GROUP_PROTOCOL, Errors.UNKNOWN_MEMBER_ID]
    [shown] = describe(kafka, "g")["Members"]
    assert (shown["MemberId"], shown["MemberMetadata"], shown["MemberAssignment"]) == \
        (served["member_id"], subscription("orders"), assignment(orders=[0, 1, 2]))
    client.post("/groups/g/leave", served)
    assert Member(kafka, "g").join()["GenerationId"] == 5


def test_names_that_a_path_cannot_hold_make_no_group(broker, client):
    kafka = broker.kafka()
    for name in ".", "..", "", "x" * 201, "a\n":
        assert [Member(kafka, name).join(9)["ErrorCode"], *commit(kafka, name, {0: 1})] == [
            Errors.INVALID_GROUP_ID, Errors.INVALID_GROUP_ID]
        assert describe(kafka, name)["GroupState"] == "Dead"
    for name in "%2E", "%2E%2E":
        for answer in http_join(client, name), http_commit(client, name, 0, 1):
            assert answer.status == 400 and "'..'" in answer.error
    assert http_commit(client, "...", 0, 1).status == 200
    assert names(client) == ["..."]


def test_only_groups_and_transactions_have_a_coordinator(broker):
    for kind, code, node in (0, Errors.NONE, 1), (1, Errors.NONE, 1), (2, Errors.INVALID_REQUEST,
                                                                       -1):
        answer = broker.kafka().call("FindCoordinator", 6, KeyType=kind, CoordinatorKeys=["x"])
        assert [(c["ErrorCode"], c["NodeId"]) for c in answer["Coordinators"]] == [(code, node)]


def test_a_group_is_closed_to_other_keys(start):
    broker = start("--auth", "required")
    admin = broker.admin()
    admin.create_topic("secret")

    def connect(secret):
        kafka = broker.kafka()
        kafka.call("SaslHandshake", 1, Mechanism="PLAIN")
        assert kafka.call("SaslAuthenticate", 2, AuthBytes=f"\0u\0{secret}")["ErrorCode"] == \
            Errors.NONE
        return kafka

    key = {"name": "k", "acls": [{"action": "read", "topic_prefix": "orders"}]}
    secrets = [admin.post("/admin/keys", key).json["secret"] for _ in range(2)]
    own, other, root = map(connect, [*secrets, broker.bootstrap_key()])
    claim = {"topic": "orders", "partition": 0, "offset": 1}
    assert admin.post("/groups/roots/commit", claim).status == 200
    [one] = settle(Member(own, "g"))
    one.kafka = other
    assert [
        one.join()["ErrorCode"], one.sync()["ErrorCode"], one.heartbeat(), one.leave(),
        *one.commit({0: 1}), *commit(other, "roots", {0: 2}), describe(other, "g")["ErrorCode"],
        other.call("FindCoordinator", 3, Key="g")["ErrorCode"],
        other.call("OffsetFetch", 7, GroupId="g", Topics=None)["ErrorCode"],
        other.call("OffsetDelete", 0, GroupId="g")["ErrorCode"],
        other.call("DeleteGroups", 2, GroupsNames=["g"])["Results"][0]["ErrorCode"],
    ] == [Errors.GROUP_AUTHORIZATION_FAILED] * 11
    assert [len(kafka.call("ListGroups", 5)["Groups"]) for kafka in (own, other, root)] == [1, 0, 2]
    assert [broker.client(key=s).get("/groups/g/offsets").status for s in secrets] == [200, 403]
    one.kafka = own
    assert one.leave() == Errors.NONE
    assert [commit(kafka, "g", {0: 1}, topic="secret") for kafka in (own, root)] == [
        [Errors.TOPIC_AUTHORIZATION_FAILED], [Errors.NONE]]
    assert committed(own, "g") == {}
    asked = [{"Name": "secret", "PartitionIndexes": [0]}]
    [found] = own.call("OffsetFetch", 7, GroupId="g", Topics=asked)["Topics"][0]["Partitions"]
    assert (found["ErrorCode"], found["CommittedOffset"]) == (Errors.TOPIC_AUTHORIZATION_FAILED, -1)


def test_commits_of_kafka_clients_expire_once_their_group_is_empty(start):
    broker = start("--offsets-retention", "100ms")
    kafka, client = broker.kafka(), broker.client()
    [one] = settle(Member(kafka, "alive"))
    one.commit({0: 1})
    commit(kafka, "longer", {0: 1}, 4, RetentionTimeMs=3600000)
    http_commit(client, "mixed", 0, 1)
    commit(kafka, "mixed", {1: 1})
    for _ in range(2):  # the second time, a whole round has passed since the others were due
        assert commit(kafka, "brief", {0: 1}) == [Errors.NONE]
        until(lambda: "brief" not in names(client))
    for group in "alive", "longer", "mixed":
        assert committed(kafka, group) == {("orders", 0): 1}
    one.leave()
    until(lambda: "alive" not in names(client))
    broker.kill9()
    assert names(broker.start().client()) == ["longer", "mixed"]


def test_a_commit_of_many_partitions_is_one_entry(start):
    broker = start(partitions=900)

    def entries():
        rows = broker.client().get("/raft").json["partitions"]
        return sum(row["last_index"] for row in rows if 1 <= row["group_id"] <= 16)

    before = entries()
    assert commit(broker.kafka(), "g", {p: p for p in reversed(range(900))}) == [Errors.NONE] * 900
    assert entries() == before + 1
    broker.kill9()
    assert committed(broker.start().kafka(), "g") == {("orders", p): p for p in range(900)}


def test_members_commits_and_answers_have_bounds(start):
    broker = start("--memory", "64MiB", "--shards", "1", partitions=250)
    kafka = broker.kafka()
    heavy = [Member(kafka, f"g{i}", Protocols=[{"Name": "p", "Metadata": bytes(1500000)}])
             for i in range(3)]
    assert [member.join()["ErrorCode"] for member in heavy] == [
        Errors.NONE, Errors.NONE, Errors.COORDINATOR_NOT_AVAILABLE]
    heavy[0].leave()
    assert heavy[2].join()["ErrorCode"] == Errors.NONE
    heavy[2].sync()
    found = kafka.call("DescribeGroups", 5, Groups=["g2"] * 1000)["Groups"]
    assert [found[0]["ErrorCode"], found[30]["ErrorCode"], len(found)] == [
        Errors.NONE, Errors.COORDINATOR_NOT_AVAILABLE, 1000]

    long = {p: {"CommittedMetadata": "m" * 4096} for p in range(250)}
    assert [commit(kafka, f"c{i}", long)[0] for i in range(9)] == \
        [Errors.NONE] * 8 + [Errors.INVALID_COMMIT_OFFSET_SIZE]
    assert commit(kafka, "c0", long)[0] == Errors.NONE  # no growth
    kafka.call("DeleteGroups", 2, GroupsNames=["c0"])
    assert commit(kafka, "c8", long)[0] == Errors.NONE
    again = [{"Name": "orders", "PartitionIndexes": [0] * 10000}]
    assert kafka.call("OffsetFetch", 7, GroupId="c8", Topics=again)["ErrorCode"] == \
        Errors.COORDINATOR_NOT_AVAILABLE


def test_the_offsets_of_an_open_transaction_make_a_name_a_consumer_group(broker, client):
    client.produce("orders", *[{"value": "job", "partition": 0}] * 10)
    producer = Producer(broker.kafka())
    assert producer.send_offset("workers", "orders", 8) == Errors.NONE
    client, producer.kafka = broker.restart().client(), broker.kafka()
    take = {"topic": "orders", "max_records": 100}
    refusal = client.post("/groups/workers/take", take)
    assert refusal.status == 409 and "is a consumer group" in refusal.error
    assert producer.end(False) == Errors.NONE
    assert len(client.post("/groups/workers/take", take).json["records"]) == 10
    assert producer.send_offset("workers", "orders", 8) != Errors.NONE
