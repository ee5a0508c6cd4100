# SPDX-License-Identifier: Apache-2.0
"""Runs the mixed load, in which producers and consumers work at the same time, against brokers.

`peerload mixed` generates the load, measures it and checks that each record arrived once.
"""
import contextlib
import dataclasses
import functools
import json
import os
import pathlib
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from statistics import median
from typing import Any

from lib import fio, report, tables, tail
from lib.disk import Disk
from lib.host import CoreTime
from peers.brokers import Target
from peers.loads import FULL_SPEED_SECONDS, TOPIC_NUMBERS, Figures, await_removal, peerload_command
from peers.warmup import warm_up

CLIENTS = 4  # producers, and consumers for each read of the topic
BUFFERED_RECORDS = 10000  # of each producer, as in peerload/mixed.go
AGING_RECORDS = 480000
FIGURES = {
    "records_per_second": ("rate", " records/s"),
    "cpu_us": ("broker CPU per record", " µs"),
    "p50_ms": ("end-to-end p50", " ms"),
    "p99_ms": ("end-to-end p99", " ms"),
    "produce_p99_ms": ("produce p99", " ms"),
    "memory_mb": ("memory", " MB"),
    "device_requests_per_second": ("device requests", "/s"),
    "written_per_byte": ("bytes written per byte", ""),
    "idle_percent": (report.IDLE, " %"),
}

Rounds = dict[str, list[Figures]]  # by the name of the target; the first is the build under test


@dataclasses.dataclass(frozen=True)
class Load:
    title: str
    partitions: int
    rate: int = 0  # records a second; 0 is as fast as possible
    keyed: bool = False
    reads: int = 1
    codec: str = "none"
    record_bytes: int = 1024
    behind_seconds: int = 0  # how far the consumers stay behind the producers
    seconds: int = 0  # of a round, if that differs from the usual length


def seconds_of(run: Any, load: Load) -> int:
    if run.quick or run.arguments.seconds:
        return int(run.seconds)
    return load.seconds or (int(run.seconds) if load.rate else FULL_SPEED_SECONDS)


def run_load(run: Any, target: Target, load: Load, meanwhile: Callable[[], None] | None = None,
             **more: object) -> Figures:
    """Runs the load once, and calls `meanwhile` when its measurement begins.
    A failed check of the records ends the benchmark."""
    device = Disk(target.nodes[0].data_dir).device / "stat"
    options: dict[str, object] = {
        "topic": "mixed", "parts": load.partitions, "conns": CLIENTS,
        "size": load.record_bytes, "rate": load.rate, "keyed": load.keyed, "reads": load.reads,
        "codec": load.codec, "secs": seconds_of(run, load), "warmup": 0.2 if run.quick else 1,
        "behind": load.behind_seconds, "announce": True,
        "pids": ",".join(map(str, target.pids)), "device": device if device.exists() else ""}
    with contextlib.ExitStack() as stack:
        process = stack.enter_context(subprocess.Popen(
            peerload_command("mixed", options | target.options | more), stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT, text=True))
        stack.callback(process.kill)
        output, cores, shares = "", CoreTime(), {}
        for line in process.stdout or ():
            if line == "begin\n":
                cores = CoreTime()
                if meanwhile:
                    meanwhile()
            elif line == "end\n":
                shares = cores.shares()
            else:
                output += line
        if process.wait() != 0:
            raise SystemExit(f"FAIL  {load.title}, {target.name}: {output.strip()}")
    return dict(json.loads(output)) | shares


def turn(run: Any, target: Target, load: Load, **more: object) -> Figures:
    """Runs the load once, by default on a new topic, and waits until the broker is idle."""
    options = {"topic": f"mixed{next(TOPIC_NUMBERS)}"} | more
    found = run_load(run, target, load, None, **options)
    # The next turn must not pay for this one's deletion, checkpoints or unwritten pages.
    if not (target.options | options).get("keep"):
        await_removal(target, str(options["topic"]))
    deadline = time.monotonic() + (0 if run.quick else 10)
    while time.monotonic() < deadline and is_writing(target):
        pass
    os.sync()
    return found


def is_writing(target: Target) -> bool:
    """Watches the brokers. Esker checkpoints a topic that stays after 2 s without records."""
    def written_bytes() -> int:
        return sum(int(pathlib.Path(f"/proc/{pid}/io").read_bytes().split()[11])
                   for pid in target.pids)

    before = written_bytes()
    time.sleep(2.2 if target.options.get("keep") else 1)
    return written_bytes() - before > 10**6


def age_journals(run: Any, esker: Target) -> Target:
    """Brings Esker to the state of a broker that has run for a while, which reuses its journal
    files instead of filling new ones. Deleting a topic would discard those files. On a cloud
    volume, a faster load would bypass the journals or be compressed in them."""
    aged = esker.with_options(keep=True)
    rate = 20000 if esker.volumes else 40000
    turn(run, aged, Load("filling the journals", 100, rate, keyed=True),
         secs=0.1 if run.quick else AGING_RECORDS / rate)
    return aged


def alternating[T](items: Sequence[T], rounds: int) -> Iterator[T]:
    """Yields all items once for each round. Every other round has the reverse order."""
    for number in range(rounds):
        yield from reversed(items) if number % 2 else items


def take_rounds(run: Any, title: str, targets: list[Target], take_turn: Callable[[Target], Figures],
                warming_turn: Callable[[Target], Figures] | None = None, count: int = 0) -> Rounds:
    """Warms Kafka up, and lets the targets take turns."""
    if kafka := next((target for target in targets if target.is_kafka), None):
        warm_up(run, title, kafka.pids, functools.partial(warming_turn or take_turn, kafka))
    rounds: Rounds = {target.name: [] for target in targets}
    for target in alternating(targets, count or run.rounds):
        rounds[target.name].append(run.keeper.take(title, functools.partial(take_turn, target)))
    return rounds


def medians(rounds: Rounds) -> dict[str, Figures]:
    return {name: {figure: median(each[figure] for each in reports) for figure in reports[0]
                   if not figure.endswith("latencies")}
            for name, reports in rounds.items()}


def tail_ms(reports: list[Figures], share: float, histogram: str = "latencies") -> float:
    return tail.quantile((each[histogram] for each in reports), share)


def print_medians(run: Any, load: Load, rounds: Rounds) -> None:
    for name, found in medians(rounds).items():
        # At full speed, the latency only shows how long the producers' buffers are.
        latency = (f", p50 {found['p50_ms']:.2f} ms, p99 {found['p99_ms']:.2f} ms, p99.9 "
                   f"{tail_ms(rounds[name], 0.999):.1f} ms, "
                   f"longest {tail_ms(rounds[name], 1):.1f} ms")
        run.note(f"{load.title}, {name}: {found['records_per_second']:,.0f} records/s, "
                 f"CPU per record {found['cpu_us']:.2f} µs in the broker and "
                 f"{found['client_cpu_us']:.1f} µs in the client{latency if load.rate else ''}, "
                 f"{found['device_requests_per_second']:,.0f} device requests/s, "
                 f"{found['written_per_byte']:.2f} bytes written per byte, "
                 f"{found['memory_mb']:,.0f} MB of memory, cores {found['idle_percent']:.0f}% idle")


def headlines(run: Any, title: str, rounds: Rounds, *figures: str) -> None:
    """Records these figures of the first target, each beside those of the other targets."""
    (_, ours), *others = rounds.items()
    for figure in figures:
        label, unit = FIGURES[figure]
        run.headline(f"{title}: {label}", [each[figure] for each in ours], unit,
                     {name: [each[figure] for each in theirs] for name, theirs in others})


def tail_headlines(run: Any, title: str, rounds: Rounds, histogram: str = "latencies") -> None:
    """Records the p99.9 and the longest wait of the records of all rounds together."""
    for label, share in report.TAILS.items():
        (_, ours), *others = ((name, tail_ms(reports, share, histogram))
                              for name, reports in rounds.items())
        run.headline(f"{title}: {label}", ours, " ms", dict(others))


def ratio_goal(run: Any, title: str, rounds: Rounds, figure: str, goal: float) -> None:
    (_, ours), (name, theirs), *_ = medians(rounds).items()
    if theirs[figure]:  # A quick run can end before the first response.
        run.goal(f"{title}: {FIGURES[figure][0]}, ratio to {name}", ours[figure] / theirs[figure],
                 goal, at_least=figure == "records_per_second")


def compare_with_disk(run: Any, load: Load, reports: list[Figures]) -> None:
    fio.compare(run, load.title, [each["records_per_second"] for each in reports],
                median(each["record_bytes"] for each in reports), CLIENTS * BUFFERED_RECORDS,
                load.partitions, seconds_of(run, load))


def compare_builds(run: Any, title: str, load: Load, rounds: Rounds) -> None:
    """Prints and records the ratios to the build of --other."""
    latencies = ["p50_ms", "p99_ms"] if load.rate else []
    figures = ["records_per_second", "cpu_us", *latencies, "device_requests_per_second",
               "written_per_byte"]
    headlines(run, title, rounds, *figures)
    _, other = rounds
    run.say(f"{title}, ratio to {other}: median (lowest–highest round)")
    for figure, headline in zip(figures, run.headlines[-len(figures):], strict=True):
        run.say(f"  {FIGURES[figure][0]:<24}{tables.ratio_cell(headline, other)}")


def table_row(run: Any, load: Load, rounds: Rounds) -> None:
    """Records a case for the table of the comparison with Kafka or with --other."""
    if run.arguments.other:
        compare_builds(run, load.title, load, rounds)
    else:
        headlines(run, load.title, rounds, "records_per_second", "cpu_us",
                  "memory_mb", *(["p99_ms"] if load.rate else []))
        if load.rate:
            tail_headlines(run, load.title, rounds)
        else:
            headlines(run, load.title, rounds, "idle_percent")
