# SPDX-License-Identifier: Apache-2.0
"""A recovery from the data directories of release 0.9."""
from harness.releases import released_broker
from harness.restores import found, records, restore, spoil, stop_all


def test_the_volumes_of_an_earlier_release_repair_each_other(make_cluster):
    cluster, brokers = found(make_cluster, 8, program=released_broker("f057438d"))
    stop_all(cluster, brokers)
    for number, broker in enumerate(brokers):
        spoil(broker, number)
        broker.program = None
    restore(cluster, brokers)
    assert brokers[0].client().values("t") == records(0, 8)
