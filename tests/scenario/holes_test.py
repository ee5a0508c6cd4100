# SPDX-License-Identifier: Apache-2.0
"""An unfinished job holds its own segment. The other expired segments become holes."""
import subprocess

import pytest
from confluent_kafka import Consumer, TopicPartition

from harness import bucket, mirrors, small_disks
from harness.broker import esker_binary
from harness.dead_letters import counts
from harness.es01 import Es01Client
from harness.kafka_admin import metric
from harness.losses import reasons
from harness.queues import ack, take
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.transactions import Producer, committed_values
from harness.waiting import until

# Each job has a segment of its own.
SMALL = {"segment_bytes": 4096}
OFTEN = "--retention-interval", "50ms"
YEAR_MS = 365 * 86400000


def job(number):
    return f"{number:04}" * 1000


def produce(client, numbers, **fields):
    for number in numbers:
        client.produce("jobs", {"value": job(number), "partition": 0} | fields)


def stored(client):
    return [int(value[:4]) for value in client.values("jobs")]


def finish_all(client):
    def is_idle():
        if (taken := take(client))["records"]:
            assert ack(client, taken).status == 200
        return not {"waiting", "in_flight"} & set(counts(client))

    until(is_idle)


def expire(client):
    assert client.put("/topics/jobs/config", {"default_retention_ms": 0}).status == 200


def make_queue(client, **settings):
    """The jobs 1 and 5 of 0 to 9 are due in a year, and the others are finished."""
    client.create_topic("jobs", **SMALL, **settings)
    take(client)
    for number in range(10):
        produce(client, [number], **({"delay_ms": YEAR_MS} if number in {1, 5} else {}))
    finish_all(client)


def test_only_the_segments_of_unfinished_jobs_stay(make_broker, data_root):
    broker = make_broker(*OFTEN)
    client = broker.client()
    make_queue(client)
    client.post("/groups/reader/commit", {"topic": "jobs", "partition": 0, "offset": 6})
    expire(client)
    until(lambda: stored(client) == [1, 5, 9])
    assert committed_values(broker.kafka(), "jobs", offset=2) == [job(5), job(9)]
    assert broker.wait_for_event("group-overtaken", group="reader")["count"] == 3
    assert counts(client) == {"delayed": 2}

    broker.esk("backup", str(data_root / "backup"))
    subprocess.run([esker_binary(), "--restore", data_root / "backup", "--data-dir",
                    data_root / "restored"], check=True, capture_output=True)
    assert stored(make_broker(data_dir=data_root / "restored").client()) == [1, 5, 9]
    broker.kill9()
    client = broker.start().client()
    assert stored(client) == [1, 5, 9]
    assert broker.esk("admin", "scrub").returncode == 0

    assert client.delete("/groups/workers/jobs/jobs/0/5").status == 200
    until(lambda: stored(client) == [1, 9])
    assert client.delete("/groups/workers").status == 200
    produce(client, [10])
    until(lambda: client.get("/topics/jobs").json["partitions"][0]["start_offset"] == 10)


def test_all_protocols_pass_a_hole(make_broker):
    broker = make_broker(*OFTEN, "--bind-binary", "127.0.0.1:0")
    client = broker.client()
    make_queue(client)
    time_ms = client.consume("jobs", offset=3)["records"][0]["timestamp_ms"]
    expire(client)
    until(lambda: stored(client) == [1, 5, 9])
    with Es01Client(broker.door("binary")) as es01:
        assert len(es01.values("jobs")) == 3
    with Consumer({"bootstrap.servers": broker.door("kafka"), "group.id": "g",
                   "check.crcs": True}) as consumer:
        consumer.assign([TopicPartition("jobs", 0, 2)])
        assert [until(lambda: consumer.poll(0.2)).offset() for _ in range(2)] == [5, 9]
        [found] = consumer.offsets_for_times([TopicPartition("jobs", 0, time_ms)])
    assert found.offset == next(record["offset"] for offset in (1, 5)
                                for record in client.consume("jobs", offset=offset)["records"]
                                if record["timestamp_ms"] >= time_ms)


def test_a_job_in_the_window_and_one_that_is_not_delivered_stay(make_broker):
    client = make_broker(*OFTEN).client()
    client.create_topic("jobs", **SMALL)
    take(client)
    produce(client, range(9))
    assert ack(client, take(client, 6), "accept", 1, 2, 4, 5).status == 200
    expire(client)
    until(lambda: stored(client) == [0, 3, 6, 7, 8])


def test_an_aborted_transaction_keeps_its_marker(make_broker):
    broker = make_broker(*OFTEN)
    client = broker.client()
    client.create_topic("jobs", **SMALL)
    take(client)
    producer = Producer(broker.kafka())
    client.produce("jobs", {"value": "0000", "delay_ms": YEAR_MS})
    producer.send("jobs", "0001")
    produce(client, [2, 3])
    producer.end(False)
    produce(client, [4, 5])
    producer.run(False, "jobs", job(6))
    producer.run(True, "jobs", job(7))
    produce(client, [8])
    finish_all(client)
    expire(client)
    until(lambda: not {5, 7} & set(stored(client)))
    values = [int(value[:4]) for value in committed_values(broker.kafka(), "jobs")]
    assert values[:3] == [0, 2, 3] and not {1, 6} & set(values)


def test_all_replicas_get_the_holes(make_cluster):
    cluster = make_cluster(3, *OFTEN).settle()
    client = cluster[1].client()
    make_queue(client)
    assert cluster[3].stop() == 0
    produce(client, range(10, 14))
    finish_all(client)
    expire(client)
    until(lambda: stored(client) == [1, 5, 13])
    cluster[3].start()
    cluster.settle()
    for nodes in "312", "231", "123":
        cluster[1].esk("cluster", "move", "jobs", "0", *nodes, "--wait")
        until(lambda nodes=nodes: cluster.leader("jobs").node == int(nodes[0]))
        until(lambda: stored(client) == [1, 5, 13])


def test_objects_in_a_hole_are_deleted(make_broker, data_root):
    store = data_root / "store"
    client = make_broker("--tier", f"file://{store}", "--tier-delete-delay", "50ms",
                         *bucket.QUICK).client()
    client.create_topic("jobs", **bucket.COLD)
    take(client)
    for number in range(7):  # One object could hold several segments.
        produce(client, [number], **({"delay_ms": YEAR_MS} if number in {1, 4} else {}))
        until(lambda end=number: bucket.figures(client, "jobs").get("cold_end_offset", 0) == end)
    finish_all(client)
    expire(client)
    until(lambda: len(list(store.glob("**/*.records"))) == 2)
    assert [each["start_offset"] for each in bucket.objects(client, "jobs")] == [1, 4]
    assert stored(client) == [1, 4, 6]
    assert client.post("/admin/tiered/jobs/0/verify").json["faults"] == []


def test_a_mirror_copies_the_holes(make_broker, make_cluster):
    source = make_broker(*OFTEN, "--bind-kafka", make_cluster(0).reserve_address())
    standby = make_broker(*OFTEN)
    client = source.client()
    make_queue(client)
    mirror = mirrors.Mirror(standby.client(), source.door("kafka"))
    mirror.await_copy("jobs", [10])
    assert standby.stop() == 0
    produce(client, [10, 11])
    finish_all(client)
    expire(client)
    until(lambda: stored(client) == [1, 5, 11])  # The last copied batch is gone.

    copy = standby.start().client()
    assert set(mirrors.states(mirrors.catch_up(standby)).values()) == {"following"}
    assert mirrors.verify(copy)[1] == []
    until(lambda: not set(stored(copy)) & {2, 3, 4, 6, 7, 8})
    assert {1, 5, 11} <= set(stored(copy))


@pytest.mark.slow
@pytest.mark.parametrize("nodes", [1, 3])
def test_a_job_that_awaits_its_letter_lets_a_full_disk_recover(make_disk, make_cluster, nodes):
    cluster = make_cluster(0, *OFTEN)
    for _ in range(nodes):
        cluster.add(data_dir=make_disk(128).data_dir)
    client = cluster.settle()[1].client()
    client.create_topic("jobs", segment_bytes=small_disks.MIB, default_retention_ms=0)
    assert client.put("/groups/workers/queue", {"topic": "jobs"}).status in {200, 201}
    small_disks.write_until(client, "jobs", 507)
    until(lambda: small_disks.write(client, "jobs") == 507)
    assert ack(client, take(client, 1), "reject").status == 200
    finish_all(client)
    small_disks.write_until(client, "jobs", 200)
    until(lambda: client.values("dlq.jobs"))
    until(lambda: not reasons(cluster[1]))


@pytest.mark.slow
def test_a_cluster_below_the_level_makes_no_holes(make_cluster):
    cluster = make_cluster(0, *OFTEN)
    cluster.add(program=released_broker(PREVIOUS_RELEASE))
    cluster.add()
    cluster.add()
    client = cluster.settle()[2].client()
    make_queue(client)
    cluster[2].esk("cluster", "move", "jobs", "0", "2", "1", "3", "--wait")
    until(lambda: cluster.leader("jobs") is cluster[2])
    expire(client)
    until(lambda: stored(client)[0] == 1)
    passes = metric(cluster[2], "cleanup_passes_total")
    until(lambda: metric(cluster[2], "cleanup_passes_total") > passes + 12)
    assert stored(client) == [*range(1, 10)]
