# SPDX-License-Identifier: Apache-2.0
"""Copies in lost/ as a source of repair, and what an operator is told when there is no source."""
import shutil

import pytest

from harness import damage
from harness.losses import EARLY, prepare, produce
from harness.plans import accept_loss
from harness.waiting import until

VALUES = [f"<{number:02}>" * 250 for number in range(12)]
BATCH_HEADER_BYTES = 61


def fill(broker, values=VALUES):
    """Returns the first segment's file, which has the offsets 0 to 6."""
    broker.client().create_topic("log", segment_bytes=8000)
    produce(broker, values)
    return first_segment(broker.restart())


def first_segment(broker):
    index = until(lambda: next(broker.data_dir.glob(f"groups/*/{0:020}.index"), None))
    return index.with_suffix(".segment")


def set_aside(broker, path):
    folder = broker.data_dir / "lost" / f"{first_segment(broker).parent.name}-1"
    folder.mkdir(parents=True)
    shutil.copy(path, folder)


def flip_value(path):
    damage.flip(path, path.read_bytes().index(VALUES[2].encode()) + 500)


def zero_header(path):
    with path.open("r+b") as file:
        file.seek(file.read().index(VALUES[2].encode()) - 2 * BATCH_HEADER_BYTES)
        file.write(bytes(4 * BATCH_HEADER_BYTES))


@pytest.mark.parametrize("harm", [flip_value, zero_header])
def test_a_copy_in_lost_repairs_the_only_replica(broker, harm):
    path = fill(broker)
    sound = path.read_bytes()
    set_aside(broker, path)
    harm(path)
    assert broker.esk("admin", "scrub").returncode == 0
    assert path.read_bytes() == sound
    assert broker.client().values("log") == VALUES


@pytest.mark.parametrize("harm", [flip_value, zero_header])
def test_other_records_at_the_same_offsets_are_not_used_but_mentioned(make_broker, harm):
    broker = make_broker()
    path = fill(broker)
    set_aside(broker, fill(make_broker(), [value.replace("<", "[") for value in VALUES]))
    harm(path)
    damaged = path.read_bytes()
    assert broker.esk("admin", "scrub", check=False).returncode == 1
    assert path.read_bytes() == damaged
    line = broker.wait_for_event("damage-not-repaired", topic="log", partition=0, segment_end=7)
    assert line["offset"] == (2 if harm is flip_value else 1)
    assert f"esk admin read-segment {broker.data_dir}/lost/{path.parent.name}-*/" in line["detail"]


def test_the_log_line_of_a_failed_read_names_the_records(broker):
    flip_value(fill(broker))
    answer = broker.client().get("/topics/log/consume?partition=0&offset=2")
    line = broker.wait_for_event("internal-error")
    assert (answer.status, answer.error) == (500, f"internal error (id {line['id']})")
    assert line["text"].startswith(
        "topic log, partition 0: cannot read offset 2 in the segment of offsets 0 to 6")
    assert "checksum is wrong" in line["text"]


def test_a_rebuilt_replica_repairs_the_others_from_what_it_set_aside(cluster):
    cluster[1].client().create_topic("log", segment_bytes=8000)
    produce(cluster[1], VALUES)
    paths = {broker.node: first_segment(broker) for broker in cluster}
    sound = paths[1].read_bytes()[4096:]
    assert cluster[3].stop() == 0
    for node in (1, 2):
        flip_value(paths[node])
        cluster[node].restart()
    shutil.rmtree(next(cluster[3].data_dir.glob("journal/*-1")))
    cluster[3].start().wait_for_event("damage-copied", topic="log")
    cluster.settle().until(lambda: cluster[1].esk("admin", "scrub", check=False).returncode == 0)
    assert [path.read_bytes()[4096:] == sound for path in paths.values()] == [True] * 3


def test_the_status_says_what_frees_a_partition_without_a_sound_majority(cluster):
    prepare(cluster)
    for node in (2, 3):
        assert cluster[node].stop() == 0
        shutil.rmtree(next(cluster[node].data_dir.glob("journal/*-1")))
    for node in (2, 3):
        cluster[node].start()
    cluster.until(lambda: "esk cluster accept-loss" in cluster[1].esk("status", check=False).stdout)
    cluster[2].wait_for_event("replica-lost", topic="log", partition=0)
    accept_loss(cluster[1], "log", "0")
    assert cluster[1].client().values("log") == EARLY


@pytest.mark.parametrize("is_file_open", [False, True])
def test_a_node_goes_on_when_the_folder_of_a_partition_is_deleted(cluster, is_file_open):
    cluster[1].client().create_topic("log", segment_bytes=8000)
    produce(cluster[1], VALUES[:9])
    leader = cluster.settle().leader("log")
    broker = next(broker for broker in cluster if broker is not leader)
    path = first_segment(broker)
    if not is_file_open:
        broker.restart()
    shutil.rmtree(path.parent.rename(broker.data_dir / "deleted"))  # at one instant
    produce(cluster.settle()[1], VALUES[9:] + VALUES)
    until(lambda: not broker.running or (path.parent / f"{14:020}.index").exists())
    assert broker.running
    cluster.until(lambda: broker.esk("admin", "scrub", check=False).returncode == 0)
    cluster.until(
        lambda: len({row["applied_index"] for row in cluster.replicas("log").values()}) == 1)
    assert broker.stop() == 0
    printed = broker.esk("admin", "read-segment", *map(str, sorted(path.parent.glob("*.segment"))))
    assert printed.stdout.splitlines() == VALUES * 2
