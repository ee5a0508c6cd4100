# SPDX-License-Identifier: Apache-2.0
"""Filling a broker's limits, and reading what it reports about them."""
import itertools
import re
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

CONNECTIONS = 16


def series(client: Any, name: str, limit: str) -> int:
    found = re.search(rf'^esker_limit_{name}{{limit="{limit}"}} (\d+)$',
                      client.get("/metrics").body.decode(), re.MULTILINE)
    assert found, limit
    return int(found[1])


def refusals(client: Any, limit: str) -> int:
    return series(client, "refusals_total", limit)


def used(client: Any, limit: str) -> int:
    return series(client, "used", limit)


def assert_reported(broker: Any, limit: str, client: Any = None) -> None:
    assert refusals(client or broker.client(), limit) > 0
    broker.wait_for_event("limit-reached", limit=limit)


def fill(connect: Callable[[], Any], add: Callable[[Any, int], bool]) -> int:
    """Calls add(connection, number) until it is refused, and returns how often it succeeded.
    Several connections run at a time, so that they share their durable writes."""
    numbers = itertools.count()

    def run(connection: Any) -> int:
        return next(count for count in itertools.count() if not add(connection, next(numbers)))

    with ThreadPoolExecutor(CONNECTIONS) as pool:
        return sum(pool.map(run, [connect() for _ in range(CONNECTIONS)]))
