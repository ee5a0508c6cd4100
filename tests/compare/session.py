# SPDX-License-Identifier: Apache-2.0
"""A case talks to a broker through a Session, which writes the answers down in a form that is the
same from run to run: ids by the names that the case knows them by, lists by their items' names,
and a mark for what depends on the machine, the clock or a broker's own words."""
import secrets

from harness.kafka import batches, definitions, versions, within
from harness.waiting import until

# Kafka answers these before its broker knows of the change.
CHANGES = {"CreateTopics", "DeleteTopics", "CreatePartitions", "AlterConfigs", "CreateAcls",
           "IncrementalAlterConfigs", "DeleteAcls", "AlterClientQuotas",
           "AlterUserScramCredentials"}
# What names an item of a list.
NAMES = ("Name", "Topic", "TopicName", "ResourceName", "GroupId", "MemberId", "Key", "User",
         "TopicId", "PartitionIndex", "Partition", "PartitionId", "Index", "ApiKey")
# Of these it only counts whether they have a value.
VARYING = {"ClusterId", "Port", "LogDir", "TotalBytes", "UsableBytes", "Documentation", "SessionId",
           "ProducerId", "ProducerIdStart", "LogAppendTimeMs", "LastFetchTimestamp",
           "LastCaughtUpTimestamp", "TransactionStartTimeMs", "MemberEpoch", "GroupEpoch",
           "AssignmentEpoch", "EndpointInformationEpoch"}
WORDS = {"ErrorMessage", "BatchIndexErrorMessage"}


def served(api):
    """The versions that Kafka 4.4 has."""
    return [v for v in versions(api) if within(definitions(api)[0]["validVersions"], v)]


class Session:
    """In names, "~" stands for a prefix of this session's own."""

    def __init__(self, side):
        self.side = side
        self.clients = []
        self.client = self.connect()
        self.prefix = "x" + secrets.token_hex(3) + "."
        self.aliases = {bytes(16): None}
        self.epoch = None  # of a new partition
        self.later_epoch = None  # after a restart
        self.notes = {}

    def connect(self, user="admin"):
        self.clients.append(self.side.connect(user))
        return self.clients[-1]

    def restart(self):
        self.side.restart()
        self.client = self.connect()

    def expand(self, value):
        if isinstance(value, dict):
            return {name: self.expand(part) for name, part in value.items()}
        if isinstance(value, list):
            return [self.expand(part) for part in value]
        return value.replace("~", self.prefix) if isinstance(value, str) else value

    def send(self, client, api, version=None, **fields):
        client.send(api, served(api)[-1] if version is None else version, **self.expand(fields))

    def call(self, api, version=None, client=None, **fields):
        """The answer, or "closed"; without a version in the newest."""
        client = client or self.client
        try:
            self.send(client, api, version, **{"TimeoutMs": 30000, "timeoutMs": 30000} | fields)
            answer = client.receive()
        except ConnectionError:
            if client is self.client:
                self.client = self.connect()
            return "closed"
        if api in CHANGES:
            self.settle()
        return answer

    def note(self, label, value):
        assert label not in self.notes, label
        self.notes[label] = value
        return value

    def ask(self, label, api, version=None, **fields):
        """Calls, and writes the answer down."""
        label = f"{api} {label}" + ("" if version is None else f" v{version}")
        return self.note(label, self.call(api, version, **fields))

    def ask_all(self, label, api, **fields):
        return [self.ask(label, api, version, **fields) for version in served(api)]

    until = staticmethod(until)

    def settle(self):
        """Kafka's broker takes changes over in order: wait until it shows two later ones."""
        resource = {"ResourceType": 32, "ResourceName": "barrier"}
        name = "consumer.session.timeout.ms"
        for value in ("50001", "50002") if self.side.lags else ():
            self.client.call("IncrementalAlterConfigs", 1,
                             Resources=[resource | {"Configs": [{"Name": name, "Value": value}]}])
            self.until(lambda value=value: self.client.call(
                "DescribeConfigs", 4, Resources=[resource | {"ConfigurationKeys": [name]}]
            )["Results"][0]["Configs"][0]["Value"] == value)

    def topic(self, name="~t", partitions=1, **configs):
        """Makes it; returns the fields by which any version of any API names it."""
        made = self.call("CreateTopics", Topics=[new_topic(name, partitions, **configs)])
        uuid = made["Topics"][0]["TopicId"]
        self.aliases[uuid] = f"id of {name}"
        told = self.call("Metadata", Topics=[{"Name": name}], AllowAutoTopicCreation=False)
        self.epoch = told["Topics"][0]["Partitions"][0]["LeaderEpoch"]
        return {"Name": name, "Topic": name, "TopicId": uuid}

    def keep_own(self, items):
        """Takes what other sessions made out of a list."""
        items[:] = [item for item in items if self.prefix in str(item)]

    def plain(self, value, field=""):
        if isinstance(value, dict):
            if value.get("LeaderId") == 0 or value.get("StartOffset") == -1:  # 0 is no epoch there
                return {name: part for name, part in value.items() if name not in WORDS}
            return {name: self.plain(part, name) for name, part in value.items()
                    if name not in WORDS}
        if isinstance(value, list):
            return by_name([self.plain(part) for part in value])
        if field in VARYING:
            is_zero_none = value == 0 and not field.startswith("ProducerId")
            return value if value in (None, "", -1) or is_zero_none else "some"
        if field in ("LeaderEpoch", "Epoch", "leader_epoch") and value >= 0:
            return {self.epoch: "first", self.later_epoch: "later"}.get(value, value)
        if field == "Records" and value is not None:
            return self.plain([head | {"bytes": None} for head in batches(value)])
        if value in self.aliases:
            return self.aliases[value]
        if isinstance(value, bytes):
            return "some" if field.endswith("Id") else value.hex()
        return value.replace(self.prefix, "~") if isinstance(value, str) else value

    def finish(self):
        for client in self.clients:
            client.close()
        return {label: self.plain(answer) for label, answer in self.notes.items()}


def by_name(items):
    """Kafka's order is mostly that of a hash table."""
    named = {}
    for index, item in enumerate(items):
        if not isinstance(item, dict):
            return items
        key = next((name for name in NAMES if item.get(name) is not None), None)
        name = str(item.pop(key, index))
        while name in named:
            name += "'"
        named[name] = item
    return named or []


def pairs(**configs):
    """With "_" for the dots in their names."""
    return [{"Name": name.replace("_", "."), "Value": value} for name, value in configs.items()]


def new_topic(name, partitions=1, replicas=1, **configs):
    return {"Name": name, "NumPartitions": partitions, "ReplicationFactor": replicas,
            "Configs": pairs(**configs)}
