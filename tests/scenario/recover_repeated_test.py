# SPDX-License-Identifier: Apache-2.0
"""A recovery that is interrupted and repeated ends like one that was not."""
import pytest

from harness.bucket import COLD, QUICK, freeze, status, value, wait_until_listed
from harness.kafka_errors import Errors
from harness.recovery import GAP, commit_of, recover
from harness.transactions import Producer
from harness.waiting import until

pytestmark = pytest.mark.hooks

BEFORE_STEPS = "remove:1:EIO:*.journal"
BEFORE_JOURNAL = "write:1-:EIO:*/journal/*"
FIRST_MOVE = "folder:1:EIO:*/lost"
SECOND_MOVE = "folder:2:EIO:*/lost/*"
AFTER_STEPS = "rename:1:EIO:*/reconcile*"
AFTER_BROKER = "rename:4-:EIO:*/declarations*"


@pytest.fixture
def options(data_root):
    return "--tier", f"file://{data_root}/store", *QUICK


def commit(client, topic, offset):
    answer = client.post("/groups/g/commit", {"topic": topic, "partition": 0, "offset": offset})
    assert answer.status == 200


@pytest.fixture
def backup(make_broker, options, data_root):
    """t has later uploads and a later commit, `new` only uploads, and `plain` an open transaction
    and a commit beyond its end."""
    old = make_broker(*options)
    client = old.client()
    client.create_topic("t", **COLD)
    client.create_topic("plain")
    freeze(client, 0, 8)
    client.produce("plain", "a")
    assert Producer(old.kafka()).send("plain", "open") == Errors.NONE
    commit(client, "t", 5)
    assert old.kafka().call("OffsetCommit", 7, GroupId="g", GenerationIdOrMemberEpoch=-1, Topics=[
        {"Name": "plain", "Partitions": [{"PartitionIndex": 0, "CommittedOffset": 9}]}])
    old.esk("backup", data_root / "backup")
    commit(client, "t", 7)
    freeze(client, 8, 20)
    wait_until_listed(data_root / "store", client)
    client.create_topic("new", **COLD)
    freeze(client, 0, 8, "new")
    old.stop()
    for path in list(data_root.glob("store/*/topics/*/*/list.b")):
        path.unlink()
    client = old.start().client()
    until(lambda: status(client)["copied_ms"]
          and len(list(data_root.glob("store/*/topics/*/*/list.b"))) == 2)
    old.kill9()
    return data_root / "backup"


def check(broker):
    client, kafka = broker.client(), broker.kafka()
    assert client.values("t") == [*map(value, range(16))] and client.values("plain") == ["a"]
    assert {topic: client.produce(topic, "next")[0]["offset"] - GAP
            for topic in ("t", "new", "plain")} == {"t": 16, "new": 4, "plain": 10}
    assert [commit_of(kafka, "g", topic)[0] for topic in ("t", "plain")] == [7, GAP + 9]
    assert not (broker.data_dir / "resumed").exists()


@pytest.mark.parametrize("fault", [BEFORE_STEPS, AFTER_STEPS, AFTER_BROKER])
def test_a_repeated_plan_adds_one_gap(make_broker, options, backup, fault):
    broker = make_broker(*options, start=False)
    words = str(backup), "--apply", broker.plan(backup)["id"]
    broker.environment = {"ESKER_FAULTS": fault}
    assert broker.start("recover", *words, ready=False).wait_exit() == 1
    broker.environment = {}
    assert broker.plan(*words)["applied"]
    check(broker.start())


@pytest.mark.parametrize("fault", [BEFORE_JOURNAL, FIRST_MOVE, SECOND_MOVE, AFTER_STEPS])
@pytest.mark.parametrize("journals", ["1", "2"])
def test_a_repeated_first_start_adds_one_gap(make_broker, options, backup, fault, journals):
    """With one of the two numbers of journals, the start also changes the layout."""
    broker = make_broker(*options, "--shards", "2", "--journals", journals, start=False,
                         data_dir=recover(make_broker, "--restore", backup))
    broker.environment = {"ESKER_FAULTS": fault}
    assert broker.start(ready=False).wait_exit() == 1
    broker.environment = {}
    check(broker.start())
    replaced = b"".join(path.read_bytes() for path in broker.data_dir.glob("lost/*/*.segment"))
    assert all(value(number).encode() in replaced for number in range(4, 8))
