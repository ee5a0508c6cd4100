# SPDX-License-Identifier: Apache-2.0
"""Compares the rate of single jobs over HTTP with that of Redis streams and of NATS JetStream.

Each of 1, 16 or 256 workers holds one job of 100 bytes at a time, and finishes it with the request
that takes the next. Esker and Redis (appendfsync always) flush each lease and each acknowledgement.
NATS gets sync_interval: always, which covers its messages. It needs Go, and compares with those of
redis-server and nats-server (2.10 or later) that are on the PATH.
"""
import contextlib
import json
import shutil
import socket
import subprocess
import sys
from collections.abc import Iterator

from lib import Run, median
from peers.loads import peerload_command

# isort: split
from harness.cluster import Cluster
from harness.ports import reserved_address
from harness.waiting import until

# The number of workers, with the jobs for each second of a round, and the goal as a share of Redis.
CASES = {1: (1000, 0.85), 16: (5000, 1.0), 256: (10000, 1.0)}
JOBS_PER_PRODUCE = 10
NATS_DIVISOR = 4  # NATS flushes each message alone while it is filled, so it gets fewer jobs.
REDIS, NATS = "Redis streams", "NATS"


def is_listening(host: str, port: str) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


@contextlib.contextmanager
def serve(run: Run, protocol: str) -> Iterator[str]:
    """Runs the server of redis or nats, and yields its address."""
    address, folder = reserved_address(), run.folder / protocol
    host, port = address.split(":")
    folder.mkdir()
    if protocol == "redis":
        options = ["--bind", host, "--port", port, "--save", "", "--appendonly", "yes",
                   "--appendfsync", "always", "--auto-aof-rewrite-percentage", "0"]
    else:
        (folder / "nats.conf").write_text(
            f'listen: "{address}"\njetstream {{store_dir: "{folder}", sync_interval: always}}\n')
        options = ["--config", "nats.conf"]
    with subprocess.Popen([f"{protocol}-server", *options], cwd=folder, stdout=subprocess.DEVNULL,
                          stderr=subprocess.DEVNULL) as server:
        try:
            until(lambda: is_listening(host, port), f"{protocol}-server")
            yield address
        finally:
            server.kill()


def measure(run: Run, target: dict[str, str], topic: str, workers: int) -> float:
    count = CASES[workers][0] * run.seconds // (5 if run.quick else 1)
    count //= NATS_DIVISOR if target["protocol"] == "nats" else 1
    options = {"topic": topic, "conns": workers, "records": count, "batch": JOBS_PER_PRODUCE}
    found = json.loads(subprocess.run(peerload_command("jobs", target | options), check=True,
                                      stdout=subprocess.PIPE).stdout)
    if found["errors"]:
        run.fail(f"{found['errors']} jobs of {topic} were lost or repeated by {target['protocol']}")
    return float(found["records_per_second"])


def main() -> int:
    with Run("single jobs", seconds=3, rounds=7) as run, contextlib.ExitStack() as stack:
        cluster = stack.enter_context(contextlib.closing(Cluster(run.broker, run.folder)))
        nodes = ",".join(cluster.add().address for _ in range(3))
        cluster.settle()
        targets = {"Esker": {"protocol": "http", "addr": run.broker().address},
                   "Esker, three nodes": {"protocol": "http", "addr": nodes}}
        for name, protocol in (REDIS, "redis"), (NATS, "nats"):
            if shutil.which(f"{protocol}-server"):
                address = stack.enter_context(serve(run, protocol))
                targets[name] = {"protocol": protocol, "addr": address}
            else:
                run.note(f"{name} is left out, because {protocol}-server is not on the PATH")
        for workers, (_, share) in CASES.items():
            rates: dict[str, list[float]] = {name: [] for name in targets}
            for number in range(run.rounds):
                for name in reversed(targets) if number % 2 else targets:
                    topic = f"jobs-{workers}-{number}"
                    rates[name].append(measure(run, targets[name], topic, workers))
            for name, rounds in rates.items():
                run.note(f"{workers} workers, {name}: {median(rounds):,.0f} jobs/s")
            beside = {name: rates[name] for name in (REDIS, NATS) if name in rates}
            load = "1 worker" if workers == 1 else f"{workers} workers"
            run.headline(f"{load}: rate", rates["Esker"], " jobs/s", beside)
            run.headline(f"{load}, three nodes: rate", rates["Esker, three nodes"], " jobs/s")
            if REDIS in rates:
                pairs = zip(rates["Esker"], rates[REDIS], strict=True)
                ratios = [own / other for own, other in pairs]
                run.goal(f"Esker / Redis, {workers} workers", median(ratios), share, at_least=True)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
