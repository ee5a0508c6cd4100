# SPDX-License-Identifier: Apache-2.0
"""The scripts of all kinds of reader and writer (crowd.py). A reader starts over at the log end."""
import functools
import io
import itertools
import json
import re
import struct

from harness import es01
from harness.kafka import Codec, frame
from harness.kafka_errors import Errors
from log_model.wire import ISAL, crc32c
from overload.crowd import TICK, Link
from overload.site import BURST_PARTITIONS, MIB, PARTITIONS, batch_of

MOVED = (Errors.NOT_LEADER_OR_FOLLOWER, Errors.LEADER_NOT_AVAILABLE)
REFUSED = (Errors.KAFKA_STORAGE_ERROR, Errors.REQUEST_TIMED_OUT)


def any_node(site, number):
    """Two thirds of a cluster's requests are so forwarded to the leader."""
    return site.nodes[number // PARTITIONS % len(site.nodes)]


def read_batches(link, size, offset):
    """Verifies the batches of a Fetch, and returns the offset after them."""
    while size:
        head = yield from link.take(27)
        base, length, _, _, crc, _, last_delta = struct.unpack(">qiibIhi", head)
        register = yield from link.skip(length - 15, ISAL.crc32_iscsi(head[21:], 6, -1))
        assert ~register & 0xFFFFFFFF == crc, f"the batch at offset {base} has changed"
        assert base == offset, f"offset {base} came instead of {offset}"
        offset, size = base + last_delta + 1, size - length - 12
    return offset


def fetcher(site, topic, number, client):
    """Fetches all partitions of one leader, with the default limits of Kafka's clients."""
    while True:
        node = site.leaders[topic, number % PARTITIONS]
        order = [(number + i) % PARTITIONS for i in range(PARTITIONS)]
        offsets = {each: 0 for each in order if site.leaders[topic, each] is node}
        with Link(site.address(node, "kafka", client.manner), client.manner) as link:
            while (yield from fetch(link, topic, offsets, client)):
                pass
        site.find_leaders()


def fetch(link, topic, offsets, client):
    rows = [{"Partition": each, "FetchOffset": offset, "PartitionMaxBytes": MIB}
            for each, offset in offsets.items()]
    yield from link.send(frame("Fetch", 4, {
        "ReplicaId": -1, "MaxWaitMs": 500, "MinBytes": 1, "MaxBytes": 50 * MIB,
        "Topics": [{"Topic": topic, "Partitions": rows}]}))
    is_leader = True
    *_, count = yield from link.unpack(f">iiii{2 + len(topic)}si")
    for _ in range(count):
        partition, code, end, _, _, size = yield from link.unpack(">ihqqii")
        assert code in (Errors.NONE, *MOVED), f"Fetch failed with {code}"
        is_leader &= code == Errors.NONE
        if size > 0:  # Like Kafka's clients, it asks for this partition last next time.
            offsets[partition] = (yield from read_batches(link, size, offsets.pop(partition))) % end
            client.rounds += 1
    return is_leader


def call_kafka(link, api, version, **fields):
    yield from link.send(frame(api, version, fields))
    stream = io.BytesIO((yield from link.take(*(yield from link.unpack(">i")))))
    codec = Codec(api, "response", version)
    stream.read(4 + codec.flexible)
    return codec.read_struct(codec.root, stream)


def sharer(site, topic, number, client):
    """A share consumer with a group of its own, which releases what it gets."""
    partition, group = number % PARTITIONS, f"share-{topic}-{number}"
    node = site.leaders[topic, partition]
    with Link(site.address(node, "kafka", client.manner), client.manner) as link:
        yield from call_kafka(link, "IncrementalAlterConfigs", 1, Resources=[{
            "ResourceType": 32, "ResourceName": group,
            "Configs": [{"Name": "share.auto.offset.reset", "Value": "earliest"}]}])
        verdicts, member = [], f"member-{client.rounds}"
        for epoch in itertools.count():
            answer = yield from call_kafka(
                link, "ShareFetch", 2, GroupId=group, MemberId=member,
                ShareSessionEpoch=epoch, MaxWaitMs=500, MaxRecords=500, MaxBytes=50 * MIB,
                Topics=[{"TopicId": site.topic_ids[topic], "Partitions": [
                    {"PartitionIndex": partition, "AcknowledgementBatches": verdicts}]}])
            assert answer["ErrorCode"] == Errors.NONE, answer["ErrorCode"]
            runs = [run for row in answer["Responses"] for part in row["Partitions"]
                    for run in part["AcquiredRecords"]]
            verdicts = [{"FirstOffset": run["FirstOffset"], "LastOffset": run["LastOffset"],
                         "AcknowledgeTypes": [2]} for run in runs]
            client.rounds += bool(runs)


def send_http(link, method, path, body=None):
    """Returns the headers of a response that must be successful."""
    data = b"" if body is None else json.dumps(body).encode()
    yield from link.send(f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nContent-Length: "
                         f"{len(data)}\r\nContent-Type: application/json\r\n\r\n".encode() + data)
    lines = []
    while line := (yield from link.line()):
        lines.append(line.decode().lower())
    return int(lines[0].split()[1]), dict(line.split(": ", 1) for line in lines[1:])


def read_ends(link, size):
    """Returns the first and the last bytes of a piece."""
    head = yield from link.take(min(size, 200))
    tail_size = min(size - len(head), 200)
    yield from link.skip(size - len(head) - tail_size)
    return head + (yield from link.take(tail_size))


def read_chunk(link):
    size = int((yield from link.line()), 16)
    ends = yield from read_ends(link, size)
    yield from link.take(2)
    return ends


def call_http(link, method, path, body=None):
    """Returns the status, and the first and last bytes of the body."""
    status, headers = yield from send_http(link, method, path, body)
    if "content-length" in headers:
        return status, (yield from read_ends(link, int(headers["content-length"])))
    first = last = yield from read_chunk(link)
    while ends := (yield from read_chunk(link)):
        last = last[-200:] + ends
    return status, first + last


def http_consumer(site, topic, number, client):
    offset = 0
    with Link(any_node(site, number).address, client.manner) as link:
        while True:
            status, ends = yield from call_http(
                link, "GET", f"/topics/{topic}/consume?partition={number % PARTITIONS}"
                f"&offset={offset}&max_records=1000")
            assert status == 200, ends
            following, end = (int(re.search(rb'"%s":(\d+)' % name, ends)[1])
                              for name in (b"next_offset", b"high_watermark"))
            assert following > offset, ends
            offset = following % end
            client.rounds += 1


def searcher(site, topic, number, client):
    with Link(any_node(site, number).address, client.manner) as link:
        while True:
            status, ends = yield from call_http(
                link, "GET", f"/topics/{topic}/records?partition={number % PARTITIONS}"
                "&order=oldest&max_records=200&preview_bytes=100000")
            assert status == 200 and b'"offset":0' in ends, ends
            client.rounds += 1


def tailer(site, topic, number, client):
    """Every other client tails all partitions."""
    query = f"partition={number % PARTITIONS}&" * (number % 2) + "offset=0"
    with Link(any_node(site, number).address, client.manner) as link:
        status, _ = yield from send_http(link, "GET", f"/topics/{topic}/tail?{query}")
        assert status == 200
        while ends := (yield from read_chunk(link)):
            assert b"event: error" not in ends, ends
            client.rounds += len(ends) > 100
            yield from link.send(b"")


def worker(site, topic, number, client):
    """Takes jobs over HTTP for a group of its own, and releases them."""
    path = f"/groups/take-{topic}-{number}"
    with Link(any_node(site, number).address, client.manner) as link:
        while True:
            status, ends = yield from call_http(link, "POST", f"{path}/take", {
                "topic": topic, "max_records": 500, "wait_ms": 500, "lease_ms": 600000})
            assert status == 200, ends
            if lease := re.search(rb'"lease":"(\w+)"', ends):
                client.rounds += 1
                yield from call_http(link, "POST", f"{path}/ack",
                                     {"lease": lease[1].decode(), "action": "release"})


def greet(link):
    yield from link.send(es01.hello())
    status, _, size = yield from link.unpack(">4xBII")
    assert status == 0, (yield from link.take(size))
    yield from link.take(size)


def es01_consumer(site, topic, number, client):
    offset = 0
    with Link(any_node(site, number).door("binary"), client.manner) as link:
        yield from greet(link)
        while True:
            payload = es01.consume_payload(topic, number % PARTITIONS, offset, 1000)
            yield from link.send(es01.frame(1, es01.CONSUME, payload))
            size, _, opcode = yield from link.unpack(">IIB")
            assert opcode == es01.CONSUMED, (yield from link.take(size - 5))
            following, end = yield from link.unpack(">QQ")
            yield from link.skip(size - 21)
            assert following > offset
            offset = following % end
            client.rounds += 1


READERS = {script.__name__: script for script in (
    fetcher, sharer, http_consumer, searcher, tailer, worker, es01_consumer)}
SPEAK_KAFKA = ("fetcher", "sharer")


# A writer sends `count` requests to the topic "sink". For each that is acknowledged, it adds the
# partition, the offset, and bytes that the stored batch must contain to `acknowledged`.


def stamped(batch, stamp):
    """The batch with its own timestamps, and so with its own CRC."""
    covered = batch[21:27] + struct.pack(">qq", stamp, stamp) + batch[43:]
    return batch[:17] + struct.pack(">I", crc32c(covered)) + covered


def kafka_writer(site, batch, count, acknowledged, number, client):
    partition = number % PARTITIONS
    while client.rounds < count:
        node = site.leaders["sink", partition]
        with Link(site.address(node, "kafka", client.manner), client.manner) as link:
            while client.rounds < count:
                data = stamped(batch, 1700000000000 + number * count + client.rounds)
                sent = {"Name": "sink", "PartitionData": [{"Index": partition, "Records": data}]}
                answer = yield from call_kafka(link, "Produce", 9, Acks=-1, TimeoutMs=60000,
                                               TopicData=[sent])
                (row,) = answer["Responses"][0]["PartitionResponses"]
                if row["ErrorCode"] in (*MOVED, Errors.REQUEST_TIMED_OUT):
                    break
                client.rounds += 1
                if row["ErrorCode"] != Errors.KAFKA_STORAGE_ERROR:  # The disk may be full.
                    assert row["ErrorCode"] == Errors.NONE, row
                    acknowledged.append((partition, row["BaseOffset"], data[27:43]))
        site.find_leaders()


def burst_writer(site, burst, number, client):
    """Sends batches of 1 MB to four partitions of the topic "burst" at once. A round is a request
    of which at least one batch is acknowledged."""
    while True:
        order = [(number + i) % BURST_PARTITIONS for i in range(BURST_PARTITIONS)]
        leaders = site.leaders.copy()  # The service's thread changes them too.
        node = leaders["burst", order[0]]
        sent = {each: stamped(batch_of(990, 1000), next(burst.stamps))
                for each in [each for each in order if leaders["burst", each] is node][:4]}
        rows = [{"Index": each, "Records": data} for each, data in sent.items()]
        with Link(site.address(node, "kafka", client.manner), client.manner) as link:
            answer = yield from call_kafka(link, "Produce", 9, Acks=-1, TimeoutMs=burst.timeout_ms,
                                           TopicData=[{"Name": "burst", "PartitionData": rows}])
        codes = set()
        for row in answer["Responses"][0]["PartitionResponses"]:
            codes.add(row["ErrorCode"])
            if row["ErrorCode"] == Errors.NONE:
                burst.acknowledged.append(
                    (row["Index"], row["BaseOffset"], sent[row["Index"]][27:43]))
            burst.refused += row["ErrorCode"] in REFUSED
        assert codes <= {Errors.NONE, *MOVED, *REFUSED}, codes
        client.rounds += Errors.NONE in codes
        if codes != {Errors.NONE}:
            site.find_leaders()
            yield TICK


class Burst:
    """What the clients of burst_writer share."""

    def __init__(self):
        self.stamps = itertools.count(1700000000000)
        self.acknowledged, self.refused, self.timeout_ms = [], 0, 60000

    def join(self, crowd, site, manner):
        for number in range(0, BURST_PARTITIONS, 3):
            crowd.add("burst_writer", functools.partial(burst_writer, site, self, number), manner)


def http_writer(site, size, count, acknowledged, number, client):
    """A refusal is no failure, because HTTP clients get 503 instead of waiting."""
    partition = number % PARTITIONS
    while client.rounds < count:
        mark = f"http-{number}-{client.rounds}:"
        with Link(any_node(site, number).address, client.manner) as link:
            status, ends = yield from call_http(link, "POST", "/topics/sink/produce", {
                "records": [{"partition": partition, "value": mark.ljust(size, "x")}]})
        assert status in (200, 503, 507), ends
        client.rounds += status != 503
        if status == 200:
            offset = json.loads(ends)["results"][0]["offset"]
            acknowledged.append((partition, offset, mark.encode()))
        yield TICK


def es01_writer(site, size, count, acknowledged, number, client):
    partition = number % PARTITIONS
    with Link(any_node(site, number).door("binary"), client.manner) as link:
        yield from greet(link)
        while client.rounds < count:
            mark = f"es01-{number}-{client.rounds}:".encode()
            record = es01.record(mark.ljust(size, b"x"), partition=partition)
            yield from link.send(es01.frame(1, es01.PRODUCE,
                                            es01.produce_payload("sink", [record])))
            length, _, opcode = yield from link.unpack(">IIB")
            payload = yield from link.take(length - 5)
            client.rounds += opcode == es01.PRODUCED or b"full" in payload
            if opcode == es01.PRODUCED:
                acknowledged.append((partition, struct.unpack_from(">Q", payload, 8)[0], mark))
            yield TICK
