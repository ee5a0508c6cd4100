# SPDX-License-Identifier: Apache-2.0
"""One or three nodes of Esker or Kafka with default timeouts, whose ports survive a restart."""
import contextlib
import time
from typing import Any

from peers import brokers

PARTITIONS = 3
SETTLE_S_MAX = 180
KAFKA = brokers.Build("Kafka", None, [brokers.NO_OPTIMIZER], is_kafka=True)


class Site:
    """The nodes listen on the loopback."""

    def __init__(self, run: Any, build: brokers.Build) -> None:
        self.run, self.build, self.name = run, build, build.name
        self.nodes: list[Any] = []
        self.client_wrapper: list[str] = []  # The prefix of a client's command.
        self.stack = contextlib.ExitStack()

    def start_nodes(self, size: int) -> None:
        self.nodes = self.stack.enter_context(
            brokers.started(self.run, self.build, brokers.Setup(nodes=size))).nodes

    def launch(self, node: Any) -> None:
        node.start()

    def addresses(self, protocol: str) -> list[str]:
        """Returns each node's listener for "kafka", "http" or "binary"."""
        return [node.door(protocol) for node in self.nodes]

    def call(self, api: str, version: int, **fields: object) -> Any:
        return brokers.call(self.addresses("kafka")[0], api, version, **fields)

    def start(self, size: int, topics: list[str]) -> None:
        self.start_nodes(size)
        self.settle()
        self.create_topics(topics, PARTITIONS)

    def create_topics(self, topics: list[str], partitions: int) -> None:
        created = self.call("CreateTopics", 7, timeoutMs=60000, Topics=[
            {"Name": name, "NumPartitions": partitions, "ReplicationFactor": len(self.nodes)}
            for name in topics])
        if any(topic["ErrorCode"] for topic in created["Topics"]):
            raise RuntimeError(f"{self.name} did not create the topics: {created}")
        self.settle()

    def is_settled(self) -> bool:
        if self.build.is_kafka:  # Kafka itself moves leaderships back only every five minutes.
            self.call("ElectLeaders", 2, TopicPartitions=None)
        metadata = self.call("Metadata", 9, Topics=None)
        return len(metadata["Brokers"]) == len(self.nodes) and all(
            len(row["IsrNodes"]) == len(self.nodes) and row["LeaderId"] == row["ReplicaNodes"][0]
            for topic in metadata["Topics"] for row in topic["Partitions"])

    def settle(self) -> None:
        """Waits until all replicas are in sync, and the preferred ones lead."""
        def has_settled() -> bool:
            try:
                return self.is_settled()
            except OSError:
                return False

        deadline = time.monotonic() + SETTLE_S_MAX
        while not has_settled():
            if time.monotonic() > deadline or any(node.process.poll() for node in self.nodes):
                raise RuntimeError(f"a node of {self.name} has exited, or does not lead again")
            time.sleep(0.5)

    def close(self) -> None:
        self.stack.close()
