# SPDX-License-Identifier: Apache-2.0
"""Starts the image through the Kafka modules of Testcontainers, under Podman.

For each mode, a driver starts a broker, writes one record with its client's default settings, and
prints the mode, the record's offset and the milliseconds since it began. `pytest -s` shows these.
The tests are skipped except in `./do check containers`."""
import os
import subprocess
import sys

import pytest
from kafka_image_test import engine_with_image, pytestmark

from harness.registries import NPM, PIP, installed
from interop.clients import DRIVERS, JAVA, jars

__all__ = ["pytestmark"]
IMAGE = "localhost/esker-kafka:7.9.0"
SOURCES = DRIVERS / "testcontainers"
ROUNDS = int(os.environ.get("ESKER_ROUNDS", "1"))
MODES = {"java": ["apache", "confluent", "zookeeper", "kraft"], "python": ["zookeeper", "kraft"],
         "node": ["zookeeper", "kraft"], "go": ["kraft"]}


def install_drivers():
    python = installed("testcontainers-python", [*PIP, "-r", "requirements.txt"],
                       SOURCES / "requirements.txt")
    node = installed("testcontainers-node", NPM, SOURCES / "package.json") / "node_modules"
    go = installed("testcontainers-go", ["go", "build", "-buildvcs=false", "-o", "driver"],
                   *(SOURCES / name for name in ("go.mod", "go.sum", "main.go")))
    return {"java": [*JAVA, "-cp", f"{jars('testcontainers')}/*", SOURCES / "WithModule.java"],
            "python": ["env", f"PYTHONPATH={python}", sys.executable, SOURCES / "with_module.py"],
            "node": ["env", f"NODE_PATH={node}", "node", SOURCES / "with_module.js"],
            "go": [go / "driver"]}


@pytest.fixture(scope="module")
def drivers():
    return install_drivers()


@pytest.fixture(scope="module")
def podman(drivers):
    """The drivers are installed first, while their registries can be reached."""
    yield from engine_with_image()


@pytest.mark.parametrize("language", MODES)
def test_the_first_write_succeeds(podman, drivers, language):
    # Ryuk, which removes the containers of a crashed test, is an image from a registry.
    environment = {"PATH": os.environ["PATH"], "HOME": str(podman.folder),
                   "DOCKER_HOST": podman.socket, "TESTCONTAINERS_RYUK_DISABLED": "true",
                   "TESTCONTAINERS_CHECKS_DISABLE": "true",
                   "TESTCONTAINERS_HOST_OVERRIDE": "127.0.0.1",
                   "TESTCONTAINERS_CONNECTION_MODE": "docker_host"}
    modes = MODES[language] * ROUNDS
    output = subprocess.check_output([*drivers[language], IMAGE, *modes], env=environment,
                                     text=True, timeout=180 * len(modes))
    print(output)
    assert [line.split()[:2] for line in output.splitlines()] == [[mode, "0"] for mode in modes]
    podman.run("rm", "--all", "--force", "--volumes", "--time=0")
