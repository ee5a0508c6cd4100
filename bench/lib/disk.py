# SPDX-License-Identifier: Apache-2.0
"""The disk under a folder, and what was transferred to and from it."""
import os
import pathlib

SECTOR_BYTES = 512


class Disk:
    def __init__(self, folder: pathlib.Path) -> None:
        number = folder.stat().st_dev
        device = pathlib.Path(f"/sys/dev/block/{os.major(number)}:{os.minor(number)}").resolve()
        self.device = device.parent if (device / "partition").exists() else device

    def number(self) -> str:
        """MAJOR:MINOR"""
        return (self.device / "dev").read_text(encoding="ascii").strip()

    def writes(self) -> int:
        """The write requests that the device has completed."""
        return int((self.device / "stat").read_text(encoding="ascii").split()[4])

    def transferred_bytes(self) -> tuple[int, int]:
        """Read and written, by all processes; zeros where the folder has no block device."""
        if not (self.device / "stat").exists():
            return 0, 0
        fields = (self.device / "stat").read_text(encoding="ascii").split()
        return int(fields[2]) * SECTOR_BYTES, int(fields[6]) * SECTOR_BYTES
