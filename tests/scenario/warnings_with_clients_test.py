# SPDX-License-Identifier: Apache-2.0
"""The status's warnings with librdkafka as the client. ESKER_HEALTHY_ROUNDS lengthens the test of
healthy traffic."""
import collections
import contextlib
import os
import threading

import pytest
from confluent_kafka import Consumer, Producer

from harness import queues
from harness.status import problems_in
from harness.waiting import attempts, until

pytestmark = pytest.mark.slow
STUCK_AFTER_MS = 10000


class Loop:
    """Calls `step` in a thread of its own, with a pause that sets its pace."""

    def __init__(self, step, pause_s, close=lambda: None):
        self.is_stopped, self.close = threading.Event(), close
        self.thread = threading.Thread(target=self.run, args=(step, pause_s))
        self.thread.start()

    def run(self, step, pause_s):
        while not self.is_stopped.wait(pause_s):
            step()
        self.close()

    def stop(self):
        self.is_stopped.set()
        self.thread.join()


@pytest.fixture
def loops(make_cluster):  # The clients must stop before the brokers.
    running = {}
    yield running
    for loop in running.values():
        loop.stop()


def producing(servers, topic, key_of=str, pause_s=0.02, **settings):
    producer, numbers = Producer({"bootstrap.servers": servers, "log_level": 0, **settings}), [0]

    def step():
        numbers[0] += 1
        producer.produce(topic, b"x" * 100, key_of(numbers[0]))
        producer.poll(0)

    return Loop(step, pause_s, producer.purge)


def consuming(servers, topic, group, pause_s=0, seen=None, **settings):
    consumer = Consumer({"bootstrap.servers": servers, "group.id": group, "log_level": 0,
                         "auto.offset.reset": "earliest", "auto.commit.interval.ms": 500,
                         "heartbeat.interval.ms": 300, **settings})
    consumer.subscribe([topic])

    def step():
        while (record := consumer.poll(0.5)) and record.error():
            pass
        if record and seen is not None:
            seen.append(record.offset())

    return Loop(step, pause_s, consumer.close)


def problems(broker, stuck_after_ms=STUCK_AFTER_MS):
    with contextlib.closing(broker.client()) as client:
        health = client.get(f"/status?stuck_after_ms={stuck_after_ms}").json["health"]
    return {each["reason"]: each["cause"] for each in problems_in(health)
            if each["severity"] == "warning"}


def test_incidents_at_once_are_all_named_and_end_with_their_remedies(make_broker, loops):
    broker = make_broker("--retention-interval", "500ms", "--group-min-session-timeout", "1s")
    client, servers = broker.client(), broker.door("kafka")
    client.create_topic("short", retention_ms=5000, segment_ms=1000)
    client.create_topic("skewed", 4)
    client.create_topic("orders")
    client.create_topic("jobs")
    queues.take(client)
    client.produce("jobs", "waits")
    slow = {"client.id": "billing-api", "session.timeout.ms": 1500}
    little = {"queued.min.messages": 1, "fetch.message.max.bytes": 300}
    loops |= {
        "short": producing(servers, "short"),
        "archiver": consuming(servers, "short", "archiver", 0.5, **little),
        "skewed": producing(servers, "skewed", lambda n: "big" if n % 10 else str(n)),
        "search": consuming(servers, "skewed", "search", 0.1),
        "orders": producing(servers, "orders", pause_s=1),
        "billing": consuming(servers, "orders", "billing", 3, **slow,
                             **{"max.poll.interval.ms": 1500}),
    }
    expected = {"group_overtaken": "the group archiver",
                "group_rebalancing": "billing-api (127.0.0.1) left the group and came back",
                "partition_hot": "The group search lags", "queue_without_workers": "queue workers"}
    until(lambda: all(words in problems(broker).get(reason, "")
                      for reason, words in expected.items()), lambda: problems(broker), 180)
    assert client.get("/groups/archiver").json["consumed_per_s"] < 4
    print(broker.esk("status", "--stuck-after", "10s").stdout,
          broker.esk("group", "describe", "billing").stdout)

    for name in "archiver", "search", "billing":
        loops.pop(name).stop()
    queues.ack(client, queues.take(client))
    loops |= {"archiver": consuming(servers, "short", "archiver"),
              "search": consuming(servers, "skewed", "search"),
              "billing": consuming(servers, "orders", "billing", 0.5, **slow)}
    until(lambda: not problems(broker), lambda: problems(broker), 180)


@pytest.mark.parametrize("role", ["producer", "consumer"])
def test_a_client_that_cannot_reach_a_node_is_named(make_cluster, loops, role):
    cluster = make_cluster(2)
    address = cluster.reserve_address()
    cluster.add("--advertise-kafka", address)
    cluster.settle()[1].client().create_topic("orders", 6)
    servers, name = cluster.settle()[1].door("kafka"), {"client.id": "shop"}
    loops[role] = (producing(servers, "orders", **name) if role == "producer"
                   else consuming(servers, "orders", "g", **name))
    cause = until(lambda: problems(cluster[1], 60000).get("kafka_address_unreached"))
    assert "client shop (127.0.0.1)" in cause and f"(node 3) at {address}" in cause
    del cluster[3].options[-2:]
    cluster[3].restart()
    cluster.settle()[1].esk("cluster", "nodes", "--try-kafka")
    until(lambda: not problems(cluster[1], 60000), lambda: problems(cluster[1], 60000))


def test_rolling_restarts_of_nodes_and_consumers_raise_no_warning(make_cluster, loops):
    cluster = make_cluster(0)
    for _ in range(3):
        cluster.add("--bind-kafka", cluster.reserve_address())
    cluster.settle()[1].client().create_topic("orders", 6)
    servers, seen = ",".join(node.door("kafka") for node in cluster.settle()), collections.deque()
    groups = {"eager": "range", "cooperative": "cooperative-sticky"}
    loops["orders"] = producing(servers, "orders", **{"enable.idempotence": True})
    loops["one key"] = producing(servers, "orders", lambda _: "k", 0.5)

    def start(group, number):
        loops[group, number] = consuming(servers, "orders", group, seen=seen,
                                         **{"partition.assignment.strategy": groups[group]})

    def watch(records):
        seen.clear()
        for _ in attempts("records"):
            assert [problems(node, 300000) for node in cluster] == [{}] * 3
            if len(seen) >= records:
                return

    for group, number in [(group, number) for group in groups for number in range(3)]:
        start(group, number)
    for _ in range(int(os.environ.get("ESKER_HEALTHY_ROUNDS", "2"))):
        for node in cluster:
            watch(300)
            node.restart()
            cluster.settle()
        for group, number in [(group, number) for number in range(3) for group in groups]:
            loops.pop((group, number)).stop()
            start(group, number)
            watch(300)
