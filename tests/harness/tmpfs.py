# SPDX-License-Identifier: Apache-2.0
"""Finds a file system in memory for the tests' data, where syncs cost no time."""
import fcntl
import os
import tempfile

TMPFS = "/dev/shm"
FREE_BYTES_MIN = 6 << 30


def usable_tmpfs():
    """Returns None unless the tmpfs has room, runs programs and has direct I/O, as disks do."""
    try:
        with tempfile.TemporaryFile(dir=TMPFS) as file:
            fcntl.fcntl(file, fcntl.F_SETFL, os.O_DIRECT)
        status = os.statvfs(TMPFS)
    except OSError:
        return None
    has_room = status.f_bavail * status.f_frsize >= FREE_BYTES_MIN
    return TMPFS if has_room and not status.f_flag & os.ST_NOEXEC else None
