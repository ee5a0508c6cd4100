# SPDX-License-Identifier: Apache-2.0
"""A trim settles its extent once, frees a full follower, and deletes nothing that arrives later."""
import contextlib
import shutil
import threading
from concurrent.futures import ThreadPoolExecutor

import pytest

from harness.bucket import figures
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.small_disks import MIB, write, write_until
from harness.transactions import Producer
from harness.waiting import until

REFUSED = Errors.NOT_LEADER_OR_FOLLOWER


def trim(client, **body):
    return client.post("/topics/t/trim", body)


def starts(client):
    rows = until(lambda: client.get("/topics/t").json.get("partitions"))
    return [row["start_offset"] for row in rows]


def try_produce(client, partition=0):
    """Returns the offset of a new record in a list, which is empty after a refusal."""
    answer = client.post("/topics/t/produce", {"records": [{"value": "v", "partition": partition}]})
    return [row["offset"] for row in answer.json["results"]] if answer.status == 200 else []


@pytest.mark.parametrize("place", [{"all": True}, {"timestamp_ms": 2**50}], ids=["all", "time"])
def test_an_extent_keeps_later_records_however_often_it_is_deleted(client, place):
    client.create_topic("t", 2)
    client.produce("t", *({"value": "old", "partition": number} for number in (0, 0, 1)))
    preview = trim(client, dry_run=True, **place).json
    assert [row["start_offset"] for row in preview["partitions"]] == [2, 1]
    assert starts(client) == [0, 0]
    for _ in range(2):
        assert try_produce(client, 0) and try_produce(client, 1)
        assert trim(client, extent=preview["extent"]).status == 200
        assert starts(client) == [2, 1]


def test_an_extent_keeps_the_records_of_a_later_leader_epoch(broker, client):
    client.create_topic("t")
    client.produce("t", "a", "b")
    head = trim(client, all=True, dry_run=True).json["extent"].rpartition(":")[0]
    for values in "c", "def":
        client = broker.restart().client()
        client.produce("t", *values)
        # The leader of epoch 1 had two more records, which were never committed.
        assert trim(client, extent=f"{head}:4@1").status == 200
        assert starts(client) == [2]


def test_a_wrong_extent_deletes_nothing(client):
    client.create_topic("t")
    client.produce("t", "old")
    extent = trim(client, all=True, dry_run=True).json["extent"]
    for text in "", "1", "1:0", "0:0:1", extent + ",", extent + "@", extent + "9" * 20, "1:10000:1":
        assert "malformed" in trim(client, extent=text).error, text
    for more in {"all": True}, {"partition": 0}, {"dry_run": True}, {"extent": 1}:
        assert trim(client, **{"extent": extent} | more).status == 400
    assert trim(client, all=True, dry_run="yes").status == 400
    assert client.values("t") == ["old"]
    assert client.delete("/topics/t").status == 200
    client.create_topic("t")
    client.produce("t", "new")
    assert "created again" in trim(client, extent=extent).error
    assert client.values("t") == ["new"]


def test_esk_deletes_the_extent_of_its_dry_run(broker, client):
    client.create_topic("t", 2)
    assert try_produce(client, 0) and try_produce(client, 1)
    said = broker.esk("topic", "trim", "t", "-p", "1", "--before", "end", "--dry-run").stdout
    command = "topic", "trim", "t", *said.split()[-2:]
    assert try_produce(client, 1)
    assert broker.esk(*command, "--before", "end", check=False).returncode == 2
    assert starts(client) == [0, 0]
    broker.esk(*command)
    assert starts(client) == [0, 1]


# --- With a full follower that the majority needs ---


@pytest.fixture
def fill_node_3(make_disk, make_cluster):
    """Node 1 leads, and node 3 has no room for the last half of the records."""
    def fill(*options, partitions=1, **config):
        cluster = make_cluster(0, "--retention-interval", "200ms", *options)
        for mib in 200, 200, 64:
            cluster.add(data_dir=make_disk(mib).data_dir)
        client = cluster.settle()[1].client()
        client.create_topic("t", partitions, segment_bytes=2 * MIB, **config)
        for number in range(partitions):
            cluster[1].esk("cluster", "move", "t", str(number), "1", "2", "3", "--wait")
            until(lambda number=number: cluster.leader("t", number) is cluster[1])
        for count in range(60):
            until(lambda count=count: write(client, "t", count % partitions, 4) == 200)
        return cluster
    return fill


def end_after_one_more(node, partition=0):
    client = node.client()
    return until(lambda: try_produce(client, partition))[0] + 1


@contextlib.contextmanager
def retrying_producers(node, partitions):
    is_over = threading.Event()

    def produce(partition):
        client = node.client()
        until(lambda: try_produce(client, partition) is None or is_over.is_set())

    with ThreadPoolExecutor(4 * partitions) as pool:
        jobs = [pool.submit(produce, number % partitions) for number in range(4 * partitions)]
        try:
            yield
        finally:
            is_over.set()
    for job in jobs:
        job.result()


def finish(client, answer):
    """Repeats a trim as its error advises."""
    if answer.status != 200:
        until(lambda: trim(client, extent=answer.json["extent"]).status == 200)


def first_settled_trim(client, **body):
    return until(lambda: [answer] if (answer := trim(client, **body)).status == 200
                 or "extent" in answer.json else None)[0]


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.parametrize("place", [{"all": True}, {"timestamp_ms": 2**50}], ids=["all", "time"])
def test_a_trim_keeps_the_records_for_which_it_makes_room(fill_node_3, place):
    cluster = fill_node_3(partitions=2)
    ends = [end_after_one_more(cluster[1], number) for number in range(2)]
    cluster[1].kill9()
    client = cluster[3].client()
    with retrying_producers(cluster[2], 2):
        finish(client, first_settled_trim(client, **place))
        assert end_after_one_more(cluster[2]) > ends[0]
    assert starts(client) == ends


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.parametrize("has_transaction", [False, True], ids=["plain", "open-transaction"])
def test_a_trim_to_the_last_acknowledged_offset_succeeds(fill_node_3, has_transaction):
    cluster = fill_node_3()
    if has_transaction:
        found = cluster[1].kafka().call("FindCoordinator", 4, KeyType=1,
                                        CoordinatorKeys=[str(number) for number in range(30)])
        name = next(row["Key"] for row in found["Coordinators"] if row["NodeId"] == 1)
        producer = Producer(cluster[1].kafka(), name)
        until(lambda: producer.send("t", {"value": "open"}) == Errors.NONE)
    end = end_after_one_more(cluster[1])
    cluster[1].kill9()
    client = cluster[3].client()
    until(lambda: f"ends at {end}, before offset" in trim(client, offset=end + 1).error)
    finish(client, first_settled_trim(client, offset=end))
    assert end_after_one_more(cluster[2]) > end
    assert starts(client) == [end]


@pytest.mark.root
@pytest.mark.slow
def test_an_unfinished_trim_names_its_obstacle_and_a_safe_repetition(fill_node_3, data_root):
    (data_root / "store").mkdir()
    cluster = fill_node_3("--tier", f"file://{data_root}/store", tiered=True)
    until(lambda: list(data_root.glob("store/**/list.b")))
    leader, end = cluster[1], end_after_one_more(cluster[1])
    cluster[2].kill9()
    answer = leader.kafka().call("DeleteRecords", 2, TimeoutMs=1000,
                                 Topics=[{"Name": "t", "Partitions": [{"Offset": -1}]}])
    # Clients repeat the request by themselves after a retriable error.
    assert answer["Topics"][0]["Partitions"][0]["ErrorCode"] == Errors.UNKNOWN_SERVER_ERROR
    said = leader.esk("topic", "trim", "t", "--before", "end", check=False)
    assert said.returncode == 1
    assert "node 3), which has no room" in said.stderr and "tiered" in said.stderr
    command = said.stderr.partition("run: esk ")[2].split()
    assert command[-1] == leader.wait_for_event("trim-unfinished")["extent"]
    cluster[2].start()
    assert end_after_one_more(leader) > end
    until(lambda: leader.esk(*command, check=False).returncode == 0)
    assert starts(leader.client()) == [end]


@pytest.mark.root
@pytest.mark.slow
def test_expired_records_stay_deleted_when_the_dead_leader_leads_again(fill_node_3):
    cluster = fill_node_3()
    cluster[1].kill9()
    client = cluster[2].client()
    until(lambda: client.put("/topics/t/config", {"retention_bytes": 3 * MIB}).status == 200)
    end_after_one_more(cluster[2])
    until(lambda: client.put("/topics/t/config", {"retention_bytes": None}).status == 200)
    [start] = starts(client)
    assert start > 0
    cluster[1].start()
    until(lambda: cluster.leader("t") is cluster[1])
    assert starts(cluster[1].client())[0] >= start


# --- Under a new leader, which can commit nothing ---


@pytest.fixture
def stall_at_node_2(make_disk, make_cluster):
    """Another program fills node 3's disk, and the leader dies. Returns the cluster, that disk and
    the log end. Node 2 also has the only replica of the topic "other"."""
    def stall(*options, **config):
        cluster, disk = make_cluster(2, "--shards", "1", *options), make_disk(64)
        cluster.add(data_dir=disk.data_dir)
        client = cluster.settle()[1].client()
        client.create_topic("t", segment_bytes=MIB, **config)
        client.create_topic("other", replicas=1)
        cluster[1].esk("cluster", "move", "t", "0", "1", "2", "3", "--wait")
        cluster[1].esk("cluster", "move", "other", "0", "2", "--wait")
        until(lambda: cluster.leader("t") is cluster[1])
        for count in range(16):
            if count >= 6:  # A full node frees its spare files, so this repeats.
                watermark = cluster.get(cluster[3], "/status")["disk"]["refuses_below_bytes"]
                if shutil.disk_usage(disk.folder).free >= watermark:
                    disk.leave(watermark - MIB // 4)
            write_until(client, "t", 200)
        if config.get("tiered"):
            until(lambda: figures(client)["cold_end_offset"])
        end = end_after_one_more(cluster[1])
        cluster[1].kill9()
        for node in cluster.running:
            kafka = node.kafka()
            until(lambda kafka=kafka: metadata(kafka, "t")["Partitions"][0]["LeaderId"] == 2)
        assert cluster[2].kafka().produce("t", batch("v"))["ErrorCode"] == REFUSED
        return cluster, disk, end
    return stall


def metadata(kafka, topic):
    return kafka.call("Metadata", 12, Topics=[{"Name": topic}])["Topics"][0]


def begin_fetch(node, **offsets):
    """Sends a Fetch that may wait longer than the test does, and returns its connection."""
    kafka = node.kafka()
    kafka.send("Fetch", 12, ReplicaId=-1, MaxWaitMs=600000, MinBytes=1, Topics=[
        {"Topic": topic, "Partitions": [{"FetchOffset": offset, "PartitionMaxBytes": MIB}]}
        for topic, offset in offsets.items()])
    return kafka


def outcomes(response):
    return sorted((row["ErrorCode"], bool(row["Records"]))
                  for topic in response["Responses"] for row in topic["Partitions"])


@pytest.mark.root
def test_kafka_clients_free_a_partition_that_stalls_under_a_new_leader(stall_at_node_2):
    cluster, _, end = stall_at_node_2()
    leader = cluster[2]
    kafka, client = leader.kafka(), leader.client()
    assert kafka.fetch("t", end)["ErrorCode"] == REFUSED

    # Consumers of both topics are neither refused in a loop nor held up.
    consumer = begin_fetch(leader, t=end, other=0)
    config = {"share.auto.offset.reset": "earliest"}
    until(lambda: client.put("/groups/workers/config", config).status == 200)
    client.produce("other", "job")
    assert outcomes(consumer.receive()) == [(Errors.NONE, True), (REFUSED, False)]
    shared = kafka.call("ShareFetch", 2, GroupId="workers", MemberId="m", MaxRecords=1, Topics=[
        {"TopicId": metadata(kafka, topic)["TopicId"], "Partitions": [{}]}
        for topic in ("t", "other")])
    assert outcomes(shared) == [(Errors.NONE, False), (Errors.NONE, True)]

    consumer = begin_fetch(leader, t=0)
    answer = kafka.call("DeleteRecords", 2, TimeoutMs=30000,
                        Topics=[{"Name": "t", "Partitions": [{"Offset": -1}]}])
    [row] = answer["Topics"][0]["Partitions"]
    assert (row["ErrorCode"], row["LowWatermark"]) == (Errors.NONE, end)
    assert outcomes(consumer.receive()) in ([(Errors.OFFSET_OUT_OF_RANGE, False)],
                                            [(REFUSED, False)])
    assert end_after_one_more(leader) > end
    assert starts(client) == [end]


@pytest.mark.root
@pytest.mark.slow
@pytest.mark.parametrize("remedy", ["free other space", "bring back another replica"])
def test_a_stalled_tiered_partition_resumes_after_each_printed_remedy(stall_at_node_2, data_root,
                                                                      remedy):
    (data_root / "store").mkdir()
    cluster, disk, end = stall_at_node_2("--tier", f"file://{data_root}/store",
                                         "--tier-interval", "50ms", tiered=True)
    said = cluster[3].esk("topic", "trim", "t", "--before", "end", check=False).stderr
    assert "node 3), which has no room" in said and "tiered" in said and remedy in said
    if remedy == "free other space":
        disk.give_back()
    else:
        cluster[1].start()
    assert end_after_one_more(cluster[2]) > end
    command = said.partition("run: esk ")[2].split()
    until(lambda: cluster[3].esk(*command, check=False).returncode == 0)
    assert starts(cluster[2].client()) == [end]
