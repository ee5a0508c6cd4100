# SPDX-License-Identifier: Apache-2.0
"""Every Kafka client reads across gaps in the offsets, without skipping or repeating a record."""
import subprocess
import sys

import pytest

from data.stored_cases import unpack_case
from harness.recovery import GAP, commit_of, restored
from harness.registries import PIP, installed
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


def end_in_a_tombstone(broker):
    """Leaves the offsets 0 to 2 with values, and 4 with a tombstone that has expired."""
    client = broker.client()
    client.create_topic("orders", cleanup_policy="compact", tombstone_retention_ms=0, segment_ms=0,
                        max_compaction_lag_ms=1)
    produce(broker, 0, *"012")
    produce(broker, 0, "x", size=0)
    produce(broker, 0, "y", size=0)
    until(lambda: client.post("/admin/run-compaction") and len(client.values("orders")) <= 4)


@pytest.mark.parametrize("name", [*QUICK, *FURTHER, *CONSUMERS])
def test_a_client_reaches_the_end_of_a_compacted_log_without_a_marker(make_broker, name):
    broker = make_broker(*OPTIONS)
    end_in_a_tombstone(broker)
    with Member(name, broker, "g") as member:
        kafka = broker.kafka()
        member.wait_until(lambda: commit_of(kafka, "g", "orders")[0] == 5)
        produce(broker, 0, *"ab", size=LARGE_BYTES)
        expect(member, "012yab")
        assert not any(" marker " in line for line in member.lines)


@pytest.mark.slow
@pytest.mark.parametrize("name", ["kafka-go", "kafkajs"])
def test_a_client_passes_the_empty_batch_that_release_0_9_leaves(make_broker, data_root,
                                                                 monkeypatch, name):
    with monkeypatch.context() as patch:  # The client keeps the machine's clock.
        unpack_case("0_9_empty_batch", data_root, patch)
        broker = make_broker(*OPTIONS, data_dir=data_root / "data")
    with Member(name, broker, "g") as member:
        kafka = broker.kafka()
        member.wait_until(lambda: commit_of(kafka, "g", "orders")[0] >= 3 + (name == "kafka-go"))
        produce(broker, 0, *"ab", size=LARGE_BYTES)
        expect(member, "012ab")


def test_the_kafka_python_of_debian_12_gets_only_written_records(broker):
    """Release 2.0.2 gives the program every record of a response, even a marker."""
    folder = installed("kafka-python-2.0.2", [*PIP, "kafka-python==2.0.2", "six==1.17.0"])
    end_in_a_tombstone(broker)
    program = f"""
import six, sys  # The client's own copy of six does not load in today's Python.
sys.modules.update({{"kafka.vendor.six": six, "kafka.vendor.six.moves": six.moves}})
import kafka
consumer = kafka.KafkaConsumer(bootstrap_servers="{broker.door("kafka")}", api_version=(2, 5))
consumer.assign([partition := kafka.TopicPartition("orders", 0)])
consumer.seek(partition, 3)
while consumer.position(partition) < 5:
    print(*(each.key for each in consumer.poll(100).get(partition, [])))"""
    result = subprocess.run(["env", f"PYTHONPATH={folder}", sys.executable, "-c", program],
                            capture_output=True, text=True, timeout=120, check=False)
    assert result.stdout.split() == ["b'y'"], result.stderr
