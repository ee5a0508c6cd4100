# SPDX-License-Identifier: Apache-2.0
"""A recovery after the object store has lost all its contents."""
import shutil

import pytest

from harness.bucket import COLD, QUICK, figures, fill, freeze, status, value
from harness.recovery import GAP, ranges, recover
from harness.waiting import until


@pytest.fixture
def store(data_root):
    return data_root / "store"


@pytest.fixture
def options(store):
    return "--tier", f"file://{store}", "--tier-delete-delay", "50ms", *QUICK


@pytest.mark.parametrize("is_restored", [False, True])
def test_the_plan_loses_only_what_was_in_the_store_alone(make_broker, options, store, data_root,
                                                         is_restored):
    old = make_broker(*options)
    client = old.client()
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    client.put("/topics/t/config", {"local_retention_bytes": 2**30})
    fill(client, 8, 16)
    until(lambda: figures(client)["pending_bytes"] == 0 and figures(client)["objects"] > 1)
    old.esk("backup", data_root / "backup")
    old.stop()
    shutil.rmtree(store)
    store.mkdir()

    if is_restored:
        folder = recover(make_broker, "--restore", data_root / "backup")
        new = make_broker(*options, data_dir=folder, start=False)
        assert new.start(ready=False).wait_exit() == 1
        assert "run esker recover" in new.events("failed")[0]["text"]
        plan = new.recover()
    else:
        new = make_broker(*options, start=False)
        plan = new.recover(data_root / "backup")
    assert (ranges(plan, "t", "kept"), ranges(plan, "t", "lost")) == (
        [(4, 16)], [(0, 4), (16, None)])
    assert "esk tier claim" in " ".join(plan["notes"])
    client = new.start().client()
    assert client.values("t") == [value(n) for n in range(4, 16)]

    new.esk("tier", "claim")
    client.put("/topics/t/config", COLD)
    fill(client, 16, 24)
    until(lambda: figures(client)["local_start_offset"] == GAP + 20)
    assert client.values("t") == [value(n) for n in range(4, 24)]
    new.esk("tier", "verify")
    assert not new.esk("cluster", "accept-loss", "t").stdout.count("left out")
    client.delete("/topics/t")
    until(lambda: not list(store.glob("*/topics/*/*/*")))
    until(lambda: status(client)["deleted_topics"] == 0)
