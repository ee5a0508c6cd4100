# SPDX-License-Identifier: Apache-2.0
"""The only disk left is a former leader's, whose last records a later leader has replaced."""
import shutil
import threading

import pytest

from harness import bucket, recovery
from harness.broker import pause
from harness.copies import kill_all
from harness.founding import listed_nodes, start_together
from harness.recovery import GAP, ranges
from harness.restores import QUICK, set_aside
from harness.waiting import until

ACKNOWLEDGED = [*map(bucket.value, range(16))]


@pytest.fixture
def options(data_root):
    return "--tier", f"file://{data_root}/store", *bucket.QUICK, *QUICK


def lose_cluster(make_cluster, options, store, tail_count, backup=None):
    """Returns the former leader's directory. It has the offsets 0-7 and then its own tail, while
    the store has the acknowledged records 0-15."""
    def produce_tail():
        try:
            old.client().post("/topics/t/produce", {"records": [{"value": "tail"}] * tail_count})
        except OSError:
            pass  # The leader is killed.

    cluster = make_cluster(0, *options)
    brokers = listed_nodes(cluster, 3)
    start_together(cluster, brokers)
    brokers[0].client().create_topic("t", tiered=True, segment_bytes=4096)
    bucket.fill(cluster.settle()[1].client(), 0, 8)
    old = cluster.leader("t")
    until(lambda: bucket.listed_end(store) == 4)
    others = [broker for broker in brokers if broker is not old]
    for broker in others:
        pause(broker.process)
    producer = threading.Thread(target=produce_tail)
    producer.start()
    until(lambda: any(b"tail" in path.read_bytes()
                      for path in old.data_dir.glob("journal/*/*.journal")))
    if backup:
        old.esk("backup", backup, "--partial")
    for broker in brokers:
        broker.kill9()
    producer.join()
    for broker in others:
        broker.start(ready=False)
    for broker in others:
        broker.wait_for_event("ready")
    bucket.fill(cluster.leader("t").client(), 8, 20)
    until(lambda: bucket.listed_end(store) == 16)
    kill_all(cluster, brokers)
    return old.data_dir


def expect_acknowledged(broker, next_offset):
    client = broker.start().client()
    assert client.values("t") == ACKNOWLEDGED and "tail" in set_aside(broker)
    assert client.produce("t", "next")[0]["offset"] == next_offset
    assert broker.restart().client().values("t") == [*ACKNOWLEDGED, "next"]


@pytest.mark.parametrize(("tail_count", "words", "next_offset"), [
    (2, [], 16 + GAP), (8, [], 16 + GAP), (20, [], 16 + GAP), (20, ["--no-gap"], 29)])
def test_the_uploads_replace_its_tail(make_cluster, make_broker, options, data_root, tail_count,
                                      words, next_offset):
    source = lose_cluster(make_cluster, options, data_root / "store", tail_count)
    heir = make_broker(*options, start=False)
    plan = heir.recover(source, *words)
    assert (ranges(plan, "t", "kept"), ranges(plan, "t", "lost")) == ([(0, 16)], [(16, None)])
    assert any("former leader" in note for note in plan["notes"])
    expect_acknowledged(heir, next_offset)


def test_a_restore_replaces_its_tail_too(make_cluster, make_broker, options, data_root):
    lose_cluster(make_cluster, options, data_root / "store", 20, backup := data_root / "backup")
    restored = recovery.recover(make_broker, "--restore", backup)
    expect_acknowledged(make_broker(*options, data_dir=restored, start=False), 16 + GAP)


@pytest.mark.hooks
@pytest.mark.parametrize("fault", ["write:1-:EIO:*/journal/*", "folder:2:EIO:*/lost/*"])
def test_an_interrupted_first_start_replaces_its_tail(make_cluster, make_broker, options, data_root,
                                                      fault):
    lose_cluster(make_cluster, options, data_root / "store", 20, backup := data_root / "backup")
    heir = make_broker(*options, data_dir=recovery.recover(make_broker, "--restore", backup),
                       start=False)
    heir.environment = {"ESKER_FAULTS": fault}
    assert heir.start(ready=False).wait_exit() == 1
    heir.environment = {}
    expect_acknowledged(heir, 16 + GAP)


@pytest.mark.hooks
@pytest.mark.parametrize(("is_own", "fault"), [
    (False, "rename:2:EIO:*.segment*"), (False, "sync:1:EIO:*/journal/2-0/*"),
    (True, "rename:2:EIO:*.segment*"), (True, "sync:1:EIO:*.journal"),
    (True, "rename:1:EIO:*/reconcile*")])
def test_an_interrupted_replacement_is_repeated(make_cluster, make_broker, options, data_root,
                                                is_own, fault):
    source = lose_cluster(make_cluster, options, data_root / "store", 20)
    heir, sources = make_broker(*options, start=False), [] if is_own else [str(source)]
    if is_own:
        shutil.copytree(source, heir.data_dir, dirs_exist_ok=True)
    apply = *sources, "--apply", heir.plan(*sources)["id"]
    heir.environment = {"ESKER_FAULTS": fault}
    assert "Input/output error" in recovery.refusal(heir, *apply)
    heir.environment = {}
    assert heir.plan(*apply)["applied"]
    expect_acknowledged(heir, 16 + GAP)
