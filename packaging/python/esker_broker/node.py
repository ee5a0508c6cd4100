# SPDX-License-Identifier: Apache-2.0
"""One broker process."""
from __future__ import annotations

import json
import selectors
import signal
import subprocess

from .workspace import Workspace


class BrokerError(RuntimeError):
    """A broker could not be started. The message includes its log."""


class Node:
    """A process of a Broker. `id` is the broker id that Kafka clients see."""

    def __init__(self, number: int, workspace: Workspace, options: list[str],
                 timeout: float) -> None:
        self.id = number
        self.bootstrap_servers = self.url = ""
        self._workspace = workspace
        self._options = options
        self._timeout = timeout
        self._log = workspace.path / f"node-{number}.log"
        self._final_log: str | None = None
        self._process: subprocess.Popen[bytes] | None = None

    @property
    def pid(self) -> int | None:
        """The process id, or None if the node is not running."""
        return self._process.pid if self._process and self._process.poll() is None else None

    @property
    def log(self) -> str:
        """All that the node has logged, also after the Broker has stopped."""
        if self._final_log is not None:
            return self._final_log
        return self._log.read_text(encoding="utf-8", errors="replace")

    def start(self, *options: str) -> None:
        """Starts the node with its data and ports, and waits until it accepts connections. The
        options apply only to this start."""
        self._check_restartable()
        if self.pid is not None:
            raise BrokerError(f"node {self.id} is already running; use restart()")
        with self._log.open("ab") as log:
            self._process = self._workspace.spawn(
                [*self._options, *options, "--ready-file", "-"], log)
        assert self._process.stdout is not None
        with self._process.stdout as output, selectors.DefaultSelector() as selector:
            selector.register(output, selectors.EVENT_READ)
            line = output.readline() if selector.select(self._timeout) else None
        if not line:
            self.kill()
            fault = f"was not ready in {self._timeout:g} s" if line is None else "failed to start"
            raise BrokerError(f"node {self.id} {fault}:\n{self.log}")
        addresses = json.loads(line)
        has_tls = any(option.startswith("--tls-cert") for option in [*self._options, *options])
        self.bootstrap_servers = addresses["kafka"] or ""
        self.url = f"{'https' if has_tls else 'http'}://{addresses['http']}"

    def kill(self) -> None:
        """Ends the node at once, like a crash."""
        self._end(signal.SIGKILL)

    def stop(self) -> None:
        """Shuts the node down, after it has transferred its leaderships."""
        self._end(signal.SIGTERM)

    def restart(self) -> None:
        """Stops the node if it is running, and starts it."""
        self._check_restartable()
        self.stop()
        self.start()

    def close(self) -> None:
        """Kills the node and reads its log. The Broker calls this before it removes the files."""
        self.kill()
        self._final_log = self.log

    def _check_restartable(self) -> None:
        if not self._workspace.path.exists():
            raise BrokerError(f"node {self.id} belongs to a Broker that has stopped")
        if self._process is not None and "--ephemeral" in self._options:
            raise BrokerError("Broker() keeps no data for a restart; use Broker(nodes=1)")

    def _end(self, number: int) -> None:
        if self._process is not None:
            self._process.send_signal(number)
            self._process.send_signal(signal.SIGCONT)  # The test may have paused the node.
            self._process.wait(None if number == signal.SIGKILL else self._timeout)
