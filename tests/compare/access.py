# SPDX-License-Identifier: Apache-2.0
"""Cases for versions, authentication, grants and quotas."""
import struct

from compare.records import at, data
from compare.session import new_topic, pairs, served
from compare.topics import named, resource
from harness.kafka import batch, frame

ACL = {"ResourceType": 2, "ResourceName": "~open", "ResourcePatternType": 4, "Host": "*",
       "Principal": "User:reader", "Operation": 3, "PermissionType": 3}
FILTER = {"ResourceTypeFilter": 2, "ResourceNameFilter": "~open", "PatternTypeFilter": 1,
          "PrincipalFilter": None, "HostFilter": None, "Operation": 1, "PermissionType": 1}


def case_versions(s):
    def ask(label, version=None, **fields):
        software = {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1"}
        answer = s.ask(label, "ApiVersions", version, **software | fields)
        answer["ApiKeys"] = [api for api in answer["ApiKeys"] if api["ApiKey"] in (3, 18)]
    for version in served("ApiVersions"):
        ask("plain", version)
    ask("bad software", ClientSoftwareName="a b")
    own = s.call("DescribeCluster")["ClusterId"]
    for label, (cluster, node) in {"this node": (own, 1), "other node": (own, 2),
                                   "other cluster": ("other", 1), "cluster alone": (own, -1),
                                   "node alone": (None, 1)}.items():
        ask(label, ClusterId=cluster, NodeId=node)
    for api in ("ApiVersions", "Metadata"):
        client, request = s.connect(), frame(api, served(api)[-1], {})
        client.raw.send(request[:6] + struct.pack(">h", 99) + request[8:])
        try:
            s.note(f"{api} v99", struct.unpack_from(">h", client.read_frame(), 4)[0])
        except ConnectionError:
            s.note(f"{api} v99", "closed")


def case_authentication(s):
    s.ask("too early", "Metadata", client=s.connect(None))
    s.ask("too early", "SaslAuthenticate", client=s.connect(None))
    for version in served("SaslHandshake"):
        for mechanism in ("PLAIN", "GSSAPI"):
            answer = s.ask(mechanism, "SaslHandshake", version, client=s.connect(None),
                           Mechanism=mechanism)
            answer["Mechanisms"] = "PLAIN" in answer["Mechanisms"]
    for version in served("SaslAuthenticate"):
        for label, password in (("right", s.side.passwords["admin"]), ("wrong", "wrong")):
            client = s.connect(None)
            client.call("SaslHandshake", 1, Mechanism="PLAIN")
            s.ask(label, "SaslAuthenticate", version, client=client,
                  AuthBytes=f"\0admin\0{password}")
    s.ask("again", "SaslAuthenticate", client=s.connect())


def case_acls(s):
    for version in served("CreateAcls"):
        s.ask("read", "CreateAcls", version, Creations=[ACL])
        s.ask("one", "DescribeAcls", version, **FILTER)
        s.ask("one", "DeleteAcls", version, Filters=[FILTER])
    s.ask("none", "DescribeAcls", **FILTER)
    s.ask("none", "DeleteAcls", Filters=[FILTER])
    s.ask("deny", "CreateAcls", Creations=[ACL | {"PermissionType": 2}])


def case_quotas_and_credentials(s):
    def entry(key="producer_byte_rate", value=1e9, **fields):
        return [{"Entity": [{"EntityType": "user", "EntityName": "reader"}],
                 "Ops": [{"Key": key, "Value": value} | fields]}]
    reader = [{"EntityType": "user", "Match": "reader"}]
    s.ask_all("set", "AlterClientQuotas", Entries=entry())
    s.ask_all("set", "DescribeClientQuotas", Components=reader)
    s.ask("unknown", "AlterClientQuotas", Entries=entry("colour"))
    for key in "request_percentage", "controller_mutation_rate", "colour":
        s.ask(f"{key} removed", "AlterClientQuotas", Entries=entry(key, Remove=True))
    s.ask("negative", "AlterClientQuotas", Entries=entry(value=-1))
    s.ask("removed", "AlterClientQuotas", Entries=entry(Remove=True))
    s.ask("removed", "DescribeClientQuotas", Components=reader)
    user = {"Name": "~u", "Mechanism": 1, "Iterations": 4096, "Salt": b"salt" * 4,
            "SaltedPassword": bytes(32)}
    s.ask("set", "AlterUserScramCredentials", Upsertions=[
        user, user | {"Name": "~few", "Iterations": 1}, user | {"Name": "~how", "Mechanism": 0}])
    s.ask("set", "DescribeUserScramCredentials", Users=named("~u", "~none", "~2", "~2"))
    s.ask("deleted", "AlterUserScramCredentials", Deletions=[user, user | {"Name": "~none"}])


def case_quotas_of_client_ids_and_defaults(s):
    def entry(entity, **fields):
        return {"Entity": [{"EntityType": kind, "EntityName": name} for kind, name in entity],
                "Ops": [{"Key": "consumer_byte_rate", "Value": 1e9} | fields]}

    def show(label, *components, strict=False):
        answer = s.ask(label, "DescribeClientQuotas", Strict=strict, Components=[
            {"EntityType": kind, "MatchType": how, "Match": name}
            for kind, how, name in components])
        for row in answer["Entries"]:
            row["Entity"].sort(key=str)
        answer["Entries"].sort(key=str)
    entities = ([("client-id", "~c")], [("client-id", None)], [("user", None)], [("user", "~u")],
                [("user", None), ("client-id", "~c")])
    s.call("AlterClientQuotas", Entries=[entry(entity) for entity in entities])
    for strict in False, True:
        show(f"all, {strict}", strict=strict)
        show(f"named, {strict}", ("client-id", 0, "~c"), strict=strict)
        show(f"default, {strict}", ("user", 1, None), strict=strict)
        show(f"any, {strict}", ("client-id", 2, None), strict=strict)
    show("both", ("user", 2, None), ("client-id", 0, "~c"))
    for label, entity in {"no entity": [], "no name": [("client-id", "")],
                          "other type": [("team", "x")]}.items():
        s.ask(label, "AlterClientQuotas", Entries=[entry(entity)])
    s.call("AlterClientQuotas", Entries=[entry(entity, Remove=True) for entity in entities])
    show("removed")


def case_delegation_tokens(s):
    for verb in "Create", "Renew", "Expire", "Describe":
        s.ask_all("switched off", f"{verb}DelegationToken", client=s.connect("reader"))
    s.ask("for another", "CreateDelegationToken", client=s.connect("reader"),
          OwnerPrincipalType="User", OwnerPrincipalName="other")
    s.ask("for a group", "CreateDelegationToken", client=s.connect("reader"),
          Renewers=[{"PrincipalType": "Group", "PrincipalName": "g"}])


def case_a_reader_is_refused(s):
    readable, closed = s.topic("~open"), s.topic("~closed")
    s.call("CreateAcls", Creations=[ACL])
    s.call("CreateAcls", Creations=[ACL | {"Operation": 10}])  # part of Esker's grant read
    reader, both = s.connect("reader"), at(readable) + at(closed)
    numbers = [readable | {"Partitions": [0]}]
    edits = {"Resources": [resource("~open", configs=pairs(flush_ms="1")), resource("1", 4)]}
    for api, fields in {
        "Metadata": {"Topics": named("~open", "~closed", "~none", "~open.new"),
                     "IncludeTopicAuthorizedOperations": True},
        "DescribeTopicPartitions": {"Topics": both},
        "DescribeCluster": {"IncludeClusterAuthorizedOperations": True},
        "CreateTopics": {"Topics": [new_topic("~open.new"), new_topic("~closed")]},
        "CreatePartitions": {"Topics": [readable | {"Count": 2, "Assignments": None}]},
        "DeleteTopics": {"Topics": [*named("~open", "~none"), closed | {"Name": None}]},
        "DescribeConfigs": {"Resources": [
            resource("~open", keys=["flush.ms"]), resource("~closed"), resource("1", 4)]},
        "AlterConfigs": edits, "IncrementalAlterConfigs": edits,
        "ElectLeaders": {"TopicPartitions": numbers},
        "AlterReplicaLogDirs": {"Dirs": [{"Path": "/none", "Topics": numbers}]},
        "Produce": data(readable, batch("a")), "InitProducerId": {"TransactionalId": None},
        "DescribeAcls": FILTER, "CreateAcls": {"Creations": [ACL]},
        "DeleteAcls": {"Filters": [FILTER]},
        "DeleteRecords": {"Topics": both},
        "ListConfigResources": {}, "DescribeQuorum": {}, "AlterPartitionReassignments": {},
        "ListPartitionReassignments": {}, "DescribeClientQuotas": {},
        "DescribeUserScramCredentials": {},
    }.items():
        s.ask("as a reader", api, client=reader, **fields)
    for api in ("Fetch", "ListOffsets", "OffsetForLeaderEpoch", "DescribeProducers"):
        s.ask("as a reader", api, client=reader, ReplicaId=-1, Topics=at(closed))
    s.ask_all("as a reader", "DescribeLogDirs", client=reader, Topics=None)
    s.keep_own(s.ask("all", "Metadata", client=reader, Topics=None)["Topics"])
    s.ask("by id", "Metadata", client=reader, Topics=[closed | {"Name": None}])
