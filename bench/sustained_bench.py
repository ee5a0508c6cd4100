# SPDX-License-Identifier: Apache-2.0
"""Loads that outlast the memory, against Esker and against Kafka with the same memory limit.

usage: sustained_bench.py [--case NAME]... [--without kafka | --other ESKER]

Only one broker runs at a time. bench/README.md describes the method.
"""
import argparse
import contextlib
import dataclasses
import functools
import shutil
import sys
from collections.abc import Iterator
from typing import Any

from lib import Run
from lib.cgroup import memory_limit
from peers import mixed
from peers.mixed import Build, Load, Rounds, Target
from peers.pair import Figures
from peers.peers import KAFKA_NAME, Kafka
from peers.warmup import warm_up

MEMORY_BYTES = 2 << 30
PARTITIONS = 16
RETENTION_SECONDS = 300
RETENTION_BYTES = 512 << 20  # of each partition
RETENTION_INTERVAL_MS = 5000
STORED_RECORD_BYTES_MAX = 1280
BACKLOG_RECORDS = 2 * MEMORY_BYTES // 1024
DRAIN_SECONDS_MAX = 120
FULL_SPEED = Load("five minutes at full speed, with retention", PARTITIONS)
FIXED_RATE_MINUTES = 10
FIXED_RATE_RETENTION_BYTES = 64 << 20  # Deletions begin at twice this size, after about 105 s.
FIXED_RATE_MINUTES_MIN = 3
LIVE = Load("draining a backlog of 4 GiB beside 5,000/s", PARTITIONS, 5000)


@contextlib.contextmanager
def limited_broker(run: Any, build: Build | None) -> Iterator[Target]:
    """Starts a build of Esker, or else Kafka, on an empty folder."""
    interval_ms = 200 if run.quick else RETENTION_INTERVAL_MS
    with memory_limit(MEMORY_BYTES) as wrapper, contextlib.ExitStack() as stack:
        if build:
            yield mixed.start_esker(run, stack, build, "--retention-interval", f"{interval_ms}ms",
                                    wrapper=wrapper)
            return
        kafka = Kafka(mixed.TOOLS, run.folder / "kafka")
        kafka.wrapper = wrapper
        stack.callback(shutil.rmtree, kafka.folder)
        mixed.start_kafka(kafka, stack, {"log.retention.check.interval.ms": interval_ms,
                                         "log.initial.task.delay.ms": interval_ms})
        yield next(mixed.kafka_targets(kafka.name, [kafka.pid], addr=f"127.0.0.1:{kafka.port}"))


def with_retention(run: Any, build: Build | None, load: Load, seconds: int,
                   options: dict[str, object]) -> Figures:
    with limited_broker(run, build) as target:
        if not build:
            warm_up(run, target.pids, lambda: mixed.turn(run, target, load, **options,
                                                         secs=run.warmup_seconds))
        found = mixed.turn(run, target, load, **options, keep=True,
                           secs=run.arguments.seconds or (5 if run.quick else seconds))
    run.note(f"{load.title}, {target.name}, deleted by retention: "
             f"{found['deleted_records']:,.0f} records")
    if not (found["deleted_records"] or run.quick or run.arguments.seconds):
        run.fail(f"the retention of {target.name} deleted nothing")
    return found


def retention(run: Any, builds: list[Build | None], load: Load, seconds: int,
              **options: object) -> tuple[Load, Rounds]:
    rounds: Rounds = {}
    for build in mixed.alternating(builds, run.arguments.rounds or 1):
        rounds.setdefault(build.name if build else KAFKA_NAME, []).append(run.keeper.take(
            load.title, functools.partial(with_retention, run, build, load, seconds, options)))
    return load, rounds


def full_speed(run: Any, builds: list[Build | None]) -> tuple[Load, Rounds]:
    retained = 4 << 20 if run.quick else RETENTION_BYTES
    # Even if all unread records are in one partition, retention cannot reach them.
    return retention(run, builds, FULL_SPEED, RETENTION_SECONDS,
                     configs=f"retention.bytes={retained},segment.bytes={retained // 2}",
                     unread=retained // STORED_RECORD_BYTES_MAX)


def fixed_rate(run: Any, builds: list[Build | None]) -> tuple[Load, Rounds]:
    minutes, retained = run.arguments.minutes, FIXED_RATE_RETENTION_BYTES
    load = Load(f"{minutes} minutes at 20,000/s, keyed, with retention", PARTITIONS, 20000,
                keyed=True)
    return retention(run, builds, load, 60 * minutes,
                     configs=f"retention.bytes={retained},segment.bytes={retained}")


def backlog(run: Any, builds: list[Build | None]) -> tuple[Load, Rounds]:
    rounds = {}
    for build in builds:
        with limited_broker(run, build) as target:
            mixed.turn(run, target, dataclasses.replace(LIVE, rate=0), topic="backlog", keep=True,
                       records=50000 if run.quick else BACKLOG_RECORDS, secs=3600, warmup=0)
            run.say(f"{target.name} (process {target.pids[0]}) has its backlog")
            drain = functools.partial(mixed.turn, run, target, LIVE, topic="backlog", keep=True,
                                      drain=True, secs=run.arguments.seconds or DRAIN_SECONDS_MAX)
            if not build:
                warm_up(run, target.pids, drain)
            rounds[target.name] = [run.keeper.take(LIVE.title, drain) for _ in range(run.rounds)]
    return LIVE, rounds


CASES = {"retention": full_speed, "fixed-rate": fixed_rate, "backlog": backlog}


def add_options(parser: argparse.ArgumentParser) -> None:
    mixed.add_options(CASES, parser)
    parser.add_argument("--minutes", type=int, default=FIXED_RATE_MINUTES,
                        help="the length of the case fixed-rate, which its title names")


def main() -> int:
    with Run("Loads that outlast the memory", add_options=add_options) as run:
        if run.arguments.minutes < FIXED_RATE_MINUTES_MIN:
            raise SystemExit(f"--minutes must be at least {FIXED_RATE_MINUTES_MIN}, so that "
                             "retention has something to delete.")
        mixed.get_tools(run)
        if run.record and run.arguments.seconds:
            raise SystemExit("--record needs the default of --seconds, which the titles name.")
        builds: list[Build | None] = [*mixed.builds(run), *[None] * mixed.has_kafka(run)]
        for name in run.arguments.case or CASES:
            load, rounds = CASES[name](run, builds)
            mixed.print_medians(run, load, rounds)
            mixed.table_row(run, load, rounds)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
