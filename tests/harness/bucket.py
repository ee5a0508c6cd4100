# SPDX-License-Identifier: Apache-2.0
"""A stand-in for an S3 bucket on loopback, which checks signatures and misbehaves on request; and
what tests of cold storage share."""
import email.utils
import hashlib
import hmac
import http.server
import io
import re
import threading
import time
import urllib.parse

from harness.kafka import read_sized, read_varint
from harness.waiting import until

QUICK = ("--tier-interval", "10ms", "--retention-interval", "20ms")
COLD = {"tiered": True, "segment_bytes": 4096, "local_retention_bytes": 0}


def status(client):
    return client.get("/admin/tier").json


def figures(client, topic="t", partition=0):
    return next(row for row in status(client)["partitions"]
                if (row["topic"], row["partition"]) == (topic, partition))


def objects(client, topic="t", partition=0):
    return client.get(f"/admin/tiered/{topic}/{partition}").json["segments"]


def manifest_end(stored):
    """The remote offset of a stored manifest (docs/internals/tiered-storage.md)."""
    fields = io.BytesIO(stored[24:])
    for read in read_varint, read_varint, read_sized, read_varint:
        read(fields)
    fields.read(16)
    read_varint(fields)
    return read_varint(fields)


def has_manifest(store, end):
    return any(manifest_end(store.read(name)) == end for name in store.names("list.b"))


def listed_end(store):
    """The remote offset of the newest manifest in a folder."""
    copies = sorted(store.glob("**/list.b"), key=lambda path: path.stat().st_mtime_ns)
    return manifest_end(copies[-1].read_bytes()) if copies else None


def wait_until_listed(store, client):
    """Waits until all sealed segments are uploaded, and the stored manifest lists them."""
    until(lambda: (row := figures(client)).get("objects") and row["pending_bytes"] == 0
          and row["cold_end_offset"] == listed_end(store))


def value(number):
    return f"{number:04} " * 200


def fill(client, first, end, topic="t"):
    """Records in batches of four: a segment each."""
    for at in range(first, end, 4):
        client.produce(topic, *({"value": value(n), "partition": 0} for n in range(at, at + 4)))


def freeze(client, first, end, topic="t"):
    """Fills, and waits until only the store has all but the last batch."""
    fill(client, first, end, topic)
    until(lambda: (row := figures(client, topic)).get("local_start_offset", -9) + 4
          == row.get("high_watermark"))


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def is_signed(self):
        scope, names, signature = re.search(
            r"Credential=\w+/(\S+), SignedHeaders=(\S+), Signature=(\w+)",
            self.headers["authorization"]).groups()
        path, _, query = self.path.partition("?")
        pairs = sorted(urllib.parse.parse_qsl(query, keep_blank_values=True))
        request = [self.command, path, urllib.parse.urlencode(pairs),
                   *(f"{name}:{self.headers[name]}" for name in names.split(";")), "", names,
                   self.headers["x-amz-content-sha256"]]
        text = ["AWS4-HMAC-SHA256", self.headers["x-amz-date"], scope,
                hashlib.sha256("\n".join(request).encode()).hexdigest()]
        key = b"AWS4" + self.server.secret.encode()
        for part in (*scope.split("/"), "\n".join(text)):
            key = hmac.digest(key, part.encode(), "sha256")
        return key.hex() == signature

    def handle_expect_100(self):
        self.close_connection = not self.server.admit(self)
        return not self.close_connection and super().handle_expect_100()

    def serve(self):
        bucket = self.server
        url = urllib.parse.urlsplit(self.path)
        self.name = url.path.removeprefix(bucket.root).removeprefix(bucket.PREFIX)
        self.query = dict(urllib.parse.parse_qsl(url.query))
        self.body = self.rfile.read(int(self.headers["content-length"] or 0))
        if len(self.body) < int(self.headers["content-length"] or 0):
            return
        bucket.calls.append((self.command, self.name, self.headers["range"]))
        answer = bucket.authenticate(self) or bucket.behave(self)
        if answer is None:
            self.close_connection = True
            return
        code, headers, body = answer
        self.send_response_only(code)
        date = email.utils.formatdate(time.time() + bucket.clock_s, usegmt=True)
        for name, text in ({"Date": date, "Content-Length": len(body)} | headers).items():
            self.send_header(name, text)
        self.end_headers()
        self.wfile.write(body)
        self.close_connection |= "Content-Length" in headers

    do_GET = do_PUT = do_DELETE = serve


def refusal(code, name, **headers):
    body = f"<Error><Code>{name}</Code><Message>not for the log</Message></Error>"
    return code, {"x-amz-request-id": "R42", **headers}, body.encode()


class Bucket(http.server.ThreadingHTTPServer):
    """behave(call) gives (status, headers, body), or None to drop the connection. A
    Content-Length among the headers drops it after the body."""
    PREFIX = "some/prefix/"
    root = "/bucket/"
    request_queue_size = 128

    def __init__(self, tls=None):
        super().__init__(("127.0.0.1", 0), Handler)
        if tls:
            self.socket = tls.wrap_socket(self.socket, server_side=True)
        self.objects, self.calls = {}, []
        self.secret, self.clock_s, self.has_checksums = "s3cr3t/+", 0, False
        self.behave = self.honestly
        self.admit = lambda _: True  # false drops a large PUT before its body
        self.thaw = threading.Event()
        self.endpoint = f"{'https' if tls else 'http'}://127.0.0.1:{self.server_port}"
        self.options = ("--tier", f"s3://bucket/{self.PREFIX}", "--tier-endpoint", self.endpoint)
        self.environment = {"AWS_ACCESS_KEY_ID": "id", "AWS_SECRET_ACCESS_KEY": self.secret,
                            "AWS_SESSION_TOKEN": "session"}
        threading.Thread(target=self.serve_forever, args=(0.02,), daemon=True).start()

    def __exit__(self, *_):
        self.thaw.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Brokers are killed in the middle of requests."""

    def authenticate(self, call):
        """None, or the refusal."""
        return None if call.is_signed() else refusal(403, "SignatureDoesNotMatch")

    def read(self, name):
        return self.objects[name]

    def remove(self, name):
        del self.objects[name]

    def names(self, part):
        return sorted(name for name in list(self.objects) if part in name)

    def count(self, method, part):
        return sum(call[0] == method and part in call[1] for call in list(self.calls))

    def hanging(self, call):
        self.thaw.wait()
        return self.honestly(call)

    def listing(self, query):
        prefix = query["prefix"].removeprefix(self.PREFIX)
        names = [name for name in self.names(prefix) if name.startswith(prefix)]
        rows = [f"<Contents><Key>{self.PREFIX}{name}</Key></Contents>" for name in names]
        if "delimiter" in query:
            rows = [f"<CommonPrefixes><Prefix>{self.PREFIX}{first}/</Prefix></CommonPrefixes>"
                    for first in {name.split("/")[0] for name in names}]
        text = f"<Prefix>{query['prefix']}</Prefix>{''.join(rows[:1000])}"
        return 200, {}, f"<ListBucketResult>{text}</ListBucketResult>".encode()

    def honestly(self, call):
        if call.command == "PUT":
            self.objects[call.name] = call.body
            checksum = "x-amz-checksum-crc32c"
            return 200, {checksum: call.headers[checksum]} if self.has_checksums else {}, b""
        if call.command == "DELETE":
            self.objects.pop(call.name, None)
            return 204, {}, b""
        if call.query:
            return self.listing(call.query)
        if (data := self.objects.get(call.name)) is None:
            return refusal(404, "NoSuchKey")
        if not call.headers["range"]:
            return 200, {}, data
        first, last = map(int, re.findall(r"\d+", call.headers["range"]))
        return 206, {"Content-Range": f"bytes {first}-{last}/{len(data)}"}, data[first:last + 1]
