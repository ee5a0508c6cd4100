# SPDX-License-Identifier: Apache-2.0
"""Shifts the wall clock of the programs that a test starts. Their monotonic clock stays.

The programs also see another boot id, because a broker believes the wall clock only after a reboot.
libfaketime would do this too, but it hangs in programs that are built with a sanitizer.
"""
import atexit
import functools
import mmap
import os
import pathlib
import subprocess
import tempfile
import time
import uuid

import pytest

from harness.broker import esker_binary

SHIFT = "ESKER_TEST_CLOCK_SHIFT_S"
STEPS = "ESKER_TEST_CLOCK_STEPS"  # A file with a further shift in seconds, which may change.
BOOT_ID = "ESKER_TEST_BOOT_ID"  # A file that replaces the boot id.
SOURCE = f"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <fcntl.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long shift_s, no_steps;
static volatile long *steps_s = &no_steps;

__attribute__((constructor)) static void read_shift(void) {{
    shift_s = atol(getenv("{SHIFT}") ?: "0");
    if (getenv("{STEPS}") != NULL) {{
        int file = open(getenv("{STEPS}"), O_RDONLY);
        steps_s = mmap(NULL, sizeof(long), PROT_READ, MAP_SHARED, file, 0);
        close(file);
    }}
}}

int clock_gettime(clockid_t clock, struct timespec *now) {{
    int result = syscall(SYS_clock_gettime, clock, now);
    int is_wall = clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE;
    now->tv_sec += is_wall ? shift_s + *steps_s : 0;
    return result;
}}

time_t time(time_t *copy) {{
    struct timespec now;
    clock_gettime(CLOCK_REALTIME, &now);
    return copy ? *copy = now.tv_sec : now.tv_sec;
}}

#define OPEN_OTHER_BOOT(name) void *name(const char *path, const char *mode) {{ \\
    void *(*real)(const char *, const char *) = dlsym(RTLD_NEXT, #name); \\
    int is_boot_id = strcmp(path, "/proc/sys/kernel/random/boot_id") == 0; \\
    return real(is_boot_id ? getenv("{BOOT_ID}") ?: "/proc/sys/kernel/ostype" : path, mode); \\
}}
OPEN_OTHER_BOOT(fopen)
OPEN_OTHER_BOOT(fopen64)
"""


def is_emulated() -> bool:
    return pathlib.Path(esker_binary()).parent.name == "emulated"


@functools.cache
def library() -> str:
    descriptor, path = tempfile.mkstemp(prefix="esker-clock-", suffix=".so")
    os.close(descriptor)
    atexit.register(os.remove, path)
    compiler = ["cc"]
    if is_emulated():
        target = pathlib.Path(esker_binary()).parents[1] / "target.txt"
        triplet, sysroot = target.read_text().splitlines()
        compiler = ["clang-22", f"--target={triplet}", f"--sysroot={sysroot}", "-fuse-ld=lld"]
    subprocess.run([*compiler, "-w", "-shared", "-fPIC", "-o", path, "-xc", "-"], input=SOURCE,
                   text=True, check=True)
    return path


def preloading() -> dict[str, str]:
    name, value = ("QEMU_SET_ENV", f"LD_PRELOAD={library()}") if is_emulated() else (
        "LD_PRELOAD", library())
    return {name: value,
            "ASAN_OPTIONS": os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0"}


def set_clock(monkeypatch: pytest.MonkeyPatch, now_s: float) -> None:
    """Programs that start from now on see a clock that shows `now_s` at this moment."""
    for name, value in (preloading() | {SHIFT: str(int(now_s - time.time()))}).items():
        monkeypatch.setenv(name, value)


class MovableClock:
    """The wall clock and the boot id of the programs that start with `environment`."""

    def __init__(self, path: pathlib.Path) -> None:
        self.ahead_s = 0
        self.boot_id = path.with_suffix(".boot")
        self.environment = preloading() | {STEPS: str(path), BOOT_ID: str(self.boot_id)}
        path.write_bytes(bytes(8))
        with path.open("r+b") as file:
            self.shared = memoryview(mmap.mmap(file.fileno(), 8)).cast("q")
        self.reboot()

    def step(self, seconds: int) -> None:
        """Running programs see the step at once."""
        self.shared[0] = self.ahead_s = self.ahead_s + seconds

    def reboot(self) -> None:
        self.boot_id.write_text(f"{uuid.uuid4()}\n")
