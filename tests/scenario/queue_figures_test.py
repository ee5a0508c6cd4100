# SPDX-License-Identifier: Apache-2.0
"""What metrics and Kafka's tools say of a queue, and the changes that would delete its jobs."""
import json
import re

import pytest

from harness.dead_letters import counts, enable
from harness.queues import ACCEPT, RELEASE, Sharer, ack, configure, take
from harness.transactions import Producer
from harness.waiting import until

DAY_MS = 86400000
SETTINGS = "/topics/jobs/config"


def metric(client, name):
    text = client.get("/metrics").body.decode()
    return sum(map(int, re.findall(rf'(?m)^esker_queue_{name}{{group="workers".*}} (\d+)$', text)))


def test_the_metric_counts_only_the_jobs_that_a_worker_can_take(broker, client):
    reminder = {"value": "reminder", "delay_ms": DAY_MS}
    assert client.put("/groups/workers/queue", {"topic": "jobs"}).status == 200
    client.produce("jobs", reminder, *"abcdef")
    assert ack(client, take(client, 3)).status == 200
    client.produce("jobs", *"gh", reminder)
    Producer(broker.kafka()).run(True, "jobs", b"committed")
    until(lambda: counts(client).get("delayed") == 2)
    waiting = 9 - metric(client, "accepted_records_total")
    assert metric(client, "waiting_records") == waiting
    taken = take(client, 2)
    assert metric(client, "waiting_records") == waiting - 2
    assert ack(client, taken, "release", delay_ms=0).status == 200
    assert metric(client, "waiting_records") == waiting
    client.produce("jobs", "cancelled")
    assert client.delete("/groups/workers/jobs/jobs/0/12").status == 200
    assert metric(client, "waiting_records") == waiting
    assert metric(client, "accepted_records_total") == 9 - waiting


def test_accepted_and_released_jobs_are_counted(broker, client):
    client.create_topic("jobs")
    client.produce("jobs", *"abcdefgh")
    for count, action in (2, "accept"), (1, "reject"), (1, "postpone"), (1, "release"):
        delay = {} if action in ("accept", "reject") else {"delay_ms": DAY_MS}
        assert ack(client, take(client, count), action, **delay).status == 200
    member = Sharer(broker, "m")
    assert member.fetch() == [(5, 7, 1)]
    member.acknowledge((5, 7, ACCEPT, ACCEPT, RELEASE))
    assert [metric(client, f"{name}_records_total") for name in ("accepted", "released")] == [4, 2]


def test_kafka_s_tools_see_the_delivery_limit_that_applies(broker, client):
    def limit():
        (result,) = broker.kafka().call("DescribeConfigs", 4, Resources=[{
            "ResourceType": 32, "ResourceName": "workers",
            "ConfigurationKeys": ["share.delivery.count.limit"]}])["Results"]
        return result["Configs"][0]["Value"]

    assert limit() is None
    enable(client)
    assert limit() == "5"
    configure(broker, delivery_count_limit=7)
    assert limit() == "7"


@pytest.mark.parametrize("padding", [0, 100000], ids=["in the loop", "on a helper"])
def test_ack_accepts_a_take_s_response_whatever_its_values(client, padding):
    values = ['{"a":1,"a":"]}\\"["}', "[" * 64 + "]" * 64, "1e999", json.dumps(["x" * padding])]
    client.create_topic("jobs")
    client.produce("jobs", *values)
    taken = client.post("/groups/workers/take", {"topic": "jobs", "encoding": "json",
                                                 "max_records": 9}).body
    assert taken.count(b'"value_encoding":"json"') == len(values)
    for faulty in taken.replace(b'"offset":', b'"offset":9,"offset":'), taken[:-2], b"]]]]" + taken:
        assert client.post("/groups/workers/ack", faulty).status == 400
    assert client.post("/groups/workers/ack", taken).json == {"acknowledged": len(values)}
    client.produce("jobs", *values)
    taken = client.post("/groups/workers/take", {"topic": "jobs", "encoding": "json",
                                                 "max_records": 9}).body
    answer = client.post("/groups/workers/take", b'{"topic":"jobs","ack":[%s]}' % taken)
    assert answer.json["acks"] == [{"acknowledged": len(values)}]


def test_a_retention_that_would_delete_delayed_jobs_must_be_forced(broker, client):
    assert client.put("/groups/workers/queue", {"topic": "jobs"}).status == 200
    client.produce("jobs", {"value": "reminder", "delay_ms": 30 * DAY_MS})
    until(lambda: counts(client) == {"delayed": 1})
    for command in ("cluster", "defaults"), ("topic", "config", "jobs"):
        refused = broker.esk(*command, "retention_ms=7d", check=False)
        assert refused.returncode == 1 and "queue 'workers' in topic 'jobs'" in refused.stderr
    assert not client.get("/topics/jobs").json["retention_chosen"]
    assert client.put(SETTINGS + "?force=yes", {"retention_ms": 1}).status == 400
    broker.esk("topic", "config", "jobs", "retention_ms=60d", "--force")
    broker.esk("topic", "config", "jobs", "retention_ms=90d")
    broker.esk("cluster", "defaults", "retention_ms=7d")  # The topic has its own now.
    assert client.delete(SETTINGS + "/retention_ms").status == 409
    broker.esk("topic", "config", "jobs", "--reset", "retention_ms", "--force")
    broker.esk("cluster", "defaults", "retention_ms=1d", "--force")
    assert client.get(SETTINGS).json["retention_ms"] == DAY_MS


@pytest.mark.parametrize("name", ["retention_ms", "retention_bytes"])
def test_only_a_limit_that_unfinished_jobs_exceed_is_refused(client, name):
    client.create_topic("jobs", 2)
    client.post("/groups/reader/commit", {"topic": "jobs", "partition": 1, "offset": 0})
    take(client)
    client.produce("jobs", {"value": "job", "partition": 1})
    assert client.put(SETTINGS, {name: DAY_MS}).status == 200
    assert client.put(SETTINGS, {name: 0}).status == 409
    assert ack(client, take(client)).status == 200
    assert client.put(SETTINGS, {name: 0}).status == 200


def test_a_size_limit_is_refused_beside_a_delayed_job(client):
    client.create_topic("jobs")
    client.produce("jobs", {"value": "job", "delay_ms": DAY_MS})
    assert take(client)["records"] == []
    assert "default_retention_ms" in client.put(SETTINGS, {"retention_bytes": 1 << 30}).error


def test_a_retention_that_spares_jobs_gets_no_warning(broker, client):
    client.create_topic("spared", default_retention_ms=2000)
    client.create_topic("chosen", retention_ms=2000)
    assert ["deletes jobs" in broker.esk("queue", "create", topic, topic).stderr
            for topic in ("spared", "chosen")] == [False, True]


def test_a_queue_is_not_set_up_on_a_compacted_topic(broker, client):
    client.create_topic("jobs", cleanup_policy="compact,delete")
    refused = broker.esk("queue", "create", "workers", "jobs", check=False)
    assert (refused.returncode, "is compacted" in refused.stderr) == (1, True)
    assert {client.get(path).status for path in ("/groups/workers", "/topics/dlq.jobs")} == {404}
