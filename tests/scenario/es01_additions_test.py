# SPDX-License-Identifier: Apache-2.0
"""ES01's additions byte by byte: headers, reads that wait, partitions, groups."""
import random
import socket
import struct
import time

import pytest

from harness.es01 import (
    CONSUMED,
    ERROR,
    GZIP,
    PRODUCE,
    Encoded,
    Es01Client,
    consume_payload,
    frame,
    produce_payload,
    record,
    sized,
)

APPEND, FETCH, DESCRIBE, WATCH, COMMIT, OFFSETS, JOIN, HEARTBEAT, LEAVE = range(0x21, 0x2A)
LONG_MS = 30000
SOON_S = 20  # what comes before that did not wait for LONG_MS


def text(value):
    return sized(">H", value.encode())


def topics(first, *more):
    return text(first) + struct.pack(">H", len(more)) + b"".join(map(text, more))


def field(data):
    number, out = 1 if data is None else 2 * len(data), b""
    while number > 127:
        number, out = number >> 7, out + bytes([number & 127 | 128])
    return out + bytes([number]) + (data or b"")


def headers(*pairs):
    return b"".join(field(name) + field(value) for name, value in pairs)


def append(topic, *records):
    """records: (value, bytes of headers), for partition 0."""
    return produce_payload(topic, [Encoded(record(value, partition=0) + sized(">I", more))
                                   for value, more in records])


def fetch(topic, wait_ms=0, **more):
    return consume_payload(topic, **more) + struct.pack(">I", wait_ms)


def fetched(payload):
    """As append takes them; they have no keys."""
    found, at = [], 20
    for _ in range(struct.unpack_from(">I", payload, 16)[0]):
        at, parts = at + 24, []
        for _ in range(2):
            (size,) = struct.unpack_from(">I", payload, at)
            parts.append(payload[at + 4:at + 4 + size])
            at += 4 + size
        found.append(tuple(parts))
    assert at == len(payload)
    return found


def watch(names, wait_ms, *rows):
    return (topics(*names) + struct.pack(">II", wait_ms, len(rows))
            + b"".join(struct.pack(">HIQ", *row) for row in rows))


def call(door, opcode, payload):
    return door.expect(door.start(opcode, payload), opcode | 0x80)


def start_waits(door):
    ids = [door.start(FETCH, fetch("t", LONG_MS)),
           door.start(WATCH, watch(["t"], LONG_MS, (0, 0, 0), (0, 1, 0)))]
    assert door.consume("t").values == [] and not door.answers
    return ids


@pytest.fixture
def broker(make_broker):
    made = make_broker("--bind-binary", "127.0.0.1:0")
    made.client().create_topic("t", 2)
    return made


@pytest.fixture
def door(request, broker):
    with Es01Client(broker.door("binary"), getattr(request, "param", 0), timeout=SOON_S) as made:
        yield made


BOTH = pytest.mark.parametrize("door", [0, GZIP], ids=["plain", "gzip"], indirect=True)


@BOTH
def test_headers_go_both_ways_between_the_doors(door, client):
    sent = headers((b"a", b"1"), (b"a", b""), (b"n", None))
    assert call(door, APPEND, append("t", (b"v", sent))) == struct.pack(">IIQB", 1, 0, 0, 0)
    shown = client.consume("t")["records"][0]["headers"]
    assert shown == {"a": ["1", ""], "n": None}
    client.produce("t", {"value": "w", "partition": 0, "headers": shown})
    assert fetched(call(door, FETCH, fetch("t"))) == [(b"v", sent), (b"w", sent)]
    assert door.values("t") == [b"v", b"w"]


@BOTH
def test_headers_of_all_sizes_come_back_in_answers_of_all_sizes(door):
    rng = random.Random(1)
    sizes = [0, 1, 63, 64, 505, 511, 512, 5000]
    records = [(rng.randbytes(rng.choice(sizes)),
                headers(*[(b"h", rng.randbytes(rng.choice(sizes)))] * rng.randrange(3)))
               for _ in range(1500)] + [(b"", headers((b"large", bytes(300000))))]
    call(door, APPEND, append("t", *records))
    for count in (1, 5, 40, len(records)):
        answer = call(door, FETCH, fetch("t", max_records=count, max_bytes=8 << 20))
        assert fetched(answer) == records[:count]


def test_fetches_wait_for_a_record_and_hold_up_no_other_read(door, client):
    ids = [door.start(FETCH, fetch("t", LONG_MS, offset=offset, max_bytes=8 << 20))
           for offset in (0, 0, 0, 2**63 - 1)]
    assert door.consume("t", max_bytes=8 << 20).values == [] and not door.answers
    client.produce("t", {"value": "v", "partition": 0})
    for request_id in ids:
        assert fetched(door.expect(request_id, FETCH | 0x80)) == [(b"v", b"")]
    began = time.monotonic()
    assert call(door, FETCH, fetch("t", 100, offset=1)) == struct.pack(">QQI", 1, 1, 0)
    assert time.monotonic() - began > 0.09


@BOTH
def test_a_watch_ends_when_any_of_its_partitions_grows(door, client):
    client.create_topic("u", 3, partitioner="murmur2")
    asked = watch(["t", "u"], LONG_MS, *[(0, 0, 0)] * 511, (1, 2, 0))
    request_id = door.start(WATCH, asked)
    assert door.consume("t").values == [] and not door.answers
    client.produce("u", {"value": "v", "partition": 2})
    answer = struct.pack(">I512Q", 512, *[0] * 511, 1)
    assert door.expect(request_id, WATCH | 0x80) == answer
    assert call(door, WATCH, asked) == answer
    assert call(door, DESCRIBE, text("u")) == struct.pack(">BI6Q", 1, 3, 0, 0, 0, 0, 0, 1)


def test_waits_end_with_the_client_the_topic_and_the_broker(broker, door, client):
    with Es01Client(broker.door("binary"), timeout=SOON_S) as leaving:
        ids = start_waits(leaving)
        leaving.socket.shutdown(socket.SHUT_WR)
        assert [leaving.finish(each)[0] for each in ids] == [FETCH | 0x80, WATCH | 0x80]
    with Es01Client(broker.door("binary")) as reset:
        start_waits(reset)
        reset.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    ids = start_waits(door)
    client.delete("/topics/t")
    assert all(door.finish(each)[1].startswith(b"not found") for each in ids)
    client.create_topic("t", 2)
    ids = start_waits(door)
    broker.process.terminate()
    assert [door.finish(each)[0] for each in ids] == [FETCH | 0x80, WATCH | 0x80]
    door.close()
    assert broker.wait_exit() == 0


@BOTH
def test_members_and_commits_are_those_of_http(door, client):
    answer = call(door, JOIN, topics("t", "t") + text("g") + text(""))
    member = text("g") + answer[:20]
    assert answer[20:] == struct.pack(">QIIHIHI", 1, 10000, 2, 0, 0, 0, 1)
    beat = member + struct.pack(">Q", 1)
    assert call(door, HEARTBEAT, beat) == b"\0"
    (taken,) = client.post("/groups/g/join", {"topics": ["t"]}).json["assignment"]
    assert call(door, HEARTBEAT, beat) == b"\1"
    assert call(door, JOIN, topics("t") + member) == answer[:20] + struct.pack(
        ">QIIHI", 2, 10000, 1, 0, 1 - taken["partition"])
    assert call(door, LEAVE, member) == b""
    assert call(door, HEARTBEAT, beat) == b"\2"

    assert call(door, OFFSETS, text("t") + text("g")) == bytes(4)
    assert call(door, COMMIT, text("t") + text("g") + struct.pack(">IQ", 1, 7)) == b""
    assert client.get("/groups/g/offsets").json == {"offsets": {"t": {"1": 7}}}
    assert call(door, OFFSETS, text("t") + text("g")) == struct.pack(">IIQ", 1, 1, 7)


def test_what_is_wrong_is_named_and_the_connection_goes_on(door):
    for opcode, payload, words in [
        (APPEND, append("t", (b"", b""), (b"", headers((b"\xff", b"")))), "records[1].headers"),
        (APPEND, append("t", (b"", headers(*[(b"", b"")] * 1025))), "more than 1024 headers"),
        (APPEND, append("t", (b"", headers((b"h", bytes(8 << 20))))), "too large"),
        (FETCH, fetch("t", LONG_MS + 1), "wait_ms must be"),
        (DESCRIBE, text("x"), "not found"),
        (DESCRIBE, text(""), "invalid request"),
        (WATCH, watch(["t"], LONG_MS + 1, (0, 0, 0)), "wait_ms must be"),
        (WATCH, watch(["t"], 0), "count must be"),
        (WATCH, watch(["t"], 0, *[(0, 0, 0)] * 513), "from 1 to 512"),
        (WATCH, watch(["t"], 0, (1, 0, 0)), "row 0 has a topic_number"),
        (WATCH, watch(["t"], LONG_MS, (0, 0, 0), (0, 2, 0)), "not found"),
        (COMMIT, text("t") + text("g") + struct.pack(">IQ", 0, 2**63), "offset must be"),
        (COMMIT, text("t") + text("g") + struct.pack(">IQ", 2**32 - 1, 0), "not found"),
        (OFFSETS, text("t") + text(""), "invalid request: group"),
        (JOIN, topics(*["t"] * 101) + text("g") + text(""), "at most 100 topics"),
        (JOIN, topics("t", "x") + text("g") + text(""), "not found"),
        (LEAVE, text("g") + text(""), "not found"),
        (0x7F, b"", "unknown opcode"),
    ]:
        assert words in door.error(opcode, payload)
    assert door.values("t") == []


def test_lengths_that_lie_end_the_connection(broker):
    cases = [(opcode, payload) for opcode in range(APPEND, LEAVE + 1)
             for payload in (b"", text("t") + b"\xff", text("t") + bytes(40000))]
    for opcode, payload in [*cases, (APPEND, append("t", (b"", b"\2n")))]:
        for features in (0, GZIP):
            with Es01Client(broker.door("binary"), features) as door:
                assert door.error(opcode, payload).startswith("invalid request")
                assert door.is_closed()


def test_grants_owners_and_revocation_hold(make_broker):
    broker = make_broker("--bind-binary", "127.0.0.1:0", "--auth", "required")
    admin = broker.admin()
    admin.create_topic("t", 2)
    admin.create_topic("u")
    theirs = text("theirs")
    member = text(admin.post("/groups/theirs/join", {"topics": ["t"]}).json["member_id"])
    key = admin.post("/admin/keys", {"name": "reader",
                                     "acls": [{"action": "read", "topic_prefix": "t"}]}).json
    with Es01Client(broker.door("binary"), token=key["secret"], timeout=SOON_S) as door:
        for opcode, payload in [
            (APPEND, append("t", (b"", b""))), (FETCH, fetch("u")), (DESCRIBE, text("u")),
            (WATCH, watch(["t", "u"], 0, (1, 0, 0))), (OFFSETS, text("u") + text("g")),
            (COMMIT, text("u") + text("g") + bytes(12)),
            (JOIN, topics("t", "u") + text("g") + text("")),
            (COMMIT, text("t") + theirs + bytes(12)), (OFFSETS, text("t") + theirs),
            (JOIN, topics("t") + theirs + text("")), (HEARTBEAT, theirs + member + bytes(8)),
            (LEAVE, theirs + member),
        ]:
            assert door.error(opcode, payload).startswith("forbidden"), hex(opcode)
        ids = start_waits(door)
        admin.delete(f"/admin/keys/{key['key_id']}")
        for request_id in [*ids, door.start(LEAVE, theirs + member)]:
            opcode, answer = door.finish(request_id)
            assert opcode == ERROR and answer.startswith(b"unauthenticated")


def test_frames_that_are_parsed_concurrently_keep_their_order(broker, client) -> None:
    client.create_topic("large")
    values = [random.Random(i).randbytes(900000 >> i % 4) for i in range(8)]
    with Es01Client(broker.door("binary"), GZIP) as binary:
        frames = [frame(1000 + i, PRODUCE, binary.pack(produce_payload("large", [record(value)])))
                  for i, value in enumerate(values)]
        binary.send(b"".join(frames))
        assert [binary.finish_produce(1000 + i)[0].offset for i in range(8)] == list(range(8))
        reads = [binary.start_consume("large", offset=i, max_records=1) for i in range(8)]
        for read, value in zip(reads, values, strict=True):
            assert value in binary.expect(read, CONSUMED)


def test_later_compressed_frames_do_not_take_the_memory_of_earlier_ones(make_broker) -> None:
    broker = make_broker("--bind-binary", "127.0.0.1:0", "--shards", "16", "--memory", "512MiB")
    broker.client().create_topic("large")
    for _ in range(4):
        with Es01Client(broker.door("binary"), GZIP) as binary:
            payload = binary.pack(produce_payload("large", [record(bytes(900000))] * 4))
            binary.send(b"".join(frame(1000 + i, PRODUCE, payload) for i in range(12)))
            opcodes = [binary.finish(1000 + i)[0] for i in range(12)]
            assert opcodes[0] != ERROR
