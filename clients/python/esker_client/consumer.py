# SPDX-License-Identifier: Apache-2.0
"""A member of a consumer group.

One task sends the heartbeats, and each partition has a reader, which commits after each page and
each heartbeat. A revoked reader finishes its record, commits and ends. Only then do the heartbeats
release the generation, which lets the new owner start. No record is handled once the session may
have expired, because the partitions may then have moved without this member.
"""
import asyncio
import contextlib
import random
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from typing import Any

from .client import Client
from .errors import ConflictError, EskerError, NotFoundError
from .records import Message, encoding_of, fields_of
from .service import FAREWELL, Service, wait_for
from .transport import log, path_of

BEAT_INTERVAL, HANDOVER_BEAT_INTERVAL = 1, 0.1
WAIT_MS = 10_000
# A waiting read takes a connection, so a member with more partitions polls them instead.
WAITING_READS_MAX, POLLS_PER_SECOND = 64, 200

type Place = tuple[str, int]


@dataclass(eq=False, slots=True)
class Reader:
    topic: str
    partition: int
    member_id: str | None
    topic_id: int | None = None
    position: int | None = None  # The offset after the last handled record.
    committed: int | None = None
    is_revoked: bool = False
    reading: asyncio.Task[None] | None = None
    is_handling: bool = False
    is_refused: bool = False  # The group has moved on without this reader.
    committing: asyncio.Lock = field(default_factory=asyncio.Lock)

    def revoke(self) -> None:
        if self.reading and not self.is_handling and not self.is_revoked:
            self.reading.cancel()
        self.is_revoked = True


class Consumer(Service[Message]):
    """Runs `handler`, an `async def` or a plain function, for one record at a time, in the order of
    each partition. If it raises an error, the member commits the earlier records and leaves, and
    `run` raises that error."""

    def __init__(self, client: Client, group: str, topics: str | Sequence[str],
                 handler: Callable[[Message], object], *, schema: bool = False, raw: bool = False,
                 stop_timeout: float = 20) -> None:
        super().__init__(client, group, topics, handler, encoding_of(schema, raw), stop_timeout)
        self._member_id: str | None = None
        self._generation = self._released = 0
        self._assigned: set[Place] = set()
        self._readers: dict[Place, tuple[Reader, asyncio.Task[None]]] = {}
        self._session, self._session_until = 10.0, 0.0
        self._has_beaten, self._turn = asyncio.Event(), asyncio.Lock()

    def _assign(self, places: set[Place]) -> None:
        self._assigned = places
        for place, (reader, _) in self._readers.items():
            if place not in places or reader.member_id != self._member_id:
                reader.revoke()

    async def _join(self) -> None:
        try:
            joined = await self._transport.call(
                "POST", path_of("groups", self._group, "join"),
                {"topics": self._topics, "member_id": self._member_id},
                timeout=self._session / 3 if self._member_id else None)
        except ConflictError:  # The member may have been removed during its join.
            if self._member_id is None:
                raise
            self._member_id = None
            return await self._join()
        if joined["member_id"] != self._member_id:
            self._member_id, self._released = joined["member_id"], 0
        self._generation = joined["generation"]
        self._assign({(each["topic"], each["partition"]) for each in joined["assignment"]})

    async def _beat(self) -> str:
        if not any(reader.is_revoked for reader, _ in self._readers.values()):
            self._released = self._generation
        sent_at = time.monotonic()
        beat = await self._transport.post_newer(
            path_of("groups", self._group, "heartbeat"),
            {"member_id": self._member_id, "generation": self._generation},
            {"released_generation": self._released}, self._session / 3)
        self._session = beat.get("member_timeout_ms", 1000 * self._session) / 1000
        if beat["status"] == "unknown_member":
            log.warning("group %s has removed this member, so records may repeat", self._group)
            self._assign(set())
        else:
            self._session_until = sent_at + self._session
            self._has_beaten.set()
        return str(beat["status"])

    async def _work(self) -> None:
        status = "unknown_member"
        while self._readers or not self._is_stopping:
            if status not in ("ok", "handover"):
                await self._join()
            status = await self._beat()
            if status == "ok" and not self._is_stopping:
                for place in self._assigned - self._readers.keys():
                    reader = Reader(*place, self._member_id)
                    self._readers[place] = reader, self._spawn(self._own(reader))
            for reader, _ in self._readers.values():
                if reader.position != reader.committed and not reader.committing.locked():
                    self._spawn(self._commit(reader))
            await self._nap(min(BEAT_INTERVAL if status == "ok" else HANDOVER_BEAT_INTERVAL,
                                self._session / 10))

    async def _own(self, reader: Reader) -> None:
        """After a deleted topic or a refused commit, the next heartbeat starts another reader."""
        try:
            if not reader.is_revoked:
                reader.reading = self._spawn(self._read(reader))
            if reader.reading:
                await asyncio.wait([reader.reading])
            await self._commit(reader)
        except EskerError as error:
            self._fail(error)
        del self._readers[reader.topic, reader.partition]
        if reader.is_revoked:
            self._wake.set()

    async def _fetch(self, reader: Reader) -> Any:
        waits = len(self._assigned) <= WAITING_READS_MAX
        query = {"partition": reader.partition, "encoding": self._encoding, "with_topic_id": 1,
                 "wait_ms": WAIT_MS if waits else 0}
        path = (path_of("groups", self._group, "consume", topic=reader.topic, **query)
                if reader.position is None else
                path_of("topics", reader.topic, "consume", offset=reader.position, **query))
        page = await self._transport.call(
            "GET", path, timeout=self._transport.request_timeout + WAIT_MS / 1000)
        if not waits and not page["records"]:
            await asyncio.sleep(random.uniform(0.5, 1.5) * len(self._assigned) / POLLS_PER_SECOND)
        return page

    async def _read(self, reader: Reader) -> None:
        while not reader.is_revoked and not reader.is_refused:
            try:
                page = await self._fetch(reader)
            except NotFoundError:
                return
            if reader.topic_id not in (None, page["topic_id"]):
                return
            reader.topic_id = page["topic_id"]
            if reader.position is None and not page["records"]:
                reader.committed = page["next_offset"]
            for record in page["records"]:
                message = Message(**fields_of(reader.topic, record, self._encoding))
                if not await self._deliver(reader, message):
                    return
            reader.position = page["next_offset"]
            await self._commit(reader)

    async def _deliver(self, reader: Reader, message: Message) -> bool:
        """Returns whether the reader goes on."""
        async with self._turn:
            while time.monotonic() >= self._session_until:
                self._has_beaten.clear()
                await self._has_beaten.wait()
            if self._is_stopping or reader.is_refused:
                return False
            reader.is_handling = True
            try:
                await self._handle(message)
                reader.position = message.offset + 1
            except BaseException as error:  # noqa: BLE001 (`run` raises it.)
                if not (task := asyncio.current_task()) or not task.cancelling():
                    self._fail(error)
                return False
            finally:
                reader.is_handling = False
        await asyncio.sleep(0)  # A handler that never waits must not hold up the heartbeats.
        return not reader.is_revoked

    async def _commit(self, reader: Reader) -> None:
        async with reader.committing:
            if (offset := reader.position) in (None, reader.committed) or reader.is_refused:
                return
            try:
                await self._transport.post_newer(
                    path_of("groups", self._group, "commit"),
                    {"topic": reader.topic, "partition": reader.partition, "offset": offset,
                     "member_id": reader.member_id}, {"topic_id": reader.topic_id})
                reader.committed = offset
            except (ConflictError, NotFoundError) as error:
                log.warning("records of %s/%d may repeat: %s", reader.topic, reader.partition,
                            error)
                reader.is_refused = True

    async def _wind_down(self, main: asyncio.Task[None]) -> None:
        for place, (reader, task) in self._readers.items():
            reader.revoke()
            if task.cancelling():  # The end of `asyncio.run` cancels all tasks at once.
                self._readers[place] = reader, self._spawn(self._own(reader))
        if main.cancelling():
            main = self._spawn(self._work())
        await wait_for([task for _, task in self._readers.values()], self._stop_timeout)
        await wait_for([main], BEAT_INTERVAL)  # Only a join's response tells who has to leave.
        main.cancel()
        if self._readers or self._threads.running:  # The partitions move only at the timeout.
            log.warning("the member stops without its last commits, so records may repeat")
        elif self._member_id is not None:
            with contextlib.suppress(EskerError, TimeoutError):  # The session expires instead.
                async with asyncio.timeout(FAREWELL):
                    await self._transport.call("POST", path_of("groups", self._group, "leave"),
                                               {"member_id": self._member_id})
