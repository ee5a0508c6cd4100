# SPDX-License-Identifier: Apache-2.0
"""A broker for tests: the time from the start of its process to a group's first consumed record.

Both brokers get the same steps: wait for the port, produce one record with kcat to a topic that the
request creates, and consume it with kcat in a new group. Kafka's data directory is formatted before
the clock starts. Kafka runs with its defaults, and tuned as test libraries do: without the delay of
a group's first rebalance, and with one offsets partition. Then 50 brokers do the steps at once.
"""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import select
import shutil
import socket
import subprocess
import sys
import time

from lib import Process, Run, median
from lib.run import ROOT
from peers.peers import Kafka

BROKERS = 50
LIMIT_S = 120
KAFKAS = {"Kafka": {}, "Kafka tuned for tests": {"group.initial.rebalance.delay.ms": 0,
                                                 "offsets.topic.num.partitions": 1}}


def first_record(address: str) -> float:
    """Returns the time at which the consumer printed the record."""
    kcat = ["timeout", str(LIMIT_S), "kcat", "-q", "-b", address]
    subprocess.run([*kcat, "-P", "-t", "orders"], input=b"book\n", check=True)
    with subprocess.Popen([*kcat, "-u", "-c", "1", "-X", "auto.offset.reset=earliest", "-G",
                           "billing", "orders"], stdout=subprocess.PIPE) as consumer:
        if consumer.stdout is None or consumer.stdout.readline() != b"book\n":
            raise SystemExit(f"the record did not arrive from {address}")
        return time.monotonic()


def use_esker(process: "subprocess.Popen[bytes]") -> float:
    assert process.stdout is not None
    return first_record(json.loads(process.stdout.readline())["kafka"])


def time_eskers(run: Run, count: int) -> tuple[float, float]:
    """Returns the milliseconds until the last broker's record, and the resident MB of all."""
    command = [os.environ["ESKER_BINARY"], "--ephemeral", "--stop-on-eof", "--ready-file=-",
               "--bind=127.0.0.1:0", "--bind-kafka=127.0.0.1:0", "--log-level=error"]
    with contextlib.ExitStack() as stack, concurrent.futures.ThreadPoolExecutor(count) as pool:
        began = time.monotonic()
        processes = [stack.enter_context(subprocess.Popen(
            command, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
            env=os.environ | {"TMPDIR": str(run.folder)})) for _ in range(count)]
        ended = max(pool.map(use_esker, processes))
        return (ended - began) * 1000, sum(Process(each.pid).memory_mb()[0] for each in processes)


def is_open(port: int) -> bool:
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


def time_kafka(run: Run, tools: pathlib.Path, settings: dict[str, int]) -> float:
    kafka = Kafka(tools, run.folder / "kafka")
    kafka.format("AbcdefghijklmnopqrstuA", settings)
    began = time.monotonic()
    kafka.launch()
    try:
        while not is_open(kafka.port):
            if time.monotonic() - began > LIMIT_S:
                raise SystemExit("Kafka did not start:\n" + (kafka.folder / "log").read_text())
            select.select([], [], [], 0.005)
        return (first_record(f"127.0.0.1:{kafka.port}") - began) * 1000
    finally:
        kafka.stop()
        shutil.rmtree(kafka.folder)


def main() -> int:
    with Run("a broker for tests beside Kafka", rounds=3) as run:
        tools = pathlib.Path(os.environ.get("ESKER_PEERS", ROOT / "build" / "peers"))
        if not (tools / "kafka" / "done").exists():
            subprocess.run([ROOT / "bench" / "peers" / "get.sh", tools], check=True)
        if not (tools / "kafka" / "done").exists() or not shutil.which("kcat"):
            run.note("skipped: it needs Kafka and kcat")
            return 0
        os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:2])
        ours = [time_eskers(run, 1)[0] for _ in range(3 * run.rounds)]
        theirs = {name: [time_kafka(run, tools, settings) for _ in range(run.rounds)]
                  for name, settings in KAFKAS.items()}
        run.headline("from the start with `--ephemeral` to a group's first record", ours, " ms",
                     theirs)
        for name, times in theirs.items():
            own, other = median(ours), median(times)
            run.note(f"to the first record: Esker {own:.0f} ms, {name} {other:.0f} ms")
            run.goal(f"{name}: its time to Esker's", other / own, 20, at_least=True)
        milliseconds, resident = time_eskers(run, BROKERS)
        run.headline(f"{BROKERS} such brokers at once on two cores, to the last one's first record",
                     milliseconds, " ms")
        run.note(f"{BROKERS} brokers at once: {milliseconds:.0f} ms, {resident:.0f} MB resident")
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
