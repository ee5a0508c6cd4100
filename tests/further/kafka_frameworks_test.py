# SPDX-License-Identifier: Apache-2.0
"""Kafka Connect, MirrorMaker 2 as docs/guides/moving-from-kafka.md sets it up, and Kafka
Streams in a streams group. Each runs as a user who has no grants, and only the ACLs that
examples/acls lists."""
import contextlib
import os
import re
import shlex
import string
import subprocess

import pytest

from compare.sides import Kafka
from harness.access import ALLOW, ANY, OPERATIONS, RESOURCES, Admin, acl
from harness.broker import ROOT, esk_binary
from harness.http import HttpClient
from harness.kafka import batch, batches
from harness.kafka_errors import Errors
from harness.logins import set_password
from harness.members import commit
from harness.ports import reserved_address
from harness.registries import required
from harness.served import configure, describe
from harness.waiting import attempts
from interop.clients import DRIVERS, JAVA, jars

PATIENCE_S = 150
CONNECT = "org.apache.kafka.connect."


class Program:
    """A main class that takes a file of properties."""

    def __init__(self, path, main, settings):
        path.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))
        folder = jars("connect" if main.startswith(CONNECT) else "word_count")
        self.process = subprocess.Popen([*JAVA, f"-Djava.io.tmpdir={path.parent}", "-cp",
                                         f"{path.parent}:{folder}/*", main, path])

    def kill(self):
        self.process.kill()
        self.process.wait()


def wait_until(program, holds):
    """Fails if its process ends first."""
    for _ in attempts(timeout_s=PATIENCE_S):
        if holds():
            break
        assert program.process.poll() is None


@pytest.fixture
def start(data_root):
    programs = []

    def run(main, settings):
        programs.append(Program(data_root / f"{len(programs)}.properties", main, settings))
        return programs[-1]

    yield run
    for program in programs:
        program.kill()


@pytest.fixture
def broker(make_broker, data_root):
    return make_broker("--auth", "required", "--mirror-credentials", str(data_root))


@pytest.fixture
def admin(broker):
    admin = Admin(broker)
    # A user with a password may claim a group or transactional id without any ACL, unless an ACL
    # reserves the name for another user. Reserve all names, so that only the recipes permit work.
    assert admin.create(*(acl("nobody", operation, resource, f"{letter}*")
                          for operation, resource in (("Read", "group"),
                                                      ("Write", "transactional_id"))
                          for letter in string.ascii_letters)) == {Errors.NONE}
    return admin


@pytest.fixture
def client(admin):
    return admin.http


def apply_recipe(admin, name, action="add"):
    """Runs the commands of a script in examples/acls, and gives their users passwords."""
    script = (ROOT / f"examples/acls/{name}.sh").read_text().replace("\\\n", "")
    for options in re.findall(r"^ *esk acl add (.*)", script, re.MULTILINE):
        admin.broker.esk("--key", admin.secret, "acl", action, *shlex.split(options))
    for user in set(re.findall(r"User:(\w+)", script)):
        set_password(admin.kafka, user, f"password-of-{user}")


def login(user, *prefixes, password=None):
    """A client's settings for logging in, under each of the prefixes."""
    return {prefix + name: value for prefix in prefixes for name, value in {
        "security.protocol": "SASL_PLAINTEXT", "sasl.mechanism": "PLAIN",
        "sasl.jaas.config": "org.apache.kafka.common.security.plain.PlainLoginModule required "
                            f"username={user} password={password or f'password-of-{user}'};",
    }.items()}


def records(client, topic, partition=0, encoding="utf8"):
    """The partition's records, or none while the topic does not exist."""
    found, offset = [], 0
    while True:
        answer = client.get(f"/topics/{topic}/consume?partition={partition}&offset={offset}"
                            f"&encoding={encoding}")
        if answer.status == 404:
            return found
        assert answer.status == 200, answer.json
        found += answer.json["records"]
        offset = answer.json["next_offset"]
        if offset >= answer.json["high_watermark"]:
            return found


# Connect


def rest(address, method, path, body=None):
    """None while the worker does not serve."""
    with contextlib.suppress(OSError), contextlib.closing(HttpClient(address)) as worker:
        answer = worker.request(method, path, body)
        return answer.json if answer.status < 300 else None
    return None


def test_a_connect_worker_takes_the_file_connectors_over(broker, admin, client, start, data_root):
    def start_worker():
        address = reserved_address()
        return address, start(CONNECT + "cli.ConnectDistributed", {
            "bootstrap.servers": broker.door("kafka"), "group.id": "workers",
            **login("worker", ""),
            "listeners": f"http://{address}", "plugin.discovery": "service_load",
            "key.converter": CONNECT + "storage.StringConverter",
            "value.converter": CONNECT + "storage.StringConverter",
            "exactly.once.source.support": "enabled", "offset.flush.interval.ms": 200,
            "consumer.isolation.level": "read_committed",
            "session.timeout.ms": 6000, "heartbeat.interval.ms": 500,
            "scheduled.rebalance.max.delay.ms": 0,
            **{f"{store}.storage.{name}": value for store in ("config", "offset", "status")
               for name, value in (("topic", store), ("replication.factor", -1))}})

    def pass_through(worker, more):
        with source.open("a") as file:
            file.writelines(f"{line}\n" for line in more)
        lines = source.read_text().split()
        wait_until(worker, lambda: list(dict.fromkeys(sink.read_text().split())) == lines)
        assert [record["value"] for record in records(client, "lines")] == lines

    source, sink = data_root / "in.txt", data_root / "out.txt"
    source.touch()
    sink.touch()
    client.create_topic("lines")
    apply_recipe(admin, "connect")
    configure(admin.kafka, "connect-Sink", consumer_session_timeout_ms=6000)
    address, first = start_worker()
    for name, file in ("Source", source), ("Sink", sink):
        config = {"connector.class": f"FileStream{name}", "file": str(file), "topic": "lines",
                  "topics": "lines",
                  "consumer.override.group.protocol": "consumer" if name == "Sink" else "classic",
                  **login(name.lower(), "producer.override.", "consumer.override.",
                          "admin.override.")}
        wait_until(first, lambda n=name, c=config:
                   rest(address, "PUT", f"/connectors/{n}/config", c))
    _, second = start_worker()
    pass_through(first, range(500))
    wait_until(second, lambda: len(client.get("/groups/workers").json["members"]) == 2)
    first.kill()
    pass_through(second, range(500, 1000))


# MirrorMaker


def mirror_settings(kafka, broker):
    lines = (ROOT / "examples/back-to-kafka/back.properties").read_text().splitlines()
    return dict(line.split(" = ") for line in lines if not line.startswith("#")) | {
        "kafka.bootstrap.servers": kafka.address, "esker.bootstrap.servers": broker.door("kafka"),
        **login("admin", "kafka.", password=kafka.passwords["admin"]), **login("mirror", "esker."),
        "sync.topic.acls.enabled": "true",
        # only to be quick
        "tasks.max": 1, "emit.checkpoints.interval.seconds": 1,
        "sync.group.offsets.interval.seconds": 1,
        **{f"{side}.{name}": value for side in ("kafka", "esker") for name, value in (
            ("plugin.discovery", "service_load"), ("offset.storage.partitions", 1),
            ("status.storage.partitions", 1))}}


def run_script(name, kafka, broker, folder):
    """Runs the manual's script that contains the word."""
    def options(address, user, password):
        return (f"-b {address} -X security.protocol=SASL_PLAINTEXT -X sasl.mechanism=PLAIN "
                f"-X sasl.username={user} -X sasl.password={password}")

    sides = {"KAFKA": options(kafka.address, "admin", kafka.passwords["admin"]),
             "ESKER": options(broker.door("kafka"), "x", broker.bootstrap_key()),
             "ESK_SERVER": broker.url, "ESK_KEY": broker.bootstrap_key(),
             "PATH": f"{os.path.dirname(esk_binary())}:{os.environ['PATH']}"}
    return subprocess.run([ROOT / "examples/back-to-kafka" / name],
                          env=os.environ | sides | {"TOPICS": "x.replica orders"}, cwd=folder,
                          stdout=subprocess.PIPE, text=True, timeout=PATIENCE_S, check=False)


def committed_in(kafka, group="billing"):
    topics = kafka.call("OffsetFetch", 7, GroupId=group, Topics=None)["Topics"]
    return topics and topics[0]["Partitions"][0]["CommittedOffset"]


def readers_of_orders(kafka):
    resources = kafka.call("DescribeAcls", 3, ResourceTypeFilter=RESOURCES["topic"],
                           ResourceNameFilter="orders", PatternTypeFilter=ANY, PrincipalFilter=None,
                           HostFilter=None, Operation=OPERATIONS["Read"],
                           PermissionType=ALLOW)["Resources"]
    return {row["Principal"] for resource in resources for row in resource["Acls"]}


@pytest.fixture
def kafka(data_root):
    with contextlib.closing(Kafka(jars(), data_root)) as side:
        side.start()
        yield side


def move_with_a_mirror(kafka, admin, folder):
    kafka.connect().call("CreateTopics", 7, timeoutMs=60000, Topics=[
        {"Name": topic, "NumPartitions": 1, "ReplicationFactor": 1,
         "Configs": [{"Name": name, "Value": value}]}
        for topic, name, value in [("x.replica", "max.message.bytes", "3000000"),
                                   ("mm2-offsets.esker.internal", "cleanup.policy", "compact")]])
    (folder / "reader").write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n"
                                   f"bootstrap.servers={kafka.address}\n"
                                   f"sasl.username=admin\nsasl.password={kafka.passwords['admin']}")
    for command in (f"create prod --from {kafka.address} --credentials reader --topic orders|x.*",
                    "status prod --wait", "verify prod", "promote prod"):
        admin.broker.esk("--key", admin.secret, "mirror", *command.split())
    assert committed_in(admin.kafka) == 300


def test_mirror_maker_brings_topics_and_groups_over_and_back(kafka, broker, admin, client, start,
                                                             data_root):
    there, here = kafka.connect(), admin.kafka
    there.call("CreateAcls", 3, Creations=[acl("ann", "Read", "topic", "orders")])
    there.call("CreateTopics", 7, timeoutMs=60000, Topics=[{
        "Name": "orders", "NumPartitions": 2, "ReplicationFactor": 1,
        "Configs": [{"Name": "retention.ms", "Value": "123456789"}]}])
    sent = [{"key": f"k{i}", "value": f"v{i}", "timestamp": 1700000000000 + i,
             "headers": [("h", "x")]} for i in range(300)]
    wait_until(kafka.node,
               lambda: there.produce("orders", batch(*sent), 1)["ErrorCode"] == Errors.NONE)
    there.call("DeleteRecords", 2, TimeoutMs=60000, Topics=[  # so that the offsets differ
        {"Name": "orders", "Partitions": [{"PartitionIndex": 1, "Offset": 100}]}])
    there.call("FindCoordinator", 3, Key="billing")
    wait_until(kafka.node, lambda: commit(there, "billing", {1: 300}) == [Errors.NONE])

    apply_recipe(admin, "mirror-maker-target")
    mirror = start(CONNECT + "mirror.MirrorMaker", mirror_settings(kafka, broker) | {
        "kafka->esker.enabled": "true", "esker->kafka.enabled": "false",
        "esker.offset.flush.interval.ms": 1000, "kafka->esker.topics": "orders",
        "kafka->esker.groups": "billing"})
    wait_until(mirror, lambda: committed_in(here) == 200)
    assert [{"key": r["key"], "value": r["value"], "timestamp": r["timestamp_ms"],
             "headers": list(r["headers"].items())}
            for r in records(client, "orders", 1)] == sent[100:]
    assert client.get("/topics/orders/config").json["retention_ms"] == 123456789
    wait_until(mirror, lambda: records(client, "kafka.checkpoints.internal", encoding="base64"))
    wait_until(mirror, lambda: "User:ann" in readers_of_orders(here))
    mirror.process.terminate()
    mirror.process.wait(PATIENCE_S)
    apply_recipe(admin, "mirror-maker-target", "remove")
    assert client.delete("/topics/orders").status == 200
    move_with_a_mirror(kafka, admin, data_root)

    client.produce("orders", *({"partition": 1, "value": f"new{i}"} for i in range(50)))
    # MirrorMaker's defaults skip this topic and this group, and fail on this record.
    assert here.produce("x.replica", batch("x" * 2000000))["ErrorCode"] == Errors.NONE
    for group in "billing", "connect-sink":
        assert commit(here, group, {1: 350}) == [Errors.NONE]
    lacking = run_script("compare.sh", kafka, broker, data_root)
    assert (lacking.returncode, len(lacking.stdout.splitlines())) == (1, 51)
    apply_recipe(admin, "mirror-maker-source")
    admin.allow("mirror", "All", "topic", "x.replica")
    admin.allow("mirror", "Describe", "group", "connect-sink")
    admin.allow("bob", "Read", "topic", "orders")
    assert run_script("set-start.sh", kafka, broker, data_root).returncode == 0
    mirror = start(CONNECT + "mirror.MirrorMaker", mirror_settings(kafka, broker))
    wait_until(mirror, lambda: committed_in(there) == committed_in(there, "connect-sink") == 350)
    back = there.fetch("orders", 300, 1)["Records"]
    assert sum(head["count"] for head in batches(back)) == 50
    assert re.findall(rb"new\d+", back) == [b"new%d" % i for i in range(50)]
    wait_until(mirror, lambda: run_script("compare.sh", kafka, broker, data_root).returncode == 0)
    wait_until(mirror, lambda: "User:bob" in readers_of_orders(there))


# Streams


def test_a_standby_takes_over_in_a_streams_group(broker, admin, client, start, data_root):
    def start_instance(number):
        return start("Tally", {
            "bootstrap.servers": broker.door("kafka"), "application.id": "tally",
            **login("tally", ""),
            "group.protocol": "streams", "processing.guarantee": "exactly_once_v2",
            "state.dir": data_root / f"state-{number}",
            "application.server": f"localhost:{number}"})

    def has_two_with_standbys():
        group = describe(kafka, "tally", "StreamsGroupDescribe")
        return group["GroupState"] == "Stable" and \
            [bool(m["Assignment"]["StandbyTasks"]) for m in group["Members"]] == [True] * 2

    def vote(instance, total):
        client.produce("votes", *"abcdefgh" * 10)
        wait_until(instance, lambda: {r["key"]: int(r["value"]) for r in records(client, "tallies")}
                            == dict.fromkeys("abcdefgh", total))

    subprocess.run([required("javac"), "-proc:none", "-cp", f"{jars('word_count')}/*", "-d",
                    data_root, DRIVERS / "word_count" / "Tally.java"], check=True)
    kafka = admin.kafka
    apply_recipe(admin, "streams")
    configure(kafka, "tally", streams_num_standby_replicas=1, streams_session_timeout_ms=4000)
    client.create_topic("votes", 4)
    client.create_topic("tallies")
    first = start_instance(1)
    vote(first, 10)
    second = start_instance(2)
    wait_until(second, has_two_with_standbys)
    vote(second, 20)
    first.kill()
    vote(second, 30)

    # The ACLs are what permits the work: the running application is refused without one of them.
    assert broker.events("audit", name="tally", status=403) == []
    assert admin.remove("tallies") == 1
    client.produce("votes", "a")
    broker.wait_for_event("audit", PATIENCE_S, name="tally", status=403, target="tallies")
