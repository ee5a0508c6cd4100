# SPDX-License-Identifier: Apache-2.0
"""The Kafka door's frames, versions, deadlines and address."""
import io
import resource
import socket
import struct
import time

import pytest

from harness.kafka import DEFINITIONS, Codec, definitions, frame, versions
from harness.kafka_errors import Errors

SOFTWARE = {"ClientSoftwareName": "test", "ClientSoftwareVersion": "1.0"}


def served(kafka):
    names = {definitions(p.stem)[0]["apiKey"]: p.stem for p in (DEFINITIONS / "api").iterdir()}
    return {names[row["ApiKey"]]: list(range(row["MinVersion"], row["MaxVersion"] + 1))
            for row in kafka.call("ApiVersions", 0)["ApiKeys"]}


def test_what_is_advertised_answers_in_every_version(broker):
    for api, offered in served(broker.kafka()).items():
        assert offered == versions(api), api
        for version in offered:
            kafka = broker.kafka()
            answer = kafka.call(api, version, Acks=1, **SOFTWARE)
            assert answer.get("ErrorCode") != Errors.UNSUPPORTED_VERSION, (api, version)
            kafka.close()


def test_a_newer_api_versions_gets_the_ranges_in_the_oldest_form(broker):
    kafka = broker.kafka()
    kafka.raw.send(struct.pack(">ihhih", 13, 18, 99, 7, -1) + b"new")
    data = kafka.read_frame()
    codec = Codec("ApiVersions", "response", 0)
    answer = codec.read_struct(codec.root, io.BytesIO(data[4:]))
    assert (data[:4], answer["ErrorCode"]) == (struct.pack(">i", 7), Errors.UNSUPPORTED_VERSION)
    assert answer["ApiKeys"] == kafka.call("ApiVersions", 0)["ApiKeys"]
    assert kafka.call("ApiVersions", 3, ClientSoftwareName="a b")["ErrorCode"] == \
        Errors.INVALID_REQUEST


def test_answers_keep_their_order_however_the_bytes_come(broker):
    kafka = broker.kafka()
    data = b"".join(frame("ApiVersions", i % 5, SOFTWARE, i) for i in range(300))
    for at in range(100):
        kafka.raw.send(data[at:at + 1])
    kafka.raw.send(data[100:])
    kafka.raw.half_close()
    assert [struct.unpack(">i", kafka.read_frame()[:4])[0] for _ in range(300)] == list(range(300))
    assert kafka.raw.read_to_end() == b""


@pytest.mark.parametrize(("data", "reason"), [
    (b"GET / HTTP/1.1\r\n\r\n", "speaks HTTP"),
    (b"\x16\x03\x01\x02\x00\x01\x00\x01", "speaks TLS"),
    (struct.pack(">i", -1), "a request of -1 bytes"),
    (struct.pack(">i", (100 << 20) + 1), "a request of 104857601 bytes"),
    (struct.pack(">ihh", 1000, 4, 0), "API key 4 is not supported"),
    (struct.pack(">ihhih", 10, 18, 0, 1, 30000), "ClientId"),
])
def test_what_is_no_request_ends_the_connection(broker, data, reason):
    began = time.monotonic()
    for _ in range(20):
        kafka = broker.kafka()
        kafka.send("ApiVersions", 0)
        kafka.raw.send(data)
        assert kafka.receive()["ErrorCode"] == Errors.NONE
        assert kafka.raw.read_to_end() == b""
    took = time.monotonic() - began
    assert broker.stop() == 0
    lines = broker.events("connection-closed", door="kafka")
    assert reason in lines[0]["text"]
    assert len(lines) <= 1 + took


def test_a_thousand_half_frames_hurt_only_themselves(make_broker):
    hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
    resource.setrlimit(resource.RLIMIT_NOFILE, (min(hard, 8192), hard))
    broker = make_broker("--memory", "512MiB", "--kafka-max-connections-per-ip", "2000")
    for i in range(1000):
        size = 100 << 20 if i % 2 else 400
        broker.kafka().raw.send(struct.pack(">ihh", size, 18, 0) + bytes(200))
    kafka = broker.kafka(timeout=9)  # sooner than any of them is dropped
    large = frame("ApiVersions", 0, {})[4:] + bytes(3 << 20)
    kafka.raw.send(struct.pack(">i", len(large)) + large)
    assert kafka.read_frame()[4:6] == b"\0\0"
    broker.client().create_topic("orders")
    broker.client().produce("orders", "x" * 500000)


@pytest.mark.parametrize("data", [b"", b"\0\0", struct.pack(">ihh", 1000, 18, 0)])
def test_a_silent_client_is_closed(make_broker, data):
    kafka = make_broker("--kafka-idle-timeout", "200ms").kafka()
    kafka.raw.send(data)
    assert kafka.raw.read_to_end() == b""


def test_connections_of_one_address_are_bounded(make_broker):
    broker = make_broker("--kafka-max-connections-per-ip", "1")
    broker.kafka().call("ApiVersions", 0)
    assert broker.kafka().raw.read_to_end() == b""
    assert "--kafka-max-connections-per-ip" in broker.wait_for_event("connection-closed")["text"]


def test_the_door_can_be_closed(make_broker):
    broker = make_broker("--bind-kafka", "none")
    broker.wait_for_event("ready")
    assert [line["door"] for line in broker.events("listening")] == ["http"]


def test_a_taken_address_ends_the_start_only_if_it_was_asked_for(make_broker):
    try:
        taken = socket.create_server(("127.0.0.1", 9092))
    except OSError:
        pytest.skip("another program has port 9092, and may let go of it")
    with taken:
        broker = make_broker(environment={"ESKER_BIND_KAFKA": ""})
        assert "127.0.0.1:9092" in broker.wait_for_event("door-closed", door="kafka")["text"]
        asked = make_broker("--bind-kafka", "127.0.0.1:9092", start=False).start(ready=False)
        assert asked.wait_exit() == 1
        assert "--bind-kafka" in asked.log_text()
