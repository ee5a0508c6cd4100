# SPDX-License-Identifier: Apache-2.0
"""On a disk with the latency of a cloud volume, the load decides which batches are written once,
and a start does not wait for one read after another."""
import pathlib

import pytest

from harness import all_partitions
from harness.kafka import batch
from harness.mounts import keep_mounts_private
from harness.volume import BYTES_PER_SECOND, LATENCY_SECONDS, cloud_volume, simulated_volume
from harness.waiting import until

SMALL = [str(number) for number in range(40)]  # These flushes show the disk's latency.
LARGE = "x" * 100_000

pytestmark = pytest.mark.root


@pytest.fixture(scope="module")
def volume(tmp_path_factory):
    keep_mounts_private()
    with cloud_volume(tmp_path_factory.mktemp("slow")) as mount:
        yield mount


def prepare(broker):
    client = broker.client()
    client.create_topic("t", 1)
    for value in SMALL:
        client.produce("t", value)
    return client


def end_offsets(description):
    return [each["records_max"] for each in description["partitions"]]


def is_written_once(client, written, *values):
    def count():
        return [line for line in client.get("/metrics").body.splitlines()
                if line.startswith(b"esker_storage_written_once")]

    before = count()
    client.produce("t", *values)
    written += values
    return count() != before


def test_the_journal_takes_large_batches_while_bandwidth_is_spare(volume, make_broker):
    broker = make_broker(data_dir=volume / "default")
    client, written = prepare(broker), list(SMALL)
    assert not is_written_once(client, written, LARGE)
    until(lambda: is_written_once(client, written, *[LARGE] * 18)
          and is_written_once(client, written, LARGE), "a burst makes bandwidth short")
    until(lambda: not is_written_once(client, written, LARGE), "the shortage ends")
    broker.kill9()
    assert broker.start().client().values("t") == written


def test_a_given_size_applies_under_any_load(volume, make_broker):
    client = prepare(make_broker("--write-once-bytes", "56KiB", data_dir=volume / "given"))
    assert any(is_written_once(client, [], LARGE) for _ in range(3))


@pytest.mark.parametrize(("choice", "latency_seconds"),
                         [("auto", LATENCY_SECONDS), ("auto", 0), ("off", LATENCY_SECONDS)])
def test_a_heavy_load_on_many_partitions_gets_compressed_journals(tmp_path, make_broker, choice,
                                                                  latency_seconds, monkeypatch):
    def saves_bytes():
        broker.esk("bench", "produce", "--topic", "t", "--connections", "32", "--records", "16",
                   "--size", "1KiB", "--rate", "3500", "--seconds", "4", "--warmup-seconds", "0",
                   "--in-flight", "32", "--binary", "--binary-server", broker.door("binary"))
        return b"\nesker_journal_saved_bytes_total 0\n" not in broker.client().get("/metrics").body

    keep_mounts_private()
    monkeypatch.setattr("harness.volume.LATENCY_SECONDS", latency_seconds)
    with cloud_volume(tmp_path) as mount:
        broker = make_broker("--shards", "2", "--journal-compression", choice, "--bind-binary",
                             "127.0.0.1:0", data_dir=mount / "data")
        try:
            broker.client().create_topic("t", 100)
            if choice == "auto":
                until(saves_bytes, "compressed frames")
            else:
                assert not saves_bytes()
            ends = broker.client().get("/topics/t/partitions").json
            broker.kill9()
            assert end_offsets(broker.start().client().get("/topics/t/partitions").json) == (
                end_offsets(ends))
        finally:
            broker.kill9()


def test_a_start_with_empty_caches_reads_the_partitions_on_other_threads(tmp_path, make_broker):
    def device_bytes(task):
        return int(pathlib.Path(f"/proc/{task}/io").read_text(encoding="ascii").split()[9])

    keep_mounts_private()
    with simulated_volume(tmp_path, BYTES_PER_SECOND, "ext4") as own:
        broker = make_broker("--scrub-rate", "0", "--journal-file-bytes", "4MiB",
                             data_dir=own.mount / "data")
        try:
            broker.client().create_topic("t", 100)
            all_partitions.append(broker.kafka(), "t", 100, batch("v" * 40_000))
            until(lambda: len(list(broker.data_dir.glob("groups/*/*.segment"))) == 100)
            assert broker.stop() == 0
            own.empty_caches()
            pid = broker.start().pid
            # Each partition has a folder, a segment's header, and the segment's last block.
            assert device_bytes(pid) - device_bytes(f"{pid}/task/{pid}") >= 95 * 3 * 4096
            assert all_partitions.offsets(broker.kafka(), "t", 100) == [1] * 100
        finally:
            if broker.running:
                broker.kill9()
