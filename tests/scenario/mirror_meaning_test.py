# SPDX-License-Identifier: Apache-2.0
"""A mirror with default settings copies what gives records their meaning, or is not promoted."""
import json
import time

import mirror_copies_test
import pytest
from delayed_jobs_test import counts
from mirror_copies_test import register
from mirror_rights_test import readable, stored

from harness.access import Admin
from harness.kafka import batch
from harness.mirrors import Mirror, allow_addresses, by_kind, make_source
from harness.waiting import until

source, target = mirror_copies_test.source, mirror_copies_test.target


def follow(source, target, **settings):
    mirror = Mirror(target.http, source.broker.door("kafka"), credentials="reader", **settings)
    mirror.refresh()
    return mirror


def take(client, count):
    answer = client.post("/groups/workers/take", {"topic": "orders", "max_records": count})
    assert answer.status == 200, answer
    return answer.json


def ack(client, taken, **fields):
    assert client.post("/groups/workers/ack", {"lease": taken["lease"], **fields}).status == 200


def test_a_queue_continues_with_its_settings_and_dead_letters(source, target):
    assert source.http.put("/groups/workers/queue", {"topic": "orders"}).status < 300
    source.http.produce("orders", *"abcdef")
    ack(source.http, take(source.http, 2))
    mirror = follow(source, target, topics=["orders"])
    mirror.await_copy("orders", [6])
    assert "dead-letter topic 'dlq.orders'" in mirror.act("promote").error
    mirror.change(topics=[".*"])
    mirror.refresh()
    source.http.produce("orders", {"value": "tomorrow", "delay_ms": 86400000})
    slow = take(source.http, 1)
    ack(source.http, take(source.http, 1))
    assert "would repeat up to 1 finished jobs" in mirror.act("promote").error
    ack(source.http, slow)
    mirror.promote()
    assert (target.http.get("/groups/workers/config").json
            == source.http.get("/groups/workers/config").json)
    taken = take(target.http, 10)
    assert [job["value"] for job in taken["records"]] == ["e", "f"]
    ack(target.http, taken, action="reject")
    until(lambda: target.http.values("dlq.orders") == ["e", "f"])


@pytest.mark.parametrize("attributes", [0, 1], ids=["uncompressed", "gzip"])
def test_a_copied_job_keeps_its_delay(make_broker, attributes):
    origin, copy = make_broker(), make_broker().client()
    origin.client().create_topic("orders")
    now_ms = int(time.time() * 1000)
    delayed = {"value": "tomorrow", "headers": [("esker-deliver-at-ms", str(now_ms + 86400000))]}
    for records in ["a"], ["b", delayed], ["c"]:
        data = batch(*records, timestamp=now_ms, attributes=attributes)
        assert origin.kafka().produce("orders", data)["ErrorCode"] == 0
    Mirror(copy, origin.door("kafka")).promote()
    assert copy.put("/groups/workers/queue", {"topic": "orders"}).status < 300
    until(lambda: counts(copy) == {"waiting": 3, "delayed": 1})
    assert [job["value"] for job in take(copy, 10)["records"]] == ["a", "b", "c"]


def test_settings_follow_and_validation_needs_the_schemas(source, target):
    assert register(source, "orders-value", "Order").status == 200
    settings = {"schema_validation": "id", "idempotency_window_ms": 5000, "write_caching": True}
    assert source.http.put("/topics/orders/config", settings).status == 200
    source.http.create_topic("chosen", retention_ms=5000000)
    mirror = follow(source, target)
    assert "schema_validation of topic 'orders' is not copied" in mirror.act("promote").error
    mirror.change(schema_registry=source.broker.url)
    assert source.http.delete("/topics/orders/config/write_caching").status == 200
    mirror.promote()
    for topic in "orders", "chosen":
        here, there = (side.http.get(f"/topics/{topic}").json for side in (target, source))
        assert here["retention_chosen"] == there["retention_chosen"] == (topic == "chosen")
        for name in *settings, "retention_ms":
            assert here["config"].get(name) == there["config"].get(name), name


def test_the_ids_of_mirrored_records_go_to_no_other_schema(source, target, make_broker):
    follow(source, target).promote()
    assert register(target, "refunds-value", "Refund").json["id"] > 1 << 30
    other = make_broker()
    other.client().create_topic("sales")
    other.esk("schema", "register", "sales-value", "--type", "avro", stdin='"int"')
    other.esk("produce", "sales", "--encode", stdin="500\n")
    target.broker.esk("--key", target.secret, "topic", "import", "-",
                      stdin=other.esk("topic", "export", "sales", "-").stdout)
    (record,) = target.http.consume("sales", encoding="schema")["records"]
    assert record["value"] == 500 and record["value_schema_id"] > 1 << 30
    assert target.http.get("/schemas/ids/1").status == 404


def test_an_id_that_means_another_schema_here_blocks_only_its_topics(source, target):
    for side, schemas in ((source, ['"int"', '"string"']),
                          (target, ['"long"', '{"type": "string"}'])):
        for id, (topic, schema) in enumerate(zip(["sales", "names"], schemas, strict=True), 1):
            answer = side.http.post(f"/subjects/{topic}-value/versions", {"schema": schema})
            assert answer.json["id"] == id
    assert register(target, "local-value", "Local").json["id"] == 3
    # A value with a zero byte and an id is framed. The id 3 is unknown to the source's registry.
    values = {"sales": ["plain"] * 150 + ["\0\0\0\0\1\2"] + ["plain"] * 150, "plain": ["text"],
              "names": ["\0\0\0\0\2\2a"], "forced": ["\0\0\0\0\1\2"],
              "local": ["\0\0\0\0\3\2"], "foreign": ["\0\0\0\0\3\2"]}
    for topic, records in values.items():
        source.http.create_topic(topic)
        source.http.produce(topic, *records)
    mirror = follow(source, target)
    for topic, records in values.items():
        mirror.await_copy(topic, [len(records)])
    for topic, words in (("sales", "id 1, which means another"), ("forced", "id 1, which means"),
                         ("foreign", "id 3, which may mean")):
        answer = mirror.act("promote", topics=[topic])
        assert answer.status == 409 and words in answer.error, answer
    mirror.promote("orders", "plain", "names", "local")
    mirror.promote("forced", force=True)
    assert mirror.act("failover", force=True).status == 200


def test_a_conflicting_id_is_found_between_the_samples(source, target):
    for side, schema in (source, '"int"'), (target, '"long"'):
        assert side.http.post("/subjects/sales-value/versions", {"schema": schema}).json["id"] == 1
    source.http.create_topic("sales")
    for index in range(64):
        source.http.produce("sales", *["plain"] * 999, "\0\0\0\0\1\2" if index == 34 else "plain")
    mirror = follow(source, target)
    mirror.await_copy("sales", [64000])
    answer = mirror.act("promote", topics=["sales"])
    assert answer.status == 409 and "id 1, which means another" in answer.error, answer


@pytest.mark.hooks
def test_a_topic_that_is_not_read_in_time_may_have_any_id(source, make_broker, tmp_path):
    gate, partitions = tmp_path / "slow", range(8)
    target = Admin(make_broker("--auth", "required", "--mirror-credentials", str(tmp_path),
                               environment={"ESKER_FAULTS": f"?open:@{gate}:slow:*.segment"}))
    for side, schema in (source, '"int"'), (target, '"long"'):
        assert side.http.post("/subjects/other-value/versions", {"schema": schema}).json["id"] == 1
    for topic, value in ("framed", "\0\0\0\0\2\2"), ("plain", "text"):
        source.http.create_topic(topic, len(partitions))
        source.http.produce(topic, *({"value": value, "partition": p} for p in partitions))
    mirror = follow(source, target)
    for topic in "framed", "plain":
        mirror.await_copy(topic, [1] * len(partitions))
    assert mirror.act("promote", topics=["framed", "plain"], dry_run=True).status == 200
    mirror_copies_test.restart(target, mirror)
    mirror.refresh()
    gate.touch()  # The search has time to open five of the segments.
    answer = mirror.act("promote", topics=["framed"])
    assert answer.status == 409 and "not read may have the schema id 1" in answer.error, answer
    answer = mirror.act("promote", topics=["plain"])
    assert answer.status == 200 and "no time to read all records" in str(answer.json), answer


def test_a_queue_without_a_position_gets_its_settings(source, target):
    def configure(side, group, limit):
        answer = side.http.put(f"/groups/{group}/config", {"share.delivery.count.limit": limit})
        assert answer.status == 200, answer

    def config(side, group):
        return side.http.get(f"/groups/{group}/config").json

    for topic in "later", "unmirrored":
        source.http.create_topic(topic)
    assert source.http.put("/groups/elsewhere/queue", {"topic": "unmirrored"}).status < 300
    for group in "w4", "elsewhere", "excluded":
        configure(source, group, "9")
    assert source.http.put("/groups/own/config",
                           {"consumer.session.timeout.ms": "50000"}).status == 200
    configure(target, "own", "4")
    before = {group: config(target, group) for group in ("own", "elsewhere", "excluded")}
    mirror = follow(source, target, topics=["orders", "later"], groups=["w4", "own", "elsewhere"])
    mirror.promote("orders")
    assert config(target, "w4") == config(source, "w4")
    configure(target, "w4", "3")
    before["w4"] = config(target, "w4")
    mirror.promote()
    assert {group: config(target, group) for group in before} == before


def test_denials_protect_the_copies_and_nothing_else(source, target):
    source.http.create_topic("payroll")
    source.deny("ann", "Read", "topic", "pay*")
    source.allow("bob", "Read", "topic", "orders")
    target.http.create_topic("payments")
    ann = target.add_user("ann", "read:*")
    mirror = follow(source, target)
    assert stored(target) == {"deny ann read topic payroll"}
    assert readable(ann, "orders", "payroll", "payments") == {"orders", "payments"}
    source.remove("pay")
    mirror.refresh()
    assert stored(target) == set()


def test_a_denial_closes_no_open_topic(source, make_broker, tmp_path):
    target = Admin(make_broker("--auth", "required", "--mirror-credentials", str(tmp_path),
                               "--allow-without-acl", "true"))
    source.deny("ann", "Read", "topic", "orders")
    ann, bob = target.add_user("ann"), target.add_user("bob")
    mirror = follow(source, target)
    assert (readable(ann, "orders"), readable(bob, "orders")) == (set(), {"orders"})
    target.allow("eve", "Read", "topic", "orders")
    mirror.refresh()
    assert readable(bob, "orders") == set()


def test_unreadable_denials_block_a_promotion_but_no_fail_over(source, target, tmp_path):
    secret = source.add_user("mirror", "read:*").secret
    (tmp_path / "reader").write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
                                     f"sasl.username=mirror\nsasl.password={secret}\n")
    allow_addresses(tmp_path / "reader", source.broker.door("kafka"))
    source.http.produce("orders", "a")
    mirror = follow(source, target)
    mirror.await_copy("orders", [1])
    assert "DENYs cannot be read" in mirror.act("promote").error
    assert any("no position yet cannot be listed" in text
               for text in mirror.promote(dry_run=True)["warnings"])
    assert mirror.act("failover", force=True).status == 200


def test_a_second_source_of_one_name_fails(broker, make_broker, make_cluster):
    for name in "north", "south":
        site = make_source(make_broker, make_cluster)
        broker.esk("mirror", "create", name, "--from", site.door("kafka"))
        waited = broker.esk("mirror", "status", name, "--wait", "--json", check=False)
        assert waited.returncode == (name == "south")
    (warning,) = by_kind(json.loads(waited.stdout))["failed"]
    assert "the copy of mirror 'north' has that name" in warning and "delete" not in warning
