# SPDX-License-Identifier: Apache-2.0
"""A request that succeeds without doing what was meant gets a warning, and the status names its
client. With strict handling, such a request is refused before anything is written."""
import json
import re

import pytest

from harness import queues
from harness.status import problems_in
from harness.waiting import until

STRICT = {"Prefer": "handling=strict"}
PRODUCE = "/topics/jobs/produce"


def warning(answer):
    assert answer.status == 200, answer
    return answer.headers.get("x-es-warning", "")


def refusal(answer):
    assert (answer.status, answer.json.get("maybe_written")) == (400, False), answer
    return answer.error


def mistakes(client, stuck_after_ms=300000):
    health = client.get(f"/status?stuck_after_ms={stuck_after_ms}").json["health"]
    return [each["cause"] for each in problems_in(health) if each["reason"] == "client_mistaken"]


def post_as_shop(client, path, body, headers=None):
    client.close()  # A connection's first request names its client.
    return client.post(path, body, headers={"User-Agent": "shop/1.0"} | (headers or {}))


def numbered(*records):
    """Each record is its partition, its sequence and its value."""
    return {"producer_id": "checkout", "records": [
        dict(zip(("partition", "sequence", "value"), record, strict=True)) for record in records]}


@pytest.fixture(params=["standalone", "cluster"])
def clients(request, make_broker, make_cluster):
    """A client of each node, with the topic "jobs" of three partitions."""
    nodes = [make_broker()] if request.param == "standalone" else make_cluster(3)
    found = [node.client() for node in nodes]
    found[0].create_topic("jobs", 3)
    for client in found:
        until(lambda client=client: client.get("/topics/jobs").status == 200)
    return found


def test_the_records_of_a_restarted_producer_are_not_dropped_in_silence(clients):
    first, last = clients[0], clients[-1]
    old = [(partition, sequence, f"old {sequence}") for partition in (0, 1) for sequence in (0, 1)]
    assert not warning(first.post(PRODUCE, numbered(*old), headers=STRICT))

    retry = numbered(*old, (1, 2, "new"), (1, 2, "new"))
    retry["records"][0]["headers"] = {"traceparent": "another"}
    for headers in STRICT, {}:
        answer = last.post(PRODUCE, retry, headers=headers)
        assert not warning(answer)
        assert [result["offset"] for result in answer.json["results"]] == [0, 1, 0, 1, 2, 2]
    assert not mistakes(first)

    restarted = numbered((2, 0, "new"), (0, 0, "old 0"), (0, 1, "other"), (0, 2, "new"))
    for client in clients:
        text = refusal(client.post(PRODUCE, restarted, headers=STRICT))
        assert "records[2] is not stored" in text
        assert "idempotency_key" in text
    twice = numbered((2, 0, "one"), (2, 0, "another"))
    assert "records[1] is not stored" in refusal(last.post(PRODUCE, twice, headers=STRICT))
    assert [first.values("jobs", p) for p in (0, 2)] == [["old 0", "old 1"], []]

    assert "records[2] is not stored" in warning(post_as_shop(last, PRODUCE, restarted))
    assert first.values("jobs") == ["old 0", "old 1", "new"]
    [cause] = mistakes(first)
    assert re.match(r"shop \(127.0.0.1\) had 1 request with a warning for topic jobs.*checkout",
                    cause)
    until(lambda: not mistakes(first, 1))


def test_a_new_schema_version_does_not_make_a_retry_differ(client):
    def register(*more):
        schema = {"type": "record", "name": "r", "fields": [{"name": "a", "type": "string"}, *more]}
        answer = client.post("/subjects/jobs-value/versions", {"schema": json.dumps(schema)})
        assert answer.status == 200

    def send(text):
        return client.post(PRODUCE, numbered((0, 0, {"a": text})) | {"encoding": "schema"},
                           headers=STRICT)

    client.create_topic("jobs")
    register()
    assert not warning(send("x"))
    assert "is not stored" in refusal(send("y"))
    register({"name": "b", "type": "int", "default": 1})
    assert not warning(send("x"))


def test_every_duplicate_of_a_large_retry_is_compared(client):
    client.create_topic("jobs")
    records = [(0, sequence, f"{sequence:400}") for sequence in range(2500)]
    assert not warning(client.post(PRODUCE, numbered(*records)))
    assert not warning(client.post(PRODUCE, numbered(*records), headers=STRICT))
    other_key = numbered(*records)
    other_key["records"][-1]["key"] = "k"
    assert "records[2499]" in warning(client.post(PRODUCE, other_key))
    # A deleted original cannot be compared.
    assert client.post("/topics/jobs/trim", {"offset": 2000}).status == 200
    records[1999] = (0, 1999, "other")
    assert not warning(client.post(PRODUCE, numbered(*records), headers=STRICT))
    records[2000] = (0, 2000, "other")
    assert "records[2000]" in refusal(client.post(PRODUCE, numbered(*records), headers=STRICT))


@pytest.mark.hooks
def test_below_level_9_a_strict_produce_reports_what_it_has_written(make_broker):
    client = make_broker(environment={"ESKER_PREVIOUS_RELEASE": "8"}).client()
    client.create_topic("jobs")
    assert not warning(client.post(PRODUCE, numbered((0, 0, "old")), headers=STRICT))
    answer = client.post(PRODUCE, numbered((0, 0, "other"), (0, 1, "new")), headers=STRICT)
    assert (answer.status, answer.json["written_in_part"]) == (400, True)


@pytest.mark.parametrize(("fields", "headers", "remedy"), [
    ({"expected_offset": 7}, {}, "/append"),
    ({}, {"Content-Type": "application/vnd.kafka.binary.v2+json"}, '"encoding":"base64"'),
    ({}, {"Content-Type": "Application/Vnd.Kafka.json.v2+json"}, '"encoding":"json"'),
])
def test_a_mistaken_produce_is_written_with_a_warning_or_refused(broker, client, fields, headers,
                                                                 remedy):
    client.create_topic("jobs")
    body = {"records": [{"value": "cGFpZA=="}]} | fields
    assert remedy in refusal(client.post(PRODUCE, body, headers=headers | STRICT))
    assert (client.values("jobs"), mistakes(client)) == ([], [])
    assert remedy in warning(post_as_shop(client, PRODUCE, body, headers))
    assert client.values("jobs") == ["cGFpZA=="]
    [cause] = mistakes(client)
    assert cause.startswith("shop ")
    assert remedy in cause
    assert re.search("warned +shop", broker.esk("client", "describe", "shop").stdout)
    broker.esk("silence", "set", "known", "--topic", "jobs")
    assert not mistakes(client)
    if headers:
        assert not warning(client.post(PRODUCE, body | {"encoding": "base64"},
                                       headers=headers | STRICT))


def test_an_extension_without_an_action_is_accepted_with_a_warning_or_refused(client):
    client.create_topic("jobs")
    client.produce("jobs", *"abcd")

    def ack(body):
        return client.post("/groups/workers/ack", body, headers=STRICT)

    taken = queues.take(client, 1, lease_ms=60000)
    extension = {"lease": taken["lease"], "lease_ms": 90000}
    place = {"topic": "jobs", "partition": 0, "offset": 0}
    for body in extension, extension | {"records": [place]}, taken | extension:
        assert '"action":"renew"' in refusal(ack(body))
    assert "lease_ms is ignored" in refusal(ack(extension | {"action": "release"}))
    assert not warning(ack(extension | {"action": "renew"}))
    assert not warning(ack(extension | {"records": [place | {"action": "renew"}]}))
    assert not warning(ack(taken))
    assert not warning(ack(queues.take(client, 1, encoding="json")))
    assert not warning(ack(queues.take(client, 1) | {"action": "reject"}))
    assert not mistakes(client)

    answer = post_as_shop(client, "/groups/workers/ack",
                          {"lease": queues.take(client)["lease"], "lease_ms": 90000})
    assert '"action":"renew"' in warning(answer)
    assert client.get("/groups/workers/queue").json["in_flight"] == 0
    assert re.match("shop .* group workers", *mistakes(client))


def test_an_extension_is_noticed_after_a_take_with_the_default_duration(client):
    client.create_topic("jobs")
    client.produce("jobs", "a")
    taken = queues.take(client)
    answer = client.post("/groups/workers/ack", taken | {"lease_ms": 600000}, headers=STRICT)
    assert '"action":"renew"' in refusal(answer)
    assert not warning(client.post("/groups/workers/ack", taken, headers=STRICT))


def test_strict_handling_refuses_whatever_a_route_would_ignore(client):
    client.create_topic("jobs")
    record = {"value": "v"}
    for method, path, body, name in [
            ("POST", PRODUCE, {"records": [record], "acks": 1}, "acks"),
            ("POST", PRODUCE, {"records": [record, record | {"kye": "k"}]}, "records[1].kye"),
            ("POST", PRODUCE, {"records": [record], "key_schema_id": 1}, "key_schema_id"),
            ("POST", PRODUCE + "?partition=0", {"records": [record]}, "partition"),
            ("POST", "/groups/g/heartbeat", {"member_id": "m", "generation": 1, "x": 1}, "field x"),
            ("POST", "/groups/g/take?wait_ms=1", {"topic": "jobs"}, "wait_ms"),
            ("GET", "/groups/g/consume?topic=jobs&partition=0&offset=5", None, "offset"),
            ("GET", "/topics/jobs/tail?partition=0&order=oldest", None, "order"),
            ("DELETE", "/topics/jobs?dry_run=true", None, "dry_run"),
            ("DELETE", "/topics/jobs", {"dry_run": True}, "the body")]:
        assert name in refusal(client.request(method, path, body, STRICT)), path
    assert client.values("jobs") == []
    assert client.post(PRODUCE, {"records": [record], "acks": 1}).status == 200
    assert not mistakes(client)


def test_the_header_prefer_is_a_list(client):
    for value, is_strict in {
            "handling=strict": True, 'wait=1, Handling = "strict"; a=b': True,
            'a="x,\\"", handling=strict': True, "handling=lenient, handling=strict": False,
            'a=",handling=strict,"': False, "a; handling=strict": False, 'a="\\': False,
            "handling": False, "": False}.items():
        answer = client.get("/topics?x=1", headers={"Prefer": value})
        assert answer.status == (400 if is_strict else 200), value
        assert ("preference-applied" in answer.headers) == is_strict


def test_a_refused_json_value_names_the_encoding(client):
    client.create_topic("jobs")
    assert '"encoding":"json"' in refusal(client.post(PRODUCE, {"records": [{"value": {"a": 1}}]}))
