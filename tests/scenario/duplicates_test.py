# SPDX-License-Identifier: Apache-2.0
"""A record counts as a duplicate only if it is stored: not under a reused sequence, and not after a
recovery has lost it."""
import itertools
import json
import os

import pytest

from harness import es01
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.restores import stop_without_spares
from harness.waiting import until

PRODUCE = "/topics/t/produce"
GAP = 2**32


def numbered(*records):
    """Each record is its partition, its sequence and its value."""
    return {"producer_id": "checkout", "records": [
        dict(zip(("partition", "sequence", "value"), record, strict=True)) for record in records]}


def offsets(answer):
    assert answer.status == 200, answer
    return [result["offset"] for result in answer.json["results"]]


def refused(answer):
    """Returns the record that was not stored, and the sequence that its partition expects."""
    assert answer.status == 400 and "was not stored" in answer.error, answer
    assert answer.error.startswith("sequence too low")
    return answer.json["record"], answer.json["expected_sequence"]


@pytest.fixture(params=["standalone", "cluster"])
def nodes(request, make_broker, make_cluster):
    found = [make_broker()] if request.param == "standalone" else list(make_cluster(3))
    found[0].client().create_topic("t", 3)
    return found


def test_another_record_under_a_used_sequence_is_refused(nodes):
    clients = [node.client() for node in nodes]
    first, last = clients[0], clients[-1]
    old = [(partition, sequence, f"old {sequence}") for partition in (0, 1) for sequence in (0, 1)]
    assert offsets(first.post(PRODUCE, numbered(*old))) == [0, 1, 0, 1]
    retry = numbered(*old[::-1], (1, 2, "new"), (1, 2, "new"))
    retry["records"][0]["headers"] = {"traceparent": "another"}
    for client in clients:
        assert offsets(client.post(PRODUCE, retry)) == [1, 0, 1, 0, 2, 2]
        restarted = numbered((0, 0, "old 0"), (0, 1, "other"), (0, 2, "new"))
        assert refused(client.post(PRODUCE, restarted)) == (1, 2)
    assert refused(last.post(PRODUCE, numbered((2, 0, "one"), (2, 0, "another")))) == (1, 0)
    assert [first.values("t", p) for p in (0, 2)] == [["old 0", "old 1"], []]
    answer = last.post(PRODUCE, numbered((2, 0, "new"), (0, 1, "other")))
    assert refused(answer) == (1, 2)
    assert answer.json["maybe_written"] == (len(nodes) > 1)
    assert first.values("t", 2) == ["new"] * (len(nodes) > 1)

    def register(*more):
        schema = {"type": "record", "name": "r", "fields": [{"name": "a", "type": "string"}, *more]}
        answer = first.post("/subjects/t-value/versions", {"schema": json.dumps(schema)})
        assert answer.status == 200

    def encoded(client, text):
        return client.post(PRODUCE, numbered((0, 2, {"a": text})) | {"encoding": "schema"})

    register()
    assert offsets(encoded(first, "x")) == [2]
    assert refused(encoded(last, "y")) == (0, 3)
    register({"name": "b", "type": "int", "default": 1})
    assert offsets(first.post(PRODUCE, numbered((0, 3, "\0\0\0\0\1")))) == [3]
    for client in clients:
        assert offsets(encoded(client, "x")) == [2]
        assert refused(client.post(PRODUCE, numbered((0, 3, "\0\0\0\0\2")))) == (0, 4)


def test_es01_refuses_a_used_sequence_too(make_broker):
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    broker.client().create_topic("t")
    client = es01.Es01Client(broker.door("binary"))

    def send(value):
        return client.produce("t", es01.record(value, None, 0, 7), producer_id=b"checkout")[0]

    assert not send(b"old").duplicate and send(b"old").duplicate
    with pytest.raises(es01.Es01Error, match="sequence too low: .* expects 8: .* was not stored"):
        send(b"new")


@pytest.mark.parametrize("codec", ["producer", "zstd"])
def test_every_duplicate_of_a_large_retry_is_compared(client, codec):
    client.create_topic("t", compression_type=codec)
    records = [(0, sequence, f"{sequence:1000}") for sequence in range(2500)]
    for end in 100, 200, 2500, 2500:
        assert offsets(client.post(PRODUCE, numbered(*records[:end]))) == [*range(end)]
    other_key = numbered(*records)
    other_key["records"][-1]["key"] = "k"
    assert refused(client.post(PRODUCE, other_key)) == (2499, 2500)
    assert client.post("/topics/t/trim", {"offset": 200}).status == 200
    records[199] = 0, 199, "its original is deleted"
    assert offsets(client.post(PRODUCE, numbered(*records)))[199] == 199
    records[200] = 0, 200, "other"
    assert refused(client.post(PRODUCE, numbered(*records))) == (200, 2500)


def cut_log_before(broker, text):
    [path] = broker.data_dir.glob("groups/*/*.segment")
    os.truncate(path, path.read_bytes().index(text.encode()))


@pytest.mark.parametrize("options", [[], ["--no-gap"]])
def test_a_recovery_forgets_the_producers_of_lost_records(make_broker, options):
    broker = make_broker()
    broker.client().create_topic("t")

    def send_all():
        """Returns the offsets of ten records, each by key, by sequence and from a Kafka client."""
        client, kafka, found = broker.client(), broker.kafka(), []
        for i in range(10):
            found += offsets(client.post(PRODUCE, {"records": [
                {"value": f"keyed {i}", "idempotency_key": str(i)}]}))
            found += offsets(client.post(PRODUCE, numbered((0, i, f"numbered {i}"))))
            if i >= 5:  # A partition remembers five batches.
                answer = kafka.produce("t", batch({"value": b"kafka %d" % i}, producer_id=7,
                                                  epoch=0, sequence=i), 0)
                assert answer["ErrorCode"] == Errors.NONE
                found.append(answer["BaseOffset"])
        return found

    assert send_all() == [*range(25)]
    values = broker.client().values("t")
    stop_without_spares(broker)
    cut_log_before(broker, "keyed 7")
    broker.start_recovered(*options)
    expected = [*range(16), *(offset + (0 if options else GAP) for offset in range(16, 25))]
    assert send_all() == expected
    broker.restart()
    assert send_all() == expected
    assert broker.client().values("t") == values


def test_a_partial_produce_does_not_get_503(make_broker):
    client = make_broker("--memory", "32MiB", "--shards", "1").client()
    client.create_topic("t", 2)
    names = itertools.count()

    def send(*more):
        return client.post(PRODUCE, {"records": [*more, *(
            {"value": "v", "idempotency_key": str(next(names)), "partition": 0}
            for _ in range(5000))]})

    until(lambda: send().status == 503)
    answer = send({"value": "plain", "partition": 1})
    assert (answer.status, answer.json["maybe_written"]) == (504, True)
    assert client.values("t", 1) == ["plain"]


def test_an_idle_broker_does_not_rewrite_many_keys_for_one_record(make_broker):
    broker = make_broker("--shards", "1")
    client = broker.client()
    for topic in "t", "small":
        client.create_topic(topic)

    def snapshots():
        return {path: path.stat().st_size for path in broker.data_dir.glob("groups/*/*.snapshot")}

    def large_snapshots():
        return [path for path, size in snapshots().items() if size > 300000]

    client.produce("t", *({"value": "v", "idempotency_key": str(i)} for i in range(20000)))
    before = until(large_snapshots)
    known = {path.parent for path in snapshots()}
    for topic in "t", "small":  # The older entry would get its checkpoint first.
        client.produce(topic, {"value": "v", "idempotency_key": "late"})
    until(lambda: {path.parent for path in snapshots()} - known)
    assert large_snapshots() == before
    broker.kill9()
    broker.start()
    assert broker.client().produce("t", {"value": "v", "idempotency_key": "late"})[0]["duplicate"]


def test_topic_uuid_differs_on_a_new_disk(make_broker):
    def ids(client):
        client.create_topic("t")
        page = client.get("/topics/t/consume?partition=0&offset=0&with_topic_id=1").json
        return page["topic_id"], page["topic_uuid"]

    (old_id, old_uuid), (new_id, new_uuid) = (ids(make_broker().client()) for _ in range(2))
    assert old_id == new_id and old_uuid != new_uuid
