# SPDX-License-Identifier: Apache-2.0
"""Starts Esker or Kafka for a benchmark, with the brokers, clusters and volumes of the tests."""
import argparse
import contextlib
import dataclasses
import itertools
import os
import pathlib
import subprocess
import tempfile
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from typing import Any

from harness.certificates import Authority
from harness.cluster import Cluster
from harness.kafka import KafkaClient
from harness.kafka_cluster import PASSWORD, keystore
from harness.kafka_node import PATIENCE_S, KafkaNode
from harness.volume import (
    BYTES_PER_SECOND,
    OPERATIONS_PER_SECOND,
    READY_BYTES,
    Volume,
    simulated_volume,
)
from harness.waiting import attempts
from interop.clients import jars
from lib import report
from lib.cgroup import memory_limit, write_limit
from lib.disk import Disk

JVM = ["-Xmx1G", "-Xms1G", "-server", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20",
       "-XX:InitiatingHeapOccupancyPercent=35", "-XX:MaxInlineLevel=15",
       "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]  # what Kafka's own scripts pass
NO_OPTIMIZER = "-XX:TieredStopAtLevel=1"  # The JVM starts sooner, and leaves cores to the clients.
# With Kafka's defaults, a deleted topic's files would stay for a minute.
PROMPT_DELETION = {"log.segment.delete.delay.ms": 100, "log.initial.task.delay.ms": 1000}
PROMPT_GROUPS = {"group.initial.rebalance.delay.ms": 0, "offsets.topic.num.partitions": 1}


@dataclasses.dataclass(frozen=True)
class Build:
    """A build of Esker with its options, or Kafka with the options of its JVM."""

    name: str
    program: str | None  # None is the build under test
    options: list[str]
    is_kafka: bool = False


KAFKA = Build(report.KAFKA, None, [], is_kafka=True)


@dataclasses.dataclass(frozen=True)
class Setup:
    nodes: int = 1
    file_system: str | None = None  # of each node's cloud volume; None is the machine's disk
    bytes_per_second: int = BYTES_PER_SECOND  # of such a volume
    ready_bytes: int = READY_BYTES  # of such a volume's memory
    is_throttled: bool = False  # The kernel gives the machine's disk such a volume's limits.
    memory_bytes: int = 0  # a limit for all nodes together, which includes their page cache
    has_tls: bool = False  # only for a single node
    esker_options: Sequence[str] = ()
    kafka_settings: Mapping[str, object] = dataclasses.field(default_factory=dict)


ONE_NODE = Setup()
THREE_NODES = Setup(nodes=3, kafka_settings={"min.insync.replicas": 2})
CLOUD_VOLUME = Setup(file_system="ext4", kafka_settings=PROMPT_GROUPS)
THROTTLED_DISK = Setup(is_throttled=True)


@dataclasses.dataclass(frozen=True)
class Target:
    """One running broker or cluster, with the options that peerload needs to use it."""

    name: str
    nodes: list[Any]  # each a Broker or a KafkaNode
    options: dict[str, object]
    volumes: Sequence[Volume] = ()
    cluster: Any = None  # the Cluster, if the nodes are several of Esker

    @property
    def is_kafka(self) -> bool:
        return isinstance(self.nodes[0], KafkaNode)

    @property
    def pids(self) -> list[int]:
        return [node.pid for node in self.nodes]

    @property
    def address(self) -> str:
        return str(self.nodes[0].door("kafka"))

    def with_options(self, **options: object) -> Target:
        return dataclasses.replace(self, options=self.options | options)


def add_options(cases: Iterable[str], parser: argparse.ArgumentParser,
                has_kafka: bool = True) -> None:
    parser.add_argument("--case", action="extend", nargs="+", choices=list(cases),
                        help="run only these cases")
    instead = parser.add_mutually_exclusive_group()
    if has_kafka:
        instead.add_argument("--without", choices=["kafka"], help="run only Esker")
    instead.add_argument("--other", metavar="ESKER", type=os.path.abspath,
                         help="compare only with this build of Esker")
    for name, whose in ("--esker-option", "the build under test"), ("--other-option", "--other"):
        parser.add_argument(name, action="append", default=[], metavar="=--NAME=VALUE",
                            help=f"an option for {whose}, such as --shards=16")


def has_kafka(run: Any) -> bool:
    return not (run.arguments.without or run.arguments.other)


def other_build(program: str, options: list[str]) -> Build:
    try:
        version = subprocess.check_output([program, "--version"], text=True).split()[1]
    except (OSError, subprocess.CalledProcessError, IndexError) as problem:
        raise SystemExit(f"{program} must be the program esker: {problem}") from problem
    return Build(f"Esker {version}", program, options)


def builds(run: Any) -> list[Build]:
    """Returns the build under test, and that of --other."""
    found = [Build("Esker", None, run.arguments.esker_option)]
    if run.arguments.other:
        found.append(other_build(run.arguments.other, run.arguments.other_option))
    return found


def java(*options: str) -> list[str]:
    """Returns the command that runs a class of Kafka. The first call downloads Kafka."""
    return ["java", *JVM, *options, "-cp", f"{jars()}/*"]


def call(address: str, api: str, version: int, **fields: object) -> Any:
    with contextlib.closing(KafkaClient(address)) as client:
        return client.call(api, version, **fields)


def await_kafka(node: Any, brokers: int = 1) -> None:
    for _ in attempts("Kafka's start", PATIENCE_S):
        with contextlib.suppress(OSError), node.connect() as client:
            if len(client.call("Metadata", 7, Topics=[])["Brokers"]) == brokers:
                return


class Launcher(contextlib.ExitStack):
    """Owns the nodes of one target, and all that they use."""

    def __init__(self, run: Any, build: Build, setup: Setup) -> None:
        super().__init__()
        self.run, self.build, self.setup = run, build, setup
        self.volumes: list[Volume] = []
        self.wrapper: list[str] = []
        self.cluster: Any = None

    def new_folder(self) -> pathlib.Path:
        return pathlib.Path(self.enter_context(tempfile.TemporaryDirectory(dir=self.run.folder)))

    def new_disk(self) -> pathlib.Path:
        if self.setup.file_system is None:
            return self.new_folder()
        self.volumes.append(self.enter_context(simulated_volume(
            self.new_folder(), self.setup.bytes_per_second, self.setup.file_system,
            self.setup.ready_bytes)))
        return self.volumes[-1].mount

    def new_esker(self, *options: str, **_: object) -> Any:
        broker = self.run.broker(*options, *self.setup.esker_options, *self.build.options,
                                 start=False, parent=self.new_disk())
        broker.program, broker.wrapper = self.build.program, self.wrapper
        self.callback(self.kill_esker, broker)
        return broker

    def kill_esker(self, broker: Any) -> None:
        if broker.process:
            broker.kill9()
            if fault := broker.process.fault():
                self.run.fail(fault)

    def start_esker(self, server: Any) -> list[Any]:
        """`server` is a certificate with its key, or None. All ports survive a restart."""
        # A Cluster's nodes would otherwise have three shards, instead of one for each core.
        cluster = self.enter_context(contextlib.closing(Cluster(
            self.new_esker, self.new_folder(), "--shards", str(len(os.sched_getaffinity(0))))))
        if self.setup.nodes > 1:
            for _ in range(self.setup.nodes):
                cluster.add(program=self.build.program)
            self.cluster = cluster.settle()
            return list(self.cluster)
        options = [f"--bind{kind}={cluster.reserve_address()}"
                   for kind in ("", "-kafka", "-binary")]
        if server:
            options += [f"--tls-cert={server.certificate}", f"--tls-key={server.key}"]
        broker = self.new_esker(*options)
        broker.start(ready=False).wait_for_event("ready")  # start() would not use TLS for /readyz.
        return [broker]

    def start_kafka(self, server: Any) -> list[Any]:
        command = java(*self.build.options, *[NO_OPTIMIZER] * self.run.quick)
        listeners, settings = ["PLAINTEXT"], {**PROMPT_DELETION, **self.setup.kafka_settings}
        if server:
            listeners.append("SSL")
            settings |= {"ssl.keystore.type": "PKCS12", "ssl.keystore.password": PASSWORD,
                         "ssl.keystore.location": keystore(server, PASSWORD)}
        nodes = [self.enter_context(KafkaNode(command, self.new_disk(), listeners))
                 for _ in range(self.setup.nodes)]
        controllers = [node.addresses["CONTROLLER"] for node in nodes]
        for number, node in enumerate(nodes, start=1):
            node.format(settings, number, controllers, len(nodes))
        for node in nodes:
            node.wrapper = self.wrapper
            node.start()
        for node in nodes:
            await_kafka(node, len(nodes))
        return nodes

    def start(self) -> Target:
        options: dict[str, object] = {"replicas": self.setup.nodes}
        server = None
        if self.setup.memory_bytes:
            self.wrapper = self.enter_context(memory_limit(self.setup.memory_bytes))
        elif self.setup.is_throttled:
            self.wrapper = self.enter_context(write_limit(
                Disk(self.run.folder).number(), self.setup.bytes_per_second, OPERATIONS_PER_SECOND))
        if self.setup.has_tls:
            authority = Authority(self.new_folder() / "certificates")
            server, options["ca"] = authority.server(), authority.certificate
        nodes = self.start_kafka(server) if self.build.is_kafka else self.start_esker(server)
        options["addr"] = (nodes[0].addresses["SSL"] if server and self.build.is_kafka
                           else ",".join(node.door("kafka") for node in nodes))
        return Target(self.build.name, nodes, options, self.volumes, self.cluster)


@contextlib.contextmanager
def started(run: Any, build: Build, setup: Setup = ONE_NODE) -> Iterator[Target]:
    """Starts new nodes on empty disks. After the block, they are killed and their data is removed.
    An Esker node that has ended by itself fails the run."""
    with Launcher(run, build, setup) as launcher:
        yield launcher.start()


def measure_cases(run: Any, cases: Iterable[Any],
                  measure: Callable[[Any, Any, list[Target]], None]) -> None:
    """Calls measure(run, case, targets), where the first target is the build under test.

    Each case gets new Esker brokers, because Esker goes on erasing files for a while after a topic
    is deleted. Consecutive cases with the same `setup` share their Kafka, whose JVM is then warm.
    """
    for setup, group in itertools.groupby(cases, lambda case: case.setup):
        with contextlib.ExitStack() as shared:
            kafka = [shared.enter_context(started(run, KAFKA, setup))] if has_kafka(run) else []
            for case in group:
                with contextlib.ExitStack() as own:
                    eskers = [own.enter_context(started(run, each, setup)) for each in builds(run)]
                    measure(run, case, eskers + kafka)
                os.sync()
