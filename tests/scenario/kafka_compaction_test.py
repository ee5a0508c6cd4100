# SPDX-License-Identifier: Apache-2.0
"""Compaction as Kafka's clients need it: tombstones, a reachable end, their codecs."""
import shutil
import subprocess

import pytest

from harness.kafka import batch, batches, records_of
from harness.transactions import Producer
from harness.waiting import until

CONTROL = 0x20  # The attribute of a marker's batch.


def create(client, policy="compact"):
    client.create_topic("t", cleanup_policy=policy, segment_ms=0, tombstone_retention_ms=0,
                        max_compaction_lag_ms=1)


def compact(client, count):
    """A pass seals a segment that is a millisecond old, and waits only so long for the disk."""
    removed = 0
    for _ in range(100):
        removed += client.post("/admin/run-compaction").json["records_removed"]
        if removed >= count:
            break
    assert removed == count


def test_each_door_sees_tombstones_in_its_own_form(broker, client):
    create(client)
    empty = {"key": "a" * 100, "value": "", "sequence": 1}
    null = {"key": "b", "value": None, "sequence": 0}
    client.produce("t", null, producer_id="p")
    client.produce("t", null, empty, producer_id="p")  # its batch is made anew without the retry
    kafka = broker.kafka()
    kafka.produce("t", batch({"key": "c", "value": ""}, {"key": "d", "value": None}))
    client.produce("t", {"key": "e", "value": ""})
    assert client.values("t") == [None, "", "", None, ""]
    assert [r["value"] for r in records_of(kafka.fetch("t")["Records"])] \
        == [None, None, b"", None, None]
    client.produce("t", {"key": "last", "value": "v"})
    compact(client, 4)
    assert [record["key"] for record in client.consume("t")["records"]] == ["c", "last"]


@pytest.mark.parametrize("end", ["kill9", "stop"])
def test_empty_values_from_before_kafkas_first_batch_are_tombstones(broker, client, end):
    create(client, "delete")
    client.produce("t", {"key": "a", "value": ""})
    broker.kafka().produce("t", batch({"key": "b", "value": ""}))
    getattr(broker, end)()
    broker.start()
    client = broker.client()
    broker.kafka().produce("t", batch({"key": "c", "value": ""}))
    assert client.put("/topics/t/config", {"cleanup_policy": "compact"}).status == 200
    compact(client, 1)
    assert [record["key"] for record in client.consume("t")["records"]] == ["b", "c"]


@pytest.mark.parametrize("retention_ms, in_transaction", [(0, False), (1, False), (0, True)])
def test_the_last_record_stays_until_another_comes(broker, client, retention_ms, in_transaction):
    def await_only(key):
        def left():
            assert client.post("/admin/run-compaction").status == 200
            return [(each["key"], each["value"]) for each in client.consume("t")["records"]]

        until(lambda: len(left()) <= 1)
        assert left() == [(key, None)]

    client.create_topic("t", cleanup_policy="compact", segment_ms=0, max_compaction_lag_ms=1,
                        tombstone_retention_ms=retention_ms)
    records = [{"key": key, "value": value} for value in ("v", None) for key in "ab"]
    if in_transaction:
        Producer(broker.kafka()).run(True, "t", *records)
        until(lambda: client.consume("t")["records"])
    else:
        client.produce("t", *records)
    await_only("b")
    client = broker.restart().client()
    await_only("b")
    assert client.post("/admin/run-compaction").json["segments_compacted"] == 0
    client.produce("t", {"key": "c", "value": None})
    await_only("c")


def test_batches_keep_their_ends_and_no_marker_is_needed_at_the_end(broker, client):
    def spans(offset=0):
        found = batches(broker.kafka().fetch("t", offset)["Records"])
        assert not any(b["attributes"] & CONTROL for b in found)
        return [(b["base_offset"], b["last_delta"], b["count"]) for b in found]

    create(client)
    kafka = broker.kafka()
    kafka.produce("t", batch(*({"key": key, "value": "v"} for key in "abc")))
    kafka.produce("t", batch({"key": "b"}, {"key": "c"}, attributes=1))
    compact(client, 3)
    broker.restart()
    client = broker.client()
    assert spans() == [(0, 2, 1), (3, 1, 1)]
    assert spans(3) == spans(4) == [(3, 1, 1)]
    client.produce("t", {"key": "d", "value": "1"}, {"key": "d", "value": "2"})
    assert client.consume("t", 0, 1, max_records=1)["records"][0]["offset"] == 4
    assert client.consume("t", 0, 1, max_bytes=1)["records"][0]["offset"] == 4
    compact(client, 2)
    assert spans() == [(0, 2, 1), (5, 1, 1)]


@pytest.mark.skipif(not shutil.which("kcat"), reason="kcat is not installed")
@pytest.mark.parametrize(("number", "codec"), [(1, "gzip"), (2, "snappy"), (3, "lz4"), (4, "zstd")])
def test_a_client_reads_what_is_left_of_its_compressed_batches(broker, client, number, codec):
    def kcat(*arguments, text=""):
        command = ["kcat", "-b", broker.door("kafka"), "-t", "t", "-K:", "-Z"]
        return subprocess.run([*command, *arguments], input=text, text=True, check=True,
                              capture_output=True, timeout=60).stdout

    create(client)
    lines = [f"{n % 300}:{n} {'v' * 500}\n" for n in range(500)]
    kcat("-P", "-z", codec, "-X", "enable.idempotence=true", text="".join(lines))
    client.produce("t", {"key": "200", "value": ""})
    consume = ("-C", "-e", "-X", "check.crcs=true", "-X", "fetch.wait.max.ms=10")
    assert kcat(*consume, "-o", "500") == "200:NULL\n"
    compact(client, 201)
    assert batches(broker.kafka().fetch("t")["Records"])[0]["attributes"] == number
    assert kcat(*consume) == "".join(lines[201:]) + "200:NULL\n"
    assert client.get("/topics/t/consume?partition=0&timestamp_ms=0").json["records"][0]["offset"] \
        == 201
