# SPDX-License-Identifier: Apache-2.0
"""esk admin read-segment prints a transaction's records only if the files show its commit."""
import pathlib

from harness.broker import Broker
from harness.kafka_errors import Errors
from harness.transactions import Producer

PADDING = " " * 4096  # Such a record fills a segment.


def read(broker: Broker, paths: list[pathlib.Path], *options: str) -> tuple[list[str], str]:
    result = broker.esk("admin", "read-segment", *map(str, paths), *options)
    return result.stdout.split(), result.stderr


def test_only_committed_records_are_printed(broker: Broker) -> None:
    broker.client().create_topic("t", segment_bytes=4096)
    producer, other = Producer(broker.kafka(), "one"), Producer(broker.kafka(), "other")
    assert other.send("t", "open") == Errors.NONE
    producer.run(False, "t", "aborted" + PADDING)
    producer.run(True, "t", "committed" + PADDING)
    broker.client().produce("t", "plain")
    broker.stop()
    paths = sorted(broker.data_dir.glob("groups/*/*.segment"))
    values, note = read(broker, paths)
    assert values == ["committed", "plain"] and "1 aborted, and 1 whose outcome" in note
    assert read(broker, paths, "--isolation", "read_uncommitted") == (
        ["open", "aborted", "committed", "plain"], "")
    del paths[2]  # It has the abort marker, which the next marker must not replace.
    values, note = read(broker, paths)
    assert values == ["committed", "plain"] and "0 aborted, and 2 whose outcome" in note


def test_a_compacted_segment_needs_no_markers(broker: Broker) -> None:
    broker.client().create_topic("t", segment_bytes=4096, cleanup_policy="compact")
    producer = Producer(broker.kafka())
    producer.run(True, "t", {"key": b"a", "value": b"committed"})
    producer.run(False, "t", {"key": b"b", "value": b"aborted"})
    broker.client().produce("t", {"key": "c", "value": "plain" + PADDING})
    broker.restart().client().post("/admin/run-compaction")
    broker.stop()
    assert read(broker, sorted(broker.data_dir.glob("groups/*/*.segment"))) == (
        ["committed", "plain"], "")
