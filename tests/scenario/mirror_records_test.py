# SPDX-License-Identifier: Apache-2.0
"""A mirror stores whatever a Kafka log can hold, and notices when that log has changed."""
import contextlib
import os
import threading

import pytest

from harness.es01 import Es01Client, Es01Error
from harness.kafka import batch, batches, records_of
from harness.kafka_errors import Errors
from harness.mirrors import verify
from harness.recovery import GAP, MARKER, record_count, restored
from harness.scripted_source import (
    Log,
    ScriptedSource,
    await_partition,
    marker,
    message,
    stored,
    transactional,
)
from harness.transactions import Producer, committed_values
from harness.waiting import until

COMPACTED = {"cleanup.policy": "compact"}


@pytest.fixture
def source():
    with contextlib.closing(ScriptedSource()) as made:
        yield made


def follow(source, client, **logs):
    source.logs |= logs
    source.mirror_into(client)
    for name, log in logs.items():
        await_partition(client, name, copied_offset=log.stable or log.end,
                        source_end_offset=log.end)


def fetch_all(broker, topic, offset=0, **fields):
    kafka, found = broker.kafka(), []
    while offset < (page := kafka.fetch(topic, offset, **fields))["HighWatermark"]:
        assert page["Records"]
        found += batches(page["Records"])
        offset = found[-1]["base_offset"] + found[-1]["last_delta"] + 1
    assert page["ErrorCode"] == Errors.NONE
    return found


def act(client, action):
    answer = client.post(f"/admin/mirrors/m/{action}", {})
    assert answer.status == 200, answer
    return answer.json


def test_batches_keep_their_offsets_and_bytes(broker, client, source):
    far = 2**50
    gaps = Log(stored(far, "a", "b", "c", leader_epoch=40),
               stored(far + 9, {"value": "d", "delta": 3}, last_delta=7, attributes=1),
               stored(far + 17, last_delta=2), stored(far + 30, "e" * 40000),
               stored(far + 40, "f" * 40000), stored(far + 5 * GAP, "g"),
               start=far + 1, response_bytes=120, config={"max.message.bytes": "1000"})
    old = Log(message(3, 0, b"a"), message(8, 0, [message(5, 0, b"b"), message(8, 0, b"c")]),
              message(20, 1, [message(1, 1, b"d", timestamp=7), message(4, 1, b"e")]),
              message(21, 1, [message(0, 1, b"f")], attributes=8, timestamp=99), stored(22, "g"))
    follow(source, client, gaps=gaps, old=old, empty=Log(start=500))
    assert verify(client, "/admin/mirrors/m") == (6 + 7, [])
    for end in broker.kill9, broker.stop:
        end()
        client = broker.start().client()
        for bytes_max in 1, 1 << 20:
            found = fetch_all(broker, "gaps", far + 1, PartitionMaxBytes=bytes_max)
            assert [(one["bytes"][:12], one["bytes"][16:], one["leader_epoch"])
                    for one in found] == [
                (data[:12], data[16:], 1) for data in gaps.batches if len(data) > 61]
        assert [value[0] for value in client.values("gaps")] == list("bcdefg")
        assert client.consume("gaps", 0, far + 3, max_records=1)["records"][0]["offset"] == far + 12
    assert broker.kafka().fetch("gaps", far)["ErrorCode"] == Errors.OFFSET_OUT_OF_RANGE
    assert broker.kafka().fetch("empty", 500)["LogStartOffset"] == 500
    converted = client.consume("old", max_records=6)["records"]
    assert [(r["offset"], r["value"], r["timestamp_ms"]) for r in converted] == [
        (3, "a", -1), (5, "b", -1), (8, "c", -1), (17, "d", 7), (20, "e", 5), (21, "f", 99)]
    for name in source.logs:
        await_partition(client, name, state="following", lag_ms=0)


def test_empty_responses_skip_no_records_of_a_compacted_topic(client, source):
    log = source.logs["t"] = Log(stored(0, "a"), stored(1, "b"), local_start=1, config=COMPACTED)
    source.mirror_into(client)
    until(lambda: (row := await_partition(client, "t"))["copied_offset"]
          or "no complete batch" in str(row["error"]))
    log.local_start = 0
    await_partition(client, "t", copied_offset=2)
    assert client.values("t") == ["a", "b"]
    assert client.get("/topics/t/config").json["partitioner"] == "murmur2"


def test_transactions_keep_their_outcomes_and_leave_no_producer_state(broker, client, source):
    producer = Producer(broker.kafka())
    same = producer.id
    # Compaction has removed the commit marker at offset 1.
    parts = [transactional(0, same, "a"), transactional(2, same, "no"), transactional(3, 7, "b"),
             marker(4, same, 0), marker(5, 7, 1), transactional(6, same, "c"), marker(7, same, 1),
             transactional(8, same, "no"), stored(9, "d", producer_id=5, epoch=0, sequence=0),
             transactional(10, 7, "open"), marker(11, same, 0)]
    members = {"aborted": [(same, 8, 11), (same, 2, 4)], "stable": 10}
    follow(source, client, whole=Log(*parts, **members),
           pieces=Log(*parts, **members, response_bytes=1))
    assert producer.send("whole", "x") == Errors.POLICY_VIOLATION
    older = Producer(broker.kafka(), "older", protocol=1)
    assert (older.send("whole", "x"), older.end(False)) == (Errors.POLICY_VIOLATION, Errors.NONE)
    client = broker.restart().client()
    producer.kafka = kafka = broker.kafka()
    for topic in source.logs:
        assert committed_values(kafka, topic) == list("abc")
        assert kafka.fetch(topic)["HighWatermark"] == 10
    assert act(client, "verify")["faults"] == []
    source.close()
    act(client, "failover")
    for topic in source.logs:
        added = fetch_all(broker, topic, 10)
        assert [(one["base_offset"], one["attributes"]) for one in added] == [
            (10, MARKER), (10 + GAP, MARKER)]
        assert record_count(client, topic) == 11
        answer = kafka.produce(topic, batch("e", producer_id=5, epoch=0, sequence=0))
        assert answer["BaseOffset"] == 11 + GAP
        producer.run(True, topic, "f")
        until(lambda topic=topic: committed_values(kafka, topic) == list("abcdef"))
        assert client.values(topic) == list("abcdef")
        await_partition(client, topic, state="promoted", copied_offset=10)


def test_only_the_source_writes_and_trims_until_the_promotion(make_broker, source):
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    client, kafka = broker.client(), broker.kafka()
    log = Log(stored(0, "a", "b"), stored(2, "c"), config={"retention.ms": "1", "segment.ms": "1"})
    follow(source, client, t=log)
    for answer in (client.post("/topics/t/produce", {"records": [{"value": "x"}]}),
                   client.post("/topics/t/trim", {"partition": 0, "offset": 1})):
        assert answer.status == 409 and "mirror" in answer.error
    with Es01Client(broker.door("binary")) as binary, pytest.raises(Es01Error, match="mirror"):
        binary.produce("t", "x")
    assert kafka.produce("t", batch("x"))["ErrorCode"] == Errors.POLICY_VIOLATION
    deleted = kafka.call("DeleteRecords", 2, Topics=[{"Name": "t", "Partitions": [{"Offset": 1}]}])
    assert deleted["Topics"][0]["Partitions"][0]["ErrorCode"] == Errors.POLICY_VIOLATION
    for _ in range(3):
        assert client.post("/admin/run-retention").status == 200
    assert client.values("t") == list("abc")
    log.start = 1
    until(lambda: client.values("t") == list("bc"))
    act(client, "promote")
    until(lambda: client.post("/admin/run-retention") and client.values("t") == [])
    assert client.produce("t", "d")[0]["offset"] == 3


def test_a_changed_source_fails_its_partition_and_the_others_continue(broker, client, source):
    def log(**members):
        return Log(stored(0, "a"), stored(1, "b"), **members)

    def aborting():
        return Log(transactional(0, 7, "no"), stable=1, least_end=9, aborted=[(7, 0, 8)])

    follow(source, client, fine=log(), epoch=log(), short=log(), new_id=log(), crc=log(),
           no_ids=log(id=bytes(16)), wide=log(), cleaned=log(config=COMPACTED),
           overtaken=aborting(), unmarked=aborting())
    changes = {
        "fine": {"epoch": 1, "batches": [*log().batches, stored(2, "c")]},
        "cleaned": {"batches": [stored(2, "c")]},
        "overtaken": {"start": 21, "stable": None, "batches": [transactional(20, 7, "gone", "c")]},
        "crc": {"batches": [*log().batches, stored(2, "c", crc=1)]},
        "epoch": {"epoch": 1, "epoch_end": 1},
        "short": {"batches": [], "epoch_end": -1},
        "new_id": {"id": os.urandom(16)},
        "no_ids": {"batches": [stored(0, "a"), stored(1, "other"), stored(2, "c")]},
        "wide": {"batches": [*log().batches, stored(2**45, "c")]},
        "unmarked": {"stable": None, "aborted": [],
                     "batches": [*aborting().batches, transactional(9, 7, "c")]},
    }
    with source.lock:
        for name, change in changes.items():
            vars(source.logs[name]).update(change)
        source.disconnect()
    errors = {"epoch": "truncated to offset 1", "short": "truncated below", "new_id": "re-created",
              "no_ids": "differs", "wide": "2^44", "crc": "CRC"}
    for name, text in errors.items():
        assert text in await_partition(client, name, state="failed")["error"]
        assert client.values(name) == list("ab")
    assert "marker" in await_partition(client, "unmarked", state="failed")["error"]
    source.logs["crc"].batches[-1] = stored(2, "c")
    for name in "fine", "cleaned", "crc":
        await_partition(client, name, state="following", copied_offset=3)
    until(lambda: client.values("overtaken") == ["c"])
    until(lambda: "offsets 1 to 20" in str(client.get("/admin/mirrors/m").json["warnings"]))
    assert verify(client, "/admin/mirrors/m")[1] == [("no_ids", 1), ("short", 0)]
    shown = broker.esk("mirror", "verify", "m", "no_ids", check=False)
    assert (shown.returncode, shown.stdout) == (1, "no_ids/0 differs at offset 1\n")
    source.close()
    client = broker.restart().client()
    assert await_partition(client, "epoch", state="failed")["lag_ms"] > 0
    act(client, "failover?no_gap=true")
    assert client.produce("epoch", "c")[0]["offset"] == 2


def test_a_restored_copy_continues_and_is_compacted_locally(make_broker, broker, client, source):
    log = Log(stored(5, {"key": "k", "value": "old"}, {"key": "empty", "value": ""}),
              transactional(9, 7, {"key": "empty", "value": "aborted"}), marker(10, 7, 0),
              stored(11, {"key": "k", "value": "new"}), aborted=[(7, 9, 10)], stable=10,
              config=COMPACTED | {"delete.retention.ms": "0", "segment.ms": "1"})
    follow(source, client, t=log)
    broker = restored(make_broker, broker)
    client = broker.client()
    log.stable = None
    await_partition(client, "t", copied_offset=12, lag_ms=0)

    def offsets():
        assert client.post("/admin/run-compaction").status == 200
        return [record["offset"] for record in records_of(broker.kafka().fetch("t")["Records"])]

    until(lambda: offsets() == [6, 10, 11])
    assert offsets() == [6, 10, 11]
    assert act(client, "verify")["faults"] == []
    log.batches.append(stored(20, {"key": "k", "value": "after a gap"}))
    assert "delete.retention.ms" in await_partition(client, "t", state="failed")["error"]


def test_a_throttled_response_is_not_taken_for_a_gap(client, source):
    source.throttled_fetches = 10
    follow(source, client, t=Log(stored(0, "a"), config=COMPACTED))
    assert client.values("t") == ["a"]


def test_a_refreshed_status_shows_a_record_that_no_fetch_has_seen(client, source):
    log, is_held, is_released = Log(stored(0, "a")), threading.Event(), threading.Event()
    follow(source, client, t=log)
    await_partition(client, "t", lag_ms=0)

    def hold_fetches(connection, api, frame):
        if api == "Fetch":
            is_held.set()
            is_released.wait()
        connection.sendall(frame)

    source.send = hold_fetches
    until(is_held.is_set)
    log.batches.append(stored(1, "b"))
    [row] = client.get("/admin/mirrors/m?refresh=true").json["partitions"]
    is_released.set()
    assert (row["copied_offset"], row["source_end_offset"]) == (1, 2)
    assert row["lag_ms"] > 0
    await_partition(client, "t", copied_offset=2, source_end_offset=2, lag_ms=0)


def test_waiting_for_the_copy_fails_if_the_source_withholds_its_end(broker, client, source):
    follow(source, client, t=Log(stored(0, "a")))
    respond = source.respond
    source.respond = lambda api, request: respond(api, request) if api != "ListOffsets" else {
        "Topics": [{"Name": "t", "Partitions": [{"ErrorCode": Errors.LEADER_NOT_AVAILABLE}]}]}
    waited = broker.esk("mirror", "status", "m", "--wait", "--retries", "1", check=False)
    assert waited.returncode == 1 and "did not report the partition's end" in waited.stderr
    del source.respond
    broker.esk("mirror", "status", "m", "--wait")
