# SPDX-License-Identifier: Apache-2.0
"""Only one process at a time has the identity of a node."""
import signal

import pytest

from harness import damage
from harness.broker import pause
from harness.losses import EARLY, LATE, expect_rebuilt, prepare, produce, wait_until_remembered


@pytest.fixture
def nodes(cluster, make_broker, data_root):
    """A leader, a running follower, and a stopped copy of that follower with other addresses."""
    leader, original, _ = prepare(cluster)
    assert original.stop() == 0
    damage.copy_folder(original.data_dir, data_root / "copy")
    original.start()
    cluster.settle()
    addresses = [word for option in ("--cluster-bind", "--bind", "--bind-binary", "--bind-kafka")
                 for word in (option, cluster.reserve_address())]
    copy = make_broker(*original.options, *addresses, "--join", leader.cluster_address, start=False)
    copy.data_dir = data_root / "copy"
    return leader, original, copy


def expect_refused(broker):
    assert broker.wait_exit() == 1
    assert "another process" in str(broker.events("node-duplicate"))


def wait_until_displaced(cluster, original, copy):
    """A peer that has not heard from the copy yet would still prefer the original."""
    for peer in cluster:
        if peer is not original:
            peer.wait_for_event("node-alive", node=original.node,
                                address=copy.wait_for_event("node")["address"])


def test_a_copy_of_a_running_node_is_refused(cluster, nodes):
    leader, original, copy = nodes
    expect_refused(copy.start(ready=False))
    assert not copy.events("ready")
    cluster.until(lambda: any(peer.events("duplicate-refused", node=original.node)
                              for peer in cluster), "a peer logs the refusal")
    leader.client().create_topic("later")
    cluster.until(lambda: original.client().get("/topics/later").status == 200,
                  "the original's catalogue is current")
    assert not original.events("older-copy")


def test_a_node_that_a_copy_has_displaced_exits_and_is_rebuilt(cluster, nodes):
    leader, original, copy = nodes
    produce(leader, LATE[:3])
    wait_until_remembered(cluster, original, leader)
    pause(original.process)
    try:
        # The old address is silent, as it is when a pod comes back with a new IP address.
        copy.start(ready=False).wait_for_event("catalogue-rebuilt")
        wait_until_displaced(cluster, original, copy)
        copy.kill9()
    finally:
        original.process.send_signal(signal.SIGCONT)
    expect_refused(original)
    original.start().wait_for_event("catalogue-rebuilt")
    expect_rebuilt(cluster, original, EARLY + LATE[:3])


def test_restarts_do_not_let_two_copies_displace_each_other(cluster, nodes):
    """The loser is started again after each exit, as systemd does."""
    leader, original, copy = nodes
    for _ in range(3):
        expect_refused(copy.start(ready=False))
    assert original.running
    pause(original.process)
    try:
        copy.start(ready=False).wait_for_event("ready")
        wait_until_displaced(cluster, original, copy)
    finally:
        original.process.send_signal(signal.SIGCONT)
    expect_refused(original)
    for _ in range(3):
        expect_refused(original.start(ready=False))
    leader.client().create_topic("later")
    cluster.until(lambda: copy.client().get("/topics/later").status == 200,
                  "the copy's catalogue is current")
    assert copy.running
