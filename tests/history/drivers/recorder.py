# SPDX-License-Identifier: Apache-2.0
"""librdkafka's clients. They print the events of ../checker.py.

usage: recorder.py [NAME] ADDRESSES. The timeouts are the defaults. With the name `impatient`, the
transactional producer's are shorter than most faults. With the name `defaults`, no setting works
around the client's bugs. A line of input ends the producers, which then print `finished`.
"""
import itertools
import json
import os
import sys
import threading
import time
import traceback
from collections.abc import Callable
from typing import Any

from confluent_kafka import Consumer, KafkaException, Producer, TopicPartition

NAME = sys.argv[1] if len(sys.argv) > 2 else "librdkafka"
PARTITIONS = 3
PACE_S = 0.1
# A value is padded to one of these sizes. The largest makes a batch that is sent from its file.
SIZES = (200, 100, 1000, 200, 300, 9000, 200, 50, 500, 200, 100, 2000, 200, 300, 100, 200, 500)
LAG_S = 10  # By this age, records have left the memory tail and the batch cache.
SERVERS = {"bootstrap.servers": sys.argv[-1], "log_level": 2}
TRANSACTIONAL = {"transactional.id": NAME}
if NAME != "defaults":
    # When all brokers are down, librdkafka by default forgets them and bootstraps again. In version
    # 2.16, a consumer's main thread can then stop for good if an OffsetForLeaderEpoch request was
    # queued. Closing idle connections ends any hang of send_offsets_to_transaction
    # (confluentinc/librdkafka#5511) without the broker's help.
    SERVERS |= {"metadata.recovery.strategy": "none"}
    TRANSACTIONAL |= {"connections.max.idle.ms": 20000}
if NAME == "impatient":
    TRANSACTIONAL |= {"socket.timeout.ms": 2000, "request.timeout.ms": 2000,
                      "transaction.timeout.ms": 10000}
ending = threading.Event()
printing = threading.Lock()


def record(event: str, **fields: Any) -> None:
    with printing:
        print(json.dumps({"client": NAME, "event": event, **fields}), flush=True)


def record_message(event: str, message: Any, **fields: str) -> None:
    record(event, topic=message.topic(), partition=message.partition(), offset=message.offset(),
           value=message.value().decode().rstrip("."), **fields)


def delivered(error: Any, message: Any) -> None:
    if error is not None:
        record("error", text=str(error))
    elif message.offset() is not None:  # a repeated batch may be acknowledged without one
        record_message("ack", message)


def send(producer: Producer, topic: str, partition: int, value: str, **fields: int) -> None:
    record("send", topic=topic, partition=partition, value=value, **fields)
    size = SIZES[sum(value.encode()) % len(SIZES)]
    producer.produce(topic, value.ljust(size, "."), partition=partition, on_delivery=delivered)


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


def persist(call: Callable[[], None]) -> None:
    """Repeats a commit or an abort whose outcome is still open."""
    while True:
        try:
            call()
            return
        except KafkaException as error:
            if not error.args[0].retriable():
                raise


def run_transaction(producer: Producer, group: Consumer, number: int) -> None:
    producer.begin_transaction()
    for partition in range(PARTITIONS):
        send(producer, "transactional", partition, f"{NAME} {number}/{partition}",
             transaction=number)
    # This takes about as long as the batches, so an abort may find them still in flight.
    producer.send_offsets_to_transaction([TopicPartition("plain", 0, number)],
                                         group.consumer_group_metadata())
    if number % 2 == 0:
        persist(producer.commit_transaction)
        record("outcome", transaction=number, result="committed")
        return
    if number % 4 == 3:
        producer.flush()
    else:
        for partition in range(PARTITIONS):
            send(producer, "transactional", partition, f"{NAME} {number}/{partition} in flight",
                 transaction=number)
        producer.flush(0.001)  # Sends the batches without waiting for their responses.
    record("outcome", transaction=number, result="aborted")
    persist(producer.abort_transaction)


def recover(producer: Producer, error: KafkaException) -> Producer:
    """Aborts and keeps the producer if it can, as applications do. It then keeps its sequence
    numbers, and often its epoch."""
    record("error", text=str(error))
    try:
        persist(producer.abort_transaction)
    except KafkaException:
        return start_transactional()
    return producer


def transact() -> None:
    group = Consumer(SERVERS | {"group.id": f"{NAME}-transactions"})
    producer = start_transactional()
    for number in itertools.count():
        if ending.wait(PACE_S):
            break
        try:
            run_transaction(producer, group, number)
        except KafkaException as error:
            producer = recover(producer, error)
    record("finished", topic="transactional")


def lag() -> None:
    """Reads each record only when it is LAG_S old, as the client `lagging`. Every round has a new
    consumer, so that nothing comes from an earlier prefetch."""
    positions = {(topic, number): 0
                 for topic in ("plain", "transactional") for number in range(PARTITIONS)}
    while True:
        ending.wait(LAG_S / 2)
        newest_ms = 1000 * (time.time() + (LAG_S if ending.is_set() else -LAG_S))
        consumer = Consumer(SERVERS | {"group.id": "lagging", "enable.auto.commit": False,
                                       "auto.offset.reset": "error"})
        consumer.assign([TopicPartition(*place, offset) for place, offset in positions.items()])
        reached: set[tuple[str, int]] = set()
        while len(reached) < len(positions) and (messages := consumer.consume(500, 2)):
            for message in (message for message in messages if not message.error()):
                place = message.topic(), message.partition()
                if place in reached or message.timestamp()[1] > newest_ms:
                    reached.add(place)
                else:
                    record_message("poll", message, client="lagging")
                    positions[place] = message.offset() + 1
        consumer.close()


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
for work in [produce, transact, consume] + [lag] * (NAME == "librdkafka"):
    threading.Thread(target=work, daemon=True).start()
sys.stdin.readline()
ending.set()
sys.stdin.read()
os._exit(0)
