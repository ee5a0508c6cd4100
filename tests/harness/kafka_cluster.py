# SPDX-License-Identifier: Apache-2.0
"""Real Kafka brokers as the source of a mirror. The first node is also the only controller.

Each node has three listeners: PLAINTEXT, whose clients may do everything, SASL_SSL, and SSL, which
requires a client certificate. The last two advertise the name localhost.
"""
import contextlib
import subprocess

from harness.certificates import Authority
from harness.kafka import batches
from harness.kafka_errors import Errors
from harness.kafka_node import PATIENCE_S, KafkaNode
from harness.registries import required
from harness.waiting import attempts

LISTENERS = "PLAINTEXT", "SASL_SSL", "SSL"
PASSWORD = "password-of-plain"
SECURITY = "org.apache.kafka.common.security."


def openssl(*arguments):
    """A key that certtool encrypts takes a second to open."""
    subprocess.run([required("openssl"), *arguments], check=True)


def keystore(pair, password):
    """Returns a PKCS #12 file with the pair."""
    path = pair.key.with_suffix(".p12")
    openssl("pkcs12", "-export", "-inkey", pair.key, "-in", pair.certificate, "-out", path,
            "-passout", f"pass:{password}")
    return path


class KafkaCluster(contextlib.ExitStack):
    """`java` is the command that runs a class of Kafka's jars."""

    def start(self, java, folder, size, more_properties=()):
        self.authority = Authority(folder / "tls")
        self.keystore = keystore(self.authority.server(), PASSWORD)
        self.nodes = [self.enter_context(KafkaNode(java, folder / f"node-{n + 1}", LISTENERS))
                      for n in range(size)]
        for number, node in enumerate(self.nodes, start=1):
            node.format(self.properties() | dict(more_properties), number,
                        [self.nodes[0].addresses["CONTROLLER"]], size)
            node.start()
        return self.settle()

    def properties(self):
        sasl = "listener.name.sasl_ssl."
        return {
            "ssl.keystore.type": "PKCS12", "ssl.keystore.location": self.keystore,
            "ssl.keystore.password": PASSWORD, "listener.name.ssl.ssl.client.auth": "required",
            "ssl.truststore.type": "PEM", "ssl.truststore.location": self.authority.certificate,
            "sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
            f"{sasl}plain.sasl.jaas.config":
                f'{SECURITY}plain.PlainLoginModule required user_plain="{PASSWORD}";',
            **{f"{sasl}scram-sha-{bits}.sasl.jaas.config":
               f"{SECURITY}scram.ScramLoginModule required;" for bits in (256, 512)},
            "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
            "super.users": "User:ANONYMOUS", "num.network.threads": 1, "quota.window.num": 2,
            "broker.heartbeat.interval.ms": 500, "broker.session.timeout.ms": 4000,
            "default.replication.factor": len(self.nodes), "log.retention.ms": -1,
            "log.cleaner.backoff.ms": 200, "log.cleaner.dedupe.buffer.size": 4 << 20,
            "transaction.state.log.min.isr": 1, "transaction.state.log.num.partitions": 1,
            "offsets.topic.num.partitions": 2, "group.initial.rebalance.delay.ms": 0,
            "group.min.session.timeout.ms": 3000,
        }

    def servers(self, listener="PLAINTEXT"):
        return ",".join(node.addresses[listener] for node in self.nodes)

    def door(self, _):
        """As for a Broker, so that the clients' drivers can use either."""
        return self.nodes[0].addresses["PLAINTEXT"]

    def ask(self, request, succeeded=lambda response: not response.get("ErrorCode")):
        """Calls request(connection) on each node in turn, until its result has succeeded."""
        results = {}
        for _ in attempts(lambda: f"success, but got {results}", PATIENCE_S):
            for node in filter(lambda node: node.process, self.nodes):
                with contextlib.suppress(ConnectionError), node.connect() as kafka:
                    results[node] = request(kafka)
                    if succeeded(results[node]):
                        return results[node]

    def call(self, api, version, **fields):
        return self.ask(lambda kafka: kafka.call(api, version, **fields))

    def settle(self):
        """Waits until the running nodes, and only those, are in sync."""
        size = sum(node.process is not None for node in self.nodes)
        self.ask(lambda kafka: kafka.call("Metadata", 9, Topics=None), lambda metadata: (
            len(metadata["Brokers"]) == size
            and all(len(partition["IsrNodes"]) == size and partition["LeaderId"] > 0
                    for topic in metadata["Topics"] for partition in topic["Partitions"])))
        return self

    def create_topic(self, name, partitions=1, **config):
        [result] = self.call("CreateTopics", 7, timeoutMs=60000, Topics=[{
            "Name": name, "NumPartitions": partitions, "ReplicationFactor": -1,
            "Configs": [{"Name": key.replace("_", "."), "Value": str(value)}
                        for key, value in config.items()]}])["Topics"]
        assert result["ErrorCode"] == Errors.NONE, result
        self.ends(name, partitions)  # Waits for the leaders.

    def produce(self, topic, data, partition=0):
        self.ask(lambda kafka: kafka.produce(topic, data, partition))

    def fetch(self, topic, offset=0, partition=0):
        return self.ask(lambda kafka: kafka.fetch(topic, offset, partition))

    def ends(self, topic, partitions):
        return [self.fetch(topic, 0, partition)["HighWatermark"] for partition in range(partitions)]


def stored_batches(reader, topic, partition=0):
    """The batches of a cluster or a connection, without their leader epochs."""
    found, offset = [], 0
    while offset != (page := reader.fetch(topic, offset, partition))["HighWatermark"]:
        data = page["Records"]
        assert page["ErrorCode"] == Errors.NONE and data, page
        while (size := 12 + int.from_bytes(data[8:12])) <= len(data):
            [head] = batches(data[:size])
            offset = head["base_offset"] + head["last_delta"] + 1
            found.append(data[:12] + bytes(4) + data[16:size])
            data = data[size:]
    return found
