# SPDX-License-Identifier: Apache-2.0
"""A small read from a segment file costs in proportion to its batches."""
import pathlib
import re

from harness.queues import take

COUNT, VALUE_BYTES = 300, 1000


def bytes_read(broker):
    return int(re.search(r"rchar: (\d+)", pathlib.Path(f"/proc/{broker.pid}/io").read_text())[1])


def test_takes_and_consumes_of_one_record_read_little_else(broker, client):
    client.create_topic("jobs")
    values = [f"{number:0{VALUE_BYTES}}" for number in range(COUNT)]
    for value in values:
        client.produce("jobs", value)
    broker.restart()  # The records are no longer in memory.
    client = broker.client()

    def consume(offset):
        return client.get(f"/topics/jobs/consume?partition=0&offset={offset}&max_records=1").json

    for read in consume, lambda _: take(client, 1):
        before = bytes_read(broker)
        assert [read(offset)["records"][0]["value"] for offset in range(COUNT)] == values
        assert VALUE_BYTES <= (bytes_read(broker) - before) / COUNT < 12 * VALUE_BYTES
