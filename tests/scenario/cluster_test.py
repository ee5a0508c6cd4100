# SPDX-License-Identifier: Apache-2.0
"""Brokers become a cluster: joining, replicas that come by themselves, one catalogue for all."""
import concurrent.futures
import subprocess
import time

import pytest

from harness.broker import esker_binary


def test_a_single_broker_gets_two_nodes_and_is_then_not_needed(make_broker, make_cluster):
    single = make_broker()
    client = single.client()
    client.create_topic("orders", 6)
    for partition in range(6):
        client.produce("orders", {"value": f"before {partition}", "partition": partition})
    cluster_id = client.get("/cluster").json["cluster_id"]
    assert single.stop() == 0

    cluster = make_cluster(0)
    cluster.add(data_dir=single.data_dir)
    cluster.add("--shards", "1")
    rows = cluster.settle().replicas("orders")
    assert [(r["node"], r["voter"]) for r in rows[1]["replicas"]] == [(1, True), (2, False)]
    cluster.add("--shards", "3")
    view = cluster.settle().get(cluster[3], "/cluster")
    assert (view["cluster_id"], view["node"], view["feature_level"]) == (cluster_id, 3, 11)
    assert [node["replicas"] for node in view["nodes"]] == [23, 23, 23]
    assert [node["kafka"] for node in view["nodes"]] == [b.door("kafka") for b in cluster]
    assert sorted(cluster.leader("orders", p).node for p in range(6)) == [1, 1, 2, 2, 3, 3]

    cluster[1].kill9()
    cluster.settle()
    client = cluster[2].client()
    for partition in range(6):
        client.produce("orders", {"value": "after", "partition": partition})
        assert client.values("orders", partition) == [f"before {partition}", "after"]
    client.create_topic("meanwhile", 3)
    metrics = client.get("/metrics").body.decode()
    assert "esker_cluster_nodes_down 1\n" in metrics
    assert "esker_cluster_partitions_under_replicated 26\n" in metrics
    assert "(node 1) has not answered" in cluster[2].esk("status", check=False).stdout

    cluster[1].start()
    assert cluster[1].client().get("/topics/meanwhile").status == 200
    assert len(cluster.settle().replicas("meanwhile")) == 3


def test_changes_at_all_nodes_meet_in_one_catalogue(cluster):
    def create_all(broker):
        here, there = broker.client(), cluster[broker.node % 3 + 1].client()
        won = []
        for number in range(4):
            answer = here.post("/topics", {"name": f"shared-{number}"})
            assert answer.status in (201, 409), answer
            won += [number] * (answer.status == 201)
            own = f"own-{broker.node}-{number}"
            here.create_topic(own, 2)
            there.produce(own, "seen at once")
            assert there.delete(f"/topics/{own}").status == 200
            assert here.get(f"/topics/{own}").status == 404
        return won

    with concurrent.futures.ThreadPoolExecutor(3) as pool:
        assert sorted(n for won in pool.map(create_all, cluster) for n in won) == [0, 1, 2, 3]
    for broker in cluster.settle():
        assert len(cluster.get(broker, "/raft")["partitions"]) == 17 + 4


def test_a_topic_has_the_replicas_that_it_asks_for(cluster):
    client = cluster[2].client()
    for replicas, cause in ((2, "1, 3, 5"), (0, "1, 3, 5"), (5, "only 3 nodes")):
        answer = client.post("/topics", {"name": "cheap", "config": {"replicas": replicas}})
        assert answer.status == 400 and cause in answer.error
    assert client.create_topic("cheap", 3, replicas=1)["config"]["replicas"] == 1
    assert sorted(node for p in range(3) for node in cluster.replicas("cheap", p)) == [1, 2, 3]
    client.produce("cheap", {"value": "kept", "partition": 0})

    target = cluster.leader("cheap").node % 3 + 1
    cluster[1].esk("cluster", "move", "cheap", "0", str(target), "--wait")
    cluster.until(lambda: list(cluster.replicas("cheap")) == [target])
    for arguments, cause in (("0 1 2", "needs 1 node"), ("0 9", "node 9"), ("7 1", "partition 7")):
        refused = cluster[1].esk("cluster", "move", "cheap", *arguments.split(), check=False)
        assert refused.returncode == 1 and cause in refused.stderr

    assert client.put("/topics/cheap/config", {"replicas": None}).status == 200
    assert len(cluster.settle().replicas("cheap")) == 3
    assert client.values("cheap") == ["kept"]


@pytest.mark.parametrize("options, cause", [
    ("--join 127.0.0.1:1", "without --cluster-bind"),
    ("--cluster-bind 127.0.0.1:0", "without --cluster-key"),
    ("--cluster-bind 0.0.0.0:0 --cluster-key k", "--cluster-advertise"),
    ("--cluster-bind 127.0.0.1:0 --cluster-key k --join 127.0.0.1:1,second", "not an address"),
    ("recover --data-dir nowhere", "no data directory"),
])
def test_options_that_do_not_go_together_are_named(data_root, options, cause):
    result = subprocess.run([esker_binary(), *options.split()], cwd=data_root, text=True,
                            capture_output=True, timeout=60, check=False)
    assert result.returncode == 2 and cause in result.stderr
    assert not list(data_root.iterdir())


@pytest.mark.parametrize("option", ["--bind", "--bind-binary", "--bind-kafka"])
def test_a_node_that_could_not_serve_does_not_join(make_cluster, make_broker, option):
    cluster = make_cluster(1)
    own = cluster.reserve_address()
    wrong, cause = cluster[1].address, "in use"
    options = {"--cluster-key": str(cluster.key_file), "--cluster-bind": own,
               "--join": cluster[1].cluster_address, option: wrong}
    second = make_broker(*(word for pair in options.items() for word in pair), start=False)
    assert second.start(ready=False).wait_exit() == 1
    assert cause in second.log_text() and option in second.log_text()
    assert len(cluster.get(cluster[1], "/cluster")["nodes"]) == 1


def test_a_folder_that_founded_a_cluster_says_that_it_ignores_join(make_cluster):
    cluster = make_cluster(1)
    cluster[1].restart("--join", cluster.reserve_address()).wait_for_event("join-ignored")
    second = cluster.add()
    cluster.settle()
    for broker in cluster:
        broker.restart("--join", second.cluster_address).wait_for_event("ready")
    assert sum(line.get("event") == "join-ignored" for b in cluster for line in b.log) == 1


def test_an_outage_is_named_and_a_request_that_some_partitions_took_is_not_repeated(cluster):
    cluster[1].client().create_topic("cheap", 3, replicas=1)
    rows = cluster.settle().get(cluster[1], "/cluster/topics/cheap")["partitions"]
    lost = next(row["partition"] for row in rows if row["replicas"] == [3])
    assert rows[lost]["leader"] == 3 and not rows[lost]["pinned"]
    assert "topic 'x' does not exist" in cluster[1].client().get("/cluster/topics/x").error
    assert "refuse" not in cluster[1].esk("status", check=False).stdout
    cluster[3].kill9()
    cluster.until(lambda: cluster.get(cluster[1], "/cluster")["partitions"]["leaderless"] == 1
                  and cluster.get(cluster[1], "/cluster")["partitions"]["without_majority"] == 1)
    status = cluster[1].esk("status", check=False)
    assert "cheap refuses writes in 1 of 3 partitions" in status.stdout
    shown = cluster[1].esk("cluster", "nodes").stdout
    assert "1 without a majority" in shown and shown.split()[-4:-1] == ["cheap", str(lost), "3"]
    shown = cluster[1].esk("cluster", "topic", "cheap").stdout
    assert shown.splitlines()[1 + lost].split()[:3] == [str(lost), "-", "3"]
    assert cluster[1].client().get("/topics/cheap").error.startswith(f"partition {lost}: ")

    result = cluster[1].esk("produce", "cheap", stdin="a\nb\nc\n", check=False)
    assert result.returncode == 1 and "may have been written" in result.stderr
    for partition in {0, 1, 2} - {lost}:
        assert len(cluster[1].client().values("cheap", partition)) == 1


@pytest.mark.slow
def test_a_dead_node_is_not_removed_while_a_partition_needs_it(make_cluster):
    cluster = make_cluster(5)
    client = cluster[1].client()
    client.create_topic("orders")
    cluster[1].esk("cluster", "move", "orders", "0", "1", "4", "5", "--wait")
    row = cluster.settle().get(cluster[2], "/cluster/topics/orders")["partitions"][0]
    assert (row["leader"], row["replicas"], row["pinned"]) == (1, [1, 4, 5], True)
    cluster[4].kill9()
    cluster[5].kill9()
    cluster.settle()
    refused = client.delete("/cluster/nodes/4")
    assert refused.status == 409 and "topic 'orders' has no majority" in refused.error


def test_a_dead_node_is_not_removed_while_consumer_groups_need_it(make_cluster):
    cluster = make_cluster(4)
    voters = {row["node"] for row in cluster.replicas(None)[1]["replicas"] if row["voter"]}
    dead = [max(voters), *(cluster.nodes.keys() - voters)]
    for node in dead:
        cluster[node].kill9()
    cluster.until(lambda: all(cluster.get(broker, "/cluster")["partitions"]["without_majority"]
                              for broker in cluster.running))
    refused = cluster[1].client().delete(f"/cluster/nodes/{dead[0]}")
    assert refused.status == 409 and "consumer groups has no majority" in refused.error


@pytest.mark.slow
def test_a_move_waits_for_the_leader_of_its_partition(cluster):
    cluster[1].client().create_topic("cheap", 3, replicas=1)
    rows = cluster.settle().get(cluster[1], "/cluster/topics/cheap")["partitions"]
    move = {"topic": "cheap", "nodes": [1],
            "partition": next(row["partition"] for row in rows if row["replicas"] == [3])}
    cluster[3].kill9()
    cluster.until(lambda: cluster.get(cluster[1], "/cluster")["partitions"]["leaderless"] == 1)
    began = time.monotonic()
    assert cluster[1].client().post("/cluster/moves", move).status == 503
    assert time.monotonic() - began > 4
