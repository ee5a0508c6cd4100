# SPDX-License-Identifier: Apache-2.0
"""Share groups, over HTTP and at the Kafka door. Single answers are in tests/compare/shares.py."""
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.kafka import batch, records_of
from harness.kafka_errors import Errors
from harness.queues import ACCEPT, RELEASE, Sharer, ack, configure, seen, take
from harness.waiting import until

LONG = 3600000


@pytest.fixture
def jobs(client):
    client.create_topic("jobs")
    client.produce("jobs", *"abcde")
    return client


def test_accept_release_reject_and_renew(jobs):
    first, second = take(jobs, 3), take(jobs)
    assert (seen(first), seen(second)) == ([("a", 1), ("b", 1), ("c", 1)], [("d", 1), ("e", 1)])
    assert take(jobs) == {"lease": None, "lease_ms": None, "records": []}
    assert ack(jobs, first, "release", 1).json == {"acknowledged": 1}
    assert ack(jobs, first, "accept", 0, 1).status == 409
    assert ack(jobs, first | {"lease": second["lease"]}, "accept", 0).status == 409
    assert ack(jobs, first, "reject").json == {"acknowledged": 2}
    assert seen(take(jobs)) == [("b", 2)]
    assert ack(jobs, second, "renew", lease_ms=100).status == 200
    assert seen(take(jobs, wait_ms=20000)) == [("d", 2), ("e", 2)]
    assert "holds no records" in ack(jobs, second).error
    assert jobs.get("/groups/workers/offsets").json == {"offsets": {"jobs": {"0": 1}}}


def test_the_last_try_is_alone_and_then_a_record_is_given_up(broker, jobs):
    path, limit = "/groups/workers/config", "share.delivery.count.limit"
    assert {jobs.put(path, body).status for body in ({limit: 0}, {limit: []}, {"x": 1})} == {400}
    assert jobs.put(path, {limit: 3}).json == jobs.get(path).json == {limit: "3"}
    for expected in [[(value, count) for value in "abcde"] for count in (1, 2)] + [[("a", 3)]]:
        taken = take(jobs)
        assert seen(taken) == expected
        ack(jobs, taken, "release")
    broker.wait_for_event("records-given-up", group="workers", offset=0, count=1)
    assert seen(take(jobs)) == [("b", 3)]
    assert jobs.put(path, {limit: None}).json == {}


def test_a_slow_record_holds_back_only_itself(broker, jobs):
    configure(broker, partition_max_record_locks=2)
    take(jobs, 1)
    for value in "bcde":
        taken = take(jobs)
        assert seen(taken) == [(value, 1)]
        ack(jobs, taken)


@pytest.mark.parametrize("end", ["kill9", "stop"])
def test_verdicts_counts_and_leases_outlast_the_broker(broker, jobs, end):
    configure(broker, record_lock_duration_ms=LONG)
    held, member = take(jobs, 1), Sharer(broker, "m")
    member.heartbeat()
    assert member.fetch(3) == [(1, 3, 1)]
    assert member.acknowledge((2, 3, ACCEPT, RELEASE)) == Errors.NONE
    getattr(broker, end)()
    broker.start()
    assert seen(take(broker.client())) == [("b", 2), ("d", 2), ("e", 1)]
    assert ack(broker.client(), held).json == {"acknowledged": 1}
    assert Sharer(broker, "m").heartbeat(1)["ErrorCode"] == Errors.COORDINATOR_NOT_AVAILABLE


def test_a_session_takes_a_second_connection_and_ends_with_its_first(broker, jobs):
    configure(broker, auto_offset_reset="earliest", record_lock_duration_ms=LONG)
    member = Sharer(broker, "m")
    assert member.fetch() == [(0, 4, 1)]
    first, member.kafka = member.kafka, broker.kafka()
    assert member.acknowledge((0, 3, ACCEPT)) == Errors.NONE
    first.close()
    assert seen(take(jobs, wait_ms=20000)) == [("e", 2)]


def test_what_does_not_fit_is_neither_counted_nor_accepted(broker, jobs):
    broker.kafka().produce("jobs", batch("f", b"\xff", attributes=1))
    taken = take(jobs, max_bytes=1)
    assert seen(taken) == [("a", 1)]
    assert ack(jobs, taken).json == {"acknowledged": 1}
    assert Sharer(broker, "m").fetch(MaxBytes=1) == [(1, 4, 1)]
    taken = take(jobs)
    assert seen(taken) == [("f", 1), ("/w==", 1)]
    assert [record["value_encoding"] for record in taken["records"]] == ["utf8", "base64"]


def test_only_the_first_batch_of_a_fetch_goes_beyond_its_bytes(broker, client):
    client.create_topic("jobs")
    configure(broker, auto_offset_reset="earliest", record_lock_duration_ms=LONG)
    one, kafka = batch("x" * 1000), broker.kafka()
    for _ in range(7):
        kafka.produce("jobs", one)
    member = Sharer(broker, "m")
    assert member.fetch(MaxBytes=0) == []
    assert member.fetch(MaxBytes=1) == [(0, 0, 1)]
    assert member.fetch(MaxBytes=2 * len(one) - 1) == [(1, 1, 1)]
    assert member.fetch(MaxBytes=2 * len(one)) == [(2, 3, 1)]
    assert member.fetch() == [(4, 6, 1)]


def test_a_partition_whose_batch_has_no_room_comes_with_the_next_fetch(broker, client):
    client.create_topic("jobs", 2)
    configure(broker, auto_offset_reset="earliest", record_lock_duration_ms=LONG)
    for partition in (0, 1):
        client.produce("jobs", {"value": "x" * 1000, "partition": partition})
    member, got = Sharer(broker, "m"), []
    both = [{"TopicId": member.uuid, "Partitions": [{"PartitionIndex": p} for p in (0, 1)]}]
    for epoch in (0, 1):
        answer = member.kafka.call("ShareFetch", 2, **member.names, ShareSessionEpoch=epoch,
                                   Topics=both, MaxRecords=100, MaxBytes=1500)
        told = answer["Responses"][0]["Partitions"]
        assert not any(data["ErrorCode"] for data in told)
        got.append([(data["PartitionIndex"], run["DeliveryCount"])
                    for data in told for run in data["AcquiredRecords"]])
    assert sorted(got) == [[(0, 1)], [(1, 1)]]


def test_trimmed_and_compacted_records_are_passed(client):
    client.create_topic("jobs", cleanup_policy="compact,delete", segment_bytes=4096)
    client.produce("jobs", *({"key": key, "value": key} for key in "abc"))
    ack(client, take(client, 1), "release")
    for _ in range(8):
        client.produce("jobs", *[{"key": "k", "value": "x" * 500}] * 10)
    assert client.post("/topics/jobs/trim", {"partition": 0, "offset": 2}).status == 200
    assert client.post("/admin/run-compaction").status == 200
    left = [record["offset"] for record in client.consume("jobs")["records"]]
    assert left[0] == 2 and len(left) < 40
    for offset in left:
        taken = take(client, 1)
        assert [r["offset"] for r in taken["records"]] == [offset]
        ack(client, taken)
    assert client.get("/groups/workers").json["lag"] == 0


@pytest.mark.parametrize(("start", "first"),
                         [("earliest", 0), ("by_duration:PT1H", 1), ("latest", 2)])
def test_where_a_group_begins(broker, client, start, first):
    client.create_topic("jobs")
    client.produce("jobs", {"value": "old", "timestamp_ms": 1000}, "new")
    configure(broker, auto_offset_reset=start)
    member = Sharer(broker, "m")
    runs = member.fetch()
    client.produce("jobs", "later")
    assert (runs + member.fetch())[0][0] == first
    assert [record["value"] for record in records_of(member.last["Records"])] == [b"later"]


def test_many_workers_get_each_record_once(broker, client):
    client.create_topic("jobs", 5)
    done = []

    def work(size):
        own = broker.client()
        while len(done) < 600:
            if (taken := take(own, size, wait_ms=100, lease_ms=LONG))["lease"]:
                assert ack(own, taken).json == {"acknowledged": len(taken["records"])}
                done.extend(seen(taken))

    with ThreadPoolExecutor(6) as pool:
        workers = pool.map(work, (1, 3, 7, 20, 50, 500))
        for first in range(0, 600, 30):
            client.produce("jobs", *(f"{n:03}" for n in range(first, first + 30)))
        list(workers)
    assert sorted(done) == [(f"{n:03}", 1) for n in range(600)]


def test_it_is_a_group_like_others_and_of_its_own_kind(broker, jobs):
    commit = {"topic": "jobs", "partition": 0, "offset": 1}
    jobs.post("/groups/readers/commit", commit)
    assert "consumer group" in jobs.post("/groups/readers/take", {"topic": "jobs"}).error
    taken, member = take(jobs, 2), Sharer(broker, "m")
    assert "share group" in jobs.post("/groups/workers/commit", commit).error
    assert "share group" in jobs.post("/groups/workers/join", {"topics": ["jobs"]}).error
    epoch = member.heartbeat()["MemberEpoch"]
    assert member.heartbeat(epoch)["Assignment"] is None
    jobs.put("/topics/jobs/partitions", {"partitions": 2})
    assert member.heartbeat(epoch)["Assignment"]["TopicPartitions"][0]["Partitions"] == [0, 1]
    view = jobs.get("/groups/workers").json
    assert (view["kind"], view["lag"], view["members"][0]["member_id"]) == ("share", 5, "m")
    assert jobs.delete("/groups/workers").status == 409
    assert jobs.post("/groups/workers/seek", {"to": "start"}).status == 409
    configure(broker, session_timeout_ms=100)
    member.heartbeat(epoch)
    until(lambda: not jobs.get("/groups/workers").json["members"])
    assert jobs.post("/groups/workers/seek", {"to": "start"}).status == 200
    assert ack(jobs, taken).status == 409
    assert seen(take(jobs, 1)) == [("a", 1)]
    jobs.delete("/topics/jobs")
    jobs.create_topic("jobs")
    jobs.produce("jobs", "z")
    assert seen(take(jobs)) == [("z", 1)]
    assert jobs.delete("/groups/workers").status == 200
    assert jobs.post("/groups/workers/commit", commit).status == 200


@pytest.mark.parametrize("level", ["read_committed", "read_uncommitted"])
def test_markers_are_passed_and_aborted_records_as_the_group_says(broker, client, level):
    client.create_topic("jobs")
    kafka = broker.kafka()
    own = {"TransactionalId": "t"}
    own |= kafka.call("InitProducerId", 5, **own, TransactionTimeoutMs=60000)
    for value in ("aborted", "committed", "open"):
        data = batch(value, attributes=0x10, producer_id=own["ProducerId"],
                     epoch=own["ProducerEpoch"], sequence=0)
        kafka.call("Produce", 12, **own, Acks=-1,
                   TopicData=[{"Name": "jobs", "PartitionData": [{"Records": data}]}])
        if value != "open":
            own |= kafka.call("EndTxn", 5, **own, Committed=value == "committed")
    other = client.post("/groups/other/take", {"topic": "jobs"}).json
    assert seen(other) == [("committed", 1)]
    configure(broker, auto_offset_reset="earliest", isolation_level=level)
    offsets = [2] if level == "read_committed" else [0, 2, 4]
    assert Sharer(broker, "m").fetch() == [(offset, offset, 1) for offset in offsets]


def test_any_node_serves_and_the_coordinator_may_die(cluster):
    cluster[1].client().create_topic("jobs")
    cluster[1].client().produce("jobs", *"abcde")
    cluster.settle()
    coordinator = cluster[cluster[1].kafka().call("FindCoordinator", 3, Key="workers")["NodeId"]]
    one, other = (broker for broker in cluster if broker is not coordinator)
    held, member = take(one.client(), max_bytes=1, lease_ms=LONG), Sharer(other, "m")
    assert [member.heartbeat()["ErrorCode"],
            Sharer(coordinator, "m").heartbeat()["ErrorCode"]] == [
                Errors.NOT_COORDINATOR, Errors.NONE]
    assert member.fetch(3) == [(1, 3, 1)]
    assert member.acknowledge((2, 3, ACCEPT, RELEASE)) == Errors.NONE
    coordinator.kill9()
    cluster.settle()
    assert seen(take(other.client())) == [("b", 2), ("d", 2), ("e", 1)]
    assert ack(other.client(), held).json == {"acknowledged": 1}


def test_grants_and_owners(make_broker):
    broker = make_broker("--auth", "required")
    broker.admin().create_topic("jobs")
    broker.admin().produce("jobs", "a")
    owner, other, blind = (broker.client(key=broker.admin().post("/admin/keys", {
        "name": "k", "acls": [{"action": "write", "topic_prefix": prefix}]}).json["secret"])
        for prefix in ("jobs", "jobs", "else"))
    assert blind.post("/groups/workers/take", {"topic": "jobs"}).status == 403
    taken = take(owner)
    assert other.post("/groups/workers/take", {"topic": "jobs"}).status == 403
    path = "/groups/workers/config"
    assert other.get(path).status == other.put(path, {}).status == 403
    owner.put(path, {"share.renew.acknowledge.enable": False})
    assert ack(owner, taken, "renew").status == 400
    assert [ack(client, taken).status for client in (other, owner)] == [403, 200]


def test_mistakes_are_named_and_settle_nothing(jobs):
    taken = take(jobs, 1)
    lease, record = {"lease": taken["lease"]}, taken["records"][0]
    for call, body, status, word in [
            ("take", {}, 400, "topic"), ("take", {"topic": "none"}, 404, "none"),
            ("take", {"topic": "jobs", "max_records": 0}, 400, "max_records"),
            ("take", {"topic": "jobs", "from": "start"}, 400, "earliest, latest"),
            ("ack", {"lease": "l_1"}, 400, "lease"),
            ("ack", lease | {"acton": "release"}, 400, "action"),
            ("ack", lease | {"action": "nack"}, 400, "release"),
            ("ack", lease | {"records": None}, 400, "array"),
            ("ack", lease | {"records": []}, 400, "leave records out"),
            ("ack", lease | {"records": [record, {"topic": "jobs"}]}, 400, "records[1]"),
            ("ack", lease | {"records": [record | {"partition": 1}]}, 404, "partition 1")]:
        answer = jobs.post(f"/groups/workers/{call}", body)
        assert answer.status == status and word in answer.error, (body, answer)
    nothing = {"lease": None, "lease_ms": None, "records": []}
    assert jobs.post("/groups/workers/ack", nothing).json == {"acknowledged": 0}
    assert jobs.post("/groups/workers/ack", taken).json == {"acknowledged": 1}


def test_a_fetch_does_not_wait_for_a_window_that_its_own_locks_fill(broker, client):
    """franz-go fetches ahead, and acknowledges only after that fetch's response."""
    client.create_topic("jobs")
    client.produce("jobs", *"v" * 250)
    configure(broker, auto_offset_reset="earliest", partition_max_record_locks=100,
              record_lock_duration_ms=LONG)
    sharer = Sharer(broker, "m")
    assert sharer.fetch(2000) == [(0, 99, 1)]
    assert sharer.fetch(2000, MaxWaitMs=LONG) == []
    assert sharer.fetch(60, (0, 99, ACCEPT), MaxWaitMs=LONG) == [(100, 159, 1)]
