# SPDX-License-Identifier: Apache-2.0
# Writes two records, and reads them as a consumer group, with a Kafka client.
from confluent_kafka import Consumer, KafkaException, Producer

config = {"bootstrap.servers": "localhost:9092"}


def check_delivery(error: object, _message: object) -> None:
    if error:
        raise KafkaException(error)


producer = Producer({**config, "enable.idempotence": True, "on_delivery": check_delivery})
producer.produce("orders", key="user-1", value="checkout")
producer.produce("orders", key="user-2", value="café")
producer.flush()

consumer = Consumer(
    {**config, "group.id": "billing", "auto.offset.reset": "earliest", "enable.auto.commit": False}
)
consumer.subscribe(["orders"])
for message in consumer.consume(num_messages=2, timeout=30):
    if message.error():
        raise KafkaException(message.error())
    print(message.offset(), (message.key() or b"").decode(), (message.value() or b"").decode())
consumer.commit(asynchronous=False)
consumer.close()
