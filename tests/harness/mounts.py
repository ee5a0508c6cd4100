# SPDX-License-Identifier: Apache-2.0
"""Real file systems for tests that run as root."""
import ctypes
import os
import pathlib
import shutil
import subprocess

import pytest

CLONE_NEWNS = 0x20000
IMAGE_BYTES = 400 << 20  # XFS needs 300 MiB.


def run(*command: object) -> str:
    """Returns the output of a command that must succeed. Skips the test if it is not installed."""
    if shutil.which(str(command[0])) is None:
        pytest.skip(f"needs {command[0]}")
    result = subprocess.run([str(word) for word in command], check=False, capture_output=True,
                            text=True)
    assert result.returncode == 0, result
    return result.stdout


def keep_mounts_private() -> None:
    """Enters a new mount namespace. Its mounts end with this process and its children, and the
    namespace of another test cannot keep a copy of them."""
    if ctypes.CDLL(None).unshare(CLONE_NEWNS) != 0:
        pytest.skip("needs the right to mount")
    if not all(os.path.exists(device) for device in ("/dev/fuse", "/dev/loop-control")):
        pytest.skip("needs FUSE and loop devices")
    run("mount", "--make-rprivate", "/")


def make_image(image: pathlib.Path, file_system: str) -> None:
    with image.open("wb") as file:
        file.truncate(IMAGE_BYTES)
    run(f"mkfs.{file_system}", "-q", *(["-b4096", "-m0"] if file_system == "ext4" else []), image)
