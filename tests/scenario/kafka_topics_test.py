# SPDX-License-Identifier: Apache-2.0
"""Topics, configs and the cluster through the Kafka door: every version, and what Kafka cannot
judge (other doors, keys, restarts). Its own judgement is in kafka_agreed_test.py."""
from data.stored import Stored
from harness.broker import ROOT
from harness.es01 import Es01Client
from harness.kafka import versions
from harness.kafka_errors import Errors

TOPIC, BROKER = 2, 4


def metadata(kafka, *names, version=12, create=False, **fields):
    return kafka.call("Metadata", version, Topics=[{"Name": name} for name in names],
                      AllowAutoTopicCreation=create, **fields)["Topics"]


def pairs(configs):
    return [{"Name": name, "Value": value} for name, value in configs.items()]


def create(kafka, name, partitions=1, configs=None, version=7):
    topic = {"Name": name, "NumPartitions": partitions, "ReplicationFactor": 1,
             "Configs": pairs(configs or {})}
    return kafka.call("CreateTopics", version, Topics=[topic])["Topics"][0]


def grow(kafka, name, count, version=3):
    topics = [{"Name": name, "Count": count, "Assignments": None}]
    return kafka.call("CreatePartitions", version, Topics=topics)["Results"][0]["ErrorCode"]


def delete(kafka, name, version=6):
    answer = kafka.call("DeleteTopics", version, TopicNames=[name], Topics=[{"Name": name}])
    return answer["Responses"][0]["ErrorCode"]


def describe(kafka, name, kind=TOPIC, version=4):
    resource = {"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": None}
    return kafka.call("DescribeConfigs", version, Resources=[resource], IncludeSynonyms=True,
                      IncludeDocumentation=True)["Results"][0]


def set_configs(kafka, name, version=4):
    return {c["Name"]: c["Value"] for c in describe(kafka, name, version=version)["Configs"]
            if (c["ConfigSource"] == 1 if version else not c["IsDefault"])}


def alter(kafka, name, configs, api="IncrementalAlterConfigs", version=1, kind=TOPIC):
    resource = {"ResourceType": kind, "ResourceName": name, "Configs": pairs(configs)}
    return kafka.call(api, version, Resources=[resource])["Responses"][0]["ErrorCode"]


def test_metadata_creates_and_lists_in_every_version(make_broker):
    broker = make_broker("--auto-create-topics", "3")
    kafka = broker.kafka()
    for version in versions("Metadata"):
        [topic] = metadata(kafka, f"t{version}", version=version, create=True)
        assert [(p["PartitionIndex"], p["LeaderId"], p["IsrNodes"]) for p in topic["Partitions"]] \
            == [(p, 1, [1]) for p in range(3)]
        answer = kafka.call("Metadata", version, Topics=None if version else [])
        assert [t["Name"] for t in answer["Topics"]] == [
            *sorted(f"t{v}" for v in range(version + 1)), "__consumer_offsets"]
        assert [f"{b['Host']}:{b['Port']}" for b in answer["Brokers"]] == [broker.door("kafka")]
    assert broker.client().get("/topics/t0/config").json["partitioner"] == "murmur2"
    assert metadata(kafka, "__transaction_state", create=True)[0]["ErrorCode"] == \
        Errors.UNKNOWN_TOPIC_OR_PARTITION
    many = [f"many{i}" for i in range(36)]
    assert [t["ErrorCode"] for t in metadata(kafka, *many, create=True)] == \
        [Errors.NONE] * 34 + [Errors.UNKNOWN_TOPIC_OR_PARTITION] * 2
    assert {t["ErrorCode"] for t in metadata(kafka, *many, create=True)} == {Errors.NONE}


def test_no_topic_is_created_when_that_is_off(make_broker):
    kafka = make_broker("--auto-create-topics", "0").kafka()
    assert metadata(kafka, "t", create=True)[0]["ErrorCode"] == Errors.UNKNOWN_TOPIC_OR_PARTITION
    assert create(kafka, "t", -1)["NumPartitions"] == 1


def test_topics_are_made_changed_and_deleted_in_every_version(broker, client):
    kafka = broker.kafka()
    for version in versions("CreateTopics"):
        assert create(kafka, f"t{version}", 2, {"retention.ms": "5"}, version)["ErrorCode"] == \
            Errors.NONE
        assert create(kafka, f"t{version}", version=version)["ErrorCode"] == \
            Errors.TOPIC_ALREADY_EXISTS
    for version in versions("CreatePartitions"):
        assert [grow(kafka, "t0", 3 + version, version) for _ in range(2)] == [
            Errors.NONE, Errors.INVALID_PARTITIONS]
    assert len(client.get("/topics/t0").json["partitions"]) == 6
    for version in versions("DescribeConfigs"):
        assert set_configs(kafka, "t0", version) == {"retention.ms": "5"}
    for version in versions("IncrementalAlterConfigs"):
        assert alter(kafka, "t0", {"flush.ms": str(version)}, version=version) == Errors.NONE
        assert set_configs(kafka, "t0") == {"retention.ms": "5", "flush.ms": str(version)}
    for version in versions("AlterConfigs"):
        assert alter(kafka, "t0", {"segment.ms": f"1{version}"}, "AlterConfigs", version) == \
            Errors.NONE
        assert set_configs(kafka, "t0") == {"segment.ms": f"1{version}"}
    assert client.get("/topics/t0/config").json["partitioner"] == "murmur2"
    for version in versions("DeleteTopics"):
        assert [delete(kafka, f"t{version}", version) for _ in range(2)] == [
            Errors.NONE, Errors.UNKNOWN_TOPIC_OR_PARTITION]
    assert client.get("/topics").json["topics"] == [{"name": "t7", "partitions": 2}]


def test_log_dirs_and_quorum_tell_what_http_tells(broker, client):
    kafka = broker.kafka()
    client.create_topic("t")
    client.produce("t", "v" * 1000)
    size = client.get("/topics/t").json["partitions"][0]["size_bytes"]
    for version in versions("DescribeLogDirs"):
        [folder] = kafka.call("DescribeLogDirs", version, Topics=None)["Results"]
        assert folder["LogDir"] == str(broker.data_dir)
        assert folder["Topics"][0]["Partitions"][0]["PartitionSize"] == size
    [internal] = kafka.call("Metadata", 12, Topics=[{"Name": "__consumer_offsets"}])["Topics"]
    asked = [{"Topic": internal["Name"], "Partitions": [0]}]
    assert [len(kafka.call("DescribeLogDirs", 4, Topics=topics)["Results"][0]["Topics"][-1]
                ["Partitions"]) for topics in (None, asked)] == [len(internal["Partitions"]), 1]
    assert folder["Topics"][-1]["Name"] == internal["Name"]
    assert folder["TotalBytes"] >= folder["UsableBytes"] > 0
    for version in versions("AlterReplicaLogDirs"):
        answer = kafka.call("AlterReplicaLogDirs", version, Dirs=[
            {"Path": path, "Topics": [{"Name": "t", "Partitions": [0]}]}
            for path in (folder["LogDir"], "/elsewhere")])
        assert [r["Partitions"][0]["ErrorCode"] for r in answer["Results"]] == [
            Errors.NONE, Errors.LOG_DIR_NOT_FOUND]
    catalogue = client.get("/raft").json["partitions"][0]
    for version in versions("DescribeQuorum"):
        asked = [{"TopicName": "__cluster_metadata", "Partitions": [{}]}]
        quorum = kafka.call("DescribeQuorum", version, Topics=asked)["Topics"][0]["Partitions"][0]
        assert quorum["LeaderEpoch"] == catalogue["term"]
        assert quorum["HighWatermark"] == catalogue["commit_index"]


def test_settings_are_the_same_through_every_door(broker, client):
    kafka = broker.kafka()
    create(kafka, "t", configs={"min.cleanable.dirty.ratio": "0.01", "preallocate": "true"})
    broker.esk("topic", "config", "t", "max_message_bytes=2MiB", "min_insync_replicas=2")
    config = client.put("/topics/t/config", {"timestamp_type": "LogAppendTime"}).json
    assert dict(list(config.items())[7:]) == {
        "max_message_bytes": 2 << 20, "timestamp_type": "LogAppendTime", "min_insync_replicas": 2,
        "min_cleanable_dirty_ratio": 0.01}
    assert set_configs(kafka, "t") == {
        "max.message.bytes": "2097152", "message.timestamp.type": "LogAppendTime",
        "min.insync.replicas": "2", "min.cleanable.dirty.ratio": "0.01", "preallocate": "true"}
    assert "0.25" in broker.esk("topic", "config", "t", "min_cleanable_dirty_ratio=.25").stdout
    for bad in ({"min_cleanable_dirty_ratio": 1.5}, {"min_cleanable_dirty_ratio": "1"},
                {"preallocate": True}, {"compression_type": "brotli"}, {"cleanup_policy": ""}):
        assert next(iter(bad)) in client.put("/topics/t/config", bad).error
    assert all(config["Documentation"] for config in describe(kafka, "t")["Configs"])
    assert create(kafka, "u", configs={"x" + "é" * 200: "1"})["ErrorCode"] == Errors.INVALID_CONFIG


def test_the_broker_s_configs_are_its_options(make_broker):
    kafka = make_broker("--auto-create-topics", "4", "--kafka-idle-timeout", "2m",
                        "--kafka-session-lifetime", "1h").kafka()
    configs = describe(kafka, "1", BROKER)["Configs"]
    assert all(config["ReadOnly"] == (config["ConfigSource"] == 4) for config in configs)
    assert {(c["Name"], c["Value"]) for c in configs} >= {
        ("num.partitions", "4"), ("connections.max.idle.ms", "120000"),
        ("connections.max.reauth.ms", "3600000"), ("log.retention.ms", "-1")}
    assert alter(kafka, "1", {"log.retention.ms": "1"}, kind=BROKER) == Errors.INVALID_REQUEST


def test_ids_and_configs_survive_a_kill_and_epochs_rise(broker):
    kafka = broker.kafka()
    configs = {"leader.replication.throttled.replicas": "0:1,1:1", "retention.ms": "604800000"}
    first = create(kafka, "t")["TopicId"]
    delete(kafka, "t")
    second = create(kafka, "t", configs=configs)["TopicId"]
    before = kafka.call("Metadata", 12, Topics=None)
    broker.kill9()
    kafka = broker.start().kafka()
    grow(kafka, "t", 2)
    after = kafka.call("Metadata", 12, Topics=[{"TopicId": first}, {"TopicId": second}])
    assert after["ClusterId"] == before["ClusterId"] and len(after["ClusterId"]) == 22
    assert [(t["ErrorCode"], t["Name"]) for t in after["Topics"]] == [
        (Errors.UNKNOWN_TOPIC_ID, None), (Errors.NONE, "t")]
    epoch = before["Topics"][0]["Partitions"][0]["LeaderEpoch"]
    assert [p["LeaderEpoch"] for p in after["Topics"][1]["Partitions"]] == [epoch + 1, epoch]
    assert set_configs(kafka, "t") == configs


def test_a_folder_of_an_earlier_release_gets_ids_once(make_broker, data_root, monkeypatch):
    Stored(ROOT / "tests" / "data" / "v1").unpack(data_root / "old", monkeypatch)
    broker = make_broker(data_dir=data_root / "old")

    def ids():
        answer = broker.kafka().call("Metadata", 12, Topics=None)
        return [answer["ClusterId"], *(topic["TopicId"] for topic in answer["Topics"])]
    first = ids()
    assert len({"", bytes(16), *first}) == len(first) + 2 > 4
    broker.kill9()
    broker.start("--shards", "5")
    assert ids() == first


def test_the_longest_name_is_read_through_every_door(make_broker):
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    name, client = "n" * 249, broker.client()
    assert [create(broker.kafka(), n)["ErrorCode"] for n in (name, name + "n")] == [
        Errors.NONE, Errors.INVALID_TOPIC_EXCEPTION]
    assert "1 to 200" in client.post("/topics", {"name": name[:201]}).error
    client.produce(name, "a")
    with Es01Client(broker.door("binary")) as binary:
        binary.produce(name, "b")
        assert len(binary.values(name)) == 2
    joined = client.post("/groups/g/join", {"topics": [name]}).json
    assert joined["assignment"] == [{"topic": name, "partition": 0}]
    assert name.encode() in client.get("/metrics").body
    assert name in broker.esk("topic", "list").stdout
    broker.restart()
    assert broker.client().values(name) == ["a", "b"]
    assert broker.client().delete(f"/topics/{name}").status == 200


def test_changes_are_in_the_audit_trail(broker):
    kafka = broker.kafka()
    metadata(kafka, "t", create=True)
    metadata(kafka, "t", create=True)
    create(kafka, "t")
    kafka.call("DeleteTopics", 5, TopicNames=["none", "other", "t"])
    broker.wait_for_event("audit", operation="DeleteTopics", status=200)
    assert [(e["operation"], e["target"], e["status"]) for e in broker.events("audit")] == [
        ("Metadata", "t", 200), ("CreateTopics", "t", 409), ("DeleteTopics", "none", 404),
        ("DeleteTopics", "t", 200)]


def test_the_brokers_configs_name_its_listener(broker):
    asked = {"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": ["advertised.listeners"]}
    told = broker.kafka().call("DescribeConfigs", 4, Resources=[asked])["Results"][0]["Configs"]
    assert told[0]["Value"] == f"PLAINTEXT://{broker.door('kafka')}"
