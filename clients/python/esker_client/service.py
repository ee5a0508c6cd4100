# SPDX-License-Identifier: Apache-2.0
"""What a worker and a group member share: their tasks, their handler, and how they end."""
import abc
import asyncio
import concurrent.futures
import contextlib
import contextvars
import inspect
import queue
import threading
import time
from collections.abc import Callable, Collection, Coroutine, Sequence
from typing import Any

from .client import Client

FAREWELL = 5  # The seconds that the last requests of a stop may take.


async def wait_for(tasks: Collection[asyncio.Task[None]], timeout: float) -> None:
    if tasks:
        await asyncio.wait(tasks, timeout=timeout)


class Threads:
    """Runs plain functions. Unlike an executor's threads, these let the process end although a
    handler is stuck."""

    def __init__(self) -> None:
        self._calls: queue.SimpleQueue[Callable[[], None] | None] = queue.SimpleQueue()
        self._count = 0
        self.running: set[concurrent.futures.Future[object]] = set()

    def submit[T](self, handler: Callable[[T], object], item: T) -> asyncio.Future[object]:
        def call() -> None:
            try:
                result = context.run(handler, item)
                self.running.discard(future)
                future.set_result(result)
            except BaseException as error:  # noqa: BLE001 (The handler's task raises it.)
                self.running.discard(future)
                future.set_exception(error)

        context, future = contextvars.copy_context(), concurrent.futures.Future[object]()
        self.running.add(future)
        if len(self.running) > self._count:
            self._count += 1
            threading.Thread(target=self._serve, name="esker-handler", daemon=True).start()
        self._calls.put(call)
        return asyncio.wrap_future(future)

    def _serve(self) -> None:
        while call := self._calls.get():
            call()

    def close(self) -> None:
        for _ in range(self._count):
            self._calls.put(None)


class Service[T](abc.ABC):
    def __init__(self, client: Client, group: str, topics: str | Sequence[str],
                 handler: Callable[[T], object], encoding: str, stop_timeout: float) -> None:
        self._topics = [topics] if isinstance(topics, str) else list(topics)
        if not self._topics or not callable(handler):
            raise TypeError("give at least one topic, and a function as the handler")
        if inspect.isgeneratorfunction(handler) or inspect.isasyncgenfunction(handler):
            raise TypeError("a handler that has `yield` would never run; remove the `yield`")
        self._transport, self._group, self._handler = client._transport, group, handler
        self._encoding, self._stop_timeout = encoding, stop_timeout
        self._threads = Threads()
        self._tasks: set[asyncio.Task[None]] = set()
        self._loop: asyncio.AbstractEventLoop | None = None
        self._is_stopping = False
        self._stop_deadline = 0.0
        self._stopped, self._wake = asyncio.Event(), asyncio.Event()
        self._failure: BaseException | None = None

    def stop(self) -> None:
        """Makes `run` finish the work in hand and return. Any thread or signal handler may call
        it."""
        if not self._is_stopping:
            self._stop_deadline = time.monotonic() + self._stop_timeout
        self._is_stopping = True
        if self._loop is not None and not self._loop.is_closed():
            self._loop.call_soon_threadsafe(self._stopped.set)

    async def run(self) -> None:
        """Works through any outage, until `stop` is called or this task is cancelled. Either gives
        the handlers `stop_timeout` seconds. An error that no retry can cure, such as a refused key,
        stops it too, and is raised."""
        if self._loop is not None:
            raise RuntimeError(f"a {type(self).__name__} runs only once; create another")
        self._loop = asyncio.get_running_loop()
        if self._is_stopping:
            return
        main = self._spawn(self._work())
        try:
            await self._stopped.wait()
        finally:
            self.stop()
            self._wake.set()
            try:
                await self._wind_down(main)
            finally:
                for task in self._tasks:
                    task.cancel()
                self._threads.close()
                await wait_for(self._tasks, FAREWELL)
        if self._failure is not None:
            raise self._failure

    @abc.abstractmethod
    async def _work(self) -> None: ...

    @abc.abstractmethod
    async def _wind_down(self, main: asyncio.Task[None]) -> None: ...

    def _spawn(self, work: Coroutine[Any, Any, None]) -> asyncio.Task[None]:
        self._tasks.add(task := asyncio.create_task(work))
        task.add_done_callback(self._reap)
        return task

    def _reap(self, task: asyncio.Task[None]) -> None:
        self._tasks.discard(task)
        if not task.cancelled() and (error := task.exception()) is not None:
            self._fail(error)

    def _fail(self, error: BaseException) -> None:
        self._failure = self._failure or error
        self.stop()

    async def _nap(self, timeout: float | None) -> None:
        with contextlib.suppress(TimeoutError):
            await asyncio.wait_for(self._wake.wait(), timeout)
        self._wake.clear()

    async def _handle(self, item: T) -> None:
        """A plain function runs in a thread, so that it holds up no heartbeat and no renewal. It
        may return a coroutine, as a lambda does."""
        result: object
        if inspect.iscoroutinefunction(self._handler):
            result = self._handler(item)
        else:
            call = self._threads.submit(self._handler, item)
            try:
                await asyncio.wait([call])
            except asyncio.CancelledError:  # A thread runs on, so it gets the time of a stop.
                self.stop()
                await asyncio.wait([call], timeout=self._stop_deadline - time.monotonic())
                if not call.done():
                    raise
            result = call.result()
        if inspect.isawaitable(result):
            await result
