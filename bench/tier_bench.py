# SPDX-License-Identifier: Apache-2.0
"""Tiered storage: what uploads cost a produce of 200 MB/s; a remote read beside curl; a partition
of 100,000 objects beside one of a single object. The real store is SeaweedFS (--weed PROGRAM). It
shares this machine's cores and disk, so uploads are measured against a sink as well. As the
least that they can cost, curl sends as many bytes from the disk beside a broker that uploads none,
at the uploaders' priority."""
import argparse
import contextlib
import os
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from statistics import median
from typing import Any

from lib import Run
from lib.process import Process
from lib.stores import CURL, KEYS, seaweed, sink

# isort: split
from harness.bucket import figures, objects
from harness.tier_format import forge_store
from harness.waiting import until

SHAPE = {"topic": "t", "connections": 16, "records": 100, "size": 1000}
SEGMENT_MB = 67.2
PRODUCE_MB = 200


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--weed", default=shutil.which("weed"))
    parser.add_argument("--part", action="append", choices=["sink", "uploads", "read", "history"])


def bucket_broker(run: Any, endpoint: str) -> Any:
    broker = run.broker("--tier", "s3://esker", "--tier-endpoint", endpoint, "--memory", "1GiB",
                        "--bind-binary", "127.0.0.1:0", "--retention-interval", "1s")
    broker.wait_for_event("tier-claimed")
    return broker


def produce_steadily(run: Any, endpoint: str, is_tiered: bool) -> tuple[float, float, float]:
    """p99, megabytes that wait for their upload at the end, and the broker's CPU a record."""
    broker = bucket_broker(run, endpoint)
    kept = {"local_retention_bytes" if is_tiered else "retention_bytes": 1 << 30}
    broker.client().create_topic("t", tiered=is_tiered, **kept)
    report = run.broker_load(broker, "produce", binary=broker.door("binary"), warmup_seconds=3,
                             rate=200 if run.quick else 2000, **SHAPE)
    waiting = figures(broker.client())["pending_bytes"] if is_tiered else 0
    for line in broker.events("tier-failed"):
        run.fail(line["text"])
    run.stop(broker)
    return report["latency_ms"]["p99"], waiting / 1e6, report["cpu_us_per_record"]


@contextlib.contextmanager
def bare_uploads(run: Any, endpoint: str) -> Iterator[None]:
    def upload() -> None:
        due = time.monotonic()
        while not ending.wait(due - time.monotonic()):
            due += SEGMENT_MB / PRODUCE_MB
            os.posix_fadvise(segment.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
            subprocess.run(["chrt", "-b", "0", "nice", "ionice", "-n7", *CURL, "-T", segment.name,
                            f"{endpoint}/esker/bare/{due}"], stdout=subprocess.DEVNULL, check=True)

    ending = threading.Event()
    with (run.folder / "segment").open("wb") as segment, ThreadPoolExecutor() as pool:
        segment.write(os.urandom(64 << 20))
        os.fsync(segment)
        uploading = pool.submit(upload)
        try:
            yield
        finally:
            ending.set()
        uploading.result()


def measure_uploads(run: Any, endpoint: str, store: str) -> None:
    rounds = []
    for _ in range(run.rounds):
        plain, tiered = (produce_steadily(run, endpoint, is_tiered) for is_tiered in (False, True))
        with bare_uploads(run, endpoint):
            rounds.append((plain, tiered, produce_steadily(run, endpoint, False)))
    for side, name in enumerate(("without uploads", f"with uploads to {store}", "beside curl's")):
        run.note(f"{name}: p99 {median(each[side][0] for each in rounds):.2f} ms, broker CPU "
                 f"{median(each[side][2] for each in rounds):.2f} µs a record")
    run.goal(f"{store}: p99 of produce, times that without uploads",
             median(tiered[0] / plain[0] for plain, tiered, _ in rounds), 1.2)
    run.note(f"{store}: the same beside curl's uploads: "
             f"{median(bare[0] / plain[0] for plain, _, bare in rounds):.2f}")
    run.goal(f"{store}: waiting for upload at the end", median(each[1][1] for each in rounds),
             5 * SEGMENT_MB, " MB")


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
                                       warmup_seconds=0, seconds=min(run.seconds, 3)))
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
    broker = run.broker("--tier", f"file://{store}")
    broker.esk("tier", "restore")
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


def main() -> int:
    os.environ.update(KEYS)
    with Run("Tiered storage", seconds=10, add_options=add_options) as run:
        parts = run.arguments.part or ["sink", "uploads", "read", "history"]
        if "history" in parts:
            measure_history(run)
        if "sink" in parts:
            with sink() as endpoint:
                measure_uploads(run, endpoint, "a sink")
        if {"uploads", "read"} & set(parts) and run.arguments.weed is None:
            run.note("no SeaweedFS (--weed): nothing was measured with a real store")
        elif {"uploads", "read"} & set(parts):
            with seaweed(run.arguments.weed, run.folder / "weed") as endpoint:
                if "read" in parts:
                    measure_read(run, endpoint)
                if "uploads" in parts:
                    measure_uploads(run, endpoint, "SeaweedFS")
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
