# SPDX-License-Identifier: Apache-2.0
"""Creates and configures topics, and reads their offsets, on top of harness.kafka."""
import functools
import tomllib

from harness.broker import ROOT
from harness.kafka_errors import Errors

TOPIC, BROKER, GROUP = 2, 4, 32


def create(kafka, name, configs=None):
    topic = {"Name": name, "NumPartitions": 1, "ReplicationFactor": -1,
             "Configs": [{"Name": key, "Value": value} for key, value in (configs or {}).items()]}
    [result] = kafka.call("CreateTopics", 7, Topics=[topic])["Topics"]
    assert result["ErrorCode"] == Errors.NONE, result


def alter(kafka, name, configs, kind=TOPIC, api="IncrementalAlterConfigs"):
    """A value of None deletes the config. Returns the error code."""
    edits = [{"Name": key, "Value": value, "ConfigOperation": int(value is None)}
             for key, value in configs.items()]
    resource = {"ResourceType": kind, "ResourceName": name, "Configs": edits}
    return kafka.call(api, 1, Resources=[resource])["Responses"][0]["ErrorCode"]


def offset(kafka, topic, timestamp=-2):
    """Returns the result of ListOffsets for partition 0, by default the log start."""
    asked = [{"Name": topic, "Partitions": [{"Timestamp": timestamp}]}]
    [result] = kafka.call("ListOffsets", 9, ReplicaId=-1, Topics=asked)["Topics"][0]["Partitions"]
    assert result["ErrorCode"] == Errors.NONE, result
    return result["Offset"]


@functools.cache
def metric_names():
    table = tomllib.loads((ROOT / "definitions" / "metrics.toml").read_text(encoding="utf-8"))
    return {row["name"] + suffix for row in table["metric"]
            for suffix in (("_sum", "_count", "_bucket") if row["kind"] == "histogram" else ("",))}


def metric(broker, name):
    """Returns the sum of the metric's series. A misspelt name would give 0, so it is refused."""
    assert name.partition("{")[0] in metric_names(), f"no metric is called {name}"
    lines = broker.client().get("/metrics").body.decode().splitlines()
    return sum(float(line.split()[-1]) for line in lines
               if line.startswith((f"esker_{name} ", f"esker_{name}{{")))
