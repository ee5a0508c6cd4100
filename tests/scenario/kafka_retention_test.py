# SPDX-License-Identifier: Apache-2.0
"""Retention and compaction delete what Kafka deletes, and about when Kafka does."""
import contextlib
import json
import subprocess

import pytest

from harness.broker import esker_binary
from harness.installed import user_environment
from harness.kafka import KafkaClient, batch, records_of
from harness.kafka_admin import BROKER, alter, create, metric, offset
from harness.kafka_errors import Errors
from harness.mirrors import Mirror
from harness.scripted_source import Log, ScriptedSource, stored
from harness.waiting import until

EAGER = {"cleanup.policy": "compact", "max.compaction.lag.ms": "100"}
LOCAL_START, LAST_TIERED = -4, -5


def run_retention(client):
    answer = client.post("/admin/run-retention")
    assert answer.status == 200, answer
    return answer.json


def seals_expired(client, topic):
    return client.get(f"/topics/{topic}/config").json.get("seal_expired", False)


def fill_segments(kafka, topic):
    """Three segments of 4096 bytes get three records each, and the active segment gets one."""
    for _ in range(10):
        assert kafka.produce(topic, batch(b"x" * 1200))["ErrorCode"] == Errors.NONE
    return len(batch(b"x" * 1200))


def test_a_segment_is_deleted_only_if_the_rest_reaches_retention_bytes(broker, client):
    kafka = broker.kafka()
    create(kafka, "t", {"segment.bytes": "4096"})
    size = fill_segments(kafka, "t")
    for limit, start in (7 * size + 1, 0), (7 * size, 3), (4096, 6), (1, 9):
        assert alter(kafka, "t", {"retention.bytes": str(limit)}) == Errors.NONE
        run_retention(client)
        assert offset(kafka, "t") == start


def test_local_retention_by_size_follows_the_same_rule(make_broker, data_root):
    broker = make_broker("--tier", f"file://{data_root}/store", "--tier-interval", "20ms")
    kafka, client = broker.kafka(), broker.client()
    create(kafka, "t", {"segment.bytes": "4096", "remote.storage.enable": "true"})
    size = fill_segments(kafka, "t")
    until(lambda: offset(kafka, "t", LAST_TIERED) == 8)
    assert alter(kafka, "t", {"local.retention.bytes": str(4 * size + 1)}) == Errors.NONE
    until(lambda: run_retention(client) and offset(kafka, "t", LOCAL_START) > 0)
    assert offset(kafka, "t", LOCAL_START) == 3


def test_a_short_retention_from_a_kafka_client_purges_the_topic_in_one_pass(broker, client):
    kafka = broker.kafka()
    create(kafka, "t", {"segment.ms": "604800000"})
    assert alter(kafka, "t", {"retention.ms": "3600000"}) == Errors.NONE
    kafka.produce("t", batch(b"a", b"b"))
    assert run_retention(client)["segments_deleted"] == 0
    assert alter(kafka, "t", {"retention.ms": "0"}) == Errors.NONE
    broker.restart()
    kafka, client = broker.kafka(), broker.client()
    result = run_retention(client)
    assert result["segments_deleted"] == 1 and "open_segments_kept" not in result
    assert alter(kafka, "t", {"retention.ms": None}) == Errors.NONE
    assert (offset(kafka, "t"), seals_expired(client, "t")) == (2, True)
    assert kafka.produce("t", batch(b"c"))["BaseOffset"] == 2
    broker.kill9()
    assert broker.start().client().consume("t", offset=2)["records"][0]["value"] == "c"


def test_a_retention_from_http_spares_the_active_segment(broker, client):
    kafka = broker.kafka()
    assert alter(kafka, "", {"log.retention.ms": "0"}, BROKER) == Errors.NONE
    create(kafka, "changed", {"retention.ms": "0"})
    assert client.put("/topics/changed/config", {"seal_expired": False}).status == 200
    client.create_topic("own", retention_ms=0)
    client.create_topic("default")
    client.create_topic("chosen", retention_ms=0, seal_expired=True)
    topics = "changed", "own", "default", "chosen"
    for topic in topics:
        client.produce(topic, "v")
    until(lambda: run_retention(client) and offset(kafka, "chosen") == 1)
    assert [offset(kafka, topic) for topic in topics] == [0, 0, 1, 1]
    assert client.get("/cluster/defaults").json["changed"] == ["retention_ms"]


def test_a_change_of_the_retention_keeps_seal_expired(broker, client):
    client.create_topic("chosen", retention_ms=60000, seal_expired=True)
    assert alter(broker.kafka(), "", {"log.retention.ms": "60000"}, BROKER) == Errors.NONE
    assert client.put("/cluster/defaults", {"config": {"retention_ms": 90000}}).status == 200
    client.create_topic("inherited")
    for topic in "chosen", "inherited":
        client.produce(topic, "v")
        assert client.put(f"/topics/{topic}/config", {"retention_ms": 0}).json["seal_expired"]
        until(lambda topic=topic: run_retention(client) and offset(broker.kafka(), topic) == 1)
    assert client.put("/cluster/defaults", {"reset": ["retention_ms"]}).status == 200
    client.create_topic("later")
    assert not seals_expired(client, "later")


def test_the_segment_time_in_force_is_shown(make_broker, data_root):
    broker = make_broker("--tier", f"file://{data_root}/store")
    client = broker.client()
    for topic, config, shown in (("plain", {}, 604800000), ("tiered", {"tiered": True}, 86400000),
                                 ("own", {"tiered": True, "segment_ms": 5000}, 5000)):
        client.create_topic(topic, **config)
        asked = {"ResourceType": 2, "ResourceName": topic, "ConfigurationKeys": ["segment.ms"]}
        [result] = broker.kafka().call("DescribeConfigs", 4, Resources=[asked])["Results"]
        assert int(result["Configs"][0]["Value"]) == shown
        assert client.get(f"/topics/{topic}/config").json["segment_ms"] == shown


def test_scheduled_passes_purge_every_replica(make_cluster):
    cluster = make_cluster(3, "--retention-interval", "50ms")
    create(cluster[1].kafka(), "t")
    cluster[1].client().produce("t", "a", "b")
    assert alter(cluster[2].kafka(), "t", {"retention.ms": "1"}) == Errors.NONE
    until(lambda: all(metric(broker, "cleanup_removed_records_total") == 2 for broker in cluster))


def test_a_mirror_copies_the_meaning_of_the_retention(broker, client, make_broker):
    with contextlib.closing(ScriptedSource()) as kafka_source:
        kafka_source.logs["t"] = Log(stored(0, b"v"), config={"retention.ms": "0"})
        mirror = Mirror(client, f"127.0.0.1:{kafka_source.port}")
        mirror.await_copy("t", [1])
        mirror.promote()
    until(lambda: run_retention(client) and offset(broker.kafka(), "t") == 1)
    source = make_broker()
    source.client().create_topic("http", retention_ms=5000)
    create(source.kafka(), "kafka", {"retention.ms": "5000"})
    mirror = Mirror(client, source.door("kafka"), "standby")
    mirror.refresh()
    assert [seals_expired(client, topic) for topic in ("http", "kafka")] == [False, True]
    assert alter(source.kafka(), "http", {"retention.ms": "5000"}) == Errors.NONE
    mirror.refresh()
    assert seals_expired(client, "http")


@pytest.fixture
def default_broker(make_broker, monkeypatch):
    monkeypatch.delenv("ESKER_COMPACTION_INTERVAL")
    return make_broker()


def compaction_interval_ms(kafka):
    asked = {"ResourceType": BROKER, "ResourceName": "1",
             "ConfigurationKeys": ["log.cleaner.backoff.ms"]}
    [result] = kafka.call("DescribeConfigs", 4, Resources=[asked])["Results"]
    return int(result["Configs"][0]["Value"])


def await_compaction(kafka):
    kafka.produce("t", batch({"key": "tea", "value": "old"}, {"key": "tea", "value": "new"}))
    until(lambda: [r["value"] for r in records_of(kafka.fetch("t")["Records"])] == [b"new"])


def test_three_passes_fit_into_the_promised_time(default_broker, data_root):
    """The passes seal the segment, request its checkpoint and compact it."""
    assert 3 * compaction_interval_ms(default_broker.kafka()) < 30000
    with ephemeral_kafka(data_root) as kafka:
        assert 3 * compaction_interval_ms(kafka) < 2000
        create(kafka, "t", EAGER)
        await_compaction(kafka)


@contextlib.contextmanager
def ephemeral_kafka(folder):
    command = [esker_binary(), "--ephemeral", "--stop-on-eof", "--ready-file", "-",
               "--bind", "127.0.0.1:0", "--bind-kafka", "127.0.0.1:0"]
    with subprocess.Popen(command, env=user_environment(folder), stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.DEVNULL) as process:
        address = json.loads(process.stdout.readline())["kafka"]
        with contextlib.closing(KafkaClient(address)) as kafka:
            yield kafka


@pytest.mark.slow
def test_a_broker_with_default_options_compacts_unasked(default_broker):
    create(default_broker.kafka(), "t", EAGER)
    await_compaction(default_broker.kafka())


@pytest.mark.slow
def test_passes_over_idle_compacted_partitions_send_almost_nothing(make_cluster):
    """Retention passes serve as the clock, because they have the same interval and a metric."""
    partitions = 30
    cluster = make_cluster(3, "--compaction-interval", "10ms", "--retention-interval", "10ms")
    broker = cluster[1]
    broker.client().create_topic("t", partitions, cleanup_policy="compact", segment_ms=0)
    broker.client().produce("t", *({"key": "k", "value": "v", "partition": partition}
                                   for partition in list(range(partitions)) * 2))
    until(lambda: len(broker.client().values("t", partitions - 1)) == 1)

    def bytes_per_pass():
        passes, sent = (metric(broker, name)
                        for name in ("cleanup_passes_total", "cluster_sent_bytes_total"))
        until(lambda: metric(broker, "cleanup_passes_total") > passes + 200)
        return (metric(broker, "cluster_sent_bytes_total") - sent) / \
            (metric(broker, "cleanup_passes_total") - passes)

    until(lambda: bytes_per_pass() < 2 * partitions)
