# SPDX-License-Identifier: Apache-2.0
"""A network of this thread's own: a bridge, and a namespace for each machine on it. It has no way
to the outside, and goes with its processes. Needs root, iproute2 and iptables."""
import ctypes
import os
import shutil
import subprocess

CLONE_NEWNET = 0x40000000
LIBC = ctypes.CDLL(None, use_errno=True)


def can_mount():
    trial = ["unshare", "--mount", "mount", "-t", "tmpfs", "trial", "/mnt"]
    return shutil.which("unshare") is not None and subprocess.run(
        trial, capture_output=True, check=False).returncode == 0


def is_possible():
    trial = "ip link add name hub type bridge && iptables -w -A INPUT -j DROP"
    return shutil.which("unshare") is not None and subprocess.run(
        ["unshare", "-n", "sh", "-c", trial], capture_output=True, check=False).returncode == 0


class Machine:
    def __init__(self, number):
        self.host = f"10.77.0.{number}"
        self.holder = subprocess.Popen(["unshare", "-n", "sh", "-c", "echo; exec cat"],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout.readline() == b"\n"
        self.wrapper = ["nsenter", "-n", "-t", str(self.holder.pid)]
        subprocess.run(f"ip link add name m{number} up master hub type veth "
                       f"peer name wire netns {self.holder.pid}".split(), check=True)
        self.run(f"ip address add {self.host}/24 dev wire; ip link set wire up; ip link set lo up")

    def run(self, commands):
        subprocess.run([*self.wrapper, "sh", "-ec", commands], check=True)

    def drop_from(self, other, share=1.0):
        self.run(f"iptables -w -A INPUT -s {other.host} "
                 f"-m statistic --mode random --probability {share} -j DROP")

    def drop_large_from(self, other):
        self.run(f"iptables -w -A INPUT -s {other.host} -m length --length 500: -j DROP")

    def slow_down(self, kilobits):
        self.run(f"tc qdisc replace dev wire root tbf rate {kilobits}kbit burst 4k latency 500ms")

    def heal(self):
        self.run("iptables -w -F INPUT; tc qdisc delete dev wire root 2>/dev/null || true")


class Network:
    """Threads and processes that this thread starts meanwhile are on the bridge."""

    def __init__(self, count):
        self.outside = os.open("/proc/thread-self/ns/net", os.O_RDONLY)
        if LIBC.unshare(CLONE_NEWNET) != 0:
            raise OSError(ctypes.get_errno(), "unshare")
        subprocess.run(["sh", "-ec", ("ip link set lo up; ip link add name hub up type bridge;"
                        "ip address add 10.77.0.254/24 dev hub")], check=True)
        self.machines = [Machine(number + 1) for number in range(count)]

    def close(self):
        for machine in self.machines:
            machine.holder.communicate()
        assert LIBC.setns(self.outside, CLONE_NEWNET) == 0
        os.close(self.outside)
