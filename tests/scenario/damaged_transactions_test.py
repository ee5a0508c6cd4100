# SPDX-License-Identifier: Apache-2.0
"""Transactions keep their outcomes when a recovery meets damaged segments or a mirror's fillers."""
import os
import shutil

import pytest
from damaged_tier_test import TIERED, flip_snapshot, folder_of, upload_part_of_an_abort

from harness import damage, mirrors
from harness.bucket import QUICK
from harness.kafka_errors import Errors
from harness.transactions import Producer, committed_values
from harness.waiting import until


def test_new_records_avoid_an_aborted_range_beyond_a_truncation(broker, client):
    client.create_topic("t")
    producer = Producer(broker.kafka(), protocol=1)
    producer.run(True, "t", "before")
    for record in ["aborted", "CUT"] + ["aborted"] * 5:
        assert producer.send("t", record) == Errors.NONE
    assert producer.end(False) == Errors.NONE
    broker.restart().restart().stop()
    segment = max(folder_of(broker).glob("*.segment"))
    os.truncate(segment, segment.read_bytes().index(b"CUT"))
    shutil.rmtree(next((broker.data_dir / "journal").glob("*-1")))
    broker.start_recovered("--no-gap")
    Producer(broker.kafka(), protocol=1).run(True, "t", "after")
    for _ in range(2):
        assert broker.client().values("t") == ["before", "after"]
        assert committed_values(broker.kafka(), "t") == ["before", "after"]
        broker.restart()


# The value begins 67 bytes into its batch. The others are the base offset, length and magic.
@pytest.mark.parametrize("position", [67, 7, 11, 16])
def test_a_rebuild_continues_after_a_damaged_batch(broker, client, position):
    client.create_topic("t", segment_bytes=65536)
    around, later = (Producer(broker.kafka(), name, protocol=1) for name in "ab")
    assert around.send("t", "aborted") == Errors.NONE
    client.produce("t", "VICTIM")
    for _ in range(20):
        client.produce("t", "." * 1000)
    assert around.send("t", "aborted") == around.end(False) == Errors.NONE
    later.run(False, "t", "aborted")
    later.run(True, "t", "committed")
    for _ in range(3):
        client.produce("t", "." * 30000)
    broker.stop()
    segment = min(folder_of(broker).glob("*.segment"))
    damage.flip(segment, segment.read_bytes().index(b"VICTIM") - 67 + position)
    flip_snapshot(segment.parent)
    broker.start_recovered()
    values = committed_values(broker.kafka(), "t", offset=22)
    assert [value for value in values if value[0] != "."] == ["committed"]


def values_of_rebuilt_mirror(make_broker, source):
    target = make_broker()
    mirrors.create(target, source)
    mirrors.catch_up(target)
    target.stop()
    flip_snapshot(folder_of(target))
    return target.start_recovered().client().values("t")


def test_a_filler_for_lost_records_ends_no_transaction(make_broker, data_root):
    options = "--tier", f"file://{data_root / 'store'}", *QUICK
    old = make_broker(*options)
    old.client().create_topic("t", **TIERED)
    upload_part_of_an_abort(old, data_root / "store")
    old.kill9()
    source = make_broker(*options, start=False).start_recovered()
    Producer(source.kafka()).run(True, "t", "after")
    assert values_of_rebuilt_mirror(make_broker, source) == ["before", "after"]


def test_a_filler_for_a_compacted_marker_ends_its_transaction(make_broker, broker, client):
    client.create_topic("t", cleanup_policy="compact")
    producer = Producer(broker.kafka(), protocol=1)
    producer.run(True, "t", {"key": "a", "value": "committed"})
    producer.run(False, "t", {"key": "b", "value": "aborted"})
    assert client.post("/admin/run-compaction").status == 200
    assert values_of_rebuilt_mirror(make_broker, broker) == ["committed"]


def test_a_follower_that_missed_an_abort_and_its_compaction_rebuilds_it(cluster, make_broker):
    def ends():
        return {row["applied_index"] for row in cluster.replicas("t").values()}

    client = cluster[1].client()
    client.create_topic("t", cleanup_policy="compact", segment_bytes=4096)
    cluster[1].esk("cluster", "move", "t", "0", "1", "2", "3", "--wait")
    producer = Producer(cluster.settle()[1].kafka())
    assert producer.send("t", {"key": "a", "value": "aborted"}) == Errors.NONE
    until(lambda: len(ends()) == 1)
    cluster[3].stop()
    cluster.settle()
    assert producer.send("t", {"key": "a", "value": "aborted"}) == Errors.NONE
    until(lambda: producer.end(False) == Errors.NONE)
    for key in "bc":
        client.produce("t", {"key": key, "value": key * 5000})
    until(lambda: len(ends()) == 1)
    assert client.post("/admin/run-compaction").json["records_removed"] > 0
    for node in 1, 2:  # They forget the entries that node 3 lacks.
        cluster[node].restart()
    cluster[3].start()
    cluster.settle()
    until(lambda: len(ends()) == 1)
    folder = cluster[3].data_dir / "groups" / f"{cluster.replicas('t')[3]['group_id']:016x}"
    cluster[3].stop()
    for node in 1, 2:
        cluster[node].kill9()
    for path in folder.glob("*.snapshot"):
        damage.flip(path, path.stat().st_size - 1)
    cluster[3].recover()
    values = make_broker(data_dir=cluster[3].data_dir).client().values("t")
    assert [value[:7] for value in values] == ["b" * 7, "c" * 7]
