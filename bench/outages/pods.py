# SPDX-License-Identifier: Apache-2.0
"""Three nodes of Esker or Kafka in pods with cloud volumes, replaced as the Helm chart does it."""
import abc
import contextlib
import os
import pathlib
import re
import secrets
import subprocess
import tempfile
import time
from typing import Any

from harness.kafka_node import KafkaNode
from harness.volume import cloud_volume
from harness.waiting import until
from interop import clients
from lib.run import ROOT
from outages.pod_network import DOMAIN, SERVICE, PodNetwork
from outages.sites import SETTLE_S_MAX, Site
from peers import brokers

NAMES = ["pod-0", "pod-1", "pod-2"]
PORTS = {"http": 9000, "binary": 9001, "kafka": 9092}
PEERS = [f"{name}.{DOMAIN}:9003" for name in NAMES]
STORED_PARTITIONS = 100
SCHEDULING_S = 3  # From the end of a pod to the start of its successor.
MARGIN_S = 15  # Kafka has no lead delay, so both systems get a pause of more than that.


def chart_default(name: str) -> int:
    values = (ROOT / "packaging/helm/esker/values.yaml").read_text()
    return int(re.findall(rf"(?m)^ +{name}: (\d+)", values)[0])


def empty_page_cache(folder: pathlib.Path) -> None:
    for path in filter(pathlib.Path.is_file, folder.rglob("*")):
        with path.open("rb") as file:
            os.fsync(file)
            os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)


class PodSite(Site, abc.ABC):
    def __init__(self, run: Any, build: brokers.Build, cache_s: int) -> None:
        super().__init__(run, build)
        self.cache_s = cache_s
        self.python = clients.driver("confluent-kafka")[:-1]  # The pods reach no registry.
        self.java = brokers.java(*build.options) if build.is_kafka else []
        self.volumes: dict[str, pathlib.Path] = {}

    @abc.abstractmethod
    def make_pods(self, folder: pathlib.Path) -> list[Any]:
        """Returns a node for each of the volumes."""

    @abc.abstractmethod
    def await_permission(self, name: str) -> None:
        """Stands for the pre-stop hook."""

    @abc.abstractmethod
    def is_ready(self, name: str) -> bool:
        """Stands for the readiness probe."""

    def start_nodes(self, size: int) -> None:
        folder = pathlib.Path(tempfile.mkdtemp(dir=self.run.folder))
        for name in NAMES[:size]:
            (folder / name).mkdir()
            self.volumes[name] = self.stack.enter_context(cloud_volume(folder / name))
        self.network = self.stack.enter_context(contextlib.closing(PodNetwork(folder)))
        self.client_wrapper = self.network.resolving
        self.nodes = self.make_pods(folder)
        for name, node in zip(NAMES, self.nodes, strict=True):
            node.wrapper = self.network.create(name)
        self.network.set_ready(set(NAMES))
        self.network.cache_s = self.cache_s
        for node in self.nodes:
            self.launch(node)
            self.stack.callback(node.kill9)

    def addresses(self, protocol: str) -> list[str]:
        return [f"{SERVICE}:{PORTS[protocol]}"]

    def fill_volumes(self) -> None:
        self.create_topics(["stored"], STORED_PARTITIONS)
        megabytes = 20 if self.run.quick else self.run.arguments.stored_megabytes
        subprocess.run([*self.client_wrapper, *self.python,
                        pathlib.Path(__file__).parent / "fill.py", *self.addresses("kafka"),
                        "stored", str(megabytes)], check=True)
        self.await_permission(NAMES[0])

    def stop(self, node: Any) -> None:
        name = NAMES[self.nodes.index(node)]
        self.network.set_ready(self.network.ready - {name})
        self.await_permission(name)
        node.process.terminate()
        node.process.wait()

    def vanish(self, node: Any) -> None:
        name = NAMES[self.nodes.index(node)]
        self.network.silence(name)
        self.network.set_ready(self.network.ready - {name})
        node.process.kill()
        node.process.wait()

    def replace(self, node: Any) -> None:
        """Returns when a StatefulSet would delete the next pod."""
        name = NAMES[self.nodes.index(node)]
        self.network.delete(name)
        empty_page_cache(self.volumes[name])
        time.sleep(SCHEDULING_S)
        node.wrapper = self.network.create(name)
        self.launch(node)
        deadline = time.monotonic() + SETTLE_S_MAX
        while not self.is_ready(name):
            if time.monotonic() > deadline:
                raise RuntimeError(f"{name} of {self.name} does not become ready")
            time.sleep(1)
        self.network.set_ready(self.network.ready | {name})
        time.sleep(chart_default("leadDelaySeconds") + MARGIN_S)


class EskerPods(PodSite):
    def make_pods(self, folder: pathlib.Path) -> list[Any]:
        key = folder / "cluster.key"
        key.touch(0o600)
        key.write_text(secrets.token_hex(32))
        common = [f"--bind=0.0.0.0:{PORTS['http']}", f"--bind-binary=0.0.0.0:{PORTS['binary']}",
                  f"--bind-kafka=0.0.0.0:{PORTS['kafka']}", "--cluster-bind=0.0.0.0:9003",
                  f"--cluster-key={key}", f"--join={','.join(PEERS)}",
                  f"--lead-delay={chart_default('leadDelaySeconds')}s", "--auth=off", "--shards=1",
                  "--memory=512MiB", *self.build.options]
        nodes = [self.run.broker(f"--node-name={name}", f"--cluster-advertise={peer}",
                                 f"--advertise-kafka={name}.{DOMAIN}:{PORTS['kafka']}", *common,
                                 start=False, parent=self.volumes[name])
                 for name, peer in zip(NAMES, PEERS, strict=True)]
        for node in nodes:
            node.program = self.build.program
        return nodes

    def launch(self, node: Any) -> None:
        node.start(ready=False)

    def ask(self, name: str, *words: str) -> subprocess.CompletedProcess[bytes]:
        server = f"--server=http://{self.network.pods[name].host}:{PORTS['http']}"
        return subprocess.run([os.environ["ESK_BINARY"], server, "cluster", *words, "--brief"],
                              capture_output=True, check=False)

    def await_permission(self, name: str) -> None:
        self.ask(name, "may-stop", f"--max-wait={SETTLE_S_MAX}s").check_returncode()

    def is_ready(self, name: str) -> bool:
        return self.ask(name, "ready").returncode == 0


class KafkaPods(PodSite):
    def make_pods(self, folder: pathlib.Path) -> list[Any]:
        nodes = [self.stack.enter_context(KafkaNode(self.java, each))
                 for each in self.volumes.values()]
        for number, node in enumerate(nodes):
            node.format({
                "listeners": f"PLAINTEXT://:{PORTS['kafka']},CONTROLLER://:9003",
                "advertised.listeners": f"PLAINTEXT://{NAMES[number]}.{DOMAIN}:{PORTS['kafka']},"
                                        f"CONTROLLER://{PEERS[number]}",
                # By default, a node exits if stale names keep it from registering for a minute.
                "initial.broker.registration.timeout.ms": SETTLE_S_MAX * 1000,
                **brokers.PROMPT_DELETION}, number + 1, PEERS, len(nodes))
        return nodes

    def await_permission(self, name: str) -> None:
        until(lambda: all(self.is_ready(other) for other in NAMES if other != name),
              "all other replicas in sync", SETTLE_S_MAX)

    def is_ready(self, name: str) -> bool:
        topics = self.call("Metadata", 9, Topics=None)["Topics"]
        return all(NAMES.index(name) + 1 in row["IsrNodes"]
                   for topic in topics for row in topic["Partitions"])
