# SPDX-License-Identifier: Apache-2.0
"""The state of Kafka's producers at its memory limit."""
import socket
import zlib

import pytest

from harness.kafka import KafkaClient, batch
from harness.kafka_errors import Errors
from harness.losses import metric
from harness.transactions import Producer, committed_values


def write_everywhere(kafka, partitions):
    """A new producer writes to every partition. Returns the error codes."""
    producer_id = kafka.call("InitProducerId", 4, TransactionalId=None)["ProducerId"]
    records = batch("other", producer_id=producer_id, epoch=0, sequence=0)
    answer = kafka.call("Produce", 9, Acks=-1, TimeoutMs=30000, TopicData=[{
        "Name": "t", "PartitionData": [{"Index": i, "Records": records} for i in partitions]}])
    return {one["ErrorCode"] for one in answer["Responses"][0]["PartitionResponses"]}


def limit(broker, kind):
    return metric(broker, f'limit_{kind}{{limit="kafka_producer_memory"}}')


def test_active_producers_are_kept_and_the_largest_client_retries(make_broker):
    broker = make_broker("--memory", "32MiB", "--shards", "1")
    broker.client().create_topic("t", partitions=101)
    exact = Producer(broker.kafka())
    assert exact.send("t", "debit") == Errors.NONE
    greedy = KafkaClient(broker.door("kafka"), client_id="greedy")
    codes = [write_everywhere(greedy, range(1, 101)) for _ in range(100)]
    assert (codes[0], codes[-1]) == ({Errors.NONE}, {Errors.KAFKA_STORAGE_ERROR})
    assert write_everywhere(broker.kafka(), range(1, 101)) == {Errors.NONE}
    exact.sequences.clear()
    exact.run(True, "t", "debit")
    assert committed_values(exact.kafka, "t") == ["debit"]
    assert 0.8 < limit(broker, "used") / limit(broker, "max") <= 1
    assert limit(broker, "refusals_total") > 0
    broker.wait_for_event("limit-reached", limit="kafka_producer_memory")
    broker.wait_for_event("producer-refused", client_id="greedy")
    greedy.close()


def connect_from(broker, host, client_id):
    kafka = KafkaClient(broker.door("kafka"), client_id=client_id)
    peer = kafka.raw.socket.getpeername()
    kafka.raw.socket.close()
    kafka.raw.socket = socket.create_connection(peer, 60, source_address=(host, 0))
    return kafka


OPEN = ("--auth", "required", "--super-users", "User:ANONYMOUS", "--bind-kafka", "none",
        "--listener", "name=kafka,protocol=kafka,bind=127.0.0.1:0,auth=off")


@pytest.mark.parametrize(("options", "name_of", "other"), [
    ((), "producer-{}".format, ("127.0.0.1", "checkout")),
    (OPEN, "producer-{}".format, ("127.0.0.2", "producer-1")),
    ((), lambda number: f"{zlib.crc32(bytes(number)):x}-writer", ("127.0.0.2", "checkout")),
])
def test_a_producer_for_each_request_locks_out_no_other_service(make_broker, options, name_of,
                                                                other):
    broker = make_broker("--memory", "32MiB", "--shards", "1", *options)
    (broker.admin() if options else broker.client()).create_topic("t", partitions=100)
    flood = broker.kafka()

    def is_refused(number):
        flood.client_id = name_of(number)
        return write_everywhere(flood, range(100)) == {Errors.KAFKA_STORAGE_ERROR}

    assert any(map(is_refused, range(200)))
    kafka = connect_from(broker, *other)
    assert write_everywhere(kafka, range(10)) == {Errors.NONE}
    kafka.close()


def test_restarts_do_not_let_one_client_take_all_room(make_broker):
    broker = make_broker("--memory", "32MiB", "--shards", "1")
    broker.client().create_topic("t", partitions=100)
    for _ in range(4):
        greedy = KafkaClient(broker.door("kafka"), client_id="greedy")
        assert any(write_everywhere(greedy, range(100)) != {Errors.NONE} for _ in range(100))
        greedy.close()
        broker.restart()
    assert write_everywhere(broker.kafka(), range(10)) == {Errors.NONE}


@pytest.mark.slow
def test_112_producers_on_1000_partitions_fit_into_512_mib(make_broker):
    broker = make_broker("--memory", "512MiB")
    broker.client().create_topic("t", partitions=1000)
    kafka = broker.kafka()
    for _ in range(112):
        assert write_everywhere(kafka, range(1000)) == {Errors.NONE}
    assert limit(broker, "used") < 0.8 * limit(broker, "max")
