# SPDX-License-Identifier: Apache-2.0
"""Members of served groups, heartbeat by heartbeat, on top of harness.kafka."""
import uuid

from harness.kafka_errors import Errors
from harness.members import commit
from harness.waiting import until


def configure(kafka, group, **configs):
    """With "_" for the dots in their names; None deletes. The code."""
    edits = [{"Name": name.replace("_", "."), "Value": str(value),
              "ConfigOperation": int(value is None)} for name, value in configs.items()]
    return kafka.call("IncrementalAlterConfigs", 1, Resources=[
        {"ResourceType": 32, "ResourceName": group, "Configs": edits}])["Responses"][0]["ErrorCode"]


def describe(kafka, group="g", api="ConsumerGroupDescribe"):
    return kafka.call(api, 1, GroupIds=[group])["Groups"][0]


class Consumer:
    """Keywords are fields of its join. A heartbeat says that it has what it was told last."""

    API = "ConsumerGroupHeartbeat"

    def __init__(self, kafka, group="g", **fields):
        self.kafka, self.group, self.id, self.epoch = kafka, group, uuid.uuid4().hex, 0
        self.joining = {"RebalanceTimeoutMs": 60000, "SubscribedTopicNames": ["orders"]} | fields
        self.owned = {"TopicPartitions": [], "ActiveTasks": [], "StandbyTasks": [],
                      "WarmupTasks": []}

    def call(self, **fields):
        """A heartbeat whose answer it does not hear."""
        return self.kafka.call(self.API, 1, **{
            "GroupId": self.group, "MemberId": self.id, "MemberEpoch": self.epoch,
            "InstanceId": self.joining.get("InstanceId"), **self.owned,
            **(self.joining if self.epoch == 0 else {}), **fields})

    def beat(self, **fields):
        """The code."""
        self.answer = self.call(**fields)
        if self.answer["ErrorCode"] == Errors.NONE:
            self.epoch = self.answer["MemberEpoch"]
            told = self.answer.get("Assignment") or self.answer
            self.owned |= {name: told[name] for name in self.owned if told.get(name) is not None}
        return self.answer["ErrorCode"]

    @property
    def partitions(self):
        return sorted(p for topic in self.owned["TopicPartitions"] for p in topic["Partitions"])

    def commit(self, partition, epoch=None):
        return commit(self.kafka, self.group, {partition: 1}, MemberId=self.id,
                      GenerationIdOrMemberEpoch=epoch or self.epoch)[0]


class StreamsMember(Consumer):
    API = "StreamsGroupHeartbeat"

    def tasks(self, role="Active"):
        return {(tasks["SubtopologyId"], p) for tasks in self.owned[f"{role}Tasks"]
                for p in tasks["Partitions"]}

    @property
    def status(self):
        return {status["StatusCode"]: status["StatusDetail"] for status in self.answer["Status"]}


def settle(*members):
    def is_stable():
        for member in members:
            assert member.beat() == Errors.NONE, member.answer
        api = member.API.replace("Heartbeat", "Describe")
        return describe(member.kafka, member.group, api)["GroupState"] == "Stable"

    until(is_stable)
    return members
