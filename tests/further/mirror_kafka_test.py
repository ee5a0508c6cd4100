# SPDX-License-Identifier: Apache-2.0
"""Mirrors of real Kafka clusters: two nodes of Kafka 4.4, and one node of Kafka 3.5."""
import collections
import contextlib
import itertools
import random
import subprocess
import threading

import pytest

from further.kafka_exactly_once_test import counts_until, word_count
from harness.access import DENY, Admin, acl
from harness.certificates import Authority
from harness.kafka import batch, records_of
from harness.kafka_cluster import (
    PASSWORD,
    PATIENCE_S,
    KafkaCluster,
    keystore,
    openssl,
    stored_batches,
)
from harness.kafka_errors import Errors
from harness.logins import set_password
from harness.members import commit, committed
from harness.mirrors import Mirror, allow_addresses, by_kind
from harness.waiting import attempts, until
from interop.clients import JAVA, driver, jars
from interop.trials import PARTITIONS, Member

CLIENTS = ["java", "confluent-kafka", "kafka-go", "kafkajs"]
LOAD_RECORDS_MAX = 90000


@pytest.fixture(scope="module", params=[("java", 2), ("kafka3", 1)], ids=["kafka4", "kafka3"])
def kafka(request, tmp_path_factory):
    project, size = request.param
    with KafkaCluster() as cluster:
        java = [*JAVA, "-Xms256m", "-cp", f"{jars(project)}/*"]
        yield cluster.start(java, tmp_path_factory.mktemp("kafka"), size)


def commit_on(kafka, group, topic, offsets):
    kafka.call("FindCoordinator", 3, Key=group)
    kafka.ask(lambda node: commit(node, group, offsets, 8, topic), lambda codes: not any(codes))


def committed_on(kafka, group):
    topics = kafka.call("OffsetFetch", 7, GroupId=group, Topics=None)["Topics"]
    return {row["PartitionIndex"]: row["CommittedOffset"]
            for topic in topics for row in topic["Partitions"]}


def test_what_mirror_maker_loses_is_copied(kafka, broker, client):
    kafka.create_topic("large", max_message_bytes=3000000)
    kafka.create_topic("x.replica", 2, message_timestamp_type="LogAppendTime")
    kafka.create_topic("latest", cleanup_policy="compact", segment_ms=1,
                       min_cleanable_dirty_ratio=0)
    for value in "first", "x" * 2000000, "third":
        kafka.produce("large", batch(value))
    for partition, _ in itertools.product(range(2), range(10)):
        kafka.produce("x.replica", batch(*map(str, range(100))), partition)
    commit_on(kafka, "connect-sink", "x.replica", {0: 500, 1: 500})
    for i, keys in enumerate(["aa", "abc", "cc", "acd", "e"]):
        kafka.produce("latest", batch(*({"key": key, "value": ""} for key in keys),
                                      timestamp=1700000000000 + 1000 * i))
    until(lambda: [record["offset"] for record in records_of(
        b"".join(stored_batches(kafka, "latest")))] == [3, 7, 8, 9, 10], "Kafka's compaction")

    broker.esk("mirror", "create", "prod", "--from", kafka.servers())
    broker.esk("mirror", "status", "prod", "--wait")
    broker.esk("mirror", "verify", "prod")
    broker.esk("mirror", "promote", "prod")
    for partition in ("large", 0), ("x.replica", 0), ("x.replica", 1), ("latest", 0):
        assert stored_batches(broker.kafka(), *partition) == stored_batches(kafka, *partition)
    assert committed(broker.kafka(), "connect-sink") == {("x.replica", p): 500 for p in range(2)}
    [result] = broker.kafka().call("DescribeConfigs", 4, Resources=[{
        "ResourceType": 2, "ResourceName": "x.replica", "ConfigurationKeys": None}])["Results"]
    settings = {row["Name"]: row["Value"] for row in result["Configs"]}
    assert (settings["message.timestamp.type"], settings["retention.ms"]) == ("LogAppendTime", "-1")
    assert all("'latest'" in text for text in client.get("/admin/mirrors/prod").json["warnings"])


def test_a_topic_that_kafka_creates_anew_fails_alone(kafka, client):
    for topic in "again", "steady":
        kafka.create_topic(topic)
        kafka.produce(topic, batch("old"))
    mirror = Mirror(client, kafka.servers(), topics=["again", "steady"])
    mirror.await_copy("again", [1])
    kafka.call("DeleteTopics", 5, TopicNames=["again"], TimeoutMs=60000)
    kafka.create_topic("again")
    until(lambda: kafka.ends("again", 1) == [0])
    for topic in "again", "again", "steady":
        kafka.produce(topic, batch("new"))
    mirror.await_copy("steady", [2])
    mirror.wait_until(lambda status: {row["topic"]: row["state"] for row in status["partitions"]}
                      == {"again": "failed", "steady": "following"})
    assert client.values("again") == ["old"]
    assert mirror.act("promote").status == 409


def test_a_quota_on_the_source_only_slows_the_copy(kafka, client):
    def set_quota(**change):
        kafka.call("AlterClientQuotas", 1, Entries=[{
            "Entity": [{"EntityType": "client-id", "EntityName": "esker-mirror"}],
            "Ops": [{"Key": "consumer_byte_rate", **change}]}])

    set_quota(Value=50000)
    kafka.create_topic("slow")
    for _ in range(8):
        kafka.produce("slow", batch("x" * 10000))
    try:
        status = Mirror(client, kafka.servers(), topics=["slow"]).await_copy("slow", [8])
    finally:
        set_quota(Remove=True)
    assert status["partitions"][0]["error"] is None


# TLS, SASL and ACLs


def write_credentials(path, settings):
    path.write_text("".join(f"{name}={value}\n" for name, value in settings.items()))


def sasl(kafka, mechanism, user, password):
    return {"security.protocol": "SASL_SSL", "ssl.ca.location": kafka.authority.certificate,
            "sasl.mechanism": mechanism, "sasl.username": user, "sasl.password": password}


def test_every_login_works_with_the_documented_rights(kafka, make_broker, tmp_path):
    pair = kafka.authority.client("reader")
    openssl("pkcs8", "-topk8", "-in", pair.key, "-passout", "pass:of-key",
            "-out", tmp_path / "client.key")
    tls = {"security.protocol": "SSL", "ssl.ca.location": kafka.authority.certificate}
    logins = {
        "plain": sasl(kafka, "PLAIN", "plain", PASSWORD),
        "scram256": sasl(kafka, "SCRAM-SHA-256", "a=b,c", "pässword"),
        "scram512": sasl(kafka, "SCRAM-SHA-512", "a=b,c", "pässword"),
        "pem": tls | {"ssl.certificate.location": pair.certificate,
                      "ssl.key.location": "client.key", "ssl.key.password": "of-key"},
        "pkcs12": tls | {"ssl.keystore.location": keystore(pair, "of-store"),
                         "ssl.keystore.password": "of-store"}}
    with kafka.nodes[0].connect() as node:
        for bits in 256, 512:
            set_password(node, "a=b,c", "pässword", bits)
    kafka.call("CreateAcls", 2, Creations=[
        acl("ann", "Read", "topic", "p*"), acl("ann", "Read", "topic", "pem", permission=DENY),
        *(acl(user, *right) for user in ("plain", "a=b,c", "CN=reader") for right in (
            ("Read", "topic", "*"), ("DescribeConfigs", "topic", "*"), ("Describe", "group", "*"),
            ("Describe",)))])
    broker = make_broker("--auth", "required", "--mirror-credentials", str(tmp_path))
    admin, mirrors = Admin(broker), {}
    for name, settings in logins.items():
        kafka.create_topic(name)
        kafka.produce(name, batch(name, "x" * 100000))
        commit_on(kafka, name, name, {0: 1})
        write_credentials(tmp_path / name, settings)
        allow_addresses(tmp_path / name, kafka.servers(settings["security.protocol"]))
        mirrors[name] = Mirror(admin.http, kafka.servers(settings["security.protocol"]), name,
                               topics=[name], credentials=name, acls=name == "plain")
    mirrors["plain"].await_warning("user 'ann' has ACLs but cannot log in here")
    for name, mirror in mirrors.items():
        mirror.await_copy(name, [2])
        mirror.promote()
        assert admin.http.values(name) == [name, "x" * 100000]
        assert committed(admin.kafka, name) == {(name, 0): 1}
    ann = admin.add_user("ann")
    assert [ann.kafka.fetch(topic)["ErrorCode"] for topic in ("plain", "pem", "scram256")] == [
        Errors.NONE, Errors.TOPIC_AUTHORIZATION_FAILED, Errors.TOPIC_AUTHORIZATION_FAILED]


def test_a_refused_connection_is_explained_without_secrets(kafka, make_broker, tmp_path):
    right = sasl(kafka, "PLAIN", "plain", PASSWORD)
    tls = {"security.protocol": "SSL", "ssl.ca.location": kafka.authority.certificate}
    cases = [
        ("SASL_SSL", right | {"sasl.password": PASSWORD + "!"}, "SASL_AUTHENTICATION_FAILED"),
        ("SASL_SSL", right | {"sasl.mechanism": "SCRAM-SHA-512"}, "SASL_AUTHENTICATION_FAILED"),
        ("SASL_SSL", right | {"ssl.ca.location": Authority(tmp_path, "other").certificate},
         "issuer is unknown"),
        ("SASL_SSL", tls, "needs a login"),
        ("SSL", tls, "client certificate"),
        ("SSL", {"security.protocol": "PLAINTEXT"}, "protocol"),
        ("PLAINTEXT", right, "has TLS"),
        ("PLAINTEXT", right | {"security.protocol": "SASL_PLAINTEXT"}, "security.protocol")]
    broker = make_broker("--mirror-credentials", str(tmp_path), "--log-level", "debug")
    for number, (listener, settings, words) in enumerate(cases):
        name = f"case{number}"
        write_credentials(tmp_path / name, settings)
        allow_addresses(tmp_path / name, kafka.servers(listener))
        mirror = Mirror(broker.client(), kafka.servers(listener), name, credentials=name)
        assert PASSWORD not in str(mirror.await_warning(words))
    assert PASSWORD not in broker.log_text()


# The whole move


@contextlib.contextmanager
def load(kafka):
    """librdkafka produces to "orders" meanwhile."""
    def feed():
        for first, _ in zip(range(0, LOAD_RECORDS_MAX, 10), attempts(timeout_s=900), strict=False):
            if ends.is_set():
                break
            producer.stdin.writelines(f"k{i} v{i}\n" for i in range(first, first + 10))
            producer.stdin.flush()
        producer.stdin.close()

    ends, feeder = threading.Event(), threading.Thread(target=feed)
    command = [*driver("confluent-kafka"), kafka.servers(), "produce", "orders", "gzip"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, text=True) as producer:
        feeder.start()
        try:
            yield
            ends.set()
            assert producer.wait(PATIENCE_S) == 0
        finally:
            ends.set()
            feeder.join()
            producer.kill()


def order(value):
    return {"key": "k", "value": value, "headers": [("codec", "gzip")]}


def consume_a_part(kafka, count):
    """Each client reads and commits the first records itself, with Kafka's leader epochs."""
    for partition in range(PARTITIONS):
        kafka.produce("orders", batch(*[order("read")] * count), partition)
    with contextlib.ExitStack() as stack:
        for member in [stack.enter_context(Member(name, kafka, name)) for name in CLIENTS]:
            member.wait_until(lambda name=member.name: committed_on(kafka, name)
                              == dict.fromkeys(range(PARTITIONS), count))


def kill_nodes_on_both_sides(kafka, cluster, mirror, say):
    def await_progress():
        say()
        mirror.client = cluster.running[0].client()
        mirror.await_copy("orders", [end + 10 for end in kafka.ends("orders", PARTITIONS)])

    await_progress()
    kafka.nodes[-1].kill9()
    victim = cluster.leader(None)
    victim.kill9()
    if len(kafka.nodes) > 1:
        await_progress()
    kafka.nodes[-1].start()
    await_progress()
    victim.start()
    for node in set(cluster) - {victim}:
        node.kill9()
        await_progress()
        node.start()
    kafka.settle().call("ElectLeaders", 2, TopicPartitions=None)
    await_progress()
    cluster.settle()


def abort_open_transactions(kafka):
    names = set()
    for node in kafka.nodes:
        with node.connect() as connection:
            listed = connection.call("ListTransactions", 0, StateFilters=["Ongoing"])
        names |= {row["TransactionalId"] for row in listed["TransactionStates"]}
    assert names
    for name in names:
        kafka.call("InitProducerId", 4, TransactionalId=name, TransactionTimeoutMs=60000)


def test_applications_continue_exactly_after_a_copy_under_kills(kafka, make_cluster, tmp_path):
    said, chance = collections.Counter(), random.Random(1)

    def say(*more):
        lines = [" ".join(chance.choices("abcdefghijklmnop", k=10)) for _ in range(20)] + [*more]
        said.update(" ".join(lines).split())
        kafka.produce("lines", batch(*lines), chance.randrange(3))

    def is_complete(counts):
        return all(len(counts[word]) >= count for word, count in said.items())

    for topic in ("orders", PARTITIONS), ("lines", 3), ("counts", 1):
        kafka.create_topic(*topic)
    consume_a_part(kafka, 25)
    cluster = make_cluster(3, "--group-min-session-timeout", "3s", "--group-initial-delay", "0ms")
    mirror = Mirror(cluster[1].client(), kafka.servers(), timeout_s=PATIENCE_S,
                    topics=["orders", "lines", "counts", "word-count-.*"])
    with word_count(kafka.servers(), tmp_path, "halt"):
        say()
        mirror.await_copy("counts", [1])
        with load(kafka):
            kill_nodes_on_both_sides(kafka, cluster, mirror, say)
        counts_until(cluster[1], is_complete)
        say("halt")
        until(lambda: b"halt" in b"".join(stored_batches(kafka, "counts")), timeout_s=PATIENCE_S)
    abort_open_transactions(kafka)
    say()

    # The killed application remains a member on Kafka until its session times out.
    until(lambda: "error" not in by_kind(mirror.promote(dry_run=True)), timeout_s=PATIENCE_S)
    mirror.promote()
    cluster[2].esk("mirror", "verify", "prod")
    assert stored_batches(cluster.leader("counts").kafka(), "counts") == \
        stored_batches(kafka, "counts")
    expected = []
    for partition in range(PARTITIONS):
        leader = cluster.leader("orders", partition).kafka()
        assert leader.produce("orders", batch(order("new")), partition)["ErrorCode"] == Errors.NONE
        stored = stored_batches(leader, "orders", partition)
        assert stored[:-1] == stored_batches(kafka, "orders", partition)
        expected += [f"{partition} {offset} {record['timestamp']} {record['key'].decode()} "
                     f"{record['value'].decode()} codec=gzip"
                     for offset, record in enumerate(records_of(b"".join(stored)))][25:]
    with contextlib.ExitStack() as stack:
        for member in [stack.enter_context(Member(name, cluster[3], name)) for name in CLIENTS]:
            assert member.read(len(expected)) == expected, member.name
    with word_count(cluster[1].door("kafka"), tmp_path, "never"):
        counts = counts_until(cluster[1], is_complete)
    assert counts == {word: list(range(1, count + 1)) for word, count in said.items()}
