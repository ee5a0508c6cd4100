# SPDX-License-Identifier: Apache-2.0
"""A queue loses no job in silence: its defaults, its set-up, its warnings, and its leases."""
import re

import pytest

from harness import dead_letters
from harness.access import Admin
from harness.kafka_errors import Errors
from harness.queues import ACCEPT, Sharer, ack, seen, take
from harness.status import group_warnings, problems_in
from harness.transactions import Producer
from harness.waiting import until

QUEUE, CONFIG = "/groups/workers/queue", "/groups/workers/config"
GIVEN_UP = {("workers", "jobs", "jobs_given_up")}
MINUTES_5 = 300000


def given_up(client):
    health = client.get(f"/status?stuck_after_ms={MINUTES_5}").json["health"]
    return [each["cause"] + " " + each["effect"] for each in problems_in(health)
            if each["reason"] == "jobs_given_up"]


def test_a_bad_job_ends_up_alone_and_is_named_but_never_given_up(make_cluster):
    clients = [node.client() for node in make_cluster(3)]
    client, sizes, done = clients[0], [], set()
    client.create_topic("jobs")
    client.produce("jobs", *map(str, range(100)))
    while (taken := take(client))["lease"]:
        values = {value for value, _ in seen(taken)}
        sizes += [len(values)] * ("17" in values)
        done |= set() if "17" in values else values
        pause_ms = MINUTES_5 if values == {"17"} else 0
        ack(client, taken, **{"action": "release", "delay_ms": pause_ms} if "17" in values else {})
    assert sizes == [100, 100, 25, *sorted(set(sizes[3:]), reverse=True)] and len(done) == 99

    client.produce("jobs", "bad")
    for _ in range(5):
        ack(client, take(client), "release")
    for count in range(6, 131):  # The sixth delivery follows a pause of a second.
        taken = take(client, wait_ms=30000)
        assert seen(taken) == [("bad", min(count, 127))]
        ack(client, taken, "release", delay_ms=0)
    for each in clients:
        health = each.get(f"/status?stuck_after_ms={MINUTES_5}").json["health"]
        [problem] = [one for one in problems_in(health) if one["reason"] == "queue_job_failing"]
        assert "the offset 100" in problem["effect"]


def test_after_an_outage_the_backlog_drains_in_batches(client):
    client.create_topic("jobs")
    client.produce("jobs", *map(str, range(60)))
    leases = []
    while (taken := take(client))["lease"]:
        if seen(taken)[0][1] < 5:
            ack(client, taken, "release")
        else:
            leases.append(taken)
    assert len(leases) == 60
    for taken in leases:
        ack(client, taken, "release", delay_ms=0)
    sizes = [ack(client, take(client)).json["acknowledged"] for _ in range(7)]
    assert sizes == [1, 1, 2, 4, 8, 16, 28]


def test_jobs_that_keep_failing_take_turns_with_each_other_and_with_good_ones(client):
    def work():
        taken = take(client, 1)
        [(value, _)] = seen(taken)
        ack(client, taken, **{"action": "release", "delay_ms": 0} if "bad" in value else {})
        return value

    client.create_topic("jobs")
    client.produce("jobs", "bad1", "bad2", "bad3")
    for _ in range(30):  # Each job is due again before the worker comes back.
        work()
    assert {work() for _ in range(3)} == {"bad1", "bad2", "bad3"}
    client.produce("jobs", {"value": "due", "delay_ms": 300}, "new", "newer")
    values = [work() for _ in range(4)]
    assert "new" in values and "newer" in values and sum("bad" in each for each in values) > 0
    until(lambda: "due" in values or work() == "due")


def test_turning_dead_letters_off_drops_no_job_at_the_default_limit(client):
    client.create_topic("jobs")
    client.create_topic("dlq.jobs", errors_deadletterqueue_group_enable=True)
    client.put(CONFIG, {"errors.deadletterqueue.topic.name": "dlq.jobs"})
    client.delete("/topics/dlq.jobs")
    client.produce("jobs", "a")
    for _ in range(5):
        ack(client, take(client), "release")
    assert dead_letters.counts(client) == {"archiving": 1}
    client.put(CONFIG, {"errors.deadletterqueue.topic.name": None})
    assert seen(take(client)) == [("a", 6)]


def test_kafka_s_workers_get_early_jobs_and_no_aborted_ones(broker, client):
    client.create_topic("jobs")
    client.produce("jobs", "early")
    Producer(broker.kafka()).run(False, "jobs", b"aborted")
    until(lambda: client.get("/topics/jobs").json["partitions"][0]["high_watermark"] == 3)
    client.produce("jobs", "last")
    assert Sharer(broker, "m").fetch() == [(0, 0, 1), (3, 3, 1)]


def test_a_late_acknowledgement_counts_until_another_worker_has_the_job(broker, client):
    client.create_topic("jobs")
    client.produce("jobs", "overtaken", "accepted", "renewed", "shared")
    client.put(CONFIG, {"share.record.lock.duration.ms": 100, "share.retry.backoff.ms": MINUTES_5})
    leases, sharer = [take(client, 1) for _ in range(3)], Sharer(broker, "m")
    assert sharer.fetch() == [(3, 3, 1)]
    until(lambda: dead_letters.counts(client) == {"delayed": 4})
    assert sharer.acknowledge((3, 3, ACCEPT)) == Errors.NONE
    client = broker.restart().client()
    assert ack(client, leases[2], "renew", lease_ms=MINUTES_5).json["acknowledged"] == 1
    assert [ack(client, leases[1]).status for _ in range(2)] == [200, 409]
    client.put(CONFIG, {"share.retry.backoff.ms": None})
    assert ack(client, leases[0], "renew", lease_ms=100).status == 200
    assert seen(take(client, wait_ms=30000, lease_ms=MINUTES_5)) == [("overtaken", 2)]
    assert ack(client, leases[0]).status == 409
    assert dead_letters.counts(client) == {"in_flight": 2}


def test_a_postponed_job_loses_no_attempt(broker, client):
    client.create_topic("jobs")
    client.produce("jobs", "a")
    client.put(CONFIG, {"share.delivery.count.limit": 1})
    for positions in [], [0], []:
        taken = take(client, wait_ms=30000)
        assert seen(taken) == [("a", 1)]
        assert ack(client, taken, "postpone", *positions, delay_ms=10).json["acknowledged"] == 1
    broker.esk("queue", "ack", "workers", take(client, wait_ms=30000)["lease"], "--action",
               "postpone", "--delay", "1h")
    assert dead_letters.counts(client) == {"delayed": 1}


def test_a_repeated_create_attaches_a_recreated_topic(broker, client):
    broker.esk("queue", "create", "workers", "jobs")
    broker.esk("topic", "delete", "jobs")
    client.create_topic("jobs", default_retention_ms=0, segment_ms=1)
    broker.esk("queue", "create", "workers", "jobs")
    for value in "abc":
        client.produce("jobs", value)
        assert client.post("/admin/run-retention").status == 200
    assert dead_letters.counts(client) == {"waiting": 3}
    taken = take(client)
    assert seen(taken) == [(value, 1) for value in "abc"] and ack(client, taken).status == 200
    until(lambda: client.post("/admin/run-retention").json["segments_deleted"])


def test_a_safe_queue_retries_for_an_hour_and_then_keeps_a_copy(broker, client):
    hostile = {"retention_bytes": 1, "cleanup_policy": "compact", "max_message_bytes": 1000}
    assert client.put("/cluster/defaults", {"config": hostile}).status == 200
    answer = client.put(QUEUE, {"topic": "jobs", "partitions": 2})
    assert client.get("/topics/jobs/config").json["cleanup_policy"] == "delete"
    assert answer.json["retry_ms"] == 511000 + 15 * MINUTES_5
    assert len(client.get("/topics/jobs").json["partitions"]) == 2
    config = client.get("/topics/dlq.jobs/config").json
    assert (config["retention_bytes"], config["cleanup_policy"]) == (None, "delete")
    assert dead_letters.counts(client) == {}

    job = "x" * 2_000_000
    client.produce("jobs", {"key": "k", "value": job})
    for count in range(1, 26):
        taken = take(client, wait_ms=30000)
        assert seen(taken) == [(job, count)]
        assert ack(client, taken, "release", delay_ms=None if count == 1 else 0).status == 200
    dead_letters.wait_for_dead(client, 1)
    assert client.values("dlq.jobs") == [job]
    assert "1 dead job awaits a redrive" in broker.esk("queue", "describe", "workers").stdout
    assert client.post("/groups/workers/redrive", {}).json["sent"] == 1
    assert [client.get(QUEUE).json[name] for name in ("dead", "awaiting_redrive")] == [1, 0]
    assert not given_up(client)


def test_a_set_up_changes_nothing_that_exists(broker, client):
    client.create_topic("jobs", 3)
    client.create_topic("dlq.all", errors_deadletterqueue_group_enable=True, retention_ms=5000)
    own = {"share.delivery.count.limit": "3", dead_letters.NAME: "dlq.all",
           dead_letters.COPY: "false"}
    assert client.put(CONFIG, own).status == 200
    for _ in range(2):
        done = broker.esk("queue", "create", "workers", "jobs", "-p", "1")
        assert done.stdout.endswith("go to dlq.all\n")
        assert re.search("retries end after 3 s.*have no copy", done.stderr)
    assert client.get(CONFIG).json.items() > own.items()
    assert client.get("/topics").json["topics"] == [{"name": "dlq.all", "partitions": 1},
                                                    {"name": "jobs", "partitions": 3}]
    assert client.get("/topics/dlq.all/config").json["retention_ms"] == 5000

    broker.esk("queue", "create", "others", "mails", "-p", "4")
    assert len(client.get("/topics/mails").json["partitions"]) == 4
    assert client.post("/groups/readers/join", {"topics": ["jobs"]}).status == 200
    assert client.put("/groups/readers/queue", {"topic": "new"}).status == 409
    assert client.put("/groups/long/queue", {"topic": "x" * 249}).status == 400
    assert client.get("/topics/new").status == 404


def test_a_set_up_warns_of_a_topic_that_deletes_unfinished_jobs(client):
    client.create_topic("jobs", retention_ms=600000)
    assert "raise its retention_ms" in client.put(QUEUE, {"topic": "jobs"}).headers["x-es-warning"]


def test_jobs_are_counted_and_warned_of_before_the_first_take(broker, client):
    broker.esk("queue", "create", "workers", "jobs", "-p", "2")
    client.produce("jobs", {"value": "a", "partition": 1})
    assert [each["waiting"] for each in client.get(QUEUE).json["partitions"]] == [0, 1]
    assert b'esker_group_lag_seconds{group="workers"' in client.get("/metrics").body
    warning = {("workers", "jobs", "queue_without_workers")}
    until(lambda: group_warnings(client, 1000) == warning)
    assert client.put(QUEUE, {"topic": "jobs"}).status == 200  # This is no worker's request.
    assert group_warnings(client, 1000) == warning
    taken = take(client)
    assert seen(taken) == [("a", 1)]
    assert client.put(QUEUE, {"topic": "jobs"}).status == 200
    assert ack(client, taken).json["acknowledged"] == 1
    assert client.put(QUEUE, {"topic": "jobs"}).status == 200
    assert not seen(take(client))


@pytest.mark.parametrize(("start", "jobs"), [
    ("latest", ["new"]), ("earliest", ["old", "new"]), ("by_duration:PT1H", ["old", "new"])])
def test_a_set_up_starts_where_the_group_s_setting_says(client, start, jobs):
    client.create_topic("jobs")
    client.produce("jobs", "old")
    assert client.put(CONFIG, {"share.auto.offset.reset": start}).status == 200
    assert client.put(QUEUE, {"topic": "jobs"}).status == 200
    client.produce("jobs", "new")
    assert [each["waiting"] for each in client.get(QUEUE).json["partitions"]] == [len(jobs)]
    assert seen(take(client)) == [(job, 1) for job in jobs]


def test_a_set_up_on_any_node_starts_in_all_new_partitions(make_cluster):
    for node in make_cluster(3):
        client, route = node.client(), f"/groups/g{node.node}/queue"
        answer = client.put(route, {"topic": f"t{node.node}", "partitions": 4})
        assert answer.status == 200 and "x-es-warning" not in answer.headers, answer
        assert len(client.get(route).json["partitions"]) == 4


def test_a_set_up_needs_the_rights_of_its_steps(make_broker):
    broker = make_broker("--auth", "required")
    admin = Admin(broker)
    worker, owner = admin.add_user("worker", "write:jobs"), admin.add_user("owner")
    assert worker.http.put(QUEUE, {"topic": "jobs"}).status == 403
    for operation, topic in ("Create", "dlq.mails"), ("Write", "dlq.mails"), ("Create", "mails"), (
            "Read", "mails"):
        answer = owner.http.put("/groups/mailer/queue", {"topic": "mails"})
        assert answer.status == 403
        assert re.search(f"topic '{topic}': .* {operation.lower()} ", answer.error), answer
        assert admin.http.get("/topics").json["topics"] == []
        assert admin.http.post("/admin/acls", {"acls": [{
            "permission": "allow", "principal": "User:owner", "operation": operation.lower(),
            "resource_type": "topic", "resource_name": topic}]}).status == 200
    answer = owner.http.put("/groups/mailer/queue", {"topic": "mails"})
    assert answer.status == 200, answer

    assert admin.http.put(QUEUE, {"topic": "jobs"}).status == 200
    worker.http.produce("jobs", "a")
    admin.allow("worker", "Read", "group", "workers")
    assert ack(worker.http, take(worker.http), "reject").status == 200
    dead_letters.wait_for_dead(admin.http, 1)
    answer = worker.http.post("/groups/workers/redrive", {})
    assert answer.status == 403
    assert "'dlq.jobs': the key has no grant to read" in answer.error


def test_every_node_warns_of_jobs_that_are_given_up_without_a_letter(make_cluster):
    clients = [node.client() for node in make_cluster(3)]
    client = clients[0]
    client.create_topic("jobs")
    client.produce("jobs", "rejected", "a", "b")
    client.put(CONFIG, {"share.delivery.count.limit": 5})
    assert ack(client, take(client, 1), "reject").status == 200
    assert not given_up(client)
    while (taken := take(client))["lease"]:
        assert ack(client, taken, "release").status == 200
    for each in clients:
        assert re.match("The queue workers has given up 2 jobs .* the offset 1", *given_up(each))
    assert set().union(*(group_warnings(each, MINUTES_5) for each in clients)) == GIVEN_UP
    until(lambda: not set().union(*map(group_warnings, clients)))


def test_only_a_silence_with_its_reason_hides_given_up_jobs(broker, client):
    client.create_topic("jobs")
    client.produce("jobs", "a")
    client.put(CONFIG, {"share.delivery.count.limit": 1})
    ack(client, take(client), "release")
    broker.esk("silence", "set", "all", "--group", "workers")
    assert given_up(client)
    broker.esk("silence", "set", "lossy", "--group", "workers", "--reason", "jobs_given_up")
    assert not given_up(client)


def test_a_renewal_without_a_duration_never_cuts_a_lease(client):
    client.create_topic("jobs")
    client.produce("jobs", "long", "extended", "shortened")
    client.put(CONFIG, {"share.record.lock.duration.ms": 100})
    long, extended, shortened = (take(client, 1, lease_ms=600000) for _ in range(3))
    assert ack(client, extended, "renew", lease_ms=3600000).status == 200
    for taken in long, extended:
        assert ack(client, taken, "renew").status == 200
    assert ack(client, shortened, "renew", lease_ms=100).status == 200
    assert seen(take(client, wait_ms=30000)) == [("shortened", 2)]


def test_a_renewal_without_a_duration_gives_that_of_the_take(client):
    client.create_topic("jobs")
    client.produce("jobs", "renewed", "clock")
    client.put(CONFIG, {"share.record.lock.duration.ms": 100})
    taken = take(client, 1, lease_ms=600000)
    assert ack(client, taken, "renew", lease_ms=3000).status == 200
    assert ack(client, taken, "renew").status == 200
    take(client, lease_ms=3000)
    assert seen(take(client, wait_ms=30000)) == [("clock", 2)]
    for end in "_", "_99", "_3600001", "_-600", "_600x", "0":
        answer = client.post("/groups/workers/ack", {"lease": taken["lease"][:18] + end})
        assert answer.status == 400, end
