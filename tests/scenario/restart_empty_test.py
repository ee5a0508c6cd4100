# SPDX-License-Identifier: Apache-2.0
"""`esk cluster accept-loss` restarts a partition whose only replica is gone."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.bucket import COLD, QUICK, figures, fill, listed_end, value, wait_until_listed
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.plans import COMMAND, accept_loss, ranges, read_plan
from harness.transactions import Producer, committed_values
from harness.waiting import until

GAP = 2**32


def commit(client, group, offset):
    body = {"topic": "t", "partition": 0, "offset": offset}
    assert client.post(f"/groups/{group}/commit", body).status == 200


def committed(client, group):
    return client.get(f"/groups/{group}/offsets").json["offsets"]["t"]["0"]


def prepare(cluster, **settings):
    """Returns the node with the only replica, and another node."""
    cluster[1].client().create_topic("t", replicas=1, **settings)
    holder = cluster.settle().leader("t")
    return holder, next(node for node in cluster if node is not holder)


def lose(cluster, holder):
    holder.stop()
    for node in cluster.running:
        until(lambda node=node: any(row["health"] == "dead"
                                    for row in cluster.get(node, "/cluster")["nodes"]))


def test_a_lost_partition_continues_after_the_gap_and_keeps_its_uploads(make_cluster, data_root):
    store = data_root / "store"
    cluster = make_cluster(3, "--tier", f"file://{store}", *QUICK)
    holder, other = prepare(cluster, **COLD)
    client = other.client()
    Producer(holder.kafka()).run(False, "t", "aborted")
    fill(client, 0, 12)
    until(lambda: figures(client).get("cold_end_offset") == 10)
    wait_until_listed(store, client)
    commit(client, "behind", 5)
    commit(client, "ahead", 14)
    epoch = cluster.replicas("t")[holder.node]["term"]
    assert read_plan(other, "t")["partitions"] == []
    lose(cluster, holder)

    partition = accept_loss(other, "t", "0")
    assert (ranges(partition, "kept"), ranges(partition, "lost")) == ([(0, 10)], [(10, None)])
    assert (committed(client, "behind"), committed(client, "ahead")) == (5, 14 + GAP)
    assert cluster.replicas("t")[other.node]["term"] > epoch + 1000
    assert other.kafka().produce("t", batch("new"))["BaseOffset"] == 14 + GAP
    expected = [*map(value, range(8)), "new"]
    assert client.values("t") == expected
    assert committed_values(other.kafka(), "t", is_tiered=True) == expected
    assert client.get("/groups/behind").json["lag"] == 6
    assert read_plan(other, "t")["partitions"] == []

    holder.start()
    until(lambda: list(holder.data_dir.glob("lost/*/*.segment")))
    fill(client, 20, 32)
    until(lambda: figures(client).get("cold_end_offset", 0) > GAP + 20)
    assert not other.events("tier-manifest-saved")
    other.kill9()
    other.start()
    assert cluster.settle()[1].client().values("t") == [*expected, *map(value, range(20, 32))]


@pytest.mark.hooks
@pytest.mark.slow
def test_an_interrupted_restart_serves_nobody_until_it_is_repeated(cluster):
    holder, other = prepare(cluster)
    other.client().produce("t", "old")
    commit(other.client(), "g", 1)
    other.environment["ESKER_INTERRUPT_RESTART"] = "1"
    other.restart()
    cluster.settle()
    lose(cluster, holder)
    assert "interrupted" in other.esk(*COMMAND, "t", "--apply", read_plan(other, "t")["id"],
                                      check=False).stderr
    for restarts in range(2):
        assert cluster.leader("t") is other
        assert other.kafka().produce("t", batch("early"))["ErrorCode"] == \
            Errors.NOT_LEADER_OR_FOLLOWER
        assert other.kafka().fetch("t", 1)["ErrorCode"] == Errors.NOT_LEADER_OR_FOLLOWER
        if restarts == 0:
            assert other.client().get("/topics/t/consume?partition=0&offset=1").status == 503
        other.restart()
    accept_loss(other, "t")
    assert committed(other.client(), "g") == 1 + GAP
    assert other.kafka().produce("t", batch("new"))["BaseOffset"] == 1 + GAP
    other.esk("cluster", "remove", str(holder.node), "--wait", "--yes")


@pytest.mark.slow
def test_a_second_restart_skips_the_offsets_of_the_first(cluster):
    holder, other = prepare(cluster)
    for restarts in 1, 2:
        lose(cluster, holder)
        accept_loss(other, "t")
        assert other.kafka().produce("t", batch("new"))["BaseOffset"] == restarts * GAP
        holder.start()
        holder = cluster.settle().leader("t")
        other = next(node for node in cluster if node is not holder)


@pytest.mark.slow
def test_overlapping_requests_agree_on_the_offset(cluster):
    count = 9
    cluster[1].client().create_topic("t", count, replicas=1)
    holder = cluster.settle().leader("t")
    others = [node for node in cluster if node is not holder]
    client = others[0].client()
    lost = [partition for partition in range(count) if cluster.leader("t", partition) is holder]
    for partition in lost:
        body = {"topic": "t", "partition": partition, "offset": 1}
        client.produce("t", {"value": "old", "partition": partition})
        assert client.post("/groups/g/commit", body).status == 200
    lose(cluster, holder)

    def request(node, body):
        """Repeats the request until the plan is no longer the current one."""
        own = node.client()
        until(lambda: own.post("/cluster/accept-loss", body).status == 409)

    for partition in lost:
        plan = read_plan(others[0], "t", str(partition))
        with ThreadPoolExecutor(8) as pool:
            list(pool.map(request, others * 4,
                          [{"topic": "t", "partition": partition, "plan": plan["id"]}] * 8))
        assert client.get("/groups/g/offsets").json["offsets"]["t"][str(partition)] == 1 + GAP
        assert others[0].client().produce(
            "t", {"value": "new", "partition": partition})[0]["offset"] == 1 + GAP


def test_one_plan_has_all_partitions_and_can_leave_the_uploads_out(make_cluster, data_root):
    store = data_root / "store"
    cluster = make_cluster(3, "--tier", f"file://{store}", *QUICK)
    holder, other = prepare(cluster, **COLD)
    client = other.client()
    other.esk("cluster", "move", "t", "0", str(holder.node), "--wait")  # Pins it for the balancer.
    client.create_topic("plain", replicas=1)
    other.esk("cluster", "move", "plain", "0", str(holder.node), "--wait")
    fill(client, 0, 12)
    until(lambda: figures(client).get("cold_end_offset") == 8)
    wait_until_listed(store, client)
    lose(cluster, holder)
    plan = until(lambda: read_plan(other, "--without-uploads"))
    assert [(each["topic"], each["kept"]) for each in plan["partitions"]] == [
        ("plain", []), ("t", [])]
    assert "another id" in other.esk(*COMMAND, "--apply", plan["id"], check=False).stderr
    other.esk(*COMMAND, "--without-uploads", "--apply", plan["id"])
    assert other.kafka().produce("t", batch("new"))["BaseOffset"] == 8 + GAP
    assert (client.values("t"), client.values("plain")) == (["new"], [])
    assert "no loss" in other.esk(*COMMAND, "--without-uploads", "--apply", plan["id"],
                                  check=False).stderr


@pytest.mark.slow
def test_uploads_return_that_the_survivor_lacks(make_cluster, data_root):
    store = data_root / "store"
    cluster = make_cluster(5, "--tier", f"file://{store}", *QUICK).settle()
    client = cluster[1].client()
    client.create_topic("t", **COLD)
    cluster[1].esk("cluster", "move", "t", "0", "4", "5", "3", "--wait")
    fill(client, 0, 4)
    assert cluster[3].stop() == 0
    fill(client, 4, 16)
    until(lambda: listed_end(store) == 12)
    cluster[4].kill9()
    cluster[5].kill9()
    cluster[3].start()
    assert ranges(accept_loss(cluster[1], "t"), "kept") == [(0, 12)]
    assert client.values("t") == [*map(value, range(12))]


def test_a_single_broker_has_no_partition_to_restart(broker, client):
    client.create_topic("t")
    for more, status in ({}, 409), ({"without_uploads": "yes"}, 400), ({"partition": 1}, 404):
        body = {"topic": "t", "partition": 0, "plan": "0" * 16} | more
        assert client.post("/cluster/accept-loss", body).status == status


def test_a_second_loss_keeps_no_gap_and_needs_the_catalogue(make_cluster, data_root):
    store = data_root / "store"
    cluster = make_cluster(3, "--tier", f"file://{store}", *QUICK)
    holder, other = prepare(cluster, **COLD)

    def lose_and_accept(holder, other, kept):
        client = other.client()
        fill(client, 0, 8)
        until(lambda: figures(client).get("cold_end_offset") == kept[-1][1])
        wait_until_listed(store, client)
        lose(cluster, holder)
        until(lambda: "accept-loss" in other.esk("status", check=False).stdout)
        assert ranges(accept_loss(other, "t"), "kept") == kept
        holder.start()
        holder = cluster.settle().leader("t")
        return holder, next(node for node in cluster if node is not holder)

    holder, other = lose_and_accept(holder, other, [(0, 4)])
    _, other = lose_and_accept(holder, other, [(0, 4), (GAP + 4, GAP + 8)])
    for node in cluster:
        if node is not other:
            node.kill9()
    until(lambda: "esker recover" in other.esk(*COMMAND, check=False).stderr)
