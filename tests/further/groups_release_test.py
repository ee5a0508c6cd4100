# SPDX-License-Identifier: Apache-2.0
"""Groups beside the release fc3bc13: in the data that it stored, and in a cluster with it."""
import pytest

from harness.cluster import Cluster
from harness.kafka_errors import Errors
from harness.members import commit, committed
from harness.queues import take
from harness.releases import released_broker

pytestmark = pytest.mark.slow

RELEASE = "fc3bc13"


def test_groups_that_the_release_stored_keep_their_meaning(make_broker):
    broker = make_broker(start=False)
    broker.program = released_broker(RELEASE)
    client = broker.start().client()
    client.create_topic("jobs", 2)
    client.produce("jobs", "old", "old")
    assert take(client, **{"from": "latest"})["records"] == []
    commit(broker.kafka(), "g", {0: 1, 1: 1}, topic="jobs")
    commit(broker.kafka(), "g", {0: -2}, topic="jobs")  # a removal, in that release
    broker.kill9()
    broker.program = None
    client = broker.start().client()
    assert committed(broker.kafka(), "g") == {("jobs", 1): 1}
    assert client.put("/topics/jobs/partitions", {"partitions": 4}).status == 200
    client.produce("jobs", *({"value": f"new {p}", "partition": p} for p in (2, 3)))
    taken = take(client, **{"from": "latest"})
    assert sorted(record["value"] for record in taken["records"]) == ["new 2", "new 3"]


def test_a_mixed_cluster_writes_nothing_that_the_release_cannot_read(make_broker, data_root,
                                                                     request):
    cluster = Cluster(make_broker, data_root)
    request.addfinalizer(cluster.close)
    for _ in range(3):
        cluster.add(program=released_broker(RELEASE))
    cluster.settle()[1].client().create_topic("orders", 2)
    cluster[1].program = None
    cluster[1].restart()
    kafka = cluster.settle()[1].kafka()

    def commit_through_new_node():
        """The name of a group that the new node coordinates, and has taken commits of."""
        return next((name for name in (f"g{n}" for n in range(50))
                     if commit(kafka, name, {0: 5, 1: 5}) == [Errors.NONE, Errors.NONE]), None)

    group = cluster.until(commit_through_new_node)
    assert commit(kafka, group, {0: -2}) == [Errors.NONE]
    assert committed(kafka, group) == {("orders", 1): 5}
    assert cluster[1].client().post(f"/groups/{group}/seek", {"to": "start"}).status == 200
    assert cluster[1].client().delete(f"/groups/{group}").status == 200
    cluster[1].kill9()  # the old nodes take over with what they have applied
    cluster.until(lambda: cluster[2].client().get(f"/groups/{group}").status == 404)


def test_old_and_new_nodes_forward_group_requests_to_each_other(make_broker, data_root, request):
    cluster = Cluster(make_broker, data_root)
    request.addfinalizer(cluster.close)
    for _ in range(3):
        cluster.add(program=released_broker(RELEASE))
    cluster.settle()[1].client().create_topic("orders", 2)
    cluster[1].program = None
    cluster[1].restart()
    new, old = cluster.settle()[1].client(), cluster[2].client()
    assignment = [{"topic": "orders", "partition": partition} for partition in range(2)]
    for number in range(12):  # The groups' coordinators are spread over the nodes.
        path = f"/groups/g{number}"
        for client, other in ((new, old), (old, new)):
            joined = client.post(f"{path}/join", {"topics": ["orders"]}).json
            assert joined["assignment"] == assignment
            member = {"member_id": joined["member_id"]}
            heartbeat = {**member, "generation": joined["generation"]}
            assert client.post(f"{path}/heartbeat", heartbeat).json["status"] == "ok"
            offset = {"topic": "orders", "partition": 1, "offset": 0}
            assert client.post(f"{path}/commit", offset).status == 200
            described = other.get(path).json
            assert described["generation"] == joined["generation"]
            assert [partition["committed"] for partition in described["partitions"]] == [None, 0]
            assert client.delete(path).status == 409
            assert client.post(f"{path}/leave", member).status == 200
            assert client.post(f"{path}/leave", member).status == 404
            assert client.delete(path).status == 200
