# SPDX-License-Identifier: Apache-2.0
"""Kafka's command-line tools, started by the classes that its scripts name."""
import json
import re
import subprocess

from harness.broker import TIMEOUT_S
from harness.transactions import Producer
from interop.clients import JAVA, jars

TOOLS = "org.apache.kafka.tools."
CLASSES = {
    "acls": TOOLS + "AclCommand",
    "client-metrics": TOOLS + "ClientMetricsCommand",
    "configs": TOOLS + "ConfigCommand",
    "console-consumer": TOOLS + "consumer.ConsoleConsumer",
    "console-producer": TOOLS + "ConsoleProducer",
    "console-share-consumer": TOOLS + "consumer.ConsoleShareConsumer",
    "consumer-groups": TOOLS + "consumer.group.ConsumerGroupCommand",
    "consumer-perf-test": TOOLS + "ConsumerPerformance",
    "delete-records": TOOLS + "DeleteRecordsCommand",
    "get-offsets": TOOLS + "GetOffsetShell",
    "log-dirs": TOOLS + "LogDirsCommand",
    "producer-perf-test": TOOLS + "ProducerPerformance",
    "reassign-partitions": TOOLS + "reassign.ReassignPartitionsCommand",
    "share-groups": TOOLS + "consumer.group.ShareGroupCommand",
    "topics": TOOLS + "TopicCommand",
    "transactions": TOOLS + "TransactionsCommand",
}


def run(broker, line, *more, text="", fails=False):
    """The tool's output. Several end with 0 whatever happened, so exceptions count too."""
    tool, *words = line.split()
    done = subprocess.run([*JAVA, "-cp", f"{jars()}/*", CLASSES[tool], "--bootstrap-server",
                           broker.door("kafka"), *words, *more], check=False,
                          input=text, capture_output=True, text=True, timeout=TIMEOUT_S)
    said = done.stdout + done.stderr
    assert (done.returncode != 0 or "Exception" in said) == fails, said
    return said if fails else done.stdout


def test_transactions(broker, client):
    client.create_topic("orders")
    Producer(broker.kafka(), "billing").send("orders", "hanging")
    assert re.search("billing.*Ongoing", run(broker, "transactions list"))
    assert "orders-0" in run(broker, "transactions describe --transactional-id billing")
    run(broker, "transactions abort --topic orders --partition 0 --start-offset 0")
    assert client.get("/admin/transactions/billing").json["state"] == "aborted"


def test_topics_and_configs(broker, client):
    run(broker, "topics --create --topic orders --partitions 2 --config retention.ms=90000")
    assert "exists" in run(broker, "topics --create --topic orders", fails=True)
    run(broker, "topics --alter --topic orders --partitions 3")
    assert re.search("PartitionCount: 3.*retention.ms=90000", run(broker, "topics --describe"))
    run(broker, "configs --alter --topic orders --add-config cleanup.policy=compact"
                " --delete-config retention.ms")
    config = client.get("/topics/orders/config").json
    assert (config["cleanup_policy"], config["retention_ms"]) == ("compact", None)
    assert "cleanup.policy=compact" in run(broker, "configs --describe --topic orders")
    assert "num.partitions=1" in run(broker, "configs --describe --broker 1 --all")
    run(broker, "topics --delete --topic orders")
    assert run(broker, "topics --list").split() == ["__consumer_offsets"]


def test_a_throttled_reassignment_and_cluster_wide_settings(cluster, data_root):
    broker, client = cluster[1], cluster[1].client()
    run(broker, "topics --create --topic orders --replica-assignment 2")
    client.produce("orders", "x" * 100_000)
    plan = data_root / "plan.json"
    plan.write_text('{"partitions": [{"topic": "orders", "partition": 0, "replicas": [3, 1, 2]}]}')
    reassign = f"reassign-partitions --reassignment-json-file {plan}"
    run(broker, f"{reassign} --execute --throttle 10")
    assert "still in progress" in run(broker, f"{reassign} --verify")
    run(broker, f"{reassign} --execute --additional --throttle 10000000")
    cluster.settle()
    assert re.search("(?s)is completed.*Clearing broker-level", run(broker, f"{reassign} --verify"))
    assert len(run(broker, "transactions find-hanging --broker-id 1").splitlines()) == 1
    run(broker, "configs --alter --broker-defaults --add-config log.retention.ms=90000")
    assert client.get("/topics/orders/config").json["retention_ms"] == 90000
    run(broker, "configs --alter --user-defaults --client app --add-config producer_byte_rate=99")
    assert "producer_byte_rate=99" in run(broker, "configs --describe --user-defaults --client app")


def test_console_and_consumer_groups(broker, client):
    run(broker, "console-producer --topic orders", text="a\nb\n")
    client.produce("orders", "c")
    assert client.values("orders") == ["a", "b", "c"]
    read = "console-consumer --topic orders --group readers --max-messages 2"
    assert run(broker, read, "--from-beginning").split()[-2:] == ["a", "b"]
    assert re.search(r"readers +Empty", run(broker, "consumer-groups --list --state"))
    group = "consumer-groups --group readers"
    assert re.search(r"readers +orders +0 +2 +3 +1", run(broker, f"{group} --describe"))
    run(broker, f"{group} --reset-offsets --shift-by -1 --all-topics --execute")
    assert run(broker, read).split()[-2:] == ["b", "c"]
    run(broker, f"{group} --delete")
    assert client.get("/groups/readers").status == 404


def test_perf_offsets_deletion_and_log_dirs(broker, client, data_root):
    client.create_topic("orders")
    assert "20000 records sent" in run(
        broker, "producer-perf-test --topic orders --num-records 20000 --record-size 500"
                " --throughput -1")
    assert ", 20000, " in run(broker, "consumer-perf-test --topic orders --num-records 20000"
                                      " --timeout 60000")
    plan = data_root / "plan.json"
    plan.write_text(json.dumps({"partitions": [{"topic": "orders", "partition": 0, "offset": 7}]}))
    assert "low_watermark: 7" in run(broker, "delete-records --offset-json-file", plan)
    assert run(broker, "get-offsets --topic orders --time earliest").split() == ["orders:0:7"]
    assert run(broker, "get-offsets --exclude-internal-topics").split() == ["orders:0:20000"]
    report = json.loads(run(broker, "log-dirs --describe").splitlines()[-1])
    sizes = {each["partition"]: each["size"]
             for each in report["brokers"][0]["logDirs"][0]["partitions"]}
    assert sizes.pop("orders-0") > 20000 * 500
    assert {name.rpartition("-")[0] for name in sizes} == {"__consumer_offsets"}


def test_a_user_with_acls_a_quota_and_short_sessions(make_broker, data_root):
    broker = make_broker("--auth", "required")
    broker.admin().create_topic("orders")

    def login(user, password):
        (data_root / user).write_text(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config="
            "org.apache.kafka.common.security.scram.ScramLoginModule required"
            f" username='{user}' password='{password}';\n")
        return "--command-config", data_root / user

    admin, alice = login("bootstrap", broker.bootstrap_key()), login("alice", "sesame")
    for config in ("SCRAM-SHA-512=[password=sesame]", "producer_byte_rate=100000"):
        run(broker, "configs --alter --user alice --add-config", config, *admin)
    shown = run(broker, "configs --describe --user alice", *admin)
    assert "producer_byte_rate=100000" in shown and "SCRAM-SHA-512=iterations=4096" in shown
    rule = "--allow-principal User:alice --operation Write --topic orders" \
           " --resource-pattern-type prefixed"
    run(broker, f"acls --add {rule}", *admin)
    assert "principal=User:alice, host=*, operation=WRITE" in run(broker, "acls --list", *admin)

    broker.restart("--kafka-session-lifetime", "3s")
    metrics = run(broker, "producer-perf-test --topic orders --num-records 600 --record-size 1000"
                          " --throughput -1 --print-metrics"
                          " --command-property max.in.flight.requests.per.connection=1", *alice)
    for name in ("produce-throttle-time-max", "successful-reauthentication-total"):
        assert float(re.search(rf"{name}:\S+ *: (\S+)", metrics)[1]) > 0, name
    assert len(broker.admin().values("orders")) == 600

    run(broker.restart(), f"acls --remove --force {rule}", *admin)
    assert "TopicAuthorizationException" in run(broker, "console-producer --topic orders", *alice,
                                                text="a\n", fails=True)
