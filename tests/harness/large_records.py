# SPDX-License-Identifier: Apache-2.0
"""Records above 16 MiB in the topic "jobs"."""
import functools
import random
from typing import Any

from harness import damage
from harness.kafka_errors import Errors
from harness.waiting import until
from log_model import wire
from log_model.log import Record

MIB = 1 << 20
LARGE = ("--max-record-bytes", "64MiB", "--memory", "512MiB")
TOPIC = {"max_message_bytes": 64 * MIB + 1000}


@functools.cache
def text(mib: int) -> bytes:
    """With a key of one byte, the record has exactly that size."""
    return (random.Random(mib).randbytes(MIB // 2 + 1).hex().encode() * mib)[:mib * MIB - 1]


def send(broker: Any, *values: bytes, codec: int = 0) -> dict[str, Any]:
    """Sends one batch, whose keys are 0, 1 and so on."""
    records = [Record(1700000000000, b"%d" % n, value, []) for n, value in enumerate(values)]
    return dict(broker.kafka().produce("jobs", wire.encode_batch(records, codec)))


def write(broker: Any, *values: bytes, codec: int = 0) -> None:
    answer = send(broker, *values, codec=codec)
    assert answer["ErrorCode"] == Errors.NONE, answer


def serves(broker: Any, value: bytes, offset: int = 0) -> bool:
    answer = broker.client().get(f"/topics/jobs/records/0/{offset}/value")
    return bool(answer.body == value)


def total(broker: Any, metric: str) -> float:
    lines = broker.client().get("/metrics").body.decode().splitlines()
    samples = [float(line.split()[-1]) for line in lines if line.startswith(f"esker_{metric}")]
    assert samples, metric
    return sum(samples)


def damage_and_repair(broker: Any, *options: str) -> None:
    """Damages the node's segment with a record of 64 MiB, and waits for its repair."""
    broker.stop()
    [path] = [path for path in broker.data_dir.glob("groups/*/*.segment")
              if path.stat().st_size > 64 * MIB]
    damage.flip(path, 40 * MIB)
    client = broker.start(*options).client()
    until(lambda: client.post("/admin/scrub") and total(broker, "storage_repaired_files_total"),
          timeout_s=180)
