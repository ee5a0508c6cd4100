# SPDX-License-Identifier: Apache-2.0
"""Three nodes in network namespaces, with faults between the nodes that last until the test ends.
Clients reach every node. No test would pass by waiting: a client that stays with a cut-off node
needs five minutes to refresh its metadata, and the other faults never end by themselves."""
import contextlib
import shutil
import subprocess
import threading

import pytest

from harness import namespaces
from harness.cluster import Cluster
from harness.kafka_errors import Errors
from harness.transactions import Producer, committed_values
from interop.clients import driver

pytestmark = pytest.mark.namespaces

SERVICE_S = 30  # twice the goal of 15 s, for a loaded machine
RETRIABLE = {Errors.NONE, Errors.NOT_LEADER_OR_FOLLOWER, Errors.REQUEST_TIMED_OUT,
             Errors.COORDINATOR_NOT_AVAILABLE, Errors.NOT_COORDINATOR, Errors.NOT_ENOUGH_REPLICAS,
             Errors.CONCURRENT_TRANSACTIONS}


class NamespaceCluster(Cluster):
    def __init__(self, network, *arguments):
        super().__init__(*arguments)
        self.ports = iter(range(9000, 9100))
        for machine in network.machines:
            self.host = machine.host
            self.add(wrapper=machine.wrapper).machine = machine

    def reserve_address(self):
        return f"{self.host}:{next(self.ports)}"

    def others(self, broker):
        return [other for other in self if other is not broker]

    def key_coordinated_by(self, broker, prefix):
        kafka = broker.kafka()
        return next(key for key in (f"{prefix}-{n}" for n in range(200)) if broker.node ==
                    kafka.call("FindCoordinator", 3, Key=key, KeyType=0)["NodeId"])


@pytest.fixture
def drivers():
    """Installed before the test enters a network without a way out."""
    return {name: driver(name) for name in ("java", "confluent-kafka")}


@pytest.fixture
def spread(make_broker, data_root):
    with contextlib.closing(namespaces.Network(3)) as network:
        cluster = NamespaceCluster(network, make_broker, data_root, "--group-initial-delay", "0ms",
                                   "--group-min-session-timeout", "1s")
        cluster[1].client().create_topic("t", 3)
        yield cluster.settle()


def cut(one, other):
    one.machine.drop_from(other.machine)
    other.machine.drop_from(one.machine)


def health_reasons(broker):
    return [reason["reason"] for reason in broker.client().get("/cluster/health").json["reasons"]]


def start_client(request, *command):
    process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE, bufsize=0)
    request.addfinalizer(process.wait)
    request.addfinalizer(process.kill)
    return process


def collect_values(process):
    values = set()

    def read():
        for line in process.stdout:
            values.add(line.split()[4].decode())

    threading.Thread(target=read, daemon=True).start()
    return values


def test_clients_leave_a_leader_that_is_cut_off(drivers, spread, request):
    spread[1].client().create_topic("one")
    spread.settle()
    victim = spread.leader("one")
    address = victim.door("kafka")
    producers = {name: start_client(request, *command, address, "produce", "one", "none")
                 for name, command in drivers.items()}
    read = {name: collect_values(start_client(request, *command, address, "consume", "one",
                                              spread.key_coordinated_by(victim, name)))
            for name, command in drivers.items()}

    def pass_records(phase, **patience):
        for name, producer in producers.items():
            producer.stdin.write(f"key {phase}-{name}\n".encode())
        wanted = {f"{phase}-{name}" for name in producers}
        spread.until(lambda: all(wanted <= values for values in read.values()), lambda: read,
                     **patience)

    pass_records("before")
    for other in spread.others(victim):
        cut(victim, other)
    spread.until(lambda: victim.events("node-dead"))
    pass_records("after", timeout_s=SERVICE_S)
    assert len(spread.others(victim)[0].client().values("one")) == 4


@pytest.mark.skipif(shutil.which("kcat") is None, reason="needs kcat")
def test_a_consumer_without_a_group_leaves_a_leader_that_is_cut_off(spread, request):
    """It waits at the end of the log, and no request of its ever fails."""
    victim = spread.leader("t")
    healthy = spread.others(victim)[0]
    healthy.client().produce("t", {"key": "key", "value": "before", "partition": 0})
    read = collect_values(start_client(
        request, "kcat", "-C", "-E", "-u", "-b", victim.door("kafka"), "-t", "t", "-p", "0",
        "-o", "beginning", "-f", r"%p %o %T %k %s\n"))
    spread.until(lambda: "before" in read)
    for other in spread.others(victim):
        cut(victim, other)
    healthy.wait_for_event("node-dead", node=victim.node)
    healthy.client().produce("t", {"key": "key", "value": "after", "partition": 0})
    spread.until(lambda: "after" in read, timeout_s=SERVICE_S)


def test_a_leader_that_cannot_connect_is_replaced_and_gives_no_stale_answers(spread):
    victim = spread.leader("t")
    healthy = spread.others(victim)[0]
    victim.client().produce("t", {"value": "before", "partition": 0})
    for other in spread.others(victim):
        port = other.cluster_address.split(":")[1]
        victim.machine.run(f"iptables -w -A OUTPUT -p tcp --dport {port} -j DROP")
    for other in spread.others(victim):
        other.wait_for_event("node-dead", SERVICE_S, node=victim.node)
    healthy.client().produce("t", {"value": "after", "partition": 0})
    healthy.client().create_topic("new")
    assert victim.client().values("t") == ["before"]
    assert victim.client().delete("/topics/new").status == 503
    victim.machine.run("iptables -w -F OUTPUT")
    spread.settle()
    assert victim.client().values("t") == ["before", "after"]


def test_transactions_span_two_nodes_that_reach_each_other_only_through_the_third(spread):
    first, bridge, last = spread
    producer = Producer(first.kafka(), spread.key_coordinated_by(first, "tx"))

    def insist(find_node, act):
        def attempt():
            producer.kafka = find_node().kafka()
            code = act()
            assert code in RETRIABLE
            return code == Errors.NONE
        spread.until(attempt, timeout_s=SERVICE_S)

    cut(first, last)
    for one, other in (first, last), (last, first):
        one.wait_for_event("node-relayed", SERVICE_S, node=other.node, relay=bridge.node)
    spread.settle(SERVICE_S)
    spread.until(lambda: health_reasons(bridge) == ["relayed"], lambda: health_reasons(bridge))
    for p in range(3):
        insist(lambda p=p: spread.leader("t", p), lambda p=p: producer.send("t", "v", partition=p))
    insist(lambda: first, lambda: producer.end(True))
    for p in range(3):
        spread.until(lambda p=p: committed_values(spread.leader("t", p).kafka(), "t", p) == ["v"])
    for broker in spread:
        broker.machine.heal()
    for one, other in (first, last), (last, first):
        one.wait_for_event("node-direct", node=other.node)
    spread.until(lambda: health_reasons(bridge) == [], lambda: health_reasons(bridge))
    last.client().produce("t", *[{"value": "direct", "partition": p} for p in range(3)])
