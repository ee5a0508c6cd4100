# SPDX-License-Identifier: Apache-2.0
"""Produces over HTTP with and without idempotency keys, in turn, and measures the keys' memory.

The values have 100 bytes, and the keys 36, like a UUID. A third load sends the same text as the
record's key, which shows what the larger request costs. The memory is that of a broker with the
Helm chart's --memory after 600,000 keys, which is ten minutes at 1,000 records a second.
"""
import concurrent.futures
import http.client
import json
import re
import sys
import time
import uuid
from typing import Any

from lib import Process, Run, median

CONNECTIONS = 8
MARK = "#" * 28  # Each request replaces it with a text of its own.
FIELDS = {"without keys": None, "with keys": "idempotency_key", "with record keys": "key"}
WINDOW_KEYS = 600_000
CHART_MEMORY_MIB = 512


def make_body(count: int, field: str | None) -> bytes:
    records = [{"value": "v" * 100} | ({field: f"{MARK}{i:08}"} if field else {})
               for i in range(count)]
    return json.dumps({"records": records}, separators=(",", ":")).encode()


def send(connection: http.client.HTTPConnection, body: bytes) -> None:
    connection.request("POST", "/topics/t/produce",
                       body.replace(MARK.encode(), uuid.uuid4().hex[:len(MARK)].encode()))
    response = connection.getresponse()
    text = response.read()
    if response.status != 200 or b"duplicate" in text:
        raise SystemExit(f"a produce got {response.status}: {text[:200]!r}")


def measure(run: Run, broker: Any, count: int, field: str | None) -> tuple[float, float]:
    """Returns the records per second, and the broker's CPU time for each in microseconds."""
    def load(_: int) -> int:
        connection, sent = http.client.HTTPConnection(broker.address), 0
        while time.monotonic() < began + run.seconds:
            send(connection, body)
            sent += count
        connection.close()
        return sent

    broker.client().create_topic("t", 3)
    body, process, began = make_body(count, field), Process(broker.pid), time.monotonic()
    with concurrent.futures.ThreadPoolExecutor(CONNECTIONS) as pool:
        records = sum(pool.map(load, range(CONNECTIONS)))
    figures = records / (time.monotonic() - began), process.used_cpu_seconds() * 1e6 / records
    broker.client().delete("/topics/t")
    return figures


def measure_memory(run: Run) -> None:
    broker = run.broker("--memory", f"{CHART_MEMORY_MIB}MiB", "--shards", "1")
    broker.client().create_topic("t")
    connection = http.client.HTTPConnection(broker.address)
    body = make_body(1000, "idempotency_key")
    for _ in range(WINDOW_KEYS // 1000):
        send(connection, body)
    [used] = re.findall(rb'limit_used\{limit="producer_memory"\} (\d+)',
                        broker.client().get("/metrics").body)
    run.goal(f"memory of {WINDOW_KEYS:,} keys", int(used) / 2**20, CHART_MEMORY_MIB / 8, " MiB")
    run.stop(broker)


def main() -> int:
    with Run("produces with idempotency keys", seconds=3) as run:
        broker = run.broker("--memory", "8GiB")
        for count in 1, 10, 100, 1000:
            rounds = [[measure(run, broker, count, field) for field in FIELDS.values()]
                      for _ in range(run.rounds)]
            for name, results in zip(FIELDS, zip(*rounds, strict=True), strict=True):
                run.note(f"{count} records in a request, {name}: "
                         f"{median([rate for rate, _ in results]):,.0f} records/s, "
                         f"{median([cpu for _, cpu in results]):.2f} us of CPU time for each")
            run.note(f"{count} records in a request, rate with keys / with record keys: "
                     f"{median([keyed[0] / other[0] for _, keyed, other in rounds]):.2f}")
            run.goal(f"rate with keys / without, {count} records in a request",
                     median([keyed[0] / plain[0] for plain, keyed, _ in rounds]), 0.8,
                     at_least=True)
        run.stop(broker)
        measure_memory(run)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
