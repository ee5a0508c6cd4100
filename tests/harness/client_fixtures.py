# SPDX-License-Identifier: Apache-2.0
"""The programs and proxies of client_packages.py, as a plug-in of pytest."""
import contextlib

import pytest

from harness.client_packages import Program, Proxy


@pytest.fixture(params=["python", "typescript"])
def start(request, make_broker):
    """start(servers, producer={}, **client_options) -> Program. It ends before the brokers."""
    with contextlib.ExitStack() as stack:
        def make(servers, producer=None, **client_options):
            program = Program(request.param, servers, client_options, producer or {})
            stack.callback(program.kill)
            return program
        yield make


@pytest.fixture
def make_proxy():
    with contextlib.ExitStack() as stack:
        def make(broker):
            proxy = stack.enter_context(Proxy(broker))
            stack.callback(proxy.shutdown)
            return proxy
        yield make
