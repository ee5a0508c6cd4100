# SPDX-License-Identifier: Apache-2.0
"""A folder as a system of its own. Its mounts and its network are in namespaces that end with it,
so the default ports that packages listen on are not this machine's."""
import contextlib
import ctypes
import os
import platform
import subprocess
import threading
import time

import pytest
from as_a_user import need, run, run_or_skip

from harness.broker import ROOT, TIMEOUT_S

CLONE_NEWNET = 0x40000000
KEPT_S = 7 * 24 * 3600
PATH = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"
# Single devices, and not all of /dev: nothing inside can change this machine's.
ENTER = """root=$1; user=$2; shift 2
    mkdir -p "$root/proc" "$root/dev"
    mount -t proc proc "$root/proc"
    mount -t tmpfs -o mode=755 dev "$root/dev"
    for name in null zero urandom tty; do
        touch "$root/dev/$name"; mount --bind "/dev/$name" "$root/dev/$name"
    done
    exec chroot --userspec "$user" "$root" "$@"
"""


def need_root():
    if os.geteuid() != 0:
        pytest.skip("a chroot needs root")
    need("unshare", "ip")
    run_or_skip("no namespaces here", "unshare", "--mount-proc", "--net", "true")


def minimal_system(suite=None):
    """Returns a minimal archive of a release, by default this system's. It is kept for a week."""
    need("mmdebstrap")
    suite = suite or platform.freedesktop_os_release()["VERSION_CODENAME"]
    kept = ROOT / "build" / "bare" / f"{suite}.tar"
    if not kept.exists() or time.time() - kept.stat().st_mtime > KEPT_S:
        kept.parent.mkdir(parents=True, exist_ok=True)
        new = kept.with_name(f"{os.getpid()}.tar")
        run_or_skip("the distribution's packages cannot be had", "unshare", "--mount",
                    "mmdebstrap", "--quiet", "--variant=minbase", suite, new)
        new.rename(kept)
    return kept


@contextlib.contextmanager
def own_network():
    """This thread, and what it starts, has a loopback of its own and nothing else."""
    libc = ctypes.CDLL(None)
    with open("/proc/thread-self/ns/net", "rb") as before:
        assert libc.unshare(CLONE_NEWNET) == 0
        try:
            run("ip", "link", "set", "lo", "up")
            yield
        finally:
            assert libc.setns(before.fileno(), CLONE_NEWNET) == 0


class System:
    def __init__(self, root, environment=()):
        self.root = root
        self.environment = [*environment, f"PATH={PATH}", "DEBIAN_FRONTEND=noninteractive"]

    def command(self, *words, user="0:0"):
        return ["env", "-i", *self.environment, "unshare", "--mount", "sh", "-ec", ENTER, "sh",
                self.root, user, *words]

    def shell(self, script, user="0:0", **more):
        return run(*self.command("sh", "-ec", script, user=user), **more)

    @contextlib.contextmanager
    def serving(self, *words, user):
        """A broker from when it is ready; it must stop cleanly."""
        with own_network(), subprocess.Popen(self.command(*words, user=user), text=True,
                                             stderr=subprocess.PIPE) as broker:
            limit = threading.Timer(3 * TIMEOUT_S, broker.kill)
            limit.start()
            try:
                log = ""
                while " ready: " not in log:
                    line = broker.stderr.readline()
                    assert line, log
                    log += line
                yield broker
            finally:
                broker.terminate()
                log = broker.stderr.read()
                limit.cancel()
        assert broker.returncode == 0, log
