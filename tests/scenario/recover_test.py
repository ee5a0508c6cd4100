# SPDX-License-Identifier: Apache-2.0
"""`esker recover` prints a plan, applies only that plan, and keeps every intact record."""
import pathlib
import shutil
from collections.abc import Callable

import pytest

from harness import bucket, damage
from harness.broker import Broker
from harness.copies import SMALL
from harness.kafka_errors import Errors
from harness.recovery import GAP, contents, ranges, recover
from harness.restores import (
    empty_journals,
    found,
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


@pytest.fixture
def broker(make_broker: MakeBroker) -> Broker:
    """The topic `t` has five records in each segment."""
    made = make_broker("--shards", "1", *SMALL)
    made.client().create_topic("t", segment_bytes=8192)
    return made


def lose_segment(broker: Broker, number: int) -> None:
    path = segment_with(broker, number)
    path.unlink()
    path.with_suffix(".index").unlink(missing_ok=True)


def crash_with_damage(broker: Broker, text: str) -> None:
    """Leaves the broker with a wrong bit in its journal."""
    damage.wait_for_evidence(broker)
    broker.kill9()
    damage.flip(*damage.place_of(broker.data_dir / "journal" / "1-0", text))


def test_a_plan_changes_nothing_and_accepts_no_other_loss(broker: Broker) -> None:
    write(broker, 0, 23)
    wait_for_segments(broker, "record-022")
    stop_without_spares(broker)
    lose_segment(broker, 7)
    before = contents(broker.data_dir)
    first = broker.plan()
    assert (ranges(first, "t", "kept"), ranges(first, "t", "lost")) == (
        [(0, 5), (10, 23)], [(5, 10), (23, None)])
    assert broker.plan() == first and contents(broker.data_dir) == before

    spoil(broker, 12)
    spoil(broker, 21)
    before = contents(broker.data_dir)
    assert broker.start("recover", "--apply", first["id"], ready=False).wait_exit() == 1
    assert contents(broker.data_dir) == before
    plan = broker.recover()
    assert ranges(plan, "t", "lost") == [(5, 10), (12, 13), (21, 22), (23, None)]
    kept = [*records(0, 5), *records(10, 12), *records(13, 21), *records(22, 23)]
    assert broker.start().client().values("t") == committed_values(broker.kafka(), "t") == kept
    assert broker.client().produce("t", "new")[0]["offset"] == GAP + 23

    assert broker.stop() == 0
    lose_segment(broker, 17)
    before = contents(broker.data_dir)
    assert broker.start("recover", "--apply", plan["id"], ready=False).wait_exit() == 1
    assert "applied before" in broker.log_text() and contents(broker.data_dir) == before
    assert broker.start(ready=False).wait_exit() == 1 and "esker recover" in broker.log_text()


def test_a_plan_rewrites_more_than_its_memory_holds(make_broker: MakeBroker) -> None:
    broker = make_broker("--shards", "1", "--memory", "32MiB", *SMALL)
    client = broker.client()
    client.create_topic("t")
    values = [f"value-{number:02}-" + "v" * 200_000 for number in range(30)]
    for value in values:
        client.produce("t", value)
    wait_for_segments(broker, values[-1])
    stop_without_spares(broker)
    [segment] = broker.data_dir.glob("groups/*/*.segment")
    damage.flip(segment, segment.read_bytes().index(b"value-03"))
    before = contents(broker.data_dir)
    assert ranges(broker.plan(), "t", "lost") == [(3, 4), (30, None)]
    assert contents(broker.data_dir) == before


def test_the_frames_after_a_journals_damage_return(broker: Broker) -> None:
    client = broker.client()
    client.create_topic("keys", cleanup_policy="compact")
    for value in "older", "victim", "other":
        client.produce("keys", {"key": value[0] if value == "other" else "k", "value": value})
    write(broker, 0, 12)
    client.create_topic("later")
    client.produce("later", "kept")
    crash_with_damage(broker, "victim")
    plan = broker.recover()
    assert ranges(plan, "keys", "lost") == [(1, 2), (3, None)]
    assert [row["topic"] for row in plan["partitions"] if row["revives_values"]] == ["keys"]
    for _ in range(2):
        client = broker.start().client()
        assert [client.values(topic) for topic in ("keys", "t", "later")] == [
            ["older", "other"], records(0, 12), ["kept"]]
        broker.kill9()


def test_the_frames_after_a_damaged_first_frame_return(broker: Broker) -> None:
    write(broker, 0, 7)
    damage.wait_for_evidence(broker)
    broker.kill9()
    path = damage.journal_files(broker.data_dir / "journal" / "1-0")[0]
    for position in 20, damage.BLOCK + 100:
        damage.flip(path, position)
    assert broker.start_recovered().client().values("t") == records(0, 7)


def test_a_lost_marker_is_not_replaced_by_the_next_transactions(broker: Broker) -> None:
    producer = Producer(broker.kafka(), protocol=1)
    assert producer.send("t", "aborted") == producer.end(False) == Errors.NONE
    producer.run(True, "t", "committed")
    until(lambda: broker.client().values("t"), "the commit's marker")
    damage.wait_for_evidence(broker)
    broker.kill9()
    for path in broker.data_dir.glob("groups/*/*.segment"):
        path.unlink()
    abort_key = "\x08\x00\x00\x00\x00\x0c"
    damage.flip(*damage.place_of(broker.data_dir / "journal" / "1-0", abort_key))
    [row] = broker.recover()["partitions"]
    assert row["undecided_transactions"] == [{"producer_id": producer.id, "first_offset": 0}]
    assert committed_values(broker.start().kafka(), "t") == ["committed"]


def test_a_segment_keeps_the_batches_after_its_damage_without_a_journal(broker: Broker) -> None:
    write(broker, 0, 9)
    wait_for_segments(broker, "record-008")
    assert broker.stop() == 0
    spoil(broker, 6)
    damage.flip(segment_with(broker, 0), 100)  # The file's header.
    empty_journals(broker)
    assert ranges(broker.recover(), "t", "lost") == [(6, 7), (9, None)]
    assert broker.start().client().values("t") == records(0, 6) + records(7, 9)


def test_the_last_segment_outlives_its_header_and_the_journal(broker: Broker) -> None:
    write(broker, 0, 9)
    wait_for_segments(broker, "record-008")
    assert broker.stop() == 0
    damage.flip(segment_with(broker, 8), 100)
    empty_journals(broker)
    assert ranges(broker.recover(), "t", "lost") == [(9, None)]
    assert broker.start().client().values("t") == records(0, 9)


def test_a_source_without_a_journal_has_lost_its_first_segment(broker: Broker,
                                                               make_broker: MakeBroker) -> None:
    write(broker, 0, 9)
    wait_for_segments(broker, "record-008")
    assert broker.stop() == 0
    lose_segment(broker, 0)
    empty_journals(broker)
    plan = make_broker(*SMALL, start=False).recover(broker.data_dir)
    assert ranges(plan, "t", "lost") == [(0, 5), (9, None)]


def test_a_backup_fills_the_damage_of_a_later_directory(broker: Broker, make_broker: MakeBroker,
                                                       data_root: pathlib.Path) -> None:
    backup, foreign = data_root / "backup", data_root / "foreign"
    write(broker, 0, 12)
    broker.esk("backup", backup)
    write(broker, 12, 23)
    wait_for_segments(broker, "record-022")
    stop_without_spares(broker)
    spoil(broker, 1)
    lose_segment(broker, 7)
    lose_segment(broker, 17)
    make_broker(*SMALL).esk("backup", foreign)
    assert broker.start("recover", foreign, ready=False).wait_exit() == 1
    assert "different clusters" in broker.log_text()
    before = contents(backup)
    assert ranges(broker.recover(backup), "t", "lost") == [(15, 20), (23, None)]
    assert contents(backup) == before
    assert broker.start().client().values("t") == records(0, 15) + records(20, 23)


def test_a_clusters_backup_gives_what_the_surviving_node_lacks(
        make_cluster: Callable[..., object], make_broker: MakeBroker,
        data_root: pathlib.Path) -> None:
    cluster, brokers = found(make_cluster, 3)
    client = brokers[0].client()
    client.create_topic("single", 3, replicas=1)
    client.produce("single", *({"value": "saved", "partition": n} for n in range(3)))
    brokers[0].esk("backup", data_root / "backup")
    write(brokers[0], 3, 5)
    survivor = cluster.leader("t")
    heir = make_broker(*SMALL, start=False)
    assert heir.start("recover", survivor.data_dir, ready=False).wait_exit() == 1
    assert "is in use" in heir.log_text()
    for node in brokers:
        node.kill9()
    inside = make_broker(*SMALL, start=False, data_dir=survivor.data_dir / "new")
    assert inside.start("recover", survivor.data_dir, ready=False).wait_exit() == 1
    assert "lies inside the source" in inside.log_text()
    shutil.rmtree(inside.data_dir)
    heir.recover(survivor.data_dir, data_root / "backup")
    client = heir.start().client()
    assert [client.values("single", n) for n in range(3)] == [["saved"]] * 3
    assert client.values("t") == records(0, 5)


@pytest.mark.parametrize("options, count", [([], 20), (["--without-uploads"], 8)])
@pytest.mark.parametrize("way", ["--restore", "recover"])
def test_the_uploads_after_a_backup_return(make_broker: MakeBroker, data_root: pathlib.Path,
                                           way: str, options: list[str], count: int) -> None:
    store, backup = data_root / "store", data_root / "backup"
    tier = "--tier", f"file://{store}", *bucket.QUICK, *SMALL
    broker = make_broker(*tier)
    client = broker.client()
    client.create_topic("t", **bucket.COLD)
    bucket.fill(client, 0, 8)
    broker.esk("backup", backup)
    bucket.freeze(client, 8, 24)
    broker.kill9()
    shutil.rmtree(broker.data_dir)
    if way == "recover":
        heir = make_broker(*tier, start=False)
        assert ranges(heir.recover(backup, *options), "t", "kept") == [(0, count)]
        heir.start()
    else:
        heir = make_broker(*tier, data_dir=recover(make_broker, way, backup, *options))
    assert heir.client().produce("t", "new")[0]["offset"] > GAP
    assert heir.restart().client().values("t") == [*map(bucket.value, range(count)), "new"]


@pytest.mark.parametrize("has_journal", [True, False])
@pytest.mark.parametrize("is_source", [False, True])
def test_a_first_local_segment_is_lost_unless_it_was_uploaded(
        make_broker: MakeBroker, data_root: pathlib.Path, is_source: bool,
        has_journal: bool) -> None:
    store = data_root / "store"
    tier = "--tier", f"file://{store}", *bucket.QUICK, *SMALL
    broker = make_broker(*tier)
    client = broker.client()
    client.create_topic("t", **bucket.COLD)
    bucket.freeze(client, 0, 8)
    assert broker.stop() == 0  # The snapshot's manifest lacks the later uploads.
    client = broker.start().client()
    bucket.freeze(client, 8, 16)
    bucket.wait_until_listed(store, client)
    assert client.put("/topics/t/config", {"remote_log_copy_disable": True}).status == 200
    repeated = {"value": bucket.value(16), "idempotency_key": "k"}
    client.produce("t", repeated, *map(bucket.value, range(17, 20)))
    bucket.fill(client, 20, 28)
    wait_for_segments(broker, bucket.value(27))
    stop_without_spares(broker)
    for path in broker.data_dir.glob("groups/*/*"):
        if path.suffix in {".segment", ".index"} and int(path.name[:20]) < 20:
            path.unlink()
    if not has_journal:
        empty_journals(broker)
    heir = make_broker(*tier, start=False) if is_source else broker
    plan = heir.recover(*[broker.data_dir] * is_source)
    assert (ranges(plan, "t", "kept"), ranges(plan, "t", "lost")) == (
        [(0, 12), (20, 28)], [(12, 20), (28, None)])

    kept = [*map(bucket.value, [*range(12), *range(20, 28)])]
    client = heir.start().client()
    assert client.values("t") == committed_values(heir.kafka(), "t", is_tiered=True) == kept
    assert committed_values(heir.kafka(), "t", offset=14) == kept[12:]
    assert client.produce("t", repeated)[0]["offset"] == GAP + 28
    assert client.put("/topics/t/config", {"remote_log_copy_disable": False}).status == 200
    until(lambda: bucket.figures(client)["local_start_offset"] >= 28, "the later uploads")
    client = heir.restart().client()
    assert client.values("t") == [*kept, bucket.value(16)]
    assert client.consume("t", offset=14)["records"][0]["offset"] == 20


@pytest.mark.hooks
@pytest.mark.parametrize("fault", ["sync:1:EIO:*/lost/*", "rename:1:EIO:*.index*",
                                   "remove:1:EIO:*.journal", "rename:1:EIO:*/reconcile*"])
def test_an_interrupted_recovery_is_repeated_with_its_id(broker: Broker, fault: str) -> None:
    write(broker, 0, 12)
    crash_with_damage(broker, "record-011")
    plan = broker.plan()
    broker.environment = {"ESKER_FAULTS": fault}
    assert broker.start("recover", "--apply", plan["id"], ready=False).wait_exit() == 1
    broker.environment = {}
    assert broker.start(ready=False).wait_exit() == 1 and plan["id"] in broker.log_text()
    assert broker.plan("--apply", plan["id"])["applied"]
    assert broker.start().client().values("t")[:11] == records(0, 11)
    [(_, end)] = ranges(plan, "t", "kept")
    assert broker.client().produce("t", "next")[0]["offset"] == end + GAP


def test_a_rehearsal_ends_only_without_its_option_and_with_a_note(broker: Broker) -> None:
    def ends(*words: str) -> bool:
        return any("stops being a rehearsal" in note for note in broker.recover(*words)["notes"])

    declared = "--declare-copy", "rehearsal:a"
    assert broker.stop() == broker.start(*declared).stop() == 0
    assert [ends(*declared), ends(), ends()] == [False, True, False]


def test_a_single_broker_keeps_its_acls_from_another_source(make_broker: MakeBroker) -> None:
    old = make_broker("--auth", "required")
    admin = old.admin()
    old.esk("acl", "add", "--deny-principal", "User:eve", "--topic", "t", "--key", admin.key)
    acls = admin.get("/admin/acls").json
    assert old.stop() == 0 and "User:eve" in str(acls)
    heir = make_broker("--auth", "required", start=False).start_recovered(old.data_dir)
    assert heir.client(key=admin.key).get("/admin/acls").json == acls
