# SPDX-License-Identifier: Apache-2.0
"""File systems of a few MiB, and ways to fill them. Mounting them needs root."""
import collections
import errno
import os
import pathlib
import shutil
import subprocess
from typing import Any

import pytest

from harness.waiting import attempts

MIB = 1 << 20
RECORD = "x" * (MIB // 4)


class SmallDisk:
    def __init__(self, folder: pathlib.Path, mib: int) -> None:
        folder.mkdir()
        self.folder, self.data_dir = folder, folder / "data"
        command = ["mount", "-t", "tmpfs", "-o", f"size={mib}m", "esker-test", str(folder)]
        if subprocess.run(command, check=False, capture_output=True).returncode != 0:
            pytest.skip("needs the right to mount")

    def close(self) -> None:
        subprocess.run(["umount", "-l", self.folder], check=True)

    @property
    def used_percent(self) -> float:
        usage = shutil.disk_usage(self.folder)
        return 100 * usage.used / usage.total

    def take(self, size: int) -> None:
        """Takes that many bytes, as another program would."""
        with (self.folder / "taken").open("ab") as file:
            os.posix_fallocate(file.fileno(), file.tell(), size)

    def leave(self, size: int) -> None:
        """Takes all but that many bytes. A large allocation is slow, and a broker may write
        meanwhile, so the steps become smaller towards the end."""
        while (excess := shutil.disk_usage(self.folder).free - size) > 0:
            try:
                self.take(excess if excess <= MIB else excess // 2)
            except OSError as error:
                if error.errno != errno.ENOSPC:
                    raise

    def give_back(self) -> None:
        (self.folder / "taken").unlink()


def write(client: Any, topic: str, partition: int = 0, quarters: int = 1) -> int:
    """Produces that many quarters of a MiB, and returns the status."""
    records = [{"key": "k", "value": RECORD, "partition": partition}] * quarters
    return int(client.post(f"/topics/{topic}/produce", {"records": records}).status)


def write_until(client: Any, topic: str, status: int) -> None:
    seen: collections.Counter[int] = collections.Counter()
    for _ in attempts(lambda: f"a produce that gets {status}, but got {dict(seen)}"):
        seen[write(client, topic, quarters=4)] += 1
        if status in seen:
            return
