# SPDX-License-Identifier: Apache-2.0
"""What a start, the first reads after it and a catch-up cost, in bytes and in disk operations.

further/slow_volume_test.py counts the reads of a start with empty caches.
"""
import functools
import glob
import pathlib

import pytest

from harness import all_partitions, damage
from harness.kafka import batch, records_of
from harness.kafka_admin import metric
from harness.waiting import until

OPTIONS = "--scrub-rate", "0"
COUNT = 250  # These batches have 4 MB.
THEN = 1_700_000_000_000
LOOKUP_BYTES = 400_000  # The index, the batches that it lacks, and two reads of 64 KiB.
JOURNAL_READ_BYTES = 2 << 20  # A start reads a journal file in pieces of this size.
SMALL_FILES_BYTES = 500_000  # A start also reads headers, snapshots and /proc.


@functools.cache
def batch_at(timestamp):
    return batch(str(timestamp).ljust(16_000), timestamp=timestamp)


def write(broker, count=COUNT, timestamp=THEN):
    all_partitions.append(broker.kafka(), "t", 1, batch_at(timestamp), count)


def fill(broker, timestamp=THEN):
    """Writes COUNT records, of which only the last has a later timestamp."""
    broker.client().create_topic("t")
    write(broker, COUNT - 1, timestamp)
    write(broker, 1, timestamp + 1)
    return broker


def read_bytes(broker):
    return int(pathlib.Path(f"/proc/{broker.pid}/io").read_text(encoding="ascii").split()[1])


def cost_of_fetch(broker, offset=COUNT - 1, timestamp=THEN + 1):
    before = read_bytes(broker)
    data = broker.kafka().fetch("t", offset)["Records"]
    first = records_of(data)[0]
    assert (first["offset"], int(first["value"])) == (offset, timestamp)
    return read_bytes(broker) - before - len(data)


def cost_of_lookup(broker, timestamp=THEN + 1, offset=COUNT - 1):
    before = read_bytes(broker)
    assert all_partitions.offsets(broker.kafka(), "t", 1, timestamp) == [offset]
    return read_bytes(broker) - before


def index_file(broker):
    return until(lambda: next(broker.data_dir.glob("groups/*/active-index"), None))


def restarted(broker):
    assert broker.stop() == 0
    return broker.start()


def await_index(broker, batch_count):
    """Waits until the blocks of the index file have that many entries, one for each batch."""
    def count_entries():
        data, position, total = index_file(broker).read_bytes(), 32, 0
        while position < len(data):
            count = int.from_bytes(data[position + 4:position + 8], "big")
            position, total = position + 32 + 16 * count, total + count
        return total

    until(lambda: count_entries() >= batch_count)


def test_the_first_reads_after_a_stop_scan_no_segment(make_broker):
    broker = fill(make_broker(*OPTIONS))
    assert cost_of_fetch(restarted(broker)) < LOOKUP_BYTES
    assert cost_of_lookup(restarted(broker)) < LOOKUP_BYTES
    assert cost_of_lookup(restarted(broker), all_partitions.EARLIEST, 0) < 80_000
    assert cost_of_fetch(restarted(broker), 100, THEN) < 2_000_000


def test_the_earliest_offset_is_read_again_only_when_its_batch_changes(make_broker):
    def earliest():
        asked = [{"Name": "t", "Partitions": [{"Timestamp": all_partitions.EARLIEST}]}]
        before = read_bytes(broker)
        [topic] = kafka.call("ListOffsets", 9, ReplicaId=-1, Topics=asked)["Topics"]
        [found] = topic["Partitions"]
        return found["Offset"], found["LeaderEpoch"], read_bytes(broker) - before > 4000

    broker = make_broker(*OPTIONS)
    broker.client().create_topic("t", cleanup_policy="compact,delete", segment_ms=0)
    for _ in range(3):  # Each start begins an epoch.
        broker.client().produce("t", {"key": "k", "value": "v" * 8000})
        restarted(broker)
    kafka = broker.kafka()
    assert [earliest(), earliest()] == [(0, 1, True), (0, 1, False)]
    assert broker.client().post("/topics/t/trim", {"partition": 0, "offset": 1}).status == 200
    assert [earliest(), earliest()] == [(1, 2, True), (1, 2, False)]
    assert broker.client().post("/admin/run-compaction").status == 200
    assert [earliest()[1:], earliest()[1:]] == [(3, True), (3, False)]


@pytest.mark.parametrize("write_once_bytes", ["0", "8KiB"])
def test_the_first_read_after_a_kill_scans_no_segment(make_broker, write_once_bytes):
    """No read loads the index in the second run, and the stored one must grow nevertheless."""
    broker = restarted(fill(make_broker(*OPTIONS, "--write-once-bytes", write_once_bytes)))
    write(broker, COUNT, THEN + 2)
    await_index(broker, 2 * COUNT - 66)  # Direct writes extend it for each MiB.
    broker.kill9()
    assert cost_of_fetch(broker.start(), 2 * COUNT - 1, THEN + 2) < 2_000_000
    assert cost_of_lookup(broker, THEN + 2, COUNT) < 2_000_000


@pytest.mark.parametrize("harm", ["missing", "torn", "flipped", "of other records"])
def test_a_bad_index_is_rebuilt_and_stored(make_broker, harm):
    broker = fill(make_broker(*OPTIONS))
    assert broker.stop() == 0
    path = index_file(broker)
    data = path.read_bytes()
    if harm == "missing":
        path.unlink()
    elif harm == "torn":
        path.write_bytes(data[:100])
    elif harm == "flipped":
        path.write_bytes(data[:83] + bytes([data[83] ^ 1]) + data[84:])
    else:  # Only its timestamps differ, so it would make the lookup miss the record.
        other = fill(make_broker(*OPTIONS), THEN - 1000)
        assert other.stop() == 0
        assert index_file(other).read_bytes()[:32] == data[:32]
        index_file(other).replace(path)
    assert cost_of_lookup(broker.start(), THEN, 0) > 3_000_000
    assert cost_of_fetch(broker) < LOOKUP_BYTES
    assert cost_of_lookup(restarted(broker)) < LOOKUP_BYTES


def test_a_start_after_unrepaired_damage_finds_the_batches_that_follow_it(make_broker):
    def is_readable(offset):
        path = f"/topics/t/consume?partition=0&offset={offset}&max_records=1"
        return broker.client().get(path).status == 200

    broker, small = make_broker(*OPTIONS), batch("x" * 100)
    broker.client().create_topic("t")
    all_partitions.append(broker.kafka(), "t", 1, small, 4)  # These share an index entry.
    write(broker, 10)
    assert broker.stop() == 0
    segment, = index_file(broker).parent.glob("*.segment")
    data = bytearray(segment.read_bytes())
    data[4096 + len(small) + 16] ^= 1  # The magic byte of the second batch.
    segment.write_bytes(data)
    broker.start()
    assert not is_readable(1)
    broker.wait_for_event("damage-not-repaired")
    write(broker, 10)
    restarted(broker)
    assert [offset for offset in range(5) if not is_readable(offset)] == [1]


@pytest.mark.hooks
@pytest.mark.parametrize("fault", ["?sync:1-:stall:{0};write:1:lag:{0}", "write:1:EIO:{0}",
                                   "open:2:ENOSPC:{0}"])
def test_the_index_needs_no_sync_and_outlasts_a_failed_write(make_broker, fault):
    broker = fill(make_broker(*OPTIONS, "--write-once-bytes", "8KiB",
                              environment={"ESKER_FAULTS": fault.format("*active-index")}))
    assert cost_of_fetch(restarted(broker)) < LOOKUP_BYTES


def test_a_start_reads_the_journal_once(make_broker):
    broker = make_broker(*OPTIONS, "--journals", "1", "--write-once-bytes", "0")
    broker.client().create_topic("t", 50)
    all_partitions.append(broker.kafka(), "t", 50, batch_at(THEN), 20)
    broker.kill9()
    files = sorted(broker.data_dir.rglob("*.journal"))
    journal_bytes = sum(path.stat().st_size for path in files)
    # Two things are read twice: each later file's first frame, which shows that the journal
    # continues there, and the rest of the piece in which the journal ends. A second pass would
    # read all 16 MB of batches again.
    repeated_bytes = JOURNAL_READ_BYTES + sum(
        size for path in files[1:] for _, size, _ in damage.frames(path)[:1])
    assert read_bytes(broker.start()) < journal_bytes + repeated_bytes + SMALL_FILES_BYTES
    assert all_partitions.offsets(broker.kafka(), "t", 50) == [20] * 50


def test_a_start_writes_to_no_segment_that_ends_at_its_checkpoint(broker):
    broker.client().create_topic("t")
    write(broker, 1)
    assert broker.stop() == 0
    segment, = broker.data_dir.glob("groups/*/*.segment")
    written_ns = segment.stat().st_mtime_ns
    broker.start()
    assert segment.stat().st_mtime_ns == written_ns


def drop_entries_from_memory(cluster):
    """An entry that a node has not applied when it stops is in memory again after its start."""
    until(lambda: all(row["applied_index"] == row["last_index"] for broker in cluster.running
                      for row in cluster.get(broker, "/raft")["partitions"]))
    for node in 1, 2:
        cluster[node].restart()
    cluster.settle()


@pytest.mark.parametrize("held_count", [0, pytest.param(COUNT, marks=pytest.mark.slow)])
def test_a_follower_stores_the_index_of_what_it_has_copied(make_cluster, held_count):
    cluster = make_cluster(3, *OPTIONS)
    cluster[1].client().create_topic("t")
    write(cluster.settle().leader("t"), held_count)
    assert cluster[3].stop() == 0
    write(cluster.settle().leader("t"))
    drop_entries_from_memory(cluster)
    await_index(cluster[3].start(), held_count + COUNT)
    cluster[3].restart()
    cluster.settle()[1].esk("cluster", "move", "t", "0", "3", "2", "1", "--wait")
    until(lambda: all_partitions.offsets(cluster[3].kafka(), "t", 1))
    assert cost_of_fetch(cluster[3], held_count + COUNT - 1, THEN) < LOOKUP_BYTES


@pytest.mark.hooks
@pytest.mark.parametrize("is_deleted", [False, True])
def test_copies_do_not_wait_for_each_others_syncs(make_cluster, data_root, is_deleted):
    def segments():
        """Path.glob would fail on a folder that is removed meanwhile."""
        return glob.glob("groups/*/*.segment", root_dir=cluster[3].data_dir)

    cluster, stall = make_cluster(3, *OPTIONS, "--journals", "1"), data_root / "stall"
    cluster[1].client().create_topic("t", 24)
    assert cluster.settle()[3].stop() == 0
    cluster.settle()[1].client().produce("t", *({"value": "v", "partition": n} for n in range(24)))
    drop_entries_from_memory(cluster)
    cluster[3].environment["ESKER_FAULTS"] = f"sync:@{stall}:stall:*.segment"
    stall.touch()
    try:
        cluster[3].start(ready=False)
        until(lambda: len(segments()) == 24, segments)
        if is_deleted:
            assert cluster[1].client().delete("/topics/t").status == 200
    finally:
        stall.unlink()
    cluster[3].wait_ready()
    if is_deleted:
        until(lambda: not segments())
    else:
        size = metric(cluster[1], "partition_size_bytes")
        until(lambda: metric(cluster[3], "partition_size_bytes") == size)
