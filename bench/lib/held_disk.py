# SPDX-License-Identifier: Apache-2.0
"""The disk under a folder: what was written to it, and a cgroup that holds processes to a rate."""
import os
import pathlib

CGROUPS = pathlib.Path("/sys/fs/cgroup")
SECTOR_BYTES = 512


class Disk:
    """With a rate, reads and writes of the processes that it holds each have that budget. That
    takes root and the blkio or io controller: OSError without them."""

    def __init__(self, folder: pathlib.Path, megabytes_per_second: int = 0) -> None:
        number = folder.stat().st_dev
        device = pathlib.Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
        self.device = device.parent if (device / "partition").exists() else device
        self.name = f"held at {megabytes_per_second} MB/s" if megabytes_per_second else "plain disk"
        self.group: pathlib.Path | None = None
        if megabytes_per_second:
            self._limit(megabytes_per_second * 10**6)

    def _limit(self, rate: int) -> None:
        name = (self.device / "dev").read_text(encoding="ascii").strip()
        parent, limits = CGROUPS, {"io.max": f"{name} rbps={rate} wbps={rate}"}
        if (CGROUPS / "blkio").is_dir():
            parent = CGROUPS / "blkio"
            limits = {f"blkio.throttle.{way}_bps_device": f"{name} {rate}"
                      for way in ("read", "write")}
        self.group = parent / f"esker-bench-{os.getpid()}"
        self.group.mkdir()
        try:
            for file, text in limits.items():
                (self.group / file).write_text(text, encoding="ascii")
        except OSError:
            self.close()
            raise

    def hold(self, pid: int) -> None:
        if self.group:
            (self.group / "cgroup.procs").write_text(str(pid), encoding="ascii")

    def close(self) -> None:
        """After the processes that it holds have ended."""
        if self.group:
            self.group.rmdir()

    def transferred_bytes(self) -> tuple[int, int]:
        """Read and written, by all processes; zeros where the folder has no block device."""
        if not (self.device / "stat").exists():
            return 0, 0
        fields = (self.device / "stat").read_text(encoding="ascii").split()
        return int(fields[2]) * SECTOR_BYTES, int(fields[6]) * SECTOR_BYTES
