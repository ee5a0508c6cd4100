# SPDX-License-Identifier: Apache-2.0
"""A broker outside the service does not start empty where its volume was mounted."""
import os
import shutil

import pytest

pytestmark = pytest.mark.mounts


def with_new_disk(mount):
    return ["unshare", "--mount", "sh", "-ec", 'mount -t tmpfs disk "$0"; exec "$@"', str(mount)]


def remembered(home):
    return list(home.glob(".local/state/esker/data-mounts/*"))


@pytest.fixture
def home(data_root):
    (data_root / "home").mkdir()
    return data_root / "home"


@pytest.fixture
def on_volume(make_broker, data_root, home):
    def make(below="data", **environment):
        (data_root / "mount").mkdir(exist_ok=True)
        return make_broker("--shards", "1", start=False, data_dir=data_root / "mount" / below,
                           wrapper=with_new_disk(data_root / "mount"),
                           environment={"HOME": str(home), "XDG_STATE_HOME": "", **environment})

    return make


@pytest.mark.parametrize("below", [".", "data"])
def test_a_broker_refuses_its_bare_mount_point(on_volume, data_root, below):
    broker = on_volume(below)
    for _ in "first disk", "replaced disk":
        assert broker.start().stop() == 0
    broker.wrapper = []
    assert broker.start(ready=False).wait_exit() == 1
    said = broker.wait_for_event("failed")["text"]
    assert "none is mounted" in said and not any((data_root / "mount").iterdir())

    other = on_volume("other")
    other.wrapper = []
    other.start()
    os.remove(said.split("run: rm ")[1])
    broker.start()


def test_data_that_was_moved_off_its_volume_starts(on_volume, make_broker, home):
    broker = on_volume()
    assert broker.start().stop() == 0 and remembered(home)
    moved = make_broker("--shards", "1")
    moved.client().create_topic("orders")
    moved.client().produce("orders", "kept")
    assert moved.stop() == 0
    shutil.copytree(moved.data_dir, broker.data_dir)
    broker.wrapper = []
    assert broker.start().client().values("orders") == ["kept"]
    assert not remembered(home)


def test_temporary_and_deleted_directories_leave_no_state(on_volume, data_root, home):
    assert on_volume(TMPDIR=str(data_root / "mount")).start().stop() == 0
    assert not any(home.iterdir())
    for name in "first", "second":
        assert on_volume(name).start().stop() == 0
    assert len(remembered(home)) == 1
