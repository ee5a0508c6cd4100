# SPDX-License-Identifier: Apache-2.0
"""The connections to a cluster, and the requests that need no state."""
import json
import os
from collections.abc import AsyncGenerator, AsyncIterator, Mapping, Sequence
from dataclasses import dataclass
from ssl import SSLContext
from types import EllipsisType
from typing import Any, Literal, Self

import aiohttp

from .errors import STATUSES, ConflictError, EskerError, UnavailableError, error_of
from .records import Event, Message, Written, encoding_of, fields_of
from .transport import Transport, path_of

FEED_SILENCE = 45  # An idle feed has a comment every 15 s.
START = "start"  # The cursor of a feed from the start, until the broker has sent one.


@dataclass(frozen=True, slots=True)
class JobState:
    """A `finished` job was accepted, given up or cancelled."""
    state: Literal["delayed", "waiting", "running", "finished"]
    attempts: int | None
    next_attempt_ms: int | None


async def events_of(response: aiohttp.ClientResponse) -> AsyncIterator[dict[str, str]]:
    rest = bytearray()
    async for chunk in response.content.iter_any():
        rest += chunk
        if b"\n" in chunk:
            *events, rest = rest.split(b"\n\n")
            for event in events:
                yield dict(line.partition(": ")[::2] for line in event.decode().split("\n"))


class Client:
    """`servers` are the URLs of any nodes, as a list or with commas between them. The defaults of
    `servers` and `key` are in ESK_SERVER and ESK_KEY. An attempt takes at most `request_timeout`
    seconds, and the methods of this class repeat theirs for `retry_for` seconds."""

    def __init__(self, servers: str | Sequence[str] | None = None, *, key: str | None = None,
                 ssl: SSLContext | None = None, request_timeout: float = 15,
                 retry_for: float = 30) -> None:
        if servers is None:
            servers = os.environ.get("ESK_SERVER", "http://localhost:9000")
        key = os.environ.get("ESK_KEY", "") if key is None else key
        self._transport = Transport(servers.split(",") if isinstance(servers, str) else servers,
                                    key.strip(), ssl, request_timeout)
        self._retry_for = retry_for

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def close(self) -> None:
        """Closes the connections. First close the producers, and stop the workers and members."""
        await self._transport.close()

    async def call(self, method: str, path: str, body: object = None) -> Any:
        """Sends any request of the HTTP API that is safe to repeat, and returns its JSON."""
        return await self._transport.call(method, path, body, retry_for=self._retry_for)

    async def create_topic(self, name: str, *, partitions: int | None = None,
                           config: Mapping[str, object] | None = None) -> None:
        """Creates a topic, or leaves an existing one as it is."""
        try:
            await self.call("POST", "/topics",
                            {"name": name, "partitions": partitions, "config": dict(config or {})})
        except ConflictError as error:
            if error.code != "CONFLICT":
                raise

    async def create_queue(self, group: str, topic: str, *, partitions: int | None = None) -> None:
        """Sets up a queue with its topic, retries and dead letters, and keeps all that exists."""
        await self.call("PUT", path_of("groups", group, "queue"),
                        {"topic": topic, "partitions": partitions})

    async def job_state(self, group: str, job: Written | Message) -> JobState:
        found = await self.call(
            "GET", path_of("groups", group, "jobs", job.topic, job.partition, job.offset))
        return JobState(found["state"], found["attempts"], found["next_attempt_ms"])

    async def cancel_job(self, group: str, job: Written | Message) -> bool:
        """Returns False if the job is running or finished. Raises ConflictError if that may be the
        effect of an attempt whose response was lost."""
        try:
            await self.call(
                "DELETE", path_of("groups", group, "jobs", job.topic, job.partition, job.offset))
        except ConflictError as error:
            if error.maybe_written or error.code != "CONFLICT":
                raise
            return False
        return True

    async def feed(self, topic: str, *, key: str | EllipsisType = ..., after: str | None = None,
                   from_start: bool = False, schema: bool = False,
                   raw: bool = False) -> AsyncGenerator[Event]:
        """Yields the records that arrive from now on, or those with `key`, each once and through
        any outage. `after` is the cursor of an earlier feed's event."""
        if not isinstance(key, str | EllipsisType):  # A missing login must not show all records.
            raise TypeError(f"a feed's key must be a string, not {key!r}")
        encoding = encoding_of(schema, raw)
        timeout = aiohttp.ClientTimeout(connect=self._transport.request_timeout,
                                        sock_read=FEED_SILENCE)
        cursor, failures = after or (START if from_start else ""), 0
        seen: dict[int, int] = {}  # The broker repeats a group of events that was cut off.
        while True:
            path = path_of("topics", topic, "tail", key=None if key is ... else key,
                           offset=0 if cursor == START else None, decode=encoding)
            last_id = {} if cursor == START else {"Last-Event-ID": cursor}
            try:
                async with self._transport.open("GET", path, None, timeout, last_id) as response:
                    async for event in events_of(response):
                        data = json.loads(event.get("data", "null"))
                        if event.get("event") == "error":
                            raise error_of(STATUSES.get(data["code"], 503), data, f"feed {topic}")
                        cursor, failures = event.get("id", cursor), 0
                        if data and data["offset"] > seen.get(data["partition"], -1):
                            seen[data["partition"]] = data["offset"]
                            yield Event(**fields_of(topic, data, encoding), cursor=cursor)
                    raise UnavailableError(f"the broker has ended the feed of {topic}")
            except EskerError as error:
                if not error.is_retriable:
                    raise
                await self._transport.pause(error, failures)
                failures += 1
