# SPDX-License-Identifier: Apache-2.0
"""A new topic adopts the hash function of its Kafka producers, until HTTP or ES01 sends a key."""
import collections
import concurrent.futures
import signal
import zlib

import pytest

from data.stored_cases import unpack_case
from harness import es01, mirrors
from harness.broker import pause
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.model import partition_of
from harness.status import status_text
from harness.waiting import until

KEYS = [f"user-{number}" for number in range(20)]
COUNT = 6
CRC32 = {key: zlib.crc32(key.encode()) % COUNT for key in KEYS}
FNV1A = {key: partition_of(key, COUNT) for key in KEYS}


def write_with_kafka(topic, places, leader_of):
    """Writes each key twice, in one batch for each partition."""
    batches = collections.defaultdict(list)
    for key, partition in places.items():
        batches[partition] += [{"key": key.encode(), "value": b"kafka"}] * 2
    for partition, records in batches.items():
        answer = leader_of(partition).kafka().produce(topic, batch(*records), partition)
        assert answer["ErrorCode"] == Errors.NONE


def write_with_http(client, topic, keys=KEYS):
    results = client.produce(topic, *({"key": key, "value": "http"} for key in keys))
    return {key: result["partition"] for key, result in zip(keys, results, strict=True)}


def partitioner(client, topic):
    return client.get(f"/topics/{topic}/config").json.get("partitioner")


def test_only_a_topic_without_a_choice_and_without_own_keys_adopts(make_broker):
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    client = broker.client()
    client.create_topic("java", COUNT, partitioner="murmur2")
    murmur2 = write_with_http(client, "java")
    client.create_topic("chosen", COUNT, partitioner="fnv1a")
    for topic in "confirmed", "http-first", "es01-first", "few", "mixed", "murmur2", "crc32":
        client.create_topic(topic, COUNT)
    assert client.put("/topics/confirmed/config", {"partitioner": "fnv1a"}).status == 200
    assert client.put("/topics/crc32/config", {"segment_ms": 60000}).status == 200
    client.produce("crc32", "a record without a key")
    write_with_http(client, "http-first", ["first"])
    es01.Es01Client(broker.door("binary")).produce("es01-first", es01.record(b"v", b"k", 0))
    created = broker.kafka().call("CreateTopics", 5, TimeoutMs=30000, Topics=[
        {"Name": "by-kafka", "NumPartitions": COUNT, "ReplicationFactor": 1}])
    assert created["Topics"][0]["ErrorCode"] == Errors.NONE
    broker.restart()
    client = broker.client()
    kept = {"chosen": CRC32, "confirmed": CRC32, "http-first": CRC32, "es01-first": CRC32,
            "few": dict([*CRC32.items()][:19]),
            "mixed": CRC32 | {KEYS[0]: (CRC32[KEYS[0]] + 1) % 6}}
    adopted = {"murmur2": murmur2, "by-kafka": CRC32, "crc32": CRC32}
    for topic, places in (kept | adopted).items():
        write_with_kafka(topic, places, lambda _: broker)
    assert broker.wait_for_event("partitioner-adopted", topic="crc32")["partitioner"] == "crc32"
    for topic in adopted:
        broker.wait_for_event("partitioner-adopted", topic=topic)
    write_with_kafka("crc32", murmur2, lambda _: broker)  # A topic adopts only once.
    for topic, places in adopted.items():
        assert write_with_http(client, topic) == places
    assert not [*broker.events("keys-split", topic="murmur2"),
                *broker.events("keys-split", topic="by-kafka")]
    for topic in kept:
        assert write_with_http(client, topic) == FNV1A
    assert "into other partitions" in " ".join(status_text(broker).split())
    broker.restart()
    lines = "".join(f"{key}:esk\n" for key in KEYS)
    broker.esk("produce", "by-kafka", "-k", ":", "--batch", "5", stdin=lines)
    places = broker.esk("consume", "by-kafka", "--format", "%k %p\\n").stdout.splitlines()
    assert len(places) == 80 and {*places} == {f"{key} {CRC32[key]}" for key in KEYS}


def test_a_cluster_adds_up_the_keys_of_all_leaders_and_never_moves_a_key(cluster):
    def leaders(topic):
        rows = cluster.settle().get(cluster[1], f"/cluster/topics/{topic}")["partitions"]
        return [cluster[row["leader"]] for row in rows].__getitem__

    clients = [node.client() for node in cluster]
    for topic in "t", "raced":
        clients[0].create_topic(topic, COUNT)
    write_with_kafka("t", CRC32, leaders("t"))
    until(lambda: any(node.events("partitioner-adopted") for node in cluster))
    assert [write_with_http(client, "t") for client in clients] == [CRC32] * 3
    write_with_kafka("raced", dict([*CRC32.items()][1:]), leader_of := leaders("raced"))
    write_with_kafka("raced", {KEYS[0]: CRC32[KEYS[0]]}, leader_of)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        first = [*pool.map(lambda client: write_with_http(client, "raced"), clients)]
    assert first == [write_with_http(clients[0], "raced")] * 3


def test_es01_produces_that_race_an_adoption_follow_it_in_order(make_cluster):
    cluster = make_cluster(3, "--bind-binary", "127.0.0.1:0")
    cluster[1].client().create_topic("t", COUNT)
    rows = cluster.settle().get(cluster[1], "/cluster/topics/t")["partitions"]
    late = next(node for node in cluster if node is not cluster.leader(None))
    places = {key: partition for key in (f"key-{number}" for number in range(90))
              if rows[partition := zlib.crc32(key.encode()) % COUNT]["leader"] != late.node}
    keys = [key for key, partition in places.items() if partition != partition_of(key, COUNT)]
    cases = [(es01.Es01Client(late.door("binary"), features=gzip), key, size)
             for (gzip, size), key in zip([(0, 1), (0, 300000), (1, 1), (1, 300000)], keys,
                                          strict=False)]
    pause(late.process)
    started = [[client.start_produce("t", es01.record("v" * each, key)) for each in (size, 1, 1)]
               for client, key, size in cases]
    write_with_kafka("t", places, lambda partition: cluster[rows[partition]["leader"]])
    until(lambda: any(node.events("partitioner-adopted") for node in cluster))
    late.process.send_signal(signal.SIGCONT)
    for (client, key, size), requests in zip(cases, started, strict=True):
        results = [client.finish_produce(each)[0] for each in requests]
        assert [result.partition for result in results] == [places[key]] * 3
        assert results[0].offset < results[1].offset < results[2].offset
        first = client.consume("t", places[key], results[0].offset, max_records=1)
        assert first.records[0].value == b"v" * size


@pytest.mark.slow
def test_only_the_first_key_needs_a_majority_of_the_catalogue(cluster):
    client = cluster[1].client()
    for topic in "new", "settled":
        client.create_topic(topic, 3, replicas=1)
    write_with_http(client, "settled")
    local = {topic: next(row["partition"] for row in
                         cluster.settle().get(cluster[1], f"/cluster/topics/{topic}")["partitions"]
                         if row["leader"] == 1) for topic in ("new", "settled")}
    for node in cluster[2], cluster[3]:
        node.kill9()
    client.produce("settled", {"key": "k", "value": "v", "partition": local["settled"]})
    keyed = {"key": "k", "value": "keyed", "partition": local["new"]}
    answer = client.post("/topics/new/produce", {"records": [keyed]})
    assert (answer.status, answer.json["maybe_written"]) == (503, False)
    assert "no majority" in answer.error
    client.produce("new", {"value": "keyless", "partition": local["new"]})
    cluster[2].start()
    until(lambda: client.post("/topics/new/produce", {"records": [keyed]}).status == 200)
    assert client.values("new", local["new"]) == ["keyless", "keyed"]


def test_pipelined_produces_keep_their_order_behind_the_first_key(make_broker):
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    broker.client().create_topic("t", 2)
    values = [f"{number}".ljust(100000 if number % 7 == 3 else 0) for number in range(30)]
    client = es01.Es01Client(broker.door("binary"))
    started = [client.start_produce("t", es01.record(value, None if number % 2 else "k", 0))
               for number, value in enumerate(values)]
    assert [client.finish_produce(each)[0].offset for each in started] == [*range(30)]
    assert broker.client().values("t", 0) == values


def test_a_mirror_follows_the_adoption_of_its_source(make_broker, broker, client):
    source = make_broker()
    source.client().create_topic("t", COUNT)
    mirrors.create(broker, source)
    until(lambda: partitioner(client, "t") == "fnv1a")
    write_with_kafka("t", CRC32, lambda _: source)
    source.wait_for_event("partitioner-adopted")
    broker.esk("mirror", "promote", "prod")
    assert write_with_http(client, "t") == CRC32


def test_a_topic_of_release_0_10_keeps_its_partitioner(make_broker, data_root, monkeypatch):
    unpack_case("0_10_defaults", data_root, monkeypatch)
    broker = make_broker(data_dir=data_root / "data")
    write_with_kafka("old", CRC32, lambda _: broker)
    assert write_with_http(broker.client(), "old") == FNV1A
