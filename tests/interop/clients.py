# SPDX-License-Identifier: Apache-2.0
"""Kafka's clients behind one command line. Each has a small program in drivers/:

    DRIVER ADDRESS produce TOPIC CODEC [CA_FILE MECHANISM USER SECRET]
    DRIVER ADDRESS consume TOPIC GROUP [CA_FILE MECHANISM USER SECRET]

produce sends the lines "KEY VALUE" of its input, idempotently and with the header codec=CODEC, and
ends with 0 when all are acknowledged. consume is a member with a session of 3 s that commits as it
goes; until it is killed it prints "PARTITION OFFSET TIMESTAMP KEY VALUE codec=CODEC". With serve
in its place, the clients in SERVED do the same with group.protocol=consumer.

    DRIVER ADDRESSES trickle TOPIC INTERVAL_MS

trickle, which the clients in TRICKLING have, sends the numbers from 0 on with the client's default
retries. Until it is killed it prints "NUMBER sent" or "NUMBER ERROR" for each. The clients in FED
take the numbers from their input instead. confluent-kafka and aiokafka, which are not idempotent by
default, also have trickle-idempotently.
"""
import functools
import pathlib
import subprocess
import sys

from harness.registries import NPM, PIP, installed, required

DRIVERS = pathlib.Path(__file__).parent / "drivers"
JAVA = ["java", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", "-Xmx512m",
        "-Dorg.slf4j.simpleLogger.defaultLogLevel=warn"]


def python(script):
    folder = installed("kafka-python", [*PIP, "-r", "requirements.txt"],
                       DRIVERS / "requirements.txt")
    return ["env", f"PYTHONPATH={folder}", sys.executable, DRIVERS / script]


def kcat():
    required("kcat")
    return ["sh", DRIVERS / "with_kcat.sh"]


def jars(project: str = "java") -> pathlib.Path:
    command = ["mvn", "-q", "-B", "dependency:copy-dependencies", "-DoutputDirectory=.",
               "-DincludeScope=runtime", "-DexcludeArtifactIds=log4j-slf4j-impl"]
    return installed(f"kafka-{project}", command, DRIVERS / project / "pom.xml")


def java():
    folder = jars()
    subprocess.run([required("javac"), "-proc:none", "-cp", f"{folder}/*", "-d", folder,
                    DRIVERS / "java" / "Driver.java"], check=True)
    return [*JAVA, "-cp", f"{folder}:{folder}/*", "Driver"]


def go(name):
    folder = installed("kafka-go", ["go", "mod", "download"], *sorted(DRIVERS.glob("go/*")))
    subprocess.run(["go", "build", "-buildvcs=false", "-o", "driver"], cwd=folder, check=True)
    return [folder / "driver", name]


def node(script):
    modules = installed("kafka-node", NPM, DRIVERS / "node" / "package.json") / "node_modules"
    return ["env", f"NODE_PATH={modules}", required("node"), DRIVERS / "node" / script]


def confluent_javascript():
    required("npm")
    folder = installed("kafka-confluent-node", ["sh", "install_confluent.sh"],
                       DRIVERS / "node" / "install_confluent.sh")
    return ["env", f"NODE_PATH={folder}/node_modules", f"LD_LIBRARY_PATH={folder}/lib", "node",
            DRIVERS / "node" / "with_confluent.js"]


QUICK = {
    "kafka-python": lambda: python("with_kafka_python.py"),
    "confluent-kafka": lambda: python("with_confluent_kafka.py"),
    "aiokafka": lambda: python("with_aiokafka.py"),
    "kcat": kcat,
}
FURTHER = {
    "java": java,
    "franz-go": lambda: go("franz-go"),
    "sarama": lambda: go("sarama"),
    "kafkajs": lambda: node("with_kafkajs.js"),
    "platformatic": lambda: node("with_platformatic.js"),
}
CONSUMERS = {"kafka-go": lambda: go("kafka-go")}  # These drivers lack produce.
ALL = QUICK | FURTHER | CONSUMERS | {"confluent-javascript": confluent_javascript}
SERVED = ["confluent-kafka", "java", "franz-go", "platformatic"]
TRICKLING = [name for name in ALL if name != "kcat"]
FED = ["kafka-python", "aiokafka"]
# Mechanisms that a client has only with a plug-in.
LACKS = {"kcat": {"OAUTHBEARER"}, "java": {"OAUTHBEARER"},
         "sarama": {"SCRAM-SHA-256", "SCRAM-SHA-512"}}


@functools.cache
def driver(name):
    """Its command; skips the test if the client is not to be had."""
    return ALL[name]()
