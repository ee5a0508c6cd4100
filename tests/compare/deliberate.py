# SPDX-License-Identifier: Apache-2.0
"""Where Esker's answers may differ from Kafka's: patterns of case/label/field/..., under the name
of the row in docs/reference/kafka-apis.md or kafka-compatibility.md that says why."""
from fnmatch import fnmatchcase

DELIBERATE = {
    "Features": ["versions/ApiVersions */*Features*"],
    "Auto-creation": ["metadata/Metadata creates/Topics/~new/*"],
    "Similar names": ["creation/CreateTopics alike v4/*/ErrorCode"],
    "Defaults": ["*/Configs/segment.bytes*/Value", "*/Configs/retention.ms/Value",
                 "*/Configs/retention.ms/Synonyms/*/Value"],
    "Ranges": ["*/AlterConfigs segment_bytes=4096/*", "*/AlterConfigs segment_ms=0/*",
               "*/AlterConfigs compression_gzip_level=0/*"],
    "Sources of configs": [
        "*/Configs/min.insync.replicas/ConfigSource", "*/Configs/min.insync.replicas/Synonyms/*",
        "*/DescribeConfigs all/*.ms/Synonyms", "*/DescribeConfigs of the broker/*/ConfigSource"],
    "Other configs": ["*/DescribeConfigs of the broker/*/num.partitions/ReadOnly",
                      "*/IncrementalAlterConfigs dynamic of 4/*/ErrorCode"],
    "Group configs": ["group_configs/*/consumer.heartbeat.interval.ms/Value"],
    "Repeated batch": ["*/Produce repeat of the fifth last/*/LogAppendTimeMs"],
    "Gap in a batch": ["*/Produce gzip with a gap/*/ErrorCode"],
    "Hints in Fetch": ["*/Fetch diverged/*", "*/Fetch in old/*/CurrentLeader",
                       "*/Fetch in old/NodeEndpoints"],
    "AllocateProducerIds": ["*/AllocateProducerIds block"],
    "Telemetry": ["*/DeltaTemporality"],
    "Share groups": ["group_configs/*/share.auto.offset.reset/Value",
                     "*/OffsetFetch a share group v7/Topics", "*/ShareFetch unknown topic/*",
                     "*/ShareAcknowledge never fetched/*/ErrorCode",
                     *(f"*/ShareFetch {label}/*/Records/0/{field}"
                       for label in ("released", "what was left")
                       for field in ("length", "crc", "count"))],
    "SASL out of order": ["*/SaslAuthenticate too early"],
    "Fields beside an error": [
        "*/Metadata by id too early v11/[BC]*", "*/DescribeClientQuotas as a reader/Entries",
        "*/ListOffsets twice/*/0'", *(f"*/Produce {label}/*/LogStartOffset" for label in (
            "no record", "count too *", "wrong last delta", "control", "no sequence",
            "gzip with a gap", "keyless", "times"))],
}


def reason_for(path):
    return next((reason for reason, patterns in DELIBERATE.items()
                 if any(fnmatchcase(path, pattern) for pattern in patterns)), None)
