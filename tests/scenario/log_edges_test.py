# SPDX-License-Identifier: Apache-2.0
"""Rules of reading, transactions, cleaning and recovery that only a particular order of events
puts to the test."""

import pytest

from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.recovery import offset_partition
from harness.transactions import Producer, committed_values
from harness.waiting import until

FULL_SEGMENT = "v" * 4000


def state_of(broker):
    return broker.client().get("/topics/t").json["partitions"][0]


def keyed(key, value=FULL_SEGMENT):
    return {"key": key, "value": value}


def trim_within_segment(client):
    client.create_topic("t")
    for value in "abcd":
        client.produce("t", value)
    assert client.post("/topics/t/trim", {"offset": 2}).status == 200


def test_a_read_below_the_log_start_spends_its_limit_on_later_records(client):
    trim_within_segment(client)
    assert [record["value"] for record in client.consume("t", max_records=1)["records"]] == ["c"]


def test_a_log_start_within_the_active_segment_survives_a_checkpoint(broker):
    trim_within_segment(broker.client())
    assert broker.restart().client().values("t") == ["c", "d"]


def test_a_response_that_is_sent_from_a_file_ends_at_the_stable_offset(broker):
    broker.client().create_topic("t")
    producer = Producer(broker.kafka())
    producer.run(True, "t", b"c" * 40000)
    assert producer.send("t", b"o" * 40000) == Errors.NONE
    kafka = broker.restart().kafka()
    for _ in range(2):  # The first read opens the file.
        assert [value[0] for value in committed_values(kafka, "t")] == ["c"]


def test_a_checkpoint_whose_only_news_is_a_marker_stores_the_outcome(broker):
    broker.client().create_topic("t")
    producer = Producer(broker.kafka())
    assert producer.send("t", "aborted") == Errors.NONE
    producer.kafka = broker.restart().kafka()
    assert producer.end(False) == Errors.NONE
    broker.client().produce("t", "later")
    until(lambda: broker.client().values("t") == ["later"], "the marker")
    producer.become(producer.kafka.call("InitProducerId", 5, TransactionalId="tx",
                                        TransactionTimeoutMs=60000))
    assert broker.restart().client().values("t") == ["later"]


@pytest.mark.slow
def test_a_marker_is_repeated_until_its_partition_is_back(cluster):
    coordinator = cluster.leader("$offsets", offset_partition("tx"))
    away = next(broker for broker in cluster if broker is not coordinator)
    client = coordinator.client()
    client.create_topic("t", replicas=1)
    client.post("/cluster/moves", {"topic": "t", "partition": 0, "nodes": [away.node]})
    until(lambda: client.get("/cluster/topics/t").json["partitions"][0]["replicas"] == [away.node]
          and cluster.leader("t") is away, "the move")
    producer = Producer(away.kafka())
    until(lambda: producer.send("t", "kept") == Errors.NONE, "the write")
    away.kill9()
    producer.kafka = coordinator.kafka()
    assert producer.end(True) in (Errors.NONE, Errors.CONCURRENT_TRANSACTIONS)
    successor = producer.kafka.call("InitProducerId", 5, TransactionalId="tx",
                                    TransactionTimeoutMs=60000)
    assert successor["ErrorCode"] == Errors.CONCURRENT_TRANSACTIONS
    away.start()
    until(lambda: client.get("/topics/t/consume?partition=0&offset=0").json.get("records"),
          "the marker")


@pytest.mark.slow
def test_a_snapshot_keeps_the_aborted_ranges_that_its_receiver_still_needs(make_cluster):
    cluster = make_cluster(3, "--compaction-interval", "1d")
    cluster[1].client().create_topic("t", segment_bytes=4096, cleanup_policy="compact")
    leader = cluster.settle().leader("t")
    Producer(leader.kafka()).run(False, "t", keyed("aborted", "v"))
    until(lambda: state_of(leader)["high_watermark"] == 2, "the marker")
    for record in keyed("a"), keyed("b", "v"):
        leader.client().produce("t", record)
    until(lambda: len({row["applied_index"] for row in cluster.replicas("t").values()}) == 1)
    behind, other = (broker for broker in cluster if broker is not leader)
    assert behind.stop() == 0
    leader.client().produce("t", keyed("c", "v"))
    for broker in leader, other:  # They forget the entries that the third node lacks.
        broker.restart(ready=False)
    for broker in leader, other:
        broker.wait_for_event("ready")
    until(lambda: leader.client().post("/admin/run-compaction").json.get("records_removed"))
    behind.start(ready=False).wait_for_event("ready")
    move = {"topic": "t", "partition": 0, "nodes": [behind.node, leader.node, other.node]}
    assert cluster.settle()[1].client().post("/cluster/moves", move).status == 202
    until(lambda: cluster.leader("t") is behind, "the move")
    assert [record["key"] for record in behind.client().consume("t")["records"]] == [*"abc"]


def test_a_search_by_time_finds_the_later_part_of_merged_segments(broker):
    client, kafka = broker.client(), broker.kafka()
    client.create_topic("t", segment_bytes=4096, cleanup_policy="compact")
    for timestamp, key in enumerate("aaab", 1):
        kafka.produce("t", batch(keyed(key), timestamp=timestamp))
    until(lambda: client.post("/admin/run-compaction") and state_of(broker)["segments"] == 2)
    found = client.get("/topics/t/consume?partition=0&timestamp_ms=3").json["records"]
    assert [record["offset"] for record in found] == [2, 3]


def test_compaction_writes_large_segments_once_and_merges_them_with_the_next_keys(broker):
    client, kafka = broker.client(), broker.kafka()
    client.create_topic("t", segment_bytes=4 << 20)

    def fill_segment(name):
        """Two of its six batches survive, which are more than 1 MiB."""
        for key in f"{name}1", f"{name}2", *["obsolete"] * 4:
            kafka.produce("t", batch(keyed(key, "v" * 650000)))

    def compacted_revisions(records):
        until(lambda: client.post("/admin/run-compaction")
              and state_of(broker)["size_bytes"] < (records + 1) * 650000)
        return [path.suffixes[0] for path in sorted(broker.data_dir.glob("groups/*/*.*.segment"))]

    for name in "abcd":
        fill_segment(name)
    assert client.put("/topics/t/config", {"cleanup_policy": "compact"}).status == 200
    assert compacted_revisions(2 + 2 + 3 + 6) == [".00000001"] * 3
    fill_segment("e")
    assert compacted_revisions(2 + 2 + 2 + 3 + 6)[0] == ".00000002"


def test_retention_by_size_stops_when_the_rest_is_small_enough(broker):
    client = broker.client()
    client.create_topic("t", segment_bytes=4096, retention_bytes=10000)
    for _ in range(6):
        client.produce("t", FULL_SEGMENT)
    client.post("/admin/run-retention")
    assert state_of(broker)["start_offset"] == 3


def test_a_tombstone_that_was_waiting_at_a_restart_is_removed(broker):
    client = broker.client()
    client.create_topic("t", segment_bytes=4096, cleanup_policy="compact",
                        tombstone_retention_ms=200)
    client.produce("t", keyed("gone", None), keyed("a"))
    client.produce("t", keyed("b"))
    client.post("/admin/run-compaction")
    client = broker.restart().client()
    until(lambda: client.post("/admin/run-compaction") and len(client.values("t")) == 2)
