# SPDX-License-Identifier: Apache-2.0
"""Three nodes of Esker or Kafka on this machine, behind one interface."""
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import time
from collections.abc import Callable, Iterator, Sequence
from typing import Any

from harness.broker import esk_binary
from harness.kafka import KafkaClient
from lib.process import Process
from peers.peers import Kafka, free_port

Report = dict[str, Any]
PATIENCE_SECONDS = 1800


def wait_until(condition: Callable[[], object], what: str) -> None:
    deadline = time.monotonic() + PATIENCE_SECONDS
    while not condition():
        if time.monotonic() > deadline:
            raise RuntimeError(f"never happened: {what}")
        time.sleep(0.5)


class Trio:
    """What is here speaks Kafka's protocol."""

    name = ""

    def __init__(self, run: Any, tools: pathlib.Path, disks: Sequence[pathlib.Path] = ()) -> None:
        self.run, self.tools = run, tools
        self.disks = disks or [run.folder] * 3  # the parent of each node's folder
        self.nodes: list[Any] = []
        self.addresses: list[str] = []

    def start(self) -> None:
        raise NotImplementedError

    def restart(self, node: Any) -> None:
        raise NotImplementedError

    def kill(self) -> None:
        for node in self.nodes:
            if node.process is not None:
                node.process.kill()
                node.process.wait()

    def close(self) -> None:
        self.kill()
        for folder in self.run.folder.glob("*/"):
            shutil.rmtree(folder, ignore_errors=True)

    def command(self, verb: str, **options: object) -> list[str]:
        options = {"addr": self.addresses[0], "replicas": 3} | options
        return [str(self.tools / "peerload"), verb, *(f"-{n}={v}" for n, v in options.items())]

    def peerload(self, verb: str, **options: object) -> Report:
        output = subprocess.check_output(self.command(verb, **options), text=True)
        return dict(json.loads(output or "{}"))

    def metadata(self, topics: list[str]) -> Any:
        with contextlib.closing(KafkaClient(self.addresses[0])) as client:
            return client.call("Metadata", 7, Topics=[{"Name": topic} for topic in topics])

    def wait_in_sync(self, topic: str) -> None:
        def is_in_sync() -> bool:
            rows = self.metadata([topic])["Topics"][0]["Partitions"]
            return bool(rows) and all(len(row["IsrNodes"]) == 3 for row in rows)
        wait_until(is_in_sync, f"three copies of {topic}")

    def create(self, topic: str, partitions: int) -> None:
        wait_until(lambda: len(self.metadata([])["Brokers"]) == 3, "three brokers")
        self.peerload("create", topic=topic, parts=partitions)
        self.wait_in_sync(topic)

    def produce(self, **shape: object) -> Report:
        return self.peerload("kafka", **shape)

    def with_cpu(self, load: Callable[..., Report], **shape: object) -> Report:
        processes = [Process(node.pid) for node in self.nodes]
        report = load(**shape)
        used = sum(process.used_cpu_seconds() for process in processes)
        os.sync()  # The next cluster must not pay for unwritten pages.
        return report | {"cpu_us": used * 1e6 / report["records"]}

    @contextlib.contextmanager
    def probing(self, topic: str, partitions: int) -> Iterator[Report]:
        """Writes to every partition of a new topic meanwhile; the report is filled at the end."""
        report: Report = {}
        command = self.command("probe", addr=",".join(self.addresses), topic=topic,
                               parts=partitions)
        with subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as probe:
            assert probe.stdout is not None
            probe.stdout.readline()
            yield report
            report.update(json.loads(probe.communicate()[0]))

    def kill_under_load(self, partitions: int) -> Report:
        self.create("probe", partitions)
        with self.probing("probe", partitions) as report:
            self.nodes[2].process.kill()
            self.nodes[2].process.wait()
        return report


class EskerTrio(Trio):
    name = "Esker"
    program: str | None = None  # another build than the one under test
    options: Sequence[str] = ()

    def add(self) -> Any:
        key = self.run.folder / "cluster.key"
        doors = {door: f"127.0.0.1:{free_port()}" for door in ("kafka", "cluster")}
        node = self.run.broker("--bind-binary", "127.0.0.1:0", "--bind-kafka", doors["kafka"],
                               "--cluster-bind", doors["cluster"], "--cluster-key", str(key),
                               *(["--join", self.first] if self.nodes else []), *self.options,
                               start=False, parent=self.disks[len(self.nodes)])
        node.program = self.program
        if not self.nodes:
            self.first: str = doors["cluster"]
            key.touch(0o600)
            key.write_bytes(subprocess.check_output([esk_binary(), "cluster", "key"]))
        self.nodes.append(node)
        self.addresses.append(doors["kafka"])
        return node.start()

    def start(self) -> None:
        while len(self.nodes) < 3:
            self.add()

    def restart(self, node: Any) -> None:
        node.restart()

    def produce_by_es01(self, **shape: Any) -> Report:
        """All through one node, which passes two thirds on."""
        node = self.nodes[0]
        report = self.run.load(
            node.url, "produce", binary=node.door("binary"), topic=shape["topic"], size=100,
            connections=shape["conns"], in_flight=shape["depth"], records=shape["batch"],
            spread=True, seconds=shape["secs"], warmup_seconds=0)
        return dict(report, p99_ms=report["latency_ms"]["p99"])


class KafkaTrio(Trio):
    name = "Kafka, acks=all without fsync"

    def start(self) -> None:
        self.nodes = [Kafka(self.tools, self.disks[n] / f"kafka-{n}") for n in range(3)]
        self.addresses = [f"127.0.0.1:{node.port}" for node in self.nodes]
        voters = ",".join(f"{n}@127.0.0.1:{node.controller}" for n, node in enumerate(self.nodes))
        for number, node in enumerate(self.nodes):
            node.format("AThreeNodesForTheBencA", {
                "node.id": number, "controller.quorum.voters": voters, "min.insync.replicas": 2})
        for node in self.nodes:
            node.launch()
        self.peerload("ready", secs=180)

    def restart(self, node: Any) -> None:
        node.stop()
        node.launch()
        node.load_program("ready", secs=180)
