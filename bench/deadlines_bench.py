# SPDX-License-Identifier: Apache-2.0
"""How long things take that have a deadline: stops and starts under load, large listings, a pass of
retention, time-outs of connections, and the end of waiting reads. The scenario tests check their
results, and this benchmark checks their durations. A busy machine may miss a deadline, but a
duration of many times the deadline is a wrong result."""
import contextlib
import re
import sys
import time
from collections.abc import Callable
from typing import Any

from lib import Run

# isort: split
from harness.cluster import Cluster

WRONG_FACTOR = 10
STOP_S = 10  # after which container runtimes kill a process
TURN_S = 0.05  # of CPU time, in which a loop serves no other request
POLL = "GET /topics/t/consume?partition=0&offset=0&wait_ms=30000 HTTP/1.1\r\nHost: a\r\n{}\r\n"


def seconds_of(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return time.monotonic() - began


def within(run: Any, what: str, seconds: float, deadline_s: float) -> None:
    run.goal(what, seconds, deadline_s, " s")
    if seconds > WRONG_FACTOR * deadline_s:
        run.fail(f"{what}: {seconds:.3g} s, although the deadline is {deadline_s} s")


def measure_stops(run: Any, partitions: int) -> None:
    for case in "writes", "a deletion", "many segments":
        broker = run.broker()
        client = broker.client()
        rounds, count, size = (8, partitions // 10, 3000) if "seg" in case else (1, partitions, 4)
        client.create_topic("t", count, segment_bytes=4096)
        for _ in range(rounds):
            client.produce("t", *({"value": "x" * size, "partition": p} for p in range(count)))
        if case == "a deletion":
            client.delete("/topics/t")
        within(run, f"a stop right after {case}", seconds_of(broker.stop), STOP_S)
        within(run, "the start after it", seconds_of(broker.start), STOP_S)
        run.stop(broker)


def measure_listings(run: Any, partitions: int) -> None:
    broker = run.broker()
    client = broker.client()
    client.create_topic("t", partitions)
    for path in "/metrics", "/raft", "/status", "/cluster/health":
        client.get("/metrics")  # each scrape begins a new longest turn
        began = time.monotonic()
        client.get(path)
        within(run, f"{path} with {partitions} partitions", time.monotonic() - began, 5)
        turns = re.findall(r"^esker_loop_turn_recent_max_seconds\S* (\S+)$",
                           client.get("/metrics").body.decode(), re.MULTILINE)
        within(run, "its longest turn of a loop", max(map(float, turns)), TURN_S)
    run.stop(broker)


def measure_retention(run: Any, segments: int) -> None:
    broker = run.broker()
    client = broker.client()
    client.create_topic("t", segment_bytes=4096)
    for _ in range(segments):
        client.produce("t", "v" * 4096)
    while len(list(broker.data_dir.glob("groups/*/*.index"))) < segments - 1:
        broker.wait_for_line(0.1)
    client = broker.restart().client()
    client.put("/topics/t/config", {"retention_bytes": 1})
    with broker.raw() as asking:
        began = time.monotonic()
        asking.send("POST /admin/run-retention HTTP/1.1\r\nHost: a\r\nContent-Length: 0\r\n\r\n")
        while client.get("/topics/t").json["partitions"][0]["start_offset"] < 0.9 * segments:
            if time.monotonic() > began + 60:
                break
        within(run, f"the log start passes {segments} segments", time.monotonic() - began, 1)
        asking.read_answer()
    run.stop(broker)


def measure_waits(run: Any) -> None:
    broker = run.broker("--auth", "required", "--bind-binary", "127.0.0.1:0",
                        "--binary-idle-timeout", "2s")
    admin = broker.admin()
    admin.create_topic("t")
    grant = {"action": "read", "topic_prefix": "t"}
    key = admin.post("/admin/keys", {"name": "reader", "acls": [grant]}).json
    header = f"X-Es-Key: {key['secret']}\r\n"
    with broker.raw() as poll, broker.raw() as tail, broker.raw() as slow, \
            type(slow)(broker.door("binary"), 60) as idle:
        began = time.monotonic()
        slow.send("GET /healthz HTTP/1.1\r\nHost: a\r\nX: ")
        poll.send(POLL.format(header))
        tail.send("GET /topics/t/tail?partition=0 HTTP/1.1\r\nHost: a\r\nConnection: close\r\n"
                  f"{header}\r\n")
        idle.read_to_end()
        within(run, "an ES01 connection that may idle for 2 s ends", time.monotonic() - began, 4)
        admin.delete(f"/admin/keys/{key['key_id']}")
        within(run, "a revocation ends a waiting read", seconds_of(poll.read_answer), 1)
        within(run, "a revocation ends a tail", seconds_of(tail.read_to_end), 1)
        slow.read_answer()
        within(run, "an unfinished request head gets 408", time.monotonic() - began, 12)
    with broker.raw() as poll:
        poll.send(POLL.format(f"X-Es-Key: {broker.bootstrap_key()}\r\n"))
        admin.get("/topics/t")
        within(run, "a stop with a waiting read", seconds_of(broker.stop), STOP_S)


def measure_isolation(run: Any) -> None:
    """Kafka's clients send one transactional request at a time, so each wait at a node that is cut
    off adds to the time until they are served by another node."""
    with contextlib.closing(Cluster(run.broker, run.folder)) as cluster:
        for _ in range(3):
            cluster.add()
        cluster.settle()
        for node in 2, 3:
            cluster[node].kill9()
            cluster[1].wait_for_event("node-dead", node=node)
        kafka = cluster[1].kafka()
        cluster.until(lambda: kafka.call("FindCoordinator", 3, Key="t", KeyType=1)["ErrorCode"])
        kafka = cluster[1].kafka()  # the node may close the first connection
        within(run, "the refusal of a transactional request without a majority", seconds_of(
            lambda: kafka.call("InitProducerId", 5, TransactionalId="t",
                               TransactionTimeoutMs=60000)), 1)


def main() -> int:
    with Run("durations that have a deadline") as run:
        size = 1000 if run.quick else 10000
        measure_stops(run, size)
        measure_listings(run, size)
        measure_retention(run, size)
        measure_waits(run)
        measure_isolation(run)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
