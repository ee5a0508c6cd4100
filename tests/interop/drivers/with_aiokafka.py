# SPDX-License-Identifier: Apache-2.0
"""The driver for aiokafka; ../clients.py has the command line."""
import asyncio
import ssl
import sys

from aiokafka import AIOKafkaConsumer, AIOKafkaProducer
from aiokafka.abc import AbstractTokenProvider

address, action, topic, argument, *security = sys.argv[1:]
options = {"bootstrap_servers": address}
if security:
    authority, mechanism, user, secret = security

    class Secret(AbstractTokenProvider):
        async def token(self):
            return secret

    options.update(security_protocol="SASL_SSL", sasl_mechanism=mechanism,
                   ssl_context=ssl.create_default_context(cafile=authority),
                   sasl_plain_username=user, sasl_plain_password=secret,
                   sasl_oauth_token_provider=Secret())


async def produce(codec):
    async with AIOKafkaProducer(**options, enable_idempotence=True,
                                compression_type=None if codec == "none" else codec) as producer:
        await asyncio.gather(*[
            await producer.send(topic, value, key, headers=[("codec", codec.encode())])
            for key, value in map(bytes.split, sys.stdin.buffer)])


async def trickle(_):
    is_idempotent = action == "trickle-idempotently"
    async with AIOKafkaProducer(**options, enable_idempotence=is_idempotent) as producer:
        while number := (await asyncio.to_thread(sys.stdin.readline)).strip():
            sent = await producer.send(topic, number.encode(), number.encode())
            sent.add_done_callback(lambda done, number=number: print(
                number, done.exception() or "sent", flush=True))


async def consume(group):
    async with AIOKafkaConsumer(topic, **options, group_id=group, auto_offset_reset="earliest",
                                session_timeout_ms=3000, heartbeat_interval_ms=300,
                                rebalance_timeout_ms=30000,
                                auto_commit_interval_ms=200) as consumer:
        async for record in consumer:
            ((name, value),) = record.headers
            print(record.partition, record.offset, record.timestamp, record.key.decode(),
                  (record.value or b"null").decode(), f"{name}={value.decode()}", flush=True)


asyncio.run({"produce": produce, "trickle": trickle, "trickle-idempotently": trickle,
             "consume": consume}[action](argument))
