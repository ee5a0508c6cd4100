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

from harness.kafka_config import PLAIN_MODULE

IMAGE = "localhost/esker:latest-kafka"
SCRAM = ["-Xsecurity.protocol=SASL_PLAINTEXT", "-Xsasl.mechanism=SCRAM-SHA-512",
         "-Xsasl.username=shop", "-Xsasl.password=second"]
pytestmark = pytest.mark.skipif("ESKER_TEST_CONTAINERS" not in os.environ,
                                reason="run ./do check containers")


def engine_with_image():
    with tempfile.TemporaryDirectory(prefix="esker-podman-") as name:
        folder = pathlib.Path(name)
        engine = Podman(folder)
        if not (archive := os.environ.get("ESKER_KAFKA_IMAGE")):
            run("env", "ESKER_PACKAGE_PRESET=release", *DO, "package", folder)
            (archive,) = folder.glob("*-kafka.oci.tar")
        engine.local("load", "--quiet", "--input", archive)
        tool("docker-compose", "version")  # It is installed while the registry can be reached.
        with engine.serving():
            yield engine


@pytest.fixture(scope="module")
def podman():
    yield from engine_with_image()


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


def in_image(podman, script, *options):
    return podman.attempt("run", "--rm", "--network=none", *options, IMAGE, "bash", "-ec", script)


def test_kafkas_commands_are_in_the_folders_of_all_images(podman):
    done = in_image(podman, """
        /etc/confluent/docker/run >/tmp/log 2>&1 &
        cub kafka-ready -b localhost:9092 1 60
        for command in {/usr,/opt/kafka,/opt/bitnami/kafka,$KAFKA_HOME}/bin/kafka-topics{,.sh}
        do $command --bootstrap-server localhost:9092 --create --topic t$((++n)); done
        until grep -q 'Transitioning from RECOVERY to RUNNING' /tmp/log; do sleep 0.1; done
        """, "--env=KAFKA_LOG4J_ROOT_LOGLEVEL=WARN", "--timeout=60")
    assert done.returncode == 0 and done.stdout.count("Created topic") == 8, done.stdout


def test_the_start_scripts_need_no_writable_root(podman):
    done = in_image(podman, "/etc/confluent/docker/run & cub kafka-ready -b localhost:9092 1 60",
                    "--read-only")
    assert done.returncode == 0, done.stdout


PROTECTED = f"""listeners=SASL_PLAINTEXT://:9092
sasl.enabled.mechanisms=PLAIN
listener.name.sasl_plaintext.plain.sasl.jaas.config={PLAIN_MODULE} user_ann="secret";"""
LOGIN = f"""security.protocol=SASL_PLAINTEXT
sasl.mechanism=PLAIN
sasl.jaas.config={PLAIN_MODULE} username="ann" password="secret";"""


@pytest.mark.parametrize("start, partitions", [
    ('f=/etc/kafka/server.properties; echo "$FILE" >$f; kafka-server-start -daemon $f', 1),
    ('echo "$FILE" >own; kafka-server-start.sh -daemon own --override num.partitions=3', 3),
    ("""/etc/confluent/docker/configure; echo "$FILE" >>/etc/kafka/kafka.properties
        /etc/confluent/docker/launch &""", 2)])
def test_a_file_that_a_command_names_protects_the_broker(podman, start, partitions):
    done = in_image(podman, f"""{start}
        echo "$LOGIN" >login
        topics="kafka-topics --bootstrap-server localhost:9092 --command-config login --topic t"
        $topics --create && $topics --describe
        ! kafka-broker-api-versions --bootstrap-server localhost:9092""", f"--env=FILE={PROTECTED}",
                    f"--env=LOGIN={LOGIN}", "--env=KAFKA_LISTENERS=PLAINTEXT://:9092",
                    "--env=KAFKA_NUM_PARTITIONS=2")
    assert done.returncode == 0 and f"PartitionCount: {partitions}" in done.stdout, done.stdout


def test_bitnamis_user_needs_no_volume_and_data_keeps_its_owner(podman):
    def user(volume, *variables):
        return in_image(podman, """/run.sh 2>/dev/null &
            cub kafka-ready -b localhost:9092 1 60; stat -c %u /proc/$!; kill $!; wait""",
                        f"--volume={volume}:/var/lib/esker", *variables).stdout.strip()

    bitnami = "--env=KAFKA_CFG_NODE_ID=0"
    assert [user("new", bitnami), user("new")] == ["1001", "1001"]
    assert [user("old"), user("old", bitnami)] == ["1000", "1000"]


@pytest.mark.parametrize("script, advice", [
    ("/opt/kafka/bin/kafka-acls.sh --list", "use esk"),
    ("kafka-server-start /config/server.properties", "does not exist"),
    ("""echo kafka-storage format -t a -c b --add-scram c >>/etc/confluent/docker/configure
        /etc/confluent/docker/run""", "kafka-configs --alter"),
    ("mkdir /kafka/kafka-logs-old; touch /kafka/kafka-logs-old/meta.properties; /run.sh", "mirror"),
    ("touch /var/lib/esker/esker.meta; /run.sh", "Esker's data is in /var/lib/esker")])
def test_a_failure_says_what_to_change(podman, script, advice):
    done = podman.attempt("run", "--rm", "--network=none", "--volume=/kafka", IMAGE, "sh", "-c",
                          script)
    assert done.returncode != 0 and advice in done.stdout
