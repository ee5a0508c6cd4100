# SPDX-License-Identifier: Apache-2.0
"""A broker for tests: the time from the start of its process until it is ready, and until a group
has consumed its first record.

Both brokers get the same steps: wait until ready, produce one record with kcat to a topic that the
request creates, and consume it with kcat in a new group. Kafka's data directory is formatted before
the clock starts. Kafka runs with its defaults, and tuned as test libraries do: without the delay of
a group's first rebalance, and with one offsets partition. Then 50 brokers do the steps at once.
"""
import argparse
import concurrent.futures
import contextlib
import json
import os
import pathlib
import shutil
import subprocess
import sys
import tempfile
import time
from typing import Any

from lib import Process, Run, median

# isort: split
from harness.kafka_node import KafkaNode
from peers import brokers

BROKERS = 50
LIMIT_S = 120
IDLE_SECONDS = 3
KAFKAS = {"Kafka": {}, "Kafka tuned for tests": brokers.PROMPT_GROUPS}


def first_record(address: str) -> float:
    """Returns the time at which the consumer printed the record."""
    kcat = ["timeout", str(LIMIT_S), "kcat", "-q", "-b", address]
    subprocess.run([*kcat, "-P", "-t", "orders"], input=b"book\n", check=True)
    with subprocess.Popen([*kcat, "-u", "-c", "1", "-X", "auto.offset.reset=earliest", "-G",
                           "billing", "orders"], stdout=subprocess.PIPE) as consumer:
        if consumer.stdout is None or consumer.stdout.readline() != b"book\n":
            raise SystemExit(f"the record did not arrive from {address}")
        return time.monotonic()


def use_esker(process: subprocess.Popen[bytes]) -> float:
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


def time_kafka(run: Run, settings: dict[str, int]) -> float:
    with (tempfile.TemporaryDirectory(dir=run.folder) as folder,
          KafkaNode(brokers.java(), pathlib.Path(folder)) as kafka):
        kafka.format(settings)
        began = time.monotonic()
        kafka.start()
        brokers.await_kafka(kafka)
        return (first_record(kafka.door("kafka")) - began) * 1000


def measure_ready(run: Any) -> None:
    """These brokers flush, unlike those with --ephemeral."""
    times = []
    for number in range(3 * run.rounds):
        began = time.monotonic()
        broker = run.broker("--shards", "2")
        times.append((time.monotonic() - began) * 1000)
        if number == 0:
            time.sleep(0 if run.quick else IDLE_SECONDS)
            run.goal("idle, 2 shards: resident", Process(broker.pid).memory_mb()[0], 20, " MB")
        run.stop(broker)
    run.headline("from an empty folder to ready", times, " ms")
    run.goal("from an empty folder to ready", median(times), 20, " ms")


def measure_first_record(run: Any) -> None:
    if not shutil.which("kcat"):
        raise SystemExit("The case first-record needs the program kcat. Install it.")
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:2])
    ours = [time_eskers(run, 1)[0] for _ in range(3 * run.rounds)]
    theirs = {name: [time_kafka(run, settings) for _ in range(run.rounds)]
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


CASES = {"ready": measure_ready, "first-record": measure_first_record}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--case", action="append", choices=list(CASES))


def main() -> int:
    with Run("A broker for tests", add_options=add_options) as run:
        for name in run.arguments.case or CASES:
            CASES[name](run)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
