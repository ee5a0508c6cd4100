# SPDX-License-Identifier: Apache-2.0
"""Brokers with default options in containers, and their topics of cold records."""
import functools
import itertools
import os
import pathlib
import random
import re
import threading

from harness import Broker
from harness.broker import is_sanitized
from harness.certificates import Authority
from harness.cluster import Cluster
from harness.limits import used
from harness.waiting import until
from log_model import wire
from log_model.log import Record
from overload.disk import Disk

MIB = 1 << 20
PARTITIONS = 8
BURST_PARTITIONS = 24
ZSTD = 4


@functools.cache
def batch_of(count, size, codec=0):
    """Compressed batches consist of one letter, and shrink a thousand times."""
    value = b"x" * size if codec else random.Random(size).randbytes(size // 2).hex().encode()
    return wire.encode_batch([Record(1700000000000, None, value, [])] * count, codec)


# For each topic: its batch, and the number of batches in each partition.
TOPICS = {
    "usual": (lambda: batch_of(990, 1000), 3),
    "small": (lambda: batch_of(16, 1000), 100),
    "large": (lambda: batch_of(1, 7 * MIB), 1),
    "dense": (lambda: batch_of(2400, 10000, ZSTD), 2),
}
LARGEST_BATCH_BYTES = 24 * MIB


class Container:
    """A memory cgroup of version 1 or 2. Where none can be made, the broker gets the --memory that
    it would have chosen, and its peak resident size is measured instead."""

    def __init__(self, name, limit_bytes):
        self.folder, self.peak_bytes = None, 0
        root = pathlib.Path("/sys/fs/cgroup")
        for folder, file in (root / "memory", "memory.limit_in_bytes"), (root, "memory.max"):
            if self.folder is None and not is_sanitized() and (folder / "cgroup.procs").exists():
                self.create(folder / name, file, limit_bytes)
        self.wrapper = ["sh", "-c", f'echo $$ > {self.folder}/cgroup.procs && exec "$@"', "sh"]
        self.wrapper, self.options = (self.wrapper, []) if self.folder else (
            [], ["--memory", str(limit_bytes // 4)])

    def create(self, folder, file, limit_bytes):
        try:
            folder.mkdir()
        except OSError:
            return
        try:
            (folder / file).write_text(str(limit_bytes))
            self.folder, self.limit_file = folder, folder / file
        except OSError:
            folder.rmdir()

    def sample(self, pid):
        try:
            if self.folder:
                text = (self.folder / "memory.stat").read_text()
                size = int(re.search(r"^(?:rss|anon) (\d+)", text, re.MULTILINE)[1])
            else:
                text = pathlib.Path(f"/proc/{pid}/status").read_text()
                size = int(re.search(r"VmHWM:\s+(\d+)", text)[1]) << 10
        except (OSError, TypeError):
            return  # The process has ended.
        self.peak_bytes = max(self.peak_bytes, size)

    def close(self):
        if self.folder:
            self.folder.rmdir()


class Site:
    """One broker, or a cluster. `program` is another esker than the one under test. With
    `own_disks`, each node has a file system of its own."""

    def __init__(self, folder, node_count, limit_mib, *options, program=None, own_disks=False):
        self.folder, self.node_count, self.limit_bytes = folder, node_count, limit_mib * MIB
        self.options, self.program, self.own_disks, self.disks = options, program, own_disks, []
        self.nodes, self.containers, self.leaders, self.topic_ids = [], [], {}, {}
        self.cluster = Cluster(self.make_broker, folder)
        self.is_over = threading.Event()
        self.sampler = threading.Thread(target=self.sample)

    def make_broker(self, *options, start=False):
        container = Container(f"{self.folder.name}-{os.getpid()}-{len(self.nodes)}",
                              self.limit_bytes)
        self.containers.append(container)
        pair = self.pair
        listener = (f"name=tls,protocol=kafka,bind={self.cluster.reserve_address()},"
                    f"tls-cert={pair.certificate},tls-key={pair.key}")
        data_dir = self.folder / f"node-{len(self.nodes)}"
        if self.own_disks:
            self.disks.append(Disk(data_dir))
            data_dir = self.disks[-1].data_dir
        self.nodes.append(Broker(data_dir, *options, *self.options, *container.options,
                                 "--listener", listener, wrapper=container.wrapper))
        self.nodes[-1].program = self.program
        return self.nodes[-1].start() if start else self.nodes[-1]

    def __enter__(self):
        self.pair = Authority(self.folder).server()
        self.sampler.start()
        try:
            for _ in range(self.node_count):
                if self.node_count > 1:
                    self.cluster.add(program=self.program)
                else:
                    self.make_broker("--bind-binary", "127.0.0.1:0", start=True).node = 1
        except BaseException:
            self.__exit__()
            raise
        return self

    def __exit__(self, *_):
        self.is_over.set()
        self.sampler.join()
        for node in self.nodes:
            if node.running:
                node.kill9()
        for each in *self.containers, *self.disks:
            each.close()
        self.cluster.close()

    def sample(self):
        while not self.is_over.wait(0.01):
            for node, container in zip(self.nodes, self.containers, strict=False):
                if node.running:
                    container.sample(node.pid)

    @property
    def peak_bytes(self):
        return max(container.peak_bytes for container in self.containers)

    def settle(self):
        if self.node_count > 1:
            self.cluster.settle()
        until(self.find_leaders)

    def find_leaders(self):
        """Returns whether all partitions have leaders."""
        kafka = self.nodes[0].kafka()
        topics = kafka.call("Metadata", 12, Topics=None)["Topics"]
        kafka.close()
        nodes = {node.node: node for node in self.nodes}
        self.topic_ids = {topic["Name"]: topic["TopicId"] for topic in topics}
        found = {(topic["Name"], row["PartitionIndex"]): nodes.get(row["LeaderId"])
                 for topic in topics for row in topic["Partitions"]}
        self.leaders |= {place: node for place, node in found.items() if node}
        return all(found.values())

    def create_topics(self, *names, partitions=PARTITIONS):
        for name in names:
            self.nodes[0].client().create_topic(name, partitions, max_message_bytes=8 * MIB)
        self.settle()

    def fill(self, *names):
        """Creates topics of TOPICS, and restarts the nodes with nothing in the page cache."""
        self.create_topics(*names)
        for name, node in itertools.product(names, self.nodes):
            make, count = TOPICS[name]
            rows = [{"Index": partition, "Records": make()} for partition in range(PARTITIONS)
                    if self.leaders[name, partition] is node]
            kafka = node.kafka()
            for sent in [[row] for row in rows] if name == "large" else [rows] * count:
                answer = kafka.call("Produce", 9, Acks=-1, TimeoutMs=60000,
                                    TopicData=[{"Name": name, "PartitionData": sent}])
                assert not any(row["ErrorCode"] for topic in answer["Responses"]
                               for row in topic["PartitionResponses"]), answer
        self.stop()
        for path in self.folder.rglob("*.segment"):
            with path.open("rb") as file:
                os.posix_fadvise(file.fileno(), 0, 0, os.POSIX_FADV_DONTNEED)
        self.start()

    def leave_room(self, spares):
        """Leaves each node of `spares` only that many bytes above its watermark. The nodes are down
        meanwhile, because a running broker cannot foresee that another program takes its space."""
        rooms = {node: node.client().get("/status").json["disk"]["refuses_below_bytes"] + spare
                 for node, spare in spares.items()}
        self.stop()
        for node, room in rooms.items():
            self.disks[self.nodes.index(node)].leave(room)
        self.start()

    def stop(self):
        assert [node.stop() for node in self.nodes] == [0] * len(self.nodes)

    def start(self):
        for node in self.nodes:
            node.start(ready=False)
        for node in self.nodes:
            node.wait_for_event("ready")
        self.settle()

    def address(self, node, door, manner):
        if door == "kafka":
            named = [line for line in node.events("listening", door="kafka")
                     if (line.get("listener") == "tls") == manner.tls]
            return named[0]["address"]
        return node.door(door)

    def used(self, limit):
        """Each node's use of a limit."""
        return [used(node.client(), limit) for node in self.nodes]

    def formula_bytes(self, connections):
        """The peak that docs/guides/production.md promises."""
        return (64 * MIB + 7 * self.limit_bytes // 8 + connections * (256 << 10) +
                12 * LARGEST_BATCH_BYTES)
