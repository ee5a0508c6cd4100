# SPDX-License-Identifier: Apache-2.0
"""Every listener refuses the header of the PROXY protocol, and names it."""
import pytest

from harness.certificates import Authority
from harness.limits import refusals
from harness.raw import RawConnection

HEADERS = {1: b"PROXY TCP4 192.0.2.1 192.0.2.2 40000 9092\r\n",
           2: b"\r\n\r\n\0\r\nQUIT\n\x21\x11\0\x0c" + bytes(12)}


@pytest.mark.parametrize("listener, version", [
    ("kafka", 1), ("kafka", 2), ("http", 1), ("binary", 2), ("secure", 2)])
def test_the_log_and_the_account_name_the_header(make_broker, tmp_path, listener, version):
    options = ["--bind-binary", "127.0.0.1:0"]
    if listener == "secure":
        pair = Authority(tmp_path).server()
        options += ["--listener", ("name=secure,protocol=kafka,bind=127.0.0.1:0,"
                                   f"tls-cert={pair.certificate},tls-key={pair.key}")]
    broker = make_broker(*options)
    key = "listener" if listener == "secure" else "door"
    address = broker.wait_for_event("listening", **{key: listener})["address"]
    with RawConnection(address) as connection:
        connection.send(HEADERS[version] + b"GET /topics HTTP/1.1\r\nHost: localhost\r\n\r\n")
        assert connection.read_to_end().startswith(b"HTTP/1.1 400") == (listener == "http")
    broker.wait_for_event("proxy-header-refused", client="127.0.0.1")
    said = " ".join(broker.esk("client", "describe").stdout.split())
    assert "Turn off the PROXY protocol" in said
    assert refusals(broker.client(), "request_size") == 0
    with broker.kafka().raw as connection:  # The counter does see an oversized frame.
        connection.send(b"\x7f\xff\xff\xff\0\0\0\x09")
        connection.read_to_end()
    assert refusals(broker.client(), "request_size") == 1
