# SPDX-License-Identifier: Apache-2.0
"""The reconciliation that follows --restore and esker recover."""
import shutil

import pytest

from harness.bucket import COLD, QUICK, freeze, objects, status, value
from harness.kafka import batches
from harness.kafka_errors import Errors
from harness.queues import ack, take
from harness.recovery import (
    GAP,
    MARKER,
    commit_of,
    name_in_offset_partition,
    offset_partition,
    record_count,
    recover,
    replace_shard,
)
from harness.transactions import Producer, committed_values, stable_offset_of
from harness.waiting import until

NEW = [f"new {i}" for i in range(12)]
OLD_EPOCH = 5000


def commit(kafka, group, topic, offset, epoch):
    partition = {"CommittedOffset": offset, "CommittedLeaderEpoch": epoch}
    answer = kafka.call("OffsetCommit", 8, GroupId=group, GenerationIdOrMemberEpoch=-1,
                        Topics=[{"Name": topic, "Partitions": [partition]}])
    assert answer["Topics"][0]["Partitions"][0]["ErrorCode"] == Errors.NONE


def fetch(kafka, topic, offset):
    asked = [{"Topic": topic, "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": 9000}]}]
    answer = kafka.call("Fetch", 12, ReplicaId=-1, Topics=asked)["Responses"][0]["Partitions"][0]
    assert answer["ErrorCode"] == Errors.NONE
    return batches(answer["Records"])


def values_of(answer):
    return [record["value"] for record in answer["records"]]


def read_as(client, group, topic):
    return values_of(client.get(f"/groups/{group}/consume?topic={topic}&partition=0").json)


@pytest.mark.parametrize("options", [(), ("--no-gap",)])
def test_no_reader_skips_new_records_after_a_restore(broker, make_broker, data_root, options):
    client, kafka = broker.client(), broker.kafka()
    client.create_topic("jobs")
    take(client)  # the share group starts here
    client.produce("jobs", "a", "b", "c")
    taken = take(client)
    assert ack(client, taken).status == 200
    commit(kafka, "behind", "jobs", 2, 1)
    commit(kafka, "ahead", "jobs", 10, OLD_EPOCH)
    broker.esk("backup", data_root / "backup")
    later_producer = Producer(kafka).id

    folder = recover(make_broker, "--restore", data_root / "backup", *options)
    copy = make_broker(data_dir=folder)
    assert copy.events("reconciled") and not (folder / "reconcile").exists()
    client, kafka = copy.restart().client(), copy.kafka()
    resume = 3 if options else 10 + GAP
    if not options:  # a Kafka consumer can reach the log's end before there are new records
        (marker,) = fetch(kafka, "jobs", 7)
        assert (marker["base_offset"], marker["attributes"]) == (resume - 1, MARKER)
    assert client.produce("jobs", *NEW)[0]["offset"] == resume
    assert commit_of(kafka, "behind", "jobs") == (2, 1)
    assert commit_of(kafka, "ahead", "jobs") == (resume, -1)
    assert fetch(kafka, "jobs", resume)[0]["leader_epoch"] > OLD_EPOCH
    assert read_as(client, "behind", "jobs") == ["c", *NEW]
    assert read_as(client, "ahead", "jobs") == NEW
    assert values_of(take(client)) == NEW
    assert Producer(kafka, "another").id > later_producer
    if not options:  # a reader that keeps its own position, among the records that are lost
        assert values_of(client.consume("jobs", offset=7)) == NEW


def test_a_gap_is_compacted_uploaded_and_replicated(make_broker, make_cluster, data_root):
    tier = ("--tier", f"file://{data_root / 'store'}", *QUICK)
    broker = make_broker(*tier)
    client = broker.client()
    client.create_topic("t", **COLD)
    client.create_topic("table", cleanup_policy="compact", segment_bytes=4096)
    freeze(client, 0, 8)
    client.produce("table", {"key": "a", "value": "old"}, {"key": "b", "value": "kept"})
    for topic in "t", "table":  # so that the gaps are wider than 32 bits
        commit(broker.kafka(), "ahead", topic, 100, -1)
    broker.esk("backup", data_root / "backup")
    broker.stop()

    cluster = make_cluster(0, *tier)
    first = cluster.add(data_dir=recover(make_broker, "--restore", data_root / "backup"))
    client = first.client()
    assert client.post("/admin/tier/claim", {}).status == 200
    freeze(client, 8, 16)
    for number in range(6):
        client.produce("table", {"key": "a", "value": value(number)})
    assert client.post("/admin/run-compaction").json["records_removed"] > 0
    table = client.values("table")
    assert table[0] == "kept" and table[-1] == value(5)
    second = cluster.add()
    for topic in "t", "table":
        until(lambda topic=topic: first.client().post(
            "/cluster/moves", {"topic": topic, "partition": 0, "nodes": [2]}).status == 202)
    cluster.settle()
    assert second.client().values("t") == [value(n) for n in range(16)]
    assert second.client().values("table") == table
    for node in first, second:
        assert record_count(node.client(), "t") == 16
        assert node.client().get("/groups/ahead").json["lag"] == 8 + 6
        node.esk("group", "commit", "behind", "t", "0", "3")
        assert node.client().get("/groups/behind").json["lag"] == 13
        assert record_count(node.client(), "table") == 8
    assert "sound" in second.esk("tier", "verify").stdout
    second.esk("admin", "scrub")


@pytest.mark.parametrize("options", [(), ("--no-gap",)])
@pytest.mark.slow
def test_a_lost_partition_gets_its_cold_records_back(make_broker, make_cluster, data_root, options):
    store = data_root / "store"
    tier = ("--tier", f"file://{store}", *QUICK)
    cluster = make_cluster(3, *tier)
    client = cluster[1].client()
    client.create_topic("t", replicas=1, **COLD)
    client.create_topic("jobs", replicas=1)
    for topic in "t", "jobs":
        until(lambda topic=topic: client.post(
            "/cluster/moves", {"topic": topic, "partition": 0, "nodes": [2]}).status == 202)
    cluster.settle()
    cluster.until(lambda: all(list(cluster.replicas(topic)) == [2] for topic in ("t", "jobs")))
    take(client)
    client.produce("jobs", *["old"] * 10)
    assert ack(client, take(client)).status == 200
    freeze(client, 0, 12)
    committed = client.post("/groups/g/commit", {"topic": "t", "partition": 0, "offset": 11})
    assert committed.status == 200
    cluster[2].stop()
    for path in list(store.glob("*/topics/*/0/list.b")):
        path.unlink()
    cluster[2].start()
    until(lambda: list(store.glob("*/topics/*/0/list.b")))  # a start copies the newest manifest
    cluster.settle()
    number = offset_partition("g"), offset_partition("workers")
    cluster.until(lambda: all(len({row["last_index"] for row in cluster.replicas(
        "$offsets", partition).values()}) == 1 for partition in number))
    for node in cluster:
        node.kill9()

    folder = cluster[1].data_dir
    refused = make_broker(data_dir=folder, start=False).start("recover", ready=False)
    assert refused.wait_exit() == 1 and "may be in tiered storage" in refused.log_text()
    survivor = make_broker(*tier, data_dir=folder, start=False).start_recovered(*options)
    client = survivor.client()
    assert client.produce("t", *NEW)[0]["offset"] == (8 if options else 11 + GAP)
    assert record_count(client, "t") == 8 + len(NEW)
    assert client.values("t") == [value(n) for n in range(8)] + NEW
    assert read_as(client, "g", "t") == NEW
    assert 7 in [segment["end_offset"] for segment in objects(client)]
    until(lambda: len({path.parent for path in store.glob("*/catalogue.[ab]")}) == 2,
          "the new cluster's catalogue in the store")
    assert "sound" in survivor.esk("tier", "verify").stdout
    client.produce("jobs", *NEW)
    assert values_of(take(client)) == NEW


@pytest.mark.parametrize("options", [(), ("--no-gap",)])
def test_tier_restore_moves_commits_of_lost_records(make_broker, data_root, options):
    store = data_root / "store"
    tier = ("--tier", f"file://{store}", *QUICK)
    old = make_broker(*tier)
    client = old.client()
    client.create_topic("t", **COLD)
    client.create_topic("local")
    client.produce("local", "lost")
    freeze(client, 0, 12)
    for topic, offset in ("t", 11), ("local", 1):
        commit(old.kafka(), "g", topic, offset, OLD_EPOCH)
    old.stop()
    for path in list(store.rglob("list.b")):  # It is absent if the stop came before its upload.
        path.unlink()
    client = old.start().client()
    until(lambda: status(client)["copied_ms"] and list(store.rglob("list.b")))
    old.kill9()

    new = make_broker(*tier, start=False).start_recovered(*options)
    for topic, resume in ("t", 8 if options else 11 + GAP), ("local", 0 if options else 1 + GAP):
        assert new.client().produce(topic, *NEW)[0]["offset"] == resume
        assert commit_of(new.kafka(), "g", topic) == (resume, -1)


@pytest.mark.parametrize("coordinator, marked, commits", [
    ("unaware", None, False),
    ("unaware", "records", True),
    ("unaware", "offsets", True),
    ("unaware", "records", False),
    ("ongoing", None, False),
    ("ongoing", "records", True),
    ("decided", None, True),
])
def test_recovery_ends_open_transactions(make_broker, data_root, coordinator, marked, commits):
    """Each shard has its own journal. A folder whose shards come from different times is like a
    survivor whose replicas lag by different amounts."""
    shards = {"coordinator": 0, "records": 1, "offsets": 3}  # of groups 4, 17 and 3; 18 is in 2
    name, group = name_in_offset_partition("tx", 3), name_in_offset_partition("g", 2)
    broker = make_broker("--shards", "4", "--journals", "4")

    def save(stage):
        broker.stop()
        shutil.copytree(broker.data_dir, data_root / stage,
                        ignore=shutil.ignore_patterns("ballast"))
        return broker.start().kafka()

    broker.client().create_topic("t", 2)
    producer = Producer(save("unaware"), name)
    assert [producer.send("t", "written", partition=p) for p in (0, 1)] == [
        Errors.NONE, Errors.NONE]
    assert producer.send_offset(group, "t", 1) == Errors.NONE
    producer.kafka, epoch = save("ongoing"), producer.epoch
    assert producer.end(commits) == Errors.NONE
    save("decided")

    folder = data_root / "mixed"
    shutil.copytree(data_root / "ongoing", folder)
    replace_shard(folder, data_root / coordinator, shards["coordinator"])
    if marked:
        replace_shard(folder, data_root / "decided", shards[marked])
    (folder / "reconcile").mkdir()
    copy = make_broker("--shards", "4", "--journals", "4", data_dir=folder)
    kafka = copy.kafka()
    for partition in 0, 1:
        copy.client().produce("t", {"value": "later", "partition": partition})
        assert committed_values(kafka, "t", partition) == ["written"] * commits + ["later"]
    assert stable_offset_of(kafka, group, "t") == (Errors.NONE, 1 if commits else -1)
    if coordinator == "ongoing" and not commits:
        producer.kafka, producer.epoch = kafka, epoch
        assert producer.end(True) != Errors.NONE
    Producer(kafka, name).run(True, "t", "next")
    assert copy.client().values("t")[-1] == "next"


@pytest.mark.parametrize("protocol, commits", [(1, True), (2, False)])
def test_a_marker_is_found_behind_later_transactions(make_broker, data_root, protocol, commits):
    """Partition 1 and the coordinator are from the time when the second transaction was open.
    Partition 0, in shard 1, has gone on. The other transactions there have the opposite outcome."""
    broker = make_broker("--shards", "4", "--journals", "4")
    broker.client().create_topic("t", 2)
    producer = Producer(broker.kafka(), name_in_offset_partition("tx", 3), protocol)
    producer.run(not commits, "t", "earlier")
    assert [producer.send("t", "written", partition=p) for p in (0, 1)] == [
        Errors.NONE, Errors.NONE]
    broker.stop()
    folder = data_root / "mixed"
    shutil.copytree(broker.data_dir, folder, ignore=shutil.ignore_patterns("ballast"))
    producer.kafka = broker.start().kafka()
    assert producer.end(commits) == Errors.NONE
    for _ in range(3):
        producer.run(not commits, "t", *["later"] * 100)
    assert producer.send("t", "open") == Errors.NONE
    broker.stop()

    replace_shard(folder, broker.data_dir, 1)
    (folder / "reconcile").mkdir()
    kafka = make_broker("--shards", "4", "--journals", "4", data_dir=folder).kafka()
    assert committed_values(kafka, "t", 1) == ["written"] * commits
    assert committed_values(kafka, "t", 0) == (
        ["written"] if commits else ["earlier"] + ["later"] * 300)


def test_verify_names_the_objects_that_a_recovery_has_abandoned(make_broker, data_root):
    store = data_root / "store"
    tier = ("--tier", f"file://{store}", *QUICK)
    broker = make_broker(*tier)
    client = broker.client()
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    broker.esk("backup", data_root / "backup")
    known = set(store.rglob("*.records"))
    freeze(client, 8, 20)
    assert "sound" in broker.esk("tier", "verify").stdout
    broker.stop()
    later = set(store.rglob("*.records")) - known

    folder = recover(make_broker, "--restore", data_root / "backup", "--without-uploads")
    copy = make_broker(*tier, data_dir=folder)
    verified = copy.esk("tier", "verify", check=False)
    assert verified.returncode == 1 and "sound" not in verified.stdout
    assert f"abandoned: {len(later)} object" in verified.stderr
    assert {store / line.split()[-1] for line in verified.stdout.splitlines()} == later
    for path in later:
        path.unlink()
    assert "sound" in copy.esk("tier", "verify").stdout


def test_no_gap_needs_a_recovery(make_broker):
    broker = make_broker("--no-gap", start=False).start(ready=False)
    assert broker.wait_exit() != 0 and "only for --restore" in broker.log_text()
