# SPDX-License-Identifier: Apache-2.0
"""The driver for confluent-kafka; ../clients.py has the command line."""
import itertools
import sys
import time

from confluent_kafka import Consumer, Producer

address, action, topic, argument, *security = sys.argv[1:]
options = {"bootstrap.servers": address}
if security:
    authority, mechanism, user, secret = security
    options |= {"security.protocol": "SASL_SSL", "ssl.ca.location": authority,
                "sasl.mechanism": mechanism}
    if mechanism == "OAUTHBEARER":
        options["oauth_cb"] = lambda _: (secret, time.time() + 3600)
    else:
        options |= {"sasl.username": user, "sasl.password": secret}

if action == "produce":
    producer = Producer(options | {"enable.idempotence": True, "compression.type": argument})
    results = []
    for key, value in map(bytes.split, sys.stdin.buffer):
        producer.produce(topic, value, key, headers={"codec": argument},
                         on_delivery=lambda error, _: results.append(error))
    producer.flush()
    assert not any(results), results
elif action.startswith("trickle"):
    producer = Producer(options | {"enable.idempotence": action == "trickle-idempotently"})
    for number in map(str, itertools.count()):
        producer.produce(topic, number, number, on_delivery=lambda error, record: print(
            record.key().decode(), error or "sent", flush=True))
        while producer.poll(int(argument) / 1000):
            pass
else:
    options |= {"group.protocol": "consumer"} if action == "serve" else \
        {"session.timeout.ms": 3000, "heartbeat.interval.ms": 300}
    consumer = Consumer(options | {"group.id": argument, "auto.offset.reset": "earliest",
                                   "auto.commit.interval.ms": 200, "check.crcs": True})
    consumer.subscribe([f"^{topic}.*" if action == "serve" else topic])
    for record in iter(consumer.poll, None):
        assert record.error() is None, record.error()
        ((name, value),) = record.headers()
        print(record.partition(), record.offset(), record.timestamp()[1], record.key().decode(),
              (record.value() or b"null").decode(), f"{name}={value.decode()}", flush=True)
