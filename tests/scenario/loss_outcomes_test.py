# SPDX-License-Identifier: Apache-2.0
"""A transaction keeps its outcome when all replicas of a cluster derive it from damaged files."""
import os
import shutil

import pytest
from damaged_tier_test import flip_snapshot, folder_of
from loss_sources_test import expect, scrub_all, set_aside, start_all, stop_without_replay

from harness import damage
from harness.kafka_errors import Errors
from harness.plans import accept_loss, ranges, read_plan
from harness.restores import QUICK, record, records, segment_with, write
from harness.transactions import Producer, committed_values
from harness.waiting import until


def begin_log(make_cluster, end):
    """Writes plain records, five to a segment. Returns the cluster and a transactional producer."""
    cluster = make_cluster(3, *QUICK)
    cluster[1].client().create_topic("t", segment_bytes=8192)
    write(cluster.settle()[1], 0, end)
    return cluster, Producer(cluster.leader("t").kafka())


def transact(cluster, producer, commits, *values):
    def end_offset():
        return client.get("/topics/t").json["partitions"][0]["high_watermark"]

    client = cluster.leader("t").client()
    for value in values:
        assert producer.send("t", value) == Errors.NONE
    marker = end_offset()
    assert producer.end(commits) == Errors.NONE
    until(lambda: end_offset() > marker)


def abort_in_the_middle(make_cluster):
    """Returns the stopped cluster, and the name of the sealed segment with the transaction."""
    cluster, producer = begin_log(make_cluster, 7)
    transact(cluster, producer, False, "aborted")
    write(cluster[1], 7, 16)
    stop_without_replay(cluster, record(15))
    [path] = (path for path in folder_of(cluster[1]).glob("*.segment")
              if b"aborted" in path.read_bytes())
    return cluster, path.name


def test_an_abort_outlives_the_snapshot_and_its_segments_header(make_cluster):
    cluster, name = abort_in_the_middle(make_cluster)
    for node in cluster:
        damage.flip(folder_of(node) / name, 20)
        flip_snapshot(folder_of(node))
    start_all(cluster)
    assert ranges(accept_loss(cluster[1], "t"), "kept") == [(0, 18)]
    expect(cluster, records(0, 16))


def cut_segment(path):
    os.truncate(path, 4096)


def spoil_transaction(path):
    """The batch's intact header proves the copy in lost/."""
    damage.flip(path, path.read_bytes().index(b"aborted"))


def damage_transaction(make_cluster, harm, loses_snapshot):
    """Only a folder in lost/ of node 3 has the transaction."""
    cluster, name = abort_in_the_middle(make_cluster)
    set_aside(cluster, cluster[3])
    stop_without_replay(cluster, record(15))
    for node in cluster:
        harm(folder_of(node) / name)
        if loses_snapshot:
            flip_snapshot(folder_of(node))
    start_all(cluster)
    if loses_snapshot:
        accept_loss(cluster[1], "t")
    return cluster.settle()


def test_a_transaction_returns_from_lost_with_its_outcome(make_cluster):
    cluster = damage_transaction(make_cluster, cut_segment, loses_snapshot=False)
    assert not scrub_all(cluster)
    assert accept_loss(cluster[1], "t")["lost"] == []
    until(lambda: scrub_all(cluster))
    expect(cluster, records(0, 16))


@pytest.mark.parametrize(("harm", "lost"), [
    (spoil_transaction, (7, 8)), pytest.param(cut_segment, (7, 9), marks=pytest.mark.slow)])
def test_an_aborted_record_does_not_return_to_a_log_that_has_forgotten_it(make_cluster, harm, lost):
    cluster = damage_transaction(make_cluster, harm, loses_snapshot=True)
    assert not scrub_all(cluster)
    assert any("may be in" in note for note in until(lambda: read_plan(cluster[1], "t"))["notes"])
    assert ranges(accept_loss(cluster[1], "t"), "lost") == [lost]
    until(lambda: scrub_all(cluster))
    expect(cluster, records(0, 16))


@pytest.mark.slow
def test_a_recovery_derives_the_aborts_of_the_batches_that_a_backup_returns(make_cluster,
                                                                            data_root):
    cluster, name = abort_in_the_middle(make_cluster)
    start_all(cluster)
    cluster.settle()[1].esk("backup", data_root / "backup")
    stop_without_replay(cluster, record(15))
    for node in cluster:
        cut_segment(folder_of(node) / name)
        flip_snapshot(folder_of(node))
    start_all(cluster)
    accept_loss(cluster[1], "t")
    cluster.settle()
    for node in cluster:
        node.process.terminate()
        assert node.wait_exit() == 0
    plan = cluster[1].recover(cluster[2].data_dir, data_root / "backup")
    [row] = [row for row in plan["partitions"] if row["topic"] == "t"]
    assert ranges(row, "kept")[0] == (0, 18)
    cluster[1].start()
    assert cluster[1].client().values("t") == records(0, 16)


def test_an_early_abort_outlives_the_journal_and_the_snapshot(make_cluster):
    cluster, producer = begin_log(make_cluster, 1)
    transact(cluster, producer, False, "aborted")
    write(cluster[1], 1, 18)
    stop_without_replay(cluster, record(17))
    for node in cluster:
        for path in folder_of(node).glob("*.snapshot"):
            path.unlink()
        shutil.rmtree(next((node.data_dir / "journal").glob("*-1")))
    start_all(cluster)
    accept_loss(cluster[1], "$offsets")
    assert ranges(accept_loss(cluster[1], "t"), "kept") == [(0, 20)]
    expect(cluster, records(0, 18))


def lose_first_marker(cluster):
    """Damages the marker at offset 8 and the snapshot, and starts the nodes."""
    stop_without_replay(cluster, record(13))
    for node in cluster:
        path = segment_with(node, 6)
        data = path.read_bytes()
        damage.flip(path, data.index((8).to_bytes(8), data.index(b"first")) + 66)
        flip_snapshot(path.parent)
    start_all(cluster)


@pytest.mark.slow
def test_a_marker_from_a_backup_overrules_what_a_start_has_guessed(make_cluster, data_root):
    cluster, producer = begin_log(make_cluster, 7)
    for value, commits in ("first", True), ("second", False), ("third", True):
        transact(cluster, producer, commits, value)
    write(cluster[1], 7, 14)
    cluster[1].esk("backup", data_root / "backup")
    lose_first_marker(cluster)
    for node in cluster:
        node.process.terminate()
        assert node.wait_exit() == 0
    cluster[1].recover(cluster[2].data_dir, cluster[3].data_dir, data_root / "backup")
    values = [*records(0, 7), "first", "third", *records(7, 14)]
    assert cluster[1].start().client().values("t") == values
    assert committed_values(cluster[1].kafka(), "t") == values


@pytest.mark.slow
def test_a_transaction_that_has_lost_its_marker_blocks_no_reader(make_cluster):
    cluster, producer = begin_log(make_cluster, 7)
    transact(cluster, producer, True, "first")
    write(cluster[1], 7, 14)
    lose_first_marker(cluster)
    [undecided] = accept_loss(cluster[1], "t")["undecided_transactions"]
    assert undecided["first_offset"] == 7
    assert not scrub_all(cluster.settle())
    assert ranges(accept_loss(cluster[1], "t"), "lost") == [(8, 9)]
    until(lambda: scrub_all(cluster))
    expect(cluster, records(0, 14))


@pytest.mark.slow
def test_no_record_returns_in_place_of_a_guessed_marker(make_cluster):
    cluster, producer = begin_log(make_cluster, 2)
    assert producer.send("t", "aborted") == Errors.NONE
    write(cluster[1], 2, 7)
    transact(cluster, producer, False)
    write(cluster[1], 7, 13)
    transact(cluster, producer, True, "second")
    transact(cluster, producer, True, "third")
    write(cluster[1], 13, 19)
    stop_without_replay(cluster, record(18))
    name = segment_with(cluster[1], 6).name
    set_aside(cluster, cluster[3])
    stop_without_replay(cluster, record(18))
    for node in cluster:
        cut_segment(folder_of(node) / name)
        flip_snapshot(folder_of(node))
    start_all(cluster)
    accept_loss(cluster[1], "t")
    assert not scrub_all(cluster.settle())
    assert ranges(accept_loss(cluster[1], "t"), "lost") == [(8, 9), (11, 12)]
    until(lambda: scrub_all(cluster))
    expect(cluster, [*records(0, 9), *records(10, 13), "second", "third", *records(13, 19)])
