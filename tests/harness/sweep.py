# SPDX-License-Identifier: Apache-2.0
"""Fills a broker to its limits, and makes the largest requests for every route and Kafka API."""
import json
import socket
import struct
import tomllib

from harness import kafka
from harness.access import Admin
from harness.broker import ROOT
from harness.kafka_errors import Errors

OPTIONS = ("--auth", "required", "--shards", "2", "--memory", "256MiB")
TOPICS, WIDE_PARTITIONS, GROUPS, USERS, ACLS, SUBJECTS = 16000, 10000, 30000, 9900, 99900, 20000
SETTINGS_MAX = 10000  # For quotas, and for groups with settings.
ENTRIES = 199000  # One Kafka request may have 200,000.
NAME, NUMBER = "@@@@@@", 0x40414243  # Each copy of a repeated entry has its own number here.


def name_of(number):
    """Topics, groups, users, subjects and transactional ids all have these names."""
    return f"{'nop'[number // 100000]}{number % 100000:05}"


class Repeated:
    """An array of `count` copies of one entry, which is encoded only once."""

    def __init__(self, entry, count, first=0):
        self.entry, self.numbers = entry, range(first, first + count)


class Codec(kafka.Codec):
    def write(self, field, kind, value):
        if not isinstance(value, Repeated):
            return super().write(field, kind, value)
        count, entry = len(value.numbers), self.write(field, kind[2:], value.entry)
        name, number = NAME.encode(), struct.pack(">i", NUMBER)
        head = kafka.uvarint(count + 1) if self.flexible else struct.pack(">i", count)
        return head + b"".join(
            entry.replace(name, name_of(i).encode()).replace(number, struct.pack(">i", i))
            for i in value.numbers)


def send(client, api, version, fields):
    """Returns the size of the response, or None if the broker closes the connection instead."""
    codec = Codec(api, "request", version)
    data = struct.pack(">hhih", codec.root["apiKey"], version, 0, 0) + b"\0" * codec.flexible
    data += codec.write_struct(codec.root, fields)
    try:
        client.raw.send(struct.pack(">i", len(data)) + data)
        if api == "WriteTxnMarkers":  # It would write every marker, but now refuses the rest.
            client.raw.socket.shutdown(socket.SHUT_WR)
        return len(client.read_frame())
    except ConnectionError:
        return None


def fill(broker):
    """Returns the secret of a user who may do everything, but only through ACLs."""
    admin = Admin(broker)

    def repeat(api, version, array, entry, total, step):
        for first in range(0, total, step):
            entries = Repeated(entry, min(step, total - first), first)
            assert send(admin.kafka, api, version, {array: entries, "TimeoutMs": 60000})

    admin.http.create_topic("wide", WIDE_PARTITIONS)
    repeat("CreateTopics", 5, "Topics", {"Name": NAME, "NumPartitions": 1, "ReplicationFactor": 1},
           TOPICS, 2000)
    repeat("AlterUserScramCredentials", 0, "Upsertions", {
        "Name": NAME, "Mechanism": 1, "Iterations": 4096, "Salt": b"s",
        "SaltedPassword": bytes(32)}, USERS, 2000)
    repeat("CreateAcls", 3, "Creations", {
        "ResourceType": 2, "ResourceName": NAME, "ResourcePatternType": 3, "Host": "*",
        "Principal": "User:" + NAME, "Operation": 3, "PermissionType": 3}, ACLS, 10000)
    repeat("AlterClientQuotas", 1, "Entries", {
        "Entity": [{"EntityType": "client-id", "EntityName": NAME}],
        "Ops": [{"Key": "producer_byte_rate", "Value": 1e9}]}, SETTINGS_MAX, 2000)
    repeat("IncrementalAlterConfigs", 1, "Resources", {
        "ResourceType": 32, "ResourceName": NAME,
        "Configs": [{"Name": "share.delivery.count.limit", "Value": "4"}]}, SETTINGS_MAX, 2000)
    for first in range(0, GROUPS, 100):
        for i in range(first, first + 100):
            admin.kafka.send("OffsetCommit", 7, GroupId=name_of(i), GenerationIdOrMemberEpoch=-1,
                             Topics=[{"Name": name_of(i % TOPICS), "Partitions": [{}]}])
            admin.kafka.send("InitProducerId", 1, TransactionalId=name_of(i),
                             TransactionTimeoutMs=60000, ProducerId=-1, ProducerEpoch=-1)
        for _ in range(200):
            admin.kafka.read_frame()
    send(admin.kafka, "OffsetCommit", 7, {
        "GroupId": "wide", "GenerationIdOrMemberEpoch": -1, "Topics": [
            {"Name": "wide", "Partitions": Repeated({"PartitionIndex": NUMBER}, WIDE_PARTITIONS)}]})
    fill_registry(admin.http)
    user = admin.add_user("tenant")
    acls = [{"permission": "allow", "principal": "User:tenant", "operation": "all",
             "resource_type": kind, "resource_name": "kafka-cluster" if kind == "cluster" else "*"}
            for kind in ("topic", "group", "transactional_id", "subject", "cluster")]
    assert admin.http.post("/admin/acls", {"acls": acls}).status == 200
    return user.secret


def fill_registry(http):
    """All subjects reference the subject "wide"."""
    assert http.post("/subjects/wide/versions", {"schema": json.dumps(
        {"type": "fixed", "name": "W", "size": 1})}).status == 200
    for i in range(SUBJECTS):
        schema = {"type": "record", "name": name_of(i), "doc": "x" * 3100,
                  "fields": [{"name": "w", "type": "W"}]}
        assert http.post(f"/subjects/{name_of(i)}/versions", {
            "schema": json.dumps(schema),
            "references": [{"name": "W", "subject": "wide", "version": 1}]}).status == 200


def http_requests():
    """Yields (method, path, body) for each route, with the example of its description."""
    described = {}
    for path in (ROOT / "definitions/openapi").glob("*.toml"):
        described |= tomllib.loads(path.read_text()).get("operation", {})
    routes = tomllib.loads((ROOT / "definitions/routes.toml").read_text())["route"]
    for route in sorted(routes, key=lambda each: (each["method"] != "GET",
                                                  each["method"] == "DELETE")):
        # Two responses never end, and a mirror would connect to the address in its example.
        if route["operation"] in ("tail", "trace", "mirror_create"):
            continue
        path = "/".join(part if ":" not in part else "0" if part in (":partition", ":offset")
                        else "1" if part in (":id", ":version", ":node") else "wide"
                        for part in route["path"].split("/"))
        example = json.dumps(described[route["operation"]].get("example", {}))
        yield route["method"], path, example.replace("orders", "wide") if route["body"] else None


def array_paths(codec, owner):
    for field in codec.fields(owner)[0]:
        if field["type"].startswith("[]"):
            yield (field["name"],)
            if field["type"][2].isupper():
                yield from ((field["name"], *rest) for rest in array_paths(codec, field))


SETTINGS = {"ResourceType": 2, "Acks": 1, "ReplicaId": -1, "Timestamp": -1, "MaxBytes": 1 << 20,
            "GenerationIdOrMemberEpoch": -1, "CurrentLeaderEpoch": -1, "PartitionMaxBytes": 1000,
            "MemberId": "", "GroupInstanceId": None, "TimeoutMs": 1000, "NumPartitions": 1,
            "ReplicationFactor": 1, "Count": 1, "ValidateOnly": True, "SessionTimeoutMs": 10000,
            "ResourceTypeFilter": 1, "PatternTypeFilter": 1, "Operation": 3, "PermissionType": 3,
            "ResponsePartitionLimit": 1 << 30, "DurationFilter": -1, "MemberEpoch": 0}


def value_of(codec, owner, path, count, is_repeated=False):
    """Repeats the array at `path`. Its entries have distinct names and partitions, and all other
    entries name the topic or group "wide"."""
    def simple(name, kind, varies):
        if kind == "string":
            return NAME if varies else "wide"
        is_partition = "Partition" in name or name == "Index"
        return NUMBER if varies and kind == "int32" and is_partition else None

    values = {}
    fields = codec.fields(owner)[0]
    for field in fields:
        name, kind = field["name"], field["type"]
        if name in SETTINGS:
            values[name] = SETTINGS[name]
        elif kind.startswith("[]"):
            is_target = path == (name,)
            if path[:1] != (name,) and (field.get("nullableVersions") or not path and not count):
                values[name] = None if kafka.within(field.get("nullableVersions"),
                                                    codec.version) else []
                continue
            entry = (value_of(codec, field, path[1:] if path[:1] == (name,) else (), count,
                              is_target) if kind[2].isupper()
                     else simple(name, kind[2:], is_target)
                     or codec.default({"type": kind[2:]}))
            # Each deletion takes a round of its own, so only the last hundred topics are named.
            first = TOPICS - 100 if name == "TopicNames" else 0
            values[name] = Repeated(entry, count, first) if is_target else [entry]
        elif value := simple(name, kind, is_repeated):
            values[name] = value
    return values


def kafka_requests(client):
    """Yields (api, version, label, make). make(count) returns the request's fields. APIs that
    delete come last."""
    listed = client.call("ApiVersions", 3, ClientSoftwareName="a", ClientSoftwareVersion="1")
    assert listed["ErrorCode"] == Errors.NONE
    served = {each["ApiKey"]: each for each in listed["ApiKeys"]}
    names = sorted(path.stem for path in (kafka.DEFINITIONS / "api").glob("*.json"))
    for api in sorted(names, key=lambda each: "Delete" in each):
        span = served.get(kafka.definitions(api)[0].get("apiKey"))
        if span is None or api.startswith("Sasl"):
            continue
        codecs = [Codec(api, "request", version) for version in kafka.versions(api)
                  if span["MinVersion"] <= version <= span["MaxVersion"]]
        by_name = [each for each in codecs if not has_uuid(each, each.root)]
        codec = (by_name or codecs)[-1]
        for path in [(), *array_paths(codec, codec.root)]:
            yield api, codec.version, ".".join(path), (
                lambda count, codec=codec, path=path:
                value_of(codec, codec.root, path, count if path else 0))


def has_uuid(codec, owner):
    return any(field["type"] == "uuid" or
               field["type"].removeprefix("[]")[0].isupper() and has_uuid(codec, field)
               for field in codec.fields(owner)[0])


def send_largest(connect, api, version, make):
    """Sends the most entries that the broker accepts. Returns their number and the response's
    size."""
    for count in (ENTRIES, ENTRIES // 2, ENTRIES // 3, ENTRIES // 5, 10000, 1000):
        client = connect()
        size = send(client, api, version, make(count))
        client.close()
        if size is not None:
            return count, size
    return 0, None
