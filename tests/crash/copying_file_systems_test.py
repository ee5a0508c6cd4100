# SPDX-License-Identifier: Apache-2.0
"""Full disks under file systems that write a block to a new place each time (btrfs; XFS where files
share blocks, as after `cp`): there a file that was written in full needs room to be written again.
A topic can be deleted nonetheless, and that brings the room back."""
import shutil
import subprocess

import pytest

from harness.waiting import until

SIZE = 100_000


@pytest.fixture(params=["btrfs", "xfs"])
def copying_disk(request, data_root):
    """A small file system of that kind, in a file."""
    maker = shutil.which(f"mkfs.{request.param}") or shutil.which(f"/sbin/mkfs.{request.param}")
    if maker is None:
        pytest.skip(f"needs mkfs.{request.param}")
    image, folder = data_root / "image", data_root / "disk"
    folder.mkdir()
    with image.open("wb") as file:
        file.truncate(400 << 20)
    subprocess.run([maker, "-q", image], check=True, capture_output=True)
    mounted = subprocess.run(["mount", "-o", "loop", image, folder], check=False,
                             capture_output=True)
    if mounted.returncode != 0:
        pytest.skip("needs the right to mount")
    yield folder
    subprocess.run(["umount", "-l", folder], check=True)


def fill(client, topic):
    """Produces until there is no room; how many records were acknowledged."""
    count = 0
    while True:
        records = {"records": [{"value": str(count).ljust(SIZE, "x"), "partition": 0}]}
        answer = client.post(f"/topics/{topic}/produce", records)
        if answer.status == 200:
            count += 1
            continue
        assert answer.status in (503, 507), answer
        return count


def take_the_rest(folder):
    """Somebody else fills the disk to its last byte."""
    for size in (1 << 20, 4096, 1):
        try:
            with (folder / "filler").open("ab", buffering=0) as file:
                while file.write(b"f" * size) > 0:
                    pass
        except OSError:
            pass


def test_a_topic_can_be_deleted_on_a_full_disk(make_broker, copying_disk):
    folder = copying_disk / "data"
    broker = make_broker("--shards", "1", data_dir=folder)
    client = broker.client()
    client.create_topic("kept")
    client.create_topic("large", segment_bytes=4 << 20)
    client.produce("kept", "here")
    for _ in range(300):
        client.produce("large", {"value": "before".ljust(SIZE, "x"), "partition": 0})
    assert broker.stop() == 0
    copy = copying_disk / "copy"
    subprocess.run(["cp", "-a", "--reflink=always", folder, copy], check=True)
    broker = make_broker("--shards", "1", data_dir=copy)
    client = broker.client()
    fill(client, "large")
    take_the_rest(copying_disk)
    assert client.delete("/topics/large").status == 200
    again = {"records": [{"value": "again"}]}
    until(lambda: client.post("/topics/kept/produce", again).status == 200)
    assert client.values("kept") == ["here", "again"]
    broker.kill9()
    broker.start()
    assert broker.client().values("kept") == ["here", "again"]
    assert [t["name"] for t in broker.client().get("/topics").json["topics"]] == ["kept"]
    assert broker.stop() == 0
