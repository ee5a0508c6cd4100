# SPDX-License-Identifier: Apache-2.0
"""Delays 100,000 jobs in eight partitions, kills the broker, and measures how late each arrives.

The jobs become due in random order, evenly over --seconds. The workers poll over HTTP, and have
seen all jobs before the kill.
"""
import concurrent.futures
import random
import sys
import time
from typing import Any

from lib import Run

PARTITIONS, WORKERS, BATCH = 8, 4, 1000


def now_ms() -> int:
    return int(time.time() * 1000)


def take(client: Any, wait_ms: int) -> Any:
    answer = client.post("/groups/workers/take",
                         {"topic": "jobs", "max_records": 500, "wait_ms": wait_ms})
    if answer.status != 200:
        raise SystemExit(f"a take got {answer}")
    return answer.json


def work(client: Any, arrivals: list[tuple[int, int, int]], count: int, end_ms: int) -> None:
    """Appends each job's number, lateness in milliseconds and delivery count."""
    while len(arrivals) < count and now_ms() < end_ms:
        taken = take(client, 1000)
        arrived_ms = now_ms()
        arrivals.extend([(int(job["value"]), arrived_ms - int(job["headers"][0]["value"]),
                          job["delivery_count"]) for job in taken["records"]])
        if taken["records"]:
            client.post("/groups/workers/ack", {"lease": taken["lease"]})


def main() -> int:
    with Run("delayed jobs", seconds=60, quick_seconds=5, add_options=lambda parser: (
            parser.add_argument("--lead-seconds", type=int, default=15,
                                help="the time for producing and the restart"))) as run:
        count, arrivals = 4000 if run.quick else 100_000, list[tuple[int, int, int]]()
        broker, draw = run.broker(), random.Random(1)
        client = broker.client()
        client.create_topic("jobs", PARTITIONS)
        first_ms = now_ms() + 1000 * (3 if run.quick else run.arguments.lead_seconds)
        for start in range(0, count, BATCH):
            client.produce("jobs", *(
                {"value": str(number),
                 "deliver_at_ms": first_ms + draw.randrange(run.seconds * 1000)}
                for number in range(start, start + BATCH)))
        began = time.monotonic()
        while now_ms() < first_ms and not take(client, 0)["records"]:
            if client.get("/groups/workers/queue").json["delayed"] == count:
                break
        run.note(f"one worker passed {count:,} delayed jobs in {time.monotonic() - began:.2f} s")
        broker.kill9()
        broker.start()
        if now_ms() >= first_ms:
            raise SystemExit("the first jobs were due before the restart; raise --lead-seconds")
        with concurrent.futures.ThreadPoolExecutor(WORKERS) as pool:
            list(pool.map(lambda _: work(broker.client(), arrivals, count,
                                         first_ms + (run.seconds + 30) * 1000), range(WORKERS)))
        late_ms = sorted(late for _, late, _ in arrivals)
        if sorted(number for number, _, _ in arrivals) != list(range(count)):
            run.fail(f"{len(arrivals):,} deliveries for {count:,} jobs")
        elif late_ms[0] < 0 or any(deliveries != 1 for _, _, deliveries in arrivals):
            run.fail("a job was early, or its wait cost an attempt")
        else:
            run.note(f"lateness: median {late_ms[count // 2]} ms, "
                     f"p99 {late_ms[count * 99 // 100]} ms")
            run.goal("the latest job", late_ms[-1], 1000, " ms")
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
