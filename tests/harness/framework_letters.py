# SPDX-License-Identifier: Apache-2.0
"""Dead letters with the headers that Spring and Kafka Connect write."""
from harness.kafka import batch
from harness.kafka_errors import Errors

TRACE = ("java.lang.IllegalArgumentException: the total is negative\n"
         "\tat shop.Orders.check(Orders.java:42)\n\tat shop.Orders.listen(Orders.java:17)\n")


def spring_letter(key, value, partition):
    return {"key": key.to_bytes(8, "big"), "value": value, "headers": [
        ("kafka_dlt-exception-stacktrace", TRACE),
        ("kafka_dlt-original-topic", "orders"),
        ("kafka_dlt-original-partition", partition.to_bytes(4, "big")),
        ("kafka_dlt-original-offset", (17).to_bytes(8, "big")),
        ("kafka_dlt-original-timestamp", (1798883944251).to_bytes(8, "big"))]}


def connect_letter(value, partition, topic="payments"):
    return {"key": "k", "value": value, "headers": [
        ("__connect.errors.topic", topic), ("__connect.errors.partition", str(partition))]}


def write_letter(broker, topic, letter, partition=0):
    assert broker.kafka().produce(topic, batch(letter), partition)["ErrorCode"] == Errors.NONE
