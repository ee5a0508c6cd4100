# SPDX-License-Identifier: Apache-2.0
"""Unusual states of earlier releases keep their meaning (tests/data/record_cases_test.py). Other
cases are opened by the tests of their features."""
import pytest
from mixed_releases_test import first_event_id

from data.stored_cases import unpack_case
from data.stored_cluster import make_node, start_nodes, start_together
from harness import dead_letters, mirrors
from harness.clock import MovableClock
from harness.members import committed
from harness.queues import Sharer, ack, seen, take
from harness.waiting import until


def test_groups_that_release_0_2_stored_keep_their_meaning(make_broker, data_root, monkeypatch):
    unpack_case("0_2_groups", data_root, monkeypatch)
    broker = make_broker(data_dir=data_root / "data")
    client = broker.client()
    assert committed(broker.kafka(), "g") == {("jobs", 1): 1}
    assert client.put("/topics/jobs/partitions", {"partitions": 4}).status == 200
    client.produce("jobs", *({"value": f"new {p}", "partition": p} for p in (2, 3)))
    taken = take(client, **{"from": "latest"})
    assert sorted(record["value"] for record in taken["records"]) == ["new 2", "new 3"]


@pytest.mark.parametrize("shards", ["1", "4", "16"])
def test_a_journal_for_each_shard_opens_whole(make_broker, data_root, monkeypatch, shards):
    unpack_case("0_3_journals", data_root, monkeypatch)
    broker = make_broker("--shards", shards, "--journal-file-bytes", "4MiB",
                         data_dir=data_root / shards, start=False)
    for _ in range(2):
        client = broker.start().client()
        assert [client.values("t", partition=p) for p in range(16)] == [
            ["small", "x" * 200_000, "last"]] * 16
        assert client.values("open") == ["committed"]
        broker.kill9()


def test_a_follower_of_release_0_2_loses_the_record_whose_tombstone_it_missed(
        empty_cluster, data_root, monkeypatch):
    def has_secret():
        return any(b"secret" in path.read_bytes()
                   for path in data_root.glob("node-3/groups/*/*.segment"))

    unpack_case("0_2_compacted_cluster", data_root, monkeypatch)
    assert has_secret()
    cluster = start_nodes(empty_cluster, data_root, nodes=(1, 2))
    cluster.until(lambda: cluster.get(cluster[1], "/cluster")["feature_level"] > 1)
    start_together(cluster, [make_node(cluster, data_root, 3)]).settle()
    cluster[3].esk("cluster", "move", "missed", "0", "3", "1", "2", "--wait")
    cluster.until(lambda: cluster.leader("missed") is cluster[3])
    assert {row["key"] for row in cluster[3].client().consume("missed")["records"]} == {
        "kept", "filler"}
    assert not has_secret()


def test_a_queue_of_release_0_10_keeps_its_settings_and_jobs(make_broker, data_root, monkeypatch):
    case = unpack_case("0_10_queues", data_root, monkeypatch)
    broker = make_broker(data_dir=data_root / "data")
    client = broker.client()
    assert client.get(dead_letters.CONFIG).json == {"share.delivery.count.limit": "3"}
    taken = take(client)
    assert seen(taken) == [("failed", 2), ("new", 1)]
    assert ack(client, taken, "accept", 1).status == ack(client, taken, "release").status == 200
    taken = take(client)
    assert seen(taken) == [("failed", 3)] and ack(client, taken, "release").status == 200
    assert dead_letters.counts(client) == {"in_flight": 1, "delayed": 1, "dead": 1}
    assert ack(client, case).json["acknowledged"] == 1
    assert seen(take(client)) == []

    broker.stop()
    clock = MovableClock(data_root / "clock")
    clock.step(24 * 3600)
    broker.environment = clock.environment
    assert seen(take(broker.start().client(), wait_ms=30000)) == [("delayed", 1)]


def test_kafka_consumers_in_a_queue_of_release_0_10_still_start_at_the_end(
        make_broker, data_root, monkeypatch):
    unpack_case("0_10_queues", data_root, monkeypatch)
    broker = make_broker(data_dir=data_root / "data")
    assert Sharer(broker, "m", "new", "orders").fetch() == [(0, 2, 1)]
    member = Sharer(broker, "m", "plain", "orders")
    assert member.fetch() == []
    broker.client().produce("orders", "d")
    assert member.fetch() == [(3, 3, 1)]


def test_a_tail_resumes_from_an_event_of_release_0_10(make_broker, data_root, monkeypatch):
    old_id = unpack_case("0_10_queues", data_root, monkeypatch)["event_id"]
    event_id = first_event_id(make_broker(data_dir=data_root / "data"), old_id)
    assert event_id.startswith("2@") and event_id != old_id


def test_a_mirror_with_a_refused_pattern_copies_nothing_that_is_excluded(make_broker, data_root,
                                                                         monkeypatch):
    unpack_case("0_10_refused_pattern", data_root, monkeypatch)
    source, broker = (make_broker(data_dir=data_root / name) for name in ("source", "data"))
    client = broker.client()
    assert client.put(mirrors.PATH, {"bootstrap_servers": source.door("kafka")}).status == 200
    until(lambda: "change the mirror's patterns" in str(client.get(mirrors.PATH).json["warnings"]))
    assert client.post(f"{mirrors.PATH}/promote", {}).status == 409
    source.client().produce("orders", "b")
    until(lambda: client.values("orders") == [*"ab"])
    assert client.get("/topics/secret").status == 404
    change = {"exclude_topics": ["s[a-z]+"], "unexclude_topics": [r"s\pL{1,100}"]}
    assert client.put(mirrors.PATH, change).status == 200
    assert mirrors.states(mirrors.catch_up(broker)) == {("orders", 0): "following"}
