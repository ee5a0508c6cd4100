# SPDX-License-Identifier: Apache-2.0
"""Clusters whose volumes are damaged, and their recovery."""
import json
import os

from harness.copies import SMALL, kill_all
from harness.founding import listed_nodes, start_together
from harness.recovery import contents
from harness.waiting import until

QUICK = (*SMALL, "--lead-delay", "0s", "--stop-delay", "0s")


def record(number):
    return f"record-{number:03}-" + "v" * 1500


def records(first, end):
    return [record(number) for number in range(first, end)]


def write(broker, first, end, topic="t"):
    for value in records(first, end):
        broker.client().produce(topic, value)


def found(make_cluster, count=0, size=3, program=None, **settings):
    """Returns a cluster and its brokers. The topic `t` has five records in each segment."""
    cluster = make_cluster(0, *QUICK)
    brokers = listed_nodes(cluster, size)
    for broker in brokers:
        broker.program = program
    start_together(cluster, brokers)
    brokers[0].client().create_topic("t", **{"segment_bytes": 8192, **settings})
    write(cluster.settle()[1], 0, count)
    return cluster, brokers


def wait_until_equal(cluster):
    """Waits until the running nodes have applied the same entries of `t`."""
    cluster.until(lambda: len({(row["last_index"], row["applied_index"]) for row in
                               cluster.replicas("t").values()}) == 1)


def read_unless_released(path):
    try:
        return path.read_bytes()
    except FileNotFoundError:
        return b""


def wait_for_segments(broker, value):
    """Waits until an idle node has written the value to a segment. A stop may run out of time."""
    until(lambda: any(value.encode() in read_unless_released(path)
                      for path in broker.data_dir.glob("groups/*/*.segment")))


def stop_without_spares(broker):
    """Stops a single broker, whose journals then have no second copies of its records."""
    assert broker.stop() == 0
    old = [*broker.data_dir.glob("journal/*/*.journal")]
    broker.start()
    until(lambda: not any(path.exists() for path in old), "the release of the journals' files")
    assert broker.stop() == 0


def stop_all(cluster, brokers):
    """Stops the nodes cleanly, with all records of `t` in segments."""
    wait_until_equal(cluster)
    for value in cluster.running[0].client().values("t")[-1:]:
        for broker in cluster.running:
            wait_for_segments(broker, value)
    for broker in brokers:
        if broker.running:
            broker.process.terminate()
    for broker in brokers:
        assert broker.wait_exit() == 0
    cluster.nodes = {}


def segment_with(broker, number):
    text = record(number)[:11].encode()
    path, = (path for path in broker.data_dir.glob("groups/*/*.segment")
             if text in path.read_bytes())
    return path


def spoil(broker, number, before=0, size=16, byte=b"?"):
    """Overwrites bytes of the record's batch, beginning `before` bytes before its value."""
    path = segment_with(broker, number)
    with path.open("r+b") as file:
        file.seek(file.read().index(record(number)[:11].encode()) - before)
        file.write(byte * size)


def empty_journals(broker):
    for path in broker.data_dir.glob("journal/*/*.journal"):
        os.truncate(path, 4096)


def salvage(*brokers):
    """Makes stopped nodes lose their journals, and runs each once by itself."""
    for broker in brokers:
        empty_journals(broker)
        broker.start(ready=False).wait_for_event("journal-lost")
    for broker in brokers:
        broker.wait_for_event("ready")
    for broker in brokers:
        assert broker.stop() == 0


def rejoin(cluster, brokers, first, *options):
    """Starts the recovered node, and the others with empty directories."""
    for broker in brokers:
        if broker is not first:
            broker.data_dir = broker.data_dir.with_name(f"{broker.data_dir.name}+")
        broker.start(*options, ready=False)
    return start_together(cluster, brokers)


def restore(cluster, brokers, *options, into=0):
    """Recovers one node from all volumes, and starts the cluster. Returns the plan."""
    kill_all(cluster, brokers)
    others = [broker.data_dir for broker in brokers if broker is not brokers[into]]
    before = contents(*others)
    plan = brokers[into].recover(*others)
    assert contents(*others) == before
    rejoin(cluster, brokers, brokers[into], *options)
    return plan


def set_aside(broker):
    """Returns the values in the segments of lost/, including those of all transactions."""
    paths = sorted(broker.data_dir.glob("lost/*/*.segment"))
    lines = paths and broker.esk("admin", "read-segment", *map(str, paths), "--json",
                                 "--isolation", "read_uncommitted", check=False).stdout.splitlines()
    return [json.loads(line)["value"] for line in lines]
