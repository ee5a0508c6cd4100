# SPDX-License-Identifier: Apache-2.0
"""A node that returns after it has missed 600 MB, while producers write.

Each of three nodes is behind a proxy with 50 MB/s and a round trip of 2 or 30 ms. The rate of the
catch-up is compared with a plain copy through such a proxy into a synced file, and the producers'
p99 with that just before the node's return.
A last case copies 60 MB at 10 MB/s and 30 ms, most of it as entries from the leaders' memory. A
quick run has only that link.
"""
import contextlib
import functools
import os
import socket
import sys
import time
from statistics import median
from typing import Any

from lib import Run
from lib.host import CoreTime
from lib.link import Link, in_background

# isort: split
from harness.cluster import Cluster
from harness.kafka_admin import metric
from harness.waiting import until

MB = 10**6
RECORD_BYTES = 100_000


def plain_copy_s(run: Any, megabytes: int, round_trip_s: float, bytes_per_s: int) -> float:
    def send(address: tuple[str, int]) -> None:
        with socket.create_connection(address) as connection:
            for _ in range(megabytes):
                connection.sendall(bytes(MB))

    with (socket.create_server(("127.0.0.1", 0)) as server,
          contextlib.closing(Link(server.getsockname()[1], round_trip_s, bytes_per_s)) as link,
          (run.folder / "copy").open("wb", buffering=0) as file):
        began = time.monotonic()
        in_background(send, link.address)
        with server.accept()[0] as connection:
            while piece := connection.recv(4 * MB, socket.MSG_WAITALL):
                file.write(piece)
                os.fdatasync(file.fileno())
        return time.monotonic() - began


def add_linked_node(cluster: Any) -> Link:
    address = cluster.reserve_address()
    link = Link(int(address.rpartition(":")[2]))
    cluster.add("--cluster-bind", address, "--cluster-advertise", f"127.0.0.1:{link.address[1]}")
    return link


def has_caught_up(cluster: Any) -> bool:
    """A replica that lacks up to 16 MiB of entries counts as in sync, so the sizes decide too."""
    return bool(cluster.get(cluster[1], "/cluster")["partitions"]["under_replicated"] == 0
                and metric(cluster[1], "partition_size_bytes")
                < metric(cluster[3], "partition_size_bytes") + MB)


def catch_up(run: Any, megabytes: int, bytes_per_s: int, round_trip_ms: int,
             partitions: int) -> dict[str, float]:
    least_s = megabytes * MB // bytes_per_s
    shape = {"topic": "t", "partitions": partitions, "size": 1000, "rate": 200,
             "seconds": least_s, "warmup_seconds": 0}
    with contextlib.ExitStack() as stack:
        cluster = Cluster(run.broker, run.folder, "--memory", "256MiB")
        stack.callback(cluster.close)
        links = [stack.enter_context(contextlib.closing(add_linked_node(cluster)))
                 for _ in range(3)]
        cluster.settle()[1].client().create_topic("t", partitions)
        cluster.settle()[3].stop()
        url = cluster.settle()[1].url
        run.load(url, "produce", topic="t", size=RECORD_BYTES,
                 requests=megabytes * MB // RECORD_BYTES)
        for link in links:
            link.round_trip_s, link.bytes_per_s = round_trip_ms / 1000, bytes_per_s
        os.sync()  # The writes of the missed records must not raise the p99 before the return.
        cores = CoreTime()
        before_ms = run.load(url, "produce", **shape | {"warmup_seconds": 3})["latency_ms"]["p99"]
        cluster[3].start(ready=False).wait_for_event("node-alive")
        began = time.monotonic()
        load = run.start_load(url, "produce", **shape)
        until(lambda: has_caught_up(cluster), "the catch-up", 20 * least_s)
        taken_s = time.monotonic() - began
        during_ms = run.end_load(load)["latency_ms"]["p99"]
        shares = cores.shares()
        for broker in cluster:
            run.stop(broker)
    return shares | {"taken_s": taken_s, "during_ms": during_ms, "before_ms": before_ms}


def compare(run: Any, round_trip_ms: int, partitions: int, is_slow: bool) -> None:
    megabytes, bytes_per_s = (60, 10 * MB) if is_slow else (600, 50 * MB)
    plain_s = plain_copy_s(run, megabytes, round_trip_ms / 1000, bytes_per_s)
    title = f"{'10 MB/s and ' if is_slow else ''}{round_trip_ms} ms, partitions: {partitions}"
    measure = functools.partial(catch_up, run, megabytes, bytes_per_s, round_trip_ms, partitions)
    rounds = [(each["taken_s"], each["during_ms"], each["before_ms"])
              for each in (run.keeper.take(title, measure) for _ in range(run.rounds))]
    taken_s, during_ms, before_ms = map(list, zip(*rounds, strict=True))
    run.headline(f"catching up at {title}", [megabytes / each for each in taken_s], " MB/s",
                 {"a plain copy": megabytes / plain_s})
    run.headline(f"produce p99 while catching up at {title}", during_ms, " ms",
                 {"before": before_ms})
    run.note(f"{title}: p99 during and before, in ms: "
             + ", ".join(f"{during:.1f} and {before:.1f}" for _, during, before in rounds))
    run.goal(f"{title}, rate over that of a plain copy", plain_s / median(taken_s), 0.7,
             at_least=True)
    run.goal(f"{title}, p99 over that before",
             median(during / before for _, during, before in rounds), 4 if is_slow else 2)


def main() -> int:
    with Run("catching up over a distant link") as run:
        for round_trip_ms in (30,) if run.quick else (2, 30):
            for partitions in 1, 100:
                compare(run, round_trip_ms, partitions, is_slow=run.quick)
        if not run.quick:
            compare(run, 30, 100, is_slow=True)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
