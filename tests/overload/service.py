# SPDX-License-Identifier: Apache-2.0
"""A small service that must not notice the load around it."""
import itertools
import threading
import time

from harness.kafka import batch, records_of
from harness.kafka_errors import Errors
from harness.members import Member, settle
from harness.waiting import attempts, until

TOPIC, GROUP = "orders", "service"


class Service(threading.Thread):
    """Produces over Kafka's protocol and over HTTP, and consumes the records in a group. Any error
    or rebalance ends it, and is raised by finish()."""

    def __init__(self, site):
        super().__init__(daemon=True)
        leader = site.leaders[TOPIC, 0]
        self.producer, self.consumer, self.http = leader.kafka(), leader.kafka(), leader.client()

        def find_coordinator():
            found = self.producer.call("FindCoordinator", 3, Key=GROUP, KeyType=0)["NodeId"]
            return next((node for node in site.nodes if node.node == found), None)

        self.member = Member(until(find_coordinator).kafka(), GROUP, SessionTimeoutMs=45000)
        settle(self.member)
        self.goes_on, self.error, self.latencies_s, self.offset = True, None, [], 0

    def exchange(self, value):
        began = time.monotonic()
        assert self.producer.produce(TOPIC, batch(value))["ErrorCode"] == Errors.NONE
        self.latencies_s.append(time.monotonic() - began)
        self.http.produce(TOPIC, value)
        fetched = self.consumer.fetch(TOPIC, self.offset)
        values = [record["value"] for record in records_of(fetched["Records"])]
        assert values == [value.encode()] * 2
        self.offset += 2
        assert self.member.commit({0: self.offset}) == [Errors.NONE]
        assert self.member.heartbeat() == Errors.NONE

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
