# SPDX-License-Identifier: Apache-2.0
"""A cluster whose nodes are in different racks, and a Kafka client that names its rack."""
from harness.kafka import records_of

NO_REPLICA = -1


class RackClient:
    """A Kafka connection whose requests name a rack."""

    def __init__(self, broker, rack):
        self.kafka, self.rack = broker.kafka(), rack

    def call(self, api, version, **fields):
        return self.kafka.call(api, version, RackId=self.rack, **fields)

    def send(self, offset, epoch=-1, **fields):
        asked = {"FetchOffset": offset, "PartitionMaxBytes": 1 << 20, "CurrentLeaderEpoch": epoch}
        self.kafka.send("Fetch", 12, RackId=self.rack,
                        Topics=[{"Topic": "t", "Partitions": [asked]}], **fields)

    def receive(self):
        return self.kafka.receive()["Responses"][0]["Partitions"][0]

    def fetch(self, offset=0, **fields):
        self.send(offset, **fields)
        return self.receive()


def outcome(answer):
    values = [record["value"].decode() for record in records_of(answer["Records"] or b"")]
    return answer["ErrorCode"], answer["PreferredReadReplica"], values


def start_racks(cluster, racks="abc", **more):
    """Nodes 1 to 3 in the racks a to c. Node 1 leads the topic t, which has two records."""
    for rack in racks:
        cluster.add("--rack", rack, **more)
    client = cluster.settle()[1].client()
    client.create_topic("t")
    move = {"topic": "t", "partition": 0, "nodes": [1, 2, 3]}
    assert client.post("/cluster/moves", move).status == 202
    cluster.settle()
    for value in ("one", "two"):
        client.produce("t", value)
    return cluster


def await_outcome(cluster, node, rack, expected, offset=0):
    client, seen = RackClient(cluster[node], rack), []

    def has_outcome():
        seen[:] = [outcome(client.fetch(offset))]
        return seen == [expected]

    cluster.until(has_outcome, lambda: seen)
