# SPDX-License-Identifier: Apache-2.0
"""Brokers that form a cluster on the loopback. Its nodes are plain Brokers: kill9(), stop() and
start() work on them, and they come back at the same addresses.

    def test_a_record_survives_its_leader(cluster):
        cluster[1].client().create_topic("orders")
        cluster[1].client().produce("orders", "checkout")
        cluster.leader("orders").kill9()
        assert cluster.leader("orders").client().values("orders") == ["checkout"]
"""
import secrets
import socket

from harness.broker import TIMEOUT_S
from harness.http import HttpClient
from harness.waiting import until


class Cluster:
    """cluster[N] is node N. options go to every node."""

    def __init__(self, make_broker, folder, *options):
        self.make_broker = make_broker
        self.options = options
        self.key_file = folder / f"cluster-{secrets.token_hex(4)}.key"
        self.key_file.touch(0o600)
        self.key_file.write_text(secrets.token_hex(32) + "\n")
        self.nodes = {}
        self.admin_key = None  # with --auth required
        self._reserved = []

    def __getitem__(self, node):
        return self.nodes[node]

    def __iter__(self):
        return iter(list(self.nodes.values()))

    @property
    def running(self):
        return [broker for broker in self if broker.running]

    def close(self):
        for held in self._reserved:
            held.close()

    def reserve_address(self):
        """A port that the system gives to nobody else, also while its node is down."""
        held = socket.socket()
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        self._reserved.append(held)
        return f"127.0.0.1:{held.getsockname()[1]}"

    def add(self, *options, program=None, **more):
        """Starts one more node, with .node and .cluster_address. program is another esker than the
        one under test; more is as for make_broker."""
        own = ["--cluster-key", str(self.key_file)]
        for option in ("--cluster-bind", "--bind", "--bind-binary", "--bind-kafka"):
            own += [option, self.reserve_address()]
        if self.running:
            own += ["--join", ",".join(broker.cluster_address for broker in self.running)]
        start = more.pop("start", True)
        broker = self.make_broker("--shards", "3", *own, *self.options, *options, start=False,
                                  **more)
        broker.program = program
        return self.enter(broker.start() if start else broker)

    def enter(self, broker):
        """Takes a started broker as a node, once it is ready."""
        broker.wait_for_event("ready")
        said = broker.wait_for_event("node")
        broker.node, broker.cluster_address = said["node"], said["address"]
        if broker.events("bootstrap-key"):
            self.admin_key = broker.bootstrap_key()
        self.nodes[broker.node] = broker
        return broker

    def get(self, broker, path):
        client = HttpClient(broker.address, TIMEOUT_S, self.admin_key)
        try:
            answer = client.get(path)
        finally:
            client.close()
        assert answer.status == 200, answer
        return answer.json

    until = staticmethod(until)

    def settle(self, timeout_s=TIMEOUT_S):
        """Waits until every running node finds all replicas and leaders where they belong; with a
        node down, until all have noticed and every partition has a leader."""
        views = []

        def is_settled():
            views[:] = [self.get(broker, "/cluster") for broker in self.running]
            running = {view["node"] for view in views}
            for view in views:
                alive = {n["node"] for n in view["nodes"]
                         if n["health"] == "alive" and n["state"] != "joining"}
                counts = view["partitions"]
                is_whole = len(alive) == len(view["nodes"])
                names = counts.keys() - {"total", "held_back"} if is_whole else []
                if alive != running or counts["leaderless"] or any(counts[n] for n in names):
                    return False
            return True

        self.until(is_settled, lambda: views, timeout_s)
        return self

    def replicas(self, topic, partition=0, among=None):
        """The rows of /raft by node. topic: None for the catalogue, "$offsets" for commits."""
        return {
            broker.node: row
            for broker in among or self.running
            for row in self.get(broker, "/raft")["partitions"]
            if row["topic"] == topic and (row["partition"] or 0) == partition
        }

    def leader(self, topic, partition=0, among=None):
        """The broker that leads, waited for. among: those to ask, if some are paused."""

        def find():
            rows = self.replicas(topic, partition, among)
            term = max((row["term"] for row in rows.values()), default=0)
            return [n for n, row in rows.items() if row["role"] == "leader" and row["term"] == term]

        return self[self.until(find, f"a leader of {topic}/{partition}")[0]]
