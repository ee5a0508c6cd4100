# SPDX-License-Identifier: Apache-2.0
"""A mirror named prod, and a broker for it to follow."""
from harness.waiting import until

PATH = "/admin/mirrors/prod"


def make_source(make_broker, make_cluster):
    """Its Kafka port stays reserved while it is down, so a mirror reaches no other program."""
    broker = make_broker("--bind-kafka", make_cluster(0).reserve_address())
    broker.client().create_topic("orders")
    broker.client().produce("orders", *"abcde")
    return broker


def create(broker, source, **settings):
    body = {"name": "prod", "bootstrap_servers": source.door("kafka"), **settings}
    answer = broker.client().post("/admin/mirrors", body)
    assert answer.status == 201, answer
    return answer.json


def catch_up(broker):
    """Waits until the records and then the metadata are copied, and returns the status."""
    client = broker.client()

    def current():
        answer = client.get(f"{PATH}?refresh=true")
        return answer.status == 200 and all(
            row["state"] != "following" or row["copied_offset"] == row["source_end_offset"]
            is not None for row in answer.json["partitions"]) and answer.json

    until(current, lambda: client.get(PATH).json)
    return until(current)


def states(status):
    return {(row["topic"], row["partition"]): row["state"] for row in status["partitions"]}


def gauge(broker, name):
    prefix = f'esker_mirror_{name}{{mirror="prod"}} '
    lines = broker.client().get("/metrics").body.decode().splitlines()
    return next((float(line[len(prefix):]) for line in lines if line.startswith(prefix)), None)
