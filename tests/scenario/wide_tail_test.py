# SPDX-License-Identifier: Apache-2.0
"""A tail of so many partitions that its events have packed ids."""
import json

from tail_test import Events

from harness import HttpClient
from harness.broker import Broker

PARTITIONS = 8000


def read(events: Events, count: int) -> tuple[list[str], str]:
    """Returns the next values, and the id after them."""
    values: list[str] = []
    event: dict[str, str] = {}
    while len(values) < count or "id" not in event:
        event = events.next()
        values += [json.loads(event["data"])["value"]] if "data" in event else []
    events.close()
    return sorted(values), event["id"]


def test_a_wide_tail_resumes_exactly(broker: Broker, client: HttpClient) -> None:
    client.create_topic("t", PARTITIONS)
    for _ in range(5):
        client.produce("t", *[{"value": "old", "partition": 7}] * 5000)
    _, last_id = read(Events(broker, "/topics/t/tail"), 0)
    assert len(last_id) > 16384
    for turn in "first", "second":
        values = {f"{turn} {p}": p for p in (0, 7, PARTITIONS - 1)}
        client.produce("t", *({"value": value, "partition": p} for value, p in values.items()))
        got, last_id = read(Events(broker, "/topics/t/tail", Last_Event_ID=last_id), len(values))
        assert got == sorted(values)
    for wrong, status in (last_id[:-1], 400), (last_id + "A", 400), ("~", 400), ("A" * 66000, 431):
        assert client.get("/topics/t/tail", headers={"Last-Event-ID": wrong}).status == status
