# SPDX-License-Identifier: Apache-2.0
"""A token that expires on a Kafka connection ends no work that is in progress."""
import json
import time

import pytest

from harness import oidc
from harness.kafka import batch, frame
from harness.kafka_errors import Errors
from harness.logins import logged_in
from harness.queues import ACCEPT, Sharer, configure
from harness.waiting import until


class Door:
    """Stands for a broker whose connections log in with one token."""

    def __init__(self, broker, token):
        self.kafka = lambda: logged_in(broker.kafka(), token)


def fetch_fields(topic):
    return {"ReplicaId": -1, "MaxWaitMs": 600_000, "MinBytes": 1 << 20, "Topics": [
        {"Topic": topic, "Partitions": [{"PartitionMaxBytes": 1 << 20}]}]}


def start_work(broker, lifetime_s):
    """Returns four connections with work in progress, or None if the token was too brief."""
    expiry = time.time() + lifetime_s
    door = Door(broker, oidc.token(exp=expiry))
    try:
        worker, waiter = Sharer(door, f"a{lifetime_s}"), Sharer(door, f"b{lifetime_s}")
        reader, writer = door.kafka(), door.kafka()
        writer.produce("jobs", batch("job"))
        worker.jobs = until(worker.fetch)
        waiter.fetch()
        waiter.kafka.send("ShareFetch", 2, **waiter.names, ShareSessionEpoch=1, MaxRecords=1,
                          MaxWaitMs=600_000)
        reader.send("Fetch", 12, **fetch_fields("jobs"))
        request = frame("Produce", 9, {"Acks": -1, "TimeoutMs": 30000, "TopicData": [
            {"Name": "t", "PartitionData": [{"Records": batch("once")}]}]}, 99)
        writer.raw.send(request[:-1])
        writer.last_byte = request[-1:]
        writer.awaited.append(("Produce", 9, 99))
        door.kafka().call("Metadata", 12)
    except (AssertionError, ConnectionError):
        if time.time() < expiry - 0.1:
            raise
        return None
    return worker, waiter, reader, writer


def test_expiry_refuses_the_next_request_and_ends_no_work(make_broker, tmp_path):
    (tmp_path / "keys.json").write_text(json.dumps({"keys": [oidc.public_jwk("first")]}))
    broker = make_broker(*oidc.options(tmp_path / "keys.json"), "--super-users", "User:ann",
                         "--shards", "1")
    lasting = Door(broker, oidc.token())
    for topic in "t", "jobs":
        broker.admin().create_topic(topic, partitions=1)
    configure(lasting, auto_offset_reset="earliest")
    worker, waiter, reader, writer = next(filter(None, (start_work(broker, 2 ** power)
                                                        for power in range(6))))
    # Both waits end with the token, and the record that was read meanwhile is not sent.
    assert not reader.receive()["Responses"][0]["Partitions"][0]["Records"]
    assert waiter.kafka.receive()["Responses"] == []
    writer.raw.send(writer.last_byte)
    assert writer.receive()["Responses"][0]["PartitionResponses"][0]["ErrorCode"] == Errors.NONE
    with pytest.raises(ConnectionError):
        writer.produce("t", batch("late"))
    assert lasting.kafka().fetch("t")["HighWatermark"] == 1
    logged_in(worker.kafka, oidc.token())
    first, last, _ = worker.jobs[-1]
    assert worker.acknowledge((first, last, ACCEPT)) == Errors.NONE
    assert worker.kafka.fetch("jobs")["Records"]


def test_a_withdrawn_signing_key_ends_its_sessions_and_no_others(make_broker, tmp_path):
    def publish(*names):
        (tmp_path / "new").write_text(json.dumps({"keys": [*map(oidc.public_jwk, names)]}))
        (tmp_path / "new").rename(tmp_path / "keys.json")

    publish("first", "second")
    broker = make_broker(*oidc.options(tmp_path / "keys.json"), "--super-users", "User:ann",
                         "--oidc-refresh-interval", "100ms")
    broker.admin().create_topic("t", partitions=1)
    ends, stays = (logged_in(broker.kafka(), oidc.token(key=key)) for key in ("first", "second"))
    ends.send("Fetch", 12, **fetch_fields("t"))
    publish("third", "second")
    assert not ends.receive()["Responses"][0]["Partitions"][0]["Records"]
    with pytest.raises(ConnectionError):
        ends.fetch("t")
    assert stays.produce("t", batch("after"))["ErrorCode"] == Errors.NONE
