# SPDX-License-Identifier: Apache-2.0
"""Kafka's protocol from dicts: any API in any version, by the tables of definitions/kafka.

    answer = broker.kafka().call("Metadata", 12, Topics=[{"Name": "orders"}])

Fields have their names of the definitions. One that is left out has its default, one that the
version lacks is not sent. Uuids, bytes and records are bytes. It shares no code with the broker.
"""
import ctypes
import functools
import gzip
import io
import json
import pathlib
import struct

from harness.raw import RawConnection

DEFINITIONS = pathlib.Path(__file__).resolve().parents[2] / "definitions" / "kafka"
FORMATS = {"bool": ">?", "int8": ">b", "int16": ">h", "uint16": ">H", "int32": ">i",
           "uint32": ">I", "int64": ">q", "float64": ">d", "uuid": "16s"}
TEXTS = ("string", "bytes", "records")


@functools.cache
def within(span, version):
    if span in (None, "none"):
        return False
    first, _, last = span.replace("+", "-32767").partition("-")
    return int(first) <= version <= int(last or first)


@functools.cache
def definitions(api):
    found = []
    for path in (DEFINITIONS / folder / f"{api}.json" for folder in ("api", "removed")):
        text = path.read_text(encoding="utf-8") if path.exists() else ""
        while text := text.lstrip():
            value, end = json.JSONDecoder().raw_decode(text)
            found.append(value)
            text = text[end:]
    return found


def versions(api):
    """Those that Kafka 4.4 serves, and those that 4.0 dropped."""
    known = [v for v in range(64) if any(within(d["validVersions"], v) for d in definitions(api))]
    if api.startswith("Share"):  # version 0 was a preview
        known.remove(0)
    return known[:-1] if definitions(api)[0].get("latestVersionUnstable") else known


def uvarint(number):
    out = bytearray()
    while number >= 0x80:
        out.append(number & 0x7F | 0x80)
        number >>= 7
    return bytes([*out, number])


def read_uvarint(stream):
    number = shift = 0
    while True:
        byte = stream.read(1)[0]
        number |= (byte & 0x7F) << shift
        shift += 7
        if byte < 0x80:
            return number


def unpack(form, stream):
    return struct.unpack(form, stream.read(struct.calcsize(form)))


class Codec:
    """One version of a "request" or "response"."""

    def __init__(self, api, kind, version):
        self.root = next(d for d in definitions(api)
                         if d["type"] == kind and within(d["validVersions"], version))
        self.version = version
        self.flexible = within(self.root["flexibleVersions"], version)
        self.common = {s["name"]: s for s in self.root.get("commonStructs", [])}

    def fields(self, owner):
        """(plain ones, tagged ones by tag) of a struct."""
        every = owner["fields"] if "fields" in owner else \
            self.common[owner["type"].removeprefix("[]")]["fields"]
        tagged = {f["tag"]: f for f in every if within(f.get("taggedVersions"), self.version)}
        return [f for f in every if within(f.get("versions"), self.version)
                and f.get("tag") not in tagged], tagged

    @staticmethod
    def default(field):
        kind, given = field["type"], field.get("default")
        if given == "null":
            return None
        if kind == "bool":
            return str(given).lower() == "true"
        if kind == "uuid":
            return bytes(16)
        if kind in FORMATS:
            return int(str(given or 0), 0)
        return (given or "") if kind in TEXTS else [] if kind.startswith("[]") else {}

    def write(self, field, kind, value):
        if kind in FORMATS:
            return struct.pack(FORMATS[kind], value)
        if kind in TEXTS or kind.startswith("[]"):
            value = value.encode() if isinstance(value, str) else value
            size = -1 if value is None else len(value)
            head = uvarint(size + 1) if self.flexible else \
                struct.pack(">h" if kind == "string" else ">i", size)
            if kind in TEXTS:
                return head + (value or b"")
            return head + b"".join(self.write(field, kind[2:], item) for item in value or ())
        if self.is_nullable_struct(field):
            return b"\xff" if value is None else b"\x01" + self.write_struct(field, value)
        return self.write_struct(field, value)

    def is_nullable_struct(self, field):
        return field["type"][0] != "[" and within(field.get("nullableVersions"), self.version)

    def write_struct(self, owner, values):
        plain, tagged = self.fields(owner)
        out = [self.write(f, f["type"], values.get(f["name"], self.default(f))) for f in plain]
        if self.flexible:
            given = [(tag, f) for tag, f in sorted(tagged.items()) if f["name"] in values]
            out.append(uvarint(len(given)))
            for tag, field in given:
                data = self.write(field, field["type"], values[field["name"]])
                out += [uvarint(tag), uvarint(len(data)), data]
        return b"".join(out)

    def read(self, field, kind, stream):
        if kind in FORMATS:
            return unpack(FORMATS[kind], stream)[0]
        if kind in TEXTS or kind.startswith("[]"):
            size = read_uvarint(stream) - 1 if self.flexible else \
                unpack(">h" if kind == "string" else ">i", stream)[0]
            if size < 0:
                return None
            if kind not in TEXTS:
                return [self.read(field, kind[2:], stream) for _ in range(size)]
            data = unpack(f"{size}s", stream)[0]
            return data.decode(errors="replace") if kind == "string" else data
        if self.is_nullable_struct(field) and unpack(">b", stream)[0] < 0:
            return None
        return self.read_struct(field, stream)

    def read_struct(self, owner, stream):
        """Tagged fields are in the result only if they were sent."""
        plain, tagged = self.fields(owner)
        values = {f["name"]: self.read(f, f["type"], stream) for f in plain}
        for _ in range(read_uvarint(stream) if self.flexible else 0):
            field = tagged[read_uvarint(stream)]
            read_uvarint(stream)
            values[field["name"]] = self.read(field, field["type"], stream)
        return values


def frame(api, version, fields, correlation_id=1, client_id="test"):
    """A whole request, its size in front."""
    codec = Codec(api, "request", version)
    name = client_id.encode()
    data = struct.pack(">hhih", codec.root["apiKey"], version, correlation_id, len(name)) + name
    data += b"\0" * codec.flexible + codec.write_struct(codec.root, fields)
    return struct.pack(">i", len(data)) + data


class KafkaClient:
    """call() is send() and receive(); several may be sent before their answers are received."""

    def __init__(self, address, timeout=60.0, client_id="test"):
        self.raw = RawConnection(address, timeout)
        self.client_id = client_id
        self.correlation_id = 0
        self.awaited = []

    def send(self, api, version, **fields):
        self.correlation_id += 1
        self.raw.send(frame(api, version, fields, self.correlation_id, self.client_id))
        if api != "Produce" or fields.get("Acks", 0) != 0:
            self.awaited.append((api, version, self.correlation_id))

    def read_frame(self):
        return self.raw.read_exactly(struct.unpack(">i", self.raw.read_exactly(4))[0])

    def receive(self):
        """The oldest request's answer; ConnectionError when the broker closes instead."""
        api, version, correlation_id = self.awaited.pop(0)
        codec = Codec(api, "response", version)
        stream = io.BytesIO(self.read_frame())
        assert unpack(">i", stream)[0] == correlation_id
        if codec.flexible and api != "ApiVersions":
            assert read_uvarint(stream) == 0
        answer = codec.read_struct(codec.root, stream)
        assert stream.read() == b""
        return answer

    def call(self, api, version, **fields):
        self.send(api, version, **fields)
        return self.receive()

    def produce(self, topic, records, partition=0, version=9):
        """The one partition's answer to these bytes of batch()."""
        data = [{"Name": topic, "PartitionData": [{"Index": partition, "Records": records}]}]
        answer = self.call("Produce", version, Acks=-1, TimeoutMs=30000, TopicData=data)
        return answer["Responses"][0]["PartitionResponses"][0]

    def fetch(self, topic, offset=0, partition=0, version=12, **fields):
        """The one partition's answer; fields are the partition's."""
        asked = {"Partition": partition, "FetchOffset": offset, "PartitionMaxBytes": 1 << 20}
        answer = self.call("Fetch", version, ReplicaId=-1,
                           Topics=[{"Topic": topic, "Partitions": [asked | fields]}])
        return answer["Responses"][0]["Partitions"][0]

    def close(self):
        self.raw.close()


# Record batches

BATCH_HEAD = ">qiibIhiqqqhii"
BATCH_FIELDS = ("base_offset", "length", "leader_epoch", "magic", "crc", "attributes", "last_delta",
                "timestamp", "max_timestamp", "producer_id", "epoch", "sequence", "count")
ISAL = ctypes.CDLL("libisal.so.2")


def crc32c(data):
    return ~ISAL.crc32_iscsi(bytes(data), len(data), -1) & 0xFFFFFFFF


def varint(number):
    return uvarint(number << 1 ^ number >> 63)


def sized(data):
    data = data.encode() if isinstance(data, str) else data
    return varint(-1) if data is None else varint(len(data)) + data


def batch(*records, timestamp=1700000000000, attributes=0, **head):
    """A record is a value, or a dict of key, value, timestamp, headers (pairs), delta.

    attributes=1 compresses with gzip; head overrides any of BATCH_FIELDS.
    """
    records = [r if isinstance(r, dict) else {"value": r} for r in records]
    times = [record.get("timestamp", timestamp) for record in records]
    body = b"".join(
        sized(b"\0" + varint(times[i] - timestamp) + varint(r.get("delta", i)) + sized(r.get("key"))
              + sized(r.get("value")) + varint(len(r.get("headers", ())))
              + b"".join(sized(name) + sized(value) for name, value in r.get("headers", ())))
        for i, r in enumerate(records))
    body = gzip.compress(body, 1, mtime=0) if attributes & 7 == 1 else body
    usual = (0, 49 + len(body), -1, 2, 0, attributes, len(records) - 1, timestamp,
             max(times, default=timestamp), -1, -1, -1, len(records))
    data = struct.pack(BATCH_HEAD, *(dict(zip(BATCH_FIELDS, usual, strict=True)) | head).values())
    covered = data[21:] + body
    return data[:17] + struct.pack(">I", head.get("crc", crc32c(covered))) + covered


def read_varint(stream):
    number = read_uvarint(stream)
    return number >> 1 ^ -(number & 1)


def read_sized(stream):
    size = read_varint(stream)
    return None if size < 0 else stream.read(size)


def batches(data):
    """Dicts of BATCH_FIELDS and "bytes"; the data must end with a batch."""
    stream, found = io.BytesIO(data), []
    while (start := stream.tell()) < len(data):
        head = dict(zip(BATCH_FIELDS, unpack(BATCH_HEAD, stream), strict=True))
        unpack(f"{head['length'] - 49}s", stream)
        found.append(head | {"bytes": data[start:stream.tell()]})
    return found


def records_of(data):
    """Dicts of offset, timestamp, key, value, headers; of plain and gzip batches."""
    found = []
    for head in batches(data):
        body = head["bytes"][61:]
        stream = io.BytesIO(gzip.decompress(body) if head["attributes"] & 7 else body)
        for _ in range(head["count"]):
            one = io.BytesIO(read_sized(stream)[1:])
            found.append({
                "timestamp": head["timestamp"] + read_varint(one),
                "offset": head["base_offset"] + read_varint(one),
                "key": read_sized(one),
                "value": read_sized(one),
                "headers": [(read_sized(one), read_sized(one)) for _ in range(read_varint(one))],
            })
    return found
