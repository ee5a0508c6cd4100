# SPDX-License-Identifier: Apache-2.0
"""The classes of `esker_client` for programs without an event loop, such as Django's or Flask's.

Each method runs its namesake in one background thread, so any thread may call it. A process that
forks, as gunicorn does, can keep a client and an idle producer.
"""
import asyncio
import atexit
import concurrent.futures
import contextlib
import functools
import os
import selectors
import threading
import weakref
from collections.abc import Awaitable, Callable, Generator, Sequence
from ssl import SSLContext
from types import EllipsisType
from typing import Any, Concatenate, Self, TypedDict, Unpack

import esker_client as aio

from .records import Duration
from .service import Service
from .transport import Transport

__all__ = ["Client", "Consumer", "Producer", "Worker"]

_loops: dict[int, asyncio.AbstractEventLoop] = {}  # By process id.
_transports, _producers = weakref.WeakSet[Transport](), weakref.WeakSet[aio.Producer]()


def _run_loop(loop: asyncio.AbstractEventLoop) -> None:
    while True:  # A handler's `sys.exit` reaches the caller of `run` through its future.
        with contextlib.suppress(SystemExit, KeyboardInterrupt):
            loop.run_forever()


def _start[R](work: Callable[[], Awaitable[R]]) -> concurrent.futures.Future[R]:
    async def run() -> R:
        return await work()

    if threading.current_thread().name == "esker-client":
        raise RuntimeError("an async handler cannot use esker_client.blocking; use esker_client")
    if (pid := os.getpid()) not in _loops:
        # A child would share an epoll instance, and remove its parent's sockets when it exits.
        loop = (asyncio.SelectorEventLoop(selectors.PollSelector()) if hasattr(os, "fork")
                else asyncio.new_event_loop())
        if _loops.setdefault(pid, loop) is loop:
            threading.Thread(None, _run_loop, "esker-client", [loop], daemon=True).start()
        else:
            loop.close()
    return asyncio.run_coroutine_threadsafe(run(), _loops[pid])


@atexit.register
def _close_all() -> None:
    """The background thread ends with the process, which must not drop the enqueued records."""
    async def close() -> None:
        try:
            await asyncio.gather(*(producer.close() for producer in _producers))
        finally:
            await asyncio.gather(*(transport.close() for transport in _transports))

    if os.getpid() in _loops:
        _start(close).result()


class _Facade[A]:
    _inner: A


def _blocking[A, **P, R](method: Callable[Concatenate[A, P], Awaitable[R]],
                         ) -> Callable[Concatenate[_Facade[A], P], R]:
    def call(self: _Facade[A], /, *arguments: P.args, **options: P.kwargs) -> R:
        return _start(lambda: method(self._inner, *arguments, **options)).result()

    functools.update_wrapper(call, method)
    return call


class ClientOptions(TypedDict, total=False):
    key: str | None
    ssl: SSLContext | None
    request_timeout: float
    retry_for: float


class ProducerOptions(TypedDict, total=False):
    buffer_bytes: int
    delivery_timeout: float


class ConsumerOptions(TypedDict, total=False):
    schema: bool
    raw: bool
    stop_timeout: float


class WorkerOptions(ConsumerOptions, total=False):
    max_jobs: int
    lease: Duration | None


class Client(_Facade[aio.Client]):
    def __init__(self, servers: str | Sequence[str] | None = None,
                 **options: Unpack[ClientOptions]) -> None:
        self._inner = aio.Client(servers, **options)
        _transports.add(self._inner._transport)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    close = _blocking(aio.Client.close)
    call = _blocking(aio.Client.call)
    create_topic = _blocking(aio.Client.create_topic)
    create_queue = _blocking(aio.Client.create_queue)
    job_state = _blocking(aio.Client.job_state)
    cancel_job = _blocking(aio.Client.cancel_job)

    def feed(self, topic: str, *, key: str | EllipsisType = ..., after: str | None = None,
             from_start: bool = False, schema: bool = False,
             raw: bool = False) -> Generator[aio.Event]:
        events = self._inner.feed(topic, key=key, after=after, from_start=from_start, schema=schema,
                                  raw=raw)
        while True:
            step = _start(lambda: anext(events))
            try:
                yield step.result()
            except BaseException:
                if not step.cancel():  # The cancellation of a waiting step ends the feed too.
                    _start(events.aclose)
                raise


class Producer(_Facade[aio.Producer]):
    def __init__(self, client: Client, **options: Unpack[ProducerOptions]) -> None:
        self._inner = aio.Producer(client._inner, **options)
        _producers.add(self._inner)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    send = _blocking(aio.Producer.send)
    enqueue = _blocking(aio.Producer.enqueue)
    flush = _blocking(aio.Producer.flush)
    close = _blocking(aio.Producer.close)


class _Service(_Facade[Service[Any]]):
    def stop(self) -> None:
        """Makes `run` finish the work in hand and return. Any thread or signal handler may call
        it."""
        self._inner.stop()

    def run(self) -> None:
        """Works until `stop`, Ctrl-C, or an error that no retry can cure."""
        running = _start(self._inner.run)
        try:
            running.result()
        finally:
            self.stop()
            concurrent.futures.wait([running])


class Worker(_Service):
    def __init__(self, client: Client, group: str, topics: str | Sequence[str],
                 handler: Callable[[aio.Job], object], **options: Unpack[WorkerOptions]) -> None:
        self._inner = aio.Worker(client._inner, group, topics, handler, **options)


class Consumer(_Service):
    def __init__(self, client: Client, group: str, topics: str | Sequence[str],
                 handler: Callable[[aio.Message], object],
                 **options: Unpack[ConsumerOptions]) -> None:
        self._inner = aio.Consumer(client._inner, group, topics, handler, **options)
