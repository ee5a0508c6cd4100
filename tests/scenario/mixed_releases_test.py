# SPDX-License-Identifier: Apache-2.0
"""What clients rely on while release 0.11 is being replaced."""
import http.client

import pytest

from data.stored_cluster import StoredCluster, make_node, start_together
from harness.broker import ROOT
from harness.queues import seen
from harness.releases import released_broker
from harness.waiting import TIMEOUT_S, attempts


@pytest.fixture(scope="module")
def previous():
    return released_broker("9be9e3ce")


def first_event_id(broker, last_id):
    connection = http.client.HTTPConnection(broker.address, timeout=TIMEOUT_S)
    try:
        connection.request("GET", "/topics/orders/tail?partition=0&with_topic_id=1",
                           headers={"Last-Event-ID": last_id})
        return next(line[4:].strip().decode() for line in connection.getresponse()
                    if line.startswith(b"id: "))
    finally:
        connection.close()


def test_old_and_new_nodes_agree_on_duplicates_and_tails(make_cluster, previous):
    cluster = make_cluster(0)
    old, new, other = (cluster.add(program=each) for each in (previous, None, previous))
    client = new.client()
    cluster.settle()
    client.create_topic("orders", 3)
    cluster.settle()
    assert {cluster.leader("orders", each) for each in range(3)} == {old, new, other}

    def send(partition, *values):
        records = [{"value": value, "sequence": sequence, "partition": partition}
                   for sequence, value in enumerate(values)]
        return client.post("/topics/orders/produce", {"producer_id": "p", "records": records})

    for partition in range(3):
        assert send(partition, "a", "b").status == send(partition, "a", "b", "c").status == 200
        refused = send(partition, "a", "other")
        assert refused.status == 400 and "sequence too low: records[1]" in refused.error
        mixed = send(partition, "a", "other", "c", "d")
        assert mixed.status != 200
        assert mixed.json["maybe_written"] == ("d" in client.values("orders", partition))

    event_id = first_event_id(new, "2")
    assert event_id.startswith("2@") and first_event_id(old, event_id) == event_id


def test_the_level_does_not_pass_a_node_of_0_11_that_still_awaits_one_of_0_10(
        empty_cluster, data_root, monkeypatch, previous):
    """Node 3 has last run 0.10, so the nodes of 0.11 stay at level 9 and send its messages."""
    StoredCluster(ROOT / "tests" / "data" / "v10").unpack(data_root, monkeypatch)
    old, new = (make_node(empty_cluster, data_root, node) for node in (1, 2))
    old.program = new.program = previous
    cluster = start_together(empty_cluster, [old, new]).settle()

    def level():
        return cluster.get(old, "/cluster")["feature_level"]

    assert level() == 9
    new.program = None
    new.restart()
    client = cluster.settle()[1].client()
    client.create_topic("delays")
    client.produce("delays", {"value": "later", "delay_ms": 3600000}, "now")
    for group in "abcdefgh":  # Each node coordinates some of them.
        taken = client.post(f"/groups/{group}/take", {"topic": "delays", "wait_ms": 30000}).json
        assert seen(taken) == [("now", 1)]
        cluster.until(lambda group=group: client.get(f"/groups/{group}/queue").json["delayed"] == 1)

    for _ in attempts("a term in which the new node leads the catalogue"):
        if level() > 9:
            break
        old.restart()
        cluster.settle()
    assert level() == 10
    old.program = None
    old.restart()
    cluster.settle().until(lambda: level() == 11)


def test_a_node_of_the_previous_release_joins_through_an_upgraded_member(make_cluster, previous):
    cluster = make_cluster(0)
    cluster.add(program=previous)
    new = cluster.add()
    cluster.settle()
    cluster.add("--join", new.cluster_address, program=previous)
    assert len(cluster.settle().running) == 3


@pytest.mark.parametrize("is_upgraded", [False, True])
def test_the_previous_release_refuses_a_single_broker_s_data(make_broker, previous, is_upgraded):
    """It would ignore a queue's order, and take a postponed job for damage."""
    broker = make_broker(start=False)
    broker.program = previous if is_upgraded else None
    broker.start().client().create_topic("t")
    broker.client().produce("t", "kept")
    broker.stop()
    broker.program = None
    broker.start().stop()
    broker.program = previous
    assert broker.start("--accept-data-loss", ready=False).wait_exit() != 0
    assert broker.events("failed", code="VERSION")
    broker.program = None
    assert broker.start().client().values("t") == ["kept"]
