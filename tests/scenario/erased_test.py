# SPDX-License-Identifier: Apache-2.0
"""What was in a topic is gone from the data folder within a minute of its deletion: from the
journals, their spare files, and the files kept for reuse as segments."""
import subprocess

import pytest

SECRET = "the text that nobody may find any more"


def holders(broker):
    """The files with the text in them."""
    found = subprocess.run(["grep", "-rlaF", SECRET, broker.data_dir], capture_output=True,
                           text=True, check=False)
    return sorted(line for line in found.stdout.splitlines() if line)


def wait_until_gone(broker, client):
    """A long poll at the end of a log passes the time between two looks."""
    while holders(broker):
        client.consume("kept", 0, 10, wait_ms=1000)


@pytest.mark.parametrize("busy", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_deleted_records_leave_the_data_folder(make_broker, busy):
    broker = make_broker()
    client = broker.client()
    client.create_topic("kept", 4)
    client.create_topic("secret", 4, segment_bytes=2 << 20, retention_bytes=4 << 20)
    client.produce("kept", *(str(n) for n in range(40)))
    value = (SECRET + " ") * 20000
    for _ in range(20):  # more than a journal file, and some of it beyond retention
        client.produce("secret", *({"value": value, "partition": p} for p in range(4)))
    client.post("/admin/run-retention")
    assert holders(broker)
    assert client.delete("/topics/secret").status == 200
    if busy:
        while holders(broker):
            client.produce("kept", "more")
    wait_until_gone(broker, client)
    broker.kill9()
    broker.start()
    assert holders(broker) == []
    assert sum(len(broker.client().values("kept", p)) for p in range(4)) >= 40


def test_a_stop_soon_after_a_deletion_leaves_nothing_for_good(make_broker):
    broker = make_broker("--shards", "1")
    client = broker.client()
    client.create_topic("kept")
    client.create_topic("secret")
    client.produce("kept", "here")
    client.produce("secret", SECRET)
    assert client.delete("/topics/secret").status == 200
    broker.restart()
    client = broker.client()
    wait_until_gone(broker, client)
    assert client.values("kept") == ["here"]
