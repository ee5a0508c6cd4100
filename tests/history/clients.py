# SPDX-License-Identifier: Apache-2.0
"""Runs the programs of drivers/ against a cluster, and collects the history that they print."""
import json
import pathlib
import subprocess
import threading
from collections.abc import Callable, Iterable
from typing import Any

from harness.broker import TIMEOUT_S
from harness.registries import required
from history.checker import Checker, Event, Problem, partition_of
from interop import clients

DRIVERS = pathlib.Path(__file__).parent / "drivers"
TOPICS = ("plain", "transactional")
PARTITIONS = [(topic, number) for topic in TOPICS for number in range(3)]
# Clients need one request time-out, 30 or 60 s by default, to leave a node that is silent. They
# can need it again for each coordinator on that node.
PROGRESS_TIMEOUT_S = 4 * TIMEOUT_S


def prepare(folder: pathlib.Path) -> dict[str, list[Any]]:
    """The command line of each client. Installing them needs the real network."""
    jars = clients.jars()
    subprocess.run([required("javac"), "-proc:none", "-cp", f"{jars}/*", "-d", folder,
                    DRIVERS / "Recorder.java"], check=True)
    return {"java": [*clients.JAVA, "-Dorg.slf4j.simpleLogger.defaultLogLevel=error",
                     "-cp", f"{folder}:{jars}/*", "Recorder"],
            "librdkafka": clients.python(DRIVERS / "recorder.py"),
            "impatient": [*clients.python(DRIVERS / "recorder.py"), "impatient"]}


def read_log(cluster: Any, topic: str, partition: int) -> dict[int, str]:
    client = cluster.running[0].client()
    log: dict[int, str] = {}

    def has_all() -> bool:
        page = client.consume(topic, partition, max(log, default=-1) + 1, max_records=10000)
        log.update({record["offset"]: record["value"].rstrip(".")
                    for record in page["records"]})
        return bool(page["next_offset"] >= page["high_watermark"])

    cluster.until(has_all, f"the end of {topic}/{partition}")
    return log


class Clients:
    def __init__(self, cluster: Any, commands: dict[str, list[Any]]) -> None:
        self.cluster = cluster
        self.history: list[Event] = []
        self.changed = threading.Condition()
        for topic in TOPICS:
            cluster[1].client().create_topic(topic, 3, segment_bytes=262144)
        addresses = ",".join(broker.door("kafka") for broker in cluster.settle())
        self.processes = {
            name: subprocess.Popen([*command, addresses], stdin=subprocess.PIPE,
                                   stdout=subprocess.PIPE)
            for name, command in commands.items()}
        for process in self.processes.values():
            threading.Thread(target=self.read, args=(process.stdout,), daemon=True).start()

    def close(self) -> None:
        for process in self.processes.values():
            process.kill()
            process.wait()

    def read(self, lines: Iterable[bytes]) -> None:
        for line in lines:
            with self.changed:
                self.history.append(json.loads(line))
                self.changed.notify_all()

    def wait_for(self, missing: set[Any], shown_by: Callable[[Event], Any], first: int) -> None:
        """Waits until the events from index `first` on have shown all that is missing."""
        def is_complete() -> bool:
            nonlocal first
            missing.difference_update(map(shown_by, self.history[first:]))
            first = len(self.history)
            return not missing

        with self.changed:
            done = self.changed.wait_for(is_complete, PROGRESS_TIMEOUT_S)
        errors = (event for event in self.history if event["event"] == "error")
        assert done, f"no progress: {sorted(missing)}; the last errors: {list(errors)[-10:]}"

    def advance(self, to_expiry: bool = False) -> None:
        """Waits until each client has written to every partition, read that, and committed. With
        to_expiry, waits instead until the Java client's delivery timeout has failed a record."""
        if to_expiry:
            self.wait_for({True}, lambda event: "Expiring" in event.get("text", ""),
                          len(self.history))
            return
        fresh: set[str] = set()

        def shown_by(event: Event) -> Any:
            if event["event"] == "send":
                fresh.add(event["value"])
            if event["event"] == "poll" and event["value"] in fresh:
                return event["value"].split()[0], "to", event["client"], partition_of(event)
            return None

        self.wait_for({(writer, "to", reader, place) for writer in self.processes
                       for reader in self.processes for place in PARTITIONS},
                      shown_by, len(self.history))
        self.wait_for({(name, "committed") for name in self.processes},
                      lambda event: (event["client"], event["event"]), len(self.history))

    def finish(self) -> list[Problem]:
        """Ends the producers, lets the consumers read to the end, and judges the history."""
        first = len(self.history)
        for process in self.processes.values():
            assert process.stdin is not None
            process.stdin.write(b"\n")
            process.stdin.flush()
        self.wait_for({(name, "finished", kind) for name in self.processes for kind in TOPICS},
                      lambda event: (event["client"], event["event"], event.get("topic")), first)
        client = self.cluster.running[0].client()
        self.cluster.until(lambda: not client.get("/admin/transactions").json["transactions"])
        logs = {place: read_log(self.cluster, *place) for place in PARTITIONS}
        self.wait_for({(name, "poll", log[max(log)])
                       for name in (*self.processes, "lagging") for log in logs.values()},
                      lambda event: (event["client"], event["event"], event.get("value")), 0)
        offsets = {name: client.get(f"/groups/{name}-transactions/offsets").json["offsets"]
                   .get("plain", {}).get("0", -1) for name in self.processes}
        with self.changed:
            return Checker(self.history, logs, offsets).problems()
