# SPDX-License-Identifier: Apache-2.0
"""Reads of segments that are not in the page cache, which need a real disk."""
import contextlib
import os
import pathlib
import random
import shutil
import subprocess

import pytest

from harness.kafka import batch
from harness.losses import metric
from harness.waiting import until

DIRECT = 'storage_readahead_bytes_total{mode="direct"}'
CACHED = 'storage_readahead_bytes_total{mode="page_cache"}'
READ = 'partition_bytes_out_total{topic="t",partition="0"}'
BATCHES = [batch(random.Random(seed).randbytes(150001 + seed)) for seed in range(80)]
TOTAL = sum(map(len, BATCHES))


def cached_bytes(path):
    return int(subprocess.check_output(["fincore", "-nb", "-o", "RES", path]))


def evict(path):
    with path.open("rb") as file:
        os.fdatasync(file)
        os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def readahead_setting(path):
    device = path.stat().st_dev
    return pathlib.Path(f"/sys/dev/block/{os.major(device)}:{os.minor(device)}/queue/read_ahead_kb")


@pytest.fixture
def disk(request, tmp_path):
    """A folder. With a parameter, it is on a loop device that has that readahead in KiB."""
    if not hasattr(request, "param"):
        yield tmp_path
        return
    image, folder = tmp_path / "image", tmp_path / "disk"
    folder.mkdir()
    for command in ["mkfs.ext4", "-q", image, "4G"], ["mount", "-o", "loop", image, folder]:
        if not shutil.which(command[0]) or subprocess.run(command, check=False).returncode != 0:
            pytest.skip("the test cannot mount ext4 on a loop device")
    with contextlib.ExitStack() as stack:
        stack.callback(image.unlink)
        stack.callback(subprocess.run, ["umount", "--lazy", folder], check=True)
        setting = readahead_setting(folder)
        if not os.access(setting, os.W_OK):
            pytest.skip("the test cannot set the loop device's readahead")
        stack.callback(setting.write_bytes, setting.read_bytes())
        setting.write_bytes(b"%d" % request.param)
        yield folder


@pytest.fixture
def cold(disk, make_broker):
    """A broker, and its one segment."""
    if not shutil.which("fincore"):
        pytest.skip("fincore is not installed")
    broker = make_broker("--scrub-rate", "0", "--memory", "128MiB", data_dir=disk / "data")
    broker.client().create_topic("t")
    kafka = broker.kafka()
    for records in BATCHES:
        kafka.produce("t", records)
    broker.restart()
    fetch(broker.kafka(), len(BATCHES) - 1)  # This builds the index.
    [path] = broker.data_dir.glob("groups/*/*.segment")
    evict(path)
    if cached_bytes(path) > TOTAL / 4:
        pytest.skip("the file system keeps its files in memory")
    yield broker, path
    assert broker.stop() == 0
    shutil.rmtree(broker.data_dir)


def fetch(kafka, offset, most=600000, topic="t"):
    """Checks the batches from the offset on, and returns the next offset."""
    asked = {"FetchOffset": offset, "PartitionMaxBytes": most}
    kafka.send("Fetch", 12, Topics=[{"Topic": topic, "Partitions": [asked]}])
    [page] = kafka.receive()["Responses"][0]["Partitions"]
    assert page["Records"], page
    return next_offset(page["Records"], offset)


def next_offset(records, offset):
    while records:
        assert records[16:len(BATCHES[offset])] == BATCHES[offset][16:]
        records, offset = records[len(BATCHES[offset]):], offset + 1
    return offset


def replay(broker, offset=0, most=600000):
    kafka = broker.kafka()
    while offset < len(BATCHES):
        offset = fetch(kafka, offset, most)


@pytest.mark.parametrize("most", [1, 600000])
def test_a_replay_bypasses_the_page_cache_until_a_second_one_follows(cold, most):
    broker, path = cold
    scheduled = metric(broker, "disk_bulk_bytes_total")
    replay(broker, most=most)
    direct = metric(broker, DIRECT)
    assert TOTAL / 2 < direct <= TOTAL
    assert metric(broker, "disk_bulk_bytes_total") - scheduled >= direct
    assert cached_bytes(path) < TOTAL / 2
    cached = metric(broker, CACHED)
    replay(broker, most=most)
    assert metric(broker, DIRECT) == direct
    assert metric(broker, CACHED) > cached


def fill_cold_topics(broker, topics, count):
    """Returns the paths of the segments."""
    kafka = broker.kafka()
    for topic in topics:
        broker.client().create_topic(topic)
        for records in BATCHES[:count]:
            kafka.produce(topic, records)
    broker.restart()
    paths = list(broker.data_dir.glob("groups/*/*.segment"))
    for path in paths:
        evict(path)
    return paths


def test_a_replay_of_more_partitions_than_there_are_buffers_bypasses_the_page_cache(cold):
    broker, _ = cold
    offsets, count = {f"t{number}": 0 for number in range(10)}, 36  # There are eight buffers.
    paths = fill_cold_topics(broker, offsets, count)
    kafka = broker.kafka()
    while offsets := {topic: offset for topic, offset in offsets.items() if offset < count}:
        offsets = {topic: fetch(kafka, offset, 1 << 20, topic) for topic, offset in offsets.items()}
    assert sum(map(cached_bytes, paths)) < 10 * sum(map(len, BATCHES[:count])) / 2


def test_after_a_full_fetch_only_the_next_fetches_are_loaded(make_broker, tmp_path):
    broker = make_broker("--scrub-rate", "0", "--shards", "1", data_dir=tmp_path / "data")
    offsets, received = {f"t{number}": 0 for number in range(10)}, 0
    paths = fill_cold_topics(broker, offsets, 30)
    if not shutil.which("fincore") or sum(map(cached_bytes, paths)) > TOTAL:
        pytest.skip("the segments are not known to have left the page cache")
    kafka = broker.kafka()
    for _ in range(15):  # Each has six batches of two topics, which then move to the end.
        kafka.send("Fetch", 12, MaxBytes=2 << 20, Topics=[
            {"Topic": topic, "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": 1 << 20}]}
            for topic, offset in offsets.items()])
        for response in kafka.receive()["Responses"][:2]:
            offset, records = offsets.pop(response["Topic"]), response["Partitions"][0]["Records"]
            offsets[response["Topic"]] = next_offset(records, offset)
            received += len(records)
    assert set(offsets.values()) == {18}
    until(lambda: metric(broker, DIRECT) > received + (3 << 20))
    assert metric(broker, DIRECT) < received + (8 << 20)


def test_building_an_index_reads_only_the_headers_of_large_batches(cold):
    broker, path = cold
    broker.restart()
    evict(path)
    fetch(broker.kafka(), len(BATCHES) - 1)
    assert cached_bytes(path) < TOTAL / 4


def test_a_fetch_reads_no_batch_beyond_its_limit(cold):
    broker, _ = cold
    before = metric(broker, READ)
    replay(broker)
    assert metric(broker, READ) - before == TOTAL


@pytest.mark.slow
@pytest.mark.parametrize("disk", [128], indirect=True)
def test_huge_pages_are_loaded_unless_they_would_start_the_kernels_readahead(cold):
    has_huge_pages = pathlib.Path("/sys/kernel/mm/transparent_hugepage").exists()
    if not has_huge_pages or os.sysconf("SC_PAGESIZE") != 4096:
        pytest.skip("the kernel has no huge pages of 2 MiB")
    broker, path = cold

    def major_faults():
        return int(pathlib.Path(f"/proc/{broker.pid}/stat").read_bytes().split()[11])

    def loads_huge_pages():
        """The segment has four whole huge pages, and loading one is a major page fault."""
        evict(path)
        before = major_faults()
        replay(broker)
        return major_faults() - before >= 3

    until(loads_huge_pages)  # The disk scheduler's window is too small at first.
    readahead_setting(path).write_bytes(b"4096")
    assert not loads_huge_pages()


def test_a_buffer_that_is_older_than_a_repair_is_not_served(cold):
    broker, path = cold

    def flip():
        with path.open("r+b", buffering=0) as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_RANDOM)
            os.pwrite(file.fileno(), bytes([os.pread(file.fileno(), 1, 3 << 20)[0] ^ 1]), 3 << 20)

    flip()
    offset = fetch(broker.kafka(), fetch(broker.kafka(), 0, 1 << 20), 1 << 20)
    until(lambda: metric(broker, DIRECT) >= 3 << 20)
    flip()
    replay(broker, offset)
