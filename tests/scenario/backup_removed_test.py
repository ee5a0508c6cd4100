# SPDX-License-Identifier: Apache-2.0
"""A new backup has no bytes of the records that the broker has removed."""
import secrets

import pytest

from harness.kafka import batch
from harness.releases import released_broker

SEGMENT_BYTES = 16384


def fill(broker, key, count, topic="people"):
    values = [secrets.token_hex(1500) for _ in range(count)]
    for value in values:
        broker.client().produce(topic, {"key": key, "value": value})
    return values


def create(broker, *settings, topic="people"):
    broker.esk("topic", "create", topic, "--config", f"segment_bytes={SEGMENT_BYTES}",
               *(word for setting in settings for word in ("--config", setting)))


def trim(broker):
    broker.esk("topic", "trim", "people", "--before", "end", "--yes")
    assert broker.client().post("/admin/run-retention", {}).status == 200


def count_in_backup(broker, path, values):
    broker.esk("backup", str(path))
    saved = path.read_bytes()
    return sum(value[:64].encode() in saved for value in values)


@pytest.mark.parametrize("removal", ["trim", "compaction", "deletion"])
def test_a_backup_lacks_removed_values(make_broker, data_root, removal):
    broker = make_broker()
    create(broker, *["cleanup_policy=compact"] * (removal == "compaction"))
    removed = fill(broker, "ann", 20)
    if removal == "trim":
        trim(broker)
    elif removal == "compaction":
        broker.client().produce("people", {"key": "ann", "value": "new"})
        fill(broker, "bob", 12)
        assert broker.client().post("/admin/run-compaction", {}).status == 200
    else:
        broker.esk("topic", "delete", "people", "--yes")
    create(broker, topic="kept")  # Its segments may reuse the removed ones' files.
    kept = fill(broker, "cy", 7, "kept")
    assert count_in_backup(broker, data_root / "backup", removed) == 0
    assert not broker.events("backup-holds-removed")

    restored = make_broker(start=False)
    assert restored.start("--restore", str(data_root / "backup"), ready=False).wait_exit() == 0
    assert restored.start().client().values("kept") == kept


@pytest.mark.slow
def test_release_0_11_restores_a_trimmed_log(make_cluster, make_broker, data_root):
    previous = released_broker("9be9e3ce")
    cluster = make_cluster(0)
    cluster.add(program=previous)  # It keeps the cluster below level 11.
    holder = cluster.add()
    cluster.settle()
    for topic in "ab":
        holder.client().create_topic(topic, replicas=1)
    topic = next(each for each in "ab" if cluster.settle().leader(each) is holder)
    values = [secrets.token_hex(size) for size in (40, 200_000, 40, 40, 300_000, 40, 40, 40)]
    for at in range(0, 8, 2):
        holder.kafka().produce(topic, batch(*values[at:at + 2]))
    holder.esk("topic", "trim", topic, "--before", "5", "--yes")
    holder.esk("backup", data_root / "backup")

    restored = make_broker(start=False)
    restored.program = previous
    assert restored.start("--restore", str(data_root / "backup"), ready=False).wait_exit() == 0
    assert restored.start().client().values(topic) == values[5:]
    assert restored.client().post("/admin/scrub").json["files_damaged"] == 0


def test_a_backup_lacks_trimmed_values_while_a_node_is_down(make_cluster, data_root):
    cluster = make_cluster(3).settle()
    create(cluster[1])
    removed = fill(cluster[1], "ann", 20)
    cluster[3].kill9()
    cluster.settle()
    trim(cluster.leader("people"))
    assert count_in_backup(cluster[1], data_root / "backup", removed) == 0
    assert not any(node.events("backup-holds-removed") for node in cluster)
