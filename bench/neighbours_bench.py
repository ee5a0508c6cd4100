# SPDX-License-Identifier: Apache-2.0
"""The produce latency of a steady service while other work uses the same cloud volume.

usage: neighbours_bench.py [--case NAME...] [--other ESKER]

Each turn has a new volume and broker, because compaction and uploads happen only once. The other
work starts during the measurement, so its first burst counts.
"""
import argparse
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import subprocess
import sys
import tempfile
import time
from collections.abc import Callable
from typing import Any

from lib import Run
from lib.disk import Disk
from lib.host import CoreTime

# isort: split
from harness.volume import BYTES_PER_SECOND
from peers import brokers, loads, mixed
from peers.loads import Figures

READAHEAD_KIB = 2560
OLD_PARTITIONS = 4
WIDE_PARTITIONS = 100  # of the topic `wide`
ERASED_KEYS = 10_000
P99_RATIO_GOAL = 4
RATE_RATIO_GOAL = 0.75
WARMUP_SECONDS = 0.5
Command = list[str]


@dataclasses.dataclass(frozen=True)
class Site:
    broker: Any
    folder: pathlib.Path  # not on the volume
    volume: pathlib.Path
    seconds: int

    def load(self, verb: str, topic: str, **options: object) -> Command:
        usual = {"addr": self.broker.door("kafka"), "conns": mixed.CLIENTS, "secs": self.seconds}
        return loads.peerload_command(verb, usual | options | {"topic": topic})

    def produce(self, topic: str, **options: object) -> Command:
        usual = {"size": 1024, "keep": True, "warmup": 0, "pids": self.broker.pid}
        return self.load("mixed", topic, **usual | options)

    def replay(self, topic: str) -> Command:
        return self.load("fetch", topic, parts=OLD_PARTITIONS)

    def esk(self, *words: str) -> Command:
        return [os.environ["ESK_BINARY"], "--server", self.broker.url, *words]

    def configure(self, topic: str, **settings: object) -> None:
        if self.broker.client().put(f"/topics/{topic}/config", settings).status != 200:
            raise SystemExit(f"FAIL  the topic {topic} refused the settings {settings}")

    def clean(self, topic: str, command: str, **settings: object) -> Command:
        self.configure(topic, **settings)
        return self.esk("admin", command)

    def erase(self, topic: str) -> Command:
        self.configure(topic, cleanup_policy="compact")
        keys = self.folder / "keys"
        keys.write_text("".join(f"customer-{number * 10}\n" for number in range(ERASED_KEYS)))
        return self.esk("topic", "erase", topic, "--yes", "--keys-file", str(keys))


@dataclasses.dataclass(frozen=True)
class Case:
    title: str
    commands: Callable[[Site], list[Command]]
    topics: tuple[str, ...] = ()  # those with old records that it needs
    runs_to_its_end: bool = False  # for work whose steps differ


CASES = {
    "producer": Case("producers at full speed", lambda site: [site.produce("bulk", parts=16)]),
    "keyed-producer": Case("keyed producers at full speed",
                           lambda site: [site.produce("keyed", parts=100, keyed=True)]),
    "replay": Case("a replay", lambda site: [site.replay("old")], ("old",)),
    "wide-replay": Case("a replay of 100 partitions", lambda site: [
        site.load("drain", "wide", parts=WIDE_PARTITIONS, size=1024)], ("wide",)),
    "two-replays": Case("two replays", lambda site: [site.replay("old"), site.replay("table")],
                        ("old", "table")),
    "crowd": Case("400 replaying consumers", lambda site: [
        site.load("fetch", "old", parts=OLD_PARTITIONS, conns=400)], ("old",)),
    "search": Case("a search", lambda site: [site.esk("search", "old", "--contains", "absent")],
                   ("old",)),
    "backup": Case("a backup", lambda site: [site.esk("backup", f"{site.folder}/backup")],
                   ("old",)),
    "uploads": Case("uploads", lambda site: [site.clean("old", "run-retention", tiered=True)],
                    ("old",)),
    "compaction": Case("compaction", lambda site: [
        site.clean("table", "run-compaction", cleanup_policy="compact")], ("table",)),
    "erasure": Case("an erasure", lambda site: [site.erase("customers")], ("customers",),
                    runs_to_its_end=True),
}


def settle(site: Site) -> None:
    """Waits until the volume is idle, and evicts the segments from the page cache."""
    disk = Disk(site.volume)
    for _ in range(100):
        before = sum(disk.transferred_bytes())
        time.sleep(0.3)
        if sum(disk.transferred_bytes()) - before < 10**6:
            break
    for path in site.volume.rglob("*.segment"):
        with contextlib.suppress(FileNotFoundError), path.open("rb") as file:
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


def report_of(process: subprocess.Popen[bytes]) -> Figures:
    output, _ = process.communicate()
    if process.returncode != 0:
        raise SystemExit(f"FAIL  {process.args!r}")
    return dict(json.loads(output))


def beside(site: Site, case: Case) -> Figures:
    """The other work's rate is that of its records if it produces, and else that of the volume."""
    settle(site)
    disk = Disk(site.volume)
    with contextlib.ExitStack() as stack:
        def start(command: Command) -> subprocess.Popen[bytes]:
            process = stack.enter_context(subprocess.Popen(command, stdout=subprocess.PIPE))
            stack.callback(process.kill)
            return process

        def start_service() -> subprocess.Popen[bytes]:
            return start(site.produce(f"service{next(loads.TOPIC_NUMBERS)}", parts=16, keyed=True,
                                      rate=2000, warmup=WARMUP_SECONDS))

        service = start_service()
        time.sleep(WARMUP_SECONDS + 0.3)
        before, began = sum(disk.transferred_bytes()), time.monotonic()
        cores = CoreTime()
        others = [start(command) for command in case.commands(site)]
        windows = [report_of(service)]
        while case.runs_to_its_end and (code := others[0].poll()) != 0:
            if code is not None:
                raise SystemExit(f"FAIL  {others[0].args!r}")
            windows.append(report_of(start_service()))
        found = max(windows, key=lambda window: window["produce_p99_ms"]) | cores.shares()
        rate = (sum(disk.transferred_bytes()) - before) / (time.monotonic() - began)
        if others and not case.topics:
            rate = report_of(others[0])["records_per_second"] * 1024
    return found | {"p99_ms": found["produce_p99_ms"], "mb_per_second": rate / 1e6}


def turn(run: Any, build: brokers.Build, names: list[str]) -> dict[str, Any]:
    """Returns the figures of each case, and the largest share that the host took from any."""
    with contextlib.ExitStack() as stack:
        folder = pathlib.Path(stack.enter_context(tempfile.TemporaryDirectory(dir=run.folder)))
        (folder / "tier").mkdir()
        target = stack.enter_context(brokers.started(run, build, brokers.Setup(
            file_system="ext4", esker_options=["--scrub-rate=0", f"--tier=file://{folder}/tier"])))
        volume = target.volumes[0].mount
        readahead = Disk(volume).device / "queue" / "read_ahead_kb"
        stack.callback(readahead.write_bytes, readahead.read_bytes())
        readahead.write_text(str(run.arguments.readahead_kib))
        site = Site(target.nodes[0], folder, volume, run.seconds)
        found = {"alone": beside(site, Case("", lambda _: []))}
        for topic in sorted({topic for name in names for topic in CASES[name].topics}):
            subprocess.check_output(site.produce(
                topic, parts=WIDE_PARTITIONS if topic == "wide" else OLD_PARTITIONS, keyed=True,
                secs=600, configs="segment.bytes=33554432",
                records=BYTES_PER_SECOND * run.seconds // 1024))
        for name in names:
            found[name] = beside(site, CASES[name])
            run.say(f"{build.name}, beside {CASES[name].title} with "
                    f"{found[name]['mb_per_second']:.0f} MB/s: produce p99 "
                    f"{found[name]['p99_ms']:.1f} ms, and {found['alone']['p99_ms']:.1f} ms alone")
        return {**found, "stolen_share": max(each["stolen_share"] for each in found.values())}


def measure(run: Any, names: list[str]) -> None:
    turns: dict[str, list[dict[str, Figures]]] = {}
    for build in mixed.alternating(brokers.builds(run), run.rounds):
        turns.setdefault(build.name, []).append(run.keeper.take(
            f"beside {', '.join(names)}", functools.partial(turn, run, build, names)))
    alone = [each["alone"] for each in turns["Esker"]]
    for name in names:
        title = f"2,000/s beside {CASES[name].title}"
        rounds = {build: [each[name] for each in found] for build, found in turns.items()}
        ours, *other, base = mixed.medians(rounds | {"alone": alone}).values()
        shown = rounds if other else rounds | {"alone": alone}
        (_, p99s), *compared = ((build, [each["p99_ms"] for each in found])
                                for build, found in shown.items())
        run.headline(f"{title}: produce p99", p99s, " ms", dict(compared))
        mixed.tail_headlines(run, title, shown, "produce_latencies")
        run.note(f"{title}: the other work has {ours['mb_per_second']:.0f} MB/s")
        run.goal(f"{title}: produce p99, ratio to that alone", ours["p99_ms"] / base["p99_ms"],
                 P99_RATIO_GOAL)
        if other:
            run.goal(f"{title}: the other work's rate, ratio to the other build",
                     ours["mb_per_second"] / other[0]["mb_per_second"], RATE_RATIO_GOAL,
                     at_least=True)


def add_options(parser: argparse.ArgumentParser) -> None:
    brokers.add_options(CASES, parser, has_kafka=False)
    parser.add_argument("--readahead-kib", type=int, default=READAHEAD_KIB,
                        help="the device's readahead")


def main() -> int:
    with Run("A service beside other work", add_options=add_options) as run:
        measure(run, [name for name in CASES if name in (run.arguments.case or CASES)])
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
