# SPDX-License-Identifier: Apache-2.0
"""The limits of docs/reference/limits.md: what is refused, what goes on, and how an operator
learns of it."""
import contextlib
import os
import signal
import tomllib

import pytest
from metrics_test import scrape

from harness.broker import ROOT, is_sanitized, pause
from harness.kafka_errors import Errors
from harness.offset_partitions import init_producers, names_in_one_partition
from harness.transactions import Producer

SMALL = ("--memory", "32MiB", "--shards", "1")
INTERNAL_PARTITIONS = 17  # the catalogue and the offset partitions
PARTITIONS_AT_32_MIB = 10000 + 2048


def usage(client, limit):
    """(used, maximum, refusals)"""
    found = scrape(client)
    return tuple(found[f"esker_limit_{name}"][frozenset({("limit", limit)})]
                 for name in ("used", "max", "refusals_total"))


def commit(client, group, offset=1, partition=0):
    return client.post(f"/groups/{group}/commit",
                       {"topic": "t", "partition": partition, "offset": offset})


def kafka_commit(kafka, group, partitions, metadata):
    """The first partition's error code."""
    asked = [{"PartitionIndex": p, "CommittedOffset": 1, "CommittedMetadata": metadata}
             for p in partitions]
    answer = kafka.call("OffsetCommit", 8, GroupId=group, GenerationIdOrMemberEpoch=-1,
                        Topics=[{"Name": "t", "Partitions": asked}])
    return answer["Topics"][0]["Partitions"][0]["ErrorCode"]


def validate_topic(kafka, partitions):
    topic = {"Name": "checked", "NumPartitions": partitions, "ReplicationFactor": -1}
    return kafka.call("CreateTopics", 7, Topics=[topic], validateOnly=True,
                      timeoutMs=30000)["Topics"][0]


def test_every_limit_has_its_series_and_its_alert(client):
    table = tomllib.loads((ROOT / "definitions" / "limits.toml").read_text())["limit"]
    rules = (ROOT / "monitoring" / "prometheus-rules.yml").read_text()
    found = scrape(client)
    maxima = {dict(labels)["limit"]: value for labels, value in found["esker_limit_max"].items()}
    assert set(maxima) == {limit["name"] for limit in table}
    assert {name for name, value in maxima.items() if value == 0} == {
        "binary_connections_per_address", "cold_storage_calls", "cold_storage_reads"}  # all off
    assert not any(found["esker_limit_refusals_total"].values())
    assert all(f"esker_limit_refusals_total{{limit='{name}'}}" in rules for name in maxima)


def test_an_oversized_request_is_reported(make_broker):
    broker = make_broker("--max-request-body-bytes", "64KiB", "--max-record-bytes", "1KiB")
    broker.client().create_topic("t")
    answer = broker.client().post("/topics/t/produce", {"records": [{"value": "v" * 2000}]})
    assert answer.status == 413
    used, maximum, refusals = usage(broker.client(), "request_size")
    assert 2000 < used < 2100 and (maximum, refusals) == (65536, 1)
    assert usage(broker.client(), "request_size")[0] == 0
    broker.wait_for_event("limit-reached", limit="request_size")


def test_one_address_may_have_more_than_256_kafka_connections(make_broker):
    broker = make_broker(*SMALL)
    connections = [broker.kafka() for _ in range(300)]
    assert all(kafka.call("ApiVersions", 0)["ErrorCode"] == Errors.NONE for kafka in connections)
    client = broker.client()
    by_files = usage(client, "connections")[1]
    assert usage(client, "kafka_connections_per_address") == (300, min(2048, by_files), 0)


def test_a_refused_connection_is_reported(make_broker):
    broker = make_broker("--kafka-max-connections-per-ip", "1")
    broker.kafka().call("ApiVersions", 0)
    with pytest.raises(ConnectionError):
        broker.kafka().call("ApiVersions", 0)
    assert usage(broker.client(), "kafka_connections_per_address") == (1, 1, 1)
    line = broker.wait_for_event("limit-reached", limit="kafka_connections_per_address")
    assert "--kafka-max-connections-per-ip" in line["text"]


def test_idle_transactional_ids_are_small_and_keep_their_state(make_broker):
    broker = make_broker("--memory", "512MiB", "--shards", "1")
    kafka = broker.kafka()
    names = [f"flink-job-kafka-sink-0-{i}" for i in range(300)]
    producers = [Producer(kafka, name) for name in names[:10]]
    init_producers(broker, names[10:])
    used, maximum, _ = usage(broker.client(), "transactional_id_memory")
    assert 0 < used / 300 * 1000000 < 0.75 * maximum
    broker.client().create_topic("t")
    broker.kill9()
    broker.start()
    producers[7].kafka = broker.kafka()
    producers[7].run(True, "t", "a")
    successor = Producer(broker.kafka(), producers[8].name)
    assert (successor.id, successor.epoch) == (producers[8].id, producers[8].epoch + 1)


def test_full_memory_refuses_new_transactional_ids_and_lets_known_ones_go_on(make_broker):
    broker = make_broker("--memory", "32MiB", "--shards", "8", "--journals", "8")
    broker.client().create_topic("t")
    old = Producer(broker.kafka(), names_in_one_partition(1)[0])
    names = names_in_one_partition(1000, "x" * 1000)
    init_producers(broker, names[:880])
    assert any(Producer(old.kafka, name).code == Errors.COORDINATOR_NOT_AVAILABLE
               for name in names[880:])
    used, maximum, refusals = usage(broker.client(), "transactional_id_memory")
    assert 0.9 <= used / maximum < 0.91 and refusals == 1
    broker.wait_for_event("limit-reached", limit="transactional_id_memory")
    old.run(True, "t", "a")


@pytest.mark.slow
def test_partitions_are_bounded_and_existing_ones_open_with_less_memory(make_broker):
    broker = make_broker("--shards", "1")
    broker.restart("--memory", "64MiB")
    broker.client().create_topic("wide", 10000)
    broker.client().create_topic("more", 2100)
    broker.restart("--memory", "32MiB")
    client, kafka = broker.client(), broker.kafka()
    client.produce("more", "still served")
    refused = client.post("/topics", {"name": "one", "partitions": 1})
    assert refused.status == 409 and "--memory allows 12048" in refused.error
    assert validate_topic(kafka, 1)["ErrorCode"] == Errors.POLICY_VIOLATION
    grown = kafka.call("CreatePartitions", 3, TimeoutMs=30000,
                       Topics=[{"Name": "more", "Count": 2101, "Assignments": None}])
    assert grown["Results"][0]["ErrorCode"] == Errors.POLICY_VIOLATION
    assert usage(client, "partitions") == (12100 + INTERNAL_PARTITIONS, PARTITIONS_AT_32_MIB, 3)
    broker.wait_for_event("limit-reached", limit="partitions")
    assert client.delete("/topics/more").status == 200
    room = PARTITIONS_AT_32_MIB - 10000 - INTERNAL_PARTITIONS
    assert validate_topic(kafka, room)["ErrorCode"] == Errors.NONE
    assert validate_topic(kafka, room + 1)["ErrorCode"] == Errors.POLICY_VIOLATION


def test_a_topic_of_ten_thousand_partitions_fits_the_smallest_memory(make_broker):
    assert validate_topic(make_broker(*SMALL).kafka(), 10000)["ErrorCode"] == Errors.NONE


@pytest.mark.skipif(is_sanitized(), reason="sanitizers reserve terabytes of address space")
def test_a_limit_on_the_address_space_bounds_memory_and_so_partitions(make_broker):
    broker = make_broker("--shards", "1", wrapper=["prlimit", f"--as={1536 << 20}"])
    memory = broker.wait_for_event("starting")["memory_bytes"]
    assert memory <= 384 << 20
    assert usage(broker.client(), "partitions")[1] == 10000 + memory // 16384


def test_a_cluster_counts_the_replicas_of_each_node(make_cluster):
    cluster = make_cluster(2, *SMALL)
    cluster[1].client().create_topic("t", 2100, replicas=1)
    kafka = cluster[2].kafka()
    assert usage(cluster[2].client(), "partitions")[0] == 1050 + INTERNAL_PARTITIONS
    assert validate_topic(kafka, 10000)["ErrorCode"] == Errors.NONE
    cluster[1].client().create_topic("everywhere", 1000)
    refused = validate_topic(kafka, 10000)
    assert refused["ErrorCode"] == Errors.POLICY_VIOLATION
    assert "would hold 12067" in refused["ErrorMessage"]


def test_full_group_memory_refuses_what_is_new_and_lets_commits_move(make_broker):
    broker = make_broker(*SMALL)
    client, kafka = broker.client(), broker.kafka()
    client.create_topic("t", 100)
    assert commit(client, "old").status == 200
    for i in range(10):
        assert kafka_commit(kafka, f"large-{i}", range(100), "m" * 4096) == Errors.NONE
    refused = next(answer for answer in (commit(client, f"new-{i}") for i in range(100))
                   if answer.status != 200)
    assert refused.status == 503 and "--memory" in refused.error
    used, maximum, refusals = usage(client, "group_memory")
    assert used == pytest.approx(maximum, rel=0.01) and (maximum, refusals) == (4 << 20, 1)
    broker.wait_for_event("limit-reached", limit="group_memory")
    assert kafka_commit(kafka, "newer", range(100), "") == Errors.INVALID_COMMIT_OFFSET_SIZE
    assert client.post("/groups/joined/join", {"topics": ["t"]}).status == 503

    assert kafka_commit(kafka, "old", [0], "a timestamp") == Errors.NONE
    producer = Producer(kafka)
    assert (producer.send_offset("old", "t", 2), producer.end(True)) == (Errors.NONE, Errors.NONE)
    assert client.get("/groups/old/offsets").json == {"offsets": {"t": {"0": 2}}}
    assert commit(client, "old", 3).status == 200
    assert client.post("/groups/old/join", {"topics": ["t"]}).status == 200
    assert client.delete("/groups/large-0").status == 200
    assert commit(client, "another").status == 200


def test_members_over_http_and_lag_series_are_bounded(make_broker):
    broker = make_broker("--memory", "32MiB", "--shards", "4", "--journals", "4",
                         "--coord-member-timeout", "10m")
    client = broker.client()
    client.create_topic("t", 2000)
    joins = (client.post(f"/groups/{name}/join", {"topics": ["t"]})
             for name in names_in_one_partition(200))
    refused = next(answer for answer in joins if answer.status != 200)
    assert refused.status == 503 and "assignments" in refused.error
    found = scrape(client)
    assert len(found["esker_group_lag_records"]) == 10000 + 32 * 1024
    assert {dict(labels)["limit"] for labels, count in found["esker_limit_refusals_total"].items()
            if count} == {"assignment_memory", "uncommitted_lag_series"}


@pytest.mark.slow
def test_concurrent_listings_of_partitions_count_towards_the_request_memory(make_broker):
    broker = make_broker(*SMALL)
    client = broker.client()
    client.create_topic("t", 3000)
    for path in "/topics?totals=1", "/topics/t/partitions":
        refused_before = usage(client, "request_memory")[2]
        with contextlib.ExitStack() as stack:
            connections = [stack.enter_context(broker.raw()) for _ in range(100)]
            for connection in connections:  # after a response, the broker has accepted it
                connection.send("GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
                assert connection.read_answer()[0] == 200
            pause(broker.process)  # so that the requests arrive together
            for connection in connections:
                connection.send(f"GET {path} HTTP/1.1\r\nHost: localhost\r\n\r\n")
            os.kill(broker.pid, signal.SIGCONT)
            statuses = [connection.read_answer()[0] for connection in connections]
        assert set(statuses) == {200, 503}
        assert usage(client, "request_memory")[2] - refused_before == statuses.count(503)
        assert client.get(path).status == 200
