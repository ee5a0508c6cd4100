# SPDX-License-Identifier: Apache-2.0
"""Starts the cluster of the tests, or uses the throwaway cluster in ESKER_TEST_KUBECONFIG."""
import contextlib
import dataclasses
import os
import shlex
import shutil
import subprocess
import sys
from pathlib import Path

import pytest

from harness import registries
from harness.broker import ROOT, esker_binary
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.waiting import until
from kube.common import HUB, START_S, make_cgroups, own_cgroups, remove_cgroups

KUBERNETES = ["etcd", "coredns", "kubernetes-server=1.34.3", "kubernetes-client=1.34.3"]
HELM = {3: "kubernetes-helm=3", 4: "kubernetes-helm=4.2.0"}
# Installing containerd would start it on the host.
UNPACK = ["sh", "-ec", """
    apt-get download containerd runc containernetworking-plugins busybox-static
    for each in *.deb; do dpkg -x "$each" .; done"""]


def programs(name, *packages):
    return registries.installed(name, [*registries.CONDA, *packages]) / "tools/bin"


@dataclasses.dataclass
class Kubernetes:
    kubeconfig: Path
    wrapper: list[str]  # A command that runs its arguments where they reach the API.
    own_folder: Path | None  # None for a cluster that someone else has started.

    def path(self, helm):
        return (f"{programs(f'helm{helm}', HELM[helm])}:{programs('kubernetes', *KUBERNETES)}:"
                f"{os.environ['PATH']}")

    def folder(self):
        return self.own_folder or pytest.skip("this case needs access to the cluster's machines")

    def client_wrapper(self):
        """Returns a command that runs its arguments where they resolve and reach the pods."""
        (self.folder() / "resolv.conf").write_text(f"nameserver {HUB}\n")
        return [*self.wrapper, "unshare", "--mount", "sh", "-ec",
                f'mount --bind {self.folder()}/resolv.conf /etc/resolv.conf; exec "$@"', "sh"]


def make_images(folder, debian):
    busybox = next(debian.glob("**/bin/busybox"))
    subprocess.run([sys.executable, "-B", "-m", "kube.images", folder, Path(esker_binary()).parent,
                    released_broker(PREVIOUS_RELEASE), busybox,
                    programs("kubernetes", *KUBERNETES) / "kubectl"], check=True,
                   env=os.environ | {"PYTHONPATH": f"{ROOT}/tests:{ROOT}/packaging"})
    return sorted(folder.iterdir())


def check_host():
    missing = [name for name in ("ip", "iptables", "openssl", "unshare") if not shutil.which(name)]
    if os.geteuid() != 0:
        reason = "root"
    elif missing:
        reason = " and ".join(missing)
    elif "memory" not in own_cgroups() or not os.access(own_cgroups()["memory"], os.W_OK):
        reason = "a writable cgroup v1"
    elif subprocess.run(["unshare", "--net", "--mount", "true"], check=False).returncode != 0:
        reason = "the right to create namespaces"
    else:
        return
    pytest.skip(f"Kubernetes needs {reason}; or name a throwaway cluster in ESKER_TEST_KUBECONFIG")


@contextlib.contextmanager
def running_kubernetes(folder):
    given = os.environ.get("ESKER_TEST_KUBECONFIG")
    if not given:
        check_host()
    elif "ESKER_TEST_LOAD_IMAGE" not in os.environ:
        pytest.fail("ESKER_TEST_KUBECONFIG needs a command that loads an image's archive into that "
                    "cluster; name it in ESKER_TEST_LOAD_IMAGE", pytrace=False)
    debian = registries.installed("containerd", UNPACK)
    images = make_images(folder / "images", debian)
    if given:
        for image in images:
            subprocess.run([*shlex.split(os.environ["ESKER_TEST_LOAD_IMAGE"]), image], check=True)
        yield Kubernetes(Path(given).resolve(), [], None)
        return
    name = f"esker-kubernetes-{os.getpid()}"
    path = (f"{programs('kubernetes', *KUBERNETES)}:{debian}/usr/sbin:{debian}/usr/bin:"
            "/usr/sbin:/usr/bin")
    hub = subprocess.Popen(
        [*make_cgroups(name), "setpriv", "--pdeathsig=KILL", "unshare", "--net", "--mount", "--pid",
         "--uts", "--ipc", "--kill-child", "--mount-proc", sys.executable, "-B", "-m", "kube.hub",
         folder, debian / "usr/lib/cni"],
        env={"PATH": path, "PYTHONPATH": str(ROOT / "tests"), "HOME": str(folder)})
    try:
        until(lambda: (folder / "ready").exists() or hub.poll() is not None,
              f"Kubernetes has started; its logs are in {folder}", START_S)
        assert hub.poll() is None, f"Kubernetes did not start; its logs are in {folder}"
        yield Kubernetes(folder / "kubeconfig", ["nsenter", f"--net=/proc/{hub.pid}/ns/net"],
                         folder)
    finally:
        hub.kill()
        hub.wait()
        remove_cgroups(name)
