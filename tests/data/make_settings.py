# SPDX-License-Identifier: Apache-2.0
"""Makes settings.tar.xz and settings.json in tests/data/VERSION/ (see stored_settings.py).

usage: make_settings.py VERSION ESKER ESK, with the programs of the release whose formats are kept.
An archive that exists is never made again.
"""
import pathlib
import sys
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

from data.make_cluster import main
from data.make_folder import FOREVER_MS, call, pack
from data.stored import ask
from data.stored_cluster import OPTIONS
from data.stored_features import DELAY_S
from data.stored_mirror import SOURCE_KAFKA
from data.stored_settings import StoredSettings, write_crc32_keys
from harness import Broker
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.members import commit
from harness.transactions import Producer
from harness.waiting import until


def write(broker: Broker, name: str) -> list[str]:
    """Returns the paths that show what it wrote."""
    client, kafka = broker.client(), broker.kafka()
    client.create_topic(name, segment_bytes=4096, seal_expired=True, retention_ms=FOREVER_MS)
    for number in range(12):
        client.produce(name, f"{number:04000}")
    call(client, "POST", f"/subjects/{name}/versions", {"schema": '"int"'})
    call(client, "PUT", f"/config/{name}-alias", {"alias": name})
    call(client, "POST", "/admin/mirrors", {"name": name, "bootstrap_servers": SOURCE_KAFKA,
                                            "exclude_topics": ["a.*"], "exclude_groups": ["b"]})
    answer = kafka.call("AlterClientQuotas", 1, Entries=[{
        "Entity": [{"EntityType": "client-id", "EntityName": name}],
        "Ops": [{"Key": "request_percentage", "Value": 12.5}]}])
    assert answer["Entries"][0]["ErrorCode"] == Errors.NONE
    earlier, later = Producer(kafka, f"{name}-earlier"), Producer(kafka, f"{name}-later")
    assert {earlier.send_offset(name, name, 1), later.send_offset(name, name, 2),
            later.end(True), earlier.end(True)} == {Errors.NONE}
    until(lambda: ask(client, f"/groups/{name}/offsets")["offsets"] == {name: {"0": 2}})
    return [f"/topics/{name}/config", f"/topics/{name}/consume?partition=0&offset=0",
            f"/subjects/{name}-alias/versions", f"/groups/{name}/offsets", "/admin/quotas",
            "/admin/mirrors", "/cluster/defaults", *write_level_5(broker, name),
            *write_level_6(broker, name), *write_level_7(broker, name),
            *write_level_8(broker, name), *write_level_9(broker, name),
            *write_level_10(broker, name)]


def write_level_5(broker: Broker, name: str) -> list[str]:
    """Writes a batch above 16 MiB, a compacted tombstone and a commit for __consumer_offsets."""
    client, large, compacted = broker.client(), f"{name}-large", f"{name}-compacted"
    client.create_topic(large, max_message_bytes=18 << 20, retention_ms=FOREVER_MS)
    assert broker.kafka().produce(large, batch(*[b"large" * 200_000] * 17, b"end"))[
        "ErrorCode"] == Errors.NONE
    client.create_topic(compacted, cleanup_policy="compact", segment_bytes=4096,
                        tombstone_retention_ms=FOREVER_MS)
    for value in ["v" * 4000, None, *["w" * 4000] * 3]:
        client.produce(compacted, {"key": "kept" if value and "w" in value else "gone",
                                   "value": value})
    assert call(client, "POST", "/admin/run-compaction")["records_removed"] > 0
    monitor = Producer(broker.kafka(), f"{name}-monitor")
    assert {monitor.send_offset(f"{name}-monitor", "__consumer_offsets", 5),
            monitor.end(True)} == {Errors.NONE}
    return [f"/topics/{large}/consume?partition=0&offset=16", f"/groups/{name}-monitor/offsets",
            f"/topics/{compacted}/consume?partition=0&offset=0"]


def write_level_6(broker: Broker, name: str) -> list[str]:
    """Rejects a job with a reason, which stays stored because its dead letter cannot be written."""
    client, group, letters = broker.client(), f"/groups/{name}-workers", f"dlq.{name}"
    client.create_topic(letters, errors_deadletterqueue_group_enable=True)
    call(client, "PUT", f"{group}/config", {"errors.deadletterqueue.topic.name": letters})
    call(client, "PUT", f"/topics/{letters}/config", {"errors_deadletterqueue_group_enable": False})
    lease = call(client, "POST", f"{group}/take", {"topic": name, "max_records": 1})["lease"]
    call(client, "POST", f"{group}/ack", {"lease": lease, "action": "reject", "reason": name})
    return [f"{group}/config"]


def write_level_7(broker: Broker, name: str) -> list[str]:
    """Lets a Metadata request create a misspelt topic. Only such a topic has a remark."""
    misspelt = f"{name}-compactd"
    broker.kafka().call("Metadata", 9, Topics=[{"Name": misspelt}], AllowAutoTopicCreation=True)
    assert call(broker.client(), "GET", f"/topics/{misspelt}")["remarks"]
    return [f"/topics/{misspelt}/config"]


def write_level_8(broker: Broker, name: str) -> list[str]:
    """Stores a silence, topics that share an entry, and the index of an active segment."""
    broker.esk("silence", "set", name, "--group", f"{name}-*", "--reason", "group_stuck")
    topics = [f"{name}-batched-{number}" for number in range(8)]
    answer = broker.kafka().call("CreateTopics", 7, timeoutMs=30000, Topics=[
        {"Name": topic, "NumPartitions": 1, "ReplicationFactor": 1,
         "Configs": [{"Name": "retention.ms", "Value": "-1"}]} for topic in topics])
    assert {topic["ErrorCode"] for topic in answer["Topics"]} == {Errors.NONE}
    for number in range(40):
        broker.client().produce(topics[0], "filler" * 700, str(number))
    return ["/admin/silences", f"/topics/{topics[-1]}/config",
            f"/topics/{topics[0]}/consume?partition=0&offset=41&max_records=1"]


def write_level_9(broker: Broker, name: str) -> list[str]:
    """Stores an idempotency key, a compressed batch, a topic with write caching, a delayed job, a
    leased job, and a share group that a Kafka consumer has created with the default settings."""
    client, keyed, jobs = broker.client(), f"{name}-keyed", f"{name}-jobs"
    client.create_topic(keyed, retention_ms=FOREVER_MS, compression_type="zstd", write_caching=True)
    client.produce(keyed, {"value": "paid " * 1000, "idempotency_key": "order-17"})
    client.create_topic(jobs, retention_ms=FOREVER_MS)
    client.produce(jobs, {"value": "delayed", "delay_ms": DELAY_S * 1000}, "leased", "waiting")
    taken = call(client, "POST", f"/groups/{name}-takers/take",
                 {"topic": jobs, "max_records": 1, "wait_ms": 30000, "lease_ms": 20000})
    assert [record["value"] for record in taken["records"]] == ["leased"]
    assert broker.kafka().call("ShareGroupHeartbeat", 1, GroupId=f"{name}-sharers", MemberId="m",
                               SubscribedTopicNames=[jobs])["ErrorCode"] == Errors.NONE
    return [f"/topics/{keyed}/config", f"/topics/{keyed}/consume?partition=0&offset=0",
            f"/topics/{jobs}/consume?partition=0&offset=0"]


def write_level_10(broker: Broker, name: str) -> list[str]:
    """Stores default retentions, an adopted partitioner, a topic that may still adopt one, added
    partitions with an earlier and a later group, and an empty value that is no tombstone."""
    client, kafka, grown = broker.client(), broker.kafka(), f"{name}-grown"
    client.create_topic(f"{name}-daily", default_retention_ms=86400000)
    for topic in f"{name}-adopted", f"{name}-undecided":
        client.create_topic(topic, 6)
    write_crc32_keys(broker, f"{name}-adopted")
    client.create_topic(grown, 2)
    assert set(commit(kafka, f"{name}-whole", {0: 0, 1: 0}, topic=grown)) == {Errors.NONE}
    call(client, "PUT", f"/topics/{grown}/partitions", {"partitions": 3})
    assert set(commit(kafka, f"{name}-partial", {0: 0, 1: 0}, topic=grown)) == {Errors.NONE}
    client.create_topic(f"{name}-empty", cleanup_policy="compact")
    client.produce(f"{name}-empty", {"key": "empty", "value": "", "keep_empty": True},
                   {"key": "null", "value": None})
    return [*(f"/topics/{name}-{kind}/config" for kind in ("daily", "adopted", "undecided")),
            f"/topics/{name}-empty/consume?partition=0&offset=0&mark_empty=1"]


def write_safe_queue(broker: Broker, name: str) -> str:
    """Stores dead jobs of which one is handled, a postponed, a retried and a delayed job, a job
    whose lease has ended, and a queue that awaits its deleted topic. Returns that lease."""
    client, group, topic = broker.client(), f"/groups/{name}-safe", f"{name}-tasks"

    def work(value: str, lease_ms: int = 20000, **verdict: Any) -> str:
        taken = call(client, "POST", f"{group}/take",
                     {"topic": topic, "max_records": 1, "wait_ms": 30000, "lease_ms": lease_ms})
        assert [record["value"] for record in taken["records"]] == [value]
        if verdict:
            call(client, "POST", f"{group}/ack", {"lease": taken["lease"], **verdict})
        return taken["lease"]

    call(client, "PUT", f"{group}/queue", {"topic": topic})
    client.produce(topic, "handled", "dead", "postponed", "late", "retried")
    work("handled", action="reject")
    work("dead", action="reject")
    work("postponed", action="postpone", delay_ms=DELAY_S * 1000)
    lease = work("late", lease_ms=5000)
    for delay_ms in [0] * 5 + [DELAY_S * 1000]:
        work("retried", action="release", delay_ms=delay_ms)
    client.produce(topic, {"value": "delayed", "delay_ms": 300 * 86400000})
    until(lambda: (queue := ask(client, f"{group}/queue"))["dead"] == 2 and not queue["in_flight"])
    call(client, "POST", f"{group}/redrive", {"handled": {"partition": 0, "offset": 0}})
    call(client, "PUT", f"/groups/{name}-awaiting/queue", {"topic": f"{name}-deleted"})
    call(client, "DELETE", f"/topics/{name}-deleted")
    return lease


def make(stored: StoredSettings, cluster: Any, folder: pathlib.Path) -> None:
    """A clean stop moves the first round to snapshots and segments. The second round follows it."""
    broker = cluster.make_broker(*OPTIONS, data_dir=folder / "single", start=False)
    broker.start("--max-record-bytes=18MiB", "--topic-default=segment_ms=86400000")
    paths = write(broker, "first")
    leases = {"first": write_safe_queue(broker, "first")}
    broker.restart("--max-record-bytes=18MiB", "--topic-default=segment_ms=172800000",
                   "--journal-compression=on")
    until(lambda: list(folder.rglob("summaries")))
    assert list(folder.rglob("active-index"))
    paths += write(broker, "second")
    leases["second"] = write_safe_queue(broker, "second")
    answers = {path: ask(broker.client(), path) for path in paths}
    broker.kill9()
    pack(folder, stored.archive)
    stored.save({"answers": answers, "leases": leases})


if __name__ == "__main__":
    sys.exit(main(__doc__, StoredSettings, make))
