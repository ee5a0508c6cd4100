# SPDX-License-Identifier: Apache-2.0
"""esk topic tail and esk consume -f: every partition, over restarts, and from beyond the end."""
import http.server
import json
import subprocess
import threading

import pytest

from harness.broker import TIMEOUT_S, esk_binary
from harness.ports import reserved_address


@pytest.fixture
def start():
    """esk in the background, its output and trouble to be read line by line."""
    made = []

    def start_one(url, *arguments):
        made.append(subprocess.Popen([esk_binary(), "--server", url, *arguments],
                                     stdin=subprocess.DEVNULL, stdout=subprocess.PIPE,
                                     stderr=subprocess.PIPE))
        return made[-1]

    yield start_one
    for process in made:
        process.kill()
        process.communicate()


@pytest.fixture
def fixed_broker(make_broker):
    """One that has the same address after a restart."""
    address = reserved_address()
    return make_broker("--bind", address)


@pytest.mark.parametrize("partitions", [1, 3, 64, 70])
def test_a_tail_has_all_partitions(broker, client, start, partitions):
    client.create_topic("t", partitions=partitions)
    client.produce("t", *[{"value": f"{i}", "partition": i} for i in range(partitions)])
    tail = start(broker.url, "topic", "tail", "t", "-o", "start", "--json")
    seen = [json.loads(tail.stdout.readline()) for _ in range(partitions)]
    assert {record["partition"]: record["value"] for record in seen} == {
        i: f"{i}" for i in range(partitions)}
    for partition in (partitions - 1, 0):
        client.produce("t", {"value": "new", "partition": partition})
        record = json.loads(tail.stdout.readline())
        assert (record["partition"], record["value"]) == (partition, "new")


def test_a_tail_has_the_partitions_that_are_named(broker, client):
    client.create_topic("t", partitions=4)
    client.produce("t", *[{"value": f"{i}", "partition": i} for i in range(4)])
    assert broker.esk("topic", "tail", "t", "-p", "2", "-o", "start", "-n1").stdout == "2\n"
    assert sorted(broker.esk("topic", "tail", "t", "-p1", "-p3", "-o", "start",
                             "-n2").stdout.split()) == ["1", "3"]
    assert "t has no partition 4" in broker.esk("topic", "tail", "t", "-p4", check=False).stderr


def test_a_record_that_is_no_text_ends_its_partition_only(broker, client, start):
    client.create_topic("t", partitions=2)
    client.produce("t", {"value": "/w==", "partition": 0}, encoding="base64")
    tail = start(broker.url, "topic", "tail", "t", "-o", "start", "-n1")
    assert b"partition 0" in (trouble := tail.stderr.readline()) and b"encoding raw" in trouble
    client.produce("t", {"value": "text", "partition": 1})
    assert tail.stdout.readline() == b"text\n"
    assert tail.wait(TIMEOUT_S) == 1


@pytest.mark.parametrize("command", [("topic", "tail"), ("consume", "-f")])
def test_a_topic_that_is_created_again_between_two_reads_ends_it(broker, client, start, command):
    client.create_topic("t")
    client.produce("t", "x" * 500_000)
    reader = start(broker.url, *command, "t", "-o", "start", "-n2")
    assert reader.stdout.read(1) == b"x"  # The full pipe now holds the next read back.
    client.delete("/topics/t")
    client.create_topic("t")
    client.produce("t", "skipped", "new")
    printed, trouble = reader.communicate(timeout=TIMEOUT_S)
    assert reader.returncode == 1 and b"new" not in printed and b"was deleted meanwhile" in trouble


def test_a_tail_over_a_restart_misses_nothing(fixed_broker, start):
    """Also of partitions that had no record before, written while it was away."""
    fixed_broker.client().create_topic("t", partitions=3)
    tail = start(fixed_broker.url, "topic", "tail", "t", "-o", "start")
    fixed_broker.client().produce("t", {"value": "first", "partition": 0})
    assert tail.stdout.readline() == b"first\n"
    for turn in range(3):
        fixed_broker.kill9()
        assert b"trying again" in tail.stderr.readline()
        fixed_broker.start()
        fixed_broker.client().produce("t", *[{"value": f"{turn}/{i}", "partition": i}
                                             for i in range(3)])
        found = set()
        while len(found) < 3:
            line = tail.stdout.readline().decode().strip()
            assert line.startswith(f"{turn}/") and line not in found
            found.add(line)
        assert tail.stderr.readline() == b"esk: the broker is back\n"


@pytest.fixture
def serve():
    """serve(*answers) -> its URL. An answer is (part of a path, status, body) and given once;
    paths that were asked for are in serve.asked."""
    servers = []

    def start_one(*answers):
        left = list(answers)
        start_one.asked = []

        class Handler(http.server.BaseHTTPRequestHandler):
            protocol_version = "HTTP/1.1"

            def do_GET(self):
                start_one.asked.append(self.path)
                found = next(answer for answer in left if answer[0] in self.path)
                left.remove(found)
                self.rfile.read(int(self.headers.get("Content-Length", 0)))
                self.send_response(found[1])
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(found[2])))
                self.end_headers()
                self.wfile.write(found[2])

            do_POST = do_GET

            def log_message(self, *_):
                pass

        servers.append(http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler))
        threading.Thread(target=servers[-1].serve_forever, args=(0.01,), daemon=True).start()
        return f"http://127.0.0.1:{servers[-1].server_port}"

    yield start_one
    for server in servers:
        server.shutdown()
        server.server_close()


TOPIC = ("/topics/t", 200, b'{"partitions":[{"partition":0,"high_watermark":5}]}')


def answer(offset, value):
    return json.dumps({"records": [{"partition": 0, "offset": offset, "key": None, "value": value}],
                       "next_offset": offset + 1, "high_watermark": offset + 1}).encode()


def test_a_tail_waits_out_a_quota_and_reports_an_outage_once(serve, start):
    url = serve(TOPIC, *[("offset=5&", status, b"{}") for status in (429, 503, 503)],
                ("offset=5&", 200, answer(5, "x")))
    output, trouble = start(url, "topic", "tail", "t", "-n1").communicate(timeout=TIMEOUT_S)
    assert output == b"x\n"
    assert trouble == (b"esk: the broker is not ready; trying again until the broker is back\n"
                       b"esk: the broker is back\n")


def test_the_last_commit_is_repeated_after_an_outage(serve, start):
    url = serve(TOPIC, ("/offsets", 200, b"{}"), ("offset=0&", 200, answer(0, "x")),
                ("/commit", 503, b"{}"), ("/healthz", 200, b""), ("/commit", 200, b"{}"))
    follower = start(url, "consume", "-f", "t", "-g", "g", "-p0", "-n1")
    assert (follower.communicate(timeout=TIMEOUT_S)[0], follower.returncode) == (b"x\n", 0)
    assert serve.asked.count("/groups/g/commit") == 2


def test_records_from_before_the_offset_are_printed_and_told_of(serve, start):
    """As a broker answers that corrected the offset before it waited."""
    url = serve(TOPIC, ("offset=9&", 200, answer(5, "x")), ("offset=6&", 200, answer(6, "y")))
    follower = start(url, "consume", "-f", "t", "-o", "9", "-n2")
    output, trouble = follower.communicate(timeout=TIMEOUT_S)
    assert (follower.returncode, output) == (0, b"x\ny\n")
    assert trouble == (b"esk: t/0 ends at offset 5, but 9 was requested; reading continues from "
                       b"the end\n")


@pytest.mark.parametrize("command", [["consume", "-f"], ["consume", "-fb"], ["topic", "tail"],
                                     ["consume", "-f", "-g", "ahead"]])
def test_from_beyond_the_end_it_comes_back_and_says_so(make_broker, start, command):
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    client = broker.client()
    client.create_topic("t")
    client.produce("t", "a", "b", "c")
    is_group = "-g" in command
    if is_group:
        broker.esk("group", "commit", "ahead", "t", "0", "99")
    follower = start(broker.url, "--binary-server", broker.door("binary"), *command, "t", "-n2",
                     *([] if is_group else ["-o", "99"]))
    assert follower.stderr.readline() == (b"esk: t/0 ends at offset 3, but 99 was requested; "
                                          b"reading continues from the end\n")
    client.produce("t", "d")
    assert follower.stdout.readline() == b"d\n"
    client.produce("t", "e")
    assert follower.stdout.readline() == b"e\n"
    assert follower.wait(TIMEOUT_S) == 0
    if is_group:
        assert json.loads(broker.esk("group", "offsets", "ahead", "--json").stdout) == {
            "offsets": {"t": {"0": 5}}}


def test_a_group_that_is_ahead_stays_there_until_something_is_printed(broker, client):
    client.create_topic("t")
    broker.esk("group", "commit", "ahead", "t", "0", "7")
    result = broker.esk("consume", "-g", "ahead", "t")
    assert result.stdout == "" and "t/0 ends at offset 0, but 7 was requested" in result.stderr
    assert json.loads(broker.esk("group", "offsets", "ahead", "--json").stdout) == {
        "offsets": {"t": {"0": 7}}}
