# SPDX-License-Identifier: Apache-2.0
"""The steps that tests of rolling restarts and replacements share."""
from harness.kafka_errors import Errors
from harness.waiting import until

TOPIC, BROKER = 2, 4  # Kafka's resource types


def await_ready(*brokers):
    for broker in brokers:
        client = broker.client()
        until(lambda client=client: client.get("/cluster/ready").status == 200,
              lambda client=client: client.get("/cluster/ready/partitions"))


def throttle(broker, topic, bytes_per_second, side="follower"):
    """Limits the rate at which any node copies the topic's segments."""
    settings = [(TOPIC, topic, "replicas", "*"), (BROKER, "", "rate", str(bytes_per_second))]
    answer = broker.kafka().call("IncrementalAlterConfigs", 1, Resources=[
        {"ResourceType": kind, "ResourceName": name,
         "Configs": [{"Name": f"{side}.replication.throttled.{key}", "Value": value}]}
        for kind, name, key, value in settings])
    assert {row["ErrorCode"] for row in answer["Responses"]} == {Errors.NONE}, answer


def begin_slow_copy(cluster, topic):
    """Creates the topic, and leaves node 3 with a copy of it that takes a quarter of an hour."""
    cluster.settle()[1].client().create_topic(topic)
    throttle(cluster[1], topic, 1000)
    assert cluster.settle()[3].stop() == 0
    cluster.settle()[1].client().produce(topic, "x" * 900_000)
    until(lambda: len({row["applied_index"] for row in cluster.replicas(topic).values()}) == 1)
    for node in 1, 2:  # Afterwards the record is only in segments, to which the throttle applies.
        cluster[node].restart()
    await_waiting_for(cluster[3].start(), {topic})


def await_waiting_for(broker, topics):
    """Waits until exactly these topics keep the node from being ready."""
    client = broker.client()

    def is_so():
        answer = client.get("/cluster/ready/partitions").json
        assert not answer["ready"]
        return {row["topic"] for row in answer["blocking"]} == topics

    until(is_so, lambda: client.get("/cluster/ready/partitions"))
    assert [client.get(path).status for path in ("/readyz", "/cluster/ready")] == [200, 503]
