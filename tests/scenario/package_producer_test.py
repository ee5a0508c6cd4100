# SPDX-License-Identifier: Apache-2.0
"""The producers and the feeds of the Python and TypeScript packages, and their errors."""
import json
import subprocess
import threading

from harness.client_packages import environment, jobs, link_typescript_package
from harness.ports import reserved_address
from harness.registries import required
from harness.waiting import TIMEOUT_S

pytest_plugins = ["harness.client_fixtures"]
SCHEMA = {"type": "record", "name": "Order", "fields": [{"name": "id", "type": "int"}]}


def test_every_reader_gets_the_whole_record(broker, client, start):
    program = start(broker.url)
    for _ in range(2):
        program.run("createTopic", "orders", config={"retention_bytes": 1 << 30})
    assert client.get("/topics/orders/config").json["retention_bytes"] == 1 << 30
    assert program.run("send", "orders", {"to": "café"}, key="ann", headers={"trace": "7f"}) == {
        "topic": "orders", "partition": 0, "offset": 0, "duplicate": False}
    program.run("send", "orders", {"bytes": "ff00"}, key={"bytes": "fe"})
    program.run("send", "orders", None, key="gone")
    headers = {"a": ["MQ==", "Mg=="], "b": "/w=="}
    client.produce("orders", {"value": "bm8gSlNPTg==", "headers": headers}, encoding="base64")
    program.begin("feed", "orders", fromStart=True)
    program.begin("consume", "a crew/1", "orders")
    program.events("start", 4)
    program.begin("work", "workers", "orders")
    read = program.events("start", 8) + program.events("feed", 4)
    assert [(each["offset"], each["key"], each["value"], each["headers"], bool(each["valueError"]))
            for each in read] == 3 * [
        (0, "ann", {"to": "café"}, {"trace": "7f"}, False),
        (1, {"bytes": "fe"}, {"bytes": "ff00"}, {}, True), (2, "gone", None, {}, False),
        (3, None, "no JSON", {"a": "2", "b": {"bytes": "ff"}}, True)]
    assert client.get("/groups/a%20crew%2F1").status == 200


def test_records_go_in_ordered_batches_without_a_producer_id(broker, client, start, make_proxy):
    client.create_topic("orders")
    program = start((proxy := make_proxy(broker)).url)
    is_open = threading.Event()
    proxy.rule = lambda _, forward: is_open.wait() and forward()
    program.result([program.begin("enqueue", "orders", number) for number in range(1500)][-1])
    is_open.set()
    program.run("close")
    assert client.values("orders") == [str(number) for number in range(1500)]
    assert len(proxy.seen("produce")) <= 3
    assert client.get("/admin/producers").json["producers"] == []
    program.wait_for_exit()


def test_a_record_is_stored_once_although_responses_are_lost(broker, client, start, make_proxy):
    client.create_topic("orders", 4)
    program = start((proxy := make_proxy(broker)).url)
    answers = [None, (502, "<html>Bad Gateway</html>"), (200, '{"resul')]

    def lose(_, forward):
        answer = forward()
        return answers.pop() if answers else answer

    proxy.rule = lose
    assert program.run("send", "orders", "first")["duplicate"]
    assert [value for each in range(4) for value in client.values("orders", each)] == ['"first"']
    sends = [program.begin("send", "orders", "second", idempotencyKey="order-2") for _ in range(2)]
    assert [program.result(each)["duplicate"] for each in sends] == [False, True]


def test_a_failed_send_says_whether_its_record_may_be_stored(broker, client, start, make_proxy):
    client.create_topic("orders")
    proxy = make_proxy(broker)
    refusal = 403, {"error": "no", "code": "FORBIDDEN", "maybe_written": False}
    proxy.rule = lambda *_: None if len(proxy.exchanges) == 1 else refusal
    program = start(proxy.url)
    errors = [program.error(program.begin("send", "orders", 1)) for _ in range(2)]
    program = start(reserved_address(), producer={"deliveryTimeoutMs": 200})
    errors.append(program.error(program.begin("send", "orders", 1)))
    program.run("enqueue", "orders", 1)
    errors.append(program.error(program.begin("flush")))
    program.run("flush")
    assert [(error["name"], error["maybeWritten"]) for error in errors] == [
        ("ForbiddenError", True), ("ForbiddenError", False), *2 * [("UnavailableError", False)]]


def test_a_bad_record_fails_alone(make_broker, start):
    broker = make_broker("--max-record-bytes", "4096")
    (client := broker.client()).create_topic("orders")
    schema_id = client.post("/schemas", {"subject": "orders-value", "type": "avro",
                                         "schema": json.dumps(SCHEMA)}).json["id"]
    program = start(broker.url)
    values = [{"id": "seven" if number == 7 else number} for number in range(20)]
    sends = [program.begin("send", "orders", value, schema=True) for value in values]
    assert program.error(sends.pop(7))["code"] == "SCHEMA_VIOLATION"
    assert [program.result(each)["offset"] for each in sends] == list(range(19))
    program.run("send", "orders", {"id": 20}, schema=schema_id, key="ann")
    assert client.consume("orders", max_records=1)["records"][0]["value"][0] == "\0"
    program.begin("consume", "crew", "orders", schema=True)
    assert program.values("start", 20) == [{"id": each} for each in range(21) if each != 7]
    failures = [program.begin("send", "orders", "x" * 5000), program.begin("send", "nowhere", 1),
                program.begin("send", "orders", 1, partition=9),
                program.begin("send", "orders", 1, delayMs=-1),
                program.begin("send", "orders", 1, dilay=5)]
    assert [program.error(each)["name"] for each in failures] == [
        "TooLargeError", "NotFoundError", "NotFoundError", "InvalidError", "TypeError"]


def test_a_full_buffer_makes_the_caller_wait(broker, client, start, make_proxy):
    client.create_topic("orders")
    program = start((proxy := make_proxy(broker)).url, producer={"bufferBytes": 35_000})
    proxy.rule = lambda *_: (503, {})
    sends = [program.begin("enqueue", "orders", f"{number}{'x' * 10_000}") for number in range(9)]
    program.run("finish", "All earlier commands have begun.")
    proxy.wait_for_more("produce", 2)
    assert [each in program.replies for each in sends] == 3 * [True] + 6 * [False]
    proxy.rule = lambda _, forward: forward()
    program.run("flush")
    assert [value[1] for value in client.values("orders")] == list("012345678")


def test_a_client_uses_every_address(broker, client, start, make_proxy):
    client.create_topic("orders")
    proxies = [make_proxy(broker) for _ in range(3)]
    program = start(",".join([reserved_address(), *(proxy.url for proxy in proxies)]))
    for working in proxies:
        for proxy in proxies:
            proxy.rule = lambda *_: (503, {})
        working.rule = lambda _, forward: forward()
        program.run("send", "orders", 1)
    assert len(client.values("orders")) == 3


def test_a_feed_has_one_key_and_resumes_after_a_crash(make_broker, start):
    broker = make_broker("--bind", reserved_address())
    (client := broker.client()).create_topic("orders", 3)
    program = start(broker.url)
    program.begin("feed", "orders", key="ann & co", fromStart=True)
    client.produce("orders", *jobs(0, key="bob"), *jobs(1, key="ann & co"))
    [first] = program.events("feed", 1)
    broker.kill9()
    program.wait_for_log("trying again")
    (client := broker.start().client()).produce("orders", *jobs(2, key="bob"),
                                                *jobs(3, key="ann & co"))
    assert program.values("feed", 2) == [1, 3]

    later = start(broker.url)
    feed = later.begin("feed", "orders", key="ann & co", after=first["cursor"])
    assert later.values("feed", 1) == [3]
    client.delete("/topics/orders")
    assert later.error(feed)["name"] == "NotFoundError"


def test_a_feed_without_its_customer_shows_nobody_else(broker, client, start):
    client.create_topic("orders")
    client.produce("orders", *jobs(0, key="bob"), *jobs(1), *jobs(2, key=""))
    program = start(broker.url)
    assert program.error(program.begin("feed", "orders", key=None))["name"] == "TypeError"
    program.begin("feed", "orders", key="", fromStart=True)
    assert program.values("feed", 1) == [2]


def test_a_feed_does_not_repeat_a_group_that_was_cut_off(broker, start, make_proxy):
    def event(offset):
        record = {"partition": 0, "offset": offset, "timestamp_ms": 0, "key": None, "value": offset}
        return f"data: {json.dumps(record)}\n"

    streams = [f"{event(0)}\n{event(1)}id: b\n\n", f": tail\nid: a\n\n{event(0)}\ndata: {{"]
    program = start((proxy := make_proxy(broker)).url)
    proxy.rule = lambda *_: (200, streams.pop()) if streams else (401, {})
    assert program.error(program.begin("feed", "orders"))["name"] == "UnauthenticatedError"
    assert [(each["value"], each["cursor"]) for each in program.events("feed")] == [
        (0, "a"), (1, "b")]
    assert [each.headers["Last-Event-ID"] for each in proxy.exchanges] == ["", "a", "b"]


def test_raw_readers_get_the_bytes_that_were_sent(broker, client, start):
    client.create_topic("orders")
    program = start(broker.url)
    values = [{"bytes": each.hex()} for each in (b"123", b"null", b"hello", b"\xff")] + [None]
    for value in values:
        program.run("send", "orders", value, key="ann", headers={"trace": "7f"})
    program.begin("feed", "orders", fromStart=True, raw=True)
    program.begin("consume", "crew", "orders", raw=True)
    program.events("start", 5)
    program.begin("work", "workers", "orders", raw=True)
    assert [(each["key"], each["value"], each["headers"])
            for each in program.events("start", 10) + program.events("feed", 5)] == 3 * [
        ("ann", value, {"trace": "7f"}) for value in values]


def test_typescript_stores_and_reads_a_value_exactly_or_refuses_it(broker, client, tmp_path):
    script = """
import assert from "node:assert/strict";
import { Client, Producer } from "esker-client";
const esker = new Client();
const producer = new Producer(esker);
for (const value of [NaN, new Date("never"), { price: Infinity }]) {
  await assert.rejects(producer.send("orders", value), RangeError);
}
await assert.rejects(esker.feed("orders", { Key: "ann" }).next(), /no option Key/);
const value = { id: 9223372036854775809n, large: 1e20, digits: ":12345678901234567890" };
await producer.send("orders", value);
await producer.send("orders", new Uint16Array([0x3131, 0x3232]).subarray(1));
await producer.send("orders", new Uint8Array([0x33]).buffer);
for await (const event of esker.feed("orders", { fromStart: true })) {
  assert.deepEqual(event.value, value);
  break;
}
const page = await esker.call("GET", "/topics/orders/consume?partition=0&offset=0&encoding=json");
assert.deepEqual(page.records[0].value, value);
"""
    client.create_topic("orders")
    link_typescript_package(tmp_path)
    subprocess.run([required("node"), "--input-type=module", "--eval", script], cwd=tmp_path,
                   env=environment(ESK_SERVER=broker.url), check=True, timeout=TIMEOUT_S)
    assert client.values("orders")[1:] == ["22", "3"]


def test_the_first_cursor_of_a_feed_from_the_start_misses_nothing(broker, client, start):
    client.create_topic("orders")
    client.produce("orders", *jobs(0, 1, 2))
    first, second = start(broker.url), start(broker.url)
    first.begin("feed", "orders", fromStart=True)
    second.begin("feed", "orders", after=first.events("feed", 1)[0]["cursor"])
    second.wait(lambda: second.values("feed")[-2:] == [1, 2])
