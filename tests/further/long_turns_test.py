# SPDX-License-Identifier: Apache-2.0
"""Sends every route and Kafka API to a broker at its limits, and looks for turns of 100 ms.

Turns are measured in the CPU time of the loop's thread. Other processes can still add to that
through the caches, but never take from it. So a part with a long turn is repeated on a new copy of
the data, and only what is long every time fails.
"""
import shutil

import pytest

from harness import sweep
from harness.access import log_in
from harness.broker import Broker, has_test_hooks, is_sanitized
from harness.waiting import until

pytestmark = [pytest.mark.manual,
              pytest.mark.skipif(is_sanitized() or has_test_hooks(), reason="is not optimised")]


@pytest.fixture(scope="module")
def filled(tmp_path_factory):
    """A data directory at its limits, and a user's secret."""
    broker = Broker(tmp_path_factory.mktemp("filled") / "data", *sweep.OPTIONS).start()
    try:
        secret = sweep.fill(broker)
    finally:
        assert broker.stop() == 0
    yield broker.data_dir, secret
    shutil.rmtree(broker.data_dir)


def send_routes(broker, secret, deletes=False):
    for method, path, body in sweep.http_requests():
        if (method == "DELETE") == deletes and broker.client(key=secret).request(
                method, path, body).status == 403:
            broker.admin().request(method, path, body)


def delete_and_create(broker, secret):
    send_routes(broker, secret, deletes=True)
    body = {"name": "wide", "partitions": sweep.WIDE_PARTITIONS}
    until(lambda: broker.client(key=secret).post("/topics", body).status == 201)


def apis_between(first, end):
    def send_apis(broker, secret):
        for api, version, _, make in sweep.kafka_requests(broker.kafka()):
            if first <= api < end:
                sweep.send_largest(lambda: log_in(broker.kafka(), secret), api, version, make)

    return send_apis


def await_snapshot(broker, secret):
    snapshots = broker.data_dir / "groups" / f"{0:016x}"
    before = set(snapshots.glob("*.snapshot"))
    broker.client(key=secret).put("/topics/n00000/config", {"retention_ms": 123456789})
    until(lambda: set(snapshots.glob("*.snapshot")) - before)


PARTS = {"routes": send_routes, "deletions": delete_and_create,
         "A-C": apis_between("A", "D"), "Delete": apis_between("D", "Des"),
         "Describe": apis_between("Des", "E"), "E-O": apis_between("E", "P"),
         "P-Z": apis_between("P", "a")}


@pytest.mark.parametrize("part", PARTS)
def test_nothing_holds_up_an_event_loop(filled, make_broker, part):
    data_dir, secret = filled
    attempts = []
    for _ in range(3):
        broker = make_broker(*sweep.OPTIONS, start=False)
        shutil.copytree(data_dir, broker.data_dir)
        PARTS[part](broker.start(), secret)
        await_snapshot(broker, secret)
        attempts.append({line["operation"]: line for line in broker.events("long-turn")})
        broker.kill9()
        shutil.rmtree(broker.data_dir)
        if not set.intersection(*map(set, attempts)):
            return
    pytest.fail(f"long turns in every attempt: {attempts}")
