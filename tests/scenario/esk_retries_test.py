# SPDX-License-Identifier: Apache-2.0
"""A retry of `esk produce` finds its first attempt, or is not sent."""
import contextlib
import select
import socket
import socketserver
import threading
from collections.abc import Callable, Iterator

import pytest

from harness import Broker

GATEWAY_TIMEOUT = b"HTTP/1.1 504 Gateway Timeout\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"


@contextlib.contextmanager
def losing_relay(address: str, substitute: bytes) -> Iterator[str]:
    """Yields the address of a relay that replaces the response to the first payment, and then
    closes that connection."""
    host, port = address.rsplit(":", 1)
    has_lost = threading.Event()

    class Relay(socketserver.BaseRequestHandler):
        def handle(self) -> None:
            near, has_written = self.request, False
            with socket.create_connection((host, int(port))) as far:
                while data := (source := select.select([near, far], [], [])[0][0]).recv(65536):
                    has_written |= source is near and b"payment" in data
                    if source is far and has_written and not has_lost.is_set():
                        has_lost.set()
                        near.sendall(substitute)
                        return
                    (far if source is near else near).sendall(data)

    with socketserver.ThreadingTCPServer(("127.0.0.1", 0), Relay) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
        try:
            yield f"127.0.0.1:{server.server_address[1]}"
        finally:
            server.shutdown()
    assert has_lost.is_set()


@pytest.mark.parametrize(("count", "options", "code"), [
    (3, [], 1), (3, ["--binary"], 1), (3, ["--idempotency-key", "run"], 0),
    (1200, [], 0), (1200, ["--binary"], 0)])
def test_no_line_is_stored_twice_after_a_lost_response(
        make_broker: Callable[..., Broker], count: int, options: list[str], code: int) -> None:
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    client = broker.client()
    client.create_topic("t", partitions=3)
    lines = [f"payment-{number}" for number in range(count)]
    file = broker.data_dir.parent / "lines"
    file.write_text("\n".join(lines))
    is_binary = "--binary" in options
    with losing_relay(broker.door("binary") if is_binary else broker.url.removeprefix("http://"),
                      b"" if is_binary else GATEWAY_TIMEOUT) as relay:
        result = broker.esk("produce", "t", file, *options,
                            "--binary-server" if is_binary else "--server", relay, check=False)
    assert sorted(broker.esk("consume", "t").stdout.split()) == sorted(lines)
    assert result.returncode == code, result.stderr
    assert ("lines 1 to 3 were not acknowledged but may have been written" in result.stderr) == code
    assert client.get("/admin/producers").json["producers"] == []
