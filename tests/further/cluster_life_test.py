# SPDX-License-Identifier: Apache-2.0
"""What docs/guides/cluster.md tells operators to do: grow, shrink, restart, go on without a
majority."""
import concurrent.futures
import os
import pathlib
import secrets
import shutil
import signal
import subprocess

import pytest

from harness.broker import ROOT, TIMEOUT_S, esker_binary, pause
from harness.http import HttpClient


def fill(client, topic, partitions, **config):
    client.create_topic(topic, partitions, **config)
    client.produce(topic, *({"value": str(p), "partition": p} for p in range(partitions)))


def is_whole(client, topic, partitions):
    return all(client.values(topic, p) == [str(p)] for p in range(partitions))


def members(cluster, field):
    return {n["node"]: n[field] for n in cluster.get(cluster.running[-1], "/cluster")["nodes"]}


def refusal(broker, *options):
    broker.start(*options, ready=False)
    assert broker.wait_exit() == 1
    return broker.log_text()


def test_nodes_come_drain_and_go(make_cluster):
    cluster = make_cluster(3, "--rack", "a")
    client = cluster[2].client()
    fill(client, "orders", 6)
    fill(client, "cheap", 4, replicas=1)
    commit = {"topic": "orders", "partition": 0, "offset": 1}
    assert client.post("/groups/billing/commit", commit).status == 200
    offsets = client.get("/groups/billing/offsets").json
    cluster.add("--rack", "b")
    cluster.settle()
    assert all(4 in cluster.replicas("orders", p) for p in range(6))

    assert "all in place" in cluster[2].esk("cluster", "drain", "1", "--wait").stdout
    cluster.settle()
    assert (members(cluster, "replicas")[1], members(cluster, "leaders")[1]) == (1, 0)
    cluster.until(lambda: len(list((cluster[1].data_dir / "groups").iterdir())) <= 1)
    assert is_whole(cluster[1].client(), "orders", 6)
    cluster[2].esk("cluster", "resume", "1", "--wait")
    assert members(cluster.settle(), "leaders")[1] > 0

    cluster[2].esk("cluster", "remove", "1", "--wait")
    assert cluster[1].wait_exit() == 1 and cluster[1].events("node-removed")
    assert "was removed" in refusal(cluster[1])
    assert is_whole(client, "cheap", 4)

    cluster[3].kill9()  # and its disk is lost
    shutil.rmtree(cluster[3].data_dir)
    assert cluster.add("--cluster-bind", cluster[3].cluster_address).node == 5
    refused = client.delete("/cluster/nodes/3")
    assert refused.status == 409 and "cheap" in refused.error
    refused = client.delete("/cluster/nodes/4")
    assert refused.status == 409 and "(node 3) is dead" in refused.error
    assert client.delete("/topics/cheap").status == 200
    cluster[2].esk("cluster", "remove", "3", "--wait")
    assert members(cluster.settle(), "replicas") == {2: 23, 4: 23, 5: 23}

    for node in (4, 5):
        cluster[2].esk("cluster", "remove", str(node), "--wait")
        cluster[node].wait_exit()
    assert client.delete("/cluster/nodes/2").status == 409
    assert client.delete("/cluster/nodes/4").status == 404
    cluster[2].options = []
    client = cluster[2].restart().client()
    assert is_whole(client, "orders", 6)
    assert client.get("/groups/billing/offsets").json == offsets
    fill(client, "later", 2)


def test_a_pin_cannot_name_a_draining_node(cluster):
    fill(cluster[1].client(), "orders", 1)
    cluster[1].esk("cluster", "drain", "3", "--wait")
    refused = cluster[1].esk("cluster", "move", "orders", "0", "3", "1", "2", check=False)
    assert refused.returncode == 1 and "not active" in refused.stderr


def test_a_node_that_dies_as_the_future_voter_can_be_removed(cluster):
    client = cluster[3].client()
    fill(client, "orders", 6)
    cluster.settle()
    pause(cluster[2].process)
    if client.delete("/cluster/nodes/1").status == 409:
        pytest.skip("the silence was noticed before the removal")
    cluster.until(lambda: cluster.get(cluster[3], "/cluster")["partitions"]["moving"])
    cluster[2].kill9()
    cluster.until(lambda: members(cluster, "health")[2] == "dead")
    cluster.until(lambda: client.delete("/cluster/nodes/2").status == 202)
    cluster[1].wait_exit()
    cluster.until(lambda: list(members(cluster, "state")) == [3])
    assert is_whole(client, "orders", 6)


def test_the_tool_serves_the_partitions_that_are_left(cluster):
    fill(cluster[1].client(), "cheap", 3, replicas=1)
    cluster.settle()
    victim = cluster.leader("cheap", 2)
    survivor = cluster.leader("cheap", 0)
    pause(victim.process)
    lines = '{"value":"once","partition":0}\n{"value":"perhaps","partition":2}\n'
    produced = survivor.esk("produce", "cheap", "--records", stdin=lines, check=False)
    assert "some of the records were written" in produced.stderr
    victim.kill9()
    assert survivor.esk("consume", "cheap", "--partition", "0").stdout == "0\nonce\n"
    assert survivor.esk("consume", "cheap", "--partition", "0", "--offset=-1").stdout == "once\n"


def test_a_node_gets_its_leaders_back_also_at_another_address(cluster):
    fill(cluster[1].client(), "orders", 6)
    before = members(cluster.settle(), "leaders")
    assert cluster[2].stop() == 0
    assert cluster[1].stop() == 0  # without a majority too
    cluster[1].start()
    cluster[2].start("--cluster-bind", cluster.reserve_address(), "--shards", "3")
    assert members(cluster.settle(), "leaders") == before
    assert members(cluster, "address")[2] != cluster[2].cluster_address
    assert is_whole(cluster[2].client(), "orders", 6)


def test_a_folder_from_the_past_is_noticed(cluster, data_root):
    client = cluster[1].client()
    client.create_topic("orders")
    cluster[1].esk("cluster", "move", "orders", "0", "1", "2", "3", "--wait")
    assert cluster.settle()[3].stop() == 0
    shutil.copytree(cluster[3].data_dir, data_root / "past")

    def go_back():
        assert cluster[3].stop() == 0
        shutil.rmtree(cluster[3].data_dir)
        shutil.copytree(data_root / "past", cluster[3].data_dir)

    def is_level():
        rows = cluster.replicas("orders")
        return len(rows) == 3 and len({row["applied_index"] for row in rows.values()}) == 1

    cluster[3].start()
    client.produce("orders", "confirmed")
    cluster.until(is_level)
    go_back()
    cluster[3].start().wait_for_event("replica-lost")
    cluster.until(is_level)
    cluster[1].esk("cluster", "move", "orders", "0", "3", "2", "1", "--wait")
    assert cluster.leader("orders").node == 3 and client.values("orders") == ["confirmed"]
    go_back()  # by now the catalogue has changed too
    cluster[3].start().wait_for_event("catalogue-rebuilt")
    assert cluster[3].events("older-copy")
    cluster.settle()
    cluster.until(lambda: cluster.leader("orders").node == 3, "the rebuilt replica leads")
    assert client.values("orders") == ["confirmed"]


def test_a_revocation_names_who_has_not_heard_of_it(make_cluster):
    cluster = make_cluster(3, "--auth", "required")
    assert [bool(broker.events("bootstrap-key")) for broker in cluster] == [True, False, False]
    admin = cluster[2].client(key=cluster.admin_key)
    rules = {"name": "app", "acls": [{"action": "read", "topic_prefix": "*"}]}
    first, second, third = (admin.post("/admin/keys", rules).json for _ in range(3))
    assert cluster[3].client(key=first["secret"]).get("/cluster").status == 403
    assert admin.delete(f"/admin/keys/{first['key_id']}").status == 200
    assert [b.client(key=first["secret"]).get("/topics").status for b in cluster] == [401] * 3

    cluster[3].kill9()
    with concurrent.futures.ThreadPoolExecutor() as pool:
        tool = pool.submit(cluster[1].esk, "--key", admin.key, "key", "revoke", third["key_id"])
        answer = admin.delete(f"/admin/keys/{second['key_id']}")
    assert "(node 3) has not confirmed" in tool.result().stderr
    assert (answer.status, answer.json) == (202, {"missing_nodes": [3]})
    for node in (1, 2):  # their entries leave memory: node 3 gets a snapshot
        cluster[node].restart()
    assert cluster[3].start().client(key=second["secret"]).get("/topics").status == 401


def test_a_topic_whose_leader_does_not_come_is_only_accepted(cluster):
    pause(cluster[3].process)
    try:
        body = {"name": "cheap", "partitions": 3, "config": {"replicas": 1}}
        answer = cluster[1].client().post("/topics", body)
    finally:
        cluster[3].process.send_signal(signal.SIGCONT)
    assert answer.status == 202
    assert sorted(cluster.leader("cheap", p).node for p in range(3)) == [1, 2, 3]


def test_a_survivor_becomes_a_new_cluster(cluster, make_cluster, make_broker):
    client = cluster[3].client()
    fill(client, "orders", 3)
    fill(client, "cheap", 3, replicas=1)
    old_id = client.get("/cluster").json["cluster_id"]
    kept = [p for p in range(3) if 3 in cluster.replicas("cheap", p)]
    for p in range(3):
        cluster.until(lambda p=p: len({r["applied_index"]
                                       for r in cluster.replicas("orders", p).values()}) == 1)
    for broker in cluster:
        broker.kill9()
    client = cluster[3].start().client()
    assert client.post("/topics", {"name": "more"}).status == 503
    assert cluster[3].stop() == 0
    folder = cluster[3].data_dir
    assert "esker recover" in refusal(make_broker(data_dir=folder, start=False))

    task = make_broker(data_dir=folder, start=False)
    task.recover()
    assert task.events("new-cluster")
    lost = [(line["topic"], line["partition"]) for line in task.events("partition-lost")]
    assert lost == [("cheap", p) for p in range(3) if p not in kept]

    anew = make_cluster(0, "--cluster-key", str(cluster.key_file))
    assert anew.add("--cluster-bind", cluster[3].cluster_address, data_dir=folder).node == 1
    assert "another cluster" in cluster[1].start().wait_for_event("node-dead", node=3)["text"]
    assert anew[1].wait_for_event("other-cluster")["expected_node"] == 3
    anew.add()
    client = anew.add().client()
    anew.settle()[1].stop()
    assert client.get("/cluster").json["cluster_id"] != old_id
    assert is_whole(client, "orders", 3)
    anew[1].start()
    assert [p for p in range(3) if client.values("cheap", p)] == kept


def test_a_backup_of_a_node_is_restored_as_a_single_broker(make_cluster, make_broker, data_root):
    cluster = make_cluster(2)
    fill(cluster[1].client(), "orders", 1)
    cluster.leader("orders").esk("backup", str(data_root / "backup"))
    single = make_broker(start=False).start("--restore", str(data_root / "backup"), ready=False)
    assert single.wait_exit() == 0
    assert is_whole(single.start().client(), "orders", 1)


def test_who_cannot_join_is_told_why(make_cluster, make_broker):
    cluster, other = make_cluster(1), make_cluster(0)
    join = ["--cluster-bind", "127.0.0.1:0", "--join", cluster[1].cluster_address, "--cluster-key"]
    newcomer = make_broker(start=False)
    assert "key" in refusal(newcomer, *join, str(other.key_file)).splitlines()[-1]
    assert newcomer.start().stop() == 0
    assert "an empty data directory" in refusal(newcomer, *join, str(cluster.key_file))
    assert list(members(cluster, "state")) == [1]


def test_the_example_makes_three_nodes_that_survive_one(data_root):
    net = f"127.{secrets.randbelow(250) + 1}.{secrets.randbelow(250)}"
    path = f"{pathlib.Path(esker_binary()).parent}:{os.environ['PATH']}"
    environment = os.environ | {"NET": net, "PATH": path}
    with subprocess.Popen([ROOT / "examples" / "three-nodes.sh", data_root], text=True,
                          stdout=subprocess.PIPE, env=environment) as sh:
        try:
            pids = next(line for line in sh.stdout if line.startswith("processes:")).split()[1:]
            assert (data_root / "key").stat().st_mode & 0o077 == 0
            again = subprocess.run(sh.args, env=environment, capture_output=True, check=False)
            assert again.returncode == 1 and b"runs already" in again.stderr
            client = HttpClient(f"{net}.3:9000", TIMEOUT_S)
            fill(client, "orders", 3)
            os.kill(int(pids[0]), signal.SIGKILL)
            assert is_whole(client, "orders", 3)
            client.close()
        finally:
            sh.terminate()
    assert sh.returncode == 0

    shutil.rmtree(data_root / "1")
    with subprocess.Popen([ROOT / "examples" / "three-nodes.sh", data_root], text=True,
                          stderr=subprocess.PIPE, env=environment) as sh:
        try:
            line = sh.stderr.readline()
            assert "(node 1) dead" in line and "start or remove 127." in line
        finally:
            sh.terminate()
