# SPDX-License-Identifier: Apache-2.0
"""Listings whose size grows with the broker's contents are served a few at a time."""
import contextlib
import os
import pathlib
import signal
import socket

import pytest
from overload_test import high_water_bytes

from harness.broker import is_sanitized, pause

CLIENTS = 200
METRICS_CONCURRENCY = 4


@pytest.fixture
def broker(make_broker):
    broker = make_broker("--memory", "128MiB", "--shards", "1", "--auth", "required")
    broker.admin().create_topic("t", 5000)
    return broker


@pytest.fixture
def stack():
    with contextlib.ExitStack() as stack:
        yield stack


def create_reader(broker):
    grants = [{"action": "read", "topic_prefix": "*"}]
    return broker.admin().post("/admin/keys", {"name": "reader", "acls": grants}).json


def reader_key(broker):
    return create_reader(broker)["secret"]


def request(method, path, key):
    return f"{method} {path} HTTP/1.1\r\nHost: localhost\r\nX-Es-Key: {key}\r\n\r\n"


def read_status(connection):
    return int(connection.read_until(b"\r\n\r\n").split()[1])


def connect(broker, stack):
    """Returns a connection that the broker has accepted."""
    connection = stack.enter_context(broker.raw())
    connection.send("HEAD /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
    assert read_status(connection) == 200
    return connection


@contextlib.contextmanager
def paused(broker):
    """The requests that are sent in this block arrive together."""
    pause(broker.process)
    try:
        yield
    finally:
        os.kill(broker.pid, signal.SIGCONT)


@contextlib.contextmanager
def growing_less_than(broker, mebibytes):
    pathlib.Path(f"/proc/{broker.pid}/clear_refs").write_text("5")  # resets the peak
    before = high_water_bytes(broker.pid)
    yield
    assert is_sanitized() or high_water_bytes(broker.pid) - before < mebibytes << 20


@pytest.mark.slow
def test_concurrent_http_listings_all_succeed_in_bounded_memory(broker, stack):
    reader, admin = reader_key(broker), broker.bootstrap_key()
    commit = {"topic": "t", "partition": 0, "offset": 0}
    assert broker.client(key=reader).post("/groups/g/commit", commit).status == 200
    for path, key, count in (("/metrics", reader, 40), ("/raft", admin, 80),
                             ("/groups/g", reader, CLIENTS), ("/status", admin, CLIENTS),
                             ("/cluster/topics/t", admin, CLIENTS)):
        # Under a sanitizer, a round can last so long that the broker closes idle connections.
        connections = [connect(broker, stack)
                       for _ in range(count // 5 if is_sanitized() else count)]
        with growing_less_than(broker, 80):
            with paused(broker):
                for connection in connections:
                    connection.send(request("HEAD", path, key))
            assert {read_status(connection) for connection in connections} == {200}
        stack.close()


@pytest.mark.slow
def test_concurrent_list_groups_requests_all_succeed_in_bounded_memory(make_broker):
    broker = make_broker("--memory", "128MiB", "--shards", "1")
    broker.client().create_topic("t", 1)
    clients = [broker.kafka() for _ in range(CLIENTS)]
    offsets = [{"Name": "t", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 0}]}]
    for batch in range(25):
        for number, kafka in enumerate(clients):
            kafka.send("OffsetCommit", 8, GroupId=f"{batch}-{number}", GenerationIdOrMemberEpoch=-1,
                       Topics=offsets)
        for kafka in clients:
            assert kafka.receive()["Topics"][0]["Partitions"][0]["ErrorCode"] == 0
    with growing_less_than(broker, 40):
        with paused(broker):
            for kafka in clients:
                kafka.send("ListGroups", 0)
        assert len(clients[0].receive()["Groups"]) == 25 * CLIENTS
        for kafka in clients[1:100]:
            kafka.close()  # some of these requests are still waiting
        assert len({len(kafka.read_frame()) for kafka in clients[100:]}) == 1


def stall_all_scrapes(broker, stack, key):
    """Returns connections that hold the key's permits, because they do not read their responses."""
    stalled = [connect(broker, stack) for _ in range(METRICS_CONCURRENCY)]
    for connection in stalled:
        connection.socket.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 4096)
        connection.send(request("GET", "/metrics", key))
        assert read_status(connection) == 200
    return stalled


@pytest.fixture
def large_broker(broker):
    """Its metrics are much larger than a socket's buffers."""
    broker.admin().create_topic("t" * 200, 5000)
    return broker


def test_a_waiting_request_runs_when_a_permit_is_released(large_broker, stack):
    broker, key = large_broker, reader_key(large_broker)
    stalled = stall_all_scrapes(broker, stack, key)
    waiting = [connect(broker, stack) for _ in range(2 * METRICS_CONCURRENCY)]
    for connection in waiting:
        connection.send(request("HEAD", "/metrics", key))
    assert broker.admin().get("/metrics").status == 200  # an admin does not wait for them
    with pytest.raises(BlockingIOError):
        waiting[0].socket.setblocking(False)
        waiting[0].socket.recv(1)
    for connection in waiting[:-1]:
        connection.close()
    stalled[0].close()
    assert read_status(waiting[-1]) == 200


def test_a_request_stops_waiting_when_its_client_ends_the_connection(large_broker, stack):
    broker, key = large_broker, reader_key(large_broker)
    stall_all_scrapes(broker, stack, key)
    waiting = connect(broker, stack)
    waiting.send(request("HEAD", "/metrics", key))
    waiting.half_close()  # to the broker, this looks the same as a client that has left
    assert waiting.read_to_end().startswith(b"HTTP/1.1 503")
    broker.wait_for_event("limit-reached", limit="request_memory")


def test_a_request_beyond_the_connection_limit_does_not_wait(make_broker, stack):
    broker = make_broker("--shards", "1", wrapper=["prlimit", "--nofile=256:256"])
    broker.client().create_topic("t" * 200, 5000)
    stall_all_scrapes(broker, stack, "none")

    def send(path):
        with paused(broker):  # beyond the limit, a connection must send at once
            connection = stack.enter_context(broker.raw())
            connection.send(request("GET", path, "none"))
        return connection.read_answer()

    assert any(send("/topics")[0] == 503 for _ in range(256))
    status, _, body = send("/metrics")
    assert status == 503 and b"memory for requests" in body
    assert send("/healthz")[0] == 200


def test_a_key_that_is_revoked_while_it_waits_is_refused(large_broker, stack):
    broker, admin = large_broker, large_broker.admin()
    stalled = stall_all_scrapes(broker, stack, reader_key(broker))
    created = create_reader(broker)
    waiting = connect(broker, stack)
    waiting.send(request("GET", "/metrics", created["secret"]))
    assert admin.delete(f"/admin/keys/{created['key_id']}").status in (200, 204)
    stalled[0].close()
    assert read_status(waiting) == 401


def test_the_broker_stops_cleanly_while_requests_wait(broker, stack):
    key = reader_key(broker)
    connections = [connect(broker, stack) for _ in range(40)]
    with paused(broker):
        for connection in connections:
            connection.send(request("HEAD", "/metrics", key))
    assert read_status(connections[0]) == 200
    assert broker.stop() == 0
