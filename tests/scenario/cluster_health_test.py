# SPDX-License-Identifier: Apache-2.0
"""The cluster's verdict is the same in the route, in /status, in esk status and in the metrics."""
import concurrent.futures
import re

from harness.status import status_text
from harness.waiting import attempts


def reasons_of(health):
    return {reason["reason"]: reason["count"] for reason in health["reasons"]}


def await_verdict(cluster, broker, verdict, reasons):
    client = broker.client()
    seen = []

    def is_reached():
        seen[:] = [client.get("/cluster/health").json]
        return (seen[0]["verdict"], reasons_of(seen[0])) == (verdict, reasons)

    cluster.until(is_reached, lambda: seen)


def check_everywhere(broker, verdict):
    severity = ["healthy", "degraded", "unavailable"].index(verdict)
    client = broker.client()
    health = client.get("/status").json["health"]
    assert health["verdict"] == verdict
    assert client.get("/cluster/health").status == (503 if severity == 2 else 200)
    assert client.get("/cluster/health?require=healthy").status == (503 if severity else 200)
    assert client.get("/readyz").status == 200
    metrics = client.get("/metrics").body.decode()
    assert f"\nesker_cluster_health {severity}\n" in metrics
    counted = re.findall(r'esker_cluster_health_reason\{reason="(\w+)"\} ([1-9]\d*)', metrics)
    assert {name: int(count) for name, count in counted} == reasons_of(health)
    shown = status_text(broker)
    assert re.search(f"verdict +{verdict}\n", shown)
    assert all(problem["effect"] in shown for problem in health.get("problems", []))
    assert ("accepted" in shown) == (severity < 2)
    for options, worst in ([], 1), (["--require", "healthy"], 0), (["--require", "nothing"], 2):
        done = broker.esk("status", *options, check=False)
        assert done.returncode == (severity > worst)


def test_the_verdict_follows_the_nodes_that_die_and_return(cluster):
    first = cluster[1]
    check_everywhere(first, "healthy")
    cluster[3].kill9()
    await_verdict(cluster, first, "degraded", {"node_down": 1, "under_replicated": 17})
    check_everywhere(first, "degraded")
    cluster[2].kill9()
    await_verdict(cluster, first, "unavailable",
                  {"no_majority": 17, "node_down": 2, "under_replicated": 17})
    check_everywhere(first, "unavailable")
    assert "(node 3) have not answered" in first.esk("status", check=False).stdout
    assert first.client().get("/cluster/health").error == "the cluster is unavailable"
    cluster[2].start()
    cluster[3].start()
    await_verdict(cluster, first, "healthy", {})


def test_the_verdict_counts_more_partitions_than_one_step_examines(cluster):
    first = cluster[1]
    first.client().create_topic("t", 520)
    cluster.settle()
    await_verdict(cluster, first, "healthy", {})
    cluster[3].kill9()
    await_verdict(cluster, first, "degraded", {"node_down": 1, "under_replicated": 17 + 520})
    check_everywhere(first, "degraded")


def test_creating_a_topic_leaves_the_cluster_healthy(cluster):
    clients = [broker.client() for broker in cluster]
    seen = set()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        creation = pool.submit(cluster[1].client().create_topic, "t", 200)
        for _ in attempts():
            for client in clients:
                seen.update(reasons_of(client.get("/cluster/health").json))
            if creation.done():
                break
    creation.result()
    # An overloaded machine can cause real faults, and elections that follow them.
    terms = {row["term"] for row in cluster.get(cluster[1], "/raft")["partitions"]
             if row["topic"] == "t"}
    had_fault = any(broker.events(event) for broker in cluster
                    for event in ("node-dead", "node-impaired", "node-relayed"))
    assert not seen or had_fault or max(terms) > 1


def test_a_single_broker_answers_monitors_that_have_no_key(make_broker):
    client = make_broker("--auth", "required").client()
    assert client.get("/cluster/health").json == {"verdict": "healthy", "reasons": []}
    refused = client.get("/cluster/health?require=fine")
    assert (refused.status, refused.error) == (400, "require must be available or healthy")
