# SPDX-License-Identifier: Apache-2.0
"""Builds the Dockerfile with Podman, and runs both Compose files and the manual's Testcontainers
example through Podman's Docker socket.

The build compiles all of Esker, so the tests are skipped except in `./do check containers`.
OPTIMIZATION=-O0 shortens the build, and ESKER_IMAGE_DIR names a folder that keeps the image for
the next run.
"""
import concurrent.futures
import contextlib
import json
import os
import pathlib
import sys
import tempfile

import pytest
from as_a_user import run
from deployment_test import advertised, tool
from podman import Podman

from harness import registries
from harness.broker import ROOT
from harness.es01 import Es01Client
from harness.http import HttpClient
from interop import clients

IMAGE = "localhost/esker"
pytestmark = [pytest.mark.manual, pytest.mark.skipif("ESKER_TEST_CONTAINERS" not in os.environ,
                                                     reason="run ./do check containers")]


@pytest.fixture(scope="module")
def podman():
    with tempfile.TemporaryDirectory(prefix="esker-podman-") as folder:
        engine = Podman(pathlib.Path(os.environ.get("ESKER_IMAGE_DIR", folder)))
        if not engine.has_image(IMAGE):
            engine.import_base()
            engine.build(ROOT, IMAGE, "OPTIMIZATION")
            if (ROOT / ".git").is_dir():
                with engine.serving():
                    version = engine.run("run", "--rm", IMAGE, "--version")
                assert run("git", "-C", ROOT, "rev-parse", "HEAD")[:12] in version
        tool("docker-compose", "version")  # It is installed while the registry can be reached.
        yield engine


class Project:
    def __init__(self, podman, file, **variables):
        self.podman = podman
        self.file = ROOT / file
        self.variables = variables

    def compose(self, *words):
        return tool("docker-compose", "--file", self.file, *words, **self.podman.environment,
                    **self.variables)

    def up(self, *services):
        """Podman leaves the timers of health checks to systemd, so this thread runs the checks."""
        with concurrent.futures.ThreadPoolExecutor() as pool:
            done = pool.submit(self.compose, "up", "--no-build", "--detach", "--wait",
                               "--wait-timeout=120", *services)
            while concurrent.futures.wait([done], timeout=0.5).not_done:
                for container in self.podman.run("ps", "--quiet").split():
                    self.podman.attempt("healthcheck", "run", container)
            done.result()


def produce(address, value):
    run("kcat", "-b", address, "-P", "-t", "orders", input=f"{value}\n")


def consume(address):
    return sorted(run("kcat", "-b", address, "-C", "-t", "orders", "-e", "-q").split())


def status(address, path, **more):
    with contextlib.closing(HttpClient(address)) as client:
        return client.get(path, **more).status


def test_one_broker_keeps_its_records_until_its_volume_is_removed(podman):
    project = Project(podman, "compose.yaml")
    with podman.serving():
        (service,) = json.loads(project.compose("config", "--format=json"))["services"].values()
        assert (service["build"]["context"], service["image"]) == (str(ROOT), IMAGE)
        project.up()
        produce("127.0.0.1:9092", "first")
        assert advertised("127.0.0.1:9092") == {"127.0.0.1:9092"}
        assert status("127.0.0.1:9000", "/", headers={"Accept": "text/html"}) == 200
        assert podman.run("run", "--rm", "--network=esker-single_default", "--entrypoint=esk",
                          IMAGE, "--server=esker", "consume", "orders") == "first\n"

        project.compose("stop")
        assert podman.run("inspect", "--format={{.State.ExitCode}}",
                          "esker-single-esker-1") == "0\n"
        project.up()
        produce("127.0.0.1:9092", "second")
        project.compose("down")
        project.up()
        assert consume("127.0.0.1:9092") == ["first", "second"]
        with Es01Client("127.0.0.1:9001") as binary:
            assert binary.values("orders") == [b"first", b"second"]

        project.compose("down", "--volumes")
        project.up()
        assert status("127.0.0.1:9000", "/topics/orders") == 404


def test_one_broker_starts_on_a_host_without_ipv6(podman):
    with podman.serving():
        # These settings belong to the engine's own network namespace.
        for interfaces in "all", "default":
            pathlib.Path(f"/proc/sys/net/ipv6/conf/{interfaces}/disable_ipv6").write_text("1")
        assert run("ip", "-6", "address") == ""
        Project(podman, "compose.yaml").up()
        produce("127.0.0.1:9092", "first")
        assert consume("127.0.0.1:9092") == ["first"]


def test_three_nodes_keep_their_records_through_restarts_and_a_lost_volume(podman):
    addresses = [f"127.0.0.1:{node}9092" for node in (1, 2, 3)]
    with podman.serving():
        key = podman.run("run", "--rm", "--entrypoint", "esk", IMAGE, "cluster", "key").strip()
        project = Project(podman, "packaging/compose.yaml", CLUSTER_KEY=key)
        project.up()
        assert advertised("127.0.0.1:19092") == set(addresses)
        project.compose("exec", "esker-1", "esk", "topic", "create", "orders", "--partitions=6")
        for number, address in enumerate(addresses):
            produce(address, number)

        project.compose("exec", "esker-1", "esk", "cluster", "may-stop", "--wait")
        project.compose("rm", "--stop", "--force", "esker-1")
        podman.run("volume", "rm", "esker_esker-1")
        produce(addresses[1], 3)
        project.up("esker-1")

        project.compose("down")  # The new containers get other addresses.
        project.up()
        for node, address in enumerate(addresses, 1):
            assert consume(address) == ["0", "1", "2", "3"]
            assert status(f"127.0.0.1:{node}9000", "/cluster/ready") == 200


def test_the_testcontainers_example(podman, tmp_path):
    example = (ROOT / "examples/testing/container_test.py").read_text()
    (tmp_path / "test_orders.py").write_text(example)
    library = registries.installed("testcontainers", [*registries.PIP, "testcontainers==4.16.0"])
    env, path, *_ = clients.python("transact.py")
    with podman.serving():
        # Ryuk, the container that removes forgotten containers, would need a registry.
        assert "1 passed" in run(
            env, f"{path}:{library}", sys.executable, "-m", "pytest", cwd=tmp_path,
            env=podman.environment | {"TESTCONTAINERS_RYUK_DISABLED": "true"})
        assert podman.run("ps", "--all", "--quiet") == ""
