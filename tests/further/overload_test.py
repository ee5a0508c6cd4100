# SPDX-License-Identifier: Apache-2.0
"""Each seed offers brokers in small containers more load than they can take, and then bursts of
writes on nearly full disks (tests/overload).

ESKER_OVERLOAD_SEEDS=1-50 chooses other seeds. Even seeds have three nodes, of which two, three and
one in turn run out of space."""
import functools
import os
import random
import resource

import pytest

from harness.broker import is_sanitized
from harness.kafka import batches
from harness.kafka_errors import Errors
from harness.waiting import TIMEOUT_S, attempts, until
from overload import clients
from overload.crowd import Crowd, Manner
from overload.service import LEADER_MOVES, TOPIC, Service, ServiceOnFullDisks
from overload.site import BURST_PARTITIONS, MIB, PARTITIONS, TOPICS, Site, batch_of

FIRST, _, LAST = os.environ.get("ESKER_OVERLOAD_SEEDS", "").partition("-")
MANY_TAILS_SEED = 644590253  # The crowd's responses consist of many small pieces.
SEEDS = range(int(FIRST), int(LAST or FIRST) + 1) if FIRST else [1, 2, MANY_TAILS_SEED]
ROUNDS = 2
LIVE_BYTES = 3 * MIB


pytestmark = pytest.mark.always


def choose_manner(chance, kind, topic):
    tls = kind in clients.SPEAK_KAFKA and chance.random() < 0.5
    manner = chance.choices([
        Manner(tls), Manner(tls, bytes_per_tick=(512 if topic == "large" else 32) << 10),
        Manner(tls, bytes_max=chance.randint(300, 200000)),
        Manner(tls, bytes_max=chance.randint(300, 200000), vanishes=True)], [5, 2, 2, 1])[0]
    manner.rounds_max = 1 if topic in ("large", "dense") else 0  # These take turns.
    return manner


def gather(chance, site, acknowledged):
    """One kind of reader is a large crowd. There are a few of all other kinds."""
    crowd = Crowd()
    counts = {(kind, topic): 2 if topic == "large" else 10 for kind in clients.READERS
              for topic in chance.sample(list(TOPICS), 2)}
    counts[chance.choice(list(clients.READERS)), chance.choice(["usual", "small"])] = 200
    counts["fetcher", chance.choice(["usual", "large"])] = 40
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
                      functools.partial(script, site, what, ROUNDS, acknowledged, number))
    return crowd


def assert_stored(site, topic, acknowledged):
    """A leader that has just taken over may not know yet that a record is committed."""
    links = {node: node.kafka() for node in site.nodes}
    for partition, offset, mark in acknowledged:
        for _ in attempts(f"offset {offset} of {topic}/{partition}"):
            fetched = links[site.leaders[topic, partition]].fetch(topic, offset, partition,
                                                                  PartitionMaxBytes=1)
            if fetched["Records"]:
                break
            assert fetched["ErrorCode"] in {Errors.NONE, Errors.OFFSET_NOT_AVAILABLE,
                                            *LEADER_MOVES}, fetched
            site.find_leaders()
        assert mark in batches(fetched["Records"])[0]["bytes"], (topic, partition, offset)


def run(site, crowd, service, is_done):
    """Runs the load until is_done(), and returns whether that came true in time."""
    service.start()
    try:
        has_ended = crowd.run_until(
            lambda: is_done() or service.error or not all(node.running for node in site.nodes),
            3 * TIMEOUT_S)
    finally:
        crowd.close()
    print(f"a peak of {site.peak_bytes // MIB} of {site.limit_bytes // MIB} MiB")
    assert [node.process.poll() for node in site.nodes] == [None] * len(site.nodes)
    service.finish()
    assert crowd.failures == []
    return has_ended


def delete_queues(site):
    """Even without a worker, a queue reads its backlog once, to find the delayed jobs."""
    client = site.nodes[0].client()
    for row in until(lambda: client.get("/groups").json.get("groups")):
        if row["group"].startswith(("take-", "share-")):
            until(lambda row=row: client.delete(f"/groups/{row['group']}").status in (200, 404))


def assert_memory_returns(site, idle_bytes):
    delete_queues(site)
    until(lambda: not any(site.used("fetch_memory")), lambda: site.used("fetch_memory"))
    until(lambda: site.used("request_memory") == idle_bytes,
          lambda: (idle_bytes, site.used("request_memory")))


def serve_slow_readers_at_the_log_end(chance, site):
    """The readers need over a minute for one record, and together more than a pool of memory."""
    idle_bytes, service, crowd = site.used("request_memory"), Service(site, "live-service"), Crowd()
    for partition in range(PARTITIONS):
        answer = site.leaders["live", partition].kafka().produce(
            "live", batch_of(1, LIVE_BYTES), partition=partition)
        assert answer["ErrorCode"] == Errors.NONE
    for kind in sorted(clients.READERS.keys() - {"searcher"}):  # A search gets only previews.
        for number in chance.sample(range(1000), 4):
            crowd.add(kind, functools.partial(clients.READERS[kind], site, "live", number),
                      Manner(kind in clients.SPEAK_KAFKA and number % 2 == 0, bytes_per_tick=1500))
    rounds_when_reading = []

    def has_advanced():
        if all(client.manner.received > 5000 for client in crowd.clients):
            rounds_when_reading.append(service.rounds)
        return rounds_when_reading and service.rounds >= rounds_when_reading[0] + 10

    assert run(site, crowd, service, has_advanced), (rounds_when_reading[:1], service.rounds)
    assert max(client.manner.received for client in crowd.clients) < LIVE_BYTES * 3 // 4
    assert_memory_returns(site, idle_bytes)
    return service.offset


def serve_a_crowd(chance, site, burst, offset):
    idle_bytes, acknowledged = site.used("request_memory"), []
    service, crowd = Service(site), gather(chance, site, acknowledged)
    service.offset = offset
    burst.join(crowd, site, Manner(rounds_max=1))
    assert run(site, crowd, service, lambda: not crowd.behind(ROUNDS)), crowd.behind(ROUNDS)
    if not is_sanitized():
        assert site.peak_bytes <= min(site.formula_bytes(len(crowd.clients)),
                                      site.limit_bytes * 3 // 4)
    site.settle()
    assert_stored(site, "sink", acknowledged)
    assert_memory_returns(site, idle_bytes)


def fill_the_disks(chance, site, burst, count):
    """The topic "burst" is on every disk already, so its deletion frees enough on each."""
    short = chance.sample(site.nodes, count)
    site.leave_room({node: chance.randint(2, 16) * MIB for node in short})
    idle_bytes = site.used("request_memory")
    service, crowd, rounds_when_full = ServiceOnFullDisks(site), Crowd(), []
    burst.refused, burst.timeout_ms = 0, 3000
    burst.join(crowd, site, Manner())

    def has_committed_on_full_disks():
        is_full = any(node.events("produce_no_space") for node in short)
        if is_full and (2 * len(short) < len(site.nodes) or burst.refused >= 2 * BURST_PARTITIONS):
            rounds_when_full.append(service.rounds)
        return rounds_when_full and service.rounds >= rounds_when_full[0] + ROUNDS

    assert run(site, crowd, service, has_committed_on_full_disks), (rounds_when_full[:1],
                                                                    service.rounds)
    print(f"{len(short)} full disks: {len(burst.acknowledged)} batches, {burst.refused} refused")
    assert_stored(site, "burst", burst.acknowledged)

    client = chance.choice(site.nodes).client()
    until(lambda: client.delete("/topics/burst").status in (200, 404), "the deletion")
    for node in site.nodes:
        until(lambda node=node: node.client().get("/readyz").status == 200, "room on the disk")
    for partition in range(PARTITIONS):
        body = {"records": [{"partition": partition, "value": "x" * 100000}]}
        until(lambda body=body: client.post("/topics/sink/produce", body).status == 200, "a write")
    site.settle()
    assert_stored(site, TOPIC, service.acknowledged)
    assert_memory_returns(site, idle_bytes)


@pytest.mark.parametrize("seed", SEEDS)
def test_overload_slows_the_brokers_down_and_harms_nobody(data_root, seed):
    _, most = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (most, most))
    chance, burst = random.Random(seed), clients.Burst()
    with Site(data_root, 3 if seed % 2 == 0 else 1, chance.choice([256, 256, 512]),
              own_disks=True) as site:
        site.create_topics(TOPIC, partitions=1)
        site.create_topics("sink", "live")
        site.create_topics("burst", partitions=BURST_PARTITIONS)
        site.fill(*TOPICS)
        offset = serve_slow_readers_at_the_log_end(random.Random(seed), site)
        serve_a_crowd(chance, site, burst, offset)
        if all(disk.is_mounted for disk in site.disks):
            fill_the_disks(chance, site, burst, 1 + seed // 2 % len(site.nodes))
        else:
            print("no disk was filled, because that needs the right to mount")
            assert_stored(site, "burst", burst.acknowledged)
        site.stop()
