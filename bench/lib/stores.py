# SPDX-License-Identifier: Apache-2.0
"""Object stores on loopback: a real one, and one that costs this machine as little as it can."""
import contextlib
import http.server
import json
import os
import pathlib
import socket
import subprocess
import threading
import time
import urllib.parse
from collections.abc import Iterator

KEYS = {"AWS_ACCESS_KEY_ID": "bench", "AWS_SECRET_ACCESS_KEY": "bench-secret"}
CURL = ["curl", "-sf", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user",
        ":".join(KEYS.values()), "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]
KEPT_BYTES = 1 << 20
CHECKSUM = "x-amz-checksum-crc32c"


@contextlib.contextmanager
def seaweed(program: str, folder: pathlib.Path) -> Iterator[str]:
    """The endpoint of a SeaweedFS with the bucket esker."""
    folder.mkdir()
    credentials = [dict(zip(("accessKey", "secretKey"), KEYS.values(), strict=True))]
    (folder / "s3.json").write_text(json.dumps({"identities": [
        {"name": "bench", "credentials": credentials, "actions": ["Admin"]}]}))
    with contextlib.ExitStack() as held:
        ports = {f"{part}.port{kind}":
                 held.enter_context(socket.create_server(("127.0.0.1", 0))).getsockname()[1]
                 for part in ("master", "volume", "filer", "s3") for kind in ("", ".grpc")}
    endpoint = f"http://127.0.0.1:{ports['s3.port']}"
    command = [program, "-logtostderr", "server", "-ip=127.0.0.1", "-ip.bind=127.0.0.1", "-dir=.",
               "-master.telemetry=false", "-volume.max=100", "-s3", "-s3.config=s3.json",
               "-s3.port.iceberg=0", "-s3.localSocket=s3.sock", "-filer.localSocket=filer.sock",
               *(f"-{name}={port}" for name, port in ports.items())]
    with (folder / "log").open("w") as log, \
            subprocess.Popen(command, cwd=folder, stdout=log, stderr=log) as process:
        try:
            deadline = time.monotonic() + 120
            while subprocess.run([*CURL, "-X", "PUT", f"{endpoint}/esker"], check=False).returncode:
                if process.poll() is not None or time.monotonic() > deadline:
                    raise SystemExit((folder / "log").read_text()[-2000:])
                time.sleep(0.5)
            yield endpoint
        finally:
            process.kill()


@contextlib.contextmanager
def sink() -> Iterator[str]:
    """Stands for a store on another machine: it keeps only each object's end, with the index."""
    objects: dict[str, tuple[int, bytes]] = {}

    class Handler(http.server.BaseHTTPRequestHandler):
        protocol_version = "HTTP/1.1"

        def answer(self, status: int, headers: dict[str, str], body: bytes = b"") -> None:
            self.send_response_only(status)
            for name, text in {**headers, "Content-Length": str(len(body))}.items():
                self.send_header(name, text)
            with contextlib.suppress(ConnectionError):  # a broker that stops breaks off its uploads
                self.end_headers()
                self.wfile.write(body)

        def do_PUT(self) -> None:
            os.sched_setscheduler(0, os.SCHED_IDLE, os.sched_param(0))
            left = size = int(self.headers["content-length"])
            while left > KEPT_BYTES and (part := self.rfile.read(min(left - KEPT_BYTES, 1 << 16))):
                left -= len(part)
            objects[self.path.removeprefix("/esker/")] = size, self.rfile.read(left)
            self.answer(200, {CHECKSUM: self.headers.get(CHECKSUM, "")})

        def do_GET(self) -> None:
            if prefix := urllib.parse.unquote(self.path.partition("prefix=")[2]):
                keys = "".join(f"<Key>{key}</Key>" for key in list(objects) if prefix in key)
                self.answer(200, {}, f"<ListBucketResult>{keys}</ListBucketResult>".encode())
                return
            size, end = objects[self.path.removeprefix("/esker/")]
            first, last = map(int, self.headers["range"].removeprefix("bytes=").split("-"))
            self.answer(206, {"Content-Range": f"bytes {first}-{last}/{size}"},
                        end[first - size:last + 1 - size])

    with http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        threading.Thread(target=server.serve_forever, daemon=True).start()
        yield f"http://127.0.0.1:{server.server_port}"
        server.shutdown()
