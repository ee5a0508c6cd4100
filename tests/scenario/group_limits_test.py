# SPDX-License-Identifier: Apache-2.0
"""Other applications fill the limits for groups, and a running group goes on."""
import itertools

import pytest

from harness import queues
from harness.access import Admin, log_in
from harness.kafka_errors import Errors
from harness.limits import assert_reported, fill, refusals
from harness.members import Member, assignment, commit, committed, settle, subscription
from harness.served import Consumer, configure
from harness.served import settle as settle_served

SMALL = ("--memory", "32MiB", "--shards", "1", "--group-initial-delay", "0ms")


@pytest.fixture
def broker(make_broker):
    made = make_broker(*SMALL)
    made.client().create_topic("orders", 200)
    return made


def fill_by_sizes(add, *sizes):
    """Calls add(name, size) with each size until it is refused."""
    names = (f"other-{number}" for number in itertools.count())
    for size in sizes:
        while add(next(names), size):
            pass


def with_metadata(size, partitions):
    return {p: {"CommittedOffset": 1, "CommittedMetadata": "m" * size} for p in partitions}


def fill_group_memory(kafka):
    fill_by_sizes(lambda name, count: commit(kafka, name, with_metadata(
        4096 if count else 0, range(count or 1)))[0] == Errors.NONE, 100, 10, 1, 0)


def test_group_memory(broker):
    kafka = broker.kafka()
    assert commit(kafka, "billing", {0: 1}) == [Errors.NONE]
    fill_group_memory(kafka)
    assert_reported(broker, "group_memory")
    assert commit(kafka, "billing", dict.fromkeys(range(200), 2)) == [Errors.NONE] * 200
    assert set(committed(kafka, "billing").values()) == {2}
    assert commit(kafka, "new", {0: 1}) == [Errors.INVALID_COMMIT_OFFSET_SIZE]


def test_a_group_that_keeps_growing_leaves_room_and_keeps_committing(broker):
    kafka = broker.kafka()
    broker.client().create_topic("wide", 2000)
    assert commit(kafka, "small", {0: 1}) == commit(kafka, "greedy", {0: 1}, topic="wide")
    fill_group_memory(kafka)
    first = next(first for first in range(1, 2000, 50) if commit(
        kafka, "greedy", with_metadata(4096, range(first, first + 50)), topic="wide")[0])
    before = refusals(broker.client(), "group_memory")
    assert commit(kafka, "greedy", {0: 7} | with_metadata(4096, range(first, first + 50)),
                  topic="wide") == [Errors.NONE] + [Errors.INVALID_COMMIT_OFFSET_SIZE] * 50
    assert refusals(broker.client(), "group_memory") == before + 1
    assert committed(kafka, "greedy")["wide", 0] == 7
    assert commit(kafka, "small", with_metadata(1000, range(200))) == [Errors.NONE] * 200


def test_a_queue_keeps_its_pace_while_group_memory_is_full(broker, client):
    client.create_topic("jobs")
    queues.configure(broker, auto_offset_reset="earliest")
    client.produce("jobs", *"abcdef")
    assert len(queues.take(client, 1)["records"]) == 1
    fill_group_memory(broker.kafka())
    assert len(queues.take(client)["records"]) == 5


def test_member_memory(broker):
    kafka = broker.kafka()
    (member,) = settle(Member(kafka, "billing"))
    fill_by_sizes(lambda name, size: Member(kafka, name, Protocols=[
        {"Name": "p", "Metadata": bytes(size)}]).join()["ErrorCode"] == Errors.NONE,
        500000, 50000, 5000, 0)
    assert_reported(broker, "member_memory")
    member.fields["Protocols"] = [{"Name": "range", "Metadata": subscription("orders", "x" * 2000)}]
    assert member.join()["ErrorCode"] == Errors.NONE
    share = assignment(orders=list(range(2000)))
    assert member.sync({member.id: share})["Assignment"] == share
    assert Member(kafka, "billing").join()["ErrorCode"] == Errors.COORDINATOR_NOT_AVAILABLE


def test_assignment_memory(broker, client):
    kafka = broker.kafka()
    (member,) = settle_served(Consumer(kafka, "billing", InstanceId="one",
                                       SubscribedTopicNames=["orders", "later"]))
    fill_by_sizes(lambda name, size: Consumer(kafka, name, SubscribedTopicNames=[
        "x" * size]).beat() == Errors.NONE, 30000, 3000, 300, 1)
    assert_reported(broker, "assignment_memory")
    for name in "later", "y" * 200:
        client.create_topic(name, 100)
    assert member.beat(SubscribedTopicNames=["orders", "later", "y" * 200]) == Errors.NONE
    assert len(settle_served(member)[0].partitions) == 400
    assert Consumer(kafka, "billing").beat() == Errors.GROUP_MAX_SIZE_REACHED
    assert member.beat(MemberEpoch=-2) == Errors.NONE
    restarted = Consumer(kafka, "billing", InstanceId="one",
                         SubscribedTopicNames=["orders", "z" * 5000])
    assert len(settle_served(restarted)[0].partitions) == 200


def test_group_members(make_broker):
    broker = make_broker("--group-initial-delay", "0ms")
    broker.client().create_topic("orders")
    kafka = broker.kafka()
    (member,) = settle(Member(kafka, "billing"))
    codes = [Member(kafka, "billing").join(9)["ErrorCode"] for _ in range(2000)]
    assert codes == [Errors.MEMBER_ID_REQUIRED] * 1999 + [Errors.GROUP_MAX_SIZE_REACHED]
    assert_reported(broker, "group_members")
    assert (member.heartbeat(), member.commit({0: 1})) == (Errors.NONE, [Errors.NONE])


@pytest.mark.slow
def test_group_owners(make_broker):
    broker = make_broker("--auth", "required", *SMALL)
    admin = Admin(broker)
    admin.http.create_topic("orders")
    user = admin.add_user("app", "read:orders")

    def claims(kafka, number):
        """A join that fails leaves an owner, but no stored state that would fill group_memory."""
        code = Member(kafka, str(number), ProtocolType="").join()["ErrorCode"]
        return code == Errors.INCONSISTENT_GROUP_PROTOCOL

    assert commit(user.kafka, "billing", {0: 1}) == [Errors.NONE]
    assert fill(lambda: log_in(broker.kafka(), user.secret), claims) == 10000 + 8192 - 1
    assert_reported(broker, "group_owners", admin.http)
    assert commit(user.kafka, "billing", {0: 2}) == [Errors.NONE]


@pytest.mark.slow
def test_configured_groups(broker):
    def configures(kafka, number, reset="earliest"):
        return configure(kafka, str(number), share_auto_offset_reset=reset) == Errors.NONE

    assert fill(broker.kafka, configures) == 10000
    assert_reported(broker, "configured_groups")
    assert configures(broker.kafka(), 0, "latest")


@pytest.mark.slow
def test_share_sessions(make_broker):
    broker = make_broker()
    client, kafka = broker.client(), broker.kafka()
    client.create_topic("jobs", 2)
    queues.configure(broker, auto_offset_reset="earliest")
    worker = queues.Sharer(broker, "worker")
    assert worker.fetch() == []

    def opens(name, count):
        return kafka.call("ShareFetch", 2, GroupId="others", MemberId=name, MaxRecords=1, Topics=[
            {"TopicId": bytes(range(16)), "Partitions": [
                {"PartitionIndex": p} for p in range(count)]}])["ErrorCode"] == Errors.NONE

    fill_by_sizes(opens, 20000, 1000, 50, 1)
    assert_reported(broker, "share_sessions")
    client.produce("jobs", {"value": "a", "partition": 1})
    answer = worker.kafka.call("ShareFetch", 2, **worker.names, ShareSessionEpoch=1, MaxRecords=1,
                               Topics=[{"TopicId": worker.uuid,
                                        "Partitions": [{"PartitionIndex": 1}]}])
    assert answer["ErrorCode"] == Errors.NONE
    assert any(part["AcquiredRecords"] for part in answer["Responses"][0]["Partitions"])
