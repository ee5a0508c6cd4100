# SPDX-License-Identifier: Apache-2.0
"""Classic groups and commits through the Kafka door, call by call and in every version.

All of it is as Kafka answers. What is Esker's own is in group_kinds_test.py.
"""
import uuid

import pytest

from harness import Broker
from harness.kafka import versions
from harness.kafka_errors import Errors
from harness.members import Member, assignment, commit, committed, describe, settle, subscription
from harness.waiting import until


@pytest.fixture(scope="module")
def connect(tmp_path_factory):
    """Connections to one broker for all tests, each of which has a group of its own."""
    broker = Broker(tmp_path_factory.mktemp("groups") / "data", "--group-initial-delay", "0ms",
                    "--group-min-session-timeout", "100ms").start()
    broker.client().create_topic("orders", 3)
    broker.client().create_topic("other")
    yield broker.kafka
    assert broker.stop() == 0, broker.log_text()


@pytest.fixture
def kafka(connect):
    return connect()


@pytest.fixture
def group():
    return f"group-{uuid.uuid4()}"


@pytest.fixture
def member(connect, group):
    return lambda *arguments, **fields: Member(connect(), group, *arguments, **fields)


def every(api):
    return pytest.mark.parametrize("version", versions(api))


def orders(kafka, version):
    """As that version of OffsetCommit and OffsetFetch names the topic."""
    if version < 10:
        return "orders"
    return kafka.call("Metadata", 12, Topics=[{"Name": "orders"}])["Topics"][0]["TopicId"]


def fetch(kafka, group, version, topic, partitions):
    topics = partitions and [{"Name": topic, "TopicId": topic, "PartitionIndexes": partitions}]
    asked = {"GroupId": group, "Topics": topics}
    answer = kafka.call("OffsetFetch", version, **asked, Groups=[asked])
    answer = answer.get("Groups", [answer])[0]
    assert answer.get("ErrorCode", 0) == Errors.NONE
    [found] = answer["Topics"]
    assert found["TopicId" if version >= 10 else "Name"] == topic
    return sorted(found["Partitions"], key=lambda partition: partition["PartitionIndex"])


@every("FindCoordinator")
def test_the_coordinator_is_this_broker(kafka, group, version):
    answer = kafka.call("FindCoordinator", version, Key=group, CoordinatorKeys=[group, "b"])
    for found in answer.get("Coordinators", [answer]):
        assert (found["ErrorCode"], found["NodeId"]) == (Errors.NONE, 1)
        assert (found["Host"], found["Port"]) == kafka.raw.socket.getpeername()
    assert version < 4 or [found["Key"] for found in answer["Coordinators"]] == [group, "b"]


@every("JoinGroup")
def test_the_first_member_leads(member, version):
    one = member()
    answer = one.join(version)
    if version >= 4:
        assert (answer["ErrorCode"], answer["GenerationId"], answer["Members"]) == (
            Errors.MEMBER_ID_REQUIRED, -1, [])
        assert one.heartbeat() == Errors.UNKNOWN_MEMBER_ID
        answer = one.join(version)
    assert (answer["ErrorCode"], answer["GenerationId"], answer["ProtocolName"]) == (
        Errors.NONE, 1, "range")
    assert answer.get("ProtocolType", "consumer") == "consumer"
    assert answer["Leader"] == one.id == f"test-{uuid.UUID(one.id[5:])}"
    assert [(m["MemberId"], m["Metadata"]) for m in answer["Members"]] == \
        [(one.id, subscription("orders"))]


@every("SyncGroup")
def test_a_follower_waits_for_the_leaders_assignment(member, version):
    names = {"ProtocolType": "consumer", "ProtocolName": "range"}
    leader, follower = settle(member(), member())
    leader.begin_join()
    until(lambda: follower.heartbeat() == Errors.REBALANCE_IN_PROGRESS)
    assert follower.sync(version=version, **names)["ErrorCode"] == Errors.REBALANCE_IN_PROGRESS
    assert follower.join()["Members"] == []
    assert len(leader.end_join()["Members"]) == 2
    follower.begin_sync({follower.id: b"its own wish"}, version, **names)
    answer = leader.sync({follower.id: b"given", "stranger": b"x"}, version, **names)
    assert (answer["ErrorCode"], answer["Assignment"]) == (Errors.NONE, b"")
    assert answer.get("ProtocolName", "range") == "range"
    assert follower.kafka.receive()["Assignment"] == b"given"
    assert follower.sync(None, 5, **names | {"ProtocolName": "sticky"})["ErrorCode"] == \
        Errors.INCONSISTENT_GROUP_PROTOCOL
    assert follower.sync(None, 5)["ErrorCode"] == Errors.INCONSISTENT_GROUP_PROTOCOL


@every("Heartbeat")
def test_a_heartbeat_tells_of_rebalances_generations_and_strangers(member, version):
    [one] = settle(member())
    assert one.heartbeat(version) == Errors.NONE
    assert one.heartbeat(version, GenerationId=7) == Errors.ILLEGAL_GENERATION
    assert one.heartbeat(version, MemberId="stranger") == Errors.UNKNOWN_MEMBER_ID
    assert one.heartbeat(version, GroupId="unknown") == Errors.UNKNOWN_MEMBER_ID
    assert one.heartbeat(version, GroupId="") == Errors.INVALID_GROUP_ID
    member().begin_join()
    assert until(lambda: one.heartbeat(version)) == Errors.REBALANCE_IN_PROGRESS


@every("LeaveGroup")
def test_a_leave_hands_the_lead_on_and_the_last_one_empties(kafka, group, member, version):
    one, two = settle(member(), member())
    assert [one.leave(version), one.leave(version), two.heartbeat()] == [
        Errors.NONE, Errors.UNKNOWN_MEMBER_ID, Errors.REBALANCE_IN_PROGRESS]
    assert two.join()["Leader"] == two.id
    assert [two.leave(version), two.leave(version)] == [Errors.NONE, Errors.UNKNOWN_MEMBER_ID]
    found = describe(kafka, group)
    assert (found["GroupState"], found["ProtocolType"]) == ("Empty", "consumer")
    assert member().join()["GenerationId"] == two.generation + 2


def test_joins_that_cannot_be_are_refused(kafka, member):
    assert member(SessionTimeoutMs=99).join()["ErrorCode"] == Errors.INVALID_SESSION_TIMEOUT
    assert member(SessionTimeoutMs=-1).join()["ErrorCode"] == Errors.INVALID_SESSION_TIMEOUT
    assert member(SessionTimeoutMs=1800001).join()["ErrorCode"] == Errors.INVALID_SESSION_TIMEOUT
    assert member(ProtocolType="").join()["ErrorCode"] == Errors.INCONSISTENT_GROUP_PROTOCOL
    assert member(protocols=()).join()["ErrorCode"] == Errors.INCONSISTENT_GROUP_PROTOCOL
    assert Member(kafka, "").join()["ErrorCode"] == Errors.INVALID_GROUP_ID
    [one] = settle(member())
    assert member(ProtocolType="connect").join()["ErrorCode"] == Errors.INCONSISTENT_GROUP_PROTOCOL
    assert member(protocols=["sticky"]).join()["ErrorCode"] == Errors.INCONSISTENT_GROUP_PROTOCOL
    stranger = member()
    stranger.id = "stranger"
    assert stranger.join()["ErrorCode"] == Errors.UNKNOWN_MEMBER_ID
    assert one.heartbeat() == Errors.NONE


def test_the_protocol_is_the_shared_one_that_most_prefer(kafka, group, member):
    settle(member(protocols="xab"), member(protocols="ba"), member(protocols="yba"))
    assert describe(kafka, group)["ProtocolData"] == "b"


def test_a_follower_that_joins_again_rebalances_only_with_news(member):
    leader, follower = settle(member(), member())
    assert follower.join()["GenerationId"] == leader.generation
    assert leader.heartbeat() == Errors.NONE
    follower.fields["Protocols"][0]["Metadata"] = subscription("other")
    follower.begin_join()
    assert until(leader.heartbeat) == Errors.REBALANCE_IN_PROGRESS


def test_a_silent_member_is_removed(member):
    [one], silent = settle(member()), member(SessionTimeoutMs=100)
    silent.begin_join()
    until(one.heartbeat)
    assert len(one.join()["Members"]) == 2
    assert until(one.heartbeat) == Errors.REBALANCE_IN_PROGRESS
    assert len(one.join()["Members"]) == 1
    silent.end_join()
    assert silent.heartbeat() == Errors.UNKNOWN_MEMBER_ID


def test_heartbeats_do_not_keep_a_member_that_never_syncs(member):
    one = member(RebalanceTimeoutMs=100)
    one.join()
    assert until(one.heartbeat) == Errors.UNKNOWN_MEMBER_ID


def test_a_rebalance_ends_without_who_does_not_join(member):
    slow = member(RebalanceTimeoutMs=200)
    slow.join()
    assert len(member(RebalanceTimeoutMs=200).join()["Members"]) == 1
    assert slow.heartbeat() == Errors.UNKNOWN_MEMBER_ID


@pytest.mark.parametrize("version", [5, 9])
def test_a_static_member_takes_its_place_back_and_fences_its_old_self(member, version):
    old, other = settle(member("a"), member("b"))
    new = member("a")
    answer = new.join(version)
    assert new.generation == old.generation and new.id != old.id and new.id.startswith("a-")
    assert (answer["Leader"], answer.get("SkipAssignment"), len(answer["Members"])) == \
        ((new.id, True, 2) if version == 9 else (old.id, None, 0))
    assert new.sync()["Assignment"] == assignment(orders=[0])
    assert [old.heartbeat(), old.sync()["ErrorCode"], old.join()["ErrorCode"], old.leave(),
            *old.commit({0: 1})] == [Errors.FENCED_INSTANCE_ID] * 5
    assert other.heartbeat() == Errors.NONE
    assert [member("a").leave(), member("c").leave()] == [
        Errors.NONE, Errors.UNKNOWN_MEMBER_ID]  # by the instance alone
    assert [new.heartbeat(), other.heartbeat()] == [
        Errors.UNKNOWN_MEMBER_ID, Errors.REBALANCE_IN_PROGRESS]


@every("OffsetCommit")
def test_a_commit_keeps_metadata_and_epoch(kafka, group, version):
    first = {"CommittedOffset": 2**63 - 1, "CommittedLeaderEpoch": 4, "CommittedMetadata": "grün"}
    offsets = {0: first, 1: {"CommittedMetadata": "x" * 4097}, 3: 1, -1: 1,
               2: {"CommittedOffset": 7, "CommittedMetadata": None}}
    assert commit(kafka, group, offsets, version, orders(kafka, version)) == [
        Errors.NONE, Errors.OFFSET_METADATA_TOO_LARGE, Errors.UNKNOWN_TOPIC_OR_PARTITION,
        Errors.UNKNOWN_TOPIC_OR_PARTITION, Errors.NONE]
    assert commit(kafka, group, {0: 1}, version, b"no-topic-at-all.") == \
        [Errors.UNKNOWN_TOPIC_ID if version >= 10 else Errors.UNKNOWN_TOPIC_OR_PARTITION]
    assert [(p["CommittedOffset"], p["CommittedLeaderEpoch"], p["Metadata"])
            for p in fetch(kafka, group, 9, "orders", None)] == \
        [(2**63 - 1, 4 if version >= 6 else -1, "grün"), (7, -1, "")]


@every("OffsetFetch")
def test_a_fetch_answers_minus_one_without_a_commit(kafka, group, version):
    def found(partitions, topic=None):
        return [(p["ErrorCode"], p["CommittedOffset"], p["Metadata"])
                for p in fetch(kafka, group, version, topic or orders(kafka, version), partitions)]

    assert found([0]) == [(Errors.NONE, -1, "")]
    commit(kafka, group, {1: {"CommittedOffset": 5, "CommittedMetadata": "m"}})
    assert found([0, 1, 9]) == [(Errors.NONE, -1, ""), (Errors.NONE, 5, "m"), (Errors.NONE, -1, "")]
    assert version < 2 or found(None) == [(Errors.NONE, 5, "m")]
    assert found([0], b"u" * 16 if version >= 10 else "unknown") == \
        [(Errors.UNKNOWN_TOPIC_ID if version >= 10 else Errors.NONE, -1, "")]


def test_one_fetch_serves_several_groups(kafka, group):
    commit(kafka, group, {0: 1})
    commit(kafka, group, {0: 2}, topic="other")
    answer = kafka.call("OffsetFetch", 8,
                        Groups=[{"GroupId": name, "Topics": None} for name in (group, "unknown")])
    assert {g["GroupId"]: len(g["Topics"]) for g in answer["Groups"]} == {group: 2, "unknown": 0}


def test_of_a_partition_named_twice_the_last_counts(kafka, group):
    twice = [{"PartitionIndex": p, "CommittedOffset": o} for p, o in [(2, 9), (0, 1), (2, 4)]]
    kafka.call("OffsetCommit", 9, GroupId=group, Topics=[{"Name": "orders", "Partitions": twice}])
    assert committed(kafka, group) == {("orders", 0): 1, ("orders", 2): 4}


def test_only_members_of_the_generation_commit(kafka, group, member):
    ghost = {"MemberId": "ghost", "GenerationIdOrMemberEpoch": 1}
    assert [commit(kafka, group, {0: 1}, version, **ghost) for version in (8, 9)] == [
        [Errors.ILLEGAL_GENERATION], [Errors.GROUP_ID_NOT_FOUND]]
    one = member()
    one.join()
    assert one.commit({0: 1}) == [Errors.REBALANCE_IN_PROGRESS]
    one.sync()
    assert one.commit({0: 2}) == [Errors.NONE]
    assert commit(kafka, group, {0: 3}) == commit(kafka, group, {0: 3}, **ghost) == [
        Errors.UNKNOWN_MEMBER_ID]
    member().begin_join()
    until(one.heartbeat)
    assert one.commit({1: 4}) == [Errors.NONE]
    one.generation += 1
    assert one.commit({1: 5}) == [Errors.ILLEGAL_GENERATION]
    assert committed(kafka, group) == {("orders", 0): 2, ("orders", 1): 4}


def test_commits_are_deleted_unless_a_member_reads_their_topic(kafka, group, member):
    def delete(*topics):
        answer = kafka.call("OffsetDelete", 0, GroupId=group, Topics=[
            {"Name": topic, "Partitions": [{"PartitionIndex": 0}]} for topic in topics])
        return answer["ErrorCode"] or \
            {topic["Name"]: topic["Partitions"][0]["ErrorCode"] for topic in answer["Topics"]}

    assert delete("orders") == Errors.GROUP_ID_NOT_FOUND
    commit(kafka, group, {0: 1, 1: 1})
    commit(kafka, group, {0: 1}, topic="other")
    [one] = settle(member())
    assert delete("orders", "other", "unknown") == {
        "orders": Errors.GROUP_SUBSCRIBED_TO_TOPIC, "other": Errors.NONE,
        "unknown": Errors.UNKNOWN_TOPIC_OR_PARTITION}
    one.leave()
    assert delete("orders") == {"orders": Errors.NONE}
    assert committed(kafka, group) == {("orders", 1): 1}
    settle(member(ProtocolType="connect"))
    assert delete("orders") == Errors.NON_EMPTY_GROUP


@every("DescribeGroups")
def test_a_description_follows_the_group(kafka, group, member, version):
    found = describe(kafka, group, version)
    assert (found["ErrorCode"], found["GroupState"]) == (
        Errors.GROUP_ID_NOT_FOUND if version >= 6 else Errors.NONE, "Dead")
    one = member("a")
    one.join()
    found = describe(kafka, group, version)
    assert (found["GroupState"], found["ProtocolData"], found["Members"][0]["MemberMetadata"]) == \
        ("CompletingRebalance", "", b"")
    assert version < 3 or found["AuthorizedOperations"] == -2**31
    one.sync({one.id: b"mine"})
    found = describe(kafka, group, version, IncludeAuthorizedOperations=True)
    assert (found["GroupState"], found["ProtocolData"]) == ("Stable", "range")
    assert version < 3 or found["AuthorizedOperations"] == 3400
    assert [{"GroupInstanceId": "a"} | shown for shown in found["Members"]] == [{
        "MemberId": one.id, "GroupInstanceId": "a", "ClientId": "test", "ClientHost": "/127.0.0.1",
        "MemberMetadata": subscription("orders"), "MemberAssignment": b"mine"}]
    member().begin_join()
    until(lambda: describe(kafka, group, version)["GroupState"] == "PreparingRebalance")


@every("ListGroups")
def test_the_list_is_filtered_by_state_and_type(kafka, group, member, version):
    def listed(**filters):
        return {g["GroupId"]: tuple(g.values())[1:] for g in
                kafka.call("ListGroups", version, **filters)["Groups"] if group in g["GroupId"]}

    commit(kafka, group + "-plain", {0: 1})
    member().join()
    size = max(1, version - 2)
    assert listed() == {group: ("consumer", "CompletingRebalance", "classic")[:size],
                        group + "-plain": ("", "Empty", "classic")[:size]}
    assert version < 4 or list(listed(StatesFilter=["EMPTY", "Stable"])) == [group + "-plain"]
    assert version < 5 or [len(listed(TypesFilter=[t])) for t in ("Classic", "share")] == [2, 0]


@every("DeleteGroups")
def test_only_an_empty_group_is_deleted(kafka, group, member, version):
    def delete():
        answer = kafka.call("DeleteGroups", version, GroupsNames=[group, "unknown"])
        return {result["GroupId"]: result["ErrorCode"] for result in answer["Results"]}

    [one] = settle(member())
    one.commit({0: 1})
    assert delete() == {group: Errors.NON_EMPTY_GROUP, "unknown": Errors.GROUP_ID_NOT_FOUND}
    one.leave()
    assert [delete()[group], delete()[group]] == [Errors.NONE, Errors.GROUP_ID_NOT_FOUND]
    assert committed(kafka, group) == {}
    assert member().join()["GenerationId"] == 1
