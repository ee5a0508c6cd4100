# SPDX-License-Identifier: Apache-2.0
"""Commands that could silently do something other than what was meant."""
import json
import os
import pty
import signal
import subprocess

import pytest

from harness.access import Admin
from harness.broker import TIMEOUT_S, esk_binary, pause


def test_a_seek_beyond_the_end_suggests_a_time(broker, client):
    client.create_topic("t")
    client.produce("t", "a", "b")
    client.post("/groups/g/commit", {"topic": "t", "partition": 0, "offset": 0})
    assert "@1798590000000" in broker.esk("group", "seek", "g", "1798590000000").stderr
    assert broker.esk("group", "seek", "g", "2").stderr == ""


def test_a_seek_creates_a_group_that_its_application_can_claim(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic("t")
    admin.http.produce("t", "a", "b")

    def seek(*arguments):
        return admin.broker.esk("--key", admin.secret, "group", "seek", "g", "end", *arguments,
                                check=False)

    assert "--topic" in seek().stderr
    assert seek("--topic", "absent").returncode == 1
    assert "was not created" in seek("--topic", "t", "--dry-run").stdout
    assert admin.http.get("/groups/g").status == 404
    assert "was created" in seek("--topic", "t").stdout
    app = admin.add_user("app", "read:t").http
    assert app.post("/groups/g/commit", {"topic": "t", "partition": 0, "offset": 1}).status == 200
    assert "g moved" in seek("--topic", "t").stdout
    assert app.get("/groups/g/offsets").json == {"offsets": {"t": {"0": 2}}}


def test_a_copy_warns_of_moved_keys_or_keeps_their_partitions(broker, client):
    client.create_topic("from", 3, partitioner="murmur2")
    client.produce("from", *({"key": f"k{n}", "value": str(n)} for n in range(30)))
    lines = broker.esk("consume", "from", "--json").stdout
    for topic, options in ("moved", []), ("kept", ["--keep-partitions"]):
        client.create_topic(topic, 3, partitioner="fnv1a")
        warning = broker.esk("produce", topic, "--records", *options, stdin=lines).stderr
        is_same = all(client.values(topic, p) == client.values("from", p) for p in range(3))
        assert (is_same, warning.count("--keep-partitions")) == (bool(options), int(not options))


def test_a_setting_returns_to_the_clusters_default(broker, client):
    client.create_topic("t", retention_ms=1000, segment_ms=5000)
    client.put("/cluster/defaults", {"config": {"retention_ms": 7000}})
    shown = json.loads(broker.esk("topic", "config", "t", "--reset", "retention.ms",
                                  "--json").stdout)
    assert (shown["retention_ms"], shown["segment_ms"]) == (7000, 5000)
    assert broker.esk("topic", "config", "t", "--reset", "nothing", check=False).returncode == 2
    assert client.delete("/topics/t/config/nothing").status == 400


def start(broker, *arguments):
    return subprocess.Popen([esk_binary(), "--server", broker.url, *arguments], text=True,
                            stdout=subprocess.PIPE, stderr=subprocess.PIPE)


def test_waiting_for_a_number_of_nodes(make_cluster):
    cluster = make_cluster(1)
    with start(cluster[1], "cluster", "nodes", "--wait", "--count", "2", "--json") as waiting:
        cluster.add()
        assert len(json.loads(waiting.communicate(timeout=TIMEOUT_S)[0])["nodes"]) == 2


def test_waiting_for_a_node_that_is_not_up_yet_and_shrinking_to_two(make_cluster):
    cluster = make_cluster(2)
    address = cluster.reserve_address()
    command = [esk_binary(), "--server", f"http://{address}", "cluster", "nodes", "--wait"]
    absent = subprocess.run([*command, "--timeout", "300ms"], capture_output=True, check=False,
                            timeout=TIMEOUT_S)
    assert absent.returncode == 1
    with subprocess.Popen([*command, "--json"], text=True, stdout=subprocess.PIPE,
                          stderr=subprocess.PIPE) as waiting:
        assert "to start" in waiting.stderr.readline()
        cluster.add("--bind", address)
        nodes = json.loads(waiting.communicate(timeout=TIMEOUT_S)[0])["nodes"]
    assert [(node["state"], node["replicas"]) for node in nodes] == [("active", 17)] * 3

    # On a terminal, the warning precedes the question.
    ours, theirs = pty.openpty()
    os.write(ours, b"n\n")
    declined = subprocess.run([esk_binary(), "--server", cluster[1].url, "cluster", "remove", "3"],
                              stdin=theirs, stderr=theirs, check=False, timeout=TIMEOUT_S)
    shown = b""
    while b"nothing was changed" not in shown:
        shown += os.read(ours, 4096)
    os.close(ours)
    os.close(theirs)
    assert declined.returncode == 1 and shown.index(b"two nodes") < shown.index(b"[y/N]")
    # A script gets the warning too, but needs no new option.
    removed = cluster[1].esk("cluster", "remove", "3", "--wait", "--json")
    assert "two nodes and does not fail over" in removed.stderr
    assert len(json.loads(removed.stdout)["nodes"]) == 2
    assert cluster[3].wait_exit() == 1
    assert "two nodes" not in cluster[1].esk("cluster", "remove", "3", check=False).stderr


@pytest.mark.parametrize("options", [[], ["--group", "g"], ["--binary"]])
def test_a_follower_waits_when_its_quota_is_used_up(make_broker, options):
    broker = make_broker("--auth", "required", "--bind-binary", "127.0.0.1:0")
    admin = broker.admin()
    admin.create_topic("t")
    key = admin.post("/admin/keys", {"name": "r", "acls": [{"action": "read", "topic_prefix": "t"}],
                                     "consume_bytes_per_sec": 1000}).json["secret"]
    admin.produce("t", "a" * 1999)
    with start(broker, "--key", key, "--binary-server", broker.door("binary"), "consume", "t",
               "--follow", "--max", "2", *options) as follower:
        assert follower.stdout.readline() == "a" * 1999 + "\n"
        admin.produce("t", "b")
        output, trouble = follower.communicate(timeout=TIMEOUT_S)
    assert (follower.returncode, output) == (0, "b\n"), trouble


@pytest.mark.parametrize("command", [["consume", "t", "--follow"], ["topic", "tail", "t"],
                                     ["search", "t", "--contains", "a"]])
def test_the_lookup_of_a_start_time_waits_for_the_quota_too(make_broker, command):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    admin.create_topic("t", 2)
    key = admin.post("/admin/keys", {"name": "r", "acls": [{"action": "read", "topic_prefix": "t"}],
                                     "consume_bytes_per_sec": 1000}).json["secret"]
    admin.produce("t", {"value": "a" * 1500, "partition": 0})  # Its lookup uses the quota up.
    assert "a" * 1500 in broker.esk("--key", key, *command, "--offset", "@-1h", "--max", "1").stdout


def test_a_password_with_a_trailing_space_is_pointed_out(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    result = admin.broker.esk("--key", admin.secret, "user", "create", "ann", stdin="long word \n")
    assert "white space" in result.stderr


def test_a_binary_tail_fails_when_its_topic_is_created_again(make_broker):
    broker = make_broker("--bind-binary", "127.0.0.1:0")
    client = broker.client()
    client.create_topic("t")
    client.produce("t", "old")
    with start(broker, "--binary-server", broker.door("binary"), "consume", "t", "-f",
               "--binary") as tail:
        try:
            assert tail.stdout.readline() == "old\n"
            pause(tail)
            client.delete("/topics/t")
            client.create_topic("t")
            client.produce("t", "skipped", "new")
            tail.send_signal(signal.SIGCONT)
            output, errors = tail.communicate(timeout=TIMEOUT_S)
        finally:
            tail.kill()
    assert (tail.returncode, output) == (1, "") and errors


@pytest.mark.parametrize(("command", "unused", "reason"), [
    *((f"cluster {each}", "--count=2", "without --wait")
      for each in ("nodes", "drain 9", "resume 9", "remove 9", "move t 0 9")),
    *((f"{each} --json", "--key-separator=:", "with --json")
      for each in ("consume t", "search t --contains a", "topic tail t", "admin read-segment a")),
    ("cluster ready", "--yes", "without --override"),
    ("mirror status m", "--retries=1", "without --wait"),
    ("backup a --check", "--partial", "with --check"),
    ("bench produce --requests 1", "--seconds=1", "with --requests"),
    ("bench produce --requests 1", "--warmup-seconds=1", "with --requests"),
    ("kafka trace --api none --brief", "--full", "with --brief"),
    ("kafka trace --api none --json", "--brief", "with --json")])
def test_an_option_without_effect_is_refused(broker, command, unused, reason):
    assert "no effect" not in broker.esk(*command.split(), check=False).stderr
    refused = broker.esk(*command.split(), unused, check=False)
    assert refused.returncode == 2
    assert f"esk: {unused.partition('=')[0]} has no effect {reason}; " in refused.stderr
