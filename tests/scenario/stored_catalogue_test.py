# SPDX-License-Identifier: Apache-2.0
"""What a recovery takes from the object store's catalogue and commits."""
import shutil
import time

import pytest

from harness.bucket import COLD, QUICK, figures, fill, freeze, status, value, wait_until_listed
from harness.recovery import GAP, commit_of, kept, ranges, recover, refusal
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.waiting import until


@pytest.fixture
def store(data_root):
    return data_root / "store"


@pytest.fixture
def options(store):
    return "--tier", f"file://{store}", "--tier-delete-delay", "50ms", *QUICK


def lose(broker, store):
    """Kills the broker once it has uploaded all metadata, as a start does."""
    cluster = status(broker.client())["cluster"]
    broker.stop()
    for path in list((store / cluster).glob("topics/*/*/list.b")):
        path.unlink()
    client = broker.start().client()
    until(lambda: status(client)["copied_ms"]
          and len(list((store / cluster).glob("topics/*/*/list.b"))) == sum(
              row["objects"] > 0 for row in status(client)["partitions"]))
    broker.kill9()


def commit(client, topic, offset):
    answer = client.post("/groups/g/commit", {"topic": topic, "partition": 0, "offset": offset})
    assert answer.status == 200


@pytest.fixture
def backup(make_broker, options, store, data_root):
    """After the backup, t gets a partition, `late` is tiered, and `new` is created."""
    old = make_broker(*options)
    client = old.client()
    client.create_topic("t", **COLD)
    client.create_topic("late", segment_bytes=4096)
    freeze(client, 0, 8)
    commit(client, "t", 1)
    old.esk("backup", data_root / "backup")
    client.create_topic("new", **COLD)
    client.put("/topics/late/config", COLD)
    assert client.put("/topics/t/partitions", {"partitions": 2}).status == 200
    assert client.post("/subjects/s/versions", {"schema": '"string"'}).json["id"] == 1
    for topic in "new", "late":
        freeze(client, 0, 12, topic)
    for first in 0, 4:
        client.produce("t", *({"value": value(n), "partition": 1} for n in range(first, first + 4)))
    until(lambda: figures(client, "t", 1)["cold_end_offset"] == 4)
    commit(client, "t", 2)
    commit(client, "new", 3)
    lose(old, store)
    return data_root / "backup"


@pytest.mark.parametrize("has_plan", [False, True])
def test_what_was_created_after_a_backup_returns(make_broker, make_cluster, options, backup,
                                                 has_plan):
    if has_plan:
        first = make_broker(*options, start=False)
        assert kept(first.recover(backup)) == {
            ("late", 0): [(0, 8)], ("new", 0): [(0, 8)], ("t", 0): [(0, 8)], ("t", 1): [(0, 4)]}
        folder = first.data_dir
    else:
        folder = recover(make_broker, "--restore", backup)
    cluster = make_cluster(0, *options)
    cluster.add(data_dir=folder)
    cluster.add()
    cluster.add()
    cluster.settle()[1].kill9()
    node = cluster.settle()[2]
    client = node.client()
    for topic, partition, count in ("t", 0, 8), ("t", 1, 4), ("late", 0, 8), ("new", 0, 8):
        assert client.values(topic, partition) == [value(n) for n in range(count)]
    assert client.get("/schemas/ids/1").json["schema"] == '"string"'
    assert client.get("/groups/g/offsets").json["offsets"] == {"t": {"0": 1}, "new": {"0": 3}}
    assert client.produce("new", "next")[0]["offset"] == GAP + 8
    assert cluster[1].start().client().get("/topics/new").status == 200


def test_without_uploads_a_backup_stays_as_it_was(make_broker, options, backup):
    folder = recover(make_broker, "--restore", backup, "--without-uploads")
    client = make_broker(*options, data_dir=folder).client()
    assert client.get("/topics/new").status == client.get("/schemas/ids/1").status == 404
    plan = make_broker(*options, start=False).plan(backup, "--without-uploads")
    assert kept(plan) == {("late", 0): [], ("t", 0): [(0, 8)]}


def test_a_later_topic_replaces_its_deleted_namesake(make_broker, options, store, data_root):
    old = make_broker(*options[:2], *QUICK)
    client = old.client()
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    old.esk("backup", data_root / "backup")
    client.delete("/topics/t")
    client.create_topic("t", **COLD)
    freeze(client, 100, 108)
    lose(old, store)
    new = make_broker(*options, start=False)
    plan = new.recover(data_root / "backup")
    assert "The topic t was deleted" in " ".join(plan["notes"])
    assert kept(plan) == {("t", 0): [(0, 4)]}
    assert new.start().client().values("t") == [value(n) for n in range(100, 104)]


def test_a_plan_says_what_was_trimmed_and_does_not_call_it_lost(make_broker, options, store,
                                                                data_root):
    old = make_broker(*options)
    client = old.client()
    client.create_topic("t", **COLD | {"local_retention_bytes": 2**20})
    for first in 0, 4, 8:
        client.produce("t", *map(value, range(first, first + 4)))
    old.stop()
    copy = shutil.copytree(old.data_dir, data_root / "copy")
    sorted(copy.glob("groups/*/*.segment"))[1].unlink()
    client = old.start().client()
    client.put("/topics/t/config", COLD)
    freeze(client, 12, 24)
    client.post("/topics/t/trim", {"offset": 16})
    lose(old, store)
    plan = make_broker(*options, data_dir=copy, start=False).plan()
    assert (ranges(plan, "t", "kept"), ranges(plan, "t", "lost")) == ([(16, 20)], [(20, None)])
    assert ("The offsets 0-11 of partition 0 of t were trimmed or have expired since, and stay "
            "deleted.") in " ".join(plan["notes"])


def test_an_empty_folder_stands_for_a_lost_store(make_broker, options, store, data_root):
    old = make_broker(*options)
    old.client().create_topic("t", **COLD)
    freeze(old.client(), 0, 8)
    old.stop()
    shutil.rmtree(store)
    store.mkdir()
    assert "The store has nothing of this cluster" in " ".join(old.recover()["notes"])
    assert old.start().client().values("t") == [value(n) for n in range(4, 8)]


def test_a_newer_backup_has_the_commits(make_broker, make_cluster, data_root):
    cluster = make_cluster(3)
    client = cluster[1].client()
    client.create_topic("t")
    client.produce("t", "a", "b", "c")
    commit(client, "t", 1)
    cluster[1].esk("backup", data_root / "first")
    cluster[3].stop()
    older = shutil.copytree(cluster[3].data_dir, data_root / "older")
    cluster[3].start()
    commit(cluster.settle()[1].client(), "t", 2)
    cluster[1].esk("backup", data_root / "second")
    commit(cluster[1].client(), "t", 3)
    for node in cluster:
        node.kill9()
    newest = [node.data_dir for node in cluster]
    for sources, offset in ([older, data_root / "second"], 2), ([*newest, data_root / "first"], 3):
        new = make_broker(start=False).start_recovered(*sources)
        assert commit_of(new.kafka(), "g", "t")[0] == offset


def restore_with_old_release(make_broker, options, store):
    """Returns the stopped original, and its stopped restore, which has an upload of its own."""
    original, restored = (make_broker(*options, start=False) for _ in range(2))
    original.program = restored.program = released_broker(PREVIOUS_RELEASE)
    original.start().client().create_topic("t", **COLD)
    freeze(original.client(), 0, 8)
    lose(original, store)
    assert restored.start().client().post("/admin/tier/restore", {}).status == 200
    freeze(restored.client(), 100, 108)
    return original, restored


@pytest.mark.parametrize("keeps_disk", [False, True])
def test_an_unadopted_restore_opens_and_a_recovery_ends_it(make_broker, options, store, keeps_disk):
    original, heir = restore_with_old_release(make_broker, options, store)
    heir.program = None
    client = heir.restart().client()
    cluster, expected = status(client)["cluster"], [*map(value, [*range(4), *range(100, 104)])]
    assert status(client)["restore"] == "unadopted" and client.values("t")[:8] == expected
    client.put("/topics/t/config", {"retention_bytes": 0})
    client.post("/admin/run-retention")
    assert figures(client)["start_offset"] == 0
    client.put("/topics/t/config", {"retention_bytes": 2**30})
    lose(heir, store)
    freeze(original.start().client(), 8, 16)
    lose(original, store)

    heir = heir if keeps_disk else make_broker(*options, start=False)
    notes = " ".join(heir.recover(*[f"--from-cluster={cluster}"] * (not keeps_disk))["notes"])
    assert "unadopted restore takes over" in notes and "up to offset 11, which this plan" in notes
    original.start().wait_for_event("tier-claimed")
    heir.start().wait_for_event("tier-contested")
    original.stop()
    heir.esk("tier", "claim")
    client = heir.client()
    assert status(client)["restore"] is None and client.values("t")[:8] == expected
    client.put("/topics/t/config", {"retention_bytes": 0})
    until(lambda: not list(store.glob("*/topics/*/0/00000000000000000000*.records")))


def test_a_cluster_that_has_adopted_objects_keeps_them(make_broker, options, store):
    original, heir = restore_with_old_release(make_broker, options, store)
    assert heir.client().post("/admin/tier/adopt").status == 200
    heir.program = original.program = None
    heir.restart().wait_for_event("tier-claimed")
    original.start().wait_for_event("tier-contested")
    original.esk("tier", "claim")
    heir.wait_for_event("tier-contested")


@pytest.mark.parametrize(("count", "source_count"), [(1, 0), (3, 0), (3, 2)])
def test_a_catalogue_that_no_disk_has_comes_from_the_store(make_broker, make_cluster, options,
                                                           store, count, source_count):
    nodes = [make_broker(*options)] if count == 1 else list(make_cluster(count, *options))
    client = nodes[0].client()
    client.create_topic("t", **COLD)
    client.create_topic("plain", segment_bytes=4096)
    commit(client, "t", 3)
    committed_ms = time.time() * 1000
    fill(client, 0, 12, "plain")
    freeze(client, 0, 12)
    wait_until_listed(store, client)
    until(lambda: any((status(node.client())["copied_ms"] or 0) > committed_ms for node in nodes))
    for node in nodes:
        node.stop()
        shutil.rmtree(node.data_dir / "journal")
        for path in node.data_dir.glob(f"groups/{0:016x}/*"):
            path.unlink()
    other = make_broker(*options)
    other.client().create_topic("other", **COLD)
    freeze(other.client(), 0, 8, "other")
    cluster = status(other.client())["cluster"]
    other.stop()

    heir = make_broker(*options, data_dir=nodes[0].data_dir, start=False)
    if count == 1:  # Only the catalogue has a single broker's id.
        assert "the store has several clusters" in refusal(heir)
        shutil.rmtree(store / cluster)
    notes = " ".join(heir.recover(*(node.data_dir for node in nodes[1:1 + source_count]))["notes"])
    assert "No disk has the catalogue" in notes and "no known topic" not in notes
    client = heir.start().client()
    for topic in "t", "plain":
        assert client.values(topic)[:8] == [value(n) for n in range(8)]
    assert client.get("/groups/g/offsets").json["offsets"] == {"t": {"0": 3}}


@pytest.mark.parametrize("has_plan", [False, True])
@pytest.mark.parametrize(("later", "words", "expected"), [
    (14, [], 14), (19, [], GAP + 19), (14, ["--without-uploads"], 5)])
def test_a_later_commit_returns_with_later_uploads(make_broker, options, store, data_root,
                                                   has_plan, later, words, expected):
    old = make_broker(*options)
    client = old.client()
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    commit(client, "t", 5)
    old.esk("backup", data_root / "backup")
    freeze(client, 8, 20)
    commit(client, "t", later)
    lose(old, store)
    if has_plan:
        new = make_broker(*options, start=False)
        notes = " ".join(new.recover(data_root / "backup", *words)["notes"])
        assert ("later commits" in notes) == (not words)
        new.start()
    else:
        folder = recover(make_broker, "--restore", data_root / "backup", *words)
        new = make_broker(*options, data_dir=folder)
        assert not words or "--without-uploads" in new.wait_for_event("tier-ahead")["detail"]
    assert commit_of(new.kafka(), "g", "t")[0] == expected


def test_a_plan_keeps_no_gap_of_an_earlier_recovery(make_broker, options, store):
    old = make_broker(*options)
    for topic in "t", "empty", "idle":
        old.client().create_topic(topic, **COLD)
    for topic in "t", "idle":
        freeze(old.client(), 0, 8, topic)
    old.stop()
    client = old.start_recovered().client()
    for topic in "t", "empty":
        freeze(client, 8, 16, topic)
    until(lambda: figures(client, "idle")["pending_bytes"] == 0)
    lose(old, store)
    heir = make_broker(*options, start=False)
    expected = {("t", 0): [(0, 8), (GAP + 8, GAP + 12)], ("empty", 0): [(GAP, GAP + 4)],
                ("idle", 0): [(0, 8)]}
    plan = heir.recover()
    assert kept(plan) == expected and "gives up" not in " ".join(plan["notes"])
    client = heir.start().client()
    freeze(client, 16, 24)
    lose(heir, store)
    plan = make_broker(*options, start=False).plan()
    expected["t", 0].append((2 * GAP + 12, 2 * GAP + 16))
    assert kept(plan) == expected and "the latest of 2 clusters" in " ".join(plan["notes"])
