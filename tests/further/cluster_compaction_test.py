# SPDX-License-Identifier: Apache-2.0
"""Replicas compact, each in its own time."""
from harness.transactions import Producer, committed_values


def test_aborted_ranges_go_when_every_replica_has_compacted(make_cluster):
    def count_ranges(kafka):
        return len(kafka.call("Fetch", 12, ReplicaId=-1, IsolationLevel=1, Topics=[
            {"Topic": "t", "Partitions": [{"PartitionMaxBytes": 1 << 20}]}
        ])["Responses"][0]["Partitions"][0]["AbortedTransactions"])

    def compact():
        for broker in cluster.running:
            assert broker.client().post("/admin/run-compaction", {}).status == 200
        return count_ranges(producer.kafka)

    cluster = make_cluster(3, "--compaction-interval", "30d")
    cluster[1].client().create_topic("t", cleanup_policy="compact", segment_bytes=4096)
    cluster[1].esk("cluster", "move", "t", "0", "1", "2", "3", "--wait")
    producer = Producer(cluster[1].kafka())
    for letter in "abc":
        producer.run(False, "t", {"key": letter, "value": "aborted"})
        producer.run(True, "t", {"key": letter, "value": letter * 4096})
    assert cluster[3].stop() == 0
    assert [compact() for _ in range(3)] == [3] * 3
    cluster[3].start()
    cluster.settle().until(lambda: compact() == 0)
    cluster[1].esk("cluster", "move", "t", "0", "3", "2", "1", "--wait")
    assert count_ranges(cluster[3].kafka()) == 0
    assert committed_values(cluster[3].kafka(), "t") == [letter * 4096 for letter in "abc"]
