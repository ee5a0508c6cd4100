# SPDX-License-Identifier: Apache-2.0
"""Java's share consumer and Kafka's tools for share groups."""
import random
import re
import subprocess
import threading

from further.kafka_tools_test import run
from harness.broker import TIMEOUT_S
from harness.kafka import batch
from harness.queues import ack, configure, seen, take
from harness.waiting import until
from interop.clients import DRIVERS, JAVA, jars


def test_a_share_consumer_beside_http_and_through_a_kill(broker):
    run(broker, "client-metrics --alter --name s --metrics * --interval 500 --match client_id=w.*")
    client, address = broker.client(), broker.door("kafka")
    client.create_topic("jobs", 2)
    configure(broker, delivery_count_limit=5)
    client.produce("jobs", "held")
    held = take(client, lease_ms=3600000)
    client.produce("jobs", "accept", "release", "reject", "renew")
    with subprocess.Popen([*JAVA, "-cp", f"{jars()}/*", DRIVERS / "java" / "Worker.java", address],
                          stdout=subprocess.PIPE, text=True) as worker:
        limit = threading.Timer(3 * TIMEOUT_S, worker.kill)
        limit.start()
        try:
            assert sorted(worker.stdout.readline().strip() for _ in range(9)) == [
                "accept 1", "reject 1", *(f"release {n}" for n in range(1, 6)), *["renew 1"] * 2]
            assert re.search(r"worker +2 +jobs:0,1",
                             run(broker, "share-groups --group workers --describe --members"))
            until(lambda: re.search(rb'kafka_client_consumer_share\w+\{client_id="worker"',
                                    client.get("/metrics").body), "the worker's metrics")
            broker.kill9()
            broker.start("--bind-kafka", address)
            ack(broker.client(), held, "release")
            assert worker.stdout.readline() == "held 2\n"
            broker.client().produce("jobs", "end")
            assert (worker.stdout.read(), worker.wait()) == ("end 1\n", 0)
        finally:
            limit.cancel()
            worker.kill()
    assert broker.client().get("/groups/workers").json["lag"] == 0


def test_the_tools(broker, client):
    client.create_topic("jobs")
    client.produce("jobs", "a", "b")
    configure(broker, auto_offset_reset="earliest")
    read = "console-share-consumer --topic jobs --group workers --max-messages 2"
    assert run(broker, read).split()[-2:] == ["a", "b"]
    client.produce("jobs", "c")
    group = "share-groups --group workers"
    assert re.search(r"workers +jobs +0 +2 +1", run(broker, f"{group} --describe"))
    run(broker, f"{group} --reset-offsets --topic jobs --to-earliest --execute")
    assert seen(take(client, 1)) == [("a", 1)]


def test_java_reads_slices_of_plain_and_compressed_batches(broker, client):
    client.create_topic("jobs")
    configure(broker, auto_offset_reset="earliest")
    values = [random.randbytes(20).hex() for _ in range(2400)]
    broker.kafka().produce("jobs", batch(*values[:1200]))
    broker.kafka().produce("jobs", batch(*values[1200:], attributes=1))
    read = "console-share-consumer --topic jobs --group workers --max-messages 2400"
    assert run(broker, read).split()[-2400:] == values
