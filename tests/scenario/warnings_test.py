# SPDX-License-Identifier: Apache-2.0
"""What raises the status's warnings and what does not. incidents_test.py checks their remedies."""
import contextlib
import json
import pathlib
import re
import resource
import shutil
import signal
import socket
import tomllib

import pytest

from harness import dead_letters, members, mirrors, queues, served, small_disks
from harness.access import Admin
from harness.broker import pause
from harness.certificates import Authority
from harness.incidents import commit, make_queue
from harness.kafka import KafkaClient, batch
from harness.kafka_errors import Errors
from harness.status import problems_in, status_text
from harness.transactions import TRANSACTIONAL, Producer
from harness.waiting import until

ROOT = pathlib.Path(__file__).resolve().parents[2]
NO_DELAY = "--group-initial-delay", "0s"


def warnings(broker, stuck_after_ms=300000):
    """Maps each reason to its worst case."""
    with contextlib.closing(broker.client()) as client:
        health = client.get(f"/status?stuck_after_ms={stuck_after_ms}").json["health"]
    return {each["reason"]: each for each in reversed(problems_in(health))
            if each["reason"] != "flushes_slow"}  # A loaded machine causes that one.


def cause(broker, reason, stuck_after_ms=300000):
    return until(lambda: warnings(broker, stuck_after_ms).get(reason),
                 lambda: warnings(broker, stuck_after_ms))["cause"]


def test_each_alert_rule_has_a_reason_or_needs_history():
    def table(name):
        return tomllib.loads((ROOT / "definitions" / f"{name}.toml").read_text("utf-8"))

    reasons = {row["name"] for row in table("health")["reason"]}
    alerts = {row["name"]: row for row in table("metrics")["alert"]}
    for row in table("limits")["limit"]:
        name = "Limit" + row["name"].title().replace("_", "")
        alerts[name] = {"reasons": row.get("reasons", ["limit_refusing"])}
    rules = (ROOT / "monitoring" / "prometheus-rules.yml").read_text("utf-8")
    page = (ROOT / "docs" / "reference" / "health.md").read_text("utf-8")
    assert set(re.findall(r"- alert: Esker(\w+)", rules)) == set(alerts)
    for name, alert in alerts.items():
        if alert.get("needs_history"):
            assert re.search(r"\[\d+[mhd]\]", alert["expression"]), name
            assert f"`Esker{name}`" in page
        else:
            assert alert["reasons"] and set(alert["reasons"]) <= reasons, name


def test_deleted_records_stay_in_the_status_and_out_of_the_rate(cluster):
    client = cluster[1].client()
    client.create_topic("orders")
    client.produce("orders", *"v" * 1000)
    commit(client, "archiver", 0)
    assert client.post("/topics/orders/trim", {"partition": 0, "offset": 777}).status == 200
    until(lambda: client.get("/groups/archiver").json["removed_records"] == 777)
    commit(client, "archiver", 779)
    assert 0 < client.get("/groups/archiver").json["consumed_per_s"] <= 2
    for node in cluster:
        assert "deleted 777 records before the group archiver" in cause(node, "group_overtaken")
    until(lambda: "group_overtaken" not in warnings(cluster[1], 1))


def test_deleting_finished_records_and_jobs_raises_no_warning(broker, client):
    make_queue(client, *"abc")
    queues.ack(client, queues.take(client))
    commit_body = {"topic": "jobs", "partition": 0, "offset": 3}
    assert client.post("/groups/archiver/commit", commit_body).status == 200
    assert client.post("/topics/jobs/trim", {"partition": 0, "offset": 3}).status == 200
    assert not warnings(broker) and not warnings(broker, 1)


def test_the_progress_of_a_redrive_is_no_stuck_group(broker, client):
    make_queue(client, "a")
    dead_letters.enable(client)
    queues.ack(client, queues.take(client), "reject")
    dead_letters.wait_for_dead(client, 1)
    broker.esk("queue", "redrive", "workers")
    queues.ack(client, queues.take(client), "reject")
    dead_letters.wait_for_dead(client, 2)
    control = {"topic": "dlq.jobs", "partition": 0, "offset": 1}
    assert client.post("/groups/reader/commit", control).status == 200
    assert client.get("/groups/workers.redrive").json["lag"] > 0
    cause(broker, "group_stuck", 1)
    assert b"redrive" not in client.get("/status?stuck_after_ms=1").body


def test_busy_workers_and_delayed_jobs_raise_no_warning(broker, client):
    make_queue(client, "long", "next")
    taken = queues.take(client, 1)
    until(lambda: client.get("/groups/workers").json["lag_ms"] > 5)
    assert not warnings(broker, 1)
    queues.ack(client, taken, "release", delay_ms=600000)
    cause(broker, "queue_without_workers", 1)
    queues.ack(client, queues.take(client))
    until(lambda: client.get("/groups/workers").json["lag_ms"] > 20)
    assert not warnings(broker, 1)


def test_a_group_lists_its_rebalances_on_every_node(make_cluster):
    cluster = make_cluster(2, *NO_DELAY, "--group-min-session-timeout", "1ms")
    client = cluster[1].client()
    client.create_topic("orders")
    found = cluster.settle()[1].kafka().call("FindCoordinator", 3, Key="g")
    with contextlib.closing(KafkaClient(f"{found['Host']}:{found['Port']}", 60, "app")) as kafka:
        for _ in range(3):
            members.Member(kafka, "g", SessionTimeoutMs=20).join()
            until(lambda: not client.get("/groups/g").json["members"])
    for node in cluster:
        events = node.client().get("/groups/g").json["rebalances"]
        assert [each["cause"] for each in events] == ["session_expired", "joined"] * 3
        assert {(each["client_id"], each["host"]) for each in events} == {("app", "127.0.0.1")}
        assert ("its member app (127.0.0.1) sent no heartbeat within its session timeout of 20 ms. "
                "It has caused 3 rebalances") in cause(node, "group_rebalancing")


def test_members_with_server_side_assignment_are_named_too(broker, client):
    client.create_topic("orders")
    member = served.Consumer(broker.kafka())
    served.settle(member)
    for _ in range(3):
        assert "group_rebalancing" not in warnings(broker)
        member.beat(MemberEpoch=-1)
        member.epoch, member.owned["TopicPartitions"] = 0, []
        served.settle(member)
    member.beat(SubscribedTopicNames=["other"])
    assert "came back without a restart" in cause(broker, "group_rebalancing")
    assert client.get("/groups/g").json["rebalances"][0]["cause"] == "requested"


def test_only_an_admin_sees_the_reason_that_a_client_gave(make_broker):
    admin = Admin(make_broker("--auth", "required", *NO_DELAY))
    user = admin.add_user("ann", "read:orders")
    member = members.Member(user.kafka, "g", Reason="the topic secret has changed")
    members.settle(member)
    member.join()
    assert [client.get("/groups/g").json["rebalances"][0]["reason"]
            for client in (admin.http, user.http)] == ["the topic secret has changed", None]


def test_rolling_restarts_of_consumers_raise_no_warning(broker, client):
    client.create_topic("orders", 3)
    running = [served.Consumer(broker.kafka()) for _ in range(3)]
    served.settle(*running)
    for _ in range(18):
        running.pop(0).beat(MemberEpoch=-1)
        running.append(served.Consumer(broker.kafka()))
        served.settle(*running)
    assert client.get("/groups/g").json["generation"] > 36
    assert not warnings(broker)


def test_asking_for_metadata_is_no_evidence_against_an_address(make_cluster):
    cluster = make_cluster(1)
    address = cluster.reserve_address()
    cluster.add("--advertise-kafka", address)
    cluster.settle()[1].client().create_topic("orders", 4)
    cluster.settle()
    assert address in cluster[1].esk("cluster", "nodes").stdout
    tried = json.loads(cluster[1].esk("cluster", "nodes", "--try-kafka", "--json",
                                      check=False).stdout)["kafka_addresses"]
    assert [(each["node"], each["works"]) for each in tried] == [(1, True), (2, False)]
    kafka = cluster[1].kafka()

    def ask():
        kafka.call("Metadata", 12, Topics=[{"Name": "orders"}])
        return warnings(cluster[1], 1)

    assert not any(ask() for _ in range(10))
    kafka.produce("orders", batch("v"))
    found = until(ask)["kafka_address_unreached"]
    assert f"(node 2) at {address} again" in found["cause"]
    cluster[2].kafka().fetch("orders")
    assert not ask()


def test_esk_lists_and_tries_each_kafka_listener(make_broker, make_cluster, tmp_path):
    cluster, pair = make_cluster(0), Authority(tmp_path).server()
    plain, secure, web = (cluster.reserve_address() for _ in range(3))
    broker = make_broker(
        "--listener", f"name=plain,protocol=kafka,bind={plain},advertise={plain}",
        "--listener", f"name=secure,protocol=kafka,bind={secure},advertise={secure},"
                      f"tls-cert={pair.certificate},tls-key={pair.key}",
        "--listener", f"name=mixed,protocol=kafka,bind=127.0.0.1:0,advertise={web}",
        "--listener", f"name=web,protocol=http,bind={web}")
    assert re.search(f"secure +{secure}\n", broker.esk("cluster", "nodes").stdout)
    tried = broker.esk("cluster", "nodes", "--try-kafka", "--timeout", "1s", check=False)
    assert re.search(f"{plain} +answers\n.*{secure} +answers with TLS\n.*{web} +\\w+, but",
                     tried.stdout), tried
    assert tried.returncode == 1 and "cannot use 1 of 3 addresses" in tried.stderr


def test_the_status_works_at_the_connection_limit_and_names_it(make_broker):
    broker = make_broker(wrapper=["prlimit", "--nofile=256:256"])
    metrics = broker.client().get("/metrics").body
    limit = re.search(rb'limit_max{limit="connections"} (\d+)', metrics)
    host, _, port = broker.address.rpartition(":")
    with contextlib.ExitStack() as held:
        for _ in range(int(limit[1])):
            held.enter_context(socket.create_connection((host, int(port))))
        until(lambda: broker.esk("topic", "list", check=False).returncode != 0)
        shown = status_text(broker)
    assert re.search(r"The limit connections of the broker is 1\d\d % used", shown)
    assert "LimitNOFILE" in shown and shown.count("\n  warning ") == 1
    until(lambda: not warnings(broker))


def test_a_shortage_of_descriptors_is_reported(broker):
    limits = resource.prlimit(broker.pid, resource.RLIMIT_NOFILE)
    with contextlib.ExitStack() as held:
        for _ in range(100):
            held.enter_context(contextlib.closing(broker.client())).get("/healthz")
        count = len(list(pathlib.Path(f"/proc/{broker.pid}/fd").iterdir()))
        resource.prlimit(broker.pid, resource.RLIMIT_NOFILE, (count + 8, limits[1]))
        assert "% of the allowed files are open" in cause(broker, "descriptors_short")
        resource.prlimit(broker.pid, resource.RLIMIT_NOFILE, limits)
        assert not warnings(broker)


def test_a_limit_that_keeps_refusing_is_reported_by_every_node(make_cluster):
    cluster = make_cluster(2, "--kafka-max-connections-per-ip", "1")
    held = cluster[2].kafka()
    held.call("ApiVersions", 0)
    assert "of node 2 is 100 % used" in re.sub(r"\S+ \((node 2)\)", r"\1",
                                               cause(cluster[1], "limit_near"))

    def refused():
        cluster[2].kafka().close()
        return warnings(cluster[1], 500).get("limit_refusing")

    assert "raise --kafka-max-connections-per-ip" in until(refused)["remedy"]
    held.close()
    until(lambda: not warnings(cluster[1], 500))


def test_a_burst_of_refusals_is_no_warning_and_a_higher_limit_ends_them(make_broker):
    def is_served():
        with contextlib.suppress(OSError):
            return broker.kafka().call("ApiVersions", 0)
        return False

    broker = make_broker("--kafka-max-connections-per-ip", "1")
    assert is_served() and not is_served() and not is_served()
    assert {"limit_near", "limit_refusing"} & set(warnings(broker)) == {"limit_near"}
    # The status must be asked within a fifth of this time after a refusal.
    until(lambda: not is_served() and "limit_refusing" in warnings(broker, 5000))
    broker.restart("--kafka-max-connections-per-ip", "4")
    assert all(is_served() for _ in range(3))
    assert not {"limit_near", "limit_refusing"} & set(warnings(broker, 1000))


def test_a_certificate_that_expires_soon_is_reported(make_broker, make_cluster, tmp_path):
    authority = Authority(tmp_path)
    old = authority.server(dates=("expiration_days = 3",))
    broker = make_broker("--listener", f"name=outside,protocol=http,"
                         f"bind={make_cluster(0).reserve_address()},"
                         f"tls-cert={old.certificate},tls-key={old.key}")
    assert "of the broker expires in 2 days" in cause(broker, "certificate_expiring")
    new = authority.server()
    shutil.copy(new.key, old.key)
    shutil.copy(new.certificate, old.certificate)
    until(lambda: not warnings(broker))


@pytest.mark.root
def test_a_nearly_full_disk_is_reported(make_disk, make_broker):
    disk = make_disk(1024)
    broker = make_broker(data_dir=disk.data_dir)
    disk.leave(80 * small_disks.MIB)
    until(lambda: re.search(r"The disk of the broker is 9\d % full", broker.esk("status").stdout))
    disk.give_back()
    assert "warning" not in broker.esk("status").stdout


@pytest.mark.slow
def test_many_aborted_transactions_are_reported_until_their_records_are_deleted(make_broker):
    broker = make_broker("--memory", "32MiB")
    broker.client().create_topic("orders", 200)
    producer = Producer(broker.kafka())
    for count in range(450):  # The lists then have room for 673 ranges of 32 bytes each.
        assert count != 100 or "aborts_use_memory" not in warnings(broker)
        data = batch("v", attributes=TRANSACTIONAL, producer_id=producer.id, epoch=producer.epoch,
                     sequence=0)
        parts = [{"Index": index, "Records": data} for index in range(200)]
        producer.call("Produce", 12, Acks=-1, TimeoutMs=30000,
                      TopicData=[{"Name": "orders", "PartitionData": parts}])
        assert producer.end(False) == Errors.NONE
    assert "% of `--memory`, mainly for orders" in cause(broker, "aborts_use_memory")
    assert warnings(broker)["aborts_use_memory"]["topic"] == "orders"
    assert "`seal_expired=true`" in warnings(broker)["aborts_use_memory"]["remedy"]
    broker.esk("topic", "config", "orders", "retention_ms=1", "seal_expired=true")
    client = broker.client()
    until(lambda: client.post("/admin/run-retention").status == 200
          and "aborts_use_memory" not in warnings(broker))


@pytest.mark.slow
def test_a_status_that_misses_a_coordinator_says_so_until_it_answers(make_cluster):
    cluster = make_cluster(2)

    def ask_during_a_pause():
        """Finds nothing if the node is known to be down before the request arrives."""
        cluster.settle()
        until(lambda: not warnings(cluster[2]))
        pause(cluster[1].process)  # It coordinates all groups.
        try:
            return warnings(cluster[2]).get("clients_unchecked")
        finally:
            cluster[1].process.send_signal(signal.SIGCONT)

    assert "`esk status` again" in until(ask_during_a_pause)["remedy"]
    until(lambda: not warnings(cluster[2]))


def test_a_write_to_the_source_of_a_promoted_topic_is_reported(broker, make_broker, make_cluster):
    source = mirrors.make_source(make_broker, make_cluster)
    mirror = mirrors.Mirror(broker.client(), source.door("kafka"))
    mirrors.catch_up(broker)
    mirror.promote()
    assert not warnings(broker)
    source.client().produce("orders", "late")
    mirror.refresh()
    assert "the mirror prod has promoted" in cause(broker, "mirror_source_written")
    broker.esk("mirror", "delete", "prod", "--yes")
    until(lambda: not warnings(broker))


@pytest.mark.slow
def test_a_mirror_without_its_source_is_reported(broker, make_broker, make_cluster):
    source = mirrors.make_source(make_broker, make_cluster)
    mirrors.create(broker, source)
    mirrors.catch_up(broker)
    source.stop()
    assert not warnings(broker)
    until(lambda: "mirror_lagging" in warnings(broker), timeout_s=180)
    source.start()
    until(lambda: not warnings(broker))
