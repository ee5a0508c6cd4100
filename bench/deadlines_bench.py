# SPDX-License-Identifier: Apache-2.0
"""How long things take that have a deadline: stops and starts under load, a pass of retention,
the time-outs of connections, and the end of waiting reads. The scenario tests check their
results, and this benchmark checks their durations. A busy machine may miss a deadline, but a
duration of many times the deadline is a wrong result.

The case `turns` sends every route and Kafka API to a broker at its limits, and looks for turns of
an event loop that take 100 ms.
Turns are measured in the CPU time of the loop's thread. Other processes can still add to that
through the caches, but never take from it. So a part with a long turn is repeated on a new copy of
the data, and only what is long every time counts.
"""
import argparse
import contextlib
import pathlib
import shutil
import sys
import time
from collections.abc import Callable
from typing import Any

from lib import Run

# isort: split
from harness import sweep
from harness.access import log_in
from harness.cluster import Cluster
from harness.waiting import until

WRONG_FACTOR = 10
STOP_S = 10  # after which container runtimes kill a process
POLL = "GET /topics/t/consume?partition=0&offset=0&wait_ms=30000 HTTP/1.1\r\nHost: a\r\n{}\r\n"
Part = Callable[[Any, str], None]


def seconds_of(action: Callable[[], object]) -> float:
    began = time.monotonic()
    action()
    return time.monotonic() - began


def within(run: Any, what: str, seconds: float, deadline_s: float) -> None:
    run.goal(what, seconds, deadline_s, " s")
    if seconds > WRONG_FACTOR * deadline_s:
        run.fail(f"{what}: {seconds:.3g} s, although the deadline is {deadline_s} s")


def measure_stops(run: Any) -> None:
    partitions = 1000 if run.quick else 10000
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


def measure_retention(run: Any) -> None:
    segments = 1000 if run.quick else 10000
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


def send_routes(broker: Any, secret: str, deletes: bool = False) -> None:
    for method, path, body in sweep.http_requests():
        if (method == "DELETE") == deletes and broker.client(key=secret).request(
                method, path, body).status == 403:
            broker.admin().request(method, path, body)


def delete_and_create(broker: Any, secret: str) -> None:
    send_routes(broker, secret, deletes=True)
    body = {"name": "wide", "partitions": sweep.WIDE_PARTITIONS}
    until(lambda: broker.client(key=secret).post("/topics", body).status == 201)


def apis_between(first: str, end: str) -> Part:
    def send_apis(broker: Any, secret: str) -> None:
        for api, version, _, make in sweep.kafka_requests(broker.kafka()):
            if first <= api < end:
                sweep.send_largest(lambda: log_in(broker.kafka(), secret), api, version, make)

    return send_apis


def await_snapshot(broker: Any, secret: str) -> None:
    snapshots = broker.data_dir / "groups" / f"{0:016x}"
    before = set(snapshots.glob("*.snapshot"))
    broker.client(key=secret).put("/topics/n00000/config", {"retention_ms": 123456789})
    until(lambda: set(snapshots.glob("*.snapshot")) - before)


PARTS: dict[str, Part] = {
    "routes": send_routes, "deletions": delete_and_create, "A-C": apis_between("A", "D"),
    "Delete": apis_between("D", "Des"), "Describe": apis_between("Des", "E"),
    "E-O": apis_between("E", "P"), "P-Z": apis_between("P", "a")}


def find_long_operations(run: Any, filled: pathlib.Path, secret: str, part: Part) -> set[str]:
    attempts = []
    for _ in range(3):
        broker = run.broker(*sweep.OPTIONS, start=False)
        shutil.copytree(filled, broker.data_dir)
        part(broker.start(), secret)
        await_snapshot(broker, secret)
        attempts.append({line["operation"] for line in broker.events("long-turn")})
        broker.kill9()
        shutil.rmtree(broker.data_dir)
        if not set.intersection(*attempts):
            break
    return set.intersection(*attempts)


def measure_turns(run: Any) -> None:
    broker = run.broker(*sweep.OPTIONS)
    secret = sweep.fill(broker)
    broker.stop()
    for name in ["deletions"] if run.quick else PARTS:
        found = find_long_operations(run, broker.data_dir, secret, PARTS[name])
        run.goal(f"operations with long turns in the part {name}", len(found), 0)
        for operation in sorted(found):
            run.say(f"long in every attempt: {operation}")


CASES = {"stops": measure_stops, "retention": measure_retention, "waits": measure_waits,
         "isolation": measure_isolation, "turns": measure_turns}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--case", action="append", choices=list(CASES))


def main() -> int:
    with Run("durations that have a deadline", add_options=add_options) as run:
        for name in run.arguments.case or CASES:
            CASES[name](run)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
