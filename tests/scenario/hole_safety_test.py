# SPDX-License-Identifier: Apache-2.0
"""A hole never costs a queue an unfinished job, or a mirror its source."""
import contextlib
import time

from holes_test import OFTEN, SMALL, YEAR_MS, expire, finish_all, job, make_queue, produce, stored

from harness import mirrors
from harness.kafka_admin import metric
from harness.queues import ack, take
from harness.recovery import GAP
from harness.scripted_source import DEFAULT_CONFIG, Log, ScriptedSource, await_partition
from harness.scripted_source import stored as batch_at
from harness.transactions import Producer
from harness.waiting import until


def await_passes(broker) -> None:
    passes = metric(broker, "cleanup_passes_total")
    until(lambda: metric(broker, "cleanup_passes_total") > passes + 20)


def test_a_job_that_a_hole_has_left_readable_stays(make_broker) -> None:
    broker = make_broker(*OFTEN)
    client = broker.client()
    client.create_topic("jobs", **SMALL)
    take(client)
    producer = Producer(broker.kafka())
    produce(client, [0], delay_ms=YEAR_MS)
    client.produce("jobs", {"value": "0001", "delay_ms": YEAR_MS})
    producer.send("jobs", "0002")  # It keeps the segments of 3 and 4 for as long as 1 stays.
    produce(client, [3, 4])
    producer.end(False)
    produce(client, [5, 6, 7])
    finish_all(client)
    expire(client)
    until(lambda: 6 not in stored(client))

    broker.esk("group", "seek", "workers", "start", "--yes")
    taken = take(client, lease_ms=60000)
    [kept] = [i for i, record in enumerate(taken["records"]) if record["offset"] == 3]
    assert ack(client, taken, "release", kept, delay_ms=3600000).status == 200
    assert ack(client, taken, "accept", *set(range(len(taken["records"]))) - {kept}).status == 200
    assert client.delete("/groups/workers/jobs/jobs/0/1").status == 200
    await_passes(broker)
    assert 3 in stored(client)

    assert client.delete("/groups/workers/jobs/jobs/0/3").status == 200
    until(lambda: stored(client) == [0, 7])


def test_a_mirror_continues_after_an_abort_marker_in_a_hole(make_broker, make_cluster) -> None:
    source = make_broker(*OFTEN, "--bind-kafka", make_cluster(0).reserve_address())
    standby = make_broker(*OFTEN)
    client = source.client()
    make_queue(client)
    Producer(source.kafka()).run(False, "jobs", "0010")
    mirror = mirrors.Mirror(standby.client(), source.door("kafka"))
    mirror.await_copy("jobs", [12])
    assert standby.stop() == 0
    produce(client, [12, 13])
    finish_all(client)
    expire(client)
    until(lambda: stored(client) == [1, 5, 13])
    standby.start()
    assert set(mirrors.states(mirrors.catch_up(standby)).values()) == {"following"}
    assert 13 in stored(standby.client())


def test_a_mirror_keeps_the_jobs_of_its_own_queue(make_broker, make_cluster) -> None:
    source = make_broker(*OFTEN, "--bind-kafka", make_cluster(0).reserve_address())
    standby = make_broker(*OFTEN)
    client, copy = source.client(), standby.client()
    make_queue(client)
    mirrors.Mirror(copy, source.door("kafka")).await_copy("jobs", [10])
    taken = copy.post("/groups/own/take", {"topic": "jobs", "max_records": 100,
                                           "lease_ms": 60000}).json
    others = [record for record in taken["records"] if record["offset"] != 3]
    assert len(others) == 7
    assert copy.post("/groups/own/ack", {"lease": taken["lease"], "action": "accept",
                                         "records": others}).status == 200
    expire(client)
    until(lambda: stored(client) == [1, 5, 9])
    mirrors.catch_up(standby)
    until(lambda: not {2, 4, 6, 7, 8} & set(stored(copy)))
    assert stored(copy) == [1, 3, 5, 9]


def test_a_segment_that_awaits_its_upload_is_not_given_up(make_broker, data_root) -> None:
    tier = "--tier", f"file://{data_root}/store"
    broker = make_broker(*OFTEN, *tier, "--tier-interval", "1h")
    client = broker.client()
    make_queue(client, tiered=True)
    client.post("/groups/reader/commit", {"topic": "jobs", "partition": 0, "offset": 6})
    expire(client)
    await_passes(broker)
    assert 6 in stored(client) and "group-overtaken" not in broker.log_text()


def test_a_mirror_keeps_what_a_restored_source_has_lost(make_broker) -> None:
    client = make_broker(*OFTEN).client()
    log = Log(*(batch_at(offset, job(offset)) for offset in range(6)),
              config={"segment.bytes": "4096", "retention.ms": "0"})
    with contextlib.closing(ScriptedSource()) as source:
        source.logs["jobs"] = log
        source.mirror_into(client)
        await_partition(client, "jobs", copied_offset=6)
        with source.lock:  # The source has a hole at 1, and has lost the records from 3 on.
            log.batches = [log.batches[0], log.batches[2], batch_at(3 + GAP, job(6))]
        await_partition(client, "jobs", copied_offset=4 + GAP)
        until(lambda: 1 not in stored(client))
        with source.lock:  # The mirror probes the later offsets before it returns to this one.
            del log.batches[0]
        until(lambda: 0 not in stored(client))
        assert stored(client) == [2, 3, 4, 5, 6]


def test_a_verification_expects_holes_after_one_that_the_mirror_has_copied(make_broker) -> None:
    client = make_broker(*OFTEN).client()
    values = [job(0), job(1), job(2), "0003" * 50, "0004", "0005"]
    tomorrow_ms = int(time.time() + 86400) * 1000  # Such records do not look expired.
    log = Log(*(batch_at(offset, value, timestamp=tomorrow_ms)
                for offset, value in enumerate(values)),
              config={"segment.bytes": "4096", "retention.ms": "0"})
    log.config_sources["retention.ms"] = DEFAULT_CONFIG
    with contextlib.closing(ScriptedSource()) as source:
        source.logs["jobs"] = log
        source.mirror_into(client)
        await_partition(client, "jobs", copied_offset=6)
        with source.lock:
            del log.batches[2:5]
        until(lambda: stored(client) == [0, 1, 3, 4, 5])  # The active segment stays whole.
        assert mirrors.verify(client, "/admin/mirrors/m")[1] == []
