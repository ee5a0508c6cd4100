# SPDX-License-Identifier: Apache-2.0
"""The partitions of a Fetch without a session share the broker's cap on a response."""
import pytest

from harness.kafka_errors import Errors
from overload.site import MIB, batch_of

TOPICS, PARTITIONS = ("a", "b"), range(6)
PLACES = [(topic, partition) for topic in TOPICS for partition in PARTITIONS]


def served(kafka, version, bytes_max):
    """Always asks in the same order, and returns the partitions that got records."""
    rows = [{"Partition": partition, "PartitionMaxBytes": MIB} for partition in PARTITIONS]
    answer = kafka.call("Fetch", version, ReplicaId=-1, MaxBytes=bytes_max,
                        Topics=[{"Topic": topic, "Partitions": rows} for topic in TOPICS])
    records = {(topic["Topic"], row["PartitionIndex"]): row["Records"]
               for topic in answer["Responses"] for row in topic["Partitions"]}
    assert list(records) == PLACES and len(answer["Responses"]) == len(TOPICS)
    return [place for place in PLACES if records[place]]


@pytest.mark.parametrize("shards", ["1", "3"])
def test_partitions_take_turns_under_the_brokers_cap_but_not_the_clients(make_broker, shards):
    broker = make_broker("--max-fetch-bytes", "35000", "--shards", shards)
    for topic in TOPICS:
        broker.client().create_topic(topic, len(PARTITIONS))
    for topic, partition in PLACES:
        answer = broker.kafka().produce(topic, batch_of(1, 10000), partition=partition)
        assert answer["ErrorCode"] == Errors.NONE
    for version in 3, 12:
        kafka = broker.kafka()
        turns = [place for _ in range(9) for place in served(kafka, version, 50 * MIB)]
        assert turns == PLACES * 2 + PLACES[:3]
        assert [served(kafka, version, 25000) for _ in range(2)] == [PLACES[:2]] * 2
