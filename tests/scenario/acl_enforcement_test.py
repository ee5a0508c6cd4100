# SPDX-License-Identifier: Apache-2.0
"""One authorizer decides for Kafka's protocol, HTTP and ES01, from ACLs, grants and ownership."""
import json
import struct

import es01_additions_test as additions
import kafka_access_test as access
import pytest

from harness.access import DENY, Admin, User, acl
from harness.bucket import COLD, QUICK, freeze
from harness.es01 import CONSUME, ERROR, PRODUCE, Es01Client, consume_payload, produce_payload
from harness.kafka import KafkaClient, batch
from harness.kafka_errors import Errors
from harness.recovery import recover
from harness.served import Consumer
from harness.transactions import Producer, stable_offset_of
from harness.waiting import attempts, until

NONE = Errors.NONE
NO_TOPIC = Errors.TOPIC_AUTHORIZATION_FAILED
NO_GROUP = Errors.GROUP_AUTHORIZATION_FAILED
NO_ID = Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED
NO_CLUSTER = Errors.CLUSTER_AUTHORIZATION_FAILED


@pytest.fixture
def admin(make_broker):
    admin = Admin(make_broker("--auth", "required",
                              "--bind-binary", "127.0.0.1:0"))
    for topic in ("orders", "orders2"):
        admin.http.create_topic(topic)
    return admin


def es01_permits(admin, user, opcode, payload):
    with Es01Client(admin.broker.door("binary"), token=user.secret.encode()) as es01:
        answered, text = es01.finish(es01.start(opcode, payload))
    assert answered != ERROR or text.startswith(b"forbidden"), text
    return answered != ERROR


def agreed(*answers):
    """Returns the one answer that all protocols gave."""
    assert len(set(answers)) == 1, answers
    return answers[0]


def http_permits(answer):
    assert answer.status in (200, 201, 204, 403), answer
    return answer.status != 403


def kafka_permits(answer, refusal=NO_TOPIC):
    assert answer["ErrorCode"] in (NONE, refusal), answer
    return answer["ErrorCode"] == NONE


def rights(admin, user, topic="orders"):
    """Returns the letters of Read, Write and Describe that the user has, on every protocol."""
    path = f"/topics/{topic}"
    read = agreed(kafka_permits(user.kafka.fetch(topic)),
                  http_permits(user.http.get(f"{path}/consume?partition=0&offset=0")),
                  es01_permits(admin, user, CONSUME, consume_payload(topic)))
    write = agreed(kafka_permits(user.kafka.produce(topic, batch("v"))),
                   http_permits(user.http.post(f"{path}/produce", {"records": [{"value": "v"}]})),
                   es01_permits(admin, user, PRODUCE, produce_payload(topic, ["v"])))
    describe = agreed(
        kafka_permits(user.kafka.call("Metadata", 9, Topics=[{"Name": topic}])["Topics"][0]),
        http_permits(user.http.get(path)),
        es01_permits(admin, user, additions.DESCRIBE, additions.text(topic)))
    return "R" * read + "W" * write + "D" * describe


def kafka_commit(user, group):
    answer = user.kafka.call("OffsetCommit", 8, GroupId=group, Topics=[
        {"Name": "orders", "Partitions": [{"CommittedOffset": 0}]}])
    return answer["Topics"][0]["Partitions"][0]


def http_commit(user, group):
    body = {"topic": "orders", "partition": 0, "offset": 0}
    return http_permits(user.http.post(f"/groups/{group}/commit", body))


def commits(admin, user, group):
    payload = additions.text("orders") + additions.text(group) + struct.pack(">IQ", 0, 0)
    return agreed(kafka_permits(kafka_commit(user, group), NO_GROUP), http_commit(user, group),
                  es01_permits(admin, user, additions.COMMIT, payload))


def listed_groups(user):
    over_kafka = sorted(row["GroupId"] for row in user.kafka.call("ListGroups", 4)["Groups"])
    assert [row["group"] for row in user.http.get("/groups").json["groups"]] == over_kafka
    return over_kafka


# Topics


def test_an_allow_gives_exactly_its_operation_and_describe(admin):
    admin.allow("alice", "Write", "topic", "orders")  # The user does not exist yet.
    alice = admin.add_user("alice")
    assert (rights(admin, alice), rights(admin, alice, "orders2")) == ("WD", "")
    assert alice.http.get("/topics/orders/config").status == 403
    assert alice.kafka.call("InitProducerId", 4, TransactionalId=None)["ErrorCode"] == NONE
    admin.allow("*", "Read", "topic", "order*")
    assert (rights(admin, alice), rights(admin, alice, "orders2")) == ("RWD", "RD")
    assert admin.remove("orders") == admin.remove("order") == 1
    assert rights(admin, alice) == ""
    assert alice.kafka.call("InitProducerId", 4, TransactionalId=None)["ErrorCode"] == NO_CLUSTER


def test_a_deny_overrides_allows_and_grants_but_not_an_admin(admin):
    alice = admin.add_user("alice", "write:*")
    admin.allow("alice", "All", "topic", "orders")
    admin.deny("*", "Read", "topic", "orders")
    assert (rights(admin, alice), rights(admin, admin)) == ("WD", "RWD")
    admin.deny("alice", "All", "topic", "*")
    assert rights(admin, alice) == rights(admin, alice, "orders2") == ""


def test_hosts_are_matched_by_address_and_network(admin):
    alice = admin.add_user("alice")
    for host in ("127.0.0.2", "10.0.0.0/8", "localhost", "::1"):
        admin.allow("alice", "Read", "topic", "orders", host=host)
        admin.deny("alice", "All", "topic", "orders", host=host)
    assert rights(admin, alice) == ""
    admin.allow("alice", "Read", "topic", "orders", host="127.0.0.1")
    assert rights(admin, alice) == "RD"
    admin.deny("alice", "Read", "topic", "orders", host="127.0.0.0/30")
    assert rights(admin, alice) == "D"


def test_a_shared_name_matches_deny_but_no_allow(admin):
    first = admin.add_user("alice")
    rotated = admin.add_user("alice", replaces=first.key_id)
    other = admin.add_user("alice", "write:orders2")
    admin.allow("alice", "Read", "topic", "orders")
    admin.deny("alice", "Write", "topic", "orders2")
    assert (rights(admin, first), rights(admin, other, "orders2")) == ("", "RD")
    admin.allow(first.key_id, "Write", "topic", "orders")
    assert (rights(admin, first), rights(admin, admin.add_user(first.key_id))) == ("WD", "")
    admin.http.delete(f"/admin/keys/{other.key_id}")
    assert (rights(admin, first), rights(admin, rotated)) == ("RWD", "RD")


def test_topics_are_managed_through_acls(admin):
    app = admin.add_user("app")

    def create(name):
        topic = {"Name": name, "NumPartitions": 1, "ReplicationFactor": -1}
        return agreed(kafka_permits(app.kafka.call("CreateTopics", 7, Topics=[topic])["Topics"][0]),
                      http_permits(app.http.post("/topics", {"name": name + "2", "partitions": 1})))

    def delete(name):
        answer = app.kafka.call("DeleteTopics", 5, TopicNames=[name])
        return agreed(kafka_permits(answer["Responses"][0]),
                      http_permits(app.http.delete(f"/topics/{name}2")))

    admin.allow("app", "Create", "topic", "app-*")
    assert (create("app-a"), create("other"), delete("app-a")) == (True, False, False)
    assert app.http.put("/topics/app-a/config", {"retention_ms": 1000}).status == 403
    admin.allow("app", "All", "topic", "app-*")
    assert app.http.put("/topics/app-a/config", {"retention_ms": 1000}).status == 200
    assert (delete("app-a"), delete("orders")) == (True, False)
    admin.allow("app", "Create")
    admin.deny("app", "Create", "topic", "secret*")
    assert (create("other"), create("secret")) == (True, False)


def test_a_deny_filters_lists_metrics_and_subjects(admin):
    alice = admin.add_user("alice", "read:*")
    ids = [admin.http.post(f"/subjects/{topic}-value/versions", {"schema": f'"{kind}"'}).json["id"]
           for topic, kind in (("orders", "int"), ("orders2", "long"))]
    assert commits(admin, alice, "g")
    assert 'topic="orders"' in alice.http.get("/metrics").body.decode()
    admin.deny("alice", "All", "topic", "orders")
    assert [row["name"] for row in alice.http.get("/topics").json["topics"]] == ["orders2"]
    assert [row["Name"] for row in alice.kafka.call("Metadata", 9, Topics=None)["Topics"]] == [
        "orders2"]
    metrics = alice.http.get("/metrics").body.decode()
    assert 'topic="orders"' not in metrics and 'topic="orders2"' in metrics
    assert alice.http.get("/groups/g/offsets").json == {"offsets": {}}
    assert alice.http.get("/subjects").json == ["orders2-value"]
    assert alice.http.get("/subjects/orders-value/versions").status == 403
    assert [alice.http.get(f"/schemas/ids/{number}").status == 200 for number in ids] == [
        False, True]
    admin.allow("bob", "Write", "topic", "orders")
    assert admin.add_user("bob").http.get("/subjects").json == ["orders-value"]


def test_a_denied_topic_is_not_revealed_by_a_reference_or_by_the_cluster_routes(admin):
    eve = admin.add_user("eve", "write:orders")
    secret = '{"type":"record","name":"R","fields":[{"name":"salary","type":"int"}]}'
    assert admin.http.post("/subjects/hr-value/versions", {"schema": secret}).status == 200
    assert admin.http.post("/subjects/orders-value/versions", {"schema": '"int"'}).status == 200
    admin.http.create_topic("hr")
    admin.allow("eve", "Describe")
    admin.allow("eve", "Read", "topic", "hr")
    probe = {"schema": '"R"', "references": [{"name": "R", "subject": "hr-value", "version": 1}]}

    def statuses():
        return (eve.http.post("/compatibility/subjects/orders-value/versions/1", probe).status,
                eve.http.get("/cluster/topics/hr").status)

    assert statuses() == (200, 200)
    admin.deny("eve", "All", "topic", "hr")
    assert statuses() == (403, 403)


def test_a_denied_subject_is_not_revealed_by_indirect_or_stored_references(admin):
    def record(name, field, kind, subject=None):
        fields = [{"name": field, "type": kind}]
        return {"schema": json.dumps({"type": "record", "name": name, "fields": fields}),
                "references": [{"name": kind, "subject": subject}] if subject else []}

    for subject, schema in {"hr-value": record("Pay", "salary", "int"),
                            "staff": record("Person", "pay", "Pay", "hr-value"),
                            "orders-value": record("Order", "by", "Person", "staff"),
                            "orders-key": record("Order", "by", "int")}.items():
        assert admin.http.post(f"/subjects/{subject}/versions", schema).status == 200
    eve = admin.add_user("eve", "write:orders")
    admin.allow("eve", "Alter")
    indirect, plain = record("Order", "by", "Person", "staff"), record("Order", "by", "int")

    def statuses():
        return [eve.http.post(path, body).status for path, body in (
            ("/compatibility/subjects/orders-key/versions/1", indirect),
            ("/compatibility/subjects/orders-value/versions", plain),
            ("/subjects/orders-value", indirect),
            ("/subjects/orders-key/versions", indirect),
            ("/subjects/orders-value/versions", plain),
            ("/subjects/hr-value/versions", plain),
            ("/schemas", {"subject": "orders-key", "type": "avro", **indirect}))]

    assert statuses() == [200, 200, 200, 409, 409, 409, 400]
    admin.deny("eve", "Read", "topic", "hr")
    assert statuses() == [403] * 7
    admin.broker.wait_for_event("audit", name="eve", operation="compatibility", status=403)
    assert eve.http.post("/compatibility/subjects/orders-key/versions", plain).json["is_compatible"]


def test_only_an_admin_creates_a_topic_that_hides_the_view_of_the_commits(admin):
    eve = admin.add_user("eve")
    admin.allow("eve", "Create", "topic", "*")
    assert [eve.http.post("/topics", {"name": name}).status
            for name in ("__consumer_offsets", "other")] == [403, 201]
    answer = eve.kafka.call("CreateTopics", 5, Topics=[
        {"Name": "__consumer_offsets", "NumPartitions": 1, "ReplicationFactor": -1}])
    assert answer["Topics"][0]["ErrorCode"] == NO_TOPIC


def test_a_waiting_read_gets_no_record_after_a_deny(admin):
    alice = admin.add_user("alice", "read:orders")
    access.send_fetch(alice.kafka, MinBytes=1, MaxWaitMs=600000)
    tail = admin.broker.raw()
    tail.send(f"GET /topics/orders/tail?partition=0&offset=0 HTTP/1.1\r\nHost: localhost\r\n"
              f"Connection: close\r\nX-Es-Key: {alice.secret}\r\n\r\n".encode())
    admin.deny("alice", "Read", "topic", "orders")
    admin.http.produce("orders", "confidential")
    (partition,) = alice.kafka.receive()["Responses"][0]["Partitions"]
    assert (partition["ErrorCode"], partition["Records"]) == (NO_TOPIC, b"")
    events = tail.read_to_end()
    assert b"an ACL denies" in events and b"confidential" not in events


# Groups and transactional ids


def test_a_group_is_open_to_its_owner_and_to_whom_an_acl_allows(admin):
    owner, guest, other = (admin.add_user(name, "read:orders") for name in ("o", "guest", "other"))
    assert commits(admin, owner, "owned") and not commits(admin, guest, "owned")
    admin.allow("guest", "Read", "group", "own*")
    assert [commits(admin, user, "owned") for user in (owner, guest, other)] == [True, True, False]
    assert guest.http.delete("/groups/owned").status == 403
    # The prefix is reserved, and neither the guest nor an admin claims a group under it.
    assert [commits(admin, user, "own2") for user in (other, guest, admin)] == [False, True, True]
    assert other.http.get("/groups/%6Fwn2/offsets").status == 403
    admin.remove("own")
    assert not commits(admin, other, "own2") and not commits(admin, guest, "own2")
    assert commits(admin, other, "own3")
    admin.deny("o", "All", "group", "owned")
    assert not commits(admin, owner, "owned") and listed_groups(owner) == []


def test_members_that_joined_through_an_acl_stay_apart(admin):
    alice, bob = (admin.add_user(name, "read:orders") for name in ("alice", "bob"))
    admin.allow("*", "Read", "group", "g")
    member = alice.http.post("/groups/g/join", {"topics": ["orders"]}).json
    assert bob.http.post("/groups/g/heartbeat", member).status == 403
    assert alice.http.post("/groups/g/heartbeat", member).json["status"] == "ok"


def test_a_lag_exporter_sees_every_group_and_reserves_none(admin):
    exporter, app = admin.add_user("exporter"), admin.add_user("app", "read:orders")
    admin.create(acl("exporter", "Describe", "group", "*"),
                 acl("exporter", "Describe", "topic", "*"),
                 acl("exporter", "Describe", "group", "app*"))
    assert commits(admin, app, "app") and listed_groups(exporter) == ["app"]
    assert stable_offset_of(exporter.kafka, "app", "orders") == (NONE, 0)
    assert exporter.http.get("/groups/app").json["lag"] == 0
    assert 'group="app"' in exporter.http.get("/metrics").body.decode()
    assert kafka_commit(exporter, "app")["ErrorCode"] != NONE and rights(admin, exporter) == "D"


def test_an_admin_who_resets_offsets_does_not_claim_the_group(admin):
    app = admin.add_user("app", "read:orders")
    assert kafka_commit(admin, "reset")["ErrorCode"] == NONE and http_commit(admin, "claimed")
    assert commits(admin, app, "reset") and not commits(admin, app, "claimed")


def test_a_pattern_subscribes_to_the_topics_that_acls_allow(admin):
    alice = admin.add_user("alice")
    admin.create(acl("alice", "Read", "group", "g"), acl("alice", "Read", "topic", "ord*"),
                 acl("alice", "All", "topic", "orders2", permission=DENY))
    member = Consumer(alice.kafka, SubscribedTopicNames=[], SubscribedTopicRegex=".*")
    for _ in attempts():
        if member.partitions:
            break
        assert member.beat() == NONE
    (described,) = admin.kafka.call("ConsumerGroupDescribe", 1, GroupIds=["g"])["Groups"]
    target = described["Members"][0]["TargetAssignment"]["TopicPartitions"]
    assert [topic["TopicName"] for topic in target] == ["orders"]


def test_a_transactional_id_is_open_to_its_owner_and_to_whom_an_acl_allows(admin):
    owner, guest, other = (admin.add_user(name, "write:orders") for name in ("o", "guest", "other"))
    assert (Producer(owner.kafka, "tx-1").code, Producer(guest.kafka, "tx-1").code) == (NONE, NO_ID)
    admin.allow("guest", "Write", "transactional_id", "tx-*")
    for user, name in ((guest, "tx-1"), (owner, "tx-1"), (guest, "tx-2")):
        Producer(user.kafka, name).run(True, "orders", "v")
    assert Producer(other.kafka, "tx-2").code == Producer(other.kafka, "tx-3").code == NO_ID
    listed = guest.kafka.call("ListTransactions", 0)["TransactionStates"]
    assert sorted(row["TransactionalId"] for row in listed) == ["tx-1", "tx-2"]
    producer = Producer(guest.kafka, "tx-2")
    admin.deny("guest", "Read", "group", "g")
    assert producer.send_offset("g", "orders", 1) == NO_GROUP
    admin.deny("guest", "Write", "transactional_id", "tx-2")
    assert (producer.send("orders", "v"), producer.end(True)) == (NO_ID, NO_ID)
    admin.remove("tx-")
    assert Producer(other.kafka, "tx-2").code == NO_ID
    assert Producer(other.kafka, "tx-3").code == NONE


def test_no_writer_can_fence_a_producer_whose_transactional_id_has_no_owner(admin):
    alice, eve = (admin.add_user(name, "write:orders") for name in ("alice", "eve"))
    admin.allow("alice", "Write", "transactional_id", "tx")
    producer = Producer(alice.kafka, "tx")
    forged = batch("v", producer_id=producer.id, epoch=32000, sequence=0)
    assert eve.kafka.produce("orders", forged)["ErrorCode"] == NO_TOPIC
    assert (producer.send("orders", "v"), producer.end(True)) == (NONE, NONE)


# The cluster


def test_no_acl_makes_an_admin(admin):
    ops = admin.add_user("ops")
    assert ops.http.post("/admin/run-retention").status == 403
    admin.create(acl("ops", "All"), acl("ops", "All", "topic", "*"))
    assert ops.http.post("/admin/run-retention").status == 200
    for method, path in (("GET", "/admin/keys"), ("POST", "/admin/keys"), ("POST", "/admin/backup"),
                         ("GET", "/kafka/trace")):
        assert ops.http.request(method, path).status == 403, path
    assert access.alter(ops.kafka, access.credential("bootstrap"), access.credential("new")) == [
        NO_CLUSTER, NONE]
    assert access.codes(access.create(ops.kafka, acl("new", "Read", "topic", "a"))) == [NONE]
    removed = access.delete(ops.kafka, PrincipalFilter="User:bootstrap")["MatchingAcls"]
    assert access.codes(removed) == [NO_CLUSTER]


def test_anonymous_has_only_what_acls_allow(make_broker):
    broker = make_broker("--auth", "required", "--listener",
                         "name=open,protocol=kafka,bind=127.0.0.1:0,auth=off")
    admin = Admin(broker)
    admin.http.create_topic("orders")
    anonymous = admin.add_user("ANONYMOUS", "write:*")
    anonymous.kafka = KafkaClient(broker.wait_for_event("listening", listener="open")["address"])
    assert anonymous.kafka.fetch("orders")["ErrorCode"] == NO_TOPIC
    admin.allow("ANONYMOUS", "All", "topic", "orders")
    assert anonymous.kafka.fetch("orders")["ErrorCode"] == NONE
    assert kafka_commit(anonymous, "g")["ErrorCode"] == NO_GROUP
    assert Producer(anonymous.kafka).code == NO_ID
    admin.allow("ANONYMOUS", "Read", "group", "g")
    assert kafka_commit(anonymous, "g")["ErrorCode"] == NONE
    anonymous.kafka.close()


def test_refusals_are_in_the_audit_trail(admin):
    alice = admin.add_user("alice")
    assert rights(admin, alice) == ""
    for operation, target in (("Fetch", "orders"), ("consume", "/topics/orders/consume"),
                              ("produce", "orders")):
        admin.broker.wait_for_event("audit", operation=operation, target=target, name="alice",
                                    key=alice.key_id, peer="127.0.0.1", status=403)


def test_ten_thousand_acls_survive_a_kill_and_a_snapshot(admin):
    alice = admin.add_user("alice")
    many = [acl("alice", "Read", "topic", f"some-other-topic-{i}") for i in range(9999)]
    assert admin.create(*many, acl("alice", "Write", "topic", "orders")) == {NONE}
    for end in (admin.broker.kill9, admin.broker.stop):
        end()
        admin = Admin(admin.broker.start())
        assert rights(admin, User(admin.broker, alice.secret)) == "WD"
    assert admin.remove("some-other-topic-9998") == 1


def test_acls_are_restored_from_a_backup_and_from_tiered_storage(make_broker, data_root):
    options = ("--tier", f"file://{data_root}/store", *QUICK)
    lost = make_broker(*options)
    access.create(lost.kafka(), acl("alice", "Read", "topic", "orders"))
    lost.esk("backup", data_root / "backup")
    lost.client().create_topic("last", **COLD)
    freeze(lost.client(), 0, 8, "last")
    until(lambda: any(b"last" in copy.read_bytes()
                      for copy in data_root.glob("store/*/catalogue.b")))
    lost.kill9()
    from_tier = make_broker(*options, start=False).start_recovered()
    from_backup = make_broker(data_dir=recover(make_broker, "--restore", data_root / "backup"))
    for restored in (from_tier, from_backup):
        assert access.listed(restored.kafka()) == [("alice", "orders", access.READ)]


def test_a_forwarded_request_is_decided_for_the_original_client(make_cluster):
    cluster = make_cluster(3, "--auth", "required")
    admin = Admin(cluster[1], cluster.admin_key)
    admin.http.create_topic("orders")
    secret = admin.add_user("alice").secret
    groups = [f"g{i}" for i in range(6)]
    assert admin.create(acl("alice", "Read", "topic", "orders", "127.0.0.1"),
                        acl("alice", "Read", "group", "g*", "127.0.0.1"),
                        acl("alice", "All", "group", "g0", "127.0.0.1", DENY)) == {NONE}
    for node in cluster:
        alice = User(node, secret)
        assert [http_commit(alice, group) for group in groups] == [False] + [True] * 5
        assert [row["group"] for row in alice.http.get("/groups").json["groups"]] == groups[1:]
