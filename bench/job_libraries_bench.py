# SPDX-License-Identifier: Apache-2.0
"""One worker process finishes a backlog of empty jobs, with 1, 16 and 256 jobs at once.

The TypeScript package runs beside BullMQ, and the Python package beside arq. Their Redis flushes
each write, as Esker does, and they keep no results. A time ends when the worker has stopped, and so
has acknowledged every job. `redis-server` must be in the PATH.
"""
import contextlib
import json
import os
import pathlib
import shutil
import socket
import statistics
import subprocess
import sys
from collections.abc import Iterator
from typing import Any

from lib import Run

# isort: split
from harness.client_packages import environment, link_typescript_package
from harness.ports import reserved_address
from harness.registries import NPM, PIP, installed
from harness.waiting import until

PEERS = pathlib.Path(__file__).parent / "peers"
# The jobs of a round, by the compared library and by the jobs at once. arq is much slower.
JOBS = {"BullMQ": {1: 3000, 16: 20_000, 256: 30_000}, "arq": {1: 300, 16: 1000, 256: 1000}}
LANGUAGES = {"BullMQ": "TypeScript", "arq": "Python"}


@contextlib.contextmanager
def redis(folder: pathlib.Path) -> Iterator[str]:
    def is_listening() -> bool:
        with socket.socket() as probe:
            return probe.connect_ex((host, int(port))) == 0

    if not shutil.which("redis-server"):
        sys.exit("redis-server is not in the PATH; Debian and conda-forge have it")
    host, port = reserved_address().split(":")
    with subprocess.Popen(["redis-server", "--bind", host, "--port", port, "--dir", folder,
                           "--save", "", "--appendonly", "yes", "--appendfsync", "always"],
                          stdout=subprocess.DEVNULL) as server:
        try:
            until(is_listening, "Redis")
            yield f"redis://{host}:{port}"
        finally:
            server.kill()


def commands(folder: pathlib.Path) -> dict[str, list[str]]:
    """Returns the command of each language's load, by the library that it compares."""
    modules = installed("bullmq", [*NPM, "--prefix", ".", "bullmq@6.9.14", "ioredis@6.2.0"])
    (folder / "node_modules").symlink_to(modules / "node_modules")
    link_typescript_package(project := folder / "project")
    path = os.pathsep.join([environment()["PYTHONPATH"],
                            str(installed("arq", [*PIP, "arq==0.28.0"]))])
    return {"BullMQ": ["node", str((PEERS / "job_worker.mjs").copy_into(project))],
            "arq": ["env", f"PYTHONPATH={path}", sys.executable, "-BP",
                    str(PEERS / "job_worker.py")]}


def compare(run: Any, command: list[str], urls: dict[str, str], at_once: int,
            count: int) -> list[list[float]]:
    """Returns each library's rates. The libraries take turns."""
    rates: list[list[float]] = [[] for _ in urls]
    for number in range(run.rounds):
        for found, (library, url) in zip(rates, urls.items(), strict=True):
            queue = "-".join([*urls, str(at_once), str(number)])
            result = json.loads(subprocess.check_output(
                [*command, library, url, queue, str(count), str(at_once)], env=environment()))
            if result["handled"] != count:
                run.fail(f"{library} ran {result['handled']} of {count} jobs")
            found.append(count / result["seconds"])
    return rates


def main() -> int:
    with Run("the workers beside BullMQ and arq", rounds=3) as run, redis(run.folder) as redis_url:
        url = run.broker().url
        for peer, command in commands(run.folder).items():
            for at_once, count in JOBS[peer].items():
                ours, theirs = compare(run, command, {"esker": url, peer.lower(): redis_url},
                                       at_once, count // (50 if run.quick else 1))
                ratio = statistics.median(a / b for a, b in zip(ours, theirs, strict=True))
                run.note(f"{at_once} at once: Esker {statistics.median(ours):,.0f} jobs/s, "
                         f"{peer} {statistics.median(theirs):,.0f}, ratio {ratio:.2f}")
                run.headline(f"{LANGUAGES[peer]}, {at_once} at once: rate", ours, " jobs/s",
                             {peer: theirs})
                if peer == "BullMQ":
                    run.goal(f"{at_once} at once, against BullMQ", ratio, 2, at_least=True)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
