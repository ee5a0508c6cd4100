# SPDX-License-Identifier: Apache-2.0
"""Sends requests to one of several brokers, and moves on to the next when that one fails."""
import asyncio
import contextlib
import itertools
import json
import logging
import math
import random
import time
from collections.abc import AsyncIterator, Mapping, Sequence
from ssl import SSLContext
from typing import Any
from urllib.parse import quote, urlencode

import aiohttp
import yarl

from .errors import EskerError, InvalidError, ThrottledError, UnavailableError, error_of

log = logging.getLogger("esker_client")
LOG_INTERVAL = 10
PAUSE_MIN, PAUSE_MAX = 0.05, 2


def path_of(*parts: object, **query: object) -> str:
    given = {name: value for name, value in query.items() if value is not None}
    path = "".join(f"/{quote(str(part), safe='')}" for part in parts)
    return f"{path}?{urlencode(given, quote_via=quote)}" if given else path


def json_of(value: object) -> bytes:
    return json.dumps(value, separators=(",", ":"), ensure_ascii=False, allow_nan=False).encode()


class Transport:
    """All times are in seconds."""

    def __init__(self, servers: Sequence[str], key: str, ssl: SSLContext | None,
                 request_timeout: float) -> None:
        self.servers = [(each if "://" in each else f"http://{each}").rstrip("/")
                        for each in map(str.strip, servers)]
        urls = [yarl.URL(each) for each in self.servers]
        if not urls or not all(url.host and url.scheme in ("http", "https") for url in urls):
            raise ValueError(f"servers must be URLs such as http://localhost:9000, not {servers}")
        self.request_timeout = request_timeout
        self._headers = {"Content-Type": "application/json"} | ({"X-Es-Key": key} if key else {})
        self._ssl = ssl
        self._current = random.randrange(len(self.servers))
        self._logged_at = -math.inf
        # A session belongs to one event loop, and a forked process must not touch its parent's.
        self._sessions: dict[asyncio.AbstractEventLoop, aiohttp.ClientSession] = {}

    async def close(self) -> None:
        if session := self._sessions.pop(asyncio.get_running_loop(), None):
            await session.close()

    @contextlib.asynccontextmanager
    async def open(self, method: str, path: str, body: bytes | None, timeout: aiohttp.ClientTimeout,
                   headers: Mapping[str, str] | None = None,
                   ) -> AsyncIterator[aiohttp.ClientResponse]:
        """Makes one attempt, and yields its successful response."""
        if (loop := asyncio.get_running_loop()) not in self._sessions:
            self._sessions[loop] = aiohttp.ClientSession(
                connector=aiohttp.TCPConnector(limit=0, ssl=self._ssl or True),
                headers=self._headers)
        used = self._current
        url = yarl.URL(self.servers[used] + path, encoded=True)
        where = f"{method} {url.with_user(None).with_query(None)}"
        try:
            try:
                async with self._sessions[loop].request(
                        method, url, data=body, headers=headers, timeout=timeout,
                        allow_redirects=False) as response:
                    if response.status >= 300:
                        raise await self._refusal(response, where)
                    yield response
            except (aiohttp.ClientError, TimeoutError, json.JSONDecodeError) as cause:
                was_sent = not isinstance(cause, aiohttp.ClientConnectorError)
                raise UnavailableError(f"{where}: {str(cause) or 'no response in time'}",
                                       maybe_written=was_sent) from cause
        except UnavailableError as error:
            if used == self._current and not isinstance(error, ThrottledError):
                self._current = (used + 1) % len(self.servers)
            raise

    @staticmethod
    async def _refusal(response: aiohttp.ClientResponse, where: str) -> EskerError:
        body = None
        with contextlib.suppress(ValueError):
            body = json.loads(await response.read())
        # A node that is cut off may not know of a new topic.
        is_doubtful = response.status == 404 and "X-Es-Unconfirmed" in response.headers
        error = error_of(503 if is_doubtful else response.status, body, where)
        if response.status == 429 and (wait := response.headers.get("Retry-After", "")).isdigit():
            error.retry_after = int(wait)
        return error

    async def request(self, method: str, path: str, body: object = None, *,
                      timeout: float | None = None) -> Any:
        """Makes one attempt. A body in bytes is sent as it is."""
        data = body if body is None or isinstance(body, bytes) else json_of(body)
        limit = aiohttp.ClientTimeout(total=timeout or self.request_timeout)
        async with self.open(method, path, data, limit) as response:
            return json.loads(await response.read())

    async def pause(self, error: EskerError, failures: int, deadline: float = math.inf) -> None:
        """Logs an outage now and then, and waits for the next attempt."""
        if (now := time.monotonic()) >= self._logged_at + LOG_INTERVAL:
            self._logged_at = now
            log.warning("%s; trying again", error)
        pause = min(PAUSE_MIN * 2 ** min(failures, 10), PAUSE_MAX) * random.uniform(0.5, 1)
        await asyncio.sleep(min(max(pause, error.retry_after), deadline - now))

    async def call(self, method: str, path: str, body: object = None, *,
                   timeout: float | None = None, retry_for: float = math.inf) -> Any:
        """Repeats a request until it succeeds, is refused, or has failed for `retry_for`."""
        deadline, maybe_written = time.monotonic() + retry_for, False
        for failures in itertools.count():
            try:
                return await self.request(method, path, body, timeout=timeout)
            except EskerError as error:
                error.maybe_written = maybe_written = maybe_written or error.maybe_written
                if not error.is_retriable or time.monotonic() >= deadline:
                    raise
                await self.pause(error, failures, deadline)

    async def post_newer(self, path: str, body: dict[str, object], newer: dict[str, object],
                         timeout: float | None = None) -> Any:
        """Like `call`, but leaves out the fields in `newer` for a broker of 0.11, which refuses
        them."""
        try:
            return await self.call("POST", path, body | newer, timeout=timeout)
        except InvalidError as error:
            if "unknown field" not in str(error):
                raise
        return await self.call("POST", path, body, timeout=timeout)
