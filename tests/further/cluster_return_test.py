# SPDX-License-Identifier: Apache-2.0
"""Nodes that return far behind, without their data, or to peers that they do not know."""
import subprocess

import pytest

from harness.founding import listed_nodes, lose_volume, members, start_together
from harness.kafka_errors import Errors
from harness.maintenance import await_ready, await_waiting_for, throttle
from harness.waiting import until


@pytest.mark.parametrize("is_older_copy", [False, True])
def test_a_node_rejoins_after_both_of_its_peers_were_replaced(cluster, is_older_copy):
    absent = cluster[3]
    cluster[1].client().create_topic("orders")
    cluster[1].client().produce("orders", "before")
    assert absent.stop() == 0
    copy = absent.data_dir.with_name("copy")
    subprocess.run(["cp", "-a", "--sparse=always", absent.data_dir, copy], check=True)
    client = cluster.add().client()
    cluster.add()
    if is_older_copy:  # Only the new nodes will remember this run.
        await_ready(absent.start())
        cluster.settle()
        assert absent.stop() == 0
        absent.data_dir = copy
    for node in 1, 2:
        until(lambda: client.get("/cluster").json["partitions"]["moving"] == 0)
        if node == 2:
            cluster.add()  # Three live nodes must remain.
        until(lambda node=node: client.delete(f"/cluster/nodes/{node}").status == 202)
        assert cluster[node].wait_exit() == 1
    client.create_topic("later")
    client.produce("orders", "after")

    returned = absent.start().client()
    until(lambda: returned.get("/topics/later").status == 200, absent.log_text)
    await_ready(absent)
    assert members(cluster.settle(), "health") == dict.fromkeys([3, 4, 5, 6], "alive")
    assert returned.values("orders") == ["before", "after"]
    assert bool(absent.events("older-copy")) == is_older_copy


def test_a_restarted_node_is_ready_when_it_has_what_it_missed(cluster):
    client = cluster[1].client()
    client.create_topic("orders")
    throttle(cluster[1], "orders", 100)
    assert cluster[3].stop() == 0
    until(lambda: client.get("/cluster").json["partitions"]["leaderless"] == 0)
    client.produce("orders", "x" * 500_000)
    for node in 1, 2:  # Afterwards the record is only in segments, to which the throttle applies.
        assert cluster[node].stop() == 0
    await_waiting_for(cluster[1].start(), {"$catalogue"})
    await_ready(cluster[2].start(), cluster[1])
    await_waiting_for(cluster[3].start(), {"orders"})
    assert cluster[1].client().get("/cluster/may-stop").status == 503
    throttle(cluster[1], "orders", 10**9)
    await_ready(cluster[3])
    cluster[1].esk("cluster", "may-stop", "--wait")


def reassign(broker, topic, nodes):
    answer = broker.kafka().call("AlterPartitionReassignments", 0, Topics=[
        {"Name": topic, "Partitions": [{"PartitionIndex": 0, "Replicas": nodes}]}])
    assert answer["Responses"][0]["Partitions"][0]["ErrorCode"] == Errors.NONE


def test_a_node_gets_no_leaderships_while_it_copies_as_fast_as_it_can(cluster):
    client = cluster[1].client()

    def await_copied(size):
        def remaining():
            return client.get("/cluster/topics/large").json["partitions"][0].get("remaining_bytes")
        before = until(remaining, lambda: client.get("/cluster/topics/large").json)
        until(lambda: 0 < (remaining() or 0) < before - size)

    for topic, nodes in ("large", [1]), ("small", [1, 2, 3]):
        client.create_topic(topic)
        reassign(cluster[1], topic, nodes)
    cluster.settle()
    client.produce("large", *["x" * 900_000] * 2)
    throttle(cluster[1], "large", 1000, "leader")  # To node 3, this looks like a slow link.
    reassign(cluster[1], "large", [1, 2, 3])
    await_copied(1000)
    reassign(cluster[1], "small", [3, 1, 2])
    await_copied(2000)
    assert cluster.leader("small") is cluster[1]
    throttle(cluster[1], "large", 1000)  # This applies once the requested chunks have arrived.
    throttle(cluster[1], "large", 10**9, "leader")
    until(lambda: cluster.leader("small") is cluster[3])
    await_copied(0)


def test_only_an_override_passes_a_replica_that_cannot_be_rebuilt(make_cluster):
    cluster = make_cluster(0)
    first, _, third = brokers = listed_nodes(cluster, 3)
    start_together(cluster, brokers)
    first.client().create_topic("single", 3, replicas=1)
    lose_volume(cluster.settle(), third)
    await_waiting_for(cluster.enter(third.start()), {"single", "$catalogue"})
    first.esk("cluster", "may-stop", "--brief", "--wait")
    await_ready(first.restart())
    third.esk("cluster", "ready", "--override", "--yes")
    third.wait_for_event("readiness-overridden")
    assert third.client().get("/cluster/ready").status == 200
    await_waiting_for(third.restart(), {"single", "$catalogue"})
    assert first.client().delete("/topics/single").status in {200, 202, 204}
    await_ready(third)


def test_a_node_at_the_address_of_a_dead_member_waits_for_its_replicas(cluster):
    replaced = cluster[3]
    lose_volume(cluster, replaced)
    await_waiting_for(cluster.enter(replaced.start()), {"$offsets", "$catalogue"})
    until(lambda: cluster[1].client().delete("/cluster/nodes/3").status == 202)
    await_ready(replaced)
