# SPDX-License-Identifier: Apache-2.0
"""Formatted disks, which need root and loop devices. The cloud volume also needs libfuse3-dev.

Its limits are below the block device, so they also apply to the writeback of the page cache. Like a
real network volume, the device has no write cache: a write is durable when it completes.
"""
import contextlib
import dataclasses
import pathlib
import signal
import subprocess
from collections.abc import Iterator

from harness.waiting import until

SOURCE = pathlib.Path(__file__).resolve().parents[2] / "bench" / "volume" / "slow_file.c"
VOLUME_BYTES = 10 << 30  # The written part takes memory.
READY_BYTES = 1 << 30  # See slow_file.c.
OPERATIONS_PER_SECOND = 3000
OPERATION_KIB_MAX = 256
BYTES_PER_SECOND = 125 * 10**6
LATENCY_SECONDS = 0.002


@dataclasses.dataclass(frozen=True)
class FileSystem:
    name: str
    make: tuple[str, ...]
    mount_options: str


FILE_SYSTEMS = {
    "ext4": FileSystem("ext4", ("mkfs.ext4", "-q", "-E",
                                "nodiscard,lazy_itable_init,lazy_journal_init"), "noinit_itable"),
    "xfs": FileSystem("XFS", ("mkfs.xfs", "-q", "-K"), "defaults"),
}


@dataclasses.dataclass(frozen=True)
class Volume:
    mount: pathlib.Path
    server: subprocess.Popen[bytes]
    device: str
    mount_options: str

    def empty_caches(self) -> None:
        """Does what a reboot does. Nothing may have a file open."""
        output("umount", self.mount)
        output("blockdev", "--flushbufs", self.device)
        output("mount", "-o", self.mount_options, self.device, self.mount)

    def totals(self) -> tuple[int, int]:
        """Returns the number of reads and writes so far, and the bytes of the reads."""
        path = pathlib.Path("/sys/block") / pathlib.Path(self.device).name / "stat"
        counts = [int(word) for word in path.read_text(encoding="ascii").split()]
        return counts[0] + counts[4], counts[2] * 512

    @contextlib.contextmanager
    def paused(self) -> Iterator[None]:
        """No read or write completes meanwhile."""
        try:
            self.server.send_signal(signal.SIGSTOP)
            yield
        finally:
            self.server.send_signal(signal.SIGCONT)


def output(*command: object) -> str:
    return subprocess.check_output([str(word) for word in command], text=True).strip()


@contextlib.contextmanager
def cloud_volume(folder: pathlib.Path) -> Iterator[pathlib.Path]:
    """Yields the mount point of a simulated volume with ext4 and the usual bandwidth."""
    with simulated_volume(folder, BYTES_PER_SECOND, "ext4", ready_bytes=0) as volume:
        yield volume.mount


@contextlib.contextmanager
def simulated_volume(folder: pathlib.Path, bytes_per_second: int, file_system: str,
                     ready_bytes: int = READY_BYTES) -> Iterator[Volume]:
    """Mounts a new volume below the folder. Its users must have ended before the block ends."""
    program, image, mount = folder / "slow_file", folder / "volume.img", folder / "volume"
    output("cc", "-O2", "-D_GNU_SOURCE", SOURCE, "-o", program, "-lm",
           *output("pkg-config", "--cflags", "--libs", "fuse3").split())
    image.touch()
    mount.mkdir()
    with contextlib.ExitStack() as stack:
        # In its own process group, the server outlasts a Ctrl-C until the volume is unmounted.
        server = stack.enter_context(subprocess.Popen(
            [str(word) for word in (program, image, VOLUME_BYTES, ready_bytes,
                                    OPERATIONS_PER_SECOND, bytes_per_second, LATENCY_SECONDS)],
            process_group=0))
        stack.callback(server.terminate)
        until(lambda: image.stat().st_size or server.poll() is not None, "the volume's file")
        if server.poll() is not None:
            raise SystemExit("The volume could not be mounted. It needs root and /dev/fuse.")
        device = output("losetup", "--find", "--show", "--direct-io=on", image)
        stack.callback(output, "losetup", "--detach", device)
        queue = pathlib.Path("/sys/block") / pathlib.Path(device).name / "queue"
        for name, value in ("write_cache", "write through"), ("max_sectors_kb", OPERATION_KIB_MAX):
            stack.callback((queue / name).write_bytes, (queue / name).read_bytes())
            (queue / name).write_text(str(value), encoding="ascii")
        output(*FILE_SYSTEMS[file_system].make, device)
        output("mount", "-o", FILE_SYSTEMS[file_system].mount_options, device, mount)
        stack.callback(output, "umount", mount)
        yield Volume(mount, server, device, FILE_SYSTEMS[file_system].mount_options)


class LoopDisk:
    """An ext4 file system on a loop device with direct I/O, whose caches can be emptied alone."""

    def __init__(self, folder: pathlib.Path, size_bytes: int, inodes: int) -> None:
        folder.mkdir()
        self.image, self.mount = folder / "image", folder / "mount"
        self.mount.mkdir()
        output("truncate", "--size", size_bytes, self.image)
        output("mkfs.ext4", "-q", "-N", inodes, "-E", "lazy_journal_init", self.image)
        self.device = output("losetup", "--find", "--show", "--direct-io=on", self.image)
        output("mount", "-o", "noinit_itable", self.device, self.mount)

    def close(self) -> None:
        output("umount", "--lazy", self.mount)
        output("losetup", "--detach", self.device)
        self.image.unlink()

    def empty_caches(self) -> None:
        """Nothing may have a file open."""
        output("umount", self.mount)
        output("blockdev", "--flushbufs", self.device)
        output("mount", "-o", "noinit_itable", self.device, self.mount)

    def reads(self) -> int:
        counts = pathlib.Path("/sys/block") / pathlib.Path(self.device).name / "stat"
        return int(counts.read_text(encoding="ascii").split()[0])
