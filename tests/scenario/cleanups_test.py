# SPDX-License-Identifier: Apache-2.0
"""Removing records and files neither ends the broker nor looks like damage."""
import pytest

from harness.waiting import until

VALUE = "v" * 5000


def files_of(broker):
    return {path for pattern in ("*.segment", "*.index")
            for path in broker.data_dir.glob(f"groups/*/{pattern}")}


def test_a_trim_into_the_memory_tail_is_no_damage(broker, data_root):
    broker.client().create_topic("log")
    broker.client().produce("log", "in the segment")
    client = broker.restart().client()
    for value in "abc":
        client.produce("log", value)
    assert client.post("/topics/log/trim", {"offset": 2}).status == 200
    assert client.post("/admin/scrub").json["files_damaged"] == 0
    broker.esk("backup", str(data_root / "backup"))
    assert client.values("log") == ["b", "c"]


@pytest.fixture
def failing(data_root):
    """Removals fail while this file exists."""
    return data_root / "failing"


def filled_broker(make_broker, failing, **config):
    rules = [f"remove:@{failing}:EIO:*/groups/*", f"rename:@{failing}:EIO:*/groups/{'?' * 16}",
             f"rename:@{failing}:EIO:*/pool/*"]
    broker = make_broker("--retention-interval", "100ms",
                         environment={"ESKER_FAULTS": ";".join(rules)})
    client = broker.client()
    client.create_topic("log", segment_bytes=4096, **config)
    for number in range(5):
        client.produce("log", {"key": "k", "value": f"{number}{VALUE}"})
    broker.restart()
    until(lambda: len(files_of(broker)) == 9, "five segments, of which four are sealed")
    failing.touch()
    return broker


@pytest.mark.hooks
@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("policy", ["delete", "compact"])
def test_a_segment_that_cannot_be_removed_is_removed_later(make_broker, failing, policy, restarts):
    broker = filled_broker(make_broker, failing, cleanup_policy=policy)
    first = min(path for path in files_of(broker) if path.suffix == ".segment")
    request = ("/topics/log/trim", {"offset": 3}) if policy == "delete" else (
        "/admin/run-compaction",)
    assert broker.client().post(*request).status == 200
    broker.wait_for_event("files-not-removed")
    if restarts:
        broker.restart()
    assert first.exists()
    failing.unlink()
    until(lambda: not first.exists(), "the segment is removed")
    assert broker.restart().client().values("log") == [f"3{VALUE}", f"4{VALUE}"]


@pytest.mark.hooks
@pytest.mark.parametrize("restarts", [False, True])
def test_a_deleted_topic_that_cannot_be_removed_is_removed_later(make_broker, failing, restarts):
    broker = filled_broker(make_broker, failing)
    folder = min(files_of(broker)).parent
    assert broker.client().delete("/topics/log").status == 200
    broker.wait_for_event("files-not-removed")
    if restarts:
        broker.restart()
    broker.client().create_topic("log")
    broker.client().produce("log", "new")
    assert folder.exists()
    failing.unlink()
    until(lambda: not folder.exists(), "the folder is removed")
    assert broker.client().values("log") == ["new"]
