# SPDX-License-Identifier: Apache-2.0
"""A real object store on the loopback."""
import contextlib
import json
import pathlib
import socket
import subprocess
import time
from collections.abc import Iterator

KEYS = {"AWS_ACCESS_KEY_ID": "bench", "AWS_SECRET_ACCESS_KEY": "bench-secret"}
CURL = ["curl", "-sf", "--noproxy", "*", "--aws-sigv4", "aws:amz:us-east-1:s3", "--user",
        ":".join(KEYS.values()), "-H", "x-amz-content-sha256: UNSIGNED-PAYLOAD"]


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
