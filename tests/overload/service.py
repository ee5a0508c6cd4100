# SPDX-License-Identifier: Apache-2.0
"""A small service that must not notice the load around it."""
import itertools
import threading
import time

from harness.kafka import batch, records_of
from harness.kafka_errors import Errors
from harness.members import Member, settle
from harness.waiting import attempts, until
from log_model import wire
from log_model.log import Record

TOPIC = "orders"
VALUE_BYTES = 40000  # This is above ESK_UNRESERVED_BYTES, so each Fetch needs read memory.
# A node with a full disk transfers its leaderships, and so its groups.
LEADER_MOVES = {Errors.NOT_LEADER_OR_FOLLOWER, Errors.LEADER_NOT_AVAILABLE}
COORDINATOR_MOVES = {Errors.NOT_COORDINATOR, Errors.COORDINATOR_NOT_AVAILABLE,
                     Errors.COORDINATOR_LOAD_IN_PROGRESS}


def find_coordinator(site, kafka, group):
    found = kafka.call("FindCoordinator", 3, Key=group, KeyType=0)["NodeId"]
    return next((node for node in site.nodes if node.node == found), None)


class Service(threading.Thread):
    """Produces over Kafka's protocol and over HTTP, and consumes the records in a group. Any error
    or rebalance ends it, and is raised by finish()."""

    def __init__(self, site, group="service"):
        super().__init__(daemon=True)
        leader = site.leaders[TOPIC, 0]
        self.producer, self.consumer, self.http = leader.kafka(), leader.kafka(), leader.client()
        coordinator = until(lambda: find_coordinator(site, self.producer, group))
        self.member = Member(coordinator.kafka(), group, SessionTimeoutMs=45000)
        settle(self.member)
        self.goes_on, self.error, self.latencies_s, self.offset = True, None, [], 0
        self.rounds = 0

    def exchange(self, value):
        value = value.ljust(VALUE_BYTES)
        data = wire.encode_batch([Record(int(time.time() * 1000), None, value.encode(), [])], 0)
        began = time.monotonic()
        answer = self.producer.produce(TOPIC, data)
        assert answer["ErrorCode"] == Errors.NONE, answer
        self.latencies_s.append(time.monotonic() - began)
        self.http.produce(TOPIC, value)
        values = []
        while len(values) < 2:  # A response shrinks to one batch when memory is short.
            fetched = self.consumer.fetch(TOPIC, self.offset + len(values))
            assert fetched["Records"], fetched
            values += [record["value"] for record in records_of(fetched["Records"])]
        assert values == [value.encode()] * 2
        self.offset += 2
        assert self.member.commit({0: self.offset}) == [Errors.NONE]
        assert self.member.heartbeat() == Errors.NONE
        self.rounds += 1

    def run(self):
        try:
            for number in itertools.count():
                for _ in zip(range(2), attempts(), strict=False):  # This pauses for 10 ms.
                    pass
                if not self.goes_on:
                    return
                self.exchange(f"order {number}")
        except (OSError, AssertionError) as error:
            self.error = error

    def finish(self):
        self.goes_on = False
        self.join()
        if self.error is not None:
            raise self.error


class ServiceOnFullDisks(Service):
    """Its records may be refused. In a cluster, it follows its leader and its coordinator when they
    move, and a record may time out behind a batch that a majority has no room for. Its commits must
    succeed, and its group must not rebalance."""

    def __init__(self, site):
        super().__init__(site, "service-on-full-disks")
        self.site, self.is_cluster = site, len(site.nodes) > 1
        self.links = {node: node.kafka() for node in site.nodes}
        self.acknowledged = []

    def exchange(self, value):
        answer = self.links[self.site.leaders[TOPIC, 0]].produce(TOPIC, batch(value))
        assert answer["ErrorCode"] in {Errors.NONE, Errors.KAFKA_STORAGE_ERROR} | (
            LEADER_MOVES | {Errors.REQUEST_TIMED_OUT} if self.is_cluster else set()), answer
        if answer["ErrorCode"] == Errors.NONE:
            self.acknowledged.append((0, answer["BaseOffset"], value.encode()))
        else:
            self.site.find_leaders()
        answer = self.http.post(f"/topics/{TOPIC}/produce", {"records": [{"value": value}]})
        assert answer.status in (200, 507, *[503] * self.is_cluster), answer
        if answer.status == 200:
            self.acknowledged.append((0, answer.json["results"][0]["offset"], value.encode()))
        until(lambda: self.has_succeeded(*self.member.commit({0: self.rounds})), "a commit")
        until(lambda: self.has_succeeded(self.member.heartbeat()), "a heartbeat")
        self.rounds += 1

    def has_succeeded(self, code):
        if self.is_cluster and code in COORDINATOR_MOVES:
            node = find_coordinator(self.site, self.producer, self.member.group)
            self.member.kafka = self.links.get(node, self.member.kafka)
            return False
        assert code == Errors.NONE, Errors(code).name
        return True
