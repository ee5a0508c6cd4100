# SPDX-License-Identifier: Apache-2.0
"""More partitions and segments than the process may have files open: all of it is served, with
fewer files held open."""
import os

import pytest


def settled(broker, client, suffix, count):
    """Waits until there are that many files of segments. A long poll at the end of a log passes the
    time between two looks."""
    while len(list((broker.data_dir / "groups").glob(f"*/*{suffix}"))) < count:
        client.consume("clock", 0, 0, wait_ms=200)


def open_files(broker):
    return len(os.listdir(f"/proc/{broker.pid}/fd"))


def limited(files):
    return ["prlimit", f"--nofile={files}:{files}"]


@pytest.mark.parametrize("files, partitions", [(512, 600), (1024, 1500)])
@pytest.mark.slow
def test_more_partitions_than_files(make_broker, files, partitions):
    broker = make_broker("--shards", "2", wrapper=limited(files))
    client = broker.client()
    client.create_topic("clock")
    client.create_topic("t", partitions)
    for number in range(2):
        client.produce("t", *({"value": f"{number}-{p}", "partition": p}
                              for p in range(partitions)))
        settled(broker, client, ".segment", partitions)
        assert open_files(broker) < files
    broker.kill9()
    broker.start()
    client = broker.client()
    for p in range(partitions):
        assert client.values("t", p) == [f"0-{p}", f"1-{p}"]
    broker.restart()
    for p in range(0, partitions, 10):
        assert broker.client().values("t", p) == [f"0-{p}", f"1-{p}"]


def test_more_segments_than_files(make_broker):
    broker = make_broker("--shards", "1", wrapper=limited(256))
    client = broker.client()
    client.create_topic("clock")
    client.create_topic("t", segment_bytes=4096)
    values = [f"{number}-".ljust(4000, "x") for number in range(400)]
    for value in values:
        client.produce("t", {"value": value, "partition": 0})
    assert client.get("/topics/t").json["partitions"][0]["segments"] >= 399
    for _ in range(2):
        settled(broker, broker.client(), ".index", 399)
        assert broker.client().values("t") == values
        assert open_files(broker) < 256
        broker.restart()


@pytest.mark.hooks
def test_files_are_opened_nonetheless_where_descriptors_lack_for_a_moment(make_broker):
    broker = make_broker("--shards", "1", environment={"ESKER_FAULTS": "open:%2:EMFILE"})
    client = broker.client()
    client.create_topic("clock")
    client.create_topic("t", 4, segment_bytes=4096)
    for number in range(20):
        client.produce("t", *({"value": f"{number}".ljust(1000, "x"), "partition": p}
                              for p in range(4)))
    settled(broker, client, ".index", 4)
    broker.restart()
    for p in range(4):
        assert broker.client().values("t", p) == [f"{n}".ljust(1000, "x") for n in range(20)]
    assert len(broker.events("descriptors-short")) == 1
