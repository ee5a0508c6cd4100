# SPDX-License-Identifier: Apache-2.0
"""A host with Debian's /etc/hosts and an empty loopback interface, in namespaces of the test's own.
The manual's commands run there word for word, with the default ports."""
import functools
import os
import pathlib
import subprocess

from harness.broker import TIMEOUT_S, esk_binary

HOSTS = """127.0.0.1 localhost
127.0.1.1 {name}
::1 localhost ip6-localhost ip6-loopback
ff02::1 ip6-allnodes
ff02::2 ip6-allrouters
"""
IS_ROOT = os.geteuid() == 0
UNSHARE = ["unshare", "--mount", "--net", *([] if IS_ROOT else ["--map-root-user"]), "sh", "-ec"]
SET_UP = 'PATH=$PATH:/usr/sbin; mount --bind "$0" /etc/hosts; ip link set lo up'


@functools.cache
def has_stock_hosts():
    return subprocess.run([*UNSHARE, f"{SET_UP}; grep -q lo /proc/net/if_inet6", "/etc/hosts"],
                          capture_output=True, check=False).returncode == 0


class StockHost:
    def __init__(self, folder, make_broker):
        self.make_broker = make_broker
        hosts = pathlib.Path(folder) / "hosts"
        hosts.write_text(HOSTS.format(name=os.uname().nodename))
        self.holder = subprocess.Popen([*UNSHARE, f"{SET_UP}; echo; exec cat", hosts],
                                       stdin=subprocess.PIPE, stdout=subprocess.PIPE)
        assert self.holder.stdout.readline() == b"\n"
        self.wrapper = ["nsenter", f"--target={self.holder.pid}", "--mount", "--net", "--wd",
                        *([] if IS_ROOT else ["--user", "--preserve-credentials"])]

    def broker(self, *options):
        """Starts a broker whose addresses are the defaults, unless the options give others."""
        broker = self.make_broker(*options, start=False, wrapper=self.wrapper)
        broker.has_default_addresses = True
        broker.start(ready=False).wait_for_event("ready")
        return broker

    def shell(self, command):
        path = f"{os.path.dirname(esk_binary())}:{os.environ['PATH']}:/usr/sbin"
        return subprocess.run([*self.wrapper, "sh", "-c", command], env=os.environ | {"PATH": path},
                              capture_output=True, text=True, timeout=TIMEOUT_S, check=False)

    def close(self):
        self.holder.communicate()
