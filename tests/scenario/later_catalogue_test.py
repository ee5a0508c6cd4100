# SPDX-License-Identifier: Apache-2.0
"""A recovery whose catalogue differs from the object store's copy."""
import contextlib
import json
import shutil
import subprocess
import tomllib

import pytest

from harness.broker import ROOT
from harness.bucket import COLD, QUICK, figures, freeze, status, value
from harness.recovery import GAP, recover
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.waiting import until

READ = "--operation", "Read", "--topic", "t"


@pytest.fixture
def store(data_root):
    return data_root / "store"


@pytest.fixture
def options(store):
    return "--tier", f"file://{store}", *QUICK


@pytest.fixture
def backup(data_root):
    return data_root / "backup"


@pytest.fixture
def start(make_broker, options):
    """The previous release's copy has no revision."""
    def start(is_old=False):
        broker = make_broker(*options, start=False)
        broker.program = released_broker(PREVIOUS_RELEASE) if is_old else None
        broker.start().client().create_topic("t", **COLD)
        freeze(broker.client(), 0, 8)
        return broker
    return start


@pytest.fixture
def bring_back(make_broker, options, backup):
    """Returns the running broker, and what its plan has said."""
    def bring_back(has_plan, *words):
        if has_plan:
            new = make_broker(*options, start=False)
            notes = new.recover(backup, *words)["notes"]
            return new.start(), " ".join(notes)
        new = make_broker(*options, data_dir=recover(make_broker, "--restore", backup, *words))
        new.wait_for_event("reconciled")
        return new, " ".join(line["line"] for line in new.log if line["event"] == "restore-plan")
    return bring_back


def lose(broker, store):
    """Kills the broker once it has uploaded all metadata, as a start does."""
    folder = store / status(broker.client())["cluster"]
    broker.stop()
    for path in list(folder.glob("topics/*/*/list.b")):
        path.unlink()
    client = broker.start().client()
    until(lambda: status(client)["copied_ms"]
          and len(list(folder.glob("topics/*/*/list.b"))) == sum(
              row["objects"] > 0 for row in status(client)["partitions"]))
    broker.kill9()


def configure(broker, topic, **settings):
    assert broker.client().put(f"/topics/{topic}/config", settings).status == 200


def set_default(broker, name, text):
    [answer] = broker.kafka().call("IncrementalAlterConfigs", 1, Resources=[{
        "ResourceType": 4, "ResourceName": "",
        "Configs": [{"Name": name, "ConfigOperation": 0, "Value": text}]}])["Responses"]
    assert answer["ErrorCode"] == 0, answer


def setting(broker, topic, name):
    [answer] = broker.kafka().call("DescribeConfigs", 4, Resources=[{
        "ResourceType": 2, "ResourceName": topic, "ConfigurationKeys": [name]}])["Results"]
    return answer["Configs"][0]["Value"]


def users(broker):
    text = json.dumps(broker.client().get("/admin/acls").json)
    return {name for name in ("kept", "fired", "denied", "hired", "pardoned") if name in text}


def change_acls(broker):
    broker.esk("acl", "add", "--deny-principal", "User:denied", *READ)
    broker.esk("acl", "add", "--allow-principal", "User:hired", *READ)
    broker.esk("acl", "remove", "--allow-principal", "User:fired", *READ)
    broker.esk("acl", "remove", "--deny-principal", "User:pardoned", *READ)


def with_acls(broker):
    broker.esk("acl", "add", "--allow-principal", "User:kept", *READ)
    broker.esk("acl", "add", "--allow-principal", "User:fired", *READ)
    broker.esk("acl", "add", "--deny-principal", "User:pardoned", *READ)
    return broker


@pytest.mark.parametrize("has_plan, is_old", [(True, False), (False, False), (False, True)])
def test_an_old_retention_deletes_no_later_upload(start, store, backup, bring_back, has_plan,
                                                  is_old):
    old = start(is_old)
    configure(old, "t", retention_bytes=16000)
    old.esk("backup", backup)
    configure(old, "t", retention_bytes=2**30)
    freeze(old.client(), 8, 32)
    lose(old, store)
    new, notes = bring_back(has_plan)
    new.client().post("/admin/run-retention")
    assert new.client().values("t") == [value(n) for n in range(28)]
    assert f"topic t gets retention_bytes={2**30}" in notes


def test_a_topic_gets_the_settings_that_delete_less(start, store, backup, bring_back):
    old = start()
    set_default(old, "log.retention.bytes", "1000000")
    for topic in "longer", "shorter":
        old.client().create_topic(topic, retention_ms=10**8)
    old.client().create_topic("compacted", cleanup_policy="compact")
    old.esk("backup", backup)
    set_default(old, "log.retention.bytes", "2000000")
    configure(old, "longer", retention_ms=10**9)
    configure(old, "shorter", retention_ms=10**7)
    configure(old, "compacted", cleanup_policy="delete")
    old.client().create_topic("later")
    lose(old, store)
    new = bring_back(True)[0].restart()
    assert setting(new, "longer", "retention.ms") == str(10**9)
    assert setting(new, "shorter", "retention.ms") == str(10**8)
    assert setting(new, "compacted", "cleanup.policy") == ""
    assert {setting(new, topic, "retention.bytes") for topic in ("t", "later")} == {"2000000"}


@pytest.mark.parametrize("has_plan", [False, True])
def test_the_acls_of_a_newer_copy_apply(start, store, backup, bring_back, has_plan):
    old = with_acls(start())
    old.esk("backup", backup)
    change_acls(old)
    until(lambda: all(b"denied" in (data := path.read_bytes()) and b"pardoned" not in data
                      for path in store.glob("*/catalogue.[ab]")))
    old.kill9()  # A restart would add more revisions than the restore does.
    assert users(bring_back(has_plan)[0].restart()) == {"kept", "denied", "hired"}


def test_a_copy_without_a_revision_widens_no_right(start, store, backup, bring_back):
    old = with_acls(start(is_old=True))
    old.esk("backup", backup)
    change_acls(old)
    lose(old, store)
    new, notes = bring_back(True)
    assert users(new) == {"kept", "denied", "pardoned"}
    assert all(f"User:{name}" in notes for name in ("fired", "denied", "hired", "pardoned"))


def test_an_older_copy_changes_nothing(start, store, data_root):
    old = with_acls(start())
    lose(old, store)
    older = shutil.copytree(store, data_root / "older")
    change_acls(old.start())
    configure(old, "t", retention_bytes=10**6)
    old.client().create_topic("later")
    old.stop()
    for path in older.glob("*/catalogue.[ab]"):
        shutil.copy(path, store / path.relative_to(older))
    assert old.recover()["notes"] == []
    assert users(old.start()) == {"kept", "denied", "hired"}
    assert setting(old, "t", "retention.bytes") == str(10**6)


def subjects(broker):
    return broker.client().get("/subjects").json


def topics(broker):
    client = broker.client()
    return {name for name in ("t", "plain") if client.get(f"/topics/{name}").status == 200}


def register(client, subject, kind):
    return client.post(f"/subjects/{subject}/versions", {"schema": f'"{kind}"'}).json["id"]


@pytest.mark.parametrize("has_plan", [False, True])
@pytest.mark.parametrize("is_cluster", [False, True])
def test_what_was_deleted_since_stays_deleted(make_cluster, start, options, store, backup,
                                              bring_back, has_plan, is_cluster):
    old = make_cluster(1, *options)[1] if is_cluster else start()
    client = old.client()
    if is_cluster:
        client.create_topic("t", **COLD)
        freeze(client, 0, 8)
    client.create_topic("plain")
    client.produce("plain", "a secret")
    client.post("/groups/g/commit", {"topic": "plain", "partition": 0, "offset": 1})
    for subject in "gone", "kept", "reused":
        register(client, subject, "string")
    old.esk("backup", backup)
    for path in ("topics/plain", "subjects/gone", "subjects/reused",
                 "subjects/reused?permanent=true"):
        assert client.delete(f"/{path}").status == 200
    later = register(client, "reused", "int")
    until(lambda: all(b'"int"' in (data := path.read_bytes()) and b"plain" not in data
                      for path in store.glob("*/catalogue.[ab]")))
    old.kill9()
    new, notes = bring_back(has_plan)
    assert "topic plain was deleted since, and stays deleted" in notes
    assert "subject gone was deleted" in notes and "--without-uploads" in notes
    assert "topic t " not in notes and "subject kept" not in notes
    until(lambda: not any(b"a secret" in data for data in segments(new)))
    assert (topics(new.restart()), subjects(new)) == ({"t"}, ["kept", "reused"])
    assert new.client().get("/subjects/reused/versions/1").json["id"] == later
    new.kill9()
    undone = bring_back(has_plan, "--without-uploads")[0]
    assert undone.client().values("plain") == ["a secret"]
    assert subjects(undone) == ["gone", "kept", "reused"]


def segments(broker):
    for path in list(broker.data_dir.glob("groups/*/*.segment")):
        with contextlib.suppress(FileNotFoundError):
            yield path.read_bytes()


def test_a_topic_that_the_store_never_knew_returns(start, store, backup, bring_back):
    old = start()
    old.esk("backup", backup)
    old.client().create_topic("plain")
    old.client().produce("plain", "only here")
    old.stop()
    earlier = bring_back(False, "--without-uploads")[0]
    earlier.esk("tier", "claim")
    for number in range(10):  # Its revision passes that of the old directory.
        configure(earlier, "t", retention_bytes=2**30 + number)
    lose(earlier, store)
    assert "lacks the topic plain, but shows no later" in " ".join(old.recover()["notes"])
    assert old.start().client().values("plain") == ["only here"]


def test_a_deletion_that_was_undone_stays_undone(start, store, backup, bring_back):
    old = start()
    old.client().create_topic("plain")
    old.esk("backup", backup)
    old.client().delete("/topics/plain")
    lose(old, store)
    rehearsal = "--declare-copy", "rehearsal:a"  # It uploads no catalogue of its own.
    new = bring_back(True, "--without-uploads", *rehearsal)[0]
    new.stop()
    for number in range(30):
        configure(old.start() if number == 0 else old, "t", retention_bytes=2**30 + number)
    lose(old, store)
    new.recover(*rehearsal)
    assert topics(new.start()) == {"t", "plain"}


def test_the_previous_release_restores_from_the_copy(start, make_broker, options, store):
    lose(start(), store)
    heir = make_broker(*options, start=False)
    heir.program = released_broker(PREVIOUS_RELEASE)
    assert heir.start().client().post("/admin/tier/restore", {}).status == 200
    assert heir.client().values("t") == [value(n) for n in range(4)]


def test_the_copy_has_only_entries_of_the_previous_release(start, store):
    """That release applies each entry to a scratch catalogue, and restores the marked kinds."""
    lose(start(), store)
    table = subprocess.run(["git", "-C", ROOT, "show",
                            f"{PREVIOUS_RELEASE}:definitions/entries.toml"],
                           capture_output=True, text=True, check=False)
    if table.returncode != 0:
        pytest.skip(f"the tree's history lacks {PREVIOUS_RELEASE}")
    kinds = {row["kind"]: row for row in tomllib.loads(table.stdout)["family"][0]["entry_kind"]}
    data, skipped = next(store.glob("*/catalogue.b")).read_bytes()[24:], {}
    while data:
        size = int.from_bytes(data[:4])
        row, version, data = kinds[data[4]], data[5], data[4 + size:]
        assert version <= row["version"], row["name"]
        if not row["restored"]:
            skipped[row["name"]] = size - 2
    assert skipped == {"next_group": 8, "revision_reached": 12}


@pytest.mark.parametrize("has_plan, end", [(True, 8), (True, 16), (False, 16)])
def test_a_second_recovery_continues_the_first(start, store, backup, bring_back, has_plan, end):
    old = start()
    old.esk("backup", backup)
    if end > 8:
        freeze(old.client(), 8, end)
    lose(old, store)
    first = bring_back(True)[0]
    first.esk("tier", "claim")
    client = first.client()
    client.create_topic("new", **COLD)
    freeze(client, 100, 112)
    freeze(client, 200, 208, "new")
    uploaded_end, expected = figures(client)["cold_end_offset"], client.values("t")[:-4]
    lose(first, store)
    second, notes = bring_back(has_plan)
    assert second.client().values("t") == expected and "has since taken over" in notes
    assert second.client().values("new") == [value(n) for n in range(200, 204)]
    assert second.client().produce("t", "next")[0]["offset"] == uploaded_end + GAP
    second.kill9()
    third = bring_back(has_plan, "--without-uploads")[0].client()
    assert third.values("t") == [value(n) for n in range(8)]
    assert third.produce("t", "next")[0]["offset"] >= uploaded_end + GAP


def test_a_topic_that_was_compacted_gets_its_later_uploads(start, store, backup, bring_back):
    old = start()
    client = old.client()
    client.create_topic("c", cleanup_policy="compact", segment_bytes=4096)
    client.produce("c", *({"key": "k", "value": value(n)} for n in range(4)))
    old.esk("backup", backup)
    configure(old, "c", cleanup_policy="delete", **COLD)
    freeze(client, 4, 16, "c")
    expected = client.values("c")[:-4]
    lose(old, store)
    assert bring_back(True)[0].client().values("c") == expected


def test_a_restore_that_keeps_its_id_keeps_its_successors_objects(start, store, backup, bring_back):
    old = start()
    old.esk("backup", backup)
    lose(old, store)
    for has_plan, first in (True, 100), (False, 200):
        new = bring_back(has_plan)[0]
        new.esk("tier", "claim")
        freeze(new.client(), first, first + 8)
        expected = new.client().values("t")[:-4]
        new.esk("tier", "verify")
        lose(new, store)
    client = bring_back(True)[0].client()
    assert client.values("t") == expected and value(100) in expected


def test_an_uncertain_removal_opens_no_topic(start, make_broker, options, store, backup):
    old = start(is_old=True)
    old.esk("acl", "add", "--allow-principal", "User:fired", *READ)
    old.esk("backup", backup)
    old.esk("acl", "remove", "--allow-principal", "User:fired", *READ)
    lose(old, store)
    new = make_broker(*options, "--auth=required", "--allow-without-acl=true", start=False)
    notes = " ".join(new.plan(backup)["notes"])
    assert "User:fired read on literal topic t from *' applies" in notes
