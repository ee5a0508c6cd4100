# SPDX-License-Identifier: Apache-2.0
"""Java's consumer stores a leader epoch in each commit, and does not fetch from a partition whose
epoch is lower (KIP-320). After every kind of recovery it must read on from its commits, without
skipping or repeating a record."""
import pytest

from harness.bucket import COLD, QUICK, figures, status
from harness.recovery import commit_of, offset_partition, recover
from harness.waiting import until
from interop.trials import OPTIONS, Member

GROUP = "readers"
PARTITIONS = 3
EPOCH_MIN = 4  # above what a partition reaches that begins anew
WITH_AND_WITHOUT_GAP = pytest.mark.parametrize("options", [(), ("--no-gap",)])


def produce(broker, name, partitions=range(PARTITIONS), size=1):
    """One record for each partition. Returns their keys."""
    records = [{"partition": partition, "key": f"{name}/{partition}", "value": "v" * size,
                "headers": {"codec": "none"}} for partition in partitions]
    broker.client().produce("orders", *records)
    return [record["key"] for record in records]


def keys_of(member, count):
    return sorted(line.split()[3] for line in member.read(count))


def raise_epochs(broker):
    for _ in range(EPOCH_MIN):
        broker.restart()


def read_and_commit(broker, coordinator):
    """Each partition gets its first record, which Java's consumer commits with its epoch."""
    keys = produce(broker, "old")
    kafka = coordinator.kafka()
    with Member("java", broker, GROUP) as member:
        assert keys_of(member, PARTITIONS) == keys
        member.wait_until(lambda: all(commit_of(kafka, GROUP, "orders", partition)[0] == 1
                                      for partition in range(PARTITIONS)))
    return [commit_of(kafka, GROUP, "orders", partition)[1] for partition in range(PARTITIONS)]


def expect_reading_on(broker, unread):
    """The first new record of partition 0 is there when the consumer starts. The consumer waits at
    the end of the other partitions for theirs."""
    keys = unread + produce(broker, "first", [0])
    with Member("java", broker, GROUP) as member:
        assert keys_of(member, len(keys)) == sorted(keys)
        keys += produce(broker, "second")
        member.wait_until(lambda: set(keys) <= set(keys_of(member, 0)))
        assert keys_of(member, 0) == sorted(keys)


@WITH_AND_WITHOUT_GAP
def test_after_a_restore(make_broker, data_root, options):
    broker = make_broker(*OPTIONS)
    broker.client().create_topic("orders", PARTITIONS)
    raise_epochs(broker)
    assert min(read_and_commit(broker, broker)) >= EPOCH_MIN
    unread = produce(broker, "unread", [1])
    broker.esk("backup", data_root / "backup")
    broker.stop()
    folder = recover(make_broker, "--restore", data_root / "backup", *options)
    expect_reading_on(make_broker(*OPTIONS, data_dir=folder), unread)


@WITH_AND_WITHOUT_GAP
def test_after_a_recovery_from_one_node(make_broker, make_cluster, options):
    """Partition 1 is on the survivor, and the other two are lost."""
    cluster = make_cluster(3, *OPTIONS)
    cluster[1].client().create_topic("orders", PARTITIONS, replicas=1)
    for partition, node in enumerate([2, 1, 2]):
        move = {"topic": "orders", "partition": partition, "nodes": [node]}
        assert cluster[1].client().post("/cluster/moves", move).status == 202
    cluster.settle()
    raise_epochs(cluster[2])
    coordinator = cluster.settle().leader("$offsets", offset_partition(GROUP))
    epochs = read_and_commit(cluster[1], coordinator)
    assert min(epochs[0], epochs[2]) >= EPOCH_MIN
    unread = produce(cluster[1], "unread", [1])
    cluster.until(lambda: 1 == len({row["last_index"] for row in cluster.replicas(
        "$offsets", offset_partition(GROUP)).values()}), "the survivor has the commits")
    for broker in cluster:
        broker.kill9()
    cluster[1].recover(*options)
    expect_reading_on(make_broker(*OPTIONS, data_dir=cluster[1].data_dir), unread)


def test_after_a_restore_from_cold_storage(make_broker, data_root):
    """Only partition 1 has uploaded records. Its last record is lost."""
    store = data_root / "store"
    tier = ("--tier", f"file://{store}", *QUICK, *OPTIONS)
    old = make_broker(*tier)
    old.client().create_topic("orders", PARTITIONS, **COLD)
    raise_epochs(old)
    assert min(read_and_commit(old, old)) >= EPOCH_MIN
    unread = produce(old, "unread", [1], COLD["segment_bytes"])
    produce(old, "lost", [1], COLD["segment_bytes"])
    client = old.client()
    until(lambda: figures(client, "orders", 1)["local_start_offset"] == 2)
    old.stop()
    for path in list(store.rglob("list.b")):
        path.unlink()
    client = old.start().client()  # a start copies the newest manifest and commits
    until(lambda: status(client)["copied_ms"] and list(store.glob("*/topics/*/1/list.b")))
    old.kill9()
    new = make_broker(*tier, start=False).start_recovered()
    expect_reading_on(new, unread)
