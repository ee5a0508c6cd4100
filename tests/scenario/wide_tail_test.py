# SPDX-License-Identifier: Apache-2.0
"""A tail whose positions do not fit into an event's id."""
from tail_test import Events


def test_a_tail_that_cannot_resume_does_not_begin_at_the_end(broker, client):
    client.create_topic("t", 8000)
    last_id = Events(broker, "/topics/t/tail").next()["id"]
    client.produce("t", "missed")
    answer = client.get("/topics/t/tail", headers={"Last-Event-ID": last_id})
    assert answer.status == 400 and "cannot resume" in answer.error
