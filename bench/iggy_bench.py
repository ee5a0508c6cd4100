# SPDX-License-Identifier: Apache-2.0
"""Compares ES01 and HTTP with Apache Iggy's TCP protocol and its HTTP, at like guarantees.

usage: BENCH_IGGY=FOLDER iggy_bench.py [--case NAME...]

FOLDER has Iggy's programs iggy-server and iggy-bench. Each turn has a new broker, and each broker
gets the load from its own tool.
"""
import argparse
import dataclasses
import mmap
import os
import pathlib
import sys
import tempfile
import time
from typing import Any

from lib import Run, tables
from peers import iggy
from peers.mixed import alternating

TOPIC = "load"
BACKLOG_BATCHES = 500
MADV_POPULATE_WRITE = 23


@dataclasses.dataclass(frozen=True)
class Load:
    title: str
    connections: int
    records: int  # in a request
    size: int
    partitions: int
    ballast_mib: int  # more than a turn adds to the page cache


@dataclasses.dataclass(frozen=True)
class Row:
    protocol: str
    load: Load
    guarantee: str  # "flushed" or "cached" for a produce, or empty for a read of a backlog

    @property
    def title(self) -> str:
        return ", ".join(filter(None, [self.protocol, self.load.title, self.guarantee]))


LOADS = {
    "one": Load("one record of 100 B at a time", 1, 1, 100, 1, 64),
    "many": Load("64 connections × 1 record of 100 B", 64, 1, 100, 2, 128),
    "small": Load("4 connections × 100 records of 100 B", 4, 100, 100, 4, 768),
    "large": Load("4 connections × 1,000 records of 1,000 B", 4, 1000, 1000, 4, 3072),
}
BACKLOG = Load("2 consumers of a backlog in the page cache", 2, 1000, 1000, 2, 768)
ROWS = {
    **{f"{protocol.lower()}-{name}-{guarantee}": Row(protocol, LOADS[name], guarantee)
       for guarantee in ("flushed", "cached")
       for protocol, names in (("ES01", list(LOADS)), ("HTTP", ["many", "small"]))
       for name in names},
    **{f"{protocol.lower()}-backlog": Row(protocol, BACKLOG, "") for protocol in ("ES01", "HTTP")},
}


class Ballast:
    """A virtual machine may return free pages to its host, and their next use is then slow. That
    would punish Iggy, which writes to the page cache. So pages stay in use until a load begins."""

    def __init__(self, mib: int) -> None:
        self.pages = mmap.mmap(-1, mib << 20, mmap.MAP_PRIVATE)
        self.pages.madvise(mmap.MADV_HUGEPAGE)

    def take(self) -> None:
        self.pages.madvise(MADV_POPULATE_WRITE)

    def release(self) -> None:
        self.pages.madvise(mmap.MADV_DONTNEED)


def esker_turn(run: Any, row: Row, ballast: Ballast) -> float:
    load, broker = row.load, run.broker("--bind-binary", "127.0.0.1:0")
    broker.client().create_topic(TOPIC, load.partitions, write_caching=row.guarantee == "cached")
    options = {"topic": TOPIC, "connections": load.connections, "warmup_seconds": 0}
    es01 = {"binary": broker.door("binary")}
    protocol = es01 if row.protocol == "ES01" else {}
    shape = {"records": load.records, "size": load.size}
    ballast.release()
    if row.guarantee:
        found = run.load(broker.url, "produce", **options, **shape, **protocol)
    else:
        run.load(broker.url, "produce", **options, **shape, **es01, requests=BACKLOG_BATCHES)
        for path in broker.data_dir.rglob("*.segment"):  # Large batches bypass the page cache.
            path.read_bytes()
        os.sync()
        found = run.load(broker.url, "consume", **options, **protocol, max_records=load.records,
                         seconds=1)
    run.stop(broker)
    return float(found["records_per_second"])


def iggy_turn(run: Any, row: Row, ballast: Ballast, programs: pathlib.Path) -> float:
    load = row.load
    shape = ["--message-size", load.size, "--messages-per-batch", load.records]
    is_pinned = load.connections == load.partitions  # Iggy's usual load has a stream for each.
    with (tempfile.TemporaryDirectory(dir=run.folder) as folder,
          iggy.Iggy(programs, pathlib.Path(folder), row.protocol == "HTTP") as server):
        server.start()
        streams = load.partitions if is_pinned else 1
        server.create(streams, load.partitions // streams, row.guarantee == "flushed")
        ballast.release()
        kind = (["pinned-producer", "--streams", streams] if is_pinned
                else ["balanced-producer", "--partitions", load.partitions])
        if not row.guarantee:
            shape += ["--message-batches", BACKLOG_BATCHES // streams]
            server.finite_rate(*shape, *kind, "--producers", streams)
            os.sync()
            return server.finite_rate(*shape, "pinned-consumer", "--streams", streams,
                                      "--consumers", load.connections)
        with server.producing(load.connections, *shape, *kind):
            first, began = server.record_count(), time.monotonic()
            time.sleep(run.seconds)
            return (server.record_count() - first) / (time.monotonic() - began)


def measure(run: Any, row: Row, programs: pathlib.Path) -> None:
    peer, ballast = f"Iggy {iggy.version(programs)}", Ballast(row.load.ballast_mib)
    ours: list[float] = []
    theirs: list[float] = []
    for rates in alternating([ours, theirs], run.rounds):
        ballast.take()
        os.sync()
        rates.append(esker_turn(run, row, ballast) if rates is ours
                     else iggy_turn(run, row, ballast, programs))
    run.headline(row.title, ours, " records/s", {peer: theirs})
    ratio = tables.ratio_cell(run.headlines[-1], peer)
    run.note(f"{row.title}: {tables.figure_cell(ours, ' records/s')}; {peer}: "
             f"{tables.figure_cell(theirs, '')}; ratio {ratio}")


def find_programs() -> pathlib.Path:
    folder = os.environ.get("BENCH_IGGY", "")
    for name in iggy.SERVER, iggy.TOOL:
        if not folder or not os.access(pathlib.Path(folder, name), os.X_OK):
            fault = f"{folder} has no program {name}" if folder else "BENCH_IGGY is not set"
            raise SystemExit(f"Iggy cannot be measured, because {fault}. Set BENCH_IGGY to a "
                             f"folder with Apache Iggy's {iggy.SERVER} and {iggy.TOOL}.")
    return pathlib.Path(folder).resolve()


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--case", action="extend", nargs="+", choices=list(ROWS),
                        help="run only these cases")


def main() -> int:
    with Run("ES01 and HTTP beside Apache Iggy", seconds=2, add_options=add_options) as run:
        programs = find_programs()
        for name in run.arguments.case or ROWS:
            measure(run, ROWS[name], programs)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
