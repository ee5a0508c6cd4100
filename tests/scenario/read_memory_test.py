# SPDX-License-Identifier: Apache-2.0
"""Readers reserve their memory, and those that do not read hold little of it."""
import concurrent.futures
import json
import re
import socket
import ssl
import struct

import pytest

from harness import damage, es01
from harness.certificates import Authority
from harness.kafka import KafkaClient, batch, batches, frame
from harness.kafka_errors import Errors
from harness.limits import refusals, used
from harness.queues import Sharer, configure, take
from harness.waiting import until
from overload.site import MIB, batch_of

SMALL = ("--memory", "32MiB")
POOL_BYTES = 4 * MIB  # The responses with a backlog, and those at the log end, have this much each.
USUAL = batch_of(990, 1000)


def write(broker, data, count=1, topic="jobs"):
    kafka = broker.kafka()
    for _ in range(count):
        assert kafka.produce(topic, data)["ErrorCode"] == Errors.NONE


def with_backlog(broker, data=USUAL, count=6):
    """After the restart, the batches are only in the segment file."""
    broker.client().create_topic("jobs", max_message_bytes=8 * MIB)
    write(broker, data, count)
    return broker.restart()


def narrow(connection):
    connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
    return connection


@pytest.fixture
def tls_broker(make_broker, tmp_path):
    """Responses over TLS cannot be sent from the page cache."""
    pair = Authority(tmp_path).server()
    files = f"tls-cert={pair.certificate},tls-key={pair.key}"
    return with_backlog(make_broker(*SMALL, "--listener",
                                    f"name=tls,protocol=kafka,bind=127.0.0.1:0,{files}"))


@pytest.fixture
def without_spills(make_broker):
    """Readers of its large records take turns, because no spill file can be written."""
    return make_broker(*SMALL, "--bind-binary", "127.0.0.1:0",
                       environment={"ESKER_FAULTS": "write:1-:ENOSPC:*/pool/*"})


def await_failed_spill(broker, refusal_count):
    """Waits until one more reader lacks memory, and the broker has failed to free any for it."""
    client = broker.client()
    until(lambda: refusals(client, "fetch_memory") > refusal_count)
    broker.wait_for_event("fault-injected")


def begin_fetch(broker):
    """Returns a client that has read one byte of a response."""
    kafka = KafkaClient(broker.wait_for_event("listening", listener="tls")["address"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    kafka.raw.socket = context.wrap_socket(narrow(kafka.raw).socket)
    kafka.send("Fetch", 12, Topics=[{"Topic": "jobs", "Partitions": [{"PartitionMaxBytes": MIB}]}])
    kafka.raw.pending = kafka.raw.socket.recv(1)
    return kafka


def records_in(answer):
    return answer["Responses"][0]["Partitions"][0]["Records"]


def test_silent_consumers_give_back_their_memory_and_get_the_same_bytes(tls_broker):
    silent = [begin_fetch(tls_broker) for _ in range(20)]
    until(lambda: used(tls_broker.client(), "fetch_memory") <= POOL_BYTES * 3 // 4)
    for kafka in silent:
        assert records_in(kafka.receive())[16:] == USUAL[16:]
    until(lambda: used(tls_broker.client(), "fetch_memory") == 0)
    assert refusals(tls_broker.client(), "request_memory") == 0


def test_a_response_whose_file_has_changed_is_never_completed(tls_broker):
    silent = [begin_fetch(tls_broker) for _ in range(6)]
    until(lambda: used(tls_broker.client(), "fetch_memory") <= POOL_BYTES * 3 // 4)
    [path] = [path for path in tls_broker.data_dir.glob("groups/*/*.segment")
              if path.stat().st_size > 5 * MIB]
    damage.flip(path, 900000)
    assert records_in(silent[0].receive())[16:] == USUAL[16:]
    with pytest.raises(OSError):
        silent[-1].receive()


def test_a_response_is_completed_after_its_segment_is_deleted(tls_broker):
    silent = [begin_fetch(tls_broker) for _ in range(6)]
    until(lambda: used(tls_broker.client(), "fetch_memory") <= POOL_BYTES * 3 // 4)
    [path] = [path for path in tls_broker.data_dir.glob("groups/*/*.segment")
              if path.stat().st_size > 5 * MIB]
    assert tls_broker.client().post("/topics/jobs/trim", {"offset": 6 * 990}).status == 200
    until(lambda: not path.exists())
    for kafka in silent:
        assert records_in(kafka.receive())[16:] == USUAL[16:]


def test_fetches_of_many_partitions_hold_back_neither_writers_nor_small_fetches(make_broker):
    broker = make_broker(*SMALL, "--shards", "1")
    client = broker.client()
    client.create_topic("idle")
    client.create_topic("live")
    wide = frame("Fetch", 4, {"MaxWaitMs": 600000, "MinBytes": 1,
                              "Topics": [{"Topic": "idle", "Partitions": [{}] * 2000}]})
    crowd = [broker.kafka().raw for _ in range(100)]
    for raw in crowd:
        raw.send(wide)
    until(lambda: refusals(client, "request_memory") > 0)
    for _ in range(3):
        client.produce("live", "x" * 50000)
        assert broker.kafka().produce("live", USUAL)["ErrorCode"] == Errors.NONE
        assert broker.kafka().fetch("live")["Records"]
    for raw in crowd:
        raw.socket.close()


def test_a_fetch_that_waits_for_more_bytes_holds_no_memory(make_broker):
    broker = make_broker(*SMALL)
    broker.client().create_topic("jobs")
    write(broker, USUAL)
    waiting = broker.kafka()
    waiting.send("Fetch", 12, MaxWaitMs=600000, MinBytes=len(USUAL) + 1,
                 Topics=[{"Topic": "jobs", "Partitions": [{"PartitionMaxBytes": 2 * MIB}]}])
    until(lambda: b'esker_partition_records_out_total{topic="jobs",partition="0"} 990'
          in broker.client().get("/metrics").body)
    assert used(broker.client(), "fetch_memory") == 0
    write(broker, batch("last"))
    assert [each["count"] for each in batches(records_in(waiting.receive()))] == [990, 1]


def begin_consume(broker, more=""):
    raw = narrow(broker.raw())
    raw.send(f"GET /topics/jobs/consume?partition=0&offset=0&max_records=1000{more} HTTP/1.1\r\n"
             "Host: localhost\r\n\r\n")
    return raw


def test_silent_http_clients_make_responses_smaller_and_stop_nobody(make_broker):
    broker = with_backlog(make_broker(*SMALL))
    client = broker.client()
    assert len(client.consume("jobs", max_records=1000)["records"]) == 1000
    silent = [begin_consume(broker) for _ in range(60)]
    for raw in silent:
        assert raw.read_until(b"\r\n") == b"HTTP/1.1 200 OK\r\n"
    assert used(client, "fetch_memory") <= POOL_BYTES
    page = client.consume("jobs", max_records=1000)
    assert 0 < len(page["records"]) == page["next_offset"] < 1000
    configure(broker, auto_offset_reset="earliest")
    assert 0 < Sharer(broker, "member").fetch(990, MaxWaitMs=60000)[0][1] < 989
    client.produce("jobs", "x" * 500000)
    assert refusals(client, "request_memory") == 0


@pytest.mark.hooks
def test_records_that_grow_when_they_are_decoded_stay_within_the_pool(without_spills):
    broker = without_spills
    client = broker.client()
    fields = [{"name": f"{'f' * 1000}{number}", "type": "null"} for number in range(900)]
    schema = json.dumps({"type": "record", "name": "Wide", "fields": fields})
    schema_id = client.post("/subjects/jobs-value/versions", {"schema": schema}).json["id"]
    client.create_topic("jobs")
    write(broker, batch(*[struct.pack(">bI", 0, schema_id)] * 50))
    first = begin_consume(broker, "&encoding=schema")
    first.read_until(b"\r\n")
    assert used(client, "fetch_memory") <= POOL_BYTES
    crowd = [begin_consume(broker, "&encoding=schema") for _ in range(8)]
    until(lambda: used(client, "fetch_memory") > POOL_BYTES - MIB)  # A record has 900 kB.
    broker.wait_for_event("fault-injected")  # The broker has tried to free memory by a spill.
    assert used(client, "fetch_memory") <= POOL_BYTES
    first.close()
    with concurrent.futures.ThreadPoolExecutor(len(crowd)) as threads:
        for answer in threads.map(lambda raw: raw.read_until(b"\r\n0\r\n\r\n"), crowd):
            assert b'"value_encoding":"schema"' in answer


@pytest.mark.hooks
def test_a_reader_of_a_large_record_waits_its_turn_but_not_the_log_end(without_spills):
    broker = with_backlog(without_spills, batch_of(1, 5 * MIB), 2)
    client = broker.client()
    client.create_topic("live", max_message_bytes=8 * MIB)
    first = begin_consume(broker)
    first.read_until(b"\r\n")
    before = refusals(client, "fetch_memory")
    second = begin_consume(broker)
    await_failed_spill(broker, before)
    write(broker, USUAL, topic="live")
    assert broker.kafka().fetch("live")["Records"][16:] == USUAL[16:]
    assert used(client, "fetch_memory") < 6 * MIB
    first.socket.close()
    assert second.read_until(b"\r\n") == b"HTTP/1.1 200 OK\r\n"


@pytest.mark.hooks
def test_a_consumer_that_leaves_while_it_waits_for_memory_returns_its_quota(without_spills):
    def fetch_count():
        return re.search(rb'requests_total{.*"Fetch".*} (\d+)', client.get("/metrics").body)[1]

    def is_throttled():
        return broker.kafka().call("Fetch", 12, ReplicaId=-1)["ThrottleTimeMs"] > 0

    broker = with_backlog(without_spills, batch_of(1, 5 * MIB), 2)
    client, reader = broker.client(), broker.kafka()
    asked = [{"Topic": "jobs", "Partitions": [{"PartitionMaxBytes": MIB}]}]
    reader.call("Fetch", 12, Topics=asked)  # Its next Fetch reserves as much quota.
    holder = begin_consume(broker)
    holder.read_until(b"\r\n")
    broker.esk("quota", "set", "--client-id", "test", "--consume-rate", "100")
    before = refusals(client, "fetch_memory")
    reader.send("Fetch", 3, MaxBytes=MIB, Topics=asked)  # This version needs the batch in memory.
    await_failed_spill(broker, before)
    assert is_throttled()
    count = fetch_count()
    reader.raw.socket.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
    reader.close()
    until(lambda: fetch_count() != count)
    assert not is_throttled()
    holder.socket.close()


@pytest.mark.hooks
def test_a_take_that_waits_for_memory_has_no_lease_on_records(without_spills):
    broker = with_backlog(without_spills, batch_of(1, 5 * MIB), 1)
    client = broker.client()
    slow = begin_consume(broker)
    slow.read_until(b"\r\n")
    before = refusals(client, "fetch_memory")
    with concurrent.futures.ThreadPoolExecutor() as threads:
        waiting = threads.submit(take, broker.client(), 1, lease_ms=600000)
        try:
            await_failed_spill(broker, before)
            until(lambda: client.get("/groups/workers/queue").json["in_flight"] == 0)
        finally:
            slow.socket.close()
        assert [record["delivery_count"] for record in waiting.result()["records"]] == [1]


@pytest.mark.hooks
def test_readers_that_leave_stop_waiting_for_memory(without_spills):
    broker = with_backlog(without_spills, batch_of(1, 5 * MIB), 1)
    slow = begin_consume(broker)
    slow.read_until(b"\r\n")
    for path in "consume?partition=0&offset=0", "records", "tail?partition=0&offset=0":
        before = refusals(broker.client(), "fetch_memory")
        raw = broker.raw()
        raw.send(f"GET /topics/jobs/{path} HTTP/1.1\r\nHost: localhost\r\n\r\n")
        await_failed_spill(broker, before)
        raw.socket.shutdown(socket.SHUT_WR)
        assert raw.read_until(b"\r\n").startswith(b"HTTP/1.1 503"), path
    with es01.Es01Client(broker.door("binary")) as binary:
        request = binary.start_consume("jobs")
        binary.socket.shutdown(socket.SHUT_WR)
        with pytest.raises(es01.Es01Error, match="memory for responses"):
            binary.expect(request, es01.CONSUMED)


def test_a_forwarded_poll_reserves_nothing_and_still_gets_a_large_batch(make_cluster):
    cluster = make_cluster(2, *SMALL)
    cluster[1].client().create_topic("jobs", max_message_bytes=8 * MIB)
    leader = cluster.settle().leader("jobs")
    other = cluster[3 - leader.node]
    raw = other.raw()
    raw.send("GET /topics/jobs/consume?partition=0&offset=0&wait_ms=30000 HTTP/1.1\r\n"
             "Host: localhost\r\n\r\n")
    assert other.client().consume("jobs")["records"] == []
    until(lambda: used(other.client(), "fetch_memory") == 0)
    write(leader, batch_of(1, 3 * MIB))
    assert len(raw.read_until(b'"high_watermark":1')) + len(raw.read_until(b"\r\n0\r\n")) > 3 * MIB
    until(lambda: [used(node.client(), "fetch_memory") for node in cluster] == [0, 0])
