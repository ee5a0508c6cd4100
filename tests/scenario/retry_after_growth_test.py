# SPDX-License-Identifier: Apache-2.0
"""A retry finds its first attempt, although partitions were added in between."""
import collections
import time

import pytest

from harness import es01
from harness.clock import set_clock

KEYS = [f"user-{number}" for number in range(40)]


def grow(client, count, topic="t"):
    assert client.put(f"/topics/{topic}/partitions", {"partitions": count}).status == 200


def places(results):
    return [(result["partition"], result["offset"]) for result in results]


def stored_count(client):
    return sum(row["high_watermark"] for row in client.get("/topics/t").json["partitions"])


def partitions_of_keys(client, count):
    client.create_topic(f"routes-{count}", count)
    results = client.produce(f"routes-{count}", *({"key": key, "value": ""} for key in KEYS))
    return [result["partition"] for result in results]


def numbered(partitions, value, counters):
    """One record for each key, with the next sequence of its partition."""
    records = []
    for key, partition in zip(KEYS, partitions, strict=True):
        records.append({"key": key, "value": value, "sequence": counters[partition]})
        counters[partition] += 1
    return records


def check_retry(client, records, first, **fields):
    again = client.produce("t", *records, **fields)
    assert places(again) == places(first) and all(result["duplicate"] for result in again)


@pytest.mark.parametrize("has_keys", [False, True])
def test_idempotency_keys_are_found_after_each_addition(broker, client, has_keys):
    def batch(name):
        return [{"idempotency_key": f"{name}-{key}", "value": name,
                 "key": key if has_keys else None} for key in KEYS]

    client.create_topic("t", 2)
    firsts = {}
    for count in 3, 5, 7:
        firsts[f"before {count}"] = client.produce("t", *batch(f"before {count}"))
        grow(client, count)
    for restarts in False, True:
        client = broker.restart().client() if restarts else client
        for name, first in firsts.items():
            check_retry(client, batch(name), first)
    mixed = client.produce("t", *batch("before 3"), *batch("new"))
    assert [result.get("duplicate", False) for result in mixed] == [True] * 40 + [False] * 40
    assert {result["partition"] for result in mixed[40:]} == set(range(7))
    for record in batch("before 3"):
        changed = record | {"value": "x"}
        assert client.post("/topics/t/produce", {"records": [changed]}).status == 422
    assert stored_count(client) == 160


def test_a_sequence_in_a_former_partition_needs_the_same_key_and_value(client):
    client.create_topic("t", 2)
    counters = collections.Counter()
    old = numbered(partitions_of_keys(client, 2), "old", counters)
    first = client.produce("t", *old, producer_id="shop")
    grow(client, 6)
    check_retry(client, old, first, producer_id="shop")
    for record, result in zip(old, first, strict=True):
        check_retry(client, [record], [result], producer_id="shop")

    # The added partitions count from 0, so these sequences are in the former windows too.
    partitions = partitions_of_keys(client, 6)
    new = numbered(partitions, "new", counters)
    results = client.produce("t", *new, producer_id="shop")
    assert [result["partition"] for result in results] == partitions
    check_retry(client, new, results, producer_id="shop")
    assert stored_count(client) == 80


def test_pipelined_retries_over_es01_keep_their_order(make_broker):
    def start(records):
        return binary.start_produce("t", *(es01.record(each["value"], each["key"],
                                                       sequence=each["sequence"])
                                           for each in records), producer_id="shop")

    broker = make_broker("--bind-binary", "127.0.0.1:0")
    client = broker.client()
    client.create_topic("t", 2)
    counters, binary = collections.Counter(), es01.Es01Client(broker.door("binary"))
    old = numbered(partitions_of_keys(client, 2), "old", counters)
    first = binary.finish_produce(start(old))
    grow(client, 6)
    partitions = partitions_of_keys(client, 6)
    started = [start(old), *(start(numbered(partitions, value, counters)) for value in "abc")]
    again, *later = (binary.finish_produce(each) for each in started)
    assert [(each.partition, each.offset, each.duplicate) for each in again] == [
        (each.partition, each.offset, True) for each in first]
    assert all([each.partition for each in results] == partitions for results in later)
    assert stored_count(client) == 160


def test_a_key_goes_to_its_new_partition_after_the_window(broker, client, monkeypatch):
    records = [{"idempotency_key": key, "key": key, "value": "v"} for key in KEYS]
    client.create_topic("t", 2)
    client.produce("t", *records)
    grow(client, 6)
    broker.stop()
    set_clock(monkeypatch, time.time() + 3600)
    client = broker.start().client()
    results = client.produce("t", *records)
    assert [result["partition"] for result in results] == partitions_of_keys(client, 6)


def test_any_node_finds_the_first_attempt_after_a_change_of_leader(cluster):
    client = cluster[1].client()
    client.create_topic("t", 2)
    keyed = [{"idempotency_key": key, "value": key} for key in KEYS]
    sequenced = numbered(partitions_of_keys(client, 2), "v", collections.Counter())
    firsts = client.produce("t", *keyed), client.produce("t", *sequenced, producer_id="shop")
    grow(client, 6)
    cluster.settle()
    cluster.leader("t").stop()
    for node in cluster.running:
        check_retry(node.client(), keyed, firsts[0])
        check_retry(node.client(), sequenced, firsts[1], producer_id="shop")
        assert stored_count(node.client()) == 80


def test_nothing_is_written_while_a_former_partition_is_unavailable(cluster):
    records = [{"idempotency_key": key, "value": key} for key in KEYS]
    cluster[1].client().create_topic("t", 1, replicas=1)
    first = cluster[1].client().produce("t", *records)
    grow(cluster[1].client(), 6)
    cluster.settle()
    holder = cluster.leader("t")
    holder.stop()
    answer = cluster.running[0].client().post("/topics/t/produce", {"records": records})
    assert answer.status == 503 and "partition 0 may have these records" in answer.error
    client = holder.start().client()
    cluster.settle()
    check_retry(client, records, first)
    assert stored_count(client) == 40
