# SPDX-License-Identifier: Apache-2.0
"""What a recovery takes from the object store's catalogue and commits."""
import shutil

import pytest

from harness.bucket import COLD, QUICK, figures, freeze, status, value
from harness.recovery import GAP, commit_of, kept, ranges, recover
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


def test_the_store_deletes_and_replaces_no_topic(make_broker, options, store, data_root):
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
    notes = " ".join(new.recover(data_root / "backup")["notes"])
    assert "the topic t was deleted" in notes and "topic t does not fit" in notes
    assert new.start().client().values("t") == [value(n) for n in range(8)]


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
            "deleted.") in plan["notes"]


def test_an_empty_folder_stands_for_a_lost_store(make_broker, options, store, data_root):
    old = make_broker(*options)
    old.client().create_topic("t", **COLD)
    freeze(old.client(), 0, 8)
    old.stop()
    shutil.rmtree(store)
    store.mkdir()
    assert "The store has nothing of this cluster" in " ".join(old.recover()["notes"])
    old.start().esk("tier", "forget", "t")
    assert old.client().values("t") == [value(n) for n in range(4, 8)]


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
