# SPDX-License-Identifier: Apache-2.0
"""Staged incidents, for the tests of esk status and of the console's overview."""
import dataclasses
import re
import shutil
import subprocess
import threading
from collections.abc import Callable
from typing import Any

import pytest

from harness import bucket, dead_letters, members, queues, small_disks
from harness.broker import TIMEOUT_S, esk_binary
from harness.certificates import Authority
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.transactions import Producer
from harness.waiting import until

N2, N3 = r"n2 \(node 3\)", r"n3 \(node 2\)"
TIME = r"\d+ (ms|seconds|minutes)"
DELETED = "Retention, a trim or an accepted loss has deleted"
Fixture = Callable[[str], Any]


@dataclasses.dataclass
class Incident:
    """The three texts are patterns. `repair` does what the remedy, which it gets, advises."""
    broker: Any
    cause: str
    effect: str
    remedy: str
    repair: Callable[[str], object]
    works: Callable[[], object]
    traffic: Callable[[], object] = lambda: None
    # A warning about a past event ends after three times this, so 1 ms would hide it at once.
    stuck_after_ms: int = 1


def named_cluster(make_cluster: Any, **of_n3: Any) -> Any:
    """The names disagree with the ids: n3 is node 2."""
    cluster = make_cluster(0)
    for name in "n1", "n3", "n2":
        cluster.add("--node-name", name, **(of_n3 if name == "n3" else {}))
    cluster.settle()
    for topic in "orders", "invoices", "clicks", "audit":
        cluster[1].client().create_topic(topic)
    return cluster.settle()


def writer(broker: Any) -> Callable[[], bool]:
    client, body = broker.client(), {"records": [{"value": "v"}]}
    return lambda: bool(client.post("/topics/orders/produce", body).status == 200)


def dead_node(fixture: Fixture) -> Incident:
    cluster = named_cluster(fixture("make_cluster"))
    cluster[2].kill9()
    return Incident(cluster[1], f"{N3} has not answered for {TIME}",
                    "All 4 topics accept writes with fewer replicas", "Start it, and stop no other",
                    lambda _: cluster[2].start(), writer(cluster[1]))


def two_dead_nodes(fixture: Fixture) -> Incident:
    cluster = named_cluster(fixture("make_cluster"))
    cluster[2].kill9()
    cluster[3].kill9()

    def repair(_: str) -> None:
        cluster[3].start()
        until(writer(cluster[1]))
        cluster[2].start()

    return Incident(cluster[1], f"{N3} and {N2} have not answered for {TIME}",
                    r"All 4 topics refuse writes\. Groups cannot commit",
                    "Start either node; if they are lost, see docs/guides/recovery.md[^`]*"
                    "`?esker recover`? shows",
                    repair, writer(cluster[1]))


def full_disk(fixture: Fixture) -> Incident:
    disk = fixture("make_disk")(128)
    disk.take(64 * small_disks.MIB)
    broker = fixture("make_broker")(data_dir=disk.data_dir)
    client = broker.client()
    client.create_topic("orders")
    client.create_topic("clicks", retention_ms=-1)  # An unchosen retention has its own warning.
    small_disks.write_until(client, "clicks", 507)
    written = ["clicks"]  # Writes to the deleted topic would be a problem of their own.
    return Incident(broker, "The disk of the broker is full",
                    "The topics orders and clicks refuse writes", "Enlarge .*esk topic delete",
                    lambda _: broker.esk("topic", "delete", written.pop()), writer(broker),
                    lambda: [small_disks.write(client, topic, quarters=4) for topic in written])


def slow_disk(fixture: Fixture) -> Incident:
    switch = fixture("data_root") / "slow"
    rules = {"ESKER_FAULTS": f"write:@{switch}:slow;sync:@{switch}:slow"}
    cluster = named_cluster(fixture("make_cluster"), environment=rules)
    switch.touch()
    return Incident(cluster[1], f"{N3} has a far slower disk", "Other nodes take over",
                    "Stop other programs that load the disk", lambda _: switch.unlink(),
                    writer(cluster[1]), writer(cluster[1]))


def slow_disk_of_a_single_broker(fixture: Fixture) -> Incident:
    switch = fixture("data_root") / "slow"
    broker = fixture("make_broker")(environment={"ESKER_FAULTS": f"write:@{switch}:slow"})
    broker.client().create_topic("orders")
    switch.touch()
    return Incident(broker, f"The disk of the broker is slow: a flush takes {TIME}", "Every write",
                    "Stop other programs", lambda _: switch.unlink(), writer(broker),
                    writer(broker))


def expired_certificate(fixture: Fixture) -> Incident:
    authority = Authority(fixture("data_root") / "certificates")
    old = authority.expired_server()
    address = fixture("make_cluster")(0).reserve_address()
    broker = fixture("make_broker")("--listener", f"name=outside,protocol=http,bind={address},"
                                    f"tls-cert={old.certificate},tls-key={old.key}")

    def over_tls() -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [esk_binary(), "--server", f"https://{address}", "--ca", authority.certificate,
             "status"], capture_output=True, text=True, timeout=TIMEOUT_S, check=False)

    def repair(_: str) -> None:
        refusal = over_tls().stderr
        assert "expired" in refusal and "cannot connect. Replace the broker's cert" in refusal
        new = authority.server()
        shutil.copy(new.key, old.key)
        shutil.copy(new.certificate, old.certificate)

    return Incident(broker, "A TLS certificate of the broker has expired",
                    "Clients that verify it cannot connect", "Replace the file", repair,
                    lambda: over_tls().returncode == 0)


def paste_command(broker: Any, remedy: str, number: int = 0) -> str:
    """Runs one of the remedy's commands in a shell."""
    script = 'esk() { "$PROGRAM" "$@"; }; ' + remedy.split("`")[2 * number + 1]
    return subprocess.run(["/bin/sh", "-c", script], stdin=subprocess.DEVNULL, text=True,
                          env={"PROGRAM": str(esk_binary()), "ESK_SERVER": broker.url},
                          stdout=subprocess.PIPE, timeout=TIMEOUT_S, check=True).stdout


def commit(client: Any, group: str, offset: int) -> None:
    body = {"topic": "orders", "partition": 0, "offset": offset}
    assert client.post(f"/groups/{group}/commit", body).status == 200


def stuck_consumer(fixture: Fixture) -> Incident:
    broker = fixture("make_broker")("--coord-member-timeout", "10m")
    client = broker.client()
    client.create_topic("orders")
    client.produce("orders", "a", "b", "c")
    commit(client, "billing", 1)
    commit(client, "finished", 3)
    member = client.post("/groups/billing/join", {"topics": ["orders"]}).json["member_id"]

    def repair(remedy: str) -> None:
        assert paste_command(broker, remedy).split()[-1] == "b"
        client.post("/groups/billing/leave", {"member_id": member})
        paste_command(broker, remedy, 1)
        assert client.get("/groups/billing").json["lag"] == 1
        commit(client, "billing", 3)  # A seek consumes nothing, so the consumer must go on.

    return Incident(broker, r"The group billing has stopped advancing\.$",
                    f"Records in partition 0 of orders have waited for its commit for {TIME}",
                    "Unless its consumers commit that rarely.*esk group seek", repair,
                    lambda: client.get("/groups/billing").json["lag"] == 0)


def groups_without_members(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    client.create_topic("orders")
    client.produce("orders", *"abcde")
    for group, offset in ("abandoned", 0), ("down", 3), ("finished", 5):
        commit(client, group, offset)
    assert client.post("/topics/orders/trim", {"partition": 0, "offset": 3}).status == 200

    def repair(remedy: str) -> None:
        paste_command(broker, remedy.replace("GROUP", "abandoned"))
        commit(client, "down", 5)

    return Incident(broker, "The groups (down and abandoned|abandoned and down) have no members",
                    "Records stay uncommitted.* already deleted 3", "If a group is still needed",
                    repair, lambda: client.get("/groups/abandoned").status == 404)


def hanging_transaction(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    client.create_topic("orders")
    Producer(broker.kafka(), "Ann's job").send("orders", "open")
    client.produce("orders", "behind")
    commit(client, "blocked", 0)  # It waits for the transaction, and is no second problem.

    def works() -> bool:
        commit(client, "blocked", 3)
        return bool(client.values("orders") == ["behind"])

    return Incident(broker, f"The transaction Ann's job has been open for {TIME}",
                    "Consumers of orders that read only committed", "Restart .*esk txn abort",
                    lambda remedy: paste_command(broker, remedy), works)


def refused_records(fixture: Fixture) -> Incident:
    broker = fixture("broker")
    broker.client().create_topic("orders", max_message_bytes=500)
    kafka = broker.kafka()
    kafka.client_id = "orders-api"

    def works() -> bool:
        return bool(kafka.produce("orders", batch(b"v" * 900))["ErrorCode"] == Errors.NONE)

    return Incident(broker, rf"orders-api \(127.0.0.1\) had \d+ records refused for topic orders"
                    rf" in the last {TIME}: a batch of \d+ bytes exceeds the topic's limit of 500",
                    "The refused records were not stored", "Send smaller records .*topic config",
                    lambda remedy: paste_command(broker, remedy.replace("SIZE", "1MiB")), works,
                    works)


def throttled_client(fixture: Fixture) -> Incident:
    broker = fixture("broker")
    broker.client().create_topic("orders")
    broker.esk("quota", "set", "--client-id", "backfill", "--produce-rate", "10000")
    kafka = broker.kafka()
    kafka.client_id = "backfill"

    def works() -> bool:
        data = [{"Name": "orders", "PartitionData": [{"Index": 0, "Records": batch(b"v" * 5000)}]}]
        answer = kafka.call("Produce", 9, Acks=-1, TimeoutMs=30000, TopicData=data)
        return bool(answer["ThrottleTimeMs"] == 0)

    # One produce for each look at the status would stay below the quota on a busy machine.
    def flood() -> None:
        while not has_ended.is_set():
            works()

    def end_flood() -> None:
        has_ended.set()
        producer.join()

    def repair(_: str) -> None:
        end_flood()
        broker.esk("quota", "set", "--client-id", "backfill", "--produce-rate", "1GiB")

    has_ended, producer = threading.Event(), threading.Thread(target=flood)
    producer.start()
    fixture("request").addfinalizer(end_flood)
    return Incident(broker, rf"backfill \(127.0.0.1\) was throttled for \d+ % of the last {TIME}:"
                    " it is over the produce quota of its client id, which is 10000 bytes",
                    "The client cannot write or read as fast", "If that is not intended, find",
                    repair, works)


def unreachable_object_store(fixture: Fixture) -> Incident:
    store = bucket.Bucket()
    fixture("request").addfinalizer(store.__exit__)
    broker = fixture("make_broker")(*store.options, *bucket.QUICK, "--tier-timeout", "1s",
                                    environment=store.environment)
    client = broker.client()
    client.create_topic("t", **bucket.COLD)
    broker.wait_for_event("tier-claimed")
    store.behave = lambda _: None
    bucket.fill(client, 0, 12)
    return Incident(broker, r"The broker cannot use the object store: .+",
                    "Tiered topics keep new segments on the local disk", "Restore access",
                    lambda _: setattr(store, "behave", store.honestly),
                    lambda: bucket.objects(client))


def raise_retention(client: Any, topic: str) -> None:
    assert client.put(f"/topics/{topic}/config", {"retention_bytes": 10**9}).status == 200


def overtaken_group(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    client.create_topic("orders")
    client.produce("orders", *"abcde")
    commit(client, "archiver", 0)
    commit(client, "archiver", 1)
    assert client.post("/topics/orders/trim", {"partition": 0, "offset": 4}).status == 200
    return Incident(broker, f"{DELETED} 3 records before the group archiver",
                    "The group never gets those", "Start, speed up or add consumers",
                    lambda _: commit(client, "archiver", 5),
                    lambda: client.get("/groups/archiver").json["lag"] == 0)


def group_near_retention(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    client.create_topic("orders", retention_bytes=10000)
    client.produce("orders", *["v" * 180] * 50)
    commit(client, "archiver", 0)
    commit(client, "archiver", 1)

    def repair(_: str) -> None:
        raise_retention(client, "orders")

    return Incident(broker, r"The group archiver is behind by 9\d % of the retention of partition "
                    "0 of orders", "Records that it has not finished can be deleted",
                    "Start, speed up.*raise the topic's retention", repair,
                    lambda: client.get("/groups/archiver").json["retention_percent"] == 0)


def hot_partition(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    client.create_topic("orders", 4)
    client.produce("orders", *({"value": "v", "partition": p} for p in [0] * 270 + [1, 2, 3] * 10))
    commit(client, "billing", 0)
    commit(client, "billing", 50)
    return Incident(broker, "The group billing lags in partition 0 of orders, which gets 90 %",
                    "Records there have waited.*more consumers cannot", "Speed up that consumer",
                    lambda _: commit(client, "billing", 270),
                    lambda: client.get("/groups/billing").json["lag"] == 30)


def slow_consumer(fixture: Fixture) -> Incident:
    """Does what Kafka's clients do after they have exceeded max.poll.interval.ms."""
    broker = fixture("make_broker")("--group-initial-delay", "0s")
    kafka, is_repaired = broker.kafka(), []

    def come_and_go() -> None:
        if not is_repaired:
            [member] = members.settle(members.Member(kafka, "billing"))
            kafka.call("LeaveGroup", 5, GroupId="billing",
                       Members=[{"MemberId": member.id, "Reason": "poll timeout"}])

    def is_listed() -> bool:
        return "left_and_returned" in broker.esk("group", "describe", "billing").stdout

    return Incident(broker, r"The group billing keeps rebalancing: its member test \(127.0.0.1\) "
                    r"left the group \(poll timeout\) and came back without a restart",
                    "Each time, the partitions", "A consumer does that.*which is 60 seconds",
                    is_repaired.append, is_listed, come_and_go)


def make_queue(client: Any, *jobs: str) -> None:
    client.create_topic("jobs")
    queues.take(client)
    client.produce("jobs", *jobs)


def queue_without_workers(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    make_queue(client, "a", "b")
    return Incident(broker, "No worker of the queue workers asks for the jobs in jobs",
                    f"Jobs have waited for {TIME}", "Start or restart its workers",
                    lambda _: queues.ack(client, queues.take(client)),
                    lambda: not dead_letters.counts(client))


def full_queue(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    make_queue(client, *"v" * 101)
    broker.esk("queue", "config", "workers", "share.partition.max.record.locks=100")
    queues.take(client, 200)

    def repair(_: str) -> None:
        broker.esk("queue", "config", "workers", "share.partition.max.record.locks=200")

    return Incident(broker, "The queue workers has stopped delivering from partition 0 of jobs, "
                    r".*\(100 in flight, 0 delayed\)", "The other jobs there have waited",
                    "Make the workers acknowledge", repair, lambda: queues.take(client)["records"])


def many_retries(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    make_queue(client)
    client.produce("jobs", *["v"] * 16000)
    while (taken := queues.take(client, 2000))["lease"]:
        queues.ack(client, taken, "release", delay_ms=3600000)

    def repair(_: str) -> None:
        """The seek stands for the retries' success."""
        broker.esk("group", "seek", "workers", "end", "--topic", "jobs")

    return Incident(broker, "The queue workers has 16,?000 jobs that wait for a retry in partition",
                    "Those beyond 20,000 count", "Find out why the workers", repair,
                    lambda: not dead_letters.counts(client), lambda: queues.take(client))


def blocked_dead_letters(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    make_queue(client, "a")
    dead_letters.enable(client)
    dead_letters.allow_letters(client, False)
    queues.ack(client, queues.take(client), "reject")
    return Incident(broker, "The queue workers cannot write its dead letters: .*dlq.jobs",
                    "Failed jobs stay unfinished", "Correct that error",
                    lambda _: dead_letters.allow_letters(client, True),
                    lambda: dead_letters.letters(client))


def overtaken_queue(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    make_queue(client, *"abc")
    assert client.post("/topics/jobs/trim", {"partition": 0, "offset": 3}).status == 200
    return Incident(broker, f"{DELETED} 3 jobs before the queue workers had",
                    "No worker will get these jobs", "Start or add workers",
                    lambda _: queues.take(client), lambda: dead_letters.counts(client))


def queue_holds_space(fixture: Fixture) -> Incident:
    broker = fixture("make_broker")("--retention-interval", "50ms",
                                    data_dir=fixture("make_disk")(256).data_dir)
    client = broker.client()
    make_queue(client, "a", "b")
    queues.ack(client, queues.take(client, 1))
    for _ in range(16):
        small_disks.write(client, "jobs", quarters=4)
    client.put("/topics/jobs/config", {"default_retention_ms": 0, "segment_ms": 0})
    return Incident(broker, "The queue workers has not finished the job at offset 1 in partition 0",
                    r"Retention keeps the segments of unfinished jobs, so the broker keeps \d+ MiB",
                    "Start or repair the workers", lambda _: client.delete("/groups/workers"),
                    lambda: not client.values("jobs"), stuck_after_ms=300000)


def jobs_given_up(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    make_queue(client, "a")
    client.put("/groups/workers/config", {"share.delivery.count.limit": 2})
    while (taken := queues.take(client))["lease"]:
        queues.ack(client, taken, "release")

    def repair(remedy: str) -> None:
        paste_command(broker, remedy)
        client.produce("jobs", "b")
        queues.ack(client, queues.take(client), "reject")

    return Incident(broker, "The queue workers has given up 1 job at the delivery limit",
                    "No worker will get this job again", "Find out why the workers fail", repair,
                    lambda: client.values("dlq.jobs") == ["b"], stuck_after_ms=300000)


def failing_job(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    make_queue(client, "a")
    for _ in range(10):
        queues.ack(client, queues.take(client), "release", delay_ms=0)

    def repair(_: str) -> None:
        queues.ack(client, queues.take(client), "reject")

    return Incident(broker, "The queue workers has delivered 1 job in partition 0 of jobs ten",
                    "The retries go on", "Find out why the workers fail", repair,
                    lambda: not queues.take(client)["lease"], stuck_after_ms=300000)


def wrong_kafka_address(fixture: Fixture) -> Incident:
    address = fixture("make_cluster")(0).reserve_address()
    broker = fixture("make_broker")("--advertise-kafka", address)
    kafka = [broker.kafka()]

    def repair(_: str) -> None:
        tried = broker.esk("cluster", "nodes", "--try-kafka", check=False)
        assert tried.returncode == 1 and re.search(f"{address} +Connection refused", tried.stdout)
        kafka.clear()

    def look_up() -> None:
        for connection in kafka:
            connection.call("FindCoordinator", 3, Key="billing")

    def works() -> bool:
        broker.restart("--bind-kafka", address)
        return "answers" in broker.esk("cluster", "nodes", "--try-kafka").stdout

    return Incident(broker, rf"The Kafka client test \(127.0.0.1\) has been sent to the broker at "
                    f"{address} again and again", "If it cannot reach that address",
                    "Run .?esk cluster nodes --try-kafka", repair, works, look_up)


INCIDENTS = [dead_node, two_dead_nodes, pytest.param(full_disk, marks=pytest.mark.root),
             pytest.param(slow_disk, marks=pytest.mark.hooks),
             pytest.param(slow_disk_of_a_single_broker, marks=pytest.mark.hooks),
             expired_certificate, stuck_consumer, hanging_transaction, unreachable_object_store,
             overtaken_group, group_near_retention, hot_partition, slow_consumer,
             groups_without_members,
             queue_without_workers, full_queue, many_retries, blocked_dead_letters,
             overtaken_queue, jobs_given_up, failing_job,
             pytest.param(queue_holds_space, marks=pytest.mark.root),
             wrong_kafka_address, refused_records, throttled_client]
