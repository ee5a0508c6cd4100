# SPDX-License-Identifier: Apache-2.0
"""A transactional producer and a reader of committed records, over harness.kafka."""
import collections
import contextlib

from harness.kafka import KafkaClient, batch, batches, records_of
from harness.kafka_errors import Errors

TRANSACTIONAL, CONTROL = 0x10, 0x20
COORDINATOR_APIS = {"AddPartitionsToTxn", "AddOffsetsToTxn", "EndTxn"}


class Producer:
    """Of protocol 1, or 2 (KIP-890). Its methods return Kafka's error code."""

    def __init__(self, kafka, name="tx", protocol=2, timeout_ms=600000):
        self.kafka, self.name, self.is_new = kafka, name, protocol == 2
        self.code = self.become(self.call_coordinator("InitProducerId", 5, TransactionalId=name,
                                                      TransactionTimeoutMs=timeout_ms))

    def call_coordinator(self, api, version, **fields):
        """Like a client, it repeats a request that the wrong node got at the coordinator."""
        answer = self.kafka.call(api, version, **fields)
        topics = answer.get("ResultsByTopicV3AndBelow")
        code = (topics[0]["ResultsByPartition"][0]["PartitionErrorCode"] if topics
                else answer["ErrorCode"])
        if code != Errors.NOT_COORDINATOR:
            return answer
        found = self.kafka.call("FindCoordinator", 3, Key=self.name, KeyType=1)
        if found["ErrorCode"] != Errors.NONE:
            return answer
        with contextlib.closing(KafkaClient(f"{found['Host']}:{found['Port']}")) as coordinator:
            return coordinator.call(api, version, **fields)

    def become(self, answer):
        if answer["ErrorCode"] == Errors.NONE and "ProducerId" in answer:
            self.id, self.epoch = answer["ProducerId"], answer["ProducerEpoch"]
            self.sequences = collections.Counter()
        return answer["ErrorCode"]

    def call(self, api, version, **fields):
        who = {"TransactionalId": self.name, "ProducerId": self.id, "ProducerEpoch": self.epoch}
        who |= {f"V3AndBelow{name}": value for name, value in who.items()}
        call = self.call_coordinator if api in COORDINATOR_APIS else self.kafka.call
        return call(api, version, **who | fields)

    def send(self, topic, *records, partition=0, attributes=0):
        if not self.is_new:
            self.call("AddPartitionsToTxn", 3,
                      V3AndBelowTopics=[{"Name": topic, "Partitions": [partition]}])
        data = batch(*records, attributes=TRANSACTIONAL | attributes, producer_id=self.id,
                     epoch=self.epoch, sequence=self.sequences[topic, partition])
        answer = self.call("Produce", 12 if self.is_new else 9, Acks=-1, TopicData=[
            {"Name": topic, "PartitionData": [{"Index": partition, "Records": data}]}
        ], TimeoutMs=30000)
        code = answer["Responses"][0]["PartitionResponses"][0]["ErrorCode"]
        self.sequences[topic, partition] += 0 if code else len(records)
        return code

    def send_offset(self, group, topic, offset):
        if not self.is_new:
            self.call("AddOffsetsToTxn", 3, GroupId=group)
        answer = self.call("TxnOffsetCommit", 5 if self.is_new else 3, GroupId=group,
                           Topics=[{"Name": topic, "Partitions": [{"CommittedOffset": offset}]}])
        return answer["Topics"][0]["Partitions"][0]["ErrorCode"]

    def end(self, commits):
        return self.become(self.call("EndTxn", 5 if self.is_new else 3, Committed=commits))

    def run(self, commits, topic, *records, **fields):
        codes = self.send(topic, *records, **fields), self.end(commits)
        assert codes == (Errors.NONE, Errors.NONE), codes


def stable_offset_of(kafka, group, topic):
    """(error code, offset)"""
    found = kafka.call("OffsetFetch", 7, GroupId=group, RequireStable=True, Topics=[
        {"Name": topic, "PartitionIndexes": [0]}])["Topics"][0]["Partitions"][0]
    return found["ErrorCode"], found["CommittedOffset"]


def committed_values(kafka, topic, partition=0, offset=0, bytes_max=1 << 20, is_tiered=False):
    """Up to the stable offset, sifted as Kafka's consumers do it."""
    values, wait = [], {}
    while True:
        asked = {"Partition": partition, "FetchOffset": offset, "PartitionMaxBytes": bytes_max}
        page = kafka.call("Fetch", 12, ReplicaId=-1, IsolationLevel=1, **wait, Topics=[
            {"Topic": topic, "Partitions": [asked]}])["Responses"][0]["Partitions"][0]
        assert page["ErrorCode"] == Errors.NONE
        if offset >= page["LastStableOffset"]:
            return values
        if is_tiered and not wait and not page["Records"]:  # The download has only begun.
            wait = {"MinBytes": 1, "MaxWaitMs": 30000}
            continue
        wait = {}
        assert page["Records"]
        listed, dropped = page["AbortedTransactions"], set()
        for head in batches(page["Records"]):
            offset = head["base_offset"] + head["last_delta"] + 1
            while listed and listed[0]["FirstOffset"] < offset:
                dropped.add(listed.pop(0)["ProducerId"])
            records = records_of(head["bytes"])
            if head["attributes"] & CONTROL:
                dropped -= {head["producer_id"]} if records[0]["key"] == bytes(4) else set()
            elif head["producer_id"] not in dropped:
                values += [record["value"].decode() for record in records]
