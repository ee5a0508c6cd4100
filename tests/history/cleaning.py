# SPDX-License-Identifier: Apache-2.0
"""Keeps retention and compaction at work during a history, and checks what they leave."""
import subprocess
from typing import Any

from history.clients import DRIVERS, PROGRESS_TIMEOUT_S, read_log
from interop import clients

OPTIONS = ("--retention-interval", "2s", "--compaction-interval", "2s")
KEYS = 97
SEGMENT_BYTES = 32768


def prepare() -> list[Any]:
    return list(clients.python(DRIVERS / "churn.py"))


class Cleaning:
    def __init__(self, cluster: Any, command: list[Any]) -> None:
        self.cluster = cluster
        client = cluster[1].client()
        client.create_topic("expiring", segment_bytes=SEGMENT_BYTES,
                            retention_bytes=4 * SEGMENT_BYTES)
        client.create_topic("compacted", segment_bytes=SEGMENT_BYTES, cleanup_policy="compact")
        addresses = ",".join(broker.door("kafka") for broker in cluster)
        self.process = subprocess.Popen([*command, addresses, str(KEYS)], stdin=subprocess.PIPE,
                                        stdout=subprocess.PIPE)

    def close(self) -> None:
        self.process.kill()
        self.process.wait()

    def numbers(self, topic: str) -> list[int]:
        log = read_log(self.cluster, topic, 0)
        assert [int(value) for value in log.values()] == list(log), "a record has moved"
        return list(log)

    def finish(self) -> str:
        count = int(self.process.communicate(timeout=PROGRESS_TIMEOUT_S)[0])
        expiring, compacted = self.numbers("expiring"), self.numbers("compacted")
        assert expiring == list(range(expiring[0], count))
        assert compacted[-KEYS:] == list(range(count - KEYS, count))
        assert KEYS < len(expiring) < count
        assert len(compacted) < count
        return f"of {count} records, retention left {len(expiring)} and compaction {len(compacted)}"
