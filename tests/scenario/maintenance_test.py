# SPDX-License-Identifier: Apache-2.0
"""The questions of rolling maintenance: has this node caught up, and may it stop?"""
import concurrent.futures
import json

from harness.founding import listed_nodes, lose_volume, start_together
from harness.maintenance import await_ready, await_waiting_for, throttle
from harness.waiting import until


def losses(broker, kind):
    answer = json.loads(broker.esk("cluster", "may-stop", "--json", check=False).stdout)
    assert answer[f"{kind}_count"] == len(answer[kind])
    return {row["topic"]: row["would_lose"] for row in answer[kind]}


def test_a_replacement_is_ready_only_with_its_records_and_then_stays_ready(make_cluster):
    cluster = make_cluster(0)
    first, second, third = brokers = listed_nodes(cluster, 3)
    start_together(cluster, brokers)
    values = ["x" * 500_000]
    first.client().create_topic("orders")
    first.client().produce("orders", *values)
    throttle(first, "orders", 100)
    lose_volume(cluster, third)
    cluster.enter(third.start())
    await_waiting_for(third, {"orders", "$catalogue"})
    refused = third.esk("cluster", "ready", "--max-wait", "1ms", check=False)
    assert refused.returncode == 1 and "\norders " in refused.stdout
    assert losses(first, "blocking")["orders"] == "majority"

    throttle(first, "orders", 10**9)
    assert third.esk("cluster", "ready", "--wait").stdout == "the node is ready\n"
    first.kill9()
    second.kill9()
    client = third.client()
    until(lambda: client.get("/cluster/health").status == 503)
    assert client.values("orders") == values
    assert client.get("/cluster/ready").json == {"ready": True}


def test_a_node_may_stop_when_the_others_are_in_sync(cluster):
    asked, client = cluster[1], cluster[1].client()
    client.create_topic("orders")
    # A question without the node would reserve its stop, and node 3 would wait a minute below.
    assert asked.esk("cluster", "may-stop", "1", "--wait").stdout == "the node may stop\n"
    assert "answered 404" in asked.esk("cluster", "may-stop", "9", check=False).stderr
    client.create_topic("single", 3, replicas=1)
    client.create_topic("strict", min_insync_replicas=3)
    cluster.settle()
    refused = asked.esk("cluster", "may-stop", "--wait", check=False)
    assert refused.returncode == 1 and "min.insync.replicas" in refused.stdout
    assert losses(asked, "unavoidable") == {"single": "majority", "strict": "min.insync.replicas"}
    until(lambda: client.get("/cluster/may-stop").json == {"may_stop": True})

    cluster[3].kill9()
    cluster[1].wait_for_event("node-dead", node=3)
    until(lambda: losses(asked, "blocking") ==
          dict.fromkeys(["$catalogue", "$offsets", "orders", "strict"], "majority"))
    brief = client.get("/cluster/may-stop")
    assert brief.status == 503 and b"orders" not in brief.body
    assert brief.json.keys() == {"error", "code", "maybe_written"}
    for option in "--brief", "--ignore-unavoidable":
        assert asked.esk("cluster", "may-stop", option, "--max-wait=1ms", check=False).returncode
    with concurrent.futures.ThreadPoolExecutor() as pool:
        waiting = pool.submit(asked.esk, "cluster", "may-stop", "--brief", "--max-wait=1m")
        asked.esk("cluster", "may-stop", "3", "--wait", "--ignore-unavoidable")
        assert not waiting.done()
        await_ready(cluster[3].start())
        assert waiting.result().stdout == "the node may stop\n"


def test_without_a_key_a_caller_learns_only_yes_or_no(make_broker):
    broker = make_broker("--auth", "required")
    client, admin = broker.client(), broker.admin()
    for question in "ready", "may-stop":
        broker.esk("cluster", question, "--brief")
        assert client.get(f"/cluster/{question}/partitions").status == 401
        assert broker.esk("cluster", question, "--wait", check=False).returncode == 1
        several = broker.esk("cluster", question, f"--server={broker.url},{broker.url}",
                             check=False)
        assert several.returncode == 2 and "one node" in several.stderr
    assert client.post("/cluster/ready/override").status == 401
    assert admin.get("/cluster/may-stop/partitions").json["may_stop"] is False
    assert [admin.get(f"/cluster/may-stop/partitions?node={node}").status
            for node in ("1", "2", "0", "one")] == [200, 404, 400, 400]
    for wrong in ["0"], ["99999999999"], ["1", "--brief"]:
        assert broker.esk("cluster", "may-stop", *wrong, check=False).returncode == 2
