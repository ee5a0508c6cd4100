# SPDX-License-Identifier: Apache-2.0
"""A worker says why a job failed, and the reason goes into the job's dead letter."""

from harness.dead_letters import allow_letters, enable, letters, wait_for_dead
from harness.queues import ack, configure, take


def reasons(client):
    return {letter["value"]: letter["headers"].get("__dlq.errors.reason")
            for letter in letters(client)}


def test_reasons_reach_the_letters_even_after_a_crash(broker, client):
    client.create_topic("jobs")
    client.produce("jobs", *"abcdef")
    enable(client)
    configure(broker, delivery_count_limit=2)
    allow_letters(client, False)
    taken = take(client, 3)
    for wrong in {"action": "accept", "reason": "x"}, {"action": "reject", "reason": 7}:
        refusal = ack(client, taken, **wrong)
        assert refusal.status == 400 and "reason" in refusal.error
    taken["records"][1]["reason"] = "x" + "é" * 500
    taken["records"][2]["reason"] = ""
    answer = ack(client, taken, "reject", 0, 1, 2, reason="no such\nimage")
    assert "cut to 256 bytes" in answer.headers["x-es-warning"]
    assert ack(client, take(client, 2), "release", reason="first try").status == 200
    broker.esk("queue", "ack", "workers", take(client, 1)["lease"], "--action", "release",
               "--reason", "last try")
    assert ack(client, take(client, 1), "release").status == 200
    for stop in broker.kill9, broker.stop:
        stop()
        client = broker.start().client()
    allow_letters(client, True)
    wait_for_dead(client, 5)
    assert reasons(client) == {"a": "no such\nimage", "b": "x" + "é" * 127, "c": None,
                               "d": "last try", "e": None}


def test_a_letter_has_its_reason_beyond_its_topic_s_limit(client):
    client.create_topic("jobs")
    client.produce("jobs", "v" * 1500)
    enable(client, max_message_bytes=2000)
    assert ack(client, take(client), "reject", reason="r" * 256).status == 200
    wait_for_dead(client, 1)
    assert reasons(client) == {"v" * 1500: "r" * 256}


def test_a_reason_travels_to_the_coordinator(cluster):
    client = cluster[1].client()
    client.create_topic("jobs")
    client.produce("jobs", "1", "2", "3")
    enable(client)
    for node in cluster:
        assert ack(node.client(), take(client, 1), "reject", reason=f"at {node.node}").status == 200
    wait_for_dead(client, 3)
    assert sorted(reasons(client).values()) == ["at 1", "at 2", "at 3"]
