# SPDX-License-Identifier: Apache-2.0
"""Runs an Apache Iggy server on loopback, and its own load generator `iggy-bench` against it."""
import contextlib
import json
import os
import pathlib
import subprocess
import time
from collections.abc import Iterator
from typing import Any

from harness.http import HttpClient
from harness.ports import reserved_address
from harness.waiting import attempts

SERVER, TOOL = "iggy-server", "iggy-bench"
# enforce_fsync alone flushes only once 1,024 records have gathered, and responds before that.
FLUSHING = {"enforce_fsync": "true", "messages_required_to_save": "1"}


def version(programs: pathlib.Path) -> str:
    return subprocess.check_output([programs / SERVER, "--version"], text=True).split()[-1]


class Iggy(contextlib.ExitStack):
    """A new server whose files are in `folder`. Leaving the context kills all that was started."""

    def __init__(self, programs: pathlib.Path, folder: pathlib.Path, uses_http: bool) -> None:
        super().__init__()
        self.programs, self.folder = programs, folder
        self.http, self.tcp = reserved_address(), reserved_address()
        self.transport = (["http", "--server-address", self.http] if uses_http
                          else ["tcp", "--nodelay", "--server-address", self.tcp])
        self.client = HttpClient(self.http)
        self.callback(self.client.close)
        self.environment = {name: value for name, value in os.environ.items()
                            if not name.startswith(("IGGY_", "RUST_LOG"))
                            and not name.upper().endswith("_PROXY")}

    def _spawn(self, program: str, *arguments: object, **settings: str) -> subprocess.Popen[bytes]:
        with (self.folder / f"{program}.log").open("w") as log:
            process = self.enter_context(subprocess.Popen(
                [self.programs / program, *map(str, arguments)], cwd=self.folder, stdout=log,
                stderr=log, stdin=subprocess.DEVNULL, env=self.environment | settings))
        self.callback(process.kill)
        return process

    def _log(self, program: str) -> str:
        return (self.folder / f"{program}.log").read_text(encoding="utf-8", errors="replace")

    def _require(self, holds: bool, program: str) -> None:
        if not holds:
            raise SystemExit(f"{program} has failed:\n{self._log(program)[-2000:]}")

    def _call(self, method: str, path: str, body: object = None) -> Any:
        answer = self.client.request(method, path, body)
        if answer.status >= 300:
            raise SystemExit(f"Iggy has refused {method} {path}: {answer}")
        return answer.json

    def start(self) -> None:
        server = self._spawn(
            SERVER, "--with-default-root-credentials", IGGY_SYSTEM_PATH=str(self.folder / "data"),
            IGGY_HTTP_ADDRESS=self.http, IGGY_TCP_ADDRESS=self.tcp, IGGY_QUIC_ENABLED="false",
            IGGY_WEBSOCKET_ENABLED="false", IGGY_TELEMETRY_ENABLED="false")
        for _ in attempts("Iggy's start"):
            self._require(server.poll() is None, SERVER)
            with contextlib.suppress(ConnectionError):
                login = self._call("POST", "/users/login", {"username": "iggy", "password": "iggy"})
                self.client.key = login["access_token"]["token"]
                return

    def create(self, streams: int, partitions: int, flushes: bool) -> None:
        """Creates the topics under the names that the tool expects."""
        for name in (f"bench-stream-{number + 1}" for number in range(streams)):
            self._call("POST", "/streams", {"name": name})
            self._call("POST", f"/streams/{name}/topics", {
                "name": "topic-1", "partitions_count": partitions, "compression_algorithm": "none",
                "message_expiry": 0, "max_topic_size": 0, "options": FLUSHING if flushes else {}})

    def record_count(self) -> int:
        return sum(stream["messages_count"] for stream in self._call("GET", "/streams"))

    def finite_rate(self, *arguments: object) -> float:
        """Runs the tool to its end, and returns the records a second that it reports."""
        output = self.folder / f"report-{time.monotonic_ns()}"
        tool = self._spawn(TOOL, "--reuse-streams", *arguments, *self.transport, "output",
                           "--output-dir", output)
        self._require(tool.wait(timeout=120) == 0, TOOL)
        [path] = output.glob("*/report.json")
        summary = json.loads(path.read_bytes())["group_metrics"][0]["summary"]
        return float(summary["total_throughput_messages_per_second"])

    @contextlib.contextmanager
    def producing(self, producers: int, *arguments: object) -> Iterator[None]:
        """Yields once all producers have logged in and are sending. The tool takes no duration and
        would count the others' logins, so it stays in its warm-up, and the caller counts."""
        tool = self._spawn(TOOL, "--reuse-streams", "--warmup-time", "1h", *arguments,
                           "--producers", producers, *self.transport)
        for _ in attempts("the logins of Iggy's producers"):
            self._require(tool.poll() is None, TOOL)
            if self._log(TOOL).count("warming up for") >= producers:
                break
        yield
        self._require(tool.poll() is None, TOOL)
