# SPDX-License-Identifier: Apache-2.0
"""What a node without a majority answers. It cannot tell dead peers from unreachable ones, so
killing them shows the same as a cut; tests/further/cluster_network_test.py makes real cuts."""
import concurrent.futures

import pytest

from harness.broker import pause
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.transactions import Producer


def find_coordinator(broker, group):
    return broker.kafka().call("FindCoordinator", 3, Key=group, KeyType=0)


def describe(kafka, topic):
    answer = kafka.call("Metadata", 9, Topics=[{"Name": topic}])
    return [node["NodeId"] for node in answer["Brokers"]], answer["Topics"][0]["Partitions"]


def await_deaths(cluster, observer, count):
    cluster.until(lambda: count == sum(
        node["health"] == "dead" for node in cluster.get(observer, "/cluster")["nodes"]))


def test_a_node_that_just_died_stays_in_the_metadata_of_librdkafka_as_offline(cluster):
    cluster[1].client().create_topic("t")
    cluster[3].kill9()
    kafka = cluster[1].kafka()  # one connection, so that one shard answers
    kafka.call("ApiVersions", 3, ClientSoftwareName="librdkafka", ClientSoftwareVersion="2.16.2")
    cluster.until(lambda: describe(kafka, "t")[1][0]["OfflineReplicas"])
    nodes, partitions = describe(kafka, "t")
    assert nodes == [1, 2, 3]
    assert partitions[0]["OfflineReplicas"] == [3]
    assert partitions[0]["LeaderId"] != 3


def test_a_node_without_a_majority_sends_clients_away_and_gives_no_stale_answers(cluster):
    cluster[1].client().create_topic("t", 3)
    cluster[1].client().produce("t", {"value": "kept", "partition": 0})
    cluster.settle()
    survivor = cluster.leader("t")
    group = next(name for name in map(str, range(100))
                 if find_coordinator(survivor, name)["NodeId"] == survivor.node)
    leaders = [partition["LeaderId"] for partition in describe(survivor.kafka(), "t")[1]]
    assert survivor.client().post("/topics", {"name": "t", "partitions": 1}).status == 409
    assert survivor.client().delete("/topics/missing").status == 404

    def heartbeat():
        return survivor.kafka().call("Heartbeat", 4, GroupId=group, MemberId="m")["ErrorCode"]

    def read_until_disconnected():
        consumer, ends = survivor.kafka(), []

        def is_closed():
            try:
                ends.append(consumer.fetch("t", 1)["HighWatermark"])
            except (ConnectionError, EOFError):
                return True
            return False

        cluster.until(is_closed, "a disconnect")
        return set(ends)

    assert heartbeat() == Errors.UNKNOWN_MEMBER_ID
    producer = Producer(survivor.kafka(), group)
    others = [broker for broker in cluster if broker is not survivor]
    for broker in others:  # else the second could be elected in place of the first
        pause(broker.process)
    for broker in others:
        broker.kill9()
    await_deaths(cluster, survivor, 2)
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        creation = pool.submit(survivor.client().post, "/topics", {"name": "t", "partitions": 1})
        deletion = pool.submit(survivor.client().delete, "/topics/missing")
        by_kafka = pool.submit(survivor.kafka().call, "CreateTopics", 5, Topics=[
            {"Name": "t", "NumPartitions": 1, "ReplicationFactor": -1}])
        reads = pool.submit(read_until_disconnected)
        nodes, partitions = describe(survivor.kafka(), "t")
        assert nodes == [1, 2, 3]
        assert [partition["LeaderId"] for partition in partitions] == leaders
        assert survivor.kafka().produce("t", batch(b"no"))["ErrorCode"] == \
            Errors.NOT_LEADER_OR_FOLLOWER
        cluster.until(lambda: heartbeat() == Errors.NOT_COORDINATOR,
                      "an idle coordinator's resignation")
        assert find_coordinator(survivor, group)["ErrorCode"] == Errors.COORDINATOR_NOT_AVAILABLE
        librdkafka = survivor.kafka()
        librdkafka.call("ApiVersions", 3, ClientSoftwareName="librdkafka",
                        ClientSoftwareVersion="2.16.2")
        with pytest.raises((ConnectionError, EOFError)):
            for _ in range(4):
                librdkafka.call("FindCoordinator", 2, Key=group, KeyType=0)
        assert producer.send("t", "no") == Errors.NOT_LEADER_OR_FOLLOWER
        assert reads.result() == {1}
        assert (creation.result().status, deletion.result().status) == (503, 503)
        assert by_kafka.result()["Topics"][0]["ErrorCode"] == Errors.NOT_ENOUGH_REPLICAS
    assert survivor.kafka().fetch("t")["HighWatermark"] == 1
    assert survivor.client().values("t") == ["kept"]
