# SPDX-License-Identifier: Apache-2.0
"""The stored broker of tests/data/VERSION/ with the entries and files of feature levels 4 to 10.

settings.tar.xz holds `single`, the data directory of a killed broker with schema aliases, quotas
that are not enforced, `seal_expired`, offsets from transactions, mirrors with exclusions and a file
of segment summaries. From v6 on, it also has batches above 16 MiB, a history of compaction,
defaults from --topic-default and commits for __consumer_offsets. From v7 on, it has the reasons
for which jobs were rejected, and from v8 on topics that were created automatically. From v9 on, it
has silences, batched changes of the catalogue and indexes of active segments. From v10 on, it has
idempotency keys, write caching, delayed jobs, compressed batches and compressed journal frames.
From v11 on, it has safe queues, default retentions, adopted partitioners, added partitions and
empty values. settings.json holds its `answers` before the kill, and from v11 on ended `leases`.
"""
import pathlib
import zlib

from data.stored import Stored
from harness import Broker
from harness.kafka import batch
from harness.kafka_errors import Errors


class StoredSettings(Stored):
    def __init__(self, folder: pathlib.Path) -> None:
        self.archive = folder / "settings.tar.xz"
        self.path = folder / "settings.json"


def write_crc32_keys(broker: Broker, topic: str) -> None:
    """Places keys in 6 partitions as librdkafka does, until the topic adopts that partitioner."""
    kafka = broker.kafka()
    for key in (f"user-{number}".encode() for number in range(20)):
        answer = kafka.produce(topic, batch({"key": key, "value": b"v"}), zlib.crc32(key) % 6)
        assert answer["ErrorCode"] == Errors.NONE
    broker.wait_for_event("partitioner-adopted", topic=topic)
