# SPDX-License-Identifier: Apache-2.0
"""Produce and Fetch of the Kafka door, and the same records through HTTP."""
import gzip
import io
import random
import socket
import struct
import time
import zlib
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.kafka import batch, batches, crc32c, frame, records_of, unpack, versions
from harness.kafka_errors import Errors

pytestmark = pytest.mark.emulated

NOW = 1700000000000


def create(kafka, name="t", partitions=1, **configs):
    settings = [{"Name": k.replace("_", "."), "Value": str(v)} for k, v in configs.items()]
    topic = {"Name": name, "NumPartitions": partitions, "ReplicationFactor": 1, "Configs": settings}
    made = kafka.call("CreateTopics", 7, Topics=[topic])["Topics"][0]
    assert made["ErrorCode"] == Errors.NONE, made
    return made["TopicId"]


@pytest.fixture
def kafka(make_broker):
    broker = make_broker()
    client = broker.kafka()
    client.broker = broker
    return client


def produce_fields(records, acks=-1, **topic):
    """records: {partition: bytes}"""
    data = [{"Index": index, "Records": value} for index, value in records.items()]
    return {"Acks": acks, "TopicData": [{"Name": "t", "PartitionData": data} | topic]}


def asking(offsets, most=1 << 20, **topic):
    """offsets: {partition: offset}"""
    partitions = [{"Partition": index, "FetchOffset": offset, "PartitionMaxBytes": most}
                  for index, offset in offsets.items()]
    return [{"Topic": "t", "Partitions": partitions} | topic]


def parts(answer):
    return [part for topic in answer["Responses"]
            for part in topic.get("Partitions") or topic["PartitionResponses"]]


def values(part):
    return [record["value"] for record in records_of(part["Records"])]


def message(magic, key, value, codec=0):
    body = bytes([magic, codec]) + struct.pack(">q", NOW) * magic
    for data in (key, value):
        body += struct.pack(">i", -1 if data is None else len(data)) + (data or b"")
    return struct.pack(">qiI", 0, len(body) + 4, zlib.crc32(body)) + body


def messages_of(data):
    """[(offset, the message with offset 0)]"""
    stream, found = io.BytesIO(data), []
    while stream.tell() < len(data):
        offset, size = unpack(">qi", stream)
        found.append((offset, struct.pack(">qi", 0, size) + stream.read(size)))
    return found


def test_every_version_writes_and_reads(kafka):
    topic_id = create(kafka)
    for version in versions("Produce"):
        value = b"%d" % version
        data = message(1, b"k", value) if version < 3 else batch({"key": "k", "value": value})
        fields = produce_fields({0: data}, TopicId=topic_id)
        [part] = parts(kafka.call("Produce", version, **fields))
        assert (part["ErrorCode"], part["BaseOffset"]) == (Errors.NONE, version)
    for version in versions("Fetch"):
        [part] = parts(kafka.call("Fetch", version, Topics=asking({0: 1}, TopicId=topic_id)))
        assert (part["ErrorCode"], part["HighWatermark"]) == (Errors.NONE, 14)
        if version < 4:
            assert messages_of(part["Records"]) == [
                (i, message(int(version >= 2), b"k", b"%d" % i)) for i in range(1, 14)]
        else:
            assert values(part) == [b"%d" % i for i in range(1, 14)]


def test_both_doors_see_the_same_records_also_after_a_kill(kafka):
    create(kafka)
    broker = kafka.broker
    sent = batch({"key": "k", "value": "v", "headers": [("h", "1")]},
                 {"value": None, "timestamp": NOW - 5}, attributes=1)
    kafka.produce("t", sent)
    broker.client().produce("t", "by curl")
    broker.kill9()
    broker.start()
    part = broker.kafka().fetch("t")
    assert batches(part["Records"])[0]["bytes"][16:] == sent[16:]
    assert values(part) == [b"v", None, b"by curl"]
    read = broker.client().get("/topics/t/consume?partition=0&offset=0").json["records"]
    assert [(r["key"], r["value"], r["timestamp_ms"], r.get("headers")) for r in read[:2]] == [
        ("k", "v", NOW, {"h": "1"}), (None, None, NOW - 5, None)]


def test_a_bad_batch_fails_its_own_partition_only(kafka):
    create(kafka, partitions=2, max_message_bytes=1 << 20)
    cases = [
        (None, Errors.INVALID_RECORD),
        (b"", Errors.INVALID_RECORD),
        (batch("a")[:-1], Errors.INVALID_RECORD),
        (batch("a") + batch("b"), Errors.INVALID_RECORD),
        (message(1, None, b"v" * 50), Errors.INVALID_RECORD),
        (batch("a", crc=1), Errors.CORRUPT_MESSAGE),
        (batch(), Errors.INVALID_RECORD),
        (batch("a", count=2, last_delta=1), Errors.INVALID_RECORD),
        (batch("a", "b", count=1, last_delta=0), Errors.INVALID_RECORD),
        (batch("a", last_delta=5), Errors.INVALID_RECORD),
        (batch("a", {"value": "b", "delta": 0}), Errors.INVALID_RECORD),
        (batch("a", base_offset=3), Errors.INVALID_RECORD),
        (batch("a", producer_id=1, epoch=0), Errors.INVALID_RECORD),
        (batch("a", attributes=0x20), Errors.INVALID_RECORD),
        (batch("a", attributes=0x40), Errors.INVALID_RECORD),
        (batch("a", attributes=3), Errors.INVALID_RECORD),
        (batch("a", attributes=5), Errors.UNSUPPORTED_COMPRESSION_TYPE),
        (batch("a", attributes=8), Errors.INVALID_TIMESTAMP),
        (bytes((1 << 20) + 1), Errors.MESSAGE_TOO_LARGE),
        (batch("a", attributes=0x10, producer_id=1, epoch=0, sequence=0),
         Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED),
        (batch(*[bytes(1 << 20)] * 65, attributes=1), Errors.MESSAGE_TOO_LARGE),
    ]
    for number, (data, code) in enumerate(cases):
        bad, good = parts(kafka.call("Produce", 9, **produce_fields({0: data, 1: batch("ok")})))
        assert (bad["ErrorCode"], bad["BaseOffset"]) == (code, -1), number
        assert bad["ErrorMessage"]
        assert (good["ErrorCode"], good["BaseOffset"]) == (Errors.NONE, number)
    assert kafka.produce("t", batch("a", attributes=4), version=6)["ErrorCode"] == \
        Errors.UNSUPPORTED_COMPRESSION_TYPE
    assert kafka.produce("t", message(0, None, b"a")[:-1] + b"b", version=0)["ErrorCode"] == \
        Errors.CORRUPT_MESSAGE
    assert kafka.fetch("t")["HighWatermark"] == 0


def test_what_does_not_exist_has_its_code(kafka):
    create(kafka)
    assert kafka.produce("none", batch("a"))["ErrorCode"] == kafka.fetch("none")["ErrorCode"] == \
        Errors.UNKNOWN_TOPIC_OR_PARTITION
    for partition in (1, -1):
        assert kafka.produce("t", batch("a"), partition)["ErrorCode"] == \
            Errors.UNKNOWN_TOPIC_OR_PARTITION
        assert kafka.fetch("t", 0, partition)["ErrorCode"] == Errors.UNKNOWN_TOPIC_OR_PARTITION
    assert kafka.produce("t", batch("a"), version=13)["ErrorCode"] == Errors.UNKNOWN_TOPIC_ID
    assert kafka.fetch("t", version=13)["ErrorCode"] == Errors.UNKNOWN_TOPIC_ID
    [part] = parts(kafka.call("Produce", 9, **produce_fields({0: batch("a")}, acks=2)))
    assert part["ErrorCode"] == Errors.INVALID_REQUIRED_ACKS
    for offset in (-1, 1):
        [part] = parts(kafka.call("Fetch", 12, Topics=asking({0: offset}), MinBytes=1,
                                  MaxWaitMs=600000))
        assert (part["ErrorCode"], part["Records"]) == (Errors.OFFSET_OUT_OF_RANGE, b"")
    kafka.produce("t", batch("a"))
    epoch = batches(kafka.fetch("t")["Records"])[0]["leader_epoch"]
    assert [kafka.fetch("t", CurrentLeaderEpoch=epoch + d)["ErrorCode"] for d in (-1, 0, 1)] == [
        Errors.FENCED_LEADER_EPOCH, Errors.NONE, Errors.UNKNOWN_LEADER_EPOCH]


def test_records_at_fault_are_named(kafka):
    create(kafka, cleanup_policy="compact", message_timestamp_before_max_ms=3600000,
           message_timestamp_after_max_ms=3600000)
    now = int(time.time() * 1000)

    def faults(*records):
        answer = kafka.produce("t", batch(*records, timestamp=now))
        return answer["ErrorCode"], [error["BatchIndex"] for error in answer["RecordErrors"]]

    assert faults({"key": "k"}, "no key") == (Errors.INVALID_RECORD, [1])
    assert faults(*({"key": "k", "timestamp": t} for t in (5, now, now * 2, -1))) == (
        Errors.INVALID_TIMESTAMP, [0, 2])
    assert faults({"key": "k", "timestamp": -1}) == (Errors.NONE, [])
    assert kafka.fetch("t")["HighWatermark"] == 1


def stored(kafka, topic):
    head = batches(kafka.fetch(topic)["Records"])[-1]
    assert head["crc"] == crc32c(head["bytes"][21:])
    return head


def test_a_batch_is_corrected_as_its_topic_says(kafka):
    create(kafka, min_insync_replicas=2)
    assert kafka.produce("t", batch("a"))["ErrorCode"] == Errors.NONE
    kafka.call("Produce", 9, **produce_fields({0: batch("a", max_timestamp=7)}, acks=1))
    assert stored(kafka, "t")["max_timestamp"] == NOW
    create(kafka, "timed", message_timestamp_type="LogAppendTime")
    told = kafka.produce("timed", batch("a"))["LogAppendTimeMs"]
    head = stored(kafka, "timed")
    assert (head["attributes"], head["max_timestamp"]) == (8, told) and told > NOW
    for codec, name in enumerate(("uncompressed", "gzip", "snappy", "lz4", "zstd")):
        create(kafka, name, compression_type=name)
        for attributes in (0, 1):
            kafka.produce(name, batch("a", attributes=attributes))
            assert stored(kafka, name)["attributes"] == codec
        assert kafka.broker.client().values(name) == ["a", "a"]
        assert len(messages_of(kafka.fetch(name, version=3)["Records"])) == 2
    assert kafka.fetch("zstd", version=9)["ErrorCode"] == Errors.UNSUPPORTED_COMPRESSION_TYPE


def test_a_compressed_message_set_stays_compressed(kafka):
    create(kafka)
    inner = message(0, None, b"a") + message(0, b"", None)
    kafka.produce("t", message(0, None, gzip.compress(inner), codec=1), version=0)
    assert stored(kafka, "t")["attributes"] == 1
    assert [(r["key"], r["value"], r["timestamp"]) for r in records_of(kafka.fetch("t")["Records"])
            ] == [(None, b"a", -1), (b"", None, -1)]
    assert messages_of(kafka.fetch("t", 1, version=0)["Records"]) == [(1, message(0, b"", None))]


def test_pipelined_batches_keep_their_order_past_the_helper(kafka):
    create(kafka, partitions=2)
    slow, quick = batch(bytes(2 << 20), attributes=1), batch("a")
    for i in range(100):
        kafka.send("Produce", 9, **produce_fields({i % 2: quick if i % 7 else slow}))
    kafka.send("Fetch", 12, Topics=asking({0: 50}))
    assert [parts(kafka.receive())[0]["BaseOffset"] for _ in range(100)] == [
        i // 2 for i in range(100)]
    assert parts(kafka.receive())[0]["HighWatermark"] == 50


def test_without_acknowledgements_all_is_written_and_an_error_closes(kafka):
    create(kafka)
    other = kafka.broker.kafka()
    other.raw.send(frame("Produce", 9, produce_fields({0: batch("a")}, acks=0)) * 2000)
    other.raw.half_close()
    assert other.raw.read_to_end() == b""
    assert kafka.fetch("t")["HighWatermark"] == 2000
    kafka.send("Produce", 9, **produce_fields({0: batch("a", crc=1)}, acks=0))
    assert kafka.raw.read_to_end() == b""


def test_only_the_first_batch_goes_beyond_the_limits(kafka):
    create(kafka, partitions=3)
    data = batch("x" * 100)
    for _ in range(3):
        kafka.call("Produce", 9, **produce_fields({1: data, 2: data}))

    def counts(each, total):
        answer = kafka.call("Fetch", 12, Topics=asking({0: 0, 1: 0, 2: 0}, each), MaxBytes=total)
        return [len(batches(part["Records"])) for part in parts(answer)]

    assert counts(1, 9999) == counts(9999, 1) == counts(0, 0) == [0, 1, 0]
    assert counts(2 * len(data) + 1, 9999) == [0, 2, 2]
    assert counts(9999, 3 * len(data)) == [0, 3, 0]


def waiting(kafka, least=1):
    kafka.send("ApiVersions", 0)
    kafka.send("Fetch", 12, Topics=asking({0: 0, 1: 0}), MinBytes=least, MaxWaitMs=600000)
    kafka.receive()


def test_a_fetch_waits_for_its_bytes_over_all_shards(kafka):
    create(kafka, partitions=2)
    began = time.monotonic()
    empty = kafka.call("Fetch", 12, Topics=asking({0: 0}), MinBytes=1, MaxWaitMs=100)
    assert parts(empty)[0]["Records"] == b"" and time.monotonic() - began > 0.09
    waiting(kafka, 3 * len(batch("a")))
    writer = kafka.broker.kafka()
    for partition, value in ((0, "a"), (1, "b"), (0, "c")):
        writer.produce("t", batch(value), partition)
    assert [values(part) for part in parts(kafka.receive())] == [[b"a", b"c"], [b"b"]]


def test_a_wait_ends_with_its_topic_its_client_or_the_broker(kafka):
    create(kafka, partitions=2)
    waiting(kafka)
    kafka.broker.client().delete("/topics/t")
    assert Errors.UNKNOWN_TOPIC_OR_PARTITION in [part["ErrorCode"]
                                                 for part in parts(kafka.receive())]
    create(kafka, partitions=2)
    waiting(kafka)
    kafka.raw.half_close()
    assert [part["Records"] for part in parts(kafka.receive())] == [b"", b""]
    waiting(kafka.broker.kafka())
    assert kafka.broker.stop() == 0


def test_a_session_tells_what_changed_and_takes_turns(kafka):
    create(kafka, partitions=3)
    first = kafka.call("Fetch", 12, SessionEpoch=0, Topics=asking({0: 0, 1: 0, 2: 0}))
    session = first["SessionId"]
    assert session != 0 and len(parts(first)) == 3

    def told(epoch, **fields):
        answer = kafka.call("Fetch", 12, SessionId=session, SessionEpoch=epoch, **fields)
        return answer["ErrorCode"] or [(p["PartitionIndex"], values(p)) for p in parts(answer)]

    assert told(1) == []
    assert told(1) == Errors.INVALID_FETCH_SESSION_EPOCH
    kafka.call("Produce", 9, **produce_fields({0: batch("a"), 1: batch("b")}))
    assert told(2, MaxBytes=1) == [(0, [b"a"]), (1, [])]
    assert told(3, MaxBytes=1) == [(1, [b"b"])]
    assert told(4, Topics=asking({0: 1})) == [(1, [b"b"])]
    assert told(5, ForgottenTopicsData=[{"Topic": "t", "Partitions": [1]}]) == []
    assert kafka.call("Fetch", 13, SessionId=session, SessionEpoch=6)["ErrorCode"] == \
        Errors.FETCH_SESSION_TOPIC_ID_ERROR
    assert told(-1) == []
    assert told(6) == Errors.FETCH_SESSION_ID_NOT_FOUND


def test_a_large_session_keeps_its_order_when_partitions_come_and_go(kafka):
    create(kafka, partitions=80)
    session = kafka.call("Fetch", 12, SessionEpoch=0,
                         Topics=asking(dict.fromkeys(range(70), 0)))["SessionId"]

    def told(epoch, forgotten=(), **fields):
        answer = kafka.call("Fetch", 12, SessionId=session, SessionEpoch=epoch, **fields,
                            ForgottenTopicsData=[{"Topic": "t", "Partitions": list(forgotten)}])
        assert answer["ErrorCode"] == Errors.NONE
        return [p["PartitionIndex"] for p in parts(answer)]

    kafka.call("Produce", 9, **produce_fields({1: batch("a"), 40: batch("b")}))
    assert told(1) == [1, 40]
    kafka.call("Produce", 9, **produce_fields({p: batch("c") for p in (0, 2, 69, 75, 76)}))
    # The request adds and forgets 76, names 2 twice, and forgets 79, which it never had.
    assert told(2, (2, 2, 76, 79), Topics=asking({75: 0, 76: 0})) == [0, 69, 1, 40, 75]
    assert told(3, (69,), Topics=asking({0: 1, 2: 0, 40: 1})) == [1, 75, 2]
    assert told(4, (1, 2, 75)) == []


def test_files_give_the_same_batches_from_any_offset_in_any_portions(kafka):
    create(kafka, segment_bytes=1 << 20)
    chance = random.Random(1)
    kinds = [batch(chance.randbytes(size), "b") for size in (10, 700, 5000, 70000)]
    sent = chance.choices(kinds, (5, 5, 3, 1), k=500)
    for data in sent:
        kafka.send("Produce", 9, **produce_fields({0: data}))
    assert all(parts(kafka.receive())[0]["ErrorCode"] == Errors.NONE for _ in sent)
    kafka = kafka.broker.restart().kafka()
    for _ in range(200):
        offset, most = chance.randrange(1000), chance.choice((1, 9000, 100000, 4 << 20))
        data = kafka.fetch("t", offset, PartitionMaxBytes=most)["Records"]
        found = batches(data)
        assert len(found) == 1 or 0 < len(data) <= most
        for number, head in enumerate(found, offset // 2):
            assert (head["base_offset"], head["bytes"][16:]) == (2 * number, sent[number][16:])


def test_an_unread_answer_is_not_changed_by_the_reuse_of_files(kafka):
    """sendfile leaves pages of the file in the socket."""
    broker = kafka.broker
    old, new = batch(b"o" * 100000), batch(b"n" * 100000)
    create(kafka, segment_bytes=2 << 20)
    create(kafka, "secret", segment_bytes=2 << 20)
    for _ in range(25):
        kafka.produce("t", old)
    reader = broker.restart().kafka()
    reader.fetch("t")  # opens the file
    reader.send("Fetch", 12, Topics=asking({0: 0}, len(old)))
    reader.raw.socket.recv(1, socket.MSG_PEEK)
    client, writer = broker.client(), broker.kafka()
    client.put("/topics/t/config", {"retention_bytes": 1})
    assert client.post("/admin/run-retention").json["segments_deleted"] == 1
    for _ in range(25):
        writer.produce("secret", new)
    client.put("/topics/secret/config", {"retention_bytes": 1})
    client.post("/admin/run-retention")  # for which they are written to files
    assert parts(reader.receive())[0]["Records"][16:] == old[16:]


def test_large_requests_wait_for_memory_instead_of_failing(make_broker):
    broker = make_broker("--memory", "32MiB", "--shards", "2")
    create(broker.kafka(), partitions=20)
    fields = produce_fields(dict.fromkeys(range(20), batch(bytes(400000))))
    with ThreadPoolExecutor(8) as pool:
        answers = list(pool.map(lambda _: broker.kafka().call("Produce", 9, **fields), range(8)))
    assert {part["ErrorCode"] for answer in answers for part in parts(answer)} == {Errors.NONE}


def test_a_request_of_an_unknown_version_or_with_a_lying_count_closes(kafka):
    for data in (struct.pack(">ihhih", 10, 0, 99, 1, -1),
                 struct.pack(">ihhihhhii", 22, 0, 3, 1, -1, -1, 1, 0, 2**31 - 1)):
        other = kafka.broker.kafka()
        other.raw.send(data)
        assert other.raw.read_to_end() == b""
