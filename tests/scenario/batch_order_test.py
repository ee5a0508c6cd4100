# SPDX-License-Identifier: Apache-2.0
"""A producer's second batch never overtakes its refused first batch, whatever refused that."""
import pytest
from full_cluster_test import fill, lower_the_retention
from min_insync_test import create_topics
from producer_memory_test import limit, write_everywhere

from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.small_disks import write_until
from harness.waiting import until

LAST_SEQUENCE = 2**31 - 1


def send(kafka, topic, sequence, epoch=0):
    records = batch("v", producer_id=1 << 30, epoch=epoch, sequence=sequence & LAST_SEQUENCE)
    return kafka.produce(topic, records)["ErrorCode"]


def check_order(kafka, topic, first=0):
    assert [send(kafka, topic, first + step) for step in (1, 2, 0, 1, 2)] == (
        [Errors.KAFKA_STORAGE_ERROR] * 2 + [Errors.NONE] * 3)


def test_a_topic_that_is_just_being_created(broker, client):
    kafka = broker.kafka()
    for first in 0, 40, LAST_SEQUENCE:
        assert send(kafka, f"t{first}", first) == Errors.UNKNOWN_TOPIC_OR_PARTITION
        client.create_topic(f"t{first}")
        check_order(kafka, f"t{first}", first)
    assert send(kafka, "given-up", 0) == Errors.UNKNOWN_TOPIC_OR_PARTITION
    client.create_topic("given-up")
    assert send(kafka, "given-up", 5, epoch=1) == Errors.NONE


def test_too_many_refusals_end_the_connection_after_the_response(broker):
    kafka = broker.kafka()
    assert write_everywhere(kafka, range(8193)) == {Errors.UNKNOWN_TOPIC_OR_PARTITION}
    assert kafka.raw.read_to_end() == b""


@pytest.mark.slow
def test_full_memory_that_refuses_many_others_too(make_broker):
    broker = make_broker("--memory", "32MiB", "--shards", "1")
    client, kafka = broker.client(), broker.kafka()
    client.create_topic("t", 1024)
    client.create_topic("own")
    until(lambda: Errors.NONE not in write_everywhere(kafka, range(1024)))
    assert send(kafka, "own", 0) == Errors.KAFKA_STORAGE_ERROR
    write_everywhere(kafka, range(1024))
    client.delete("/topics/t")
    until(lambda: limit(broker, "used") == 0)
    check_order(kafka, "own")


def test_another_leader_and_too_few_replicas(cluster):
    create_topics(cluster, moved=1, strict=3)
    kafka = cluster[2].kafka()
    assert send(kafka, "moved", 0) == Errors.NOT_LEADER_OR_FOLLOWER
    cluster[1].esk("cluster", "move", "moved", "0", "2", "1", "3", "--wait")
    until(lambda: kafka.produce("moved", batch("probe"))["ErrorCode"] == Errors.NONE)
    check_order(kafka, "moved")

    cluster[3].kill9()
    kafka = cluster.settle()[1].kafka()
    assert send(kafka, "strict", 0) == Errors.NOT_ENOUGH_REPLICAS
    assert cluster[1].client().put("/topics/strict/config", {"min_insync_replicas": 2}).status < 300
    until(lambda: kafka.produce("strict", batch("probe"))["ErrorCode"] == Errors.NONE)
    check_order(kafka, "strict")


@pytest.mark.slow
@pytest.mark.root
def test_a_majority_that_cannot_store(make_disk, make_cluster):
    cluster, disks = fill(make_disk, make_cluster, (160, 64, 64))
    client, kafka = cluster[1].client(), cluster[1].kafka()
    write_until(client, "t", 507)
    until(lambda: kafka.produce("t", batch("probe"))["ErrorCode"] == Errors.KAFKA_STORAGE_ERROR)
    assert send(kafka, "t", 0) != Errors.NONE
    lower_the_retention(client, disks)
    until(lambda: kafka.produce("t", batch("probe"))["ErrorCode"] == Errors.NONE)
    check_order(kafka, "t")
