# SPDX-License-Identifier: Apache-2.0
"""A broker or a cluster on free ports of the loopback interface."""
from __future__ import annotations

import contextlib
import os
import pathlib
import secrets
import socket
import subprocess
from collections.abc import Iterable, Mapping

from . import programs
from .node import BrokerError, Node
from .workspace import Workspace

# A node that keeps its data gets the defaults of --ephemeral, apart from those for the disk.
SMALL = ["--shards", "1", "--journal-file-bytes", "4MiB", "--group-initial-delay", "0ms",
         "--compaction-interval", "250ms", "--dual-loopback", "all"]


class Broker:
    """A context manager that runs Esker, and removes all its data at the end.

    nodes    The number of nodes, which can be killed and restarted with their data. The default is
             one broker with --ephemeral, which never waits for the disk and cannot restart.
    topics   The topics to create: names, or a mapping from names to numbers of partitions.
    options  Further arguments for esker, such as ["--auto-create-topics", "0"].
    timeout  The most seconds to wait for a node, and for the cluster to form.
    """

    def __init__(self, nodes: int | None = None, *, topics: Mapping[str, int] | Iterable[str] = (),
                 options: Iterable[object] = (), timeout: float = 60) -> None:
        if nodes is not None and nodes < 1:
            raise ValueError(f"nodes must be at least 1, not {nodes}")
        if isinstance(topics, str) or isinstance(options, str):
            raise TypeError("topics and options must be lists of strings, not one string")
        if isinstance(topics, Mapping):
            topics = [f"{name}:{partitions}" for name, partitions in topics.items()]
        self.nodes: list[Node] = []
        self._count = nodes
        self._topics = [f"--topic={topic}" for topic in topics]
        self._options = [str(option) for option in options]
        self._timeout = timeout
        self._cleanup = contextlib.ExitStack()
        self._owner: int | None = None  # The process that has started the nodes.

    @property
    def bootstrap_servers(self) -> str:
        """The Kafka addresses of all nodes, separated by commas."""
        return ",".join(node.bootstrap_servers for node in self._started_nodes())

    @property
    def url(self) -> str:
        """The URL of the HTTP API, the schema registry and the console, at a running node."""
        return min(self._started_nodes(), key=lambda node: node.pid is None).url

    def start(self) -> Broker:
        """Starts all nodes with empty data directories, and waits until they are ready."""
        if self._owner is not None:
            raise BrokerError("the broker is already running")
        self._owner = os.getpid()
        self.nodes = []
        try:
            self._start_nodes(self._cleanup.enter_context(contextlib.closing(Workspace())))
        except BaseException:
            self.stop()
            raise
        return self

    def stop(self) -> None:
        """Ends all nodes and removes their data. It does nothing in a forked child."""
        if self._owner == os.getpid():
            self._owner = None
            self._cleanup.close()

    __enter__ = start

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _started_nodes(self) -> list[Node]:
        if not self.nodes:
            raise BrokerError("the broker has not started; use a with statement or start()")
        return self.nodes

    def _reserve_address(self) -> str:
        """Returns a port that the system gives to no other program, even while its node is down."""
        held = self._cleanup.enter_context(socket.socket())
        held.setsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR, 1)
        held.bind(("127.0.0.1", 0))
        return f"127.0.0.1:{held.getsockname()[1]}"

    def _start_nodes(self, workspace: Workspace) -> None:
        count = self._count or 1
        peers = [self._reserve_address() for _ in range(count)] if count > 1 else []
        key = workspace.path / "cluster.key"
        key.touch(0o600)
        key.write_text(secrets.token_hex(32))
        for number in range(1, count + 1):
            own = ["--bind", self._reserve_address(), "--bind-kafka", self._reserve_address()]
            own += (["--data-dir", str(workspace.path / f"node-{number}"), *SMALL] if self._count
                    else ["--ephemeral"])
            if peers:
                own += ["--cluster-key", str(key), "--cluster-bind", peers[number - 1]]
                own += ["--lead-delay", "0s", "--stop-delay", "0s"]
                own += ["--join", peers[0]]
            node = Node(number, workspace, own + self._options, self._timeout)
            self.nodes.append(node)
            self._cleanup.callback(node.close)
            if not self._count:
                # After a kill, the child that removes the data stays a zombie in a container
                # without an init process.
                self._cleanup.callback(node.stop)
            node.start(*(self._topics if number == count else ()))
        if peers:
            self._wait_for_replicas(workspace)

    def _wait_for_replicas(self, workspace: Workspace) -> None:
        """Until the first node's partitions are replicated, the cluster cannot survive its loss."""
        first = self.nodes[0]
        given = [word for option in self._options for word in option.split("=", 1)]
        key = workspace.path / "node-1" / "bootstrap.key"
        if "--bootstrap-key-file" in given:
            key = pathlib.Path(given[given.index("--bootstrap-key-file") + 1])
        environment = {"PATH": os.environ.get("PATH", ""), "HOME": str(workspace.path),
                       "ESK_KEY": key.read_text("utf-8-sig").strip() if key.exists() else ""}
        try:
            subprocess.run([programs.find("esk"), "--server", first.url, "cluster", "nodes",
                            "--wait", *(["--insecure"] if first.url.startswith("https") else [])],
                           env=environment, capture_output=True, check=True, timeout=self._timeout)
        except (subprocess.CalledProcessError, subprocess.TimeoutExpired) as error:
            output = (error.stderr or b"").decode(errors="replace")
            raise BrokerError(f"the cluster did not form:\n{output}{first.log}") from error
