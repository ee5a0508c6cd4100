# SPDX-License-Identifier: Apache-2.0
"""A leader whose followers are both lost has no majority, although their nodes are alive."""

from harness.losses import expect_rebuilt, produce, reasons, wait_until_remembered
from harness.plans import accept_loss, ranges

VALUES = [f"{number:03}" + "x" * 1000 for number in range(20)]


def test_lost_followers_keep_their_files_until_the_loss_is_accepted(cluster):
    cluster[1].client().create_topic("log", segment_bytes=4096)
    produce(cluster[1], VALUES)
    cluster.settle()
    leader = cluster.leader("log")
    followers = [broker for broker in cluster if broker is not leader]
    group = f"{cluster.replicas('log')[leader.node]['group_id']:016x}"
    cluster.until(lambda: all(row["applied_index"] > len(VALUES)
                              for row in cluster.replicas("log").values()), "all is applied")
    for broker in followers:
        wait_until_remembered(cluster, broker, leader)
    for broker in followers:
        assert broker.stop() == 0
        segment = sorted(broker.data_dir.glob(f"groups/{group}/*.segment"))[1]
        segment.with_suffix(".index").unlink()
        segment.unlink()
    for broker in followers:
        broker.start(ready=False)
    for broker in followers:
        broker.wait_ready()
        broker.wait_for_event("replica-lost")
    cluster.until(lambda: cluster.replicas("log")[leader.node]["role"] != "leader",
                  "the leader steps down")
    cluster.until(lambda: all({"no_leader", "replicas_lost"} <= reasons(broker)
                              for broker in cluster), "every node tells of the outage")
    for broker in followers:
        assert cluster.replicas("log")[broker.node]["role"] == "lost"
        assert any(VALUES[-1].encode() in path.read_bytes()
                   for path in broker.data_dir.glob(f"groups/{group}/*.segment"))
    cluster.leader(None)
    assert ranges(accept_loss(leader, "log", "0"), "kept") == [(0, len(VALUES))]
    leader.wait_for_event("loss-accepted")
    produce(leader, ["after"])
    expect_rebuilt(cluster, followers[0], [*VALUES, "after"])
