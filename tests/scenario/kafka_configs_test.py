# SPDX-License-Identifier: Apache-2.0
"""Configs that act as in Kafka, what replacing all configs keeps, and what Metadata reports."""
import pytest

from harness.kafka import batch
from harness.kafka_admin import GROUP, alter, create, metric
from harness.kafka_errors import Errors

GZIP = 1


def test_no_reset_turns_tiering_or_validation_off(make_broker, data_root):
    broker = make_broker("--tier", f"file://{data_root}/store")
    kafka, client = broker.kafka(), broker.client()
    client.create_topic("t", tiered=True, schema_validation="id", key_schema_validation="full")
    before = client.get("/topics/t/config").json
    assert alter(kafka, "t", {"retention.ms": "-1"}, api="AlterConfigs") == Errors.INVALID_CONFIG
    assert alter(kafka, "t", {"remote.storage.enable": None}) == Errors.INVALID_CONFIG
    assert client.get("/topics/t/config").json == before
    assert alter(kafka, "t", {"retention.ms": "-1", "remote.storage.enable": "true"},
                 api="AlterConfigs") == Errors.NONE
    assert client.get("/topics/t/config").json == before | {"retention_ms": None}
    for meant in {"remote.storage.enable": "false"}, {"remote.log.delete.on.disable": "true"}:
        assert alter(kafka, "t", {"remote.storage.enable": "true"}) == Errors.NONE
        assert alter(kafka, "t", meant, api="AlterConfigs") == Errors.NONE
        assert not client.get("/topics/t/config").json.get("tiered")


def test_replacing_the_configs_of_a_group_keeps_its_retry_delay(broker):
    kafka = broker.kafka()
    configs = {"share.retry.backoff.ms": "500", "share.delivery.count.limit": "3"}
    assert alter(kafka, "g", configs, GROUP) == Errors.NONE
    assert alter(kafka, "g", {}, GROUP, "AlterConfigs") == Errors.NONE
    asked = {"ResourceType": GROUP, "ResourceName": "g", "ConfigurationKeys": list(configs)}
    [result] = kafka.call("DescribeConfigs", 4, Resources=[asked])["Results"]
    assert {config["Name"]: config["Value"] for config in result["Configs"]} == \
        configs | {"share.delivery.count.limit": None}


@pytest.mark.parametrize(("configs", "flushes"), [
    ({"flush.messages": "1"}, 20), ({"flush.messages": "2"}, 10), ({"flush.ms": "0"}, 20)])
def test_a_topic_can_ask_for_flushes_that_the_broker_would_omit(make_broker, configs, flushes):
    broker = make_broker("--flush-every-records", "0", "--flush-interval", "1h")
    kafka = broker.kafka()
    create(kafka, "relaxed", {"flush.ms": "3600000"})
    create(kafka, "flushed", configs)

    def count_flushes(topic):
        before = metric(broker, "journal_flushes_total")
        for _ in range(20):
            assert kafka.produce(topic, batch(b"v"))["ErrorCode"] == Errors.NONE
        return metric(broker, "journal_flushes_total") - before

    assert count_flushes("flushed") >= flushes
    assert count_flushes("relaxed") < 10


def test_a_compressed_record_is_limited_by_its_decompressed_size(broker):
    kafka = broker.kafka()
    create(kafka, "t", {"max.decompressed.message.bytes": "1007"})
    fits, too_large = b"x" * 1000, b"x" * 1001  # The other fields of such a record take 7 bytes.
    assert kafka.produce("t", batch(fits, fits, attributes=GZIP))["ErrorCode"] == Errors.NONE
    refused = kafka.produce("t", batch(fits, too_large, attributes=GZIP))
    assert refused["ErrorCode"] == Errors.INVALID_RECORD
    assert "1008 bytes" in refused["ErrorMessage"]
    assert kafka.produce("t", batch(too_large))["BaseOffset"] == 2


def metadata_error(kafka, name):
    answer = kafka.call("Metadata", 12, Topics=[{"Name": name}], AllowAutoTopicCreation=True)
    [topic] = answer["Topics"]
    assert bool(topic["Partitions"]) == (topic["ErrorCode"] == Errors.NONE)
    return topic["ErrorCode"]


def test_a_deleted_topic_is_unknown_to_the_request_that_creates_it_again(broker, client):
    assert metadata_error(broker.kafka(), "t") == Errors.NONE
    for _ in range(3):
        assert client.delete("/topics/t").status in (200, 204)
        assert metadata_error(broker.kafka(), "t") == Errors.UNKNOWN_TOPIC_OR_PARTITION
        assert metadata_error(broker.kafka(), "t") == Errors.NONE


def test_a_single_broker_reports_its_rack(make_broker):
    single = make_broker("--rack", "zone-a")
    assert single.client().get("/cluster").json["nodes"][0]["rack"] == "zone-a"
    kafka = single.kafka()
    assert [broker["Rack"] for broker in kafka.call("Metadata", 12)["Brokers"]] == ["zone-a"]
    create(kafka, "t")
    kafka.produce("t", batch(b"v"))
    asked = [{"Topic": "t", "Partitions": [{"PartitionMaxBytes": 1000}]}]
    for rack in "zone-a", "zone-b":
        answer = kafka.call("Fetch", 12, ReplicaId=-1, RackId=rack, Topics=asked)
        assert answer["Responses"][0]["Partitions"][0]["Records"]
