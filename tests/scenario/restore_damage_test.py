# SPDX-License-Identifier: Apache-2.0
"""A recovery or a salvage destroys no record that a volume has intact, and a long one shows its
progress."""
import pytest

from harness import bucket, damage
from harness.bucket import COLD, freeze, value
from harness.copies import kill_all
from harness.founding import listed_nodes, members, start_together
from harness.kafka_errors import Errors
from harness.recovery import ranges
from harness.restores import (
    QUICK,
    empty_journals,
    found,
    record,
    records,
    rejoin,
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


def expect_whole(brokers, plan, values):
    assert brokers[0].client().values("t") == values
    assert [end for _, end in ranges(plan, "t", "lost")] == [None]
    assert not [note for note in plan["notes"] if "do not fit" in note]
    for broker in brokers:
        assert not broker.events("segment-damaged")
        assert not list(broker.data_dir.glob("collected.*"))


def test_replicas_that_are_damaged_in_different_places_repair_each_other(make_cluster):
    cluster, brokers = found(make_cluster, 23)
    stop_all(cluster, brokers)
    for number, broker in enumerate(brokers):
        for other in {0, 1, 2} - {number}:
            spoil(broker, 20 + other)  # Each batch of the active segment is intact only once.
        damage.flip(segment_with(broker, 0), 100)  # The file's header.
        spoil(broker, 1 + number, before=200, size=400, byte=b"\0")  # Two batches, and a header.
        segment_with(broker, 5 + 5 * number).unlink()
    plan = restore(cluster, brokers)
    expect_whole(brokers, plan, records(0, 23))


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
    said = until(lambda: "esker recover" in (text := " ".join(
        brokers[2].esk("status", check=False).stdout.split())) and text)
    assert "do not return" in said

    plan = restore(cluster, brokers)
    assert committed_values(cluster.leader("t").kafka(), "t") == [*records(0, 18), "committed"]
    assert ranges(plan, "t", "lost") == [(18 + 5, None)]
    assert [row["first_offset"] for each in plan["partitions"]
            for row in each["undecided_transactions"]] == [18 + 4]
    assert any("no known topic" in note for note in plan["notes"])
    assert "of a topic that the catalogue has lost" in set_aside(brokers[0])


@pytest.mark.slow
@pytest.mark.parametrize("stale", [1, 2])
def test_the_next_best_catalogue_replaces_one_that_cannot_be_loaded(make_cluster, stale):
    cluster, brokers = found(make_cluster, 3)
    client = brokers[0].client()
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
    restore(cluster, brokers)
    write(cluster.settle()[1], 3, 4)
    wait_until_equal(cluster)
    kill_all(cluster, brokers)  # No node has been idle for long enough to write a segment.
    salvage(*brokers[:2])
    plan = restore(cluster, brokers)
    expect_whole(brokers, plan, records(0, 4))


@pytest.mark.slow
def test_a_damaged_segment_is_repaired_from_a_journal(make_cluster):
    cluster, brokers = found(make_cluster, 3)
    wait_until_equal(cluster)
    for broker in brokers[1:]:
        broker.kill9()  # It has not been idle for long enough to write a segment.
    wait_for_segments(brokers[0], record(2))
    assert brokers[0].stop() == 0
    spoil(brokers[0], 1)
    plan = restore(cluster, brokers)
    expect_whole(brokers, plan, records(0, 3))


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
    plan = restore(cluster, brokers)
    assert brokers[0].client().consume("t", 0, 2)["records"][0]["value"] == record(2)
    expect_whole(brokers, plan, records(2, 20))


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
def test_the_records_on_both_sides_of_a_lost_segment_return(make_cluster):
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
    assert ranges(restore(cluster, brokers), "t", "lost") == [(10, 15), (18, None)]
    assert committed_values(cluster.leader("t").kafka(), "t") == records(0, 10) + records(15, 18)


@pytest.mark.slow
@pytest.mark.hooks
def test_an_interrupted_repair_keeps_the_directorys_own_records_and_its_files(make_cluster):
    cluster, brokers = found(make_cluster, 12)
    wait_for_segments(brokers[2], record(11))
    assert brokers[2].stop() == 0
    until(lambda: cluster.leader("t"))
    write(brokers[0], 12, 17)
    stop_all(cluster, brokers)
    for broker in brokers[:2]:
        spoil(broker, 3)
    own, first = brokers[2], segment_with(brokers[2], 0)
    sources, inodes = [broker.data_dir for broker in brokers[:2]], []
    plan = own.plan(*sources)
    for fault in ("folder:1:EIO:*/cleared", "rename:3:EIO:*/groups/*", "sync:1:EIO:*0.segment",
                  "rename:3:EIO:*/declarations*", "rename:3:EIO:*/declarations*",
                  "folder:1:EIO:*/lost", "rename:1:EIO:*/data*/esker.meta*"):
        own.environment = {"ESKER_FAULTS": fault}
        own.start("recover", *sources, "--apply", plan["id"], ready=False)
        assert own.wait_exit() == 1 and "Input/output error" in own.log_text(), fault
        inodes += [(first.stat().st_ino, first.stat().st_mtime_ns)] if "decl" in fault else []
    assert inodes[0] == inodes[1]
    own.environment = {}
    assert own.plan(*sources, "--apply", plan["id"])["applied"]
    rejoin(cluster, brokers, own)
    expect_whole(brokers, plan, records(0, 17))


@pytest.mark.slow
@pytest.mark.parametrize("into", [0, 1])
def test_a_volume_with_a_damaged_journal_takes_part(make_cluster, into):
    cluster, brokers = found(make_cluster, 8)
    stop_all(cluster, brokers)
    for broker in brokers[1:]:
        spoil(broker, 2)
    empty_journals(brokers[0])
    plan = restore(cluster, brokers, into=into)
    expect_whole(brokers, plan, records(0, 8))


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
    restore(cluster, survivors, "--join", join)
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
    plan = restore(cluster, brokers)
    expect_whole(brokers, plan, [value(number) for number in range(20)])
    assert not any((broker.data_dir / "lost").exists() for broker in brokers)


def test_a_salvage_keeps_the_records_after_a_damaged_batch(make_broker):
    broker = make_broker("--shards", "1", *QUICK[:2])
    broker.client().create_topic("t")
    write(broker, 0, 6)
    wait_for_segments(broker, record(5))
    assert broker.stop() == 0
    spoil(broker, 2, before=200, size=400, byte=b"\0")
    empty_journals(broker)
    broker.start_recovered()
    assert set(set_aside(broker)) >= {record(0), *records(3, 6)}


@pytest.mark.slow
@pytest.mark.hooks
@pytest.mark.parametrize("options, step", [
    (["recover"], "recovering its partitions"), ([], "recovering its partitions"),
    (["--shards", "2", "--journals", "2"], "changing the number of journals")])
def test_a_long_start_logs_its_step(make_broker, data_root, options, step):
    broker = make_broker("--shards", "1", *QUICK[:2])
    assert broker.stop() == 0
    gate = data_root / "gate"
    gate.touch()
    broker.environment = {"ESKER_FAULTS": f"read:@{gate}:stall:*.journal"}
    assert broker.start(*options, ready=False).wait_for_event("start-progress")["step"] == step
    gate.unlink()
    assert broker.wait_exit() == 0 if "recover" in options else broker.wait_for_event("ready")


@pytest.mark.slow
@pytest.mark.hooks
def test_a_long_transfer_logs_its_bytes(make_broker, data_root):
    source = make_broker(*QUICK[:2])
    source.client().create_topic("t")
    source.client().produce("t", "the only copy")
    assert source.stop() == 0
    gate, heir = data_root / "gate", make_broker(*QUICK[:2], start=False)
    plan = heir.plan(source.data_dir)
    gate.touch()
    heir.environment = {"ESKER_FAULTS": f"sync:@{gate}:stall:*.segment.fetched.new"}
    heir.start("recover", source.data_dir, "--apply", plan["id"], ready=False)
    line = until(lambda: [line for line in heir.events("start-progress")
                          if "fetching" in line["step"]])[0]
    assert 0 < line["done_bytes"] <= line["total_bytes"]
    gate.unlink()
    assert heir.wait_exit() == 0


@pytest.mark.slow
def test_one_partition_without_a_majority_is_no_reason_for_a_new_cluster(make_cluster):
    cluster, brokers = found(make_cluster, replicas=1)
    dead = cluster.leader("t")
    dead.kill9()
    other = next(broker for broker in brokers if broker is not dead)
    until(lambda: members(cluster, "health")[dead.node] == "dead")
    said = until(lambda: "has no majority" in (text := other.esk(
        "cluster", "remove", str(dead.node), "--yes", check=False).stderr) and text)
    assert "accept-loss for partition 0" in said and "esker recover" not in said
