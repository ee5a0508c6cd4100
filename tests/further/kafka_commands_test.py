# SPDX-License-Identifier: Apache-2.0
"""Checks the recording of Kafka 4.4's commands, with which tests/scenario/kafka_commands_test.py
compares Esker's. ESKER_AGREE=1 writes the recording anew."""
import base64
import contextlib
import os
import subprocess

from compare import commands
from compare.sides import Kafka
from harness.waiting import until
from interop.clients import DRIVERS, JAVA, jars

CLASSES = {
    "kafka-broker-api-versions": "BrokerApiVersionsCommand", "kafka-cluster": "ClusterTool",
    "kafka-configs": "ConfigCommand", "kafka-console-consumer": "consumer.ConsoleConsumer",
    "kafka-console-producer": "ConsoleProducer", "kafka-get-offsets": "GetOffsetShell",
    "kafka-consumer-groups": "consumer.group.ConsumerGroupCommand",
    "kafka-metadata-quorum": "MetadataQuorumCommand", "kafka-topics": "TopicCommand"}


def test_the_recording_is_what_kafkas_commands_print(tmp_path):
    with contextlib.closing(Kafka(jars(), tmp_path)) as kafka, subprocess.Popen(
            [*JAVA, "-cp", f"{jars()}/*", DRIVERS / "java" / "Tools.java"], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE) as tools:
        kafka.start()

        def has_applied_all_changes():
            with contextlib.closing(kafka.connect()) as client:
                name = os.urandom(6).hex()
                resource = {"ResourceType": 32, "ResourceName": name}
                client.call("IncrementalAlterConfigs", 1, Resources=[resource | {"Configs": [
                    {"Name": "share.auto.offset.reset", "Value": "earliest"}]}])
                return until(lambda: any(
                    config["Value"] == "earliest" for config in client.call(
                        "DescribeConfigs", 4, Resources=[resource | {"ConfigurationKeys": None}])
                    ["Results"][0]["Configs"] if config["Name"] == "share.auto.offset.reset"))

        def run(words, feed):
            assert has_applied_all_changes()
            fields = [f"org.apache.kafka.tools.{CLASSES[words[0]]}", feed, *words[1:]]
            print(*(base64.b64encode(field.encode()).decode() for field in fields), sep=",",
                  file=tools.stdin, flush=True)
            code, *texts = tools.stdout.readline().split(",")
            output, errors = (base64.b64decode(text).decode() for text in texts)
            print(words[:-4], code, output, errors[:500], sep="\n")
            return int(code), output, errors

        results = commands.run_all(run, kafka, tmp_path)
    if os.environ.get("ESKER_AGREE"):
        commands.record(results)
    assert results == commands.recorded()
