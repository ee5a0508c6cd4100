# SPDX-License-Identifier: Apache-2.0
"""The CPU time of starts, idling, scrapes and the console's requests with 48 and with 192 shards.

No figure may grow faster than the shards. The brokers have 10,000 partitions and 100 groups, and
one journal for every six shards. Shards are threads, so any machine can run this.
"""
import argparse
import functools
import sys
import time
from collections.abc import Callable
from typing import Any

from lib import Run, median

# isort: split
from harness.cluster import Cluster

SHARD_COUNTS = 48, 192
PARTITIONS, GROUPS = 10_000, 100
TIMEOUT_S = 600
NOISE_MS = 1  # The ratio of smaller figures says nothing.
EMPTY_SCRAPE = "scrape of an empty broker"
PATHS = ["/metrics", "/metrics?partitions=false", "/status?stuck_after_ms=300000", "/readyz",
         "/cluster?disks=1", "/cluster/health", "/history", "/topics?totals=1", "/groups?totals=1",
         "/topics/t0", "/topics/t0/partitions", "/groups/g0", "/raft", "/admin/connections",
         "/admin/clients", "/admin/transactions", "/admin/producers", "/admin/diagnostics"]


def cpu_ms(broker: Any) -> float:
    """Reads the clock that clock_getcpuclockid(3) gives, because /proc counts in steps of 10 ms."""
    return time.clock_gettime(~broker.pid << 3 | 2) * 1000


def cost_ms(broker: Any, action: Callable[[], object], rounds: int) -> float:
    costs = []
    for _ in range(rounds):
        before = cpu_ms(broker)
        action()
        costs.append(cpu_ms(broker) - before)
    return float(median(costs))


def get(client: Any, path: str) -> None:
    answer = client.get(path)
    assert answer.status == 200, (path, answer)


def fill(client: Any, topics: int) -> None:
    for number in range(topics):
        client.create_topic(f"t{number}", PARTITIONS // topics)
    for number in range(GROUPS):
        topic = f"t{number % topics}"
        client.produce(topic, {"value": "a", "partition": 0})
        answer = client.post(f"/groups/g{number}/commit",
                             {"topic": topic, "partition": 0, "offset": 0})
        assert answer.status == 200, answer


def measure(run: Any, shards: int) -> dict[str, float]:
    options = [f"--shards={shards}", f"--journals={shards // 6}", "--memory=16GiB",
               "--journal-file-bytes=4MiB", "--lead-delay=0s", "--stop-delay=0s"]
    cluster = Cluster(run.broker, run.folder, *options)
    for _ in range(3 if run.arguments.cluster else 0):
        cluster.add()
    broker = (cluster.settle()[1] if cluster.nodes else
              run.broker(*options, "--bind-binary=127.0.0.1:0"))
    costs = {"first start": cpu_ms(broker)}
    client = broker.client(TIMEOUT_S)
    costs[EMPTY_SCRAPE] = cost_ms(broker, lambda: get(client, "/metrics"), run.rounds)
    costs["creating the topics and groups"] = cost_ms(
        broker, lambda: fill(client, run.arguments.topics), 1)
    costs["restart"] = cpu_ms(broker.restart())
    time.sleep(run.seconds)  # The work that follows a start is not idling.
    client, kafka = broker.client(TIMEOUT_S), broker.kafka(TIMEOUT_S)
    costs["an idle second"] = cost_ms(broker, lambda: time.sleep(run.seconds), 1) / run.seconds
    actions: dict[str, Callable[[], object]] = {
        f"GET {path}": functools.partial(get, client, path) for path in PATHS}
    actions |= {"Kafka's Metadata": lambda: kafka.call("Metadata", 9, Topics=None),
                "Kafka's ListGroups": lambda: kafka.call("ListGroups", 4),
                "Kafka's DescribeLogDirs": lambda: kafka.call("DescribeLogDirs", 2, Topics=None),
                "a produce": lambda: client.produce("t0", "a"),
                "a consume": lambda: client.consume("t0")}
    costs |= {name: cost_ms(broker, action, run.rounds) for name, action in actions.items()}
    for node in cluster.running or [broker]:
        node.kill9()
    cluster.close()
    return costs


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--topics", type=int, default=100, help="the topics with the partitions")
    parser.add_argument("--cluster", action="store_true", help="measure one of three nodes")


def main() -> int:
    with Run("Many shards", seconds=20, add_options=add_options) as run:
        few, many = (measure(run, shards) for shards in SHARD_COUNTS)
        run.say(f"{'CPU time in ms, by shards':<36}{SHARD_COUNTS[0]:>9}{SHARD_COUNTS[1]:>9}")
        for name in many:
            run.note(f"{name:<36}{few[name]:9.1f}{many[name]:9.1f}")
        growth, worst = max((many[name] / max(few[name], NOISE_MS), name) for name in many)
        run.goal(f"the largest growth ({worst})", growth, SHARD_COUNTS[1] / SHARD_COUNTS[0])
        run.goal(f"{SHARD_COUNTS[1]} shards: {EMPTY_SCRAPE}", many[EMPTY_SCRAPE], 200, " ms")
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
