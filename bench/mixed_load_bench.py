# SPDX-License-Identifier: Apache-2.0
"""Producers and consumers at the same time, against Esker and against Kafka in turn.

usage: mixed_load_bench.py [--case NAME]... [--without kafka] [--esker-option=--NAME=VALUE]...

bench/README.md describes the method.
"""
import contextlib
import dataclasses
import functools
import itertools
import sys
from collections.abc import Callable, Iterator
from typing import Any

from lib import Run

# isort: split
from harness.certificates import Authority, certtool
from peers import mixed
from peers.clusters import EskerTrio, KafkaTrio, Trio, wait_until
from peers.mixed import TOOLS, Load, Target, kafka_targets, start_esker, start_kafka
from peers.pair import Figures
from peers.peers import Kafka, free_port

Setup = Callable[[Any, contextlib.ExitStack], Iterator[Target]]
DEVICE_REQUEST_GOALS = {16: 4500, 2: 3000}  # by the number of shards


def one_node(run: Any, stack: contextlib.ExitStack) -> Iterator[Target]:
    """Like the other setups, starts Esker first, and Kafka only if the caller asks for more."""
    pid, address = start_esker(run, stack)
    yield mixed.age_journals(run, Target("Esker", [pid], {"addr": address}))
    kafka = Kafka(TOOLS, run.folder / "kafka", False)
    start_kafka(kafka, stack, {})
    yield from kafka_targets(kafka.name, [kafka.pid], addr=f"127.0.0.1:{kafka.port}")


def one_node_with_tls(run: Any, stack: contextlib.ExitStack) -> Iterator[Target]:
    authority = Authority(run.folder / "certificates")
    server = authority.server()
    pid, address = start_esker(run, stack, "--tls-cert", server.certificate,
                               "--tls-key", server.key)
    yield Target("Esker", [pid], {"addr": address, "ca": authority.certificate})
    # Kafka reads the key, as PKCS #8, and the certificate from one file.
    store = authority.folder / "kafka.pem"
    certtool("--to-p8", "--password=", "--load-privkey", server.key, "--outfile", store)
    store.write_bytes(store.read_bytes() + server.certificate.read_bytes())
    kafka = Kafka(TOOLS, run.folder / "kafka-tls", False)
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
    esker, kafka = EskerTrio(run, TOOLS), KafkaTrio(run, TOOLS)
    pids = start_trio(esker, stack)
    yield mixed.age_journals(
        run, Target(esker.name, pids, {"addr": ",".join(esker.addresses), "replicas": 3}))
    pids = start_trio(kafka, stack)
    yield from kafka_targets(kafka.name, pids, addr=",".join(kafka.addresses), replicas=3)


def many_and_few_shards(run: Any, stack: contextlib.ExitStack) -> Iterator[Target]:
    for shards in DEVICE_REQUEST_GOALS:
        pid, address = start_esker(run, stack, "--shards", shards)
        yield mixed.age_journals(run, Target(f"{shards} shards", [pid], {"addr": address}))


@dataclasses.dataclass(frozen=True)
class Case:
    load: Load
    cpu_goal: float  # the first target's CPU time for a record, divided by the second target's
    setup: Setup = one_node


CASES = {
    "5k": Case(Load("5,000/s, keyed, 100 partitions", 100, 5000, keyed=True), 0.25),
    "20k": Case(Load("20,000/s, keyed, 100 partitions", 100, 20000, keyed=True), 0.3),
    "fanout": Case(Load("20,000/s, 16 partitions, each read three times", 16, 20000, reads=3), 0.3),
    "full": Case(Load("full speed, 16 partitions", 16), 0.6),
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


def ratio_goal(run: Any, load: Load, medians: dict[str, Figures], figure: str, goal: float) -> None:
    (_, ours), (name, theirs), *_ = medians.items()
    run.goal(f"{load.title}: {mixed.FIGURES[figure][0]}, ratio to {name}",
             ours[figure] / theirs[figure], goal, at_least=figure == "records_per_second")


def compare_with_kafka(run: Any, load: Load, medians: dict[str, Figures]) -> None:
    mixed.headlines(run, f"Kafka protocol, mixed load: {load.title}", medians,
                    "records_per_second", "cpu_us", "memory_mb", *(["p99_ms"] if load.rate else []))
    ratio_goal(run, load, medians, "p99_ms" if load.rate else "records_per_second", 1)


def compare_shards(run: Any, load: Load, medians: dict[str, Figures]) -> None:
    mixed.headlines(run, f"16 shards, {load.title}", medians, "cpu_us", "memory_mb",
                    "device_requests_per_second", "written_per_byte")
    for (name, found), goal in zip(medians.items(), DEVICE_REQUEST_GOALS.values(), strict=True):
        title = f"{load.title}, {name}"
        run.goal(f"{title}: device requests", found["device_requests_per_second"], goal, "/s")
        run.goal(f"{title}: bytes written per byte", found["written_per_byte"], 7)


def main() -> int:
    with Run("Producers and consumers at the same time", seconds=3,
             add_options=functools.partial(mixed.add_options, CASES)) as run:
        mixed.get_tools(run)
        cases = [case for name, case in CASES.items() if name in (run.arguments.case or CASES)]
        for setup, group in itertools.groupby(cases, lambda case: case.setup):
            has_kafka = setup is not many_and_few_shards
            compare = compare_with_kafka if has_kafka else compare_shards
            with contextlib.ExitStack() as stack:
                count = 1 if has_kafka and run.arguments.without else None
                targets = list(itertools.islice(setup(run, stack), count))
                for case in group:
                    medians = mixed.measure(run, targets, case.load)
                    if len(targets) > 1:
                        compare(run, case.load, medians)
                        ratio_goal(run, case.load, medians, "cpu_us", case.cpu_goal)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
