# SPDX-License-Identifier: Apache-2.0
"""What one request to the Kafka door may cost the broker, and its other clients."""
import struct

import pytest

from harness.kafka import batch, frame
from harness.kafka_errors import Errors

FOR_EVER = 2**31 - 1


@pytest.fixture
def broker(make_broker):
    made = make_broker("--shards", "1", "--memory", "64MiB", "--group-initial-delay", "1ms")
    made.client().create_topic("t", 50)
    return made


def produce_all(kafka, batches):
    data = [{"Name": "t", "PartitionData": [{"Records": records} for records in batches]}]
    return kafka.call("Produce", 9, Acks=1, TopicData=data)["Responses"][0]["PartitionResponses"]


def fetch_all(kafka, version, partitions, **fields):
    topics = [{"Topic": "t", "Partitions": partitions}]
    return kafka.call("Fetch", version, Topics=topics, **fields)["Responses"][0]["Partitions"]


def test_entries_are_counted_over_all_lists(broker):
    topics = [{"Name": "t", "PartitionIndexes": [0] * 100000}] * 2
    with pytest.raises(ConnectionError):
        broker.kafka().call("OffsetFetch", 5, GroupId="g", Topics=topics)
    broker.wait_for_event("connection-closed")
    assert "more than 200000 entries" in broker.log_text()


@pytest.mark.slow
def test_a_join_does_not_wait_for_ever_with_the_memory_of_others(broker):
    join = {"GroupId": "g", "SessionTimeoutMs": 1800000, "RebalanceTimeoutMs": FOR_EVER,
            "ProtocolType": "p", "Protocols": [{"Name": "n"}]}
    assert broker.kafka().call("JoinGroup", 1, **join)["ErrorCode"] == Errors.NONE
    padded = frame("JoinGroup", 1, join)[4:] + bytes(20 << 20)
    holder = broker.kafka()
    holder.raw.send(struct.pack(">i", len(padded)) + padded)
    assert broker.kafka().produce("t", batch(bytes(100000)))["ErrorCode"] == Errors.NONE
    assert struct.unpack_from(">ih", holder.read_frame()) == (1, Errors.COORDINATOR_NOT_AVAILABLE)


@pytest.mark.slow
def test_a_fetch_that_makes_memory_short_does_not_wait_long(broker):
    assert len(fetch_all(broker.kafka(), 4, [{}] * 30000, MinBytes=1, MaxWaitMs=FOR_EVER)) == 30000


def test_a_fetch_stops_reading_what_does_not_fit(broker):
    kafka = broker.kafka()
    produce_all(kafka, [batch(bytes(200000)), batch(b"small")])
    unfit, small = {"PartitionMaxBytes": 100}, {"FetchOffset": 1, "PartitionMaxBytes": 100}
    assert fetch_all(kafka, 4, [unfit] * 10 + [small])[-1]["Records"]
    first, *rest = fetch_all(kafka, 4, [unfit] * 200 + [small])
    assert first["Records"]
    assert {(part["ErrorCode"], part["Records"]) for part in rest} == {(Errors.NONE, b"")}


@pytest.mark.slow
def test_a_request_inflates_only_so_much(broker):
    kafka = broker.kafka()
    packed = batch(b"small", *[bytes(1000000)] * 10, attributes=1)
    assert [part["ErrorCode"] for part in produce_all(kafka, [packed] * 60)] == \
        [Errors.NONE] * 54 + [Errors.MESSAGE_TOO_LARGE] * 6
    parts = fetch_all(kafka, 3, [{"PartitionMaxBytes": len(packed)}] * 20)
    assert [bool(part["Records"]) for part in parts] == [True] * 14 + [False] * 6


def test_a_request_has_only_so_many_records_named(broker):
    parts = produce_all(broker.kafka(), [batch(*[b""] * 600, timestamp=1 << 60)] * 3)
    assert [(part["ErrorCode"], len(part["RecordErrors"])) for part in parts] == [
        (Errors.INVALID_TIMESTAMP, 600), (Errors.INVALID_TIMESTAMP, 400),
        (Errors.INVALID_TIMESTAMP, 1)]


def test_a_group_is_not_copied_without_end(broker):
    kafka = broker.kafka()
    commits = [{"PartitionIndex": i, "CommittedMetadata": "m" * 4000} for i in range(50)]
    kafka.call("OffsetCommit", 8, GroupId="g", Topics=[{"Name": "t", "Partitions": commits}])
    groups = kafka.call("OffsetFetch", 8, Groups=[{"GroupId": "g", "Topics": []}] * 2000)["Groups"]
    assert (groups[0]["ErrorCode"], groups[-1]["ErrorCode"]) == (
        Errors.NONE, Errors.COORDINATOR_NOT_AVAILABLE)


def test_refused_trims_are_audited_once(broker):
    topics = [{"Name": name, "Partitions": [{}]} for name in ("a", "b", "c", "t")]
    broker.kafka().call("DeleteRecords", 0, Topics=topics)
    broker.wait_for_event("audit", operation="DeleteRecords", target="t")
    assert len(broker.events("audit", operation="DeleteRecords")) == 2
