# SPDX-License-Identifier: Apache-2.0
"""A single broker or a cluster, and the connections of a client that retries as real ones do."""

import collections
import contextlib
import http.client
import ssl

from harness.es01 import Es01Client
from harness.http import HttpClient
from harness.kafka import KafkaClient
from harness.kafka_errors import Errors
from harness.waiting import TIMEOUT_S, attempts, until

GROUP, TRANSACTION = 0, 1
RETRIABLE = {Errors.NOT_LEADER_OR_FOLLOWER, Errors.LEADER_NOT_AVAILABLE, Errors.REQUEST_TIMED_OUT,
             Errors.OFFSET_NOT_AVAILABLE, Errors.NOT_ENOUGH_REPLICAS, Errors.NOT_COORDINATOR,
             Errors.COORDINATOR_NOT_AVAILABLE, Errors.COORDINATOR_LOAD_IN_PROGRESS,
             Errors.CONCURRENT_TRANSACTIONS, Errors.UNKNOWN_TOPIC_OR_PARTITION,
             Errors.UNKNOWN_TOPIC_ID}
RETRIABLE_STATUS = (503, 504)
COUNTED = ("esker_storage_", "esker_cleanup_", "esker_tier_", "esker_mirror_")


def only(response):
    """Returns the part of a response for its only partition, or else the response."""
    lists = [value for value in response.values()
             if isinstance(value, list) and value and isinstance(value[0], dict)]
    if "PartitionErrorCode" in response:
        return {"ErrorCode": response["PartitionErrorCode"]}
    is_leaf = "ErrorCode" in response and {"Index", "PartitionIndex", "Partition"} & {*response}
    return response if is_leaf or not lists else only(lists[0][0])


class Site:
    """With an `authority`, the clients use further listeners with TLS. The harness, esk and mirrors
    use the plain listeners. `paths` counts what the brokers did, also before their restarts."""

    def __init__(self, cluster, is_cluster, authority, paths):
        self.cluster, self.is_cluster, self.paths = cluster, is_cluster, paths
        self.brokers, self.connections, self.leaders, self.topic_ids = [], {}, {}, {}
        self.paused = None
        self.unflushed = set()  # The logs that may have early batches.
        self.tls = authority and ssl.create_default_context(cafile=authority.certificate)
        self.pair = authority and authority.server()

    # --- Brokers ---

    def add(self, **more):
        doors = {door: self.cluster.reserve_address() for door in ("http", "binary", "kafka")}
        options = ["--rack", f"rack-{len(self.brokers)}"] if self.is_cluster else []
        for door, address in doors.items() if self.tls else ():
            files = f"tls-cert={self.pair.certificate},tls-key={self.pair.key}"
            options += ["--listener", f"name=secure-{door},protocol={door},bind={address},{files}"]
        if self.is_cluster:
            broker = self.cluster.add(*options, **more)
        else:
            for option in "--bind", "--bind-binary", "--bind-kafka":
                options += [option, self.cluster.reserve_address()]
            broker = self.cluster.make_broker(*self.cluster.options, *options, **more)
        broker.wait_for_event("ready")
        broker.rack = f"rack-{len(self.brokers)}"
        broker.doors = doors if self.tls else {door: broker.door(door) for door in doors}
        self.brokers.append(broker)

    @property
    def running(self):
        return [broker for broker in self.brokers if broker.running and broker is not self.paused]

    def settle(self):
        """Unlike Cluster.settle, this leaves the balancer to move leaders during later steps."""
        awaited = ["leaderless"] + ["under_replicated", "moving"] * (self.running == self.brokers)

        def is_settled(view):
            alive = [node for node in view["nodes"]
                     if node["health"] == "alive" and node["state"] != "joining"]
            return (len(alive) == len(self.running)
                    and not any(view["partitions"][name] for name in awaited))

        for broker in self.running if self.is_cluster else ():
            until(lambda broker=broker: is_settled(self.call("GET", "/cluster", broker=broker)),
                  lambda broker=broker: self.call("GET", "/cluster", broker=broker))
        self.leaders.clear()

    def count_paths(self, broker):
        lines = self.http(broker).get("/metrics").body.decode().splitlines()
        counts = collections.Counter()
        for line in lines:
            if line.startswith(COUNTED):
                name, value = line.removeprefix("esker_").rsplit(" ", 1)
                counts[name] += float(value)
        counts["journaled_bytes"] = (counts["storage_received_bytes_total"]
                                     - counts["storage_written_once_bytes_total"])
        counts["snapshots_installed"] = len(broker.events("replica-installed"))
        self.paths.update(counts)

    def await_commits(self):
        """A query for the end and a read of the last record wait for the early batches, and must
        see them. Other reads may end before them."""
        while self.unflushed:
            log = self.unflushed.pop()
            last = max(log.end - 1, log.start)
            if log.end % 3 == 0:
                end = self.list_offset(log, -1)["Offset"]
            elif log.end % 3 == 1:
                asked = {"Partition": log.partition, "FetchOffset": last, "PartitionMaxBytes": 1}
                topics = [{"Topic": log.topic, "Partitions": [asked]}]
                end = self.ask(log, "Fetch", 12, ReplicaId=-1, Topics=topics)["HighWatermark"]
            else:
                end = self.call("GET", f"/topics/{log.topic}/consume?partition={log.partition}"
                                       f"&offset={last}&isolation=read_uncommitted"
                                )["high_watermark"]
            assert end >= log.end, f"a read after an acknowledgement ends at {end} in {log}"

    def stop(self, broker, kills=False, counts=True, is_only_failure=False):
        if kills and not is_only_failure:
            self.await_commits()
        if counts:
            self.count_paths(broker)
        code = broker.kill9() if kills else broker.stop()
        assert code == (-9 if kills else 0), broker.log_text()
        self.disconnect(broker)

    def close(self):
        self.unflushed.clear()
        for broker in self.running:
            self.count_paths(broker)
        for broker in self.running:
            self.stop(broker, kills=self.is_cluster, counts=False)

    def raft_row(self, broker, log):
        return next(row for row in self.call("GET", "/raft", broker=broker)["partitions"]
                    if (row["topic"], row["partition"]) == (log.topic, log.partition))

    def folder(self, broker, log):
        return broker.data_dir / "groups" / f"{self.raft_row(broker, log)['group_id']:016x}"

    # --- Connections ---

    def disconnect(self, broker):
        for key in [key for key in self.connections if key[0] is broker]:
            self.connections.pop(key).close()
        self.leaders.clear()

    def connect_kafka(self, broker):
        client = KafkaClient(broker.doors["kafka"], TIMEOUT_S)
        if self.tls:
            client.raw.socket = self.tls.wrap_socket(client.raw.socket, server_hostname="127.0.0.1")
        return client

    def connect_http(self, broker):
        client = HttpClient(broker.doors["http"], TIMEOUT_S)
        if self.tls:
            client.connection = http.client.HTTPSConnection(client.address, timeout=TIMEOUT_S,
                                                            context=self.tls)
        return client

    def connect_es01(self, broker, features=0):
        return Es01Client(broker.doors["binary"], features, timeout=TIMEOUT_S, tls=self.tls)

    def connection(self, broker, connect):
        if (broker, connect) not in self.connections:
            self.connections[broker, connect] = connect(broker)
        return self.connections[broker, connect]

    def kafka(self, broker):
        return self.connection(broker, self.connect_kafka)

    def http(self, broker):
        return self.connection(broker, self.connect_http)

    # --- Requests ---

    def call(self, method, path, body=None, broker=None, may_refuse=None):
        """Repeats an HTTP request while the broker asks for that, and returns the response. Returns
        None for an error that has the words `may_refuse`."""
        answer = None
        for _ in attempts(lambda: f"{method} {path}: {answer}"):  # noqa: B023
            answer = self.http(broker or self.running[0]).request(method, path, body)
            if may_refuse and answer.status in (400, 409) and may_refuse in answer.error:
                return None
            if answer.status not in RETRIABLE_STATUS:
                assert answer.status < 300, (method, path, answer)
                return answer.json

    def node(self, number):
        return next((broker for broker in self.running
                     if not self.is_cluster or broker.node == number), None)

    def find(self, target):
        """Returns the leader of a log or the coordinator of a (kind, name), or None."""
        kafka = self.kafka(self.running[0])
        if isinstance(target, tuple):
            found = kafka.call("FindCoordinator", 3, KeyType=target[0], Key=target[1])
            return None if found["ErrorCode"] else self.node(found["NodeId"])
        [topic] = kafka.call("Metadata", 12, Topics=[{"Name": target.topic}],
                             AllowAutoTopicCreation=False)["Topics"]
        self.topic_ids[target.topic] = topic["TopicId"]
        return next((self.node(row["LeaderId"]) for row in topic["Partitions"]
                     if row["PartitionIndex"] == target.partition), None)

    def leader(self, target):
        for _ in attempts(f"a leader for {target}"):
            with contextlib.suppress(ConnectionError):
                self.leaders[target] = self.leaders.get(target) or self.find(target)
            if self.leaders.get(target):
                return self.leaders[target]
            self.disconnect(self.running[0])

    def try_once(self, target, api, version, **fields):
        """Returns the leader's response, or None if the request must be repeated."""
        broker = self.leader(target)
        try:
            response = self.last_response = only(self.kafka(broker).call(api, version, **fields))
        except ConnectionError:
            assert self.is_cluster and broker.running, broker.log_text()
            self.disconnect(broker)
            return None
        if response["ErrorCode"] in RETRIABLE:
            self.leaders.clear()
            return None
        return response

    def ask(self, target, api, version, expected=(Errors.NONE,), **fields):
        for _ in attempts(lambda: f"{api} for {target}: {self.last_response}"):
            if response := self.try_once(target, api, version, **fields):
                assert response["ErrorCode"] in expected, (api, version, response)
                return response

    def list_offset(self, log, timestamp, committed=False, version=7):
        asked = {"PartitionIndex": log.partition, "Timestamp": timestamp}
        return self.ask(log, "ListOffsets", version, ReplicaId=-1, IsolationLevel=committed,
                        Topics=[{"Name": log.topic, "Partitions": [asked]}])

    def bounds(self, log):
        """Returns the log start, the last stable offset and the log end."""
        return tuple(self.list_offset(log, *asked)["Offset"]
                     for asked in ((-2, False), (-1, True), (-1, False)))
