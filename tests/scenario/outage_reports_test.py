# SPDX-License-Identifier: Apache-2.0
"""During an outage, reports name the right machine, and mark what is unwritable or unconfirmed."""
import json
import subprocess

import pytest

from harness.broker import esk_binary
from harness.incidents import commit, named_cluster
from harness.status import status_text
from harness.waiting import until


def is_marked(client, path):
    return "x-es-unconfirmed" in {name.lower() for name in client.get(path).headers}


def test_a_lone_stale_node_says_what_it_cannot_know(make_cluster, tmp_path):
    cluster = named_cluster(make_cluster)
    lone, earlier, file = cluster[3], tmp_path / "earlier", tmp_path / "export"
    lone.kill9()
    cluster.settle()[1].client().produce("orders", "acknowledged")
    assert cluster[1].esk("topic", "export", "orders", earlier).stderr == ""
    cluster[1].kill9()
    cluster[2].kill9()
    client = lone.start().client()

    for path in ("/topics", "/topics/absent", "/topics/orders/records/0/0/value", "/subjects",
                 "/cluster/topics/absent"):
        assert is_marked(client, path), path
    for path in "consume?partition=0&offset=0", "records":
        assert client.get(f"/topics/orders/{path}").json["unconfirmed"]
    assert client.get("/topics/orders").json["unconfirmed_partitions"] == [0]
    for command in "consume orders", "topic list --json", "search orders --contains ack":
        assert lone.esk(*command.split(), check=False).stderr.count("is unconfirmed") == 1
    search = lone.esk("search", "orders", "--contains", "ack", check=False)
    assert search.returncode == 3 and "no record matches" not in search.stderr
    status = lone.esk("status", check=False)
    assert "have not answered for at least" in status.stdout and status.stderr == ""
    assert status.stdout.count(" (unconfirmed)\n") == 2
    assert "esk status shows why" in lone.esk("group", "list", check=False).stderr

    refused = lone.esk("topic", "export", "orders", file, check=False)
    assert refused.returncode == 1 and "--allow-stale" in refused.stderr and file.exists()
    assert "earlier.stale" in lone.esk("topic", "export", "orders", earlier, check=False).stderr
    assert "acknowledged" in earlier.read_text()
    accepted = lone.esk("topic", "export", "orders", file, "--allow-stale", "--json")
    assert json.loads(accepted.stdout) == {"records": 0, "unconfirmed": True}

    cluster[1].start()
    cluster.settle()
    assert "unconfirmed" not in lone.esk("status", check=False).stdout
    assert "may lack records" in lone.esk("topic", "import", "audit", file).stderr
    # An export that is resumed keeps the end offsets with which it began.
    (tmp_path / "resumed.part").write_text(file.read_text().splitlines(keepends=True)[0])
    assert lone.esk("topic", "export", "orders", tmp_path / "resumed", check=False).returncode == 1
    assert lone.esk("topic", "export", "orders", file).stdout == "1 record exported\n"


def test_names_and_conditions_as_one_node_dies_and_then_another(make_cluster):
    cluster = named_cluster(make_cluster)
    first, client = cluster[1], cluster[1].client()
    first.esk("cluster", "may-stop", "n3", "--wait")
    levels = json.loads(first.esk("debug", "log-level", "--node", "n3", "--json").stdout)
    assert [row["node"] for row in levels["nodes"]] == [2]
    for command, state in ("drain", "draining"), ("resume", "active"):
        view = json.loads(first.esk("cluster", command, "n3", "--json").stdout)
        assert view["nodes"][1]["state"] == state
    unknown = first.esk("cluster", "remove", "n9", check=False)
    assert unknown.returncode == 2 and "no node has the name 'n9'" in unknown.stderr
    assert b'esker_cluster_node_info{node_id="2",node_name="n3"} 1' in client.get("/metrics").body
    first.esk("topic", "delete", "orders")
    client.create_topic("orders", 2, replicas=1)
    first.esk("cluster", "move", "orders", "0", "n3", "--wait")
    first.esk("cluster", "move", "orders", "1", "1", "--wait")

    cluster[2].kill9()
    first.wait_for_event("node-dead", name="n3")
    until(lambda: "The topic orders refuses writes in 1 of 2 partitions. The topics invoices, "
          "clicks and audit accept" in first.esk("status", check=False).stdout)
    assert "n3 (node 2) is dead" in first.esk("cluster", "remove", "n3", check=False).stderr
    placement = first.esk("cluster", "topic", "orders")
    assert placement.stdout.split()[-1] == "healthy" and "no_majority" in placement.stdout
    assert "n3 (node 2), n2 (node 3)" in placement.stderr
    assert not is_marked(client, "/topics/clicks")

    cluster[3].kill9()
    until(lambda: first.esk("topic", "list").stderr.count("unwritable (no_majority)") == 4)
    for topic in "orders", "invoices", "clicks", "audit":
        described = first.esk("topic", "describe", topic, check=False)
        assert "unwritable (no_majority)" in described.stderr
        assert ("unreadable" in described.stderr) == (topic == "orders") == described.returncode
    assert first.esk("status", check=False).stdout.endswith("3 nodes; this is n1 (node 1)\n")
    assert "22 partitions (17 internal)" in first.esk("cluster", "nodes").stdout


@pytest.mark.hooks
def test_a_group_with_a_backlog_is_not_stuck_between_its_commits(broker):
    def after(minutes):
        broker.environment = {"ESKER_REBOOTED": "1", "ESKER_CLOCK_AHEAD_MS": str(minutes * 60000)}
        return broker.restart()

    broker.client().create_topic("orders")
    broker.client().produce("orders", "a", "b", "c")
    commit(broker.client(), "billing", 1)
    commit(after(10).client(), "billing", 2)
    assert after(12).client().get("/groups/billing").json["lag_ms"] > 300000
    assert "stopped advancing" not in broker.esk("status").stdout
    assert "stopped advancing" in broker.esk("status", "--stuck-after", "1m").stdout


@pytest.mark.slow
def test_only_the_partitions_without_a_majority_are_unconfirmed(make_cluster):
    cluster = make_cluster(5)
    first, client = cluster[1], cluster[1].client()
    client.create_topic("orders", 2, replicas=3)
    first.esk("cluster", "move", "orders", *"0145", "--wait")
    first.esk("cluster", "move", "orders", *"1123", "--wait")
    groups = [f"g{number}" for number in range(8)]
    for group in groups:
        commit(client, group, 0)
    cluster[4].kill9()
    cluster[5].kill9()
    until(lambda: "orders refuses writes in 1 of 2" in first.esk("status", check=False).stdout)
    consume = "/topics/orders/consume?offset=0&partition="
    for path in (f"{consume}0", "/topics/orders", "/topics/orders/records", "/topics?totals=1",
                 "/topics/orders/partitions"):
        assert is_marked(client, path), path
    # Some groups have lost their coordinator too.
    assert any(is_marked(client, f"/groups/{group}") for group in groups)
    for path in f"{consume}1", "/topics/orders/records?partition=1", "/topics":
        assert not is_marked(client, path), path


def test_a_replaced_node_whose_data_is_needed_is_told_from_its_replacement(make_cluster):
    cluster = named_cluster(make_cluster)
    first = cluster[1]
    first.client().create_topic("solo", replicas=1)
    first.esk("cluster", "move", "solo", "0", "n3", "--wait")
    cluster[2].kill9()
    first.wait_for_event("node-dead", name="n3")
    new = cluster.add("--node-name", "n3")
    with subprocess.Popen([esk_binary(), "cluster", "ready", "--max-wait=60s",
                           f"--server={new.url}"], stderr=subprocess.PIPE, text=True) as wait:
        is_named = any("solo/0" in line for line in wait.stderr)
        wait.kill()
    assert is_named
    said = status_text(first)
    assert "removing n3 (node 2), but still needs its data" in said and "accept-loss" in said
    assert "check the network" not in said
