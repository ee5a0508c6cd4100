# SPDX-License-Identifier: Apache-2.0
"""A restore or a salvage destroys no record that a volume has intact, and a long one shows its
progress."""
import socket

import pytest

from harness import bucket, damage
from harness.bucket import COLD, freeze, value
from harness.copies import advised, kill_all
from harness.founding import listed_nodes, members, start_together
from harness.kafka_errors import Errors
from harness.restores import (
    QUICK,
    RESTORE,
    empty_journals,
    found,
    record,
    records,
    restore,
    salvage,
    segment_with,
    set_aside,
    spoil,
    stop_all,
    wait_for_segments,
    wait_until_equal,
    write,
)
from harness.transactions import Producer, committed_values
from harness.waiting import until


def expect_whole(brokers, values):
    assert brokers[0].client().values("t") == values
    assert [path for broker in brokers for path in broker.data_dir.glob("lost/*/*.segment")] == []
    for broker in brokers:
        assert not broker.events("copy-set-aside") and not broker.events("segment-damaged")
        assert not {"uncollected", "collected.own"} & {p.name for p in broker.data_dir.iterdir()}


def spans(broker, event):
    return sorted((line["start"], line["end"]) for line in broker.events(event) if "start" in line)


def test_replicas_that_are_damaged_in_different_places_repair_each_other(make_cluster):
    cluster, brokers = found(make_cluster, 23)
    stop_all(cluster, brokers)
    for number, broker in enumerate(brokers):
        for other in {0, 1, 2} - {number}:
            spoil(broker, 20 + other)  # Each batch of the active segment is intact only once.
        damage.flip(segment_with(broker, 0), 100)  # The file's header.
        spoil(broker, 1 + number, before=200, size=400, byte=b"\0")  # Two batches, and a header.
        segment_with(broker, 5 + 5 * number).unlink()
    collector = restore(cluster, brokers)
    assert collector.events("copy-repaired") and not collector.events("copy-incomplete")
    expect_whole(brokers, records(0, 23))


@pytest.mark.slow
def test_the_printed_remedy_keeps_the_records_of_nodes_that_lost_their_journals(make_cluster):
    cluster, brokers = found(make_cluster, 7)
    wait_for_segments(brokers[2], record(6))
    assert brokers[2].stop() == 0
    write(cluster.settle()[1], 7, 18)
    producer = Producer(cluster.leader("t").kafka())
    producer.run(True, "t", b"committed")
    producer.run(False, "t", b"aborted")
    assert producer.send("t", b"open") == Errors.NONE
    brokers[0].client().create_topic("later", replicas=1)
    brokers[0].client().produce("later", "of a topic that the catalogue has lost")
    stop_all(cluster, brokers)
    spoil(brokers[2], 1)
    spoil(brokers[0], 8)
    spoil(brokers[1], 12)
    for broker in brokers[:2]:
        for path in broker.data_dir.glob(f"groups/{0:016x}/*.snapshot"):
            path.unlink()
    salvage(*brokers[:2])
    for broker in brokers:
        broker.start(ready=False)
    brokers[2].wait_for_event("ready")
    said = until(lambda: "--declare-copy" in (text := " ".join(
        brokers[2].esk("status", check=False).stdout.split())) and text)
    assert advised(said, "restore")[0] == RESTORE[0]
    assert "copy their data directories" in said and "do not return" in said

    collector = restore(cluster, brokers)
    assert committed_values(cluster.leader("t").kafka(), "t") == [*records(0, 18), "committed"]
    [line] = collector.events("copy-incomplete", topic="t", partition=0)
    assert line["offset"] == 18 + 5 and "only in lost journals" in line["text"]
    assert collector.events("copy-incomplete", topic="$catalogue")
    assert collector.events("copy-incomplete", topic="$offsets")
    assert "are lost" not in collector.events("new-cluster")[0]["text"]
    assert [text for broker in brokers for text in set_aside(broker)] == [
        "of a topic that the catalogue has lost"]


@pytest.mark.slow
@pytest.mark.parametrize("stale", [1, 2])
def test_the_next_best_catalogue_replaces_one_that_cannot_be_loaded(make_cluster, stale):
    cluster, brokers = found(make_cluster, 3)
    client = brokers[0].client()
    client.create_topic("busy", replicas=1)
    brokers[0].esk("cluster", "move", "busy", "0", str(brokers[0].node), "--wait")
    write(brokers[0], 100, 130, "busy")  # The first node has the most entries, and so collects.
    wait_until_equal(cluster)
    brokers[stale].kill9()
    until(lambda: "dead" in {row["health"] for row in client.get("/cluster").json["nodes"]})
    until(lambda: cluster.leader("t"))
    client.create_topic("later", replicas=1)
    client.produce("later", "acknowledged")
    cluster.until(lambda: len({row["last_index"] for row in cluster.replicas(None).values()}) == 1)
    brokers[3 - stale].kill9()  # A handover would raise the term.
    assert brokers[0].stop() == 0
    damage.flip(max(brokers[0].data_dir.glob(f"groups/{0:016x}/*.snapshot")), 50)
    restore(cluster, brokers)
    assert brokers[0].client().values("later") == ["acknowledged"]


@pytest.mark.slow
def test_a_salvaged_log_that_ends_with_an_offset_gap_is_not_set_aside(make_cluster):
    cluster, brokers = found(make_cluster, 3)
    stop_all(cluster, brokers)
    assert not restore(cluster, brokers).events("copy-incomplete")
    write(cluster.settle()[1], 3, 4)
    wait_until_equal(cluster)
    kill_all(cluster, brokers)  # No node has been idle for long enough to write a segment.
    salvage(*brokers[:2])
    restore(cluster, brokers, "--declare-copy", "restore:tuesday")
    expect_whole(brokers, records(0, 4))


@pytest.mark.slow
def test_a_damaged_segment_is_repaired_from_a_journal(make_cluster):
    cluster, brokers = found(make_cluster, 3)
    wait_until_equal(cluster)
    for broker in brokers[1:]:
        broker.kill9()  # It has not been idle for long enough to write a segment.
    wait_for_segments(brokers[0], record(2))
    assert brokers[0].stop() == 0
    spoil(brokers[0], 1)
    assert spans(restore(cluster, brokers), "copy-repaired") == [(1, 2)]
    expect_whole(brokers, records(0, 3))


@pytest.mark.slow
@pytest.mark.parametrize("harm", ["segment and index", "snapshot"])
def test_a_newest_replica_that_cannot_be_loaded_completes_an_older_one(make_cluster, harm):
    cluster, brokers = found(make_cluster, 13)
    wait_until_equal(cluster)
    assert brokers[2].stop() == 0
    producer = Producer(cluster.settle().leader("t").kafka())
    producer.run(False, "t", b"aborted")
    write(brokers[0], 13, 20)
    brokers[0].esk("topic", "trim", "t", "--partition", "0", "--before", "2")
    stop_all(cluster, brokers)
    for broker in brokers[:2]:
        segment = segment_with(broker, 7)
        if harm == "snapshot":
            damage.flip(max(segment.parent.glob("*.snapshot")), 50)
        else:
            segment.unlink()
            segment.with_suffix(".index").unlink()
    older = brokers[2].node
    assert restore(cluster, brokers).events("copy-incomplete", node=older)
    assert brokers[0].client().consume("t", 0, 2)["records"][0]["value"] == record(2)
    expect_whole(brokers, records(2, 20))


@pytest.mark.slow
def test_a_damaged_epoch_does_not_let_a_stale_replica_win(make_cluster):
    cluster, brokers = found(make_cluster, 6)
    wait_for_segments(brokers[2], record(5))
    assert brokers[2].stop() == 0
    write(cluster.settle()[1], 6, 18)
    stop_all(cluster, brokers)
    with segment_with(brokers[2], 5).open("r+b") as file:
        file.seek(4096 + 15)  # The lowest byte of the first batch's leader epoch.
        file.write(b"\x41")
    salvage(brokers[2])
    restore(cluster, brokers)
    assert brokers[0].client().values("t") == records(0, 18)


@pytest.mark.slow
def test_records_that_do_not_fit_are_set_aside_and_reported(make_cluster):
    cluster, brokers = found(make_cluster, 10)
    wait_until_equal(cluster)
    assert brokers[2].stop() == 0
    write(cluster.settle()[1], 10, 18)
    stop_all(cluster, brokers)
    for broker in brokers[:2]:
        for number in 2, 12:
            segment = segment_with(broker, number)
            segment.unlink()
            segment.with_suffix(".index").unlink()
    salvage(*brokers[:2])
    collector = restore(cluster, brokers)
    assert committed_values(cluster.leader("t").kafka(), "t", offset=15) == records(15, 18)
    assert spans(collector, "copy-incomplete") == [(0, 10)]
    assert set(set_aside(brokers[2])) == set(records(0, 10))


@pytest.mark.slow
@pytest.mark.hooks
def test_an_interrupted_repair_keeps_the_collectors_own_records_and_its_files(make_cluster):
    cluster, brokers = found(make_cluster, 12)
    brokers[2].client().create_topic("busy", replicas=1)
    brokers[2].esk("cluster", "move", "busy", "0", str(brokers[2].node), "--wait")
    write(brokers[2], 100, 200, "busy")  # The third node has the most entries, and so collects.
    wait_for_segments(brokers[2], record(11))
    assert brokers[2].stop() == 0
    until(lambda: cluster.leader("t"))
    write(brokers[0], 12, 17)
    stop_all(cluster, brokers)
    for broker in brokers[:2]:
        spoil(broker, 3)
    collector, first = brokers[2], segment_with(brokers[2], 0)
    inodes = []
    for fault in ("folder:1:EIO:*/cleared", "rename:3:EIO:*/groups/*", "sync:1:EIO:*0.segment",
                  "rename:1:EIO:*/uncollected*", "remove:1:EIO:*/uncollected",
                  "remove:1:EIO:*/collected.own/*/*", "rename:1:EIO:*/data*/esker.meta*"):
        collector.environment = {"ESKER_FAULTS": fault}
        for broker in brokers:
            if not broker.running:
                broker.start(*RESTORE, ready=False)
        until(lambda: not collector.running, lambda f=fault: f + collector.log_text())
        assert collector.wait_exit() == 1
        inodes += [(first.stat().st_ino, first.stat().st_mtime_ns)] if "uncol" in fault else []
    assert inodes[0] == inodes[1]
    collector.environment = {}
    restore(cluster, brokers)
    expect_whole(brokers, records(0, 17))


@pytest.mark.slow
def test_a_volume_with_a_damaged_journal_takes_part_after_the_printed_step(make_cluster):
    cluster, brokers = found(make_cluster, 8)
    stop_all(cluster, brokers)
    for broker in brokers[1:]:
        spoil(broker, 2)
    empty_journals(brokers[0])
    assert brokers[0].start(*RESTORE, ready=False).wait_exit() == 1
    assert "start this node once without --declare-copy" in brokers[0].log_text()
    brokers[0].start(ready=False).wait_for_event("ready")
    assert brokers[0].stop() == 0
    restore(cluster, brokers)
    expect_whole(brokers, records(0, 8))


@pytest.mark.slow
def test_a_damaged_epoch_in_an_appended_batch_does_not_become_the_term(make_cluster):
    cluster, brokers = found(make_cluster, 7)
    wait_until_equal(cluster)
    assert brokers[2].stop() == 0
    write(cluster.settle()[1], 7, 18)
    stop_all(cluster, brokers)
    with segment_with(brokers[0], 10).open("r+b") as file:
        file.seek(4096 + 12)  # The leader epoch of the first batch.
        file.write(b"\x7f\xff\xff\xff")
    spoil(brokers[1], 10)
    salvage(*brokers[:2])
    restore(cluster, brokers)
    assert max(row["term"] for row in cluster.replicas("t").values()) < 10000
    assert brokers[0].client().values("t") == records(0, 18)


@pytest.mark.slow
def test_the_survivors_of_a_lost_majority_restore_what_any_of_them_has(make_cluster):
    cluster, brokers = found(make_cluster, size=5)
    client = brokers[0].client()
    for node in 1, 2:
        client.create_topic(f"on-{node}", replicas=1)
        brokers[0].esk("cluster", "move", f"on-{node}", "0", str(node), "--wait")
        client.produce(f"on-{node}", "kept")
    survivors = [cluster.settle()[1], cluster[2]]
    kill_all(cluster, brokers)
    join = ",".join(broker.cluster_address for broker in survivors)
    restore(cluster, survivors, "--join", join, "--accept-data-loss")
    assert [survivors[0].client().values(f"on-{node}") for node in (1, 2)] == [["kept"]] * 2


@pytest.mark.slow
def test_a_healthy_restore_sets_nothing_aside_that_was_removed_or_uploaded(make_cluster, data_root):
    cluster = make_cluster(0, *QUICK, *bucket.QUICK, "--compaction-interval", "20ms",
                           "--tier", f"file://{data_root / 'store'}")
    brokers = listed_nodes(cluster, 3)
    client = start_together(cluster, brokers)[1].client()
    client.create_topic("t", **COLD)
    client.create_topic("trimmed", segment_bytes=4096)
    client.create_topic("deleted")
    client.create_topic("keys", segment_bytes=4096, cleanup_policy="compact")

    def write_all(first, end):
        for text in records(first, end):
            for topic in "trimmed", "deleted", "keys":
                client.produce(topic, {"key": "k", "value": text})

    write_all(0, 8)
    freeze(client, 0, 8)
    assert brokers[2].stop() == 0
    cluster.settle()
    write_all(8, 16)
    freeze(client, 8, 20)
    brokers[0].esk("topic", "trim", "trimmed", "--partition", "0", "--before", "12")
    client.delete("/topics/deleted")
    until(lambda: record(0) not in client.values("keys"))
    collector = restore(cluster, brokers)
    assert not collector.events("copy-incomplete") and not collector.events("copy-repaired")
    expect_whole(brokers, [value(number) for number in range(20)])
    assert not any((broker.data_dir / "lost").exists() for broker in brokers)


def test_a_salvage_keeps_the_records_after_a_damaged_batch(make_broker):
    broker = make_broker("--shards", "1", *QUICK[:2])
    broker.client().create_topic("t")
    write(broker, 0, 6)
    wait_for_segments(broker, record(5))
    assert broker.stop() == 0
    spoil(broker, 2, before=200, size=400, byte=b"\0")
    empty_journals(broker)
    broker.start("--accept-data-loss")
    assert set(set_aside(broker)) >= {record(0), *records(3, 6)}


@pytest.mark.slow
@pytest.mark.hooks
@pytest.mark.parametrize("options, step", [
    (RESTORE, "reading its journals"), ([], "recovering its partitions"),
    (["--shards", "2", "--journals", "2"], "changing the number of journals")])
def test_a_long_start_logs_its_step(make_broker, data_root, options, step):
    broker = make_broker("--shards", "1", *QUICK[:2])
    assert broker.stop() == 0
    gate = data_root / "gate"
    gate.touch()
    broker.environment = {"ESKER_FAULTS": f"read:@{gate}:stall:*.journal"}
    assert broker.start(*options, ready=False).wait_for_event("start-progress")["step"] == step
    gate.unlink()
    broker.wait_for_event("ready")


@pytest.mark.slow
@pytest.mark.hooks
def test_a_long_transfer_logs_its_bytes_and_keeps_the_client_port_closed(make_cluster, data_root):
    cluster, brokers = found(make_cluster)
    brokers[0].client().create_topic("single", 3, replicas=1)
    brokers[0].client().produce(
        "single", *({"value": "the only copy", "partition": n} for n in range(3)))
    for broker in brokers:
        wait_for_segments(broker, "the only copy")
    stop_all(cluster, brokers)
    gate, addresses = data_root / "gate", [cluster.reserve_address() for _ in brokers]
    gate.touch()
    for broker, address in zip(brokers, addresses, strict=True):
        broker.environment = {"ESKER_FAULTS": f"sync:@{gate}:stall:*.segment.fetched.new"}
        broker.start(*RESTORE, "--bind", address, ready=False)
    line = until(lambda: [line for broker in brokers for line in broker.events("start-progress")
                          if "fetching" in line["step"]])[0]
    assert 0 < line["done_bytes"] < line["total_bytes"]
    for address in addresses:
        with socket.socket() as probe:
            assert probe.connect_ex(("127.0.0.1", int(address.split(":")[1]))) != 0
    gate.unlink()
    start_together(cluster, brokers)


@pytest.mark.slow
@pytest.mark.hooks
def test_a_donor_without_its_list_keeps_all_its_records(make_cluster):
    """That is also the state in which a collector of release 0.9 leaves it."""
    cluster, brokers = found(make_cluster, 7)
    wait_until_equal(cluster)
    brokers[2].kill9()  # Its records are in its journal, and it has the fewest entries.
    write(cluster.settle()[1], 7, 8)
    stop_all(cluster, brokers[:2])
    donor = brokers[2]
    donor.environment = {"ESKER_FAULTS": "open:1:EIO:*/uncollected"}
    for broker in brokers:
        broker.start(*RESTORE, ready=False)
    assert donor.wait_exit() == 1
    (donor.data_dir / "uncollected").unlink()
    donor.environment = {}
    donor.start(*RESTORE).wait_for_event("copy-set-aside")
    assert set_aside(donor) == records(0, 7)


@pytest.mark.slow
def test_one_partition_without_a_majority_is_no_reason_for_a_new_cluster(make_cluster):
    cluster, brokers = found(make_cluster, replicas=1)
    dead = cluster.leader("t")
    dead.kill9()
    other = next(broker for broker in brokers if broker is not dead)
    until(lambda: members(cluster, "health")[dead.node] == "dead")
    said = until(lambda: "has no majority" in (text := other.esk(
        "cluster", "remove", str(dead.node), "--yes", check=False).stderr) and text)
    assert "accept-loss for partition 0" in said and "--new-cluster-from" not in said
