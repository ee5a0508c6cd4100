# SPDX-License-Identifier: Apache-2.0
"""Records the archives of stored_cases.py with the releases that Git's history has. Each function
records the case of its name, unless that archive exists.

usage: tools/run_pytest.py tests/data/record_cases_test.py, as root
Release 0.2 builds only with the package libuv1-dev, which `./do` does not install.
"""
import base64
import json
import pathlib
import shutil
import sys
import time

import pytest

sys.path[:0] = [str(pathlib.Path(__file__).parents[1] / name) for name in ("further", "scenario")]

import acl_cluster_test
import adopted_partitioner_test
import batch_headers_test
import damaged_tier_test
import full_cluster_test
import kafka_offset_expiry_test
import lag_test
import mirror_copies_test
import mixed_releases_test
import offset_gaps_test
import schema_ids_test
import watermark_test

from data.make_cluster import kill_together
from data.make_folder import pack
from data.stored_cases import StoredCase
from data.stored_cluster import start_nodes
from harness.access import Admin
from harness.bucket import QUICK
from harness.dead_letters import COPY, NAME
from harness.kafka_admin import alter
from harness.kafka_errors import Errors
from harness.members import commit
from harness.mirrors import Mirror
from harness.queues import Sharer, ack, configure, take
from harness.releases import released_broker
from harness.small_disks import MIB, write
from harness.transactions import Producer
from harness.waiting import until

pytestmark = pytest.mark.manual

COMMITS = {"0_2": "fc3bc13", "0_3": "817bc27", "0_4": "136b56b", "0_5": "db85eeb",
           "0_9": "f057438d", "0_10": "9b10f21d", "0_11": "9be9e3ce"}


class Recording:
    """The name of a case begins with its release, which all its brokers run."""

    def __init__(self, name, folder, make_broker):
        self.name, self.folder, self.make_broker = name, folder, make_broker

    def broker(self, *options, name="data"):
        return self.make_broker(*options, data_dir=self.folder / name)

    def save(self, **facts):
        (self.folder / "case.json").write_text(json.dumps(facts), "utf-8")
        pack(self.folder, StoredCase(self.name).archive)

    def save_disk(self, disk, suffix=""):
        files = [path for path in disk.folder.rglob("*") if path.is_file()]
        allocated = {str(path.relative_to(disk.folder)): path.stat().st_blocks * 512
                     for path in files if path.stat().st_blocks > 0}
        copy = self.folder / f"disk{suffix}"
        shutil.copytree(disk.folder, copy)
        Recording(self.name + suffix, copy, None).save(allocated=allocated, stored_at_s=time.time())


@pytest.fixture
def case(request, make_broker, data_root, monkeypatch):
    name = request.node.originalname.removeprefix("test_")
    if any(StoredCase(name + suffix).archive.exists() for suffix in ("", "_1")):
        pytest.skip("the archive exists")
    monkeypatch.setenv("ESKER_BINARY", released_broker(COMMITS["_".join(name.split("_")[:2])]))
    (data_root / "case").mkdir()
    return Recording(name, data_root / "case", make_broker)


def test_0_2_groups(case):
    broker = case.broker()
    client = broker.client()
    client.create_topic("jobs", 2)
    client.produce("jobs", "old", "old")
    assert take(client, **{"from": "latest"})["records"] == []
    commit(broker.kafka(), "g", {0: 1, 1: 1}, topic="jobs")
    commit(broker.kafka(), "g", {0: -2}, topic="jobs")  # a removal, in that release
    broker.kill9()
    case.save()


def test_0_2_dead_letter_settings(case):
    broker = case.broker()
    client = broker.client()
    client.create_topic("jobs")
    client.produce("jobs", *"ab")
    client.create_topic("dlq.jobs")
    kafka, name = broker.kafka(), "errors.deadletterqueue.group.enable"
    assert alter(kafka, "dlq.jobs", {name: "true"}) == Errors.NONE
    assert alter(kafka, "workers", {NAME: "dlq.jobs", COPY: "true"}, kind=32) == Errors.NONE
    broker.stop()
    case.save()


def test_0_2_compacted_cluster(case, empty_cluster):
    """Node 3 was stopped before the key `gone` got a tombstone, which the others have removed."""
    (case.folder / "store").mkdir()
    cluster = start_nodes(empty_cluster, case.folder)
    client = cluster[1].client()
    client.create_topic("missed", cleanup_policy="compact", segment_bytes=4096,
                        tombstone_retention_ms=0)
    client.produce("missed", {"key": "gone", "value": "secret"}, {"key": "kept", "value": "kept"})
    batch_headers_test.fill_and_compact(cluster.settle()[2])
    assert cluster[3].stop() == 0
    cluster.settle()
    client.produce("missed", {"key": "gone", "value": None})
    for number in range(40):
        client.produce("missed", {"key": "filler", "value": f"{number} " + "v" * 400})
    for node in 1, 2:  # A restart drops the entries with which node 3 could catch up.
        cluster[node].restart()
        cluster.settle()

    def has_removed_the_tombstone(node):
        node.client().post("/admin/run-compaction")
        return not any(b"gone" in path.read_bytes()
                       for path in node.data_dir.glob("groups/*/*.segment"))

    until(lambda: all(has_removed_the_tombstone(node) for node in cluster.running))
    for node in cluster.running:
        assert node.stop() == 0
    case.save()


def test_0_3_rights_cluster(case, empty_cluster):
    """Eve's key was rotated twice. Node 3 has the catalogue in a snapshot, and the others replay
    its entries. Billing has used a group and a transactional id through ACLs."""
    (case.folder / "store").mkdir()
    cluster = start_nodes(empty_cluster, case.folder, lambda _: ["--auth", "required"])
    admin = Admin(cluster[1], cluster.admin_key)
    for topic in "orders", "orders.by-id", "orders.by-name":
        admin.http.create_topic(topic)
    billing, eve = (admin.add_user(name, "write:orders") for name in ("billing", "eve"))
    admin.allow("billing", "Read", "group", "*")
    admin.allow("billing", "Write", "transactional_id", "*")
    admin.deny(eve.key_id, "All", "topic", "orders.by-id")
    admin.deny("eve", "All", "topic", "orders.by-name")
    for name in "eve-2", "eve-3":
        eve = admin.add_user(name, "write:orders", replaces=eve.key_id)
    assert acl_cluster_test.uses(cluster.settle(), billing.secret) == (200, Errors.NONE)
    cluster[3].restart()
    kill_together(cluster.settle())
    case.save(admin=cluster.admin_key, billing=billing.secret, eve=eve.secret, eve_id=eve.key_id)


def test_0_3_journals(case):
    """That release had a journal for each shard."""
    for shards in "1", "4", "16":
        broker = case.broker("--shards", shards, "--journal-file-bytes", "4MiB", name=shards)
        client = broker.client()
        client.create_topic("t", 16)
        client.create_topic("open")
        for value in "small", "x" * 200_000, "last":
            client.produce("t", *({"value": value, "partition": p} for p in range(16)))
        Producer(broker.kafka(), "aborted").run(False, "open", b"aborted")
        Producer(broker.kafka(), "committed").run(True, "open", b"committed")
        broker.kill9()
    case.save()


def test_0_3_shared_schema_id(case, monkeypatch):
    with monkeypatch.context() as patch:  # That release could not print a serialized schema.
        patch.setenv("ESKER_BINARY", released_broker(COMMITS["0_10"]))
        client = case.make_broker().client()
    schema_ids_test.register(client, "s", schema_ids_test.TEXT % schema_ids_test.ENTRY)
    spellings = {"paid": client.get("/schemas/ids/1?format=serialized").json["schema"],
                 "refunded": schema_ids_test.TEXT % "map<string, string> tags = 1;"}
    broker = case.broker()
    old = broker.client()
    for topic, text in spellings.items():
        old.create_topic(topic)
        assert schema_ids_test.register(old, f"{topic}-value", text) == 1
        old.produce(topic, base64.b64encode(b"\0\0\0\0\1\4\0\2\x08\5").decode(), encoding="base64")
    broker.stop()
    case.save(spellings=spellings)


def test_0_4_markers(case):
    lag_test.end_with_markers(broker := case.broker())
    broker.stop()
    case.save()


def test_0_4_unsubscribed_commits(case):
    broker = case.broker("--group-initial-delay", "0ms")
    kafka_offset_expiry_test.create_topics(broker)
    kafka_offset_expiry_test.start_classic(broker, "g")
    broker.stop()
    case.save()


def test_0_4_restored_ranges(case):
    """A restore without a gap has left the ranges of aborted transactions out of order."""
    options = "--tier", f"file://{case.folder}/store", "--tier-delete-delay", "50ms", *QUICK
    old = case.make_broker(*options)
    old.client().create_topic("t", **damaged_tier_test.TIERED)
    damaged_tier_test.upload_part_of_an_abort(old, case.folder / "store")
    old.kill9()
    heir = case.broker(*options)
    assert heir.client().post("/admin/tier/restore?no_gap=true", {}).status < 300
    until(lambda: heir.client().get("/topics/t").status == 200)
    damaged_tier_test.abort_and_commit(heir)
    heir.stop()
    case.save()


def test_0_4_mirrored_grants(case, tmp_path):
    source = Admin(case.broker("--auth", "required", name="source"))
    for topic in "orders", "ordersecret":
        source.http.create_topic(topic)
    (tmp_path / "reader").write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
                                     f"bootstrap.servers={source.broker.door('kafka')}\n"
                                     f"sasl.username=x\nsasl.password={source.secret}\n")
    source.allow(source.add_user("app", "read:orders").key_id, "Describe", "topic", "o*")
    target = Admin(case.broker("--auth", "required", "--mirror-credentials", str(tmp_path)))
    mirror = mirror_copies_test.mirror_of(source, target, acls=True)
    mirror.refresh()
    mirror.promote("ordersecret")
    for each in source, target:
        each.broker.stop()
    shutil.copy(tmp_path / "reader", case.folder)
    case.save(admin=target.secret)


def test_0_4_mirror_promoted_by_name(case):
    source, standby = case.broker(name="source"), case.broker()
    source.client().create_topic("orders")
    mirror = Mirror(standby.client(), source.door("kafka"))
    mirror.refresh()
    mirror.promote("orders")
    for each in source, standby:
        each.stop()
    case.save()


def test_0_4_blocked_cluster(make_disk, case, empty_cluster):
    disks = [make_disk(mib) for mib in (160, 64, 64)]
    cluster = full_cluster_test.start_on_disks(empty_cluster, disks).settle()
    full_cluster_test.fill_topic(cluster)
    kill_together(cluster)
    for node, disk in enumerate(disks, 1):
        case.save_disk(disk, f"_{node}")


def test_0_5_full_disk(make_disk, case):
    disk = make_disk(160)
    broker = case.make_broker(data_dir=disk.data_dir)
    client = broker.client()
    client.create_topic("large")
    client.create_topic("wide", 3000)
    until(lambda: write(client, "large", quarters=4) and watermark_test.free_bytes(disk) < 3 * MIB)
    assert watermark_test.write_to_each(client, "wide", range(3000)) == 200
    broker.wait_for_event("disk-full")
    broker.kill9()
    case.save_disk(disk)


def test_0_5_topic_default(case):
    broker = case.broker()
    assert broker.client().put("/cluster/defaults", {"config": {"retention_ms": 5}}).status == 200
    broker.stop()
    case.save()


def test_0_9_empty_batch(case):
    broker = case.broker(*offset_gaps_test.OPTIONS)
    offset_gaps_test.end_in_a_tombstone(broker)
    client = broker.client()
    until(lambda: client.post("/admin/run-compaction") and len(client.values("orders")) == 3)
    broker.stop()
    case.save()


def test_0_10_added_partitions(case):
    broker = case.broker()
    client, kafka = broker.client(), broker.kafka()
    client.create_topic("orders")
    commit(kafka, "stopped", {0: 0})
    assert client.put("/topics/orders/partitions", {"partitions": 3}).status == 200
    for partition in 0, 1, 0:
        client.produce("orders", {"value": "history", "partition": partition, "timestamp_ms": 1})
    written = time.time()
    until(lambda: time.time() > written + 1)
    commit(kafka, "later", {0: 2})
    broker.stop()
    case.save()


def test_0_10_defaults(case):
    broker = case.broker()
    client = broker.client()
    client.create_topic("old", adopted_partitioner_test.COUNT)
    client.create_topic("dlq.jobs", errors_deadletterqueue_group_enable=True)
    assert client.put("/groups/old/config", {NAME: "dlq.jobs"}).json == {NAME: "dlq.jobs"}
    broker.stop()
    case.save()


def test_0_10_queues(case):
    """The group `workers` has settings and a job in each state, and `plain` has no settings."""
    broker = case.broker()
    client, hour_ms = broker.client(), 3600000
    client.create_topic("jobs")
    configure(broker, delivery_count_limit=3)
    client.produce("jobs", "done", "held", {"value": "delayed", "delay_ms": 24 * hour_ms}, "failed",
                   "new")
    assert ack(client, take(client, 1)).status == 200
    lease = take(client, 1, lease_ms=hour_ms)["lease"]
    assert ack(client, take(client, 1, wait_ms=5000), "release").status == 200
    assert Sharer(broker, "m", "plain").fetch() == []
    client.create_topic("orders")
    client.produce("orders", *"abc")
    event_id = mixed_releases_test.first_event_id(broker, "2")
    broker.kill9()
    case.save(lease=lease, event_id=event_id)


def test_0_10_refused_pattern(case):
    """Later releases refuse the pattern with which the mirror excludes the topic `secret`."""
    source, standby = case.broker(name="source"), case.broker()
    for topic in "orders", "secret":
        source.client().create_topic(topic)
    source.client().produce("orders", "a")
    Mirror(standby.client(), source.door("kafka"), exclude_topics=[r"s\pL{1,100}"]).refresh()
    until(lambda: standby.client().values("orders") == ["a"])
    for each in standby, source:
        each.stop()
    case.save()
