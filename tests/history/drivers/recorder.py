# SPDX-License-Identifier: Apache-2.0
"""librdkafka's clients, with default time-outs. They print the events of ../checker.py.

usage: recorder.py ADDRESSES. A line of input ends the producers, which then print `finished`.
"""
import itertools
import json
import os
import sys
import threading
import traceback
from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

NAME = "librdkafka"
PARTITIONS = 3
PACE_S = 0.1
# When all brokers are down, librdkafka by default forgets them and bootstraps again. Version 2.16
# can then hang in send_offsets_to_transaction (confluentinc/librdkafka#5511). A consumer's main
# thread can also stop for good if an OffsetForLeaderEpoch request was queued at that moment.
SERVERS = {"bootstrap.servers": sys.argv[1], "log_level": 2, "metadata.recovery.strategy": "none"}
# The same call hangs when Metadata omits the group's last coordinator, until any connection of the
# producer closes.
TRANSACTIONAL = {"transactional.id": NAME, "connections.max.idle.ms": 20000}
ending = threading.Event()
printing = threading.Lock()


def record(event: str, **fields: Any) -> None:
    with printing:
        print(json.dumps({"client": NAME, "event": event, **fields}), flush=True)


def record_message(event: str, message: Any) -> None:
    record(event, topic=message.topic(), partition=message.partition(), offset=message.offset(),
           value=message.value().decode())


def delivered(error: Any, message: Any) -> None:
    if error is not None:
        record("error", text=str(error))
    elif message.offset() is not None:  # a repeated batch may be acknowledged without one
        record_message("ack", message)


def send(producer: Producer, topic: str, partition: int, value: str, **fields: int) -> None:
    record("send", topic=topic, partition=partition, value=value, **fields)
    producer.produce(topic, value, partition=partition, on_delivery=delivered)


def produce() -> None:
    producer = Producer(SERVERS | {"enable.idempotence": True})
    for number in itertools.count():
        if ending.wait(PACE_S):
            break
        send(producer, "plain", number % PARTITIONS, f"{NAME} {number}")
        producer.poll(0)
    producer.flush()
    record("finished", topic="plain")


def start_transactional() -> Producer:
    """Fences the previous producer, and so ends its transaction."""
    while True:
        producer = Producer(SERVERS | TRANSACTIONAL)
        try:
            producer.init_transactions()
            return producer
        except KafkaException as error:
            record("error", text=str(error))


def transact() -> None:
    group = Consumer(SERVERS | {"group.id": f"{NAME}-transactions"})
    producer = start_transactional()
    for number in itertools.count():
        if ending.wait(PACE_S):
            break
        try:
            producer.begin_transaction()
            for partition in range(PARTITIONS):
                send(producer, "transactional", partition, f"{NAME} {number}/{partition}",
                     transaction=number)
            producer.send_offsets_to_transaction([TopicPartition("plain", 0, number)],
                                                 group.consumer_group_metadata())
            if number % 4 == 3:
                producer.flush()
                record("outcome", transaction=number, result="aborted")
                producer.abort_transaction()
            else:
                producer.commit_transaction()
                record("outcome", transaction=number, result="committed")
        except KafkaException as error:
            record("error", text=str(error))
            producer = start_transactional()
    record("finished", topic="transactional")


def consume() -> None:
    consumer = Consumer(SERVERS | {"group.id": NAME, "auto.offset.reset": "earliest",
                                   "enable.auto.commit": False})
    consumer.subscribe(["plain", "transactional"])
    highest: dict[tuple[str, int], int] = {}  # so that the client itself never commits less
    while True:
        for message in consumer.consume(500, 0.3):
            if message.error():
                record("error", text=str(message.error()))
                continue
            record_message("poll", message)
            place = message.topic(), message.partition()
            highest[place] = max(highest.get(place, 0), message.offset() + 1)
        if not highest:
            continue
        offsets = [TopicPartition(*place, offset) for place, offset in highest.items()]
        try:
            for event, rows in (("commit", consumer.commit(offsets=offsets, asynchronous=False)),
                                ("committed", consumer.committed(offsets, 10))):
                for row in (row for row in rows if row.error is None):
                    record(event, topic=row.topic, partition=row.partition,
                           offset=max(row.offset, -1))
        except KafkaException as error:
            record("error", text=str(error))


def fail(details: Any) -> None:
    traceback.print_exception(details.exc_value)
    os._exit(1)


threading.excepthook = fail
for work in produce, transact, consume:
    threading.Thread(target=work, daemon=True).start()
sys.stdin.readline()
ending.set()
sys.stdin.read()
os._exit(0)
