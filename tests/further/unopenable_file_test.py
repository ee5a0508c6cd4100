# SPDX-License-Identifier: Apache-2.0
"""A file that cannot be opened counts as damaged, unless the fault lies with the process."""
import json

import pytest

from harness.losses import expect_rebuilt, wait_until_remembered

VALUES = [f"{number:03}" + "x" * 1000 for number in range(14)]


def fill(broker):
    client = broker.client()
    client.create_topic("log", segment_bytes=4096)
    for value in VALUES:
        client.produce("log", value)


def fill_and_stop(cluster, broker):
    fill(cluster[2])
    wait_until_remembered(cluster, broker, cluster[2])
    cluster.until(lambda: len({row[field] for row in cluster.replicas("log").values()
                               for field in ("applied_index", "last_index")}) == 1,
                  "all is applied")
    assert broker.stop() == 0


def segments(broker):
    return sorted(broker.data_dir.glob("groups/*/*.segment"))


def replace_with_directory(path):
    path.unlink()
    path.mkdir()
    (path / "kept").write_text("kept")


def replace_with_link_loop(path):
    path.unlink()
    path.symlink_to(path.name)


def scrub(broker):
    return json.loads(broker.esk("admin", "scrub", "--json").stdout)


def test_a_node_sets_unopenable_files_aside_and_repairs_them(cluster):
    broker = cluster[3]
    fill_and_stop(cluster, broker)
    paths = segments(broker)
    replace_with_directory(paths[0])
    replace_with_directory(paths[1].with_suffix(".index"))
    replace_with_link_loop(paths[-1])
    broker.start()
    cluster.settle()
    assert scrub(broker)["files_damaged"] == 0
    event = broker.events("replica-damaged")[0]
    assert (event["topic"], event["partition"]) == ("log", 0)

    # The same faults while the node runs.
    replace_with_link_loop(paths[1])
    replace_with_directory(paths[2])
    replace_with_directory(paths[0].with_suffix(".index"))
    assert scrub(broker)["files_damaged"] == 0
    assert not broker.events("replica-lost")
    assert len(list(broker.data_dir.glob("lost/*/*/kept"))) == 4
    assert broker.stop() == 0
    assert broker.esk("admin", "read-segment", *map(str, paths)).stdout.splitlines() == VALUES


def test_a_replica_with_an_unopenable_snapshot_is_rebuilt(cluster):
    broker = cluster[3]
    fill_and_stop(cluster, broker)
    replace_with_directory(max(broker.data_dir.glob("groups/0000000000000000/*.snapshot")))
    broker.start()
    expect_rebuilt(cluster, broker, VALUES)
    assert list(broker.data_dir.glob("lost/*/*.snapshot/kept"))


@pytest.mark.hooks
def test_only_an_error_of_the_file_makes_a_node_set_it_aside(cluster):
    broker = cluster[3]
    fill_and_stop(cluster, broker)
    path = segments(broker)[-1]
    stored = path.read_bytes()
    broker.environment["ESKER_FAULTS"] = f"open:1-:EACCES:{path}"
    broker.start(ready=False)
    assert broker.wait_exit() == 1
    assert path.name in broker.events("failed")[0]["text"]
    assert not broker.events("replica-damaged") and not (broker.data_dir / "lost").exists()

    # The first open loads the replica, and the second one checks the file before it is moved.
    broker.environment["ESKER_FAULTS"] = f"open:1-2:EIO:{path}"
    broker.start()
    assert path.name in broker.wait_for_event("file-set-aside")["detail"]
    assert [kept.read_bytes() for kept in broker.data_dir.glob("lost/*/*.segment")] == [stored]
    expect_rebuilt(cluster, broker, VALUES)


@pytest.mark.parametrize("harm", [replace_with_directory, replace_with_link_loop])
def test_a_single_broker_refuses_to_start_and_names_the_file(make_broker, harm):
    broker = make_broker()
    fill(broker)
    assert broker.stop() == 0
    path = segments(broker)[-1]
    harm(path)
    broker.start(ready=False)
    assert broker.wait_exit() == 1
    refusal = broker.events("failed")[0]["text"]
    assert path.name in refusal
    # A directory means that the segment is gone, whereas an error on opening may be temporary.
    assert ("esker recover" in refusal) == (harm is replace_with_directory)
    assert not (broker.data_dir / "lost").exists()


def test_a_trim_sets_an_unopenable_segment_aside(make_broker):
    broker = make_broker("--scrub-rate", "0")
    fill(broker)
    path = segments(broker.restart())[0]
    replace_with_directory(path)
    broker.esk("topic", "trim", "log", "--partition", "0", "--before", "10")
    assert path.name in broker.wait_for_event("file-set-aside")["detail"]
    assert broker.stop() == 0
    assert list(broker.data_dir.glob("lost/*/*.segment/kept"))
