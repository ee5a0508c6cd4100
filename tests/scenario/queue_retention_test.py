# SPDX-License-Identifier: Apache-2.0
"""A retention that nobody has set moves the log start only to a queue's oldest unfinished job."""
import pytest
from cluster_expiry_test import create_topic_on_node_1

from harness.bucket import QUICK, figures
from harness.dead_letters import counts
from harness.kafka_admin import metric
from harness.kafka_errors import Errors
from harness.queues import Sharer, ack, take
from harness.status import group_warnings
from harness.transactions import Producer
from harness.waiting import until

# Each job has a segment of its own, which expires at once.
EXPIRING = {"default_retention_ms": 0, "segment_bytes": 4096}
JOB = "j" * 4000
DAY_MS = 86400000


def starts(client):
    for _ in range(2):
        assert client.post("/admin/run-retention").status == 200
    return [each["start_offset"] for each in client.get("/topics/jobs").json["partitions"]]


def produce(client, count, **fields):
    for _ in range(count):
        client.produce("jobs", {"value": JOB, "partition": 0} | fields)


def test_retention_follows_the_slowest_queue(broker, client):
    client.create_topic("jobs", **EXPIRING)
    take(client)
    assert client.post("/groups/other/take", {"topic": "jobs"}).status == 200
    produce(client, 4)
    produce(client, 1, delay_ms=3600000)
    produce(client, 4)
    client.post("/groups/reader/commit", {"topic": "jobs", "partition": 0, "offset": 0})
    assert starts(client) == [0]
    assert {group for group, _, _ in group_warnings(client, 300000)} == {"reader"}

    taken = take(client)
    assert ack(client, taken, "accept", 0, 1, 3).status == 200
    assert starts(client) == [0]
    assert client.delete("/groups/other").status == 200
    assert starts(client) == [2]
    assert ack(client, taken).status == 200
    client = broker.restart().client()
    assert starts(client) == [4]

    assert client.post("/topics/jobs/trim", {"offset": 5}).status == 200
    produce(client, 3)
    assert starts(client) == [5]
    assert ack(client, take(client, 1)).status == 200
    assert starts(client) == [10]
    client.put("/topics/jobs/config?force=true", {"retention_ms": 0})
    assert starts(client) == [11]


def test_a_queue_holds_the_partitions_in_which_it_has_not_started(broker, client):
    client.create_topic("jobs", 2, **EXPIRING)
    assert Sharer(broker, "of partition 0").fetch() == []
    produce(client, 3, partition=1)
    assert starts(client) == [0, 0]
    client.put("/topics/jobs/config?force=true", {"retention_bytes": 0})
    assert starts(client) == [0, 2]


def recreate(client):
    assert client.delete("/topics/jobs").status == 200
    client.create_topic("jobs", 2, **EXPIRING)
    produce(client, 3, partition=1)


def test_a_queue_follows_its_recreated_topic_until_its_offsets_are_deleted(broker, client):
    client.create_topic("jobs")
    take(client)
    recreate(client)
    assert starts(client) == [0, 0]
    until(lambda: counts(client) == {"waiting": 3})

    # With another start, the queue holds the jobs, but leaves the start to the first worker.
    client.put("/groups/workers/config", {"share.auto.offset.reset": "by_duration:PT1H"})
    recreate(client)
    client = broker.restart().client()
    recreate(client)
    assert (starts(client), counts(client)) == ([0, 0], {})
    client.put("/groups/workers/config", {"share.auto.offset.reset": None})
    until(lambda: counts(client) == {"waiting": 3})
    assert ack(client, take(client, 1)).status == 200
    assert starts(client) == [0, 1]

    answer = broker.kafka().call("DeleteShareGroupOffsets", 0, GroupId="workers",
                                 Topics=[{"TopicName": "jobs"}])
    assert answer["Responses"][0]["ErrorCode"] == Errors.NONE
    until(lambda: starts(client) == [0, 2])
    recreate(client)
    until(lambda: starts(client) == [0, 2])


def test_jobs_stay_in_tiered_storage(make_broker, tmp_path):
    client = make_broker("--tier", f"file://{tmp_path}/tier", *QUICK).client()
    client.create_topic("jobs", tiered=True, **EXPIRING)
    take(client)
    for count, end in (4, 3), (2, 5):  # One object can hold several segments.
        produce(client, count)
        until(lambda end=end: starts(client)
              and figures(client, "jobs")["local_start_offset"] == end)
    assert starts(client) == [0]
    assert ack(client, take(client, 3)).status == 200
    until(lambda: starts(client) == [3])
    assert [job["offset"] for job in take(client)["records"]] == [3, 4, 5]


@pytest.mark.slow
def test_jobs_stay_while_their_coordinator_is_down(make_cluster):
    cluster = make_cluster(3, "--retention-interval", "100ms", "--journals", "1")
    create_topic_on_node_1(cluster, "jobs", segment_bytes=4096)
    client = cluster[1].client()
    take(client)
    produce(client, 5)
    assert ack(client, take(client, 2)).status == 200
    client.put("/topics/jobs/config", EXPIRING)
    assert starts(client) == [2]
    cluster[2].kill9()
    cluster[3].kill9()
    passes = metric(cluster[1], "cleanup_passes_total")
    until(lambda: metric(cluster[1], "cleanup_passes_total") >= passes + 2)
    cluster[2].start()
    cluster.settle()
    assert [job["offset"] for job in take(client)["records"]] == [2, 3, 4]


def test_a_delayed_job_that_no_queue_has_seen_refuses_a_retention(broker, client) -> None:
    client.create_topic("jobs")
    take(client)
    producer = Producer(broker.kafka())
    producer.send("jobs", "open")  # No queue searches beyond an open transaction.
    produce(client, 1, delay_ms=30 * DAY_MS)
    refused = client.put("/topics/jobs/config", {"retention_ms": DAY_MS})
    assert refused.status == 409 and "delayed" in refused.error


def test_jobs_without_delays_allow_a_retention_after_a_restart(make_cluster) -> None:
    cluster = make_cluster(3).settle()
    client = cluster[1].client()
    client.create_topic("jobs", 3)
    take(client)
    for partition in range(3):
        produce(client, 2, partition=partition)
    for node in 1, 2, 3:
        assert cluster[node].stop() == 0
    for node in 1, 2, 3:
        cluster[node].start()
    cluster.settle()
    for node in 1, 2, 3:
        until(lambda node=node: cluster[node].client().put(
            "/topics/jobs/config", {"retention_ms": DAY_MS - node}).status == 200)


def test_compaction_is_refused_beside_unfinished_jobs(client) -> None:
    client.create_topic("jobs")
    take(client)
    produce(client, 2, key="k")
    refused = client.put("/topics/jobs/config", {"cleanup_policy": "compact"})
    assert refused.status == 409 and "compaction deletes" in refused.error
    assert ack(client, take(client)).status == 200
    assert client.put("/topics/jobs/config", {"cleanup_policy": "compact"}).status == 200
