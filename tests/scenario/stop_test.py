# SPDX-License-Identifier: Apache-2.0
"""A stop does not wait until all records are in segments, and the next start has them all.
bench/deadlines_bench.py measures how long these stops take."""
import pytest

PARTITIONS = 10000


@pytest.mark.parametrize("end", ["write", "delete"])
@pytest.mark.slow
def test_a_stop_soon_after_the_first_writes_loses_nothing(broker, end):
    client = broker.client()
    client.create_topic("wide", partitions=PARTITIONS)
    client.create_topic("kept", partitions=1)
    client.produce("kept", {"value": "x", "partition": 0})
    client.produce("wide", *({"value": str(p), "partition": p} for p in range(PARTITIONS)))
    if end == "delete":
        assert client.request("DELETE", "/topics/wide").status == 200
    broker.restart()
    client = broker.client()
    assert client.values("kept") == ["x"]
    if end == "write":
        for partition in range(0, PARTITIONS, 499):
            page = client.consume("wide", partition)
            assert [record["value"] for record in page["records"]] == [str(partition)]
    else:
        assert client.get("/topics").json["topics"] == [{"name": "kept", "partitions": 1}]
    broker.restart()


def test_a_stop_with_many_unwritten_segments_loses_nothing(broker):
    """One move has all of them."""
    client = broker.client()
    client.create_topic("t", partitions=1000, segment_bytes=4096)
    for _ in range(8):
        client.produce("t", *({"value": "x" * 3000, "partition": p} for p in range(1000)))
    broker.restart()
    partitions = broker.client().get("/topics/t").json["partitions"]
    assert {p["high_watermark"] for p in partitions} == {8}
