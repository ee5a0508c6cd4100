# SPDX-License-Identifier: Apache-2.0
"""What operators' tools ask of Kafka's protocol: replica assignments, changes of the replication
factor, cluster-wide defaults, replication throttles and client quotas."""
import random
import re
import time

import pytest
from kafka_topics_test import BROKER, TOPIC, create, describe, set_configs
from tier_folder_test import lose

from harness.bucket import COLD, QUICK, freeze
from harness.kafka import batch, records_of
from harness.kafka_errors import Errors

SET, DELETE, APPEND = range(3)
OF_TOPIC, OF_NODE, OF_CLUSTER, BUILT_IN = 1, 2, 3, 5
DEFAULT = None  # the name of the default user or client id


def assigned(kafka, name, *replicas):
    topic = {"Name": name, "NumPartitions": -1, "ReplicationFactor": -1, "Assignments": [
        {"PartitionIndex": p, "BrokerIds": nodes} for p, nodes in enumerate(replicas)][::-1]}
    return kafka.call("CreateTopics", 7, Topics=[topic])["Topics"][0]["ErrorCode"]


def grow(kafka, name, count, *replicas):
    topic = {"Name": name, "Count": count,
             "Assignments": [{"BrokerIds": nodes} for nodes in replicas] or None}
    return kafka.call("CreatePartitions", 3, Topics=[topic])["Results"][0]["ErrorCode"]


def placed(kafka, name):
    (topic,) = kafka.call("Metadata", 9, Topics=[{"Name": name}])["Topics"]
    return [row["ReplicaNodes"] for row in topic["Partitions"]]


def reassign(kafka, name, partition, nodes, **fields):
    answer = kafka.call("AlterPartitionReassignments", 1 if fields else 0, **fields, Topics=[
        {"Name": name, "Partitions": [{"PartitionIndex": partition, "Replicas": nodes}]}])
    return answer["Responses"][0]["Partitions"][0]["ErrorCode"]


def moving(kafka):
    return {(topic["Name"], row["PartitionIndex"]) for topic in
            kafka.call("ListPartitionReassignments", 0, Topics=None)["Topics"]
            for row in topic["Partitions"]}


def edit(kafka, name, configs, kind=BROKER, api="IncrementalAlterConfigs", how=SET, **fields):
    """A value of None deletes the config."""
    rows = [{"Name": key, "Value": value, "ConfigOperation": DELETE if value is None else how}
            for key, value in configs.items()]
    answer = kafka.call(api, 1, **fields,
                        Resources=[{"ResourceType": kind, "ResourceName": name, "Configs": rows}])
    return answer["Responses"][0]["ErrorCode"]


def configs_of(kafka, name, kind):
    return {row["Name"]: (row["Value"], row["ConfigSource"])
            for row in describe(kafka, name, kind)["Configs"]}


def test_partitions_are_placed_as_assigned_and_change_their_factor(make_cluster):
    cluster = make_cluster(4)
    kafka, http = cluster[2].kafka(), cluster[2].client()
    assert assigned(kafka, "one", [3], [3], [1]) == assigned(kafka, "two", [4, 1]) == Errors.NONE
    assert grow(kafka, "one", 4, [3]) == grow(kafka, "two", 2, [3, 2, 1]) == Errors.NONE
    cluster[2].wait_for_event("replication-factor-rounded", topic="two", requested=2, replicas=3)
    assert {assigned(kafka, "bad", [1], [1, 2, 3]), assigned(kafka, "bad", [1, 2, 3, 4]),
            assigned(kafka, "bad", [9]), grow(kafka, "one", 5, [1, 2, 3]),
            grow(kafka, "two", 3, [1]), reassign(kafka, "one", 0, [1, 2, 3, 4])} == {
        Errors.INVALID_REPLICA_ASSIGNMENT}
    cluster.settle()
    assert placed(kafka, "one") == [[3], [3], [1], [3]]
    rounded, exact = placed(kafka, "two")
    assert (rounded[:2], len(rounded), exact) == ([4, 1], 3, [3, 2, 1])

    def settled(name):
        cluster.until(lambda: not moving(kafka))
        cluster.settle()
        return placed(kafka, name)

    http.produce("one", {"value": "kept", "partition": 0})
    assert reassign(kafka, "one", 0, [2, 1, 4], AllowReplicationFactorChange=False) == \
        Errors.INVALID_REPLICATION_FACTOR
    assert reassign(kafka, "one", 0, [2, 1]) == Errors.NONE
    cluster[2].wait_for_event("replication-factor-rounded", topic="one", requested=2)
    assert settled("one") == [[2, 1, 3], [3], [1], [3]]
    assert http.values("one") == ["kept"]
    # The topic's setting applies to all partitions again when it is set.
    assert http.put("/topics/one/config", {"replicas": 1}).status == 200
    cluster.until(lambda: len(placed(kafka, "one")[0]) == 1)

    # The topic's setting follows once all partitions have the new factor.
    for partition, factor in (0, 3), (1, 1):
        assert reassign(kafka, "two", partition, [2]) == Errors.NONE
        assert http.get("/topics/two/config").json["replicas"] == factor
    assert grow(kafka, "two", 3) == Errors.NONE
    *moved, added = settled("two")
    assert (moved, len(added)) == ([[2], [2]], 1)


def test_followers_describe_producers_and_dead_nodes_are_fenced(cluster):
    kafka = cluster[1].kafka()
    assert assigned(kafka, "t", [1, 2, 3]) == assigned(kafka, "alone", [1]) == Errors.NONE
    records = batch(b"a", producer_id=77, epoch=0, sequence=0)
    cluster.until(lambda: kafka.produce("t", records)["ErrorCode"] == Errors.NONE)
    follower = cluster[2].kafka()

    def described(name):
        answer = follower.call("DescribeProducers", 0,
                               Topics=[{"Name": name, "PartitionIndexes": [0]}])
        row = answer["Topics"][0]["Partitions"][0]
        return row["ErrorCode"], [producer["ProducerId"] for producer in row["ActiveProducers"]]

    cluster.until(lambda: described("t") == (Errors.NONE, [77]))
    assert described("alone") == (Errors.NOT_LEADER_OR_FOLLOWER, [])

    cluster[3].kill9()
    cluster.settle()
    brokers = kafka.call("DescribeCluster", 2, IncludeFencedBrokers=True)["Brokers"]
    assert {row["BrokerId"]: row["IsFenced"] for row in brokers} == {1: False, 2: False, 3: True}
    assert assigned(kafka, "dead", [3]) == Errors.INVALID_REPLICA_ASSIGNMENT
    assert assigned(kafka, "mostly", [3, 1, 2]) == Errors.NONE
    assert cluster.leader("mostly").node != 3


def test_without_authentication_delegation_tokens_are_not_allowed(broker):
    kafka = broker.kafka()
    assert {kafka.call(f"{verb}DelegationToken", version)["ErrorCode"] for version in (0, 2)
            for verb in ("Create", "Renew", "Expire", "Describe")} == {
        Errors.DELEGATION_TOKEN_REQUEST_NOT_ALLOWED}
    answer = kafka.call("ApiVersions", 3, ClientSoftwareName="a", ClientSoftwareVersion="1")
    levels = {row["Name"]: row["MaxVersionLevel"] for row in answer["FinalizedFeatures"]}
    assert levels["metadata.version"] == 33


def test_cluster_defaults_apply_to_every_topic_without_its_own_value(broker):
    kafka, http = broker.kafka(), broker.client()
    create(kafka, "old", configs={"segment.bytes": "4096"})
    create(kafka, "own", configs={"segment.bytes": "4096", "retention.bytes": "-1"})
    for name in ("old", "own") * 3:
        kafka.produce(name, batch(bytes(3000)))
    defaults = {"log.retention.bytes": "1", "message.max.bytes": "2000"}
    assert edit(kafka, "", defaults, ValidateOnly=True) == Errors.NONE
    assert configs_of(kafka, "", BROKER) == {}
    assert edit(kafka, "", defaults) == Errors.NONE
    assert http.post("/admin/run-retention").status == 200
    assert [kafka.fetch(name)["ErrorCode"] for name in ("old", "own")] == [
        Errors.OFFSET_OUT_OF_RANGE, Errors.NONE]
    assert http.post("/topics", {"name": "new", "partitions": 1}).status == 201

    for end in broker.kill9, broker.stop:
        end()
        kafka = broker.start().kafka()
        assert configs_of(kafka, "", BROKER) == {
            name: (value, OF_CLUSTER) for name, value in defaults.items()}
        assert configs_of(kafka, "1", BROKER)["message.max.bytes"] == ("2000", OF_CLUSTER)
        assert [configs_of(kafka, name, TOPIC)["retention.bytes"] for name in ("new", "own")] == [
            ("1", OF_CLUSTER), ("-1", OF_TOPIC)]
        assert kafka.produce("new", batch(bytes(3000)))["ErrorCode"] == Errors.MESSAGE_TOO_LARGE
        assert broker.client().get("/topics/new/config").json["retention_bytes"] == 1

    assert edit(kafka, "", {"log.retention.bytes": "1"}, api="AlterConfigs") == Errors.NONE
    assert configs_of(kafka, "new", TOPIC)["max.message.bytes"] == ("1048588", BUILT_IN)
    assert kafka.produce("new", batch(bytes(3000)))["ErrorCode"] == Errors.NONE


def test_defaults_and_topics_cannot_contradict_each_other(broker):
    kafka = broker.kafka()
    create(kafka, "t", configs={"max.compaction.lag.ms": "100"})
    for wrong in ({"log.cleaner.min.compaction.lag.ms": "101"}, {"log.retention.ms": "soon"},
                  {"log.retention.ms": "5", "node.id": "2"},
                  {"leader.replication.throttled.rate": "-1"},
                  {"leader.replication.throttled.rate": str(2**63)}):
        assert edit(kafka, "", wrong) == Errors.INVALID_REQUEST
    assert configs_of(kafka, "", BROKER) == {}
    assert edit(kafka, "", {"log.cleaner.min.compaction.lag.ms": "100"}) == Errors.NONE
    assert edit(kafka, "t", {"max.compaction.lag.ms": "99"}, TOPIC) == Errors.INVALID_CONFIG
    assert create(kafka, "u", configs={"max.compaction.lag.ms": "99"})["ErrorCode"] == \
        Errors.INVALID_CONFIG


def test_a_restore_from_tiered_storage_brings_the_defaults(make_broker, data_root):
    options = "--tier", f"file://{data_root / 'store'}", *QUICK
    lost = make_broker(*options)
    assert edit(lost.kafka(), "", {"log.retention.ms": "-1"}) == Errors.NONE
    lost.client().create_topic("t", **COLD)
    assert edit(lost.kafka(), "", {"log.cleanup.policy": "compact"}) == Errors.INVALID_REQUEST
    freeze(lost.client(), 0, 8)
    lose(lost, data_root / "store")
    heir = make_broker(*options, start=False).start_recovered()
    assert configs_of(heir.kafka(), "t", TOPIC)["retention.ms"] == ("-1", OF_CLUSTER)


def test_a_cleanup_policy_is_returned_as_it_was_written(broker):
    kafka = broker.kafka()
    policies = "delete,compact", "compact,delete"
    for name, policy in zip("ab", policies, strict=True):
        create(kafka, name, configs={"cleanup.policy": policy})
        assert broker.client().put(f"/topics/{name}/config", {"retention_ms": 5}).json[
            "cleanup_policy"] == "compact,delete"
    create(kafka, "c")
    assert edit(kafka, "c", {"cleanup.policy": "compact"}, TOPIC, how=APPEND) == Errors.NONE
    broker.restart()
    assert [set_configs(broker.kafka(), name)["cleanup.policy"] for name in "abc"] == [
        *policies, "delete,compact"]


@pytest.mark.parametrize(("side", "node"), [("leader", 1), ("follower", 2)])
def test_a_throttle_limits_the_copying_of_the_listed_replicas(cluster, side, node):
    kafka, throttled = cluster[1].kafka(), cluster[node].kafka()
    value = random.Random(1).randbytes(100_000)
    assert assigned(kafka, "t", [1], [1], [1]) == Errors.NONE
    for partition in range(3):
        assert kafka.produce("t", batch(value), partition)["ErrorCode"] == Errors.NONE
    rate = f"{side}.replication.throttled.rate"
    replicas = {f"{side}.replication.throttled.replicas": f"0:{node},1:3,2:{node}"}
    assert edit(kafka, "t", replicas, TOPIC) == Errors.NONE
    assert edit(throttled, str(node), {rate: "100"}) == Errors.NONE
    assert configs_of(throttled, str(node), BROKER)[rate] == ("100", OF_NODE)
    assert reassign(kafka, "t", 0, [2, 1, 3]) == reassign(kafka, "t", 1, [2]) == Errors.NONE
    cluster.until(lambda: ("t", 1) not in moving(kafka))
    assert moving(kafka) == {("t", 0)}

    # Cancelling restores the replication factor.
    assert reassign(kafka, "t", 0, None) == Errors.NONE
    assert reassign(kafka, "t", 0, [2], AllowReplicationFactorChange=False) == Errors.NONE

    # Both copies share the cluster's rate, which applies once the node has none of its own.
    assert edit(kafka, "", {rate: "200000"}) == reassign(kafka, "t", 2, [2]) == Errors.NONE
    began = time.monotonic()
    assert edit(throttled, str(node), {rate: None}) == Errors.NONE
    cluster.until(lambda: not moving(kafka))
    assert time.monotonic() - began > 0.6  # 200 kB less the first grants; load only adds to it
    for partition in range(3):
        fetched = cluster.leader("t", partition).kafka().fetch("t", 0, partition)
        assert [record["value"] for record in records_of(fetched["Records"])] == [value]


def test_a_replica_that_catches_up_shows_the_remaining_bytes_and_time(cluster):
    kafka = cluster[1].kafka()
    assert assigned(kafka, "t", [1, 2, 3]) == Errors.NONE
    assert edit(kafka, "t", {"follower.replication.throttled.replicas": "*"}, TOPIC) == Errors.NONE
    assert edit(kafka, "", {"follower.replication.throttled.rate": "1000"}) == Errors.NONE
    cluster.settle()[3].kill9()
    cluster[1].client().produce("t", "x" * 900_000, "y")
    cluster.until(lambda: len({row["applied_index"]
                               for row in cluster.replicas("t").values()}) == 1)
    for node in 1, 2:  # After a restart, the records are only in files.
        cluster[node].restart()
    cluster[3].start()
    row, = cluster.until(lambda: [row for row in cluster.get(cluster[2], "/cluster")["catching_up"]
                                  if row["topic"] == "t" and row.get("remaining_seconds", 0) > 600])
    assert 800_000 < row["remaining_bytes"] < 901_000
    cluster.until(lambda: re.search(r"CATCHING UP.*SECONDS\nt +0 +\d+ +\d+ +\d+\n",
                                    cluster[2].esk("cluster", "nodes", check=False).stdout))


def set_quota(kafka, entity, **rates):
    ops = [{"Key": f"{who}_byte_rate", "Value": rate or 0, "Remove": rate is None}
           for who, rate in rates.items()]
    parts = [{"EntityType": kind, "EntityName": name} for kind, name in entity.items()]
    return kafka.call("AlterClientQuotas", 1,
                      Entries=[{"Entity": parts, "Ops": ops}])["Entries"][0]["ErrorCode"]


def delay_s(broker, client_id, secret=None, size=1000):
    """Produces on a new connection; returns how long the broker would hold that connection."""
    kafka = broker.kafka()
    kafka.client_id = client_id
    if secret:
        kafka.call("SaslHandshake", 1, Mechanism="PLAIN")
        kafka.call("SaslAuthenticate", 2, AuthBytes=f"\0any\0{secret}")
    data = [{"Name": "t", "PartitionData": [{"Index": 0, "Records": batch(bytes(size))}]}]
    return kafka.call("Produce", 9, Acks=1, TopicData=data)["ThrottleTimeMs"] / 1000


def test_each_client_id_has_one_budget_over_all_connections(broker):
    kafka = broker.kafka()
    create(kafka, "t")
    assert set_quota(kafka, {"client-id": DEFAULT}, producer=10) == Errors.NONE
    assert set_quota(kafka, {"client-id": "fast"}, producer=1 << 30, consumer=5) == Errors.NONE
    for end in broker.kill9, broker.stop:
        end()
        broker.start()
        assert [round(delay_s(broker, name) / 107) for name in ("a", "a", "b", "fast")] == [
            1, 2, 1, 0]
    kafka = broker.kafka()
    kafka.client_id = "fast"
    asked = [{"Topic": "t", "Partitions": [{"PartitionMaxBytes": 1 << 20}]}]
    assert kafka.call("Fetch", 12, ReplicaId=-1, Topics=asked)["ThrottleTimeMs"] > 100_000
    assert set_quota(broker.kafka(), {"client-id": DEFAULT}, producer=None) == Errors.NONE
    assert delay_s(broker, "a") == 0


def test_the_most_specific_quota_applies(make_broker):
    broker = make_broker("--auth", "required")
    broker.admin().create_topic("t")
    secret = broker.admin().post("/admin/keys", {
        "name": "alice", "acls": [{"action": "write", "topic_prefix": "t"}]}).json["secret"]
    admin = broker.kafka()
    admin.call("SaslHandshake", 1, Mechanism="PLAIN")
    admin.call("SaslAuthenticate", 2, AuthBytes=f"\0admin\0{broker.bootstrap_key()}")
    clients = {}, {"client-id": DEFAULT}, {"client-id": "app"}
    entities = [user | client for user in ({}, {"user": DEFAULT}, {"user": "alice"})
                for client in clients][1:]
    for step, entity in enumerate(entities, 1):
        assert set_quota(admin, entity, producer=10 * step) == Errors.NONE
        assert round(len(batch(bytes(30000))) / 10 / delay_s(broker, "app", secret, 30000)) == step


def test_a_plan_may_move_the_offsets_and_cancelling_restores_order_and_pins(make_cluster):
    cluster = make_cluster(4)
    kafka, http, view = cluster[1].kafka(), cluster[1].client(), "__consumer_offsets"
    throttle = "follower.replication.throttled.replicas"
    assert assigned(kafka, "t", [1, 3, 2]) == Errors.NONE
    cluster.settle()
    http.produce("t", random.Random(1).randbytes(100_000).hex())
    assert edit(kafka, "", {"follower.replication.throttled.rate": "100"}) == Errors.NONE
    assert edit(kafka, "t", {throttle: "0:4"}, TOPIC) == Errors.NONE

    def cancel(*plans):
        for nodes in (*plans, None):
            assert reassign(kafka, "t", 0, nodes) == Errors.NONE
        assert all(("t", 0) not in moving(broker.kafka()) for broker in cluster)
        (row,) = http.get("/cluster/topics/t").json["partitions"]
        return row["replicas"], row["pinned"]

    assert cancel([2, 4, 1], [4, 2, 3]) == cancel([4]) == ([1, 3, 2], True)
    assert reassign(kafka, "t", 0, None) == Errors.NO_REASSIGNMENT_IN_PROGRESS
    assert edit(kafka, view, {throttle: "0:4"}, TOPIC) == Errors.NONE
    nodes = [node for node in (4, 3, 2, 1) if node != placed(kafka, view)[0][0]]
    assert reassign(kafka, view, 0, nodes) == Errors.NONE
    cluster.until(lambda: placed(kafka, view)[0] == nodes)
    assert edit(kafka, view, {throttle: None}, TOPIC) == Errors.NONE
    assert edit(kafka, view, {"retention.ms": "1"}, TOPIC) == Errors.INVALID_CONFIG
    cluster[1].esk("cluster", "move", view, "0")
    cluster[1].esk("cluster", "move", "t", "0")
    assert reassign(kafka, "t", 0, [4, 2, 3]) == reassign(kafka, "t", 0, None) == Errors.NONE
    assert not http.get("/cluster/topics/t").json["partitions"][0]["pinned"]


def test_a_single_broker_accepts_a_plan_and_an_election_for_the_offsets(broker):
    kafka, view = broker.kafka(), "__consumer_offsets"
    assert reassign(kafka, view, 0, [1]) == Errors.NONE
    assert reassign(kafka, view, 999, [1]) == Errors.UNKNOWN_TOPIC_OR_PARTITION
    (result,) = kafka.call("ElectLeaders", 2, TopicPartitions=[
        {"Topic": view, "Partitions": [0]}])["ReplicaElectionResults"]
    assert result["PartitionResult"][0]["ErrorCode"] == Errors.ELECTION_NOT_NEEDED
