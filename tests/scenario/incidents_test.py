# SPDX-License-Identifier: Apache-2.0
"""In an incident, esk status alone gives the cause once, its effect, and a remedy that works."""
import re

import pytest

from harness.certificates import Authority
from harness.incidents import (
    INCIDENTS,
    commit,
    hanging_transaction,
    queue_without_workers,
    stuck_consumer,
)
from harness.status import problems_in, status_text
from harness.transactions import Producer
from harness.waiting import until


@pytest.mark.parametrize("stage", INCIDENTS)
def test_the_status_explains_an_incident(request, stage):
    incident = stage(request.getfixturevalue)
    shown = []

    def status(stuck_after_ms=incident.stuck_after_ms):
        incident.traffic()
        shown[:] = [status_text(incident.broker, "--stuck-after", f"{stuck_after_ms}ms")]
        return shown[0]

    only_problem = (f"(?m)^verdict .*\n  (cause|warning) +{incident.cause}.*\n"
                    f"  effect +{incident.effect}.*\n  remedy +(?P<remedy>{incident.remedy}.*)\n"
                    "\nproduces")
    incident.repair(until(lambda: re.search(only_problem, status()), lambda: shown)["remedy"])
    until(incident.works)
    until(lambda: re.search("verdict +healthy\nproduces +accepted", status(1)), lambda: shown)


@pytest.mark.parametrize("stage", [stuck_consumer, hanging_transaction, queue_without_workers])
def test_a_short_wait_is_no_problem(request, stage):
    assert "healthy\n" in status_text(stage(request.getfixturevalue).broker)


def test_an_id_that_looks_like_an_option_stays_out_of_the_remedy(broker, client):
    client.create_topic("t")
    for name in "--a", "--b":
        Producer(broker.kafka(), name).send("t", "open")
    until(lambda: re.search("(?s)transaction --a has .* 2 such .*`esk txn abort ID`",
                            broker.esk("status", "--stuck-after", "1ms").stdout))


def test_every_node_reports_the_problems_of_the_others(make_cluster, tmp_path):
    cluster, old = make_cluster(1), Authority(tmp_path).expired_server()
    cluster.add("--node-name", "elm", "--listener",
                f"name=outside,protocol=binary,bind={cluster.reserve_address()},"
                f"tls-cert={old.certificate},tls-key={old.key}")
    client = cluster.settle()[1].client()
    client.create_topic("orders")
    client.produce("orders", "unread")
    commit(client, "billing", 0)
    Producer(cluster.settle().leader("orders").kafka(), "job").send("orders", "open")
    expected = r"(?s)certificate of elm \(node 2\).*transaction job .* of orders .*group billing"
    until(lambda: all(re.search(expected, node.esk("status", "--stuck-after", "1ms").stdout)
                      for node in cluster))


def test_a_shared_kafka_address_is_a_warning(make_cluster):
    cluster = make_cluster(0)
    address = cluster.reserve_address()
    cluster.add("--node-name", "oak", "--advertise-kafka", address)
    cluster.add("--node-name", "elm")
    cluster.add("--node-name", "ash", "--advertise-kafka", address)
    shown = cluster.settle()[2].esk("status", "--require", "healthy").stdout
    assert "healthy, with warnings" in shown and "--advertise-kafka" in shown
    assert f"oak (node 1) and ash (node 3) advertise the same Kafka address, {address}." in shown
    client = cluster[1].client()
    for path in "/readyz", "/cluster/ready", "/cluster/health?require=healthy":
        until(lambda path=path: client.get(path).status == 200)
    del cluster[3].options[-2:]
    cluster[3].restart()
    cluster.settle()
    until(lambda: "problems" not in client.get("/cluster/health").json)


def test_problems_name_only_what_the_caller_may_see(make_cluster):
    cluster = make_cluster(2, "--auth", "required")
    admin = cluster[1].client(key=cluster.admin_key)
    admin.create_topic("secret")
    admin.create_topic("shown")
    key = admin.post("/admin/keys", {
        "name": "r", "acls": [{"action": "read", "topic_prefix": "shown"}]}).json["secret"]
    cluster.settle()[2].kill9()
    until(lambda: b"The topics secret and shown refuse" in admin.get("/status").body)
    shown = cluster[1].esk("status", "--key", key, check=False).stdout
    assert f"{cluster[2].cluster_address} (node 2) has not" in shown and "secret" not in shown
    public = cluster[1].client().get("/cluster/health").body.decode()
    assert "node 2 has not" in public and not re.search("secret|shown|127", public)


def test_the_status_shows_the_worst_warnings_and_counts_the_rest(make_broker):
    broker = make_broker("--coord-member-timeout", "10m")
    client = broker.client()
    client.create_topic("orders")
    client.produce("orders", "unread")
    for number in range(8):
        commit(client, f"g{number}", 0)
        client.post(f"/groups/g{number}/join", {"topics": ["orders"]})
    Producer(broker.kafka(), "job").send("orders", "open")
    until(lambda: client.get("/status?stuck_after_ms=1").json["health"].get(
        "unlisted_warnings") == 3)
    few, many = (broker.esk("status", "--stuck-after", "1ms", *more).stdout
                 for more in ([], ["--all"]))
    assert few.count("\n  warning ") == 5 and "transaction job" in few
    health = client.get("/status?stuck_after_ms=1").json["health"]
    listed = len(health["problems"])
    assert len(problems_in(health)) == 6
    assert f"{listed - 5 + 3} more warnings; see `esk status --all`." in few
    assert many.count("\n  warning ") == listed and "3 more warnings of these kinds." in many
