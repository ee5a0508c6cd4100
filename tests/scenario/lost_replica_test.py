# SPDX-License-Identifier: Apache-2.0
"""A node that has lost part of its log does not vote on it, and is rebuilt."""
import shutil

import pytest

from harness import damage
from harness.losses import (
    EARLY,
    LATE,
    expect_rebuilt,
    journal_of,
    metric,
    prepare,
    produce,
    reasons,
    wait_until_remembered,
)
from harness.plans import accept_loss, ranges
from harness.restores import set_aside
from harness.waiting import attempts, until


def test_a_node_with_a_truncated_journal_does_not_elect_a_stale_leader(cluster):
    a, b, c = prepare(cluster)
    journal = journal_of(cluster, b)
    c.kill9()
    produce(a, LATE)
    damage.wait_for_evidence(b)
    a.kill9()
    b.kill9()
    damage.truncate(*damage.place_of(journal, LATE[0]))
    b.start()
    c.start()
    assert b.events("journal-lost")
    assert cluster.replicas("log")[b.node]["role"] == "lost"
    assert metric(b, "cluster_replicas_lost") > 0
    cluster.until(lambda: "replicas_lost" in reasons(c), "the others know of it")
    b.kill9()
    b.start()
    assert cluster.replicas("log")[b.node]["role"] == "lost", "a restart does not forget it"
    a.start()
    expect_rebuilt(cluster, b, EARLY + LATE)


def test_the_counter_rises_after_the_last_write_of_a_burst(cluster):
    """Otherwise a copy from just before that write would pass for the current data directory."""
    leader, *_ = prepare(cluster)
    client = leader.client()
    for _ in range(8):
        first = damage.counters(leader)[0]
        for _ in attempts("the counter rises during the burst"):
            client.produce("log", "early")
            if (copied := damage.counters(leader)[0]) > first:
                break
        client.produce("log", "last")
        until(lambda copied=copied: damage.counters(leader)[0] > copied, "the counter rises again")


def test_a_node_that_starts_from_an_older_copy_is_rebuilt(cluster, data_root):
    a, b, c = prepare(cluster)
    assert b.stop() == 0
    damage.copy_folder(b.data_dir, data_root / "copy")
    b.start()
    cluster.settle()
    c.kill9()
    cluster.settle()
    produce(a, LATE)
    wait_until_remembered(cluster, b, a)
    b.kill9()
    damage.put_back(data_root / "copy", b)
    b.start(ready=False)
    assert b.wait_for_event("older-copy")["witness"] == a.node
    c.start()
    b.wait_ready()
    expect_rebuilt(cluster, b, EARLY + LATE)


def test_a_witness_that_returns_too_late_sets_its_records_aside(cluster, data_root):
    a, b, c = prepare(cluster)
    c.kill9()
    assert b.stop() == 0
    damage.copy_folder(b.data_dir, data_root / "copy")
    b.start()
    cluster.settle()
    produce(a, LATE)
    wait_until_remembered(cluster, b, a)
    a.kill9()
    b.kill9()
    damage.put_back(data_root / "copy", b)
    b.start()
    c.start()
    cluster.settle()
    produce(c, ["after"])
    a.start()
    a.wait_for_event("replica-contradicted")
    expect_rebuilt(cluster, a, [*EARLY, "after"])
    assert metric(a, "cluster_replicas_contradicted_total") > 0
    assert "records_set_aside" in reasons(c)
    # Raft may find the contradiction before b reports its vote. The witness cannot tell whether its
    # rebuilt replica is older than that vote, so it then sets that replica aside too.
    values = set_aside(a)
    assert values[:len(EARLY + LATE)] == EARLY + LATE
    assert set(values) <= {*EARLY, *LATE, "after"}


def test_an_operator_accepts_the_loss_of_a_partition_without_a_sound_majority(cluster):
    a, b, c = prepare(cluster)
    journal = journal_of(cluster, b)
    assert journal.name.endswith("-1"), "the catalogue has to keep its majority"
    assert "no loss to accept" in c.esk("cluster", "accept-loss", "log", "0").stdout
    assert c.esk("cluster", "accept-loss", "log", "1", check=False).returncode != 0
    c.kill9()
    produce(a, LATE)
    damage.wait_for_evidence(b)
    a.kill9()
    b.kill9()
    damage.zero_tail(*damage.place_of(journal, LATE[30]))
    b.start()
    c.start()
    cluster.leader(None)
    [(_, end)] = ranges(accept_loss(c, "log", "0"), "kept")
    assert end >= len(EARLY) + 30
    kept = (EARLY + LATE)[:end]
    b.wait_for_event("loss-accepted")
    produce(c, ["after"])
    assert c.client().values("log") == [*kept, "after"]
    # A consumer that had read the lost records misses no new one.
    [record] = c.client().consume("log", offset=len(EARLY + LATE))["records"]
    assert record["offset"] == end + 2**32
    a.start()
    a.wait_for_event("replica-contradicted")
    expect_rebuilt(cluster, a, [*kept, "after"])
    assert list(a.data_dir.glob("lost/*/*.segment"))


@pytest.mark.slow
def test_empty_replacements_have_no_records_to_set_aside_when_a_loss_is_accepted(make_cluster):
    cluster = make_cluster(3)
    destroyed = [cluster.add("--node-name", name) for name in ("d", "e")]
    first = cluster.settle()[1]
    first.client().create_topic("log")
    first.esk("cluster", "move", "log", "0", "1", "4", "5", "--wait")
    produce(first, EARLY)
    cluster.settle()
    for broker in destroyed:
        broker.kill9()
    cluster.until(lambda: sum(row["health"] == "dead"
                              for row in cluster.get(first, "/cluster")["nodes"]) == 2)
    new = [cluster.add("--node-name", name) for name in ("d", "e")]
    cluster.until(lambda: cluster.replicas("log", among=new), "a replacement has an empty replica")
    accept_loss(first, "log", "0")
    cluster.until(lambda: sorted(row["role"] for row in cluster.replicas("log").values())
                  == ["follower", "follower", "leader"], "the partition is rebuilt")
    assert first.client().values("log") == EARLY
    assert [metric(broker, "cluster_replicas_contradicted_total") for broker in new] == [0, 0]


def test_a_replica_that_is_being_rebuilt_counts_as_missing(cluster):
    cluster[1].client().create_topic("wide", 40)
    a, b, _ = prepare(cluster)
    b.kill9()
    for folder in (b.data_dir / "journal").glob("*-*/"):
        shutil.rmtree(folder)
    b.start(ready=False)
    b.wait_for_event("journal-lost")
    client = a.client()

    def is_rebuilt():
        overview = client.get("/cluster").json
        missing = [move for move in overview["moves"] if b.node not in move["in_sync"]]
        assert overview["partitions"]["under_replicated"] >= len(missing), overview
        return not overview["moves"] and {
            row["role"] for row in cluster.replicas("wide", 39).values()} <= {"leader", "follower"}

    b.wait_ready()
    cluster.until(is_rebuilt)
