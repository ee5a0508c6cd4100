# SPDX-License-Identifier: Apache-2.0
"""The workers of the Python and TypeScript packages."""
import pytest

from harness.client_packages import jobs, waiting
from harness.ports import reserved_address
from harness.waiting import until

pytest_plugins = ["harness.client_fixtures"]


def create_queue(client, **config):
    assert client.put("/groups/workers/queue", {"topic": "jobs"}).status == 200
    assert client.put("/groups/workers/config",
                      {"share.retry.backoff.ms": 10} | config).status == 200


def counts(client):
    queue = client.get("/groups/workers/queue").json
    names = "waiting", "in_flight", "delayed", "dead"
    return {name: queue[name] for name in names if queue[name]}


def test_a_worker_fills_its_slots_and_accepts_only_ended_jobs(broker, client, start, make_proxy):
    create_queue(client)
    client.produce("jobs", *jobs(*map(waiting, range(6))))
    program = start((proxy := make_proxy(broker)).url)
    program.begin("work", "workers", "jobs", maxJobs=4)
    program.events("start", 4)
    assert counts(client) == {"waiting": 2, "in_flight": 4}
    program.run("finish", 2)
    assert program.values("start", 5) == list(map(waiting, range(5)))
    assert counts(client) == {"waiting": 1, "in_flight": 4}
    first, second = proxy.seen("take")
    assert (first.body["max_records"], second.body["max_records"]) == (4, 1)
    assert second.body["ack"] == [{"lease": first.response["lease"], "records": [
        {"topic": "jobs", "partition": 0, "offset": 2}]}]
    assert proxy.seen("ack") == []


def test_a_job_is_accepted_while_a_take_waits(broker, client, start, make_proxy):
    create_queue(client)
    client.produce("jobs", *jobs(waiting(0)))
    program = start((proxy := make_proxy(broker)).url)

    def hang(exchange, forward):
        if exchange.body.get("wait_ms"):
            program.begin("finish", 0)
            proxy.seen("ack", 1)
        return forward()

    proxy.rule = hang
    program.begin("work", "workers", "jobs", maxJobs=2)
    proxy.seen("ack", 1)
    until(lambda: counts(client) == {})


def test_a_handler_can_fail_postpone_and_reject(broker, client, start):
    program = start(broker.url)
    program.run("createQueue", "workers", "jobs", partitions=2)
    create_queue(client)
    client.produce("jobs", *jobs(*({"does": does, "name": does}
                                   for does in ("fail", "postpone", "reject", "nothing"))))
    program.begin("work", "workers", "jobs", maxJobs=3)
    assert sorted((job["value"]["does"], job["deliveryCount"])
                  for job in program.events("start", 6)) == [
        ("fail", 1), ("fail", 2), ("nothing", 1), ("postpone", 1), ("postpone", 1), ("reject", 1)]
    until(lambda: counts(client) == {"dead": 1})
    [letter] = client.consume("dlq.jobs", wait_ms=30000)["records"]
    assert letter["headers"]["__dlq.errors.reason"] == "no such address"
    program.wait_for_log("has failed in delivery 1")
    assert len(client.get("/topics/jobs").json["partitions"]) == 2


def test_a_worker_renews_its_lease_and_reports_a_lost_one(broker, client, start):
    create_queue(client)
    client.produce("jobs", *jobs(waiting(0), waiting(1)))
    program = start(broker.url)
    program.begin("work", "workers", "jobs", maxJobs=2, leaseMs=1500)
    program.events("start", 2)
    other = client.post("/groups/workers/take", {"topic": "jobs", "wait_ms": 2000})
    assert other.json["records"] == []
    broker.esk("group", "seek", "workers", "end", "--topic", "jobs")
    program.wait_for_log("job jobs/0/1 may run again")
    program.run("finish", 1)
    assert program.events("end", 1)[0]["isLost"]


def test_one_lost_job_does_not_cost_the_others_their_ack(broker, client, start, make_proxy):
    create_queue(client)
    client.produce("jobs", *jobs(*4 * [waiting(0)]))
    program = start((proxy := make_proxy(broker)).url)
    program.begin("work", "workers", "jobs", maxJobs=4)
    program.events("start", 4)
    assert client.post("/groups/workers/ack", {
        "lease": proxy.seen("take")[0].response["lease"], "action": "postpone", "delay_ms": 3600000,
        "records": [{"topic": "jobs", "partition": 0, "offset": 2}]}).status == 200
    program.run("finish", 0)
    until(lambda: counts(client) == {"delayed": 1})
    program.wait_for_log("job jobs/0/2 may run again")


def test_a_stop_finishes_short_jobs_and_returns_the_others(broker, client, start):
    create_queue(client)
    client.produce("jobs", *jobs(*map(waiting, range(3))))
    program = start(broker.url)
    work = program.begin("work", "workers", "jobs", maxJobs=2, stopTimeoutMs=1500)
    program.events("start", 2)
    program.begin("stop")
    program.begin("finish", 0)
    program.result(work)
    program.wait_for_exit()
    assert program.values("end") == [waiting(0)]
    left = []
    until(lambda: left.extend(client.post("/groups/workers/take", {
        "topic": "jobs", "max_records": 9}).json["records"]) or len(left) >= 2)
    assert sorted((job["offset"], job["delivery_count"]) for job in left) == [(1, 1), (2, 1)]


def test_a_stop_returns_the_jobs_of_a_take_in_flight(broker, client, start, make_proxy):
    create_queue(client)
    client.produce("jobs", *jobs(1))
    program = start((proxy := make_proxy(broker)).url)

    def stop_first(exchange, forward):
        if exchange.action == "take":
            program.begin("stop")
            program.run("finish", "The stop has begun.")
        return forward()

    proxy.rule = stop_first
    program.run("work", "workers", "jobs")
    assert program.events("start") == []
    [job] = client.post("/groups/workers/take", {"topic": "jobs", "wait_ms": 10000}).json["records"]
    assert job["delivery_count"] == 1


def test_the_first_topic_is_the_most_urgent(broker, client, start):
    create_queue(client)
    client.put("/groups/workers/queue", {"topic": "urgent"})
    client.produce("jobs", *jobs(waiting(0), 1, 2))
    program = start(broker.url)
    program.begin("work", "workers", ["urgent", "jobs"])
    program.events("start", 1)
    client.produce("urgent", *jobs("a", "b"))
    program.run("finish", 0)
    assert program.values("start", 5) == [waiting(0), "a", "b", 1, 2]


@pytest.mark.parametrize("manner", ["refuses", "ignores"])
def test_a_worker_runs_where_takes_know_no_ack(broker, client, start, make_proxy, manner):
    def old_broker(exchange, forward):
        if exchange.body.pop("ack", None) and manner == "refuses":
            return 400, {"error": "unknown field ack", "code": "INVALID", "maybe_written": False}
        return forward()

    create_queue(client)
    client.produce("jobs", *jobs(*range(10)))
    program = start((proxy := make_proxy(broker)).url)
    proxy.rule = old_broker
    program.begin("work", "workers", "jobs", maxJobs=3)
    until(lambda: counts(client) == {})
    assert sorted(program.values("end", 10)) == list(range(10))
    assert program.events("log") == []


def test_a_take_that_a_quota_refuses_has_still_acknowledged(make_broker, start):
    broker = make_broker("--auth", "required")
    create_queue(admin := broker.admin())
    admin.produce("jobs", *jobs("x" * 150_000, "second"))
    key = admin.post("/admin/keys", {"name": "shop", "consume_bytes_per_sec": 1000,
                                     "acls": [{"action": "admin", "topic_prefix": "*"}]}).json
    program = start(broker.url, key=key["secret"])
    program.begin("work", "workers", "jobs")
    program.wait_for_log("trying again")
    assert counts(admin) == {"waiting": 1}
    program.run("stop")
    assert len(program.events("log")) == 1
    program.wait_for_exit()


def test_a_worker_and_a_member_outlast_an_outage_but_not_their_key(make_broker, start):
    broker = make_broker("--auth", "required", "--bind", reserved_address())
    admin = broker.client(key=(secret := broker.bootstrap_key()))
    create_queue(admin)
    key = admin.post("/admin/keys", {
        "name": "shop", "acls": [{"action": "admin", "topic_prefix": "*"}]}).json
    broker.kill9()
    program = start(broker.url, key=key["secret"], retryForMs=0)
    runs = [program.begin("work", "workers", "jobs"), program.begin("consume", "crew", "jobs")]
    program.wait_for_log("trying again")
    (admin := broker.start().client(key=secret)).produce("jobs", *jobs(1))
    assert program.values("end", 2) == [1, 1]
    assert admin.delete(f"/admin/keys/{key['key_id']}").status == 200
    assert [program.error(each)["name"] for each in runs] == 2 * ["UnauthenticatedError"]
    program.wait_for_exit()


def test_a_job_has_a_state_and_can_be_cancelled_until_it_runs(broker, client, start):
    create_queue(client)
    program = start(broker.url)
    due_ms = client.consume("jobs", offset=client.produce("jobs", *jobs(0))[0]["offset"])[
        "records"][0]["timestamp_ms"] + 3_600_000
    later = program.run("send", "jobs", "later", deliverAtMs=due_ms)
    delayed = program.run("send", "jobs", "delayed", delayMs=3_600_000)
    running = program.run("send", "jobs", waiting(0))
    program.begin("work", "workers", "jobs")
    assert program.values("start", 2) == [0, waiting(0)]
    assert program.run("jobState", "workers", later) == {
        "state": "delayed", "attempts": 0, "nextAttemptMs": due_ms}
    assert program.run("jobState", "workers", running)["state"] == "running"
    assert [program.run("cancelJob", "workers", job) for job in (delayed, delayed, running)] == [
        True, False, False]
    assert program.run("jobState", "workers", delayed)["state"] == "finished"
    missing = program.begin("jobState", "workers", running | {"offset": 99})
    assert program.error(missing)["name"] == "NotFoundError"


def test_a_worker_that_is_cut_off_learns_that_its_lease_has_ended(broker, client, start,
                                                                  make_proxy):
    create_queue(client)
    client.produce("jobs", *jobs(waiting(0)))
    program = start((proxy := make_proxy(broker)).url)
    proxy.rule = lambda exchange, forward: None if exchange.action == "ack" else forward()
    program.begin("work", "workers", "jobs", leaseMs=1000)
    program.wait_for_log("job jobs/0/0 may run again: its lease could not be renewed")
    program.run("finish", 0)
    assert program.events("end", 1)[0]["isLost"]


def test_after_an_outage_no_take_overtakes_an_ack(broker, client, start, make_proxy):
    """Such a take would get a finished job again, if its lease has ended."""
    create_queue(client)
    client.produce("jobs", *jobs(0, 1))
    program = start((proxy := make_proxy(broker)).url)
    refused, passed = [], []

    def refuse_five_acks(exchange, forward):
        if (exchange.action == "ack" or exchange.body.get("ack")) and len(refused) < 5:
            refused.append(exchange)
            return 503, {"error": "unavailable", "code": "UNAVAILABLE", "maybe_written": False}
        passed.append(exchange.action)
        return forward()

    proxy.rule = refuse_five_acks
    program.begin("work", "workers", "jobs")
    assert program.values("end", 2) == [0, 1]
    assert passed[:3] == ["take", "ack", "take"]
