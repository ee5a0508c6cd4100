# SPDX-License-Identifier: Apache-2.0
"""A group without an owner can be used only by a key that reads all of its topics. To move or
delete it, a key needs an ACL, even after it has claimed the group."""
import pytest
from kafka_access_test import log_in

from harness.access import Admin
from harness.kafka_errors import Errors


def key_for(broker, *topics, **fields):
    grants = [{"action": "read", "topic_prefix": topic} for topic in topics]
    return broker.admin().post("/admin/keys", {"name": "reader", "acls": grants} | fields).json


def commit(client, group, topic):
    return client.post(f"/groups/{group}/commit", {"topic": topic, "partition": 0, "offset": 0})


@pytest.fixture
def guarded(broker, client):
    """Its groups were made while authentication was off."""
    for topic in ("a", "b", "other"):
        client.create_topic(topic)
    for topic in ("a", "b"):
        assert commit(client, "committed", topic).status == 200
    assert client.post("/groups/subscribed/join", {"topics": ["a", "b"]}).status == 200
    for topic in ("a", "b"):
        assert client.post("/groups/queue/take", {"topic": topic}).status == 200
    return broker.restart("--auth", "required", "--coord-member-timeout", "10m")


def test_a_key_that_lacks_one_topic_can_neither_take_nor_delete_the_group(guarded):
    secret = key_for(guarded, "a", "other")["secret"]
    partial, kafka = guarded.client(key=secret), guarded.kafka()
    log_in(kafka, secret)
    for group in ("committed", "subscribed", "queue"):
        answers = [commit(partial, group, "a"), partial.delete(f"/groups/{group}"),
                   partial.post(f"/groups/{group}/join", {"topics": ["other"]}),
                   partial.post(f"/groups/{group}/take", {"topic": "a"}),
                   partial.get(f"/groups/{group}/offsets")]
        for answer in answers:
            assert answer.status == 403 and "no owner" in answer.error
        deleted = kafka.call("DeleteGroups", 2, GroupsNames=[group])["Results"][0]
        joined = kafka.call("JoinGroup", 3, GroupId=group, SessionTimeoutMs=30000,
                            ProtocolType="consumer", Protocols=[{"Name": "range"}])
        assert deleted["ErrorCode"] == joined["ErrorCode"] == Errors.GROUP_AUTHORIZATION_FAILED
    assert commit(partial, "its-own", "a").status == 200

    rightful = guarded.client(key=key_for(guarded, "a", "b")["secret"])
    assert commit(rightful, "subscribed", "a").status == 200
    assert rightful.post("/groups/queue/take", {"topic": "a"}).status == 403


def test_a_replacing_key_does_not_borrow_the_grants_of_the_old_one(guarded):
    old = key_for(guarded, "a", "b")
    narrow = guarded.client(key=key_for(guarded, "other", replaces=old["key_id"])["secret"])
    assert commit(narrow, "committed", "other").status == 403
    assert guarded.admin().delete("/groups/committed").status == 200


def test_only_its_creator_an_admin_or_an_acl_moves_or_deletes_a_group(guarded):
    def rights(client, group):
        described = client.get(f"/groups/{group}").json
        return described["may_move"], described["may_delete"]

    def assert_refused():
        client, kafka = guarded.client(key=secret), log_in(guarded.kafka(), secret)
        assert rights(client, "committed") == (False, False)
        for group, reason in ("committed", "did not create"), ("workers", "has no owner"):
            for answer in (client.post(f"/groups/{group}/seek", {"to": "end", "topic": "a"}),
                           client.delete(f"/groups/{group}/offsets/a"),
                           client.delete(f"/groups/{group}")):
                assert answer.status == 403 and reason in answer.error
        topic = {"TopicName": "a", "Partitions": [{"StartOffset": 2}]}
        assert {answer["ErrorCode"] for answer in (
            kafka.call("DeleteGroups", 2, GroupsNames=["committed"])["Results"][0],
            kafka.call("OffsetDelete", 0, GroupId="committed",
                       Topics=[{"Name": "a", "Partitions": [{}]}]),
            kafka.call("AlterShareGroupOffsets", 0, GroupId="workers", Topics=[topic]),
            kafka.call("DeleteShareGroupOffsets", 0, GroupId="workers", Topics=[{"TopicName": "a"}])
        )} == {Errors.GROUP_AUTHORIZATION_FAILED}

    assert guarded.admin().put("/groups/workers/queue", {"topic": "a"}).status == 200
    guarded.admin().produce("a", "job", "job")
    secret = key_for(guarded, "a", "b")["secret"]
    assert_refused()
    reader = guarded.client(key=secret)
    assert commit(reader, "committed", "a").status == 200
    guarded.restart("--auth", "required")
    assert_refused()

    reader = guarded.client(key=secret)
    seek = {"to": "end", "topic": "a"}
    assert reader.post("/groups/own/seek", seek | {"create": True}).status == 200
    assert rights(reader, "own") == (True, True)
    assert reader.post("/groups/own/seek", seek | {"to": "start"}).status == 200
    assert [reader.delete("/groups/own").status for _ in range(2)] == [200, 404]
    admin = Admin(guarded)
    admin.allow("reader", "Read", "group", "committed")
    assert rights(reader, "committed") == (True, False)
    assert reader.post("/groups/committed/seek", seek).status == 200
    assert reader.delete("/groups/committed").status == 403
    admin.allow("reader", "Delete", "group", "committed")
    assert reader.delete("/groups/committed").status == 200
