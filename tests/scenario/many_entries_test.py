# SPDX-License-Identifier: Apache-2.0
"""An admin request waits for a missing majority once, however many entries it has. With a wait of
5 s for each entry, no response here would arrive before the client's timeout."""
import pytest

from harness.access import acl
from harness.kafka_errors import Errors

NAMES = [f"n{i}" for i in range(30)]
RETRIABLE = {Errors.NOT_ENOUGH_REPLICAS, Errors.REQUEST_TIMED_OUT, Errors.NOT_COORDINATOR,
             Errors.COORDINATOR_NOT_AVAILABLE, Errors.NOT_LEADER_OR_FOLLOWER,
             Errors.COORDINATOR_LOAD_IN_PROGRESS, Errors.LEADER_NOT_AVAILABLE}
REQUESTS = {
    ("DescribeTransactions", 0): {"TransactionalIds": NAMES},
    ("DescribeShareGroupOffsets", 0): {"Groups": [
        {"GroupId": name, "Topics": [{"TopicName": "t", "Partitions": [0]}]} for name in NAMES]},
    ("AlterClientQuotas", 0): {"Entries": [
        {"Entity": [{"EntityType": "client-id", "EntityName": name}],
         "Ops": [{"Key": "producer_byte_rate", "Value": 1000}]} for name in NAMES]},
    ("AlterUserScramCredentials", 0): {"Upsertions": [
        {"Name": name, "Mechanism": 1, "Iterations": 4096, "Salt": b"s" * 16,
         "SaltedPassword": b"p" * 32} for name in NAMES]},
    ("CreateAcls", 1): {"Creations": [  # They need 15 entries of the catalogue.
        acl("u" * 190, "Read", "group", f"{i:0190}") for i in range(10_000)]},
    ("CreateTopics", 4): {"Topics": [
        {"Name": name, "NumPartitions": 1, "ReplicationFactor": 3} for name in NAMES]},
    ("AlterPartitionReassignments", 0): {"Topics": 30 * [
        {"Name": "t", "Partitions": [{"Replicas": [3, 2, 1]}]}]},
    ("WriteTxnMarkers", 1): {"Markers": 30 * [
        {"Topics": [{"Name": "t", "PartitionIndexes": [0]}]}]},
    ("DescribeGroups", 5): {"Groups": NAMES},
    ("DeleteGroups", 2): {"GroupsNames": NAMES},
    ("OffsetFetch", 8): {"Groups": [{"GroupId": name} for name in NAMES]},
    ("ConsumerGroupDescribe", 0): {"GroupIds": NAMES},
    ("ShareGroupDescribe", 1): {"GroupIds": NAMES},
}


def errors(value):
    if isinstance(value, list):
        return [code for item in value for code in errors(item)]
    if isinstance(value, dict):
        return [value["ErrorCode"]] if value.get("ErrorCode") else errors(list(value.values()))
    return []


@pytest.mark.slow
def test_a_request_waits_for_a_missing_majority_once_and_delays_no_stop(cluster):
    last = cluster[1]
    last.client().create_topic("t")
    cluster.settle()
    cluster[2].kill9()
    cluster[3].kill9()
    cluster.until(lambda: sum(node["health"] == "dead"
                              for node in cluster.get(last, "/cluster")["nodes"]) == 2)
    probe = last.kafka()
    cluster.until(lambda: len(errors(probe.call("DescribeGroups", 5, Groups=NAMES))) == len(NAMES),
                  "the node has stepped down as a coordinator")

    def send_all():
        clients = {api: last.kafka() for api in REQUESTS}
        for api, kafka in clients.items():
            kafka.send(*api, **REQUESTS[api])
        return clients

    metadata = last.kafka()
    metadata.send("Metadata", 1, Topics=[{"Name": name} for name in NAMES])
    for api, kafka in send_all().items():
        codes = errors(kafka.receive())
        assert len(codes) >= len(NAMES) and set(codes) <= RETRIABLE, (api, set(codes))
    assert len(errors(metadata.receive())) == len(NAMES)
    waiting = send_all()
    waiting["ShareGroupDescribe", 1].receive()
    assert last.stop() == 0
