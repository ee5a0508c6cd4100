# SPDX-License-Identifier: Apache-2.0
"""Three real brokers under clients of all doors, while processes and links fail. Traffic
judges: nothing acknowledged or read is lost, doubled or moved, nothing refused is written, and all
clients get on while a majority lives. ESKER_ROUNDS repeats each fault and makes it last."""
import concurrent.futures
import contextlib
import shutil
import signal
import subprocess

import pytest

from harness import namespaces
from harness.broker import TIMEOUT_S, pause
from harness.cluster import Cluster
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.traffic import ROUNDS, Traffic, victims


def test_kills(cluster):
    with Traffic(cluster) as traffic:
        for victim in victims(cluster, 2 * ROUNDS):
            victim.kill9()
            traffic.advance()
            victim.start()
        for broker in cluster:
            broker.process.kill()
        for broker in cluster:
            broker.wait_exit()
            broker.start(ready=False)
        for broker in cluster:
            broker.wait_ready()


def test_a_paused_leader(cluster):
    with Traffic(cluster, patience_s=2) as traffic:
        for victim in victims(cluster):
            pause(victim.process)
            try:
                traffic.advance()
            finally:
                victim.process.send_signal(signal.SIGCONT)


def test_a_rolling_restart_shows_no_error(cluster):
    with Traffic(cluster) as traffic:
        for broker in ROUNDS * list(cluster):
            broker.restart()
            cluster.settle()
            traffic.advance()
    assert set(traffic.refusals) <= {("by_kafka", 6)}  # which sends a client to the leader


def test_without_a_majority_writes_are_refused_and_reads_go_on(cluster):
    cluster[1].client().create_topic("t", 3)
    cluster[1].client().produce("t", *[{"value": "kept", "partition": p} for p in range(3)])
    survivor = cluster.leader("t")
    cluster.until(lambda: all(
        len({row["commit_index"] for row in cluster.replicas("t", p).values()}) == 1
        for p in range(3)))
    others = [broker for broker in cluster if broker is not survivor]
    for broker in others:
        broker.kill9()
    cluster.until(lambda: cluster.get(survivor, "/cluster")["partitions"]["without_majority"] >= 20)
    calls = [("POST", "/topics/t/produce", {"records": [{"value": "no", "partition": p}]})
             for p in range(3)]
    calls += [("GET", "/groups/g/offsets"), ("GET", "/topics/t/consume?partition=0&offset=9")]
    with concurrent.futures.ThreadPoolExecutor(len(calls)) as pool:
        statuses = pool.map(lambda call: survivor.client().request(*call).status, calls)
        assert survivor.kafka().produce("t", batch(b"no"))["ErrorCode"] == \
            Errors.NOT_LEADER_OR_FOLLOWER
        assert survivor.kafka().fetch("t", 9)["ErrorCode"] == Errors.OFFSET_NOT_AVAILABLE
        assert survivor.kafka().fetch("t")["HighWatermark"] == 1
        assert [survivor.client().values("t", p)[0] for p in range(3)] == 3 * ["kept"]
        assert set(statuses) == {503}
    others[0].start()
    cluster.settle()
    assert [len(survivor.client().values("t", p)) for p in range(3)] == 3 * [1]


class SpreadCluster(Cluster):
    """Each node on a machine of its own."""

    def __init__(self, network, *arguments):
        super().__init__(*arguments)
        self.ports = iter(range(9000, 9100))
        for machine in network.machines:
            self.host = machine.host
            self.add("--node-name", machine.host, wrapper=machine.wrapper).machine = machine

    def reserve_address(self):
        return f"{self.host}:{next(self.ports)}"


def isolate(victim, others):
    for other in others:
        victim.drop_from(other)
        other.drop_from(victim)


def deafen(victim, others):
    for other in others:
        victim.drop_from(other)


def lose_packets(victim, others):
    for other in others:
        victim.drop_from(other, 0.05)
        other.drop_from(victim, 0.05)


def cut_one_link(victim, others):
    isolate(victim, others[:1])


def slow_down(victim, _):
    victim.slow_down(1000)


@pytest.mark.namespaces
def test_cuts_loss_and_slow_links(make_broker, data_root):
    with contextlib.closing(namespaces.Network(3)) as network:
        cluster = SpreadCluster(network, make_broker, data_root).settle()
        with Traffic(cluster, patience_s=2) as traffic:
            faults = ROUNDS * [isolate, deafen, cut_one_link, lose_packets, slow_down]
            for victim, fault in zip(victims(cluster, len(faults)), faults, strict=True):
                print(fault.__name__, victim.node)
                fault(victim.machine, [m for m in network.machines if m is not victim.machine])
                traffic.advance()
                for machine in network.machines:
                    machine.heal()


@pytest.mark.skipif(shutil.which("kcat") is None, reason="needs kcat")
def test_librdkafka_follows_leaders_and_coordinators(make_cluster, request):
    cluster = make_cluster(3, "--group-initial-delay", "0ms")
    cluster[1].client().create_topic("t", 3)
    kcat = ["kcat", "-E", "-b", ",".join(broker.door("kafka") for broker in cluster),
            "-X", "reconnect.backoff.max.ms=200"]
    lines = [b"%0999d\n" % n for n in range(60)]
    producer = subprocess.Popen(
        [*kcat, "-P", "-t", "t", "-X", "enable.idempotence=true",
         "-X", "sticky.partitioning.linger.ms=0"], stdin=subprocess.PIPE, bufsize=0)
    consumer = subprocess.Popen([*kcat, "-c", "60", "-X", "auto.offset.reset=earliest",
                                 "-G", "g", "t"], stdout=subprocess.PIPE)
    request.addfinalizer(producer.kill)
    request.addfinalizer(consumer.kill)
    cluster.until(lambda: cluster[1].client().get("/groups/g").json.get("state") == "stable")
    for first, broker in zip((0, 20, 40), cluster, strict=True):
        producer.stdin.write(b"".join(lines[first:first + 10]))
        broker.kill9()
        producer.stdin.write(b"".join(lines[first + 10:first + 20]))
        client = cluster.running[0].client()
        cluster.until(lambda client=client, first=first:
                      sum(len(client.values("t", p)) for p in range(3)) >= first + 15)
        broker.start()
    producer.stdin.close()
    assert producer.wait(TIMEOUT_S) == 0
    assert sorted(consumer.communicate(timeout=TIMEOUT_S)[0].splitlines(keepends=True)) == lines
