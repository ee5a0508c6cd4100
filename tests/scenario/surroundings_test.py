# SPDX-License-Identifier: Apache-2.0
"""The broker in poor surroundings: without standard files, with a log that nobody reads, signalled
before it is up, short of descriptors and threads."""
import http.client
import os
import re
import select
import signal
import subprocess
import time

import pytest

from harness import HttpClient
from harness.broker import TIMEOUT_S, esk_binary, esker_binary
from harness.ports import reserved_address
from harness.processes import pidfd_open


class Quiet:
    """A broker whose log is not read: its port is chosen here, and asked until it answers."""

    def __init__(self, data_dir, *options, wrapper=(), **more):
        self.address = reserved_address()
        command = [*wrapper, esker_binary(), "--data-dir", str(data_dir), "--bind", self.address,
                   *options]
        self.process = subprocess.Popen(command, **more)
        self.client = HttpClient(self.address, TIMEOUT_S)
        self._wait()

    def _wait(self):
        ended = pidfd_open(self.process.pid)
        deadline = time.monotonic() + TIMEOUT_S
        try:
            while time.monotonic() < deadline:
                try:
                    if self.client.get("/readyz").status == 200:
                        return
                except (OSError, http.client.HTTPException):
                    pass
                assert not select.select([ended], [], [], 0.01)[0], self.process.wait()
            raise AssertionError("it does not answer")
        finally:
            os.close(ended)

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.client.close()
        self.process.kill()
        self.process.wait()


@pytest.mark.parametrize("closed", ["0<&-", "1>&-", "2>&-", "0<&- 1>&- 2>&-"])
def test_a_start_without_standard_files_serves_and_stops(data_root, closed):
    wrapper = ("sh", "-c", f'exec "$@" {closed}', "sh")
    with Quiet(data_root / "data", wrapper=wrapper) as broker:
        broker.client.create_topic("t")
        broker.client.produce("t", "a")
        assert broker.client.consume("t", 0, 0)["records"][0]["value"] == "a"
        for fd in range(3):
            assert os.readlink(f"/proc/{broker.process.pid}/fd/{fd}") is not None
        for number in [digit for digit in closed if digit.isdigit()]:
            assert os.readlink(f"/proc/{broker.process.pid}/fd/{number}") == "/dev/null"
        broker.process.send_signal(signal.SIGTERM)
        assert broker.process.wait(TIMEOUT_S) == 0


def test_the_tool_does_not_write_its_output_into_a_connection(broker, client):
    client.create_topic("t")
    client.produce("t", "a")
    command = f'"{esk_binary()}" --server {broker.url} consume t --offset 0 1>&-'
    result = subprocess.run(["sh", "-c", command], capture_output=True, text=True, check=False,
                            timeout=TIMEOUT_S)
    assert result.returncode > 0 and "Bad file descriptor" in result.stderr


def full_pipe():
    """A pipe that takes no more; (read end, write end)."""
    reader, writer = os.pipe()
    os.set_blocking(writer, False)
    try:
        while True:
            os.write(writer, b"x" * 4096)
    except BlockingIOError:
        os.set_blocking(writer, True)
    return reader, writer


def test_a_log_that_nobody_reads_holds_up_neither_requests_nor_the_stop(data_root):
    reader, writer = full_pipe()
    try:
        with Quiet(data_root / "data", "--log-level", "debug", stderr=writer) as broker:
            for number in range(50):
                broker.client.create_topic(f"t{number}")
            broker.process.send_signal(signal.SIGTERM)
            assert broker.process.wait(TIMEOUT_S) == 0
    finally:
        os.close(reader)
        os.close(writer)


def test_an_error_of_the_start_does_not_wait_for_a_reader():
    reader, writer = full_pipe()
    try:
        process = subprocess.Popen([esker_binary(), "--memory", "lots"], stderr=writer)
        assert process.wait(TIMEOUT_S) == 2
    finally:
        os.close(reader)
        os.close(writer)


def test_lines_that_found_no_room_are_counted(data_root):
    with open("/dev/full", "wb") as full, Quiet(data_root / "data", stderr=full) as broker:
        text = broker.client.get("/metrics").body.decode()
        dropped = re.search(r"^esker_log_dropped_lines_total (\d+)$", text, re.MULTILINE)
        assert int(dropped[1]) > 0


def begin_with_a_pipe_as_configuration(make_broker, data_root):
    """A broker that waits for its configuration file, and the file."""
    path = data_root / "esker.conf"
    os.mkfifo(path)
    broker = make_broker("--config", str(path), start=False)
    broker.start(ready=False)
    return broker, open(path, "w", encoding="utf-8")  # returns once the broker reads it


def test_a_hangup_before_the_options_are_read_is_survived(make_broker, data_root):
    broker, config = begin_with_a_pipe_as_configuration(make_broker, data_root)
    with config:
        broker.process.send_signal(signal.SIGHUP)
        config.write("shards = 1\n")
    broker.wait_ready()


def test_a_stop_before_the_options_are_read_is_a_clean_one(make_broker, data_root):
    broker, config = begin_with_a_pipe_as_configuration(make_broker, data_root)
    with config:
        assert broker.stop() == 0


def test_a_start_without_descriptors_names_the_limit(make_broker):
    broker = make_broker("--shards", "4", start=False,
                         wrapper=("sh", "-c", 'ulimit -n 12; exec "$@"', "sh"))
    broker.start(ready=False)
    assert broker.wait_exit() == 1
    failed = broker.events("failed")[0]
    assert failed["code"] == "LIMIT" and "Too many open files" in failed["text"]


@pytest.mark.root
def test_a_compaction_that_gets_no_thread_is_done_by_another(make_broker, data_root):
    user = 61742  # nobody's: its threads are the broker's
    become = ("setpriv", f"--reuid={user}", f"--regid={user}", "--clear-groups")
    data = data_root / "data"
    data.mkdir()
    os.chown(data, user, user)
    data_root.chmod(0o711)
    broker = make_broker("--shards", "2", data_dir=data, wrapper=become,
                         # Looking for leaks takes a thread, too.
                         environment={"LSAN_OPTIONS": "detect_leaks=0"})
    client = broker.client()
    client.create_topic("t", segment_bytes=16384, cleanup_policy="compact")
    for number in range(30):
        client.produce("t", *({"key": f"k{key}", "value": f"{number}" * 400, "partition": 0}
                              for key in range(10)))
    subprocess.run([*become, "prlimit", f"--pid={broker.pid}", "--nproc=1:1"], check=True)
    assert client.post("/admin/run-compaction").json["records_removed"] > 100
    refused = broker.wait_for_event("thread-refused")
    assert "'cleaner'" in refused["reason"] and "pids" in refused["reason"]
    assert client.get("/readyz").status == 200


@pytest.mark.root
def test_a_start_without_threads_names_the_limit(make_broker, data_root):
    data_root.chmod(0o711)
    broker = make_broker("--shards", "4", start=False, wrapper=(
        "prlimit", "--nproc=4", "setpriv", "--reuid=61743", "--regid=61743", "--clear-groups"))
    broker.start(ready=False)
    assert broker.wait_exit() == 1
    assert "start the thread" in broker.log_text() and "pids" in broker.log_text()
