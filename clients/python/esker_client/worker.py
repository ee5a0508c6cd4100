# SPDX-License-Identifier: Apache-2.0
"""Runs the jobs of a queue.

One loop asks for as many jobs as there are free slots, and its takes acknowledge the jobs that
have ended. While that loop waits, and whenever a take does not confirm them, they get a request of
their own. A take is never abandoned, because its jobs would wait for their lease to end.
"""
import asyncio
import time
from collections.abc import Callable, Iterable, Sequence
from dataclasses import dataclass, field
from typing import Any

from .client import Client
from .errors import ConflictError, EskerError, InvalidError, NotFoundError
from .records import Duration, Message, encoding_of, fields_of, milliseconds
from .service import FAREWELL, Service, wait_for
from .transport import log, path_of

# An idle take delays a stop, and with several topics also the jobs of the less urgent ones.
WAIT_MS, SHARED_WAIT_MS = 1000, 250
TAKE_RECORDS_MAX, DELAY_MS_MAX, REASON_CHARACTERS = 10_000, 604_800_000, 256
OLD_BROKER_PAUSE = 60  # The seconds without `ack` in a take, after a broker has not known it.

type Outcome = dict[str, object]
RETURNED: Outcome = {"action": "postpone", "delay_ms": 0}  # It costs no attempt.


def failure(action: str, reason: object) -> Outcome:
    text = str(reason)[:REASON_CHARACTERS].encode(errors="replace").decode()
    return {"action": action, "reason": text}


@dataclass(eq=False, slots=True)
class Job(Message):
    """When its handler ends, a job is accepted, or released if the handler has raised an error.
    The methods choose another outcome for that moment. With `is_lost`, another worker may have the
    job."""
    delivery_count: int
    _lease: str = field(repr=False)
    _outcome: Outcome | None = field(default=None, repr=False)
    is_lost: bool = False

    def release(self, reason: object = "") -> None:
        """The attempt has failed, and the job is retried after the queue's back-off."""
        self._outcome = failure("release", reason)

    def postpone(self, delay: Duration) -> None:
        """The job runs again after `delay`, and this attempt does not count."""
        if not 0 <= (delay_ms := milliseconds(delay)) <= DELAY_MS_MAX:
            raise ValueError(f"a job can be postponed by 0 to 7 days, not by {delay}")
        self._outcome = {"action": "postpone", "delay_ms": delay_ms}

    def reject(self, reason: object = "") -> None:
        """The job becomes a dead letter without a retry."""
        self._outcome = failure("reject", reason)


def lose(job: Job, cause: object) -> None:
    if not job.is_lost:
        job.is_lost = True
        log.warning("job %s/%d/%d may run again: %s", job.topic, job.partition, job.offset, cause)


def by_lease(jobs: Iterable[Job]) -> list[list[Job]]:
    groups: dict[str, list[Job]] = {}
    for job in jobs:
        groups.setdefault(job._lease, []).append(job)
    return list(groups.values())


def ack_of(jobs: list[Job], outcome: Outcome | None = None) -> dict[str, object]:
    return {"lease": jobs[0]._lease, "records": [
        {"topic": job.topic, "partition": job.partition, "offset": job.offset}
        | (outcome or job._outcome or {}) for job in jobs]}


class Worker(Service[Job]):
    """Runs `handler`, an `async def` or a plain function, for up to `max_jobs` jobs at once, and
    renews their leases. Of several `topics`, the first is the most urgent. `lease` overrides the
    queue's setting. A stop returns the jobs that outlast `stop_timeout` seconds to the queue."""

    def __init__(self, client: Client, group: str, topics: str | Sequence[str],
                 handler: Callable[[Job], object], *, max_jobs: int = 1,
                 lease: Duration | None = None, schema: bool = False, raw: bool = False,
                 stop_timeout: float = 20) -> None:
        if max_jobs < 1:
            raise ValueError(f"max_jobs must be at least 1, not {max_jobs}")
        super().__init__(client, group, topics, handler, encoding_of(schema, raw), stop_timeout)
        self._max_jobs, self._lease_ms = max_jobs, None if lease is None else milliseconds(lease)
        self._running: dict[Job, asyncio.Task[None]] = {}
        self._ended: list[Job] = []
        self._acks: set[asyncio.Task[None]] = set()
        self._is_waiting = False
        self._combines_from = 0.0

    async def _work(self) -> None:
        failures, is_idle, stop = 0, False, self._spawn(self._wait_for_stop())
        while not self._is_stopping:
            if len(self._running) >= self._max_jobs:
                await self._nap(None)
                continue
            try:
                for index, topic in enumerate(self._topics):
                    is_idle = not await self._take(topic, is_idle and index == 0)
                    if not is_idle or self._is_stopping:
                        break
                failures = 0
            except EskerError as error:
                self._begin_waiting()
                if not error.is_retriable:
                    raise
                pause = self._spawn(self._transport.pause(error, failures))
                await asyncio.wait([pause, stop], return_when=asyncio.FIRST_COMPLETED)
                failures += 1
                # A take before the acks would get the same jobs again if their leases have ended.
                while self._acks and not self._is_stopping:
                    await asyncio.wait([*self._acks, stop], return_when=asyncio.FIRST_COMPLETED)
            await asyncio.sleep(0)  # Short jobs end now, and share the next take.

    async def _wait_for_stop(self) -> None:
        await self._stopped.wait()

    def _begin_waiting(self) -> None:
        self._is_waiting = True
        self._flush()

    async def _take(self, topic: str, may_wait: bool) -> bool:
        """Returns whether it has got a job."""
        wait_ms = 0 if not may_wait else WAIT_MS if len(self._topics) == 1 else SHARED_WAIT_MS
        body = {"topic": topic, "encoding": self._encoding, "lease_ms": self._lease_ms,
                "max_records": min(self._max_jobs - len(self._running), TAKE_RECORDS_MAX),
                "wait_ms": wait_ms}
        self._is_waiting = False
        if may_wait or time.monotonic() < self._combines_from:
            self._begin_waiting()
        parts, self._ended = by_lease(self._ended), []
        taken: Any = {}
        try:
            taken = await self._transport.request(
                "POST", path_of("groups", self._group, "take"),
                body | {"ack": [ack_of(part) for part in parts]} if parts else body,
                timeout=self._transport.request_timeout + wait_ms / 1000)
        except EskerError as error:
            if not parts or not isinstance(error, InvalidError):  # 0.11 refuses the field `ack`.
                taken = error.response  # A quota refuses only the take.
                raise
        finally:
            results = taken.get("acks") or [{"error": "unconfirmed"}] * len(parts)
            for part, result in zip(parts, results, strict=True):
                if "error" in result:
                    self._acknowledge(part)
        if parts and "acks" not in taken:
            self._combines_from = time.monotonic() + OLD_BROKER_PAUSE
        if not taken:
            return await self._take(topic, may_wait)
        jobs = [Job(**fields_of(topic, record, self._encoding), _lease=taken["lease"],
                    delivery_count=record["delivery_count"]) for record in taken["records"]]
        if jobs and self._is_stopping:
            self._acknowledge(jobs, RETURNED)
        elif jobs:
            self._is_waiting = False
            self._running |= {job: self._spawn(self._run_job(job)) for job in jobs}
            self._spawn(self._renew(jobs, taken["lease_ms"] / 1000))
        return bool(jobs)

    async def _run_job(self, job: Job) -> None:
        try:
            await self._handle(job)
        except BaseException as error:  # noqa: BLE001 (The job is retried.)
            if job not in self._running or self._running[job].cancelling():
                job._outcome = RETURNED
            else:
                log.warning("job %s/%d/%d has failed in delivery %d", job.topic, job.partition,
                            job.offset, job.delivery_count, exc_info=True)
                job._outcome = job._outcome or failure("release", repr(error))
            if isinstance(error, SystemExit | KeyboardInterrupt):
                self._fail(error)
        if self._running.pop(job, None):
            self._ended.append(job)
            self._wake.set()
            if self._is_waiting or self._is_stopping:
                asyncio.get_running_loop().call_soon(self._flush)

    async def _renew(self, jobs: list[Job], lease: float) -> None:
        while tasks := [self._running[job] for job in jobs if job in self._running]:
            await asyncio.wait(tasks, timeout=lease / 3)
            if jobs := [job for job in jobs if job in self._running and not job.is_lost]:
                try:
                    async with asyncio.timeout(lease * 2 / 3):
                        await self._settle(jobs, {"action": "renew"}, max(lease / 3, 1))
                except TimeoutError:
                    for job in self._running.keys() & jobs:
                        lose(job, "its lease could not be renewed in time")
                    return

    def _flush(self) -> None:
        parts, self._ended = by_lease(self._ended), []
        for part in parts:
            self._acknowledge(part)

    def _acknowledge(self, jobs: list[Job], outcome: Outcome | None = None) -> None:
        self._acks.add(task := self._spawn(self._settle(jobs, outcome)))
        task.add_done_callback(self._acks.discard)

    async def _settle(self, jobs: list[Job], outcome: Outcome | None,
                      timeout: float | None = None) -> None:
        """The broker refuses a whole acknowledgement for one job, so a refused one is split."""
        try:
            await self._transport.call("POST", path_of("groups", self._group, "ack"),
                                       ack_of(jobs, outcome), timeout=timeout)
        except (ConflictError, InvalidError, NotFoundError) as error:
            job, is_renewal = jobs[0], outcome == {"action": "renew"}
            if len(jobs) > 1:
                await self._settle(jobs[:len(jobs) // 2], outcome, timeout)
                await self._settle(jobs[len(jobs) // 2:], outcome, timeout)
            elif job in self._running or not is_renewal:
                lose(job, error)

    async def _wind_down(self, main: asyncio.Task[None]) -> None:
        self._flush()
        await wait_for(list(self._running.values()), self._stop_timeout)
        late, self._running = self._running, {}
        for job, task in late.items():
            job.is_lost = True
            task.cancel()
        for part in by_lease(late):
            self._acknowledge(part, RETURNED)
        await wait_for([main], FAREWELL)
        self._flush()
        await wait_for(self._acks, FAREWELL)
        if any(not task.done() for task in self._acks):
            log.warning("the worker stops before its last ack, so jobs may run again")
