# SPDX-License-Identifier: Apache-2.0
"""Groups of Kafka Streams with group.protocol=streams: internal topics, tasks, standbys."""
import random

import pytest

from harness.kafka_errors import Errors
from harness.members import Member
from harness.served import Consumer, StreamsMember, configure, describe, settle
from harness.waiting import until

READ = {"SubtopologyId": "0", "SourceTopics": ["orders"], "RepartitionSinkTopics": ["by-word"]}
COUNT = {"SubtopologyId": "1", "RepartitionSourceTopics": [{"Name": "by-word"}],
         "StateChangelogTopics": [
             {"Name": "counts", "TopicConfigs": [{"Key": "cleanup.policy", "Value": "compact"}]}]}


@pytest.fixture
def member(broker, client):
    client.create_topic("orders", 4)
    return lambda *parts, **fields: StreamsMember(
        broker.kafka(), Topology={"Subtopologies": parts or [READ, COUNT]}, **fields)


def test_tasks_are_spread_and_standbys_take_over(broker, client, member):
    [one] = settle(member(UserEndpoint={"Host": "h", "Port": 7}))
    assert client.get("/topics/counts/config").json["cleanup_policy"] == "compact"
    one, two = settle(one, member())
    assert sorted(name for name, _ in two.tasks()) == ["0", "0", "1", "1"]
    [where] = two.answer["PartitionsByUserEndpoint"]
    assert {t["Topic"]: t["Partitions"] for t in where["ActivePartitions"]} == \
        {"orders": [0, 1], "by-word": [0, 1]}
    assert [one.commit(0, one.epoch - 1), one.commit(3, one.epoch - 1)] == [
        Errors.NONE, Errors.STALE_MEMBER_EPOCH]
    configure(one.kafka, "g", streams_num_standby_replicas=1)
    settle(one, two)
    assert one.tasks("Standby") == {("1", 2), ("1", 3)}
    assert [len(m["assignment"]) for m in client.get("/groups/g").json["members"]] == [4, 4]
    assert client.get("/metrics").status == 200
    before = describe(one.kafka, api="StreamsGroupDescribe")
    broker.kill9()
    one.kafka = two.kafka = broker.start().kafka()
    assert describe(one.kafka, api="StreamsGroupDescribe") == before
    assert [two.beat(MemberEpoch=-1), one.beat()] == [Errors.NONE, Errors.NONE]
    assert (len(one.tasks()), one.tasks("Standby")) == (8, set())


def test_what_keeps_a_group_from_starting_is_named(client, member):
    joined = {"SourceTopics": ["left", "right"],
              "CopartitionGroups": [{"SourceTopics": [0, 1], "RepartitionSourceTopics": [0]}]}
    one = member(READ, COUNT | joined)
    assert (one.beat(), one.status) == (Errors.NONE, {1: "source topics are missing: left, right"})
    assert client.get("/groups/g").json["state"] == "not_ready"
    client.create_topic("left", 2)
    client.create_topic("right", 1)
    assert one.beat() == Errors.NONE and "left, right" in one.status[2]
    client.put("/topics/right/partitions", {"partitions": 2})
    settle(one)
    assert len(one.tasks()) == 4 + 2
    bad = member(READ | {"StateChangelogTopics": [{"Name": "x", "ReplicationFactor": 3}]},
                 group="other")
    assert bad.beat() == Errors.NONE and "replication factor" in bad.status[3]


def test_a_running_application_keeps_its_group_and_topology(client, member):
    [one], changed = settle(member()), member(READ)
    assert [changed.beat(), Consumer(one.kafka).beat(), Member(one.kafka, "g").join()["ErrorCode"],
            client.post("/groups/g/join", {"topics": ["orders"]}).status] == [
                Errors.INVALID_REQUEST, Errors.GROUP_ID_NOT_FOUND,
                Errors.INCONSISTENT_GROUP_PROTOCOL, 409]
    assert [one.beat(ShutdownApplication=True), *one.status, one.beat(MemberEpoch=-1)] == [0, 4, 0]
    assert [changed.beat(), changed.status, len(changed.tasks())] == [Errors.NONE, {}, 4]


def test_the_first_member_waits_for_the_initial_delay(member):
    one = member(READ)
    configure(one.kafka, "g", streams_initial_rebalance_delay_ms=3600000)
    assert [one.beat(), one.beat(), *one.status, one.tasks()] == [0, 0, 5, set()]
    configure(one.kafka, "g", streams_initial_rebalance_delay_ms=20)
    until(lambda: one.beat() == Errors.NONE and one.tasks())


def test_topologies_that_cannot_be_are_refused(member):
    assert member(READ, READ).beat() == Errors.STREAMS_INVALID_TOPOLOGY
    for fault in ({"CopartitionGroups": [{"SourceTopics": [1]}]}, {"SourceTopics": ["a b"]},
                  {"RepartitionSourceTopics": [{"Name": "r", "Partitions": -1}]},
                  {"SourceTopics": ["t"] * 5000}):
        assert member(READ | fault).beat() == Errors.STREAMS_INVALID_TOPOLOGY


def offsets(tasks, offset=1000):
    return [{"SubtopologyId": name, "Partition": partition, "Offset": offset}
            for name, partition in tasks]


@pytest.mark.parametrize("threads", [1, 2])
@pytest.mark.parametrize("together", [False, True])
def test_restarted_instances_get_the_tasks_whose_state_they_have(broker, client, threads, together):
    client.create_topic("orders", 12)
    tasks = [random.Random(name).sample([(name, p) for p in range(12)], 12) for name in "01"]
    states = [set(tasks[0][i::3] + tasks[1][i::3]) for i in range(3)]
    kafka, members = broker.kafka(), []
    configure(kafka, "g", streams_initial_rebalance_delay_ms=600000 * together)
    for number, state in enumerate(states):
        outdated = offsets(states[number - 1], 5)
        unknown = offsets([("0", 12), ("0", -1), ("9", 0)])
        for _ in range(threads):
            members.append(StreamsMember(
                kafka, Topology={"Subtopologies": [READ, COUNT]}, ProcessId=f"process-{number}",
                TaskOffsets=offsets(state) + outdated + unknown))
            assert members[-1].beat() == Errors.NONE
            if not together:
                settle(*members)
    configure(kafka, "g", streams_initial_rebalance_delay_ms=0)
    settle(*members)
    for number, one in enumerate(members):
        assert len(one.tasks()) == 8 // threads and one.tasks() <= states[number // threads]


def test_later_task_offsets_guide_only_the_tasks_that_must_move(member):
    [one] = settle(member(TaskOffsets=offsets([("1", 2), ("1", 3)])))
    one.beat(TaskOffsets=offsets([("1", 0), ("1", 1)], 5))  # It omits the tasks that run.
    one, two = settle(one, member())
    assert {("1", 2), ("1", 3)} <= one.tasks()
    before = one.tasks()
    two.beat(TaskOffsets=offsets(before, 9000))
    assert settle(one, two)[0].tasks() == before

    members = settle(one, two, member(), member())
    stateful = [{task for task in each.tasks() if task[0] == "1"} for each in members]
    for number, each in enumerate(members):
        each.beat(TaskOffsets=offsets(stateful[number - 1]))
    configure(one.kafka, "g", streams_num_standby_replicas=1)
    assert [each.tasks("Standby") for each in settle(*members)] == stateful[-1:] + stateful[:-1]
