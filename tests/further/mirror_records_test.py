# SPDX-License-Identifier: Apache-2.0
"""Copied records under kills, damage, tiering and throttles, and the failures that take time."""
import contextlib
import time

import pytest

from harness import dead_letters, queues
from harness.damage import flip
from harness.scripted_source import HUGE, Log, ScriptedSource, await_partition, message, stored
from harness.transactions import Producer, committed_values
from harness.waiting import until


@pytest.fixture
def source():
    with contextlib.closing(ScriptedSource()) as made:
        yield made


def sparse_log(**members):
    return Log(*(stored(1000 + 10 * i, {"value": f"value {i:04}" * 20, "delta": 2}, last_delta=5)
                 for i in range(100)), start=1000, **members)


SPARSE_VALUES = [f"value {i:04}" * 20 for i in range(100)]


def test_the_copy_survives_kills_of_its_leaders(broker, client, cluster):
    client.create_topic("t")
    producer, expected = Producer(broker.kafka()), []
    settings = {"name": "m", "bootstrap_servers": broker.door("kafka")}
    until(lambda: cluster[1].client().post("/admin/mirrors", settings).status == 201)
    await_partition(cluster[1].client(), "t", lag_ms=0)
    for kill in range(3):
        leader = cluster.leader("t")
        for i in range(60):
            producer.run(i % 3 > 0, "t", f"{kill} {i}")
            expected += [f"{kill} {i}"] * (i % 3 > 0)
            if i == 30:
                leader.kill9()
        await_partition(cluster.leader("t").client(), "t", copied_offset=120 * (kill + 1))
        leader.start()
        cluster.settle()
    assert committed_values(cluster.leader("t").kafka(), "t") == expected
    report = cluster[1].client().post("/admin/mirrors/m/verify", {}).json
    assert (report["records"], report["faults"]) == (180, [])


def test_sparse_batches_are_repaired_and_large_ones_replicated(cluster, source):
    source.logs |= {"t": sparse_log(), "large": Log(message(0, 1, b"x" * (2**24 - 200)))}
    source.mirror_into(cluster[1].client())
    await_partition(cluster[1].client(), "t", copied_offset=1996)
    await_partition(cluster[1].client(), "large", copied_offset=1)
    for node in cluster:
        assert list(map(len, node.client().values("large"))) == [2**24 - 200]
    node = cluster.leader("t")
    path = until(lambda: next((path for path in node.data_dir.glob("groups/*/*1000.segment")
                               if b"value 0099" in path.read_bytes()), None))
    node.stop()
    flip(path, path.read_bytes().index(b"value 0050"))
    node.start()
    cluster.settle()
    assert node.client().post("/admin/scrub").status in (200, 202)
    node.wait_for_event("damage-repaired")
    assert node.client().values("t") == SPARSE_VALUES


def test_a_copy_is_tiered(make_broker, data_root, source):
    (data_root / "store").mkdir()
    broker = make_broker("--tier", f"file://{data_root}/store", "--tier-interval", "50ms")
    client = broker.client()
    log = source.logs["t"] = sparse_log(config={"segment.ms": "1"})
    log.batches.append(stored(2**35, "last"))
    source.mirror_into(client)
    await_partition(client, "t", copied_offset=log.end)
    until(lambda: list(broker.data_dir.glob("groups/*/*1000.segment")))
    answer = client.put("/topics/t/config", {"tiered": True, "local_retention_ms": 1})
    assert answer.status == 200, answer
    until(lambda: client.post("/admin/run-retention")
          and not list(broker.data_dir.glob("groups/*/*.segment")))
    client = broker.restart().client()
    assert client.values("t") == [*SPARSE_VALUES, "last"]
    report = client.post("/admin/mirrors/m/verify", {}).json
    assert (report["records"], report["faults"]) == (101, [])
    log.start = 1500
    until(lambda: client.values("t") == [*SPARSE_VALUES[50:], "last"])


def test_oversized_batches_and_deleted_topics_fail_alone(client, source):
    large = {"large": message(1, 1, bytes(65 << 20)), "response": stored(1, HUGE),
             "inflated": message(1, 1, [message(0, 1, bytes(65 << 20))])}
    source.logs |= {name: Log(stored(0, "a")) for name in (*large, "deleted", "fine")}
    source.mirror_into(client)
    for name in source.logs:
        await_partition(client, name, copied_offset=1)
    with source.lock:
        del source.logs["deleted"]
        for name, data in large.items():
            source.logs[name].batches.append(data)
    for name in *large, "deleted":
        await_partition(client, name, state="failed", copied_offset=1)
    source.logs["fine"].batches.append(stored(1, "b"))
    await_partition(client, "fine", state="following", copied_offset=2)


def test_another_cluster_at_the_address_is_not_copied(client, source):
    log = source.logs["t"] = Log(stored(0, "a"))
    source.mirror_into(client)
    await_partition(client, "t", copied_offset=1)
    with source.lock:
        source.cluster_id = "other"
        log.batches.append(stored(1, "b"))
        source.disconnect()
    status = await_partition(client, "t", state="failed", copied_offset=1)
    assert "cluster id" in status["error"]
    until(lambda: await_partition(client, "t")["lag_ms"] > status["lag_ms"])
    source.cluster_id = "scripted"
    await_partition(client, "t", state="following", copied_offset=2)


def test_the_throttle_covers_all_shards(client, source):
    source.logs |= {name: sparse_log() for name in "abcd"}  # 108 kB
    began = time.monotonic()
    source.mirror_into(client, bytes_per_sec=25000)
    for name in source.logs:
        await_partition(client, name, copied_offset=1996)
    assert time.monotonic() - began > 2.5  # The first second's bytes are free.


def test_dead_letters_wait_for_the_promotion_of_their_topic(broker, client, source):
    source.logs |= {"jobs": sparse_log(), "dlq.jobs": Log()}
    source.mirror_into(client)
    for name, log in source.logs.items():
        await_partition(client, name, copied_offset=log.end)
    dead_letters.allow_letters(client, True)
    queues.configure(broker, auto_offset_reset="earliest")
    assert client.put(dead_letters.CONFIG, {dead_letters.NAME: "dlq.jobs"}).status == 200
    taken = until(lambda: (found := queues.take(client, 1))["records"] and found)
    assert queues.ack(client, taken, "reject").status == 200
    assert "mirror" in broker.wait_for_event("dead-letters-blocked")["error"]
    assert client.post("/admin/mirrors/m/promote", {}).status == 200
    until(lambda: dead_letters.letters(client))
