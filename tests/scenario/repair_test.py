# SPDX-License-Identifier: Apache-2.0
"""Damaged segments in running brokers: what readers get, the repair, and the scrubber."""
import itertools
import json
import re

from harness.bucket import QUICK, figures
from harness.es01 import Es01Client
from harness.kafka import records_of
from harness.kafka_errors import Errors
from harness.waiting import until

SEGMENT_HEADER_BYTES = 4096
# Batches this large are sent to Kafka's clients by sendfile.
VALUES = [f"<{number:02}>" * 5000 for number in range(14)]
SEGMENT_BYTES = 12 * 20100


def fill(client, **settings):
    client.create_topic("t", segment_bytes=SEGMENT_BYTES, **settings)
    for value in VALUES:
        client.produce("t", value)


def sealed_segment(broker):
    """The first segment, once it is in its file."""
    index = until(lambda: next(broker.data_dir.glob(f"groups/*/{0:020}.index"), None))
    return index.with_suffix(".segment")


def flip(path, number):
    with path.open("r+b") as file:
        file.seek(file.read().index(VALUES[number].encode()) + 1000)
        file.write(b"=")


def batch_bytes(path):
    return path.read_bytes()[SEGMENT_HEADER_BYTES:]


def metric(broker, name):
    text = broker.client().get("/metrics").body.decode()
    return float(re.search(rf"^esker_{name} (\S+)$", text, re.MULTILINE)[1])


def kafka_values(broker):
    kafka, values = broker.kafka(), []
    while len(values) < len(VALUES):
        answer = kafka.fetch("t", len(values))
        assert answer["ErrorCode"] == Errors.NONE
        values += [record["value"].decode() for record in records_of(answer["Records"])]
    return values


def es01_values(broker):
    with Es01Client(broker.door("binary")) as client:
        return [value.decode() for value in client.values("t")]


def reasons(broker):
    return [row["reason"] for row in broker.client().get("/cluster/health").json["reasons"]]


def test_a_cluster_serves_and_repairs_damaged_segments(make_cluster):
    cluster = make_cluster(3, "--scrub-rate", "0")  # so that readers find the damage
    fill(cluster[1].client())
    leader = cluster.settle().leader("t")
    follower = next(broker for broker in cluster if broker is not leader)
    paths = {broker.node: sealed_segment(broker) for broker in cluster}
    leader.restart()  # or it might still answer from memory, and not meet the damage
    assert cluster.settle().leader("t") is leader
    sound = batch_bytes(paths[leader.node])
    assert kafka_values(leader) == VALUES  # the file is open and cached from here on

    readers = [lambda: kafka_values(leader), lambda: es01_values(leader),
               lambda: follower.client().values("t")]
    # Damage after the first record may be repaired before the reader asks for its second page.
    # Only damage at the first record is sure to be read from another replica.
    for count, (read, number) in enumerate(itertools.product(readers, (2, 0)), 1):
        flip(paths[leader.node], number)
        assert read() == VALUES
        until(lambda count=count: len(leader.events("damage-repaired", segment=0)) == count)
        assert batch_bytes(paths[leader.node]) == sound
    assert metric(leader, "storage_remote_reads_total") >= 3

    flip(paths[follower.node], 5)
    found = json.loads(leader.esk("admin", "scrub", "--json").stdout)
    assert (found["nodes_checked"], found["files_repaired"], found["files_damaged"]) == (3, 1, 0)
    assert batch_bytes(paths[follower.node]) == sound
    assert metric(follower, "storage_repaired_files_total") == 1


def test_a_single_broker_repairs_from_cold_storage(make_broker, data_root):
    broker = make_broker("--tier", f"file://{data_root}/store", *QUICK)
    client = broker.client()
    fill(client, tiered=True)
    until(lambda: figures(client).get("cold_end_offset") == 12)
    path = sealed_segment(broker)
    sound = batch_bytes(path)
    flip(path, 4)
    assert client.values("t") == VALUES
    broker.wait_for_event("damage-repaired", segment=0)
    assert batch_bytes(path) == sound


def test_damage_without_another_copy_is_reported_and_never_served(make_broker):
    broker = make_broker("--scrub-interval", "10ms", "--shards", "1")
    fill(broker.client())
    path = sealed_segment(broker.restart())
    sound = path.read_bytes()
    assert kafka_values(broker) == VALUES
    flip(path, 6)
    broker.wait_for_event("damage-not-repaired", segment=0)  # found by the background scrub
    assert metric(broker, "storage_damaged_files") == 1
    assert reasons(broker) == ["damaged_files"]
    kafka = broker.kafka()
    served = [record["value"].decode() for record in records_of(kafka.fetch("t")["Records"])]
    assert served == VALUES[:6]
    assert kafka.fetch("t", 6)["ErrorCode"] == Errors.KAFKA_STORAGE_ERROR
    failed = broker.esk("admin", "scrub", check=False)
    assert failed.returncode == 1 and "could not be repaired" in failed.stderr

    with path.open("r+b") as file:
        file.write(sound)
    assert re.search(r"^files_damaged +0$", broker.esk("admin", "scrub").stdout, re.MULTILINE)
    assert reasons(broker) == []


def test_a_scrub_rate_of_zero_turns_the_background_scrub_off(make_broker):
    options = "--scrub-interval", "10ms", "--shards", "1"
    off, on = make_broker("--scrub-rate", "0", *options), make_broker(*options)
    until(lambda: metric(on, "scrub_passes_total") >= 3)
    assert metric(off, "scrub_passes_total") == 0
