# SPDX-License-Identifier: Apache-2.0
"""The options for tests and scripts: --ephemeral, --ready-file, --topic and --stop-on-eof."""
import contextlib
import json
import os
import re
import signal
import socket
import subprocess

import pytest

from harness.broker import TIMEOUT_S, esk_binary, esker_binary, is_sanitized
from harness.http import HttpClient
from harness.installed import user_environment
from harness.registries import required
from harness.waiting import until

FREE_PORTS = ["--bind", "127.0.0.1:0", "--bind-kafka", "127.0.0.1:0"]


@contextlib.contextmanager
def ephemeral(folder, *wrapper):
    command = [*wrapper, esker_binary(), "--ephemeral", "--stop-on-eof", "--ready-file", "-",
               "--topic", "orders", *FREE_PORTS]
    with subprocess.Popen(command, env=user_environment(folder), text=True, start_new_session=True,
                          stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as process:
        address = json.loads(process.stdout.readline())["http"]
        with contextlib.closing(HttpClient(address, TIMEOUT_S)) as client:
            yield process, client


def partitions(client):
    return {topic["name"]: topic["partitions"] for topic in client.get("/topics").json["topics"]}


def test_it_is_small_and_serves_as_usual(data_root):
    with ephemeral(data_root) as (process, client):
        client.produce("orders", "book")
        until(lambda: len([*data_root.rglob("*.journal")]) > 1, "the next journal file")
        until(lambda: client.get("/status").json["disk"]["reserve_bytes"], "the ballast")
        used = subprocess.run(["du", "-sm", data_root], capture_output=True, check=False).stdout
        assert int(used.split()[0]) <= 16
        assert client.get("/status").json["shards"] == 1
        defaults = client.get("/admin/diagnostics").json["default_options"]
        assert (defaults["group-initial-delay"], defaults["write-once-bytes"]) == ("0ms", "0")
        large = "x" * 7_000_000  # This exceeds a journal file and the ballast.
        client.produce("orders", large)
        assert client.values("orders") == ["book", large]
        assert client.post("/subjects/s/versions", {"schema": '"string"'}).json["id"] == 1
        assert client.get("/console/connections.js").status == 200
        process.stdin.close()
        assert process.wait(TIMEOUT_S) == 0
        assert not os.listdir(data_root)
        assert "nothing is durable" in process.stderr.read()


@pytest.mark.parametrize(("number", "code"), [(signal.SIGINT, 0), (signal.SIGKILL, -9)])
def test_a_signal_for_its_process_group_leaves_nothing(data_root, number, code):
    with ephemeral(data_root) as (process, _):
        assert os.listdir(data_root)
        os.killpg(process.pid, number)
        assert process.wait(TIMEOUT_S) == code
        until(lambda: not os.listdir(data_root))


@pytest.mark.skipif(is_sanitized(), reason="the leak check cannot run under strace")
def test_it_never_waits_for_the_disk(data_root, tmp_path):
    calls = "trace=openat,fsync,fdatasync,syncfs,sync_file_range,io_submit"
    with ephemeral(data_root, required("strace"), "-fo", tmp_path / "calls", "--seccomp-bpf",
                   "-e", calls) as (_, client):
        client.produce("orders", "book", "x" * 200_000)
    trace = (tmp_path / "calls").read_text()
    assert '"journal/' in trace
    assert not re.findall(r"sync\w*\(|io_submit|O_DIRECT\b|O_D?SYNC", trace)


@pytest.mark.parametrize(("options", "variables", "code", "message"), [
    (["--data-dir", "./esker-data"], {}, 2, "--data-dir is set"),
    ([], {"ESKER_DATA_DIR": "data"}, 2, "--data-dir is set"),
    (["--restore", "backup"], {}, 2, "--restore is set"),
    ([], {"TMPDIR": "missing"}, 1, "create a directory in missing"),
    (["--ready-file", "."], {}, 1, "not a regular file"),
    (["--ready-file", "missing/ready"], {}, 1, "--ready-file missing/ready"),
    (["--topic", "a:2100,b:10000", "--memory", "32MiB"], {}, 1, "--topic b: too many"),
    (["--topic", "a 3"], {}, 2, "as in orders:3,payments"),
    ([], {"ESKER_TOPIC": "a , b:2 c"}, 2, "as in orders:3,payments"),
    *((["--topic", topic], {}, 2, f"--topic '{topic}'")
      for topic in ("", "a:", "a:0", "a:10001", "a:1:1", "a,b/c")),
])
def test_wrong_options_are_refused_and_leave_nothing(data_root, options, variables, code, message):
    done = subprocess.run([esker_binary(), "--ephemeral", *FREE_PORTS, *options], cwd=data_root,
                          env=user_environment(data_root) | variables, capture_output=True,
                          text=True, timeout=TIMEOUT_S, check=False)
    assert (done.returncode, message in done.stderr) == (code, True), done.stderr
    assert not os.listdir(data_root)


def test_the_ready_file_exists_while_the_broker_and_its_topics_are_ready(make_broker, tmp_path):
    ready, config = tmp_path / "ready.json", tmp_path / "esker.conf"
    broker = make_broker("--ready-file", ready, start=False)
    broker.start("--topic", "a:3", "--topic", "b, c:2", ready=False)
    until(ready.exists)
    second = make_broker("--ready-file", ready, start=False).start(ready=False)
    assert (second.wait_exit(), "in use by another broker" in second.log_text()) == (1, True)
    assert json.loads(ready.read_text()) == {
        "http": broker.address, "kafka": broker.door("kafka"), "binary": None}
    assert partitions(broker.client()) == {"a": 3, "b": 1, "c": 2}
    broker.kill9()
    assert broker.start("--tier-region", "without-tier", ready=False).wait_exit() == 1
    assert not os.listdir(tmp_path)
    config.write_text("topic = a:5\r\ntopic = d\r\n")
    assert partitions(broker.start("--config", config).client()) == {"a": 3, "b": 1, "c": 2, "d": 1}
    until(ready.exists)
    assert (broker.stop(), ready.exists()) == (0, False)


def test_if_not_exists_accepts_only_an_existing_topic(make_broker):
    broker = make_broker("--memory", "32MiB")
    create = "topic", "create", "--if-not-exists"
    assert "created" in broker.esk(*create, "a", "-p", "2100").stdout
    assert broker.esk(*create, "a", "-p", "2100").stdout == "a exists already\n"
    assert json.loads(broker.esk(*create, "a", "--json").stdout)["name"] == "a"
    assert "409" in broker.esk(*create, "b", "-p", "10000", check=False).stderr
    assert broker.esk("topic", "create", "a", check=False).returncode == 1
    assert partitions(broker.client()) == {"a": 2100}


def test_ping_waits_for_a_broker_until_its_timeout(make_cluster, make_broker):
    address = make_cluster(0).reserve_address()
    ping = [esk_binary(), "--server", address, "ping", "--wait", "--timeout"]
    failed = subprocess.run([*ping, "50ms"], capture_output=True, text=True, check=False)
    assert (failed.returncode, failed.stderr.count(address)) == (1, 1)
    with subprocess.Popen([*ping, "1m"], stdout=subprocess.PIPE, text=True) as waiting:
        with socket.create_server(("127.0.0.1", int(address.split(":")[1]))) as listener:
            listener.settimeout(TIMEOUT_S)
            listener.accept()[0].close()
        make_broker("--bind", address)
        assert "answered" in waiting.stdout.read()
    assert waiting.returncode == 0
