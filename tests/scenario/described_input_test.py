# SPDX-License-Identifier: Apache-2.0
"""The broker accepts null exactly where its description does, and partitions as the manual says."""
import functools
import json
import re

from harness.broker import ROOT


def allows_null(schema, schemas):
    if "$ref" in schema:
        return allows_null(schemas[schema["$ref"].rpartition("/")[2]], schemas)
    choices = schema.get("anyOf") or schema.get("oneOf")
    if choices:
        return any(allows_null(choice, schemas) for choice in choices)
    return "null" in schema.get("type", "null")


def test_a_field_may_be_null_exactly_if_it_is_described_so(client):
    client.create_topic("orders")
    description = client.get("/openapi.json").json
    schemas, checked, wrong = description["components"]["schemas"], set(), []
    more_examples = {"ack": {"lease": None, "records": []},
                     "group_leave": {"member_id": "m"},
                     "records_more": {"keys": ["YQ=="]}}
    for path, methods in description["paths"].items():
        for method, operation in methods.items():
            body = operation.get("requestBody", {}).get("content", {}).get("application/json", {})
            example = more_examples.get(operation["operationId"], body.get("example"))
            schema = schemas.get(body.get("schema", {}).get("$ref", "").rpartition("/")[2], {})
            names = {each["name"]: each.get("example", "x") for each in operation["parameters"]}
            send = functools.partial(client.request, method.upper(), path.format(**names))
            if example is None or (usual := send(example)).status == 400:
                continue
            for name, field in schema.get("properties", {}).items():
                answer = send(example | {name: None})
                checked.add(operation["operationId"])
                is_refused = answer.status in (400, 422)
                # The example may need one of several optional fields.
                is_needed = name in example and name not in schema.get("required", [])
                if is_refused == allows_null(field, schemas) and not (is_refused and is_needed):
                    wrong.append(f"{operation['operationId']}.{name}: {usual.status} {answer}")
    assert not wrong, "\n".join(wrong)
    assert checked >= {"produce", "take", "ack", "redrive", "queue_create", "topic_create"}


def test_the_partitioners_give_the_test_values_of_the_manual(client):
    manual = (ROOT / "docs/reference/http-api.md").read_text(encoding="utf-8")
    rows = re.findall(r'(?m)^\| `(".*")` \|' + 3 * r" `(0x\w+)` \| (\d+) \|" + "$", manual)
    assert len(rows) == 6
    names = "fnv1a", "murmur2", "crc32"
    for count in 12, 7:
        for partitioner in names:
            client.create_topic(f"{partitioner}-{count}", count, partitioner=partitioner)
        for key, fnv1a, by_fnv1a, murmur2, by_murmur2, crc32, by_crc32 in rows:
            record = {"key": json.loads(key), "value": "v"}
            signed = int.from_bytes(bytes.fromhex(fnv1a[2:]), "big", signed=True)
            expected = [abs(signed) % count, (int(murmur2, 16) & 0x7FFFFFFF) % count,
                        int(crc32, 16) % count]
            assert count != 12 or expected == [int(by_fnv1a), int(by_murmur2), int(by_crc32)]
            assert expected == [client.produce(f"{name}-{count}", record)[0]["partition"]
                                for name in names]


def test_every_flag_in_a_query_takes_a_word_or_a_digit(client):
    client.create_topic("orders")
    refused, checked = [], set()
    for path, methods in client.get("/openapi.json").json["paths"].items():
        for method, operation in methods.items():
            content = operation["responses"].get("200", {}).get("content", {})
            if operation["tags"] == ["schemas"] or "text/event-stream" in content:
                continue
            names = {each["name"]: each.get("example", "x") for each in operation["parameters"]}
            body = operation.get("requestBody", {}).get("content", {}).get("application/json", {})
            for flag in (each["name"] for each in operation["parameters"]
                         if each["schema"].get("type") == "boolean"):
                checked.add(flag)
                for value in "true", "1", "false", "0", "2":
                    target = f"{path.format(**names)}?{flag}={value}"
                    answer = client.request(method.upper(), target, body.get("example"))
                    if (answer.status == 400 and flag in answer.error) != (value == "2"):
                        refused.append(f"{method} {target}: {answer}")
    assert not refused, "\n".join(refused)
    assert checked >= {"totals", "with_topic_id", "force", "ignore_case", "import", "quick"}
