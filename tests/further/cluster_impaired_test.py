# SPDX-License-Identifier: Apache-2.0
"""A node that answers heartbeats but makes little or no progress loses its leaderships and its
clients, and the cluster's health names it."""
import contextlib
from concurrent.futures import ThreadPoolExecutor

import pytest
from cluster_hostile_test import SpreadCluster

from harness import large_records, namespaces
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.maintenance import begin_slow_copy, throttle
from harness.waiting import attempts, until

NARROW = "tc qdisc replace dev wire root tbf rate 100mbit burst 1m latency 300ms"


def cluster_with_rules(make_cluster, data_root, *rules):
    """A rule's {} stands for the file that switches it on, which is the node's `switch`."""
    # By default, a disk that seems slow sends large batches through the journal.
    cluster = make_cluster(0, "--write-once-bytes", "56KiB")
    for node in 1, 2, 3:
        switch = data_root / f"fault-{node}"
        faults = ";".join(rule.format(switch) for rule in rules)
        cluster.add(environment={"ESKER_FAULTS": faults}).switch = switch
    return cluster


def leader_and_followers(cluster):
    cluster.settle()[1].client().create_topic("t")
    leader = cluster.settle().leader("t")
    return leader, [broker for broker in cluster if broker is not leader]


@contextlib.contextmanager
def faulty(*brokers):
    with contextlib.ExitStack() as stack:
        for broker in brokers:
            broker.switch.touch()
            stack.callback(broker.switch.unlink)
        yield


def write(client, size=10):
    return client.post("/topics/t/produce", {"records": [{"value": "x" * size}]}).status


def reasons(client):
    return {row["reason"]: row["text"] for row in client.get("/cluster/health").json["reasons"]}


def write_until_replaced(observer, victim, reason, size):
    client = observer.client()
    for _ in attempts(lambda: reasons(client)):
        status = write(client, size)
        leader = client.get("/cluster/topics/t").json["partitions"][0]["leader"]
        sample = f'esker_cluster_node_fault{{node_id="{victim.node}",reason="{reason}"}} 1'
        if (status == 200 and leader not in (None, victim.node)
                and f"(node {victim.node}) " in reasons(client).get(reason, "")
                and sample in client.get("/metrics").body.decode()):
            return


@pytest.mark.hooks
@pytest.mark.parametrize(("files", "size"), [("*.segment", 100000), ("*", 100)])
def test_a_leader_whose_disk_hangs_sends_its_producers_on(make_cluster, data_root, files, size):
    cluster = cluster_with_rules(make_cluster, data_root, "write:@{}:stall:" + files)
    victim, others = leader_and_followers(cluster)
    kafka, records = victim.kafka(), batch(b"x" * size)
    with faulty(victim):
        # The outcome of the write in flight is unknown.
        assert until(lambda: kafka.produce("t", records)["ErrorCode"]) == Errors.REQUEST_TIMED_OUT
        until(lambda: kafka.produce("t", records)["ErrorCode"] == Errors.NOT_LEADER_OR_FOLLOWER)
        write_until_replaced(others[0], victim, "disk_stalled", size)
        victim.wait_for_event("node-impaired", cause="disk_stalled")
        assert "disk_stalled" in reasons(victim.client())
    victim.wait_for_event("node-recovered")
    cluster.settle()


@pytest.mark.hooks
def test_reads_that_wait_for_a_hung_disk_go_to_the_next_leader(make_cluster, data_root):
    cluster = cluster_with_rules(make_cluster, data_root, "open:@{}:stall:*.segment")
    victim, others = leader_and_followers(cluster)
    victim.client().produce("t", "old")
    victim.restart()  # The record is now only in a file that is not open.
    assert cluster.settle().leader("t") is victim
    with ThreadPoolExecutor() as pool, faulty(victim):
        over_http = pool.submit(victim.client().values, "t")
        assert victim.kafka().fetch("t")["ErrorCode"] == Errors.NOT_LEADER_OR_FOLLOWER
        assert "503" in str(over_http.exception())  # It has outlasted its wait for a leader.
        assert victim.client().values("t") == others[0].client().values("t") == ["old"]
    victim.wait_for_event("node-recovered")
    assert victim.stop() == 0


@pytest.mark.hooks
def test_a_slow_disk_loses_its_leaderships_until_it_recovers(make_cluster, data_root):
    cluster = cluster_with_rules(make_cluster, data_root, "write:@{}:slow", "sync:@{}:slow")
    victim, others = leader_and_followers(cluster)
    with faulty(victim):
        write_until_replaced(others[0], victim, "disk_slow", 10)
    client = others[0].client()
    until(lambda: write(client) == 200 and cluster.leader("t") is victim and not reasons(client))


@pytest.mark.hooks
def test_the_cluster_is_unavailable_while_writes_stand_still(make_cluster, data_root):
    cluster = cluster_with_rules(make_cluster, data_root, "write:@{}:stall")
    leader, others = leader_and_followers(cluster)
    client = leader.client()
    with faulty(*others):
        assert write(client) != 200
        until(lambda: "majority_stalled" in reasons(client))
        assert client.get("/cluster/health").json["verdict"] == "unavailable"
    until(lambda: write(client) == 200 and not reasons(client))


def test_the_cluster_is_unavailable_while_a_majority_waits_for_a_copy(cluster):
    begin_slow_copy(cluster, "t")
    leader = cluster.leader("t")
    cluster[3 - leader.node].kill9()
    client = cluster[3].client()
    assert write(client) != 200
    until(lambda: f"(node {leader.node}) " in reasons(client).get("commits_stuck", ""),
          lambda: reasons(client))
    assert client.get("/cluster/health").json["verdict"] == "unavailable"
    leader.wait_for_event("commits-stuck", topic="t", node=3, cause="its replica is catching up",
                          name=cluster[3].cluster_address)
    throttle(leader, "t", 10**9)
    until(lambda: write(client) == 200 and "commits_stuck" not in reasons(client))


@pytest.mark.namespaces
def test_a_node_behind_a_small_mtu_is_replaced(make_broker, data_root):
    with contextlib.closing(namespaces.Network(3)) as network:
        cluster = SpreadCluster(network, make_broker, data_root)
        victim, others = leader_and_followers(cluster)
        for other in others:
            victim.machine.drop_large_from(other.machine)
            other.machine.drop_large_from(victim.machine)
        write_until_replaced(others[0], victim, "large_packets_lost", 2000)
        for machine in network.machines:
            machine.heal()
        cluster.settle()


@pytest.mark.namespaces
@pytest.mark.parametrize("is_relayed", [False, True])
def test_a_large_record_on_a_narrow_link_is_no_fault(make_broker, data_root, is_relayed):
    """The two copies take 11 s, which is longer than a ping or a commit may otherwise take."""
    with contextlib.closing(namespaces.Network(3)) as network:
        cluster = SpreadCluster(network, make_broker, data_root, *large_records.LARGE,
                                "--memory", "256MiB", "--write-once-bytes", "0")
        cluster.settle()[1].client().create_topic("jobs", **large_records.TOPIC)
        leader = cluster.settle().leader("jobs")
        if is_relayed:
            next(each for each in cluster if each is not leader).machine.drop_from(leader.machine)
            leader.wait_for_event("node-relayed")
            leader = cluster.settle().leader("jobs")
        before, value = cluster.replicas("jobs")[leader.node], large_records.text(64)
        leader.machine.run(NARROW)
        large_records.write(leader, value)
        until(lambda: all(row["applied_index"] > before["last_index"]
                          for row in cluster.replicas("jobs").values()))
        assert large_records.total(leader, "cluster_sent_bytes_total") < 2.5 * len(value)
        journaled = large_records.total(leader, 'storage_written_bytes_total{to="journal"}')
        assert journaled < 1.5 * len(value)
        assert large_records.serves(next(each for each in cluster if each is not leader), value)
        assert {row["term"] for row in cluster.replicas("jobs").values()} == {before["term"]}
        assert not leader.events("node-impaired")


@pytest.mark.namespaces
def test_a_large_record_is_repaired_over_narrow_links(make_broker, data_root):
    with contextlib.closing(namespaces.Network(3)) as network:
        cluster = SpreadCluster(network, make_broker, data_root, *large_records.LARGE)
        cluster.settle()[1].client().create_topic("jobs", **large_records.TOPIC)
        leader = cluster.settle().leader("jobs")
        large_records.write(leader, large_records.text(64))
        large_records.write(leader, b"next")
        until(lambda: len({row["applied_index"] for row in cluster.replicas("jobs").values()}) == 1)
        for machine in network.machines:
            machine.run(NARROW)
        large_records.damage_and_repair(next(each for each in cluster if each is not leader))


@pytest.mark.namespaces
def test_an_idle_node_that_loses_packets_is_named_and_replaced(make_broker, data_root):
    with contextlib.closing(namespaces.Network(3)) as network:
        cluster = SpreadCluster(network, make_broker, data_root)
        victim, others = leader_and_followers(cluster)
        for other in others:
            victim.machine.drop_from(other.machine, 0.2)
        client = others[0].client()
        until(lambda: f"(node {victim.node}) " in reasons(client).get("link_slow", ""))
        write_until_replaced(others[0], victim, "link_slow", 10)
        victim.machine.heal()
