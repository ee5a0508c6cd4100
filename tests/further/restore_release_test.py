# SPDX-License-Identifier: Apache-2.0
"""A restore in which some nodes run release 0.9, which verifies nothing."""
from harness.copies import await_waiting
from harness.releases import released_broker
from harness.restores import RESTORE, found, records, restore, spoil, stop_all


def test_a_restore_waits_for_the_upgrade_of_all_nodes(make_cluster):
    cluster, brokers = found(make_cluster, 8, program=released_broker("f057438d"))
    stop_all(cluster, brokers)
    for number, broker in enumerate(brokers):
        spoil(broker, number)
    brokers[2].program = None
    for broker in brokers:
        broker.start(*RESTORE, ready=False)
    await_waiting([brokers[2]], "restart it with this release")
    for broker in brokers[:2]:
        await_waiting([broker], f"{brokers[2].cluster_address} collects")
        broker.program = None
    assert not any((broker.data_dir / "declarations").exists() for broker in brokers)
    restore(cluster, brokers)
    assert brokers[0].client().values("t") == records(0, 8)
