# SPDX-License-Identifier: Apache-2.0
"""Makes the image that takes the place of Kafka's images: Esker's image with a shell and Kafka's
commands, and with the folders and scripts that definitions for those images name."""
import sys
from pathlib import Path

from installation import Installation
from oci_image import image_options, make_image_root, pack_image, record_packages
from package_files import DATA, HERE, run, tar_of, write

# Testcontainers for Python and Node reads a tag as a version of Confluent's, and chooses its start
# script by that. This one allows both ZooKeeper and KRaft.
TESTCONTAINERS_NAME = "localhost/esker-kafka:7.9.0"
STEP_FOLDERS = ["etc/kafka/docker", "etc/confluent/docker"]  # Each gets the files of kafka/docker.
# Apache's and Confluent's images run as the user 1000, Bitnami's as 1001, and wurstmeister's as
# root. A new volume takes the owner of its folder.
OWNERS = {
    **dict.fromkeys([DATA, "var/lib/kafka", "var/lib/kafka/data", "tmp/kafka-logs",
                     "tmp/kraft-combined-logs", "etc/kafka", "etc/kafka/secrets",
                     *STEP_FOLDERS, *(f"{folder}/{step}" for folder in STEP_FOLDERS
                                      for step in ("configure", "ensure"))], (1000, 0)),
    **dict.fromkeys(["bitnami/kafka", "bitnami/kafka/data", "opt/bitnami/kafka/config"], (1001, 0)),
    "kafka": (0, 0),
}
# The programs and their packages. The nc of Debian's BusyBox lacks -z.
TOOLS = {"busybox": "busybox", "bash": "bash", "nc.openbsd": "netcat-openbsd",
         "setpriv": "util-linux"}
APPLETS = ["[", "awk", "basename", "cat", "chmod", "chown", "cp", "cut", "date", "dirname", "echo",
           "env", "false", "grep", "head", "hostname", "id", "kill", "ln", "ls", "mkdir", "mktemp",
           "mv", "netstat", "printf", "ps", "rm", "sed", "seq", "sh", "sleep", "sort", "stat",
           "tail", "tee", "test", "timeout", "touch", "tr", "true", "wc", "wget", "xargs"]
START_SCRIPTS = ["usr/bin/start-kafka.sh", "opt/bitnami/scripts/kafka/entrypoint.sh",
                 "opt/bitnami/scripts/kafka/run.sh", "entrypoint.sh", "run.sh"]
COMMANDS = {
    **dict.fromkeys(["broker-api-versions", "cluster", "configs", "console-consumer",
                     "console-producer", "consumer-groups", "get-offsets", "metadata-quorum",
                     "storage", "topics"], "kafka_tools"),
    **dict.fromkeys(["acls", "consumer-perf-test", "delete-records", "log-dirs",
                     "producer-perf-test", "reassign-partitions", "run-class"], "missing-tool"),
}
LINKS = {
    **dict.fromkeys(["bin", "opt/kafka/bin", "opt/bitnami/kafka/bin"], "/usr/bin"),
    **dict.fromkeys(START_SCRIPTS, "/usr/bin/start-esker"),
    **{f"usr/bin/{name}": "busybox" for name in APPLETS},
    **{f"usr/bin/kafka-{name}{ending}": program
       for name, program in COMMANDS.items() for ending in ("", ".sh")},
    **{f"usr/bin/{name}-server-start.sh": f"{name}-server-start"
       for name in ("kafka", "zookeeper")},
    **{f"usr/bin/{name}": "missing-tool" for name in ("redpanda", "rpk")},
    "usr/bin/cub": "kafka_tools",
    "usr/bin/nc": "nc.openbsd",
}


def locate(installed: Installation, name: str) -> Path:
    for folder in ("usr/bin", "bin"):
        if (path := installed.root / folder / name).exists():
            return path
    sys.exit(f"the image needs {name}; install the package {TOOLS[name]}")


def make_kafka_image_root(installed: Installation, root: Path) -> None:
    make_image_root(installed, root)
    programs = {locate(installed, name) for name in TOOLS}
    libraries = installed.find_libraries(programs)
    for path in programs:
        write(root / "usr/bin" / path.name, path.read_bytes(), 0o755)
    for name in libraries.keys() - installed.libraries.keys():
        write(root / "lib" / installed.triplet / name, libraries[name].file.read_bytes(), 0o755)
    record_packages(root, {*TOOLS.values(), *(each.package for each in libraries.values())},
                    installed.root)
    # It needs no library that the broker lacks.
    run(f"{installed.triplet}-objcopy", "--strip-unneeded", installed.build / "kafka_tools",
        root / "usr/bin/kafka_tools")
    for script in (HERE / "kafka").glob("*.sh"):
        write(root / "usr/bin" / script.stem, script.read_bytes(), 0o755)
    for folder in STEP_FOLDERS:
        for script in (HERE / "kafka/docker").iterdir():
            write(root / folder / script.stem, script.read_bytes(), 0o755)
    (root / "usr/sbin").mkdir()  # Testcontainers for Go puts its start script there.
    for link, target in LINKS.items():
        (root / link).parent.mkdir(parents=True, exist_ok=True)
        (root / link).symlink_to(target)
    for folder in OWNERS:
        if not (root / folder).exists():
            (root / folder).mkdir(parents=True)
        (root / folder).chmod(0o777 if folder == DATA else 0o775)  # DATA serves any `user:`.
    write(root / "etc/esker.conf", image_options() + "\nbind-registry = 0.0.0.0:8081\n")
    write(root / "etc/passwd", "root:x:0:0::/:/bin/sh\nappuser:x:1000:1000::/:/bin/sh\n"
          "kafka:x:1001:0::/:/bin/sh\n")
    write(root / "etc/group", "root:x:0:\nappuser:x:1000:\n")


def make_kafka_image(installed: Installation, work: Path, out: Path) -> Path:
    make_kafka_image_root(installed, work / "root")
    return pack_image(installed, tar_of(work / "root", OWNERS), "kafka", work, out,
                      TESTCONTAINERS_NAME)
