# SPDX-License-Identifier: Apache-2.0
"""Controlling terminals, through which esk asks before it deletes."""
import contextlib
import fcntl
import os
import pty
import signal
import subprocess
import termios

from harness.broker import TIMEOUT_S


def leave_terminal() -> None:
    """Gives up the controlling terminal, so that no child asks the person who runs the tests. The
    process stays in its process group, and so still gets Ctrl-C."""
    usual = signal.signal(signal.SIGHUP, signal.SIG_IGN)  # A session's leader gets this signal.
    with contextlib.suppress(OSError), open("/dev/tty", "rb", buffering=0) as terminal:
        fcntl.ioctl(terminal, termios.TIOCNOTTY)
    signal.signal(signal.SIGHUP, usual)


def run_at_terminal(line: str, typed: bytes, timeout_s: float = TIMEOUT_S) -> tuple[int, str]:
    """Runs a line of bash on a new controlling terminal. Returns the exit code and the screen."""
    near, far = pty.openpty()
    os.write(near, typed)
    try:
        code = subprocess.run(["setsid", "--ctty", "bash", "-o", "pipefail", "-c", line], stdin=far,
                              stdout=far, stderr=far, timeout=timeout_s, check=False).returncode
    finally:
        os.close(far)
    screen = b""
    with contextlib.suppress(OSError):  # The other end is closed.
        while part := os.read(near, 65536):
            screen += part
    os.close(near)
    return code, screen.decode()
