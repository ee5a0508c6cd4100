# SPDX-License-Identifier: Apache-2.0
"""The move of docs/guides/moving-from-kafka.md in three stages, from two nodes of Kafka 4.4 to
three of Esker. The mirror logs in with OAUTHBEARER, and an Esker broker is the old registry."""
import base64
import collections
import contextlib
import json

import pytest

from further.mirror_kafka_test import commit_on, write_credentials
from harness import oidc
from harness.access import ANY, DENY, Admin, acl
from harness.kafka import batch, records_of
from harness.kafka_cluster import PATIENCE_S, SECURITY, KafkaCluster
from harness.kafka_errors import Errors
from harness.members import Member, assignment
from harness.mirrors import Mirror, by_kind
from harness.waiting import until
from interop.clients import JAVA, jars

ORDERS, INVOICES, OPEN = TOPICS = "shop.orders", "shop.invoices", "open"
PROPERTIES = {
    "allow.everyone.if.no.acl.found": "true", "sasl.enabled.mechanisms": "OAUTHBEARER",
    "listener.name.sasl_ssl.oauthbearer.sasl.jaas.config":
        f'{SECURITY}oauthbearer.OAuthBearerLoginModule required unsecuredLoginStringClaim_sub="x";'}


@pytest.fixture
def kafka(tmp_path):
    with KafkaCluster() as cluster:
        yield cluster.start([*JAVA, "-Xms256m", "-cp", f"{jars()}/*"], tmp_path, 2, PROPERTIES)


@pytest.fixture
def provider(kafka, tmp_path):
    """Kafka's default validator takes unsigned tokens."""
    with oidc.Provider() as made:
        made.authorization = "Basic " + base64.b64encode(b"mirror:secret").decode()
        made.grant = {"access_token": f"{oidc.encode({'alg': 'none'})}."
                                      f"{oidc.encode(oidc.claims('mirror'))}."}
        write_credentials(tmp_path / "reader", {
            "bootstrap.servers": kafka.servers("SASL_SSL"),
            "security.protocol": "SASL_SSL", "ssl.ca.location": kafka.authority.certificate,
            "sasl.mechanism": "OAUTHBEARER", "sasl.oauthbearer.token.endpoint.url": made.url,
            "sasl.oauthbearer.client.id": "mirror", "sasl.oauthbearer.client.secret": "secret"})
        yield made


class Move:
    """A producer for each topic, and the group `billing`, on whichever side has the topic."""

    def __init__(self, kafka, registry, cluster):
        self.kafka, self.registry, self.cluster = kafka, registry, cluster
        self.moved, self.schemas, self.ids = set(), {}, {}
        self.written, self.read = collections.defaultdict(list), collections.defaultdict(list)
        admin = Admin(cluster[1], cluster.admin_key)
        self.secrets = {name: admin.add_user(name).secret for name in ("shop", "billing", "former")}
        self.mirror = Mirror(admin.http, kafka.servers("SASL_SSL"), timeout_s=PATIENCE_S, acls=True,
                             credentials="reader", schema_registry=registry.url)

    def http(self, user=None):
        return self.cluster.running[0].client(key=self.secrets.get(user, self.cluster.admin_key))

    def esk(self, *arguments):
        return self.cluster.running[0].esk("--key", self.cluster.admin_key, *arguments,
                                           check=False, timeout_s=PATIENCE_S)

    def evolve(self, topic):
        fields = [{"name": f"f{n}", "type": "int", "default": 0} for n in range(len(self.schemas))]
        text = json.dumps({"type": "record", "name": "Event", "fields": fields})
        registry = self.http() if topic in self.moved else self.registry.client()
        self.ids[topic] = registry.post(f"/subjects/{topic}-value/versions",
                                        {"schema": text}).json["id"]
        self.schemas[self.ids[topic]] = text

    def produce(self, topic):
        values = [f"{self.ids[topic]}:{len(self.written[topic]) + n}" for n in range(3)]
        self.written[topic] += values
        if topic in self.moved:
            self.http("shop").produce(topic, *values)
        else:
            self.kafka.produce(topic, batch(*values))

    def consume(self, topic):
        """Reads one record from the committed offset, and commits it."""
        if topic in self.moved:
            http = self.http("billing")
            offset = http.get("/groups/billing/offsets").json["offsets"][topic]["0"]
            self.read[topic].append(http.consume(topic, 0, offset)["records"][0]["value"])
            assert http.post("/groups/billing/commit", {
                "topic": topic, "partition": 0, "offset": offset + 1}).status == 200
        else:
            offset = len(self.read[topic])
            # A follower may answer, and its high watermark lags.
            self.read[topic] += until(lambda: [record["value"].decode() for record in records_of(
                self.kafka.fetch(topic, offset)["Records"]) if record["offset"] == offset],
                timeout_s=PATIENCE_S)
            commit_on(self.kafka, "billing", topic, {0: offset + 1})

    def work(self):
        for topic in TOPICS:
            self.evolve(topic)
            self.produce(topic)
            self.consume(topic)

    def promote(self, topic):
        self.mirror.client = self.http()
        until(lambda: self.mirror.act("promote", topics=[topic]).status == 200,
              lambda: self.esk("mirror", "promote", "prod", topic, "--dry-run"), PATIENCE_S)
        self.moved.add(topic)

    def readable(self, user):
        self.mirror.client = self.http()
        self.mirror.refresh()
        return {topic for topic in TOPICS if self.http(user).get(
            f"/topics/{topic}/consume?partition=0&offset=0").status == 200}

    def await_acls(self, user, count):
        """Kafka's brokers learn of a change one by one."""
        for node in self.kafka.nodes:
            with node.connect() as connection:
                until(lambda c=connection: count == sum(len(row["Acls"]) for row in c.call(
                    "DescribeAcls", 3, **of_user(user))["Resources"]))


def of_user(user):
    return {"ResourceTypeFilter": ANY, "ResourceNameFilter": None, "PatternTypeFilter": ANY,
            "PrincipalFilter": f"User:{user}", "HostFilter": None, "Operation": ANY,
            "PermissionType": ANY}


@contextlib.contextmanager
def live_member(kafka, group, topic):
    coordinator = kafka.call("FindCoordinator", 3, Key=group)["NodeId"]
    with kafka.nodes[coordinator - 1].connect() as connection:
        member = Member(connection, group, SessionTimeoutMs=600000)
        until(lambda: member.join()["ErrorCode"] == Errors.NONE, timeout_s=PATIENCE_S)
        assert member.sync({member.id: assignment(**{topic: [0]})})["ErrorCode"] == Errors.NONE
        yield
        member.leave()


@contextlib.contextmanager
def live_member_of_the_new_protocol(kafka, group, topic):
    kafka.call("FindCoordinator", 3, Key=group)
    fields = {"GroupId": group, "MemberId": "AAAAAAAAAAAAAAAAAAAAAQ", "RebalanceTimeoutMs": 60000,
              "SubscribedTopicNames": [topic], "TopicPartitions": []}
    kafka.call("ConsumerGroupHeartbeat", 1, MemberEpoch=0, **fields)
    yield
    kafka.ask(lambda node: node.call("ConsumerGroupHeartbeat", 1, MemberEpoch=-1, **fields),
              lambda response: response["ErrorCode"] in (Errors.NONE, Errors.UNKNOWN_MEMBER_ID))


def test_a_move_in_three_stages_loses_nothing_and_widens_no_right(kafka, provider, broker,
                                                                  make_cluster, tmp_path):
    for topic in TOPICS:
        kafka.create_topic(topic)
    kafka.call("CreateAcls", 2, Creations=[
        acl("shop", "Write", "topic", "shop.*"), acl("billing", "Read", "group", "billing"),
        acl("mirror", "Describe", "group", "billing"),
        acl("mirror", "DescribeConfigs", "topic", "shop.*"),
        *(acl(user, "Read", "topic", "shop.*") for user in ("mirror", "billing", "former"))])
    cluster = make_cluster(3, "--auth", "required", "--mirror-credentials", str(tmp_path))
    move = Move(kafka, broker, cluster)
    move.await_acls("former", 1)
    move.work()
    for topic in TOPICS:
        move.mirror.await_copy(topic, [3])

    # The first stage. The group keeps a member on Kafka for its other topic.
    with live_member_of_the_new_protocol(kafka, "audit", ORDERS):
        rehearsal = move.esk("mirror", "promote", "prod", ORDERS, "--dry-run")
        assert rehearsal.returncode == 1 and "group 'audit' still consumes" in rehearsal.stdout
    with live_member(kafka, "billing", INVOICES):
        move.promote(ORDERS)
        assert "group 'billing' still consumes" in move.mirror.act("promote",
                                                                   topics=[INVOICES]).error
    kafka.call("CreateAcls", 2, Creations=[acl("*", "Write", "topic", ORDERS, permission=DENY)])
    kafka.call("DeleteAcls", 2, Filters=[of_user("former")])
    move.await_acls("*", 1)
    move.await_acls("former", 0)
    assert move.readable("former") == {ORDERS}
    for query in "", "?permanent=true":
        assert broker.client().delete(f"/subjects/{ORDERS}-value{query}").status == 200
    move.work()

    # The second stage, with a node down on each side.
    victim = cluster.leader(None)
    victim.kill9()
    kafka.nodes[1].kill9()
    kafka.settle()
    cluster.settle()
    move.work()
    move.promote(INVOICES)
    kafka.nodes[1].start()
    victim.start()
    kafka.settle()
    cluster.settle()
    kafka.call("DeleteAcls", 2, Filters=[of_user("shop")])
    move.await_acls("shop", 0)
    assert move.readable("billing") == {ORDERS, INVOICES}
    move.work()

    # The third stage has a topic that Kafka opens to everybody.
    [warning] = by_kind(move.mirror.promote(OPEN, dry_run=True))["no_acl"]
    assert move.esk(*warning.split("run: esk ")[1].replace("'", "").split()).returncode == 0
    move.promote(OPEN)
    kafka.call("DeleteAcls", 2, Filters=[of_user("billing")])
    kafka.create_topic("late")
    move.await_acls("billing", 0)
    for node in cluster:
        node.kill9()
    for node in cluster:
        node.start(ready=False)
    for node in cluster:
        node.wait_ready()
    cluster.settle()
    assert (move.readable("billing"), move.readable("former")) == (set(TOPICS), {ORDERS, OPEN})
    assert move.http().get("/topics/late").status == 404
    move.work()

    for topic in TOPICS:
        while len(move.read[topic]) < len(move.written[topic]):
            move.consume(topic)
    assert move.read == move.written
    for number, text in move.schemas.items():
        assert move.http("billing").get(f"/schemas/ids/{number}").json["schema"] == text
    assert move.esk("mirror", "verify", "prod").returncode == 0
    assert set(provider.forms) == {"grant_type=client_credentials"}
