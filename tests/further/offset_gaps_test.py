# SPDX-License-Identifier: Apache-2.0
"""Every Kafka client reads across gaps in the offsets, without skipping or repeating a record."""
import pytest

from harness.recovery import GAP, commit_of, restored
from harness.waiting import until
from interop.clients import CONSUMERS, FURTHER, QUICK
from interop.trials import OPTIONS, Member

LARGE_BYTES = 550000  # Two such records exceed every client's limit for a partition.


def produce(broker, partition, *keys, size=1):
    broker.client().produce("orders", *(
        {"partition": partition, "key": key, "value": "v" * size, "headers": {"codec": "none"}}
        for key in keys))


def keys_of(member, partition):
    rows = (line.split() for line in list(member.lines))
    return "".join(row[3] for row in rows if row[0] == str(partition) and row[3] != "marker")


def expect(member, *keys):
    member.wait_until(lambda: all(len(keys_of(member, partition)) >= len(expected)
                                  for partition, expected in enumerate(keys)))
    assert tuple(keys_of(member, partition) for partition in range(len(keys))) == keys


@pytest.mark.parametrize("name", [*QUICK, *FURTHER, *CONSUMERS])
def test_a_client_crosses_the_gaps_of_two_restores(make_broker, name):
    """The gaps are followed by nothing, by a small batch and by a large batch."""
    broker = make_broker(*OPTIONS)
    broker.client().create_topic("orders", 3)
    for partition in range(3):
        produce(broker, partition, *"0123456789")
        broker.esk("group", "commit", "g", "orders", str(partition), "4")
    broker = restored(make_broker, restored(make_broker, broker), *OPTIONS)
    produce(broker, 1, "a")
    produce(broker, 2, *"ab", size=LARGE_BYTES)
    with Member(name, broker, "g") as member:
        expect(member, "456789", "456789a", "456789ab")
        if name in ("java", "kafka-go"):  # These two commit their position after a marker.
            kafka = broker.kafka()
            member.wait_until(lambda: commit_of(kafka, "g", "orders")[0] == 10 + 2 * GAP)
        for partition in range(3):
            produce(broker, partition, "z")
        expect(member, "456789z", "456789az", "456789abz")
        assert sum(" marker " in line for line in member.lines) == (name == "kafka-go")


@pytest.mark.parametrize("name", ["kafka-go", "kafkajs"])
def test_a_client_passes_the_empty_batch_that_compaction_leaves(make_broker, name):
    broker = make_broker(*OPTIONS)
    client = broker.client()
    client.create_topic("orders", cleanup_policy="compact", tombstone_retention_ms=0, segment_ms=0,
                        max_compaction_lag_ms=1)
    produce(broker, 0, *"012")
    produce(broker, 0, "x", size=0)
    until(lambda: client.post("/admin/run-compaction") and len(client.values("orders")) == 3)
    with Member(name, broker, "g") as member:
        kafka = broker.kafka()
        member.wait_until(lambda: commit_of(kafka, "g", "orders")[0] >= 3 + (name == "kafka-go"))
        produce(broker, 0, *"ab", size=LARGE_BYTES)
        expect(member, "012ab")
