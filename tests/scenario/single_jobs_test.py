# SPDX-License-Identifier: Apache-2.0
"""A queue reports a job's state, cancels a job, and can run a partition's jobs in order."""

import json
import struct
from concurrent.futures import ThreadPoolExecutor

import pytest
from delayed_jobs_test import HOUR_MS, counts, later, now_ms, skip_time
from es01_additions_test import text
from es01_members_test import call

from harness.access import Admin
from harness.es01 import Es01Client
from harness.limits import used
from harness.queues import ACCEPT, RELEASE, Sharer, ack, seen, take
from harness.recovery import offset_partition
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.transactions import Producer
from harness.waiting import until

JOB, CANCEL = 0x33, 0x34
FINISHED = {"state": "finished", "attempts": None, "next_attempt_ms": None}


@pytest.fixture
def client(broker):
    client = broker.client()
    assert client.put("/groups/workers/queue", {"topic": "jobs"}).status == 200
    return client


def path(offset, partition=0, topic="jobs", group="workers"):
    return f"/groups/{group}/jobs/{topic}/{partition}/{offset}"


def job(client, offset):
    answer = client.get(path(offset))
    assert answer.status == 200, answer
    return answer.json


def state(client, offset):
    found = job(client, offset)
    return found["state"], found["attempts"]


def cancel(client, *offsets):
    for offset in offsets:
        answer = client.delete(path(offset))
        assert (answer.status, answer.json) == (200, {}), answer


def order(client, **settings):
    assert client.put("/groups/workers/config", {"share.ordered": "true"} | settings).status == 200


def test_a_job_shows_its_state_attempts_and_next_time(broker, client):
    due_ms = now_ms() + HOUR_MS
    client.produce("jobs", "a", {"value": "b", "deliver_at_ms": due_ms}, "c")
    assert job(client, 0) == {"state": "waiting", "attempts": 0, "next_attempt_ms": None}
    delayed = {"state": "delayed", "attempts": 0, "next_attempt_ms": due_ms}
    assert job(client, 1) == delayed
    taken = take(client)
    assert job(client, 0) == {"state": "running", "attempts": 1, "next_attempt_ms": None}
    ack(client, taken, "release", 0, delay_ms=0)
    ack(client, taken, "reject", 1)
    assert state(client, 0) == ("waiting", 1)
    assert (job(client, 1), job(client, 2)) == (delayed, FINISHED)
    client.produce("jobs", "d")
    taken, began_ms = take(client), now_ms()
    ack(client, taken, "postpone", 0, delay_ms=HOUR_MS)
    ack(client, taken, "release", 1, delay_ms=HOUR_MS)
    for offset in 0, 3:
        assert state(client, offset) == ("delayed", 1)
        assert began_ms - 5 <= job(client, offset)["next_attempt_ms"] - HOUR_MS <= now_ms() + 5
    client = broker.restart().client()
    assert [state(client, offset) for offset in range(4)] == [
        ("delayed", 1), ("delayed", 0), ("finished", None), ("delayed", 1)]


def test_an_offset_without_a_job_is_finished_or_not_found(broker, client):
    client.create_topic("other")
    client.produce("other", "a")
    Producer(broker.kafka()).run(False, "jobs", b"aborted")
    until(lambda: client.get(path(1)).status == 200)
    client.produce("jobs", "trimmed")
    assert job(client, 0) == job(client, 1) == FINISHED and state(client, 2) == ("waiting", 0)
    assert client.post("/topics/jobs/trim", {"all": True}).status == 200
    assert job(client, 2) == FINISHED
    client.post("/groups/readers/commit", {"topic": "other", "partition": 0, "offset": 0})
    for wrong, status in [
        (path(3), 404), (path(2**63 - 1), 404), (path(0, 1), 404), (path(0, topic="none"), 404),
        (path(0, topic="other"), 404), (path(0, group="none"), 404), (path(-1), 400),
        (path(0, "first"), 400), (path(0, topic="a%20b"), 400),
        (path(0, topic="other", group="readers"), 409),
    ]:
        assert (client.get(wrong).status, client.delete(wrong).status) == (status, status), wrong
    assert client.get("/groups/none").status == 404


def test_no_worker_gets_a_cancelled_job_even_after_a_kill(broker, client, monkeypatch):
    client.produce("jobs", "retried", "postponed", "running", "done", later("delayed"))
    taken = take(client)
    ack(client, taken, "release", 0, delay_ms=HOUR_MS)
    ack(client, taken, "postpone", 1, delay_ms=HOUR_MS)
    ack(client, taken, "accept", 3)
    client.produce("jobs", *["waiting"] * 5000, later("far behind"), "far behind")
    cancel(client, 0, 1, 4, 5, 70, 5005, 5006)
    for offset, reason in (2, "is running"), (3, "is finished"), (70, "is finished"):
        answer = client.delete(path(offset))
        assert answer.status == 409 and reason in answer.error
    assert counts(client) == {"waiting": 4998, "in_flight": 1}
    broker.kill9()
    broker.start()
    client = skip_time(broker, monkeypatch, 2 * HOUR_MS)
    assert job(client, 5006) == FINISHED
    offsets = []
    while (taken := take(client, 2000))["lease"]:
        offsets += [record["offset"] for record in taken["records"]]
        ack(client, taken)
    assert offsets == [2, *range(6, 70), *range(71, 5005)]
    assert client.get("/groups/workers/offsets").json["offsets"] == {"jobs": {"0": 5007}}
    assert (counts(client), used(client, "delayed_job_memory")) == ({}, 0)
    assert client.values("dlq.jobs") == []


def test_a_reminder_can_be_cancelled_at_once_while_workers_poll(broker, client):
    def work():
        worker = broker.client()
        return until(lambda: seen(take(worker, 1, wait_ms=1000)))

    with ThreadPoolExecutor(2) as pool:
        workers = [pool.submit(work) for _ in range(2)]
        for offset in range(40):
            client.produce("jobs", later("reminder"))
            if offset % 2:
                assert state(client, offset) == ("delayed", 0)
            cancel(client, offset)
        client.produce("jobs", "end", "end")
        assert [worker.result() for worker in workers] == [[("end", 1)]] * 2
    assert counts(client) == {"in_flight": 2}


def test_a_cancellation_concerns_one_queue_and_a_seek_undoes_it(broker, client):
    client.put("/groups/others/queue", {"topic": "jobs"})
    client.produce("jobs", "a")
    assert "waiting" in broker.esk("queue", "job", "workers", "jobs", "0", "0").stdout
    assert "cancelled" in broker.esk("queue", "cancel", "workers", "jobs", "0", "0").stdout
    shown = broker.esk("queue", "job", "workers", "jobs", "0", "0", "--json").stdout
    assert json.loads(shown) == FINISHED
    for offset, code in ("0", 1), ("first", 2):
        assert broker.esk("queue", "cancel", "workers", "jobs", "0", offset,
                          check=False).returncode == code
    assert client.get(path(0, group="others")).json["state"] == "waiting"
    assert client.get("/groups/workers/offsets").json["offsets"] == {"jobs": {"0": 1}}
    assert "cancelled" not in broker.esk("group", "seek", "workers", "end", "--yes").stderr
    assert "cancelled" in broker.esk("group", "seek", "workers", "start", "--yes").stderr
    assert seen(take(client)) == [("a", 1)]


def test_a_redriven_job_is_unfinished_only_in_its_own_queue(client):
    client.put("/groups/others/queue", {"topic": "jobs"})
    client.produce("jobs", "a")
    ack(client, take(client), "reject")
    until(lambda: client.post("/groups/workers/redrive", {}).json["sent"])
    assert state(client, 1) == ("waiting", 0)
    assert client.get(path(1, group="others")).json == FINISHED


def test_a_job_of_an_added_partition_can_be_cancelled_before_any_take(client):
    client.put("/topics/jobs/partitions", {"partitions": 2})
    client.produce("jobs", *({"value": value, "partition": 1} for value in "ab"))
    assert client.get(path(1, 1)).json["state"] == "waiting"
    assert client.delete(path(1, 1)).status == 200
    assert seen(take(client)) == [("a", 1)]


def test_es01_finds_and_cancels_a_job(make_broker):
    def place(offset, partition=0):
        return text("jobs") + text("workers") + struct.pack(">IQ", partition, offset)

    broker, due_ms = make_broker("--bind-binary", "127.0.0.1:0"), now_ms() + HOUR_MS
    client = broker.client()
    client.put("/groups/workers/queue", {"topic": "jobs"})
    client.produce("jobs", "running", "waiting", {"value": "c", "deliver_at_ms": due_ms})
    take(client, 1)
    with Es01Client(broker.door("binary")) as door:
        assert [struct.unpack(">BBq", call(door, JOB, place(offset))) for offset in range(3)] == [
            (2, 1, 0), (1, 0, 0), (0, 0, due_ms)]
        assert [call(door, CANCEL, place(offset))[0] for offset in (0, 1, 1)] == [2, 1, 3]
        for wrong in place(3), place(0, 2**32 - 1):
            assert "not found" in door.error(CANCEL, wrong)
        assert "offset" in door.error(JOB, place(2**63))
    assert [state(client, offset)[0] for offset in range(3)] == ["running", "finished", "delayed"]


def test_only_a_worker_of_the_queue_may_cancel_a_job(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    reader, worker = (admin.add_user(name, "read:jobs").http for name in ("reader", "worker"))
    admin.broker.esk("--key", admin.secret, "queue", "create", "workers", "jobs",
                     "--worker", "worker")
    admin.http.produce("jobs", "a")
    assert (reader.get(path(0)).status, reader.delete(path(0)).status) == (403, 403)
    assert state(worker, 0) == ("waiting", 0)
    cancel(worker, 0)


def test_every_node_cancels_and_a_new_coordinator_knows(cluster):
    cluster[1].client().put("/groups/workers/queue", {"topic": "jobs"})
    cluster.settle()[1].client().produce("jobs", *"abcd", later("e"))
    for offset, node in enumerate(cluster, 1):
        cancel(node.client(), offset)
    for node in cluster:
        assert state(node.client(), 4) == ("delayed", 0)
        until(lambda node=node: counts(node.client()) == {"waiting": 1, "delayed": 1})
    cluster.leader("$offsets", offset_partition("workers")).kill9()
    cluster.settle()
    assert seen(take(cluster.running[0].client())) == [("a", 1)]


def test_an_ordered_queue_keeps_the_order_through_failures(broker, client):
    order(client, **{"share.retry.backoff.ms": "200"})
    client.produce("jobs", later("passed"), "create", "charge", "ship", "cancelled", "last")
    arrivals = []
    for action in "release", "accept", "postpone", "reject", "accept", "release":
        taken = until(lambda: (taken := take(client, wait_ms=1000))["lease"] and taken)
        arrivals += seen(taken)
        assert seen(take(client)) == []
        ack(client, taken, action, **({"delay_ms": HOUR_MS} if len(arrivals) == 6 else {}))
    assert arrivals == [("create", 1), ("create", 2), ("charge", 1), ("charge", 1), ("ship", 1),
                        ("cancelled", 1)]
    client = broker.restart().client()
    assert seen(take(client)) == []
    cancel(client, 4)
    assert seen(take(client)) == [("last", 1)]


def test_each_partition_of_an_ordered_queue_has_its_own_job(client):
    order(client)
    client.put("/topics/jobs/partitions", {"partitions": 3})
    client.produce("jobs", *({"value": str(i), "partition": i % 3} for i in range(9)))
    assert sorted(seen(take(client))) == [("0", 1), ("1", 1), ("2", 1)]


def test_unfinished_jobs_go_in_order_once_the_queue_is_ordered(broker, client):
    client.produce("jobs", *"abcd")
    taken = take(client, 3)
    ack(client, taken, "postpone", 0, delay_ms=500)
    ack(client, taken, "release", 1, 2, delay_ms=0)
    order(client, **{"share.retry.backoff.ms": "1"})
    worker = Sharer(broker, "m")
    for offset, count, outcome in (0, 1, RELEASE), (0, 2, ACCEPT), (1, 2, ACCEPT), (2, 2, ACCEPT):
        assert until(worker.fetch) == [(offset, offset, count)]
        assert worker.acknowledge((offset, offset, outcome)) == 0
    assert worker.fetch() == [(3, 3, 1)]


def test_these_features_wait_for_the_previous_release_s_last_node(make_cluster):
    cluster = make_cluster(0)
    old, new = cluster.add(program=released_broker(PREVIOUS_RELEASE)), cluster.add()
    cluster.settle()
    client = new.client()
    client.put("/groups/workers/queue", {"topic": "jobs"})
    client.produce("jobs", "a", later("b"))
    for answer in (client.get(path(0)), client.delete(path(0)),
                   client.put("/groups/workers/config", {"share.ordered": "true"})):
        assert answer.status == 400 and "feature level 11" in answer.error
    ack(client, take(client), "postpone", delay_ms=HOUR_MS)
    assert counts(client) == counts(old.client()) == {"delayed": 2}
    old.stop()
    old.program = None
    old.start()
    cluster.settle()
    for offset in range(2):
        until(lambda offset=offset: client.get(path(offset)).status == 200)
        cancel(client, offset)
    assert counts(client) == {}
