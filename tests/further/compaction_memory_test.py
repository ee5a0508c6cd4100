# SPDX-License-Identifier: Apache-2.0
"""Batches that a broker has accepted never keep it from running in its container."""
import pytest

from harness.kafka_errors import Errors
from harness.waiting import until
from log_model import wire
from log_model.log import Record
from overload.site import MIB, ZSTD, Site

COUNT = 6600  # With 10 kB each, the records of one batch inflate to 63 MiB.


def keyed(count, value, codec=0):
    return wire.encode_batch([Record(1700000000000, b"%d" % n, value, []) for n in range(count)],
                             codec)


def write_dense_batches(site):
    """The first ten records of each partition are obsolete."""
    if site.containers[0].folder is None:
        pytest.skip("needs a memory cgroup")
    (node,) = site.nodes
    node.client().create_topic("state", 4, cleanup_policy="compact", segment_bytes=4096)
    kafka = node.kafka()
    for data in keyed(COUNT, b"x" * 10000, ZSTD), keyed(10, b"new"), *[keyed(1, bytes(5000))] * 2:
        for partition in range(4):
            assert kafka.produce("state", data, partition)["ErrorCode"] == Errors.NONE
    return node.restart()


def test_the_journals_take_turns_to_compact_large_batches(data_root):
    with Site(data_root, 1, 256) as site:
        client = write_dense_batches(site).client()
        assert client.post("/admin/run-compaction").json["records_removed"] >= 4 * 10
        assert site.peak_bytes < 192 * MIB
        assert b"compaction_lacks_memory" not in client.get("/status?stuck_after_ms=1").body


def test_a_batch_that_cannot_fit_is_skipped_with_a_warning(data_root):
    with Site(data_root, 1, 128) as site:
        node = write_dense_batches(site)
        assert node.client().post("/admin/run-compaction").json["records_removed"] == 0
        until(lambda: "too little memory to compact a large batch of state"
              in " ".join(node.esk("status", check=False).stdout.split()))
        assert node.client().consume("state", max_records=1)["records"][0]["offset"] == 0
        problems = node.client().get("/status?stuck_after_ms=1").json["health"]["problems"]
        assert ["at least 384 MiB" in each["remedy"] for each in problems
                if each.get("topic") == "state"] == [True]
        site.containers[0].limit_file.write_text(str(384 * MIB))
        client = node.restart().client()
        assert client.post("/admin/run-compaction").status == 200
        until(lambda: client.consume("state", max_records=1)["records"][0]["offset"] > 0)
        assert b"compaction_lacks_memory" not in client.get("/status?stuck_after_ms=1").body
