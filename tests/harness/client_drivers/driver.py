# SPDX-License-Identifier: Apache-2.0
"""Runs the commands of harness/client_packages.py with the Python package. Names and units are
those of the TypeScript package, so that both get the same tests."""
import asyncio
import collections
import dataclasses
import datetime
import json
import logging
import re
import sys

from esker_client import Client, Consumer, Producer, Worker, Written


def snake(name):
    return re.sub("[A-Z]", lambda letter: f"_{letter[0].lower()}", name)


def options_of(given):
    options = {snake(name.removesuffix("Ms")): value / 1000 if name.endswith("Ms") else value
               for name, value in given.items()}
    if "deliver_at" in options:
        options["deliver_at"] = datetime.datetime.fromtimestamp(options["deliver_at"], datetime.UTC)
    return options


def fields_of(record):
    return {re.sub("_(.)", lambda letter: letter[1].upper(), field.name):
            getattr(record, field.name) for field in dataclasses.fields(record)
            if field.name[0] != "_"}


def say(**line):
    print(json.dumps(line, default=lambda value: {"bytes": value.hex()} if isinstance(value, bytes)
                     else fields_of(value)), flush=True)


class Log(logging.Handler):
    def emit(self, record):
        say(event="log", text=record.getMessage())


class Commands:
    def __init__(self, servers, client_options, producer_options):
        self.client = Client(servers, **options_of(client_options))
        self.producer = Producer(self.client, **options_of(producer_options))
        self.services, self.postponed = {}, set()
        self.gates = collections.defaultdict(asyncio.Event)

    async def handle(self, job):
        say(event="start", **fields_of(job))
        value = job.value if isinstance(job.value, dict) else {}
        does, name = value.get("does"), value.get("name")
        if does == "wait":
            await self.gates[name].wait()
        if does == "fail" and getattr(job, "delivery_count", 1) == 1:
            raise OSError("no mail server")
        if does == "reject":
            job.reject("no such address")
        if does == "postpone" and name not in self.postponed:
            self.postponed.add(name)
            job.postpone(0.01)
        say(event="end", value=job.value, isLost=getattr(job, "is_lost", False))

    async def serve(self, service):
        self.services[service] = asyncio.current_task()
        await service.run()

    async def work(self, group, topics, **options):
        await self.serve(Worker(self.client, group, topics, self.handle, **options))

    async def consume(self, group, topics, **options):
        await self.serve(Consumer(self.client, group, topics, self.handle, **options))

    async def stop(self):
        services, self.services = self.services, {}
        for service in services:
            service.stop()
        await asyncio.gather(*services.values())

    async def finish(self, name):
        self.gates[name].set()

    async def feed(self, topic, **options):
        async for event in self.client.feed(topic, **options):
            say(event="feed", **fields_of(event))

    async def run(self, number, name, given, options):
        if name in ("jobState", "cancelJob"):
            given[1] = Written(**given[1])
        name = snake(name)
        owner = next(each for each in (self, self.producer, self.client) if hasattr(each, name))
        try:
            say(id=number, result=await getattr(owner, name)(*given, **options_of(options)))
        except Exception as error:  # noqa: BLE001 (The test judges it.)
            say(id=number, error={"name": type(error).__name__, "message": str(error),
                                  "code": getattr(error, "code", None),
                                  "maybeWritten": getattr(error, "maybe_written", None)})


async def main():
    logging.getLogger("esker_client").addHandler(Log())
    commands = Commands(*json.loads(sys.argv[1]))
    async with commands.client, asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            tasks.create_task(commands.run(*json.loads(line, object_hook=lambda value: (
                bytes.fromhex(value["bytes"]) if "bytes" in value else value))))


asyncio.run(main())
