# SPDX-License-Identifier: Apache-2.0
"""transact.py ADDRESS CLIENT: aborts a record and offset 1, then commits a record and offset 2; all
in the topic "t" and the group "g"."""
import asyncio
import sys

import aiokafka
import confluent_kafka
import kafka

ADDRESS, CLIENT = sys.argv[1:]
STEPS = ((b"aborted", 1, "abort_transaction"), (b"committed", 2, "commit_transaction"))


def with_confluent_kafka():
    producer = confluent_kafka.Producer({"bootstrap.servers": ADDRESS, "transactional.id": "x"})
    consumer = confluent_kafka.Consumer({"bootstrap.servers": ADDRESS, "group.id": "g"})
    producer.init_transactions()
    for value, offset, end in STEPS:
        producer.begin_transaction()
        producer.produce("t", value)
        producer.flush()
        producer.send_offsets_to_transaction([confluent_kafka.TopicPartition("t", 0, offset)],
                                             consumer.consumer_group_metadata())
        getattr(producer, end)()
    consumer.assign([confluent_kafka.TopicPartition("t", 0, 0)])
    assert consumer.poll(60).value() == b"committed"


def with_kafka_python():
    producer = kafka.KafkaProducer(bootstrap_servers=ADDRESS, transactional_id="x")
    producer.init_transactions()
    for value, offset, end in STEPS:
        producer.begin_transaction()
        producer.send("t", value).get()
        producer.send_offsets_to_transaction(
            {kafka.TopicPartition("t", 0): kafka.OffsetAndMetadata(offset, "", -1)}, "g")
        getattr(producer, end)()
    producer.close()


async def with_aiokafka():
    async with aiokafka.AIOKafkaProducer(bootstrap_servers=ADDRESS,
                                         transactional_id="x") as producer:
        for value, offset, end in STEPS:
            await producer.begin_transaction()
            await producer.send_and_wait("t", value)
            await producer.send_offsets_to_transaction({aiokafka.TopicPartition("t", 0): offset},
                                                       "g")
            await getattr(producer, end)()


{"confluent-kafka": with_confluent_kafka, "kafka-python": with_kafka_python,
 "aiokafka": lambda: asyncio.run(with_aiokafka())}[CLIENT]()
