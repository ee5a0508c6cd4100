# SPDX-License-Identifier: Apache-2.0
"""Every due job gets its turn, is read a few times, and is indexed within the memory's limit."""

import random
import re
from pathlib import Path

import pytest
from delayed_jobs_test import HOUR_MS, counts, later, now_ms, send, skip_time

from harness.clock import MovableClock
from harness.limits import used
from harness.queues import ack, seen, take
from harness.waiting import until


def make_queue(broker):
    client = broker.client()
    assert client.put("/groups/workers/queue", {"topic": "jobs"}).status == 200
    return client


@pytest.mark.parametrize("kind", ["new", "delayed"])
def test_postponed_jobs_starve_no_other(broker, kind):
    client = make_queue(broker)
    client.produce("jobs", *["limited"] * 20, "other" if kind == "new" else later("other", 300))
    offsets = []

    def work():
        taken = take(client, 1, wait_ms=1000)
        offsets.extend(record["offset"] for record in taken["records"])
        ack(client, taken, "postpone", delay_ms=0)
        return {*offsets} == {*range(21)}

    until(work)
    assert kind == "delayed" or len(offsets) <= 42


def test_postponed_jobs_wait_like_delayed_ones_and_keep_their_attempts(broker, monkeypatch):
    client = make_queue(broker)
    client.produce("jobs", "failed")
    ack(client, take(client), "release", delay_ms=0)
    client.produce("jobs", *["limited"] * 29999)
    while (taken := take(client, 2000))["lease"]:
        ack(client, taken, "postpone", delay_ms=HOUR_MS)
    client.produce("jobs", "other")
    taken = take(client)
    assert seen(taken) == [("other", 1)] and ack(client, taken).status == 200
    assert counts(client) == {"delayed": 30000} and used(client, "delayed_job_memory") < 300000
    client = skip_time(broker, monkeypatch, 2 * HOUR_MS)
    until(lambda: counts(client) == {"waiting": 30000})
    assert seen(take(client, 2)) == [("failed", 2), ("limited", 1)]


def read_bytes(broker):
    return int(re.search(r"rchar: (\d+)", Path(f"/proc/{broker.process.pid}/io").read_text())[1])


def test_large_delayed_jobs_are_read_a_few_times_also_across_restarts(make_broker, tmp_path):
    count, size = 48, 100000
    clock = MovableClock(tmp_path / "clock")
    broker = make_broker(environment=clock.environment)
    client, first_ms, draw = make_queue(broker), now_ms() + HOUR_MS // 2, random.Random(1)
    for hour in draw.sample(range(count), count):
        client.produce("jobs", {"value": draw.randbytes(size // 2).hex(),
                                "deliver_at_ms": first_ms + hour // 3 * HOUR_MS})
    until(lambda: counts(client) == {"delayed": count})
    total = 0
    for step in range(count // 3):
        if step % 2 == 0:
            client = broker.restart().client()
        before = read_bytes(broker)
        clock.step(3600)
        until(lambda client=client, step=step: counts(client).get("waiting") == 3 * step + 3)
        total += read_bytes(broker) - before
    assert total < 2 * count * size


def test_new_queues_pause_at_the_memory_s_limit_and_refuse_no_producer(make_broker):
    client = make_queue(make_broker("--memory", "32MiB", "--shards", "1"))
    most = float(re.search(r'esker_limit_max\{limit="delayed_job_memory"\} (\S+)',
                           client.get("/metrics").body.decode())[1])
    total = int(most / 8 / 32 / 200)
    for _ in range(total):
        client.produce("jobs", *[later(""), *[""] * 63] * 200)
    until(lambda: counts(client).get("delayed") == 200 * total)
    groups = [f"/groups/new-{number}" for number in range(24)]
    for group in groups:
        assert client.put(f"{group}/queue", {"topic": "jobs"}).status == 200
    until(lambda: used(client, "delayed_job_memory") >= most)

    def is_refused(group):
        answer = client.post(f"{group}/take", {"topic": "jobs", "max_records": 2000})
        if answer.status == 200:
            client.post(f"{group}/ack", {"lease": answer.json["lease"]})
        return answer.status == 503

    until(lambda: is_refused(groups[-1]))
    assert send(client, later("new")).status == 200
    until(lambda: counts(client)["delayed"] == 200 * total + 1)
    assert used(client, "delayed_job_memory") < 1.25 * most
    for group in groups[:-1]:
        until(lambda group=group: client.delete(group).status == 200)
    until(lambda: client.get(f"{groups[-1]}/queue").json["delayed"] == 200 * total + 1)
