# SPDX-License-Identifier: Apache-2.0
"""A Kafka group that had committed on all partitions begins added ones at their log start."""
from data.stored_cases import unpack_case
from harness.kafka_errors import Errors
from harness.members import commit, committed


def fetch(kafka, group, count):
    asked = [{"Name": "orders", "PartitionIndexes": list(range(count))}]
    [topic] = kafka.call("OffsetFetch", 7, GroupId=group, Topics=asked)["Topics"]
    assert {each["ErrorCode"] for each in topic["Partitions"]} == {Errors.NONE}
    return [each["CommittedOffset"] for each in topic["Partitions"]]


def test_only_a_group_with_commits_on_all_partitions_reads_added_ones(broker, client):
    def grow(count):
        assert client.put("/topics/orders/partitions", {"partitions": count}).status == 200

    kafka = broker.kafka()
    client.create_topic("orders", 2)
    commit(kafka, "whole", {0: 5, 1: 5})
    commit(kafka, "partial", {0: 5})
    grow(4)
    client.produce("orders", *[{"value": "v", "partition": 3}] * 3)
    assert client.post("/topics/orders/trim", {"partition": 3, "offset": 2}).status == 200
    commit(kafka, "partial", {1: 5})
    commit(kafka, "later", {0: 5, 1: 5})
    commit(kafka, "later and whole", dict.fromkeys(range(4), 3))
    assert fetch(kafka, "whole", 5) == [5, 5, 0, 2, -1]
    assert committed(kafka, "whole") == {("orders", 0): 5, ("orders", 1): 5}
    commit(kafka, "whole", {3: 3})
    grow(5)
    for restarts in False, True:
        kafka = broker.restart().kafka() if restarts else kafka
        assert fetch(kafka, "whole", 5) == [5, 5, 0, 3, 0]
        assert fetch(kafka, "partial", 5) == fetch(kafka, "later", 5) == [5, 5, -1, -1, -1]
        assert fetch(kafka, "later and whole", 5) == [3, 3, 3, 3, 0]
        assert fetch(kafka, "unknown", 5) == [-1] * 5


def test_a_group_of_an_earlier_release_skips_no_added_partition(make_broker, data_root,
                                                                monkeypatch):
    """The group "later" has committed since partition 1 got its first record. So has a running
    group that has not noticed the partition yet, and the stored data is the same."""
    unpack_case("0_10_added_partitions", data_root, monkeypatch)
    broker = make_broker(data_dir=data_root / "data")
    client = broker.client()
    assert client.put("/topics/orders/partitions", {"partitions": 4}).status == 200
    client.produce("orders", *({"value": "new", "partition": p} for p in (1, 2, 3)))
    for restarts in False, True:
        kafka = (broker.restart() if restarts else broker).kafka()
        assert fetch(kafka, "later", 4) == [2, 0, 0, 0]
        assert fetch(kafka, "stopped", 4) == [0, 0, 0, 0]
