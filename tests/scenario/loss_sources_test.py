# SPDX-License-Identifier: Apache-2.0
"""`esk cluster accept-loss` gives up no intact record of the object store or of a running node."""
import json
import os
import shutil

import pytest
from damaged_tier_test import flip_snapshot, folder_of, lose_folder_and_journal

from harness import bucket
from harness.kafka_errors import Errors
from harness.plans import accept_loss, ranges, read_plan
from harness.restores import (
    QUICK,
    record,
    records,
    segment_with,
    spoil,
    wait_for_segments,
    wait_until_equal,
    write,
)
from harness.transactions import Producer, committed_values
from harness.waiting import until


def expect(cluster, values, start=0):
    leader = cluster.settle().leader("t")
    until(lambda: leader.client().values("t") == values, lambda: leader.client().values("t"))
    assert committed_values(leader.kafka(), "t", offset=start, is_tiered=True) == values


def stop_all(cluster, last_value):
    wait_until_equal(cluster)
    for node in cluster:
        wait_for_segments(node, last_value)
    for node in cluster:
        node.process.terminate()
    for node in cluster:
        assert node.wait_exit() == 0


def start_all(cluster):
    for node in cluster:
        node.start(ready=False)
    for node in cluster:
        node.wait_for_event("ready")


def stop_without_replay(cluster, last_value):
    """A start ends with a checkpoint, after which no journal gives records back."""
    stop_all(cluster, last_value)
    old = [path for node in cluster for path in node.data_dir.glob("journal/*/*.journal")]
    start_all(cluster)
    until(lambda: not any(path.exists() for path in old), "the release of the journals' files")
    stop_all(cluster.settle(), last_value)


def upload(make_cluster, store):
    """Offsets 0 to 2 are an aborted transaction. Only the store has the offsets up to 10."""
    cluster = make_cluster(3, "--tier", f"file://{store}", *bucket.QUICK, *QUICK)
    cluster[1].client().create_topic("t", **bucket.COLD)
    leader = cluster.settle().leader("t")
    producer = Producer(leader.kafka())
    assert producer.send("t", "aborted") == producer.send("t", "aborted") == Errors.NONE
    assert producer.end(False) == Errors.NONE
    until(lambda: bucket.figures(leader.client())["high_watermark"] == 3)
    bucket.freeze(leader.client(), 0, 12)
    bucket.wait_until_listed(store, leader.client())
    return cluster, leader


def scrub_all(cluster):
    """Returns whether no node has damage."""
    return sum(node.esk("admin", "scrub", check=False).returncode for node in cluster) == 0


@pytest.mark.parametrize(("harm", "end"), [
    (flip_snapshot, 15), pytest.param(shutil.rmtree, 11, marks=pytest.mark.slow),
    pytest.param(lose_folder_and_journal, 11, marks=pytest.mark.slow)])
def test_uploads_return_that_no_replica_lists(make_cluster, data_root, harm, end):
    store = data_root / "store"
    cluster, _ = upload(make_cluster, store)
    objects = set(store.glob("**/*.records"))
    stop_without_replay(cluster, bucket.value(11))
    for node in cluster:
        harm(folder_of(node))
    start_all(cluster)
    scrub_all(cluster)
    if harm is lose_folder_and_journal:
        accept_loss(cluster[1], "$offsets")
    row = accept_loss(cluster[1], "t")
    assert (ranges(row, "kept"), ranges(row, "lost")) == ([(0, end)], [(end, None)])
    if harm is shutil.rmtree:  # The journal knows of the last segment.
        assert not scrub_all(cluster.settle())
        assert ranges(accept_loss(cluster[1], "t"), "lost") == [(11, 15)]
    for node in cluster:
        node.kill9()
    start_all(cluster)
    values = [*map(bucket.value, range(end - 3))]
    expect(cluster, values)
    bucket.freeze(cluster[1].client(), 20, 28)
    bucket.wait_until_listed(store, cluster[1].client())
    expect(cluster, [*values, *map(bucket.value, range(20, 28))])
    assert all(path.exists() for path in objects)
    assert not any(node.events("tier-manifest-saved") for node in cluster)


@pytest.mark.slow
def test_a_trim_outlives_an_older_stored_manifest(make_cluster, data_root):
    store = data_root / "store"
    cluster, leader = upload(make_cluster, store)
    [path] = store.glob("**/list.b")
    older = path.read_bytes()
    leader.esk("topic", "trim", "t", "--before", "7", "--yes")
    stop_all(cluster, bucket.value(11))
    path.write_bytes(older)
    for node in cluster:
        flip_snapshot(folder_of(node))
    start_all(cluster)
    assert ranges(accept_loss(cluster[1], "t"), "kept") == [(7, 15)]
    expect(cluster, [*map(bucket.value, range(4, 12))], start=7)


def write_three_segments(make_cluster):
    """The segments begin at 0, 5 and 10."""
    cluster = make_cluster(3, *QUICK)
    cluster[1].client().create_topic("t", segment_bytes=8192)
    write(cluster.settle()[1], 0, 14)
    return cluster


def set_aside(cluster, node):
    """Makes a stopped node's replica lost, and waits until the cluster has rebuilt it."""
    folder = folder_of(node)
    for path in folder.glob(f"{0:020}.*"):
        path.unlink()
    start_all(cluster)
    until(lambda: list(node.data_dir.glob(f"lost/{folder.name}*/*.segment")))
    cluster.settle()


@pytest.mark.parametrize("number", [7, pytest.param(12, marks=pytest.mark.slow)])
def test_records_return_from_a_replica_that_was_set_aside(make_cluster, number):
    """The other replicas have lost the file, so nothing of it proves the copy."""
    cluster = write_three_segments(make_cluster)
    stop_without_replay(cluster, record(13))
    for node in cluster[1], cluster[2]:
        os.truncate(segment_with(node, number), 4096)
    spoil(cluster[3], number)
    set_aside(cluster, cluster[3])
    assert not scrub_all(cluster)
    notes = until(lambda: read_plan(cluster[1], "t"))["notes"]
    assert sum("return from lost/" in note for note in notes) == 2, notes
    assert ranges(accept_loss(cluster[1], "t"), "lost") == [(number, number + 1)]
    until(lambda: scrub_all(cluster))
    expect(cluster, records(0, number) + records(number + 1, 14))


@pytest.mark.slow
def test_a_copy_of_a_later_epoch_does_not_fit(make_cluster):
    cluster = write_three_segments(make_cluster)
    stop_all(cluster, record(13))
    for node in cluster[1], cluster[2]:
        os.truncate(segment_with(node, 9), 4096)
    path = segment_with(cluster[3], 9)
    data = bytearray(path.read_bytes())
    data[data.rindex((9).to_bytes(8), 0, data.index(b"record-009")) + 14] += 1  # The leader epoch.
    path.write_bytes(data)
    set_aside(cluster, cluster[3])
    assert not scrub_all(cluster)
    assert ranges(accept_loss(cluster[1], "t"), "lost") == [(9, 10)]


@pytest.mark.slow
def test_a_plan_names_the_files_below_the_survivors_log(make_cluster):
    cluster = write_three_segments(make_cluster)
    stop_without_replay(cluster, record(13))
    set_aside(cluster, cluster[3])
    stop_without_replay(cluster, record(13))
    for node in cluster:
        shutil.rmtree(folder_of(node))
    start_all(cluster)
    scrub_all(cluster)
    [note] = until(lambda: (plan := read_plan(cluster[1], "t"))
                   and [note for note in plan["notes"] if "lost/" in note])
    [pattern] = [word for word in note.split() if word.startswith(str(cluster[3].data_dir))]
    assert ranges(accept_loss(cluster[1], "t"), "lost") == [(0, 10), (14, None)]
    files = sorted(map(str, cluster[3].data_dir.glob(
        os.path.relpath(pattern, cluster[3].data_dir) + "/*.segment")))
    lines = cluster[3].esk("admin", "read-segment", *files, "--json").stdout.splitlines()
    assert [json.loads(line)["value"] for line in lines] == records(5, 14)


def lose_segment_and_index(node):
    for path in folder_of(node).glob(f"{5:020}.*"):
        path.unlink()


def lose_index_of_damage(node):
    spoil(node, 7)
    segment_with(node, 6).with_suffix(".index").unlink()


def lose_journal_of_damage(node):
    spoil(node, 11)
    shutil.rmtree(next((node.data_dir / "journal").glob("*-1")))


@pytest.mark.parametrize(("harm", "lost"), [
    (lose_segment_and_index, (5, 10)),
    pytest.param(lose_index_of_damage, (7, 8), marks=pytest.mark.slow),
    pytest.param(lose_journal_of_damage, (11, 12), marks=pytest.mark.slow)])
def test_a_lost_replica_keeps_the_neighbours_of_its_damage(make_cluster, harm, lost):
    cluster = write_three_segments(make_cluster)
    stop_all(cluster, record(13))
    for node in cluster:
        harm(node)
    start_all(cluster)
    assert not scrub_all(cluster)
    kept = [(0, lost[0]), (lost[1], 14)]
    assert ranges(accept_loss(cluster[1], "t"), "kept") == kept
    if harm is lose_journal_of_damage:
        accept_loss(cluster[1], "$offsets")
    cluster.settle()
    assert not scrub_all(cluster)
    assert ranges(accept_loss(cluster[1], "t"), "lost") == [lost]
    until(lambda: scrub_all(cluster))
    expect(cluster, records(0, lost[0]) + records(lost[1], 14))


def test_a_replica_without_its_snapshot_keeps_the_records_of_its_journal(make_cluster):
    cluster = write_three_segments(make_cluster)
    Producer(cluster.settle().leader("t").kafka()).run(False, "t", "aborted")
    stop_all(cluster, "aborted")
    start_all(cluster)
    write(cluster.settle()[1], 14, 15)
    for node in cluster:
        node.kill9()
    for node in cluster:
        flip_snapshot(folder_of(node))
    start_all(cluster)
    assert ranges(accept_loss(cluster[1], "t"), "kept") == [(0, 17)]
    expect(cluster, records(0, 15))


@pytest.mark.slow
def test_a_salvage_does_not_pass_a_missing_segment_off_as_uploaded(make_cluster, data_root):
    cluster = make_cluster(3, "--tier", f"file://{data_root}/store", *QUICK)
    cluster[1].client().create_topic("t", segment_bytes=8192, tiered=True,
                                     remote_log_copy_disable=True)
    write(cluster.settle()[1], 0, 14)
    stop_without_replay(cluster, record(13))
    for path in folder_of(cluster[1]).glob(f"{0:020}.*"):
        path.unlink()
    cluster[1].start(ready=False).wait_for_event("replica-lost")
    cluster[1].kill9()
    plan = cluster[1].recover(cluster[2].data_dir)
    [row] = [row for row in plan["partitions"] if row["topic"] == "t"]
    assert ranges(row, "kept") == [(0, 14)]


@pytest.mark.slow
def test_a_second_plan_waits_for_the_replicas_that_the_first_has_set_aside(make_cluster):
    cluster = write_three_segments(make_cluster)
    stop_without_replay(cluster, record(13))
    os.truncate(segment_with(cluster[1], 7), 4096)
    for node in cluster[2], cluster[3]:
        for path in folder_of(node).glob(f"{0:020}.*"):
            path.unlink()
    start_all(cluster)
    assert not scrub_all(cluster)
    assert ranges(accept_loss(cluster[1], "t"), "lost") == [(14, None)]
    early = until(lambda: read_plan(cluster[1], "t"))
    assert not any(row["lost"] and row["kept"][-1]["end_offset"] is None
                   for row in early["partitions"])
    assert not scrub_all(cluster.settle())
    assert accept_loss(cluster[1], "t")["lost"] == []
    expect(cluster, records(0, 14))


def lose_folder(node):
    shutil.rmtree(folder_of(node))


@pytest.mark.parametrize("harm", [
    lose_segment_and_index, pytest.param(lose_folder, marks=pytest.mark.slow)])
def test_a_plan_replaces_no_replica_whose_records_would_not_return(make_cluster, harm):
    cluster = write_three_segments(make_cluster)
    wait_until_equal(cluster)
    wait_for_segments(cluster[1], record(13))
    cluster[1].stop()
    write(cluster.settle()[2], 14, 16)
    running = cluster[2], cluster[3]
    for node in running:
        wait_for_segments(node, record(15))
    for node in running:
        node.process.terminate()
    for node in running:
        assert node.wait_exit() == 0
        harm(node)
    start_all(cluster)
    scrub_all(cluster)
    plan = until(lambda: read_plan(cluster[1], "t"))
    assert plan["partitions"] == [] and "run esker recover" in plan["notes"][0]
    cluster[1].stop()
    lost = until(lambda: (read_plan(cluster[2], "t") or {}).get("partitions"))[0]["lost"]
    assert any(each["start_offset"] <= 5 < (each["end_offset"] or 16) for each in lost)
    for node in running:
        node.kill9()
    plan = cluster[2].recover(cluster[1].data_dir, cluster[3].data_dir)
    [row] = [row for row in plan["partitions"] if row["topic"] == "t"]
    assert ranges(row, "kept") == [(0, 14 if harm is lose_folder else 16)]


@pytest.mark.slow
def test_a_recovery_joins_started_replicas_that_each_lack_another_segment(make_cluster):
    cluster = write_three_segments(make_cluster)
    write(cluster[1], 14, 19)
    stop_without_replay(cluster, record(18))
    for node, offset in zip(cluster, (0, 5, 10), strict=True):
        for path in folder_of(node).glob(f"{offset:020}.*"):
            path.unlink()
    start_all(cluster)
    for node in cluster:
        node.kill9()
    cluster[1].recover(cluster[2].data_dir, cluster[3].data_dir)
    assert cluster[1].start().client().values("t") == records(0, 19)
