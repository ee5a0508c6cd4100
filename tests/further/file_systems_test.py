# SPDX-License-Identifier: Apache-2.0
"""Brokers on FUSE, below squashfs, and on btrfs with blocks that fail to read with EIO."""
import concurrent.futures
import mmap
import os
import pathlib

import pytest

from harness.losses import expect_rebuilt, journal_of, produce, wait_until_remembered
from harness.mounts import keep_mounts_private, make_image, run
from harness.waiting import until

BLOCK = 4096
SMALL = "--journal-file-bytes", "4MiB"
VALUES = [f"value-{number:02}-".ljust(3000, "x") for number in range(20)]

pytestmark = pytest.mark.root


@pytest.fixture
def mount_point(data_root):
    """List it before the fixtures whose brokers use it."""
    keep_mounts_private()
    folder = data_root / "mounted"
    folder.mkdir()
    yield folder
    if folder.is_mount():
        run("umount", "--lazy", folder)


class Btrfs:
    def __init__(self, root):
        self.root, self.image, self.data_dir = root, root.with_name("image"), root / "data"
        make_image(self.image, "btrfs")
        self.mount()

    def mount(self):
        run("mount", "-o", "loop,max_inline=0", self.image, self.root)

    def make_unreadable(self, path, position):
        """Changes the block behind the back of btrfs, so that its checksum no longer matches."""
        marker, start = os.urandom(16), position - position % BLOCK
        with path.open("r+b") as file:
            os.pwrite(file.fileno(), marker, start)
        run("umount", self.root)
        with self.image.open("r+b") as file, mmap.mmap(file.fileno(), 0) as image:
            image[image.find(marker)] ^= 1
        self.mount()
        with path.open("rb") as file, pytest.raises(OSError, match="Input/output error"):
            os.pread(file.fileno(), 1, start)


@pytest.fixture
def btrfs(mount_point):
    return Btrfs(mount_point)


def expect_refusal(broker, path):
    broker.start(ready=False)
    assert broker.wait_exit() == 1
    text = broker.events("failed")[0]["text"]
    assert path.name in text and "Input/output error" in text and "esker recover" in text


def checkpointed_segment(broker):
    """Waits for the segment with all values, because a stop may leave them in the journal."""
    return until(lambda: [path for path in broker.data_dir.glob("groups/*/*.segment")
                          if VALUES[-1].encode() in path.read_bytes()])[0]


def filled_broker(btrfs, make_broker):
    broker = make_broker(*SMALL, "--shards", "1", data_dir=btrfs.data_dir)
    broker.client().create_topic("log", segment_bytes=128 << 10)
    produce(broker, VALUES)
    return broker


def stopped_node(btrfs, make_cluster):
    cluster = make_cluster(2, *SMALL)
    broker = cluster.add(data_dir=btrfs.data_dir)
    cluster.settle()[1].client().create_topic("log")
    produce(cluster[1], VALUES)
    checkpointed_segment(broker)
    wait_until_remembered(cluster, cluster[1], broker)
    journal = journal_of(cluster.settle(), broker)
    assert broker.stop() == 0
    return cluster, broker, journal


def test_a_topic_with_an_open_file_is_deleted_on_fuse(mount_point, data_root, make_broker):
    (data_root / "real").mkdir()
    run("bindfs", data_root / "real", mount_point)
    broker = make_broker(*SMALL, "--retention-interval", "100ms", data_dir=mount_point)
    broker.client().create_topic("log")
    produce(broker, VALUES)
    segment = checkpointed_segment(broker)
    with segment.open("rb"):
        assert broker.client().delete("/topics/log").status == 200
        broker.wait_for_event("files-not-removed")
        assert not segment.parent.exists()
        assert list(broker.restart().data_dir.glob("pool/*"))
    until(lambda: not list(broker.data_dir.glob("pool/*")), "the folder is removed")


def test_the_parent_of_the_data_directory_may_be_on_squashfs(mount_point, data_root, make_broker):
    (data_root / "tree" / "data").mkdir(parents=True)
    run("mksquashfs", data_root / "tree", data_root / "image", "-noI", "-noD", "-noF", "-noX")
    run("mount", "-o", "loop,ro", data_root / "image", mount_point)
    run("mount", "--bind", data_root / "tree" / "data", mount_point / "data")
    broker = make_broker(*SMALL, data_dir=mount_point / "data")
    broker.client().create_topic("log")
    produce(broker, VALUES)
    assert broker.restart().client().values("log") == VALUES


def writers_under_load(broker):
    """Sends frames that are too large for the event loop's own writes, and returns how many of the
    journal's threads have written any."""
    with concurrent.futures.ThreadPoolExecutor(4) as pool:
        list(pool.map(produce, [broker] * 4, [["x" * 200_000] * 10] * 4))
    return sum("flusher" in (task / "comm").read_text() and
               "\nwchar: 0\n" not in (task / "io").read_text()
               for task in pathlib.Path(f"/proc/{broker.pid}/task").iterdir())


def test_a_journal_on_btrfs_has_one_writer(btrfs, make_broker):
    options = *SMALL, "--shards", "1", "--write-once-bytes", "0"
    elsewhere, broker = make_broker(*options), make_broker(*options, data_dir=btrfs.data_dir)
    for each in elsewhere, broker:
        each.client().create_topic("log")
    until(lambda: writers_under_load(elsewhere) == 2, "two threads write on another file system")
    assert writers_under_load(broker) == 1
    assert writers_under_load(broker.restart()) == 1


def test_an_unreadable_frame_is_not_taken_for_the_end_of_the_journal(btrfs, make_broker):
    broker = filled_broker(btrfs, make_broker)
    broker.kill9()
    journal, = broker.data_dir.glob("journal/*")
    # Nothing but the error may show that the frame was durable.
    (journal / "evidence").unlink()
    path = next(path for path in journal.glob("*.journal") if b"value-19" in path.read_bytes())
    position = path.read_bytes().index(b"value-19")
    os.truncate(path, position - position % BLOCK + BLOCK)
    btrfs.make_unreadable(path, position)
    expect_refusal(broker, path)
    assert broker.start_recovered().client().values("log")[:19] == VALUES[:19]
    assert any(b"value-18" in copy.read_bytes() for copy in broker.data_dir.glob("lost/journal*/*"))
    broker.kill9()
    assert broker.start().client().values("log")[:19] == VALUES[:19]


def test_a_single_broker_gets_past_unreadable_blocks_of_its_active_segment(btrfs, make_broker):
    broker = filled_broker(btrfs, make_broker)
    path = checkpointed_segment(broker)
    assert broker.stop() == 0
    btrfs.make_unreadable(path, len(path.read_bytes().rstrip(b"\0")))
    btrfs.make_unreadable(path, 8 * BLOCK)
    expect_refusal(broker, path)
    produce(broker.start_recovered(), VALUES * 2)
    client = broker.restart().client()
    assert client.post("/admin/scrub").json["files_damaged"] == 0
    values = client.values("log")
    assert values[-40:] == VALUES * 2
    assert len(values) >= 55 and values[:-40] == sorted({*values[:-40]} & {*VALUES})


@pytest.mark.parametrize("name", ["frame", "header", "evidence"])
def test_a_node_with_an_unreadable_journal_is_rebuilt(btrfs, make_cluster, name):
    cluster, broker, journal = stopped_node(btrfs, make_cluster)
    if name == "evidence":
        for path in journal / name, broker.data_dir / "esker.node", broker.data_dir / "esker.meta":
            btrfs.make_unreadable(path, 0)
    else:
        btrfs.make_unreadable(min(journal.glob("*.journal")), 2 * BLOCK if name == "frame" else 0)
    assert bool(broker.start().events("journal-lost")) == (name != "evidence")
    expect_rebuilt(cluster, broker, VALUES)
    assert not broker.restart().events("journal-lost")


def test_unreadable_blocks_of_a_segment_are_repaired_from_a_replica(btrfs, make_cluster):
    cluster, broker, _ = stopped_node(btrfs, make_cluster)
    path, = broker.data_dir.glob("groups/*/*.segment")
    batches = path.read_bytes()[BLOCK:].rstrip(b"\0")
    for position in 0, 8 * BLOCK, BLOCK + len(batches):
        btrfs.make_unreadable(path, position)
    broker.start()
    cluster.settle()
    until(lambda: broker.client().post("/admin/scrub").json["files_damaged"] == 0)
    assert path.read_bytes()[BLOCK:].rstrip(b"\0") == batches
