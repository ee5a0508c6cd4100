# SPDX-License-Identifier: Apache-2.0
"""Nodes with the same --join list found one cluster, and never a second one."""
import shutil

import pytest

from harness.broker import is_sanitized
from harness.founding import (
    listed_nodes,
    lose_volume,
    members,
    named_node,
    start_together,
    wait_for_refusal,
)
from harness.name_server import NAME, NameServer


def test_one_list_founds_a_cluster_and_an_emptied_first_node_replaces_itself(make_cluster):
    cluster = make_cluster(0)
    first, second, third = listed_nodes(cluster, 3)
    second.start(ready=False)
    wait_for_refusal(first.start(ready=False), third.cluster_address)
    assert not first.events("cluster-promised") and not second.events("cluster-promised")
    lose_volume(cluster, first)

    start_together(cluster, [first, second, third])
    view = cluster.get(first, "/cluster")
    assert first.node == 1 and view["rebuild_after_ms"] == 15 * 60 * 1000
    for broker in cluster:
        assert broker.wait_for_event("cluster-promised")["cluster"] == view["cluster_id"]
        assert not broker.events("join-ignored")
    first.client().create_topic("orders")
    first.client().produce("orders", "checkout")

    lose_volume(cluster, first)
    assert cluster.enter(first.start()).node == 4
    expected = {second.node: "pod-1", third.node: "pod-2", 4: "pod-0"}
    cluster.until(lambda: members(cluster, "name") == expected)
    cluster.settle()
    assert cluster.get(first, "/cluster")["cluster_id"] == view["cluster_id"]
    assert cluster.replicas("orders").keys() == expected.keys()
    rows = [line.split() for line in first.esk("cluster", "nodes").stdout.splitlines()]
    assert {int(row[0]): row[rows[0].index("NAME")] for row in rows[1:4]} == expected
    assert first.client().values("orders") == ["checkout"]


def test_nothing_is_founded_with_different_lists_or_by_an_unlisted_node(make_cluster):
    cluster = make_cluster(0)
    a, b, c = (cluster.reserve_address() for _ in range(3))
    first = named_node(cluster, "a", a, [a, b]).start(ready=False)
    second = named_node(cluster, "b", b, [b, a]).start(ready=False)
    unlisted = named_node(cluster, "c", c, [a, b]).start(ready=False)
    wait_for_refusal(first, f"another list: --join {b},{a}")
    wait_for_refusal(second, f"another list: --join {a},{b}")
    wait_for_refusal(unlisted, "belongs to no cluster yet")
    for broker in (first, second, unlisted):
        assert broker.stop() == 0
        assert [path.name for path in broker.data_dir.iterdir()] == ["lock"]


def test_a_cluster_of_one_at_a_members_address_stops_and_stays_stopped(make_cluster):
    cluster = make_cluster(2)
    first, second = cluster[1], cluster[2]
    first.kill9()
    shutil.rmtree(first.data_dir)
    assert first.start(ready=False).wait_exit() == 1
    assert second.cluster_address in first.wait_for_event("address-taken")["text"]

    assert second.stop() == 0
    assert first.start(ready=False).wait_exit() == 1
    assert "other.cluster" in first.log_text() and not first.events("listening")
    (first.data_dir / "other.cluster").unlink()
    first.start().client().create_topic("orders")


@pytest.mark.skipif(is_sanitized(), reason="a sanitizer's runtime must be the first library")
def test_a_node_joins_by_a_name_whose_first_address_is_its_own(make_cluster, data_root):
    cluster = make_cluster(1)
    port = cluster[1].cluster_address.split(":")[1]
    empty = named_node(cluster, "pod", f"127.0.0.2:{port}", [f"{NAME}:{port}"])
    empty.environment |= NameServer(data_root, "127.0.0.2", "127.0.0.1").environment
    assert cluster.enter(empty.start()).node == 2
