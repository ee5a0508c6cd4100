# SPDX-License-Identifier: Apache-2.0
"""The time of a restore from a mock bucket that delays every request. With --other, another build
restores the same objects in turn."""
import argparse
import os
import sys
import time
from statistics import median
from typing import Any

from lib import Run

# isort: split
from harness.bucket import COLD, Bucket, manifest_end, value
from harness.waiting import until

DELAY_MS = 40


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--other", metavar="ESKER", help="another build to compare with")
    parser.add_argument("--partitions", type=int, default=100)


def fill_bucket(run: Any, bucket: Any, partitions: int) -> None:
    """Each partition uploads one record, which a second one seals."""
    broker = run.broker(*bucket.options)
    client = broker.client()
    client.create_topic("t", partitions, **COLD)
    for _ in range(2):
        client.produce("t", *({"value": value(n) * 3, "partition": n} for n in range(partitions)))
    until(lambda: sum(manifest_end(bucket.read(name)) for name in bucket.names("list.b"))
          == partitions, timeout_s=300)
    run.stop(broker)


def restore_seconds(run: Any, bucket: Any, program: str | None, partitions: int) -> float:
    stored = dict(bucket.objects)
    broker = run.broker(*bucket.options, start=False)
    broker.program = program
    broker.start().wait_for_event("tier-claimed")
    began = time.monotonic()
    broker.esk("tier", "restore", timeout_s=3600)
    seconds = time.monotonic() - began
    client = broker.client()
    for n in range(0, partitions, 1 + partitions // 10):
        if client.values("t", n) != [value(n) * 3]:
            run.fail(f"partition {n} was not restored")
    run.stop(broker)
    bucket.objects = stored
    return seconds


def main() -> int:
    with Run("A restore from tiered storage", add_options=add_options) as run, Bucket() as bucket:
        def answer_late(call: Any) -> Any:
            time.sleep(DELAY_MS / 1000)
            return bucket.honestly(call)

        os.environ.update(bucket.environment)
        partitions, other = 4 if run.quick else run.arguments.partitions, run.arguments.other
        bucket.has_checksums = True
        fill_bucket(run, bucket, partitions)
        bucket.behave = answer_late
        times: dict[str | None, list[float]] = {None: [], other: []}
        for number in range(run.rounds):
            for program in list(times)[::-1 if number % 2 else 1]:
                times[program].append(restore_seconds(run, bucket, program, partitions))
                run.note(f"{program or 'this build'}: {times[program][-1]:.2f} s")
        run.headline(f"a restore of {partitions} partitions at {DELAY_MS} ms a request",
                     times[None], " s", {"the other build": times[other]} if other else None)
        if other:
            run.note(f"ratio of the medians: {median(times[None]) / median(times[other]):.3f}")
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
