# SPDX-License-Identifier: Apache-2.0
"""Large batches that are written once, in turn with a broker that writes them twice, on the plain
disk and on one that a cgroup holds at 125 MB/s. Retention keeps 512 MiB. Batches of 64 KiB are 64
records of 1,000 B, over 8 connections with 8 in flight. The cases for Kafka's protocol need the
tools of `peers`.

usage: write_once_bench.py [--other ESKER] [--cases A,B] [--disks plain,held] [--partitions 1,16]
"""
import argparse
import contextlib
import dataclasses
import json
import os
import pathlib
import shutil
import subprocess
import sys
import time
import types
from collections.abc import Callable, Iterator
from statistics import median
from typing import Any

from lib import Process, Run
from lib.held_disk import Disk
from peers.peers import Kafka
from peers.warmup import warm_up

TOOLS = pathlib.Path(os.environ.get("ESKER_PEERS",
                                    pathlib.Path(__file__).resolve().parents[1] / "build/peers"))
HELD_MEGABYTES = 125
LARGE = {"connections": 8, "in_flight": 8, "records": 64, "size": 1000}
FRAMES = {"connections": 16, "in_flight": 5, "records": 1300, "size": 100}
STREAM_RATE = 1563  # large batches a second: 100 MB/s
ONCE, TWICE, BARE, KAFKA = "once", "twice", "the bare program", "Kafka without fsync"
RATE, P99, WRITTEN = "MB/s", "ms p99", "bytes a byte"

Figures = dict[str, float]


@dataclasses.dataclass
class Bench:
    run: Any
    disk: Disk

    @contextlib.contextmanager
    def broker(self, who: str, partitions: int, kafka: bool = False,
               **config: int) -> Iterator[Any]:
        """With the topic `load`. This build replaces one that has no Kafka listener."""
        options = ["--bind-binary", "127.0.0.1:0", "--retention-interval", "1s"]
        options += ["--bind-kafka", "127.0.0.1:0"] if kafka else []
        own = os.environ["ESKER_BINARY"]
        if who == TWICE and self.run.arguments.other and not kafka:
            os.environ["ESKER_BINARY"] = self.run.arguments.other
        elif who == TWICE:
            options += ["--write-once-bytes", "0"]
        broker = self.run.broker(*options)
        try:
            broker.client().create_topic(
                "load", partitions, **{"retention_bytes": (512 << 20) // partitions, **config})
            wait_for_journal_files(broker)
            self.disk.hold(broker.pid)
            yield broker
        finally:
            os.environ["ESKER_BINARY"] = own
            broker.kill9()
            shutil.rmtree(broker.data_dir)

    def start(self, broker: Any, mode: str = "produce", /, **shape: Any) -> Any:
        length = {} if "requests" in shape else {"seconds": self.run.seconds}
        return self.run.start_load(broker.url, mode, **{
            "binary": True, "binary_server": broker.door("binary"), "topic": "load", **length,
            **shape})

    def end(self, load: Any) -> Figures:
        report = self.run.end_load(load)
        latency = report["latency_ms"]
        late_s = latency["p99"] / 1000 if report["rate"] else 0  # an open loop counts all it sent
        return {RATE: report["bytes"] / 1e6 / (report["seconds"] + late_s),
                "ms p50": latency["p50"], P99: latency["p99"]}

    def over_kafka(self, broker: Any, partitions: int) -> Figures:
        report = json.loads(subprocess.check_output([
            TOOLS / "peerload", "kafka", f"-addr={broker.door('kafka')}", "-topic=load",
            f"-parts={partitions}", f"-conns={LARGE['connections']}", f"-size={LARGE['size']}",
            f"-depth={LARGE['in_flight']}", f"-batch={LARGE['records']}",
            f"-secs={self.run.seconds}"]))
        if report["errors"]:
            self.run.fail(f"{report['errors']} errors over Kafka's protocol")
        return {RATE: report["records_per_second"] * LARGE["size"] / 1e6, P99: report["p99_ms"]}

    def produce(self, who: str, partitions: int, shape: dict[str, int], kafka: bool = False,
                **config: int) -> Figures:
        with self.broker(who, partitions, kafka, **config) as broker:
            if who == BARE:
                bare, address = self.run.bare("direct")
                self.disk.hold(bare.pid)
                figures = self.end(self.start(broker, binary_server=address, **shape))
                self.run.end_bare(bare)
                return figures
            used: Any = Process(broker.pid)
            before = self.disk.transferred_bytes()[1]
            figures = (self.over_kafka(broker, partitions) if kafka
                       else self.end(self.start(broker, **shape)))
            received = metric(broker, "partition_bytes_in_total")
            figures["s CPU a GB"] = used.used_cpu_seconds() * 1e9 / received
            figures[WRITTEN + " by the device"] = (
                self.disk.transferred_bytes()[1] - before) / received
            if who == ONCE:
                figures[WRITTEN] = metric(broker, "storage_written_bytes_total") / received
            return figures

    def in_turn(self, title: str, those: list[str], measure: Callable[..., Figures],
                *arguments: Any, **more: Any) -> dict[str, Figures]:
        rounds = [{who: measure(who, *arguments, **more) for who in those}
                  for _ in range(self.run.rounds)]
        found = {who: {name: median(each[who][name] for each in rounds) for name in rounds[0][who]}
                 for who in those}
        for who, figures in found.items():
            self.run.note(f"{title}, {self.disk.name}; {who}: " + ", ".join(
                f"{value:,.4g} {name}" for name, value in figures.items()))
        return found

    def goal(self, found: dict[str, Figures], name: str, other: str, limit: float) -> None:
        self.run.goal(f"{name}, once to {other}", found[ONCE][name] / found[other][name], limit,
                      at_least=name == RATE)


def wait_for_journal_files(broker: Any) -> None:
    """A new folder's first files are filled with zeros, once: seconds of a slow disk."""
    counters = pathlib.Path(f"/proc/{broker.pid}/io")
    before = None
    while (written := counters.read_text(encoding="ascii").partition("write_bytes")[2]) != before:
        before = written
        time.sleep(0.2)


def metric(broker: Any, name: str) -> float:
    lines = broker.client().get("/metrics").body.decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines if line.startswith("esker_" + name))


def large(bench: Bench, kafka: bool = False) -> None:
    for partitions in map(int, bench.run.arguments.partitions.split(",")):
        protocol = "Kafka's protocol" if kafka else "ES01"
        title = (f"batches of 64 KiB over {protocol}, partitions: {partitions}, "
                 f"{bench.run.seconds} s")
        found = bench.in_turn(title, [ONCE, TWICE, BARE], bench.produce, partitions, LARGE, kafka)
        bench.run.headline(f"{title}, {bench.disk.name}", found[ONCE][RATE], " MB/s",
                           {"written twice": found[TWICE][RATE], BARE: found[BARE][RATE]})
        bench.goal(found, RATE, TWICE, 1.7)
        bench.goal(found, RATE, BARE, 0.8)
        bench.run.goal("bytes written a byte received", found[ONCE][WRITTEN], 1.15)


def frames(bench: Bench) -> None:
    """Kafka leaves its writes to the kernel's threads, which a cgroup may not hold."""
    case = types.SimpleNamespace(partitions=16, **FRAMES)
    kafka: Any = Kafka(TOOLS, bench.run.folder / "kafka", False)

    def measure(who: str) -> Figures:
        if who != KAFKA:
            return bench.produce(who, case.partitions, FRAMES)
        report = kafka.produce("load", case, bench.run.seconds)
        os.sync()  # not in the next one's time
        return {RATE: report["records_per_second"] * case.size / 1e6, P99: report["p99_ms"]}

    try:
        kafka.start()
        kafka.prepare("load", case.partitions)
        bench.disk.hold(kafka.pid)
        warm_up(bench.run, [kafka.pid], lambda: measure(KAFKA))
        bench.goal(bench.in_turn("frames of 1,300 × 100 B", [ONCE, TWICE, KAFKA], measure),
                   RATE, KAFKA, 1.3)
    finally:
        kafka.stop()
        shutil.rmtree(kafka.folder)


def beside(bench: Bench) -> None:
    def measure(who: str) -> Figures:
        with bench.broker(who, 4) as broker:
            stream = bench.start(broker, rate=STREAM_RATE, **LARGE)
            small = bench.end(bench.start(broker, topic="small", partitions=4, rate=1000))
            return {**small, RATE: bench.end(stream)[RATE]}

    found = bench.in_turn("1,000 small records/s beside 100 MB/s", [ONCE, TWICE], measure)
    bench.goal(found, P99, TWICE, 0.5)


def behind(bench: Bench) -> None:
    """A held disk is given all that it takes, the plain one 100 MB/s."""
    shape: dict[str, Any] = {**LARGE, "rate": None if bench.disk.group else STREAM_RATE}
    lag = bench.run.arguments.lag

    def measure(who: str) -> Figures:
        with bench.broker(who, 1, retention_bytes=1 << 40) as broker:
            alone = bench.end(bench.start(broker, seconds=lag, **shape))[RATE]
            before = bench.disk.transferred_bytes()[0]
            reader = bench.start(broker, "consume", max_bytes=10**6, rate=round(alone))
            return {"MB/s alone": alone, RATE: bench.end(bench.start(broker, **shape))[RATE],
                    "MB/s consumed": bench.end(reader)[RATE],
                    "MB read from the device": (bench.disk.transferred_bytes()[0] - before) / 1e6}

    found = bench.in_turn(f"a consumer {lag} s behind", [ONCE], measure)[ONCE]
    bench.run.goal("produce rate to that without it", found[RATE] / found["MB/s alone"], 0.9,
                   at_least=True)


def small(bench: Bench) -> None:
    """The loads of es01_single, es01_one and steady."""
    for connections, partitions in ((64, 16), (1, 1)):
        found = bench.in_turn(f"1 record of 100 B, connections: {connections}", [ONCE, TWICE],
                              bench.produce, partitions, {"connections": connections})
        bench.goal(found, RATE, TWICE, 0.95)
    found = bench.in_turn("10,000 records/s of 1 KiB", [ONCE, TWICE], bench.produce, 16,
                          {"connections": 64, "size": 1024, "rate": 10000},
                          retention_bytes=4 << 20, segment_bytes=1 << 20)
    bench.goal(found, P99, TWICE, 1.1)


def lone(bench: Bench) -> None:
    """The price: a producer that waits for each batch waits for two flushes."""
    bench.in_turn("one batch of 64 KiB at a time", [ONCE, TWICE], bench.produce, 1,
                  {**LARGE, "connections": 1, "in_flight": 1})


def synchronous(bench: Bench) -> None:
    """Producers that wait for each batch cause the smallest direct writes."""
    found = bench.in_turn("eight synchronous producers of 64 KB batches, partitions: 4",
                          [ONCE, TWICE], bench.produce, 4, {**LARGE, "in_flight": 1})
    bench.run.goal("bytes written a byte received", found[ONCE][WRITTEN], 1.1)


def restart(bench: Bench) -> None:
    gigabytes = bench.run.arguments.gigabytes

    def measure(who: str) -> Figures:
        with bench.broker(who, 16, retention_bytes=1 << 40) as broker:
            bench.end(bench.start(broker, requests=round(gigabytes * 1e9 / 64000), **LARGE))
            broker.kill9()
            began = time.monotonic()
            bench.disk.hold(broker.start(ready=False).pid)
            broker.wait_ready()
            return {"ms": (time.monotonic() - began) * 1000}

    found = bench.in_turn(f"ready after kill -9 with {gigabytes:g} GB", [ONCE, TWICE], measure)
    bench.goal(found, "ms", TWICE, 1.1)


CASES: dict[str, Callable[[Bench], None]] = {
    "es01": large, "kafka": lambda bench: large(bench, kafka=True), "frames": frames,
    "beside": beside, "behind": behind, "small": small, "lone": lone,
    "synchronous": synchronous, "restart": restart}
NEEDS = {"kafka": "peerload", "frames": "kafka/done"}


def among(*known: str) -> Callable[[str], list[str]]:
    def parse(text: str) -> list[str]:
        if not set(text.split(",")) <= set(known):
            raise argparse.ArgumentTypeError(f"{text}: there are {', '.join(known)}")
        return text.split(",")
    return parse


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--other", help="the esker that writes twice; else this one, told to")
    parser.add_argument("--cases", type=among(*CASES), default=list(CASES), help=",".join(CASES))
    parser.add_argument("--disks", type=among("plain", "held"), default="plain,held")
    parser.add_argument("--partitions", default="1,16", help="of es01 and kafka")
    parser.add_argument("--lag", type=int, default=60, help="seconds, of behind")
    parser.add_argument("--gigabytes", type=float, default=10, help="of restart")


def main() -> int:
    run: Any = Run("large batches, written once",
                   seconds=10, add_options=add_options)
    with contextlib.ExitStack() as disks, run:
        for name in run.arguments.disks:
            try:
                disk = Disk(run.folder, HELD_MEGABYTES if name == "held" else 0)
            except OSError as problem:
                run.note(f"skipped: the disk can't be held: {problem}")
                continue
            disks.callback(disk.close)
            for case in run.arguments.cases:
                if case in NEEDS and not (TOOLS / NEEDS[case]).exists():
                    run.note(f"skipped: {case} needs the tools of bench/peers/get.sh")
                else:
                    CASES[case](Bench(run, disk))
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
