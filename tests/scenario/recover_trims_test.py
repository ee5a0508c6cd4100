# SPDX-License-Identifier: Apache-2.0
"""What a recovery makes of trimmed records."""
import pytest

from harness.bucket import COLD, QUICK, objects, value
from harness.kafka import batch
from harness.recovery import ranges, recover, restored
from harness.restores import empty_journals
from harness.waiting import until


@pytest.fixture
def start(make_broker, data_root):
    options = (*QUICK, "--tier", f"file://{data_root}/store", "--tier-delete-delay", "50ms")
    return lambda **more: make_broker(*options, **more)


@pytest.fixture(params=[10, 20])
def log_start(request, start, data_root):
    """Backs up 20 records, trims some, and waits until the store shows that."""
    broker = start()
    client = broker.client()
    client.create_topic("t", **COLD | {"local_retention_bytes": 2**20})
    for first in range(0, 20, 4):
        client.produce("t", *map(value, range(first, first + 4)))
        until(lambda count=first // 4: len(objects(client)) >= count)
    broker.esk("backup", data_root / "backup")
    assert client.post("/topics/t/trim", {"offset": request.param}).status == 200
    until(lambda: not any((data_root / "store").rglob(f"{0:020}-*.records")))
    assert broker.stop() == 0
    return request.param


def test_a_trim_that_only_the_store_shows_stays(start, data_root, log_start):
    broker = start(start=False)
    plan = broker.recover(data_root / "backup")
    assert ranges(plan, "t", "kept") == ([(10, 20)] if log_start == 10 else [])
    assert any(f"offsets 0-{log_start - 1} of partition 0 of t" in note for note in plan["notes"])
    broker.start().client().produce("t", "new")
    broker.esk("tier", "verify")
    assert broker.restart().client().values("t") == [*map(value, range(log_start, 20)), "new"]


@pytest.mark.parametrize("undoes", [False, True])
def test_a_restore_keeps_that_trim_too(make_broker, start, data_root, log_start, undoes):
    words = ["--without-uploads"] * undoes
    broker = start(data_dir=recover(make_broker, "--restore", data_root / "backup", *words))
    broker.wait_for_event("reconciled")
    assert (f"offsets 0-{log_start - 1} of partition 0 of t" in broker.log_text()) != undoes
    expected = [*map(value, range(0 if undoes else log_start, 20))]
    assert broker.client().values("t") == broker.restart().client().values("t") == expected


@pytest.mark.usefixtures("log_start")
@pytest.mark.parametrize("gap", [[], ["--no-gap"]])
def test_a_trim_that_was_undone_stays_undone(start, data_root, gap):
    broker = start(start=False)
    broker.recover(data_root / "backup", "--without-uploads", *gap)
    assert ranges(broker.plan(), "t", "kept") == [(0, 20)]
    assert broker.start().client().values("t") == [*map(value, range(20))]
    assert broker.stop() == 0
    assert broker.start_recovered().client().values("t") == [*map(value, range(20))]


def test_a_restored_log_that_forgets_its_trim_invents_no_record(make_broker):
    original = make_broker()
    original.client().create_topic("t")
    values = [f"value {number}" * 10 for number in range(8)]
    for first in range(0, 8, 2):
        original.kafka().produce("t", batch(*values[first:first + 2], attributes=int(first == 2)))
    assert original.client().post("/topics/t/trim", {"offset": 5}).status == 200
    broker = restored(make_broker, original)
    assert broker.stop() == 0
    empty_journals(broker)
    found = broker.start_recovered().client().values("t")
    assert len(found) >= 3 and found == values[-len(found):]
