# SPDX-License-Identifier: Apache-2.0
"""Disks on one power supply: a file system on a loop device over the file of cached_file.c."""
import errno
import mmap
import os
import pathlib
import shutil
import subprocess
import threading

from harness.mounts import make_image, run
from harness.waiting import TIMEOUT_S, until

MOUNT_OPTIONS = {"ext4": "noinit_itable", "xfs": "nouuid", "btrfs": "nodiscard"}
NEVER = 1 << 62


def build_server(folder: pathlib.Path) -> pathlib.Path:
    program = folder / "cached_file"
    run("cc", "-O1", "-D_GNU_SOURCE", pathlib.Path(__file__).with_name("cached_file.c"),
        "-o", program, *run("pkg-config", "--cflags", "--libs", "fuse3").split())
    return program


class Power:
    """The test's side of `struct power`."""

    IS_OFF, FLUSHES_LEFT, IGNORED_FLUSHES = range(3)

    def __init__(self, path: pathlib.Path, ignored_flushes: int) -> None:
        self.path, self.off = path, threading.Event()
        path.write_bytes(bytes(3 * 8))
        with path.open("r+b") as file:
            self._fields = memoryview(mmap.mmap(file.fileno(), 0)).cast("q")
        self._fields[self.IGNORED_FLUSHES] = ignored_flushes

    @property
    def is_off(self) -> bool:
        return bool(self._fields[self.IS_OFF])

    @property
    def is_cut_due(self) -> bool:
        return self._fields[self.FLUSHES_LEFT] < 0

    def switch_on(self) -> None:
        self.off.clear()
        self.cut_after(NEVER)
        self._fields[self.IS_OFF] = 0

    def cut_after(self, flushes: int) -> None:
        self._fields[self.FLUSHES_LEFT] = flushes

    def cut(self) -> None:
        self._fields[self.IS_OFF] = 1
        self.off.set()


class Disk:
    def __init__(self, folder: pathlib.Path, file_system: str) -> None:
        self.file_system = file_system
        self.image, self.device, self.root = folder / "image", folder / "device", folder / "root"
        self.server: subprocess.Popen[bytes] | None = None
        self.root.mkdir(parents=True)
        self.device.touch()
        make_image(self.image, file_system)

    def mount(self, program: pathlib.Path, power: Power, seed: int) -> None:
        # btrfs assumes 4 KiB, and XFS's own log recovery can fail on a torn directory block.
        sector_bytes = 512 if self.file_system == "ext4" else 4096
        # In its own process group, the server outlasts a Ctrl-C until the disk is unmounted.
        server = self.server = subprocess.Popen(
            [program, self.device, self.image, power.path, str(seed), str(sector_bytes)],
            stdin=subprocess.PIPE, process_group=0)
        until(lambda: server.poll() is not None or self.device.stat().st_size, "the FUSE file")
        loop = pathlib.Path(run("losetup", "--find", "--show", self.device).strip())
        try:
            # A loop device keeps the setting of its last user, which may have turned flushes off.
            pathlib.Path("/sys/block", loop.name, "queue/write_cache").write_bytes(b"write back")
            run("mount", "-t", self.file_system, "-o", MOUNT_OPTIONS[self.file_system], loop,
                self.root)
        finally:
            run("losetup", "--detach", loop)  # This takes effect at the unmount.

    def end_last_flush(self) -> None:
        if self.server is not None and self.server.stdin is not None:
            self.server.stdin.close()

    def unmount(self) -> None:
        """Leaves the image as the power cut has left it."""
        server, self.server = self.server, None
        if server is not None:
            if self.root.is_mount():
                run("umount", self.root)
            run("umount", "--lazy", self.device)
            assert server.wait(TIMEOUT_S) == 0

    def fill(self, left_bytes: int) -> None:
        """Takes all but about that many bytes, as another program would."""
        with (self.root / "filler").open("wb") as file:
            step, size = 64 << 20, 0
            while step >= 4096:
                if shutil.disk_usage(self.root).free - step < left_bytes:
                    step //= 2
                    continue
                try:
                    os.posix_fallocate(file.fileno(), size, step)
                    size += step
                except OSError as error:
                    if error.errno != errno.ENOSPC:
                        raise
                    step //= 2
            os.fsync(file.fileno())

    def free(self) -> None:
        if (self.root / "filler").exists():
            (self.root / "filler").unlink()
            run("sync", "--file-system", self.root)  # btrfs frees the space only then.
