# SPDX-License-Identifier: Apache-2.0
"""A plan lists each transaction that a loss may change, and each record that it costs."""
import os
import pathlib
import re
import secrets
import shutil
import subprocess
from collections.abc import Callable

import pytest
from damaged_tier_test import flip_snapshot, folder_of

from harness import bucket, damage
from harness.broker import Broker, esker_binary
from harness.copies import SMALL
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.plans import accept_loss, read_plan
from harness.plans import ranges as row_ranges
from harness.recovery import ranges
from harness.restores import (
    empty_journals,
    records,
    segment_with,
    spoil,
    stop_without_spares,
    wait_for_segments,
    write,
)
from harness.transactions import Producer, committed_values
from harness.waiting import until

type MakeBroker = Callable[..., Broker]

ABORT_KEY = b"\x08\x00\x00\x00\x00\x0c"


def stop(broker: Broker, last_value: str) -> None:
    wait_for_segments(broker, last_value)
    stop_without_spares(broker)


def flip_at(broker: Broker, text: bytes) -> None:
    [path] = [path for path in folder_of(broker).glob("*.segment") if text in path.read_bytes()]
    damage.flip(path, path.read_bytes().index(text) + 1)


def expect(broker: Broker, values: list[str]) -> None:
    until(lambda: broker.client().values("t") == values, lambda: broker.client().values("t"))
    assert committed_values(broker.kafka(), "t", is_tiered=True) == values


@pytest.mark.parametrize("victim", [ABORT_KEY, b"VICTIM"], ids=["marker", "record"])
@pytest.mark.parametrize("earlier_plan", [None, "recover", "accept-loss"])
@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_an_abort_outlives_damage_and_a_lost_snapshot(
        make_broker: MakeBroker, victim: bytes, earlier_plan: str | None, policy: str) -> None:
    broker = make_broker(*SMALL, "--compaction-interval", "1h")
    broker.client().create_topic("t", cleanup_policy=policy)
    producer = Producer(broker.kafka(), protocol=1)
    assert producer.send("t", {"key": "a", "value": "aborted"}) == Errors.NONE
    assert producer.send("t", {"key": "b", "value": "VICTIM"}) == producer.end(False) == Errors.NONE
    until(lambda: producer.send("t", {"key": "c", "value": "committed"}) == Errors.NONE)
    assert producer.end(True) == Errors.NONE
    expect(broker, ["committed"])
    stop(broker, "committed")
    flip_at(broker, victim)
    if earlier_plan == "recover":
        broker.recover()
    elif earlier_plan:
        broker.start().esk("admin", "scrub", check=False)
        accept_loss(broker)
        until(lambda: broker.esk("admin", "scrub", check=False).returncode == 0)
        assert broker.stop() == 0
    flip_snapshot(folder_of(broker))
    [row] = broker.recover()["partitions"]
    assert {"producer_id": producer.id, "first_offset": 0} in row["undecided_transactions"]
    expect(broker.start(), ["committed"])


def test_a_plan_lists_each_transaction_that_two_holes_leave_undecided(broker: Broker) -> None:
    broker.client().create_topic("t")
    producer = Producer(broker.kafka(), protocol=1)
    for values in ["first"], ["second", "spoiled", "rest"]:
        for value in values:
            until(lambda value=value: producer.send("t", value) == Errors.NONE)
        assert producer.end(value == "rest") == Errors.NONE
    broker.client().produce("t", "last")
    expect(broker, ["second", "spoiled", "rest", "last"])
    stop(broker, "last")
    flip_at(broker, ABORT_KEY)
    flip_at(broker, b"spoiled")
    flip_snapshot(folder_of(broker))
    [row] = [row for row in broker.recover()["partitions"] if row["topic"] == "t"]
    assert [each["first_offset"] for each in row["undecided_transactions"]] == [0, 2]


def test_a_supplied_marker_does_not_end_the_next_aborted_transaction(broker: Broker) -> None:
    broker.client().create_topic("t")
    producer = Producer(broker.kafka(), protocol=1)
    for value in "first", "second", "committed":
        until(lambda value=value: producer.send("t", value) == Errors.NONE)
        assert producer.end(value == "committed") == Errors.NONE
    expect(broker, ["committed"])
    stop(broker, "committed")
    flip_at(broker, ABORT_KEY)
    flip_snapshot(folder_of(broker))
    broker.recover()
    expect(broker.start(), ["committed"])
    # librdkafka and franz-go need one listed transaction for each abort marker.
    asked = {"Partition": 0, "FetchOffset": 0, "PartitionMaxBytes": 1 << 20}
    [topic] = broker.kafka().call("Fetch", 12, ReplicaId=-1, IsolationLevel=1,
                                  Topics=[{"Topic": "t", "Partitions": [asked]}])["Responses"]
    assert [row["FirstOffset"] for row in topic["Partitions"][0]["AbortedTransactions"]] == [0, 2]


@pytest.mark.parametrize("commits", [True, False])
@pytest.mark.parametrize("victim", ["marker", "first record"])
def test_a_source_that_fills_a_hole_decides_its_transaction(
        make_broker: MakeBroker, commits: bool, victim: str) -> None:
    broker = make_broker("--shards", "1", *SMALL)
    broker.client().create_topic("t")
    producer = Producer(broker.kafka(), protocol=1)
    assert producer.send("t", "VICTIM") == producer.send("t", "second") == Errors.NONE
    assert producer.end(commits) == Errors.NONE
    until(lambda: producer.send("t", "next") == Errors.NONE)
    assert producer.end(True) == Errors.NONE
    stop(broker, "next")
    older = make_broker(start=False)
    shutil.copytree(broker.data_dir, older.data_dir, dirs_exist_ok=True)
    flip_at(older, b"second")
    flip_at(older, b"next")
    empty_journals(older)
    broker.start().client().produce("t", "last")
    stop(broker, "last")
    marker = ABORT_KEY[:4] + bytes([commits]) + ABORT_KEY[5:]
    flip_at(broker, marker if victim == "marker" else b"VICTIM")
    flip_snapshot(folder_of(broker))
    empty_journals(broker)
    plan = broker.recover(older.data_dir)
    assert ranges(plan, "t", "kept") == [(0, 6)]
    expect(broker.start(), ["VICTIM", "second"] * commits + ["next", "last"])


def test_a_commit_outlives_damage_inside_its_transaction(broker: Broker) -> None:
    broker.client().create_topic("t")
    producer = Producer(broker.kafka(), protocol=1)
    producer.run(True, "t", "first")
    for value in "before", "VICTIM", "after":
        until(lambda value=value: producer.send("t", value) == Errors.NONE)
    assert producer.end(True) == Errors.NONE
    expect(broker, ["first", "before", "VICTIM", "after"])
    stop(broker, "after")
    flip_at(broker, b"VICTIM")
    flip_snapshot(folder_of(broker))
    [row] = broker.recover()["partitions"]
    assert row["undecided_transactions"] == [{"producer_id": producer.id, "first_offset": 2}]
    expect(broker.start(), ["first", "before", "after"])


@pytest.mark.parametrize("harm", ["record", "first segment", "last segment", "folder", "snapshot"])
def test_checkpointed_frames_fill_a_segments_damage(
        make_broker: MakeBroker, data_root: pathlib.Path, harm: str) -> None:
    broker = make_broker("--shards", "1", *SMALL)
    broker.client().create_topic("other")
    until(lambda: broker.client().produce("other", "a start's first file is soon released") and
          int(damage.journal_files(broker.data_dir / "journal" / "1-0")[-1].stem, 16) > 1)
    broker.client().create_topic("t", segment_bytes=8192)
    Producer(broker.kafka()).run(False, "t", "aborted")
    write(broker, 0, 8)
    sent = [batch(value, producer_id=7, epoch=0, sequence=number)
            for number, value in enumerate(records(8, 13))]
    for data in sent:
        assert broker.kafka().produce("t", data)["ErrorCode"] == Errors.NONE
    wait_for_segments(broker, "record-012")
    broker.esk("backup", data_root / "backup")  # It checkpoints the partition.
    broker.kill9()
    if harm == "record":
        spoil(broker, 6)
    elif harm == "folder":
        shutil.rmtree(folder_of(broker))
    else:
        segment_with(broker, 12 if harm == "last segment" else 0).unlink()
    if harm == "snapshot":
        flip_snapshot(folder_of(broker))
    assert ranges(broker.recover(), "t", "lost") == [(15, None)]
    expect(broker.start(), records(0, 13))
    assert broker.kafka().produce("t", sent[0])["BaseOffset"] == 10
    expect(broker.restart(), records(0, 13))


def test_a_damaged_header_of_the_only_copy_is_no_loss(broker: Broker) -> None:
    broker.client().create_topic("t", segment_bytes=8192)
    write(broker, 0, 7)
    stop(broker, "record-006")
    damage.flip(segment_with(broker, 0), 100)
    broker.start().esk("admin", "scrub")
    expect(broker, records(0, 7))


def test_a_plan_says_how_much_of_the_groups_commits_is_lost(broker: Broker) -> None:
    broker.client().create_topic("t")
    Producer(broker.kafka()).run(True, "t", "committed")
    stop(broker, "committed")
    for number in range(1, 17):
        flip_snapshot(broker.data_dir / "groups" / f"{number:016x}")
    assert any(re.search(r"of \$offsets has lost all", note) for note in broker.plan()["notes"])


@pytest.fixture
def tier(data_root: pathlib.Path) -> tuple[str, ...]:
    return "--tier", f"file://{data_root / 'store'}", *bucket.QUICK, *SMALL


def test_a_plan_lists_the_transactions_of_later_uploads(
        make_broker: MakeBroker, data_root: pathlib.Path, tier: tuple[str, ...]) -> None:
    broker = make_broker(*tier)
    client = broker.client()
    client.create_topic("t", **bucket.COLD)
    client.create_topic("credits")
    bucket.fill(client, 0, 4)
    broker.esk("backup", data_root / "backup")
    producer = Producer(broker.kafka())
    assert producer.send("credits", "credit") == Errors.NONE
    producer.run(True, "t", "debit")
    bucket.freeze(client, 4, 16)
    bucket.wait_until_listed(data_root / "store", client)
    broker.kill9()
    heir = make_broker(*tier, start=False)
    assert ranges(heir.plan(data_root / "backup", "--without-uploads"), "t",
                  "partial_transactions") == []
    plan = heir.recover(data_root / "backup")
    assert ranges(plan, "t", "partial_transactions") == [(4, 14)]
    assert ranges(plan, "credits", "partial_transactions") == []
    assert "debit" in heir.start().client().values("t")


@pytest.mark.parametrize("options", [(), ("--without-uploads",)])
def test_a_restore_logs_the_plan_of_its_later_uploads(
        make_broker: MakeBroker, data_root: pathlib.Path, tier: tuple[str, ...],
        options: tuple[str, ...]) -> None:
    broker = make_broker(*tier)
    client = broker.client()
    client.create_topic("t", **bucket.COLD)
    client.create_topic("credits")
    bucket.fill(client, 0, 4)
    producer = Producer(broker.kafka())
    assert producer.send("credits", "credit") == Errors.NONE
    broker.esk("backup", data_root / "backup")
    assert producer.send("t", "debit") == producer.end(True) == Errors.NONE
    bucket.freeze(client, 4, 16)
    bucket.wait_until_listed(data_root / "store", client)
    broker.kill9()
    heir = make_broker(*tier, start=False)
    heir.start("--restore", str(data_root / "backup"), *options, ready=False)
    assert heir.wait_exit() == 0
    lines = [" ".join(event["line"].split()) for event in heir.start().events("restore-plan")]
    assert sorted(lines) == ([] if options else [
        ("Any transactions in the offsets 4-13 may lack their other partitions' records and "
         "commits."),
        "TOPIC PARTITION OFFSETS KEPT OFFSETS LOST",
        f"The transaction of producer {producer.id} from offset 0 is undecided.",
        "credits 0 0 1 and later, if any",
        "t 0 0-13 14 and later, if any"])
    assert not heir.restart().events("restore-plan")


@pytest.mark.parametrize("way", ["accept-loss", "recover", "recover without a disk"])
def test_a_lost_object_becomes_a_hole(make_broker: MakeBroker, data_root: pathlib.Path,
                                      tier: tuple[str, ...], way: str) -> None:
    broker = make_broker(*tier)
    client = broker.client()
    client.create_topic("t", **bucket.COLD)
    for end in 8, 12, 16:
        bucket.freeze(client, 0 if end == 8 else end - 4, end)
    stop(broker, bucket.value(15))
    client = broker.start().client()
    [lost] = [each for each in bucket.objects(client) if each["start_offset"] == 4]
    (data_root / "store" / lost["object"]).unlink()
    end = 12 if "disk" in way else 16
    if way != "accept-loss":
        until(lambda: bucket.status(client)["copied_ms"])
        bucket.wait_until_listed(data_root / "store", client)
        assert broker.stop() == 0
        broker = make_broker(*tier, start=False) if "disk" in way else broker
        assert ranges(broker.recover(), "t", "lost") == [(4, 8), (end, None)]
        broker.start()
    else:
        assert "accept-loss" in broker.esk("tier", "verify", check=False).stdout
        assert row_ranges(accept_loss(broker, "t"), "lost") == [(4, 8)]
    until(lambda: broker.esk("tier", "verify", check=False).returncode == 0)
    assert not read_plan(broker, "t")["partitions"]
    expect(broker.restart(), [*map(bucket.value, [*range(4), *range(8, end)])])


def test_a_salvaged_replica_keeps_the_records_whose_object_is_gone(
        make_broker: MakeBroker, data_root: pathlib.Path, tier: tuple[str, ...]) -> None:
    broker = make_broker(*tier)
    client = broker.client()
    client.create_topic("t", **bucket.COLD | {"local_retention_bytes": 1 << 30})
    for end in range(4, 21, 4):
        bucket.fill(client, end - 4, end)
        until(lambda end=end: end == 4 or bucket.figures(client).get("cold_end_offset") == end - 4)
    bucket.wait_until_listed(data_root / "store", client)
    second = bucket.objects(client)[1]
    stop(broker, bucket.value(19))
    (data_root / "store" / second["object"]).unlink()
    folder = folder_of(broker)
    for path in folder.glob("*"):
        if path.suffix in {".segment", ".index"} and int(path.name[:20]) not in (4, 8):
            path.unlink()
    flip_snapshot(folder)
    assert ranges(broker.recover(), "t", "kept") == [(0, 12)]
    expect(broker.start(), [*map(bucket.value, range(12))])


@pytest.mark.slow
def test_accepting_a_loss_lists_a_deleted_first_segment(make_cluster) -> None:
    cluster = make_cluster(3, *SMALL)
    cluster[1].client().create_topic("t", replicas=1, segment_bytes=8192)
    holder = cluster.settle().leader("t")
    write(holder, 0, 12)
    wait_for_segments(holder, "record-011")
    assert holder.stop() == 0
    first = segment_with(holder, 0)
    first.unlink()
    first.with_suffix(".index").unlink()
    assert row_ranges(accept_loss(holder.start(), "t"), "lost") == [(0, 5), (12, None)]


@pytest.mark.slow
def test_accepting_a_loss_lists_the_transaction_around_damage(make_cluster) -> None:
    cluster = make_cluster(3, *SMALL)
    cluster[1].client().create_topic("t", replicas=1, segment_bytes=8192)
    holder = cluster.settle().leader("t")
    producer = Producer(holder.kafka(), protocol=1)
    assert producer.send("t", "aborted") == producer.end(False) == Errors.NONE
    until(lambda: producer.send("t", "committed") == Errors.NONE)
    assert producer.end(True) == Errors.NONE
    write(holder, 0, 12)
    stop(holder, "record-011")
    flip_at(holder, ABORT_KEY)
    flip_snapshot(folder_of(holder))
    row = accept_loss(holder.start(), "t")
    assert row["undecided_transactions"] == [{"producer_id": producer.id, "first_offset": 0}]
    until(lambda: holder.esk("admin", "scrub", check=False).returncode == 1)
    assert row_ranges(accept_loss(holder, "t"), "lost") == [(1, 2)]
    until(lambda: holder.esk("admin", "scrub", check=False).returncode == 0)
    expect(holder, ["committed", *records(0, 12)])


def test_a_plan_names_a_copy_in_lost(broker: Broker) -> None:
    broker.client().create_topic("t", segment_bytes=8192)
    write(broker, 0, 12)
    stop(broker, "record-011")
    spoil(broker, 2)
    broker.start().esk("admin", "scrub", check=False)
    assert read_plan(broker)["notes"] == []
    shutil.copytree(folder_of(broker), broker.data_dir / "lost" / f"{folder_of(broker).name}-1")
    [note] = read_plan(broker)["notes"]
    assert f"lost/{folder_of(broker).name}-*" in note and "docs/guides/recovery.md" in note


def test_an_upload_goes_on_after_its_damage_is_accepted(make_broker: MakeBroker,
                                                        tier: tuple[str, ...]) -> None:
    broker = make_broker(*tier)
    broker.client().create_topic("t", segment_bytes=8192)
    write(broker, 0, 12)
    stop(broker, "record-011")
    spoil(broker, 2)
    client = broker.start().client()
    assert client.put("/topics/t/config", {"tiered": True}).status == 200
    broker.wait_for_event("tier-failed")
    broker.esk("admin", "scrub", check=False)
    assert row_ranges(accept_loss(broker), "lost") == [(2, 3)]
    until(lambda: bucket.figures(client).get("cold_end_offset") == 10)


@pytest.mark.parametrize("segment_bytes", [1 << 20, 1 << 30])
def test_a_plan_reads_each_segment_once_after_a_lost_journal(make_broker: MakeBroker,
                                                             segment_bytes: int) -> None:
    broker = make_broker("--shards", "1", *SMALL)
    broker.client().create_topic("t", segment_bytes=segment_bytes)
    kafka, value = broker.kafka(), secrets.token_hex(50_000)
    for _ in range(200):
        kafka.produce("t", batch(value))
    kafka.produce("t", batch("last"))
    wait_for_segments(broker, "last")
    assert broker.stop() == 0
    empty_journals(broker)
    command = esker_binary(), "recover", "--data-dir", broker.data_dir
    with subprocess.Popen(command, stdout=subprocess.PIPE, text=True) as plan:
        assert "0-200" in plan.stdout.read()
        os.waitid(os.P_PID, plan.pid, os.WEXITED | os.WNOWAIT)
        read_bytes = int(pathlib.Path(f"/proc/{plan.pid}/io").read_text().split()[1])
    assert 1 <= read_bytes / (200 * len(value)) < 1.3
