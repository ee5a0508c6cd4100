# SPDX-License-Identifier: Apache-2.0
"""A partition that has lost a marker ends that transaction as it has ended elsewhere."""
import pathlib
import shutil
from collections.abc import Callable

import pytest

from harness.broker import Broker
from harness.cluster import Cluster
from harness.kafka_errors import Errors
from harness.plans import accept_loss
from harness.recovery import name_in_offset_partition, replace_shard
from harness.transactions import Producer, committed_values, stable_offset_of
from harness.waiting import attempts, until

OFTEN = "--retention-interval", "100ms"
NAME = name_in_offset_partition("bank", 3)  # In shard 0.
GROUP = name_in_offset_partition("g", 0)  # In shard 1, like `debits`. `credits` is in shard 2.


def lose_markers(make_broker: Callable[..., Broker], folder: pathlib.Path, commits: bool,
                 topics: tuple[str, ...] = ("debits", "credits")) -> tuple[Broker, Producer]:
    """Ends a transaction, and then takes shard 1 back to the time before its markers. The broker
    does not look for orphans until it is restarted with OFTEN."""
    broker = make_broker("--shards", "4", "--journals", "4")
    for topic in "debits", "credits":
        broker.client().create_topic(topic)
    producer = Producer(broker.kafka(), NAME, protocol=1)
    for topic in topics:
        assert producer.send(topic, "first") == Errors.NONE
    assert producer.send_offset(GROUP, "debits", 1) == Errors.NONE
    broker.stop()
    shutil.copytree(broker.data_dir, folder / "open", ignore=shutil.ignore_patterns("ballast"))
    producer.kafka = broker.start().kafka()
    index = coordinator_index(broker)
    assert producer.end(commits) == Errors.NONE
    # One entry stores the decision, and the next that the markers need not be sent again.
    until(lambda: coordinator_index(broker) >= index + 2)
    broker.stop()
    replace_shard(broker.data_dir, folder / "open", 1)
    producer.kafka = broker.start().kafka()
    return broker, producer


def coordinator_index(broker: Broker) -> int:
    return next(row["applied_index"] for row in broker.client().get("/raft").json["partitions"]
                if (row["topic"], row["partition"]) == ("$offsets", 3))


def has_open_transaction(broker: Broker) -> bool:
    text = broker.client().get("/metrics").body.decode()
    return any(line.startswith("esker_transactions_open") and not line.endswith(" 0")
               for line in text.splitlines())


@pytest.mark.parametrize("commits", [False, True])
@pytest.mark.parametrize("second", ["writes", "only ends"])
def test_the_next_transaction_does_not_decide_the_earlier_one(
        make_broker: Callable[..., Broker], data_root: pathlib.Path, commits: bool,
        second: str) -> None:
    broker, producer = lose_markers(make_broker, data_root, commits)
    assert producer.send("credits", "second") == Errors.NONE
    assert producer.send("debits", "second") == Errors.KAFKA_STORAGE_ERROR
    assert producer.send_offset(GROUP, "credits", 2) == Errors.NONE
    if second == "only ends":
        assert producer.end(not commits) == Errors.NONE
    producer.kafka = broker.restart(*OFTEN).kafka()
    if second == "writes":
        until(lambda: producer.send("debits", "second") == Errors.NONE)
        assert producer.end(not commits) == Errors.NONE
    until(lambda: not has_open_transaction(broker))
    assert committed_values(producer.kafka, "credits") == ["first" if commits else "second"]
    assert committed_values(producer.kafka, "debits") == (
        ["first"] if commits else ["second"] if second == "writes" else [])
    assert stable_offset_of(producer.kafka, GROUP, "debits") == (Errors.NONE, 1 if commits else -1)


def test_the_coordinator_knows_the_last_outcome(make_broker: Callable[..., Broker],
                                                data_root: pathlib.Path) -> None:
    broker, _ = lose_markers(make_broker, data_root, True, ("debits",))
    broker.restart(*OFTEN).wait_for_event("transaction-recovered", topic="debits")
    assert committed_values(broker.kafka(), "debits") == ["first"]


def test_an_unknown_outcome_is_an_abort(make_broker: Callable[..., Broker],
                                        data_root: pathlib.Path) -> None:
    broker, producer = lose_markers(make_broker, data_root, False, ("debits",))
    assert producer.send("debits", "second") == Errors.KAFKA_STORAGE_ERROR
    producer.kafka = broker.restart(*OFTEN).kafka()
    broker.wait_for_event("orphan-aborted", topic="debits")
    producer.run(True, "debits", "second")
    assert committed_values(producer.kafka, "debits") == ["second"]


@pytest.mark.slow
def test_an_accepted_loss_waits_for_the_partition_that_has_the_marker(
        make_cluster: Callable[..., Cluster]) -> None:
    cluster = make_cluster(5, *OFTEN).settle()
    for topic, nodes in ("debits", "345"), ("credits", "145"):
        cluster[1].client().create_topic(topic)
        cluster[1].esk("cluster", "move", topic, "0", *nodes, "--wait")
    cluster.settle()
    producer = Producer(cluster[1].kafka(), NAME, protocol=1)

    def send(topic: str, value: str) -> int:
        producer.kafka = cluster.leader(topic).kafka()
        return producer.send(topic, value)

    def await_replicas(topic: str) -> None:
        until(lambda: len({row["applied_index"] for row in cluster.replicas(topic).values()}) == 1)

    for topic in "debits", "credits":
        until(lambda topic=topic: send(topic, "first") == Errors.NONE)
    await_replicas("debits")
    assert cluster[3].stop() == 0
    producer.kafka = cluster[1].kafka()
    until(lambda: producer.end(True) == Errors.NONE)
    until(lambda: not any(map(has_open_transaction, cluster.running)))
    producer = Producer(cluster[1].kafka(), NAME, protocol=1)  # The coordinator forgets the commit.
    assert producer.code == Errors.NONE
    await_replicas("credits")
    cluster[4].kill9()
    cluster[5].kill9()
    cluster[3].start()
    [undecided] = accept_loss(cluster[1], "debits")["undecided_transactions"]
    assert undecided["first_offset"] == 0
    for _ in attempts("the orphan"):  # The first sends may not reach the coordinator.
        send("debits", "second")
        if cluster[3].events("transaction-orphaned", topic="debits"):
            break
    accept_loss(cluster[1], "credits")
    until(lambda: send("debits", "second") == Errors.NONE)
    until(lambda: producer.end(False) == Errors.NONE)
    until(lambda: committed_values(cluster.leader("debits").kafka(), "debits") == ["first"])
