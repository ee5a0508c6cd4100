# SPDX-License-Identifier: Apache-2.0
"""Produces and consumes over ES01 and HTTP with `esk bench`, on a new broker for each row.

usage: es01_http_bench.py [--case NAME]... [--other ESKER]

With --other, both builds get each load in turn, and the output has the ratios. The cases
cores-* estimate how many cores each protocol could use; see peers/cores.py.
"""
import argparse
import dataclasses
import os
import sys
from typing import Any

from lib import Run, tables
from peers import cores
from peers.mixed import alternating

TOPIC = "load"
STORED_RECORDS = 400_000  # of 1 KiB, which the consumers read from the page cache
SINGLE = {"connections": 64, "size": 100}
READ = {"max_records": 10000, "max_bytes": 1 << 20}
RETAINED = {"retention_bytes": 64 << 20}
# By the name of a figure: its unit, and how to get it from the report of `esk bench`.
FIGURES: dict[str, tuple[str, Any]] = {
    "records": (" records/s", lambda found: found["records_per_second"]),
    "bytes": (" MB/s", lambda found: found["megabytes_per_second"]),
    "p50": (" µs", lambda found: found["latency_ms"]["p50"] * 1000),
    "p99": (" ms", lambda found: found["latency_ms"]["p99"]),
}


@dataclasses.dataclass(frozen=True)
class Row:
    title: str  # begins with the mode of `esk bench`
    figure: str
    shape: dict[str, int]
    settings: dict[str, int] = dataclasses.field(default_factory=dict)  # of the topic
    partitions: int = 16
    seconds: int = 5


ROWS = {
    "es01-one": Row("produce over ES01, one record of 100 B at a time: median latency", "p50",
                    SINGLE | {"connections": 1}, partitions=1),
    "es01-single": Row("produce over ES01, 64 connections, 1 record of 100 B in flight", "records",
                       SINGLE),
    "es01-pipelined": Row("produce over ES01, 64 connections × 32 records of 100 B in flight",
                          "records", SINGLE | {"in_flight": 32}, RETAINED),
    "es01-batches": Row("produce over ES01, 100 B × 1,300, 16 × 5 in flight", "records",
                        {"connections": 16, "in_flight": 5, "records": 1300, "size": 100},
                        RETAINED),
    **{f"{protocol.lower()}-{size}k": Row(
        f"produce over {protocol}, 16 connections to one partition, batches of {size} KB",
        "records", {"connections": 16, "records": records, "size": 100}, RETAINED, partitions=1,
        seconds=2)
       for protocol in ("ES01", "HTTP") for size, records in ((11, 100), (100, 900))},
    "es01-read-1": Row("consume over ES01, 1 KiB records, connections: 1", "bytes",
                       READ | {"connections": 1}),
    "es01-read-16": Row("consume over ES01, 1 KiB records, connections: 16", "bytes",
                        READ | {"connections": 16}),
    "http-single": Row("produce over HTTP, 64 connections, 1 record of 100 B a request", "records",
                       SINGLE),
    "http-batches": Row("produce over HTTP, 32 connections, 100 records of 100 B a request",
                        "records", {"connections": 32, "records": 100, "size": 100}, RETAINED),
    "http-steady": Row("produce over HTTP, 10,000/s of 1 KiB, retention running: p99", "p99",
                       {"connections": 64, "size": 1024, "rate": 10000},
                       {"retention_bytes": 4 << 20, "segment_bytes": 1 << 20}, seconds=30),
    "http-read": Row("consume over HTTP, 1 KiB records, 1 connection", "bytes",
                     READ | {"connections": 1}, partitions=1),
}


def start(run: Any, row: Row, program: str | None) -> Any:
    broker = run.broker("--bind-binary", "127.0.0.1:0", "--retention-interval", "1s", start=False)
    broker.program = program
    broker.start().client().create_topic(TOPIC, row.partitions, **row.settings)
    if row.title.startswith("consume"):
        run.load(broker.url, "produce", binary=broker.door("binary"), topic=TOPIC, connections=16,
                 records=100, size=1024, requests=STORED_RECORDS // (4000 if run.quick else 100))
    return broker


def turn(run: Any, row: Row, broker: Any) -> Any:
    options: dict[str, object] = {
        "topic": TOPIC, "warmup_seconds": 0 if run.quick else 1, **row.shape,
        "seconds": run.arguments.seconds or (1 if run.quick else row.seconds)}
    if "ES01" in row.title:
        options["binary"] = broker.door("binary")
    return run.broker_load(broker, row.title.split()[0], **options)


def measure(run: Any, row: Row) -> None:
    other = run.arguments.other
    brokers = [start(run, row, program) for program in (None, *([other] if other else []))]
    reports: list[list[Any]] = [[] for _ in brokers]
    for broker, found in alternating(list(zip(brokers, reports, strict=True)), run.rounds):
        found.append(turn(run, row, broker))
    for broker in brokers:
        run.stop(broker)
    unit, figure = FIGURES[row.figure]
    ours, *theirs = ([float(figure(each)) for each in found] for found in reports)
    run.headline(row.title, ours, unit, {"the other build": theirs[0]} if other else {})
    cpu = tables.figure_cell([each["cpu_us_per_record"] for each in reports[0]], " µs")
    run.note(f"{row.title}: {tables.figure_cell(ours, unit)}, broker CPU per record {cpu}")
    if other:
        run.say("  ratio to the other build: "
                + tables.ratio_cell(run.headlines[-1], "the other build"))


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--case", action="append", choices=[*ROWS, *cores.ROWS],
                        help="run only this case; may be repeated")
    parser.add_argument("--other", metavar="ESKER", type=os.path.abspath,
                        help="compare with this build of Esker")


def main() -> int:
    with Run("ES01 and HTTP", add_options=add_options) as run:
        estimates = ["cores-gzip-read"] if run.quick else list(cores.ROWS)  # Some others need Go.
        for name in run.arguments.case or [*ROWS, *estimates]:
            if name in ROWS:
                measure(run, ROWS[name])
            else:
                cores.measure(run, cores.ROWS[name])
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
