# SPDX-License-Identifier: Apache-2.0
"""Each topic setting binds exactly the paths in its column `binds` (topic_settings.toml).

Each path writes the same records to two topics that differ only in the setting. The setting binds
the path if the two topics then differ.
"""
import contextlib
import dataclasses
import re
import time
import tomllib

import pytest
from schema_records_test import framed, in_base64, register
from schema_validation_test import over_http

from harness import es01
from harness.broker import ROOT
from harness.dead_letters import COPY, NAME
from harness.kafka import KafkaClient, batch, batches, records_of
from harness.kafka_errors import Errors
from harness.scripted_source import Log, ScriptedSource, await_partition, stored
from harness.waiting import attempts, until

TABLE = tomllib.loads((ROOT / "definitions/topic_settings.toml").read_text("utf-8"))["setting"]
SETTINGS = {row["name"]: row for row in TABLE if row.get("binds")}
GZIP, CODEC_AND_TIMESTAMP_TYPE = 1, 0x0F
MINUTE_MS = 60000
SCHEMA = {"type": "record", "name": "Job", "fields": []}
WITH_SCHEMA = framed(1, b"")  # A new registry's first schema has the id 1.


@dataclasses.dataclass
class Probe:
    """A value of a setting, and records that the value affects."""
    value: object
    records: tuple = ({"key": b"k", "value": b"v"},)
    base: dict = dataclasses.field(default_factory=dict)  # The settings of both topics.
    ahead_ms: int = -MINUTE_MS  # The records' timestamp minus the current time.
    attributes: int = 0  # Of a Kafka batch.
    partitions: int = 1
    needs_lost_node: bool = False


PROBES = {
    "cleanup_policy": Probe("compact", ({"value": b"no key"}, {"key": b"k", "value": b""})),
    "partitioner": Probe("murmur2", tuple({"key": bytes([key]), "value": b"v"} for key in b"abcd"),
                         partitions=3),
    "max_message_bytes": Probe(1000, ({"value": bytes(2000)},)),
    "max_decompressed_message_bytes": Probe(1000, ({"value": bytes(2000)},), attributes=GZIP),
    "timestamp_type": Probe("LogAppendTime"),
    "timestamp_before_max_ms": Probe(1000),
    "timestamp_after_max_ms": Probe(1000, ahead_ms=30 * MINUTE_MS),
    "compression_type": Probe("gzip", ({"value": bytes(2000)},)),
    "min_insync_replicas": Probe(3, needs_lost_node=True),
    "schema_validation": Probe("id"),
    "key_schema_validation": Probe("id"),
    "subject_name_strategy": Probe(
        "topic_name", ({"value": WITH_SCHEMA},),
        {"schema_validation": "id", "subject_name_strategy": "record_name"}),
    "key_subject_name_strategy": Probe(
        "topic_name", ({"key": WITH_SCHEMA, "value": b"v"},),
        {"key_schema_validation": "id", "key_subject_name_strategy": "record_name"}),
    "errors_deadletterqueue_group_enable": Probe(False),
}


class Topic:
    """The target of one path, with or without a probe's value."""

    def __init__(self, setting, path, has_value):
        self.setting, self.path, self.probe = setting, path, PROBES[setting]
        self.name = f"dlq.{setting}.{path}.{has_value}"
        self.partitions = 1 if path == "mirror" else self.probe.partitions
        self.config = {"errors_deadletterqueue_group_enable": True} | self.probe.base
        self.config |= {setting: self.probe.value} if has_value else {}
        self.timestamp_ms = int(time.time() * 1000) + self.probe.ahead_ms
        self.records = [record | {"timestamp": self.timestamp_ms} for record in self.probe.records]
        self.log = Log()  # The source's log, if the topic is mirrored.

    def contents(self, nodes):
        found = []
        for partition in range(self.partitions):
            answer = nodes.at_leader(KafkaClient.fetch, self.name, 0, partition)
            assert answer["ErrorCode"] == Errors.NONE
            found += [(partition, head["attributes"] & CODEC_AND_TIMESTAMP_TYPE, record["key"],
                       record["value"], record["timestamp"] == self.timestamp_ms)
                      for head in batches(answer["Records"])
                      for record in records_of(head["bytes"])]
        return found


def write_kafka(nodes, topic):
    for record in topic.records:
        nodes.at_leader(KafkaClient.produce, topic.name,
                        batch(record, attributes=topic.probe.attributes))


def write_http(nodes, topic):
    for record in topic.records:
        fields = {name: in_base64(record[name]) for name in ("key", "value") if name in record}
        body = {"encoding": "base64", "records": [fields | {"timestamp_ms": topic.timestamp_ms}]}
        assert nodes.client.post(f"/topics/{topic.name}/produce", body).status < 500


def write_es01(nodes, topic):
    with es01.Es01Client(nodes.broker.door("binary")) as client:
        for record in topic.records:
            with contextlib.suppress(es01.Es01Error):
                client.produce(topic.name, es01.record(record["value"], record.get("key")))


def write_dead_letters(nodes, topic):
    """The probe's records are jobs in a topic that has the setting's name."""
    client, group = nodes.client, f"/groups/{topic.name}"
    if client.put(f"{group}/config", {NAME: topic.name, COPY: True}).status == 400:
        return None
    taken = client.post(f"{group}/take", {"topic": topic.setting, "max_records": 100}).json
    assert len(taken["records"]) == len(topic.records)
    assert client.post(f"{group}/ack", {"lease": taken["lease"], "action": "reject"}).status == 200
    # In a cluster, a change of leader also blocks dead letters for a while.
    return lambda: until(
        lambda: client.get(f"{group}/queue").json.get("dead") == len(topic.records) or
        (not nodes.cluster and nodes.broker.events("dead-letters-blocked", group=topic.name)))


def write_mirror(nodes, topic):
    topic.log.batches = [stored(offset, record, attributes=topic.probe.attributes)
                         for offset, record in enumerate(topic.records)]
    return lambda: await_partition(nodes.client, topic.name, copied_offset=len(topic.records))


# A path that writes in the background returns a function that waits for the outcome.
PATHS = {"kafka": write_kafka, "http": write_http, "es01": write_es01,
         "dead_letters": write_dead_letters, "mirror": write_mirror}


def create_mirrored(client, source, topics):
    """Each topic gets its settings from the source, or directly if a mirror does not copy them."""
    names = {row["name"]: row.get("kafka") for row in TABLE
             if row["mirrored"] in ("always", "unless_default")}
    names["partitioner"] = "esker.partitioner"
    for topic in topics:
        topic.log.config = {names[name]: str(value) for name, value in
                            ({"partitioner": "fnv1a"} | topic.config).items() if names.get(name)}
        source.logs[topic.name] = topic.log
    source.mirror_into(client)
    for topic in topics:
        await_partition(client, topic.name, state="following")
        own = {name: value for name, value in topic.config.items() if not names.get(name)}
        assert client.put(f"/topics/{topic.name}/config", own).status == 200
        config = client.get(f"/topics/{topic.name}").json["config"]
        assert config | topic.config == config


class Nodes:
    """A single broker, or a cluster that loses a node before the records are written."""

    def __init__(self, broker=None, cluster=None):
        self.cluster, self.broker = cluster, broker or cluster[1]
        self.client = self.broker.client()

    def at_leader(self, call, topic, *arguments):
        """Returns the response of the topic's leader to a call of a KafkaClient."""
        for _ in attempts(f"a leader of {topic}"):
            leader = self.cluster.leader(topic) if self.cluster else self.broker
            with contextlib.closing(leader.kafka()) as kafka:
                answer = call(kafka, topic, *arguments)
            if answer["ErrorCode"] != Errors.NOT_LEADER_OR_FOLLOWER:
                break
        return answer

    def prepare(self):
        if self.cluster:
            self.cluster.settle()
            self.cluster[3].kill9()
            self.cluster.settle()


def test_every_setting_that_binds_produces_has_a_probe():
    assert PROBES.keys() == SETTINGS.keys()


def test_the_code_of_the_paths_reads_no_setting_that_claims_to_bind_none():
    read = set()
    for pattern in ("server/kafka/records/*.c", "server/http/calls/records/*.c", "server/es01/*.c",
                    "broker/produce/*.c", "broker/registry/validator.c",
                    "broker/queues/dead_letter*.c", "broker/mirror/records/*.c"):
        files = [file for file in (ROOT / "src").glob(pattern) if not file.stem.endswith("_test")]
        assert files, pattern
        for file in files:
            read.update(re.findall(r"config(?:->|\.)(\w+)", file.read_text("utf-8")))
    assert {"timestamp_type", "partitioner"} <= read
    read.remove("tombstone_retention_ms")  # It tells a mirror whether it missed a tombstone.
    read.remove("retention_ms")  # It tells a mirror's verification where holes may be.
    read.remove("idempotency_window_ms")  # It limits the search in former partitions.
    read.remove("write_caching")  # It changes only when the response is sent.
    assert not read & {row["name"] for row in TABLE if row.get("binds") == []}


@pytest.mark.parametrize("loses_node", [False, True])
def test_a_setting_binds_exactly_its_paths(make_broker, make_cluster, loses_node):
    options = "--bind-binary", "127.0.0.1:0"
    nodes = Nodes(cluster=make_cluster(3, *options)) if loses_node else Nodes(make_broker(*options))
    settings = [name for name in SETTINGS if PROBES[name].needs_lost_node == loses_node]
    pairs = [(Topic(setting, path, False), Topic(setting, path, True))
             for setting in settings for path in PATHS]
    topics = [topic for pair in pairs for topic in pair]
    mirrored = [topic for topic in topics if topic.path == "mirror"]
    assert framed(register(nodes.client, "Job", SCHEMA), b"") == WITH_SCHEMA
    for setting in settings:
        nodes.client.create_topic(setting)
        assert over_http(nodes.client, setting, *PROBES[setting].records).status == 200
    for topic in topics:
        if topic.path != "mirror":
            nodes.client.create_topic(topic.name, topic.partitions, **topic.config)

    with contextlib.closing(ScriptedSource()) as source:
        create_mirrored(nodes.client, source, mirrored)
        nodes.prepare()
        waits = [PATHS[topic.path](nodes, topic) for topic in topics]
        for wait in filter(None, waits):
            wait()

    bound = {setting: set() for setting in settings}
    for plain, restricted in pairs:
        contents = plain.contents(nodes)
        assert len(contents) == len(plain.records), plain.name
        if restricted.contents(nodes) != contents:
            bound[plain.setting].add(plain.path)
    assert bound == {setting: set(SETTINGS[setting]["binds"]) for setting in settings}
