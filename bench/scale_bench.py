# SPDX-License-Identifier: Apache-2.0
"""What compaction, a start, indexes, a backup and checkpoints cost at a size N and at 10 N, and
what many idle partitions and many lagging consumers cost.

With --size 1, N is 2 million keys, 16,000 segments, 1 GB of indexed batches and 10,000 written
partitions. A segment of one record stands for one of 64 MiB. The case `segments` needs root and
loop devices. All cases together need 15 GB of disk space.
"""
import argparse
import contextlib
import functools
import itertools
import os
import pathlib
import re
import resource
import shutil
import subprocess
import sys
import tempfile
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from lib import Process, Run

# isort: split
from harness.cluster import Cluster
from harness.volume import LoopDisk
from overload.clients import READERS
from overload.crowd import Crowd, Manner
from overload.site import Site

KEYS, SEGMENTS, INDEXED_BYTES, PARTITIONS = 2_000_000, 16_000, 10**9, 10_000
SEGMENTS_PER_PARTITION = 160  # At N.
TOPIC_PARTITIONS_MAX = 10_000
WRITE_RATE = 10**7  # Bytes per second, over all written partitions.
TIMEOUT_S = 3600
SERVED_WITHIN_S = 300
MIB = 1 << 20


def sizes(run: Run, whole: int, least: int) -> tuple[int, int]:
    size = max(least, round(whole * run.arguments.size))
    return size, 10 * size


def total(broker: Any, metric: str) -> float:
    text = broker.client(TIMEOUT_S).get("/metrics").body.decode()
    return sum(map(float, re.findall(rf"^esker_{metric}(?:{{.*}})? (\S+)$", text, re.MULTILINE)))


def post(broker: Any, path: str, body: object) -> None:
    answer = broker.client(TIMEOUT_S).post(path, body)
    if answer.status >= 300:
        raise SystemExit(f"{path}: {answer}")


def write_keys(broker: Any, count: int, value: str) -> None:
    client = broker.client(TIMEOUT_S)
    step = 400_000 // (len(value) + 24)
    record = f'{{"key":"%08x","value":"{value}"}}'
    for at in range(0, count, step):
        records = ",".join([record % key for key in range(at, min(count, at + step))])
        answer = client.post("/topics/t/produce", f'{{"records":[{records}]}}',
                             headers={"content-type": "application/json"})
        if answer.status != 200:
            raise SystemExit(f"a produce failed: {answer}")


@contextlib.contextmanager
def produces(broker: Any, topic: str, value_bytes: int, pause_s: float) -> Iterator[list[float]]:
    """Produces during the block, and collects how many seconds each produce took."""
    waits: list[float] = []
    ends = threading.Event()

    def produce() -> None:
        client = broker.client(TIMEOUT_S)
        while not waits or not ends.wait(pause_s):
            began = time.monotonic()
            answer = client.post(f"/topics/{topic}/produce",
                                 {"records": [{"value": "v" * value_bytes}]})
            waits.append(time.monotonic() - began if answer.status == 200 else float("inf"))

    thread = threading.Thread(target=produce)
    thread.start()
    try:
        yield waits
    finally:
        ends.set()
        thread.join()


@contextlib.contextmanager
def three_nodes(run: Run, *options: str, first_parent: Any = None) -> Iterator[Any]:
    def make_broker(*all_options: str, parent: Any = None, **_: object) -> Any:
        return run.broker(*all_options, start=False, parent=parent)

    with contextlib.closing(Cluster(make_broker, run.folder, *options)) as cluster:
        try:
            for parent in first_parent, None, None:
                cluster.add(parent=parent)
            yield cluster.settle(TIMEOUT_S)
        finally:
            for broker in cluster.running:
                run.stop(broker)


def compaction(run: Run) -> None:
    """Every key is written twice, and another topic gets five writes a second during the pass."""
    durations = []
    for keys in sizes(run, KEYS, 2000):
        memory = max(32 * MIB, round(4096 * MIB * run.arguments.size))
        broker = run.broker("--memory", str(memory), "--compaction-interval", "30d")
        broker.client().create_topic("t", cleanup_policy="compact", segment_bytes=3 * keys)
        broker.client().create_topic("other")
        write_keys(broker, keys, "o" * 16)
        post(broker, "/admin/run-compaction", {})
        size = total(broker, "partition_size_bytes")
        write_keys(broker, keys, "n" * 16)
        io_bytes = total(broker, "compaction_io_bytes_total")
        with produces(broker, "other", 10, 0.2) as waits:
            began = time.monotonic()
            post(broker, "/admin/run-compaction", {})
            durations.append(time.monotonic() - began)
        io_bytes = total(broker, "compaction_io_bytes_total") - io_bytes
        run.headline(f"a compaction pass over {keys:,} keys, beside writes", durations[-1], " s")
        run.note(f"{keys:,} keys: the longest produce took {max(waits) * 1000:.0f} ms")
        run.goal(f"{keys:,} keys: I/O for each compacted byte", io_bytes / size, 6)
        run.stop(broker)
    run.goal("time of a pass with ten times the keys", durations[1] / durations[0], 15, " times")


def follower(run: Run) -> None:
    """A follower misses as many bytes as a twentieth of the larger partition."""
    small, large = sizes(run, KEYS // 50, 1000)
    for keys in small, large:
        with three_nodes(run, "--compaction-interval", "30d") as cluster:
            cluster[1].client().create_topic("t", cleanup_policy="compact",
                                             segment_bytes=20 * large)
            cluster[1].esk("cluster", "move", "t", "0", "1", "2", "3", "--wait")
            write_keys(cluster[1], keys, "o" * 1000)
            cluster.settle(TIMEOUT_S)[3].stop()
            for _ in range(2):
                write_keys(cluster[1], large // 40, "n" * 1000)
            for node in cluster.running:  # The restart drops the entries that are in memory.
                post(node, "/admin/run-compaction", {})
            for node in cluster.running:
                node.restart()
            cluster[3].start()
            cluster.settle(TIMEOUT_S)
            run.goal(f"{keys:,} keys: bytes copied for each that a follower missed",
                     total(cluster[3], "cluster_received_bytes_total") / (large // 20 * 1000), 3)


def cold_start(run: Run, node: Any, disk: LoopDisk, count: int, after: str) -> None:
    disk.empty_caches()
    reads, began = disk.reads(), time.monotonic()
    node.start(ready=False).wait_for_event("ready", TIMEOUT_S)
    run.headline(f"a start with {count:,} segments and empty caches, after {after}",
                 time.monotonic() - began, " s")
    run.goal(f"{count:,} segments, after {after}: disk reads of a start for each segment",
             (disk.reads() - reads) / count, 0.1)


def segments(run: Run) -> None:
    """One node of three holds all segments. It starts twice, and then the cluster is backed up."""
    small, large = sizes(run, SEGMENTS, SEGMENTS_PER_PARTITION)
    partitions = small // SEGMENTS_PER_PARTITION
    for count in small, large:
        disk = LoopDisk(run.folder / f"disk-{count}", count * 20_000 + (4 << 30), 3 * count + 9999)
        with (contextlib.closing(disk),
              three_nodes(run, "--scrub-rate", "0", first_parent=disk.mount) as cluster):
            node = cluster[1]
            node.client().create_topic("t", partitions, replicas=1, segment_bytes=4096)
            node.client().create_topic("live", replicas=1, segment_bytes=8 * MIB,
                                       retention_bytes=256 * MIB)
            for topic, number in [("live", 0), *(("t", n) for n in range(partitions))]:
                post(node, "/cluster/moves", {"topic": topic, "partition": number, "nodes": [1]})
            cluster.settle(TIMEOUT_S)
            run.load(node.url, "produce", topic="t", size=4100, requests=count + partitions,
                     timeout="1h")
            while sum(1 for _ in node.data_dir.glob("groups/*/*.index")) < count * 0.99:
                time.sleep(1)
            node.stop()
            cold_start(run, node, disk, count, "a stop")
            node.kill9()
            cold_start(run, node, disk, count, "`kill -9`")
            cluster.settle(TIMEOUT_S)
            with produces(node, "live", 100_000, 0.02) as waits:
                saved = subprocess.run(
                    [os.environ["ESK_BINARY"], "--server", node.url, "backup", "-"],
                    stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, check=False)
            if saved.returncode != 0:
                run.fail(f"the backup of {count:,} segments failed: {saved.stderr}")
            run.headline(f"the longest produce during a backup of {count:,} segments",
                         max(waits) * 1000, " ms")
            run.goal(f"{count:,} segments: longest produce during a backup", max(waits), 2, " s")


def indexes(run: Run) -> None:
    """Batches of 4 KB have the largest indexes."""
    small, large = sizes(run, INDEXED_BYTES, 10**6)
    broker = run.broker("--memory", "32MiB", "--scrub-rate", "0")
    for written, more in (small, small), (large, large - small):
        run.load(broker.url, "produce", topic="t", partitions=8, records=4, size=1010,
                 requests=more // 4100)
        run.note(f"{written / 1e9:.3g} GB: {Process(broker.pid).memory_mb()[1]:.0f} MB of "
                 "anonymous memory with --memory 32MiB")
        run.goal(f"{written / 1e9:.3g} GB: memory of the indexes",
                 total(broker, "index_memory_bytes") / MIB, 3.2, " MiB")
    run.stop(broker)


def longest_wait_s(run: Run, count: int) -> float:
    """Offers WRITE_RATE in records of 1 KB to `count` partitions, 100 of them in each request."""
    broker = run.broker("--memory", "4GiB", "--scrub-rate", "0")
    topics = -(-count // TOPIC_PARTITIONS_MAX)
    for topic in range(topics):
        broker.client(TIMEOUT_S).create_topic(f"t{topic}", count // topics)
    loads = [run.start_load(broker.url, "produce", topic=f"t{topic}", spread="record", records=100,
                            size=1000, rate=max(1, WRITE_RATE // 100_000 // topics), connections=4,
                            seconds=run.seconds, timeout="1h") for topic in range(topics)]
    wait_s = max(float(run.end_load(load)["latency_ms"]["max"]) for load in loads) / 1000
    broker.kill9()  # A stop would first checkpoint every partition.
    shutil.rmtree(broker.data_dir)
    run.headline(f"the longest produce in {run.seconds} s at 10 MB/s to {count:,} partitions",
                 wait_s * 1000, " ms")
    return wait_s


def written_partitions(run: Run) -> None:
    for count in run.arguments.partitions or sizes(run, PARTITIONS, 100):
        run.goal(f"{count:,} written partitions: longest produce", longest_wait_s(run, count), 5,
                 " s")


def idle_partitions(run: Run) -> None:
    count, seconds = (100, 1) if run.quick else (PARTITIONS, 20)
    with three_nodes(run) as cluster:
        cluster[1].client(TIMEOUT_S).create_topic("idle", count)
        cluster.settle(TIMEOUT_S)
        time.sleep(3 * seconds)
        processes = [Process(node.pid) for node in cluster]
        time.sleep(seconds)
        share = max(each.used_cpu_seconds() for each in processes) / seconds
        run.goal(f"{count:,} idle partitions: a node's CPU", share * 100, 2, " % of a core")
        run.goal(f"{count:,} idle partitions: a node's memory",
                 max(each.memory_mb()[0] for each in processes), 150, " MB")


def lagging_consumers(run: Run) -> None:
    """The peak memory of a broker with default options in a container, for each kind of reader."""
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    kinds = {"mix": list(READERS), "tls": ["fetcher"]} | {name: [name] for name in READERS}
    trials = list(itertools.product((256, 512, 2048), kinds))
    count = 50 if run.quick else 1000
    for limit_mib, kind in trials[:1] if run.quick else trials:
        what = f"{count:,} consumers of the kind {kind} in {limit_mib} MiB"
        with (tempfile.TemporaryDirectory(dir=run.folder) as folder,
              Site(pathlib.Path(folder), 1, limit_mib) as site,
              contextlib.closing(Crowd()) as crowd):
            site.fill("usual")
            for number, name in zip(range(count), itertools.cycle(kinds[kind]), strict=False):
                crowd.add(name, functools.partial(READERS[name], site, "usual", number),
                          Manner(tls=kind == "tls"))
            if not crowd.run_until(lambda: not crowd.behind(2), SERVED_WITHIN_S) or crowd.failures:
                run.fail(f"{what}: {crowd.failures[:3]}, {crowd.behind(2)}")
            run.goal(f"{what}: peak memory", site.peak_bytes / MIB, limit_mib * 3 / 4, " MiB")


CASES: dict[str, Callable[[Run], None]] = {
    "compaction": compaction, "follower": follower, "segments": segments, "indexes": indexes,
    "partitions": written_partitions, "idle": idle_partitions, "consumers": lagging_consumers}


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--size", type=float, help="scales N; 1 by default, and 0.01 with --quick")
    parser.add_argument("--partitions", type=int, action="append",
                        help="a number of written partitions to try instead of N and 10 N")
    parser.add_argument("--case", action="append", choices=list(CASES))


def main() -> int:
    with Run("scale: N and 10 N keys, segments and written partitions", seconds=150,
             add_options=add_options) as run:
        run.arguments.size = run.arguments.size or (0.01 if run.quick else 1)
        for name in run.arguments.case or CASES:
            CASES[name](run)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
