# SPDX-License-Identifier: Apache-2.0
"""Cold storage with three nodes."""
from harness.bucket import COLD, QUICK, Bucket, figures, fill, freeze, objects, status, value
from harness.waiting import until


def test_a_new_leader_goes_on_and_a_cluster_is_restored(make_cluster, monkeypatch):
    with Bucket() as bucket:
        for name, text in bucket.environment.items():
            monkeypatch.setenv(name, text)
        options = (*bucket.options, "--tier-interval", "50ms", "--tier-delete-delay", "100ms",
                   "--retention-interval", "50ms")
        cluster = make_cluster(1, *options)
        cluster[1].client().create_topic("t", **COLD)
        freeze(cluster[1].client(), 0, 12)
        cluster.add()  # these two never have the first records
        cluster.add()
        first = cluster.settle().leader("t")
        kept = bucket.names(".records")
        bucket.behave = lambda call: bucket.honestly(call) and (
            None if ".records" in call.name else bucket.honestly(call))
        fill(first.client(), 12, 16)
        until(lambda: bucket.names(".records") != kept)
        first.kill9()
        bucket.behave = bucket.honestly
        client = cluster.settle().running[0].client()
        freeze(client, 16, 28)
        until(lambda: bucket.names(".records") == [row["object"] for row in objects(client)])
        first.start()
        for node in cluster.settle():
            assert node.client().values("t") == [value(n) for n in range(28)]
            until(lambda node=node: len(list(node.data_dir.glob("groups/*/*.segment"))) <= 1)
            node.wait_for_event("tier-claimed")
            assert not node.events("tier-contested")
        assert not any(bucket.count("DELETE", name) for name in kept)
        for node in cluster:
            node.kill9()

        heirs = make_cluster(0, *options)
        first = heirs.make_broker(*options, start=False)
        first.recover()
        heirs.add(data_dir=first.data_dir)
        heirs.add()
        heirs.add()
        hidden = bucket.objects.pop(kept[0])
        for node in heirs.settle():
            answer = node.client().get("/topics/t/consume?partition=0&timestamp_ms=1")
            assert kept[0] in answer.error
        bucket.objects[kept[0]] = hidden
        heirs.leader("t").kill9()
        client = heirs.settle().running[0].client()
        freeze(client, 24, 32)
        assert client.values("t") == [value(n) for n in range(32)]
        assert figures(client)["high_watermark"] == 2**32 + 32


def test_nodes_that_begin_together_notice_that_their_stores_differ(make_cluster):
    with Bucket() as one, Bucket() as other:
        cluster = make_cluster(0, "--tier-interval", "10ms", "--tier-timeout", "10m")
        for bucket in (one, other):
            bucket.behave, bucket.thaw = bucket.hanging, one.thaw
            cluster.add(*bucket.options, environment=bucket.environment)
        cluster.settle()
        one.thaw.set()
        until(lambda: all(status(node.client())["state"] != "unreached" for node in cluster))
        assert {status(node.client())["state"] for node in cluster} == {"claimed", "missing"}


def test_a_node_without_a_store_is_named(make_cluster, data_root):
    cluster = make_cluster(0)
    first = cluster.add("--tier", f"file://{data_root}/store", *QUICK)
    client = first.client()
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    cluster.add().wait_for_event("tier-off")
    cluster.settle()
    client.create_topic("wide", 4, **COLD)
    until(lambda: "(node 2) runs without --tier" in first.esk("tier", "status").stdout)
    assert len(cluster[2].events("tier-off")) == 1


def test_a_partition_without_a_leader_has_the_fields_that_openapi_requires(make_cluster, data_root):
    cluster = make_cluster(3, "--tier", f"file://{data_root}/store", *QUICK)
    cluster[1].client().create_topic("t", **COLD)
    leader = cluster.settle().leader("t")
    survivor = next(node for node in cluster if node is not leader)
    client = survivor.client()
    described = client.get("/openapi.json").json["components"]["schemas"]["TieredPartition"]
    until(lambda: figures(client).keys() == described["properties"].keys())
    for node in cluster:
        if node is not survivor:
            node.kill9()
    until(lambda: "objects" not in figures(client))  # The survivor may have become the leader.
    assert figures(client).keys() == {"topic", "partition", "tiered"} == {*described["required"]}
