# SPDX-License-Identifier: Apache-2.0
"""Nodes that all have the same --join list, and a name each."""
import shutil

from harness.waiting import attempts


def listed_nodes(cluster, count, *options):
    """Returns brokers that are not started yet, in the order of their list."""
    addresses = [cluster.reserve_address() for _ in range(count)]
    return [named_node(cluster, f"pod-{number}", address, addresses, *options)
            for number, address in enumerate(addresses)]


def named_node(cluster, name, address, join, *options):
    broker = cluster.make_broker(
        "--shards", "1", "--cluster-key", str(cluster.key_file), "--cluster-bind", address,
        "--join", ",".join(join), "--node-name", name, *cluster.options, *options, start=False)
    broker.cluster_address = address
    return broker


def start_together(cluster, brokers):
    for broker in brokers:
        if not broker.running:
            broker.start(ready=False)
    for broker in brokers:
        cluster.enter(broker)
    return cluster.settle()


def lose_volume(cluster, broker):
    broker.kill9()
    shutil.rmtree(broker.data_dir)
    cluster.nodes = {node: other for node, other in cluster.nodes.items() if other is not broker}


def members(cluster, field):
    """Maps each member's id to a field of its row in GET /cluster."""
    rows = cluster.get(cluster.running[0], "/cluster")["nodes"]
    return {row["node"]: row[field] for row in rows}


def wait_for_refusal(broker, text):
    """Waits until a broker without a cluster has logged this reason for its waiting."""
    for _ in attempts():
        if any(text in line["detail"] for line in broker.events("join-waits")):
            break
        assert broker.running, broker.log_text()
        assert not broker.events("ready"), broker.log_text()
