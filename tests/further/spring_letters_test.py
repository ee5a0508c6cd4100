# SPDX-License-Identifier: Apache-2.0
"""Spring's retry topics, with a dead letter that esk sends back."""
import subprocess

from harness.registries import required
from harness.waiting import attempts
from interop.clients import DRIVERS, JAVA, jars


def test_a_letter_without_its_failure_headers_is_retried(make_broker, tmp_path):
    path = f"{tmp_path}:{jars('spring')}/*"
    subprocess.run([required("javac"), "-J-XX:TieredStopAtLevel=1", "-proc:none", "-cp", path,
                    "-d", tmp_path, DRIVERS / "spring" / "Flaky.java"], check=True)
    broker = make_broker("--group-initial-delay", "0ms")
    client = broker.client()
    for topic in "orders", "orders-retry", "orders-dlt", "done":
        client.create_topic(topic)
    client.produce("orders", "order")

    def await_counts(total):
        for _ in attempts(timeout_s=300):
            counts = [len(client.consume(topic, encoding="base64")["records"])
                      for topic in ("orders-dlt", "done")]
            if sum(counts) >= total:
                return counts
            assert program.poll() is None

    with subprocess.Popen([*JAVA, "-cp", path, "Flaky", broker.door("kafka")]) as program:
        try:
            assert await_counts(1) == [1, 0]
            broker.esk("produce", "orders", "--records", "--drop-failure-headers",
                       "--partition-header", "kafka_original-partition",
                       stdin=broker.esk("consume", "orders-dlt", "--json", "-e", "base64").stdout)
            assert await_counts(2) == [1, 1]
        finally:
            program.kill()
    assert [each.get("headers") for each in client.consume("orders")["records"]] == [None, None]
