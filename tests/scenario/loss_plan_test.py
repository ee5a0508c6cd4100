# SPDX-License-Identifier: Apache-2.0
"""`esk cluster accept-loss` prints a plan, and applies only the plan whose id it is given."""
import shutil

import pytest

from harness import damage
from harness.kafka_errors import Errors
from harness.plans import COMMAND, accept_loss, ranges, read_plan
from harness.recovery import name_in_offset_partition
from harness.transactions import Producer, committed_values
from harness.waiting import until

VALUES = [f"<{number:02}>" * 250 for number in range(20)]


def fill(broker, **settings):
    client = broker.client()
    client.create_topic("log", segment_bytes=8000, **settings)
    for number, value in enumerate(VALUES):
        client.produce("log", {"key": str(number), "value": value})


def spoil(broker, *numbers):
    """The broker must be stopped."""
    for number in numbers:
        [path] = [path for path in broker.data_dir.glob("groups/*/*.segment")
                  if VALUES[number].encode() in path.read_bytes()]
        damage.flip(path, path.read_bytes().index(VALUES[number].encode()))


def without(*numbers):
    return [value for number, value in enumerate(VALUES) if number not in numbers]


def is_sound(broker):
    return broker.esk("admin", "scrub", check=False).returncode == 0


def test_esk_names_the_offset_that_the_broker_cannot_read(broker, tmp_path):
    fill(broker)
    assert broker.stop() == 0
    spoil(broker, 9)
    broker.start()
    for command in (["consume", "log"], ["consume", "log", "--follow"],
                    ["topic", "export", "log", tmp_path / "export"]):
        said = broker.esk(*command, check=False).stderr
        assert "partition 0 of log is unreadable at or after offset 9," in said
        assert "docs/guides/recovery.md" in said and "log has the cause" in said


@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_damage_becomes_a_hole_whose_neighbours_stay(broker, policy):
    fill(broker, cleanup_policy=policy)
    assert broker.stop() == 0
    spoil(broker, 9)
    assert "no loss to accept" in broker.start().esk(*COMMAND).stdout
    assert not is_sound(broker)
    plan = read_plan(broker)
    [partition] = plan["partitions"]
    assert ranges(partition, "lost") == [(9, 10)]
    assert ranges(partition, "kept") == [(0, 9), (10, None)]
    assert partition["revives_values"] == (policy == "compact")
    assert f"--apply {plan['id']}" in broker.esk(*COMMAND).stdout
    assert "another id" in broker.esk(*COMMAND, "--apply", "0" * 16, check=False).stderr
    assert broker.client().post("/cluster/accept-loss", {"topic": "log"}).status == 400
    assert not is_sound(broker)

    broker.client().produce("log", {"key": "k", "value": "later"})
    broker.esk(*COMMAND, "--apply", plan["id"])
    until(lambda: is_sound(broker))
    assert broker.client().values("log") == [*without(9), "later"]
    assert committed_values(broker.kafka(), "log") == [*without(9), "later"]

    assert broker.stop() == 0
    spoil(broker, 10, 19)  # The second is in the active segment.
    assert not is_sound(broker.start())
    assert "another id" in broker.esk(*COMMAND, "--apply", plan["id"], check=False).stderr
    assert ranges(accept_loss(broker, "log"), "lost") == [(9, 11), (19, 20)]
    until(lambda: is_sound(broker))
    broker.kill9()
    assert broker.start().client().values("log") == [*without(9, 10, 19), "later"]


def test_a_cluster_gives_up_only_what_no_replica_has(cluster):
    fill(cluster[1])
    cluster.settle()
    until(lambda: len({row["applied_index"] for row in cluster.replicas("log").values()}) == 1)
    for broker in cluster:
        assert broker.stop() == 0
        spoil(broker, 9, *[11] * (broker.node == 2))
    for broker in cluster:
        broker.start(ready=False)
    for broker in cluster:
        broker.wait_ready()
    cluster.settle()
    assert not any(map(is_sound, cluster))
    assert ranges(accept_loss(cluster[1]), "lost") == [(9, 10)]
    until(lambda: all(map(is_sound, cluster)))
    assert cluster[1].client().values("log") == without(9)


def test_a_producer_gets_a_new_id_after_its_coordinator_has_lost_transactions(cluster):
    def connect():
        producer = Producer(cluster.leader("log").kafka(), name_in_offset_partition("bank", 0))
        return producer.code == Errors.NONE and producer

    def expect(*values):
        until(lambda: committed_values(cluster.leader("log").kafka(), "log") == [*values])

    for topic in "other", "log":  # The second shares its journal with the catalogue.
        cluster[1].client().create_topic(topic)
    cluster.settle()
    until(connect).run(True, "log", "known")
    expect("known")
    until(lambda: len({row["applied_index"] for row in cluster.replicas("$offsets").values()}) == 1)
    assert cluster[3].stop() == 0
    cluster.settle()
    producer = until(connect)
    for _ in range(3):
        producer.run(True, "log", "forgotten")
    expect("known", *["forgotten"] * 3)
    for broker in cluster[1], cluster[2]:
        broker.kill9()
    for broker in cluster[1], cluster[2]:
        shutil.rmtree(next(broker.data_dir.glob("journal/*-1")))
        shutil.rmtree(broker.data_dir / "groups" / f"{1:016x}", ignore_errors=True)
    for broker in cluster:
        broker.start(ready=False)
    for broker in cluster:
        broker.wait_for_event("ready")
    for broker in cluster[1], cluster[2]:
        broker.wait_for_event("journal-lost")
    accept_loss(cluster[3], "$offsets", "0")
    accept_loss(cluster[3])
    cluster.settle()  # After the restart, leaders return to their preferred nodes.
    successor = until(connect)
    assert successor.id != producer.id
    successor.run(True, "log", "new")
    expect("known", *["forgotten"] * 3, "new")
