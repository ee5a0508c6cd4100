# SPDX-License-Identifier: Apache-2.0
"""What compaction, a start, a backup and checkpoints cost does not grow with the stored data.

The tests count bytes and files at small sizes. `./do bench scale` measures the large ones.
"""
import concurrent.futures
import pathlib
import re

import pytest

from harness.kafka_errors import Errors
from harness.losses import reasons
from harness.recovery import name_in_offset_partition, recover
from harness.transactions import Producer, committed_values
from harness.waiting import until
from scenario.backup_test import add_weight, begin, records, restore

SEGMENTS = 30  # With fewer than 32, the summaries lack no segment for long.
VALUES = [f"{number:04}".ljust(4100, "v") for number in range(SEGMENTS + 1)]


def total(broker, metric):
    text = broker.client().get("/metrics").body.decode()
    series = re.findall(rf"^esker_{metric}(?:{{.*}})? (\S+)$", text, re.MULTILINE)
    assert series, metric
    return sum(map(float, series))


def compact(broker):
    assert broker.client().post("/admin/run-compaction", {}).status == 200


def write_keys(client, keys, value):
    for at in range(0, len(keys), 5000):
        client.produce("t", *({"key": f"{key:06}", "value": value} for key in keys[at:at + 5000]))


def fill_with_segments(broker):
    """Returns the folder of a partition with SEGMENTS sealed segments, and stops the broker."""
    client = broker.client()
    client.create_topic("t", segment_bytes=4096)
    for value in VALUES:
        client.produce("t", value)
    assert broker.stop() == 0
    broker.start()
    summaries, = until(lambda: [path for path in broker.data_dir.glob("groups/*/summaries")
                                if path.stat().st_size == 24 + 52 * SEGMENTS])
    assert broker.stop() == 0
    return summaries.parent


def values(client, topic="t"):
    return [record["value"] for record in records(client, topic)]


def test_a_pass_over_many_keys_rewrites_the_partition_once(make_broker):
    """The keys need 1.7 MB of map, and the shard's own part of the memory is 0.7 MB."""
    def io_bytes():
        counts = pathlib.Path(f"/proc/{broker.pid}/io").read_text(encoding="ascii").split()
        return int(counts[1]) + int(counts[3])

    broker = make_broker("--memory", "32MiB", "--compaction-interval", "30d")
    client = broker.client()
    client.create_topic("t", cleanup_policy="compact", segment_bytes=1 << 16)
    write_keys(client, range(80_000), "old")
    compact(broker)
    write_keys(client, [key * 7919 % 80_000 for key in range(80_000)], "new")
    client.produce("t", {"key": "last", "value": "v" * 70_000})  # It seals the segment before it.
    until(lambda: total(broker, "compaction_backlog_bytes") > 0)
    before = total(broker, "compaction_io_bytes_total"), io_bytes()
    compact(broker)
    counted = total(broker, "compaction_io_bytes_total") - before[0]
    size = total(broker, "partition_size_bytes")
    assert size < counted <= io_bytes() - before[1]
    assert counted < 5 * size
    assert total(broker, "compaction_backlog_bytes") == 0
    assert client.consume("t", max_records=1)["records"][0]["offset"] == 80_000


def test_a_follower_copies_what_it_lacks_of_a_compacted_partition(make_cluster):
    """It misses an aborted transaction, and the marker of a committed one. A log that ends within
    an aborted transaction is copied whole instead (damaged_transactions_test.py)."""
    cluster = make_cluster(3, "--compaction-interval", "30d")
    client = cluster[1].client()
    client.create_topic("t", cleanup_policy="compact", segment_bytes=65536)
    cluster[1].esk("cluster", "move", "t", "0", "1", "2", "3", "--wait")
    for key in range(0, 2000, 50):
        write_keys(client, range(key, key + 50), "o" * 1000)
    number = next(n for n in range(16) if cluster.leader("$offsets", n) is cluster[1])
    aborted, committed = (Producer(cluster[1].kafka(), name_in_offset_partition(name, number))
                          for name in "ac")
    assert committed.send("t", {"key": committed.name, "value": committed.name}) == Errors.NONE
    until(lambda: len({row["applied_index"] for row in cluster.replicas("t").values()}) == 1)
    assert cluster[3].stop() == 0
    cluster.settle()
    assert aborted.send("t", {"key": aborted.name, "value": aborted.name}) == Errors.NONE
    assert (aborted.end(False), committed.end(True)) == (Errors.NONE, Errors.NONE)
    until(lambda: committed.name in committed_values(cluster[1].kafka(), "t", offset=2000))
    for _ in range(4):
        write_keys(client, range(100, 150), "n" * 1000)
    for node in 1, 2:
        compact(cluster[node])
    for node in 1, 2:  # The entries leave the nodes' memory.
        cluster[node].restart()
    cluster[3].start()
    cluster.settle()
    assert total(cluster[3], "cluster_received_bytes_total") < 600_000
    cluster[1].esk("cluster", "move", "t", "0", "3", "2", "1", "--wait")
    for _ in "before", "after":
        found = committed_values(cluster.leader("t").kafka(), "t")
        assert committed.name in found and aborted.name not in found
        compact(cluster[3])
    assert cluster.leader("t") is cluster[3] and found.count("o" * 1000) == 1950


def test_a_start_reads_no_index_and_a_read_finds_their_damage(broker):
    folder = fill_with_segments(broker)
    for index in folder.glob("*.index"):
        index.write_bytes(b"damaged")
    for _ in "stop", "kill":
        broker.start()
        assert not broker.events("index-restored")
        broker.kill9()
    assert values(broker.start().client()) == VALUES
    assert broker.events("index-restored")
    until(lambda: all(index.stat().st_size > 80 for index in folder.glob("*.index")))


@pytest.mark.parametrize("harm", ["summaries", "index", "segment"])
def test_a_start_does_not_depend_on_the_summaries(broker, harm):
    folder = fill_with_segments(broker)
    if harm == "summaries":
        (folder / "summaries").write_bytes((folder / "summaries").read_bytes()[:-52])
    else:
        (folder / f"{7:020}.{harm}").unlink()
    if harm == "segment":
        assert broker.start(ready=False).wait_exit() != 0
        assert "is missing" in broker.log_text()
    else:
        assert values(broker.start().client()) == VALUES
        assert bool(broker.events("index-restored")) == (harm == "index")


def test_summaries_that_compaction_and_retention_outdated_are_not_used(make_broker):
    broker = make_broker("--compaction-interval", "30d")
    folder = fill_with_segments(broker)
    outdated = (folder / "summaries").read_bytes()
    client = broker.start().client()
    config = {"cleanup_policy": "compact", "segment_bytes": 10000}
    assert client.put("/topics/t/config", config).status == 200
    compact(broker)
    assert len(list(folder.glob("*.index"))) == SEGMENTS // 2
    assert broker.stop() == 0
    (folder / "summaries").write_bytes(outdated)
    assert values(broker.start().client()) == VALUES


def test_a_backup_links_only_the_files_that_are_removed(broker, make_broker, data_root):
    add_weight(broker.client())
    folder = fill_with_segments(broker)
    client = broker.start().client()
    backup = begin(broker.client())
    assert all(path.stat().st_nlink == 1 for path in folder.iterdir())
    assert client.delete("/topics/t").status == 200
    until(lambda: not folder.exists())
    assert restore(backup.read(), data_root / "copy").returncode == 0
    assert values(make_broker(data_dir=data_root / "copy").client()) == VALUES


@pytest.mark.slow
def test_a_backup_of_thousands_of_segments_notices_a_short_one(broker, make_broker, data_root):
    broker.client().create_topic("t", segment_bytes=4096)
    broker.esk("bench", "produce", "--topic", "t", "--size", "4100", "--requests", "4200",
               timeout_s=300)
    last, = until(lambda: list(broker.data_dir.glob(f"groups/*/{4190:020}.index")), timeout_s=300)
    broker.esk("backup", data_root / "whole", timeout_s=300)
    copy = make_broker(data_dir=recover(make_broker, "--restore", data_root / "whole"))
    assert len(copy.client().consume("t", offset=4190, max_records=1)["records"]) == 1
    with last.with_suffix(".segment").open("r+b") as segment:
        segment.truncate(5000)
    refused = broker.esk("backup", data_root / "short", check=False, timeout_s=300)
    assert "would lack t/0: a file is damaged" in refused.stderr


@pytest.mark.hooks
def test_health_is_degraded_while_produces_wait_for_checkpoints(make_broker, data_root):
    def produce():
        writer = broker.client(timeout=120)
        for number in range(60):
            writer.produce("t", {"value": "v" * 300_000, "partition": number})

    stall = data_root / "stall"
    broker = make_broker("--memory", "32MiB", "--journals", "1", "--write-once-bytes", "0",
                         environment={"ESKER_FAULTS": f"write:@{stall}:stall:*.segment"})
    broker.client().create_topic("t", 60)
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        stall.touch()
        try:
            producing = pool.submit(produce)
            until(lambda: reasons(broker) == {"checkpoints_late"})
            assert broker.client().get("/cluster/health").json["verdict"] == "degraded"
            threads = pathlib.Path(f"/proc/{broker.pid}/task").glob("*/comm")
            assert sum(path.read_text().startswith("syncer") for path in threads) > 1
        finally:
            stall.unlink()
        producing.result()
    until(lambda: not reasons(broker))
