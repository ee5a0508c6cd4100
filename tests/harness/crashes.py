# SPDX-License-Identifier: Apache-2.0
"""Notices crashes in the processes that tests start, so that tests/conftest.py can fail the test.

There are three kinds of evidence: the exit status of any subprocess, a line in a broker's log, and
a sanitizer's report. Sanitizers write their reports to files, so those also show the crashes of
processes that a script has started. A test that wants a crash declares it with expect().
"""
import os
import pathlib
import re
import shutil
import signal
import subprocess
import tempfile
import threading

FATAL = {signal.SIGSEGV, signal.SIGABRT, signal.SIGBUS, signal.SIGILL, signal.SIGFPE, signal.SIGSYS,
         signal.SIGTRAP}
EVIDENCE = re.compile(r'"event": ?"crashed"|assertion failed: .*\.[ch]:\d+\)|: runtime error: |'
                      r"(ERROR|SUMMARY): \w+Sanitizer|WARNING: ThreadSanitizer")

_lock = threading.RLock()
_running = []
_found = []  # Pairs of a process id and a description.
_expected = set()  # They outlast their test, because a log's last lines may be read after it.


class WatchedProcess(subprocess.Popen):
    def __init__(self, *arguments, **options):
        super().__init__(*arguments, **options)
        with _lock:
            _judge_ended()
            _running.append(self)


def _judge_ended():
    for process in [each for each in _running if each.returncode is not None]:
        _running.remove(process)
        # A shell reports its child's signal as 128 plus the number.
        for number in {-process.returncode, process.returncode - 128} & FATAL:
            _found.append((process.pid, f"{process.args} ended with {signal.Signals(number).name}"))


def expect(process):
    """Declares that the test makes this process crash."""
    _expected.add(process.pid)


def examine_line(pid, line):
    """A broker may be killed while it reports its crash, so its exit status is not enough."""
    if EVIDENCE.search(line):
        with _lock:
            _found.append((pid, line))


class Watch:
    """Watches all processes that are started from now on."""

    def __init__(self):
        self.reports = pathlib.Path(tempfile.mkdtemp(prefix="esker-reports-"))
        self.reports.chmod(0o1777)  # Some tests run programs as other users.
        options = f":log_path={self.reports}/report:abort_on_error=1"
        for name, more in {"ASAN_OPTIONS": ":handle_abort=1", "TSAN_OPTIONS": "",
                           "UBSAN_OPTIONS": ":print_stacktrace=1"}.items():
            os.environ[name] = os.environ.get(name, "") + options + more
        subprocess.Popen = WatchedProcess

    def take_crashes(self):
        """Describes the undeclared crashes since the last call."""
        with _lock:
            for process in _running:
                process.poll()
            _judge_ended()
            for file in self.reports.iterdir():
                if EVIDENCE.search(text := file.read_text("utf-8", "replace")):
                    _found.append((int(file.suffix[1:]), text))
                    file.unlink()
            crashes = [f"process {pid} crashed: {text}" for pid, text in _found
                       if pid not in _expected]
            _found.clear()
        return crashes

    def close(self):
        shutil.rmtree(self.reports, ignore_errors=True)
