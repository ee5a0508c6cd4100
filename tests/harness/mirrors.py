# SPDX-License-Identifier: Apache-2.0
"""A mirror named prod, and a broker for it to follow."""
import pathlib

from harness.waiting import TIMEOUT_S, attempts, until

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


def verify(client, path=PATH, cursor=None):
    """Follows the cursor to its end. Returns the records, and each fault's topic and offset."""
    records, faults = 0, []
    while True:
        answer = client.post(f"{path}/verify", {"cursor": cursor})
        assert answer.status == 200, answer
        records += answer.json["records"]
        faults += [(fault["topic"], fault["offset"]) for fault in answer.json["faults"]]
        if not (cursor := answer.json["cursor"]):
            return records, sorted(faults)


def states(status):
    return {(row["topic"], row["partition"]): row["state"] for row in status["partitions"]}


def by_kind(status):
    """Returns the listed warnings of each kind."""
    texts = iter(status["warnings"])
    return {group["kind"]: [next(texts) for _ in range(group["listed"])]
            for group in status["warning_groups"]}


def gauge(broker, name):
    prefix = f'esker_mirror_{name}{{mirror="prod"}} '
    lines = broker.client().get("/metrics").body.decode().splitlines()
    return next((float(line[len(prefix):]) for line in lines if line.startswith(prefix)), None)


def allow_addresses(file: pathlib.Path, servers: str, *registries: str) -> None:
    """Names the addresses in a credentials file, in place of those that it has named."""
    with file.open("a") as lines:
        lines.write(f"\nbootstrap.servers={servers}\nschema.registry.url={','.join(registries)}\n")


class Mirror:
    """A mirror with any name and source, through one connection to its target. Without
    `servers`, it exists already."""

    def __init__(self, client, servers, name="prod", timeout_s=TIMEOUT_S, **settings):
        self.client, self.path, self.timeout_s = client, f"/admin/mirrors/{name}", timeout_s
        if servers is not None:
            answer = client.post("/admin/mirrors",
                                 {"name": name, "bootstrap_servers": servers, **settings})
            assert answer.status == 201, answer

    def change(self, **settings):
        answer = self.client.put(self.path, settings)
        assert answer.status == 200, answer

    def refresh(self):
        """Runs a metadata round, and returns its warnings."""
        for _ in attempts("a metadata round within the request's deadline", self.timeout_s):
            if (answer := self.client.get(f"{self.path}?refresh=true")).status != 503:
                return answer.json["warnings"]

    def wait_until(self, holds):
        """Returns the first status for which holds(status) is true."""
        answers = [None]
        for _ in attempts(lambda: f"another status than {answers[0].body[:3000]}", self.timeout_s):
            answers[0] = self.client.get(self.path)
            if answers[0].status == 200 and holds(answers[0].json):
                return answers[0].json

    def await_warning(self, words):
        return self.wait_until(lambda status: any(words in text for text in status["warnings"]))

    def await_copy(self, topic, ends):
        """Waits until each partition is copied at least to its item of `ends`."""
        def has_reached(status):
            copied = {row["partition"]: row["copied_offset"] or 0
                      for row in status["partitions"] if row["topic"] == topic}
            return all(copied.get(partition, -1) >= end for partition, end in enumerate(ends))

        return self.wait_until(has_reached)

    def act(self, action, **fields):
        return self.client.post(f"{self.path}/{action}", fields)

    def promote(self, *topics, **fields):
        answer = self.act("promote", **fields, **({"topics": topics} if topics else {}))
        assert answer.status == 200, answer
        return answer.json
