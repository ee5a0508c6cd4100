# SPDX-License-Identifier: Apache-2.0
"""A node starts although it cannot open journal files, esker.node, node.copy or esker.meta."""
import pytest
from unopenable_file_test import (
    VALUES,
    fill,
    fill_and_stop,
    replace_with_directory,
    replace_with_link_loop,
)

from harness.losses import expect_rebuilt, journal_of


def set_aside(broker):
    return sorted(path.name for path in broker.data_dir.glob("lost/unopenable-*/*"))


def refusal_of(broker):
    broker.start(ready=False)
    assert broker.wait_exit() == 1
    assert not (broker.data_dir / "lost").exists()
    return broker.events("failed")[0]["text"]


@pytest.mark.parametrize("harm", [replace_with_directory, replace_with_link_loop])
def test_the_replicas_of_an_unopenable_journal_are_rebuilt(cluster, harm):
    broker = cluster[3]
    fill_and_stop(cluster, broker)
    paths = []
    for journal in broker.data_dir.glob("journal/*-*"):
        # Without the evidence, nothing else shows that the newest file ever existed.
        for name in "next.tmp", "0000000000000100.spare":
            (journal / name).touch()
        paths += [max(journal.glob("*.journal")), journal / "evidence", journal / "next.tmp",
                  journal / "0000000000000100.spare"]
    for path in paths:
        harm(path)
    broker.start()
    assert len(broker.events("journal-lost")) == len(paths) // 4
    assert set_aside(broker) == sorted(path.name for path in paths)
    expect_rebuilt(cluster, broker, VALUES)
    assert not broker.restart().events("journal-lost")


def test_the_files_that_identify_a_node_are_restored_from_each_other(cluster):
    broker = cluster[3]
    fill_and_stop(cluster, broker)
    for harm in replace_with_link_loop, replace_with_directory:
        for name in "esker.node", "node.copy", "esker.meta":
            harm(broker.data_dir / name)
            broker.start()
            assert name in broker.events("file-set-aside")[0]["detail"]
            cluster.settle()
            assert not broker.events("replica-lost")
            assert broker.client().values("log") == VALUES
            assert broker.stop() == 0
            assert (broker.data_dir / name).is_file()
    assert len(set_aside(broker)) == 6


def test_a_node_that_can_open_neither_copy_of_its_state_moves_nothing(cluster):
    broker = cluster[3]
    fill_and_stop(cluster, broker)
    for name in "esker.node", "node.copy":
        replace_with_link_loop(broker.data_dir / name)
    assert "esker.node" in refusal_of(broker)


@pytest.mark.hooks
def test_a_lack_of_permission_or_resources_sets_nothing_aside(cluster):
    broker = cluster[3]
    fill(cluster[2])
    journal = journal_of(cluster.settle(), broker)
    assert broker.stop() == 0
    paths = min(journal.glob("*.journal")), broker.data_dir / "esker.node"
    for path in paths:
        broker.environment["ESKER_FAULTS"] = f"open:1-:EACCES:{path}"
        assert path.name in refusal_of(broker)

    # A start waits for descriptors and memory.
    broker.environment["ESKER_FAULTS"] = f"open:1-5:EMFILE:{paths[0]};open:1-5:ENOMEM:{paths[1]}"
    broker.start()
    assert not broker.events("node-file-restored") and not (broker.data_dir / "lost").exists()


def test_a_single_broker_sets_a_journal_file_aside_only_to_accept_the_loss(make_broker):
    broker = make_broker()
    fill(broker)
    assert broker.stop() == 0
    path = min(broker.data_dir.glob("journal/*-0/*.journal"))
    replace_with_link_loop(path)
    assert path.name in refusal_of(broker)
    broker.start_recovered()
    assert broker.events("journal-lost") and set_aside(broker) == [path.name]
