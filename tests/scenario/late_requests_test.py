# SPDX-License-Identifier: Apache-2.0
"""Requests and sequence numbers that belong to a producer's or consumer's past must not act on its
present."""
import signal
import socket

import pytest
from confluent_kafka import KafkaException
from confluent_kafka import Producer as Librdkafka

from harness.broker import pause
from harness.kafka import KafkaClient, batch, frame
from harness.kafka_errors import Errors
from harness.recovery import offset_partition
from harness.transactions import Producer, committed_values, stable_offset_of
from harness.waiting import until


def test_only_the_coordinator_serves_a_producers_requests(cluster):
    cluster[1].client().create_topic("t")
    cluster.settle()
    coordinator = cluster.leader("$offsets", offset_partition("tx"))
    producer = Producer(coordinator.kafka(), protocol=1)
    topics = [{"Name": "t", "Partitions": [0]}]
    producer.call("AddPartitionsToTxn", 3, V3AndBelowTopics=topics)
    other = next(node for node in cluster if node is not coordinator).kafka()
    who = {"TransactionalId": "tx", "ProducerId": producer.id, "ProducerEpoch": producer.epoch}
    added = other.call("AddPartitionsToTxn", 3, V3AndBelowTopics=topics,
                       **{f"V3AndBelow{name}": value for name, value in who.items()})
    assert [
        added["ResultsByTopicV3AndBelow"][0]["ResultsByPartition"][0]["PartitionErrorCode"],
        other.call("AddOffsetsToTxn", 3, GroupId="g", **who)["ErrorCode"],
        other.call("EndTxn", 3, Committed=False, **who)["ErrorCode"],
        other.call("InitProducerId", 4, TransactionalId="tx",
                   TransactionTimeoutMs=60000)["ErrorCode"],
    ] == [Errors.NOT_COORDINATOR] * 4
    assert producer.end(True) == Errors.NONE


def send_and_leave(address, request):
    host, port = address.rsplit(":", 1)
    with socket.create_connection((host, int(port))) as connection:
        connection.sendall(request)


@pytest.mark.slow
def test_a_paused_node_drops_the_requests_of_clients_that_left(cluster):
    cluster[1].client().create_topic("t")
    cluster.settle()
    paused, other = cluster[3], cluster[1]
    pause(paused.process)
    try:
        send_and_leave(paused.address, b"DELETE /topics/t HTTP/1.1\r\nHost: localhost\r\n\r\n")
        send_and_leave(paused.door("kafka"), frame("DeleteTopics", 4, {"TopicNames": ["t"]}))
        # Metadata omits a node only after it has been silent for seconds.
        kafka = other.kafka()
        until(lambda: len(kafka.call("Metadata", 9, Topics=[])["Brokers"]) == 2)
    finally:
        paused.process.send_signal(signal.SIGCONT)
    cluster.settle()
    paused.client().produce("t", "kept")
    assert other.client().values("t") == ["kept"]


@pytest.mark.slow
def test_a_paused_node_stores_the_records_that_needed_no_response(cluster):
    cluster[1].client().create_topic("t", replicas=1)
    paused = cluster.settle().leader("t")
    other = next(node for node in cluster if node is not paused).kafka()
    kafka = paused.kafka()
    kafka.produce("t", batch("first"))
    pause(paused.process)
    try:
        for acks, value in (0, "second"), (1, "given up"), (0, "third"):
            kafka.send("Produce", 9, Acks=acks, TimeoutMs=30000, TopicData=[
                {"Name": "t", "PartitionData": [{"Index": 0, "Records": batch(value)}]}])
        kafka.close()
        until(lambda: len(other.call("Metadata", 9, Topics=[])["Brokers"]) == 2)
    finally:
        paused.process.send_signal(signal.SIGCONT)
    cluster.settle()
    until(lambda: "third" in paused.client().values("t"))
    assert paused.client().values("t") == ["first", "second", "third"]


@pytest.mark.parametrize("records", [["paid"], ["paid", "too"]])
@pytest.mark.parametrize("restarts", [False, True])
def test_a_sequence_of_an_earlier_transaction_is_refused(broker, client, records, restarts):
    client.create_topic("t")
    producer = Producer(broker.kafka(), protocol=1)
    producer.run(False, "t", "aborted")
    if restarts:
        broker.kill9()
        producer.kafka = broker.start().kafka()
    producer.sequences.clear()
    assert producer.send("t", *records) == Errors.UNKNOWN_PRODUCER_ID


def test_a_retry_within_its_transaction_is_a_duplicate(broker, client):
    client.create_topic("t")
    producer = Producer(broker.kafka(), protocol=1)
    producer.run(False, "t", "aborted")
    for sequence, code in (1, Errors.NONE), (1, Errors.NONE), (0, Errors.UNKNOWN_PRODUCER_ID):
        producer.sequences["t", 0] = sequence
        assert producer.send("t", "paid") == code
    assert producer.end(True) == Errors.NONE
    assert committed_values(producer.kafka, "t") == ["paid"]


def test_librdkafka_aborts_and_recovers_from_a_reused_sequence(broker, client):
    """A second connection stores the batch whose response librdkafka would have missed."""
    client.create_topic("t")
    real = Librdkafka({"bootstrap.servers": broker.door("kafka"), "transactional.id": "tx",
                       "log_level": 0})
    real.list_topics("t", 30)
    real.init_transactions(30)
    twin = Producer(broker.kafka(), "other", protocol=1)
    state = twin.kafka.call("DescribeTransactions", 0, TransactionalIds=["tx"])
    twin.name = "tx"
    twin.become(state["TransactionStates"][0])
    twin.run(False, "t", "aborted")
    real.begin_transaction()
    real.produce("t", "paid", partition=0)
    with pytest.raises(KafkaException) as refusal:
        real.commit_transaction(30)
    assert refusal.value.args[0].txn_requires_abort()
    real.abort_transaction(30)
    real.begin_transaction()
    real.produce("t", "paid", partition=0)
    real.commit_transaction(30)
    assert committed_values(twin.kafka, "t") == ["paid"]


def commit_plainly(kafka: KafkaClient, offset):
    kafka.call("OffsetCommit", 8, GroupId="g", GenerationIdOrMemberEpoch=-1,
               Topics=[{"Name": "t", "Partitions": [{"CommittedOffset": offset}]}])


def test_the_offset_that_was_written_last_wins(broker, client):
    client.create_topic("t")
    first, second = (Producer(broker.kafka(), name) for name in "ab")

    def write(*writers, base):
        for number, writer in enumerate(writers, base):
            assert writer.send_offset("g", "t", number) == Errors.NONE

    def offset_after(*ends):
        assert [writer.end(commits) for writer, commits in ends] == [Errors.NONE] * len(ends)
        return stable_offset_of(first.kafka, "g", "t")

    write(first, second, base=10)
    assert offset_after((second, True), (first, True)) == (Errors.NONE, 11)
    write(first, second, base=20)
    assert offset_after((second, False), (first, True)) == (Errors.NONE, 20)
    write(first, second, first, base=30)
    broker.restart()  # The order must survive in a snapshot.
    first.kafka = second.kafka = broker.kafka()
    assert offset_after((first, True), (second, True)) == (Errors.NONE, 32)
    write(first, base=40)
    commit_plainly(first.kafka, 41)
    assert offset_after((first, True)) == (Errors.NONE, 41)
