# SPDX-License-Identifier: Apache-2.0
"""Batches records, and stores each once and in order.

Each record has an idempotency key, so any attempt can be repeated on any node, and no producer id
is used. A topic has one request in flight, and the records that arrive meanwhile form the next
one. The broker refuses a whole request for one bad record, so a refused batch is halved until that
record is alone.
"""
import asyncio
import copy
import itertools
import time
import uuid
from collections import deque
from collections.abc import Mapping
from dataclasses import dataclass
from datetime import datetime
from typing import Self, TypedDict, Unpack

from .client import Client
from .errors import EskerError, ForbiddenError, UnauthenticatedError, UnavailableError
from .records import Duration, Written, encode, milliseconds
from .service import FAREWELL
from .transport import json_of, log, path_of

BATCH_RECORDS, BATCH_BYTES = 1000, 1 << 20
RECORD_OVERHEAD_BYTES = 400  # About the memory of a waiting record besides its JSON.


class RecordOptions(TypedDict, total=False):
    key: object
    """A string or bytes, or any JSON value if the topic has a schema for keys."""
    headers: Mapping[str, str]
    partition: int
    delay: Duration
    """Only queues observe `delay` and `deliver_at`."""
    deliver_at: datetime
    idempotency_key: str
    """Choose one from your data if your own program may repeat the send."""
    schema: bool | int
    """True encodes the value with the topic's newest schema, and a number with that schema."""


@dataclass(eq=False, slots=True)
class Pending:
    text: bytes
    head: bytes  # The request's JSON before its records.
    deadline: float
    result: asyncio.Future[Written] | None
    maybe_written: bool = False


def serialize(value: object, options: RecordOptions) -> tuple[bytes, bytes]:
    if unknown := options.keys() - RecordOptions.__optional_keys__:
        raise TypeError(f"a record has no option {', '.join(sorted(unknown))}")
    record = encode("value", value) | encode("key", options.get("key")) | {
        "headers": dict(options.get("headers") or {}), "partition": options.get("partition"),
        "idempotency_key": options.get("idempotency_key")}
    if record["idempotency_key"] is None:
        record["idempotency_key"] = uuid.uuid4().hex
    if (delay := options.get("delay")) is not None:
        record["delay_ms"] = milliseconds(delay)
    if (due := options.get("deliver_at")) is not None:
        record["deliver_at_ms"] = milliseconds(due.timestamp())
    schema = options.get("schema") or False
    head = {"encoding": "schema" if schema else "json",
            "schema_id": None if isinstance(schema, bool) else schema}
    return json_of(record), json_of(head)[:-1]


class Producer:
    """Sends wait while `buffer_bytes` are buffered. No attempt begins after a record's
    `delivery_timeout`, whose seconds must stay below its topic's `idempotency_window_ms`."""

    def __init__(self, client: Client, *, buffer_bytes: int = 32 << 20,
                 delivery_timeout: float = 120) -> None:
        self._transport = client._transport
        self._buffer_bytes, self._delivery_timeout = buffer_bytes, delivery_timeout
        self._used_bytes = 0
        self._turn, self._has_shrunk = asyncio.Lock(), asyncio.Event()
        self._queues: dict[str, deque[Pending]] = {}
        self._tasks: dict[str, asyncio.Task[None]] = {}
        self._failure: Exception | None = None

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, kind: type[BaseException] | None, *_: object) -> None:
        try:
            async with asyncio.timeout(FAREWELL if kind is asyncio.CancelledError else None):
                await self.close()
        except TimeoutError:
            log.warning("the producer's task was cancelled with %d records unconfirmed",
                        sum(map(len, self._queues.values())))

    async def send(self, topic: str, value: object, **options: Unpack[RecordOptions]) -> Written:
        """Returns when the record is durable. Bytes are stored as they are, None as a tombstone,
        and any other value as JSON. A record may be stored although its send was cancelled."""
        result: asyncio.Future[Written] = asyncio.get_running_loop().create_future()
        await self._add(topic, value, options, result)
        return await result

    async def enqueue(self, topic: str, value: object, **options: Unpack[RecordOptions]) -> None:
        """Returns when the record is in the buffer. `flush` reports its failure."""
        await self._add(topic, value, options, None)

    async def flush(self) -> None:
        """Waits for all earlier records, and raises the first error of the enqueued ones."""
        async with self._turn:
            while self._queues:
                await asyncio.wait([self._task_of(topic) for topic in self._queues])
        failure, self._failure = self._failure, None
        if failure:
            raise failure

    async def close(self) -> None:
        await self.flush()

    async def _add(self, topic: str, value: object, options: RecordOptions,
                   result: asyncio.Future[Written] | None) -> None:
        record = Pending(*serialize(value, options), time.monotonic() + self._delivery_timeout,
                         result)
        size = len(record.text) + RECORD_OVERHEAD_BYTES
        async with self._turn:
            while self._used_bytes > max(self._buffer_bytes - size, 0):
                for each in self._queues:
                    self._task_of(each)
                self._has_shrunk = asyncio.Event()
                await self._has_shrunk.wait()
            self._used_bytes += size
            self._queues.setdefault(topic, deque()).append(record)
            self._task_of(topic)

    def _task_of(self, topic: str) -> asyncio.Task[None]:
        """Starts the topic's task if it has none, or if a program's shutdown has cancelled it."""
        if (task := self._tasks.get(topic)) is None or task.done() or task.cancelling():
            task = self._tasks[topic] = asyncio.create_task(self._drain(topic))
        return task

    def _finish(self, record: Pending, outcome: Written | Exception) -> None:
        self._used_bytes -= len(record.text) + RECORD_OVERHEAD_BYTES
        self._has_shrunk.set()
        if isinstance(outcome, EskerError):
            outcome = copy.copy(outcome)
            outcome.maybe_written = record.maybe_written
        if record.result is None or record.result.cancelled():
            if record.result is None and isinstance(outcome, Exception):
                self._failure = self._failure or outcome
        elif isinstance(outcome, Exception):
            record.result.set_exception(outcome)
        else:
            record.result.set_result(outcome)

    async def _post(self, topic: str, batch: list[Pending]) -> list[Written]:
        body = b'%b,"records":[%b]}' % (batch[0].head, b",".join(each.text for each in batch))
        response = await self._transport.request("POST", path_of("topics", topic, "produce"), body)
        return [Written(topic, each["partition"], each["offset"], each.get("duplicate", False))
                for _, each in zip(batch, response["results"], strict=True)]

    async def _drain(self, topic: str) -> None:
        queue, limit, failures = self._queues[topic], BATCH_RECORDS, 0
        cause: EskerError = UnavailableError(f"a record for {topic} was not sent in time")
        while queue:
            if queue[0].deadline <= time.monotonic():
                self._finish(queue.popleft(), cause)
                continue
            batch, size = [queue[0]], len(queue[0].text)
            for record in itertools.islice(queue, 1, limit):
                if (size := size + len(record.text)) > BATCH_BYTES or record.head != batch[0].head:
                    break
                batch.append(record)
            outcomes: list[Written] | list[Exception] = []
            try:
                outcomes = await self._post(topic, batch)
                limit, failures = min(2 * limit, BATCH_RECORDS), 0
            except asyncio.CancelledError:
                for record in batch:
                    record.maybe_written = True
                raise
            except EskerError as error:
                for record in batch:
                    record.maybe_written |= error.maybe_written
                if error.is_retriable:
                    cause, failures = error, failures + 1
                    await self._transport.pause(error, failures - 1, queue[0].deadline)
                elif len(batch) == 1 or isinstance(error, UnauthenticatedError | ForbiddenError):
                    outcomes = list[Exception]([error] * len(batch))
                else:
                    limit = len(batch) // 2
            except Exception as error:  # noqa: BLE001 (The senders get it, or they would hang.)
                outcomes = [error] * len(batch)
            for outcome in outcomes:
                self._finish(queue.popleft(), outcome)
        del self._queues[topic], self._tasks[topic]
