# SPDX-License-Identifier: Apache-2.0
"""One wrong wall clock expires no tombstone, commit, producer or cold object. Each test then lets
all clocks move, to show that the same thing does expire when its time has come."""
import pytest
from cluster_clocks_test import DAY_MS, reboot

from harness.bucket import COLD, figures, freeze, value
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.members import commit, committed
from harness.recovery import OFFSET_PARTITIONS, name_in_offset_partition
from harness.waiting import until

pytestmark = pytest.mark.hooks
WEEK_MS = 7 * DAY_MS
GROUPS = [name_in_offset_partition("g", partition) for partition in range(OFFSET_PARTITIONS)]


def create_topic_on_node_1(cluster, topic, **config):
    """With one replica, so that no other leader sets the partition's clock right."""
    cluster[1].client().create_topic(topic, replicas=1, **config)
    move = {"topic": topic, "partition": 0, "nodes": [1]}
    assert cluster[1].client().post("/cluster/moves", move).status == 202
    assert cluster.settle().leader(topic) is cluster[1]


def keys_after_compaction(broker):
    client = broker.client()
    assert client.post("/admin/run-compaction").status == 200
    return [record["key"] for record in client.consume("table")["records"]]


def coordinator_of(cluster, group):
    kafka = cluster[1].kafka()
    return cluster.until(lambda: cluster.nodes.get(
        kafka.call("FindCoordinator", 3, Key=group, KeyType=0)["NodeId"]))


def commit_for_each_group(cluster, topic, retention_ms):
    for group in GROUPS:
        kafka = coordinator_of(cluster, group).kafka()
        assert commit(kafka, group, {0: 1}, 4, topic=topic, RetentionTimeMs=retention_ms) == [
            Errors.NONE]


def commits_after_expiry_of(cluster, topic):
    """Waits until no group has a commit for the topic. Returns the commits that each has left."""
    doors = {group: coordinator_of(cluster, group).kafka() for group in GROUPS}
    cluster.until(lambda: not any((topic, 0) in committed(kafka, group)
                                  for group, kafka in doors.items()))
    return [committed(kafka, group) for group, kafka in doors.items()]


def send_idempotently(broker, sequence):
    return broker.kafka().produce("orders", batch(b"v", producer_id=7, epoch=0, sequence=sequence))


def send_named(broker):
    record = {"value": "v", "partition": 0, "sequence": 0}
    return broker.client().produce("orders", record, producer_id="svc")[0]


def test_tombstones_commits_and_producers_outlast_one_wrong_clock(make_cluster):
    cluster = make_cluster(3, "--offsets-retention", "200ms")  # only sets the pace of the sweeps
    create_topic_on_node_1(cluster, "orders", retention_ms=-1)
    create_topic_on_node_1(cluster, "table", cleanup_policy="compact",
                           segment_bytes=4096, tombstone_retention_ms=WEEK_MS)
    for key, text in ("deleted", "v"), ("deleted", None), ("large", "x" * 4096), ("last", "v"):
        cluster[1].client().produce("table", {"key": key, "value": text})
    with_tombstone = ["deleted", "large", "last"]
    cluster.until(lambda: keys_after_compaction(cluster[1]) == with_tombstone)
    commit_for_each_group(cluster, "orders", WEEK_MS)
    assert send_idempotently(cluster[1], 0)["BaseOffset"] == 0
    assert send_named(cluster[1])["offset"] == 1

    reboot(cluster, [30, 0, 0])
    assert keys_after_compaction(cluster[1]) == with_tombstone
    commit_for_each_group(cluster, "table", 1)  # its expiry shows that the group was looked at
    assert commits_after_expiry_of(cluster, "table") == [{("orders", 0): 1}] * len(GROUPS)
    assert cluster[1].client().post("/admin/run-retention").status == 200
    assert send_idempotently(cluster[1], 0)["BaseOffset"] == 0
    assert send_idempotently(cluster[1], 5)["ErrorCode"] == Errors.OUT_OF_ORDER_SEQUENCE_NUMBER
    assert send_named(cluster[1])["offset"] == 1

    reboot(cluster, [8, 8, 8])
    cluster.until(lambda: keys_after_compaction(cluster[1]) == ["large", "last"])
    assert commits_after_expiry_of(cluster, "orders") == [{}] * len(GROUPS)
    assert cluster[1].client().post("/admin/run-retention").status == 200
    assert send_idempotently(cluster[1], 5)["BaseOffset"] == 2


def upload_more(broker, topic, first):
    """A partition's deletions take turns with its uploads, so they have had their turn too."""
    for at in first, first + 4:
        freeze(broker.client(), at, at + 4, topic)


def test_cold_objects_outlast_one_wrong_clock(make_cluster, data_root):
    """The store is a folder, which has no clock of its own to compare with."""
    store = data_root / "store"
    cluster = make_cluster(3, "--tier", f"file://{store}", "--tier-interval", "20ms",
                           "--retention-interval", "20ms")
    for topic in "t", "trimmed":
        create_topic_on_node_1(cluster, topic, retention_ms=WEEK_MS, **COLD)
        freeze(cluster[1].client(), 0, 8, topic)
    objects = set(store.rglob("*.records"))
    cluster[1].esk("topic", "trim", "trimmed", "--before", "4", "--yes")
    upload_more(cluster[1], "trimmed", 8)  # its first object now waits a day for its deletion

    reboot(cluster, [30, 0, 0], one_by_one=False)  # alone, a node cannot claim the store
    upload_more(cluster[1], "trimmed", 16)
    assert cluster[1].client().post("/admin/run-retention").status == 200
    assert cluster[1].client().values("t") == [value(n) for n in range(8)]
    assert all(path.exists() for path in objects)

    reboot(cluster, [40, 40, 40], one_by_one=False)
    client = cluster[1].client()
    until(lambda: figures(client)["start_offset"] >= 4)
    until(lambda: not all(path.exists() for path in objects))
