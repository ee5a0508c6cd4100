# SPDX-License-Identifier: Apache-2.0
"""The dead-letter topic "dlq.jobs" of the share group "workers" (harness/queues.py)."""
from harness.waiting import until

CONFIG = "/groups/workers/config"
NAME, COPY = "errors.deadletterqueue.topic.name", "errors.deadletterqueue.copy.record.enable"
REJECTED = "Offset rejected by client."
EXHAUSTED = "Offset delivery count exceeded the threshold."


def enable(client, partitions=1, **config):
    client.create_topic("dlq.jobs", partitions, errors_deadletterqueue_group_enable=True, **config)
    assert client.put(CONFIG, {NAME: "dlq.jobs", COPY: True}).status == 200


def allow_letters(client, is_allowed):
    change = {"errors_deadletterqueue_group_enable": is_allowed}
    assert client.put("/topics/dlq.jobs/config", change).status == 200


def counts(client):
    """The group's counts that are not zero."""
    answer = client.get("/groups/workers/queue")
    assert answer.status == 200, answer
    return {name: value for name, value in answer.json.items() if isinstance(value, int) and value}


def wait_for_dead(client, count):
    until(lambda: counts(client).get("dead") == count)


def letters(client, partition=0):
    return client.consume("dlq.jobs", partition, max_records=10000)["records"]


def header(letter, name):
    return letter["headers"]["__dlq.errors." + name]
