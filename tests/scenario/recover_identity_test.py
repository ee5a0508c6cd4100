# SPDX-License-Identifier: Apache-2.0
"""`esker recover` for a single broker that has lost its esker.meta or its catalogue."""
import shutil

import pytest

from harness import damage
from harness.recovery import contents, kept, refusal

VALUES = ["a", "b", "c"]


def lose_meta(broker, position=None):
    meta = broker.data_dir / "esker.meta"
    meta.unlink() if position is None else damage.flip(meta, position)


def read_all(broker):
    client = broker.start().client()
    return [client.values("t", partition) for partition in range(4)]


@pytest.fixture
def broker(make_broker, data_root):
    """A stopped broker with its second set of journals. The backup lacks the last records."""
    made = make_broker("--shards", "4", "--journals", "1")
    made.client().create_topic("t", partitions=4)
    made.stop()
    made = make_broker("--shards", "4", "--journals", "4", data_dir=made.data_dir)
    for value in VALUES:
        if value == VALUES[-1]:
            made.esk("backup", data_root / "backup")
        made.client().produce("t", *({"value": value, "partition": n} for n in range(4)))
    made.stop()
    return made


@pytest.mark.parametrize(("position", "has_backup"), [(None, False), (7, False), (20, True)])
def test_every_record_returns_without_esker_meta(broker, data_root, position, has_backup):
    lose_meta(broker, position)
    assert broker.start(ready=False).wait_exit() == 1
    before = contents(broker.data_dir)
    assert kept(broker.plan()) == {("t", n): [(0, 3)] for n in range(4)}
    assert contents(broker.data_dir) == before
    broker.recover(*[data_root / "backup"] * has_backup)
    assert read_all(broker) == [VALUES] * 4


def test_a_source_needs_no_esker_meta(broker, make_broker):
    lose_meta(broker)
    before = contents(broker.data_dir)
    heir = make_broker(start=False)
    heir.recover(broker.data_dir)
    assert read_all(heir) == [VALUES] * 4 and contents(broker.data_dir) == before


@pytest.mark.parametrize("pattern", ["2-3", "2-[23]", "2-*"])
def test_journals_may_be_lost_with_esker_meta(broker, pattern):
    lose_meta(broker)
    for journal in broker.data_dir.glob(f"journal/{pattern}"):
        shutil.rmtree(journal)
    broker.recover()
    assert read_all(broker) == [VALUES] * 4


def test_a_recovery_does_not_guess_between_two_sets_of_journals(broker):
    lose_meta(broker)
    (broker.data_dir / "journal/3-0").mkdir()
    assert "and otherwise journal/3-*" in refusal(broker)


def test_a_node_of_a_cluster_is_not_taken_for_a_single_broker(make_cluster):
    cluster = make_cluster(2)
    cluster.settle()
    for node in cluster:
        node.kill9()
    for name in "esker.meta", "esker.node", "node.copy":
        (cluster[1].data_dir / name).unlink()
    assert "its journals are not a single broker's" in refusal(cluster[1])


def test_a_plan_says_that_all_topics_go_with_the_catalogue(broker, data_root):
    for snapshot in broker.data_dir.glob(f"groups/{0:016x}/*.snapshot"):
        damage.flip(snapshot, 60)
    notes = " ".join(broker.plan()["notes"])
    assert "every topic, key, ACL and schema will be gone" in notes and "name a backup" in notes
    assert "Raft group" not in notes and "if it had any" not in notes
    assert "will be gone" not in " ".join(broker.recover(data_root / "backup")["notes"])
    assert read_all(broker) == [VALUES] * 4
