# SPDX-License-Identifier: Apache-2.0
"""Groups in which the broker assigns: Kafka's consumers, alone and beside members over HTTP and
classic ones. What Kafka can judge is in tests/compare/served.py."""
import pytest

from harness import members as classic
from harness.kafka_errors import Errors
from harness.served import Consumer, configure, describe, settle
from harness.waiting import until


@pytest.fixture
def start(make_broker):
    def make(*options):
        broker = make_broker("--group-initial-delay", "0ms", "--coord-member-timeout", "1h",
                             *options)
        (broker.admin() if "--auth" in options else broker.client()).create_topic("orders", 4)
        return broker

    return make


@pytest.fixture
def broker(start):
    return start()


@pytest.fixture
def kafka(broker):
    return broker.kafka()


class HttpMember:
    def __init__(self, client):
        self.client = client
        self.told = client.post("/groups/g/join", {"topics": ["orders"]}).json

    def beat(self):
        return self.client.post("/groups/g/heartbeat", self.told).json["status"]

    def fetch(self):
        self.told = self.client.get(f"/groups/g/assignment?member_id={self.told['member_id']}").json
        return [place["partition"] for place in self.told["assignment"]]


def group_type(kafka):
    return kafka.call("ListGroups", 5)["Groups"][0]["GroupType"]


@pytest.mark.parametrize("ending", ["kill9", "stop"])
def test_a_partition_moves_when_its_holder_let_go_also_across_a_restart(broker, kafka, ending):
    [one], two = settle(Consumer(kafka)), Consumer(kafka)
    assert [two.beat(), one.beat(), one.beat(TopicPartitions=None)] == [Errors.NONE] * 3
    before = describe(kafka)
    getattr(broker, ending)()
    one.kafka = two.kafka = broker.start().kafka()
    assert describe(one.kafka) == before
    assert [two.beat(), two.partitions, one.partitions, one.commit(3)] == [
        Errors.NONE, [], [0, 1], Errors.NONE]
    assert two.answer["HeartbeatIntervalMs"] == 100
    assert [one.beat(), two.beat(), two.partitions] == [Errors.NONE, Errors.NONE, [2, 3]]
    assert [one.commit(0, epoch=1), one.commit(3, epoch=1)] == [
        Errors.NONE, Errors.STALE_MEMBER_EPOCH]
    assert [two.beat(MemberEpoch=-1), one.beat(), one.partitions] == [
        Errors.NONE, Errors.NONE, [0, 1, 2, 3]]
    assert one.commit(3, epoch=1) == Errors.STALE_MEMBER_EPOCH  # another had it in between


def test_heartbeats_at_rest_write_nothing(kafka, client):
    def entries():
        return sum(row["last_index"] for row in client.get("/raft").json["partitions"])

    members = settle(Consumer(kafka), Consumer(kafka))
    before = entries()
    for member in members * 5:
        assert member.beat() == member.beat(**member.joining) == Errors.NONE
    assert entries() == before


def test_http_and_kafka_members_share_assignment_and_generation(kafka, client):
    first, consumer = HttpMember(client), Consumer(kafka)
    assert [consumer.beat(), first.beat(), consumer.beat(), consumer.partitions] == \
        [Errors.NONE, "rebalance_required", Errors.NONE, []]
    assert [first.fetch(), consumer.beat(), consumer.partitions] == [[0, 1], Errors.NONE, [2, 3]]
    shown = client.get("/groups/g").json
    assert (shown["kind"], shown["state"]) == ("served", "stable")
    assert shown["generation"] == consumer.epoch == first.told["generation"]
    assert [p["member_id"] for p in shown["partitions"][1:3]] == \
        [first.told["member_id"], consumer.id]
    assert [m["SubscribedTopicNames"] for m in describe(kafka)["Members"]] == [["orders"]] * 2
    client.post("/groups/g/leave", first.told)
    settle(consumer)
    second = HttpMember(client)
    assert [second.fetch(), consumer.beat(), second.beat()] == [[], Errors.NONE, "ok"]
    assert [consumer.beat(), second.beat(), second.fetch()] == [
        Errors.NONE, "rebalance_required", [2, 3]]
    assert [consumer.beat(MemberEpoch=-1), second.fetch(), second.beat()] == [
        Errors.NONE, [0, 1, 2, 3], "ok"]


def test_classic_members_move_over_and_back(kafka, broker):
    old = classic.Member(kafka, "g")
    old.join()
    old.sync({old.id: classic.assignment(orders=[0, 1, 2, 3])})
    new = Consumer(kafka)
    assert [new.beat(), new.partitions, old.heartbeat(), *old.commit({3: 1})] == [
        Errors.NONE, [], Errors.REBALANCE_IN_PROGRESS, Errors.NONE]
    broker.kill9()
    kafka = old.kafka = new.kafka = broker.start().kafka()
    assert (old.join()["Leader"], group_type(kafka)) == ("", "consumer")
    assert old.sync()["Assignment"] == classic.assignment(orders=[0, 1])
    assert [new.beat(), new.partitions, old.heartbeat()] == [Errors.NONE, [2, 3], Errors.NONE]
    assert classic.Member(kafka, "g", ProtocolType="connect").join()["ErrorCode"] == \
        Errors.INCONSISTENT_GROUP_PROTOCOL
    assert [new.beat(MemberEpoch=-1), old.heartbeat(), old.join()["ErrorCode"]] == [
        Errors.NONE, Errors.REBALANCE_IN_PROGRESS, Errors.NONE]
    assert (old.sync()["ErrorCode"], group_type(kafka)) == (Errors.REBALANCE_IN_PROGRESS, "classic")
    assert old.join()["Leader"] == old.id


def test_a_join_over_http_takes_a_classic_group_over_within_its_rebalance(broker, kafka, client):
    [one] = classic.settle(classic.Member(kafka, "g"))
    two = classic.Member(broker.kafka(), "g", "static")
    two.begin_join()
    until(one.heartbeat)
    assert 0 not in HttpMember(client).fetch()
    assert [two.end_join()["ErrorCode"], two.join()["ErrorCode"], one.heartbeat()] == [
        Errors.COORDINATOR_NOT_AVAILABLE, Errors.NONE, Errors.REBALANCE_IN_PROGRESS]
    assert len(describe(kafka)["Members"]) == 3


@pytest.mark.parametrize(("assignor", "codes"), [
    ("stream", [409, Errors.GROUP_ID_NOT_FOUND, Errors.NONE]),
    ("cooperative-sticky", [200, Errors.NONE, Errors.REBALANCE_IN_PROGRESS])])
def test_an_assignor_that_needs_its_own_data_keeps_its_group(kafka, client, assignor, codes):
    old = classic.Member(kafka, "g", protocols=[assignor])
    old.join()
    old.sync({old.id: classic.assignment(orders=[0])[:-4] + b"\0\0\0\1x"})
    assert [client.post("/groups/g/join", {"topics": ["orders"]}).status, Consumer(kafka).beat(),
            old.heartbeat()] == codes


def test_subscriptions_follow_the_topics(kafka, client):
    def comes_to(*partitions):
        until(lambda: member.beat() == Errors.NONE and member.partitions == list(partitions))

    [member] = settle(Consumer(kafka, SubscribedTopicNames=["late"], SubscribedTopicRegex=r"e\d"))
    for name in "late", "e1", "e12":
        client.create_topic(name)
    comes_to(0, 0)
    client.put("/topics/e1/partitions", {"partitions": 2})
    comes_to(0, 0, 1)
    client.delete("/topics/late")
    comes_to(0, 1)
    client.create_topic("late", 3)
    comes_to(0, 0, 1, 1, 2)
    member.beat(SubscribedTopicRegex="")
    comes_to(0, 1, 2)


def test_a_member_that_does_not_repeat_what_it_owns_hears_of_a_deleted_topic(kafka, client):
    client.create_topic("bills", 2)
    [member] = settle(Consumer(kafka, SubscribedTopicNames=["orders", "bills"]))
    client.delete("/topics/orders")
    until(lambda: describe(kafka)["GroupEpoch"] > member.epoch)
    assert Consumer(kafka).beat(MemberEpoch=1) == \
        Errors.UNKNOWN_MEMBER_ID  # it stood in line behind the deletion
    assert [member.beat(TopicPartitions=None), member.partitions] == [Errors.NONE, [0, 1]]
    settle(member)


def test_ranges_keep_topics_together(kafka, client):
    client.create_topic("bills", 4)
    members = settle(*(Consumer(kafka, SubscribedTopicNames=["orders", "bills"], InstanceId=name,
                                ServerAssignor="range") for name in "cab"))
    assert [member.partitions for member in members] == [[3, 3], [0, 0, 1, 1], [2, 2]]


def test_who_does_not_let_go_or_falls_silent_is_removed_and_the_group_expires(start):
    kafka = start("--offsets-retention", "100ms").kafka()
    [stubborn], other = settle(Consumer(kafka, RebalanceTimeoutMs=50)), Consumer(kafka)
    other.beat()
    until(lambda: stubborn.beat(TopicPartitions=None) == Errors.UNKNOWN_MEMBER_ID)
    assert [other.beat(), other.partitions, other.commit(0)] == [
        Errors.NONE, [0, 1, 2, 3], Errors.NONE]
    assert configure(kafka, "g", consumer_session_timeout_ms=120) == other.beat() == Errors.NONE
    assert other.answer["HeartbeatIntervalMs"] == 40
    until(lambda: describe(kafka)["ErrorCode"] == Errors.GROUP_ID_NOT_FOUND)


def test_keys_bound_subscriptions_descriptions_and_configs(start):
    def connect():
        key = {"name": "k", "acls": [{"action": "read", "topic_prefix": "orders"}]}
        secret, kafka = broker.admin().post("/admin/keys", key).json["secret"], broker.kafka()
        kafka.call("SaslHandshake", 1, Mechanism="PLAIN")
        kafka.call("SaslAuthenticate", 2, AuthBytes=f"\0u\0{secret}")
        return kafka

    broker = start("--auth", "required")
    broker.admin().create_topic("secret")
    own, other = connect(), connect()
    assert Consumer(own, SubscribedTopicNames=["secret"]).beat() == \
        Errors.TOPIC_AUTHORIZATION_FAILED
    settle(Consumer(own, SubscribedTopicNames=None, SubscribedTopicRegex=".*"))
    assert broker.admin().get("/groups").json["groups"][0]["topics"] == ["orders"]
    assert [Consumer(other).beat(), describe(other)["ErrorCode"]] == [
        Errors.GROUP_AUTHORIZATION_FAILED, Errors.GROUP_AUTHORIZATION_FAILED]
    assert [configure(kafka, group, consumer_session_timeout_ms=50000)
            for kafka, group in ((own, "g"), (other, "g"), (own, "nobodys"))] == [
                Errors.NONE, Errors.GROUP_AUTHORIZATION_FAILED, Errors.GROUP_AUTHORIZATION_FAILED]


@pytest.mark.parametrize("ending", ["kill9", "stop"])
def test_configs_are_checked_and_kept(broker, kafka, ending):
    assert configure(kafka, "g", share_auto_offset_reset="by_duration:P1DT2M",
                     streams_num_standby_replicas=1) == Errors.NONE
    assert configure(kafka, "g", streams_num_standby_replicas=None) == Errors.NONE
    for bad in ({"share_auto_offset_reset": "by_duration:PT"}, {"streams_assignor_name": "a\nb=c"},
                {"streams_acceptable_recovery_lag": 2 ** 63}, {"unknown": 1}):
        assert configure(kafka, "g", consumer_session_timeout_ms=50000, **bad) == \
            Errors.INVALID_CONFIG
    getattr(broker, ending)()
    kafka, resources = broker.start().kafka(), [{"ResourceType": 32, "ResourceName": "g"}]
    configs = kafka.call("DescribeConfigs", 4, Resources=resources)["Results"][0]["Configs"]
    assert [c["Value"] for c in configs if c["ConfigSource"] == 8] == ["by_duration:P1DT2M"]
    for listed in resources, []:
        assert kafka.call("ListConfigResources", 1, ResourceTypes=[32])["ConfigResources"] == listed
        kafka.call("AlterConfigs", 2, Resources=resources)


def test_a_full_group_refuses_joins_and_lets_members_leave(start):
    kafka = start("--memory", "64MiB", "--shards", "1").kafka()
    members = [Consumer(kafka, SubscribedTopicNames=["x" * 30000] * 30) for _ in range(5)]
    assert [member.beat() for member in members] == [
        Errors.NONE, Errors.NONE, Errors.NONE, Errors.NONE, Errors.GROUP_MAX_SIZE_REACHED]
    assert [members[0].beat(MemberEpoch=-1), members[4].beat()] == [Errors.NONE, Errors.NONE]


def test_a_move_goes_on_when_the_coordinator_is_killed(make_cluster):
    def coordinator():
        return cluster.until(lambda: next((node for node, kafka in doors.items() if node.running
                                           and kafka.call("Heartbeat", 4, GroupId="g")["ErrorCode"]
                                           == Errors.UNKNOWN_MEMBER_ID), None))

    def hears(member, *partitions):
        """Leadership may move once more."""
        member.kafka = doors[coordinator()]
        code = member.beat(**member.joining)
        assert code in (Errors.NONE, Errors.COORDINATOR_NOT_AVAILABLE, Errors.NOT_COORDINATOR)
        return code == Errors.NONE and member.partitions == list(partitions)

    cluster = make_cluster(3, "--coord-member-timeout", "1h")
    doors = {node: node.kafka() for node in cluster}
    cluster[1].client().create_topic("orders", 4)
    assert configure(doors[cluster[2]], "g", consumer_heartbeat_interval_ms=77) == Errors.NONE
    consumer = Consumer(None)
    until(lambda: hears(consumer, 0, 1, 2, 3))
    victim = coordinator()
    other = HttpMember(next(node for node in cluster if node is not victim).client())
    until(lambda: hears(consumer, 0, 1))
    victim.kill9()
    coordinator()
    assert other.fetch() == []
    until(lambda: hears(consumer, 0, 1))
    assert [other.fetch(), consumer.answer["HeartbeatIntervalMs"]] == [[2, 3], 77]
