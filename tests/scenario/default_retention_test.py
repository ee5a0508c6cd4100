# SPDX-License-Identifier: Apache-2.0
"""The retention of a topic for which nobody has set one."""
import re
import shutil
import time

import pytest
from tier_folder_test import lose

from data.stored_cases import unpack_case
from harness import small_disks
from harness.bucket import COLD, QUICK, figures, fill, freeze
from harness.clock import MovableClock, set_clock
from harness.copies import snapshot
from harness.kafka_admin import TOPIC, alter, create
from harness.kafka_config import variables
from harness.kafka_errors import Errors
from harness.recovery import recover
from harness.waiting import until

WEEK_MS = 604800000
DEFAULT_CONFIG = 5
LETTERS = {"errors.deadletterqueue.group.enable": "true"}


def retentions(client):
    return {topic["name"]: client.get(f"/topics/{topic['name']}/config").json["retention_ms"]
            for topic in client.get("/topics").json["topics"]}


def nine_days_later(broker, monkeypatch):
    broker.stop()
    set_clock(monkeypatch, time.time() + 9 * 86400)
    return broker.start().client()


def test_a_topic_of_a_kafka_client_keeps_everything(broker, monkeypatch):
    kafka = broker.kafka()
    create(kafka, "created")
    kafka.call("Metadata", 12, Topics=[{"Name": "automatic"}], AllowAutoTopicCreation=True)
    asked = {"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": ["log.retention.ms"]}
    [shown] = kafka.call("DescribeConfigs", 4, Resources=[asked])["Results"][0]["Configs"]
    assert shown["Value"] == "-1"
    client = broker.client()
    assert client.get("/cluster/defaults").json["config"]["retention_ms"] is None
    broker.esk("queue", "create", "workers", "jobs")
    client.create_topic("weekly", default_retention_ms=WEEK_MS)
    for name in "created", "automatic", "weekly":
        client.produce(name, "v")
    client = nine_days_later(broker, monkeypatch)
    until(lambda: client.post("/admin/run-retention") and not client.values("weekly"))
    assert client.values("created") == client.values("automatic") == ["v"]
    assert retentions(client) == dict.fromkeys(("created", "automatic", "dlq.jobs")) | {
        "jobs": WEEK_MS, "weekly": WEEK_MS}


@pytest.mark.root
def test_the_status_names_the_topics_that_fill_a_disk(make_broker, make_disk):
    def warnings():
        health = client.get("/status?stuck_after_ms=300000").json["health"]
        return [each["cause"] for each in health.get("problems", [])
                if each["reason"] in ("retention_missing", "disk_nearly_full")]

    client = make_broker(data_dir=make_disk(256).data_dir).client()
    for name in "orders", "clicks", "empty":
        client.create_topic(name)
    client.create_topic("chosen", retention_ms=None)
    assert not warnings()
    while not warnings():
        for name in "orders", "orders", "clicks", "chosen":
            assert small_disks.write(client, name, quarters=4) == 200
    first, second = warnings()
    assert re.match(r"The disk of the broker is 6\d % full, and the topic orders keeps", first)
    assert "the topic clicks" in second
    assert client.put("/cluster/defaults", {"config": {"retention_ms": WEEK_MS}}).status == 200
    assert not warnings()


def test_kafkas_configuration_chooses_a_week_for_its_topics(make_broker, monkeypatch):
    broker = make_broker("--topic=option", environment=variables(
        create_topics="configured:1:1", listeners="PLAINTEXT://127.0.0.1:0"))
    client, kafka = broker.client(), broker.kafka()
    client.create_topic("http")
    broker.esk("queue", "create", "workers", "jobs")
    create(kafka, "kafka")
    create(kafka, "dlq.created", LETTERS)
    create(kafka, "dlq.altered")
    assert alter(kafka, "dlq.altered", LETTERS) == Errors.NONE
    assert alter(kafka, "http", {"segment.bytes": "9000"}, api="AlterConfigs") == Errors.NONE
    built_in = dict.fromkeys(("configured", "jobs", "kafka"), WEEK_MS) | dict.fromkeys(
        ("option", "http", "dlq.jobs", "dlq.created", "dlq.altered"))
    assert retentions(client) == built_in

    broker.esk("cluster", "defaults", "retention_ms=1d")
    assert retentions(client) == dict.fromkeys(built_in, 86400000) | {"dlq.jobs": None}
    broker.esk("cluster", "defaults", "--reset", "retention_ms")
    for name in "http", "kafka":
        client.put(f"/topics/{name}/config", {"retention_ms": 5000})
        topic = client.get(f"/topics/{name}").json
        assert topic["retention_chosen"] and topic["own"]["retention_ms"] == 5000
        assert topic["defaults"]["retention_ms"] == built_in[name]
        client.delete(f"/topics/{name}/config/retention_ms")
        assert not client.get(f"/topics/{name}").json["retention_chosen"]
        client.produce(name, {"value": "v"})
    asked = {"ResourceType": TOPIC, "ResourceName": "http", "ConfigurationKeys": ["retention.ms"]}
    [shown] = kafka.call("DescribeConfigs", 4, Resources=[asked])["Results"][0]["Configs"]
    assert (shown["Value"], shown["ConfigSource"]) == ("-1", DEFAULT_CONFIG)

    client = nine_days_later(broker, monkeypatch)
    until(lambda: client.post("/admin/run-retention") and not client.values("kafka"))
    assert retentions(client) == built_in and client.values("http") == ["v"]


def test_a_tiered_topic_keeps_local_copies_for_a_week(make_broker, monkeypatch, tmp_path):
    broker = make_broker("--tier", f"file://{tmp_path}/tier", *QUICK)
    client = broker.client()
    client.create_topic("t", tiered=True, segment_bytes=4096)
    fill(client, 0, 8)
    until(lambda: figures(client)["cold_end_offset"] > 0)
    client.post("/admin/run-retention")
    assert figures(client)["local_start_offset"] == 0
    client = nine_days_later(broker, monkeypatch)
    until(lambda: client.post("/admin/run-retention") and figures(client)["local_start_offset"] > 0)
    assert len(client.values("t")) == 8


def create_weekly_topics(client, **config):
    """Both keep a week, but only one by somebody's choice."""
    client.create_topic("t", default_retention_ms=WEEK_MS, **config)
    client.create_topic("chosen", retention_ms=WEEK_MS, **config)


def await_expiry(client, topic):
    until(lambda: client.post("/admin/run-retention") and len(client.values(topic)) <= 4)


def check_that_the_default_has_waited(broker, clock):
    """The restored records of `t` outlast four further days, but not eight."""
    await_expiry(broker.client(), "chosen")
    for _ in range(2):
        client = broker.client()
        assert client.post("/admin/run-retention").status == 200 and len(client.values("t")) >= 8
        broker.stop()
        pass_days(clock, 4)
        broker.start()
    await_expiry(broker.client(), "t")


def pass_days(clock, days):
    clock.step(days * 86400)
    clock.reboot()


@pytest.fixture
def clock(monkeypatch, tmp_path):
    clock = MovableClock(tmp_path / "clock")
    for name, value in clock.environment.items():
        monkeypatch.setenv(name, value)
    return clock


@pytest.mark.parametrize("is_cluster, way", [
    (False, "--restore"), (True, "--restore"), (True, "recover"), (False, "recover")])
def test_a_default_retention_ignores_the_time_since_a_backup(clock, make_broker, make_cluster,
                                                             tmp_path, is_cluster, way):
    broker = make_cluster(1)[1] if is_cluster else make_broker()
    create_weekly_topics(broker.client(), segment_bytes=4096)
    for topic in "t", "chosen":
        fill(broker.client(), 0, 12, topic)
    broker.restart().esk("backup", tmp_path / "backup")
    broker.stop()
    pass_days(clock, 9)
    if way == "recover":
        heir = make_broker(data_dir=snapshot(broker), start=False).start_recovered()
    else:
        folder = recover(make_broker, way, tmp_path / "backup")
        pass_days(clock, 9)
        heir = make_broker(data_dir=folder)
    check_that_the_default_has_waited(heir, clock)


def test_a_lost_journal_does_not_bring_the_ignored_time_back(clock, make_broker, tmp_path):
    broker = make_broker()
    create_weekly_topics(broker.client(), segment_bytes=4096)
    broker.esk("backup", tmp_path / "backup")
    broker.stop()
    pass_days(clock, 90)
    heir = make_broker(data_dir=recover(make_broker, "--restore", tmp_path / "backup"))
    fill(heir.client(), 0, 12)
    heir.stop()
    shutil.rmtree(heir.data_dir / "journal")
    client = heir.start_recovered().client()
    for _ in range(2):
        assert client.post("/admin/run-retention").status == 200
    assert len(client.values("t")) == 12


def test_a_default_retention_ignores_the_time_since_the_last_upload(clock, make_broker, tmp_path):
    options = ("--tier", f"file://{tmp_path}/tier", *QUICK)
    broker = make_broker(*options)
    create_weekly_topics(broker.client(), **COLD)
    for topic in "chosen", "t":
        freeze(broker.client(), 0, 12, topic)
    lose(broker, tmp_path / "tier")
    pass_days(clock, 9)
    heir = make_broker(*options, start=False).start_recovered()
    heir.wait_for_event("tier-claimed")
    check_that_the_default_has_waited(heir, clock)


def test_topics_of_release_0_10_keep_their_week(make_broker, data_root, monkeypatch):
    unpack_case("0_10_defaults", data_root, monkeypatch)
    client = make_broker(data_dir=data_root / "data").client()
    for topic in "old", "dlq.jobs":
        assert client.put(f"/topics/{topic}/config", {}).status == 200
    client.create_topic("new")
    assert retentions(client) == {"old": WEEK_MS, "dlq.jobs": WEEK_MS, "new": None}
