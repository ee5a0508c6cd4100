# SPDX-License-Identifier: Apache-2.0
"""Sends every route and Kafka API to a broker at its limits, and looks for turns of 100 ms.

Turns are measured in the CPU time of the loop's thread. Other processes can still add to that
through the caches, but never take from it. So a part with a long turn is repeated on a new copy of
the data, and only what is long every time counts.
"""
import pathlib
import shutil
import sys
from collections.abc import Callable
from typing import Any

from lib import Run

# isort: split
from harness import sweep
from harness.access import log_in
from harness.waiting import until

Part = Callable[[Any, str], None]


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


def main() -> int:
    with Run("long turns of an event loop") as run:
        broker = run.broker(*sweep.OPTIONS)
        secret = sweep.fill(broker)
        broker.stop()
        for name in ["deletions"] if run.quick else PARTS:
            found = find_long_operations(run, broker.data_dir, secret, PARTS[name])
            run.goal(f"operations with long turns in the part {name}", len(found), 0)
            for operation in sorted(found):
                run.say(f"long in every attempt: {operation}")
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
