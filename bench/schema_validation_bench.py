# SPDX-License-Identifier: Apache-2.0
"""What the topic setting schema_validation adds to the broker's CPU time for a produce.

One Kafka client sends batches of 1,000 records of about 100 B, five requests at a time. Small
records in large batches are the worst case, because little else costs CPU for each record.
"""
import json
import struct
import sys
import time
from typing import Any

from lib import Process, Run, median

# isort: split
from harness.kafka import batch, frame

RECORDS = 1000
IN_FLIGHT = 5
ID_LIMIT_PERCENT = 5.0
NOTE = b"n" * 80

AVRO = {"type": "record", "name": "Order", "fields": [
    {"name": "id", "type": "long"}, {"name": "status", "type": "string"},
    {"name": "total", "type": "double"}, {"name": "note", "type": "string"}]}
PROTOBUF = ('syntax = "proto3"; message Order '
            "{ int64 id = 1; string status = 2; double total = 3; string note = 4; }")
JSON = {"type": "object", "required": ["id", "status"], "properties": {
    "id": {"type": "integer"}, "status": {"enum": ["paid", "refund"]},
    "total": {"type": "number", "minimum": 0}, "note": {"type": "string"}}}
TOTAL = struct.pack("<d", 19.99)
FORMATS = {
    "AVRO": (json.dumps(AVRO), b"\xce\x49\x08paid" + TOTAL + b"\xa0\x01" + NOTE),
    "PROTOBUF": (PROTOBUF, b"\0\x08\xe7\x24\x12\x04paid\x19" + TOTAL + b"\x22\x50" + NOTE),
    "JSON": (json.dumps(JSON),
             b'{"id":4711,"status":"paid","total":19.99,"note":"' + NOTE[:44] + b'"}'),
}


def cpu_ns_per_record(run: Any, kind: str, mode: str) -> float:
    broker = run.broker()
    schema, payload = FORMATS[kind]
    client = broker.client()
    client.create_topic("orders", schema_validation=mode)
    answer = client.post("/subjects/orders-value/versions", {"schema": schema, "schemaType": kind})
    records = batch(*[struct.pack(">bI", 0, answer.json["id"]) + payload] * RECORDS)
    kafka = broker.kafka()
    if message := kafka.produce("orders", records)["ErrorMessage"]:
        run.fail(f"{kind}, {mode}: {message}")
    topics = [{"Name": "orders", "PartitionData": [{"Index": 0, "Records": records}]}]
    request = frame("Produce", 9, {"Acks": -1, "TimeoutMs": 30000, "TopicData": topics})
    process, sent, end = Process(broker.process.pid), 0, time.monotonic() + run.seconds
    while time.monotonic() < end:
        kafka.raw.send(request * IN_FLIGHT)
        for _ in range(IN_FLIGHT):
            kafka.read_frame()
        sent += IN_FLIGHT * RECORDS
    seconds = process.used_cpu_seconds()
    if client.consume("orders", offset=2**62)["high_watermark"] != sent + RECORDS:
        run.fail(f"{kind}, {mode}: not all records were written")
    client.delete("/topics/orders")
    run.stop(broker)
    return float(seconds * 1e9 / sent)


def main() -> int:
    with Run("CPU time of schema_validation", seconds=3, rounds=5) as run:
        cases = [("AVRO", "off"), ("AVRO", "id"), *((kind, "full") for kind in FORMATS)]
        rounds = [[cpu_ns_per_record(run, *case) for case in cases] for _ in range(run.rounds)]
        off, with_id, *full = (list(column) for column in zip(*rounds, strict=True))
        run.goal("id", 100 * (median(with_id) / median(off) - 1), ID_LIMIT_PERCENT, " % more CPU")
        names = ["id", "full, Avro", "full, Protobuf", "full, JSON Schema"]
        for name, cpu_ns in zip(names, [with_id, *full], strict=True):
            run.note(f"{name}: {median(cpu_ns):,.0f} ns a record, and {median(off):,.0f} ns "
                     "without validation")
            run.headline(f"CPU for a produced record of 100 B, schema_validation {name}", cpu_ns,
                         " ns", {"off": off})
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
