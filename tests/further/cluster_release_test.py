# SPDX-License-Identifier: Apache-2.0
"""A cluster of the previous release is upgraded node by node, and older nodes are refused."""
import pytest

from harness.broker import BrokerFailed
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.traffic import Traffic
from harness.transactions import Producer

pytestmark = pytest.mark.promise

PREVIOUS, PREVIOUS_LEVEL = PREVIOUS_RELEASE, 10
OLDER = "9b10f21d"  # The release before the previous one.
REMEDY = "stop all nodes, then start them on this release"


def levels(cluster):
    return {cluster.get(broker, "/cluster")["feature_level"] for broker in cluster.running}


def use_more_features(cluster, name):
    """Through every node, so that old and new nodes serve each other's requests."""
    for broker in cluster:
        client, topic = broker.client(), f"{name}-{broker.node}"
        client.create_topic(topic, 1)
        client.produce(topic, "job")
        taken = client.post(f"/groups/{topic}/take", {"topic": topic, "wait_ms": 10000}).json
        assert [record["value"] for record in taken["records"]] == ["job"]
        assert client.post(f"/groups/{topic}/ack", {"lease": taken["lease"]}).status == 200
        assert client.post(f"/subjects/{topic}/versions", {"schema": '"int"'}).status == 200
        leader = cluster.settle().leader(topic)
        kafka = leader.kafka()
        own = next(each for each in (f"{topic}-{n}" for n in range(100)) if kafka.call(
            "FindCoordinator", 3, Key=each, KeyType=1)["NodeId"] == leader.node)
        Producer(kafka, own).run(True, topic, b"committed")
        cluster.until(lambda c=client, t=topic: c.values(t) == ["job", "committed"])
        for path in "/groups", "/metrics", "/admin/transactions", "/status", f"/topics/{topic}":
            assert client.get(path).status == 200
        assert client.post("/admin/run-compaction").status == 200
        assert client.delete(f"/topics/{topic}").status == 200


def test_a_rolling_upgrade_can_be_undone_until_its_last_node(make_cluster):
    old, cluster = released_broker(PREVIOUS), make_cluster(0)
    for _ in range(3):
        cluster.add(program=old)

    def switch(node, program):
        cluster[node].program = program
        cluster[node].restart()
        cluster.settle()
        traffic.advance()

    with Traffic(cluster.settle()) as traffic:
        switch(1, None)
        use_more_features(cluster, "one")
        switch(2, None)
        use_more_features(cluster, "two")
        for victim in cluster[3], cluster[1]:  # an old and a new node catch up
            victim.kill9()
            traffic.advance()
            victim.start()
            cluster.settle()
        switch(1, old)
        assert levels(cluster) == {PREVIOUS_LEVEL}
        switch(1, None)
        switch(3, None)
        cluster.until(lambda: levels(cluster) == {PREVIOUS_LEVEL + 1})
        use_more_features(cluster, "all")

    with pytest.raises(BrokerFailed, match=f"feature level {PREVIOUS_LEVEL + 1}"):
        cluster.add(program=old)


def found(make_cluster, release, size):
    cluster = make_cluster(0)
    for _ in range(size):
        cluster.add(program=released_broker(release))
    cluster.settle()[1].client().create_topic("t")
    cluster[1].client().produce("t", "before")
    return cluster.settle()


def test_empty_nodes_of_both_releases_join_a_cluster_of_the_previous_one(make_cluster):
    cluster = found(make_cluster, PREVIOUS, 1)
    cluster.add()
    cluster.add(program=released_broker(PREVIOUS))
    use_more_features(cluster.settle(), "mixed")
    assert levels(cluster) == {PREVIOUS_LEVEL}


def test_a_node_that_joins_an_older_cluster_says_why_it_waits(make_cluster):
    cluster = found(make_cluster, OLDER, 1)
    new = cluster.make_broker("--cluster-key", str(cluster.key_file), "--cluster-bind",
                              cluster.reserve_address(), "--join", cluster[1].cluster_address,
                              start=False).start(ready=False)
    cluster.until(lambda: REMEDY in new.log_text())
    cluster[1].client().produce("t", "meanwhile")
    cluster[1].program = None
    cluster[1].restart()
    assert cluster.enter(new).client().values("t") == ["before", "meanwhile"]


@pytest.mark.parametrize("upgraded", [(1,), (1, 2)], ids=["minority", "majority"])
def test_older_nodes_are_refused_until_all_start_on_this_release(make_cluster, upgraded):
    cluster = found(make_cluster, OLDER, 3)
    for node in upgraded:
        cluster[node].program = None
        cluster[node].restart()
    new = cluster[1]
    cluster.until(lambda: REMEDY in new.log_text())
    cluster.until(lambda: REMEDY in new.esk("status", check=False).stdout.lower())
    with_majority = (cluster[1] if len(upgraded) == 2 else cluster[3]).client()
    cluster.until(lambda: with_majority.post(
        "/topics/t/produce", {"records": [{"value": "meanwhile"}]}).status == 200)

    for broker in cluster:
        assert broker.stop() == 0
        broker.program = None
    for broker in cluster:
        broker.start(ready=False)
    for broker in cluster:
        broker.wait_ready()
    cluster.settle().until(lambda: levels(cluster) == {PREVIOUS_LEVEL + 1})
    for broker in cluster:  # A produce that failed may have been written too.
        assert list(dict.fromkeys(broker.client().values("t"))) == ["before", "meanwhile"]
