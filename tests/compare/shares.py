# SPDX-License-Identifier: Apache-2.0
"""Cases for share groups."""
from compare.groups import JOIN, await_coordinator
from compare.session import pairs
from harness.kafka import batch
from harness.queues import ACCEPT, REJECT, RELEASE, RENEW, verdicts

MEMBER = {"GroupId": "~g", "MemberId": "AAAAAAAAAAAAAAAAAAAAAg"}
OTHER = MEMBER | {"MemberId": "AAAAAAAAAAAAAAAAAAAAAw"}
FETCH = {"MaxRecords": 100, "BatchSize": 100, "MaxWaitMs": 20000, "MinBytes": 1}


def join(s):
    """Kafka assigns a while after the join. Returns the topic, and the member with its epoch."""
    await_coordinator(s)
    topic = s.topic()
    s.call("IncrementalAlterConfigs", Resources=[
        {"ResourceType": 32, "ResourceName": "~g",
         "Configs": pairs(share_auto_offset_reset="earliest")}])
    s.client.produce(s.expand("~t"), batch(*"abcdef"))
    member, told = MEMBER | {"MemberEpoch": 0}, {}

    def is_assigned():
        told.update(s.call("ShareGroupHeartbeat", **member, SubscribedTopicNames=["~t"]))
        member["MemberEpoch"] = told.pop("MemberEpoch")
        return told["Assignment"] and told["Assignment"]["TopicPartitions"]

    s.until(is_assigned)
    s.note("ShareGroupHeartbeat assigned", told)
    return topic, member


def describe(s, label):
    group = s.ask(label, "ShareGroupDescribe", GroupIds=["~g", "~none"],
                  IncludeAuthorizedOperations=True)["Groups"]
    for part in [*group, *(member for one in group for member in one["Members"])]:
        for name in ("GroupEpoch", "AssignmentEpoch", "MemberEpoch"):
            part.pop(name, None)


def case_share_members_and_offsets(s):
    _, member = join(s)
    for label, fields in {"future": {"MemberEpoch": 99}, "stranger": OTHER,
                          "stranger leaves": OTHER | {"MemberEpoch": -1},
                          "no topics": {"MemberEpoch": 0}, "no id": {"MemberId": ""},
                          "no group": {"GroupId": "~none"}}.items():
        s.ask(label, "ShareGroupHeartbeat", **member | fields)
    describe(s, "stable")
    s.keep_own(s.ask("shares", "ListGroups", TypesFilter=["share"])["Groups"])
    s.ask("a share group", "DescribeGroups", Groups=["~g"])
    s.ask("a share group", "JoinGroup", **JOIN)
    s.ask("a share group", "OffsetCommit", 9, GroupId="~g",
          Topics=[{"Name": "~t", "Partitions": [{}]}])
    moves = [{"TopicName": name, "Partitions": [{"StartOffset": 2}]} for name in ("~t", "~none")]
    named = [{"TopicName": name, "Partitions": [0]} for name in ("~t", "~none")]
    for api in ("AlterShareGroupOffsets", "DeleteShareGroupOffsets", "DeleteGroups"):
        s.ask("with a member", api, GroupId="~g", GroupsNames=["~g"], Topics=moves[:1])
    s.ask("leaves", "ShareGroupHeartbeat", **MEMBER, MemberEpoch=-1)
    describe(s, "empty")
    s.ask("empty", "AlterShareGroupOffsets", GroupId="~g", Topics=moves)
    s.ask("a share group", "OffsetFetch", 7, GroupId="~g", Topics=None)
    for label, topics in {"all": None, "named": named}.items():
        s.ask_all(label, "DescribeShareGroupOffsets",
                  Groups=[{"GroupId": name, "Topics": topics} for name in ("~g", "~none")])
    for label, name in {"empty": "~g", "again": "~g", "no group": "~none"}.items():
        s.ask(label, "DeleteShareGroupOffsets", GroupId=name, Topics=moves)
    s.ask("empty", "DeleteGroups", GroupsNames=["~g"])


def case_share_records(s):
    topic, _ = join(s)

    def ask(label, api, epoch, *batches, version=None, **fields):
        asked = [topic | {"Partitions": [{"AcknowledgementBatches": verdicts(*batches)}]}]
        s.ask(label, api, version, **MEMBER | FETCH | {"Topics": asked} | fields,
              ShareSessionEpoch=epoch)

    ask("no session", "ShareFetch", 1)
    ask("opens and acknowledges", "ShareFetch", 0, (0, 0, ACCEPT))
    ask("opens", "ShareAcknowledge", 0)
    ask("opens", "ShareFetch", 0, version=1)
    ask("wrong epoch", "ShareFetch", 5)
    ask("nothing new", "ShareFetch", 1, MaxWaitMs=0)
    steps = {"each its own": [(0, 2, ACCEPT, RELEASE, REJECT)], "below the start": [(0, 0, ACCEPT)],
             "twice": [(2, 3, ACCEPT)], "never fetched": [(9, 9, ACCEPT)],
             "descending": [(4, 4, ACCEPT), (3, 3, ACCEPT)], "unknown type": [(3, 3, 9)],
             "too few types": [(3, 5, ACCEPT, ACCEPT)], "unannounced renewal": [(3, 3, RENEW)]}
    for epoch, (label, batches) in enumerate(steps.items(), 2):
        ask(label, "ShareAcknowledge", epoch, *batches)
    ask("renewal", "ShareAcknowledge", 10, (3, 3, RENEW), IsRenewAck=True)
    ask("released", "ShareFetch", 11, (3, 3, ACCEPT))
    s.ask("in flight", "DescribeShareGroupOffsets", Groups=[{"GroupId": "~g", "Topics": None}])
    ask("closes", "ShareAcknowledge", -1, (1, 1, ACCEPT), version=1)
    ask("what was left", "ShareFetch", 0, **OTHER, MaxRecords=1, ShareAcquireMode=1)
    ask("unknown topic", "ShareFetch", 0, MaxWaitMs=0,
        Topics=[{"TopicId": b"u" * 16, "Partitions": [{}]}])
