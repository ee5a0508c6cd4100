# SPDX-License-Identifier: Apache-2.0
"""Writes numbered records to the topics `expiring` and `compacted` with librdkafka.

usage: churn.py ADDRESSES KEYS. Record N has the key N modulo KEYS, and its value begins with N.
When its input ends, it waits for all acknowledgements and prints the number of records.
"""
import select
import sys
from typing import Any

from confluent_kafka import Producer

PACE_S = 0.5
RECORDS_AT_ONCE = 30


def delivered(error: Any, _message: Any) -> None:
    assert error is None, error


producer = Producer({"bootstrap.servers": sys.argv[1], "log_level": 2, "enable.idempotence": True,
                     "metadata.recovery.strategy": "none"})  # See recorder.py.
count = 0
while not select.select([sys.stdin], [], [], PACE_S)[0]:
    for number in range(count, count + RECORDS_AT_ONCE):
        for topic in "expiring", "compacted":
            producer.produce(topic, f"{number:<300}", str(number % int(sys.argv[2])),
                             on_delivery=delivered)
    count += RECORDS_AT_ONCE
    producer.poll(0)
producer.flush()
print(count)
