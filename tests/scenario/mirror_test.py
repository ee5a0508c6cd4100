# SPDX-License-Identifier: Apache-2.0
"""Mirrors with Esker as the source: settings, metadata, promotion and fail-over."""
import json

import pytest

from harness.access import Admin
from harness.kafka_errors import Errors
from harness.members import commit, committed
from harness.mirrors import PATH, catch_up, create, gauge, make_source, states
from harness.recovery import GAP
from harness.waiting import until


@pytest.fixture
def source(make_broker, make_cluster):
    return make_source(make_broker, make_cluster)


def is_writable(client, topic):
    status = client.post(f"/topics/{topic}/produce", {"records": [{"value": "new"}]}).status
    assert status in (200, 409)
    return status == 200


def test_bad_requests_change_nothing(source, broker, client):
    good = {"name": "prod", "bootstrap_servers": source.door("kafka")}
    for fields, text in [
        ({"name": "a/b"}, "mirror's name"), ({"name": None}, "name"), ({"topic": []}, "topics"),
        ({"bootstrap_servers": ":"}, "bootstrap_servers"), ({"topics": "a"}, "array"),
        ({"topics": ["("]}, "regular expression"), ({"groups": ["a\nb"]}, "printable"),
        ({"topics": ["a"] * 300}, "patterns"), ({"groups": ["a" * 2000] * 40}, "64 KiB"),
        ({"acls": 1}, "acls"), ({"bytes_per_sec": 0}, "bytes_per_sec"),
        ({"credentials": "a/b"}, "credentials"), ({"schema_registry": source.address}, "URL"),
        ({"schema_registry": f"http://ann:hunter2@{source.address}"}, "credentials file"),
    ]:
        answer = client.post("/admin/mirrors", good | fields)
        assert answer.status == 400 and text in answer.error, (fields, answer)
        assert "hunter2" not in answer.error
    assert client.post("/admin/mirrors", {"name": "prod"}).status == 400
    assert client.get("/admin/mirrors").json == {"mirrors": []}
    assert [client.get(PATH).status, client.put(PATH, {}).status, client.delete(PATH).status,
            client.post(f"{PATH}/promote", {}).status] == [404] * 4

    assert create(broker, source) == good | {
        "topics": [".*"], "groups": [".*"], "acls": False, "schema_registry": None,
        "credentials": None, "bytes_per_sec": None}
    assert client.post("/admin/mirrors", good).status == 409
    for action in "verify", "promote", "failover":
        for body, status in [({"topics": []}, 400), ({"topic": "orders"}, 400),
                             ({"cursor": "orders"}, 400), ({"offsets": "both"}, 400),
                             ({"topics": ["orders", "absent"]}, 404)]:
            assert client.post(f"{PATH}/{action}", body).status == status, (action, body)
    assert states(catch_up(broker)) == {("orders", 0): "following"}


def test_only_admins_use_mirrors_and_changes_are_audited(source, make_broker):
    broker = make_broker("--auth", "required")
    user = Admin(broker).add_user("app", "write:*").http
    body = {"name": "prod", "bootstrap_servers": source.door("kafka")}
    for operation, *request in [
        ("create", "POST", "/admin/mirrors", body), (None, "GET", "/admin/mirrors"),
        (None, "GET", PATH), ("put", "PUT", PATH, {}), (None, "POST", f"{PATH}/verify", {}),
        ("failover", "POST", f"{PATH}/failover", {"force": True}),
        ("promote", "POST", f"{PATH}/promote", {}),
        ("delete", "DELETE", PATH),
    ]:
        assert user.request(*request).status == 403
        status = broker.admin().request(*request).status
        assert status in (200, 201)
        assert b'mirror="prod"' not in user.get("/metrics").body
        if operation:
            broker.wait_for_event("audit", operation=f"mirror_{operation}", target="prod",
                                  status=status)


def test_topics_follow_the_source_s_effective_settings_and_partitions(source, broker, client):
    there = source.client()
    source.esk("cluster", "defaults", "retention_ms=-1")
    there.create_topic("orders.eu", cleanup_policy="compact", timestamp_type="LogAppendTime",
                       segment_ms=60000, min_insync_replicas=2, partitioner="murmur2")
    for name in "orders.taken", "old.orders":
        there.create_topic(name)
    client.create_topic("orders.taken")
    create(broker, source, topics=["orders.*"])
    status = catch_up(broker)
    assert list(states(status)) == [("orders", 0), ("orders.eu", 0)]
    assert sorted(status["warnings"]) == [
        "topic 'orders.eu' has settings that are not copied: min.insync.replicas=2",
        ("topic 'orders.taken' is not copied, because a local topic has that name; "
         "exclude it from the mirror, or delete the local topic with its records")]
    assert gauge(broker, "warnings") == 2
    assert client.get("/topics/orders.eu/config").json.items() >= {
        "retention_ms": None, "cleanup_policy": "compact", "timestamp_type": "LogAppendTime",
        "segment_ms": 60000, "partitioner": "murmur2"}.items()
    assert client.get("/topics/orders/config").json["partitioner"] == "fnv1a"

    assert client.put("/topics/orders/config", {"retention_ms": 5}).status == 409
    assert client.put("/topics/orders/partitions", {"partitions": 2}).status == 409
    reset = broker.kafka().call("AlterConfigs", 2, Resources=[
        {"ResourceType": 2, "ResourceName": "orders", "Configs": []}])
    assert reset["Responses"][0]["ErrorCode"] == Errors.POLICY_VIOLATION
    assert client.put("/topics/orders/config", {"min_insync_replicas": 3}).status == 200
    broker.esk("cluster", "defaults", "retention_ms=1000")
    assert (is_writable(client, "orders"), is_writable(client, "orders.taken")) == (False, True)

    there.put("/topics/orders/config", {"retention_ms": 7777777})
    there.put("/topics/orders/partitions", {"partitions": 2})
    there.produce("orders", {"partition": 1, "value": "f"})
    broker.esk("mirror", "config", "prod", "--topic", "old[.].*")
    broker.restart()
    client = broker.client()
    assert list(states(catch_up(broker))) == [
        ("old.orders", 0), ("orders", 0), ("orders", 1), ("orders.eu", 0)]
    assert client.get("/topics/orders/config").json.items() >= {
        "retention_ms": 7777777, "min_insync_replicas": 3}.items()
    assert (client.values("orders"), client.values("orders", 1)) == (list("abcde"), ["f"])

    assert client.post(f"{PATH}/failover", {"topics": ["orders"], "force": True}).status == 200
    assert client.delete(PATH).status == 409
    broker.esk("mirror", "delete", "prod", "--delete-topics")
    broker.restart()
    left = broker.client().get("/topics").json["topics"]
    assert [topic["name"] for topic in left] == ["orders", "orders.taken"]
    assert is_writable(broker.client(), "orders")


def test_commits_are_copied_until_a_client_commits_here(source, broker):
    there, here = source.kafka(), broker.kafka()
    commit(there, "grüße", {0: {"CommittedOffset": 4, "CommittedLeaderEpoch": 1,
                                "CommittedMetadata": "note"}})
    for group, offset in ("g-ahead", 7), ("g-trial", 1), ("other", 1):
        commit(there, group, {0: offset})
    assert source.client().post("/groups/g-jobs/take", {"topic": "orders"}).status == 200
    broker.esk("mirror", "create", "prod", "--from", source.door("kafka"), "--group", "g.*")
    assert catch_up(broker)["warnings"] == []
    copied = here.call("OffsetFetch", 7, GroupId="grüße", Topics=None)["Topics"][0]["Partitions"]
    assert [(row["CommittedOffset"], row["CommittedLeaderEpoch"], row["Metadata"])
            for row in copied] == [(4, -1, "note")]
    assert (committed(here, "g-ahead"), committed(here, "other")) == ({("orders", 0): 5}, {})

    broker.client().post("/groups/g-trial/commit", {"topic": "orders", "partition": 0, "offset": 5})
    broker.restart()
    commit(there, "grüße", {0: 2})
    commit(there, "g-trial", {0: 2})
    source.client().produce("orders", *"fgh")
    until(lambda: len(broker.client().values("orders")) == 8)
    assert "'g-trial' has committed offsets here" in catch_up(broker)["warnings"][0]
    assert [committed(broker.kafka(), group)["orders", 0]
            for group in ("grüße", "g-ahead", "g-trial")] == [2, 7, 5]


def test_a_promotion_keeps_the_offsets_and_exposes_a_forgotten_producer(source, broker, client):
    commit(source.kafka(), "billing", {0: 3})
    broker.esk("mirror", "create", "prod", "--from", source.door("kafka"))
    assert source.door("kafka") in broker.esk("mirror", "list").stdout
    shown = broker.esk("mirror", "status", "prod", "--wait").stdout
    assert shown.splitlines()[1].split()[:5] == ["orders", "0", "following", "5", "5"]
    assert committed(broker.kafka(), "billing") == {("orders", 0): 3}
    assert broker.esk("mirror", "verify", "prod").stdout == "5 records are equal on both sides\n"

    source.client().create_topic("late")
    source.client().produce("late", "x")
    source.client().produce("orders", "f")
    commit(source.kafka(), "billing", {0: 6})
    assert broker.esk("mirror", "promote", "prod").stdout.count("promoted") == 2
    assert [client.produce(topic, "new")[0]["offset"] for topic in ("orders", "late")] == [6, 1]
    assert client.put("/topics/orders/config", {"retention_ms": 7777777}).status == 200

    source.client().produce("orders", "forgotten", "too")
    commit(source.kafka(), "billing", {0: 1})
    assert client.delete("/topics/late").status == 200
    status = catch_up(broker)
    assert status["partitions"] == [{
        "topic": "orders", "partition": 0, "state": "promoted", "copied_offset": 6,
        "source_end_offset": 8, "lag_ms": 0, "error": None}]
    assert "now ends at 8 on the source" in status["warnings"][0]
    assert gauge(broker, "diverged_partitions") == 1
    assert client.values("orders") == [*"abcdef", "new"]
    assert committed(broker.kafka(), "billing") == {("orders", 0): 6}
    source.stop()
    assert client.post(f"{PATH}/promote", {}).status == 200
    broker.esk("mirror", "delete", "prod")
    assert is_writable(client, "orders")


@pytest.mark.slow
def test_a_promotion_asks_which_of_two_commits_counts(source, broker, client):
    source.client().create_topic("other", 2)
    source.client().produce("other", *({"partition": p % 2, "value": "v"} for p in range(10)))
    create(broker, source)
    catch_up(broker)
    there, here = source.kafka(), broker.kafka()
    for topic in "orders", "other":
        commit(there, "billing", {0: 2}, topic=topic)
        commit(here, "billing", {0: 5}, topic=topic)
    commit(here, "billing", {1: 5}, topic="other")
    commit(here, "trial", {0: 5}, topic="other")
    commit(there, "equal", {0: 1})
    commit(here, "equal", {0: 1})
    refusal = client.post(f"{PATH}/promote", {})
    assert refusal.status == 409 and ": 'billing'; choose" in refusal.error
    broker.esk("mirror", "promote", "prod", "other", "--offsets", "source")
    assert (is_writable(client, "orders"), is_writable(client, "other")) == (False, True)
    broker.esk("mirror", "promote", "prod", "--offsets", "local")
    assert committed(here, "billing") == {("orders", 0): 5, ("other", 0): 2}
    assert committed(here, "trial") == {("other", 0): 5}


def test_a_fail_over_needs_no_source_and_leaves_a_gap(source, broker, client):
    source.client().create_topic("other")
    commit(source.kafka(), "billing", {0: 3})
    create(broker, source)
    catch_up(broker)
    broker.esk("mirror", "status", "prod")
    assert "still answers" in broker.esk("mirror", "failover", "prod", check=False).stderr
    assert not is_writable(client, "orders")
    source.stop()
    until(lambda: "not being copied" in broker.esk("mirror", "status", "prod", check=False).stderr)
    broker.esk("mirror", "failover", "prod", "other", "--no-gap")
    assert client.produce("other", "new")[0]["offset"] == 0
    assert not is_writable(client, "orders")
    for _ in range(2):
        broker.esk("mirror", "failover", "prod")
    assert client.produce("orders", "new")[0]["offset"] - 5 in (GAP, GAP + 1)
    broker.kill9()
    client = broker.start().client()
    status = client.get(f"{PATH}?refresh=true").json
    assert [row["copied_offset"] for row in status["partitions"]] == [5, 0]
    assert (client.values("orders"), status["warnings"]) == ([*"abcde", "new"], [])
    assert committed(broker.kafka(), "billing") == {("orders", 0): 3}


def test_esk_changes_only_the_given_settings(source, broker):
    def config(*options):
        return json.loads(broker.esk("--json", "mirror", "config", "prod", *options).stdout)

    broker.esk("mirror", "create", "prod", "--from", source.door("kafka"), "--topic", "a",
               "--topic", "b", "--acls", "--schema-registry", source.url, "--bytes-per-sec", "1KiB")
    settings = config("--group", "")
    assert settings == {"name": "prod", "bootstrap_servers": source.door("kafka"), "acls": True,
                        "topics": ["a", "b"], "groups": [], "schema_registry": source.url,
                        "credentials": None, "bytes_per_sec": 1024}
    assert config("--no-acls", "--schema-registry", "", "--bytes-per-sec", "0") == settings | {
        "acls": False, "schema_registry": None, "bytes_per_sec": None}
    assert "a,b" in broker.esk("mirror", "config", "prod").stdout
    assert "no topic that matches" in broker.esk("mirror", "status", "prod", "--wait").stdout
    refused = broker.esk("mirror", "config", "prod", "--credentials", "reader", check=False)
    assert "--mirror-credentials" in refused.stderr


def test_waiting_for_the_copy_includes_the_record_before_the_command(source, broker, client):
    create(broker, source)
    there, kafka = source.client(), source.kafka()
    for number in range(5):
        there.produce("orders", str(number))
        commit(kafka, "billing", {0: 6 + number})
        broker.esk("mirror", "status", "prod", "--wait")
        assert committed(broker.kafka(), "billing") == {("orders", 0): 6 + number}
        assert client.values("orders")[-1] == str(number)


def test_waiting_for_the_copy_names_a_lost_source_and_gives_up(source, broker):
    create(broker, source)
    catch_up(broker)
    source.stop()
    until(lambda: "refused" in (broker.client().get(PATH).json["partitions"][0]["error"] or ""))
    waited = broker.esk("mirror", "status", "prod", "--wait", "--retries", "2", check=False)
    assert waited.returncode == 1
    retried, failure = waited.stderr.splitlines()
    assert "orders/0" in retried and retried.endswith("trying again")
    assert "orders/0" in failure and "refused" in failure
    source.start().client().produce("orders", "f")
    broker.esk("mirror", "status", "prod", "--wait")
    assert broker.client().values("orders") == list("abcdef")


def test_waiting_for_the_copy_includes_a_topic_whose_first_fetch_is_throttled(source, broker):
    create(broker, source, bytes_per_sec=10_000)
    catch_up(broker)
    there = source.client()
    there.produce("orders", "x" * 30_000)
    until(lambda: len(broker.client().values("orders")) == 6)
    there.create_topic("late")
    for _ in range(4):
        there.produce("late", "x" * 6000)
    broker.esk("mirror", "status", "prod", "--wait")
    assert len(broker.client().values("late")) == 4
