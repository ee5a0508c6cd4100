# SPDX-License-Identifier: Apache-2.0
"""Places in a log, through Kafka's door and HTTP: start and end, times, leader epochs, trims."""
import pathlib
import random

from data.stored import Stored
from harness.kafka import batch, records_of, versions
from harness.kafka_errors import Errors


def one(answer):
    return answer["Topics"][0]["Partitions"][0]


def listed(kafka, time, version=11, topic="t", **fields):
    asked = [{"Name": topic, "Partitions": [{"Timestamp": time} | fields]}]
    return one(kafka.call("ListOffsets", version, ReplicaId=-1, Topics=asked))


def place(kafka, time, version=11, **fields):
    answer = listed(kafka, time, version, **fields)
    assert answer["ErrorCode"] == Errors.NONE
    return answer["Offset"], answer["Timestamp"]


def epoch_end(kafka, epoch, version=4, topic="t", **fields):
    asked = [{"Topic": topic, "Partitions": [{"LeaderEpoch": epoch} | fields]}]
    return one(kafka.call("OffsetForLeaderEpoch", version, Topics=asked))


def delete(kafka, offset, version=2, topic="t"):
    asked = [{"Name": topic, "Partitions": [{"Offset": offset}]}]
    answer = one(kafka.call("DeleteRecords", version, TimeoutMs=30000, Topics=asked))
    return answer["ErrorCode"], answer["LowWatermark"]


def write(kafka, *times, partition=0, size=1, **head):
    records = [{"value": "v" * size, "timestamp": time} for time in times]
    assert kafka.produce("t", batch(*records, **head), partition)["ErrorCode"] == Errors.NONE


def test_list_offsets_has_each_special_time_from_its_version_on(broker, client):
    client.create_topic("t")
    kafka = broker.kafka()
    assert [place(kafka, time)[0] for time in (-1, -2, -3, 0)] == [0, 0, -1, -1]
    write(kafka, 100, 300, 200, 300)
    assert [listed(kafka, time, 0, MaxNumOffsets=5)["OldStyleOffsets"] for time in (-1, -2, 150)] \
        == [[4, 0], [0], [1, 0]]
    for version in versions("ListOffsets")[1:]:
        for time, since, expected in [(-1, 1, (4, -1)), (-2, 1, (0, -1)), (-3, 7, (1, 300)),
                                      (-4, 8, (0, -1)), (-5, 9, (-1, -1)), (-6, 11, (-1, -1)),
                                      (-7, 99, None), (-2**63, 99, None), (0, 1, (0, 100)),
                                      (200, 1, (1, 300)), (301, 1, (-1, -1))]:
            if version >= since:
                assert place(kafka, time, version) == expected, (version, time)
            else:
                assert listed(kafka, time, version)["ErrorCode"] == Errors.UNSUPPORTED_VERSION


def test_list_offsets_answers_each_partition_by_itself(broker, client):
    client.create_topic("t", 200)
    client.produce("t", *({"value": "v", "partition": p} for p in range(0, 200, 2)))
    partitions = [{"PartitionIndex": p, "Timestamp": 0} for p in (*range(201), 199, -1)]
    found, unknown = broker.kafka().call("ListOffsets", 11, Topics=[
        {"Name": "t", "Partitions": partitions}, {"Name": "u", "Partitions": [{}]}])["Topics"]
    assert [p["ErrorCode"] for p in found["Partitions"]] == [Errors.NONE] * 199 + [
        Errors.INVALID_REQUEST, Errors.UNKNOWN_TOPIC_OR_PARTITION] * 2
    assert [p["Offset"] for p in found["Partitions"][:198]] == [0, -1] * 99
    assert unknown["Partitions"][0]["ErrorCode"] == Errors.UNKNOWN_TOPIC_OR_PARTITION


def test_times_are_exact_in_memory_and_files_behind_kills_and_trims(broker, client):
    client.create_topic("t", segment_bytes=20000)
    draw = random.Random(7)
    times, start = [10**6], 0
    write(broker.kafka(), *times)
    for after in ("nothing", "stop", "trim", "kill", "trim", "stop"):
        kafka = broker.kafka()
        for _ in range(25):
            more = [draw.choice([-1, *[len(times) * 5 + draw.randrange(400)] * 9])
                    for _ in range(draw.randint(1, 8))]
            write(kafka, *more, size=400, attributes=draw.randrange(2))
            times += more
        if after == "trim":
            start = start * 60 + 3  # within the first segment, then behind it
            assert delete(kafka, start) == (Errors.NONE, start)
        elif after != "nothing":
            broker.stop() if after == "stop" else broker.kill9()
            broker.start()
            kafka = broker.kafka()
        kept = list(enumerate(times))[start:]
        for time in [0, 10**7, *(draw.choice(times) + draw.randint(1, 2) for _ in range(60))]:
            assert place(kafka, time) == next((one for one in kept if one[1] >= time), (-1, -1))
        assert place(kafka, -3) == max(kept, key=lambda one: one[1])


def test_a_search_reads_little_of_a_long_log(broker, client):
    client.create_topic("t", segment_bytes=2 << 20)
    for _ in range(200):
        client.produce("t", "v" * 50000)
    broker.restart()
    record = broker.client().consume("t", 0, 150, max_records=1)["records"][0]
    broker.restart()

    def bytes_read():
        return int(pathlib.Path(f"/proc/{broker.pid}/io").read_text().split()[1])

    before = bytes_read()
    assert place(broker.kafka(), record["timestamp_ms"])[1] == record["timestamp_ms"]
    assert 50000 < bytes_read() - before < 500000


def test_times_and_epochs_are_found_in_what_the_first_release_stored(data_root, make_broker,
                                                                     monkeypatch):
    stored = Stored(pathlib.Path(__file__).parents[1] / "data" / "v1")
    stored.unpack(data_root / "old", monkeypatch)
    broker = make_broker(data_dir=data_root / "old")
    client, kafka = broker.client(), broker.kafka()
    asked = 0
    for topic in kafka.call("Metadata", 12, Topics=None)["Topics"]:
        if topic["IsInternal"]:
            continue
        page = client.consume(topic["Name"], encoding="base64", max_records=1000)
        kept = [(record["offset"], record["timestamp_ms"]) for record in page["records"]]
        for time in {time for _, time in kept}:
            assert place(kafka, time, topic=topic["Name"]) == next(k for k in kept if k[1] >= time)
            epoch = listed(kafka, time, topic=topic["Name"])["LeaderEpoch"]
            ends = [epoch_end(kafka, one, topic=topic["Name"])["EndOffset"]
                    for one in (epoch - 1, epoch)]
            begin = ends[0] if epoch > 1 else 0  # Epoch 0 ends at the log end.
            assert begin <= place(kafka, time, topic=topic["Name"])[0] < ends[1]
            asked += 1
    assert asked > 10


def test_http_reads_from_a_time(broker, client):
    client.create_topic("t")
    write(broker.kafka(), 100, 300, 200, attributes=1)
    path = "/topics/t/consume?partition=0&timestamp_ms="
    assert [record["offset"] for record in client.get(path + "150").json["records"]] == [1, 2]
    assert client.get(path + "301").json == {"records": [], "next_offset": 3, "high_watermark": 3}
    assert "not both" in client.get(path + "1&offset=0").error
    assert client.get(path + "-1").status == 400
    assert client.get(path.replace("/t/", "/u/") + "1").status == 404
    for header, first in (("", b"1"), ("Last-Event-ID: 2\r\n", b"2")):
        raw, seen = broker.raw(), b""
        raw.send("GET /topics/t/tail?partition=0&timestamp_ms=150 HTTP/1.1\r\n"
                 f"Host: localhost\r\n{header}\r\n".encode())
        while not seen.endswith(b'"offset":'):
            seen += raw.read_exactly(1)
        assert raw.read_exactly(1) == first
        raw.close()


def test_each_start_is_an_epoch_whose_end_is_known(broker, client):
    client.create_topic("t", segment_bytes=4096)
    ends = [0]
    for count in (13, 0, 1, 30):
        kafka = broker.kafka()
        for _ in range(count):
            write(kafka, len(ends), len(ends), size=500)
        ends.append(ends[-1] + 2 * count)
        broker.kill9() if count % 2 else broker.stop()
        broker.start()
    kafka = broker.kafka()
    write(kafka, 5)
    ends.append(ends[-1] + 1)
    assert one(kafka.call("Metadata", 12, Topics=[{"Name": "t"}]))["LeaderEpoch"] == 5
    for version in versions("OffsetForLeaderEpoch"):
        assert [epoch_end(kafka, e, version)["EndOffset"] for e in range(-1, 7)] == [
            -1, ends[-1], *ends[1:], -1]
    assert [epoch_end(kafka, epoch)["LeaderEpoch"] for epoch in (3, 5, 6)] == [3, 5, -1]
    assert [listed(kafka, time)["LeaderEpoch"] for time in (-2, 2, -1)] == [1, 3, 5]
    for current, code in ((4, Errors.FENCED_LEADER_EPOCH), (5, Errors.NONE),
                          (6, Errors.UNKNOWN_LEADER_EPOCH)):
        assert epoch_end(kafka, 1, CurrentLeaderEpoch=current)["ErrorCode"] == code
        assert listed(kafka, -1, CurrentLeaderEpoch=current)["ErrorCode"] == code
    assert delete(kafka, 31) == (Errors.NONE, 31)
    assert epoch_end(kafka, 1)["EndOffset"] == 31
    assert listed(kafka, -2)["LeaderEpoch"] == 4


def test_deleted_records_are_gone_from_within_a_batch_and_stay_so(broker, client):
    client.create_topic("t")
    client.create_topic("c", cleanup_policy="compact")
    client.produce("t", *"abcde")
    kafka = broker.kafka()
    for version in versions("DeleteRecords"):
        assert delete(kafka, version + 1, version) == (Errors.NONE, version + 1)
    assert [delete(kafka, offset) for offset in (1, 6, -2)] == [
        (Errors.NONE, 3), (Errors.OFFSET_OUT_OF_RANGE, -1), (Errors.OFFSET_OUT_OF_RANGE, -1)]
    assert [delete(kafka, 0, topic=topic) for topic in "cu"] == [
        (Errors.POLICY_VIOLATION, -1), (Errors.UNKNOWN_TOPIC_OR_PARTITION, -1)]
    broker.kill9()
    broker.start()
    kafka = broker.kafka()
    assert broker.client().values("t") == ["d", "e"]
    assert kafka.fetch("t", 2)["ErrorCode"] == Errors.OFFSET_OUT_OF_RANGE
    assert records_of(kafka.fetch("t", 3)["Records"])[-1]["offset"] == 4
    assert delete(kafka, -1) == (Errors.NONE, 5)
    assert broker.client().post("/admin/run-retention").status == 200
    assert broker.client().get("/topics/t").json["partitions"][0]["size_bytes"] == 0
    broker.restart()
    assert broker.client().produce("t", "f")[0]["offset"] == 5


def test_http_trims_by_offset_by_time_or_all(broker, client):
    client.create_topic("t", 2)
    client.create_topic("c", cleanup_policy="compact")
    write(broker.kafka(), 10, 20, 30, 40)
    write(broker.kafka(), 10, 40, partition=1)

    def starts(**body):
        return [p["start_offset"] for p in client.post("/topics/t/trim", body).json["partitions"]]

    assert "partition 1, which ends at 2" in client.post("/topics/t/trim", {"offset": 3}).error
    for body in ({}, {"all": False}, {"offset": -1}, {"offset": 1, "all": True}, [],
                 {"partitions": [0], "all": True}, {"partition": None, "all": True}):
        assert client.post("/topics/t/trim", body).status == 400, body
    assert [client.post(f"/topics/{t}/trim", {"all": True}).status for t in "cu"] == [409, 404]
    assert starts(partition=0, offset=1) == [1]
    assert starts(timestamp_ms=25) == [2, 1]
    assert starts(all=True) == [4, 2]


def test_esk_trims(broker, client):
    def trim(*options):
        return broker.esk("topic", "trim", "t", *options, check=False)

    client.create_topic("t", 2)
    write(broker.kafka(), 10, 20, 30, 40)
    assert [trim(*options).returncode for options in ([], ["--before=soon"], ["--before=1"])] \
        == [2, 2, 1]
    for before, start in (("1", "1"), ("@1970-01-01T00:00:00.025Z", "2"), ("end", "4")):
        assert trim("-p", "0", "--before", before).stdout.split() \
            == ["PARTITION", "START", "END", "0", start, "4"]


def test_each_api_asks_for_its_grant(make_broker):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    admin.create_topic("t")
    allowed = Errors.NONE
    topic, cluster = Errors.TOPIC_AUTHORIZATION_FAILED, Errors.CLUSTER_AUTHORIZATION_FAILED
    for action, prefix, codes in [("read", "u", [topic] * 4 + [cluster, cluster]),
                                  ("read", "t", [allowed] * 3 + [topic, cluster, cluster]),
                                  ("write", "t", [allowed] * 3 + [topic, allowed, cluster]),
                                  ("admin", "*", [allowed] * 6)]:
        acls = [{"action": action, "topic_prefix": prefix}]
        key = admin.post("/admin/keys", {"name": action, "acls": acls}).json
        kafka = broker.kafka()
        kafka.call("SaslHandshake", 1, Mechanism="PLAIN")
        kafka.call("SaslAuthenticate", 2, AuthBytes=f"\0user\0{key['secret']}")
        producers = kafka.call("DescribeProducers", 0,
                               Topics=[{"Name": "t", "PartitionIndexes": [0]}])
        assert [listed(kafka, -1)["ErrorCode"], epoch_end(kafka, 1)["ErrorCode"],
                one(producers)["ErrorCode"], delete(kafka, 0)[0],
                kafka.call("InitProducerId", 5, TransactionalId=None)["ErrorCode"],
                kafka.call("AllocateProducerIds", 0)["ErrorCode"]] == codes
    broker.wait_for_event("audit", operation="DeleteRecords", key=key["key_id"])
    write(kafka, 1, producer_id=1, epoch=0, sequence=0)
    assert admin.get("/admin/producers").json["producers"][0]["key_id"] == key["key_id"]
