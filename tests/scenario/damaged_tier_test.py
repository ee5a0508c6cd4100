# SPDX-License-Identifier: Apache-2.0
"""A recovery rebuilds what the log and the object store still tell, and adds no damage."""
import shutil

import pytest

from data.stored_cases import unpack_case
from harness import damage
from harness.bucket import QUICK, figures, fill, freeze, value, wait_until_listed
from harness.kafka import batch, batches
from harness.kafka_errors import Errors
from harness.plans import accept_loss
from harness.restores import stop_without_spares
from harness.transactions import Producer, committed_values
from harness.waiting import until

TIERED = {"tiered": True, "segment_bytes": 4096, "local_retention_bytes": 14000}
LARGE = "aborted" + "." * 3000  # Two of these do not fit into one segment.


@pytest.fixture
def store(data_root):
    return data_root / "store"


@pytest.fixture
def options(store):
    return "--tier", f"file://{store}", "--tier-delete-delay", "50ms", *QUICK


def folder_of(broker):
    return next(broker.data_dir.glob("groups/*/*.segment")).parent


def flip_snapshot(folder):
    for path in folder.glob("*.snapshot"):
        damage.flip(path, path.stat().st_size - 1)


def lose_uploaded_segment(folder):
    sorted(folder.glob("*.segment"))[-3].unlink()


def lose_snapshot_and_journal(folder):
    flip_snapshot(folder)
    shutil.rmtree(next((folder.parents[1] / "journal").glob("*-1")))


def lose_folder_and_journal(folder):
    shutil.rmtree(folder)
    shutil.rmtree(next((folder.parents[1] / "journal").glob("*-1")))


def expect_values(broker, values):
    client = broker.client()
    start = figures(client)["start_offset"]
    assert committed_values(broker.kafka(), "t", offset=start, is_tiered=True) == values
    assert client.values("t") == values


@pytest.mark.parametrize("harm", [flip_snapshot, lose_uploaded_segment, shutil.rmtree,
                                  lose_snapshot_and_journal])
def test_accepting_a_loss_keeps_the_uploaded_records(make_broker, options, store, harm):
    broker = make_broker(*options)
    client = broker.client()
    client.create_topic("t", **TIERED)
    Producer(broker.kafka()).run(False, "t", "aborted")
    fill(client, 0, 44)
    until(lambda: figures(client).get("local_start_offset", 0) > 20)
    wait_until_listed(store, client)
    objects = set(store.glob("**/*.records"))
    stop_without_spares(broker)
    harm(folder_of(broker))
    broker.start_recovered()
    kept = [value(number) for number in range(40 if harm is shutil.rmtree else 44)]
    expect_values(broker, kept)
    broker.kill9()
    client = broker.start().client()
    fill(client, 100, 108)
    kept += [value(number) for number in range(100, 108)]
    expect_values(broker, kept)
    wait_until_listed(store, client)
    broker.stop()
    assert all(path.exists() for path in objects)
    heir = make_broker(*options, start=False).start_recovered()
    expect_values(heir, kept[:-4])


def test_a_damaged_snapshot_costs_no_record_and_revives_no_abort(make_broker):
    broker = make_broker("--compaction-interval", "1h")
    client = broker.client()
    client.create_topic("t", cleanup_policy="compact", tombstone_retention_ms=0)
    producer = Producer(broker.kafka(), protocol=1)
    broker.kafka().produce("t", batch({"key": "flag", "value": ""}))
    producer.run(True, "t", {"key": "compacted", "value": "committed"})
    assert client.post("/admin/run-compaction").status == 200  # This removes commit markers.
    producer.run(False, "t", {"key": "compacted", "value": "aborted"})
    producer.run(True, "t", {"key": "balance", "value": "committed"})
    producer.run(False, "t", {"key": "balance", "value": "aborted"})
    assert client.post("/admin/run-compaction").status == 200
    producer.run(False, "t", {"key": "balance", "value": "aborted"})
    broker.restart()
    broker.client().produce("t", {"key": "last", "value": "only in the journal"})
    broker.kill9()
    flip_snapshot(folder_of(broker))
    client = broker.start_recovered().client()
    for _ in range(3):
        assert client.values("t") == ["", "committed", "committed", "only in the journal"]
        assert client.post("/admin/run-compaction").status == 200


def test_a_rebuilt_open_transaction_is_not_taken_for_an_earlier_one(broker, client):
    client.create_topic("other")
    client.create_topic("t")
    producer = Producer(broker.kafka(), protocol=1)
    for _ in range(2):
        producer.run(True, "other", "committed")
    assert producer.send("t", "open") == Errors.NONE
    broker.stop()
    flip_snapshot(max(broker.data_dir.glob("groups/*/*.segment")).parent)
    broker.start_recovered().wait_for_event("transaction-recovered", outcome="aborted")
    Producer(broker.kafka(), protocol=1).run(True, "t", "after")
    assert committed_values(broker.kafka(), "t") == ["after"]


def upload_part_of_an_abort(broker, store):
    producer = Producer(broker.kafka(), protocol=1)
    producer.run(True, "t", "before")
    for record in [LARGE] * 2 + ["aborted"] * 8:
        assert producer.send("t", record) == Errors.NONE
    assert producer.end(False) == Errors.NONE
    wait_until_listed(store, broker.client())


def abort_and_commit(broker):
    producer = Producer(broker.kafka(), protocol=1)
    producer.run(False, "t", "aborted again")
    producer.run(True, "t", "after")


@pytest.mark.parametrize("gap", [[], ["--no-gap"]])
def test_a_restore_that_ends_inside_an_abort(make_broker, options, store, gap):
    old = make_broker(*options)
    old.client().create_topic("t", **TIERED)
    upload_part_of_an_abort(old, store)
    old.kill9()
    heir = make_broker(*options, start=False).start_recovered(*gap)
    expect_values(heir, ["before"])
    # A reader that starts in the gap gets the lost marker, which a mirror needs.
    asked = {"FetchOffset": figures(heir.client())["cold_end_offset"], "PartitionMaxBytes": 9000}
    page = heir.kafka().call("Fetch", 12, ReplicaId=-1, IsolationLevel=1, Topics=[
        {"Topic": "t", "Partitions": [asked]}])["Responses"][0]["Partitions"][0]
    assert [head["producer_id"] for head in batches(page["Records"])] == [
        row["ProducerId"] for row in page["AbortedTransactions"]] != []
    Producer(heir.kafka(), protocol=1).run(True, "t", "first")
    expect_values(heir, ["before", "first"])
    abort_and_commit(heir)
    expect_values(heir.restart(), ["before", "first", "after"])


@pytest.mark.parametrize("uploads_again", [True, False])
def test_a_log_that_starts_in_the_gap_of_a_restore(make_broker, options, store, uploads_again):
    """A consumer that has read up to the gap keeps its place, and gets the records behind it."""
    old = make_broker(*options)
    old.client().create_topic("t", **TIERED | {"local_retention_bytes": 0})
    fill(old.client(), 0, 12)
    wait_until_listed(store, old.client())
    start = figures(old.client())["cold_end_offset"]
    old.kill9()
    heir = make_broker(*options, start=False).start_recovered()
    heir.wait_for_event("tier-claimed")
    count = 12 if uploads_again else 4
    (freeze if uploads_again else fill)(heir.client(), 0, count)
    heir.esk("topic", "trim", "t", "--before", str(start))
    heir.esk("admin", "run-retention")
    if not uploads_again:
        heir.stop()
        heir = make_broker(data_dir=heir.data_dir)
    earliest = heir.kafka().call("ListOffsets", 5, ReplicaId=-1, Topics=[
        {"Name": "t", "Partitions": [{"Timestamp": -2}]}])["Topics"][0]["Partitions"][0]
    assert earliest["Offset"] == start
    values = committed_values(heir.kafka(), "t", offset=start, is_tiered=True)
    assert values == heir.client().values("t") == [value(number) for number in range(count)]


@pytest.mark.slow
def test_a_new_cluster_whose_uploads_end_inside_an_abort(make_cluster, make_broker, options, store):
    cluster = make_cluster(2, *options)
    cluster[1].client().create_topic("t", replicas=1, **TIERED)
    holder = cluster.settle().leader("t")
    other = next(node for node in cluster if node is not holder)
    client = holder.client()
    producer = Producer(holder.kafka())
    assert [producer.send("t", LARGE) for _ in range(3)] == [Errors.NONE] * 3
    assert producer.end(False) == Errors.NONE
    wait_until_listed(store, client)
    for node in cluster:
        node.kill9()
    heir = make_broker(*options, data_dir=other.data_dir, start=False).start_recovered()
    heir.wait_for_event("partition-from-tier")
    Producer(heir.kafka()).run(True, "t", "after")
    expect_values(heir, ["after"])


def test_ranges_that_release_0_4_restored_out_of_order_open(make_broker, options, data_root,
                                                            monkeypatch):
    unpack_case("0_4_restored_ranges", data_root, monkeypatch)
    heir = make_broker(*options, data_dir=data_root / "data")
    expect_values(heir, ["before", "after"])
    expect_values(heir.restart(), ["before", "after"])


@pytest.mark.slow
def test_a_cluster_that_accepts_a_loss_saves_the_stored_manifest(make_cluster, options, store):
    cluster = make_cluster(3, *options)
    cluster[1].client().create_topic("t", replicas=1, **TIERED)
    holder = cluster.settle().leader("t")
    client = holder.client()
    fill(client, 0, 44)
    until(lambda: figures(client).get("local_start_offset", 0) > 20)
    wait_until_listed(store, client)
    Producer(holder.kafka()).run(False, "t", "aborted")
    holder.stop()
    manifests = {path.read_bytes() for path in store.glob("**/list.[ab]")}  # A stop may part them.
    objects = set(store.glob("**/*.records"))
    lose_folder_and_journal(folder_of(holder))
    holder.start()
    accept_loss(holder, "t", "0", "--without-uploads")
    name = holder.wait_for_event("tier-manifest-saved")["object"]
    assert (store / f"{name}.b").read_bytes() in manifests
    fill(holder.client(), 44, 52)
    until(lambda: next(store.glob("**/list.b")).read_bytes() not in manifests)
    assert all(path.exists() for path in objects)
