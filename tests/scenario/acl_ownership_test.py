# SPDX-License-Identifier: Apache-2.0
"""Ownership does not undermine ACLs, and restrictions follow a user to its other credentials."""
import json

import pytest
from acl_enforcement_test import (
    NO_GROUP,
    NO_ID,
    NONE,
    commits,
    kafka_commit,
    listed_groups,
    rights,
)
from acl_tools_test import check

from harness import oidc
from harness.access import Admin, User
from harness.es01 import Es01Client, Es01Error
from harness.kafka import batch
from harness.logins import logged_in, set_password
from harness.served import Consumer
from harness.transactions import Producer

OPTIONS = ("--bind-binary", "127.0.0.1:0", "--group-initial-delay", "0ms")


@pytest.fixture
def admin(make_broker):
    admin = Admin(make_broker("--auth", "required", *OPTIONS))
    admin.http.create_topic("orders")
    return admin


def join_classic(user, group):
    fields = {"GroupId": group, "SessionTimeoutMs": 30000, "RebalanceTimeoutMs": 30000,
              "ProtocolType": "own", "Protocols": [{"Name": "range"}]}
    member = user.kafka.call("JoinGroup", 5, **fields)["MemberId"]
    return user.kafka.call("JoinGroup", 5, MemberId=member, **fields)["ErrorCode"]


def test_a_name_that_was_used_through_an_acl_cannot_be_claimed(admin):
    billing, eve = (admin.add_user(name, "write:orders") for name in ("billing", "eve"))
    admin.allow("billing", "Read", "group", "*")
    admin.allow("billing", "Write", "transactional_id", "*")
    producer = Producer(billing.kafka, "tx")
    assert commits(admin, billing, "committed") and join_classic(billing, "classic") == NONE
    assert billing.http.post("/groups/joined/join", {"topics": ["orders"]}).status == 200
    assert billing.http.post("/groups/queue/take", {"topic": "orders"}).status == 200
    assert Consumer(billing.kafka, SubscribedTopicNames=["orders"]).beat() == NONE
    assert producer.send_offset("staged", "orders", 0) == NONE

    def assert_refused(user):
        for group in ("committed", "classic", "joined", "queue", "g", "staged"):
            assert not commits(admin, user, group)
            assert user.http.delete(f"/groups/{group}").status == 403
        assert Producer(user.kafka, "tx").code == NO_ID

    assert_refused(eve)
    assert producer.end(True) == NONE
    assert admin.http.get("/admin/transactions/tx").json["key_id"] is None
    # The wildcard leaves new names to other keys, also a group that an admin has prepared.
    assert join_classic(eve, "new") == Producer(eve.kafka, "new").code == NONE
    assert kafka_commit(admin, "prepared")["ErrorCode"] == NONE and commits(admin, eve, "prepared")
    for name in ("group", "transactional_id"):
        admin.http.post("/admin/acls/delete", {"filters": [
            {"principal": "User:billing", "resource_type": name}]})
    admin = Admin(admin.broker.restart())
    billing = User(admin.broker, billing.secret)
    assert_refused(billing)
    assert check(admin.http, "billing", "read", "group", "committed").json["rule"] == "acls_only"
    assert admin.http.delete("/groups/committed").status == 200
    assert commits(admin, billing, "committed")


def test_ownerless_state_cannot_be_claimed_while_an_acl_allows_somebody(make_broker):
    broker = make_broker(*OPTIONS)
    broker.client().create_topic("orders")
    broker.client().post("/groups/old/commit", {"topic": "orders", "partition": 0, "offset": 0})
    assert Producer(broker.kafka(), "old").code == NONE
    admin = Admin(broker.restart("--auth", "required"))
    eve = admin.add_user("eve", "write:orders")
    admin.allow("billing", "Read", "group", "*")
    admin.allow("billing", "Write", "transactional_id", "*")
    assert not commits(admin, eve, "old") and eve.http.delete("/groups/old").status == 403
    assert Producer(eve.kafka, "old").code == NO_ID
    assert check(admin.http, "eve", "read", "group", "old").json["allowed"] is False
    assert admin.remove("*") == 2
    assert check(admin.http, "eve", "read", "group", "old").json["allowed"] is True
    assert commits(admin, eve, "old") and Producer(eve.kafka, "old").code == NONE


@pytest.mark.parametrize(("options", "environment"), [
    (["--strict-acls"], {}), ([], {"ESKER_STRICT_ACLS": "true"})])
def test_ownership_gives_no_right_with_strict_acls(admin, options, environment):
    app = admin.add_user("app", "write:orders")
    assert commits(admin, app, "owned") and Producer(app.kafka, "owned").code == NONE
    admin.broker.environment = environment
    admin = Admin(admin.broker.restart(*options))
    app = User(admin.broker, app.secret)
    for name in ("owned", "new"):
        assert not commits(admin, app, name) and join_classic(app, name) == NO_GROUP
        assert Producer(app.kafka, name).code == NO_ID
        assert app.http.get(f"/groups/{name}/config").status == 403
        assert check(admin.http, "app", "write", "transactional_id", name).json["allowed"] is False
    assert listed_groups(app) == app.kafka.call("ListTransactions", 0)["TransactionStates"] == []
    assert b'group="owned"' not in app.http.get("/metrics").body and rights(admin, app) == "RWD"
    admin.allow("app", "Read", "group", "owned")
    assert commits(admin, app, "owned") and app.http.delete("/groups/owned").status == 403


def test_a_deny_follows_a_key_through_its_rotations(admin):
    chain = [admin.add_user("name0", "write:orders")]
    for i in range(1, 5):
        chain.append(admin.add_user(f"name{i}", "write:orders", replaces=chain[-1].key_id))
        assert admin.http.delete(f"/admin/keys/{chain[-2].key_id}").status == 200
    admin.http.create_topic("other")
    admin.deny(chain[1].key_id, "Write", "topic", "orders")
    admin.deny("name2", "Read", "topic", "orders")
    admin.allow(chain[3].key_id, "Read", "topic", "other")
    assert (rights(admin, chain[-1]), rights(admin, chain[-1], "other")) == ("D", "")
    for end in (admin.broker.kill9, admin.broker.stop):
        end()
        admin = Admin(admin.broker.start())
        assert rights(admin, User(admin.broker, chain[-1].secret)) == "D"


def test_a_token_shares_the_quota_of_the_password_user_with_its_name(make_broker, tmp_path):
    (tmp_path / "keys").write_text(json.dumps({"keys": [oidc.public_jwk("first")]}))
    admin = Admin(make_broker(*oidc.options(tmp_path / "keys"), *OPTIONS))
    broker, token, large = admin.broker, oidc.token("ann"), "x" * 10000
    admin.http.create_topic("orders")
    admin.allow("*", "All", "topic", "orders")
    http, kafka = broker.client(key=token), logged_in(broker.kafka(), token)
    http.produce("orders", large)
    set_password(admin.kafka, "ann", "a-long-one")
    admin.kafka.call("AlterClientQuotas", 1, Entries=[{
        "Entity": [{"EntityType": "user", "EntityName": "ann"}],
        "Ops": [{"Key": f"{side}_byte_rate", "Value": 10} for side in ("producer", "consumer")]}])
    assert http.post("/topics/orders/produce", {"records": [{"value": large}]}).status == 413
    assert [http.get("/topics/orders/consume?partition=0&offset=0").status for _ in "12"] == [
        200, 429]
    with Es01Client(broker.door("binary"), token=token.encode()) as binary, \
            pytest.raises(Es01Error, match="quota"):
        binary.produce("orders", large)
    assert kafka.call("Produce", 9, Acks=1, TimeoutMs=30000, TopicData=[
        {"Name": "orders", "PartitionData": [{"Records": batch(large)}]}])["ThrottleTimeMs"] > 0
    broker.client(key=oidc.token("bob")).produce("orders", large)
