# SPDX-License-Identifier: Apache-2.0
"""Sends numbered records with librdkafka's defaults until its input ends, and prints the counts of
its sends and failures, and its longest wait. usage: load.py SERVER TOPIC USER PASSWORD"""
import json
import select
import sys

from confluent_kafka import Producer

server, topic, user, password = sys.argv[1:]
producer = Producer({"bootstrap.servers": server, "security.protocol": "SASL_PLAINTEXT",
                     "sasl.mechanism": "SCRAM-SHA-256", "sasl.username": user,
                     "sasl.password": password, "enable.idempotence": True, "log_level": 0})
result = {"sent": 0, "failed": 0, "longest_wait_s": 0}


def count(error, record):
    result["failed"] += error is not None
    result["longest_wait_s"] = max(result["longest_wait_s"], record.latency() or 0)


producer.list_topics(topic, timeout=120)
print("running", flush=True)
while result["sent"] == 0 or not select.select([sys.stdin], [], [], 0.05)[0]:
    producer.produce(topic, key=str(result["sent"]), value=str(result["sent"]), on_delivery=count)
    producer.poll(0)
    result["sent"] += 1
producer.flush()
print(json.dumps(result))
