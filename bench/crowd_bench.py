# SPDX-License-Identifier: Apache-2.0
"""A thousand lagging consumers of each kind in small containers, and the latency of a service
beside 400 of them. The brokers have default options, and the clients are in tests/overload."""
import argparse
import functools
import itertools
import multiprocessing
import resource
import sys
import tempfile
import time
from pathlib import Path
from typing import Any

from lib import Run, median

# isort: split
from harness.kafka import batch
from harness.waiting import attempts
from overload.clients import READERS
from overload.crowd import Crowd, Manner
from overload.site import MIB, Site

KINDS = [*READERS, "tls", "mix"]
SERVED_WITHIN_S = 300


def add_options(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--case", action="append", choices=[*KINDS, "service"])
    parser.add_argument("--limit", action="append", type=int, help="a container's size in MiB")


def gather(site: Any, kind: str, count: int) -> Any:
    crowd = Crowd()
    names = itertools.cycle(READERS if kind == "mix" else ["fetcher" if kind == "tls" else kind])
    for number, name in zip(range(count), names, strict=False):
        crowd.add(name, functools.partial(READERS[name], site, "usual", number),
                  Manner(tls=kind == "tls"))
    return crowd


def site_of(run: Any, limit_mib: int) -> Any:
    return Site(Path(tempfile.mkdtemp(dir=run.folder)), 1, limit_mib)


def measure_peak(run: Any, kind: str, limit_mib: int) -> None:
    with site_of(run, limit_mib) as site:
        site.fill("usual")
        crowd = gather(site, kind, 100 if run.quick else 1000)
        is_served = crowd.run_until(lambda: not crowd.behind(2), SERVED_WITHIN_S)
        crowd.close()
        if crowd.failures or not is_served:
            run.fail(f"{kind} in {limit_mib} MiB: {crowd.failures[:3]}, {crowd.behind(2)}")
        run.goal(f"the peak with 1,000 of kind {kind} in {limit_mib} MiB", site.peak_bytes / MIB,
                 limit_mib * 3 / 4, " MiB")


def read_on(site: Any, count: int, is_reading: Any, is_over: Any) -> None:
    crowd = gather(site, "fetcher", count)
    crowd.run_until(lambda: not crowd.behind(1), SERVED_WITHIN_S)
    is_reading.set()
    crowd.run_until(is_over.is_set, SERVED_WITHIN_S)


def produce_p99_s(run: Any, site: Any, consumer_count: int) -> float:
    """The consumers have a process of their own, so that they do not delay the measurement."""
    is_reading, is_over = multiprocessing.Event(), multiprocessing.Event()
    readers = multiprocessing.get_context("fork").Process(
        target=read_on, args=(site, consumer_count, is_reading, is_over))
    readers.start()
    is_reading.wait(SERVED_WITHIN_S)
    kafka, data, latencies = site.nodes[0].kafka(), batch("order"), []
    end = time.monotonic() + run.seconds
    while (began := time.monotonic()) < end:
        if kafka.produce("orders", data)["ErrorCode"]:
            run.fail("a produce of the service has failed")
        latencies.append(time.monotonic() - began)
        list(itertools.islice(attempts(), 2))  # This pauses for 10 ms.
    is_over.set()
    readers.join()
    return sorted(latencies)[len(latencies) * 99 // 100]


def measure_service(run: Any, limit_mib: int) -> None:
    with site_of(run, limit_mib) as site:
        site.create_topics("orders", partitions=1)
        site.fill("usual")
        rounds = [[produce_p99_s(run, site, count) for count in (4, 400)]
                  for _ in range(run.rounds)]
    shown = [[round(1000 * seconds, 1) for seconds in each] for each in rounds]
    run.say(f"p99 in ms beside 4 and 400: {shown}")
    run.goal(f"a service's produce p99 beside 400 consumers, against 4, in {limit_mib} MiB",
             median([many / few for few, many in rounds]), 4, " times")


def main() -> int:
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    with Run("Crowds of consumers", seconds=10, add_options=add_options) as run:
        for limit_mib in run.arguments.limit or [256, 512, 2048]:
            for kind in run.arguments.case or [*KINDS, "service"]:
                if kind == "service":
                    measure_service(run, limit_mib)
                else:
                    measure_peak(run, kind, limit_mib)
    return int(run.code)


if __name__ == "__main__":
    sys.exit(main())
