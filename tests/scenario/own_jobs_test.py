# SPDX-License-Identifier: Apache-2.0
"""A failed job stays whole, and in its own queue."""
import pytest
from confluent_kafka import Consumer, TopicPartition
from redrive_test import redrive, reject_all, trim

from harness.access import Admin
from harness.broker import ROOT
from harness.dead_letters import CONFIG, COPY, NAME, counts, enable, letters, wait_for_dead
from harness.kafka import batch, records_of
from harness.kafka_errors import Errors
from harness.mirrors import Mirror
from harness.queues import Sharer, ack, take
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.waiting import until

MANY_HEADERS = [(f"h{i % 700}", None if i == 5 else str(i)) for i in range(1001)]
ROUTE = "/groups/workers/redrive"


def stored(broker, topic, offset):
    return [(record["key"], record["value"], record["headers"])
            for record in records_of(broker.kafka().fetch(topic, offset)["Records"])]


def finish(client, group, action="accept"):
    """Returns the values of the jobs that the queue has now."""
    taken = client.post(f"/groups/{group}/take", {"topic": "jobs", "max_records": 9000}).json
    if taken["lease"]:
        body = {"lease": taken["lease"], "action": action}
        assert client.post(f"/groups/{group}/ack", body).status == 200
    return [job["value"] for job in taken["records"]]


def two_queues(client, **config):
    """Billing has finished the job "order", and the workers have rejected it."""
    client.create_topic("jobs", **config)
    for group in "workers", "billing":
        assert client.put(f"/groups/{group}/queue", {"topic": "jobs"}).status == 200
    client.produce("jobs", "order" * 100)
    assert finish(client, "billing")
    reject_all(client)


def listed(client):
    return {row["group"] for row in client.get("/groups").json["groups"]}


# --- Whole letters ---

def test_a_job_at_the_broker_s_limit_comes_back_from_its_letter(make_broker):
    broker = make_broker("--max-record-bytes", "2MiB")
    client, value = broker.client(), "x" * ((2 << 20) - 2)
    client.create_topic("jobs")
    enable(client)
    client.produce("jobs", {"value": value, "headers": {"h": "v"}})
    ack(client, take(client), "reject", reason="why")
    wait_for_dead(client, 1)
    assert letters(client)[0]["headers"]["__dlq.errors.reason"] == "why"
    trim(client, "jobs", 1)
    assert redrive(client) == (1, {})
    assert [(job["value"], job["headers"]) for job in client.consume("jobs", offset=1)["records"]
            ] == [(value, {"h": "v"})]


def test_a_job_with_many_headers_comes_back_from_its_letter(broker, client):
    client.create_topic("jobs")
    enable(client)
    take(client)
    broker.kafka().produce("jobs", batch({"headers": MANY_HEADERS}))
    job = stored(broker, "jobs", 0)
    reject_all(client)
    packed = dict(stored(broker, "dlq.jobs", 0)[0][2])[b"__dlq.errors.headers"]
    assert packed == (ROOT / "tests/golden/letter-headers-v1.bin").read_bytes()
    trim(client, "jobs", 1)
    assert redrive(client) == (1, {})
    assert stored(broker, "jobs", 1) == job


def test_setting_the_topic_needs_read_on_the_jobs_that_letters_would_copy(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic("jobs")
    admin.http.create_topic("dlq.jobs", errors_deadletterqueue_group_enable=True)
    take(admin.http)
    operator = admin.add_user("operator", "write:dlq").http
    admin.allow("operator", "AlterConfigs", "group", "workers")
    refused = operator.put(CONFIG, {NAME: "dlq.jobs"})
    assert (refused.status, "read all topics" in refused.error) == (403, True)
    assert operator.put(CONFIG, {NAME: "dlq.jobs", COPY: False}).status == 200
    assert operator.put(CONFIG, {COPY: None}).status == 403
    admin.allow("operator", "Read", "topic", "jobs")
    assert operator.put(CONFIG, {COPY: True}).status == 200


# --- Redrives ---

@pytest.mark.parametrize("codec", ["producer", "zstd"])
def test_other_queues_skip_a_redriven_job(broker, client, codec):
    two_queues(client, compression_type=codec)
    assert redrive(client) == (1, {})
    client.produce("jobs", "next")
    assert finish(client, "billing") == ["next"]
    assert Sharer(broker, "m", group="later").fetch() == [(0, 0, 1), (2, 2, 1)]
    assert Sharer(broker, "m").fetch() == [(1, 2, 1)]
    assert client.get("/groups/billing/offsets").json == {"offsets": {"jobs": {"0": 3}}}


def test_a_job_that_dies_again_is_still_for_its_own_queue(broker, client):
    two_queues(client, compression_type="zstd")
    for _ in range(2):
        assert redrive(client) == (1, {})
        reject_all(client)
    assert counts(client)["dead"] == 3
    assert finish(client, "billing") == []
    head = broker.kafka().fetch("jobs", 1)["Records"]
    assert head[21] == 0x40 and head[43:57] == (
        ROOT / "tests/golden/queue-address-v1.bin").read_bytes()


def test_a_kafka_consumer_reads_a_redriven_job_like_any_record(broker, client):
    two_queues(client)
    assert redrive(client) == (1, {})
    with Consumer({"bootstrap.servers": broker.door("kafka"), "group.id": "g",
                   "check.crcs": True}) as consumer:
        consumer.assign([TopicPartition("jobs", 0, 1)])
        job = until(lambda: consumer.poll(0.2))
    assert (job.error(), job.value(), job.headers()) == (None, b"order" * 100, None)


def test_workers_on_any_node_skip_another_queue_s_job(make_cluster):
    cluster = make_cluster(3)
    two_queues(cluster[1].client(), replicas=1)
    assert redrive(cluster[2].client()) == (1, {})
    cluster[1].client().produce("jobs", "next")
    for number, node in enumerate(cluster):
        assert finish(node.client(), f"through-{number}") == ["order" * 100, "next"]
        taken = take(node.client())
        assert [job["offset"] for job in taken["records"]] == [1, 2]
        assert ack(node.client(), taken, "release", delay_ms=0).status == 200


@pytest.mark.slow
def test_below_level_11_nothing_new_is_written(make_cluster):
    cluster = make_cluster(0)
    cluster.add(program=released_broker(PREVIOUS_RELEASE))
    cluster.add()
    cluster.add()
    cluster.settle()[1].stop()  # It holds the level back, but coordinates no group.
    client = cluster.settle()[2].client()
    two_queues(client)
    assert "the group 'billing'" in client.post(ROUTE, {}).error
    assert redrive(client, force=True) == (1, {})
    assert finish(client, "billing") and finish(client, "workers")
    client.produce("jobs", {"value": "v", "headers": {f"h{i}": "v" for i in range(1001)}})
    finish(client, "workers", "reject")
    until(lambda: "1,000 headers" in (client.get("/groups/workers/queue").json["dead_letter_error"]
                                      or ""))
    cluster[1].program = None
    cluster[1].start()
    until(lambda: client.get("/groups/workers/queue").json.get("dead") == 2)


def test_a_redrive_that_a_consumer_group_would_see_must_be_forced(client):
    two_queues(client)
    client.post("/groups/audit/commit", {"topic": "jobs", "partition": 0, "offset": 1})
    preview = client.post(ROUTE, {"dry_run": True}).json
    assert (preview["sent"], "'audit'" in preview["needs_force"]) == (1, True)
    refused = client.post(ROUTE, {})
    assert (refused.status, "'audit'" in refused.error) == (409, True)
    assert len(client.values("jobs")) == 1
    assert redrive(client, force=True) == (1, {})
    assert redrive(client) == (0, {})


def test_a_redrive_that_stops_early_is_an_error_with_a_report(client):
    client.create_topic("jobs")
    client.create_topic("watched")
    enable(client)
    take(client)
    client.produce("jobs", *map(str, range(200)))
    reject_all(client)
    client.produce("watched", "seen")
    ack(client, take(client, topic="watched"), "reject")
    wait_for_dead(client, 201)
    client.post("/groups/audit/commit", {"topic": "watched", "partition": 0, "offset": 1})
    stopped = client.post(ROUTE, {})
    assert (stopped.status, stopped.json["sent"], stopped.json["maybe_written"]) == (409, 200, True)
    assert redrive(client, force=True) == (1, {})


# --- The progress of redrives ---

def test_the_progress_is_hidden_and_goes_only_with_its_queue(broker, client):
    two_queues(client)
    assert redrive(client) == (1, {})
    assert client.put(CONFIG, {NAME: None}).status == 200
    kafka = broker.kafka()
    assert listed(client) == {"workers", "billing"}
    assert {row["GroupId"] for row in kafka.call("ListGroups", 4)["Groups"]} == listed(client)
    assert b"workers.redrive" not in client.get("/metrics").body
    for path in "/groups/workers.redrive", "/groups/workers.redrive/offsets/dlq.jobs":
        assert client.delete(path).status == 409
    results = kafka.call("DeleteGroups", 2, GroupsNames=["workers.redrive"])["Results"]
    assert results[0]["ErrorCode"] == Errors.NON_EMPTY_GROUP
    assert client.get("/groups/workers.redrive").status == 200
    assert client.delete("/groups/workers").status == 200
    assert client.get("/groups/workers.redrive").status == 404


def test_an_ordinary_group_may_have_such_a_name(client):
    two_queues(client)
    client.post("/groups/app.redrive/commit", {"topic": "jobs", "partition": 0, "offset": 1})
    assert finish(client, "billing.redrive")
    assert client.delete("/groups/billing").status == 200
    assert client.delete("/groups/app").status == 404
    assert listed(client) == {"workers", "app.redrive", "billing.redrive"}
    assert client.delete("/groups/app.redrive").status == 200


def test_a_queue_does_not_take_another_key_s_group_with_it(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic("jobs")
    creator, reader = (admin.add_user(name, "write:*").http for name in ("creator", "reader"))
    reader.post("/groups/workers.redrive/commit", {"topic": "jobs", "partition": 0, "offset": 0})
    take(creator)
    assert creator.put(CONFIG, {COPY: True}).status == 200
    assert creator.delete("/groups/workers").status == 200
    assert reader.get("/groups/workers.redrive").status == 200


def test_a_mirror_copies_the_progress_and_the_mark_with_the_queue(broker, client, make_broker):
    two_queues(client)
    assert redrive(client) == (1, {})
    copy = make_broker().client()
    Mirror(copy, broker.door("kafka"), groups=["workers", "billing"]).promote()
    assert listed(copy) == {"workers", "billing"}
    assert redrive(copy) == (0, {})
    assert (len(finish(copy, "workers")), finish(copy, "billing")) == (1, [])


def test_each_queue_counts_only_its_own_letters(client):
    def awaiting():
        return [client.get(f"/groups/{group}/queue").json["awaiting_redrive"]
                for group in ("workers", "billing")]

    two_queues(client)
    assert redrive(client) == (1, {})
    client.produce("jobs", *map(str, range(2500)))
    while finish(client, "billing", "reject"):
        until(lambda: not client.get("/groups/billing/queue").json["archiving"])
    until(lambda: awaiting() == [0, 2500])
    ack(client, take(client, 3), "reject")
    wait_for_dead(client, 4)
    assert awaiting() == [3, 2500]
    assert redrive(client, max_letters=1000, until_offsets=[2502]) == (1, {})
    assert awaiting() == [2, 2500]
    trim(client, "dlq.jobs", 2000)
    assert awaiting() == [2, 501]
