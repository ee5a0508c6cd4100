# SPDX-License-Identifier: Apache-2.0
"""Records that are far larger when read than when stored: readers stay within --memory."""
import json
from concurrent.futures import ThreadPoolExecutor

import pytest
from overload_test import high_water_bytes, is_sanitized
from tail_test import Events

from harness import es01
from harness.kafka import batch
from harness.kafka_errors import Errors


@pytest.fixture
def small(make_broker):
    broker = make_broker("--memory", "256MiB", "--shards", "2", "--bind-binary", "127.0.0.1:0")
    broker.client().create_topic("t")
    return broker


def assert_within_budget(broker):
    assert is_sanitized() or high_water_bytes(broker.pid) < 256 << 20


def test_compressed_batches_read_like_plain_ones(small):
    client, kafka = small.client(), small.kafka()
    client.create_topic("plain")
    for n, codec in enumerate((1, 0, 1, 1)):
        records = [{"key": b"k", "value": b"v" * 3000, "timestamp": 1700000000005 + n},
                   {"value": None}, {"value": b"%d" % n, "headers": [(b"h", b"1")]}]
        for topic, attributes in ("t", codec), ("plain", 0):
            assert kafka.produce(topic, batch(*records, attributes=attributes))["ErrorCode"] == \
                Errors.NONE
    with es01.Es01Client(small.door("binary")) as binary:
        for offset in range(13):
            for limits in {}, {"max_records": 4}, {"max_bytes": 1}, {"max_bytes": 6010}:
                plain = client.consume("plain", 0, offset, **limits)
                assert client.consume("t", 0, offset, **limits) == plain
                got = binary.consume("t", 0, offset, **limits)
                assert got.next_offset == plain["next_offset"]
                assert list(map(vars, got.records)) == list(
                    map(vars, binary.consume("plain", 0, offset, **limits).records))
    tail = Events(small, "/topics/t/tail?partition=0&offset=1")
    assert [tail.record()[1] for _ in range(11)] == client.consume("plain", 0, 1)["records"]


@pytest.mark.parametrize("call", ["consume", "tail"])
@pytest.mark.slow
def test_stalled_readers_do_not_keep_an_inflated_batch(small, call):
    packed = batch(*[b"\1" * 1000000] * 40, attributes=1)
    assert small.kafka().produce("t", packed)["ErrorCode"] == Errors.NONE
    readers = [Events(small, f"/topics/t/{call}?partition=0&offset=0&max_bytes=2000000")
               for _ in range(10)]
    assert {reader.status for reader in readers} == {200}
    assert_within_budget(small)
    for reader in readers:
        reader.close()


@pytest.mark.slow
def test_tails_of_a_topic_take_turns_at_a_record_that_grows_sixfold(small):
    value = "\1" * 4000000

    def gets_it(tail):
        while "data" not in (event := tail.next()):
            pass
        tail.close()
        return json.loads(event["data"]).get("value") == value

    tails = [Events(small, "/topics/t/tail") for _ in range(8)]
    with es01.Es01Client(small.door("binary")) as binary:
        binary.produce("t", es01.record(value))
    with ThreadPoolExecutor(len(tails)) as pool:
        assert all(pool.map(gets_it, tails))
    assert_within_budget(small)
