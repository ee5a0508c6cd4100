# SPDX-License-Identifier: Apache-2.0
"""Makes tests/data/VERSION/: a data folder with something of everything, and what the program that
wrote it answered. tests/scenario/stored_data_test.py opens it with the present program.

usage: make_folder.py VERSION PROGRAM; PROGRAM is the esker of the release whose format is kept.
A folder that is there is never made again: what it has was stored by a program of its time.
"""
import base64
import os
import pathlib
import subprocess
import sys
import tempfile
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

from data.stored import Stored, ask, send, shortened
from harness import Broker, HttpClient
from harness.es01 import GZIP, Es01Client, record

LAST = "only in the journal"
FOREVER_MS = 1 << 50
ADMIN = {"action": "admin", "topic_prefix": "*"}
# Members and their partitions are compared: nobody may be removed meanwhile. Passes run when asked.
OPTIONS = ["--shards", "3", "--auth", "required", "--coord-member-timeout", "1h",
           "--retention-interval", "30d", "--compaction-interval", "30d"]

SEEN_BY_GRANT = ["/topics", "/groups", "/schemas"]

TOPICS: dict[str, tuple[int, dict[str, Any]]] = {
    "orders": (3, {}),
    "orders.latest": (2, {"cleanup_policy": "compact", "partitioner": "murmur2",
                          "segment_bytes": 4096, "tombstone_retention_ms": FOREVER_MS}),
    "orders.both": (1, {"cleanup_policy": "compact,delete", "segment_bytes": 8192,
                        "tombstone_retention_ms": FOREVER_MS}),
    "orders.trimmed": (1, {"retention_bytes": 20000, "segment_bytes": 4096}),
    "orders.bytes": (2, {"partitioner": "murmur2"}),
    "deleted": (2, {}),
}

JSON_SCHEMA = ['{"type":"object","properties":{"id":{"type":"string"}}}',
               '{"type":"object","properties":{"id":{"type":"string"},"note":{"type":"string"}}}']
AVRO = ['{"type":"record","name":"Order","fields":[{"name":"id","type":"int"}]}',
        '{"type":"record","name":"Order","fields":[{"name":"id","type":"long","default":0}]}']
PROTOBUF = ['syntax = "proto3"; message Order { string id = 1; }',
            'syntax = "proto3"; message Order { string id = 1; repeated string notes = 2; }']


def call(client: HttpClient, method: str, path: str, body: Any = None) -> Any:
    answer = client.request(method, path, body)
    assert answer.status in (200, 201), (path, answer)
    return answer.json


def numbered(first: int, count: int, partition: int = 0) -> list[dict[str, Any]]:
    return [{"value": f"number {number}", "partition": partition, "sequence": number}
            for number in range(first, first + count)]


def produce(client: HttpClient, topic: str, records: list[dict[str, Any]], **more: str) -> None:
    call(client, "POST", f"/topics/{topic}/produce", {"records": records, **more})


def write_anonymously(client: HttpClient) -> None:
    """What was made with auth off has no owner yet."""
    for name, (partitions, config) in TOPICS.items():
        config = {"retention_ms": None, "retention_bytes": None, **config}
        call(client, "POST", "/topics", {"name": name, "partitions": partitions, "config": config})
    produce(client, "orders", numbered(0, 3), producer_id="unowned")
    produce(client, "orders", numbered(6, 1), producer_id="unowned-2")
    call(client, "POST", "/groups/unowned/commit", {"topic": "orders", "partition": 0, "offset": 2})


def write_records(client: HttpClient, binary: Es01Client) -> None:
    text = [{"key": f"user-{i}", "value": f"Grüße, 訂單 {i}", "headers": {"n": str(i)}}
            for i in range(20)]
    text += [{"value": ""}, {"value": None}, {"key": "", "value": "an empty key"},
             {"value": "headers", "headers": {"trace": "7f", "tag": ["a", "b"], "none": None}}]
    produce(client, "orders", text)
    for size in (1, 1000, 70000, 300000):
        produce(client, "orders", [{"value": "x" * size, "partition": 2}])
    for i in range(40):
        states = [{"key": f"key-{i % 7}", "value": f"{i} " + "v" * 400} for _ in range(2)]
        produce(client, "orders.latest", states)
        produce(client, "orders.both", states)
        produce(client, "orders.trimmed", states)
        if i == 20:
            gone = [{"key": "key-1", "value": None}, {"key": "key-dead", "value": ""}]
            produce(client, "orders.latest", gone)
            produce(client, "orders.both", gone)
    produce(client, "deleted", [{"value": "deleted"}] * 10)
    raw = base64.b64encode(bytes(range(256))).decode()
    produce(client, "orders.bytes", [{"key": raw, "value": raw, "partition": 0,
                                      "headers": {"raw": raw}}], encoding="base64")
    binary.produce("orders.bytes", *(record(bytes([i] * i), bytes([255, i])) for i in range(30)))
    sequences = [record(f"gzip {i}", partition=1, sequence=i) for i in range(5)]
    binary.produce("orders.bytes", *sequences, producer_id="binary")


def make_keys(admin: HttpClient) -> dict[str, str]:
    """name: secret. What the first one owned goes on under the key that replaced it."""
    write = {"action": "write", "topic_prefix": "orders"}
    first = call(admin, "POST", "/admin/keys", {"name": "revoked", "acls": [write]})
    second = call(admin, "POST", "/admin/keys", {
        "name": "writer", "acls": [write, {"action": "read", "topic_prefix": "payments."}],
        "replaces": first["key_id"], "produce_bytes_per_sec": 50_000_000})
    reader = call(admin, "POST", "/admin/keys", {
        "name": "reader", "acls": [{"action": "read", "topic_prefix": "orders"}],
        "consume_bytes_per_sec": 50_000_000})
    return {key["name"]: key["secret"] for key in (first, second, reader)}


def revoke(admin: HttpClient, name: str) -> None:
    for key in call(admin, "GET", "/admin/keys")["keys"]:
        if key["name"] == name:
            call(admin, "DELETE", f"/admin/keys/{key['key_id']}")


def write_as_owner(client: HttpClient) -> None:
    for first in range(0, 150, 10):  # more than the 128 that a partition remembers
        produce(client, "orders", numbered(first, 10, 1), producer_id="checkout")
    produce(client, "orders", numbered(40, 2, 2), producer_id="checkout")
    for partition, offset in ((0, 4), (1, 100)):
        call(client, "POST", "/groups/billing/commit",
             {"topic": "orders", "partition": partition, "offset": offset})


def register(admin: HttpClient) -> None:
    for kind, texts in (("json_schema", JSON_SCHEMA), ("avro", AVRO), ("protobuf", PROTOBUF)):
        for text in texts:
            call(admin, "POST", "/schemas", {"subject": f"orders-{kind}", "type": kind,
                                             "schema": text})


def clean(admin: HttpClient) -> None:
    compacted = call(admin, "POST", "/admin/run-compaction")
    dropped = call(admin, "POST", "/admin/run-retention")
    assert compacted["records_removed"] > 0 and dropped["segments_deleted"] > 0
    call(admin, "PUT", "/topics/orders.trimmed/config", {"retention_bytes": None})
    call(admin, "DELETE", "/topics/deleted")


def change_everything(admin: HttpClient, writer: HttpClient) -> None:
    """Each kind of entry that the catalogue and the groups have."""
    call(admin, "POST", "/topics", {"name": "orders.late", "partitions": 3})
    call(admin, "PUT", "/topics/orders.late/config", {"segment_bytes": 5000})
    key = call(admin, "POST", "/admin/keys", {"name": "late", "acls": [ADMIN]})["key_id"]
    for group, topic in (("late", "orders"), ("billing", "orders.late"), ("reset", "orders.bytes")):
        call(writer, "POST", f"/groups/{group}/commit",
             {"topic": topic, "partition": 0, "offset": 5})
    produce(writer, "orders", numbered(7, 1), producer_id="late")
    produce(writer, "orders", numbered(7, 1), producer_id="unowned-2")
    call(admin, "POST", "/admin/reset-offsets", {"topic": "orders.bytes"})
    for path in ("/topics/orders.late", f"/admin/keys/{key}", "/groups/late",
                 "/admin/producers/late"):
        call(admin, "DELETE", path)
    call(admin, "POST", "/schemas", {"subject": "orders-late", "type": "avro", "schema": AVRO[0]})


def write_last(admin: HttpClient, writer: HttpClient) -> list[str]:
    """What the journals alone have when the broker is killed; the paths that show the members."""
    change_everything(admin, writer)
    paths = []
    for topics in (["orders"], ["orders", "orders.bytes"], ["orders"]):
        member = call(writer, "POST", "/groups/billing/join", {"topics": topics})["member_id"]
        paths.append(f"/groups/billing/assignment?member_id={member}")
    call(writer, "POST", "/groups/billing/leave", {"member_id": paths.pop().partition("=")[2]})
    call(admin, "POST", "/topics", {"name": "orders.new", "partitions": 2,
                                    "config": {"retention_ms": None}})
    for topic in [*TOPICS, "orders.new"]:
        if topic != "deleted":
            produce(writer, topic, [{"key": "last", "value": LAST}])
    produce(writer, "orders", numbered(150, 3, 1), producer_id="checkout")
    call(writer, "POST", "/groups/billing/commit",
         {"topic": "orders", "partition": 1, "offset": 110})
    return paths


def paths_of(admin: HttpClient) -> list[str]:
    """Everything that can be read, but for members."""
    paths = ["/topics", "/groups", "/admin/keys", "/admin/producers", "/raft", "/schemas",
             "/schemas/types", "/subjects", "/config", "/healthz", "/readyz"]
    for topic in admin.get("/topics").json["topics"]:
        name = topic["name"]
        paths += [f"/topics/{name}", f"/topics/{name}/config"]
        paths += [f"/topics/{name}/consume?partition={number}&offset=0&encoding=base64"
                  "&max_records=10000&max_bytes=8388608" for number in range(topic["partitions"])]
    for group in admin.get("/groups").json["groups"]:
        paths.append(f"/groups/{group['group']}/offsets")
        paths.append(f"/groups/{group['group']}/consume?topic=orders&partition=0")
    for schema in admin.get("/schemas").json["schemas"]:
        paths += [f"/schemas/{schema['id']}", f"/schemas/ids/{schema['id']}",
                  f"/subjects/{schema['subject']}/versions/{schema['version']}"]
    return paths


def going_on(members: list[str]) -> list[dict[str, Any]]:
    """Requests that build on what is stored."""
    def post(key: str, path: str, body: Any) -> dict[str, Any]:
        return {"key": key, "method": "POST", "path": path, "body": body}

    def sequences(key: str, producer: str, records: list[dict[str, Any]]) -> dict[str, Any]:
        return post(key, "/topics/orders/produce", {"producer_id": producer, "records": records})

    member = members[0].partition("=")[2]
    return [
        sequences("writer", "checkout", numbered(25, 128, 1)),
        sequences("writer", "checkout", numbered(152, 2, 1)),
        sequences("writer", "checkout", numbered(155, 1, 1)),
        sequences("writer", "checkout", numbered(41, 2, 2)),
        sequences("admin", "checkout", numbered(154, 1, 1)),
        sequences("writer", "unowned", numbered(2, 2)),
        sequences("writer", "unowned-2", numbered(6, 3)),
        sequences("revoked", "checkout", numbered(154, 1, 1)),
        sequences("reader", "new", numbered(0, 1)),
        {"key": "writer", "method": "GET",
         "path": "/groups/billing/consume?topic=orders&partition=1&max_records=5"},
        {"key": "reader", "method": "GET", "path": "/groups/billing/offsets"},
        post("writer", "/groups/billing/heartbeat", {"member_id": member, "generation": 4}),
        post("writer", "/groups/billing/commit",
             {"topic": "orders", "partition": 1, "offset": 115}),
        {"key": "writer", "method": "GET", "path": "/groups/billing/offsets"},
        post("admin", "/schemas", {"subject": "orders-avro", "type": "avro", "schema": AVRO[1]}),
        post("admin", "/subjects/orders-avro", {"schema": AVRO[0]}),
        post("admin", "/schemas", {"subject": "another", "type": "avro", "schema": '"string"'}),
        post("writer", "/topics/orders.latest/produce",
             {"records": [{"key": "key-1", "value": "new"}]}),
        post("admin", "/topics", {"name": "deleted", "partitions": 1}),
        {"key": "admin", "method": "GET", "path": "/topics/deleted"},
    ]


def pack(folder: pathlib.Path, archive: pathlib.Path) -> None:
    """Python's tarfile reads sparse files and does not write them."""
    for journal in folder.rglob("*.journal"):  # tar looks for zeros only in files that have holes
        subprocess.run(["fallocate", "--dig-holes", journal], check=True)
    subprocess.run(["tar", "--sparse", "--hole-detection=raw", "--sort=name", "--owner=0",
                    "--group=0", "--numeric-owner", "-cJf", archive, "-C", folder, "."],
                   env={**os.environ, "XZ_OPT": "-9e"}, check=True)


def check_the_journal_has_the_last(folder: pathlib.Path) -> None:
    for file in folder.rglob("*"):
        if file.is_file() and "groups" in file.parts:
            assert LAST.encode() not in file.read_bytes(), f"{file}: it had settled before the kill"


def make(stored: Stored, broker: Broker) -> None:
    broker.start("--shards", "2", "--auth", "off")
    write_anonymously(broker.client())
    write_records(broker.client(), Es01Client(broker.door("binary"), features=GZIP))

    broker.restart()
    admin = broker.admin()
    keys = {"admin": broker.bootstrap_key(), **make_keys(admin)}
    write_as_owner(broker.client(key=keys["revoked"]))
    revoke(admin, "revoked")
    register(admin)
    clean(admin)
    broker.restart()
    admin = broker.admin()
    members = write_last(admin, broker.client(key=keys["writer"]))
    answers = {}
    for key, paths in (("admin", paths_of(admin)), ("writer", [*members, *SEEN_BY_GRANT]),
                       ("reader", SEEN_BY_GRANT)):
        client = broker.client(key=keys[key])
        answers.update({f"{key} {path}": ask(client, path) for path in paths})
    broker.kill9()
    check_the_journal_has_the_last(broker.data_dir)
    pack(broker.data_dir, stored.archive)

    broker.start()
    requests = going_on(members)
    for request in requests:
        answer = send(broker.client(key=keys[request["key"]]), request)
        request["status"] = answer.status
        if answer.status < 300:
            request["answer"] = shortened(answer.json)
    broker.stop()
    stored.save({"options": OPTIONS, "keys": keys, "answers": answers, "requests": requests})


def main() -> int:
    if len(sys.argv) != 3:
        print(__doc__, file=sys.stderr)
        return 2
    folder = pathlib.Path(__file__).resolve().parent / sys.argv[1]
    stored = Stored(folder)
    if stored.archive.exists():
        print(f"{stored.archive} is there and stays as it is", file=sys.stderr)
        return 1
    folder.mkdir(exist_ok=True)
    os.environ["ESKER_BINARY"] = sys.argv[2]
    with tempfile.TemporaryDirectory() as place:
        broker = Broker(pathlib.Path(place) / "data", "--bind-binary", "127.0.0.1:0", *OPTIONS)
        try:
            make(stored, broker)
        finally:
            if broker.running:
                broker.kill9()
    print(f"{stored.archive}: {stored.archive.stat().st_size} bytes")
    return 0


if __name__ == "__main__":
    sys.exit(main())
