# SPDX-License-Identifier: Apache-2.0
"""Shifts the wall clock of the programs that a test starts. Their monotonic clock stays.

The programs also see another boot id, because a broker believes the wall clock only after a reboot.
libfaketime would do this too, but it hangs in programs that are built with a sanitizer.
"""
import atexit
import functools
import os
import pathlib
import subprocess
import tempfile
import time

import pytest

from harness.broker import esker_binary

SHIFT = "ESKER_TEST_CLOCK_SHIFT_S"
SOURCE = f"""
#define _GNU_SOURCE
#include <dlfcn.h>
#include <stdlib.h>
#include <string.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static long shift_s;

__attribute__((constructor)) static void read_shift(void) {{
    shift_s = atol(getenv("{SHIFT}") ?: "0");
}}

int clock_gettime(clockid_t clock, struct timespec *now) {{
    int result = syscall(SYS_clock_gettime, clock, now);
    now->tv_sec += clock == CLOCK_REALTIME || clock == CLOCK_REALTIME_COARSE ? shift_s : 0;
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
    return real(is_boot_id ? "/proc/sys/kernel/ostype" : path, mode); \\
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
    compiler = "aarch64-linux-gnu-gcc" if is_emulated() else "cc"
    subprocess.run([compiler, "-w", "-shared", "-fPIC", "-o", path, "-xc", "-"], input=SOURCE,
                   text=True, check=True)
    return path


def set_clock(monkeypatch: pytest.MonkeyPatch, now_s: float) -> None:
    """Programs that start from now on see a clock that shows `now_s` at this moment."""
    preload = ("QEMU_SET_ENV", f"LD_PRELOAD={library()}") if is_emulated() else (
        "LD_PRELOAD", library())
    monkeypatch.setenv(*preload)
    monkeypatch.setenv(SHIFT, str(int(now_s - time.time())))
    monkeypatch.setenv("ASAN_OPTIONS",
                       os.environ.get("ASAN_OPTIONS", "") + ":verify_asan_link_order=0")
