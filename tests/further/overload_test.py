# SPDX-License-Identifier: Apache-2.0
"""Each seed offers brokers in small containers more load than they can take (tests/overload).

ESKER_OVERLOAD_SEEDS=1-50 chooses other seeds. Even seeds have three nodes."""
import functools
import os
import random
import resource

import pytest

from harness.broker import is_sanitized
from harness.kafka import batches
from harness.waiting import TIMEOUT_S, until
from overload import clients
from overload.crowd import Crowd, Manner
from overload.service import TOPIC, Service
from overload.site import MIB, TOPICS, Site

FIRST, _, LAST = os.environ.get("ESKER_OVERLOAD_SEEDS", "1-2").partition("-")
ROUNDS = 2


pytestmark = pytest.mark.always


def choose_manner(chance, kind, topic):
    """Only a Fetch can give back the memory of a large record, so other clients that stop reading
    such a record disconnect. They would otherwise delay the test by the broker's timeout."""
    tls = kind in clients.SPEAK_KAFKA and chance.random() < 0.5
    may_linger = kind == "fetcher" or topic != "large"
    manner = chance.choices([
        Manner(tls), Manner(tls, bytes_per_tick=(512 if topic == "large" else 32) << 10),
        Manner(tls, bytes_max=chance.randint(300, 200000), vanishes=not may_linger),
        Manner(tls, bytes_max=chance.randint(300, 200000), vanishes=True)], [5, 2, 2, 1])[0]
    manner.rounds_max = 1 if topic in ("large", "dense") else 0  # These take turns.
    return manner


def gather(chance, site, acknowledged):
    """One kind of reader is a large crowd. There are a few of all other kinds."""
    crowd = Crowd()
    counts = {(kind, topic): 2 if topic == "large" else 10 for kind in clients.READERS
              for topic in chance.sample(list(TOPICS), 2)}
    counts[chance.choice(list(clients.READERS)), chance.choice(["usual", "small"])] = 200
    counts["fetcher", chance.choice(["usual", "large"])] = 60
    for (kind, topic), count in counts.items():
        for number in chance.sample(range(1000), count):
            crowd.add(f"{kind} of {topic}",
                      functools.partial(clients.READERS[kind], site, topic, number),
                      choose_manner(chance, kind, topic))
    for number in range(8):
        batch = TOPICS[chance.choice(["usual", "usual", "small", "dense"])][0]()
        for script, what in ((clients.kafka_writer, batch), (clients.http_writer, 200000),
                             (clients.es01_writer, 200000)):
            crowd.add(script.__name__,
                      functools.partial(script, site, what, 4, acknowledged, number))
    return crowd


def assert_stored(site, acknowledged):
    links = {node: node.kafka() for node in site.nodes}
    for partition, offset, mark in acknowledged:
        fetched = links[site.leaders["sink", partition]].fetch("sink", offset, partition,
                                                               PartitionMaxBytes=1)
        assert mark in batches(fetched["Records"])[0]["bytes"], (partition, offset)


@pytest.mark.parametrize("seed", range(int(FIRST), int(LAST or FIRST) + 1))
def test_overload_slows_the_brokers_down_and_harms_nobody(data_root, seed):
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    chance, acknowledged = random.Random(seed), []
    with Site(data_root, 3 if seed % 2 == 0 else 1, chance.choice([256, 256, 512])) as site:
        site.create_topics(TOPIC, partitions=1)
        site.create_topics("sink")
        site.fill(*TOPICS)
        idle_bytes = site.used("request_memory")
        service, crowd = Service(site), gather(chance, site, acknowledged)
        service.start()
        try:
            is_served = crowd.run_until(
                lambda: not crowd.behind(ROUNDS) or not all(node.running for node in site.nodes),
                3 * TIMEOUT_S)
        finally:
            crowd.close()
        print(f"a peak of {site.peak_bytes // MIB} of {site.limit_bytes // MIB} MiB; behind:",
              dict(crowd.behind(ROUNDS)))
        assert [node.process.poll() for node in site.nodes] == [None] * len(site.nodes)
        service.finish()
        assert crowd.failures == []
        assert is_served, crowd.behind(ROUNDS)
        if not is_sanitized():
            assert site.peak_bytes <= min(site.formula_bytes(len(crowd.clients)),
                                          site.limit_bytes * 3 // 4)

        site.settle()
        assert_stored(site, acknowledged)
        until(lambda: not any(site.used("fetch_memory")), lambda: site.used("fetch_memory"))
        until(lambda: site.used("request_memory") == idle_bytes,
              lambda: (idle_bytes, site.used("request_memory")))
        assert [node.stop() for node in site.nodes] == [0] * len(site.nodes)
