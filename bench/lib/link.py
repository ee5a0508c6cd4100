# SPDX-License-Identifier: Apache-2.0
"""A TCP proxy on the loopback that behaves like a distant machine's link."""
import contextlib
import queue
import socket
import threading
import time
from collections.abc import Callable

PIECE_BYTES = 64 << 10
# Senders wait while the queue is longer than this, as TCP makes them on a real link.
QUEUE_S_MAX = 0.1


def in_background(work: Callable[..., None], *arguments: object) -> None:
    def run() -> None:
        with contextlib.suppress(OSError):  # Either end may close its connection at any time.
            work(*arguments)

    threading.Thread(target=run, daemon=True).start()


class Link:
    """Connections to `address` reach `port` of the loopback. They share one queue and the bandwidth
    in each direction. The attributes round_trip_s and bytes_per_s may change at any time."""

    def __init__(self, port: int, round_trip_s: float = 0, bytes_per_s: float = 1e12) -> None:
        self.round_trip_s, self.bytes_per_s = round_trip_s, bytes_per_s
        self._listener = socket.create_server(("127.0.0.1", 0))
        self.address = self._listener.getsockname()
        self._free_at = [0.0, 0.0]
        self._lock = threading.Lock()
        in_background(self._accept, port)

    def close(self) -> None:
        self._listener.shutdown(socket.SHUT_RDWR)
        self._listener.close()

    def _accept(self, port: int) -> None:
        while True:
            in_background(self._connect, self._listener.accept()[0], port)

    def _connect(self, near: socket.socket, port: int) -> None:
        with near, socket.create_connection(("127.0.0.1", port)) as far:
            in_background(self._carry, far, near, 1)
            self._carry(near, far, 0)

    def _carry(self, source: socket.socket, target: socket.socket, direction: int) -> None:
        pieces: queue.SimpleQueue[tuple[float, bytes]] = queue.SimpleQueue()

        def read() -> None:
            try:
                while piece := source.recv(PIECE_BYTES):
                    with self._lock:
                        sent_at = (max(self._free_at[direction], time.monotonic())
                                   + len(piece) / self.bytes_per_s)
                        self._free_at[direction] = sent_at
                    pieces.put((sent_at + self.round_trip_s / 2, piece))
                    if (excess_s := sent_at - QUEUE_S_MAX - time.monotonic()) > 0:
                        time.sleep(excess_s)
            finally:
                pieces.put((0, b""))

        target.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        in_background(read)
        for due_at, piece in iter(pieces.get, (0, b"")):
            time.sleep(max(0, due_at - time.monotonic()))
            target.sendall(piece)
        target.shutdown(socket.SHUT_RDWR)
