# SPDX-License-Identifier: Apache-2.0
"""The leaderships of a dead node go to many nodes."""
import collections

import pytest

from harness.waiting import until


@pytest.mark.slow
def test_many_nodes_take_over_from_a_dead_one(make_cluster):
    size = 9
    cluster = make_cluster(size, "--memory", "64MiB")
    client = cluster[1].client()
    client.create_topic("t", 2 * size * (size - 1))
    cluster.settle()

    def leaders():
        return [row["leader"] for row in client.get("/cluster/topics/t").json["partitions"]]

    orphans = [partition for partition, leader in enumerate(leaders()) if leader == 5]
    assert len(orphans) == 2 * (size - 1)
    cluster[5].kill9()
    until(lambda: not {5, 0, None} & set(leaders()))
    successors = collections.Counter(map(leaders().__getitem__, orphans))
    assert len(successors) >= (size - 1) * 3 / 4 and max(successors.values()) <= 4, successors
