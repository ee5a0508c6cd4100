# SPDX-License-Identifier: Apache-2.0
"""A record's fields that need feature level 9, beside a node of release 0.9."""
import pytest

from harness.releases import released_broker
from harness.waiting import until

FIELDS = {"idempotency_key": "a", "delay_ms": 1, "deliver_at_ms": 1}


@pytest.mark.slow
def test_the_fields_are_refused_until_the_last_node_is_upgraded(make_cluster):
    def send(name):
        return client.post("/topics/t/produce", {"records": [{"value": name, name: FIELDS[name]}]})

    cluster = make_cluster(0)
    old = cluster.add(program=released_broker("f057438d"))
    client = cluster.add().client()
    cluster.add()
    cluster.settle()
    client.create_topic("t")
    for name in FIELDS:
        answer = send(name)
        assert answer.status == 409 and f"{name} needs feature level 9" in answer.error
    assert client.put("/topics/t/config", {"idempotency_window_ms": 1000}).status != 200
    assert client.values("t") == []
    old.program = None
    old.restart()
    cluster.settle()
    for name in FIELDS:
        until(lambda name=name: send(name).status == 200)
