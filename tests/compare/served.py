# SPDX-License-Identifier: Apache-2.0
"""Cases for consumer groups of KIP-848, streams groups and group configs. Kafka may assign some
heartbeats later and counts epochs otherwise, so members settle first, and epochs are marks."""
from compare.groups import await_coordinator, generation
from compare.records import at
from compare.session import pairs
from harness.served import Consumer, StreamsMember, settle

CONSUMER, STREAMS = Consumer.API, StreamsMember.API
GROUP = {"ResourceType": 32, "ResourceName": "~g"}


def settled(s, kind, **fields):
    """Returns its join, and the fields that name it in any API."""
    await_coordinator(s)
    s.call("IncrementalAlterConfigs", Resources=[GROUP | {"Configs": pairs(
        consumer_heartbeat_interval_ms="6000", streams_heartbeat_interval_ms="6000",
        consumer_assignment_interval_ms="0", streams_assignment_interval_ms="0",
        streams_initial_rebalance_delay_ms="0")}])
    member = kind(s.client, s.expand("~g"), **s.expand(fields))
    join = {"GroupId": "~g", "MemberId": "new"} | member.joining | member.owned
    member.id = "m"
    settle(member)
    return join, {"GroupId": "~g", "MemberId": "m", "MemberEpoch": member.epoch}


def case_consumer_groups(s):
    topic = s.topic(partitions=2)
    join, me = settled(s, Consumer, SubscribedTopicNames=["~t"], InstanceId="i", RackId="r")
    s.ask_all("at rest", CONSUMER, **me)
    s.ask("in full", CONSUMER, **join | me)
    s.ask_all("some", "ConsumerGroupDescribe", GroupIds=["~g", "~none", ""],
              IncludeAuthorizedOperations=True)
    s.ask("of consumers", "StreamsGroupDescribe", GroupIds=["~g"])
    s.keep_own(s.ask("by type", "ListGroups", TypesFilter=["Consumer"])["Groups"])
    for label, fields in {
        "no name": {"GroupId": ""}, "no id": {"MemberId": ""}, "instance in use": {},
        "no time-out": {"RebalanceTimeoutMs": -1}, "no topics": {"SubscribedTopicNames": None},
        "no partitions": {"TopicPartitions": None}, "assignor": {"ServerAssignor": "x"},
        "pattern": {"SubscribedTopicRegex": "[", "InstanceId": None}, "empty rack": {"RackId": ""},
    }.items():
        s.ask(label, CONSUMER, **join | fields)
    for label, fields in {
        "own": {}, "later epoch": {"MemberEpoch": 99}, "stranger": {"MemberId": "x"},
        "no group": {"GroupId": "~none"}, "other id": {"MemberId": "x", "InstanceId": "i"},
    }.items():
        who = me | fields
        s.ask(label, CONSUMER, **who)
        s.ask(label, "OffsetCommit", **who, **generation(who["MemberEpoch"]), Topics=at(topic))
        s.ask(label, "OffsetFetch", Groups=[who | {"Topics": at(topic)}])
    s.ask("no member", "OffsetCommit", GroupId="~g", Topics=at(topic))
    s.ask("with members", "OffsetDelete", GroupId="~g", Topics=at(topic))
    s.ask("with members", "DeleteGroups", GroupsNames=["~g"])
    s.ask("away", CONSUMER, **me | {"MemberEpoch": -2, "InstanceId": "i"})
    s.ask("away", "ConsumerGroupDescribe", GroupIds=["~g"])
    s.ask("successor", CONSUMER, **join)
    s.ask("by instance", "LeaveGroup", GroupId="~g", Members=[{"GroupInstanceId": "i"}])
    s.ask("gone", CONSUMER, **me | {"MemberEpoch": -1})
    s.ask("empty", "ConsumerGroupDescribe", GroupIds=["~g"])
    s.ask("empty", "DeleteGroups", GroupsNames=["~g"])


def case_streams_groups(s):
    def topology(**fields):
        return {"Topology": {"Subtopologies": [{
            "SubtopologyId": "0", "SourceTopics": ["~t"],
            "StateChangelogTopics": [{"Name": "~log"}]} | fields]}}

    s.topic(partitions=2)
    s.epoch = None  # a topology's is no leader epoch
    join, me = settled(s, StreamsMember, **topology(), ProcessId="p",
                       UserEndpoint={"Host": "h", "Port": 1}, ClientTags=[{"Key": "k"}])
    s.ask_all("at rest", STREAMS, **me, EndpointInformationEpoch=-1)
    s.ask_all("some", "StreamsGroupDescribe", GroupIds=["~g", "~none"],
              IncludeAuthorizedOperations=True, IncludeTopologyDescription=True)
    s.ask("of streams", "ConsumerGroupDescribe", GroupIds=["~g"])
    s.ask("of streams", "DescribeGroups", Groups=["~g"])
    s.ask("of streams", CONSUMER, **join)
    s.keep_own(s.ask("by type", "ListGroups", TypesFilter=["Streams"])["Groups"])
    for label, fields in {
        "no topology": {"Topology": None}, "no standbys": {"StandbyTasks": None},
        "other topology": topology(SubtopologyId="1"), "pattern": topology(SourceTopicRegex=["x"]),
        "changelog": topology(StateChangelogTopics=[{"Name": "~log", "Partitions": 1}]),
    }.items():
        s.ask(label, STREAMS, **join | fields)
    for label, fields in {"later epoch": {"MemberEpoch": 99}, "stranger": {"MemberId": "x"},
                          "leaves": {"MemberEpoch": -1}}.items():
        s.ask(label, STREAMS, **me | fields)


def case_group_configs(s):
    for label, configs in {"good": pairs(streams_num_standby_replicas=" 1"),
                           "too many": pairs(streams_num_standby_replicas="3"),
                           "word": pairs(share_isolation_level="x"),
                           "unknown": pairs(nothing="1")}.items():
        s.ask(label, "IncrementalAlterConfigs", Resources=[GROUP | {"Configs": configs}])
    s.ask("of a group", "DescribeConfigs", Resources=[GROUP | {"ConfigurationKeys": [
        "consumer.session.timeout.ms", "consumer.heartbeat.interval.ms",
        "streams.num.standby.replicas", "share.auto.offset.reset"]}])
