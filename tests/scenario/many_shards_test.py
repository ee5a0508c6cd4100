# SPDX-License-Identifier: Apache-2.0
"""A broker with the shards of a large machine. bench/shards_bench.py measures more requests."""
import time

from harness.waiting import TIMEOUT_S


def scrape_cpu_s(make_broker, shards):
    """Returns the least of several scrapes, which leaves out the broker's other work."""
    broker = make_broker(f"--shards={shards}", "--journal-file-bytes=4MiB")
    client, costs = broker.client(TIMEOUT_S), []
    clock = ~broker.pid << 3 | 2  # as from clock_getcpuclockid(3)
    for _ in range(3):
        before = time.clock_gettime(clock)
        text = client.get("/metrics").body.decode()
        costs.append(time.clock_gettime(clock) - before)
    assert text.count("\nesker_loop_turn_max_seconds{") == shards
    return min(costs)


def test_a_scrape_s_cpu_time_grows_no_faster_than_the_shards(make_broker):
    """The factor 3 allows for the processor's caches. Quadratic growth would exceed it by far."""
    assert scrape_cpu_s(make_broker, 64) < 3 * 16 * scrape_cpu_s(make_broker, 4)
