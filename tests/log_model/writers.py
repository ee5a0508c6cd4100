# SPDX-License-Identifier: Apache-2.0
"""The operations that write records: over Kafka's protocol, HTTP and ES01, and in transactions."""

import collections
import contextlib
import copy
import time

from harness import es01
from harness.kafka_errors import Errors
from harness.waiting import attempts
from log_model import wire
from log_model.log import Record, Transaction
from log_model.site import RETRIABLE_STATUS, TRANSACTION

REMEMBERED_BATCHES = 5
# The weight, the range of the number of records, and the range of their values' sizes.
SHAPES = ((30, (1, 12), (20, 200)), (12, (60, 120), (150, 250)), (20, (1, 5), (3000, 12000)),
          (12, (2, 6), (20000, 40000)), (2, (1, 1), (200000, 1000000)))
LARGE = SHAPES[3]


def draw_records(run, log, shape=None, is_plain=False):
    """Plain records have no headers and no null values. Timestamps rise, but not steadily."""
    draw = run.random
    _, counts, sizes = shape or draw.choices(SHAPES, [shape[0] for shape in SHAPES])[0]
    records = []
    for _ in range(draw.randint(*counts)):
        run.serial += 1
        size = draw.choice([*sizes, draw.randint(*sizes)])
        at = draw.randrange(len(run.text) - size)
        value = (b"%d:" % run.serial + run.text[at:at + size])[:size]
        key = b"key-%d" % draw.randrange(draw.choice([4, 40, 4000]))
        if not log.has_policy("compact"):
            key = draw.choice([key, None])
        elif not is_plain and draw.random() < 0.1:
            value = None
        headers = [] if is_plain or draw.random() < 0.7 else [(b"serial", b"%d" % run.serial)]
        timestamp = run.first_ms + run.serial + draw.choice([0, 0, 0, draw.randint(0, 500)])
        records.append(Record(timestamp, key, value, headers))
    return records


def draw_codec(run, version):
    codec = run.random.choice(run.codecs)
    return 0 if wire.CODECS[codec] == "zstd" and version < 7 else codec


def produce_fields(site, log, data):
    site.leader(log)
    topic = {"Name": log.topic, "TopicId": site.topic_ids[log.topic],
             "PartitionData": [{"Index": log.partition, "Records": data}]}
    return {"Acks": -1, "TimeoutMs": 30000, "TopicData": [topic]}


def append(run, log, records, offset, transaction=None):
    size = sum(len(record.value or b"") for record in records)
    run.note(f"{len(records)} records of {size} bytes to {log}")
    assert offset == log.end, f"the records got the offset {offset}"
    log.append(records, transaction)
    run.wrote(log)


def write_once(run, log, records, send):
    """Writes without sequence numbers. send() returns the first offset, or None if it is unknown
    whether the records were written, and then the log's end tells."""
    for _ in attempts("a write"):
        offset = send()
        if offset is None and run.site.list_offset(log, -1)["Offset"] > log.end:
            offset = log.end
        if offset is not None:
            return append(run, log, records, offset)


def write_kafka(run, log, shape=None):
    version = run.random.choice([2, 3, 7, 9, 12, 13])
    records = draw_records(run, log, shape, is_plain=version < 3)
    data = (wire.encode_messages(records) if version < 3 else
            wire.encode_batch(records, draw_codec(run, version)))

    def send():
        response = run.site.try_once(log, "Produce", version, **produce_fields(run.site, log, data))
        assert not response or response["ErrorCode"] == Errors.NONE, response
        return response and response["BaseOffset"]

    write_once(run, log, records, send)


def http_records(log, records):
    def text(data):
        return data and data.decode()

    return [{"partition": log.partition, "key": text(record.key), "value": text(record.value),
             "timestamp_ms": record.timestamp,
             "headers": {text(name): text(value) for name, value in record.headers}}
            for record in records]


def write_http(run, log):
    records, broker = draw_records(run, log), run.any_broker()
    path, body = f"/topics/{log.topic}/produce", {"records": http_records(log, records)}
    if run.random.random() < 0.3:
        path = f"/topics/{log.topic}/partitions/{log.partition}/append"
        body["expected_offset"] = log.end

    def send():
        answer = run.site.http(broker).post(path, body)
        assert answer.status in (200, *RETRIABLE_STATUS), answer
        return answer.json["results"][0]["offset"] if answer.status == 200 else None

    write_once(run, log, records, send)


def write_named(run, log):
    """Writes as an idempotent producer over HTTP, which first repeats its previous request."""
    path, broker = f"/topics/{log.topic}/produce", run.any_broker()
    previous, results = run.named_requests.get(log, ({"records": [{"sequence": -1}]}, None))
    if results:
        again = run.site.call("POST", path, previous, broker)["results"]
        assert again == [result | {"duplicate": True} for result in results]
    records = draw_records(run, log)
    body = {"producer_id": f"named-{run.era}", "records": [
        record | {"sequence": sequence} for sequence, record in
        enumerate(http_records(log, records), previous["records"][-1]["sequence"] + 1)]}
    results = run.site.call("POST", path, body, broker)["results"]
    run.named_requests[log] = body, results
    append(run, log, records, results[0]["offset"])


def send_repeatable(run, log, body, record, may_refuse=None):
    """Sends a record that may be stored already. A duplicate must be in the log, or trimmed."""
    path = f"/topics/{log.topic}/produce"
    if not may_refuse and 0 <= record.offset < log.start:
        may_refuse = "sequence too low"  # A recovery cannot tell a trimmed record from a lost one.
    if not (answer := run.site.call("POST", path, body, run.site.leader(log), may_refuse)):
        return False
    [result] = answer["results"]
    offset = record.offset = result["offset"]
    if not result.get("duplicate"):
        append(run, log, [copy.copy(record)], offset)
    elif offset >= log.start and offset not in log.holes:
        stored = [each.value for each in log.between(offset, offset + 1)]
        assert stored == [record.value], f"a lost record of {log} is a duplicate at {offset}"
        run.paths["recognized_repeats"] += 1
    return not result.get("duplicate")


def write_repeatable(run, log):
    """Writes a record with an idempotency key and one with a sequence, which remedies repeat."""
    sent = run.repeatable[log.topic, log.partition]
    number = len(sent) // 2
    for fields, outer in ({"idempotency_key": f"key-{number}"}, {}), (
            {"sequence": number}, {"producer_id": "repeater"}):
        record = Record(run.first_ms, b"repeatable", b"repeatable-%d" % len(sent), [])
        sent.append((outer | {"records": [http_records(log, [record])[0] | fields]}, record))
        assert send_repeatable(run, log, *sent[-1])


def repeat_all(run, log, may_refuse=None):
    """Repairs a loss as an application would. The second round must write nothing."""
    sent = run.repeatable[log.topic, log.partition]
    run.paths["rewritten_repeats"] += sum(send_repeatable(run, log, *each, may_refuse)
                                          for each in sent)
    assert not any(send_repeatable(run, log, *each, may_refuse) for each in sent)


def write_es01(run, log):
    """ES01 has no timestamps, so the model reads the broker's choice from the last record."""
    records, broker = draw_records(run, log, is_plain=True), run.any_broker()
    encoded = [es01.record(record.value, record.key, log.partition) for record in records]

    def send():
        try:
            client = run.site.connection(broker, run.site.connect_es01)
            return client.produce(log.topic, *encoded)[0].offset
        except es01.Es01Error:
            assert run.site.is_cluster
            return None

    began_s = time.time()
    write_once(run, log, records, send)
    path = (f"/topics/{log.topic}/consume?partition={log.partition}&offset={log.end - 1}"
            "&isolation=read_uncommitted&wait_ms=30000")
    [last] = run.site.call("GET", path, broker=run.site.leader(log))["records"]
    assert began_s - 1 < last["timestamp_ms"] / 1000 < time.time() + 1, last["timestamp_ms"]
    for record in records:
        record.timestamp = last["timestamp_ms"]


class Producer:
    """An idempotent Kafka producer. With a name it is transactional, and `raises_epoch` chooses the
    protocol of KIP-890."""

    def __init__(self, run, name=None, raises_epoch=False):
        self.run, self.name, self.raises_epoch = run, name, raises_epoch
        self.coordinator = (TRANSACTION, name or "none")
        self.version = 12 if raises_epoch else 9
        self.parts = {}  # The open transaction, by log.
        self.initialize()

    def initialize(self):
        self.become(self.run.site.ask(self.coordinator, "InitProducerId", 5,
                                      TransactionalId=self.name, TransactionTimeoutMs=900000))

    def become(self, response):
        self.id, self.epoch = response["ProducerId"], response["ProducerEpoch"]
        self.sequences = collections.Counter()
        self.sent = collections.defaultdict(list)

    def ask(self, target, api, version, **fields):
        who = {"TransactionalId": self.name, "ProducerId": self.id, "ProducerEpoch": self.epoch}
        who |= {f"V3AndBelow{name}": value for name, value in who.items()}
        return self.run.site.ask(target, api, version, **who | fields)

    def produce(self, log, data, *expected):
        return self.ask(log, "Produce", self.version, expected=expected or (Errors.NONE,),
                        **produce_fields(self.run.site, log, data))

    def encode(self, log, records, skipped=0):
        attributes = draw_codec(self.run, self.version) | (wire.TRANSACTIONAL if self.name else 0)
        return wire.encode_batch(records, attributes, self.id, self.epoch,
                                 self.sequences[log] + skipped)

    def write(self, log, shape=None, interrupt=None, prepare=lambda: None):
        """With `interrupt`, a first attempt is sent after prepare(), and interrupt(leader) runs
        while that attempt is in flight."""
        if self.name and log not in self.parts:
            if not self.raises_epoch:
                self.ask(self.coordinator, "AddPartitionsToTxn", 3, V3AndBelowTopics=[
                    {"Name": log.topic, "Partitions": [log.partition]}])
            self.parts[log] = Transaction(log.end)
            log.transactions.append(self.parts[log])
        records, site = draw_records(self.run, log, shape), self.run.site
        data = self.encode(log, records)
        if interrupt:
            leader, fields = site.leader(log), produce_fields(site, log, data)
            with contextlib.closing(site.connect_kafka(leader)) as client:
                prepare()
                client.send("Produce", self.version, TransactionalId=self.name, **fields)
                interrupt(leader)
        offset = self.produce(log, data)["BaseOffset"]
        self.sequences[log] += len(records)
        self.sent[log].append((data, offset))
        append(self.run, log, records, offset, self.parts.get(log))

    def repeat(self):
        """Sends a batch again and one that skips a sequence. Neither may be written."""
        for log, sent in self.sent.items():
            data, offset = self.run.random.choice(sent[-REMEMBERED_BATCHES:])
            assert self.produce(log, data)["BaseOffset"] == offset, f"a duplicate in {log}"
            early = self.encode(log, draw_records(self.run, log, SHAPES[0]), skipped=1)
            self.produce(log, early, Errors.OUT_OF_ORDER_SEQUENCE_NUMBER)

    def raise_epoch(self, log):
        """Starts a new epoch without a coordinator, as idempotent producers do after an error."""
        old = self.encode(log, draw_records(self.run, log, SHAPES[0]))
        self.become({"ProducerId": self.id, "ProducerEpoch": self.epoch + 1})
        self.write(log)
        self.produce(log, old, Errors.INVALID_PRODUCER_EPOCH)

    def end(self, commits, fences=False, interrupt=None):
        """With `fences`, a successor aborts the transaction. interrupt() runs after the decision,
        while markers may still be in flight."""
        if not self.parts:
            return
        self.run.note(f"{self.name} {'commits' if commits else 'aborts'}")
        if fences:
            self.initialize()
        else:
            response = self.ask(self.coordinator, "EndTxn", 5 if self.raises_epoch else 3,
                                Committed=commits)
            if self.raises_epoch:
                self.become(response)
        self.sent.clear()
        if interrupt:
            interrupt()
        for log, part in self.parts.items():
            part.commits, part.marker_offset = commits, log.end
            log.end += 1
            self.run.await_bounds(log)
            self.run.wrote(log)
        self.parts = {}


def write_idempotent(run, log):
    if run.random.random() < 0.15:
        run.idempotent.raise_epoch(log)
    else:
        run.idempotent.write(log)


def write_transactional(run, log):
    producer = run.random.choice(run.transactional)
    for _ in range(run.random.randint(1, 3)):
        producer.write(log)


def end_transaction(run, _log):
    outcome = run.random.choice(["commit"] * 3 + ["abort"] * 3 + ["fence"])
    if producers := [producer for producer in run.transactional if producer.parts]:
        run.random.choice(producers).end(outcome == "commit", fences=outcome == "fence")


def repeat_batches(run, _log):
    run.random.choice([run.idempotent, *run.transactional]).repeat()


WRITERS = {write_kafka: 3, write_http: 1, write_named: 1, write_es01: 1, write_idempotent: 2,
           write_transactional: 6, end_transaction: 6, repeat_batches: 1}
