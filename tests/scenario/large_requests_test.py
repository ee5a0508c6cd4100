# SPDX-License-Identifier: Apache-2.0
"""Requests that are too large for one iteration of an event loop get complete responses."""
import socket

from harness.access import ANY, Admin, acl
from harness.kafka import batch
from harness.kafka_errors import Errors

NAMES = [f"t{i}" for i in range(4100)]


def test_kafka_requests_with_many_entries_are_answered_in_order(broker, client):
    client.create_topic(NAMES[-1], retention_ms=1234)
    kafka = broker.kafka()
    unknown = [Errors.UNKNOWN_TOPIC_OR_PARTITION] * (len(NAMES) - 1)
    topics = kafka.call("Metadata", 4, Topics=[{"Name": name} for name in NAMES],
                        AllowAutoTopicCreation=False)["Topics"]
    assert [(each["Name"], each["ErrorCode"]) for each in topics] == list(
        zip(NAMES, [*unknown, Errors.NONE], strict=True))
    results = kafka.call("DescribeConfigs", 2, Resources=[
        {"ResourceType": 2, "ResourceName": name, "ConfigurationKeys": ["retention.ms"]}
        for name in NAMES])["Results"]
    assert [each["ErrorCode"] for each in results] == [*unknown, Errors.NONE]
    assert results[-1]["Configs"][0]["Value"] == "1234"
    found = kafka.call("FindCoordinator", 4, CoordinatorKeys=NAMES)["Coordinators"]
    assert [(each["Key"], each["ErrorCode"]) for each in found] == [(name, 0) for name in NAMES]


def test_offsets_of_many_topics_are_checked_in_steps(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic(NAMES[-1])
    kafka = admin.add_user("ann", f"read:{NAMES[-1]}").kafka
    asked = [{"Name": name, "Partitions": [{"Timestamp": -1}]} for name in NAMES]
    asked[-1]["Partitions"] += 2 * [{"PartitionIndex": 1}]
    topics = kafka.call("ListOffsets", 1, ReplicaId=-1, Topics=asked)["Topics"]
    assert [row["ErrorCode"] for topic in topics for row in topic["Partitions"]] == [
        *[Errors.TOPIC_AUTHORIZATION_FAILED] * (len(NAMES) - 1), Errors.NONE,
        *[Errors.INVALID_REQUEST] * 2]


def test_a_produce_to_many_topics_is_not_overtaken_by_the_next(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic("mine")
    kafka = admin.add_user("ann", "write:mine").kafka
    names = [*NAMES * 5, "mine"]
    for asked in names, ["mine"]:
        kafka.send("Produce", 9, Acks=-1, TimeoutMs=30000, TopicData=[
            {"Name": name, "PartitionData": [{"Records": batch(b"v") if name == "mine" else b""}]}
            for name in asked])
    *refused, first = (topic["PartitionResponses"][0] for topic in kafka.receive()["Responses"])
    [second] = kafka.receive()["Responses"][0]["PartitionResponses"]
    assert [row["ErrorCode"] for row in refused] == (
        [Errors.TOPIC_AUTHORIZATION_FAILED] * (len(names) - 1))
    assert (first["BaseOffset"], second["BaseOffset"]) == (0, 1)


def test_a_long_deletion_of_groups_ends_when_its_client_leaves(broker):
    kafka = broker.kafka()
    kafka.send("DeleteGroups", 2, GroupsNames=NAMES * 10)
    kafka.raw.socket.shutdown(socket.SHUT_WR)
    codes = [each["ErrorCode"] for each in kafka.receive()["Results"]]
    assert (codes[1999], codes[-1]) == (Errors.GROUP_ID_NOT_FOUND, Errors.COORDINATOR_NOT_AVAILABLE)


def test_many_subjects_are_listed_in_order(client):
    client.post("/subjects/base/versions", {"schema": '{"type": "fixed", "name": "F", "size": 1}'})
    body = {"schema": '"F"', "references": [{"name": "F", "subject": "base", "version": 1}]}
    for name in NAMES[:300]:
        assert client.post(f"/subjects/{name}/versions", body).status == 200
    assert client.get("/subjects").json == sorted(["base", *NAMES[:300]])
    assert client.get("/subjects?offset=299").json == sorted(NAMES[:300])[-2:]
    assert client.get("/subjects/base/versions/1/referencedby").json == [2]


def test_many_filters_delete_exactly_their_acls(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    assert admin.create(*(acl(name, "Read", "topic", name) for name in NAMES)) == {Errors.NONE}
    admin.add_user("t1", "read:own")
    anything = {"ResourceTypeFilter": ANY, "PatternTypeFilter": ANY, "Operation": ANY,
                "PermissionType": ANY, "ResourceNameFilter": None, "PrincipalFilter": None,
                "HostFilter": None}
    results = admin.kafka.call("DeleteAcls", 3, Filters=[
        {**anything, "ResourceNameFilter": "t0"}, {**anything, "PrincipalFilter": "User:t1"},
        {**anything, "ResourceNameFilter": "t2", "PatternTypeFilter": 2},
        {**anything, "PrincipalFilter": "User:t0"}])["FilterResults"]
    assert [[row["ResourceName"] for row in each["MatchingAcls"]] for each in results] == [
        ["t0"], ["own", "t1"], ["t2"], ["t0"]]
    filters = [{"principal": f"User:{name}"} for name in NAMES[:1000]]
    assert len(admin.http.post("/admin/acls/delete", {"filters": filters}).json["acls"]) == 997
    admin.broker.restart()
    left = admin.broker.admin().get("/admin/acls?resource_type=topic").json["acls"]
    assert [each["resource_name"] for each in left] == sorted(NAMES[1000:])
