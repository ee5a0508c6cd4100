# SPDX-License-Identifier: Apache-2.0
"""Large batches, of which the journal has references only: what a crash, a torn block, a lost file
and a disk without room make of them. kill_test.py and disk_full_test.py have them under load."""

import pytest

from harness.kafka import batch

BLOCK = 4096
END_MARK = 12


@pytest.fixture(autouse=True)
def fixed_size(monkeypatch):
    """By default, the size depends on the disk (further/slow_volume_test.py)."""
    monkeypatch.setenv("ESKER_WRITE_ONCE_BYTES", "56KiB")


def large(number):
    return f"<{number}>".center(65536, chr(ord("a") + number % 26))


def metric(broker, name):
    lines = broker.client().get("/metrics").body.decode().splitlines()
    return sum(int(line.split()[-1]) for line in lines if line.startswith(f"esker_storage_{name}"))


def fill(broker, values, **config):
    client = broker.client()
    client.create_topic("log", 1, **config)
    for value in values:
        client.produce("log", value)
    return values


def segments(broker):
    return sorted(broker.data_dir.glob("groups/*/*.segment"))


def test_large_batches_are_written_once(broker):
    values = fill(broker, [large(number) for number in range(100)])
    received = metric(broker, "received")
    assert metric(broker, "written_once") > 0.95 * received > 0.95 * 100 * 65536
    assert 1 < metric(broker, "written_bytes") / received < 1.3  # with idle frames between them
    broker.kill9()
    assert not any(b"y<50>y" in path.read_bytes() for path in broker.data_dir.glob("journal/*/*"))
    assert broker.start().client().values("log") == values


@pytest.mark.parametrize("options", [("--write-once-bytes", "0"), ("--write-once-bytes", "1MiB"),
                                     ("--flush-every-records", "100")])
def test_options_send_them_through_the_journal(make_broker, options):
    broker = make_broker(*options)
    fill(broker, [large(number) for number in range(5)])
    assert metric(broker, "written_once") == 0
    assert metric(broker, 'written_bytes_total{to="journal"}') > 5 * 65536


def test_relaxed_flushing_writes_idempotent_batches_once_and_delays_none(make_broker):
    broker = make_broker("--flush-every-records", "0", "--flush-interval", "1h")
    values, kafka = fill(broker, []), broker.kafka()
    producer = kafka.call("InitProducerId", 1, TransactionalId=None)["ProducerId"]
    for number in range(40):
        if number % 4 == 3:  # The next batch follows one that no timer will flush.
            values.append(large(len(values)))
            broker.client().produce("log", values[-1])
        values.append(large(len(values)))
        data = batch(values[-1].encode(), producer_id=producer, epoch=0, sequence=number)
        assert kafka.produce("log", data)["BaseOffset"] == len(values) - 1
    # A roll of the journal flushes too, after which the next batch may be written once.
    assert 20 <= metric(broker, "written_once") // 65536 < 40
    broker.kill9()
    assert broker.start().client().values("log") == values


def test_small_and_large_keep_their_order_over_kills_and_numbers_of_shards(broker):
    values = fill(broker, [], segment_bytes=1 << 20)
    for shards in ("3", "1", "1", "2"):
        client = broker.client()
        for _ in range(30):
            for value in (f"small-{len(values)}", large(len(values))):
                assert client.produce("log", value)[0]["offset"] == len(values)
                values.append(value)
        while metric(broker, "written_once") == 0:  # until the open segment has its index again
            assert len(values) < 1000
            values.append(large(len(values)))
            client.produce("log", values[-1])
        broker.kill9()
        assert broker.start("--shards", shards).client().values("log") == values


def test_a_retry_after_a_kill_is_known_from_the_reference(broker):
    fill(broker, [])
    record = {"value": large(0), "partition": 0, "sequence": 0}
    broker.client().produce("log", record, producer_id="p")
    assert metric(broker, "written_once") > 0
    broker.kill9()
    client = broker.start().client()
    assert client.produce("log", record, producer_id="p")[0]["offset"] == 0
    assert client.values("log") == [large(0)]


def test_so_is_that_of_an_idempotent_kafka_producer(make_broker):
    broker = make_broker("--bind-kafka", "127.0.0.1:0")
    fill(broker, [])
    producer = broker.kafka().call("InitProducerId", 1, TransactionalId=None)["ProducerId"]
    sent = [batch(large(n).encode(), producer_id=producer, epoch=0, sequence=n) for n in range(3)]
    assert [broker.kafka().produce("log", each)["BaseOffset"] for each in sent[:2]] == [0, 1]
    assert metric(broker, "written_once") > 0
    broker.kill9()
    broker.start()
    assert [broker.kafka().produce("log", each)["BaseOffset"] for each in sent] == [0, 1, 2]
    assert broker.client().values("log") == [large(n) for n in range(3)]


def test_ranges_before_and_after_a_first_reader_share_their_blocks(broker):
    values = fill(broker, [large(0), "small", large(1) * 40, large(2)])
    assert broker.client().values("log") == values
    broker.client().produce("log", large(3))
    broker.kill9()
    broker.start().client().produce("log", large(4))
    assert broker.client().values("log") == [*values, large(3), large(4)]


def test_a_range_for_a_reader_ends_while_all_stages_are_idle(make_broker):
    client = make_broker("--shards", "1").client()
    client.create_topic("wide", 16)
    value = "x" * 70000
    for _ in range(2):  # as many ranges at once as a shard has
        client.produce("wide", *({"value": value, "partition": p} for p in range(16)))
    assert client.values("wide") == [value] * 2
    assert client.produce("wide", {"value": value, "partition": 0})[0]["offset"] == 2


def test_a_torn_last_block_is_mended_and_what_follows_is_cut(broker):
    values = fill(broker, [large(0), "small", large(1)])
    broker.kill9()
    path = segments(broker)[0]
    whole = path.read_bytes().rstrip(b"\0") + bytes(1 + END_MARK)  # 1: the count of headers
    path.write_bytes(whole[:(len(whole) - END_MARK) // BLOCK * BLOCK] + b"\xee" * 5 * BLOCK)
    assert broker.start().client().values("log") == values
    assert broker.events("segment-mended")
    assert path.read_bytes() == whole


@pytest.mark.parametrize("kept_bytes", [None, 0, 100_000])
def test_a_file_that_references_name_is_missed(broker, kept_bytes):
    values = fill(broker, [large(0), large(1)])
    broker.kill9()
    path = segments(broker)[0]
    whole = path.read_bytes()
    path.unlink()
    if kept_bytes is not None:
        path.write_bytes(whole[:kept_bytes])
    assert broker.start(ready=False).wait_exit() == 1
    assert path.name in broker.log_text()
    path.write_bytes(whole)
    assert broker.start().client().values("log") == values


def test_retention_does_not_wait_for_the_journal_to_fill(broker):
    fill(broker, [large(number) for number in range(20)], segment_bytes=1 << 18, retention_bytes=1)
    assert broker.client().post("/admin/run-retention").status == 200
    assert broker.client().values("log") == [large(18), large(19)]


@pytest.mark.hooks
def test_a_range_without_room_takes_the_journal(make_broker, data_root):
    full = data_root / "full"
    broker = make_broker(environment={"ESKER_FAULTS": f"write:@{full}:ENOSPC:*.segment"})
    fill(broker, [large(0)])
    placed = metric(broker, "written_once")
    full.touch()
    broker.client().produce("log", large(1))
    assert metric(broker, "written_once") == placed > 0
    broker.kill9()
    full.unlink()
    assert broker.start().client().values("log") == [large(0), large(1)]


@pytest.mark.hooks
def test_a_failed_sync_of_a_range_is_not_answered(make_broker, data_root):
    broken = data_root / "broken"
    broker = make_broker(environment={"ESKER_FAULTS": f"sync:@{broken}:EIO:*.segment"})
    fill(broker, [large(0)])
    broken.touch()
    with pytest.raises((OSError, AssertionError)):
        broker.client().produce("log", large(1))
    assert broker.wait_exit() != 0
    broken.unlink()
    assert broker.start().client().values("log") == [large(0)]
