# SPDX-License-Identifier: Apache-2.0
"""Kafka's idempotent producers: their ids, their sequences, and who shows them."""
import pytest

from harness.kafka import batch, versions
from harness.kafka_errors import Errors


def init(kafka, version=5, **fields):
    return kafka.call("InitProducerId", version, **({"TransactionalId": None} | fields))


def send(kafka, sequence, count=2, epoch=0, producer=7, partition=0):
    """The offset, or the name of the error."""
    records = batch(*"v" * count, producer_id=producer, epoch=epoch, sequence=sequence)
    answer = kafka.produce("t", records, partition)
    return Errors(answer["ErrorCode"]).name if answer["ErrorCode"] else answer["BaseOffset"]


def test_no_id_is_given_twice(broker, client):
    client.create_topic("t")
    ids = []
    for life in range(2):
        kafka = broker.kafka()
        for version in versions("InitProducerId") * 170:  # more than a block
            answer = init(kafka, version)
            assert (answer["ErrorCode"], answer["ProducerEpoch"]) == (Errors.NONE, 0)
            ids.append(answer["ProducerId"])
        block = kafka.call("AllocateProducerIds", 0)
        assert (block["ErrorCode"], block["ProducerIdLen"]) == (Errors.NONE, 1000)
        ids += range(block["ProducerIdStart"], block["ProducerIdStart"] + 1000)
        ids.append(init(kafka, ProducerId=ids[0], ProducerEpoch=0)["ProducerId"])
        broker.client().produce("t", {"value": "v", "partition": 0, "sequence": 0},
                                producer_id=f"named-{life}")
        broker.kill9()
        broker.start()
    ids += [one["numeric_id"] for one in broker.client().get("/admin/producers").json["producers"]]
    assert len(set(ids)) == len(ids)


def test_no_time_out_an_empty_id_and_half_an_identity_are_refused(broker):
    kafka = broker.kafka()
    for fields, code in (({"TransactionalId": "x"}, Errors.INVALID_TRANSACTION_TIMEOUT),
                         ({"TransactionalId": ""}, Errors.INVALID_REQUEST),
                         ({"ProducerId": 5}, Errors.INVALID_REQUEST)):
        answer = init(kafka, **fields)
        assert (answer["ErrorCode"], answer["ProducerId"]) == (code, -1)


@pytest.mark.parametrize("between", ["nothing", "kill9", "stop"])
def test_the_last_five_batches_are_known(broker, client, between):
    client.create_topic("t")
    kafka = broker.kafka()
    assert [send(kafka, 40 + n, epoch=1) for n in range(0, 12, 2)] == [0, 2, 4, 6, 8, 10]
    if between != "nothing":
        getattr(broker, between)()
        broker.start("--journals", "3" if between == "stop" else "2")
        kafka = broker.kafka()
    assert [send(kafka, 40 + n, epoch=1) for n in range(0, 12, 2)] == [
        "OUT_OF_ORDER_SEQUENCE_NUMBER", 2, 4, 6, 8, 10]
    assert send(kafka, 50, count=1, epoch=1) == "OUT_OF_ORDER_SEQUENCE_NUMBER"  # a part of one
    assert send(kafka, 53, epoch=1) == "OUT_OF_ORDER_SEQUENCE_NUMBER"
    assert send(kafka, 52, epoch=0) == "INVALID_PRODUCER_EPOCH"
    assert send(kafka, 52, epoch=2) == "OUT_OF_ORDER_SEQUENCE_NUMBER"
    assert send(kafka, 52, epoch=1) == 12
    assert send(kafka, 0, epoch=2) == 14
    assert [send(kafka, 52, epoch=epoch) for epoch in (1, 2)] == [
        "INVALID_PRODUCER_EPOCH", "OUT_OF_ORDER_SEQUENCE_NUMBER"]
    assert len(broker.client().values("t")) == 16


def test_sequences_wrap(broker, client):
    client.create_topic("t")
    kafka = broker.kafka()
    assert [send(kafka, sequence) for sequence in (2**31 - 1, 0, 1, 2**31 - 1)] == [
        0, "OUT_OF_ORDER_SEQUENCE_NUMBER", 2, 0]


def test_producers_are_described_through_both_doors(broker, client):
    client.create_topic("t", 2)
    client.produce("t", {"value": "v", "partition": 0, "sequence": 0}, producer_id="named")
    kafka = broker.kafka()
    send(kafka, 0, epoch=3)
    send(kafka, 10, epoch=3, partition=1)
    send(kafka, 0, producer=5, partition=1)
    first, second, unknown = kafka.call("DescribeProducers", 0, Topics=[
        {"Name": "t", "PartitionIndexes": [0, 1, 2]}])["Topics"][0]["Partitions"]
    assert first["ActiveProducers"] == [{
        "ProducerId": 7, "ProducerEpoch": 3, "LastSequence": 1, "LastTimestamp": 1700000000000,
        "CoordinatorEpoch": -1, "CurrentTxnStartOffset": -1}]
    assert (len(second["ActiveProducers"]), unknown["ErrorCode"]) == (
        2, Errors.UNKNOWN_TOPIC_OR_PARTITION)
    named, five, seven = client.get("/admin/producers").json["producers"]
    assert (named["producer_id"], five["numeric_id"]) == ("named", 5)
    assert abs(seven.pop("last_used_ms") - named["last_used_ms"]) < 60000
    assert seven == {"producer_id": None, "numeric_id": 7, "key_id": None, "partitions": [
        {"topic": "t", "partition": 0, "last_sequence": 1},
        {"topic": "t", "partition": 1, "last_sequence": 11}]}
