# SPDX-License-Identifier: Apache-2.0
"""Runs Compose files for Kafka's images with the image tagged -kafka, under Podman.

The tests are skipped except in `./do check containers`. ESKER_KAFKA_IMAGE names an archive of the
image, which `./do package` makes otherwise.
"""
import os
import pathlib
import tempfile

import pytest
from as_a_user import run
from container_engine_test import Project
from deployment_test import tool
from packages_test import DO
from podman import Podman

IMAGE = "localhost/esker:latest-kafka"
SCRAM = ["-Xsecurity.protocol=SASL_PLAINTEXT", "-Xsasl.mechanism=SCRAM-SHA-512",
         "-Xsasl.username=shop", "-Xsasl.password=second"]
pytestmark = pytest.mark.skipif("ESKER_TEST_CONTAINERS" not in os.environ,
                                reason="run ./do check containers")


@pytest.fixture(scope="module")
def podman():
    with tempfile.TemporaryDirectory(prefix="esker-podman-") as name:
        folder = pathlib.Path(name)
        engine = Podman(folder)
        if not (archive := os.environ.get("ESKER_KAFKA_IMAGE")):
            run(*DO, "package", folder)
            (archive,) = folder.glob("*-kafka.oci.tar")
        engine.local("load", "--quiet", "--input", archive)
        tool("docker-compose", "version")  # It is installed while the registry can be reached.
        with engine.serving():
            yield engine


def in_container(podman, network, script):
    """Runs a script in a second container, which has this machine's programs."""
    return podman.run("run", "--rm", f"--network={network}", "--volume=/usr:/usr:ro",
                      "--volume=/usr/lib:/lib:ro", "--entrypoint=bash", IMAGE, "-ec", script)


@pytest.mark.parametrize("name, user, login", [
    ("apache", 1000, []), ("confluent", 1000, []), ("bitnami", 1001, SCRAM),
    ("wurstmeister", 0, []), ("mounted", 1000, [])])
def test_a_definition_serves_the_host_and_containers_from_its_volume(podman, name, user, login):
    project = Project(podman, f"tests/further/kafka_definitions/{name}.yaml",
                      COMPOSE_PROJECT_NAME=name)
    outside = ["kcat", "-b", "127.0.0.1:9092", "-t", "orders", "-p0", *login]
    inside = " ".join(outside).replace("127.0.0.1:9092", "kafka:19092")
    try:
        project.up()
        run(*outside, "-P", input="host\n")
        script = f"echo container | {inside} -P; {inside} -Ceq"
        assert in_container(podman, f"{name}_default", script) == "host\ncontainer\n"
        assert f"Uid:\t{user}\t" in project.compose("exec", "kafka", "cat", "/proc/1/status")
        project.compose("down")
        project.up()
        assert run(*outside, "-Ceq") == "host\ncontainer\n"
    finally:
        project.compose("down", "--volumes")


@pytest.mark.parametrize("script, advice", [
    ("/opt/kafka/bin/kafka-topics.sh --list", "nc -z localhost 9092"),
    ("mkdir /kafka/kafka-logs-old; touch /kafka/kafka-logs-old/meta.properties; /run.sh", "mirror"),
    ("touch /var/lib/esker/esker.meta; /run.sh", "Esker's data is in /var/lib/esker")])
def test_a_failure_says_what_to_change(podman, script, advice):
    done = podman.attempt("run", "--rm", "--network=none", "--volume=/kafka", IMAGE, "sh", "-c",
                          script)
    assert done.returncode != 0 and advice in done.stdout
