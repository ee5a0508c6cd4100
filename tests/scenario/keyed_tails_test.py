# SPDX-License-Identifier: Apache-2.0
"""Tails of keys and headers share their reads, and each gets what a search with its query finds."""
import base64
import json
import random
from concurrent.futures import ThreadPoolExecutor

import pytest
from tail_test import Events
from waiters_test import values, wakeups

from harness.access import Admin
from harness.kafka_errors import Errors
from harness.transactions import Producer
from harness.waiting import until

QUERIES = [
    "key=a", "key=a", "key=b", "key=a&key=c&key=a", "key=", "key=a&max_records=2",
    "key=a&preview_bytes=3", "key=b&contains=7", "key=b&where=n>100", "key=A&ignore_case=true",
    "key=c&encoding=json", "key=b&decode=schema",
    "key=%2Fw%3D%3D&encoding=json", "key=%7B%22id%22%3A1%7D&encoding=json",
    "integer_key=7", "integer_key=-1&key=b", "header=tenant=x", "header=tenant=y&key=a",
    "header=tenant", "header=tenant&header=tenant=y", "key=a&partition=1", "key=b&partition=1",
    "key=c&partition=1", "key=a&partition=1&encoding=base64", "key=&partition=1",
]
KEYS = [b"a", b"b", b"c", b"other", b"", None, b"\xff", b'{ "id": 1 }', b"\xff" * 4,
        (7).to_bytes(4), (7).to_bytes(8)]


@pytest.fixture
def broker(make_broker):
    return make_broker("--shards", "1")


def open_tail(broker, query, **headers):
    """The tail has its position once the response has begun."""
    tail = Events(broker, "/topics/jobs/tail?" + query, **headers)
    assert tail.status == 200
    return tail


def read(tail, count):
    """Returns the next records, and the last id among their events."""
    records, last_id = [], None
    while len(records) < count:
        event = tail.next()
        assert "event" not in event, event
        records += [json.loads(event["data"])] if "data" in event else []
        last_id = event.get("id", last_id)
    return records, last_id


def search(client, query):
    path, records, cursor = f"/topics/jobs/records?order=oldest&{query}", [], ""
    path += "" if "preview" in query else "&preview_bytes=1000000"
    while (page := client.get(path + cursor).json)["records"]:
        records += page["records"]
        if not page.get("next"):
            break
        cursor = "&next=" + page["next"]
    return records


def open_customers(broker, client, count, query="", **headers):
    """Returns tails of the keys 0, 1 and so on, which have each had a record."""
    tails = [open_tail(broker, f"key={key}{query}", **headers) for key in range(count)]
    client.produce("jobs", *[{"key": str(key), "value": "first"} for key in range(count)])
    assert values(tails) == {"first"}
    return tails


def test_a_record_wakes_only_the_tails_of_its_key(broker, client):
    client.create_topic("jobs", 12)
    for query in "", "&decode=json", "&check=schema":
        tails = open_customers(broker, client, 60, query)
        before = wakeups(broker)
        for key in range(30):
            client.produce("jobs", {"key": str(key), "value": "second"})
            assert values([tails[key]]) == {"second"}
        assert wakeups(broker) - before < 30 * len(tails) / 4
        for tail in tails:
            tail.close()


def test_each_tail_gets_what_a_search_finds(broker, client):
    chance, partitions = random.Random(1), 3

    def encoded(data):
        return data if data is None else base64.b64encode(data).decode()

    def produce():
        for _ in range(25):
            client.produce("jobs", *[
                {"key": encoded(chance.choice(KEYS)), "partition": chance.randrange(partitions),
                 "value": encoded(json.dumps({
                     "n": chance.randrange(200),
                     "padding": "x" * (70_000 if chance.random() < 0.01 else 5)}).encode()),
                 "headers": {"tenant": encoded(chance.choice([b"x", b"y", b"z"]))}}
                for _ in range(chance.choice([1, 1, 3, 10]))], encoding="base64")

    client.create_topic("jobs", partitions)
    tails = [(query, open_tail(broker, query), []) for query in QUERIES]
    for phase in range(4):
        with ThreadPoolExecutor() as pool:
            producing = pool.submit(produce)
            tails += [(query, open_tail(broker, query + "&offset=0"), [])
                      for query in ("key=a", "header=tenant=x")]
            producing.result()
        for query, tail, got in tails:
            expected = search(client, query)
            got += read(tail, len(expected) - len(got))[0]
            assert sorted(got, key=lambda record: record["partition"]) == sorted(
                expected, key=lambda record: (record["partition"], record["offset"])), query
        if phase == 1:
            partitions += 1
            broker.esk("topic", "add-partitions", "jobs", str(partitions))
    assert all(got for _, _, got in tails)


def test_a_tail_that_decodes_finds_a_key_that_has_a_schema(broker, client):
    client.create_topic("jobs")
    number = client.post("/subjects/jobs-key/versions", {"schema": '"string"'}).json["id"]
    tails = open_customers(broker, client, 8, "&encoding=json")
    for key, tail in enumerate(tails):
        framed = b"\0" + number.to_bytes(4) + b"\2" + str(key).encode()
        client.produce("jobs", {"key": base64.b64encode(framed).decode(), "value": "eA=="},
                       encoding="base64")
        assert values([tail]) == {"x"}


def test_a_tail_decodes_a_value_with_its_own_rights(make_broker):
    admin = Admin(make_broker("--auth", "required", "--shards", "1"))
    admin.http.create_topic("jobs")
    number = admin.http.post("/subjects/private/versions", {"schema": '"string"'}).json["id"]
    user = admin.add_user("user", "read:jobs")
    tails = [open_customers(admin.broker, admin.http, 6, "&decode=schema", x_es_key=secret)[5]
             for secret in (admin.secret, user.secret)]
    assert values(tails[:1]) == {"first"}
    framed = base64.b64encode(b"\0" + number.to_bytes(4) + b"\2x").decode()
    admin.http.produce("jobs", {"key": "NQ==", "value": framed}, encoding="base64")
    assert [values([tail]) for tail in tails] == [{"x"}, {framed}]


def test_each_tail_keeps_its_isolation(broker, client):
    client.create_topic("jobs")
    uncommitted = open_customers(broker, client, 6, "&isolation=read_uncommitted")
    committed = open_customers(broker, client, 6)
    assert values(uncommitted) == {"first"}
    producer = Producer(broker.kafka())
    for value in "aborted", "committed":
        records = [{"key": str(key), "value": value} for key in range(6)]
        assert producer.send("jobs", *records) == Errors.NONE
        assert values(uncommitted) == {value}
        offset = client.get("/topics/jobs/records?isolation=read_uncommitted").json["records"][0]
        within = open_tail(broker, f"key=5&offset={offset['offset']}")
        assert producer.end(value == "committed") == Errors.NONE
    assert values([*committed, within]) == {"committed"}


def test_a_slow_or_resuming_tail_misses_nothing_and_delays_no_other(broker, client):
    client.create_topic("jobs", 2)
    *others, resuming, slow = open_customers(broker, client, 8)
    client.produce("jobs", {"key": "6", "value": "last"})
    last_id = read(resuming, 1)[1]
    resuming.close()
    for number in range(12):  # The slow tail's records exceed the sockets' buffers.
        client.produce("jobs", *[{"key": "7", "value": f"{number} " + "x" * 50_000}] * 25,
                       *[{"key": str(key), "value": str(number)} for key in range(7)])
        assert values(others) == {str(number)}
    resuming = open_tail(broker, "key=6", Last_Event_ID=last_id)
    client.produce("jobs", *[{"key": key, "value": "12"} for key in "67"])
    for tail, copies in (slow, 25), (resuming, 1):
        assert [int(record["value"].split()[0]) for record in read(tail, 12 * copies + 1)[0]] == [
            *(number for number in range(12) for _ in range(copies)), 12]


def test_each_tail_has_its_own_quota_and_rights(make_broker):
    admin = Admin(make_broker("--auth", "required", "--shards", "1"))
    broker, client = admin.broker, admin.http
    client.create_topic("jobs")
    free, poor = (client.post("/admin/keys", {
        "name": name, "acls": [{"action": "read", "topic_prefix": "jobs"}], **quota}).json
        for name, quota in (("free", {}), ("poor", {"consume_bytes_per_sec": 1000})))
    tails = open_customers(broker, client, 6, x_es_key=free["secret"])
    limited = open_tail(broker, "key=5", x_es_key=poor["secret"])

    def produce(value):
        client.produce("jobs", {"key": "5", "value": value})
        assert values(tails[5:]) == {value}
        assert values([limited]) == {value}
        throttled = f'esker_key_throttled_total{{key_id="{poor["key_id"]}"}} '
        return any(line.startswith(throttled) and line != throttled + "0"
                   for line in client.get("/metrics").body.decode().splitlines())

    produce("small")
    until(lambda: produce("x" * 1500))
    assert client.delete("/admin/keys/" + poor["key_id"]).status == 200
    assert "revoked" in limited.error()
    client.produce("jobs", {"key": "5", "value": "later"})
    assert values(tails[5:]) == {"later"}
    assert client.delete("/topics/jobs").status == 200
    assert all("jobs" in tail.error() for tail in tails)


def test_an_acl_ends_a_waiting_tail_before_its_next_comment(make_broker):
    admin = Admin(make_broker("--auth", "required", "--shards", "1"))
    admin.http.create_topic("jobs")
    user = admin.add_user("user", "read:jobs")
    tails = open_customers(admin.broker, admin.http, 8, x_es_key=user.secret)
    admin.http.produce("jobs", *[{"key": str(key), "value": "second"} for key in range(8)])
    assert values(tails) == {"second"}
    witness = open_tail(admin.broker, "key=0", x_es_key=admin.secret)
    assert witness.next()[""] == "tail"
    admin.deny("user", "Read", "topic", "jobs")
    assert all(tail.error() for tail in tails)
    admin.http.produce("jobs", {"key": "0", "value": "third"})
    assert "data" in witness.next()


def test_tails_of_keys_follow_other_nodes_and_their_successors(cluster):
    home = cluster.running[0]
    client = home.client()
    client.create_topic("jobs", 6)
    cluster.settle()
    tails = open_customers(home, client, 24, "&partial=true")
    assert cluster.running[1].stop() == 0
    for key, tail in enumerate(tails):
        client.produce("jobs", {"key": str(key), "value": "second"})
        assert values([tail]) == {"second"}
    assert home.stop() == 0
