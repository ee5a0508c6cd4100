# SPDX-License-Identifier: Apache-2.0
"""Produces with librdkafka's defaults until it is killed: ADDRESS TOPIC RECORD_BYTES."""
import os
import sys

from confluent_kafka import Producer


def main(address: str, topic: str, record_bytes: str) -> None:
    producer, value = Producer({"bootstrap.servers": address}), os.urandom(int(record_bytes))
    while True:
        try:
            producer.produce(topic, value)
        except BufferError:
            producer.poll(0.005)


if __name__ == "__main__":
    main(*sys.argv[1:])
