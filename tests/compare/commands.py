# SPDX-License-Identifier: Apache-2.0
"""Everyday uses of Kafka's commands, and the part of their results on which scripts can rely.

A runner takes a command's words and input, and returns its exit code, output and errors."""
import contextlib
import json
import pathlib
import re
import shlex
import subprocess
from collections.abc import Callable, Iterator

from compare.sides import Side
from harness.broker import ROOT
from harness.kafka_config import PLAIN_MODULE
from harness.waiting import until

RECORDING = ROOT / "tests" / "golden" / "kafka" / "commands.json"
Runner = Callable[[list[str], str], tuple[int, str, str]]

# "<" is followed by the input, and "!" by the text that the errors or the output must have. The
# rest of such a command's output is not compared, because it has the broker's own message.
WITHOUT_MEMBERS = r"""
topics --list --exclude-internal
topics --create --topic orders --partitions 3 --replication-factor 1 --config retention.ms=3600000
topics --create --topic=pay.roll --if-not-exists
topics --create --topic words --config cleanup.policy=compact,delete --config segment.ms=60000
topics --create --topic plain --partitions 1
topics --create --topic orders
topics --create --topic orders --if-not-exists
topics --create --topic other --config no.such=1 ! no.such
topics --create --topic other --partitions 0 ! partitions
topics --create --topic other --partitions many ! many
topics --create ! topic
topics --list --describe ! action
topics --list --colour ! colour
topics --list --exclude-internal
topics --list --topic 'p.*,words'
topics --describe --topic orders
topics --describe --topic words --topics-with-overrides
topics --describe --under-replicated-partitions
topics --describe --unavailable-partitions
topics --describe --topic missing ! does not exist as expected
topics --alter --topic pay.roll --partitions 2
topics --alter --topic orders --partitions 2 ! Error while executing topic command
topics --describe --topic 'pay\.roll'
topics --delete --topic pay.roll
topics --delete --topic pay.roll ! does not exist as expected
topics --delete --topic pay.roll --if-exists
configs --describe --entity-type topics --entity-name plain
configs --alter --topic plain --add-config 'retention.ms=7200000,cleanup.policy=[delete]'
configs --alter --entity-type topics --entity-name plain --delete-config cleanup.policy
configs --describe --topic plain
configs --alter --topic plain --add-config retention.ms=soon ! retention.ms
configs --alter --topic missing --add-config retention.ms=1 ! missing
configs --describe --topic missing
configs --alter --user ann --add-config 'SCRAM-SHA-256=[iterations=8192,password=first]'
configs --alter --entity-type users --entity-name ann --add-config 'SCRAM-SHA-512=[password=second]'
configs --describe --entity-type users --entity-name ann
configs --alter --user ann --delete-config SCRAM-SHA-256
configs --describe --user ann
configs --describe --user nobody
console-producer --topic plain < 'one\ntwo\r\n\ngrüße'
console-producer --topic orders --property parse.key=true --property key.separator=:
    < 'a:1\nb:2:\nc:3\nd:4\n'
console-producer --topic words --compression-codec gzip --reader-property parse.key=true
    --reader-property parse.headers=true --reader-property null.marker=NIL
    < 'h:1,i:NIL\tk\tv\nNIL\tk2\tNIL\n'
console-producer --topic orders --property parse.key=true < 'no key\n'
    ! No key separator found on line number 1
console-producer --topic words < 'no key\n'
console-producer --topic made --sync --producer-property acks=all < 'x\n'
get-offsets --topic orders
get-offsets --topic 'orders|plain' --time earliest --partitions 0,2
get-offsets --topic-partitions orders:1-,plain:0 --time -1
get-offsets --topic plain --time 1
get-offsets --topic plain --time 99999999999999
get-offsets --topic missing ! Could not match any topic-partitions
console-consumer --topic plain --from-beginning --max-messages 4
console-consumer --topic made --partition 0 --offset earliest --max-messages 1
console-consumer --topic plain --partition 0 --offset 1 --max-messages 1
    --property print.offset=true
console-consumer --topic words --from-beginning --max-messages 2
    --formatter-property print.key=true --formatter-property print.headers=true
    --formatter-property print.partition=true --formatter-property print.timestamp=true
    --formatter-property key.separator=' | '
console-consumer --include 'pla.*' --from-beginning --max-messages 1
    --isolation-level read_committed
console-consumer --topic plain --partition 0 --timeout-ms 100
console-consumer --topic plain --offset 1 ! partition
console-consumer --topic plain --group shop --from-beginning --max-messages 1
console-consumer --topic plain --consumer-property group.id=shop --max-messages 2
consumer-groups --describe --group shop
consumer-groups --describe --group shop --state
consumer-groups --describe --group missing ! missing
consumer-groups --reset-offsets --group shop --topic plain --to-earliest --dry-run
consumer-groups --reset-offsets --group shop --all-topics --shift-by -1 --execute
consumer-groups --reset-offsets --group shop --topic orders:1 --to-latest --execute
consumer-groups --reset-offsets --group shop --topic plain --to-offset 99
consumer-groups --reset-offsets --group shop --topic plain --to-datetime 2001-02-03T04:05:06.000
consumer-groups --reset-offsets --group shop --topic plain --by-duration P1DT2H
consumer-groups --describe --group shop --offsets
consumer-groups --delete-offsets --group shop --topic orders:1
consumer-groups --describe --group shop
consumer-groups --list
consumer-groups --delete --group shop
consumer-groups --delete --group shop ! could not be deleted
cluster cluster-id
broker-api-versions
metadata-quorum describe --status
"""
WITH_A_MEMBER = """
consumer-groups --describe --group live
consumer-groups --describe --group live --members
consumer-groups --describe --group live --members --verbose
consumer-groups --describe --group live --state
consumer-groups --list --state stable
consumer-groups --list --state stable --type
consumer-groups --reset-offsets --group live --topic plain --to-earliest --execute
consumer-groups --delete --group live ! could not be deleted
"""
# What differs between two runs or two brokers, and the notices of flags that Kafka will remove.
VARYING = [
    (r"(?m)^.*(is deprecated|KIP-848).*\n", ""),
    (r"(?m)^console-consumer-\d+\n", ""),
    (r"(TopicId:|Cluster ID:|ClusterId: +) [\w-]+", r"\1 ID"),
    (r"(?m)^WARNING: .*", "WARNING"),
    (r", DEFAULT_CONFIG:log.retention.ms=-?\d+", ""),  # Kafka's default is in hours, and not shown.
    (r"(SCRAM-SHA-512=\S+), (SCRAM-SHA-256=\S+)", r"\2, \1"),
    (r"CreateTime:\d+", "CreateTime:TIME"),
    (r"min.insync.replicas=1,?|,min.insync.replicas=1", ""),  # Kafka stores this default.
    (r"(?m)^\t(?!Produce\(|ApiVersions\()\w+\(\d+\): .*\n", ""),
    (r"(?m)^(LeaderEpoch|HighWatermark|CurrentVoters)(: +).*", r"\1\2"),
    (r"127\.0\.0\.1:\d+", "127.0.0.1:PORT"),
    (r"rdkafka-\S+", "MEMBER"),
]


@contextlib.contextmanager
def member(side: Side) -> Iterator[None]:
    with subprocess.Popen(
            ["kcat", "-qb", side.address, "-Xsecurity.protocol=SASL_PLAINTEXT",
             "-Xsasl.mechanism=PLAIN", "-Xsasl.username=admin", "-Xenable.auto.commit=false",
             f"-Xsasl.password={side.passwords['admin']}", "-Glive", "plain"],
            stdout=subprocess.DEVNULL) as kcat:
        try:
            with contextlib.closing(side.connect()) as client:
                until(lambda: client.call("DescribeGroups", 5, Groups=["live"])["Groups"][0]
                      ["GroupState"] == "Stable")
            yield
        finally:
            kcat.kill()


def run_all(runner: Runner, side: Side, folder: pathlib.Path) -> list[list[object]]:
    """Returns each command with its exit code and its comparable output."""
    login = folder / "client.properties"
    login.write_text("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.jaas.config="
                     f'{PLAIN_MODULE} username="admin" password="{side.passwords["admin"]}";\n')

    def run(line: str) -> list[object]:
        command, _, expected = line.partition(" ! ")
        command, _, feed = command.partition(" < ")
        name, *words = shlex.split(command)
        common = ["--bootstrap-server", side.address, "--command-config", str(login)]
        for escape, character in [(r"\n", "\n"), (r"\r", "\r"), (r"\t", "\t")]:
            feed = feed.strip("'").replace(escape, character)
        words = common + words if name == "metadata-quorum" else words + common
        code, output, errors = runner([f"kafka-{name}", *words], feed)
        if expected:
            assert expected in output + errors, (line, output, errors)
            return [line, code, ""]
        for pattern, replacement in VARYING:
            output = re.sub(pattern, replacement, output)
        return [line, code, output]

    results = [run(line) for line in WITHOUT_MEMBERS.replace("\n    ", " ").strip().splitlines()]
    with member(side):
        return results + [run(line) for line in WITH_A_MEMBER.strip().splitlines()]


def recorded() -> list[list[object]]:
    return list(json.loads(RECORDING.read_text("utf-8")))


def record(results: list[list[object]]) -> None:
    RECORDING.write_text("[\n" + ",\n".join(map(json.dumps, results)) + "\n]\n", "utf-8")
