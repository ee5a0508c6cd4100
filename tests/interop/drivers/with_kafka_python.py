# SPDX-License-Identifier: Apache-2.0
"""The driver for kafka-python; ../clients.py has the command line."""
import sys

from kafka import KafkaConsumer, KafkaProducer
from kafka.net.sasl.oauth import AbstractTokenProvider

address, action, topic, argument, *security = sys.argv[1:]
options = {"bootstrap_servers": address}
if security:
    authority, mechanism, user, secret = security

    class Secret(AbstractTokenProvider):
        def token(self):
            return secret

    options.update(security_protocol="SASL_SSL", ssl_cafile=authority, sasl_mechanism=mechanism,
                   sasl_plain_username=user, sasl_plain_password=secret,
                   sasl_oauth_token_provider=Secret())

if action == "produce":
    producer = KafkaProducer(**options, enable_idempotence=True,
                             compression_type=None if argument == "none" else argument)
    sent = [producer.send(topic, key=key, value=value, headers=[("codec", argument.encode())])
            for key, value in map(bytes.split, sys.stdin.buffer)]
    for future in sent:
        future.get()
    producer.close()
elif action == "trickle":
    producer = KafkaProducer(**options)
    for number in map(str.strip, sys.stdin):
        future = producer.send(topic, key=number.encode(), value=number.encode())
        future.add_callback(lambda _, number=number: print(f"{number} sent\n", end="", flush=True))
        future.add_errback(lambda error, number=number: print(number, error, flush=True))
else:
    for record in KafkaConsumer(topic, **options, group_id=argument, auto_offset_reset="earliest",
                                session_timeout_ms=3000, heartbeat_interval_ms=300,
                                auto_commit_interval_ms=200):
        ((name, value),) = record.headers
        print(record.partition, record.offset, record.timestamp, record.key.decode(),
              (record.value or b"null").decode(), f"{name}={value.decode()}", flush=True)
