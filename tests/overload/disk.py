# SPDX-License-Identifier: Apache-2.0
"""A node's own disk. A tmpfs would count against the container's memory, and have no cold reads."""
import shutil
import subprocess

from harness.small_disks import SmallDisk

DISK_BYTES = 2 << 30


def succeeds(*command):
    return (shutil.which(command[0]) is not None and
            subprocess.run(command, check=False, capture_output=True).returncode == 0)


class Disk(SmallDisk):
    """An ext4 image. Without the right to mount, it is an ordinary folder that cannot be filled.
    No test cuts its power, so it has no journal and ignores flushes, which saves time."""

    def __init__(self, folder):
        folder.mkdir()
        self.folder, self.data_dir, image = folder, folder / "data", folder.with_suffix(".image")
        with image.open("wb") as file:
            file.truncate(DISK_BYTES)
        self.is_mounted = (
            succeeds("mkfs.ext4", "-q", "-b4096", "-m0", "-N8192", "-O^has_journal", image) and
            succeeds("mount", "-o", "loop,nobarrier,noinit_itable", image, folder))
        if self.is_mounted:  # The image's pages must not be cached a second time.
            device = subprocess.check_output(["findmnt", "-no", "SOURCE", folder], text=True)
            succeeds("losetup", "--direct-io=on", device.strip())

    def close(self):
        if self.is_mounted:
            super().close()
