# SPDX-License-Identifier: Apache-2.0
"""The rate at which the disk alone takes the writes of a load, measured by fio."""
import argparse
import functools
import json
import os
import shutil
import subprocess
import tempfile
from statistics import median
from typing import Any

from lib.host import CoreTime

BLOCK_BYTES = 4096
WRITE_BYTES_MAX = 4 << 20  # as in a direct write of Esker
RATE_GOAL = 0.9


def add_option(parser: argparse.ArgumentParser) -> None:
    parser.add_argument("--fio", action="store_true",
                        help="also measure the disk alone, in the cases that write at full speed")


def check_installed(run: Any) -> None:
    if run.arguments.fio and not shutil.which("fio"):
        raise SystemExit("--fio needs the program fio. Install it, or leave the option out.")


def write_bytes(bytes_in_flight: float, files: int) -> int:
    """A broker can at best write all of a partition's unacknowledged records at once."""
    blocks = max(round(bytes_in_flight / files / BLOCK_BYTES), 1)
    return min(blocks * BLOCK_BYTES, WRITE_BYTES_MAX)


def one_round(run: Any, files: int, size_bytes: int, seconds: float) -> dict[str, float]:
    """Each file has a thread that appends to it with direct I/O, and syncs after each write."""
    with tempfile.TemporaryDirectory(dir=run.folder) as folder:
        cores = CoreTime()
        output = subprocess.check_output(
            ["fio", "--name=log", f"--numjobs={files}", f"--bs={size_bytes}", "--rw=write",
             "--direct=1", "--fdatasync=1", "--ioengine=psync", "--thread", "--size=1t",
             "--fallocate=none", "--create_on_open=1", f"--runtime={round(seconds * 1000)}ms",
             "--group_reporting", "--output-format=json"], cwd=folder)
        shares = cores.shares()
    os.sync()
    return shares | {"bytes_per_second": json.loads(output)["jobs"][0]["write"]["bw_bytes"]}


def compare(run: Any, title: str, rates: list[float], record_bytes: float, records_in_flight: int,
            partitions: int, seconds: float) -> None:
    """Records Esker's rates beside the rates at which the disk takes such records."""
    size_bytes = write_bytes(records_in_flight * record_bytes, partitions)
    measure = functools.partial(one_round, run, partitions, size_bytes, seconds)
    disk = [run.keeper.take(f"{title}, fio", measure)["bytes_per_second"] for _ in rates]
    run.note(f"{title}, fio: {median(disk) / 1e6:,.0f} MB/s in synced writes of "
             f"{size_bytes >> 10} KiB to {partitions} files, for records of {record_bytes:,.0f} B")
    run.headline(f"{title}: rate", rates, " records/s",
                 {"the disk alone": [each / record_bytes for each in disk]})
    run.goal(f"{title}: rate, ratio to the disk's", median(rates) * record_bytes / median(disk),
             RATE_GOAL, at_least=True)
