# SPDX-License-Identifier: Apache-2.0
"""The two brokers that are compared, set up alike: one node, SASL PLAIN, grants enforced, and the
users "admin", "reader" and "billing". The last two may read no topic at first."""
import contextlib

from harness.kafka import KafkaClient
from harness.kafka_errors import Errors
from harness.kafka_node import PATIENCE_S, KafkaNode
from harness.waiting import attempts


class Side:
    """Has an address, passwords by user, and restart()."""

    lags = False  # a change is seen only some time after its answer

    def connect(self, user="admin"):
        client = KafkaClient(self.address)
        if user:
            client.call("SaslHandshake", 1, Mechanism="PLAIN")
            token = f"\0{user}\0{self.passwords[user]}"
            assert client.call("SaslAuthenticate", 2, AuthBytes=token)["ErrorCode"] == Errors.NONE
        return client


class Esker(Side):
    def __init__(self, make_broker, *options):
        self.broker = make_broker("--auth", "required", "--group-initial-delay", "0ms", *options)
        self.restart = self.broker.restart
        grants = [{"action": "read", "topic_prefix": "nothing"}]
        self.passwords = {"admin": self.broker.bootstrap_key()}
        for name in ("reader", "billing"):
            key = self.broker.admin().post("/admin/keys", {"name": name, "acls": grants})
            self.passwords[name] = key.json["secret"]

    @property
    def address(self):
        return self.broker.door("kafka")


PROPERTIES = {
    "sasl.enabled.mechanisms": "PLAIN",
    "sasl.mechanism.inter.broker.protocol": "PLAIN",
    "listener.name.sasl_plaintext.plain.sasl.jaas.config":
        "org.apache.kafka.common.security.plain.PlainLoginModule required username=admin "
        "password=one user_admin=one user_reader=two user_billing=three;",
    "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
    "super.users": "User:admin;User:ANONYMOUS",
    "log.initial.task.delay.ms": 3600000,  # retention would drop records of a fixed date
    "log.cleaner.dedupe.buffer.size": 4 << 20,
    "transaction.state.log.num.partitions": 1,
    "transaction.abort.timed.out.transaction.cleanup.interval.ms": 200,
    "offsets.topic.num.partitions": 1,
    "share.coordinator.state.topic.num.partitions": 1,
    "group.initial.rebalance.delay.ms": 0,
}


class Kafka(Side):
    """From a folder of jars; runs from start() to close()."""

    lags = True

    def __init__(self, jars, folder):
        java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m",
                "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{jars}/*"]
        self.node = KafkaNode(java, folder / "kafka", ["SASL_PLAINTEXT"])
        self.node.format(PROPERTIES)
        self.address, self.close = self.node.door("kafka"), self.node.close
        self.passwords = {"admin": "one", "reader": "two", "billing": "three"}

    def start(self):
        self.node.start()
        for _ in attempts(f"Kafka's start; see {self.node.log_path}", PATIENCE_S):
            self.node.check_running()
            with contextlib.suppress(OSError):
                return self.connect().close()

    def restart(self):
        self.node.stop()
        self.start()
