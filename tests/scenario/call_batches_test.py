# SPDX-License-Identifier: Apache-2.0
"""Takes that share a log entry get the same jobs as takes that come one after another."""
import struct

import pytest
from take_acks_test import ACK_AND_TAKE, es01_ack, es01_payload

from harness.es01 import Es01Client, frame
from harness.queues import ACCEPT, RELEASE, configure, take


@pytest.fixture
def broker(make_broker):
    return make_broker("--bind-binary", "127.0.0.1:0")


def offsets_of_takes(broker, acks):
    """Sends a take of one job for each ack, all at once. Returns the offsets in their order."""
    with Es01Client(broker.door("binary")) as connection:
        connection.send(b"".join(frame(number, ACK_AND_TAKE, es01_payload(ack))
                                 for number, ack in enumerate(acks)))
        responses = [connection.expect(number, 0xB2) for number in range(len(acks))]
    return [struct.unpack_from(">Q", each, 21)[0] if any(each[12:16]) else None
            for each in responses]


def test_a_released_job_precedes_the_new_ones(broker, client):
    client.create_topic("jobs")
    client.produce("jobs", *map(str, range(40)))
    held = take(client, 12)
    acks = [es01_ack(held, i, action=RELEASE if i % 4 == 3 else ACCEPT) for i in range(12)]
    assert offsets_of_takes(broker, acks) == [12, 13, 14, 3, 15, 16, 17, 7, 18, 19, 20, 11]


def test_the_limit_on_locks_holds_and_acceptances_make_room(broker, client):
    client.create_topic("jobs")
    client.produce("jobs", *map(str, range(200)))
    configure(broker, partition_max_record_locks=100)
    held = take(client, 95)
    acks = [es01_ack(held, 0)] * 8 + [es01_ack(held, 1), es01_ack(held, 1)]
    assert offsets_of_takes(broker, acks) == [*range(95, 101), None, None, 101, None]
