# SPDX-License-Identifier: Apache-2.0
"""Asynchronous commits and large admin requests on a cloud volume, against Esker and against Kafka,
and the bytes that Esker writes there for each codec of the producer.

usage: everyday_bench.py [--case NAME...] [--without kafka | --other ESKER]

bench/README.md describes the method.
"""
import contextlib
import dataclasses
import functools
import select
import sys
import time
from collections.abc import Callable
from statistics import median, quantiles
from typing import Any

from lib import Run
from lib.disk import Disk

# isort: split
from harness import bulk
from harness.kafka import KafkaClient
from harness.volume import LATENCY_SECONDS
from harness.waiting import until
from peers import brokers, loads, mixed
from peers.brokers import CLOUD_VOLUME, KAFKA, Target
from peers.loads import Figures
from peers.mixed import Load, Rounds
from peers.warmup import warm_up

TOPIC = "committed"
COMMITS_PER_SECOND = 5000
COMMITS_IN_FLIGHT = 100  # as in Java's consumer
COMMIT_P99_GOAL_MS = 50
OBJECTS = 500
KAFKA_FACTOR_GOAL = 2
FLUSHES_GOAL = 20
WARMUP_PERIODS_MAX = 2
PATIENCE_SECONDS = 120
CODECS = {"none": "uncompressed", "lz4": "LZ4", "zstd": "zstd"}
COMPRESSED_LOADS = [Load("20,000 records/s, 16 partitions", 16, 20000),
                    Load("20,000 records/s, keyed, 100 partitions", 100, 20000, keyed=True)]


def connect(target: Target) -> contextlib.closing[KafkaClient]:
    return contextlib.closing(KafkaClient(target.options["addr"], PATIENCE_SECONDS))


def check(responses: Any) -> Any:
    if errors := set(bulk.error_codes(responses)) - {0}:
        raise SystemExit(f"FAIL  a request got Kafka's error codes {sorted(errors)}")
    return responses


def repeat_until_served(kafka: KafkaClient, request: bulk.Request) -> None:
    until(lambda: not any(bulk.error_codes(bulk.pipeline(kafka, request))),
          f"{request.api} succeeds", PATIENCE_SECONDS)


def prepare(target: Target) -> None:
    with connect(target) as kafka:
        check(bulk.pipeline(kafka, bulk.create_topics([TOPIC])))
        repeat_until_served(kafka, bulk.Request("FindCoordinator", 2, {"Key": "first"}))
        repeat_until_served(kafka, bulk.commit("first", TOPIC, 0))


def new_names(run: Any) -> list[str]:
    series = next(loads.TOPIC_NUMBERS)
    return [f"s{series}n{number}" for number in range(OBJECTS // (10 if run.quick else 1))]


def request_ms(kafka: KafkaClient, request: bulk.Request) -> float:
    """The time ends with the response's first byte, and omits encoding and decoding."""
    data = bulk.encode(kafka, request)
    began = time.monotonic()
    kafka.raw.send(data)
    select.select([kafka.raw.socket], [], [], PATIENCE_SECONDS)
    seconds = time.monotonic() - began
    check(kafka.receive())
    return seconds * 1000


def commits(run: Any, kafka: KafkaClient) -> Figures:
    """Decoding would take too long, so the responses are only compared with each other."""
    group, count = new_names(run)[0], COMMITS_PER_SECOND * run.seconds
    check(bulk.pipeline(kafka, bulk.commit(group, TOPIC, 0)))
    first, *requests = (bulk.encode(kafka, bulk.commit(group, TOPIC, offset))
                        for offset in range(count + 1))
    kafka.awaited.clear()
    kafka.raw.send(first)
    response = kafka.read_frame()
    waits: list[float] = []
    received, sent, began = bytearray(), 0, time.monotonic()
    while len(waits) < count:
        if (now := time.monotonic() - began) > run.seconds + PATIENCE_SECONDS:
            raise SystemExit(f"FAIL  only {len(waits):,} of {count:,} commits were answered")
        due = min(int(now * COMMITS_PER_SECOND) + 1, count, len(waits) + COMMITS_IN_FLIGHT)
        if due > sent:
            kafka.raw.send(b"".join(requests[sent:due]))
            sent = due
        if now > run.seconds:
            count = sent  # A broker that has fallen behind does not get the rest.
        if select.select([kafka.raw.socket], [], [], 1 / COMMITS_PER_SECOND)[0]:
            received += kafka.raw.socket.recv(1 << 16)
            now = time.monotonic() - began
            waits += [now - number / COMMITS_PER_SECOND
                      for number in range(len(waits), len(received) // (4 + len(response)))]
    (fetched,) = check(bulk.pipeline(kafka, bulk.fetch_offsets([group])))
    if received.count(response[4:]) != count or bulk.fetched_offsets(fetched) != [count]:
        raise SystemExit("FAIL  a commit has failed, or the last commit is not the stored one")
    title = f"{COMMITS_PER_SECOND:,} asynchronous commits a second"
    return {f"{title}: rate": count / now, f"{title}: p50": median(waits) * 1000,
            f"{title}: p99": quantiles(waits, n=100)[-1] * 1000}


def groups(run: Any, kafka: KafkaClient) -> Figures:
    names = new_names(run)
    check(bulk.pipeline(kafka, *(bulk.commit(name, TOPIC, 1) for name in names)))
    found = {f"{what}: time": request_ms(kafka, request) for what, request in (
        (f"reading the offsets of {len(names)} groups", bulk.fetch_offsets(names)),
        (f"deleting {len(names)} groups", bulk.delete_groups(names)),
        (f"altering {len(names)} quotas", bulk.set_quotas((name, 10**6) for name in names)))}
    check(bulk.pipeline(kafka, bulk.set_quotas((name, 0) for name in names)))
    return found


def topics(run: Any, kafka: KafkaClient) -> Figures:
    """Kafka responds before it has done the work, so each request is followed by a wait."""
    names, began = new_names(run), time.monotonic()
    found = {f"creating {len(names)} topics: time": request_ms(kafka, bulk.create_topics(names))}
    repeat_until_served(kafka, bulk.list_ends(names))
    found[f"creating {len(names)} topics and reading their ends: time"] = (
        time.monotonic() - began) * 1000
    for verb, request in (("altering", bulk.alter_configs(names, "retention.ms", "86400000")),
                          ("deleting", bulk.delete_topics(names))):
        found[f"{verb} {len(names)} topics: time"] = request_ms(kafka, request)
        marker = new_names(run)[:1]  # Kafka applies changes in their order.
        check(bulk.pipeline(kafka, bulk.create_topics(marker)))
        repeat_until_served(kafka, bulk.list_ends(marker))
    time.sleep(0 if run.quick else 2)  # Both brokers remove the files in the background.
    return found


Case = Callable[[Any, KafkaClient], Figures]
CASES: dict[str, Case] = {"commits": commits, "groups": groups, "topics": topics}


def turn(run: Any, case: Case, target: Target) -> Figures:
    with connect(target) as kafka:
        return case(run, kafka)


def measure(run: Any, case: Case, targets: list[Target]) -> None:
    if brokers.has_kafka(run):
        warm_up(run, case.__name__, targets[-1].pids,
                functools.partial(turn, run, case, targets[-1]),
                WARMUP_PERIODS_MAX if case is commits else 1)
    rounds: Rounds = {target.name: [] for target in targets}
    for target in mixed.alternating(targets, run.rounds):
        rounds[target.name].append(turn(run, case, target))
    for what in rounds["Esker"][0]:
        values = {name: [each[what] for each in found] for name, found in rounds.items()}
        unit = " commits/s" if what.endswith("rate") else " ms"
        run.note(f"{what}: " + "; ".join(f"{name} {median(each):,.1f}{unit}"
                                         for name, each in values.items()))
        ours = values.pop("Esker")
        run.headline(what, ours, unit, values)
        if what.endswith("p99"):
            run.goal(what, median(ours), COMMIT_P99_GOAL_MS, " ms")
        elif what.startswith(("altering", "deleting")) and brokers.has_kafka(run):
            run.goal(what, median(ours), max(KAFKA_FACTOR_GOAL * median(values[targets[-1].name]),
                                             FLUSHES_GOAL * LATENCY_SECONDS * 1000), " ms")


def compression(run: Any) -> None:
    with brokers.started(run, brokers.builds(run)[0], CLOUD_VOLUME) as target:
        disk, esker = Disk(target.volumes[0].mount), mixed.age_journals(run, target)
        for load in COMPRESSED_LOADS:
            for codec, name in CODECS.items():
                _, before = disk.transferred_bytes()
                mixed.turn(run, esker, dataclasses.replace(load, codec=codec), warmup=0)
                written = ((disk.transferred_bytes()[1] - before)
                           / (load.rate * run.seconds * load.record_bytes))
                run.note(f"{load.title}, {name}: {written:.2f} bytes written per byte")
                run.headline(f"{load.title}, {name}: bytes written per byte", written, "")


def main() -> int:
    names = [*CASES, "compression"]
    with Run("Commits, admin requests and compression on a cloud volume", seconds=3,
             add_options=functools.partial(brokers.add_options, names)) as run:
        chosen = run.arguments.case or names
        if cases := [case for name, case in CASES.items() if name in chosen]:
            with contextlib.ExitStack() as stack:
                targets = [stack.enter_context(brokers.started(run, build, CLOUD_VOLUME))
                           for build in [*brokers.builds(run), *[KAFKA] * brokers.has_kafka(run)]]
                for target in targets:
                    prepare(target)
                for case in cases:
                    measure(run, case, targets)
        if "compression" in chosen:
            compression(run)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
