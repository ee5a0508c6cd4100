# SPDX-License-Identifier: Apache-2.0
"""One wrong wall clock expires nothing and is reported. Needs test hooks, which shift a broker's
wall clock and make a start count as the first after a reboot."""
import re

import pytest

pytestmark = pytest.mark.hooks
DAY_MS = 86_400_000
PARTITIONS = [("replicated", p) for p in range(6)] + [("single", p) for p in range(3)]


def reboot(cluster, days_ahead, one_by_one=True):
    for broker in cluster:
        assert broker.stop() == 0
    for broker, days in zip(cluster, days_ahead, strict=True):
        broker.environment = {"ESKER_REBOOTED": "1", "ESKER_CLOCK_AHEAD_MS": str(days * DAY_MS)}
        broker.start(ready=one_by_one)
    for broker in cluster:
        broker.wait_ready()
    cluster.settle()


def count_records_after_retention(cluster):
    client = cluster[2].client()
    for _ in range(2):  # the first pass seals a segment, the second drops it
        assert client.post("/admin/run-retention").status == 200
    return sum(len(client.values(topic, partition)) for topic, partition in PARTITIONS)


def skew_seconds(broker):
    metrics = broker.client().get("/metrics").body.decode()
    return float(re.search(r"\nesker_cluster_clock_skew_seconds (\S+)", metrics)[1])


def test_downtime_counts_only_as_far_as_a_majority_of_clocks_confirms_it(make_cluster):
    cluster = make_cluster(3, "--retention-interval", "100ms")
    client = cluster[1].client()
    client.create_topic("replicated", 6, retention_ms=7 * DAY_MS)
    client.create_topic("single", 3, retention_ms=7 * DAY_MS, replicas=1)
    for topic, partition in PARTITIONS:
        client.produce(topic, {"value": "fresh", "partition": partition})
    assert count_records_after_retention(cluster) == len(PARTITIONS)

    reboot(cluster, [30, 0, 0])
    assert count_records_after_retention(cluster) == len(PARTITIONS)
    assert round(cluster[1].wait_for_event("clock-off")["ahead_ms"] / DAY_MS) == 30
    assert round(skew_seconds(cluster[1]) * 1000 / DAY_MS) == 30

    def reasons():
        return [r["text"] for r in cluster.get(cluster[3], "/cluster/health")["reasons"]]

    node = f"{cluster[1].cluster_address} (node 1)"
    expected = [f"{node} with a clock that differs from the others by over a minute"]
    cluster.until(lambda: reasons() == expected and skew_seconds(cluster[3]) < 60, reasons)

    reboot(cluster, [8, 8, 0])
    cluster.until(lambda: count_records_after_retention(cluster) == 0)
