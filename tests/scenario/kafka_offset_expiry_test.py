# SPDX-License-Identifier: Apache-2.0
"""A running group loses the committed offsets of the topics that it no longer reads. By default, an
empty group keeps those that still point at a record."""
import time

import pytest

from data.stored_cases import unpack_case
from harness import served
from harness.clock import set_clock
from harness.kafka_admin import metric
from harness.kafka_errors import Errors
from harness.members import Member, commit, committed, settle
from harness.status import group_warnings
from harness.waiting import until

OPTIONS = ("--offsets-retention", "1s", "--group-initial-delay", "0ms")
QUICK_EXPIRY = {"ESKER_QUICK_EXPIRY": "1"}  # Otherwise, a round of scans takes ten minutes.


def commit_all(broker, group, member_id, generation):
    for topic in "orders", "dropped":
        assert commit(broker.kafka(), group, {0: 1}, topic=topic, MemberId=member_id,
                      GenerationIdOrMemberEpoch=generation) == [Errors.NONE]


def start_classic(broker, group, **fields):
    [member] = settle(Member(broker.kafka(), group, **fields))
    commit_all(broker, group, member.id, member.generation)


def create_topics(broker):
    for topic in "orders", "dropped", "of_http":
        broker.client().create_topic(topic)


def topics_of(broker, group):
    return sorted(topic for topic, _ in committed(broker.kafka(), group))


@pytest.mark.hooks
def test_an_empty_group_keeps_usable_commits_unless_a_retention_was_set(make_broker, monkeypatch):
    broker = make_broker(environment=QUICK_EXPIRY)
    create_topics(broker)
    for topic in "orders", "dropped":
        broker.client().produce(topic, "a", "b", "c")
    commit_all(broker, "g", "", -1)
    assert group_warnings(broker.client()) and metric(broker, "group_lag_records") == 4
    set_clock(monkeypatch, time.time() + 9 * 86400)
    client = broker.restart().client()
    for topic, offset in ("orders", 1), ("dropped", 2):
        assert client.post(f"/topics/{topic}/trim", {"offset": offset}).status == 200
    until(lambda: topics_of(broker, "g") == ["orders"])
    assert not group_warnings(client) and not metric(broker, "group_lag_records")
    assert not broker.events("group-overtaken")
    broker.restart("--offsets-retention", "7d")
    until(lambda: not topics_of(broker, "g"))


@pytest.mark.hooks
def test_the_oldest_groups_make_room_and_each_goes_whole(make_broker, monkeypatch):
    broker = make_broker("--memory", "32MiB", "--journals", "1", environment=QUICK_EXPIRY)
    broker.client().create_topic("orders", 10)
    kafka, count = broker.kafka(), 0
    offsets = {p: {"CommittedOffset": 0, "CommittedMetadata": "m" * 4000} for p in range(10)}
    while set(commit(kafka, f"g{count}", offsets)) == {Errors.NONE}:
        count += 1
    set_clock(monkeypatch, time.time() + 9 * 86400)
    kafka = broker.restart().kafka()

    def commit_counts():
        return [len(committed(kafka, f"g{n}")) for n in range(count)]

    def has_evicted_the_oldest():
        counts = commit_counts()
        return 0.3 < counts.count(10) / count < 0.6 and set(counts) == {0, 10} and \
            not any(counts[:counts.count(0) - 5])  # Neighbours may have the same millisecond.

    until(has_evicted_the_oldest)
    assert set(commit(kafka, "new", offsets)) == {Errors.NONE}


def test_only_what_kafka_clients_committed_for_a_dropped_topic_expires(make_broker):
    broker = make_broker(*OPTIONS)
    create_topics(broker)
    body = {"topic": "of_http", "partition": 0, "offset": 0}
    assert broker.client().post("/groups/classic/commit", body).status == 200
    start_classic(broker, "opaque", ProtocolType="connect")
    start_classic(broker, "malformed", Protocols=[{"Name": "range", "Metadata": b"?"}])
    start_classic(broker, "classic")
    [member] = served.settle(
        served.Consumer(broker.kafka(), "consumer", SubscribedTopicNames=["orders", "dropped"]))
    commit_all(broker, "consumer", member.id, member.epoch)
    until(lambda: topics_of(broker, "classic") == ["of_http", "orders"])
    assert topics_of(broker, "consumer") == ["dropped", "orders"]
    assert member.beat(SubscribedTopicNames=["orders"]) == Errors.NONE
    until(lambda: member.beat() == Errors.NONE and topics_of(broker, "consumer") == ["orders"])
    broker.kill9()
    broker.start()
    assert [topics_of(broker, group) for group in ("classic", "opaque", "malformed")] == [
        ["of_http", "orders"], ["dropped", "orders"], ["dropped", "orders"]]


def test_the_age_counts_from_the_upgrade(make_broker, data_root, monkeypatch):
    unpack_case("0_4_unsubscribed_commits", data_root, monkeypatch)
    upgraded_s = time.monotonic()
    kafka = make_broker(*OPTIONS, data_dir=data_root / "data").kafka()
    asked = [{"Name": "dropped", "PartitionIndexes": [0]}]

    def has_expired():
        answer = kafka.call("OffsetFetch", 7, GroupId="g", Topics=asked)
        return answer["ErrorCode"] == Errors.NONE and \
            answer["Topics"][0]["Partitions"][0]["CommittedOffset"] < 0

    until(has_expired)
    assert time.monotonic() - upgraded_s >= 1


@pytest.mark.hooks
def test_a_former_owner_s_commit_outlasts_an_expiry_in_flight(make_broker):
    broker = make_broker(*OPTIONS, environment=QUICK_EXPIRY | {"ESKER_FAULTS": "write:1-:lag"})
    create_topics(broker)
    [member] = served.settle(served.Consumer(broker.kafka(), "g", SubscribedTopicNames=["orders"]))
    commit_all(broker, "g", member.id, member.epoch)
    client = broker.client()
    body = {"topic": "of_http", "partition": 0, "offset": 0, "member_id": "m_0123456789abcdef"}

    def has_expired():  # A commit is almost always in flight, so the next one follows the expiry.
        assert [client.post("/groups/g/commit", body).status for _ in range(10)] == [200] * 10
        return "dropped" not in client.get("/groups/g/offsets").json["offsets"]

    until(has_expired)
