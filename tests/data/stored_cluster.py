# SPDX-License-Identifier: Apache-2.0
"""The stored cluster of tests/data/VERSION/, for the script that makes it and the tests of it.

cluster.tar.xz holds node-1 to node-3, the data folders of three nodes that were killed together;
store, their cold storage; backup, from `esk backup`; and export, from `esk topic export orders`.
cluster.json holds `answers`, which the nodes gave before the kill, and `producer`, the id of an
idempotent Kafka producer. From v11 on, the topic `lost` has the gap of an accepted loss.
"""
import contextlib
import errno
import pathlib
import socket
from collections.abc import Callable, Iterator
from typing import Any

from data.stored import Stored
from harness.cluster import Cluster

NODES = (1, 2, 3)
# Nothing may expire, however old the data has become.
OPTIONS = ["--shards", "2", "--retention-interval", "30d", "--compaction-interval", "30d",
           "--offsets-retention", "36500d", "--tier-interval", "50ms"]


class StoredCluster(Stored):
    def __init__(self, folder: pathlib.Path) -> None:
        self.archive = folder / "cluster.tar.xz"
        self.path = folder / "cluster.json"


def address_of(node: int) -> str:
    """Nodes find each other by the addresses in their catalogue, so these cannot be free ports."""
    return f"127.26.0.{node}:19003"


@contextlib.contextmanager
def addresses_reserved() -> Iterator[None]:
    """Makes test runs use those addresses one after the other. The lock is an abstract socket,
    because runs that share the network may have different file systems, as in `./do bare`."""
    name = "\0esker-stored-cluster"
    while True:
        with socket.socket(socket.AF_UNIX) as lock:
            try:
                lock.bind(name)
            except OSError as error:
                if error.errno != errno.EADDRINUSE:
                    raise
                with contextlib.suppress(ConnectionError):
                    lock.connect(name)
                    lock.recv(1)  # ends when the holder closes its socket
                continue
            lock.listen()
            yield
            return


def make_node(cluster: Cluster, folder: pathlib.Path, node: int, *options: str) -> Any:
    """Returns the node on folder/node-N, which is not started yet."""
    return cluster.make_broker(
        *OPTIONS, "--cluster-key", str(cluster.key_file), "--cluster-bind", address_of(node),
        "--bind", cluster.reserve_address(), "--bind-kafka", cluster.reserve_address(),
        "--tier", f"file://{folder / 'store'}", *(["--join", address_of(1)] * (node > 1)),
        *options, data_dir=folder / f"node-{node}", start=False)


def start_together(cluster: Cluster, brokers: list[Any]) -> Any:
    for broker in brokers:
        broker.start(ready=not broker.data_dir.exists())
    for broker in brokers:
        cluster.enter(broker)
    return cluster


def start_nodes(cluster: Cluster, folder: pathlib.Path,
                options_of: Callable[[int], list[str]] = lambda _: [],
                nodes: tuple[int, ...] = NODES) -> Any:
    """Starts the nodes together, and returns the settled cluster."""
    return start_together(
        cluster, [make_node(cluster, folder, node, *options_of(node)) for node in nodes]).settle()
