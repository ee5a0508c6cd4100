# SPDX-License-Identifier: Apache-2.0
"""The Python package esker_broker, from its source."""
import contextlib
import importlib
import os
import select
import signal
import socket
import subprocess
import sys
import tempfile

import pytest

from harness.http import HttpClient
from harness.installed import PACKAGE, user_environment
from harness.ports import require_ipv6
from harness.processes import pidfd_open
from harness.waiting import TIMEOUT_S, until


@pytest.fixture
def package(monkeypatch, data_root, tmp_path_factory):
    tmp_path_factory.getbasetemp()  # Otherwise pytest would create it in data_root.
    monkeypatch.syspath_prepend(PACKAGE)
    monkeypatch.setenv("PATH", user_environment(data_root)["PATH"])
    monkeypatch.setenv("ESKER_DATA_DIR", str(data_root / "of-the-user"))
    monkeypatch.setattr(tempfile, "tempdir", str(data_root))
    yield importlib.import_module("esker_broker")
    assert not os.listdir(data_root)


def connect(broker):
    return contextlib.closing(HttpClient(broker.url.removeprefix("http://"), TIMEOUT_S))


def test_a_broker_has_its_topics_and_ends_with_the_block(package):
    with package.Broker(topics={"orders": 3}) as broker, connect(broker) as client:
        with pytest.raises(package.BrokerError, match="nodes=1"):
            broker.nodes[0].restart()
        assert len(client.get("/topics/orders").json["partitions"]) == 3
        assert f"door=kafka address={broker.bootstrap_servers}" in until(
            lambda: "ready" in (log := broker.nodes[0].log) and log)
        os.kill(broker.nodes[0].pid, signal.SIGSTOP)
    assert broker.nodes[0].pid is None
    assert "info stopped" in broker.nodes[0].log


def test_a_failed_start_says_why(package, tmp_path):
    with pytest.raises(package.BrokerError, match="perhaps shards is meant"):
        package.Broker(options=["--shard", 2]).start()
    os.mkfifo(tmp_path / "silent")
    with pytest.raises(package.BrokerError, match="not ready in"):
        package.Broker(options=["--config", tmp_path / "silent"], timeout=0.01).start()


@pytest.mark.parametrize("nodes", [1, 3])
def test_nodes_restart_with_their_data_and_ports(package, nodes):
    with package.Broker(nodes=nodes, topics=["orders"]) as broker:
        servers = broker.bootstrap_servers
        with connect(broker) as client:
            client.produce("orders", "book")
        for node in broker.nodes:
            node.kill()
        for node in broker.nodes:
            node.restart()
        with connect(broker) as client:
            until(lambda: client.get("/topics/orders/consume?partition=0&offset=0").status == 200)
            assert client.values("orders") == ["book"]
        assert (broker.bootstrap_servers, len(servers.split(","))) == (servers, nodes)


@pytest.mark.slow
def test_a_cluster_can_require_keys(package, tmp_path):
    (tmp_path / "key").write_text("esk_" + "a1" * 24)
    options = ["--auth=required", f"--bootstrap-key-file={tmp_path / 'key'}"]
    with package.Broker(nodes=2, options=options) as cluster, connect(cluster) as client:
        assert client.get("/topics").status == 401


TEST_PROCESS = """
import os, signal, sys, esker_broker
with esker_broker.Broker(nodes={}) as broker:
    os.kill(broker.nodes[0].pid, signal.SIGSTOP)
    if os.fork():  # Like a worker of multiprocessing, the child can outlive its parent.
        print(*(node.pid for node in broker.nodes), flush=True)
    sys.stdin.read()
"""


@pytest.mark.parametrize(("nodes", "kill"), [
    (None, os.kill), (1, os.killpg), pytest.param(3, os.kill, marks=pytest.mark.slow)])
def test_nothing_survives_a_killed_test_process(data_root, nodes, kill):
    with subprocess.Popen([sys.executable, "-c", TEST_PROCESS.format(nodes)], stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, env=user_environment(data_root),
                          start_new_session=True) as process:
        brokers = [pidfd_open(int(pid)) for pid in process.stdout.readline().split()]
        assert len(brokers) == (nodes or 1)
        assert os.listdir(data_root)
        kill(process.pid, signal.SIGKILL)
        for broker in brokers:
            assert select.select([broker], [], [], TIMEOUT_S)[0]
            os.close(broker)
        until(lambda: not os.listdir(data_root))


@pytest.mark.parametrize("nodes", [None, 1])
def test_its_ports_serve_both_addresses_of_localhost(package, nodes):
    require_ipv6()
    with package.Broker(nodes=nodes) as broker:
        for address in broker.bootstrap_servers, broker.url.removeprefix("http://"):
            host, port = address.split(":")
            assert host == "127.0.0.1"
            socket.create_connection(("::1", port)).close()
