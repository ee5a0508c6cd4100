# SPDX-License-Identifier: Apache-2.0
"""The entries and files of later levels keep their effect (tests/data/stored_settings.py)."""
import pytest
import stored_cluster_test
from stored_cluster_test import assert_same_answers

from data.stored import AGES
from data.stored_cluster import OPTIONS
from data.stored_settings import StoredSettings, write_crc32_keys
from harness.broker import ROOT
from harness.limits import used
from harness.queues import Sharer, seen
from harness.waiting import until

VERSIONS = sorted(path.parent for path in (ROOT / "tests" / "data").glob("*/settings.json"))
addresses = stored_cluster_test.addresses


@pytest.mark.emulated
@pytest.mark.parametrize("years", AGES)
@pytest.mark.parametrize("version", VERSIONS, ids=lambda path: path.name)
def test_the_broker_opens_whole(addresses, version, years, make_broker, data_root, monkeypatch):
    stored = StoredSettings(version)
    stored.unpack(data_root, monkeypatch, years)
    broker = make_broker(*OPTIONS, data_dir=data_root / "single")
    assert_same_answers(broker.client(), stored.load()["answers"])
    assert_same_answers(broker.restart().client(), stored.load()["answers"])
    client = broker.client()
    for name in ["first", "second"] if int(version.name[1:]) >= 7 else []:
        client.put(f"/topics/dlq.{name}/config", {"errors_deadletterqueue_group_enable": True})
        letter, = until(lambda name=name: client.consume(f"dlq.{name}", 0)["records"])
        assert letter["headers"]["__dlq.errors.reason"] == name
    for name in ["first", "second"] if int(version.name[1:]) >= 8 else []:
        assert "automatically" in client.get(f"/topics/{name}-compactd").json["remarks"][0]
    for name in ["first", "second"] if int(version.name[1:]) >= 9 else []:
        assert name in broker.esk("silence", "list").stdout
        assert len(client.values(f"{name}-batched-0")) > 0
    for name in ["first", "second"] if int(version.name[1:]) >= 10 and years == 0 else []:
        again = {"value": "paid " * 1000, "idempotency_key": "order-17"}
        assert client.produce(f"{name}-keyed", again)[0] == {
            "partition": 0, "offset": 0, "duplicate": True}
        taken = client.post(f"/groups/{name}-takers/take",
                            {"topic": f"{name}-jobs", "max_records": 3}).json
        assert {record["value"] for record in taken["records"]} - {"leased"} == {"waiting"}
        assert_old_queues_go_on(broker, name, is_safe=int(version.name[1:]) >= 11)
    for name, lease in stored.load().get("leases", {}).items():
        assert_topics_keep_their_rules(broker, name)
        assert_safe_queue_goes_on(client, name, lease, years)


def assert_topics_keep_their_rules(broker, name):
    client = broker.client()
    assert [client.get(f"/topics/{name}-{kind}/config").json["retention_ms"]
            for kind in ("daily", "grown")] == [86400000, None]
    write_crc32_keys(broker, f"{name}-undecided")
    for kind in "adopted", "undecided":
        assert client.get(f"/topics/{name}-{kind}/config").json["partitioner"] == "crc32"
    for group, added in ("whole", 0), ("partial", -1):
        [topic] = broker.kafka().call("OffsetFetch", 7, GroupId=f"{name}-{group}", Topics=[
            {"Name": f"{name}-grown", "PartitionIndexes": [2]}])["Topics"]
        assert topic["Partitions"][0]["CommittedOffset"] == added
    records = client.consume(f"{name}-empty", mark_empty=1)["records"]
    assert [record["key"] for record in records if record.get("keep_empty")] == ["empty"]


def assert_safe_queue_goes_on(client, name, lease, years):
    group, topic, due = f"/groups/{name}-safe", f"{name}-tasks", {}

    def take_due_jobs():
        taken = client.post(f"{group}/take", {"topic": topic, "max_records": 10}).json
        due.update(seen(taken))
        return due

    assert client.post(f"{group}/ack", {"lease": lease}).json["acknowledged"] == 1
    if years == 0:
        assert take_due_jobs() == {}
        until(lambda: client.get(f"{group}/queue").json["delayed"] == 3)
    else:
        until(lambda: len(take_due_jobs()) == 3)
        assert due == {"postponed": 1, "retried": 7, "delayed": 1}
    assert client.post(f"{group}/redrive", {}).json["sent"] == 1
    assert client.values(topic)[-1] == "dead"

    client.create_topic(f"{name}-deleted")
    client.produce(f"{name}-deleted", "job")
    until(lambda: client.get(f"/groups/{name}-awaiting/queue").json["waiting"] == 1)


def assert_old_queues_go_on(broker, name, is_safe):
    """Kafka's consumers start at the earliest record only in a group from 0.11 or later."""
    client = broker.client()
    until(lambda: used(client, "delayed_job_memory"))  # A delayed job has left its window.
    assert client.get(f"/groups/{name}-takers/queue").json["delayed"] == 1
    old, new = (Sharer(broker, "m", group, f"{name}-jobs")
                for group in (f"{name}-sharers", f"{name}-new"))
    assert old.fetch() == [(1, 2, 1)] * is_safe and new.fetch() == [(1, 2, 1)]
    client.produce(f"{name}-jobs", "next")
    assert old.fetch() == [(3, 3, 1)]
