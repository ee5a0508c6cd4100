# SPDX-License-Identifier: Apache-2.0
"""An install from a leader whose segment is damaged."""
import pytest

VALUES = [letter * 3000 for letter in "abcdef"]


def fill(client):
    for value in VALUES:
        client.produce("t", value)


def segment_of(broker, value):
    (path,) = [path for path in broker.data_dir.glob("groups/*/*.segment")
               if value.encode() in path.read_bytes()]
    return path


def flip(path):
    path.write_bytes(path.read_bytes().replace(b"bbbbbbbb", b"bbbbbbbc", 1))


def cut(path):
    path.write_bytes(path.read_bytes().partition(b"bbbbbbbb")[0])


@pytest.mark.parametrize("harm", [flip, cut])
def test_a_follower_gets_the_files_of_the_sound_replica(cluster, harm):
    cluster[1].client().create_topic("t", segment_bytes=4096)
    cluster[1].esk("cluster", "move", "t", "0", "1", "2", "3", "--wait")
    assert cluster[3].stop() == 0
    fill(cluster[1].client())
    for node in (1, 2):  # the entries leave their memory
        cluster[node].restart()
    cluster.until(lambda: cluster.leader("t").node == 1)
    harm(segment_of(cluster[1], VALUES[1]))
    cluster[3].start()
    cluster[3].wait_for_event("damage-refused", node=1, offset=1)
    cluster.settle()[1].esk("cluster", "move", "t", "0", "3", "2", "1", "--wait")
    assert cluster.leader("t").node == 3 and cluster[3].client().values("t") == VALUES


def test_damage_of_the_only_replica_is_named_and_the_rest_replicated(make_cluster):
    cluster = make_cluster(1)
    cluster[1].client().create_topic("t", segment_bytes=4096)
    fill(cluster[1].client())
    flip(segment_of(cluster[1].restart(), VALUES[1]))
    for _ in range(2):
        cluster.add().wait_for_event("damage-copied", offset=1)
    assert cluster.settle()[1].stop() == 0
    client = cluster[2].client()
    assert client.get("/topics/t/consume?partition=0&offset=1").status == 500
    assert [r["value"] for r in client.consume("t", offset=2)["records"]] == VALUES[2:]
