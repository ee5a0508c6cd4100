# SPDX-License-Identifier: Apache-2.0
"""817bc27 gave one id to Protobuf spellings whose message indexes differ. Such an id stays valid,
and each topic's records are read with the spelling of its own subject."""
import base64

from harness.releases import released_broker

TEXT = """syntax = "proto3"; message Order { %s
  message Paid { int32 paid = 1; } message Refunded { int32 refunded = 1; } }"""
ENTRY = """repeated TagsEntry tags = 1;
  message TagsEntry { option map_entry = true; string key = 1; string value = 2; }"""


def register(client, subject, text):
    body = {"schema": text, "schemaType": "PROTOBUF"}
    return client.post(f"/subjects/{subject}/versions", body).json["id"]


def test_a_shared_id_is_read_with_the_topics_spelling(client, make_broker):
    register(client, "s", TEXT % ENTRY)
    spellings = {"paid": client.get("/schemas/ids/1?format=serialized").json["schema"],
                 "refunded": TEXT % "map<string, string> tags = 1;"}
    broker = make_broker(start=False)
    broker.program = released_broker("817bc27")
    old = broker.start().client()
    for topic, text in spellings.items():
        old.create_topic(topic)
        assert register(old, f"{topic}-value", text) == 1
        old.produce(topic, base64.b64encode(b"\0\0\0\0\1\4\0\2\x08\5").decode(), encoding="base64")
    broker.program = None
    for topics in (["paid", "refunded"], ["refunded", "paid"]):
        broker.restart()
        new = broker.client()
        for topic in topics:
            assert register(new, f"{topic}-value", spellings[topic]) == 1
            assert new.consume(topic, encoding="schema")["records"][0]["value"] == {topic: 5}
