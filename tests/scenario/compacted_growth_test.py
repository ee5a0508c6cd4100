# SPDX-License-Identifier: Apache-2.0
"""A compacted topic gets more partitions only by force, because its deleted keys would return."""
import pytest

from harness import HttpClient
from harness.broker import Broker


@pytest.mark.parametrize("policy", ["compact", "compact,delete"])
def test_a_compacted_topic_grows_only_by_force(
        broker: Broker, client: HttpClient, policy: str) -> None:
    client.create_topic("t", 2, cleanup_policy=policy)
    for body in {"partitions": 3}, {"partitions": 3, "force": False}:
        refused = client.put("/topics/t/partitions", body)
        assert refused.status == 409 and "topic 't' is compacted" in refused.error
    assert client.put("/topics/t/partitions", {"partitions": 3, "force": "yes"}).status == 400
    failed = broker.esk("topic", "add-partitions", "t", "3", check=False)
    assert failed.returncode != 0 and "--force" in failed.stderr
    assert client.put("/topics/t/partitions", {"partitions": 2}).json["added"] == 0
    assert client.put("/topics/t/partitions", {"partitions": 3, "force": True}).json["added"] == 1
    broker.esk("topic", "add-partitions", "t", "4", "--force")
    assert len(client.get("/topics/t").json["partitions"]) == 4
