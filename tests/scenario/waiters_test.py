# SPDX-License-Identifier: Apache-2.0
"""Waiting tails and workers share their wake-ups, and still learn of all that concerns them."""
import http.client
import json
import select
import socket

from tail_test import Events

from harness.access import Admin
from harness.kafka_admin import metric
from harness.queues import ack, seen, take
from harness.waiting import TIMEOUT_S, attempts, until

COUNT = 200


def wakeups(broker):
    return metric(broker, "waiter_wakeups_total")


def open_tails(broker, count, query="", **headers):
    tails = [Events(broker, f"/topics/jobs/tail{query}", **headers) for _ in range(count)]
    assert [tail.next()[""] for tail in tails] == ["tail"] * count
    return tails


def values(tails):
    """Returns the distinct values of the tails' next records."""
    def next_value(tail):
        while "data" not in (event := tail.next()) or "event" in event:
            assert event.get("event") != "error", event
        return json.loads(event["data"])["value"]

    return {next_value(tail) for tail in tails}


class Workers:
    """Each of them waits for one job."""

    def __init__(self, broker, count, **headers):
        self.address, self.headers, self.waiting = broker.address, headers, {}
        for _ in range(count):
            self.add()

    def add(self):
        worker = http.client.HTTPConnection(self.address, timeout=TIMEOUT_S)
        worker.request("POST", "/groups/workers/take",
                       json.dumps({"topic": "jobs", "wait_ms": 30000}),
                       {"Content-Type": "application/json"} | self.headers)
        self.waiting[worker.sock] = worker

    def next(self):
        """Returns the response of the next worker that gets one. A worker that has met a seek or a
        change of leader tries again."""
        for _ in attempts("a worker's response"):
            worker = self.waiting.pop(select.select(self.waiting, [], [], TIMEOUT_S)[0][0])
            response = worker.getresponse()
            answer = json.load(response)
            worker.close()
            if response.status != 503:
                break
            self.add()
        return answer

    def expect(self, value, delivery_count):
        taken = self.next()
        assert "records" in taken, taken
        assert seen(taken) == [(value, delivery_count)]
        return taken

    def leave(self, count):
        for sock in list(self.waiting)[:count]:
            sock.shutdown(socket.SHUT_WR)
        assert [seen(self.next()) for _ in range(count)] == [[]] * count


def test_tails_share_one_read_of_a_record_that_concerns_them(broker, client):
    client.create_topic("jobs", 20)
    client.create_topic("other")
    tails, (keyed,) = open_tails(broker, COUNT), open_tails(broker, 1, "?key=k")
    for number in range(5):
        client.produce("jobs", str(number))
        assert values(tails) == {str(number)}
        tails.pop(0).close()  # The others must not depend on the one that has read for them.
    before = wakeups(broker)
    for _ in range(COUNT):
        client.produce("other", "x")
    assert wakeups(broker) - before < COUNT / 4
    assert broker.kafka().call("CreatePartitions", 3, TimeoutMs=30000, Topics=[
        {"Name": "jobs", "Count": 21, "Assignments": None}])["Results"][0]["ErrorCode"] == 0
    client.produce("jobs", {"key": "k", "value": "new", "partition": 20})
    assert values([*tails, keyed]) == {"new"}
    assert wakeups(broker) < 2 * COUNT
    client.produce("jobs", "x" * 900_000)  # Its copies for all tails exceed one step.
    assert values(tails[:40]) == {"x" * 900_000}
    assert client.delete("/topics/jobs").status == 200
    assert "does not exist" in keyed.error()


def test_a_shared_read_keeps_each_tails_rights_and_quota(make_broker):
    admin = Admin(make_broker("--auth", "required", "--shards", "1"))
    admin.http.create_topic("jobs")
    users = [admin.add_user(name, "read:jobs") for name in ("denied", "free")]
    users.append(admin.add_user("slow", "read:jobs", consume_bytes_per_sec=1000))
    denied, free, slow = (open_tails(admin.broker, 1, x_es_key=user.secret)[0] for user in users)
    admin.deny("denied", "Read", "topic", "jobs")
    assert "an ACL denies" in denied.error()  # No record is needed for that.
    for value in "x" * 1500, "next":
        admin.http.produce("jobs", value)
        assert values([free, slow]) == {value}
    text = admin.http.get("/metrics").body.decode()
    assert f'esker_key_consume_bytes_total{{key_id="{users[2].key_id}"}} 1504\n' in text


def test_waiting_workers_ask_again_when_partitions_are_added(broker, client):
    client.create_topic("jobs")
    take(client)
    workers = Workers(broker, 10)
    for count in range(2, 22):  # A take may begin after a partition was added. It lasts 30 s.
        broker.esk("topic", "add-partitions", "jobs", str(count))
        while select.select(workers.waiting, [], [], 0.5 if workers.waiting else 0)[0]:
            assert seen(workers.next()) == []
        if not workers.waiting:
            break
    assert not workers.waiting


def test_a_job_wakes_few_workers_and_a_burst_reaches_all(broker, client):
    client.create_topic("jobs", 2)
    take(client)
    workers = Workers(broker, COUNT)
    for number in range(10):
        client.produce("jobs", str(number))
        taken = workers.expect(str(number), 1)
        assert ack(client, taken).status == 200
    assert wakeups(broker) < 2 * COUNT
    burst = [str(number) for number in range(len(workers.waiting))]
    client.produce("jobs", *burst)
    assert {seen(workers.next())[0] for _ in burst} == {(value, 1) for value in burst}


def check_jobs_without_an_append(client, workers):
    client.produce("jobs", {"value": "job", "delay_ms": 300})
    taken = workers.expect("job", 1)
    ack(client, taken, "release")
    taken = workers.expect("job", 2)
    ack(client, taken, "release", delay_ms=100)
    taken = workers.expect("job", 3)
    ack(client, taken, "renew", lease_ms=100)
    taken = workers.expect("job", 4)
    assert ack(client, taken).status == 200


def test_workers_find_due_released_expired_and_rewound_jobs(broker, client):
    client.create_topic("jobs")
    take(client)
    workers = Workers(broker, 40)
    workers.leave(10)
    check_jobs_without_an_append(client, workers)
    assert client.post("/groups/workers/seek", {"to": "start"}).status == 200
    workers.expect("job", 1)
    assert client.delete("/topics/jobs").status == 200
    assert {workers.next()["code"] for _ in range(25)} == {"NOT_FOUND"}


def test_a_waiting_worker_starts_a_deleted_queue_before_the_next_job(make_broker):
    broker = make_broker("--shards", "1")
    client = broker.client()
    client.create_topic("jobs")
    take(client, **{"from": "latest"})
    worker = http.client.HTTPConnection(broker.address, timeout=TIMEOUT_S)
    worker.request("POST", "/groups/workers/take",
                   json.dumps({"topic": "jobs", "from": "latest", "wait_ms": 30000}),
                   {"Content-Type": "application/json"})
    until(lambda: wakeups(broker) >= 2)  # A new watch signals, and polls once.
    until(lambda: client.delete("/groups/workers").status == 200)
    for _ in range(50):  # The worker needs a few iterations of the one loop, but no timer.
        client.get("/topics/jobs")
    client.produce("jobs", "job")
    assert seen(json.load(worker.getresponse())) == [("job", 1)]
    worker.close()


def test_a_worker_that_has_lost_its_right_passes_its_job_on(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic("jobs")
    configure = {"share.record.lock.duration.ms": 3600000}
    assert admin.http.put("/groups/workers/config", configure).status == 200
    user = admin.add_user("worker", "read:jobs")
    admin.allow("worker", "Read", "group", "workers")
    denied = Workers(admin.broker, 1, authorization=f"Bearer {user.secret}")
    until(lambda: admin.http.get("/groups/workers/offsets").json.get("offsets"))
    admin.deny("worker", "Read", "topic", "jobs")
    admin.http.produce("jobs", "job")
    assert denied.next()["code"] == "FORBIDDEN"
    assert take(admin.http, wait_ms=20000)["records"][0]["value"] == "job"


def test_waiters_learn_of_other_nodes_and_of_their_successors(cluster):
    client = cluster.running[0].client()
    client.create_topic("jobs", 6)
    cluster.settle()
    take(client)
    home = cluster.running[0]
    tails, workers = open_tails(home, 5, "?partial=true"), Workers(home, 30)

    def check_each_partition():
        for partition in range(6):
            client.produce("jobs", {"value": str(partition), "partition": partition})
            assert values(tails) == {str(partition)}
            taken = workers.expect(str(partition), 1)
            until(lambda taken=taken: ack(client, taken).status == 200)

    check_each_partition()
    check_jobs_without_an_append(client, workers)
    assert values(tails) == {"job"}
    assert cluster.running[1].stop() == 0
    check_each_partition()
