# SPDX-License-Identifier: Apache-2.0
"""What conda-forge's Python lacks of the module os."""
import ctypes
import os

SYS_PIDFD_OPEN = 434  # on every architecture


def pidfd_open(pid):
    """Returns a descriptor that becomes readable when the process ends."""
    descriptor = ctypes.CDLL(None, use_errno=True).syscall(SYS_PIDFD_OPEN, pid, 0)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), os.strerror(ctypes.get_errno()))
    return descriptor
