# SPDX-License-Identifier: Apache-2.0
"""A mirror in a cluster whose nodes run this release and release 0.4."""
from harness.mirrors import PATH, Mirror, by_kind, make_source
from harness.releases import released_broker
from harness.waiting import until


def test_nodes_of_both_releases_share_a_mirror(make_broker, make_cluster):
    source = make_source(make_broker, make_cluster)
    source.client().create_topic("taken")
    cluster = make_cluster(0)
    old = [cluster.add(program=released_broker("136b56b")) for _ in range(3)]
    cluster.settle()
    old[0].client().create_topic("taken")
    mirror = Mirror(old[0].client(), source.door("kafka"))
    mirror.await_copy("orders", [5])

    def upgrade(node):
        node.stop()
        node.program = None
        node.start()
        cluster.settle()

    def check_every_node():
        for node in cluster:
            mirror.client = node.client()
            mirror.await_warning("topic 'taken' is not copied")
            assert len(mirror.client.get("/admin/mirrors").json["mirrors"]) == 1

    last = cluster.leader(None)
    others = [node for node in old if node is not last]
    for node in others:
        upgrade(node)
    check_every_node()
    client = others[0].client()
    for answer in (client.post(f"{PATH}/promote", {"dry_run": True}),
                   client.put(PATH, {"exclude_topics": ["taken"]})):
        assert answer.status == 409 and "feature level 4" in answer.error
    last.stop()
    until(lambda: "topic" in by_kind(client.get(PATH).json), "a leader of this release")
    last.start()
    check_every_node()

    upgrade(last)
    until(lambda: client.put(PATH, {"exclude_topics": ["taken"]}).status == 200)
    mirror.client = client
    assert mirror.promote()["warnings"] == []
