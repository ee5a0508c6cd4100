# SPDX-License-Identifier: Apache-2.0
"""Conditional appends are linearizable while concurrent writers see leaders die and pause.

The end of a partition only grows, and the final log shows the order of all writes. The history is
therefore linearizable if every response agrees with that log and with the order in real time.
"""
import concurrent.futures
import dataclasses
import http.client
import itertools
import random
import signal
import threading

import pytest

from harness.broker import pause
from harness.http import HttpClient

PATH = "/topics/log/partitions/0/append"
WRITERS = 6


@dataclasses.dataclass
class Append:
    name: str
    expected: int
    count: int
    started: int
    finished: int | None = None  # None if the outcome is unknown
    end: int | None = None  # the end that a mismatch reported
    is_written: bool = False

    @property
    def values(self):
        return [f"{self.name}/{i}" for i in range(self.count)]


def check(history, log):
    written = {}  # by the end of the log after the append
    for append in history:
        is_in_log = log[append.expected:append.expected + append.count] == append.values
        assert append.finished is None or append.is_written == is_in_log, append
        if is_in_log:
            written[append.expected + append.count] = append
    assert sum(append.count for append in written.values()) == len(log), "unexplained records"
    events = []  # the time, whether it is a response, and the end before or after the append
    for append in history:
        if append.end is not None:
            assert append.end != append.expected, append
            assert append.end == 0 or append.end in written, f"no such end: {append}"
            events += [(append.started, False, append.end), (append.finished, True, append.end)]
    for end, append in written.items():
        events.append((append.started, False, append.expected))
        if append.finished is not None:
            events.append((append.finished, True, end))
    known = 0
    for time, is_response, end in sorted(events):
        assert is_response or end >= known, f"at {time}, a request saw {end} after {known}"
        known = max(known, end) if is_response else known


@pytest.mark.parametrize(("history", "log"), [
    ([Append("a", 0, 1, 1, 3, is_written=True), Append("b", 0, 1, 2, 4, is_written=True)], ["a/0"]),
    ([Append("a", 0, 1, 1, 2, end=5)], ["a/0"]),
    ([Append("a", 0, 1, 1), Append("b", 0, 1, 2, 3, end=1)], []),
    ([Append("a", 0, 1, 1, 2, is_written=True), Append("b", 1, 1, 3, 4, end=0)], ["a/0"]),
    ([Append("a", 5, 1, 1, 2, end=1), Append("b", 0, 1, 3, 4, is_written=True)], ["b/0"]),
    ([Append("a", 1, 1, 1)], ["a/0"]),
])
def test_the_checker_refuses_a_history_that_is_not_linearizable(history, log):
    with pytest.raises(AssertionError):
        check(history, log)


class Writers:
    """Half of the writers have a producer id, and repeat a request until they know its outcome."""

    def __init__(self, addresses):
        self.addresses = addresses
        self.clock = itertools.count()
        self.history = []
        self.is_done = threading.Event()

    def send(self, chance, body):
        client = HttpClient(chance.choice(self.addresses), timeout=2)
        try:
            response = client.post(PATH, body)
        except (OSError, http.client.HTTPException):
            return None
        finally:
            client.close()
        assert response.status in (200, 409, 503, 504), response
        return response if response.status < 500 else None

    def run(self, writer):
        chance, end, sequence = random.Random(writer), 0, 0
        while not self.is_done.is_set():
            append = Append(f"{writer}.{next(self.clock)}", end, chance.randint(1, 3),
                            next(self.clock))
            body = {"expected_offset": end, "records": [{"value": v} for v in append.values]}
            if writer % 2:
                body["producer_id"] = f"writer-{writer}"
                for i, record in enumerate(body["records"]):
                    record["sequence"] = sequence + i
            response = self.send(chance, body)
            while response is None and writer % 2 and not self.is_done.is_set():
                response = self.send(chance, body)
            if response is not None:
                append.finished = next(self.clock)
                append.is_written = response.status == 200
                append.end = response.json.get("end_offset")
            if append.is_written:
                assert [result["offset"] for result in response.json["results"]] == list(
                    range(end, end + append.count))
                end, sequence = end + append.count, sequence + append.count
            elif append.end is not None:
                end = append.end
            self.history.append(append)

    def written_count(self):
        return sum(append.is_written for append in self.history)


def test_concurrent_appends_are_linearizable_through_leader_changes(cluster):
    cluster[1].client().create_topic("log")
    writers = Writers([node.address for node in cluster.settle()])

    def await_appends():
        wanted = writers.written_count() + 20
        cluster.until(lambda: writers.written_count() >= wanted or any(f.done() for f in futures))

    with concurrent.futures.ThreadPoolExecutor(WRITERS) as pool:
        futures = [pool.submit(writers.run, writer) for writer in range(WRITERS)]
        try:
            for fault in ("kill", "pause", "stop", "pause", "kill"):
                await_appends()
                leader = cluster.leader("log")
                if fault == "pause":
                    pause(leader.process)
                    try:
                        await_appends()
                    finally:
                        leader.process.send_signal(signal.SIGCONT)
                else:
                    leader.stop(signal.SIGKILL if fault == "kill" else signal.SIGTERM)
                    await_appends()
                    leader.start()
            await_appends()
        finally:
            writers.is_done.set()
    for future in futures:
        future.result()
    client = cluster.settle()[1].client()
    log = []
    while records := client.consume("log", offset=len(log), max_records=10000)["records"]:
        log += [record["value"] for record in records]
    check(writers.history, log)
    assert sum(append.end is not None for append in writers.history) > 20
    assert cluster.replicas("log")[1]["term"] > 5
