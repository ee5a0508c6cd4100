# SPDX-License-Identifier: Apache-2.0
"""A temporary directory and its brokers, which end with this process however it ends.

Three pipes do this, because the system closes the descriptors of a process that is killed:

- Only this process can write to the brokers' standard input, and --stop-on-eof stops them.
- This process writes the brokers' process ids to a shell. When that pipe ends, the shell sends
  them SIGCONT, because a broker that the test has paused cannot read its input.
- This process and the brokers can write to another pipe of that shell. That pipe ends when all of
  them are gone, and the shell then removes the directory.
"""
from __future__ import annotations

import contextlib
import os
import pathlib
import subprocess
import tempfile
from typing import IO

from . import programs

# The second pipe is descriptor 1, because a shell cannot name descriptors above 9.
CLEANER = """trap "" HUP INT TERM
while read -r line; do set -- $line; done
[ $# = 0 ] || kill -CONT "$@" 2>/dev/null
read -r _ <&1
command -p rm -rf -- "$0"
"""

write_ends: set[int] = set()


def close_in_forked_child() -> None:
    while write_ends:
        os.close(write_ends.pop())


os.register_at_fork(after_in_child=close_in_forked_child)


def open_pipe() -> tuple[int, int]:
    ends = os.pipe()
    write_ends.add(ends[1])
    return ends


class Workspace:
    def __init__(self) -> None:
        self.path = pathlib.Path(tempfile.mkdtemp(prefix="esker-"))
        self._input, self._input_writer = open_pipe()
        cleaner_input, self._cleaner_writer = open_pipe()
        ids, self._ids_writer = open_pipe()
        self._cleaner = subprocess.Popen(["/bin/sh", "-c", CLEANER, self.path], stdin=ids,
                                         stdout=cleaner_input, start_new_session=True)
        os.close(cleaner_input)
        os.close(ids)
        self._brokers: list[subprocess.Popen[bytes]] = []

    def spawn(self, options: list[str], log: IO[bytes]) -> subprocess.Popen[bytes]:
        # The ESKER_ variables of the user's own broker must not configure a test's broker.
        environment = {name: value for name, value in os.environ.items()
                       if not name.startswith(("ESKER_", "KAFKA_"))}
        process = subprocess.Popen(
            [programs.find("esker"), "--stop-on-eof", *options], stdin=self._input,
            stdout=subprocess.PIPE, stderr=log, pass_fds=[self._cleaner_writer],
            env={**environment, "TMPDIR": str(self.path)})
        self._brokers.append(process)
        self._send_ids()
        return process

    def _send_ids(self) -> None:
        ids = " ".join(str(broker.pid) for broker in self._brokers if broker.poll() is None)
        with contextlib.suppress(BrokenPipeError):
            os.write(self._ids_writer, f"{ids}\n".encode())

    def close(self) -> None:
        """Waits until the brokers have ended and the directory is removed."""
        self._send_ids()
        for descriptor in self._input, self._input_writer, self._ids_writer, self._cleaner_writer:
            write_ends.discard(descriptor)
            os.close(descriptor)
        self._cleaner.wait()
