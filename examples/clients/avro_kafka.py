# SPDX-License-Identifier: Apache-2.0
# Writes and reads an Avro record with Confluent's serializers. It needs `pip install
# 'confluent-kafka[avro]'`.
from confluent_kafka import Consumer, Producer
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

config = {"bootstrap.servers": "localhost:9092"}
registry = SchemaRegistryClient({"url": "http://localhost:9000"})
schema = '{"type":"record","name":"Order","fields":[{"name":"item","type":"string"}]}'
context = SerializationContext("teas", MessageField.VALUE)

producer = Producer(config)
producer.produce("teas", AvroSerializer(registry, schema)({"item": "tea"}, context))
producer.flush()

consumer = Consumer({**config, "group.id": "shop", "auto.offset.reset": "earliest"})
consumer.subscribe(["teas"])
if (record := consumer.poll(30)) is not None:
    print(AvroDeserializer(registry)(record.value(), context))  # {'item': 'tea'}
consumer.close()
