# SPDX-License-Identifier: Apache-2.0
"""Queues deliver a record with a time in its header only when it is due."""
import re
import time

import pytest
from es01_members_test import WRITE, call, written

from harness import kafka, mirrors
from harness.clock import set_clock
from harness.es01 import Es01Client
from harness.kafka_errors import Errors
from harness.limits import assert_reported, used
from harness.queues import Sharer, ack, seen, take
from harness.status import group_warnings
from harness.transactions import Producer
from harness.waiting import until

HEADER = "esker-deliver-at-ms"
HOUR_MS, YEAR_MS = 3600000, 366 * 86400000
PAST_MS = 10**11  # The lowest time that is accepted, apart from 0.
GZIP = 1


@pytest.fixture
def client(broker):
    client = broker.client()
    client.create_topic("jobs")
    return client


def now_ms():
    return int(time.time() * 1000)


def later(value, delay_ms=HOUR_MS, **fields):
    return {"value": str(value), "delay_ms": delay_ms} | fields


def timed(value, *times):
    return {"value": value, "headers": [(HEADER.encode(), str(each).encode()) for each in times]}


def counts(client):
    found = client.get("/groups/workers/queue").json
    return {name: found[name] for name in ("waiting", "in_flight", "delayed") if found[name]}


def send(client, *records):
    return client.post("/topics/jobs/produce", {"records": records})


def skip_time(broker, monkeypatch, shift_ms):
    """It works once in a test, because only the first shifted start looks like a reboot."""
    broker.stop()
    set_clock(monkeypatch, time.time() + shift_ms / 1000)
    return broker.start().client()


def lag_seconds(client):
    text = client.get("/metrics").body.decode()
    return float(re.search(r'esker_group_lag_seconds\{group="workers".*\} (\S+)', text)[1])


def test_a_job_arrives_when_it_is_due_and_costs_no_attempt(client):
    began_ms = now_ms()
    client.produce("jobs", later("a"), later("b", 400), later("c", 0),
                   {"value": "d", "deliver_at_ms": began_ms + 700},
                   {"value": "e", "deliver_at_ms": 0})
    assert client.values("jobs") == list("abcde")
    arrivals = []

    def poll():
        for job in take(client, wait_ms=1000)["records"]:
            assert now_ms() >= int(job["headers"][0]["value"])
            arrivals.append((job["value"], job["delivery_count"]))
        return len(arrivals) == 4

    until(poll)
    assert sorted(arrivals) == [(value, 1) for value in "bcde"]
    assert counts(client) == {"in_flight": 4, "delayed": 1}
    [first, *_] = client.consume("jobs")["records"]
    assert began_ms <= int(first["headers"][HEADER]) - HOUR_MS <= now_ms()


def test_a_delay_survives_a_kill(broker, client, monkeypatch):
    client.produce("jobs", later("hour"), later("year", YEAR_MS))
    assert seen(take(client)) == []
    broker.kill9()
    assert seen(take(broker.start().client())) == []
    client = skip_time(broker, monkeypatch, HOUR_MS + 5000)
    assert seen(take(client, wait_ms=30000)) == [("hour", 1)]
    assert counts(client) == {"in_flight": 1, "delayed": 1}


@pytest.mark.parametrize("batch", [1, 3000])
def test_a_worker_that_takes_one_job_passes_many_delayed_ones_in_few_steps(client, batch):
    def entries():
        return sum(group["last_index"] for group in client.get("/raft").json["partitions"])

    count = 100 if batch == 1 else 6000
    for start in range(0, count, batch):
        client.produce("jobs", *(later(i, HOUR_MS + i) for i in range(start, start + batch)))
    client.produce("jobs", "due", "next")
    before = entries()
    assert until(lambda: seen(take(client, 1))) == [("due", 1)]
    assert entries() - before < 20
    assert counts(client) == {"waiting": 1, "in_flight": 1, "delayed": count}


def test_transactions_of_delayed_jobs_lose_no_due_job(broker, client):
    producer, due_ms = Producer(broker.kafka()), now_ms() + HOUR_MS
    for number in range(12):
        producer.run(number != 5, "jobs", timed(b"later", due_ms),
                     b"due" if number in (5, 8) else timed(b"later", due_ms))
    assert until(lambda: seen(take(client, 1))) == [("due", 1)]
    until(lambda: not seen(take(client, 1)) and counts(client) == {"in_flight": 1, "delayed": 21})


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("attributes", [0, GZIP])
def test_kafka_clients_set_and_obey_the_header(broker, client, attributes, restarts):
    due_ms = now_ms() + HOUR_MS
    for records in ([b"0"], [b"1", timed(b"2", due_ms), timed(b"3", 0),
                             timed(b"4", due_ms, PAST_MS), timed(b"5", PAST_MS, due_ms),
                             timed(b"6", due_ms + 1)], [b"7"]):
        assert broker.kafka().produce(
            "jobs", kafka.batch(*records, attributes=attributes))["ErrorCode"] == 0
    if restarts:  # The leader no longer knows which compressed batches have no delays.
        broker.restart()
    assert Sharer(broker, "m").fetch() == [(0, 1, 1), (3, 4, 1), (7, 7, 1)]
    assert counts(broker.client())["delayed"] == 3


def test_a_delay_that_cannot_be_kept_is_refused(broker, client):
    due_ms = now_ms() + HOUR_MS
    headers = [(str(due_ms + YEAR_MS), "366 days"), *(
        (wrong, "not seconds") for wrong in (
            f"{due_ms}.5", str(due_ms // 1000), "soon", "", "1", "3600", str(PAST_MS - 1)))]
    for fields, text in [
        *(({"delay_ms": wrong}, f"0 to {YEAR_MS}") for wrong in (-1, YEAR_MS + 1, "5", 0.5)),
        ({"deliver_at_ms": due_ms // 1000}, "not seconds"),
        ({"deliver_at_ms": 3600}, "or a duration"),
        ({"deliver_at_ms": due_ms + YEAR_MS}, "366 days"),
        *(({"headers": {HEADER: value}}, text) for value, text in headers),
        ({"delay_ms": 5, "deliver_at_ms": 5}, "has both"),
    ]:
        answer = send(client, {"value": "fine"}, {"value": "v"} | fields)
        assert answer.status == 400 and "records[1]" in answer.error and text in answer.error
    for value, text in headers:
        answer = broker.kafka().produce("jobs", kafka.batch(b"fine", timed(b"v", value, 0)))
        assert answer["ErrorCode"] == Errors.INVALID_RECORD and text in answer["ErrorMessage"]
    client.put("/topics/jobs/config", {"retention_ms": HOUR_MS})
    answer = send(client, later("v", 2 * HOUR_MS))
    assert answer.status == 400 and "raise its retention_ms" in answer.error
    answer = broker.kafka().produce("jobs", kafka.batch(timed(b"v", due_ms)))
    assert answer["ErrorCode"] == Errors.INVALID_RECORD and "retention_ms" in answer["ErrorMessage"]
    assert client.values("jobs") == []
    for config in {"retention_ms": None}, {"retention_ms": HOUR_MS, "cleanup_policy": "compact"}:
        client.put("/topics/jobs/config", config)
        assert send(client, later("v", 2 * HOUR_MS, key="k")).status == 200


def test_a_stored_job_with_a_small_time_is_still_copied_and_redriven(broker, client, make_broker):
    job = {"value": "old", "headers": {HEADER: "3600"}}
    assert client.post("/topics/jobs/produce?import=true", {"records": [job]}).status == 200
    target, mirror = make_broker(), make_broker()
    mirrors.create(mirror, broker)
    mirrors.catch_up(mirror)
    target.esk("topic", "import", "-", stdin=broker.esk("topic", "export", "jobs", "-").stdout)
    for copy in target, mirror:
        assert copy.client().consume("jobs")["records"][0]["headers"] == job["headers"]
    mirror.stop()
    broker.esk("queue", "create", "workers", "jobs")
    assert ack(client, take(client), "reject").status == 200
    until(lambda: client.values("dlq.jobs"))
    broker.esk("queue", "redrive", "workers", "--yes")
    assert seen(take(client, wait_ms=30000)) == [("old", 1)]


@pytest.mark.parametrize("action", ["release", "postpone"])
def test_a_worker_cannot_delay_a_job_beyond_the_retention(client, action):
    client.create_topic("kept")
    client.put("/topics/jobs/config", {"retention_ms": HOUR_MS})
    client.produce("jobs", "a", "b", "c")
    client.produce("kept", "d")
    taken, too_long_ms = take(client), HOUR_MS // 2 + 1
    first, second, _ = taken["records"]
    mixed = [first, second | {"action": action, "delay_ms": too_long_ms}]
    for answer in (ack(client, taken, action, delay_ms=too_long_ms),
                   ack(client, taken, action, 1, delay_ms=too_long_ms),
                   ack(client, taken, records=mixed)):
        assert answer.status == 400 and "raise its retention_ms" in answer.error
    assert counts(client) == {"in_flight": 3}
    assert ack(client, take(client, topic="kept"), action, delay_ms=24 * HOUR_MS).status == 200
    assert ack(client, taken, action, delay_ms=too_long_ms,
               records=[first | {"action": "accept"}]).status == 200
    assert ack(client, taken, action, delay_ms=HOUR_MS // 2).json == {"acknowledged": 2}
    assert counts(client) == {"delayed": 3}


def test_a_retry_may_have_a_later_time(client):
    once = later("a", idempotency_key="a", headers={HEADER: "5", "other": "kept"})
    assert [client.produce("jobs", once | {"delay_ms": delay_ms})[0]["offset"]
            for delay_ms in (HOUR_MS, 2 * HOUR_MS)] == [0, 0]
    headers = client.consume("jobs")["records"][0]["headers"]
    assert headers["other"] == "kept" and int(headers[HEADER]) > now_ms()
    for delay_ms in HOUR_MS, 2 * HOUR_MS:
        assert client.post("/topics/jobs/partitions/0/append", {
            "expected_offset": 1, "producer_id": "p",
            "records": [later("b", delay_ms, sequence=0)]}).status == 200


def delay_jobs_for_most_of_the_retention(client):
    client.put("/topics/jobs/config", {"retention_ms": 20 * HOUR_MS})
    client.produce("jobs", later("last", 18 * HOUR_MS), "done",
                   *(later(i, 17 * HOUR_MS) for i in range(3)))
    assert ack(client, take(client)).json["acknowledged"] == 1


def test_delayed_jobs_and_finished_ones_behind_them_raise_no_alert(broker, client, monkeypatch):
    delay_jobs_for_most_of_the_retention(client)
    client = skip_time(broker, monkeypatch, 16.5 * HOUR_MS)
    assert group_warnings(client) == set() and lag_seconds(client) == 0


def test_a_backlog_of_due_jobs_raises_an_alert(broker, client, monkeypatch):
    near_retention = {("workers", "jobs", "group_near_retention")}
    delay_jobs_for_most_of_the_retention(client)
    client = skip_time(broker, monkeypatch, 17.5 * HOUR_MS)
    until(lambda: lag_seconds(client) > 1800)
    assert group_warnings(client) == near_retention | {("workers", "jobs", "queue_without_workers")}
    ack(client, take(client, 1))
    assert lag_seconds(client) < 600  # A worker has just come, and the jobs' age is no backlog.
    until(lambda: lag_seconds(client) > 0.1 and near_retention <= group_warnings(client))
    assert ack(client, take(client)).json["acknowledged"] == 2
    assert group_warnings(client) == set() and lag_seconds(client) == 0


def test_a_job_that_keeps_failing_still_comes_near_retention(broker, client, monkeypatch):
    client.produce("jobs", "failing")
    assert ack(client, take(client), "release", delay_ms=20 * HOUR_MS).status == 200
    client.put("/topics/jobs/config?force=true", {"retention_ms": 10 * HOUR_MS})
    assert group_warnings(skip_time(broker, monkeypatch, 9 * HOUR_MS)) == {
        ("workers", "jobs", "group_near_retention")}


def test_deleted_delayed_jobs_are_reported(broker, client):
    client.produce("jobs", later("a"), later("b"))
    take(client)
    assert client.post("/topics/jobs/trim", {"all": True}).status == 200
    until(lambda: ("workers", "jobs", "queue_overtaken") in group_warnings(client))
    take(client)
    broker.wait_for_event("records-removed-unfinished", count=2)


def test_delayed_jobs_are_counted_without_a_worker_and_hold_up_no_other(broker, client):
    client.put("/groups/workers/queue", {"topic": "jobs"})
    client.produce("jobs", *(later(i) for i in range(25000)), "first", later("soon", 1500))
    client.produce("jobs", *(later(i, 2 * HOUR_MS) for i in range(100)))
    until(lambda: counts(client) == {"waiting": 2, "delayed": 25100})
    assert used(client, "group_memory") < 2000 and used(client, "delayed_job_memory") < 20000
    client = broker.restart().client()
    taken = take(client)
    assert seen(taken) == [("first", 1), ("soon", 1)] and ack(client, taken).status == 200
    assert client.get("/groups/workers/offsets").json["offsets"] == {"jobs": {"0": 0}}
    broker.esk("group", "seek", "workers", "25002", "--yes")
    until(lambda: counts(client) == {"delayed": 100})


def test_due_jobs_are_counted_without_a_worker(broker, client, monkeypatch):
    client.produce("jobs", *(later(i, (1 + i % 2) * HOUR_MS) for i in range(30000)))
    until(lambda: not seen(take(client)) and counts(client) == {"delayed": 30000})
    client = skip_time(broker, monkeypatch, 1.5 * HOUR_MS)
    until(lambda: counts(client) == {"waiting": 15000, "delayed": 15000})
    client.produce("jobs", later("new"))  # Passing this job is no sign of a worker.
    until(lambda: counts(client)["delayed"] == 15001)
    assert ("workers", "jobs", "queue_without_workers") in group_warnings(client, 300000)
    assert seen(take(client, 3)) == [("0", 1), ("2", 1), ("4", 1)]


def test_retries_have_a_limit_of_their_own(broker, client):
    def fail(count):
        client.produce("jobs", *map(str, range(count)))
        while (taken := take(client, 2000))["lease"]:
            ack(client, taken, "release", delay_ms=HOUR_MS)
        return {reason for _, _, reason in group_warnings(client, 300000)}

    assert fail(15999) == set() and fail(1) == {"queue_near_delay_limit"}
    fail(6001)
    assert send(client, later("accepted")).status == 200
    until(lambda: counts(client) == {"waiting": 1, "delayed": 22001})
    until(lambda: group_warnings(client) == {("workers", "jobs", "queue_stopped")})


@pytest.mark.slow
def test_a_full_index_refuses_only_delayed_jobs_on_every_node(make_cluster):
    cluster = make_cluster(3, "--memory", "32MiB", "--shards", "4", "--journals", "4")
    client, due_ms = cluster[1].client(), now_ms() + HOUR_MS
    client.put("/groups/workers/queue", {"topic": "jobs"})
    sparse = [later("v"), *[{"value": "v"}] * 63] * 200
    until(lambda: send(client, *sparse).status == 503 and
          "no memory" in send(client, later("v")).error)
    for node in cluster:
        until(lambda node=node: send(node.client(), later("v")).status == 503)
        assert_reported(node, "delayed_job_memory")
        assert send(node.client(), {"value": "now"}).status == 200
    assert Errors.POLICY_VIOLATION in [
        node.kafka().produce("jobs", kafka.batch(timed(b"v", due_ms)))["ErrorCode"]
        for node in cluster]
    assert client.post("/topics/jobs/trim", {"all": True}).status == 200
    until(lambda: send(client, later("v")).status == 200)


def test_one_node_s_wrong_clock_makes_no_job_early_or_late(cluster, monkeypatch):
    cluster[1].client().create_topic("jobs")
    cluster[3].stop()
    set_clock(monkeypatch, time.time() + 7200)
    client = cluster[3].start().client()
    cluster.settle()[3].wait_for_event("clock-off")
    cluster[1].client().produce("jobs", later("hour"))
    client.produce("jobs", later("soon", 300))
    assert until(lambda: seen(take(client, wait_ms=1000))) == [("soon", 1)]
    assert counts(client) == {"in_flight": 1, "delayed": 1}
    with Es01Client(cluster[3].door("binary")) as door:
        call(door, WRITE, written("over ES01", delay_ms=300, topic="jobs"))
    assert until(lambda: seen(take(client, wait_ms=1000))) == [("over ES01", 1)]


def test_every_node_obeys_delays_through_a_kill(cluster):
    cluster[1].client().create_topic("jobs", 3)
    cluster.settle()[1].client().produce("jobs", *(later(i, HOUR_MS + i) for i in range(90)))
    for node in cluster:
        assert seen(take(node.client(), 7)) == []
    until(lambda: not seen(take(cluster[2].client()))
          and counts(cluster[3].client()) == {"delayed": 90})
    cluster[1].kill9()
    client = cluster.settle()[2].client()
    client.produce("jobs", later("soon", 500))
    assert until(lambda: seen(take(client, wait_ms=1000))) == [("soon", 1)]
    for node in cluster.running:
        assert counts(node.client()) == {"in_flight": 1, "delayed": 90}
        status = node.esk("status", "--stuck-after", "1ms", check=False).stdout
        assert "verdict" in status and "queue" not in status


def test_esk_sets_the_time(broker, client):
    began_ms = now_ms()
    broker.esk("produce", "jobs", "--delay", "1h", stdin="a\n")
    broker.esk("produce", "jobs", "--deliver-at", str(began_ms + HOUR_MS), stdin="b\n")
    first, second = (int(job["headers"][HEADER]) for job in client.consume("jobs")["records"])
    assert began_ms <= first - HOUR_MS <= now_ms() and second == began_ms + HOUR_MS
    for wrong in (["--delay", "367d"], ["--deliver-at", "soon"], ["--delay", "1s", "--binary"],
                  ["--delay", "1s", "--deliver-at", "2030-01-01"], ["--delay", "2000"],
                  ["--deliver-at", "20300101"]):
        assert broker.esk("produce", "jobs", *wrong, stdin="c\n", check=False).returncode == 2


@pytest.mark.hooks
def test_jobs_that_become_due_keep_nobody_from_seeking_or_deleting_their_queue(make_broker):
    client = make_broker(environment={"ESKER_FAULTS": "write:1-:lag"}).client()
    client.create_topic("jobs")
    groups = [f"q{number}" for number in range(8)]
    for group in groups:
        assert client.post(f"/groups/{group}/take", {"topic": "jobs"}).status == 200
    client.produce("jobs", *(later(i, 1000 + 20 * i) for i in range(3000)))
    until(lambda: all(client.get(f"/groups/{group}/queue").json["delayed"] for group in groups))
    seek = {"to": "start", "dry_run": True}
    for group in groups:
        assert {client.post(f"/groups/{other}/seek", seek).status
                for other in groups[groups.index(group):]} == {200}
        assert client.delete(f"/groups/{group}").status == 200
    assert client.get("/groups").json["groups"] == []
