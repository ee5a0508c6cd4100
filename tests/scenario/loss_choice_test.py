# SPDX-License-Identifier: Apache-2.0
"""`esk cluster accept-loss` continues from the newest log, and lists what the store has lost."""
import contextlib
import http.client
import json
import shutil

import pytest
from damaged_tier_test import folder_of
from loss_sources_test import expect, start_all

from harness import bucket
from harness.broker import pause
from harness.plans import COMMAND, accept_loss, ranges, read_plan
from harness.restores import QUICK, records, wait_for_segments, wait_until_equal, write
from harness.waiting import until


def tiered_cluster(make_cluster, store, **settings):
    """Returns a cluster whose topic `t` has five records in each segment, and not the catalogue's
    journal."""
    cluster = make_cluster(3, "--tier", f"file://{store}", *bucket.QUICK, *QUICK,
                           "--shards", "2", "--journals", "2")
    cluster[1].client().create_topic("t", **{"segment_bytes": 8192, **settings})
    assert all(row["group_id"] % 2 for row in cluster.settle().replicas("t").values())
    return cluster


def journal_of(node):
    return node.data_dir / "journal" / "1-1"


def leave_stale_tail(cluster, end=12):
    """The first node has 3 records and 20 that were never acknowledged. The others `end`."""
    old = cluster.leader("t")
    rest = [node for node in cluster if node is not old]
    write(old, 0, 3)
    wait_until_equal(cluster)
    for node in rest:
        pause(node.process)
    with contextlib.closing(http.client.HTTPConnection(old.address)) as connection:
        connection.request("POST", "/topics/t/produce",
                           json.dumps({"records": [{"value": "UNACKED"}] * 20}),
                           {"Content-Type": "application/json"})
        until(lambda: any(b"UNACKED" in path.read_bytes()
                          for path in journal_of(old).glob("*.journal")))
        for node in cluster:
            node.kill9()
    start_all(rest)
    write(cluster.leader("t"), 3, end)
    return old, rest


def test_a_later_term_beats_a_stale_leaders_tail(make_cluster, data_root):
    cluster = tiered_cluster(make_cluster, data_root / "store")
    _, rest = leave_stale_tail(cluster)
    for node in rest:
        wait_for_segments(node, "record-011")
    for node in rest:
        node.kill9()
        shutil.rmtree(journal_of(node))
    start_all(cluster)
    accept_loss(cluster[1], "$offsets")
    assert ranges(accept_loss(cluster[1], "t"), "kept") == [(0, 12)]
    expect(cluster, records(0, 12))


def lose_partition(nodes):
    for node in nodes:
        wait_for_segments(node, "record-000")
    for node in nodes:
        node.kill9()
    for node in nodes:
        shutil.rmtree(journal_of(node))
        shutil.rmtree(folder_of(node))


@pytest.mark.parametrize("survivor", ["lagging follower", "stale leader"])
def test_later_uploads_beat_the_only_intact_replica(make_cluster, data_root, survivor):
    cluster = tiered_cluster(make_cluster, data_root / "store", tiered=True)
    if survivor == "stale leader":
        _, rest = leave_stale_tail(cluster)
    else:
        leader = cluster.leader("t")
        write(leader, 0, 3)
        wait_until_equal(cluster)
        lagging, other = (node for node in cluster if node is not leader)
        assert lagging.stop() == 0
        write(leader, 3, 12)
        rest = [leader, other]
    client = cluster.leader("t").client()
    until(lambda: bucket.figures(client).get("cold_end_offset") == 10)
    bucket.wait_until_listed(data_root / "store", client)
    lose_partition(rest)
    start_all(cluster)
    accept_loss(cluster[1], "$offsets")
    assert ranges(accept_loss(cluster[1], "t"), "kept") == [(0, 10)]
    expect(cluster, records(0, 10))


def upload_past_stale_leader(cluster, store):
    """Leaves the stale leader as the only replica, and the objects 0-4 and 5-9."""
    _, rest = leave_stale_tail(cluster, 6)
    leader = cluster.leader("t")
    until(lambda: bucket.figures(leader.client()).get("cold_end_offset") == 5)
    write(leader, 6, 12)
    until(lambda: bucket.figures(leader.client()).get("cold_end_offset") == 10)
    bucket.wait_until_listed(store, leader.client())
    lose_partition(rest)


def test_one_plan_restarts_a_partition_after_the_offsets(make_cluster, data_root):
    cluster = tiered_cluster(make_cluster, data_root / "store", tiered=True)
    upload_past_stale_leader(cluster, data_root / "store")
    start_all(cluster)
    plan = until(lambda: (plan := read_plan(cluster[1], "t")) and plan["partitions"] and plan)
    refusal = cluster[1].esk(*COMMAND, "t", "--apply", plan["id"], check=False)
    assert refusal.returncode == 1 and "accept the loss of $offsets first" in refusal.stderr
    plan = until(lambda: read_plan(cluster[1]))
    assert {row["topic"] for row in plan["partitions"]} == {"$offsets", "t"}
    cluster[1].esk(*COMMAND, "--apply", plan["id"])
    expect(cluster, records(0, 10))


@pytest.mark.parametrize("first", [0, 5])
def test_a_stale_tail_is_no_copy_of_a_lost_object(make_cluster, data_root, first):
    store = data_root / "store"
    cluster = tiered_cluster(make_cluster, store, tiered=True)
    upload_past_stale_leader(cluster, store)
    [path] = store.rglob(f"{first:020}-*.records")
    path.unlink()
    start_all(cluster)
    accept_loss(cluster[1], "$offsets")
    if first == 0:  # Only the stale leader has the first three records.
        plan = until(lambda: (plan := read_plan(cluster[1], "t")) and plan["partitions"] and plan)
        assert ranges(plan["partitions"][0], "kept") == [(0, 23)]
        assert "from offset 4 on" in plan["text"] and "never acknowledged" in plan["text"]
    else:
        assert ranges(accept_loss(cluster[1], "t"), "kept") == [(0, 5)]
        expect(cluster, records(0, 5))


@pytest.mark.parametrize("first", [0, 5])
def test_a_restart_lists_a_lost_object(make_cluster, data_root, first):
    store = data_root / "store"
    cluster = tiered_cluster(make_cluster, store, tiered=True, replicas=1)
    owner = cluster.leader("t")
    write(owner, 0, 1)
    for end in 5, 10, 15:  # Segments that wait together would share an object.
        write(owner, end - 4, end + 1)
        until(lambda end=end: bucket.figures(owner.client()).get("cold_end_offset") == end)
    bucket.wait_until_listed(store, owner.client())
    owner.kill9()
    [path] = store.rglob(f"{first:020}-*.records")
    path.unlink()
    row = accept_loss(cluster.running[0], "t")
    assert ranges(row, "lost") == [(first, first + 5), (15, None)]
    expect(cluster, records(0, first) + records(first + 5, 15))
