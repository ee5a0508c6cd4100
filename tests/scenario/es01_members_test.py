# SPDX-License-Identifier: Apache-2.0
"""What the broker does for Esker's own clients: handovers, commits that name their member, records
with options, and jobs."""
import struct

import pytest
from client_library_test import Installed, run
from es01_additions_test import JOIN, headers, text, topics

from harness.es01 import Encoded, Es01Client, produce_payload, record, sized

WRITE, LAYOUT, SYNC, MEMBER_COMMIT, NAME, TAKE, ACK = range(0x2B, 0x32)
OK, REBALANCE, HANDOVER = 0, 1, 3
ACCEPT, RELEASE, REJECT, RENEW, POSTPONE = range(1, 6)
NO_DELAY = 2**32 - 1


def call(door, opcode, payload):
    return door.expect(door.start(opcode, payload), opcode | 0x80)


class Member:
    def __init__(self, broker):
        self.broker, self.id = broker, ""
        self.join()

    def call(self, opcode, rest=b""):
        with Es01Client(self.broker.door("binary")) as door:
            return call(door, opcode, topics("t") + text("g") + text(self.id) + rest)

    def join(self):
        reply = self.call(JOIN)
        self.id, (self.generation,) = reply[2:20].decode(), struct.unpack_from(">Q", reply, 20)

    def sync(self, released):
        return self.call(SYNC, struct.pack(">QQ", self.generation, released))[0]


@pytest.fixture
def broker(make_broker):
    return make_broker("--bind-binary", "127.0.0.1:0", "--coord-member-timeout", "1h")


@pytest.fixture
def door(broker):
    with Es01Client(broker.door("binary")) as opened:
        yield opened


def test_a_handover_outlasts_its_coordinator_and_spares_members_over_http(broker, client):
    client.create_topic("t", 3)
    old = Member(broker)
    assert old.sync(1) == OK
    new = Member(broker)
    assert (new.sync(2), old.sync(1)) == (HANDOVER, REBALANCE)
    old.join()
    assert (old.sync(1), new.sync(2)) == (HANDOVER, HANDOVER)
    client = broker.restart().client()
    assert (new.sync(2), old.sync(2), new.sync(2)) == (HANDOVER, OK, OK)

    plain = client.post("/groups/g/join", {"topics": ["t"]}).json
    assert len(plain.pop("assignment")) == 1
    assert client.post("/groups/g/heartbeat", plain).json["status"] == "ok"
    old.join()
    new.join()
    assert (old.sync(3), new.sync(3)) == (HANDOVER, OK)


def test_a_former_owner_can_raise_a_commit_but_not_lower_it(broker, client):
    def commit(offset, **member):
        body = {"topic": "t", "partition": 0, "offset": offset, **member}
        status = client.post("/groups/g/commit", body).status
        return status, client.get("/groups/g/offsets").json["offsets"]["t"]["0"]

    client.create_topic("t")
    gone = Member(broker)
    client.post("/groups/g/leave", {"member_id": gone.id})
    owner, idle = Member(broker), Member(broker)
    assert commit(100, member_id=owner.id) == (200, 100)
    assert commit(10, member_id=gone.id, generation=1) == (409, 100)
    assert commit(10, member_id=idle.id) == (409, 100)
    with pytest.raises(AssertionError, match="not held: the member no longer has t/0"):
        gone.call(MEMBER_COMMIT, struct.pack(">IHIQQ", 1, 0, 0, 10, 0))
    assert commit(101, member_id=gone.id) == (200, 101)
    assert commit(50, member_id=owner.id) == (200, 50)
    assert commit(5, member_id=None) == (200, 5)

    # The late commit arrives while that of the owner is not durable yet.
    with Es01Client(broker.door("binary")) as door:
        requests = [door.start(MEMBER_COMMIT, topics("t") + text("g") + text(member.id)
                               + struct.pack(">IHIQQ", 1, 0, 0, offset, 0))
                    for member, offset in ((owner, 200), (gone, 10))]
        assert [door.finish(request)[0] for request in requests] == [MEMBER_COMMIT | 0x80, 0xFF]
    assert client.get("/groups/g/offsets").json["offsets"] == {"t": {"0": 200}}


def test_a_commit_reaches_only_the_topic_of_its_id(cluster):
    client = cluster[1].client()

    def call_at(node, opcode, rest):
        with Es01Client(node.door("binary")) as door:
            return call(door, opcode, topics("t", "kept") + text("g") + text("") + rest)

    def commit(node, offset, *ids):
        rows = (struct.pack(">HIQQ", number, 0, offset, each) for number, each in enumerate(ids))
        call_at(node, MEMBER_COMMIT, struct.pack(">I", len(ids)) + b"".join(rows))
        return client.get("/groups/g/offsets").json["offsets"]

    def topic_ids():
        return struct.unpack(">QQ", call_at(cluster[1], SYNC, bytes(16))[5:])

    client.create_topic("t")
    client.create_topic("kept")
    old = topic_ids()
    client.delete("/topics/t")
    assert commit(cluster[1], 1, *old) == {"kept": {"0": 1}}
    client.create_topic("t")
    for offset, node in enumerate(cluster, start=2):  # Two of them forward the commit.
        assert commit(node, offset, *old) == {"kept": {"0": offset}}
    assert commit(cluster[1], 7, *topic_ids()) == {"t": {"0": 7}, "kept": {"0": 7}}
    with pytest.raises(AssertionError, match="knows no topic 't' with the id"):
        commit(cluster[1], 8, 2**40)


def written(value="", is_null=0, timestamp_ms=-1, delay_ms=0, key="", header=(b"h", b"1"),
            topic="t"):
    return produce_payload(topic, [Encoded(
        record(value) + sized(">I", headers(header))
        + struct.pack(">BqQ", is_null, timestamp_ms, delay_ms) + text(key))])


def take(max_records=1, lease_ms=0, topic="t"):
    return text(topic) + text("q") + struct.pack(">IIII", lease_ms, 0, max_records, 1000)


def ack(lease, action, *offsets, lease_ms=0, delay_ms=NO_DELAY, reason=""):
    return (text("t") + text("q") + struct.pack(">QIBI", lease, lease_ms, action, delay_ms)
            + text(reason) + struct.pack(">I", len(offsets))
            + b"".join(struct.pack(">IQ", 0, offset) for offset in offsets))


def test_records_with_options_become_jobs(door, client):
    client.create_topic("t", retention_ms=4 * 3_600_000)
    assert call(door, LAYOUT, text("t")) == struct.pack(">BI", 0, 1)
    call(door, WRITE, written("later", delay_ms=3_600_000))
    once = written(is_null=1, timestamp_ms=5, key="k")
    assert [call(door, WRITE, once) for _ in range(2)] == [
        struct.pack(">IIQB", 1, 0, 1, is_duplicate) for is_duplicate in (0, 1)]
    reply = call(door, TAKE, take(9, 60_000))
    lease = int.from_bytes(reply[:8])
    assert reply[8:] == (struct.pack(">IIBIQqii", 60_000, 1, 1, 0, 1, 5, -1, -1)
                         + sized(">I", headers((b"h", b"1"))))
    for opcode, payload, words in [
        (WRITE, written("v", is_null=1), "records[0].is_null"),
        (WRITE, written(timestamp_ms=-2), "records[0].timestamp_ms"),
        (WRITE, written(delay_ms=2**63), "records[0].delay_ms"),
        (WRITE, written(key="k" * 201), "records[0].idempotency_key"),
        (WRITE, written(header=(b"esker-deliver-at-ms", b"3600")), "or a duration"),
        (LAYOUT, text("x"), "not found"),
        (NAME, text("a\nb") + text("s"), "invalid request: name"),
        (TAKE, take(0), "max_records must be"),
        (TAKE, take(lease_ms=1), "lease_ms must be"),
        (TAKE, take(topic="x"), "not found"),
        (ACK, ack(lease, ACCEPT), "count must be"),
        (ACK, ack(lease | 1, ACCEPT, 1), "lease must be"),
        (ACK, ack(lease, 6, 1), "action must be"),
        (ACK, ack(lease, ACCEPT, 1, lease_ms=1000), "lease_ms needs"),
        (ACK, ack(lease, ACCEPT, 1, delay_ms=1), "delay_ms needs"),
        (ACK, ack(lease, RELEASE, 1, delay_ms=86_400_000), "raise its retention_ms"),
        (ACK, ack(lease, POSTPONE, 1, delay_ms=86_400_000), "raise its retention_ms"),
        (ACK, ack(lease, ACCEPT, 1, reason="why"), "reason needs"),
        (ACK, ack(lease, ACCEPT, 1, 7), "not held"),
    ]:
        assert words in door.error(opcode, payload)
    for action in RENEW, ACCEPT:
        assert call(door, ACK, ack(lease, action, 1)) == b""
    assert call(door, TAKE, take(lease_ms=100)) == struct.pack(">QII", 0, 100, 0)


def test_libesker_sends_the_options_of_records(broker, client, tmp_path):
    client.create_topic("t")
    program = Installed(tmp_path).compile("reminder")
    printed = [run(program, broker.door("binary"), "t", "order-1").stdout for _ in range(2)]
    assert printed == ["offset 0\n", "offset 0, a duplicate\n"]
    job, tombstone, _ = client.consume("t", 0, 0)["records"]
    assert int(job["headers"]["esker-deliver-at-ms"]) > job["timestamp_ms"] + 3_000_000
    assert (tombstone["value"], tombstone["timestamp_ms"]) == (None, 1763500000000)


def test_esk_sends_headers(broker, client):
    client.create_topic("t")
    broker.esk("--binary-server", broker.door("binary"), "produce", "t", "--binary", "--header",
               "site=1", stdin="a\nb\n")
    assert [row["headers"] for row in client.consume("t", 0, 0)["records"]] == [{"site": "1"}] * 2
