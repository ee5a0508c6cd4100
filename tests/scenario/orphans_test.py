# SPDX-License-Identifier: Apache-2.0
"""Transactions that are open in a partition while no coordinator knows them."""
import re
import shutil

from harness.kafka_errors import Errors
from harness.recovery import name_in_offset_partition, replace_shard
from harness.transactions import Producer, stable_offset_of

OFTEN = ("--retention-interval", "100ms")
SHORT = ("--max-transaction-timeout", "1s")


def orphaned_count(broker):
    text = broker.client().get("/metrics").body.decode()
    return sum(map(int, re.findall(r"^esker_transactions_orphaned\S* (\d+)$", text, re.MULTILINE)))


def test_an_orphan_is_listed_and_aborted_only_after_the_timeout(make_broker, data_root):
    group = name_in_offset_partition("g", 2)  # in shard 3, and the topic is in shard 1
    broker = make_broker("--shards", "4", "--journals", "4", *OFTEN)
    broker.client().create_topic("t")
    broker.stop()
    shutil.copytree(broker.data_dir, data_root / "before", ignore=shutil.ignore_patterns("ballast"))
    kafka = broker.start().kafka()
    lost = Producer(kafka, name_in_offset_partition("lost", 1))  # in shard 2
    known = Producer(kafka, name_in_offset_partition("known", 2))
    assert (lost.send("t", "orphan"), lost.send_offset(group, "t", 1)) == (Errors.NONE, Errors.NONE)
    assert known.send("t", "known") == Errors.NONE
    broker.stop()
    replace_shard(broker.data_dir, data_root / "before", 2)

    broker.start()
    for topic in "t", "$offsets":
        broker.wait_for_event("transaction-orphaned", topic=topic, producer_id=lost.id)
    listed = broker.client().get("/admin/transactions").json["transactions"]
    assert [(row["state"], row["producer_id"], row.get("topic")) for row in listed] == [
        ("ongoing", known.id, None), ("orphaned", lost.id, "t"), ("orphaned", lost.id, "$offsets")]
    assert broker.esk("txn", "list").stdout.count("orphaned") == 2
    assert orphaned_count(broker) == 2
    assert not broker.events("orphan-aborted")
    assert "no coordinator knows" in broker.esk("status", "--stuck-after", "1ms").stdout
    assert "no coordinator knows" not in broker.esk("status").stdout

    broker.restart(*SHORT)
    for topic in "t", "$offsets":
        broker.wait_for_event("orphan-aborted", topic=topic, producer_id=lost.id)
    known.kafka = broker.kafka()
    assert known.end(True) == Errors.NONE
    assert broker.client().values("t") == ["known"]
    assert stable_offset_of(broker.kafka(), group, "t") == (Errors.NONE, -1)
    assert broker.client().get("/admin/transactions").json["transactions"] == []
    assert orphaned_count(broker) == 0
    assert "no coordinator knows" not in broker.esk("status", "--stuck-after", "1ms").stdout
