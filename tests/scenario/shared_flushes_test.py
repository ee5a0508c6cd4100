# SPDX-License-Identifier: Apache-2.0
"""Requests that arrive together, and the entries of one request, share flushes, and have the
results that they would have had one after another."""
import collections
import contextlib
import os
import select
import signal
import struct

import pytest

from harness import bulk, es01, queues
from harness.access import Admin
from harness.bulk import Request, error_codes, pipeline
from harness.kafka_admin import GROUP, metric
from harness.kafka_errors import Errors
from harness.limits import refusals
from harness.offset_partitions import names_in_one_partition
from harness.waiting import until

pytestmark = pytest.mark.hooks

NAMES = [f"n{number}" for number in range(500)]
ONE_JOURNAL = ("--shards", "2", "--journals", "1")
CLIENT_METRICS = 16
PRODUCE_KEY = 0
ES01_COMMIT = 0x25


@pytest.fixture
def start(make_broker, data_root):
    """Starts a broker with the topic "t". Its journal's writes take 20 ms while the file "lag"
    exists, and wait while "stall" exists."""
    def make(*options, faults=("stall", "lag")):
        rules = ";".join(f"write:@{data_root / what}:{what}:*journal*" for what in faults)
        broker = make_broker(*ONE_JOURNAL, *options, environment={"ESKER_FAULTS": rules})
        broker.http = broker.admin() if "--auth" in options else broker.client()
        broker.http.create_topic("t")
        return broker
    return make


def flushes(http):
    return sum(int(line.split()[-1]) for line in http.get("/metrics").body.splitlines()
               if line.startswith(b"esker_journal_flushes_total"))


@contextlib.contextmanager
def few_flushes(broker, most=20):
    """Work that keeps the CPU busy needs a higher bound, since the journal flushes meanwhile."""
    switch, before = broker.data_dir.parent / "lag", flushes(broker.http)
    switch.touch()
    yield
    count = flushes(broker.http) - before
    switch.unlink()
    assert 0 < count <= most


def codes(kafka, *requests):
    return error_codes(pipeline(kafka, *requests))


def succeed(kafka, *requests):
    responses = pipeline(kafka, *requests)
    assert set(error_codes(responses)) == {Errors.NONE}
    return responses[-1]


def offsets(kafka, *groups):
    return bulk.fetched_offsets(succeed(kafka, bulk.fetch_offsets(groups)))


def configs(kafka, names, config, kind=bulk.TOPIC):
    results = kafka.call("DescribeConfigs", 1, Resources=[
        {"ResourceType": kind, "ResourceName": name, "ConfigurationKeys": [config]}
        for name in names])["Results"]
    return {result["Configs"][0]["Value"] for result in results}


def quotas(kafka):
    return {entry["Entity"][0]["EntityName"]: entry["Values"][0]["Value"]
            for entry in kafka.call("DescribeClientQuotas", 1)["Entries"]}


def topics(broker):
    return {topic["Name"]: topic["Partitions"]
            for topic in broker.kafka().call("Metadata", 1, Topics=None)["Topics"]
            if not topic["IsInternal"]}


# Commits

def test_commits_share_flushes_and_the_next_request_sees_the_last(start):
    broker = start()
    with few_flushes(broker, 50):
        fetched = succeed(broker.kafka(), *(bulk.commit("g", "t", n) for n in range(500, 0, -1)),
                          bulk.fetch_offsets(["g"]))
    assert bulk.fetched_offsets(fetched) == [1]
    broker.kill9()
    assert offsets(broker.start().kafka(), "g") == [1]


def test_commits_share_flushes_while_a_producer_holds_most_request_memory(start):
    broker = start("--shards", "1", "--memory", "32MiB")  # Requests may hold 8 MiB.
    producer, size = broker.kafka(), 5 << 20
    producer.raw.send(struct.pack(">IHH", size, PRODUCE_KEY, 7) + bytes(size - 100))
    until(lambda: metric(broker, "memory_used_bytes") >= size)
    with few_flushes(broker, 50):
        succeed(broker.kafka(), *(bulk.commit("g", "t", n) for n in range(100)))
    producer.close()
    assert offsets(broker.kafka(), "g") == [99]


def test_no_commit_is_answered_before_its_flush_or_before_an_earlier_one(start, data_root):
    broker = start()
    kafka, errors = broker.kafka(), metric(broker, "request_errors_total")
    (data_root / "stall").touch()
    kafka.raw.send(b"".join(bulk.encode(kafka, bulk.commit("g", topic, 1)) for topic in "ttx"))
    until(lambda: metric(broker, "request_errors_total") > errors, "the third has failed")
    assert select.select([kafka.raw.socket], [], [], 0)[0] == []
    (data_root / "stall").unlink()
    assert error_codes([kafka.receive() for _ in range(3)]) == [
        Errors.NONE, Errors.NONE, Errors.UNKNOWN_TOPIC_OR_PARTITION]


def test_no_commit_overtakes_one_that_waits_for_the_groups_owner(start):
    """Each group's first commit waits for the catalogue. The second follows at a different distance
    for each group, so that some arrive just when the owner is stored."""
    kafka = Admin(start("--auth", "required", faults=())).add_user("app", "read:t").kafka
    times = [(number + offset * (number % 199), offset, name)
             for number, name in enumerate(NAMES) for offset in (0, 1)]
    succeed(kafka, *(bulk.commit(name, "t", offset) for _, offset, name in sorted(times)))
    assert offsets(kafka, *NAMES) == [1] * len(NAMES)


def test_overlapping_commits_stop_at_the_same_memory_limit_as_single_ones(start):
    commits = [bulk.commit(name, "wide", offset, "m" * 4096, partitions=10)
               for name in NAMES[:120] for offset in (0, 1)]
    alone, together = (start("--memory", "32MiB", faults=()).kafka() for _ in range(2))
    for kafka in alone, together:
        succeed(kafka, bulk.create_topics(["wide"], 10))
    expected = [code for commit in commits for code in codes(alone, commit)]
    assert set(expected) == {Errors.NONE, Errors.INVALID_COMMIT_OFFSET_SIZE}
    assert sorted(codes(together, *commits)) == sorted(expected)
    assert set(offsets(together, *NAMES[:120])) == {1}


def test_commits_and_new_producers_over_es01_share_flushes(start):
    broker = start("--bind-binary", "127.0.0.1:0")
    with es01.Es01Client(broker.door("binary")) as client:
        names = es01.sized(">H", b"t") + es01.sized(">H", b"g")
        with few_flushes(broker, 50):
            client.send(b"".join(es01.frame(n, ES01_COMMIT, names + struct.pack(">IQ", 0, n))
                                 for n in range(100)))
            assert all(client.read_frame()[1] != es01.ERROR for _ in range(100))
    assert offsets(broker.kafka(), "g") == [99]
    with contextlib.ExitStack() as stack, few_flushes(broker, 75):
        clients = [stack.enter_context(es01.Es01Client(broker.door("binary"))) for _ in range(99)]
        sent = [client.start_produce("t", es01.record(name, "k", sequence=0), producer_id=name)
                for client, name in zip(clients, NAMES, strict=False)]
        for client, request in zip(clients, sent, strict=True):
            client.finish_produce(request)
    assert sorted(broker.http.values("t")) == sorted(NAMES[:99])


# Admin requests

def test_topics_are_created_altered_and_deleted_with_few_flushes(start):
    broker = start()
    kafka = broker.kafka()
    growth = Request("CreatePartitions", 1, {"Topics": [
        {"Name": name, "Count": 2, "Assignments": None} for name in NAMES]})
    for partition, request in enumerate([bulk.create_topics(NAMES), growth]):
        with few_flushes(broker, 50):
            succeed(kafka, request, bulk.list_ends(NAMES, partition))
    with few_flushes(broker):
        succeed(kafka, bulk.alter_configs(NAMES, "retention.ms", "7654321"))
    with few_flushes(broker, 50):
        succeed(kafka, bulk.delete_topics(NAMES[2:]))
    broker.kill9()
    assert {name: len(partitions) for name, partitions in topics(broker.start()).items()} == {
        "t": 1, "n0": 2, "n1": 2}
    assert configs(broker.kafka(), NAMES[:2], "retention.ms") == {"7654321"}


def test_owned_groups_are_created_altered_and_deleted_with_few_flushes(start):
    broker = start("--auth", "required")
    kafka = Admin(broker).add_user("app", "read:t").kafka
    with few_flushes(broker, 50):
        succeed(kafka, *(bulk.commit(name, "t", 1) for name in NAMES))
    with few_flushes(broker):
        succeed(kafka, bulk.alter_configs(NAMES, "consumer.session.timeout.ms", "50000", GROUP))
    assert configs(kafka, NAMES, "consumer.session.timeout.ms", GROUP) == {"50000"}
    with few_flushes(broker):
        assert codes(kafka, bulk.delete_groups([*NAMES, NAMES[-1]])) == (
            [Errors.NONE] * 500 + [Errors.GROUP_ID_NOT_FOUND])
    assert offsets(kafka, *NAMES) == []


def test_users_quotas_and_grants_change_with_few_flushes(start):
    broker = start("--auth", "required")
    admin = Admin(broker)
    with few_flushes(broker):
        succeed(admin.kafka, Request("AlterUserScramCredentials", 0, {"Upsertions": [
            {"Name": name, "Mechanism": 1, "Iterations": 4096, "Salt": b"s" * 16,
             "SaltedPassword": b"p" * 32} for name in NAMES]}))
    expected = {}
    for entity, prefix in ("user", ""), ("client-id", "c"):
        rates = {prefix + name: rate for rate, name in enumerate(NAMES, 1000)}
        with few_flushes(broker):
            succeed(admin.kafka, bulk.set_quotas(rates.items(), entity))
        expected |= rates
    assert quotas(admin.kafka) == expected
    for number in range(30):
        assert admin.http.post("/admin/keys", {"name": f"k{number}", "acls": [
            {"action": action, "topic_prefix": prefix}
            for action in ("read", "write") for prefix in ("gone", "kept")]}).status == 201
    with few_flushes(broker):
        assert admin.remove("gone") == 60
    assert (admin.remove("gone"), admin.remove("kept")) == (0, 60)


def test_entries_about_the_same_object_keep_their_order(start):
    kafka = start(faults=()).kafka()
    succeed(kafka, bulk.set_quotas([("a", 1), ("b", 1), ("a", 0), ("b", 2), ("c", 0), ("c", 3)]))
    assert quotas(kafka) == {"b": 2, "c": 3}
    uuid = kafka.call("Metadata", 12, Topics=[{"Name": "t"}])["Topics"][0]["TopicId"]
    assert codes(kafka, Request("DeleteTopics", 6, {"Topics": [
        {"Name": "t"}, {"Name": None}, {"Name": None, "TopicId": uuid}]})) == [
            Errors.NONE, Errors.INVALID_REQUEST, Errors.UNKNOWN_TOPIC_ID]


def test_a_limit_refuses_exactly_the_entries_beyond_it(start):
    broker = start(faults=())
    kafka = broker.kafka()
    found = codes(kafka, bulk.alter_configs(NAMES[:40], "metrics", "*", CLIENT_METRICS))
    assert [code == Errors.NONE for code in found] == [True] * 32 + [False] * 8
    assert refusals(broker.http, "metrics_subscriptions") == 8
    dry_run = bulk.create_topics("abcd", 4000)
    dry_run.fields["validateOnly"] = True
    dry_run.fields["Topics"][3]["NumPartitions"] = 2000
    assert codes(kafka, dry_run) == [Errors.NONE, Errors.NONE, Errors.POLICY_VIOLATION, Errors.NONE]


@pytest.mark.slow
def test_a_batch_stops_at_the_limits_of_partitions_and_quotas(start):
    broker = start("--memory", "32MiB", faults=())  # This allows 12,048 replicas, and 18 exist.
    kafka = broker.kafka()
    succeed(kafka, bulk.create_topics("a", 10000), bulk.create_topics("b", 2000))
    assert codes(kafka, bulk.create_topics(NAMES[:20], 2)) == (
        [Errors.NONE] * 15 + [Errors.POLICY_VIOLATION] * 5)
    assert refusals(broker.http, "partitions") == 5
    kafka = start(faults=()).kafka()
    succeed(kafka, bulk.set_quotas((str(number), 1) for number in range(9998)))
    assert codes(kafka, bulk.set_quotas([("a", 1), ("b", 1), ("c", 1), ("0", 0), ("d", 1)])) == [
        Errors.NONE, Errors.NONE, Errors.INVALID_REQUEST, Errors.NONE, Errors.NONE]


def test_a_stop_waits_for_one_round_of_a_request(start, data_root):
    broker = start("--shards", "1")
    kafka, idle = broker.kafka(), broker.kafka()
    assert quotas(idle) == {}
    (data_root / "stall").touch()
    kafka.raw.send(bulk.encode(kafka, bulk.set_quotas((str(n), 1) for n in range(2000))))
    until(lambda: [row["requests"] for row in broker.http.get("/admin/connections").json[
        "connections"] if row["protocol"] == "kafka"] == [1, 1], "the request has begun")
    os.kill(broker.pid, signal.SIGTERM)
    with pytest.raises(ConnectionError):
        idle.read_frame()
    (data_root / "stall").unlink()
    found = error_codes(kafka.receive())
    done = found.count(Errors.NONE)
    assert done == 256 and Errors.NONE not in found[done:]
    kafka.close()
    assert broker.wait_exit() == 0
    assert len(quotas(broker.start().kafka())) == done


# Queues

def first_poll(broker):
    queues.configure(broker, auto_offset_reset="earliest")
    broker.client().produce("jobs", *NAMES[:12])
    worker = queues.Sharer(broker, "a")
    assert worker.fetch(1) == [(0, 0, 1)]
    return worker


def poll_ten_times(worker):
    for offset in range(10):
        assert worker.fetch(1, (offset, offset, queues.ACCEPT)) == [(offset + 1, offset + 1, 1)]
        assert worker.last["AcknowledgeErrorCode"] == Errors.NONE


def release_and_accept_too_early(worker):
    assert worker.fetch(1, (10, 10, queues.RELEASE)) == [(10, 10, 2)]
    assert worker.fetch(1, (11, 11, queues.ACCEPT)) == [(11, 11, 1)]
    assert worker.last["AcknowledgeErrorCode"] == Errors.INVALID_RECORD_STATE


def test_a_poll_acknowledges_and_acquires_with_one_flush(start):
    broker = start()
    broker.http.create_topic("jobs")
    worker = first_poll(broker)
    with few_flushes(broker, 19):  # A journal that becomes idle adds a flush.
        poll_ten_times(worker)
    release_and_accept_too_early(worker)
    broker.kill9()
    worker = queues.Sharer(broker.start(), "b")
    assert [run[0] for _ in range(2) for run in worker.fetch()] == [10, 11]


# Clusters

def commit_index(cluster, topic, partition=0):
    return max(row["commit_index"] for row in cluster.replicas(topic, partition).values())


def test_batches_from_two_nodes_are_placed_evenly_and_moves_share_entries(cluster):
    before = commit_index(cluster, None)
    clients = [cluster[node].kafka() for node in (2, 3)]
    for kafka in clients:
        kafka.raw.send(bulk.encode(kafka, bulk.create_topics(NAMES[:30], 1, replicas=1)))
    for results in zip(*(error_codes(kafka.receive()) for kafka in clients), strict=True):
        assert set(results) == {Errors.NONE, Errors.TOPIC_ALREADY_EXISTS}
    assert commit_index(cluster, None) - before <= 15
    assert collections.Counter(
        partition["ReplicaNodes"][0] for (partition,) in topics(cluster[1]).values()
    ) == {1: 10, 2: 10, 3: 10}

    succeed(clients[0], bulk.create_topics(["wide"], 30, replicas=1))
    before = commit_index(cluster, None)
    succeed(clients[0], Request("AlterPartitionReassignments", 0, {"Topics": [
        {"Name": "wide", "Partitions": [{"PartitionIndex": index, "Replicas": [1, 2, 3]}
                                        for index in range(30)]}]}))
    assert commit_index(cluster, None) - before < 30
    assert cluster.get(cluster[1], "/topics/wide/config")["replicas"] == 3


def test_the_groups_of_an_offset_partition_share_a_read_barrier(cluster):
    cluster[1].client().create_topic("t")
    groups = names_in_one_partition(500)
    coordinator = cluster.leader("$offsets")
    kafka = coordinator.kafka()
    succeed(kafka, *(bulk.commit(name, "t", 7) for name in groups))

    def sent_bytes():
        before = metric(coordinator, "cluster_sent_bytes_total")
        assert offsets(kafka, *groups) == [7] * 500
        return metric(coordinator, "cluster_sent_bytes_total") - before

    # A barrier for each group would send two messages of over 20 bytes.
    assert min(sent_bytes() for _ in range(3)) < 500 * 20


def test_a_cluster_combines_writes(cluster):
    partition = 4  # of the group "workers"
    coordinator = cluster.leader("$offsets", partition)
    leader = next(broker for broker in cluster if broker is not coordinator)
    creation = bulk.create_topics(["jobs"], -1)
    creation.fields["Topics"][0]["Assignments"] = [{"BrokerIds": [leader.node]}]
    succeed(leader.kafka(), creation)
    worker = first_poll(leader)
    before = commit_index(cluster, "$offsets", partition)
    poll_ten_times(worker)
    assert commit_index(cluster, "$offsets", partition) - before == 10
    release_and_accept_too_early(worker)
    before = commit_index(cluster, None)
    succeed(leader.kafka(), bulk.set_quotas((name, 1) for name in NAMES[:30]))
    assert commit_index(cluster, None) - before < 30
