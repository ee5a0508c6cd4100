# SPDX-License-Identifier: Apache-2.0
"""Transactions of real clients. Kafka Streams counts words while it and the broker are killed."""
import collections
import contextlib
import random
import subprocess
import time

import pytest

from harness.kafka_errors import Errors
from harness.registries import installed, required
from harness.transactions import stable_offset_of
from interop.clients import DRIVERS, JAVA, driver, python

PATIENCE_S = 180


@contextlib.contextmanager
def word_count(*arguments):
    command = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=."]
    folder = installed("word-count", command, DRIVERS / "word_count" / "pom.xml")
    required("javac")
    with subprocess.Popen([*JAVA, f"-Djava.io.tmpdir={arguments[1]}", "-cp", f"{folder}/*",
                           DRIVERS / "word_count" / "WordCount.java", *arguments]) as process:
        try:
            yield
        finally:
            process.kill()


def counts_until(broker, is_enough, **parameters):
    """Each word's counts, in the order in which they were written."""
    client, offset, counts = broker.client(), 0, collections.defaultdict(list)
    deadline = time.monotonic() + PATIENCE_S
    while not is_enough(counts):
        assert time.monotonic() < deadline
        page = client.consume("counts", offset=offset, wait_ms=1000, **parameters)
        offset = page["next_offset"]
        for record in page["records"]:
            counts[record["key"]].append(int(record["value"]))
    return counts


def test_counts_are_right_after_kills(broker, client, tmp_path):
    said, chance = collections.Counter(), random.Random(1)

    def say(*more):
        lines = [" ".join(chance.choices("abcdefghijklmnop", k=10)) for _ in range(200)] + [*more]
        said.update(" ".join(lines).split())
        broker.client().produce("lines", *lines)

    def is_complete(counts):
        return all(len(counts[word]) >= count for word, count in said.items())

    client.create_topic("lines", 3)
    client.create_topic("counts")
    address = broker.door("kafka")
    with word_count(address, tmp_path, "halt"):
        say()
        counts_until(broker, is_complete)
        say("halt")
        counts_until(broker, lambda counts: counts["halt"], isolation="read_uncommitted")
    assert client.get("/admin/transactions").json["transactions"][0]["state"] == "ongoing"
    with word_count(address, tmp_path, "never"):
        counts_until(broker, is_complete)
        say("kill")
        counts_until(broker, lambda counts: counts["kill"], isolation="read_uncommitted")
        broker.kill9()
        broker.start("--bind-kafka", address)
        say()
        counts = counts_until(broker, is_complete)
    assert counts == {word: list(range(1, count + 1)) for word, count in said.items()}


@pytest.mark.parametrize("name", ["confluent-kafka", "kafka-python", "aiokafka", "sarama",
                                  "franz-go"])
def test_a_client_aborts_and_commits(broker, client, name):
    client.create_topic("t")
    address = broker.door("kafka")
    command = ([*driver(name), address, "transact", "t", "g"] if name in ("sarama", "franz-go")
               else [*python("transact.py"), address, name])
    subprocess.run(command, check=True, timeout=PATIENCE_S)
    assert client.values("t") == ["committed"]
    assert stable_offset_of(broker.kafka(), "g", "t") == (Errors.NONE, 2)
