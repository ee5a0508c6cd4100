# SPDX-License-Identifier: Apache-2.0
"""A burst of writes never takes the room that a node needs to follow others or to free space."""
import runpy
import shutil

import pytest

from harness.broker import ROOT, is_sanitized
from harness.kafka_errors import Errors
from harness.small_disks import MIB, write, write_until
from harness.waiting import attempts, until
from overload.site import batch_of

Link = runpy.run_path(str(ROOT / "bench" / "lib" / "link.py"))["Link"]  # It limits the bandwidth.

pytestmark = pytest.mark.slow
needs_speed = pytest.mark.skipif(is_sanitized(), reason="the burst must be faster than the links")


@pytest.fixture
def add_distant(make_cluster):
    """Returns a function that adds a node which the others reach through its `link`."""
    cluster, links = make_cluster(0), []

    def add(*options, **more):
        inside = cluster.reserve_address()
        links.append(Link(int(inside.split(":")[1])))
        node = cluster.add("--cluster-bind", inside, "--cluster-advertise",
                           f"127.0.0.1:{links[-1].address[1]}", *options, **more)
        node.link = links[-1]
        return cluster

    yield add
    for link in links:
        link.close()


def rows_led_by(node, topic):
    return [row for row in node.client().get("/raft").json["partitions"]
            if row["topic"] == topic and row["role"] == "leader"]


def count_uncommitted(node, led):
    """Counts only the burst's partitions, which `led` lists. Others can come from a full node, and
    then have the entry of their new term uncommitted."""
    partitions = {row["partition"] for row in led}
    return sum(row["last_index"] > row["commit_index"] for row in rows_led_by(node, "burst")
               if row["partition"] in partitions)


def limit_links(cluster, bytes_per_s):
    for node in cluster:
        node.link.bytes_per_s = bytes_per_s


def begin_produce(node, topic, rows, data):
    kafka = node.kafka()
    parts = [{"Index": row["partition"], "Records": data} for row in rows]
    kafka.send("Produce", 9, Acks=-1, TimeoutMs=120000,
               TopicData=[{"Name": topic, "PartitionData": parts}])
    return kafka


def begin_burst(node):
    """Sends a batch of 1 MB to each partition that the node leads, and returns the clients."""
    rows, data = rows_led_by(node, "burst"), batch_of(990, 1000)
    return [begin_produce(node, "burst", rows[at:at + 20], data) for at in range(0, len(rows), 20)]


def results(*clients):
    return {part["ErrorCode"] for kafka in clients
            for part in kafka.receive()["Responses"][0]["PartitionResponses"]}


@needs_speed
def test_a_leader_proposes_at_most_a_quarter_of_its_reserve(add_distant):
    for _ in range(3):
        cluster = add_distant("--memory", "8GiB")
    leader = cluster.settle()[1]
    leader.client().create_topic("burst", 600)
    cluster.settle()
    limit_links(cluster, 4e6)
    start = {row["partition"]: row["last_index"] for row in rows_led_by(leader, "burst")}
    clients = begin_burst(leader)
    for _ in attempts("20 committed batches"):
        rows = [row for row in leader.client().get("/raft").json["partitions"]
                if row["topic"] == "burst" and row["partition"] in start]
        assert sum(row["last_index"] > row["commit_index"] for row in rows) <= 140
        if sum(row["commit_index"] > start[row["partition"]] for row in rows) >= 20:
            break
    limit_links(cluster, 1e12)
    # A node whose links are slow gives up its leaderships, and a batch may wait too long.
    assert results(*clients) <= {Errors.NONE, Errors.NOT_LEADER_OR_FOLLOWER,
                                 Errors.REQUEST_TIMED_OUT}
    cluster.settle()


@pytest.fixture
def small_cluster(make_disk, add_distant):
    """Returns three nodes with small disks and a topic of 180 partitions, and the disks."""
    disks = [make_disk(mib) for mib in (300, 1000, 1000)]
    for disk in disks:
        cluster = add_distant("--memory", "1GiB", data_dir=disk.data_dir)
    cluster.settle()[1].client().create_topic("burst", 180)
    return cluster.settle(), disks


def fill_followers(cluster, disks):
    for node in 2, 3:
        watermark = cluster.get(cluster[node], "/status")["disk"]["refuses_below_bytes"]
        disks[node - 1].leave(watermark + 6 * MIB)


@pytest.mark.root
def test_a_leader_proposes_no_more_of_a_burst_than_its_followers_have_granted(small_cluster):
    cluster, disks = small_cluster
    leader = cluster[1]
    fill_followers(cluster, disks)
    # The acknowledgement that reports a node's free space has its grant too.
    until(lambda: all(node["disk_used_percent"] > 90
                      for node in leader.client().get("/cluster").json["nodes"][1:]))
    led, clients = rows_led_by(leader, "burst"), begin_burst(leader)
    for _ in attempts("a full follower"):
        assert count_uncommitted(leader, led) <= 6
        if any("produce_no_space" in cluster[node].log_text() for node in (2, 3)):
            break
    for kafka in clients:
        kafka.close()


@pytest.mark.root
@needs_speed
def test_a_burst_that_full_followers_block_fills_no_disk(small_cluster):
    cluster, disks = small_cluster
    leader, client = cluster[1], cluster[1].client()
    limit_links(cluster, 1e6)
    led, clients = rows_led_by(leader, "burst"), begin_burst(leader)
    until(lambda: count_uncommitted(leader, led) >= 45)
    fill_followers(cluster, disks)
    limit_links(cluster, 1e12)
    for node in 2, 3:
        cluster[node].wait_for_event("produce_no_space")
    for kafka in clients:  # A blocked batch is answered when its leader gives up.
        kafka.receive()
    body = {"topic": "burst", "partition": 0, "offset": 0}
    for path in (f"/groups/g{number}/commit" for number in range(8)):
        until(lambda path=path: client.post(path, body).status == 200)
    assert min(shutil.disk_usage(disk.folder).free for disk in disks) > MIB
    for kafka in clients:
        kafka.close()
    until(lambda: client.delete("/topics/burst").status in (200, 404))
    client.create_topic("next")
    write_until(client, "next", 200)


@pytest.mark.root
def test_a_trim_frees_the_active_segment_of_a_full_follower(make_disk, make_cluster):
    cluster, disks = make_cluster(0), [make_disk(mib) for mib in (150, 150, 80)]
    for disk in disks:
        cluster.add("--memory", "1GiB", "--retention-interval", "1s", data_dir=disk.data_dir)
    client = cluster.settle()[1].client()
    client.create_topic("t")
    cluster[1].esk("cluster", "move", "t", "0", "1", "2", "3", "--wait")
    for _ in range(75):
        write_until(client, "t", 200)
    cluster[3].wait_for_event("produce_no_space")
    cluster[1].esk("topic", "trim", "t", "--before", "end")
    until(lambda: write(client, "t") == 200)
    until(lambda: len({row["last_index"] for row in cluster.replicas("t").values()}) == 1)
    cluster[3].kill9()
    cluster[3].start()
    cluster[1].esk("cluster", "move", "t", "0", "3", "1", "2", "--wait")
    until(lambda: cluster.leader("t").node == 3)
    [record] = cluster[3].client().consume("t", 0, 300)["records"]
    assert record["offset"] == 300
