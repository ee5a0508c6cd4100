# SPDX-License-Identifier: Apache-2.0
"""Tiered storage: a remote read beside curl, from SeaweedFS (--weed PROGRAM); a partition of
100,000 objects beside one of a single object; and a restore from a mock bucket that delays every
request. neighbours_bench.py measures what uploads cost a service."""
import argparse
import os
import shutil
import subprocess
import sys
import time
from statistics import median
from typing import Any

from lib import Run
from lib.process import Process
from lib.stores import CURL, KEYS, seaweed

# isort: split
from harness.bucket import COLD, Bucket, figures, manifest_end, objects, value
from harness.tier_format import forge_store
from harness.waiting import until
from peers.mixed import alternating

SHAPE = {"topic": "t", "connections": 16, "records": 100, "size": 1000}
DELAY_MS = 40
CASES = ["history", "restore", "read"]


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--weed", default=shutil.which("weed"))
    parser.add_argument("--case", action="append", choices=CASES)
    parser.add_argument("--other", metavar="ESKER", help="another build for the case restore")
    parser.add_argument("--partitions", type=int, default=100, help="those of the restore")


def bucket_broker(run: Any, endpoint: str) -> Any:
    broker = run.broker("--tier", "s3://esker", "--tier-endpoint", endpoint, "--memory", "1GiB",
                        "--bind-binary", "127.0.0.1:0", "--retention-interval", "1s")
    broker.wait_for_event("tier-claimed")
    return broker


def measure_read(run: Any, endpoint: str) -> None:
    """The reader goes round a log that is several times the cache, so it finds nothing there."""
    broker = bucket_broker(run, endpoint)
    broker.client().create_topic("t", tiered=True, local_retention_bytes=0)
    run.load(broker.url, "produce", binary=broker.door("binary"),
             requests=2000 if run.quick else 10000, **SHAPE)
    client = broker.client()
    client.put("/topics/t/config", {"segment_ms": 0})
    until(lambda: figures(client)["local_bytes"] == 0)
    rows = objects(client)
    began = time.monotonic()
    client.consume("t", max_records=1)
    run.note(f"the first cold record: {(time.monotonic() - began) * 1000:.1f} ms")
    bare, reports = [], []
    for _ in range(run.rounds):
        began = time.monotonic()
        subprocess.run([*CURL, *(f"{endpoint}/esker/{row['object']}" for row in rows)],
                       stdout=subprocess.DEVNULL, check=True)
        bare.append(sum(row["size_bytes"] for row in rows) / 1e6 / (time.monotonic() - began))
        reports.append(run.broker_load(broker, "consume", binary=broker.door("binary"), topic="t",
                                       warmup_seconds=0))
    rates = [report["megabytes_per_second"] for report in reports]
    run.note(f"cold consume: {median(rates):,.0f} MB/s, broker CPU "
             f"{median(report['cpu_us_per_record'] for report in reports):.2f} µs a record; curl "
             f"{median(bare):,.0f} MB/s")
    run.headline("consume from tiered storage", rates, " MB/s", {"`curl`": bare})
    run.goal("share of curl's rate", median(a / b for a, b in zip(rates, bare, strict=True)), 0.8,
             at_least=True)
    run.stop(broker)


def with_history(run: Any, count: int) -> Any:
    store = run.folder / f"history-{count}"
    forge_store(store, count, [count // 2])
    broker = run.broker("--tier", f"file://{store}", start=False).start_recovered()
    broker.esk("tier", "claim")
    broker.client().produce("t", "new")
    broker.restart()
    until(lambda: len(list(broker.data_dir.glob("groups/*/*.page"))) == count // 1024)
    broker.stop()
    return broker


def look_at_history(broker: Any, count: int) -> dict[str, float]:
    def consume_ms(offset: int) -> float:
        began = time.monotonic()
        assert client.consume("t", offset=offset, max_records=1)["records"]
        return (time.monotonic() - began) * 1000

    client = broker.start().client()
    broker.wait_for_event("tier-claimed")
    found = {"start, ms": broker.wait_for_event("ready")["milliseconds"],
             "local consume, ms": median(consume_ms(count + 2**32) for _ in range(300)),
             "first cold consume, ms": consume_ms(count // 2),
             "memory, MB": Process(broker.pid).memory_mb()[0]}
    broker.stop()
    return found


def measure_history(run: Any) -> None:
    many = 3000 if run.quick else 100_000
    brokers = {count: with_history(run, count) for count in (1, many)}
    looks = [[look_at_history(broker, count) for count, broker in brokers.items()]
             for _ in range(3 * run.rounds)]
    for name in looks[0][0]:
        short, long = (median(look[side][name] for look in looks) for side in (0, 1))
        run.note(f"{name}: {long:.2f} with {many:,} objects, {short:.2f} with one")
        if "cold" not in name:
            run.goal(f"{name.partition(',')[0]}, times that with one object", long / short, 1.2)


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
    began = time.monotonic()
    broker.start_recovered()
    seconds = time.monotonic() - began
    client = broker.client()
    for n in range(0, partitions, 1 + partitions // 10):
        if client.values("t", n) != [value(n) * 3]:
            run.fail(f"partition {n} was not restored")
    run.stop(broker)
    bucket.objects = stored
    return seconds


def measure_restore(run: Any) -> None:
    with Bucket() as bucket:
        def answer_late(call: Any) -> Any:
            time.sleep(DELAY_MS / 1000)
            return bucket.honestly(call)

        os.environ.update(bucket.environment)
        partitions, other = 4 if run.quick else run.arguments.partitions, run.arguments.other
        bucket.has_checksums = True
        fill_bucket(run, bucket, partitions)
        bucket.behave = answer_late
        times: dict[str | None, list[float]] = {None: [], other: []}
        for program in alternating(list(times), run.rounds):
            times[program].append(restore_seconds(run, bucket, program, partitions))
            run.note(f"a restore by {program or 'this build'}: {times[program][-1]:.2f} s")
        run.headline(f"a restore of {partitions} partitions at {DELAY_MS} ms a request",
                     times[None], " s", {"the other build": times[other]} if other else None)


def main() -> int:
    with Run("Tiered storage", seconds=3, add_options=add_options) as run:
        cases = run.arguments.case or CASES
        if "history" in cases:
            measure_history(run)
        if "read" in cases and run.arguments.weed is None:
            run.note("no SeaweedFS (--weed): nothing was measured with a real store")
        elif "read" in cases:
            os.environ.update(KEYS)
            with seaweed(run.arguments.weed, run.folder / "weed") as endpoint:
                measure_read(run, endpoint)
        if "restore" in cases:
            measure_restore(run)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
