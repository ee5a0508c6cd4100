# SPDX-License-Identifier: Apache-2.0
"""Runs the manual's first session with the generated client, and prints each typed response."""
import json
import sys

from esker_client import Client, models
from esker_client.api.groups import commit, offsets
from esker_client.api.records import consume, produce
from esker_client.api.topics import topic_create

client = Client(sys.argv[1], raise_on_unexpected_status=True, httpx_args={"trust_env": False})
records = [models.NewRecord(key="user-1", value="checkout"),
           models.NewRecord(key="user-2", value="signup")]
responses = [
    topic_create.sync(client=client, body=models.TopicCreateRequest(name="orders", partitions=2)),
    produce.sync("orders", client=client, body=models.ProduceRequest(records=records)),
    consume.sync("orders", client=client, partition=0, offset=0),
    commit.sync("analytics", client=client,
                body=models.CommitRequest(topic="orders", partition=0, offset=1)),
    offsets.sync("analytics", client=client),
]
assert responses[2].records[0].value == "checkout"
missing = consume.sync("nothing", client=client, partition=0, offset=0)
assert isinstance(missing, models.Error), missing
assert missing.error == "topic 'nothing' does not exist"
print(json.dumps([response.to_dict() for response in responses]))
