# SPDX-License-Identifier: Apache-2.0
"""The console in Chromium: records with a schema are decoded, searched, checked and produced."""
import base64
import json

pytest_plugins = ["console_fixtures"]

VALUE = 4
ORDER = {"type": "record", "name": "Order", "fields": [
    {"name": "status", "type": "string"}, {"name": "id", "type": "long"}]}


def test_records_with_a_schema_are_decoded_and_searched(broker, client, visit):
    client.create_topic("t")
    client.post("/subjects/t-value/versions", {"schema": json.dumps(ORDER)})
    client.produce("t", {"value": {"status": "<b>paid", "id": 2**63 - 1}},
                   {"value": {"status": "refund", "id": 4711}}, encoding="schema")
    client.produce("t", "AAAAAGM=", encoding="base64")
    paid, refund = '{"status":"<b>paid","id":9223372036854775807}', '{"status":"refund","id":4711}'
    tab = visit(broker, "/topics/t")
    values = [row[VALUE] for row in tab.rows("Records", 3)]
    assert values[0].startswith("does not fit not decoded") and values[1:] == [refund, paid]
    tab.submit(text="4711")
    assert [row[VALUE] for row in tab.rows("Records", 1)] == [refund]
    tab = visit(broker, "/topics/t?where=status%3Drefund")
    assert [row[VALUE] for row in tab.rows("Records", 1)] == [refund]
    tab = visit(broker, "/topics/t/0/0")
    tab.see("Decoded with schema 1.")
    tab.see("9223372036854775807")
    visit(broker, "/topics/t/0/2").see("Not decoded: unknown schema id 99.")


def stored(client, partition=0):
    records = client.consume("t", partition, encoding="base64")["records"]
    return [(base64.b64decode(each["key"] or ""), base64.b64decode(each["value"]))
            for each in records]


def test_the_topics_schema_encodes_by_default_and_other_records_are_marked(broker, client, visit):
    client.create_topic("t")
    client.post("/subjects/t-value/versions", {"schema": json.dumps(ORDER)})
    client.post("/subjects/t-key/versions", {"schema": '"int"'})
    order = '{"status":"paid","id":1}'
    tab = visit(broker, "/topics/t")
    tab.click("Produce")
    tab.fill(key="7", value='{"id":1}')
    tab.click("Send")
    tab.see("field 'status': is required")
    tab.fill(value=order)
    tab.click("Send")
    tab.rows("Records", 1)
    tab.click("Produce")
    tab.fill(value=order, value_form="text")
    tab.see("not encoded with the topic’s schema")
    tab.click("Send")
    assert [row[VALUE] for row in tab.rows("Records", 2)] == ["does not fit " + order, order]
    tab.go("/topics/t/0/1")
    tab.see("This value does not fit")
    tab.click("Produce again…")
    tab.click("Send")
    tab.rows("Records", 3)
    encoded = b"\0\0\0\0\1\x08paid\2"
    assert stored(client) == [(b"\0\0\0\0\2\x0e", encoded), (b"", order.encode()), (b"", encoded)]
    tab.submit(text="id>=1")
    tab.click("Compare the field instead")
    tab.rows("Records", 3)
    tab.submit(text="id=>1")
    tab.see("unknown operator")
    tab.rows("Records", 0)
    tab.submit(where="key", text="7")
    tab.rows("Records", 1)


def test_an_edited_record_keeps_its_partition_key_branch_and_message(broker, client, visit):
    client.create_topic("t", 50)
    client.put("/config", {"compatibility": "NONE"})
    client.post("/subjects/t-value/versions",
                {"schema": json.dumps([ORDER, ORDER | {"name": "Return"}])})
    client.post("/subjects/t-value/versions", {"schemaType": "PROTOBUF", "schema":
                'syntax = "proto3"; message A { string s = 1; } message B { string s = 1; }'})
    avro, protobuf, unknown = b"\0\0\0\0\1\2\x08paid\2", b"\0\0\0\0\2\2\2\n\4paid", b"\x10\1"
    client.produce("t", *({"key": "/w==", "value": base64.b64encode(value).decode(),
                           "partition": 7, "headers": {"h": "/g=="}}
                          for value in (avro, protobuf + unknown)), encoding="base64")
    tab = visit(broker, "/topics/t")
    for count, (offset, edits) in enumerate([(0, True), (1, True), (1, False)], 3):
        tab.go(f"/topics/t/7/{offset}")
        tab.click("Produce again…")
        tab.see("Produce to t")
        if edits:
            tab.fill(value=tab.run("all('textarea')[0].value").replace("paid", "sent"))
        tab.click("Send")
        tab.rows("Records", count)
    assert stored(client, 7)[2:] == [(b"\xff", value) for value in (
        avro.replace(b"paid", b"sent"), protobuf.replace(b"paid", b"sent"), protobuf + unknown)]
    assert client.consume("t", 7, 2, encoding="base64")["records"][0]["headers"] == {"h": "/g=="}
    tab.click("Produce")
    tab.fill(value='{"s":"paid"}', value_message="B", partition="8")
    tab.click("Send")
    tab.rows("Records", 6)
    assert stored(client, 8) == [(b"", protobuf)]
