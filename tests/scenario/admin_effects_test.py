# SPDX-License-Identifier: Apache-2.0
"""When one node has answered an admin request, the next listing of any node shows its effect."""
from harness.kafka import batch
from harness.kafka_admin import BROKER, GROUP, TOPIC, alter, create, offset
from harness.kafka_errors import Errors
from harness.maintenance import await_ready
from harness.members import commit, committed
from harness.transactions import Producer

ROUNDS = 3
CLIENT_METRICS = 16


def ask_all(connections, api, version, **fields):
    for kafka in connections:
        kafka.send(api, version, **fields)
    return [kafka.receive() for kafka in connections]


def leaders(connections, topic):
    answers = ask_all(connections, "Metadata", 12, Topics=[{"Name": topic}],
                      AllowAutoTopicCreation=False)
    [found] = {tuple(p["LeaderId"] for p in a["Topics"][0]["Partitions"]) for a in answers}
    assert -1 not in found
    return found


def resources(connections, kind):
    answers = ask_all(connections, "ListConfigResources", 1, ResourceTypes=[kind])
    [found] = {frozenset(row["ResourceName"] for row in a["ConfigResources"]) for a in answers}
    return found


def groups(connections):
    return {row["GroupId"] for a in ask_all(connections, "ListGroups", 5) for row in a["Groups"]}


def replica_counts(connections, topic):
    return [sum(len(row["Partitions"]) for row in a["Results"][0]["Topics"] if row["Name"] == topic)
            for a in ask_all(connections, "DescribeLogDirs", 4, Topics=None)]


def check_configs(nodes, admin, name):
    for kind, key in (GROUP, "consumer.session.timeout.ms"), (CLIENT_METRICS, "interval.ms"):
        assert alter(admin, name, {key: "50000"}, kind) == Errors.NONE
        assert name in resources(nodes, kind)
        assert alter(admin, name, {key: None}, kind) == Errors.NONE
        assert name not in resources(nodes, kind)
    assert alter(admin, name, {"retention.ms": "-1"}) == Errors.NONE
    answers = ask_all(nodes, "DescribeConfigs", 4, Resources=[
        {"ResourceType": TOPIC, "ResourceName": name, "ConfigurationKeys": ["retention.ms"]}])
    assert {a["Results"][0]["Configs"][0]["Value"] for a in answers} == {"-1"}


def check_records(nodes, name):
    leader = nodes[leaders(nodes, name)[0] - 1]
    assert leader.produce(name, batch("a"))["ErrorCode"] == Errors.NONE
    leader.call("DeleteRecords", 2, Topics=[{"Name": name, "Partitions": [{"Offset": 1}]}])
    assert offset(leader, name) == 1
    producer = Producer(leader, name)
    assert producer.send(name, "b") == Errors.NONE
    leader.call("WriteTxnMarkers", 1, Markers=[{
        "ProducerId": producer.id, "ProducerEpoch": producer.epoch,
        "Topics": [{"Name": name, "PartitionIndexes": [0]}]}])
    assert {row["TransactionState"] for a in ask_all(nodes, "ListTransactions", 1)
            for row in a["TransactionStates"]} == {"CompleteAbort"}


def check_deletions(nodes, admin, name):
    coordinator = nodes[admin.call("FindCoordinator", 3, Key=name)["NodeId"] - 1]
    assert commit(coordinator, name, {0: 1}, topic=name) == [Errors.NONE]
    assert groups(nodes) == {name}
    coordinator.call("DeleteGroups", 2, GroupsNames=[name])
    assert groups(nodes) == set()
    assert commit(coordinator, name, {0: 1}, topic=name) == [Errors.NONE]
    admin.call("DeleteTopics", 5, TopicNames=[name])
    assert groups(nodes) == set()
    assert (leaders(nodes, name), committed(coordinator, name)) == ((), {})


def test_the_next_listing_shows_a_change(cluster):
    nodes = [broker.kafka() for broker in cluster]
    assert resources(nodes, BROKER) == {"1", "2", "3"}
    for number in range(ROUNDS):
        admin, name = nodes[number % 3], f"name-{number}"
        create(admin, name)
        assert len(leaders(nodes, name)) == 1
        admin.call("CreatePartitions", 3, Topics=[{"Name": name, "Count": 3, "Assignments": None}])
        assert replica_counts(nodes, name) == [3, 3, 3]
        assert len(leaders(nodes, name)) == 3
        check_configs(nodes, admin, name)
        check_records(nodes, name)
        check_deletions(nodes, admin, name)


def test_the_next_metadata_shows_an_elected_leader(cluster):
    cluster[1].client().create_topic("t", 3 * ROUNDS)
    preferred = leaders([cluster.settle()[1].kafka()], "t")
    await_ready(cluster[3].restart("--lead-delay", "1h"))
    nodes = [broker.kafka() for broker in cluster]
    for number, partition in enumerate(p for p, node in enumerate(preferred) if node == 3):
        answer = nodes[number % 3].call("ElectLeaders", 2, TopicPartitions=[
            {"Topic": "t", "Partitions": [partition]}])
        assert answer["ReplicaElectionResults"][0]["PartitionResult"][0]["ErrorCode"] == Errors.NONE
        assert leaders(nodes, "t")[partition] == 3
