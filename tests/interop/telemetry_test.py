# SPDX-License-Identifier: Apache-2.0
"""What confluent-kafka logs about its telemetry."""
import subprocess

import pytest

from interop.clients import python

# Logs until the client has handled the response to GetTelemetrySubscriptions.
PROGRAM = """
import sys, confluent_kafka
producer = confluent_kafka.Producer({"bootstrap.servers": sys.argv[1], "debug": "telemetry"})
producer.list_topics(timeout=60)
producer.poll(60)
"""


@pytest.mark.parametrize("interval, gets_id", [("0s", False), ("10m", True)])
def test_the_client_announces_an_id_only_if_it_has_metrics_to_push(make_broker, interval, gets_id):
    broker = make_broker("--client-metrics-interval", interval)
    command = [*python("")[:-1], "-c", PROGRAM, broker.door("kafka")]
    log = ""
    with subprocess.Popen(command, stderr=subprocess.PIPE, text=True) as client:
        for line in client.stderr:
            log += line
            if "Handled GetTelemetrySubscriptions" in line:
                client.kill()
    assert "Handled GetTelemetrySubscriptions" in log
    assert ("instance id changed" in log) == gets_id, log
