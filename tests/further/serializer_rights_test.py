# SPDX-License-Identifier: Apache-2.0
"""Confluent's serializer, with its default settings, as a user who is not an admin."""
import subprocess
import sys

from harness.access import Admin
from harness.registries import PIP, installed

PROGRAM = """
import sys
from confluent_kafka.schema_registry import SchemaRegistryClient
from confluent_kafka.schema_registry.avro import AvroSerializer
from confluent_kafka.serialization import MessageField, SerializationContext

for user in sys.argv[2:]:
    registry = SchemaRegistryClient({"url": sys.argv[1], "basic.auth.user.info": user})
    try:
        context = SerializationContext("orders", MessageField.VALUE)
        print(AvroSerializer(registry, '"int"')(1, context).hex())
    except Exception as error:
        print(error.http_status_code)
"""


def test_a_producer_serializes_once_a_writer_of_the_subject_has_registered(make_broker):
    folder = installed("confluent-python", [
        *PIP, "confluent-kafka[avro,json,protobuf,schemaregistry]"])
    admin = Admin(make_broker("--auth", "required"))
    producer, writer = (f"{name}:{admin.add_user(name, 'write:orders').secret}"
                        for name in ("producer", "writer"))
    admin.broker.esk("--key", admin.secret, "acl", "add", "--allow-principal", "User:writer",
                     "--producer", "--topic", "orders", "--subject", "orders-value")
    output = subprocess.check_output(
        [sys.executable, "-c", PROGRAM, admin.broker.url, producer, writer, producer],
        env={"PYTHONPATH": str(folder)}, text=True, timeout=120)
    assert output.split() == ["403", "000000000102", "000000000102"]
