# SPDX-License-Identifier: Apache-2.0
"""A firewall that rejects connections between two nodes must not pass for a node's crash."""
import contextlib

import pytest
from cluster_hostile_test import SpreadCluster

from harness import namespaces
from harness.kafka_errors import Errors
from harness.queues import ACCEPT, Sharer, configure, seen, take


@pytest.mark.namespaces
@pytest.mark.parametrize("reply", ["tcp-reset", "icmp-port-unreachable"])
def test_a_worker_keeps_its_job_while_a_relay_reaches_its_node(make_broker, data_root, reply):
    with contextlib.closing(namespaces.Network(3)) as network:
        cluster = SpreadCluster(network, make_broker, data_root)
        cluster.settle()[1].client().create_topic("jobs")
        first = cluster.settle()[1].kafka().call("FindCoordinator", 3, Key="workers")["NodeId"]
        nodes = sorted(cluster.nodes, key=lambda node: node != first)
        coordinator, gateway = cluster[first], cluster[nodes[1]]
        client = coordinator.client()
        client.post("/cluster/moves", {"topic": "jobs", "partition": 0, "nodes": nodes})
        configure(cluster.settle()[1], auto_offset_reset="earliest",
                  record_lock_duration_ms=3_600_000)
        client.produce("jobs", "a")
        worker = Sharer(gateway, "worker")
        assert worker.fetch(1) == [(0, 0, 1)]
        port = gateway.cluster_address.rpartition(":")[2]
        gateway.machine.run(f"iptables -w -A INPUT -s {coordinator.machine.host} -p tcp "
                            f"--dport {port} -j REJECT --reject-with {reply}")
        assert seen(take(client, wait_ms=3000)) == []
        coordinator.wait_for_event("node-relayed", node=gateway.node)
        cluster.settle()
        assert worker.acknowledge((0, 0, ACCEPT)) == Errors.NONE
