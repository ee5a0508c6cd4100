# SPDX-License-Identifier: Apache-2.0
"""Dead letters, delays and the counts of share groups. Clusters and repeated kills are in
tests/further/dead_letter_faults_test.py."""
import base64
import re
import shutil
import time

import pytest

from data.stored_cases import unpack_case
from harness.dead_letters import (
    CONFIG,
    COPY,
    EXHAUSTED,
    NAME,
    REJECTED,
    allow_letters,
    counts,
    enable,
    header,
    letters,
    wait_for_dead,
)
from harness.guides import check_guide
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.queues import REJECT, RELEASE, Sharer, ack, configure, seen, take
from harness.waiting import until

HOUR = 3600000
GAP = 0  # Kafka's acknowledge type for an offset without a record.


@pytest.fixture
def jobs(client):
    client.create_topic("jobs")
    client.produce("jobs", {"key": "k", "value": "a", "headers": {"trace": "7"}}, *"bcde")
    return client


def metric(client, name):
    text = client.get("/metrics").body.decode()
    return int(re.search(rf'(?m)^esker_queue_{name}{{group="workers"}} (\d+)$', text)[1])


def test_rejected_and_exhausted_records_get_kafka_s_letters(broker, jobs):
    enable(jobs)
    configure(broker, delivery_count_limit=2)
    ack(jobs, take(jobs, 1), "reject")
    ack(jobs, take(jobs, 1), "release")
    take(jobs, 1, lease_ms=HOUR)
    member = Sharer(broker, "m")
    assert member.fetch(2) == [(2, 3, 1)]
    assert member.acknowledge((2, 3, GAP, REJECT)) == Errors.NONE
    wait_for_dead(jobs, 2)
    first, second = letters(jobs)
    assert (first["key"], first["value"], second["value"]) == ("k", "a", "d")
    topic_id = base64.urlsafe_b64encode(member.uuid).decode().rstrip("=")
    assert first["headers"] == {"__dlq.errors." + name: value for name, value in {
        "topic": "jobs", "partition": "0", "offset": "0", "group": "workers", "topic.id": topic_id,
        "header.trace": "7", "delivery.count": "1", "message": REJECTED}.items()}
    # The last lease expires when no worker calls any more.
    jobs.put(CONFIG, {COPY: False})
    ack(jobs, take(jobs, 1), "release")
    ack(jobs, take(jobs, 1), "renew", lease_ms=100)
    (last,) = jobs.consume("dlq.jobs", offset=2, wait_ms=25000)["records"]
    assert not last["value"]
    assert [header(last, name) for name in ("offset", "delivery.count", "message")] == [
        "4", "2", EXHAUSTED]


def test_letters_have_a_copy_unless_the_group_is_older_or_has_declined(make_broker, data_root,
                                                                       monkeypatch):
    unpack_case("0_10_defaults", data_root, monkeypatch)
    broker = make_broker(data_dir=data_root / "data")
    client, topic = broker.client(), {NAME: "dlq.jobs"}
    assert client.put("/groups/old/config", topic).json == topic
    client.put("/groups/declined/config", {COPY: False})
    assert client.put("/groups/declined/config", topic).json == topic | {COPY: "false"}
    for _ in range(2):  # AlterConfigs resets what it does not name.
        broker.kafka().call("AlterConfigs", 2, Resources=[{
            "ResourceType": 32, "ResourceName": "workers",
            "Configs": [{"Name": NAME, "Value": "dlq.jobs"}]}])
        assert client.get(CONFIG).json == topic | {COPY: "true"}
    client.create_topic("jobs")
    client.produce("jobs", "a")
    ack(client, take(client), "reject")
    wait_for_dead(client, 1)
    client.post("/topics/jobs/trim", {"partition": 0, "offset": 1})
    assert client.post("/groups/workers/redrive", {}).json["sent"] == 1
    assert seen(take(client)) == [("a", 1)]


def test_letters_keep_their_partition_and_are_whole_beyond_their_topic_s_limit(broker, client):
    client.create_topic("jobs", 4)
    enable(client, 2, max_message_bytes=1000)
    values = ["x" * 600, "y" * 2000, "z" * 600]
    broker.kafka().produce("jobs", batch(*values, attributes=1), 3)  # The batch is compressed.
    ack(client, take(client), "reject")
    wait_for_dead(client, 3)
    assert [letter["value"] for letter in letters(client, 1)] == values


def test_a_record_is_unfinished_until_its_letter_commits(broker, jobs):
    enable(jobs)
    allow_letters(jobs, False)
    ack(jobs, take(jobs, 2), "reject")
    broker.wait_for_event("dead-letters-blocked", group="workers")
    assert "group.enable" in broker.esk("queue", "describe", "workers").stderr
    assert jobs.post("/topics/jobs/trim", {"partition": 0, "offset": 1}).status == 200
    ack(jobs, take(jobs))
    broker.kill9()
    broker.start()
    jobs = broker.client()
    assert (counts(jobs), metric(jobs, "archiving_records")) == ({"archiving": 2}, 2)
    assert jobs.get("/groups/workers/offsets").json == {"offsets": {"jobs": {"0": 0}}}
    allow_letters(jobs, True)
    wait_for_dead(jobs, 2)
    assert [letter["value"] or "" for letter in letters(jobs)] == ["", "b"]
    assert jobs.get("/groups/workers/offsets").json == {"offsets": {"jobs": {"0": 5}}}
    broker.restart()
    assert metric(broker.client(), "dead_records_total") == 2


def test_blocked_letters_end_with_the_setting_or_the_group(jobs):
    enable(jobs)
    allow_letters(jobs, False)
    ack(jobs, take(jobs, 2), "reject")
    jobs.put(CONFIG, {NAME: None})
    assert counts(jobs) == {"waiting": 3, "dead": 2}
    allow_letters(jobs, True)
    jobs.put(CONFIG, {NAME: "dlq.jobs"})
    allow_letters(jobs, False)
    ack(jobs, take(jobs), "reject")
    assert jobs.delete("/groups/workers").status in (200, 204)
    assert letters(jobs) == []


def test_only_a_topic_that_is_meant_for_letters_is_accepted(broker, jobs):
    jobs.create_topic("dlq.plain")
    jobs.create_topic("failed", errors_deadletterqueue_group_enable=True)
    for name, reason in {"failed": "'dlq.'", "dlq.plain": "group.enable", "dlq.none": "not exist",
                         "__x": "'__'", "dlq. x": "valid topic name"}.items():
        answer = jobs.put(CONFIG, {NAME: name})
        assert (answer.status, reason in answer.error) == (400, True), answer
    # Kafka's clients may name such a topic, as in Kafka, but it gets no letter.
    answer = broker.kafka().call("IncrementalAlterConfigs", 1, Resources=[{
        "ResourceType": 32, "ResourceName": "workers",
        "Configs": [{"Name": NAME, "Value": "failed"}]}])
    assert answer["Responses"][0]["ErrorCode"] == Errors.NONE
    ack(jobs, take(jobs, 1), "reject")
    broker.wait_for_event("dead-letters-blocked")
    assert jobs.values("failed") == []
    broker.restart("--dead-letter-prefix", "*")
    assert len(broker.client().consume("failed", wait_ms=25000)["records"]) == 1


def test_letters_outlive_the_key_that_set_their_topic(make_broker):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    admin.create_topic("jobs")
    admin.create_topic("dlq.jobs", errors_deadletterqueue_group_enable=True)
    admin.produce("jobs", *"abc")

    def create_key(action, **more):
        return admin.post("/admin/keys", {"name": "k", **more, "acls": [
            {"action": action, "topic_prefix": "jobs"},
            {"action": action, "topic_prefix": "dlq"}]}).json

    writer = create_key("write")
    reader = create_key("read", replaces=writer["key_id"])
    worker = broker.client(key=reader["secret"])
    ack(worker, take(worker, 1))
    assert worker.put(CONFIG, {NAME: "dlq.jobs"}).status == 403
    assert broker.client(key=writer["secret"]).put(CONFIG, {NAME: "dlq.jobs"}).json == {
        NAME: "dlq.jobs", COPY: "true"}
    assert worker.put(CONFIG, {COPY: True}).status == 403
    ack(worker, take(worker, 1), "reject")
    wait_for_dead(worker, 1)
    refused = broker.esk("--key", reader["secret"], "queue", "redrive", "workers", "--yes",
                         check=False)
    assert (refused.returncode, admin.values("jobs")) == (1, [*"abc"])
    assert "write" in refused.stderr
    admin.delete("/admin/keys/" + writer["key_id"])
    ack(worker, take(worker, 1), "reject")
    wait_for_dead(worker, 2)
    assert [letter["value"] for letter in letters(admin)] == ["b", "c"]


def test_a_delay_survives_a_kill_and_holds_up_nothing(broker, jobs):
    configure(broker, partition_max_record_locks=2, record_lock_duration_ms=HOUR)
    taken = take(jobs)
    for action, delay in (("accept", 1), ("release", -1), ("release", 8 * 24 * HOUR)):
        assert "delay_ms" in ack(jobs, taken, action, delay_ms=delay).error
    taken["records"][1]["delay_ms"] = 100
    assert ack(jobs, taken, "release", 0, 1, delay_ms=HOUR).status == 200
    broker.kill9()
    broker.start()
    jobs, delivered = broker.client(), []
    while len(delivered) < 4:
        taken = take(jobs, wait_ms=25000)
        delivered += seen(taken)
        assert ack(jobs, taken).status == 200
    assert sorted(delivered) == [("b", 2), ("c", 1), ("d", 1), ("e", 1)]
    assert (counts(jobs), metric(jobs, "delayed_records")) == ({"delayed": 1}, 1)


def test_the_back_off_applies_to_kafka_s_workers_too(broker, jobs):
    factor = "share.retry.backoff.factor"
    assert {jobs.put(CONFIG, {factor: value}).status for value in (0.5, 101, "1.2345")} == {400}
    assert jobs.put(CONFIG, {factor: 1.5}).json == {factor: "1.5"}
    broker.esk("queue", "config", "workers", f"share.retry.backoff.ms={HOUR}", factor + "=")
    assert jobs.get(CONFIG).json == {"share.retry.backoff.ms": str(HOUR)}
    ack(jobs, take(jobs, 1), "release", delay_ms=0)
    member = Sharer(broker, "m")
    assert member.fetch(2) == [(0, 0, 2), (1, 1, 1)]
    assert member.acknowledge((0, 1, RELEASE)) == Errors.NONE
    assert seen(take(jobs, 1, lease_ms=HOUR)) == [("c", 1)]
    head, row = map(str.split, broker.esk("queue", "describe", "workers").stdout.splitlines())
    assert dict(zip(head, row, strict=True)) == {
        "TOPIC": "jobs", "PARTITION": "0", "WAITING": "2", "IN-FLIGHT": "1", "DELAYED": "2",
        "ARCHIVING": "0", "DEAD": "0", "REMOVED": "0"}


def test_records_that_are_removed_unfinished_are_counted(broker, jobs):
    ack(jobs, take(jobs, 1))
    ack(jobs, take(jobs, 1), "release", delay_ms=HOUR)
    assert jobs.post("/topics/jobs/trim", {"partition": 0, "offset": 4}).status == 200
    assert seen(take(jobs, lease_ms=HOUR)) == [("e", 1)]
    broker.wait_for_event("records-removed-unfinished", group="workers", topic="jobs", count=3)
    assert counts(jobs) == {"in_flight": 1, "removed": 3}
    assert metric(jobs, "removed_records_total") == 3


def test_redrive_asks_first_and_sends_each_job_once(broker, jobs):
    enable(jobs)
    ack(jobs, take(jobs, 2), "reject")
    wait_for_dead(jobs, 2)
    repeated = {name: letters(jobs)[0][name] for name in ("key", "value", "headers")}
    jobs.create_topic("other")
    jobs.produce("dlq.jobs", repeated, "no letter", *(
        repeated | {"headers": repeated["headers"] | {"__dlq.errors." + name: "other"}}
        for name in ("topic", "group")))
    jobs.post("/groups/audit/commit", {"topic": "jobs", "partition": 0, "offset": 5})
    refused = broker.esk("queue", "redrive", "workers", check=False)
    assert (refused.returncode, "audit" in refused.stderr) == (1, True)
    assert "would send 2 jobs" in broker.esk("queue", "redrive", "workers", "--dry-run").stdout
    assert jobs.values("jobs") == [*"abcde"]
    broker.esk("queue", "redrive", "workers", "--yes")
    assert "sent 0 jobs" in broker.esk("queue", "redrive", "workers").stdout
    assert (jobs.values("jobs"), jobs.values("other")) == ([*"abcdeab"], [])
    assert jobs.consume("jobs", offset=5)["records"][0]["headers"] == {"trace": "7"}
    # Without the original, a job comes from its copy. Without either, it is reported.
    ack(jobs, take(jobs, 1), "reject")
    wait_for_dead(jobs, 3)
    jobs.put(CONFIG, {COPY: False})
    ack(jobs, take(jobs, 1), "reject")
    wait_for_dead(jobs, 4)
    jobs.post("/topics/jobs/trim", {"partition": 0, "offset": 7})
    partial = broker.esk("queue", "redrive", "workers", "--yes", check=False)
    assert (partial.returncode, "offset 3" in partial.stderr) == (1, True)
    assert jobs.values("jobs") == ["c"]


@pytest.mark.parametrize(("copies", "sent"), [(True, ["a", "new"]), (False, ["new"])])
def test_redrive_tells_apart_the_jobs_of_a_topic_that_was_created_again(broker, jobs, copies, sent):
    enable(jobs)
    jobs.put(CONFIG, {COPY: copies})
    ack(jobs, take(jobs, 1), "reject")
    wait_for_dead(jobs, 1)
    jobs.delete("/topics/jobs")
    jobs.create_topic("jobs")
    jobs.produce("jobs", {"value": "new", "timestamp_ms": letters(jobs)[0]["timestamp_ms"] + 1})
    until(lambda: time.time() * 1000 > letters(jobs)[0]["timestamp_ms"] + 2)
    ack(jobs, take(jobs, 1), "reject")
    until(lambda: len(letters(jobs)) == 2)
    result = broker.esk("queue", "redrive", "workers", check=False)
    assert (result.returncode, jobs.values("jobs")) == (0 if copies else 1, ["new", *sent])


@pytest.mark.skipif(not (shutil.which("curl") and shutil.which("jq")), reason="needs curl and jq")
def test_the_guide_s_example_prints_what_it_shows(broker, tmp_path):
    check_guide(broker, "queues.md", tmp_path)
