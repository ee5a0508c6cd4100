# SPDX-License-Identifier: Apache-2.0
"""A node of a cluster starts whichever of its files are damaged, and gets its data back."""
import shutil

import pytest

from harness import damage
from harness.losses import (
    EARLY,
    LATE,
    expect_rebuilt,
    journal_of,
    prepare,
    produce,
    wait_until_remembered,
)

VALUES = [f"{number:03}" + "x" * 1000 for number in range(20)]


def newest_journal(folder, shard):
    return damage.journal_files(next(folder.glob(f"journal/*-{shard}")))[-1]


def segments(folder):
    return sorted(folder.glob("groups/*/*.segment"))


def damage_meta_and_catalogue(folder):
    damage.flip(folder / "esker.meta", 7)
    damage.flip(max(folder.glob("groups/0000000000000000/*.snapshot")), 70)


def damage_journals(folder):
    damage.flip(newest_journal(folder, 0), 20)
    shutil.rmtree(next(folder.glob("journal/*-1")))


def delete_snapshots_and_meta(folder):
    (folder / "esker.meta").unlink()
    for path in folder.glob("groups/*/*.snapshot"):
        if path.parent.name != "0" * 16:
            path.unlink()


def damage_node_file_and_journal(folder):
    damage.flip(folder / "esker.node", 100)
    damage.flip(newest_journal(folder, 0), 20)


def delete_identity_and_journals(folder):
    (folder / "esker.node").unlink()
    (folder / "esker.meta").unlink()
    shutil.rmtree(folder / "journal")


def flip_catalogue_version(folder):
    damage.flip(max(folder.glob("groups/0000000000000000/*.snapshot")), 11)


def delete_segment_with_index(folder):
    segments(folder)[1].with_suffix(".index").unlink()
    segments(folder)[1].unlink()


def fill_and_stop(cluster, *brokers):
    client = cluster[2].client()
    client.create_topic("log", segment_bytes=4096)
    for value in VALUES:
        client.produce("log", value)
    body = {"topic": "log", "partition": 0, "offset": 7}
    assert client.post("/groups/readers/commit", body).status == 200
    for broker in brokers:
        wait_until_remembered(cluster, broker, cluster[2])
    cluster.until(lambda: all(row["applied_index"] == row["last_index"] > 0 for broker in brokers
                              for row in cluster.get(broker, "/raft")["partitions"]) and
                  len({row["last_index"] for row in cluster.replicas("log").values()}) == 1,
                  "all is applied")
    for broker in brokers:
        assert broker.stop() == 0


def test_two_nodes_that_lack_different_segments_keep_their_votes_and_repair_each_other(cluster):
    one, three = cluster[1], cluster[3]
    fill_and_stop(cluster, one, three)
    assert cluster[2].stop() == 0
    segments(one.data_dir)[1].unlink()
    with segments(one.data_dir)[-1].open("r+b") as file:
        file.truncate(4500)
    segments(three.data_dir)[0].unlink()
    one.start(ready=False)
    three.start()
    one.wait_ready()
    cluster.until(lambda: len(one.events("damage-repaired")) == 2 and
                  three.events("damage-repaired"), "all three files are repaired")
    assert not one.events("replica-lost") and not three.events("replica-lost")
    one.client().produce("log", "later")
    assert three.client().values("log") == [*VALUES, "later"]
    for broker in one, three:
        assert broker.stop() == 0
        printed = broker.esk("admin", "read-segment", *map(str, segments(broker.data_dir)))
        assert printed.stdout.splitlines()[:len(VALUES)] == VALUES


@pytest.mark.parametrize("harm, node", [
    (damage_meta_and_catalogue, 1), (damage_journals, 1), (damage_journals, 3),
    (delete_snapshots_and_meta, 3), (delete_segment_with_index, 3),
    (damage_node_file_and_journal, 1), (delete_identity_and_journals, 3),
    (flip_catalogue_version, 3)])
def test_a_damaged_node_starts_and_is_rebuilt(cluster, harm, node):
    broker = cluster[node]
    fill_and_stop(cluster, broker)
    harm(broker.data_dir)
    broker.start(*(("--shards", "3", "--journals", "3") if node == 3 else ()))
    assert broker.events("replica-lost")
    expect_rebuilt(cluster, broker, VALUES)
    assert broker.client().get("/groups/readers/offsets").json["offsets"] == {"log": {"0": 7}}
    broker.kill9()
    broker.start()
    cluster.settle()
    assert not broker.events("replica-lost")


def test_a_node_that_lost_only_its_identity_files_keeps_its_replicas(cluster):
    broker = cluster[3]
    fill_and_stop(cluster, broker)
    damage.flip(broker.data_dir / "esker.node", 100)
    damage.flip(broker.data_dir / "esker.meta", 20)
    broker.start()
    broker.wait_for_event("node-file-restored")
    broker.wait_for_event("meta-restored")
    expect_rebuilt(cluster, broker, VALUES)
    broker.restart()
    cluster.settle()
    assert not [line for line in broker.log if line["event"] in ("replica-lost", "older-copy")]
    assert not broker.events("node-file-restored")


def test_a_member_that_cannot_be_rebuilt_does_not_accept_its_own_loss(cluster):
    broker = cluster[3]
    fill_and_stop(cluster, broker)
    (broker.data_dir / "esker.node").unlink()
    (broker.data_dir / "node.copy").unlink()
    path = newest_journal(broker.data_dir, 1)
    damage.zero_tail(path, damage.frames(path)[-1][0])
    broker.start(ready=False)
    assert broker.wait_exit() == 1
    assert "docs/guides/recovery.md" in broker.events("failed")[0]["text"]


def test_a_replica_finds_its_committed_entries_contradicted_by_the_leader(cluster):
    """Without its evidence file the node that lost its end cannot know it."""
    a, b, c = prepare(cluster)
    journal = journal_of(cluster, b)
    c.kill9()
    produce(a, LATE)
    b.kill9()
    a.kill9()
    damage.zero_tail(*damage.place_of(journal, LATE[0]))
    (journal / "evidence").unlink()
    b.start()
    c.start()
    produce(cluster.leader("log"), ["after"])
    a.start()
    assert "leader" in a.wait_for_event("replica-contradicted")["detail"]
    expect_rebuilt(cluster, a, [*EARLY, "after"])
    assert list(a.data_dir.glob("lost/*/*.segment"))
