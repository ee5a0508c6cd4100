# SPDX-License-Identifier: Apache-2.0
"""Cold storage in a folder: reading, settings, retention, claims, restores, and esk tier."""
import contextlib
import os
import random
import re
import shutil

import pytest

from harness.bucket import COLD, QUICK, figures, fill, freeze, objects, status, value
from harness.es01 import Es01Client
from harness.kafka import records_of
from harness.kafka_errors import Errors
from harness.queues import ack, seen, take
from harness.recovery import kept, refusal
from harness.tier_format import TIME_MS, forge_store, record_batch
from harness.transactions import Producer
from harness.waiting import until

GAP = 2**32


@pytest.fixture
def store(data_root):
    return data_root / "store"


@pytest.fixture
def start(make_broker, store):
    return lambda *options, **more: make_broker(
        "--tier", f"file://{store}", "--tier-delete-delay", "50ms", "--bind-binary", "127.0.0.1:0",
        *QUICK, *options, **more)


@pytest.fixture
def broker(start):
    return start()


def listed(kafka, time_ms):
    asked = [{"Name": "t", "Partitions": [{"Timestamp": time_ms}]}]
    answer = kafka.call("ListOffsets", 11, ReplicaId=-1, Topics=asked)["Topics"][0]["Partitions"][0]
    assert answer["ErrorCode"] == Errors.NONE
    return answer["Offset"], answer["LeaderEpoch"]


def fetch(kafka, offset, **fields):
    asked = [{"Topic": "t", "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": 9000}]}]
    answer = kafka.call("Fetch", 12, MaxWaitMs=60000, MinBytes=1, Topics=asked, **fields)
    return answer["Responses"][0]["Partitions"][0]


def fetched(kafka, end, offset=0):
    """(offset, value) from there to the end."""
    found = []
    while offset < end:
        answer = fetch(kafka, offset)
        assert answer["ErrorCode"] == Errors.NONE and answer["Records"]
        found += [(r["offset"], r["value"].decode()) for r in records_of(answer["Records"])]
        offset = found[-1][0] + 1
    return found


def configure(client, **settings):
    return client.put("/topics/t/config", settings)


def lose(broker, store):
    """Kills it once its copies are surely the newest: a start writes them all. Its cluster's id."""
    cluster = status(broker.client())["cluster"]
    broker.stop()
    for path in list((store / cluster).glob("topics/*/0/list.b")):
        path.unlink()
    client = broker.start().client()
    until(lambda: status(client)["copied_ms"] and list((store / cluster).glob("topics/*/0/list.b")))
    broker.kill9()
    return cluster


def test_cold_records_are_read_through_all_doors_and_behind_a_kill(broker, client, store):
    client.create_topic("t", **COLD)
    freeze(client, 0, 40)
    rows = objects(client)
    assert [row["start_offset"] for row in rows] == [0] + [r["end_offset"] + 1 for r in rows[:-1]]
    assert list(rows[0]) == ["start_offset", "end_offset", "size_bytes", "object", "uploaded_ms"]
    assert all((store / row["object"]).stat().st_size == row["size_bytes"] for row in rows)
    until(lambda: len(list(broker.data_dir.glob("groups/*/*.segment"))) <= 1)
    assert f"esker_tier_uploads_total {len(rows)}\n".encode() in client.get("/metrics").body
    values = [value(n) for n in range(40)]
    broker.kill9()
    assert fetched(broker.start().kafka(), 40) == list(enumerate(values))
    with Es01Client(broker.restart("--journals", "3").door("binary")) as es01:
        assert es01.values("t") == [text.encode() for text in values]
    assert broker.client().values("t") == values
    assert broker.client().consume("t", offset=13)["records"][0]["value"] == value(13)
    assert rows[0]["object"] in broker.esk("admin", "tiered", "t", "0").stdout
    broker.wait_for_event("tier-claimed")
    assert "claimed: in use" in broker.esk("tier", "status").stdout


def test_offsets_by_time_and_epoch_are_exact_in_both_places(broker, client):
    client.create_topic("t", **COLD | {"segment_bytes": 200000})
    assert [listed(broker.kafka(), special)[0] for special in (-4, -5, -6)] == [0, -1, -1]
    times = [n * 10 + random.Random(n).randrange(200) for n in range(60)]
    times[22] = 5000
    for at in range(0, 60, 4):
        if at in (12, 28):
            broker.restart()
        broker.client().produce("t", *({"value": "v" * 10000, "timestamp_ms": time_ms}
                                       for time_ms in times[at:at + 4]))
    client, kafka = broker.client(), broker.kafka()
    until(lambda: figures(client)["local_start_offset"] == 48)
    first = listed(kafka, -2)[1]
    assert [listed(kafka, special) for special in (-3, -4, -5, -6)] == [
        (22, first + 1), (48, first + 2), (47, first + 2), (48, -1)]
    for epoch, end in [(first, 12), (first + 1, 28)]:
        asked = [{"Topic": "t", "Partitions": [{"LeaderEpoch": epoch}]}]
        answer = kafka.call("OffsetForLeaderEpoch", 4, Topics=asked)
        assert answer["Topics"][0]["Partitions"][0]["EndOffset"] == end
    for begin in (0, 23):
        assert client.post("/topics/t/trim", {"offset": begin}).status == 200
        assert listed(kafka, -3)[0] == times.index(max(times[begin:]))
        for wanted in [*times, 5001]:
            assert listed(kafka, wanted)[0] == next(
                (n for n in range(begin, 60) if times[n] >= wanted), -1)


def test_settings_say_what_cannot_be(broker, client, make_broker):
    body = {"name": "t", "config": {"tiered": True}}
    assert "without --tier" in make_broker().client().post("/topics", body).error
    body["config"]["cleanup_policy"] = "compact"
    assert "cannot be tiered" in client.post("/topics", body).error
    configs = {"remote.storage.enable": "true", "local.retention.ms": "1", "segment.bytes": "4096"}
    broker.kafka().call("CreateTopics", 7, TimeoutMs=30000, Topics=[{
        "Name": "t", "NumPartitions": 1, "ReplicationFactor": 1,
        "Configs": [{"Name": name, "Value": text} for name, text in configs.items()]}])
    freeze(client, 0, 12)
    assert configure(client, tiered=False).status == 200
    assert "cannot be compacted" in configure(client, cleanup_policy="compact").error
    fill(client, 12, 24)
    client.post("/admin/run-retention")
    assert (figures(client)["cold_end_offset"], len(client.values("t"))) == (8, 24)
    configure(client, remote_log_delete_on_disable=True)
    until(lambda: figures(client)["start_offset"] == 8)


def test_retention_counts_both_places_and_objects_go_behind_it(client, store):
    client.create_topic("t", **COLD)
    for at in range(0, 24, 4):
        freeze(client, at, at + 4)
    assert client.get("/admin/tiered/t/0?offset=5&limit=2").json["next_offset"] == 12
    configure(client, retention_bytes=10000)
    until(lambda: len(list(store.glob("*/topics/*/0/*.records"))) == 2)
    assert client.values("t") == [value(n) for n in range(12, 24)]
    assert client.delete("/topics/t").status == 200
    until(lambda: status(client)["deleted_topics"] == 0)
    assert not list(store.glob("*/topics/*"))


@pytest.mark.parametrize("harm, word", [
    (lambda data: data[:2000] + b"X" + data[2001:], "damaged"),
    (lambda data: data[:-1], "damaged"), (None, "missing")])
def test_a_damaged_object_is_named_and_never_served(broker, client, store, harm, word):
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    freeze(client, 8, 12)
    name = objects(client)[1]["object"]
    sound = (store / name).read_bytes()
    (store / name).unlink()
    if harm:
        (store / name).write_bytes(harm(sound))
    assert client.consume("t")["next_offset"] == 4
    answer = client.get("/topics/t/consume?partition=0&offset=4")
    assert answer.status == 503 and name in answer.error and word in answer.error
    assert fetch(broker.kafka(), 4)["ErrorCode"] == Errors.KAFKA_STORAGE_ERROR
    verified = broker.esk("tier", "verify", check=False)
    assert verified.returncode == 1 and "t/0 offsets 4-7" in verified.stdout
    (store / name).write_bytes(sound)
    until(lambda: client.consume("t")["next_offset"] == 12)
    assert "sound: 2 objects" in broker.esk("tier", "verify", "t", "--quick").stdout


def test_a_search_by_time_names_the_missing_object(client, store):
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    (store / (name := objects(client)[0]["object"])).unlink()
    answer = client.get("/topics/t/consume?partition=0&timestamp_ms=1")
    assert answer.status == 503 and name in answer.error


def test_nothing_is_written_to_a_folder_that_is_not_mounted(broker, client, store, make_broker):
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    broker.stop()
    without = make_broker(data_dir=broker.data_dir)
    answer = without.client().get("/topics/t/consume?partition=0&offset=0")
    assert "node 1 runs without --tier" in answer.error
    without.stop()
    shutil.rmtree(store)
    store.mkdir()
    client = broker.start().client()
    fill(client, 8, 20)
    broker.wait_for_event("tier-missing")
    assert "mounted" in client.get("/topics/t/consume?partition=0&offset=0").error
    assert not list(store.iterdir())
    broker.esk("tier", "forget", "t")
    broker.esk("tier", "claim")
    freeze(client, 20, 24)
    assert client.values("t") == [value(n) for n in range(4, 24)]


def test_an_old_backup_reads_but_neither_uploads_nor_deletes(start, broker, client, data_root):
    client.create_topic("t", **COLD)
    freeze(client, 0, 12)
    broker.stop()
    shutil.copytree(broker.data_dir, data_root / "backup")
    client = broker.start().client()
    freeze(client, 12, 24)
    double = start(data_dir=data_root / "backup")
    double.wait_for_event("tier-contested")
    assert len(double.client().values("t")) == 12
    fill(double.client(), 100, 112)
    double.client().post("/topics/t/trim", {"offset": 8})
    freeze(client, 24, 32)
    assert figures(double.client())["objects"] == 0
    broker.esk("tier", "verify")
    broker.stop()
    double.esk("tier", "claim")
    freeze(double.client(), 112, 116)
    broker.start().wait_for_event("tier-contested")


def test_a_queue_is_restored_as_a_queue(start, broker, client, store):
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    assert ack(client, take(client, 2, topic="t")).status == 200
    freeze(client, 8, 16)
    lose(broker, store)
    heir = start(start=False).start_recovered()
    assert seen(take(heir.restart().client(), 1, topic="t")) == [(value(2), 1)]


def test_a_restore_brings_back_all_that_was_uploaded(start, broker, client, store):
    client.create_topic("gone", 3)
    client.delete("/topics/gone")
    client.create_topic("local", cleanup_policy="compact")
    client.create_topic("t", 2, **COLD)
    schema = {"schema": '"string"'}
    schema_id = client.post("/subjects/s/versions", schema).json["id"]
    freeze(client, 0, 24)
    client.post("/topics/t/trim", {"offset": 2, "partition": 0})
    commit = {"topic": "t", "partition": 0, "offset": 7}
    assert client.post("/groups/g/commit", commit).status == 200
    config, commits = client.get("/topics/t").json["config"], client.get("/groups/g/offsets").json
    lost = lose(broker, store)
    next(store.rglob("list.a")).write_bytes(b"its twin serves")

    heir = start(start=False)
    assert "no cluster's id" in refusal(heir, "--from-cluster", "../x")
    assert "no copy of that cluster" in refusal(heir, "--from-cluster", "A" * 22)
    plan = heir.plan()
    assert not any(heir.data_dir.iterdir()) and lost in plan["notes"][0]
    assert kept(plan) == {("local", 0): [], ("t", 0): [(2, 20)], ("t", 1): []}
    heir.start_recovered()
    heir.kill9()
    client = heir.start().client()
    assert client.get("/topics/t").json["config"] == config
    assert client.get("/groups/g/offsets").json == commits
    assert client.get(f"/schemas/ids/{schema_id}").json["schema"] == schema["schema"]
    assert client.post("/subjects/n/versions", {"schema": '"int"'}).json["id"] > schema_id + 1
    assert client.values("t") == [value(n) for n in range(2, 20)]
    assert client.produce("local", {"key": "k", "value": "v"})[0]["offset"] == GAP
    freeze(client, 20, 28)
    assert [at for at, _ in fetched(heir.kafka(), GAP + 28, 16)] == [
        *range(16, 20), *range(GAP + 20, GAP + 28)]
    assert listed(heir.kafka(), -2) == (2, 0)
    second = lose(heir, store)

    heir = start(start=False)
    assert any(f"Cluster {second} has since taken over" in note
               for note in heir.plan(f"--from-cluster={lost}")["notes"])
    client = heir.start_recovered().client()
    assert client.values("t") == [value(n) for n in range(2, 24)]
    configure(client, retention_bytes=0)
    until(lambda: not list(store.glob("*/topics/*/0/*.records")))
    broker.start().wait_for_event("tier-contested")


def test_a_refounded_cluster_without_lists_gets_its_forebears(start, make_cluster, store):
    broker = make_cluster(1, "--tier", f"file://{store}", *QUICK)[1]
    client = broker.client()
    client.create_topic("t", 2, **COLD)
    freeze(client, 0, 12)
    first = lose(broker, store)
    broker.recover("--no-gap")
    second = lose(broker.start(), store)
    assert second != first
    shutil.rmtree(store / second / "topics")
    heir = start(start=False).start_recovered()
    assert heir.client().values("t") == [value(n) for n in range(8)]
    heir.kill9()
    shutil.rmtree(store / first)
    assert kept(start(start=False).recover(f"--from-cluster={second}"))["t", 0] == []


@pytest.mark.parametrize("listed_objects", [0, 1])
def test_a_restore_warns_of_objects_behind_the_list(start, broker, client, store, listed_objects):
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    lose(broker, store)
    old = (path := next(store.rglob("list.a"))).read_bytes()
    freeze(broker.start().client(), 8, 12)
    names = [row["object"] for row in objects(broker.client())]
    broker.kill9()
    for twin in (path, path.with_suffix(".b")):
        twin.unlink()
    if listed_objects:
        path.write_bytes(old)
    [note] = [note for note in start(start=False).plan()["notes"] if "No manifest lists" in note]
    assert any(name in note for name in names[listed_objects:])


def test_a_rehearsal_changes_no_object_and_its_end_names_the_later_uploads(start, broker, store):
    broker.client().create_topic("t", **COLD)
    freeze(broker.client(), 0, 8)
    lose(broker, store)
    stored = {path: path.read_bytes() for path in store.rglob("*") if path.is_file()}
    rehearsal = start("--declare-copy", "rehearsal:1", start=False).start_recovered()
    assert rehearsal.client().values("t") == [value(n) for n in range(4)]
    rehearsal.stop()
    assert stored == {path: path.read_bytes() for path in store.rglob("*") if path.is_file()}
    earlier = start(data_dir=rehearsal.data_dir, start=False).plan()
    assert not any("later records" in note for note in earlier["notes"])

    broker.start().client().create_topic("new", **COLD)
    for topic in "t", "new":
        freeze(broker.client(), 8, 16, topic)
    lose(broker, store)
    heir = start(data_dir=rehearsal.data_dir, start=False)
    assert "not the id of the present plan" in refusal(heir, "--apply", earlier["id"])
    assert ("The store has later records of partition 0 of t, up to offset 11, which this plan "
            "gives up.") in heir.recover()["notes"]
    assert heir.start().client().values("new") == [value(n) for n in range(8, 12)]


def test_one_of_several_clusters_is_named(start, store):
    clusters = []
    for topic in "t", "u":
        broker = start()
        broker.client().create_topic(topic, **COLD)
        freeze(broker.client(), 0, 8, topic)
        clusters.append(lose(broker, store))
    heir = start(start=False)
    assert sorted(re.findall(r"(\S+) \(copied \d+ s ago", refusal(heir))) == sorted(clusters)
    assert list(kept(heir.plan(f"--from-cluster={clusters[0]}"))) == [("t", 0)]


@pytest.mark.skipif(os.nice(0) > 10, reason="the broker is nicer already")
def test_a_large_upload_steps_back(broker, client):
    client.create_topic("t", **COLD)
    for _ in range(2):
        client.produce("t", *["v" * 100000] * 11)
    until(lambda: objects(client))
    found = []
    for thread in map(int, os.listdir(f"/proc/{broker.pid}/task")):
        with contextlib.suppress(ProcessLookupError):
            found.append((os.sched_getscheduler(thread), os.getpriority(os.PRIO_PROCESS, thread)))
    assert (os.SCHED_BATCH, 10) in found


def test_objects_have_one_owner(start, broker, client, store):
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    lost = lose(broker, store)
    copy, heir = start(start=False), start(start=False)
    for each in copy, heir:
        each.recover(f"--from-cluster={lost}")
    heir.start().wait_for_event("tier-claimed")
    copy.start().wait_for_event("tier-contested")
    freeze(heir.client(), 8, 16)
    copy.esk("tier", "claim")
    for each in heir, broker.start():
        each.wait_for_event("tier-contested")


def test_uploads_wait_for_transactions_and_aborts_stay_hidden(start, broker, client, store):
    client.create_topic("t", **COLD)
    kafka = broker.kafka()
    freeze(client, 0, 8)
    producer = Producer(kafka)
    assert producer.send("t", "aborted") == Errors.NONE
    fill(client, 8, 20)
    until(lambda: figures(client)["local_start_offset"] == 8)
    assert figures(client)["cold_end_offset"] == 8
    assert producer.end(False) == Errors.NONE
    until(lambda: figures(client)["cold_end_offset"] > 8)
    freeze(client, 20, 24)
    assert client.values("t") == [value(n) for n in range(24)]
    lose(broker, store)
    heir = start(start=False).start_recovered()
    assert heir.restart().client().values("t") == [value(n) for n in range(20)]
    answer = fetch(heir.kafka(), 8, IsolationLevel=1)
    assert answer["AbortedTransactions"] == [{"ProducerId": producer.id, "FirstOffset": 8}]


def test_a_long_list_lies_in_pages(start, store):
    written = [0, 1023, 1024, 1500, 2045, 2046]
    forge_store(store, 2047, written)
    broker = start(start=False).start_recovered()
    configure(broker.client(), **COLD, segment_ms=0)
    broker.client().produce("t", "the last one of the second page")
    until(lambda: len(list(store.glob("*/topics/*/0/*.page"))) == 2)
    client = broker.restart().client()
    until(lambda: len(list(broker.data_dir.glob("groups/*/*.page"))) == 2)
    assert len(objects(client)) == 2048
    for offset in written:
        assert client.consume("t", offset=offset)["records"][0]["value"] == f"{offset:09}"
    assert listed(broker.kafka(), TIME_MS + 1500)[0] == 1500
    assert client.consume("t", offset=2047)["records"][0]["offset"] == GAP + 2047
    broker.wait_for_event("tier-claimed")
    configure(client, retention_bytes=figures(client)["cold_bytes"] - 1500 * len(record_batch(0)))
    until(lambda: len(list(store.glob("*/topics/*/0/0*"))) == 548 + 1)  # With a page.
    assert (figures(client)["start_offset"], figures(client)["objects"]) == (1500, 548)
    until(lambda: len(list(broker.data_dir.glob("groups/*/*.page"))) == 1)


def test_gaps_that_compaction_left_are_passed(broker, client):
    client.create_topic("t", cleanup_policy="compact", segment_bytes=4096)
    for key in "abbbcbbdb":
        client.produce("t", *[{"key": key, "value": key * 1000}] * 4)
    client.post("/admin/run-compaction")
    before = fetched(broker.kafka(), 36)
    configure(client, cleanup_policy="delete", **COLD)
    until(lambda: figures(client)["local_start_offset"] == 32)
    assert len(before) < 10 and fetched(broker.kafka(), 36) == before
    assert client.consume("t", offset=4)["records"][0]["offset"] == 19
