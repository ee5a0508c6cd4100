# SPDX-License-Identifier: Apache-2.0
"""Podman, with all its state in one folder. It serves Docker's API in network, mount and process
namespaces of its own, so its bridges, firewall rules, ports and containers end with the test."""
import contextlib
import os
import pathlib
import subprocess
from collections.abc import Iterator

from as_a_user import attempt, need, run
from bare_system import minimal_system, need_root, own_network

from harness.waiting import until

BASE = "docker.io/library/debian:12-slim"
# Like Debian's slim images, the stand-in installs no documents except for licences.
SLIM = "path-exclude /usr/share/doc/*\npath-include /usr/share/doc/*/copyright\n"
# A sandbox may forbid raising a limit, as Podman's default limits would.
LIMITS = ["nofile=4096:4096", "nproc=4096:4096"]
SETTINGS = """
[containers]
default_ulimits = {limits}
log_driver = "k8s-file"
[network]
network_backend = "netavark"
network_config_dir = "{folder}/networks"
[engine]
runtime = "runc"
cgroup_manager = "cgroupfs"
events_logger = "file"
lock_type = "file"
tmp_dir = "{folder}/tmp"
"""
STORAGE = """
[storage]
driver = "vfs"
graphroot = "{folder}/storage"
runroot = "{folder}/run"
"""


class Podman:
    def __init__(self, folder: pathlib.Path) -> None:
        need_root()
        need("podman", "runc", "iptables")
        self.folder = folder
        self.socket = f"unix://{folder}/docker.sock"
        (folder / "containers.conf").write_text(SETTINGS.format(folder=folder, limits=LIMITS))
        (folder / "storage.conf").write_text(STORAGE.format(folder=folder))
        self.environment = {"CONTAINERS_CONF": f"{folder}/containers.conf",
                            "CONTAINERS_STORAGE_CONF": f"{folder}/storage.conf",
                            "DOCKER_HOST": self.socket}

    def local(self, *words: object) -> None:
        """Runs a command that needs no service, for as long as it takes."""
        subprocess.run(["unshare", "--mount", "podman", *map(str, words)], check=True,
                       env=os.environ | self.environment, stdin=subprocess.DEVNULL)

    def has_image(self, name: str) -> bool:
        return attempt("unshare", "--mount", "podman", "image", "exists", name,
                       env=self.environment).returncode == 0

    def import_base(self) -> None:
        """Stands in for the Dockerfile's base image, which would need a registry."""
        archive, root = self.folder / "base.tar", self.folder / "base"
        root.mkdir()
        run("tar", "-C", root, "-xf", minimal_system("bookworm"))
        (root / "etc/dpkg/dpkg.cfg.d/slim").write_text(SLIM)
        # The local certificate authorities belong to the network.
        if os.path.isdir(authorities := "/usr/local/share/ca-certificates"):
            run("cp", "-rL", "--parents", authorities, root)
        run("tar", "-C", root, "-cf", archive, ".")
        self.local("import", "--quiet", archive, BASE)

    def build(self, context: pathlib.Path, tag: str, *arguments: str) -> None:
        """Downloads packages and crates over this machine's network. The arguments name
        variables, which override the build arguments of those names if they are set."""
        self.local("build", "--network=host", "--pull-never", "--layers=false", f"--tag={tag}",
                   *(f"--ulimit={limit}" for limit in LIMITS),
                   *(f"--build-arg={argument}" for argument in arguments
                     if argument in os.environ), context)

    def attempt(self, *words: str) -> subprocess.CompletedProcess[str]:
        return attempt("podman", "--url", self.socket, *words, env=self.environment)

    def run(self, *words: str) -> str:
        return run("podman", "--url", self.socket, *words, env=self.environment)

    @contextlib.contextmanager
    def serving(self) -> Iterator[None]:
        """Meanwhile, this thread and what it starts reach only the published ports."""
        script = f"mount -t tmpfs run /run; podman system service --time=0 {self.socket} & wait"
        with own_network(), subprocess.Popen(
                ["unshare", "--pid", "--mount-proc", "--kill-child", "sh", "-ec", script],
                env=os.environ | self.environment) as service:
            try:
                until(lambda: self.attempt("version").returncode == 0)
                yield
            finally:
                self.attempt("rm", "--all", "--force", "--time=0")
                self.attempt("volume", "prune", "--force")
                service.kill()
