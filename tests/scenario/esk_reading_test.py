# SPDX-License-Identifier: Apache-2.0
"""esk consume: members of a group, where reading begins, and formats."""
import signal
import subprocess
import time

import pytest

from harness.broker import TIMEOUT_S, esk_binary
from harness.waiting import attempts, until


@pytest.fixture
def broker(make_broker):
    return make_broker("--bind-binary", "127.0.0.1:0")


@pytest.fixture
def member(broker):
    """member(*options) -> esk consume in the group, when it has joined."""
    made = []
    client = broker.client()

    def start(*options):
        made.append(subprocess.Popen(
            [esk_binary(), "--server", broker.url, "--binary-server", broker.door("binary"),
             "consume", "t", "-g", "crew", *options],
            stdout=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0))
        for _ in attempts():
            if members(client) >= len(made):
                break
            assert made[-1].poll() is None, made[-1].communicate()
        return made[-1]

    yield start
    for process in made:
        process.kill()
        process.communicate()


def members(client):
    return sum(group["members"] for group in client.get("/groups").json["groups"])


def take(process, count):
    return {int(process.stdout.readline()) for _ in range(count)}


def await_commits(client, total):
    path = "/groups/crew/offsets"
    until(lambda: sum(client.get(path).json["offsets"].get("t", {}).values()) == total)


@pytest.mark.parametrize("way", ["-f", "-fb"])
def test_members_share_the_work_and_take_over(client, member, way):
    client.create_topic("t", partitions=4)
    first, second = member(way), member(way)
    client.produce("t", *map(str, range(8)))
    assert take(first, 4) | take(second, 4) == set(range(8))
    await_commits(client, 8)
    first.send_signal(signal.SIGINT)
    assert first.communicate(timeout=TIMEOUT_S) == (b"", b"")
    assert members(client) == 1
    client.produce("t", *map(str, range(8, 12)))
    assert take(second, 4) == set(range(8, 12))


def test_a_member_behind_a_slow_reader_commits_for_a_newcomer(client, member):
    client.create_topic("t", partitions=2)
    client.produce("t", *map(str, range(100)))
    first = member()
    seen = take(first, 10)
    client.post("/groups/crew/join", {"topics": ["t"]})
    await_commits(client, 10)
    rest = [int(line) for line in first.communicate(timeout=TIMEOUT_S)[0].split()]
    assert len(seen | set(rest)) == 10 + len(rest) and len(rest) in (40, 51)


def test_a_member_without_a_partition_stands_by(broker, client, member):
    client.create_topic("t")
    client.produce("t", "1")
    other = client.post("/groups/crew/join", {"topics": ["t"]}).json
    result = broker.esk("consume", "t", "-g", "crew")
    assert result.stdout == "" and "other members of crew have all" in result.stderr
    waiting = member("-f", "-n1")
    assert b"waiting for one" in waiting.stderr.readline()
    client.post("/groups/crew/leave", {"member_id": other["member_id"]})
    assert waiting.communicate(timeout=TIMEOUT_S)[0] == b"1\n"
    assert members(client) == 0


def test_reading_begins_before_the_end(broker, client):
    client.create_topic("t")
    client.produce("t", *"abcdefg")
    assert broker.esk("consume", "t", "--offset", "-5").stdout.split() == list("cdefg")
    assert broker.esk("consume", "t", "-o-99").stdout.split() == list("abcdefg")
    assert broker.esk("topic", "tail", "t", "-o", "-1", "-n1").stdout == "g\n"
    for wrong in ("-", "-1h", "@", "@-1", "@2026-02-30", "@2026-12-24T25:00", "@24-12-24",
                  "@20270110", "@2027", "@202701100800", "@20270110080000"):
        result = broker.esk("consume", "t", "-o", wrong, check=False)
        assert result.returncode == 2 and "@-1h" in result.stderr, wrong


def test_the_format_is_that_of_kcat(broker, client):
    client.create_topic("t")
    client.produce("t", {"key": "k", "value": "%s", "timestamp_ms": 7,
                         "headers": {"a": ["1", None]}}, {"value": None, "timestamp_ms": 8})
    for command in (["consume"], ["topic", "tail", "-o0", "-n2"]):
        assert broker.esk(*command, "t", "--format", r"%T %p %o %k %s %h\n").stdout == \
            "7 0 0 k %s a=1,a=NULL\n8 0 1   \n"
    assert broker.esk("consume", "t", "--format", r"%t%%%K\t%S\x41\0").stdout == \
        "t%1\t2A\0t%-1\t-1A\0"
    assert broker.esk("--binary-server", broker.door("binary"), "consume", "t", "-b",
                      "--format", "%h").stdout == "a=1,a=NULL"
    assert broker.esk("consume", "t", "-n1", "--format", "%R%s").stdout == "\0\0\0\2%s"
    for wrong in ("%", "%x", "\\", r"\x4"):
        assert broker.esk("consume", "t", "--format", wrong, check=False).returncode == 2


def test_reading_begins_at_a_time(broker, client, monkeypatch):
    monkeypatch.setenv("TZ", "CET-1")
    eight, now = 1608793200000, int(time.time() * 1000)  # 2020-12-24T08:00+01:00
    client.create_topic("t", partitions=2)
    client.produce("t", *[{"value": value, "timestamp_ms": ms, "partition": 1} for value, ms in
                          zip("abcde", [eight - 1, eight, eight + 500, now - 7_200_000, now],
                              strict=True)])
    for start, values in {"2020-12-24T08:00": "bcde", "2020-12-24": "abcde", str(eight): "bcde",
                          "2020-12-24 07:00:00.5Z": "cde", "2020-12-24T02:00:01-05:00": "de",
                          "-1h": "e", "-99999d": "abcde", "9999-01-01": ""}.items():
        assert broker.esk("consume", "t", "--offset", f"@{start}").stdout.split() == list(values)
