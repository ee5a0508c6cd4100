# SPDX-License-Identifier: Apache-2.0
"""Producers and consumers at the same time, against Esker and against Kafka in turn.

usage: mixed_load_bench.py [--case NAME]... [--fio] [--without kafka | --other ESKER]

bench/README.md describes the method.
"""
import argparse
import contextlib
import dataclasses
import functools
import itertools
import os
import sys
from collections.abc import Callable, Iterator
from typing import Any

from lib import Run, fio
from lib.disk import Disk

# isort: split
from harness.certificates import Authority, certtool
from peers import mixed
from peers.clusters import EskerTrio, KafkaTrio, Trio, wait_until
from peers.mixed import TOOLS, Load, Rounds, Target, kafka_targets, start_esker, start_kafka
from peers.pair import Figures
from peers.peers import Kafka, free_port

Setup = Callable[[Any, contextlib.ExitStack], Iterator[Target]]
DEVICE_REQUEST_GOALS = {16: 4500, 2: 3000}  # by the number of shards
YOUNG = Load("a new broker's first minute at 5,000/s", 100, 5000, keyed=True)


def one_node(run: Any, stack: contextlib.ExitStack) -> Iterator[Target]:
    """Like the other setups, starts Esker first, and Kafka only if the caller asks for more."""
    for build in mixed.builds(run):
        yield mixed.age_journals(run, start_esker(run, stack, build))
    kafka = Kafka(TOOLS, run.folder / "kafka")
    start_kafka(kafka, stack, {})
    yield from kafka_targets(kafka.name, [kafka.pid], addr=f"127.0.0.1:{kafka.port}")


def one_node_with_tls(run: Any, stack: contextlib.ExitStack) -> Iterator[Target]:
    authority = Authority(run.folder / "certificates")
    server = authority.server()
    for build in mixed.builds(run):
        yield mixed.age_journals(run, start_esker(
            run, stack, build, "--tls-cert", server.certificate, "--tls-key", server.key,
            ca=authority.certificate))
    # Kafka reads the key, as PKCS #8, and the certificate from one file.
    store = authority.folder / "kafka.pem"
    certtool("--to-p8", "--password=", "--load-privkey", server.key, "--outfile", store)
    store.write_bytes(store.read_bytes() + server.certificate.read_bytes())
    kafka = Kafka(TOOLS, run.folder / "kafka-tls")
    address = f"127.0.0.1:{free_port()}"
    listeners = f"PLAINTEXT://127.0.0.1:{kafka.port},SSL://{address}"
    start_kafka(kafka, stack, {
        "listeners": f"{listeners},CONTROLLER://127.0.0.1:{kafka.controller}",
        "advertised.listeners": listeners,
        "listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,SSL:SSL,CONTROLLER:PLAINTEXT",
        "ssl.keystore.type": "PEM", "ssl.keystore.location": store})
    yield from kafka_targets(kafka.name, [kafka.pid], addr=address, ca=authority.certificate)


def start_trio(trio: Trio, stack: contextlib.ExitStack) -> list[int]:
    stack.callback(trio.close)
    trio.start()
    wait_until(lambda: len(trio.metadata([])["Brokers"]) == 3, "three brokers")
    return [node.pid for node in trio.nodes]


def three_nodes(run: Any, stack: contextlib.ExitStack) -> Iterator[Target]:
    for build in mixed.builds(run):
        esker = EskerTrio(run, TOOLS)
        esker.program, esker.options = build.program, build.options
        pids = start_trio(esker, stack)
        yield mixed.age_journals(
            run, Target(build.name, pids, {"addr": ",".join(esker.addresses), "replicas": 3}))
    kafka = KafkaTrio(run, TOOLS)
    pids = start_trio(kafka, stack)
    yield from kafka_targets(kafka.name, pids, addr=",".join(kafka.addresses), replicas=3)


def many_and_few_shards(run: Any, stack: contextlib.ExitStack) -> Iterator[Target]:
    """With --other, both builds have many shards."""
    ours, *other = mixed.builds(run)
    many, few = DEVICE_REQUEST_GOALS
    for build, shards in (ours, many), (other[0], many) if other else (ours, few):
        named = build if other else dataclasses.replace(build, name=f"{shards} shards")
        yield mixed.age_journals(run, start_esker(run, stack, named, "--shards", shards))


@dataclasses.dataclass(frozen=True)
class Case:
    load: Load
    cpu_goal: float  # the first target's CPU time for a record, divided by the second target's
    setup: Setup = one_node


CASES = {
    "5k": Case(Load("5,000/s, keyed, 100 partitions", 100, 5000, keyed=True), 0.25),
    "5k-wide": Case(Load("5,000/s, keyed, 1,000 partitions", 1000, 5000, keyed=True), 0.25),
    "20k": Case(Load("20,000/s, keyed, 100 partitions", 100, 20000, keyed=True), 0.3),
    "fanout": Case(Load("20,000/s, 16 partitions, each read three times", 16, 20000, reads=3), 0.3),
    "full": Case(Load("full speed, 16 partitions", 16), 0.6),
    "behind": Case(Load("full speed, 16 partitions, consumers 2 s behind", 16, behind_seconds=2),
                   1),
    "keyed": Case(Load("full speed, keyed, 100 partitions", 100, keyed=True), 0.6),
    "lz4": Case(Load("full speed, keyed, 100 partitions, LZ4", 100, keyed=True, codec="lz4"), 0.6),
    "zstd": Case(Load("full speed, 16 partitions, zstd", 16, codec="zstd"), 0.8),
    "tls": Case(Load("full speed, 16 partitions, TLS", 16), 0.6, one_node_with_tls),
    "cluster-5k": Case(Load("three nodes, 5,000/s, keyed, 100 partitions", 100, 5000, keyed=True),
                       0.3, three_nodes),
    "cluster-full": Case(Load("three nodes, full speed, 16 partitions", 16), 0.4, three_nodes),
    "shards-5k": Case(Load("5,000/s of 200 B", 100, 5000, keyed=True, record_bytes=200), 1.3,
                      many_and_few_shards),
    "shards-20k": Case(Load("20,000/s of 1 KiB", 100, 20000, keyed=True), 1.3, many_and_few_shards),
}


def ratio_goal(run: Any, load: Load, rounds: Rounds, figure: str, goal: float) -> None:
    (_, ours), (name, theirs), *_ = mixed.medians(rounds).items()
    run.goal(f"{load.title}: {mixed.FIGURES[figure][0]}, ratio to {name}",
             ours[figure] / theirs[figure], goal, at_least=figure == "records_per_second")


def compare_with_kafka(run: Any, case: Case, rounds: Rounds) -> None:
    mixed.table_row(run, case.load, rounds)
    if mixed.has_kafka(run):
        ratio_goal(run, case.load, rounds, "p99_ms" if case.load.rate else "records_per_second", 1)
        ratio_goal(run, case.load, rounds, "cpu_us", case.cpu_goal)
    has_one_busy_disk = not case.load.rate and case.setup is not three_nodes
    if run.arguments.fio and has_one_busy_disk and not run.arguments.other:
        mixed.compare_with_disk(run, case.load, rounds["Esker"])


def compare_shards(run: Any, case: Case, rounds: Rounds) -> None:
    load = case.load
    if run.arguments.other:
        mixed.compare_builds(run, f"16 shards, {load.title}", load, rounds)
        return
    mixed.headlines(run, f"16 shards, {load.title}", rounds, "cpu_us")
    ratio_goal(run, load, rounds, "cpu_us", case.cpu_goal)
    for (name, found), goal in zip(mixed.medians(rounds).items(), DEVICE_REQUEST_GOALS.values(),
                                   strict=True):
        title = f"{load.title}, {name}"
        run.goal(f"{title}: device requests", found["device_requests_per_second"], goal, "/s")
        run.goal(f"{title}: bytes written per byte", found["written_per_byte"], 7)


def first_minute(run: Any, build: mixed.Build) -> Figures:
    """The bytes of a new broker count from its start until its last checkpoint."""
    disk = Disk(run.folder)
    with contextlib.ExitStack() as stack:
        os.sync()
        _, before = disk.transferred_bytes()
        found = mixed.turn(run, start_esker(run, stack, build, keep=True), YOUNG, warmup=0,
                           secs=run.arguments.seconds or (1 if run.quick else 60))
        written = disk.transferred_bytes()[1] - before
    return found | {"written_per_byte": written / found["records"] / YOUNG.record_bytes}


def young(run: Any) -> None:
    rounds = Rounds()
    for build in mixed.alternating(mixed.builds(run), run.arguments.rounds or 1):
        rounds.setdefault(build.name, []).append(
            run.keeper.take(YOUNG.title, functools.partial(first_minute, run, build)))
    mixed.print_medians(run, YOUNG, rounds)
    if run.arguments.other:
        mixed.compare_builds(run, YOUNG.title, YOUNG, rounds)
    else:
        mixed.headlines(run, YOUNG.title, rounds, "written_per_byte")
    run.goal(f"{YOUNG.title}: bytes written per byte",
             mixed.medians(rounds)["Esker"]["written_per_byte"], 4)


def add_options(parser: argparse.ArgumentParser) -> None:
    mixed.add_options([*CASES, "young"], parser)
    fio.add_option(parser)


def main() -> int:
    with Run("Producers and consumers at the same time", seconds=3, add_options=add_options) as run:
        fio.check_installed(run)
        mixed.get_tools(run)
        chosen = run.arguments.case or [*CASES, "young"]
        cases = [case for name, case in CASES.items() if name in chosen]
        for setup, group in itertools.groupby(cases, lambda case: case.setup):
            is_shards = setup is many_and_few_shards
            count = None if is_shards or mixed.has_kafka(run) else len(mixed.builds(run))
            with contextlib.ExitStack() as stack:
                targets = list(itertools.islice(setup(run, stack), count))
                for case in group:
                    compare = compare_shards if is_shards else compare_with_kafka
                    compare(run, case, mixed.measure(run, targets, case.load))
        if "young" in chosen:
            young(run)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
