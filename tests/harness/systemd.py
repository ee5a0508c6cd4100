# SPDX-License-Identifier: Apache-2.0
"""The socket on which systemd receives a service's notifications."""
import socket
import uuid

from harness.waiting import TIMEOUT_S


class Systemd:
    """Receives from the brokers that are started with .environment."""

    def __init__(self):
        name = f"esker-test-{uuid.uuid4()}"
        self.socket = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
        self.socket.bind(f"\0{name}")
        self.socket.settimeout(TIMEOUT_S)
        self.environment = {"NOTIFY_SOCKET": f"@{name}"}
        self.received = []

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.socket.close()

    def wait_for(self, name, text=""):
        """Returns the next message in which that variable contains the text."""
        for _ in range(int(TIMEOUT_S)):  # A starting broker sends one message a second.
            lines = self.socket.recv(4096).decode().splitlines()
            self.received.append(dict(line.split("=", 1) for line in lines))
            if name in self.received[-1] and text in self.received[-1][name]:
                return self.received[-1]
        raise AssertionError(f"no {name} with {text!r} in {self.received}")

    @property
    def is_started(self):
        return any("READY" in message for message in self.received)
