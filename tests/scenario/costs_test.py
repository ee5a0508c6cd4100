# SPDX-License-Identifier: Apache-2.0
"""Costs that must not grow with the size of the broker's state, shown by the broker's counters."""
import pathlib
import time

from metrics_test import scrape

from harness.kafka_errors import Errors
from harness.offset_partitions import call_for_all, init_producers, names_in_one_partition
from harness.queues import ack, configure, take
from harness.recovery import OFFSET_PARTITIONS

STEP_ENTRIES = 500
BALANCER_PERIOD_S = 5


def largest_step(client):
    return max(scrape(client)["esker_listing_step_max_entries"].values())


def journal_bytes(client):
    return scrape(client)["esker_storage_written_bytes_total"][frozenset({("to", "journal")})]


def sleeps(broker, prefix):
    """How often the threads whose names have this prefix have gone to sleep."""
    return sum(int((task / "status").read_text().split("\nvoluntary_ctxt_switches:")[1].split()[0])
               for task in pathlib.Path(f"/proc/{broker.pid}/task").iterdir()
               if (task / "comm").read_text().startswith(prefix))


def test_takes_and_acknowledgements_write_only_what_they_change(broker, client):
    client.create_topic("jobs")
    configure(broker, partition_max_record_locks=10000, auto_offset_reset="earliest",
              record_lock_duration_ms=600000)
    client.produce("jobs", *map(str, range(9020)))
    held = take(client, 9000, max_bytes=8 << 20)
    assert len(held["records"]) == 9000
    assert ack(client, held, "accept", *range(0, 9000, 2)).status == 200  # leaves 4,500 runs
    before = journal_bytes(client)
    for i in range(10):
        assert ack(client, take(client, 1)).status == 200
        assert ack(client, held, "release" if i == 9 else "accept", 4001 + 2 * i).status == 200
    assert (journal_bytes(client) - before) / 30 < 16384  # the window has about 80,000 bytes
    broker.kill9()
    client = broker.start().client()
    assert [record["value"] for record in take(client, 3)["records"]] == ["4019", "9010", "9011"]
    assert ack(client, held, "accept", 4017).status == 409
    assert ack(client, held, "accept", 1, 4021, 8999).status == 200
    assert 0 < largest_step(client) < 200  # runs that a call has decoded since the restart


def test_transactional_ids_are_listed_in_steps(broker, client):
    names = names_in_one_partition(1100)
    init_producers(broker, names)
    kafka = broker.kafka()
    assert kafka.call("ListTransactions", 1, StateFilters=["Ongoing"])["TransactionStates"] == []
    assert largest_step(client) == 0
    listed = kafka.call("ListTransactions", 1)["TransactionStates"]
    assert [state["TransactionalId"] for state in listed] == sorted(names)
    assert largest_step(client) == STEP_ENTRIES


def check_groups_are_listed_in_steps(broker):
    names, client = names_in_one_partition(700), broker.client()
    client.create_topic("t")
    client.produce("t", "a", "b", "c")
    topics = [{"Name": "t", "Partitions": [{"CommittedOffset": 1}]}]
    call_for_all(broker, names, lambda kafka, name: kafka.send(
        "OffsetCommit", 8, GroupId=name, GenerationIdOrMemberEpoch=-1, Topics=topics))
    listed = client.get("/groups?totals=1").json["groups"]
    assert [(group["group"], group["lag"]) for group in listed] == [(n, 2) for n in sorted(names)]
    listed = broker.kafka().call("ListGroups", 5)["Groups"]
    assert [group["GroupId"] for group in listed] == sorted(names)
    assert len(scrape(client)["esker_group_lag_records"]) == len(names)
    assert STEP_ENTRIES <= largest_step(client) <= STEP_ENTRIES + 1  # a group is not split


def test_groups_are_listed_and_scraped_in_steps(broker):
    check_groups_are_listed_in_steps(broker)


def test_a_node_of_a_cluster_lists_groups_in_steps(make_cluster):
    check_groups_are_listed_in_steps(make_cluster(1)[1])


def test_requests_for_many_groups_or_ids_change_threads_in_rounds(make_broker):
    broker = make_broker("--shards", "2", "--journals", "2")
    broker.client().create_topic("t")
    names = [f"g{i}" for i in range(1000)]
    offsets = {name: i for i, name in enumerate(names) if i % 3 == 0}
    call_for_all(broker, list(offsets), lambda kafka, name: kafka.send(
        "OffsetCommit", 8, GroupId=name, GenerationIdOrMemberEpoch=-1,
        Topics=[{"Name": "t", "Partitions": [{"CommittedOffset": offsets[name]}]}]))
    init_producers(broker, names[::100])
    kafka = broker.kafka()
    assert [group["GroupId"] for group in kafka.call("ListGroups", 5)["Groups"]] == sorted(offsets)

    def ask(api, version, key="GroupId", **fields):
        before = sleeps(broker, "shard")
        [rows] = (value for value in kafka.call(api, version, **fields).values()
                  if isinstance(value, list) and value)
        assert sleeps(broker, "shard") - before < len(names) / 4, api
        assert [row[key] for row in rows] == names
        return rows

    assert [row["GroupState"] for row in ask("DescribeGroups", 5, Groups=names)] == [
        "Empty" if name in offsets else "Dead" for name in names]
    groups = [{"GroupId": name, "Topics": None} for name in names]
    assert {row["GroupId"]: topic["Partitions"][0]["CommittedOffset"]
            for row in ask("OffsetFetch", 8, Groups=groups) for topic in row["Topics"]} == offsets
    for api in "ConsumerGroupDescribe", "StreamsGroupDescribe", "ShareGroupDescribe":
        rows = ask(api, int(api.startswith("Share")), GroupIds=names)
        assert {row["ErrorCode"] for row in rows if row["GroupId"] not in offsets} == {
            Errors.GROUP_ID_NOT_FOUND}
    for topics in None, [{"TopicName": "t", "Partitions": [0]}]:
        rows = ask("DescribeShareGroupOffsets", 0,
                   Groups=[{"GroupId": name, "Topics": topics} for name in names])
        assert {(row["ErrorCode"], len(row["Topics"])) for row in rows} == {
            (Errors.NONE, len(topics or []))}
    rows = ask("DescribeTransactions", 0, "TransactionalId", TransactionalIds=names)
    assert [row["TransactionalId"] for row in rows if not row["ErrorCode"]] == names[::100]


def test_consumers_that_only_advance_towards_their_target_need_no_helper(broker, client):
    client.create_topic("t", 60)
    kafka = broker.kafka()
    members = [{"MemberId": f"member-{i}", "MemberEpoch": 0, "TopicPartitions": []}
               for i in range(30)]

    def beat(**fields):
        for member in members:
            answer = kafka.call("ConsumerGroupHeartbeat", 1, GroupId="g", **member, **fields)
            assert answer["ErrorCode"] == Errors.NONE
            member["MemberEpoch"] = answer["MemberEpoch"]
            if answer["Assignment"] is not None:
                member["TopicPartitions"] = answer["Assignment"]["TopicPartitions"]

    beat(SubscribedTopicNames=["t"], RebalanceTimeoutMs=60000)
    before = sleeps(broker, "helper")
    beat()
    beat()
    assert sleeps(broker, "helper") - before < len(members) / 2
    held = [member["TopicPartitions"][0]["Partitions"] for member in members]
    assert sorted(p for two in held for p in two) == list(range(60))
    assert {len(two) for two in held} == {2}


def test_partitions_are_scraped_in_steps(broker, client):
    for name, count in ("b", 700), ("a", 400):
        client.create_topic(name, count)
    client.produce("b", {"value": "last", "partition": 699})
    found = scrape(client)
    ends = found["esker_partition_high_watermark"]
    assert len(ends) == 1100 and ends[frozenset({("topic", "b"), ("partition", "699")})] == 1
    assert found["esker_cluster_replicas"][frozenset()] == 1 + OFFSET_PARTITIONS + 1100
    assert largest_step(client) == STEP_ENTRIES


def test_creating_topics_in_a_cluster_starts_no_pass_over_all_partitions(cluster):
    def passes():
        return sum(scrape(node.client())["esker_cluster_balancer_passes_total"][frozenset()]
                   for node in cluster)

    client = cluster[1].client()
    began, before = time.monotonic(), passes()
    for i in range(40):
        client.create_topic(f"t{i}")
    made = passes() - before
    periodic = 1 + (time.monotonic() - began) // BALANCER_PERIOD_S
    assert before > 0 and made <= periodic + 2  # the cluster's start may leave two to come


def test_the_kept_count_of_topics_follows_creations_deletions_and_restarts(broker, client):
    for name in "abc":
        client.create_topic(name)
    assert client.delete("/topics/a").status == 200
    assert client.get("/healthz").json["topics"] == 2
    broker.kill9()
    broker.start()
    assert [broker.client().get("/healthz").json["topics"] for _ in range(4)] == [2] * 4
