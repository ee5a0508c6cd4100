# SPDX-License-Identifier: Apache-2.0
"""Members of classic groups, call by call, on top of harness.kafka."""
import struct

from harness.kafka_errors import Errors
from harness.waiting import until


def text(value):
    return struct.pack(">h", len(value)) + value.encode()


def subscription(*topics):
    return struct.pack(">hi", 0, len(topics)) + b"".join(map(text, topics)) + struct.pack(">i", -1)


def assignment(**partitions):
    """assignment(orders=[0, 2])"""
    topics = (text(topic) + struct.pack(f">i{len(held)}i", len(held), *held)
              for topic, held in partitions.items())
    return struct.pack(">hi", 0, len(partitions)) + b"".join(topics) + struct.pack(">i", -1)


def commit(kafka, group, offsets, version=9, topic="orders", **fields):
    """offsets: partition -> offset, or -> fields. The partitions' codes."""
    partitions = [{"PartitionIndex": p} | (o if isinstance(o, dict) else {"CommittedOffset": o})
                  for p, o in offsets.items()]
    named = {"TopicId" if version >= 10 else "Name": topic, "Partitions": partitions}
    answer = kafka.call("OffsetCommit", version, GroupId=group, Topics=[named], **fields)
    codes = {p["PartitionIndex"]: p["ErrorCode"] for t in answer["Topics"] for p in t["Partitions"]}
    return [codes[p] for p in offsets]


def committed(kafka, group):
    """{(topic, partition): offset}"""
    answer = kafka.call("OffsetFetch", 7, GroupId=group, Topics=None)
    assert answer["ErrorCode"] == Errors.NONE, answer
    return {(t["Name"], p["PartitionIndex"]): p["CommittedOffset"]
            for t in answer["Topics"] for p in t["Partitions"]}


def describe(kafka, group, version=5, **fields):
    return kafka.call("DescribeGroups", version, Groups=[group], **fields)["Groups"][0]


class Member:
    """Remembers id and generation. Keywords are fields of its JoinGroup."""

    def __init__(self, kafka, group, instance=None, protocols=("range",), **fields):
        self.kafka = kafka
        self.group = group
        self.instance = instance
        self.id = ""
        self.generation = -1
        self.fields = {
            "SessionTimeoutMs": 60000, "RebalanceTimeoutMs": 60000, "ProtocolType": "consumer",
            "Protocols": [{"Name": name, "Metadata": subscription("orders")} for name in protocols],
        } | fields

    def identity(self):
        return {"GroupId": self.group, "MemberId": self.id, "GroupInstanceId": self.instance,
                "GenerationId": self.generation}

    def begin_join(self, version=None):
        """By default in a version in which a new member joins at once."""
        usual = 9 if self.instance or self.id else 3
        self.kafka.send("JoinGroup", usual if version is None else version,
                        **self.identity(), **self.fields)

    def end_join(self):
        answer = self.kafka.receive()
        if answer["ErrorCode"] in (Errors.NONE, Errors.MEMBER_ID_REQUIRED):
            self.id, self.generation = answer["MemberId"], answer["GenerationId"]
        return answer

    def join(self, version=None):
        self.begin_join(version)
        return self.end_join()

    def begin_sync(self, shares=None, version=3, **fields):
        given = [{"MemberId": who, "Assignment": what} for who, what in (shares or {}).items()]
        self.kafka.send("SyncGroup", version, **self.identity(), Assignments=given, **fields)

    def sync(self, shares=None, version=3, **fields):
        self.begin_sync(shares, version, **fields)
        return self.kafka.receive()

    def heartbeat(self, version=4, **fields):
        return self.kafka.call("Heartbeat", version, **self.identity() | fields)["ErrorCode"]

    def commit(self, offsets):
        return commit(self.kafka, self.group, offsets, MemberId=self.id,
                      GroupInstanceId=self.instance, GenerationIdOrMemberEpoch=self.generation)

    def leave(self, version=5):
        answer = self.kafka.call("LeaveGroup", version, **self.identity(),
                                 Members=[self.identity()])
        return answer["ErrorCode"] or answer.get("Members", [answer])[0]["ErrorCode"]


def settle(*members):
    """They join one by one; the first leads, and gives the i-th partition i of "orders"."""
    for count, newcomer in enumerate(members):
        newcomer.begin_join()
        for member in members[:count]:
            until(lambda member=member: member.heartbeat() == Errors.REBALANCE_IN_PROGRESS)
            member.begin_join()
        for member in members[:count + 1]:
            assert member.end_join()["ErrorCode"] == Errors.NONE
    shares = {member.id: assignment(orders=[i]) for i, member in enumerate(members)}
    for member in members:
        assert member.sync(shares)["Assignment"] == shares[member.id]
    return members
