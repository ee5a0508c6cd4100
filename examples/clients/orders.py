# SPDX-License-Identifier: Apache-2.0
# Writes two records, and reads them as a consumer group, over HTTP.
# `urllib` opens a new connection for each request. To reuse one connection, use a `Session` of
# the package `requests`.
import json
import os
import urllib.error
import urllib.request
from typing import Any

SERVER = os.environ.get("ESK_SERVER", "http://127.0.0.1:9000")
HEADERS = {"Authorization": "Bearer " + os.environ.get("ESK_KEY", "none")}


def call(path: str, body: object = None, tolerated: int | None = None) -> Any:
    data = None if body is None else json.dumps(body).encode()
    request = urllib.request.Request(SERVER + path, data, HEADERS)
    try:
        with urllib.request.urlopen(request, timeout=40) as response:
            return json.load(response)
    except urllib.error.HTTPError as error:
        if error.code != tolerated:
            raise RuntimeError(f"{error.code}: {error.read().decode()}") from None
        return None


call("/topics", {"name": "orders"}, tolerated=409)  # 409: the topic exists
call(
    "/topics/orders/produce",
    {"records": [{"key": "user-1", "value": "checkout"}, {"key": "user-2", "value": "café"}]},
)

page = call("/groups/billing/consume?topic=orders&partition=0&wait_ms=10000")
for record in page["records"]:
    print(record["offset"], record["key"], record["value"])
call("/groups/billing/commit", {"topic": "orders", "partition": 0, "offset": page["next_offset"]})
