# SPDX-License-Identifier: Apache-2.0
"""A session that has caught up examines only the partitions that change, and misses nothing."""
import random

import pytest
from kafka_records_test import asking, create, parts, produce_fields, values

from harness.access import Admin
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.transactions import Producer
from harness.waiting import until

PARTITIONS = 16
LONG_WAIT = {"MinBytes": 1, "MaxWaitMs": 600000}


class Session:
    """A session on all partitions of the topic "t", after a few fetches that found nothing."""

    def __init__(self, kafka, **fields):
        self.kafka, self.fields, self.epoch = kafka, fields, 0
        self.id = kafka.call("Fetch", 12, SessionEpoch=0, **fields,
                             Topics=asking(dict.fromkeys(range(PARTITIONS), 0)))["SessionId"]
        assert [self.fetch() for _ in range(3)] == [{}] * 3

    def send(self, offsets=None, **fields):
        self.epoch += 1
        self.kafka.send("Fetch", 12, SessionId=self.id, SessionEpoch=self.epoch,
                        Topics=asking(offsets) if offsets else [], **(self.fields | fields))

    def receive(self):
        answer = self.kafka.receive()
        assert answer["ErrorCode"] == Errors.NONE
        return {part["PartitionIndex"]: part for part in parts(answer)}

    def fetch(self, offsets=None, **fields):
        self.send(offsets, **fields)
        return self.receive()


@pytest.fixture
def writer(broker):
    kafka = broker.kafka()
    create(kafka, partitions=PARTITIONS)
    return kafka


@pytest.mark.parametrize("seed", range(3))
def test_each_fetch_returns_what_lies_after_the_sessions_offsets(broker, writer, seed):
    chance, session = random.Random(seed), Session(broker.kafka())
    logs = [[] for _ in range(PARTITIONS)]
    offsets, moved = dict.fromkeys(range(PARTITIONS), 0), {}
    for step in range(150):
        written = chance.sample(range(PARTITIONS), chance.choice((0, 1, 1, 2, 9)))
        if written:
            writer.call("Produce", 9, **produce_fields({p: batch(str(step)) for p in written}))
        for partition in written:
            logs[partition].append(str(step).encode())
        odd, forgotten = chance.randrange(PARTITIONS), []
        match chance.randrange(25):
            case 0:  # a seek, which may also add the partition again
                moved[odd] = chance.randint(0, len(logs[odd]))
            case 1:  # The client has not processed the last response.
                moved = {}
            case 2 if len(offsets) > PARTITIONS - 4:
                forgotten = [odd]
        offsets = {p: offset for p, offset in (offsets | moved).items() if p not in forgotten}
        is_limited = chance.random() < 0.05
        found = session.fetch(moved, MaxBytes=1 if is_limited else 1 << 20,
                              ForgottenTopicsData=[{"Topic": "t", "Partitions": forgotten}])
        got = {p: values(part) for p, part in found.items() if part["Records"]}
        due = {p: logs[p][offset:] for p, offset in offsets.items() if logs[p][offset:]}
        if is_limited and due:
            [partition] = got
            due = {partition: due[partition][:1]}
        assert got == due, step
        moved = {p: offsets[p] + len(records) for p, records in got.items()}


def test_a_record_in_any_partition_ends_the_wait(broker, writer):
    session, moved = Session(broker.kafka()), {}
    for partition in range(PARTITIONS):
        session.send(moved, **LONG_WAIT)
        writer.produce("t", batch("v"), partition)
        assert {p: values(part) for p, part in session.receive().items()} == {partition: [b"v"]}
        moved = {partition: 1}


def test_a_commit_reveals_its_records(broker, writer):
    session, producer = Session(broker.kafka(), IsolationLevel=1), Producer(writer)
    producer.send("t", "v", partition=5)
    assert not any(part["Records"] for _ in range(3) for part in session.fetch().values())
    session.send(**LONG_WAIT)
    producer.end(True)
    assert values(session.receive()[5])[0] == b"v"


def test_a_session_learns_of_a_new_log_start_and_of_a_deletion(broker, writer):
    session = Session(broker.kafka())
    writer.produce("t", batch("v"), 3)
    session.fetch()
    assert [session.fetch({3: 1}) for _ in range(3)] == [{}] * 3
    writer.call("DeleteRecords", 2, Topics=[
        {"Name": "t", "Partitions": [{"PartitionIndex": 3, "Offset": 1}]}])
    assert until(session.fetch)[3]["LogStartOffset"] == 1
    assert [session.fetch() for _ in range(3)] == [{}] * 3
    session.send(**LONG_WAIT)
    broker.client().delete("/topics/t")
    assert Errors.UNKNOWN_TOPIC_OR_PARTITION in {p["ErrorCode"] for p in session.receive().values()}


@pytest.mark.parametrize("is_waiting", [False, True])
def test_a_session_gets_no_record_after_a_deny(make_broker, is_waiting):
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic("t", PARTITIONS)
    session = Session(admin.add_user("alice", "read:t").kafka)
    if is_waiting:
        session.send(**LONG_WAIT)
    admin.deny("alice", "Read", "topic", "t")
    admin.http.produce("t", "confidential")
    found = session.receive() if is_waiting else session.fetch()
    assert [(part["ErrorCode"], part["Records"]) for part in found.values()] == \
        [(Errors.TOPIC_AUTHORIZATION_FAILED, b"")] * PARTITIONS


def test_sessions_end_with_their_connections_and_with_the_broker(broker, writer):
    sessions = [Session(broker.kafka()) for _ in range(4)]
    for session in sessions[::2]:
        session.send(**LONG_WAIT)
    for session in sessions[:2]:
        session.kafka.close()
    writer.call("Produce", 9, **produce_fields({p: batch("v") for p in range(PARTITIONS)}))
    assert sessions[2].receive()
    assert broker.stop() == 0
