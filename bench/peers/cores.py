# SPDX-License-Identifier: Apache-2.0
"""Estimates how many of 16 cores a broker could use, on a machine with any number of cores.

The estimate is all CPU time of a broker with 16 shards, divided by that of its busiest thread.
Wasted work would raise it too, so each row also gives the CPU time per record.
"""
import dataclasses
import json
import subprocess
from collections.abc import Callable
from statistics import median
from typing import Any

from lib import tables
from lib.process import Process
from peers import brokers, loads, mixed

SHARDS = 16
OPTIONS = "--shards", str(SHARDS), "--memory", "4GiB"
SECONDS = 3
CORES_GOAL = 8


def esk_load(run: Any, broker: Any, seconds: int, mode: str = "produce", **shape: object) -> int:
    if shape.get("binary"):
        shape["binary"] = broker.door("binary")
    return int(run.load(broker.url, mode, topic="load", connections=64, seconds=seconds,
                        warmup_seconds=0, **shape)["records"])


def kafka_load(_run: Any, broker: Any, seconds: int, **shape: object) -> int:
    options = {"addr": broker.door("kafka"), "topic": f"cores{next(loads.TOPIC_NUMBERS)}",
               "parts": 100, "conns": 16, "size": 1024, "secs": seconds, "warmup": 0, "keep": True,
               "pids": broker.pid, **shape}
    output = subprocess.check_output(loads.peerload_command("mixed", options))
    return int(json.loads(output)["records"])


@dataclasses.dataclass(frozen=True)
class Row:
    title: str
    load: Callable[..., int]  # returns the number of records
    shape: dict[str, object]


LARGE: dict[str, object] = {"records": 1000, "size": 1024}
GZIP: dict[str, object] = {"binary": True, "gzip": True}
ROWS = {
    "cores-http-single": Row("HTTP, 1 record a request", esk_load, {}),
    "cores-http-small": Row("HTTP, 100 B × 100", esk_load, {"records": 100}),
    "cores-http-medium": Row("HTTP, 1 KiB × 100", esk_load, LARGE | {"records": 100}),
    "cores-http-large": Row("HTTP, 1 KiB × 1,000", esk_load, LARGE),
    "cores-http-read": Row("HTTP, consume", esk_load, {"mode": "consume"}),
    "cores-es01-large": Row("ES01, 1 KiB × 1,000", esk_load, LARGE | {"binary": True}),
    "cores-gzip": Row("ES01 with gzip, 1 KiB × 100", esk_load, LARGE | GZIP | {"records": 100}),
    "cores-gzip-read": Row("ES01 with gzip, consume", esk_load, GZIP | {"mode": "consume"}),
    "cores-20k": Row("Kafka, 20,000/s keyed", kafka_load, {"keyed": True, "rate": 20000}),
    "cores-keyed": Row("Kafka, full speed keyed", kafka_load, {"keyed": True}),
    "cores-three-10k": Row("a node of three, 10,000/s keyed", kafka_load,
                           {"keyed": True, "rate": 10000, "replicas": 3}),
    "cores-three-full": Row("a node of three, full speed", kafka_load,
                            {"parts": 48, "replicas": 3}),
}


@dataclasses.dataclass(frozen=True)
class Sample:
    journals: int
    thread: str
    thread_us: float  # per record, as is total_us
    total_us: float


def prepare(run: Any, target: brokers.Target) -> Any:
    """Returns the broker to measure."""
    if target.cluster:
        return target.nodes[1]
    broker = target.nodes[0]
    broker.client().create_topic("load", 64)
    # This gives the consumers their records, and starts the threads of the compute pool. A load
    # that its client limits would start only a few, which would then look like a bottleneck.
    run.load(broker.url, "produce", topic="load", connections=64, requests=128, spread=False,
             **LARGE)
    return broker


def turn(run: Any, row: Row, program: str | None) -> Sample:
    setup = brokers.THREE_NODES if "replicas" in row.shape else brokers.ONE_NODE
    with brokers.started(run, brokers.Build("Esker", program, list(OPTIONS)), setup) as target:
        broker = prepare(run, target)
        process = Process(broker.pid)
        before = process.thread_seconds()
        seconds = run.arguments.seconds or (1 if run.quick else SECONDS)
        # On a busy machine, a quick run can end before its first response.
        records = max(row.load(run, broker, seconds, **row.shape), 1)
        used = [((total - before.get(thread, 0)) * 1e6 / records, thread[0])
                for thread, total in process.thread_seconds().items()]
        thread_us, name = max(used)
        return Sample(len(list(broker.data_dir.glob("journal/*"))), name, thread_us,
                      sum(each for each, _ in used))


def measure(run: Any, row: Row) -> None:
    if row.load is kafka_load:
        loads.build_peerload()
    other = run.arguments.other
    samples: dict[str | None, list[Sample]] = {None: [], other: []}
    for program in mixed.alternating(list(samples), run.rounds):
        samples[program].append(turn(run, row, program))
    title = f"{SHARDS} shards, {row.title}"
    for program, found in samples.items():
        cores = [min(each.total_us / each.thread_us, SHARDS) for each in found]
        thread_us = [each.thread_us for each in found]
        total = tables.figure_cell([each.total_us for each in found], " µs")
        run.note(f"{'  the other build' if program else title}: "
                 f"{tables.figure_cell(cores, ' cores')} with {found[-1].journals} journals; "
                 f"CPU per record {total}, in the busiest thread ({found[-1].thread}) "
                 + tables.figure_cell(thread_us, " µs"))
        if program is None:
            run.goal(title, median(cores), CORES_GOAL, " cores", at_least=True)
            run.headline(f"{title}: estimate of usable cores", cores, "")
            beside = {"the other build": [each.thread_us for each in samples[other]]}
            run.headline(f"{title}: busiest thread's CPU per record", thread_us, " µs",
                         beside if other else {})
