# SPDX-License-Identifier: Apache-2.0
"""Round trips through the serializers of confluent-kafka, with references, and what its registry
client offers besides: confluent_serializers.py URL"""
import base64
import json
import sys
import urllib.request

from confluent_kafka.schema_registry import (
    Schema,
    SchemaReference,
    SchemaRegistryClient,
    header_schema_id_serializer,
)
from confluent_kafka.schema_registry.avro import AvroDeserializer, AvroSerializer
from confluent_kafka.schema_registry.error import SchemaRegistryError
from confluent_kafka.schema_registry.json_schema import JSONDeserializer, JSONSerializer
from confluent_kafka.schema_registry.protobuf import (
    ProtobufDeserializer,
    ProtobufSerializer,
)
from confluent_kafka.serialization import MessageField, SerializationContext
from google.protobuf import (
    descriptor_pb2,
    descriptor_pool,
    message_factory,
    timestamp_pb2,
)

url = sys.argv[1]
registry = SchemaRegistryClient({"url": url})


def fresh():
    """Another program's client: nothing cached."""
    return SchemaRegistryClient({"url": url})


def value_of(topic):
    return SerializationContext(topic, MessageField.VALUE)


def fails(call, status, code):
    try:
        call()
    except SchemaRegistryError as error:
        assert (error.http_status_code, error.error_code) == (status, code), error
        return error.error_message
    raise SystemExit(f"no error, where {code} was due")


def avro():
    money = json.dumps({"type": "record", "name": "Money", "namespace": "common", "fields": [
        {"name": "cents", "type": "long"}]})
    order = json.dumps({"type": "record", "name": "Order", "namespace": "shop", "fields": [
        {"name": "id", "type": "long"}, {"name": "total", "type": "common.Money"},
        {"name": "note", "type": ["null", "string"], "default": None}]})
    registry.register_schema("common.Money", Schema(money, "AVRO"))
    schema = Schema(order, "AVRO", [SchemaReference("common.Money", "common.Money", 1)])
    record = {"id": 7, "total": {"cents": 250}, "note": "x"}
    data = AvroSerializer(registry, schema)(record, value_of("orders"))
    assert data[0] == 0
    assert AvroDeserializer(fresh())(data, value_of("orders")) == record
    newest = fresh().get_latest_version("orders-value")
    assert newest.version == 1
    assert newest.schema.references == schema.references
    assert registry.lookup_schema("orders-value", schema).version == 1
    assert registry.test_compatibility("orders-value", schema)
    narrow = Schema(order.replace('"long"', '"int"'), "AVRO", schema.references)
    assert not registry.test_compatibility("orders-value", narrow)
    assert not registry.test_compatibility_all_versions("orders-value", narrow)
    text = fails(lambda: registry.register_schema("orders-value", narrow), 409, 409)
    assert "backward-incompatible" in text, text


def json_schema():
    address = json.dumps({"$id": "http://shop.example/address.json", "title": "Postal Address",
                          "type": "object", "properties": {"city": {"type": "string"}},
                          "required": ["city"]})
    order = json.dumps({"title": "Order", "type": "object", "properties": {
        "id": {"type": "integer"}, "to": {"$ref": "http://shop.example/address.json"}},
        "required": ["id"]})
    registry.register_schema("Postal Address", Schema(address, "JSON"))
    schema = Schema(order, "JSON", [
        SchemaReference("http://shop.example/address.json", "Postal Address", 1)])
    record = {"id": 7, "to": {"city": "Ulm"}}
    data = JSONSerializer(schema, registry)(record, value_of("bills"))
    reader = JSONDeserializer(None, schema_registry_client=fresh())
    assert reader(data, value_of("bills")) == record
    assert "Postal Address" in fresh().get_subjects()


def proto_file(name, package, imports=()):
    return descriptor_pb2.FileDescriptorProto(
        name=name, package=package, syntax="proto3", dependency=imports)


def protobuf():
    """A file that imports one of our own, which imports another, and one that is well known."""
    unit = proto_file("common/unit.proto", "common")
    unit.message_type.add(name="Unit").field.add(name="code", number=1, type=9, label=1)
    money = proto_file("common/money.proto", "common", ["common/unit.proto"])
    fields = money.message_type.add(name="Money").field
    fields.add(name="cents", number=1, type=3, label=1)
    fields.add(name="unit", number=2, type=11, label=1, type_name=".common.Unit")
    shop = proto_file("shop.proto", "shop", [
        "common/money.proto", "google/protobuf/timestamp.proto"])
    order = shop.message_type.add(name="Order")
    order.field.add(name="id", number=1, type=3, label=1)
    order.field.add(name="lines", number=2, type=11, label=3, type_name=".shop.Order.Line")
    order.field.add(name="total", number=3, type=11, label=1, type_name=".common.Money")
    order.field.add(name="at", number=4, type=11, label=1, type_name=".google.protobuf.Timestamp")
    order.nested_type.add(name="Line").field.add(name="text", number=1, type=9, label=1)
    pool = descriptor_pool.DescriptorPool()
    pool.AddSerializedFile(timestamp_pb2.DESCRIPTOR.serialized_pb)
    for file in (unit, money, shop):
        pool.Add(file)
    Order = message_factory.GetMessageClass(pool.FindMessageTypeByName("shop.Order"))
    message = Order(id=7, lines=[Order.Line(text="x")])
    message.total.cents = 250
    message.total.unit.code = "EUR"
    data = ProtobufSerializer(Order, registry)(message, value_of("shop"))
    assert ProtobufDeserializer(Order, {"use.deprecated.format": False}, fresh())(
        data, value_of("shop")) == message
    newest = fresh().get_latest_version("shop-value")
    assert SchemaReference("common/money.proto", "common/money.proto", 1) in \
        newest.schema.references, newest
    assert fresh().get_version("common/money.proto", 1).schema.references == [
        SchemaReference("common/unit.proto", "common/unit.proto", 1)]
    assert fresh().get_referenced_by("common/money.proto", 1) == [newest.schema_id]
    fails(lambda: registry.delete_subject("common/money.proto"), 422, 42206)


def call(path, body=None):
    request = urllib.request.Request(url + path, body and json.dumps(body).encode(),
                                     {"Content-Type": "application/json"})
    with urllib.request.urlopen(request) as answer:
        return json.load(answer)


def nested_message_with_guid():
    """A message that is nested after a map, whose schema was first registered as a text."""
    registry.register_schema("paid-value", Schema("""syntax = "proto3"; package p; message Order {
        map<string, string> tags = 1;
        message Paid { int32 paid = 1; } message Refunded { int32 refunded = 1; } }""", "PROTOBUF"))
    file = proto_file("paid.proto", "p")
    order = file.message_type.add(name="Order")
    order.field.add(name="tags", number=1, type=11, label=3, type_name=".p.Order.TagsEntry")
    entry = order.nested_type.add(name="TagsEntry", options={"map_entry": True})
    for number, name in enumerate(["Paid", "Refunded"], 1):
        entry.field.add(name=["key", "value"][number - 1], number=number, type=9, label=1)
        order.nested_type.add(name=name).field.add(name=name.lower(), number=1, type=5, label=1)
    pool = descriptor_pool.DescriptorPool()
    pool.Add(file)
    Paid = message_factory.GetMessageClass(pool.FindMessageTypeByName("p.Order.Paid"))
    call("/topics", {"name": "paid", "partitions": 1, "config": {"schema_validation": "full"}})
    for config in ({}, {"schema.id.serializer": header_schema_id_serializer}):
        context = SerializationContext("paid", MessageField.VALUE, {})
        data = ProtobufSerializer(Paid, fresh(), config)(Paid(paid=5), context)
        assert ProtobufDeserializer(Paid, {}, fresh())(data, context).paid == 5
        headers = {name: base64.b64encode(part).decode() for name, part in context.headers.items()}
        assert len(headers) == len(config)
        call("/topics/paid/produce", {"encoding": "base64", "records": [
            {"value": base64.b64encode(data).decode(), "headers": headers}]})
    records = call("/topics/paid/records?decode=schema")["records"]
    assert [record["value"] for record in records] == [{"paid": 5}] * 2


def administration():
    first = Schema('"string"', "AVRO")
    number = registry.register_schema("one", first)
    assert registry.register_schema("two", Schema('{"type":"string"}', "AVRO")) == number
    assert fresh().lookup_schema("one", Schema('{"type": "string"}', "AVRO")).version == 1
    assert sorted(registry.get_subjects_by_schema_id(number)) == ["one", "two"]
    assert [(v.subject, v.version) for v in registry.get_schema_versions(number)] == [
        ("one", 1), ("two", 1)]
    assert registry.get_subjects(subject_prefix="t") == ["two"]
    assert registry.get_schema_types() == ["JSON", "PROTOBUF", "AVRO"]

    assert registry.get_compatibility() == "BACKWARD"
    registry.set_compatibility("one", "NONE")
    assert registry.get_compatibility("one") == "NONE"
    assert registry.register_schema("one", Schema('"int"', "AVRO")) > number
    registry.delete_config("one")
    fails(lambda: registry.get_compatibility("one"), 404, 40408)
    fails(lambda: registry.set_compatibility("one", "SOME"), 422, 42203)

    assert registry.delete_version("one", 1) == 1
    assert fresh().get_versions("one") == [2]
    assert fresh().get_versions("one", deleted=True) == [1, 2]
    fails(lambda: fresh().get_version("one", 1), 404, 40402)
    assert fresh().get_version("one", 1, deleted=True).schema_id == number
    assert registry.delete_subject("one") == [2]
    assert "one" not in registry.get_subjects()
    assert "one" in registry.get_subjects(deleted=True)
    assert fresh().get_schema(number) == first  # records still name it
    assert registry.delete_subject("one", permanent=True) == [1, 2]
    assert "one" not in registry.get_subjects(deleted=True)
    fails(lambda: fresh().get_versions("one"), 404, 40401)
    assert fresh().get_schema(number).schema_str == '{"type":"string"}'  # as "two" has it


avro()
json_schema()
protobuf()
nested_message_with_guid()
administration()
print("all round")
