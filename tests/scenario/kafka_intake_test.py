# SPDX-License-Identifier: Apache-2.0
"""A batch must not stop others: neither consumers by its compression, nor another key's producer
by its producer id."""
import pytest

from harness.compression import LZ4, NOT_PORTABLE, PORTABLE, RECORDS, ZSTD, batch_with, lz4, zstd
from harness.kafka import batch, batches, crc32c
from harness.kafka_errors import Errors
from harness.transactions import Producer


def stored_body(kafka, codec, body):
    """Produces a batch with this body, and returns the body that Fetch gives back."""
    answer = kafka.produce("orders", batch_with(codec, body))
    assert answer["ErrorCode"] == Errors.NONE
    [stored] = batches(kafka.fetch("orders", answer["BaseOffset"])["Records"])
    assert (stored["attributes"], stored["crc"]) == (codec, crc32c(stored["bytes"][21:]))
    return stored["bytes"][61:]


def test_a_variant_that_some_client_cannot_read_is_compressed_anew(broker):
    broker.client().create_topic("orders")
    kafka = broker.kafka()
    for codec, body in NOT_PORTABLE:
        stored = stored_body(kafka, codec, body)
        assert stored != body
        assert codec != LZ4 or stored.startswith(lz4(RECORDS)[:7])
        assert stored_body(kafka, codec, stored) == stored
    for codec, body in PORTABLE:
        assert stored_body(kafka, codec, body) == body
    count = 2 * len(NOT_PORTABLE) + len(PORTABLE)
    assert broker.client().values("orders") == ["tea", "jam"] * count


def test_a_zstd_window_is_widened_to_cover_the_records(broker):
    broker.client().create_topic("orders")
    records = batch("t" * 1500, "j" * 1500)[61:]
    stored = stored_body(broker.kafka(), ZSTD, zstd(records, window_log=10))
    assert stored == zstd(records)[:5] + bytes([1 << 3 | 4]) + zstd(records)[6:]  # 3 KiB
    assert broker.client().values("orders") == ["t" * 1500, "j" * 1500]


@pytest.fixture
def guarded(make_broker):
    """A broker with authentication, and the secrets of two keys that may write to "orders"."""
    broker = make_broker("--auth", "required")
    broker.admin().create_topic("orders", 2)
    grants = [{"action": "write", "topic_prefix": "orders"}]
    keys = [broker.admin().post("/admin/keys", {"name": name, "acls": grants}) for name in "ab"]
    return broker, [key.json["secret"] for key in keys]


def log_in(broker, secret):
    kafka = broker.kafka()
    kafka.call("SaslHandshake", 1, Mechanism="PLAIN")
    answer = kafka.call("SaslAuthenticate", 2, AuthBytes=f"\0key\0{secret}".encode())
    assert answer["ErrorCode"] == Errors.NONE
    return kafka


def send(kafka, producer_id, epoch, sequence, partition=0):
    data = batch("x", producer_id=producer_id, epoch=epoch, sequence=sequence)
    return kafka.produce("orders", data, partition)["ErrorCode"]


def test_another_key_cannot_fence_a_producer(guarded):
    broker, secrets = guarded
    owner, other = (log_in(broker, secret) for secret in secrets)
    given = owner.call("InitProducerId", 4, TransactionalId=None)["ProducerId"]
    made_up = 4711
    assert [send(owner, given, 0, 0), send(owner, made_up, 0, 0)] == [Errors.NONE] * 2
    for sequence in 1, 2:
        for producer_id in given, made_up:
            assert send(other, producer_id, 1, 0) == Errors.TOPIC_AUTHORIZATION_FAILED
            assert send(other, producer_id, 0, sequence) == Errors.TOPIC_AUTHORIZATION_FAILED
            assert send(owner, producer_id, 0, sequence) == Errors.NONE
        broker.restart()
        owner, other = (log_in(broker, secret) for secret in secrets)
    assert send(owner, given, 1, 0) == Errors.NONE


def test_another_key_cannot_take_a_partition_before_the_producer_writes_there(guarded):
    broker, secrets = guarded
    owner, other = (log_in(broker, secret) for secret in secrets)
    given = owner.call("InitProducerId", 4, TransactionalId=None)["ProducerId"]
    transactional = Producer(owner)
    for producer_id in given, transactional.id:
        assert send(other, producer_id, 9, 0, partition=1) == Errors.TOPIC_AUTHORIZATION_FAILED
    assert send(owner, given, 0, 0, partition=1) == Errors.NONE
    transactional.run(True, "orders", "x", partition=1)
