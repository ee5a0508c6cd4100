# SPDX-License-Identifier: Apache-2.0
"""The clients of the power-cut test, each with a record of what the brokers have promised it.

A response is a promise only if the power was still on when it arrived. Any other request may or
may not have taken effect. What a check has read after a recovery is a promise too.
"""
import abc
import collections
import contextlib
import http.client
import itertools
import random
from collections.abc import Callable
from typing import Any

from harness.kafka_errors import Errors
from harness.transactions import Producer, committed_values
from harness.waiting import until
from power.disk import Power

TIMEOUT_S = 5  # On a full disk, a request may wait for room.


class BrokenPromiseError(AssertionError):
    pass


class UnknownOutcomeError(Exception):
    pass


def require(condition: object, fault: str) -> None:
    if not condition:
        raise BrokenPromiseError(fault)


def read_records(client: Any, topic: str) -> list[dict[str, Any]]:
    records, offset = [], 0
    while True:
        page = client.consume(topic, offset=offset, max_records=1000)
        records += page["records"]
        offset = page["next_offset"]
        if offset >= page["high_watermark"]:
            return records


class Load(abc.ABC):
    pause_s = 0.02  # The mean pause between two steps, which limits the rate.

    def __init__(self, power: Power, topic: str) -> None:
        self.power, self.topic = power, topic
        self.numbers = itertools.count(1)
        self.promise_count = 0

    @abc.abstractmethod
    def create(self, client: Any) -> None: ...

    @abc.abstractmethod
    def step(self, client: Any, dice: random.Random) -> None: ...

    @abc.abstractmethod
    def check(self, client: Any) -> None: ...

    def run(self, broker: Any, seed: int, steps: int) -> None:
        client, dice = broker.client(TIMEOUT_S), random.Random(seed)
        for _ in range(steps):
            if self.power.is_off:
                return
            try:
                self.step(client, dice)
            except UnknownOutcomeError:
                pass
            except (OSError, http.client.HTTPException):
                return
            self.power.off.wait(dice.uniform(0, 2 * self.pause_s))

    def confirm(self, has_succeeded: bool) -> None:
        if not has_succeeded or self.power.is_off:
            raise UnknownOutcomeError
        self.promise_count += 1

    def call(self, client: Any, method: str, path: str, body: object = None) -> Any:
        answer = client.request(method, path, body)
        assert answer.status not in (400, 405, 422), answer
        self.confirm(answer.status < 300)
        return answer.json


class Log(Load):
    """Small records for the journal, large ones for direct writes, and trims that recycle files."""

    def create(self, client: Any) -> None:
        client.create_topic(self.topic, segment_bytes=256 << 10)
        self.promised: dict[int, str] = {}
        self.unknown: set[str] = set()
        self.promised_start = self.requested_start = 0

    def step(self, client: Any, dice: random.Random) -> None:
        if dice.random() < 0.05 and self.promised:
            start = max(self.requested_start, max(self.promised) - dice.randrange(60))
            self.requested_start = start
            self.call(client, "POST", f"/topics/{self.topic}/trim", {"offset": start})
            self.promised_start = start
            return
        size = dice.choice([20, 20, 20, 500, 500, 5000, 5000, 70_000])
        value = f"{next(self.numbers)}:{dice.randbytes(size // 2).hex()}"
        self.unknown.add(value)
        answer = self.call(client, "POST", f"/topics/{self.topic}/produce",
                           {"records": [{"value": value}]})
        offset = answer["results"][0]["offset"]
        require(offset not in self.promised, f"{self.topic}: offset {offset} was used twice")
        self.promised[offset] = value
        self.unknown.remove(value)

    def check(self, client: Any) -> None:
        found = {record["offset"]: record["value"] for record in read_records(client, self.topic)}
        lost = [offset for offset in self.promised.keys() - found if offset >= self.requested_start]
        require(not lost, f"{self.topic}: lost the offsets {sorted(lost)}")
        for offset, value in found.items():
            require(offset >= self.promised_start, f"{self.topic}: lost the trim of {offset}")
            require(value == self.promised[offset] if offset in self.promised
                    else value in self.unknown, f"{self.topic}: a wrong value at offset {offset}")
            self.unknown.discard(value)
        self.promised, self.unknown = found, set()


class CachedLog(Load):
    """A topic with write caching. A cut may lose the last acknowledged records, but none that a
    read has returned, none with an idempotency key, and none before those."""

    pause_s = 0.002

    def create(self, client: Any) -> None:
        client.create_topic(self.topic, segment_bytes=256 << 10, write_caching=True)
        self.acknowledged: dict[int, str] = {}
        self.durable_end = 0

    def step(self, client: Any, dice: random.Random) -> None:
        kind = dice.choice(["plain"] * 8 + ["key", "read"])
        if kind == "read":
            end = max(self.acknowledged, default=-1) + 1
            answer = self.call(client, "GET", f"/topics/{self.topic}/consume?partition=0"
                                              f"&offset={max(end - 1, 0)}")
            require(answer["high_watermark"] >= end, f"{self.topic}: a read ends before {end}")
            self.durable_end = answer["high_watermark"]
            return
        value = f"{next(self.numbers)}:{dice.randbytes(dice.choice([10, 10, 2500, 35_000])).hex()}"
        record = {"value": value} | ({"idempotency_key": value[:30]} if kind == "key" else {})
        answer = self.call(client, "POST", f"/topics/{self.topic}/produce", {"records": [record]})
        offset = answer["results"][0]["offset"]
        self.acknowledged[offset] = value
        self.durable_end = offset + 1 if kind == "key" else self.durable_end

    def check(self, client: Any) -> None:
        found = {record["offset"]: record["value"] for record in read_records(client, self.topic)}
        require(len(found) >= self.durable_end, f"{self.topic}: lost the offsets from {len(found)}")
        for offset in found.keys() & self.acknowledged:
            require(found[offset] == self.acknowledged[offset],
                    f"{self.topic}: a wrong value at offset {offset}")
        print(f"{self.topic}: {len(self.acknowledged.keys() - found)} early responses were lost")
        self.acknowledged, self.durable_end = found, len(found)


class Registers(Load):
    """Named values. Each is the last promised one, or that of a request with an unknown outcome."""

    def __init__(self, power: Power, topic: str) -> None:
        super().__init__(power, topic)
        self.promised: dict[str, object] = {}
        self.unknown: dict[str, list[object]] = collections.defaultdict(list)

    @abc.abstractmethod
    def read(self, client: Any) -> dict[str, object]: ...

    def write(self, name: str, value: object, *request: Any) -> None:
        self.unknown[name].append(value)
        self.call(*request)
        self.promised[name] = self.unknown[name].pop()

    def check(self, client: Any) -> None:
        found = self.read(client)
        for name in found.keys() | self.promised:
            allowed = [self.promised.get(name), *self.unknown[name]]
            require(found.get(name) in allowed,
                    f"{self.topic}: lost a write: {name} is {found.get(name)}, not in {allowed}")
        self.promised = found
        self.unknown.clear()


class Table(Registers):
    """A compacted topic with tombstones."""

    def create(self, client: Any) -> None:
        client.create_topic(self.topic, cleanup_policy="compact", segment_bytes=4096,
                            tombstone_retention_ms=0)

    def step(self, client: Any, dice: random.Random) -> None:
        key, number = f"key-{dice.randrange(12)}", dice.choice([None, *[next(self.numbers)] * 3])
        record = {"key": key, "value": str(number).ljust(600) if number else ""}
        self.write(key, number, client, "POST", f"/topics/{self.topic}/produce",
                   {"records": [record]})

    def read(self, client: Any) -> dict[str, object]:
        return {record["key"]: int(record["value"]) if record["value"] else None
                for record in read_records(client, self.topic)}


class Administration(Registers):
    """Commits offsets, creates and deletes topics, and requests retention and compaction."""

    pause_s = 0.04
    OFFSETS = 100

    def create(self, client: Any) -> None:
        client.create_topic(self.topic)
        client.produce(self.topic, *["record"] * self.OFFSETS)

    def step(self, client: Any, dice: random.Random) -> None:
        kind = dice.choice(["commit", "commit", "topic", "topic", "retention", "compaction"])
        name = f"brief-{dice.randrange(2)}"
        if kind == "commit":
            offset = next(self.numbers) % self.OFFSETS
            self.write("commit", offset, client, "POST", "/groups/readers/commit",
                       {"topic": self.topic, "partition": 0, "offset": offset})
        elif kind != "topic":
            client.post(f"/admin/run-{kind}")
        elif self.promised.get(name):
            self.write(name, None, client, "DELETE", f"/topics/{name}")
        else:
            self.write(name, True, client, "POST", "/topics", {"name": name, "partitions": 1})
            client.post(f"/topics/{name}/produce", {"records": [{"value": "v" * 70_000}]})

    def read(self, client: Any) -> dict[str, object]:
        # A change that was in flight at the cut may commit only after the first election. A node
        # lists its own copy of the catalogue, but refuses a creation only after a read barrier.
        until(lambda: client.post("/topics", {"name": self.topic, "partitions": 1}).status == 409)
        names = [topic["name"] for topic in client.get("/topics").json["topics"]]
        offsets = client.get("/groups/readers/offsets").json["offsets"]
        return {"commit": offsets.get(self.topic, {}).get("0"),
                **{name: True for name in names if name.startswith("brief-")}}


class Transactions(Load):
    """Kafka transactions that write one value to two partitions, and commit or abort."""

    pause_s = 0.04

    def __init__(self, power: Power, topic: str, leader: Callable[[str, int], Any]) -> None:
        super().__init__(power, topic)
        self.leader = leader
        self.promised: set[str] = set()
        self.unknown: set[str] = set()

    def create(self, client: Any) -> None:
        client.create_topic(self.topic, 2, segment_bytes=4096)

    def step(self, client: Any, dice: random.Random) -> None:
        producer, self.producer = self.producer, None  # After a failure, a new producer aborts.
        producer = producer or Producer(self.connections[0])
        if producer.code != Errors.NONE:
            raise UnknownOutcomeError
        value, commits = str(next(self.numbers)), dice.random() < 0.7
        for partition, connection in enumerate(self.connections):
            producer.kafka = connection
            self.confirm(producer.send(self.topic, value, partition=partition) == Errors.NONE)
        self.unknown |= {value} if commits else set()
        self.confirm(producer.end(commits) == Errors.NONE)
        self.promised |= {value} if commits else set()
        self.producer: Any = producer

    def read(self) -> list[list[str]] | None:
        """Ends the open transaction. Returns None while that takes time or a leader changes."""
        self.connections = [self.leader(self.topic, number).kafka(TIMEOUT_S) for number in (0, 1)]
        with contextlib.suppress(AssertionError, TimeoutError):
            self.producer = Producer(self.connections[0])
            if self.producer.code == Errors.NONE:
                return [committed_values(connection, self.topic, partition)
                        for partition, connection in enumerate(self.connections)]
        for connection in self.connections:
            connection.close()
        return None

    def check(self, client: Any) -> None:
        first, second = until(self.read, "the committed transactions")
        found = set(first)
        require(found >= self.promised, f"lost the transactions {self.promised - found}")
        require(first == second, f"lost a part of the transactions {found ^ set(second)}")
        require(len(found) == len(first), "a transaction's record is repeated")
        aborted = found - self.promised - self.unknown
        require(not aborted, f"the aborted transactions {aborted} are visible")
        self.promised, self.unknown = found, set()
