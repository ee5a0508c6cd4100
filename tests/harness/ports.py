# SPDX-License-Identifier: Apache-2.0
"""Addresses for programs that cannot choose their own port, or must keep it across a restart."""
import socket

import pytest


def reserved_address():
    """The port stays bound until the tests' process ends, so the system gives it to nobody else.
    A program can listen on it with SO_REUSEADDR, and until then connections are refused."""
    held = socket.socket()
    held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
    held.bind(("127.0.0.1", 0))
    address = f"127.0.0.1:{held.getsockname()[1]}"
    held.detach()
    return address


def require_ipv6():
    try:
        socket.create_server(("::1", 0), family=socket.AF_INET6).close()
    except OSError:
        pytest.skip("this machine has no IPv6")
