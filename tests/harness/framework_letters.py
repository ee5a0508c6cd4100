# SPDX-License-Identifier: Apache-2.0
"""Dead letters with the headers that Spring, Kafka Connect and Kafka Streams write."""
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


def streams_letter(value, partition):
    return {"key": "k", "value": value, "headers": [
        ("__streams.errors.topic", "clicks"), ("__streams.errors.partition", str(partition))]}


# The first are the application's own, and the others record a failure.
OWN_HEADERS = ["traceparent", "__TypeId__", "kafka_correlationId", "x-original-url"]
FAILURE_HEADERS = [
    "retry_topic-attempts", "retry_topic-backoff-timestamp", "retry_topic-original-timestamp",
    "kafka_original-offset", "kafka_exception-message", "kafka_key-exception-fqcn",
    "kafka_dlt-exception-fqcn", "kafka_deliveryAttempt", "springDeserializerExceptionValue",
    "x-original-topic", "x-original-partition", "x-original-offset", "x-original-timestamp-type",
    "x-exception-message", "__connect.errors.stage", "__streams.errors.stacktrace"]


def letter_with_all_headers(partition):
    letter = streams_letter("v", partition)
    letter["headers"][:0] = [(name, "1") for name in sorted(OWN_HEADERS + FAILURE_HEADERS)]
    return letter


def write_letter(broker, topic, letter, partition=0):
    assert broker.kafka().produce(topic, batch(letter), partition)["ErrorCode"] == Errors.NONE
