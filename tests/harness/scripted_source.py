# SPDX-License-Identifier: Apache-2.0
"""A Kafka broker whose logs a test writes byte by byte, as the source of a mirror."""
import contextlib
import gzip
import io
import os
import socket
import struct
import threading
import zlib

from harness.kafka import Codec, batch, unpack
from harness.kafka_errors import Errors
from harness.waiting import attempts

APIS = {1: ("Fetch", 13), 2: ("ListOffsets", 7), 3: ("Metadata", 12), 9: ("OffsetFetch", 7),
        16: ("ListGroups", 4), 18: ("ApiVersions", 3), 23: ("OffsetForLeaderEpoch", 4),
        29: ("DescribeAcls", 3), 32: ("DescribeConfigs", 4)}
TRANSACTIONAL, CONTROL = 0x10, 0x20
BROKER = 4
UNKNOWN, DEFAULT_CONFIG = -1, 5  # Sources of a setting.
HUGE = b"a response with this value claims to have 1 GiB"
DEFAULTS = {"retention.ms": "-1", "cleanup.policy": "delete"}


def stored(offset, *records, **head):
    return batch(*records, **{"base_offset": offset, "leader_epoch": 0} | head)


def transactional(offset, producer, *records):
    return stored(offset, *records, attributes=TRANSACTIONAL, producer_id=producer, epoch=0,
                  sequence=0)


def marker(offset, producer, commits):
    return stored(offset, {"key": bytes([0, 0, 0, commits]), "value": bytes(6)},
                  attributes=TRANSACTIONAL | CONTROL, producer_id=producer, epoch=0)


def message(offset, magic, value, attributes=0, timestamp=5):
    """A message of format 0 or 1. A list of messages as the value is compressed."""
    if isinstance(value, list):
        value, attributes = gzip.compress(b"".join(value), mtime=0), attributes | 1
    body = bytes([magic, attributes]) + struct.pack(">q", timestamp) * magic
    body += struct.pack(">ii", -1, len(value)) + value
    return struct.pack(">qiI", offset, len(body) + 4, zlib.crc32(body)) + body


def end_of(data):
    return int.from_bytes(data[:8]) + 1 + (int.from_bytes(data[23:27]) if data[16] == 2 else 0)


class Log:
    """A topic with one partition. `aborted` lists (producer, first offset, marker's offset)."""

    def __init__(self, *batches, **members):
        self.batches, self.id, self.config = list(batches), os.urandom(16), {}
        self.start, self.least_end, self.stable, self.aborted = 0, 0, None, []
        self.epoch, self.epoch_end, self.error = 0, None, Errors.NONE
        self.response_bytes = 1 << 20  # A response may end inside any batch but the first.
        self.local_start = 0  # Fetches below it stay empty, as with slow tiered storage.
        self.config_error = Errors.NONE
        self.config_sources = {}
        vars(self).update(members)

    @property
    def end(self):
        return max(self.start, self.least_end, *map(end_of, self.batches[-1:]))

    def fetch(self, asked):
        offset, stable = asked["FetchOffset"], self.end if self.stable is None else self.stable
        if self.error or asked["CurrentLeaderEpoch"] not in (-1, self.epoch):
            return {"ErrorCode": self.error or Errors.FENCED_LEADER_EPOCH}
        if not self.start <= offset <= self.end:
            return {"ErrorCode": Errors.OFFSET_OUT_OF_RANGE}
        found = [data for data in self.batches if offset < end_of(data) <= stable] or [b""]
        size = max(len(found[0]), min(self.response_bytes, asked["PartitionMaxBytes"]))
        return {"HighWatermark": self.end, "LastStableOffset": stable, "LogStartOffset": self.start,
                "Records": b"".join(found)[:size] if offset >= self.local_start else b"",
                "AbortedTransactions": [{"ProducerId": producer, "FirstOffset": first}
                                        for producer, first, end in self.aborted if end >= offset]}


class ScriptedSource:
    """Change `logs` while holding `lock`, if a response must see several changes together."""

    def __init__(self):
        self.logs, self.cluster_id, self.lock = {}, "scripted", threading.Lock()
        self.listener = socket.create_server(("127.0.0.1", 0))
        self.port = self.listener.getsockname()[1]
        self.connections = []
        self.acls = []  # The resources of a DescribeAcls response.
        self.groups, self.unlisted = {}, {}  # Each group's offset in t, or its error.
        self.broker_config = {}
        self.throttled_fetches = 0  # That many responses name their partitions without records.
        threading.Thread(target=self.accept, daemon=True).start()

    def disconnect(self):
        for connection in self.connections[:]:
            with contextlib.suppress(OSError):
                connection.shutdown(socket.SHUT_RDWR)

    def close(self):
        self.connections.insert(0, self.listener)
        self.disconnect()

    def accept(self):
        with self.listener, contextlib.suppress(OSError):
            while True:
                connection = self.listener.accept()[0]
                self.connections.append(connection)
                threading.Thread(target=self.serve, args=(connection,), daemon=True).start()

    def serve(self, connection):
        with connection, connection.makefile("rb") as requests, contextlib.suppress(OSError):
            while size := requests.read(4):
                stream = io.BytesIO(requests.read(int.from_bytes(size)))
                key, version, correlation_id, name_size = unpack(">hhih", stream)
                api = APIS[key][0]
                codec = Codec(api, "request", version)
                stream.read(name_size + codec.flexible)
                with self.lock:
                    response = self.respond(api, codec.read_struct(codec.root, stream))
                codec = Codec(api, "response", version)
                data = correlation_id.to_bytes(4) + bytes(codec.flexible and api != "ApiVersions")
                data += codec.write_struct(codec.root, response)
                size = 2**30 if HUGE in data else len(data)
                self.send(connection, api, size.to_bytes(4) + data)

    def send(self, connection, _, frame):
        connection.sendall(frame)

    def find(self, topic):
        name = topic.get("Topic") or topic.get("Name") or topic.get("ResourceName")
        return next((log for own, log in self.logs.items()
                     if own == name or (name is None and log.id == topic["TopicId"])),
                    Log(error=Errors.UNKNOWN_TOPIC_OR_PARTITION))

    def describe(self, name):
        if (log := self.logs.get(name)) is None:
            return {"Name": name, "ErrorCode": Errors.UNKNOWN_TOPIC_OR_PARTITION}
        return {"Name": name, "TopicId": log.id,
                "Partitions": [{"LeaderId": 1, "LeaderEpoch": log.epoch, "ReplicaNodes": [1]}]}

    def respond(self, api, request):
        def each(respond):
            return [topic | {"Partitions": [respond(self.find(topic), topic["Partitions"][0])]}
                    for topic in request["Topics"]]

        def offset(log, asked):
            if asked["Timestamp"] == -3:
                newest = max(log.batches, key=lambda data: data[35:43], default=None)
                return {"Timestamp": 1, "Offset": end_of(newest) - 1} if newest else {}
            is_stable = request["IsolationLevel"] and log.stable is not None
            return {"ErrorCode": log.error, "Offset": log.start if asked["Timestamp"] == -2
                    else log.stable if is_stable else log.end}

        match api:
            case "ApiVersions":
                return {"ApiKeys": [{"ApiKey": key, "MaxVersion": version}
                                    for key, (_, version) in APIS.items()]}
            case "Metadata":
                asked = request["Topics"]
                names = self.logs if asked is None else [topic["Name"] for topic in asked]
                return {"Brokers": [{"NodeId": 1, "Host": "127.0.0.1", "Port": self.port}],
                        "ClusterId": self.cluster_id, "Topics": list(map(self.describe, names))}
            case "DescribeConfigs" if [row for row in request["Resources"]
                                       if row["ResourceType"] == BROKER]:
                return {"Results": [request["Resources"][0] | {"Configs": [
                    {"Name": name, "Value": value} for name, value in self.broker_config.items()]}]}
            case "DescribeConfigs":
                return {"Results": [
                    resource | {"Configs": [
                        {"Name": name, "Value": value,
                         "ConfigSource": self.find(resource).config_sources.get(name, UNKNOWN)}
                        for name, value in (DEFAULTS | self.find(resource).config).items()]}
                    | {"ErrorCode": self.find(resource).config_error}
                    for resource in request["Resources"]]}
            case "Fetch" if self.throttled_fetches:
                self.throttled_fetches -= 1
                return {"ThrottleTimeMs": 1,
                        "Responses": each(lambda log, asked: log.fetch(asked) | {"Records": b""})}
            case "Fetch":
                assert request["IsolationLevel"] == 1
                return {"Responses": each(Log.fetch)}
            case "DescribeAcls":
                return {"Resources": self.acls}
            case "ListGroups":
                return {"Groups": [{"GroupId": name} for name in self.groups]}
            case "OffsetFetch" if request["GroupId"] in self.groups:
                return {"Topics": [{"Name": "t", "Partitions": [
                    {"CommittedOffset": self.groups[request["GroupId"]]}]}]}
            case "OffsetFetch":
                return {"ErrorCode": self.unlisted.get(request["GroupId"], Errors.NONE)}
            case "ListOffsets":
                return {"Topics": each(offset)}
            case "OffsetForLeaderEpoch":
                return {"Topics": each(lambda log, _: {"ErrorCode": log.error,
                                                       "EndOffset": log.epoch_end or log.end})}
        return {}

    def mirror_into(self, client, **settings):
        answer = client.post("/admin/mirrors", {"name": "m", **settings,
                                                "bootstrap_servers": f"127.0.0.1:{self.port}"})
        assert answer.status == 201, answer


def await_partition(client, topic, **expected):
    """Returns the status of the topic's first partition in the mirror m, once it is as expected."""
    found = []
    for _ in attempts(lambda: f"{expected} in {found}"):
        found[:] = [row for row in client.get("/admin/mirrors/m").json.get("partitions", ())
                    if row["topic"] == topic]
        if found and found[0] | expected == found[0]:
            return found[0]
