# SPDX-License-Identifier: Apache-2.0
"""usage: with_module.py IMAGE MODE...; see tests/further/testcontainers_test.py."""
import sys
import time

from kafka import KafkaProducer
from testcontainers.community.kafka import KafkaContainer

for mode in sys.argv[2:]:
    began = time.monotonic()
    kafka = KafkaContainer(sys.argv[1])
    with kafka.with_kraft() if mode == "kraft" else kafka:
        producer = KafkaProducer(bootstrap_servers=kafka.get_bootstrap_server())
        offset = producer.send("first", b"x").get().offset
        print(mode, offset, round((time.monotonic() - began) * 1000))
        producer.close()
