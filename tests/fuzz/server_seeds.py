# SPDX-License-Identifier: Apache-2.0
"""Writes the named seeds of the targets http_server, es01_server, login_server and tls_records.
Run it when the table of routes has changed. The seeds that are named by a hash come from fuzzing.
"""
import gzip
import json
import pathlib
import re
import struct
import sys
import tomllib

import jwt
from cryptography.hazmat.primitives.asymmetric import ec

HERE = pathlib.Path(__file__).resolve().parent
sys.path.insert(0, str(HERE.parent))
from harness import es01

DEFINITIONS = HERE.parents[1] / "definitions"
ROUTES_PER_SEED = 8
PARAMETERS = {"topic": "orders", "group": "g", "mirror": "prod", "subject": "orders-value",
              "partition": "0", "offset": "0", "user": "ann", "setting": "retention_ms"}
SCHEMAS = {
    "AVRO": '{"type":"record","name":"R","fields":[{"name":"a","type":["null","long"]}]}',
    "JSON": '{"type":"object","properties":{"a":{"type":"integer"}}}',
    "PROTOBUF": 'syntax = "proto3"; message R { int64 a = 1; }'}


def request(line: str, body: object = None, headers: str = "") -> bytes:
    head = f"{line} HTTP/1.1\r\nHost: localhost\r\n{headers}".encode()
    if body is None:
        return head + b"\r\n"
    text = body if isinstance(body, bytes) else json.dumps(body, separators=(",", ":")).encode()
    return head + b"Content-Type: application/json\r\nContent-Length: \r\n\r\n" + text


def every_route() -> dict[str, list[bytes]]:
    examples = {name: operation.get("example", {})
                for path in (DEFINITIONS / "openapi").glob("*.toml")
                for name, operation in tomllib.loads(path.read_text()).get("operation", {}).items()}
    routes = tomllib.loads((DEFINITIONS / "routes.toml").read_text())["route"]
    requests = []
    for route in routes:
        path = re.sub(r":(\w+)", lambda name: PARAMETERS.get(name[1], "1"), route["path"])
        body = examples[route["operation"]] if route.get("body") else None
        requests.append(request(f"{route['method']} {path}", body))
    return {f"routes-{first // ROUTES_PER_SEED:02}": requests[first:first + ROUTES_PER_SEED]
            for first in range(0, len(routes), ROUTES_PER_SEED)}


def http_seeds() -> dict[str, bytes]:
    produce = "POST /topics/orders/produce"
    records = {"records": [{"key": "k", "value": "é", "partition": 0, "headers": {"h": ["v"]}}]}
    sessions = every_route() | {
        "reads": [request(f"GET /{path}") for path in (
            "topics/orders/consume?partition=0&offset=0&max_records=9&encoding=base64&wait_ms=9",
            "groups/g/consume?topic=orders&partition=0", "groups?totals=1", "topics?totals=1",
            "topics/orders/records?key=k&preview_bytes=1&decode=auto", "status?stuck_after_ms=1",
            "admin/acls/check?user=a%c3%a9&operation=read&resource_type=group&resource_name=g",
            "admin/clients?details=1", "topics/orders/tail?partition=0&offset=0")],
        "queue": [request("POST /groups/q/take", {"topic": "orders", "max_records": 2}),
                  request("POST /groups/q/ack", {"lease": "l_0000000000000001"}),
                  request("GET /groups/q/queue"), request("GET /groups/q")],
        "idempotent": 2 * [request(produce, {"producer_id": "p", "encoding": "json", "records": [
            {"value": {"a": [1.5e30]}, "partition": 1, "sequence": 0, "timestamp_ms": 1}]})],
        "framing": [
            request(produce, gzip.compress(json.dumps(records).encode(), mtime=0),
                    "Content-Encoding: gzip\r\nExpect: 100-continue\r\n"),
            request("OPTIONS /topics", None,
                    "Origin: https://ui.example\r\nAccess-Control-Request-Method: POST\r\n"),
            request(produce, None, "Transfer-Encoding: chunked\r\n") + b"2\r\n{}\r\n0\r\n\r\n",
            request("HEAD /topics", None, "User-Agent: a/1\r\n"), b"GET /groups HTTP/1.0\r\n\r\n"]}
    for kind, text in SCHEMAS.items():
        sessions[kind.lower()] = [
            request("POST /topics", {"name": kind, "partitions": 1}),
            request(f"POST /subjects/{kind}-value/versions", {"schemaType": kind, "schema": text}),
            request(f"POST /topics/{kind}/produce",
                    {"encoding": "schema", "records": [{"value": {"a": 1}}]}),
            request(f"GET /topics/{kind}/consume?partition=0&offset=0&encoding=schema"),
            request(f"GET /topics/{kind}/records?check=schema")]
    start = [request("POST /topics", {"name": "orders", "partitions": 2}),
             request(produce, records)]
    return {name: b"\n--\n".join(start + requests) for name, requests in sessions.items()}


def es01_seeds() -> dict[str, bytes]:
    topic, group, member = (es01.sized(">H", name) for name in (b"t", b"g", b"m_1"))
    produce = es01.produce_payload("t", [es01.record("v", "k"), "w"])
    append = es01.produce_payload("t", [es01.record("v", "k", 0, 0)], "p") + b"\0\0\0\4\2a\2b"
    sessions = {
        "records": [(1, produce), (1, produce), (2, es01.consume_payload("t")), (3, b"ping")],
        "headers": [(0x21, append), (0x2A, append + bytes(12)),
                    (0x22, es01.consume_payload("t") + struct.pack(">I", 9))],
        "partitions": [(0x23, topic), (0x24, topic + struct.pack(">HIIHIQ", 0, 9, 1, 0, 0, 0))],
        "members": [(0x2C, topic), (0x2F, group + member),
                    (0x2D, topic + bytes(2) + group + member + bytes(16)),
                    (0x2E, topic + bytes(2) + group + member + struct.pack(">I", 1) + bytes(22))],
        "jobs": [(0x2B, es01.produce_payload("t", ["v"])
                  + struct.pack(">IBqQ", 0, 0, 5, 1) + member),
                 (0x30, topic + group + struct.pack(">4I", 0, 9, 1, 99)),
                 (0x31, topic + group + struct.pack(">QIBiHIIQ", 2, 0, 1, -1, 0, 1, 0, 0))],
        "job": [(0x33, topic + group + bytes(12)), (0x34, topic + group + bytes(12))],
        "acks": [(0x32, topic + group + struct.pack(">4I", 0, 1, 99, 2)
                  + 2 * struct.pack(">QIBiHIIQ", 2, 0, 1, -1, 0, 1, 0, 0))],
        "groups": [(0x25, topic + group + bytes(12)), (0x26, topic + group),
                   (0x27, topic + bytes(2) + group + bytes(2)),
                   (0x28, group + member + bytes(8)), (0x29, group + member)]}
    large = gzip.compress(es01.produce_payload("t", ["v" * 100_000]), mtime=0)
    seeds = {"raw": b"\4" + es01.hello() + es01.frame(1, es01.PRODUCE, produce),
             "large": b"\1\1" + es01.sized(">H", large)}
    for name, frames in sessions.items():
        data = b"".join(bytes([opcode]) + es01.sized(">H", payload) for opcode, payload in frames)
        seeds |= {name: b"\0" + data, f"{name}-gzip": b"\3" + data}
    return seeds


def login_seeds() -> dict[str, bytes]:
    secret = 3 * "0123456789abcdef"
    token = jwt.encode({"iss": "i", "aud": "a", "sub": "bob", "exp": 4102444800},
                       ec.derive_private_key(1, ec.SECP256R1()), "ES256")
    plain = "=PLAIN\n\0ann\0correct-horse"
    seeds = {
        "bearer-key": f"\0{secret}", "bearer-token": f"\0{token}", "session": "\0ess_" + 64 * "B",
        "basic": "\1ann:correct-horse", "basic-key": f"\1x:{secret}", "es01-token": f"\2{token}",
        "plain-twice": f"\3{plain}\n{plain}", "plain-token": f"\3=PLAIN\n\0bob\0{token}",
        "oauthbearer": f"\3=OAUTHBEARER\nn,a=bob,\1auth=Bearer {token}\1\1", "bare": f"\4{plain}",
        "scram": "\3=SCRAM-SHA-256\nn,,n=ann,r=abc\nc=biws,r=abc,p=AAAA"}
    return {name: text.encode() for name, text in seeds.items()}


def tls_seeds() -> dict[str, bytes]:
    send, deliver, read, queue, write, receive, update, close, damage = range(9)
    scripts = {
        "ahead": [(send, 60000), (send, 60000), (deliver, 65535), (deliver, 65535), (read, 99)],
        "split": [(send, 9), (update, 0), (send, 9), (deliver, 2), (read, 99), (close, 0)],
        "backlog": [(queue, 9), (queue, 0), (queue, 50000), (write, 0), (update, 0), (deliver, 99),
                    (read, 9), (receive, 99), (write, 0)],
        "damaged": [(send, 9), (send, 99), (damage, 600)]}
    return {name: b"".join(struct.pack(">BH", 2 * action + link, number)
                           for action, number in steps for link in (0, 1))
            for name, steps in scripts.items()}


for target, made in {"http_server": http_seeds(), "es01_server": es01_seeds(),
                     "login_server": login_seeds(), "tls_records": tls_seeds()}.items():
    (HERE / "corpus" / target).mkdir(exist_ok=True)
    for seed, content in made.items():
        (HERE / "corpus" / target / seed).write_bytes(content)
