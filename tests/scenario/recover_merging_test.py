# SPDX-License-Identifier: Apache-2.0
"""A further source of a recovery never costs a record, an abort or a deletion."""
import shutil

import pytest

from harness import bucket, damage
from harness.copies import SMALL, kill_all
from harness.founding import start_together
from harness.kafka_errors import Errors
from harness.recovery import commit_of, ranges
from harness.restores import (
    empty_journals,
    found,
    records,
    segment_with,
    stop_without_spares,
    wait_for_segments,
    write,
)
from harness.transactions import Producer, committed_values
from harness.waiting import until

ONE_JOURNAL = "--shards", "1", *SMALL


def crash_with_damage(broker, topic="other"):
    """Leaves a wrong bit in the journal, in a frame of that topic."""
    client = broker.client()
    client.create_topic("other")
    client.produce(topic, "VICTIM")
    client.produce(topic, "later")
    damage.wait_for_evidence(broker)
    broker.kill9()
    damage.flip_in_frame(*damage.place_of(broker.data_dir / "journal" / "1-0", "VICTIM"))


def test_a_transaction_that_is_only_in_the_store_stays_aborted(make_broker, data_root):
    options = *ONE_JOURNAL, *bucket.QUICK, "--tier", f"file://{data_root}/store"
    broker = make_broker(*options)
    broker.client().create_topic("t", **bucket.COLD)
    producer = Producer(broker.kafka())
    assert producer.send("t", "ABORTED") == producer.end(False) == Errors.NONE
    until(lambda: broker.client().get("/topics/t/partitions").json["partitions"][0]
          ["high_watermark"] == 2)
    write(broker, 0, 6)
    until(lambda: not any(broker.data_dir.glob(f"groups/*/{0:020}.segment")))
    stop_without_spares(broker)
    crash_with_damage(broker.start())
    heir = make_broker(*options, start=False).start_recovered(broker.data_dir)
    assert heir.client().values("t") == records(0, 6)
    assert committed_values(heir.kafka(), "t", is_tiered=True) == records(0, 6)


def back_up_and_continue(make_broker, backup, saved, trimmed):
    """Returns a stopped broker with 18 records, five in each segment."""
    broker = make_broker(*ONE_JOURNAL)
    broker.client().create_topic("t", segment_bytes=8192)
    write(broker, 0, saved)
    broker.esk("backup", backup)
    write(broker, saved, 18)
    assert broker.client().post("/topics/t/trim", {"offset": trimmed}).status == 200
    wait_for_segments(broker, "record-017")
    stop_without_spares(broker)
    return broker


@pytest.mark.parametrize("trimmed", [0, 2])
def test_a_backup_has_the_first_segment_of_a_damaged_source(make_broker, data_root, trimmed):
    broker = back_up_and_continue(make_broker, data_root / "backup", 8, trimmed)
    crash_with_damage(broker.start())
    segment_with(broker, 4).unlink()
    heir = make_broker(*ONE_JOURNAL, start=False)
    plan = heir.recover(broker.data_dir, data_root / "backup")
    assert ranges(plan, "t", "kept") == [(trimmed, 18)]
    assert heir.start().client().values("t") == records(trimmed, 18)


@pytest.mark.parametrize("loses_journal", [False, True])
def test_a_backup_that_ends_before_a_sources_files_keeps_its_records(make_broker, data_root,
                                                                     loses_journal):
    broker = back_up_and_continue(make_broker, data_root / "backup", 3, 0)
    if loses_journal:
        empty_journals(broker)
    else:
        crash_with_damage(broker.start())
    for number in 0, 5:
        segment_with(broker, number).unlink()
    heir = make_broker(*ONE_JOURNAL, start=False)
    plan = heir.recover(broker.data_dir, data_root / "backup")
    assert ranges(plan, "t", "kept") == [(0, 3), (10, 18)]
    assert ranges(plan, "t", "lost") == [(3, 10), (18, None)]
    assert heir.start().client().values("t") == records(0, 3) + records(10, 18)


@pytest.mark.parametrize("trimmed, topic", [(10, "other"), (12, "t")])
def test_a_damaged_source_still_shows_its_trim(make_broker, data_root, trimmed, topic):
    broker = back_up_and_continue(make_broker, data_root / "backup", 3, trimmed)
    crash_with_damage(broker.start(), topic)
    heir = make_broker(*ONE_JOURNAL, start=False)
    heir.start_recovered(broker.data_dir, data_root / "backup")
    assert heir.client().values("t")[:18 - trimmed] == records(trimmed, 18)


def test_a_node_that_has_started_without_its_first_segment_shows_no_trim(
        make_cluster, make_broker, data_root):
    cluster, brokers = found(make_cluster, 8)
    node = cluster.leader("t")
    node.esk("backup", data_root / "backup")
    write(node, 8, 18)
    wait_for_segments(node, "record-017")
    node.restart()
    write(cluster.settle()[1], 18, 19)
    until(lambda: cluster.replicas("t")[node.node]["applied_index"]
          == cluster.replicas("t")[cluster.leader("t").node]["last_index"])
    kill_all(cluster, brokers)
    first = segment_with(node, 0)
    first.unlink()
    first.with_suffix(".index").unlink()
    assert node.start().stop() == 0
    heir = make_broker(*SMALL, start=False).start_recovered(node.data_dir, data_root / "backup")
    assert heir.client().values("t")[:18] == records(0, 18)


@pytest.mark.parametrize("newer", ["directories", "backup"])
def test_a_deleted_group_stays_deleted(make_cluster, make_broker, data_root, newer):
    cluster, brokers = found(make_cluster, 3)
    commit = {"topic": "t", "partition": 0, "offset": 2}
    for group in "kept", "gone":
        assert brokers[0].client().post(f"/groups/{group}/commit", commit).status == 200
    directories = [broker.data_dir for broker in brokers]
    if newer == "backup":
        kill_all(cluster, brokers)
        directories = [shutil.copytree(path, f"{path}-older") for path in directories]
        start_together(cluster, brokers)
    else:
        brokers[0].esk("backup", data_root / "backup")
    brokers[0].esk("group", "delete", "gone", "--yes")
    if newer == "backup":
        brokers[0].esk("backup", data_root / "backup")
    kill_all(cluster, brokers)
    heir = make_broker(*SMALL, start=False).start_recovered(*directories, data_root / "backup")
    assert [commit_of(heir.kafka(), group, "t")[0] for group in ("kept", "gone")] == [2, -1]
