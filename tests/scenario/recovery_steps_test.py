# SPDX-License-Identifier: Apache-2.0
"""A recovery takes all its steps, whatever else it has to do."""

import pytest

from harness import damage
from harness.kafka_admin import metric
from harness.recovery import restored
from harness.restores import stop_without_spares
from harness.transactions import Producer
from harness.waiting import attempts, until


def segments_of(broker):
    return sorted(broker.data_dir.glob("groups/*/*.segment"))


def remove(segment):
    for path in segment.parent.glob(f"{segment.name[:20]}.*"):
        path.unlink()


@pytest.mark.parametrize("journals", ["2", "1"])
def test_segments_before_a_missing_one_are_kept_also_if_the_journals_change(make_broker, journals):
    broker = make_broker("--journals", "2")
    client = broker.client()
    client.create_topic("t", segment_bytes=4096)
    for letter in "abcd":
        client.produce("t", letter * 4000)
    stop_without_spares(broker)
    remove(segments_of(broker)[1])
    broker.options += ["--journals", journals]
    broker.start_recovered("--no-gap")
    assert [value[0] for value in broker.client().values("t")] == ["a", "c", "d"]


def test_offsets_that_are_used_again_are_compacted_again(broker):
    client = broker.client()
    client.create_topic("t", segment_bytes=4096, cleanup_policy="compact", tombstone_retention_ms=0)

    def fill(*keys):
        for key in keys:
            client.produce("t", {"key": key, "value": "v" * 4000})

    def keys():
        return [record["key"] for record in client.consume("t")["records"]]

    fill(*"abcdef")
    client.post("/admin/run-compaction")
    stop_without_spares(broker)
    for segment in segments_of(broker)[2:]:
        remove(segment)
    client = broker.start_recovered("--no-gap").client()
    client.produce("t", {"key": "a", "value": None})
    fill(*"ghijk")
    for _ in attempts(keys):
        client.post("/admin/run-compaction")
        if keys().count("a") < 2:
            break
    assert keys() == [*"bghijk"]


def test_a_commit_whose_marker_was_compacted_away_before_a_gap_stays(make_broker, broker):
    broker.client().create_topic("t", segment_bytes=4096, cleanup_policy="compact")
    Producer(broker.kafka()).run(True, "t", {"key": "a", "value": "committed"})
    until(lambda: broker.client().values("t"), "the marker")
    broker = restored(make_broker, broker)
    broker.client().create_topic("other")
    Producer(broker.kafka()).run(False, "other", "aborted")
    assert broker.client().post("/admin/run-compaction").status == 200
    broker.client().produce("t", {"key": "b", "value": "later"})
    assert broker.stop() == 0
    for path in segments_of(broker)[0].parent.glob("*.snapshot"):
        damage.flip(path, path.stat().st_size - 1)
    broker.start_recovered().wait_for_event("replica-damaged")
    values = until(lambda: broker.client().values("t"), "the end of the recovery")
    assert values == ["committed", "later"]


def test_a_trim_across_a_gap_counts_only_records(make_broker):
    broker = make_broker()
    broker.client().create_topic("t", segment_bytes=4096)
    broker.client().produce("t", "a", "b", "c")
    broker = restored(make_broker, broker)
    client = broker.client()
    last = [client.produce("t", "x" * 4000)[0]["offset"] for _ in range(3)][-1]
    broker.esk("topic", "trim", "t", "--before", str(last))
    until(lambda: client.post("/admin/run-retention")
          and metric(broker, "cleanup_removed_records_total") >= 5)
    assert metric(broker, "cleanup_removed_records_total") == 5
