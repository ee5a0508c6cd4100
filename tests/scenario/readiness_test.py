# SPDX-License-Identifier: Apache-2.0
"""A broker that answers /readyz has opened all its listeners."""
import socket

import pytest

from harness.broker import is_sanitized
from harness.registries import required


@pytest.mark.skipif(is_sanitized(), reason="the leak check cannot run under strace")
def test_the_last_listener_is_open_when_readyz_succeeds(make_broker, make_cluster):
    address = make_cluster(0).reserve_address()
    slow_listen = (required("strace"), "-D", "-qq", "-o", "/dev/null", "-e", "trace=listen",
                   "-e", "inject=listen:delay_enter=100ms")
    broker = make_broker("--listener", f"name=last,protocol=http,bind={address}", start=False)
    broker.wrapper = slow_listen
    broker.start()
    host, port = address.split(":")
    socket.create_connection((host, int(port))).close()
