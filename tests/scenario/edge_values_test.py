# SPDX-License-Identifier: Apache-2.0
"""No value in a Kafka request reaches an assertion, or makes a response of the HTTP API invalid."""
import contextlib
import json
import re

import pytest

from harness.broker import ROOT
from harness.kafka import FORMATS, Codec, batch, versions, within

NOT_UTF8 = b'a\xff"\xc3'
LISTINGS = ["/groups?totals=1", "/groups/t", "/groups/t/offsets", "/groups/t/config", "/admin/acls",
            "/topics?totals=1", "/admin/clients?details=1", "/admin/connections", "/admin/keys",
            "/admin/transactions?state=all", "/admin/quotas", "/admin/producers", "/admin/groups",
            "/admin/diagnostics", "/status?stuck_after_ms=1", "/topics/t/records"]


def check_listings(client):
    return {path: json.loads(client.get(path).body.decode()) for path in LISTINGS}


def test_json_stays_valid_with_names_that_are_not_utf8(make_broker):
    broker = make_broker("--group-initial-delay", "0s")
    client, kafka = broker.client(), broker.kafka()
    client.create_topic("t")
    kafka.produce("t", batch({"key": NOT_UTF8, "headers": [(NOT_UTF8, NOT_UTF8)]}))
    kafka.call("InitProducerId", 1, TransactionalId=NOT_UTF8, TransactionTimeoutMs=60000)
    kafka.call("AlterClientQuotas", 0, Entries=[
        {"Entity": [{"EntityType": "client-id", "EntityName": NOT_UTF8}],
         "Ops": [{"Key": "producer_byte_rate", "Value": 1000}]}])
    kafka.call("OffsetCommit", 2, GroupId="t", Topics=[
        {"Name": "t", "Partitions": [{"CommittedMetadata": NOT_UTF8}]}])
    kafka.call("JoinGroup", 5, GroupId="t", SessionTimeoutMs=60000, RebalanceTimeoutMs=60000,
               GroupInstanceId=NOT_UTF8, ProtocolType=NOT_UTF8, Protocols=[{"Name": NOT_UTF8}])
    assert 'a\ufffd"\ufffd' in str(check_listings(client)["/groups/t"])


def values(codec, field, kind):
    """An ordinary value, and then values in which one field is at an edge of its range."""
    is_nullable = kind == field["type"] and within(field.get("nullableVersions"), codec.version)
    if kind.startswith("[]"):
        items = values(codec, field, kind[2:])
        found = [*([item] for item in items), [], 2 * items[:1]]
    elif kind.startswith("int"):
        limit = 1 << int(kind[3:]) - 1
        usual = (10000 if "Timeout" in field["name"] else 2 if field["name"].endswith("Type")
                 else 1 if re.search("Max|Acks|Num|Factor", field["name"])
                 else codec.default(field | {"type": kind}) or 0)
        found = list(dict.fromkeys([usual, 0, -1, limit - 1, -limit]))
    elif kind in FORMATS:
        found = {"bool": [False, True], "uuid": [bytes(16), b"\xff" * 16],
                 "float64": [1e9, float("nan"), float("inf")]}.get(kind, [0])
    elif kind in ("string", "bytes", "records"):
        found = [batch(b"v") if kind == "records" else "t", "", NOT_UTF8, "x" * 32767]
    else:
        plain, tagged = codec.fields(field)
        each = {f["name"]: values(codec, f, f["type"]) for f in [*plain, *tagged.values()]}
        usual = {name: options[0] for name, options in each.items()}
        found = [usual, *(usual | {name: value} for name in each for value in each[name][1:])]
    return found + [None] * is_nullable


@pytest.mark.slow
def test_each_field_of_each_request_may_be_at_an_edge_of_its_range(broker, client):
    apis = re.findall(r'\{"(\w+)",', (ROOT / "src/server/kafka/apis.c").read_text())
    sent = answered = 0
    for api in apis:
        client.post("/topics", {"name": "t", "partitions": 1})
        known = versions(api)
        for version in {known[0], known[len(known) // 2], known[-1]}:
            codec = Codec(api, "request", version)
            for fields in values(codec, codec.root, "struct"):
                kafka = broker.kafka()
                sent += 1
                with kafka.raw.socket, contextlib.suppress(ConnectionError, EOFError):
                    kafka.send(api, version, **fields)
                    kafka.raw.half_close()  # This ends the request's waits.
                    answered += bool(kafka.read_frame())
        check_listings(client)
    print(f"{answered} of {sent} requests were answered")
    assert answered > 0.9 * sent > 2500
    check_listings(broker.restart().client())
