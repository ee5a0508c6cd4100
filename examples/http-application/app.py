# SPDX-License-Identifier: Apache-2.0
"""A producer, a worker and a group member over HTTP. See docs/guides/http-application.md."""
import contextlib
import logging
import os
import threading
import time
import uuid
from collections.abc import Callable
from typing import Any

import requests

SERVER = os.environ.get("ESK_SERVER", "http://localhost:9000")
HEADERS = {"X-Es-Key": os.environ.get("ESK_KEY", "none")}


def call(path: str, body: Any = None, method: str = "POST") -> Any:
    # All attempts end within the ten minutes for which a topic remembers an idempotency key.
    for pause_s in 0, 1, 2, 4, 8, 15, 30, 30, 30:
        time.sleep(pause_s)
        with contextlib.suppress(requests.RequestException):
            reply = requests.request(method, SERVER + path, json=body, headers=HEADERS, timeout=40)
            if reply.ok or '"code":"NOT_HELD"' in reply.text:  # The worker reports this error.
                return reply.json()
            if reply.status_code < 500 and reply.status_code not in (408, 429):
                raise RuntimeError(reply.text)
    raise TimeoutError(f"{path} has failed nine times, and may have taken effect")


def produce(topic: str, value: object, **fields: object) -> Any:
    record = {"value": value, "idempotency_key": str(uuid.uuid4()), **fields}
    return call(f"/topics/{topic}/produce", {"encoding": "json", "records": [record]})["results"][0]


def renew(group: str, got: Any, is_done: threading.Event) -> None:
    while not is_done.wait(got["lease_ms"] / 3000):
        call(f"/groups/{group}/ack", {"lease": got["lease"], "action": "renew"})


def work(group: str, topic: str, handle: Callable[[Any], object]) -> None:
    while True:
        got = call(f"/groups/{group}/take", {"topic": topic, "wait_ms": 20000, "encoding": "json"})
        for job in got["records"]:
            ack, is_done = {"lease": got["lease"]}, threading.Event()
            threading.Thread(target=renew, args=(group, got, is_done), daemon=True).start()
            try:
                handle(job["value"])
            except Exception as error:  # noqa: BLE001 (Every failure of a job is retried.)
                ack |= {"action": "release", "reason": repr(error)}
            finally:
                is_done.set()
            if "error" in call(f"/groups/{group}/ack", ack):
                logging.getLogger(__name__).warning(
                    "the lease of offset %s was lost, so the job may run again", job["offset"])


# --- A member of a consumer group ---


def consume(group: str, topic: str, handle: Callable[[Any], object]) -> None:
    member = call(f"/groups/{group}/join", {"topics": [topic]})
    while True:
        identity = {"member_id": member["member_id"]}
        beat = call(f"/groups/{group}/heartbeat", identity | {"generation": member["generation"]})
        if beat["status"] != "ok":  # The group has rebalanced, or has removed this member.
            member = call(f"/groups/{group}/join", identity | {"topics": [topic]})
        is_idle = True
        for place in member["assignment"]:
            query = f"topic={topic}&partition={place['partition']}&encoding=json"
            page = call(f"/groups/{group}/consume?{query}", method="GET")
            for record in page["records"]:
                handle(record["value"])
            if page["records"]:
                call(f"/groups/{group}/commit", identity | place | {"offset": page["next_offset"]})
                is_idle = False
        time.sleep(0.5 if is_idle else 0)
