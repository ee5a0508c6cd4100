# SPDX-License-Identifier: Apache-2.0
"""Classic groups and commits through the Kafka door, call by call and in every version.

All of it is as Kafka answers. What is Esker's own is in group_kinds_test.py.
"""
import uuid

import pytest

from harness import Broker
from harness.kafka import versions
from harness.members import (
    Member,
    assignment,
    commit,
    committed,
    describe,
    settle,
    subscription,
    until,
)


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
    assert answer.get("ErrorCode", 0) == 0
    [found] = answer["Topics"]
    assert found["TopicId" if version >= 10 else "Name"] == topic
    return sorted(found["Partitions"], key=lambda partition: partition["PartitionIndex"])


@every("FindCoordinator")
def test_the_coordinator_is_this_broker(kafka, group, version):
    answer = kafka.call("FindCoordinator", version, Key=group, CoordinatorKeys=[group, "b"])
    for found in answer.get("Coordinators", [answer]):
        assert (found["ErrorCode"], found["NodeId"]) == (0, 1)
        assert (found["Host"], found["Port"]) == kafka.raw.socket.getpeername()
    assert version < 4 or [found["Key"] for found in answer["Coordinators"]] == [group, "b"]


@every("JoinGroup")
def test_the_first_member_leads(member, version):
    one = member()
    answer = one.join(version)
    if version >= 4:
        assert (answer["ErrorCode"], answer["GenerationId"], answer["Members"]) == (79, -1, [])
        assert one.heartbeat() == 25
        answer = one.join(version)
    assert (answer["ErrorCode"], answer["GenerationId"], answer["ProtocolName"]) == (0, 1, "range")
    assert answer.get("ProtocolType", "consumer") == "consumer"
    assert answer["Leader"] == one.id == f"test-{uuid.UUID(one.id[5:])}"
    assert [(m["MemberId"], m["Metadata"]) for m in answer["Members"]] == \
        [(one.id, subscription("orders"))]


@every("SyncGroup")
def test_a_follower_waits_for_the_leaders_assignment(member, version):
    names = {"ProtocolType": "consumer", "ProtocolName": "range"}
    leader, follower = settle(member(), member())
    leader.begin_join()
    until(lambda: follower.heartbeat() == 27)
    assert follower.sync(version=version, **names)["ErrorCode"] == 27
    assert follower.join()["Members"] == []
    assert len(leader.end_join()["Members"]) == 2
    follower.begin_sync({follower.id: b"its own wish"}, version, **names)
    answer = leader.sync({follower.id: b"given", "stranger": b"x"}, version, **names)
    assert (answer["ErrorCode"], answer["Assignment"]) == (0, b"")
    assert answer.get("ProtocolName", "range") == "range"
    assert follower.kafka.receive()["Assignment"] == b"given"
    assert follower.sync(None, 5, **names | {"ProtocolName": "sticky"})["ErrorCode"] == 23
    assert follower.sync(None, 5)["ErrorCode"] == 23


@every("Heartbeat")
def test_a_heartbeat_tells_of_rebalances_generations_and_strangers(member, version):
    [one] = settle(member())
    assert one.heartbeat(version) == 0
    assert one.heartbeat(version, GenerationId=7) == 22
    assert one.heartbeat(version, MemberId="stranger") == 25
    assert one.heartbeat(version, GroupId="unknown") == 25
    assert one.heartbeat(version, GroupId="") == 24
    member().begin_join()
    assert until(lambda: one.heartbeat(version)) == 27


@every("LeaveGroup")
def test_a_leave_hands_the_lead_on_and_the_last_one_empties(kafka, group, member, version):
    one, two = settle(member(), member())
    assert [one.leave(version), one.leave(version), two.heartbeat()] == [0, 25, 27]
    assert two.join()["Leader"] == two.id
    assert [two.leave(version), two.leave(version)] == [0, 25]
    found = describe(kafka, group)
    assert (found["GroupState"], found["ProtocolType"]) == ("Empty", "consumer")
    assert member().join()["GenerationId"] == two.generation + 2


def test_joins_that_cannot_be_are_refused(kafka, member):
    assert member(SessionTimeoutMs=99).join()["ErrorCode"] == 26
    assert member(SessionTimeoutMs=-1).join()["ErrorCode"] == 26
    assert member(SessionTimeoutMs=1800001).join()["ErrorCode"] == 26
    assert member(ProtocolType="").join()["ErrorCode"] == 23
    assert member(protocols=()).join()["ErrorCode"] == 23
    assert Member(kafka, "").join()["ErrorCode"] == 24
    [one] = settle(member())
    assert member(ProtocolType="connect").join()["ErrorCode"] == 23
    assert member(protocols=["sticky"]).join()["ErrorCode"] == 23
    stranger = member()
    stranger.id = "stranger"
    assert stranger.join()["ErrorCode"] == 25
    assert one.heartbeat() == 0


def test_the_protocol_is_the_shared_one_that_most_prefer(kafka, group, member):
    settle(member(protocols="xab"), member(protocols="ba"), member(protocols="yba"))
    assert describe(kafka, group)["ProtocolData"] == "b"


def test_a_follower_that_joins_again_rebalances_only_with_news(member):
    leader, follower = settle(member(), member())
    assert follower.join()["GenerationId"] == leader.generation
    assert leader.heartbeat() == 0
    follower.fields["Protocols"][0]["Metadata"] = subscription("other")
    follower.begin_join()
    assert until(leader.heartbeat) == 27


def test_a_silent_member_is_removed(member):
    [one], silent = settle(member()), member(SessionTimeoutMs=100)
    silent.begin_join()
    until(one.heartbeat)
    assert len(one.join()["Members"]) == 2
    assert until(one.heartbeat) == 27
    assert len(one.join()["Members"]) == 1
    silent.end_join()
    assert silent.heartbeat() == 25


def test_heartbeats_do_not_keep_a_member_that_never_syncs(member):
    one = member(RebalanceTimeoutMs=100)
    one.join()
    assert until(one.heartbeat) == 25


def test_a_rebalance_ends_without_who_does_not_join(member):
    slow = member(RebalanceTimeoutMs=200)
    slow.join()
    assert len(member(RebalanceTimeoutMs=200).join()["Members"]) == 1
    assert slow.heartbeat() == 25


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
            *old.commit({0: 1})] == [82] * 5
    assert other.heartbeat() == 0
    assert [member("a").leave(), member("c").leave()] == [0, 25]  # by the instance alone
    assert [new.heartbeat(), other.heartbeat()] == [25, 27]


@every("OffsetCommit")
def test_a_commit_keeps_metadata_and_epoch(kafka, group, version):
    first = {"CommittedOffset": 2**63 - 1, "CommittedLeaderEpoch": 4, "CommittedMetadata": "grün"}
    offsets = {0: first, 1: {"CommittedMetadata": "x" * 4097}, 3: 1, -1: 1,
               2: {"CommittedOffset": 7, "CommittedMetadata": None}}
    assert commit(kafka, group, offsets, version, orders(kafka, version)) == [0, 12, 3, 3, 0]
    assert commit(kafka, group, {0: 1}, version, b"no-topic-at-all.") == \
        [100 if version >= 10 else 3]
    assert [(p["CommittedOffset"], p["CommittedLeaderEpoch"], p["Metadata"])
            for p in fetch(kafka, group, 9, "orders", None)] == \
        [(2**63 - 1, 4 if version >= 6 else -1, "grün"), (7, -1, "")]


@every("OffsetFetch")
def test_a_fetch_answers_minus_one_without_a_commit(kafka, group, version):
    def found(partitions, topic=None):
        return [(p["ErrorCode"], p["CommittedOffset"], p["Metadata"])
                for p in fetch(kafka, group, version, topic or orders(kafka, version), partitions)]

    assert found([0]) == [(0, -1, "")]
    commit(kafka, group, {1: {"CommittedOffset": 5, "CommittedMetadata": "m"}})
    assert found([0, 1, 9]) == [(0, -1, ""), (0, 5, "m"), (0, -1, "")]
    assert version < 2 or found(None) == [(0, 5, "m")]
    assert found([0], b"u" * 16 if version >= 10 else "unknown") == \
        [(100 if version >= 10 else 0, -1, "")]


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
    assert [commit(kafka, group, {0: 1}, version, **ghost) for version in (8, 9)] == [[22], [69]]
    one = member()
    one.join()
    assert one.commit({0: 1}) == [27]
    one.sync()
    assert one.commit({0: 2}) == [0]
    assert commit(kafka, group, {0: 3}) == commit(kafka, group, {0: 3}, **ghost) == [25]
    member().begin_join()
    until(one.heartbeat)
    assert one.commit({1: 4}) == [0]
    one.generation += 1
    assert one.commit({1: 5}) == [22]
    assert committed(kafka, group) == {("orders", 0): 2, ("orders", 1): 4}


def test_commits_are_deleted_unless_a_member_reads_their_topic(kafka, group, member):
    def delete(*topics):
        answer = kafka.call("OffsetDelete", 0, GroupId=group, Topics=[
            {"Name": topic, "Partitions": [{"PartitionIndex": 0}]} for topic in topics])
        return answer["ErrorCode"] or \
            {topic["Name"]: topic["Partitions"][0]["ErrorCode"] for topic in answer["Topics"]}

    assert delete("orders") == 69
    commit(kafka, group, {0: 1, 1: 1})
    commit(kafka, group, {0: 1}, topic="other")
    [one] = settle(member())
    assert delete("orders", "other", "unknown") == {"orders": 86, "other": 0, "unknown": 3}
    one.leave()
    assert delete("orders") == {"orders": 0}
    assert committed(kafka, group) == {("orders", 1): 1}
    settle(member(ProtocolType="connect"))
    assert delete("orders") == 68


@every("DescribeGroups")
def test_a_description_follows_the_group(kafka, group, member, version):
    found = describe(kafka, group, version)
    assert (found["ErrorCode"], found["GroupState"]) == (69 if version >= 6 else 0, "Dead")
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
    assert delete() == {group: 68, "unknown": 69}
    one.leave()
    assert [delete()[group], delete()[group]] == [0, 69]
    assert committed(kafka, group) == {}
    assert member().join()["GenerationId"] == 1
