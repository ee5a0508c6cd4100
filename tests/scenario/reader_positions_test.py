# SPDX-License-Identifier: Apache-2.0
"""A reader keeps its position, whichever replica answers and whichever epoch it holds."""
import contextlib
import http.client
import socket

import pytest
from kafka_offsets_test import delete, epoch_end
from kafka_records_test import messages_of
from tail_test import Events

from harness.kafka import KafkaClient, batch
from harness.kafka_errors import Errors
from harness.racks import NO_REPLICA, await_outcome, start_racks
from harness.recovery import restored
from harness.scripted_source import Log, ScriptedSource, await_partition, stored
from harness.transactions import Producer
from harness.waiting import TIMEOUT_S


def test_epoch_0_ends_at_the_log_end(broker):
    broker.client().create_topic("t")
    for end in 1, 2, 3:
        broker.client().produce("t", "a")
        assert epoch_end(broker.kafka(), 0)["EndOffset"] == end
        broker.restart()
    assert epoch_end(broker.kafka(), 1)["EndOffset"] == 1


def test_no_epoch_ends_early_in_a_restored_partition(make_broker, broker):
    broker.client().create_topic("t")
    broker.client().produce("t", "a", "b")
    successor = restored(make_broker, broker)
    successor.client().produce("t", "c")
    end = successor.kafka().fetch("t")["HighWatermark"]
    assert epoch_end(successor.kafka(), 0)["EndOffset"] == end
    assert 2 <= epoch_end(successor.kafka(), 1)["EndOffset"] < end


def test_no_epoch_ends_within_mirrored_records(broker):
    with contextlib.closing(ScriptedSource()) as source:
        source.logs["t"] = Log(stored(100, "a"), start=100)
        source.mirror_into(broker.client())
        await_partition(broker.client(), "t", copied_offset=101)
        broker.restart()
        source.logs["t"].batches.append(stored(101, "b"))
        await_partition(broker.client(), "t", copied_offset=102)
        assert broker.client().post("/admin/mirrors/m/promote", {}).status == 200
        await_partition(broker.client(), "t", state="promoted")
    broker.restart().client().produce("t", "local")
    assert [epoch_end(broker.kafka(), epoch)["EndOffset"] for epoch in range(4)] == [
        103, 102, 102, 103]


@pytest.mark.hooks
def test_the_leader_accepts_an_offset_that_only_its_followers_have_applied(make_cluster, tmp_path):
    cluster, switch = make_cluster(0), tmp_path / "stall"
    leader = cluster.add("--rack", "a", environment={"ESKER_FAULTS": f"write:@{switch}:stall"})
    start_racks(cluster, racks="bc")
    await_outcome(cluster, 2, "b", (Errors.NONE, NO_REPLICA, ["one", "two"]))
    epoch = leader.kafka().call("Metadata", 12, Topics=[{"Name": "t"}])[
        "Topics"][0]["Partitions"][0]["LeaderEpoch"]
    writer, fetcher, validator, trimmer = (leader.kafka() for _ in range(4))
    tail = http.client.HTTPConnection(leader.address, timeout=TIMEOUT_S)
    switch.touch()
    try:
        writer.send("Produce", 9, Acks=-1, TimeoutMs=30000, TopicData=[
            {"Name": "t", "PartitionData": [{"Index": 0, "Records": batch("three")}]}])
        await_outcome(cluster, 2, "b", (Errors.NONE, NO_REPLICA, ["three"]), offset=2)
        tail.request("GET", "/topics/t/tail?offset=3")
        fetcher.send("Fetch", 12, Topics=[{"Topic": "t", "Partitions": [{"FetchOffset": 3}]}])
        validator.send("OffsetForLeaderEpoch", 4, Topics=[
            {"Topic": "t", "Partitions": [{"LeaderEpoch": epoch}]}])
        trimmer.send("DeleteRecords", 2, TimeoutMs=30000, Topics=[
            {"Name": "t", "Partitions": [{"PartitionIndex": 0, "Offset": 3}]}])
        assert leader.kafka().fetch("t")["HighWatermark"] in (2, -1)  # -1: it has stepped down
    finally:
        switch.unlink()
    retried = Errors.NOT_LEADER_OR_FOLLOWER, Errors.OFFSET_NOT_AVAILABLE
    assert fetcher.receive()["Responses"][0]["Partitions"][0]["ErrorCode"] in (
        Errors.NONE, *retried)
    ended = validator.receive()["Topics"][0]["Partitions"][0]
    assert ended["EndOffset"] == 3 or ended["ErrorCode"] in retried
    assert trimmer.receive()["Topics"][0]["Partitions"][0]["ErrorCode"] in (Errors.NONE, *retried)
    cluster.settle()
    with contextlib.closing(tail):
        lines = tail.getresponse()
        leader.client().produce("t", "four")
        assert b'"four"' in next(line for line in lines if line.startswith(b"data:"))
    assert delete(cluster.leader("t").kafka(), 5)[0] == Errors.OFFSET_OUT_OF_RANGE


@pytest.mark.slow
def test_a_stale_replica_moves_no_cursor(make_cluster):
    cluster = make_cluster(3)
    client = cluster[1].client()
    client.create_topic("t")
    client.produce("t", *["old"] * 10)
    cluster.until(lambda: all(row["applied_index"] == row["last_index"] > 1
                              for row in cluster[3].client().get("/raft").json["partitions"]))
    cluster.settle()
    cluster[3].stop()
    client.produce("t", *["new"] * 90)
    newest = "/topics/t/records?max_records=20"
    page = client.get(newest).json
    tail = Events(cluster[1], "/topics/t/tail?offset=100")
    last_id = tail.next()["id"]
    tail.close()
    cluster[1].kill9()
    cluster[2].kill9()
    cluster[3].start(ready=False).wait_for_event("listening")
    client = cluster[3].client()
    cluster.until(lambda: client.get("/topics/t/consume?partition=0&offset=0").status == 200)
    assert Events(cluster[3], "/topics/t/tail", Last_Event_ID=last_id).status == 503
    partial = client.get(f"{newest}&partial=true&next={page['next']}").json
    assert (partial["records"], partial["unavailable_partitions"]) == ([], [0])
    cluster[1].start(ready=False)
    cluster[2].start()
    cluster.settle()
    records = client.get(f"{newest}&next={page['next']}").json["records"]
    assert [record["offset"] for record in records] == list(range(79, 59, -1))


@pytest.mark.parametrize("version", [0, 3])
def test_old_fetch_versions_pass_markers_before_a_large_batch(broker, version):
    broker.client().create_topic("t")
    kafka = broker.kafka()
    producers = [Producer(kafka, name) for name in "ab"]
    assert [producer.send("t", "first") for producer in producers] == [Errors.NONE] * 2
    assert [producer.end(True) for producer in producers] == [Errors.NONE] * 2
    assert kafka.fetch("t", 2, version=version)["Records"] == b""
    kafka.produce("t", batch(*["v" * 1000] * 40))
    for bytes_max, count in (1, 1), (2500, 2):
        page = kafka.fetch("t", 2, version=version, PartitionMaxBytes=bytes_max)
        assert [offset for offset, _ in messages_of(page["Records"])] == [4, 5][:count]


def test_old_fetch_versions_pass_the_end_of_a_compacted_batch(broker):
    with contextlib.closing(ScriptedSource()) as source:
        source.logs["t"] = Log(stored(0, "a", last_delta=9), stored(10, "v" * 5000))
        source.mirror_into(broker.client())
        await_partition(broker.client(), "t", copied_offset=11)
    page = broker.kafka().fetch("t", 1, version=3, PartitionMaxBytes=1000)
    assert [offset for offset, _ in messages_of(page["Records"])] == [10]


def test_an_unread_response_is_not_changed_by_the_reuse_of_files_after_a_restart(broker):
    old, new = batch(b"o" * 40000), batch(b"n" * 40000)
    kafka = broker.kafka()
    for topic in "t", "secret":
        broker.client().create_topic(topic, segment_bytes=2 << 20)
    for _ in range(60):
        kafka.produce("t", old)
    reader = KafkaClient(broker.restart().door("kafka"))  # which a restart does not close
    reader.fetch("t")  # opens the file
    reader.send("Fetch", 12, Topics=[
        {"Topic": "t", "Partitions": [{"PartitionMaxBytes": len(old)}]}])
    reader.raw.socket.recv(1, socket.MSG_PEEK)
    client, kafka = broker.restart().client(), broker.kafka()
    client.put("/topics/t/config", {"retention_bytes": 1})
    assert client.post("/admin/run-retention").json["segments_deleted"] == 1
    assert not list((broker.data_dir / "pool").iterdir())
    for _ in range(60):
        kafka.produce("secret", new)
    broker.restart()  # which writes the records to files
    with contextlib.closing(reader):
        assert reader.receive()["Responses"][0]["Partitions"][0]["Records"][16:] == old[16:]
