# SPDX-License-Identifier: Apache-2.0
"""Members, headers, reads that wait and several servers, through a client library's examples.
tests/further/rust_test.py runs the same tests on the crate's."""
import os
import queue
import re
import signal
import socket
import subprocess
import threading

import pytest
from client_library_test import Installed, run

from harness.broker import TIMEOUT_S, pause
from harness.waiting import until


class Running:
    """A program whose lines are waited for. It is held up when nobody takes them."""

    def __init__(self, command, environment):
        self.process = subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        text=True, env={**os.environ, **environment})
        self.waiting = queue.Queue(100)
        threading.Thread(target=self.read, daemon=True).start()

    def read(self):
        with self.process.stdout as output:
            for line in output:
                self.waiting.put(line.rstrip("\n"))
        self.waiting.put(None)

    def lines(self, count):
        return [self.waiting.get(timeout=TIMEOUT_S) for _ in range(count)]

    def end(self, *optional_lines):
        self.process.stdin.close()
        assert set(iter(lambda: self.lines(1)[0], None)) <= set(optional_lines)
        assert self.process.wait(TIMEOUT_S) == 0


@pytest.fixture(scope="module")
def examples(tmp_path_factory):
    installed = Installed(tmp_path_factory.mktemp("installed"))
    return {name: installed.compile(name) for name in ("worker", "request_reply")}


@pytest.fixture
def start(examples):
    started = []

    def start_one(name, *arguments, **environment):
        started.append(Running([examples[name], *arguments], environment))
        return started[-1]

    yield start_one
    for running in started:
        running.process.kill()
        running.process.wait()
        running.process.stdin.close()


@pytest.fixture
def broker(make_broker):
    return make_broker("--bind-binary", "127.0.0.1:0", "--coord-member-timeout", "3s")


def requests(client, operation):
    series = rf'^esker_requests_total{{door="es01",operation="{operation}"}} (\d+)'
    return sum(map(int, re.findall(series, client.get("/metrics").body.decode(), re.MULTILINE)))


def await_commits(client, expected):
    for _ in range(100000):
        if client.get("/groups/crew/offsets").json["offsets"] == expected:
            return
    pytest.fail(f"never committed: {expected}")


@pytest.mark.parametrize("partitioner", ["fnv1a", "murmur2"])
def test_a_read_that_waits_is_one_request(start, broker, client, partitioner):
    client.create_topic("orders", 7, partitioner=partitioner)
    partition = client.produce("orders", {"key": "user-1", "value": "old"})[0]["partition"]
    asker = start("request_reply", broker.door("binary"), "orders", "user-1")
    assert asker.lines(2) == [f"partition {partition} of 7 ends at 1", "asked"]
    asked = client.consume("orders", partition, 1)["records"]
    assert [record.get("headers") for record in asked] == [{"trace": "4711", "urgent": None}, None]
    assert client.consume("orders", partition, 3, wait_ms=100)["records"] == []
    client.produce("orders", {"key": "user-1", "value": "here"})
    assert asker.lines(1) == ["reply: here"]
    asker.end()
    assert requests(client, "fetch") == 1


def test_two_members_share_the_work_and_one_takes_over(start, broker, client):
    places = [("b", 0), ("b", 1), ("b", 2), ("a", 0)]
    client.create_topic("b", 3)
    client.create_topic("a", 1)

    def write(offset):
        for topic, partition in places:
            client.produce(topic, {"value": "v", "partition": partition,
                                   "headers": {"h": ["1", ""], "n": None}})
        return sorted(f"{topic}/{partition} {offset} v h=1 h= n" for topic, partition in places)

    first = start("worker", broker.door("binary"), "crew", "b", "a")
    assert first.lines(1) == ["partitions: 4"]
    second = start("worker", broker.door("binary"), "crew", "a", "b", ESK_GZIP="1")
    assert first.lines(1) == second.lines(1) == ["partitions: 2"]
    assert write(0) == sorted(first.lines(2) + second.lines(2))
    first.end()
    assert client.get("/groups").json["groups"][0]["members"] == 1
    assert second.lines(1) == ["partitions: 4"]
    assert write(1) == sorted(second.lines(4))
    second.end()
    await_commits(client, {"a": {"0": 2}, "b": {"0": 2, "1": 2, "2": 2}})
    assert requests(client, "fetch") == 8


def test_a_member_that_was_away_joins_again_at_the_commits(start, broker, client):
    client.create_topic("t")
    first = start("worker", broker.door("binary"), "crew", "t")
    assert first.lines(1) == ["partitions: 1"]
    second = start("worker", broker.door("binary"), "crew", "t")
    assert second.lines(1) == ["partitions: 0"]
    pause(first.process)
    assert second.lines(1) == ["partitions: 1"]
    client.produce("t", "meanwhile")
    assert second.lines(1) == ["t/0 0 meanwhile"]
    second.end()
    client.produce("t", "later")
    first.process.send_signal(signal.SIGCONT)
    assert first.lines(1) == ["t/0 1 later"]
    first.end()


def test_a_late_commit_skips_nothing_of_a_recreated_topic(start, make_broker):
    broker = make_broker("--bind-binary", "127.0.0.1:0", "--coord-member-timeout", "1m")
    client = broker.client()
    client.create_topic("t")
    client.produce("t", *["o" * 1000] * 490)
    worker = start("worker", broker.door("binary"), "crew", "t")
    worker.lines(2)  # Its output is now stuck within the batch.
    client.delete("/topics/t")
    client.create_topic("t")
    client.produce("t", *["new"] * 490)
    while (line := worker.lines(1)[0]).endswith("o") or line.startswith("partitions"):
        pass
    assert [line, *worker.lines(489)] == [f"t/0 {offset} new" for offset in range(490)]
    worker.end("partitions: 1")


def test_a_deleted_topic_stops_no_other_and_is_read_when_it_returns(start, broker, client):
    for topic in "a", "b":
        client.create_topic(topic)
    client.produce("a", *["o" * 1000] * 300)
    client.produce("b", "before")
    worker = start("worker", broker.door("binary"), "crew", "a", "b")
    assert worker.lines(1) == ["partitions: 2"]
    records = (line for line in iter(lambda: worker.lines(1)[0], None)
               if not line.startswith("partitions") and not line.endswith("o"))
    for offset in 1, 2:  # The member is first within a batch, and then waits for records.
        client.delete("/topics/a")
        client.produce("b", "after")
        assert next(line for line in records if line != "b/0 0 before") == f"b/0 {offset} after"
        await_commits(client, {"b": {"0": offset + 1}})
        client.create_topic("a")
        client.produce("a", "new")
        assert next(records) == "a/0 0 new"


def test_a_member_that_is_too_slow_drops_its_batch(start, broker, client):
    client.create_topic("t")
    client.produce("t", *["o" * 1000] * 400)
    slow = start("worker", broker.door("binary"), "crew", "t")
    assert slow.lines(2)[0] == "partitions: 1"  # Its output is then stuck within the batch.
    other = start("worker", broker.door("binary"), "crew", "t")
    while not other.lines(1)[0].startswith("t/0 399 "):
        pass
    other.end("partitions: 1")  # It may print that after the partition's first batch.
    client.produce("t", "later")
    printed = list(iter(lambda: slow.lines(1)[0], "t/0 400 later"))
    assert len(printed) < 300  # keep_alive has reported the loss.
    slow.end("partitions: 1")


def test_a_null_value_differs_from_an_empty_one(start, broker, client):
    client.create_topic("t")
    client.produce("t", *[{"value": value, "headers": {"h": "1"}} for value in (None, "", "v")])
    worker = start("worker", broker.door("binary"), "crew", "t")
    assert worker.lines(4)[1:] == ["t/0 0 (null) h=1", "t/0 1  h=1", "t/0 2 v h=1"]
    worker.end()


@pytest.mark.parametrize("environment", [{}, {"ESK_GZIP": "1"}], ids=["plain", "gzip"])
def test_a_batch_outlasts_heartbeats_and_partitions_take_turns(start, broker, client, environment):
    client.create_topic("t", 2)
    values = [f"{number:01000}" for number in range(600)]
    client.produce("t", *[{"value": value, "partition": 0} for value in values],
                   {"value": "other", "partition": 1})
    worker = start("worker", broker.door("binary"), "crew", "t", **environment)
    assert worker.lines(1) == ["partitions: 2"]
    client.consume("t", 1, 1, wait_ms=400)  # its output is stuck until a heartbeat is due
    expected = [f"t/0 {offset} {value}" for offset, value in enumerate(values)]
    lines = worker.lines(601)
    assert lines.index("t/1 0 other") in {0, 500}
    assert [line for line in lines if line != "t/1 0 other"] == expected
    worker.end()


def test_a_join_during_a_batch_repeats_no_record(start, broker, client):
    client.create_topic("t", 2)
    values = [f"{number:01000}" for number in range(400)]
    client.produce("t", *[{"value": value, "partition": 1} for value in values])
    first = start("worker", broker.door("binary"), "crew", "t")
    assert first.lines(2) == ["partitions: 2", f"t/1 0 {values[0]}"]  # Its output is then stuck.
    second = start("worker", broker.door("binary"), "crew", "t")
    assert second.lines(1) == ["partitions: 1"]
    assert first.lines(399) == [f"t/1 {at} {values[at]}" for at in range(1, 400)]
    assert first.lines(1) == ["partitions: 1"]
    client.produce("t", {"value": "new", "partition": 1})
    assert second.lines(1) == ["t/1 400 new"]
    first.end()


@pytest.mark.parametrize("ending", ["kill", "silence"])
def test_a_partition_without_a_leader_stops_no_other(start, cluster, ending):
    client = cluster[1].client()
    client.create_topic("t", 3, replicas=1)
    sound = [at for at in range(3) if cluster.leader("t", at) is not cluster[3]]
    assert len(sound) == 2
    worker = start("worker", cluster[1].door("binary"), "crew", "t")
    assert worker.lines(1) == ["partitions: 3"]
    if ending == "kill":
        cluster[3].kill9()
    else:
        pause(cluster[3].process)
    for offset in range(3):
        for at in sound:
            client.produce("t", {"value": "v", "partition": at})
            assert worker.lines(1) == [f"t/{at} {offset} v"]
    if ending == "silence":
        cluster[3].kill9()


def test_members_spread_over_their_addresses(start, make_broker):
    brokers = [make_broker("--bind-binary", "127.0.0.1:0") for _ in range(2)]
    for broker in brokers:
        broker.client().create_topic("t")

    def both_were_chosen():
        worker = start("worker", ",".join(broker.door("binary") for broker in brokers), "crew", "t")
        worker.lines(1)
        worker.end()
        return all(requests(broker.client(), "join") for broker in brokers)

    until(both_were_chosen)


def test_a_member_reads_more_partitions_than_one_watch_takes(start, broker, client):
    client.create_topic("t", 520)
    worker = start("worker", broker.door("binary"), "crew", "t")
    assert worker.lines(1) == ["partitions: 520"]
    for partition in (0, 511, 512, 519):
        client.produce("t", {"value": "v", "partition": partition})
        assert worker.lines(1) == [f"t/{partition} 0 v"]
    worker.end()


def test_a_member_follows_its_broker_to_the_next_address(start, broker, client):
    client.create_topic("t")
    client.produce("t", "before")
    with socket.socket() as held:  # bound and not listening: refuses, and is nobody else's
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        later = f"127.0.0.1:{held.getsockname()[1]}"
        worker = start("worker", f"{later},{broker.door('binary')}", "crew", "t")
        assert worker.lines(2) == ["partitions: 1", "t/0 0 before"]
        await_commits(client, {"t": {"0": 1}})
        broker.kill9()
        broker.start("--bind-binary", later)
    broker.client().produce("t", "after")
    assert worker.lines(1) == ["t/0 1 after"]
    worker.end()


def test_a_member_gets_past_trims_stray_commits_and_new_partitions(start, broker, client):
    client.create_topic("t", 2)
    client.produce("t", *[{"value": "old", "partition": partition} for partition in (0, 0, 1)])
    assert client.post("/topics/t/trim", {"partition": 0, "all": True}).status == 200
    client.post("/groups/crew/commit", {"topic": "t", "partition": 1, "offset": 99})
    worker = start("worker", broker.door("binary"), "crew", "t")
    await_commits(client, {"t": {"0": 2, "1": 1}})
    assert client.put("/topics/t/partitions", {"partitions": 3}).status == 200
    assert worker.lines(2) == ["partitions: 2", "partitions: 3"]
    client.produce("t", *[{"value": "new", "partition": partition} for partition in range(3)])
    assert sorted(worker.lines(3)) == ["t/0 2 new", "t/1 1 new", "t/2 0 new"]
    worker.end()
    assert requests(client, "fetch") == 5


def test_a_topic_that_is_missing_or_goes_is_told(examples, start, broker, client):
    refused = run(examples["worker"], broker.door("binary"), "crew", "t", check=False)
    assert refused.returncode == 1 and "topic 't' does not exist" in refused.stderr
    client.create_topic("t")
    worker = start("worker", broker.door("binary"), "crew", "t")
    assert worker.lines(1) == ["partitions: 1"]
    client.delete("/topics/t")
    assert worker.process.wait(TIMEOUT_S) == 1
