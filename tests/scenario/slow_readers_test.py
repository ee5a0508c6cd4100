# SPDX-License-Identifier: Apache-2.0
"""No reader waits for a client that does not read, and that client still gets its whole response.

Each kind of reader is a generator. It pauses when its response has begun, and then yields the value
of the first record."""
import contextlib
import json
import pathlib
import socket
import ssl
import subprocess

import pytest

from harness import bucket, es01
from harness.broker import TIMEOUT_S, esker_binary
from harness.certificates import Authority
from harness.kafka import KafkaClient, records_of
from harness.kafka_errors import Errors
from harness.limits import refusals, used
from harness.queues import Sharer, configure
from harness.waiting import until
from overload.site import MIB, batch_of

BINARY = ("--bind-binary", "127.0.0.1:0")
LARGE = batch_of(1, 2600000)  # With 32 MiB of memory, only one fits at a time.
GZIP = 1


def value_of(data):
    return records_of(data)[0]["value"]


def narrow(connection):
    connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 65536)
    return connection


def begin_http(broker, call, body=""):
    raw = narrow(broker.raw())
    raw.send(f"{call} HTTP/1.1\r\nHost: localhost\r\nContent-Type: application/json\r\n"
             f"Content-Length: {len(body)}\r\n\r\n{body}")
    assert raw.read_until(b"\r\n\r\n").startswith(b"HTTP/1.1 200")
    return raw


def consumer(broker, call="GET /topics/jobs/consume?partition=0&offset=0", body=""):
    raw = begin_http(broker, call, body)
    yield
    raw.send("GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
    value = json.loads(b"".join(raw.chunks()))["records"][0]["value"]
    assert raw.read_answer()[0] == 200
    yield value.encode()


def tailer(broker, query="partition=0&offset=0"):
    chunks = begin_http(broker, f"GET /topics/jobs/tail?{query}").chunks()
    yield
    for text in [b""] * 2:
        while not (b"data: " in text and text.endswith(b"\n\n")):
            text += next(chunks)
        yield json.loads(text.partition(b"data: ")[2].partition(b"\n")[0])["value"].encode()


def binary_consumer(broker, features=0):
    with narrow(es01.Es01Client(broker.door("binary"), features)) as client:
        request = client.start_consume("jobs")
        client.socket.recv(1, socket.MSG_PEEK)
        yield
        value = es01.Fetched(client.expect(request, es01.CONSUMED)).values[0]
        assert client.ping(b"x") == b"x"
        yield value


def await_kafka(kafka):
    kafka.raw.pending = narrow(kafka.raw).socket.recv(1)
    yield
    records = kafka.receive()["Responses"][0]["Partitions"][0]["Records"]
    assert kafka.call("ApiVersions", 0)["ErrorCode"] == Errors.NONE
    yield value_of(records)


def fetcher(broker, kafka=None):
    kafka = kafka or broker.kafka()
    kafka.send("Fetch", 12, MaxWaitMs=30000, MinBytes=1,
               Topics=[{"Topic": "jobs", "Partitions": [{"PartitionMaxBytes": MIB}]}])
    return await_kafka(kafka)


def tls_listener(folder):
    pair = Authority(folder).server()
    return "--listener", ("name=tls,protocol=kafka,bind=127.0.0.1:0,"
                          f"tls-cert={pair.certificate},tls-key={pair.key}")


def tls_fetcher(broker):
    kafka = KafkaClient(broker.wait_for_event("listening", listener="tls")["address"])
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    kafka.raw.socket = context.wrap_socket(kafka.raw.socket)
    return fetcher(broker, kafka)


def sharer(broker):
    configure(broker, auto_offset_reset="earliest")
    member = Sharer(broker, "member")
    member.kafka.send("ShareFetch", 2, **member.names, MaxRecords=1, MaxWaitMs=30000,
                      Topics=[{"TopicId": member.uuid, "Partitions": [{}]}])
    return await_kafka(member.kafka)


def all_readers(broker):
    yield from (kind(broker) for kind in (consumer, tailer, binary_consumer, fetcher, tls_fetcher,
                                          sharer))
    yield tailer(broker, "offset=0")
    yield binary_consumer(broker, GZIP)
    yield consumer(broker, "POST /groups/takers/take",
                   '{"topic": "jobs", "max_records": 1, "wait_ms": 20000}')


def write(broker, topic, data, **settings):
    broker.client().create_topic(topic, max_message_bytes=8 * MIB, **settings)
    assert broker.kafka().produce(topic, data)["ErrorCode"] == Errors.NONE


def spill_sizes(broker):
    sizes = []
    for path in pathlib.Path(f"/proc/{broker.pid}/fd").iterdir():
        with contextlib.suppress(FileNotFoundError):
            if path.readlink().match("pool/* (deleted)"):
                sizes.append(path.stat().st_size)
    return sizes


@pytest.fixture
def make_unflushed(make_broker, tmp_path):
    """Makes a broker whose batches stay in the memory tail."""
    flag = tmp_path / "stall"

    def make(*options):
        broker = make_broker(*options, "--write-once-bytes", "0",
                             environment={"ESKER_FAULTS": f"write:@{flag}:stall:*.segment"})
        flag.touch()
        return broker

    yield make
    flag.unlink(missing_ok=True)


@pytest.mark.parametrize("source", [pytest.param("memory", marks=pytest.mark.hooks), "file",
                                    pytest.param("tier", marks=pytest.mark.slow)])
def test_silent_readers_delay_nobody(make_broker, make_unflushed, tmp_path, source):
    (tmp_path / "tier").mkdir()
    broker = (make_unflushed if source == "memory" else make_broker)(
        "--memory", "32MiB", "--shards", "1", *BINARY, "--tier", f"file://{tmp_path}/tier",
        *bucket.QUICK, *tls_listener(tmp_path))
    client = broker.client()
    for topic in "jobs", "other":
        write(broker, topic, LARGE, **bucket.COLD if source == "tier" else {})
        if source == "tier":
            client.produce(topic, "This record begins the next segment.")
            until(lambda name=topic: bucket.figures(client, name).get("local_start_offset"))
    if source != "memory":
        broker.restart()
    silent = []
    for reader in all_readers(broker):
        next(reader)
        silent.append(reader)
        assert len(broker.client().consume("other")["records"]) == 1
    rereading_count = 2 if source == "file" else 0  # A Fetch can read a segment again.
    assert len(spill_sizes(broker)) == len(silent) - rereading_count
    assert [next(reader) == value_of(LARGE) for reader in silent] == [True] * len(silent)
    until(lambda: not spill_sizes(broker) and used(broker.client(), "fetch_memory") == 0)


@pytest.mark.hooks
def test_readers_of_one_batch_in_memory_share_its_charge(make_unflushed):
    broker = make_unflushed("--memory", "64MiB", *BINARY)
    data = batch_of(1, 900000)
    write(broker, "jobs", data)
    silent = [kind(broker) for kind in (consumer, tailer, binary_consumer, fetcher) * 4]
    for reader in silent:
        next(reader)
    assert used(broker.client(), "fetch_memory") == len(data)
    assert refusals(broker.client(), "fetch_memory") == 0
    assert all(next(reader) == value_of(data) for reader in silent)


@pytest.mark.parametrize("query", ["partition=0&offset=0", "offset=0"])
def test_a_tail_reads_on_only_after_its_spill_file_is_sent(make_broker, query):
    broker = make_broker("--memory", "32MiB")
    for topic in "jobs", "other":
        write(broker, topic, LARGE)
    reading = tailer(broker.restart(), query)
    next(reading)
    assert broker.kafka().produce("jobs", LARGE)["ErrorCode"] == Errors.NONE
    for _ in range(3):
        broker.client().consume("other")
    assert [size < len(LARGE) for size in spill_sizes(broker)] == [True]
    until(lambda: used(broker.client(), "fetch_memory") == 0)
    assert [value == value_of(LARGE) for value in reading] == [True, True]


def test_a_revocation_ends_a_spilled_response(make_broker):
    broker = make_broker("--memory", "32MiB", "--auth", "required")
    admin = broker.client(key=broker.bootstrap_key())
    for topic in "jobs", "other":
        admin.create_topic(topic, max_message_bytes=8 * MIB)
        admin.produce(topic, "x" * len(LARGE))
    acls = [{"action": "read", "topic_prefix": "jobs"}]
    key = admin.post("/admin/keys", {"name": "reader", "acls": acls}).json
    admin = broker.restart().client(key=broker.bootstrap_key())
    raw = narrow(broker.raw())
    raw.send("GET /topics/jobs/consume?partition=0&offset=0 HTTP/1.1\r\nHost: localhost\r\n"
             f"Authorization: Bearer {key['secret']}\r\n\r\n")
    raw.read_until(b"\r\n\r\n")
    admin.consume("other")
    assert spill_sizes(broker)
    assert admin.delete(f"/admin/keys/{key['key_id']}").status == 200
    with pytest.raises(ConnectionError):
        list(raw.chunks())
    until(lambda: not spill_sizes(broker))


@pytest.mark.hooks
def test_a_client_may_leave_while_its_spill_file_is_written(make_broker, tmp_path):
    flag = tmp_path / "stall"
    broker = make_broker("--memory", "32MiB",
                         environment={"ESKER_FAULTS": f"write:@{flag}:stall:*/pool/*"})
    for topic in "jobs", "other":
        write(broker, topic, LARGE)
    leaving = begin_http(broker.restart(), "GET /topics/jobs/consume?partition=0&offset=0")
    client, waiting = broker.client(), broker.raw()
    flag.touch()
    try:
        waiting.send("GET /topics/other/consume?partition=0&offset=0 HTTP/1.1\r\n"
                     "Host: localhost\r\n\r\n")
        until(lambda: spill_sizes(broker) == [0])
        leaving.close()
        assert waiting.read_until(b"\r\n\r\n").startswith(b"HTTP/1.1 200")
    finally:
        flag.unlink()
    assert value_of(LARGE) in b"".join(waiting.chunks())
    until(lambda: not spill_sizes(broker) and used(client, "fetch_memory") == 0)
    assert broker.stop() == 0


def files_with_records(broker, pattern):
    found = []
    for path in broker.data_dir.glob(pattern):
        with contextlib.suppress(FileNotFoundError):
            if LARGE[-100:] in path.read_bytes():
                found.append(path)
    return found


def test_a_response_and_a_backup_outlast_the_deletion_of_their_topic(make_broker, data_root):
    broker = make_broker("--memory", "32MiB", *tls_listener(data_root))
    client, kafka = broker.client(), broker.kafka()
    write(broker, "weight", batch_of(1, 7 * MIB))  # An unread backup does not get beyond this.
    write(broker, "jobs", LARGE, segment_bytes=MIB)
    for _ in range(7):  # The first batch leaves the memory tail.
        assert kafka.produce("jobs", LARGE)["ErrorCode"] == Errors.NONE
    backup = begin_http(broker, "POST /admin/backup")
    reader = tls_fetcher(broker)  # A file that was sent with sendfile would not be pooled.
    next(reader)
    assert client.post("/topics/jobs/trim", {"partition": 0, "offset": 1}).status == 200
    until(lambda: files_with_records(broker, "pool/*"))
    segments = files_with_records(broker, "groups/*/*.segment")
    assert client.delete("/topics/jobs").status == 200
    until(lambda: not segments[0].parent.exists() and not files_with_records(broker, "pool/*"))
    assert files_with_records(broker, "backup.tmp/*")
    assert next(reader) == value_of(LARGE)
    folder = data_root / "restored"
    subprocess.run([esker_binary(), "--restore", "-", "--data-dir", folder], check=True,
                   input=b"".join(backup.chunks()), timeout=TIMEOUT_S)
    until(lambda: not (broker.data_dir / "backup.tmp").exists())
    assert not files_with_records(broker, "pool/*")
    copy, value = make_broker(data_dir=folder).kafka(), value_of(LARGE)
    assert all(value in copy.fetch("jobs", offset)["Records"] for offset in range(8))


@pytest.mark.slow
def test_a_paused_client_keeps_its_response_while_memory_is_not_short(make_broker):
    """An ES01 client with many unread responses is dropped after 30 s, and serves as the clock."""
    broker = make_broker("--memory", "1GiB", *BINARY)
    write(broker, "jobs", LARGE)
    paused = [kind(broker) for kind in (consumer, tailer, binary_consumer, fetcher)]
    for reader in paused:
        next(reader)
    with narrow(es01.Es01Client(broker.door("binary"))) as silent:
        for _ in range(8):
            silent.start_consume("jobs")
        client = broker.client()
        until(lambda: b'esker_connections{door="es01"} 2' not in client.get("/metrics").body,
              timeout_s=90)
    assert [next(reader) == value_of(LARGE) for reader in paused] == [True] * len(paused)
