# SPDX-License-Identifier: Apache-2.0
"""A list of nodes founds one cluster, whichever of them is empty or has restored a backup."""
import shutil

import pytest

from harness.founding import listed_nodes, members, start_together, wait_for_refusal


@pytest.fixture
def restore(make_broker, data_root):
    original = make_broker("--shards", "1")
    original.client().create_topic("orders")
    original.client().produce("orders", "saved")
    original.esk("backup", str(data_root / "backup"))
    assert original.stop() == 0

    def into(node):
        run = make_broker("--restore", str(data_root / "backup"), data_dir=node.data_dir,
                          start=False)
        assert run.start(ready=False).wait_exit() == 0, run.log_text()

    return into


def test_an_empty_node_without_join_founds_nothing(make_cluster):
    cluster = make_cluster(2)
    first = cluster[1]
    first.kill9()
    shutil.rmtree(first.data_dir)
    first.environment["ESKER_JOIN"] = ""
    assert first.start(ready=False).wait_exit() == 1
    assert f"--join {first.cluster_address}" in first.log_text() and not first.events("listening")


@pytest.mark.parametrize("place", [0, 2])
def test_a_restore_changes_no_node_s_options(make_cluster, restore, place):
    cluster = make_cluster(0)
    nodes = listed_nodes(cluster, 3)
    restore(nodes[place])
    wait_for_refusal(nodes[place].start(ready=False), nodes[1 if place == 0 else 0].cluster_address)
    start_together(cluster, nodes)
    assert len(members(cluster, "name")) == 3
    assert nodes[1].client().values("orders") == ["saved"]
    assert not nodes[place].events("join-ignored")


def test_a_backup_on_every_node_founds_no_cluster_until_one_keeps_it(make_cluster, restore):
    cluster = make_cluster(0)
    nodes = listed_nodes(cluster, 2)
    for node in nodes:
        restore(node)
        node.start(ready=False)
    for node in nodes:
        wait_for_refusal(node, "has data too")
    assert nodes[0].stop() == 0
    shutil.rmtree(nodes[0].data_dir)
    start_together(cluster, nodes)
    assert nodes[0].client().values("orders") == ["saved"]


def test_a_restored_node_leaves_a_running_cluster_alone(make_cluster, restore):
    cluster = make_cluster(0)
    nodes = listed_nodes(cluster, 3)
    start_together(cluster, nodes)
    before = members(cluster, "state")
    nodes[2].kill9()
    shutil.rmtree(nodes[2].data_dir)
    restore(nodes[2])
    assert nodes[2].start(ready=False).wait_exit() == 1
    assert "is a member of a cluster" in nodes[2].log_text()
    assert members(cluster, "state") == before
