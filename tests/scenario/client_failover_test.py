# SPDX-License-Identifier: Apache-2.0
"""What lets applications with default settings go on after a restart, a crash or a freeze."""
import contextlib
import itertools
import signal
import subprocess
import time

import pytest

from harness.broker import TIMEOUT_S, esk_binary, pause
from harness.kafka_errors import Errors
from harness.members import Member, describe, settle
from harness.queues import ACCEPT, Sharer, ack, configure, seen, take
from harness.transactions import Producer, stable_offset_of
from harness.waiting import until

HOUR_MS = 3_600_000


def connect(broker, software="librdkafka"):
    kafka = broker.kafka()
    kafka.call("ApiVersions", 3, ClientSoftwareName=software, ClientSoftwareVersion="2.16.2")
    return kafka


@contextlib.contextmanager
def frozen(*brokers):
    try:
        for broker in brokers:
            pause(broker.process)
        yield
    finally:
        for broker in brokers:
            broker.process.send_signal(signal.SIGCONT)


def announce_offsets(*producers, group="g"):
    for producer in producers:
        assert producer.call("AddOffsetsToTxn", 0, GroupId=group)["ErrorCode"] == Errors.NONE


def reconnected(broker, name, software="librdkafka"):
    producer = Producer(connect(broker, software), name, protocol=1)
    producer.kafka = connect(broker, software)
    return producer


def test_overdue_offsets_cause_one_disconnect_after_each_lost_connection(make_broker):
    broker, plain = make_broker(), make_broker("--client-remedies", "off")
    broker.client().create_topic("t")

    def send_in_time():
        """If this test stalls between the two requests, their offsets are overdue too."""
        with contextlib.suppress(ConnectionError):
            producer = reconnected(broker, next(names))
            assert producer.send_offset("h", "t", 1) == Errors.NONE
            return producer

    names = map(str, itertools.count())
    punctual = until(send_in_time)
    spared = [Producer(connect(broker), "healthy", protocol=1), reconnected(plain, "plain"),
              reconnected(broker, "other", "sarama")]
    cured, switching = stuck = [reconnected(broker, name) for name in ("cured", "switching")]
    announce_offsets(*spared, *stuck)
    for producer in stuck:
        assert producer.kafka.raw.read_to_end() == b""
        producer.kafka = connect(broker)
        assert commit_offset(producer, broker.kafka()) == producer.end(True) == Errors.NONE
    assert stable_offset_of(broker.kafka(), "g", "t") == (Errors.NONE, 7)

    # This producer loses only its connection to the group's coordinator.
    halved = Producer(connect(broker), "halved", protocol=1)
    announce_offsets(cured, halved)
    with contextlib.closing(connect(broker)) as kafka:
        assert commit_offset(halved, kafka) == halved.end(True) == Errors.NONE
    announce_offsets(halved, switching, group="h")
    assert halved.kafka.raw.read_to_end() == switching.kafka.raw.read_to_end() == b""
    assert {producer.end(True) for producer in (punctual, cured, *spared)} == {Errors.NONE}


def test_a_producer_that_alternates_between_groups_is_disconnected_once_for_each(broker):
    """One producer ends a transaction after each group, and the other does not."""
    separate, combined = producers = [reconnected(broker, name) for name in ("one", "two")]
    for group in "gh":
        announce_offsets(*producers, group=group)
        for producer in producers:
            assert producer.kafka.raw.read_to_end() == b""
            producer.kafka = connect(broker)
        assert separate.end(True) == Errors.NONE
    announce_offsets(separate, combined)
    witness = reconnected(broker, "witness")
    announce_offsets(witness)
    assert witness.kafka.raw.read_to_end() == b""
    assert separate.end(True) == combined.end(True) == Errors.NONE


def test_overdue_offsets_cause_a_disconnect_before_the_transaction_times_out(broker):
    """A hang must end even if the broker has missed its cause."""
    producer = Producer(connect(broker), "unseen", protocol=1, timeout_ms=6000)
    announce_offsets(producer)
    assert producer.kafka.raw.read_to_end() == b""


def commit_offset(producer, kafka):
    answer = kafka.call("TxnOffsetCommit", 3, TransactionalId=producer.name, GroupId="g",
                        ProducerId=producer.id, ProducerEpoch=producer.epoch,
                        Topics=[{"Name": "t", "Partitions": [{"CommittedOffset": 7}]}])
    return answer["Topics"][0]["Partitions"][0]["ErrorCode"]


def test_overdue_offsets_cause_a_disconnect_after_another_node_has_stopped(cluster):
    kafka = connect(cluster[1])
    name = next(name for name in map(str, itertools.count())
                if kafka.call("FindCoordinator", 3, Key=name, KeyType=1)["NodeId"] == 1)
    announce_offsets(Producer(kafka, name, protocol=1))
    assert cluster[3].stop() == 0
    assert kafka.raw.read_to_end() == b""


def test_esk_warns_of_kafkajs_which_it_knows_by_its_versions(make_broker):
    broker = make_broker()
    for versions, is_kafkajs in ((2, 7), False), ((0, 6), False), ((2, 6), True):
        kafka = broker.kafka()
        kafka.call("ApiVersions", versions[0])
        kafka.call("Metadata", versions[1], Topics=[])
        said = broker.esk("client", "describe").stdout
        assert ("@confluentinc/kafka-javascript" in said) == is_kafkajs


@pytest.mark.parametrize("idle_ms", [0, pytest.param(7000, marks=pytest.mark.slow)])
def test_metadata_omits_a_crashed_node_and_waits_for_its_successor(cluster, idle_ms):
    """Metadata must also wait if the old leader's last announcement was long ago."""
    cluster[1].client().create_topic("t", 3)
    kafka = cluster.settle()[1].kafka()
    cluster[1].client().consume("t", 0, 0, wait_ms=idle_ms)

    def has_moved():
        began = time.monotonic()
        answer = kafka.call("Metadata", 12, Topics=[{"Name": "t"}])
        leaders = {row["LeaderId"] for row in answer["Topics"][0]["Partitions"]}
        if -1 in leaders and time.monotonic() < began + 0.5:
            without_waiting.append(answer)
        return leaders == {row["NodeId"] for row in answer["Brokers"]} == {1, 2}

    without_waiting = []
    cluster[3].kill9()
    until(has_moved)
    assert len(without_waiting) <= 1  # The death may be noticed while one response is built.
    assert len(connect(cluster[1]).call("Metadata", 12, Topics=[])["Brokers"]) == 3


def test_metadata_for_franz_go_waits_for_a_crash_that_is_not_known_yet(cluster):
    cluster[1].client().create_topic("t", 3)
    kafka, other = connect(cluster.settle()[1], "kgo"), cluster[1].kafka()
    pause(cluster[3].process)
    kafka.call("Metadata", 12, Topics=[{"Name": "t"}])  # A silent node only delays the response.
    began = time.monotonic()
    kafka.send("Metadata", 12, Topics=[{"Name": "t"}])
    other.call("Metadata", 12, Topics=[{"Name": "t"}])
    cluster[3].kill9()
    leaders = {row["LeaderId"] for row in kafka.receive()["Topics"][0]["Partitions"]}
    has_waited = time.monotonic() > began + 0.2
    assert leaders == {1, 2} or has_waited


@pytest.fixture
def queue_nodes(cluster):
    """The coordinator of the share group, which also leads the jobs, and then the other nodes."""
    client = cluster[1].client()
    client.create_topic("jobs")
    first = cluster.settle()[1].kafka().call("FindCoordinator", 3, Key="workers")["NodeId"]
    nodes = sorted(cluster.nodes, key=lambda node: node != first)
    client.post("/cluster/moves", {"topic": "jobs", "partition": 0, "nodes": nodes})
    configure(cluster.settle()[1], auto_offset_reset="earliest", record_lock_duration_ms=HOUR_MS)
    client.produce("jobs", *"abcd")
    return [cluster[node] for node in nodes]


def test_a_crash_of_a_node_ends_only_the_locks_of_its_kafka_consumers(queue_nodes):
    coordinator, victim, other = queue_nodes
    assert Sharer(victim, "lost").fetch(1) == [(0, 0, 1)]
    assert Sharer(other, "kept").fetch(1) == [(1, 1, 1)]
    client, held = coordinator.client(), take(victim.client())
    with frozen(victim):
        coordinator.wait_for_event("node-dead", node=victim.node)
        assert seen(take(client)) == []
    victim.kill9()
    assert until(lambda: seen(take(client))) == [("a", 2)]
    assert ack(client, held).json == {"acknowledged": 2}
    moved = Sharer(coordinator, "kept")
    assert (moved.fetch(), moved.acknowledge((1, 1, ACCEPT))) == ([], Errors.NONE)


def test_a_take_with_an_unknown_outcome_releases_its_jobs(queue_nodes):
    coordinator, *others = queue_nodes
    client = coordinator.client()
    assert seen(take(client, 1)) == [("a", 1)]
    request = "/groups/workers/take", {"topic": "jobs", "max_records": 9}
    with frozen(*others):  # The status is 503 only if the request is more than a second late.
        assert client.post(*request).status in {503, 504}
    records = until(lambda: client.post(*request).json.get("records"))
    assert [record["value"] for record in records] == ["b", "c", "d"]


def test_a_new_coordinator_keeps_the_members_of_a_share_group(broker):
    broker.client().create_topic("jobs")
    Sharer(broker, "first").heartbeat()
    before = Sharer(broker, "m").heartbeat()
    epoch = before["MemberEpoch"]
    assert Sharer(broker, "stranger").heartbeat(epoch)["ErrorCode"] == Errors.UNKNOWN_MEMBER_ID
    member = Sharer(broker.restart(), "m")
    assert member.heartbeat(epoch)["ErrorCode"] == Errors.COORDINATOR_NOT_AVAILABLE
    after = member.kafka.call("ShareGroupHeartbeat", 1, **member.names, MemberEpoch=epoch,
                              SubscribedTopicNames=["jobs"])
    assert after["Assignment"] == before["Assignment"] and after["MemberEpoch"] > epoch
    assert member.heartbeat(after["MemberEpoch"])["ErrorCode"] == Errors.NONE
    configure(broker, session_timeout_ms=1000)
    silent = Sharer(broker, "first")
    until(lambda: silent.heartbeat(1)["ErrorCode"] == Errors.UNKNOWN_MEMBER_ID)


def test_commits_of_librdkafka_renew_a_session_only_after_a_heartbeat(make_broker):
    broker = make_broker("--group-initial-delay", "0ms", "--group-min-session-timeout", "1s")
    broker.client().create_topic("orders")
    members = live, other, dropped = [
        settle(Member(broker.kafka(), group, SessionTimeoutMs=timeout_ms))[0]
        for group, timeout_ms in (("live", 3000), ("other", 3000), ("dropped", 3500))]
    broker.restart()
    live.kafka, other.kafka, dropped.kafka = connect(broker), broker.kafka(), connect(broker)
    assert live.heartbeat() == Errors.NONE

    def has_expired():
        for member in members:
            member.commit({0: 1})
        return not describe(other.kafka, "dropped")["Members"]

    until(has_expired)
    assert (live.heartbeat(), other.heartbeat()) == (Errors.NONE, Errors.NONE)


def writer_to(brokers, topic, writer):
    """Has the process write a record, and returns the process if it chose the first broker."""
    before = len(brokers[1].client().values(topic))
    writer.stdin.write(b"one\n")
    until(lambda: brokers[0].client().values(topic)
          or len(brokers[1].client().values(topic)) > before)
    return writer if brokers[0].client().values(topic) else None


def test_esk_leaves_a_silent_server_before_its_timeout(make_broker):
    first, second = brokers = [make_broker("--bind-binary", "127.0.0.1:0") for _ in range(2)]
    for broker, values in (first, "a"), (second, "xb"):
        broker.client().create_topic("t")
        broker.client().create_topic("out")
        broker.client().produce("t", *values)
    servers = ["--timeout", "1h", "--server", ",".join(broker.url for broker in brokers),
               "--binary-server", ",".join(broker.door("binary") for broker in brokers)]
    with contextlib.ExitStack() as stack:
        def start(*words):
            process = stack.enter_context(subprocess.Popen(
                [esk_binary(), *servers, *words], stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                bufsize=0))
            stack.callback(process.kill)
            return process

        def read_from(value, *more):
            reader = start("consume", "t", "--follow", "--max", "2", *more)
            return reader if reader.stdout.readline() == value else None

        for more in [], ["--binary"]:  # esk begins with a random server.
            until(lambda more=more: read_from(b"x\n", *more))
        readers = [until(lambda more=more: read_from(b"a\n", *more)) for more in ([], ["--binary"])]
        writer = until(lambda: writer_to(brokers, "out", start("produce", "out")))
        with frozen(first):
            writer.stdin.write(b"two\n")
            writer.stdin.close()
            commands = [*readers, writer, start("topic", "create", "new")]
            until(lambda: all(command.poll() is not None for command in commands))
        assert [command.returncode for command in commands] == [0] * 4
    assert second.client().values("out")[-1] == "two"
    assert [broker.client().get("/topics/new").status for broker in brokers] == [404, 200]


@pytest.mark.slow
def test_esk_does_not_repeat_a_write_without_sequences_because_of_silence(make_broker):
    first, second = brokers = [make_broker("--bind-binary", "127.0.0.1:0") for _ in range(2)]
    for broker in brokers:
        broker.client().create_topic("t")
    command = [esk_binary(), "--timeout", "1h", "--server", second.url, "--binary-server",
               ",".join(broker.door("binary") for broker in brokers), "produce", "t", "--binary",
               "--retries", "0"]
    with contextlib.ExitStack() as stack:
        def start():
            process = stack.enter_context(subprocess.Popen(
                command, stdin=subprocess.PIPE, stderr=subprocess.PIPE, bufsize=0))
            stack.callback(process.kill)
            return process

        writer = until(lambda: writer_to(brokers, "t", start()))
        with frozen(first):
            _, message = writer.communicate(b"two\n", TIMEOUT_S)
            subprocess.run(command, input=b"later\n", check=True, timeout=TIMEOUT_S)
    assert writer.returncode == 1
    assert b"does not respond" in message and b"but may have been written" in message
    assert [value for value in second.client().values("t") if value != "one"] == ["later"]
