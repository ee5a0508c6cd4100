# SPDX-License-Identifier: Apache-2.0
"""The applications of applications.py over HTTP. After a failure, each tries the next node."""
import contextlib
import http.client
import itertools
import json
import os
import sys
import threading
import time
from typing import Any

SERVERS, _, TOPIC, _ = sys.argv[1:]
TIMEOUT_S = 10
PAUSE_S = 0.1


class Client:
    def __init__(self, prefix: str) -> None:
        self.prefix = prefix
        self.connections = itertools.cycle(http.client.HTTPConnection(address, timeout=TIMEOUT_S)
                                           for address in SERVERS.split(","))
        self.connection = next(self.connections)

    def call(self, path: str, **body: object) -> Any:
        while True:
            with contextlib.suppress(OSError, http.client.HTTPException):
                self.connection.request(
                    "POST" if body else "GET", f"{self.prefix}/{path}",
                    json.dumps(body) if body else None, {"Content-Type": "application/json"})
                response = self.connection.getresponse()
                if response.status < http.HTTPStatus.INTERNAL_SERVER_ERROR:
                    return json.loads(response.read() or "{}")
            self.connection.close()
            self.connection = next(self.connections)
            time.sleep(PAUSE_S)


def report(kind: str, records: list[Any]) -> None:
    os.write(1, "".join(f"{kind} {record['value']}\n" for record in records).encode())


def consume() -> None:
    client = Client(f"/groups/{TOPIC}-group")
    member: dict[str, Any] = {}
    while True:
        joined = client.call("join", topics=[TOPIC], **member)
        member = {"member_id": joined["member_id"]} if "member_id" in joined else {}
        while member and client.call(
                "heartbeat", **member, generation=joined["generation"]).get("status") == "ok":
            for place in joined["assignment"]:
                page = client.call(f"consume?topic={TOPIC}&partition={place['partition']}")
                if page.get("records"):
                    report("group", page["records"])
                    client.call("commit", **place, offset=page["next_offset"])
            time.sleep(PAUSE_S)


def work() -> None:
    client = Client(f"/groups/{TOPIC}-queue")
    while True:
        taken = client.call("take", topic=TOPIC, wait_ms=1000, max_records=100)
        if taken.get("records"):
            report("queue", taken["records"])
            client.call("ack", lease=taken["lease"])


for application in consume, work:
    threading.Thread(target=application, daemon=True).start()
producer = Client(f"/topics/{TOPIC}")
# One request takes all waiting lines, as Kafka's producers do. No line is split in the pipe.
while lines := os.read(0, 65536).split():
    batch = [{"value": str(number), "partition": number % 3, "sequence": number // 3}
             for number in map(int, lines)]
    answer = producer.call("produce", producer_id="bench", records=batch)
    report("refused" if "error" in answer else "producer", batch)
