# SPDX-License-Identifier: Apache-2.0
"""The two brokers that are compared, set up alike: one node, SASL PLAIN, grants enforced, and the
users "admin", "reader" and "billing". The last two may read no topic at first."""
import contextlib
import socket
import subprocess

from harness.kafka import KafkaClient
from harness.kafka_errors import Errors
from harness.waiting import attempts

START_S = 180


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


def properties(folder, door, controller):
    return {
        "process.roles": "broker,controller",
        "node.id": 1,
        "controller.quorum.voters": f"1@{controller}",
        "listeners": f"SASL_PLAINTEXT://{door},CONTROLLER://{controller}",
        "controller.listener.names": "CONTROLLER",
        "listener.security.protocol.map": "SASL_PLAINTEXT:SASL_PLAINTEXT,CONTROLLER:PLAINTEXT",
        "inter.broker.listener.name": "SASL_PLAINTEXT",
        "sasl.enabled.mechanisms": "PLAIN",
        "sasl.mechanism.inter.broker.protocol": "PLAIN",
        "listener.name.sasl_plaintext.plain.sasl.jaas.config":
            "org.apache.kafka.common.security.plain.PlainLoginModule required username=admin "
            "password=one user_admin=one user_reader=two user_billing=three;",
        "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        "super.users": "User:admin;User:ANONYMOUS",
        "log.dirs": folder / "data",
        "log.initial.task.delay.ms": 3600000,  # retention would drop records of a fixed date
        "log.cleaner.dedupe.buffer.size": 4 << 20,
        "offsets.topic.replication.factor": 1,
        "transaction.state.log.replication.factor": 1,
        "transaction.state.log.min.isr": 1,
        "transaction.state.log.num.partitions": 1,
        "transaction.abort.timed.out.transaction.cleanup.interval.ms": 200,
        "offsets.topic.num.partitions": 1,
        "share.coordinator.state.topic.replication.factor": 1,
        "share.coordinator.state.topic.min.isr": 1,
        "share.coordinator.state.topic.num.partitions": 1,
        "group.initial.rebalance.delay.ms": 0,
    }


class Kafka(Side):
    """From a folder of jars; runs from start() to close()."""

    lags = True

    def __init__(self, jars, folder):
        with socket.create_server(("127.0.0.1", 0)) as one, \
                socket.create_server(("127.0.0.1", 0)) as other:
            self.address, controller = (f"127.0.0.1:{s.getsockname()[1]}" for s in (one, other))
        self.passwords = {"admin": "one", "reader": "two", "billing": "three"}
        self.path = folder / "server.properties"
        self.path.write_text("".join(
            f"{k}={v}\n" for k, v in properties(folder, self.address, controller).items()))
        self.java = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m",
                     "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn", "-cp", f"{jars}/*"]
        subprocess.run([*self.java, "kafka.tools.StorageTool", "format", "-c", self.path,
                        "-t", "ABEiM0RVZneImaq7zN3u_w"], check=True)

    def start(self):
        with open(self.path.with_name("kafka.log"), "ab") as log:
            self.process = subprocess.Popen([*self.java, "kafka.Kafka", self.path],
                                            stdout=log, stderr=log)
        for _ in attempts(f"Kafka's start; see {log.name}", START_S):
            assert self.process.poll() is None, f"Kafka does not start: see {log.name}"
            with contextlib.suppress(OSError):
                return self.connect().close()

    def restart(self):
        self.process.terminate()
        self.process.wait(START_S)
        self.start()

    def close(self):
        self.process.kill()
        self.process.wait()
