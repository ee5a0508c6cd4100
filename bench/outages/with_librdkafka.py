# SPDX-License-Identifier: Apache-2.0
"""The applications of applications.py with confluent-kafka."""
import contextlib
import os
import sys
import threading
from collections.abc import Callable
from typing import Any

import confluent_kafka as kafka

SERVERS, _, TOPIC, OUTPUT = sys.argv[1:]
COMMON = {"bootstrap.servers": SERVERS, "log_level": 2}


def report(kind: str, record: Any) -> None:
    os.write(1, f"{kind} {int(record.value())}\n".encode())


def poll(consumer: Any) -> list[Any]:
    first = consumer.poll(1)
    records = [] if first is None else [first, *consumer.consume(500, 0)]
    return [record for record in records if not record.error()]


def consume() -> None:
    consumer = kafka.Consumer(COMMON | {"group.id": f"{TOPIC}-group"})
    consumer.subscribe([TOPIC])
    while True:
        for record in poll(consumer):
            report("group", record)


def work() -> None:
    worker = kafka.ShareConsumer(COMMON | {"group.id": f"{TOPIC}-queue"})
    worker.subscribe([TOPIC])
    while True:
        with contextlib.suppress(kafka.KafkaException):
            for record in worker.poll(1):
                if not record.error():
                    report("queue", record)


def persist(call: Callable[..., None], *arguments: object) -> None:
    while True:
        try:
            return call(*arguments)
        except kafka.KafkaException as error:
            if not error.args[0].retriable():
                raise


def transact() -> None:
    """After a failure, a new producer fences the old one and repeats its records."""
    name = f"{TOPIC}-transactions"
    consumer = kafka.Consumer(COMMON | {"group.id": name, "enable.auto.commit": False})
    consumer.subscribe([TOPIC])
    records: list[Any] = []
    while True:
        with contextlib.suppress(kafka.KafkaException):
            copier = kafka.Producer(COMMON | {"transactional.id": name})
            persist(copier.init_transactions)
            while True:
                records += poll(consumer)
                if not records:
                    continue
                copier.begin_transaction()
                for record in records:
                    copier.produce(OUTPUT, record.value(), partition=record.partition())
                persist(copier.send_offsets_to_transaction,
                        consumer.position(consumer.assignment()),
                        consumer.consumer_group_metadata())
                persist(copier.commit_transaction)
                while records:
                    report("transactions", records.pop())


def await_deliveries() -> None:
    while True:
        producer.poll(1)


producer = kafka.Producer(COMMON)
for application in consume, work, transact, await_deliveries:
    threading.Thread(target=application, daemon=True).start()
for number in map(int, sys.stdin):
    producer.produce(TOPIC, str(number), partition=number % 3, on_delivery=lambda error, record:
                     report("refused" if error else "producer", record))
