# SPDX-License-Identifier: Apache-2.0
"""Looking through a topic: /records, a value as it is, and the tail over all partitions."""
import base64
import json
import random
import urllib.parse

import pytest
from tail_test import Events

from harness.kafka import batch


def page(client, **query):
    answer = client.get("/topics/t/records?" + urllib.parse.urlencode(query))
    assert answer.status == 200, answer
    return answer.json


def pages(client, **query):
    """All of them. Each makes progress, and together they account for every offset."""
    found = [page(client, **query)]
    while not found[-1]["done"]:
        found.append(client.post("/topics/t/records/more?" + urllib.parse.urlencode(query),
                                 {"next": found[-1]["next"]}).json)
        assert found[-1]["next"] != found[-2]["next"]
        assert found[-1]["scanned"] + found[-1]["remaining"] == found[-2]["remaining"]
    assert (found[-1]["next"], found[-1]["remaining"]) == (None, 0)
    return found


def records(client, **query):
    return [record for each in pages(client, **query) for record in each["records"]]


def values(client, **query):
    return [record["value"] for record in records(client, **query)]


def encoded(data):
    return base64.b64encode(data).decode()


def numbered(client, count, partitions):
    """Record n has the value n and the time 1000 + n, in a partition by chance."""
    client.create_topic("t", partitions)
    chance = random.Random(1)
    client.produce("t", *({"value": str(n), "timestamp_ms": 1000 + n,
                           "partition": chance.randrange(partitions)} for n in range(count)))
    return [str(n) for n in range(count)]


def test_partitions_are_merged_by_time_in_both_directions(client):
    written = numbered(client, 300, 5)
    first = page(client)
    assert [r["value"] for r in first["records"]] == written[:-51:-1]
    assert (first["scanned"], first["remaining"], first["done"]) == (50, 250, False)
    assert values(client, max_records=7) == written[::-1]
    assert values(client, order="oldest", max_records=7) == written
    assert values(client, timestamp_ms=1100) == written[100::-1]
    assert values(client, timestamp_ms=1100, order="oldest") == written[100:]
    assert page(client, timestamp_ms=1290, order="oldest")["scanned"] == 10, "found by the index"
    assert [r["offset"] for r in records(client, partition=2, offset=3)] == [3, 2, 1, 0]
    client.produce("t", "later")
    assert page(client, next=first["next"])["records"][0]["value"] == "249"


def test_a_search_back_from_a_time_finds_timestamps_that_are_out_of_order(client):
    client.create_topic("t", 3)
    for partition, times in enumerate([(10, 20, 90, 25, 91, 30, 92), (93, 28, 94), (15, 40)]):
        client.produce("t", *({"value": str(time), "timestamp_ms": time, "partition": partition}
                              for time in times))
    for max_records in 1, 2, 50:
        found = values(client, timestamp_ms=50, max_records=max_records)
        assert found[:4] == ["40", "20", "15", "10"] and sorted(found[4:]) == ["25", "28", "30"]
    assert page(client, timestamp_ms=50, max_records=1)["scanned"] == 1, "found by the index"
    assert values(client, timestamp_ms=50, partition=0, until_offset=5) == ["20", "10", "25"]


@pytest.mark.parametrize("seed", range(3))
@pytest.mark.slow
def test_each_match_comes_once_whatever_sizes_times_and_gaps(client, seed):
    chance = random.Random(seed)
    client.create_topic("t", 4, cleanup_policy="compact", segment_bytes=200_000)
    for _ in range(25):
        client.produce("t", *({
            "key": str(chance.randrange(400)), "timestamp_ms": chance.randrange(1, 5000),
            "value": chance.choice("ab") * chance.choices([1, 900, 400_000], [60, 35, 5])[0],
        } for _ in range(chance.randrange(1, 60))))
    assert client.post("/admin/run-compaction").json["records_removed"] > 0
    logs = [client.consume("t", p, max_records=10000, max_bytes=8 << 20)["records"]
            for p in range(4)]
    for query, is_wanted in [
        ({"preview_bytes": 500_000}, lambda r: True),
        ({"contains": "aa"}, lambda r: "aa" in r["value"]),
        ({"order": "oldest", "preview_bytes": 500_000}, lambda r: True),
        ({"order": "oldest", "timestamp_ms": 4000}, lambda r: r["timestamp_ms"] >= 4000),
    ]:
        found = records(client, max_records=chance.choice([13, 1000]), **query)
        for number, log in enumerate(logs):
            wanted = [r["offset"] for r in log if is_wanted(r)][::1 if "order" in query else -1]
            assert [r["offset"] for r in found if r["partition"] == number] == wanted, query
    found = records(client, max_records=13, timestamp_ms=4000)
    assert sorted((r["partition"], r["offset"]) for r in found) == [
        (r["partition"], r["offset"]) for log in logs for r in log if r["timestamp_ms"] <= 4000]


def test_a_long_search_takes_several_calls_and_a_key_is_found_in_the_first(client):
    client.create_topic("t", 2)
    other = 1 - client.produce("t", {"key": "k", "value": "at home"})[0]["partition"]
    client.produce("t", {"key": "k", "value": "astray", "partition": other, "headers": {"h": "é!"}})
    for _ in range(5):
        client.produce("t", *[{"key": "kk", "value": "x" * 50_000, "partition": other}] * 40)
        client.produce("t", *[{"value": "x" * 50_000, "partition": other}] * 40)
    first, *rest = pages(client, key="k")
    assert [r["value"] for r in first["records"]] == ["at home"]
    assert [r["value"] for each in rest for r in each["records"]] == ["astray"]
    assert values(client, contains="é!") == ["astray"]
    assert values(client, key="") == []


def test_thousands_of_partitions(client):
    written = numbered(client, 6000, 3000)
    assert values(client, max_records=1000) == written[::-1]


def test_compressed_batches_beside_a_tail_in_the_least_memory(make_broker):
    broker = make_broker("--memory", "32MiB", "--shards", "2")
    client = broker.client()
    client.create_topic("t")
    written = [str(n).ljust(2000) for n in range(3000)]
    for half in (written[:1500], written[1500:]):
        broker.kafka().produce("t", batch(*map(str.encode, half), attributes=1))
    tails = [Events(broker, "/topics/t/tail") for _ in range(2)]
    assert values(client, max_records=1000) == written[::-1]
    assert values(client, order="oldest", contains="1499") == [written[1499]]
    assert [tail.status for tail in tails] == [200, 200]


def test_each_part_is_cut_and_says_whether_it_is_text(client):
    client.create_topic("t")
    client.produce("t", {"key": encoded(b"\xff" * 70), "value": encoded("€".encode() * 40),
                         "headers": {"h": ["", None], "i": [encoded(b"1")] * 5}},
                   {"key": "", "value": None}, encoding="base64")
    second, first = records(client, preview_bytes=50)
    assert (first["key"], first["key_encoding"]) == (encoded(b"\xff" * 50), "base64")
    assert (first["value"], first["value_encoding"]) == ("€" * 16, "utf8")
    assert (first["value_bytes"], first["size_bytes"], first["header_count"]) == (120, 202, 7)
    assert [(h["name"], h["value"]) for h in first["headers"]] == [
        ("h", ""), ("h", None), ("i", "1")]
    assert (second["key"], second["value"]) == ("", None)
    assert values(client, decode="base64") == [None, encoded("€".encode() * 40)]
    assert values(client, key="") == [None]


def test_a_value_comes_as_it_is(client):
    client.create_topic("t")
    data = random.Random(1).randbytes(5 << 20)
    client.produce("t", encoded(data), "", {"value": None}, encoding="base64")
    whole, empty, null, none = (client.get(f"/topics/t/records/0/{n}/value") for n in range(4))
    assert whole.body == data
    assert whole.headers["content-disposition"] == 'attachment; filename="t-0-0.bin"'
    assert whole.headers["content-type"] == "application/octet-stream"
    assert (empty.status, empty.body, null.status) == (200, b"", 204)
    assert (none.status, none.error) == (404, "partition 0 has no record at offset 3")


def test_what_is_wrong_is_named(client):
    numbered(client, 100, 2)
    cursor = page(client)["next"]
    for rest, status, part in [
        ("none/records", 404, "does not exist"),
        ("t/records?partition=2", 404, "no partition 2"),
        ("t/records?order=up", 400, "oldest or newest"),
        ("t/records?decode=hex", 400, "auto, base64, json or schema"),
        ("t/records?max_records=0", 400, "max_records"),
        ("t/records?offset=1&timestamp_ms=1", 400, "not both"),
        ("t/records/0/x/value", 400, "offset"),
        ("t/tail?order=newest", 400, "oldest first"),
        (f"t/records?order=oldest&next={cursor}", 400, "cursor"),
        (f"t/records?next={cursor}A", 400, "cursor"),
        *((f"t/records?next={cursor[:n]}", 400, "cursor") for n in range(1, len(cursor))),
    ]:
        answer = client.get("/topics/" + rest)
        assert answer.status == status and part in answer.error, rest
    assert client.post("/topics/t/records/more", {}).error == "next is required"
    client.delete("/topics/t")
    numbered(client, 100, 2)
    assert client.get(f"/topics/t/records?next={cursor}").status == 400


def tailed(events, count):
    """The next values, and the id that came with the last."""
    found = [events.next() for _ in range(count)]
    return [json.loads(event["data"])["value"] for event in found], found[-1]["id"]


def test_a_tail_of_all_partitions_goes_on_where_it_was(broker, client):
    written = numbered(client, 2500, 3)
    assert tailed(Events(broker, "/topics/t/tail?offset=0"), 2500)[0] == written
    assert tailed(Events(broker, "/topics/t/tail?timestamp_ms=3498"), 2)[0] == written[-2:]
    events = Events(broker, "/topics/t/tail")
    narrow = Events(broker, "/topics/t/tail?partition=2&contains=b&preview_bytes=2")
    assert events.next()[""] == narrow.next()[""] == "tail"
    client.produce("t", {"value": encoded(b"\xff"), "partition": 2}, encoding="base64")
    found, last = tailed(events, 1)
    assert found == ["/w=="]
    events.close()
    client.produce("t", {"value": "b", "partition": 0}, {"value": "b" * 300_000, "partition": 2})
    assert tailed(narrow, 1)[0] == ["bb"]
    events = Events(broker, "/topics/t/tail", last_event_id=last)
    assert tailed(events, 2)[0] == ["b", "b" * 300_000]
    assert client.put("/topics/t/partitions", {"partitions": 4}).status == 200
    client.produce("t", {"value": "added", "partition": 3})
    assert tailed(events, 1)[0] == ["added"]
    client.delete("/topics/t")
    assert "does not exist" in events.error()


def test_grants_quotas_revocations_and_a_stop(make_broker):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    admin.create_topic("t")
    admin.produce("t", "x" * 2000)
    key = admin.post("/admin/keys", {"name": "k", "consume_bytes_per_sec": 10,
                                     "acls": [{"action": "read", "topic_prefix": "t"}]}).json
    reader = broker.client(key=key["secret"])
    for rest in ("records", "records/0/0/value", "tail", "partitions"):
        assert reader.get(f"/topics/other/{rest}").status == 403
    events = Events(broker, "/topics/t/tail", x_es_key=key["secret"])
    assert len(values(reader)) == 1
    refused = reader.get("/topics/t/records")
    assert refused.status == 429 and int(refused.headers["retry-after"]) > 100
    admin.delete(f"/admin/keys/{key['key_id']}")
    assert "revoked" in events.error()
    events = Events(broker, "/topics/t/tail", x_es_key=admin.key)
    assert events.status == 200 and broker.stop() == 0
