# SPDX-License-Identifier: Apache-2.0
"""Transaction coordinators hold their decisions back while a backup fixes its cut.
Needs test hooks."""
import concurrent.futures

import pytest

from harness.kafka_errors import Errors
from harness.recovery import name_in_offset_partition, offset_partition, recover
from harness.transactions import Producer, committed_values
from harness.waiting import until

pytestmark = pytest.mark.hooks


def test_a_commit_waits_until_all_nodes_have_frozen_their_files(make_cluster, make_broker,
                                                                data_root):
    """The node that serves a backup freezes its files last, and is stalled there. The transaction
    then writes to the other node, which is frozen already, and commits. Without the hold, the
    backup would have the commit marker on one node but lack the record on the other."""
    stall = data_root / "stall"
    cluster = make_cluster(0)
    last = cluster.add(environment={"ESKER_FAULTS": f"folder:@{stall}:stall:*/backup.tmp"})
    frozen = cluster.add()
    last.client().create_topic("t", 2, replicas=1)
    cluster.settle()
    partition_on = {cluster.leader("t", p): p for p in range(2)}
    name = "tx"
    number = offset_partition(name)
    coordinator = cluster.leader("$offsets", number)
    producer = Producer(coordinator.kafka(), name, protocol=1)
    for node in last, frozen:  # both partitions join the transaction before the hold
        producer.kafka = node.kafka()
        assert producer.send("t", "before", partition=partition_on[node]) == Errors.NONE
    producer.is_new = True  # so that send() does not add the partition again

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        stall.touch()
        try:
            saving = pool.submit(last.esk, "backup", data_root / "backup", timeout_s=120)
            until((frozen.data_dir / "backup.tmp").exists)
            assert producer.send("t", "during", partition=partition_on[frozen]) == Errors.NONE
            ending = coordinator.kafka()
            ending.send("EndTxn", 3, TransactionalId=name, ProducerId=producer.id,
                        ProducerEpoch=producer.epoch, Committed=True)
            # Commits of a group do not wait, and would be applied after the decision.
            group = name_in_offset_partition("g", number)
            for offset in range(5):
                commit = {"topic": "t", "partition": 0, "offset": offset}
                assert coordinator.client().post(f"/groups/{group}/commit", commit).status == 200
            described = coordinator.kafka().call("DescribeTransactions", 0, TransactionalIds=[name])
            assert described["TransactionStates"][0]["TransactionState"] == "Ongoing"
        finally:
            stall.unlink()
        assert ending.receive()["ErrorCode"] == Errors.NONE
        assert "is whole" in saving.result().stdout

    kafka = frozen.kafka()
    until(lambda: committed_values(kafka, "t", partition_on[frozen]) == ["before", "during"])
    copy = make_broker(data_dir=recover(make_broker, "--restore", data_root / "backup"))
    assert [event["outcome"] for event in copy.events("transaction-recovered")] == ["aborted"]
    assert [committed_values(copy.kafka(), "t", p) for p in range(2)] == [[], []]
