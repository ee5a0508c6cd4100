# SPDX-License-Identifier: Apache-2.0
"""Sends every route and Kafka API to a broker at its limits, and looks for long turns.

Turns are measured in CPU time, so other processes matter little. A request with 200,000 entries
takes about as long as the 100 ms at which a turn is logged, so the test allows twice that. A build
with test hooks is not optimised, and gets three times as much again.
"""
import pytest

from harness import sweep
from harness.access import log_in
from harness.broker import has_test_hooks, is_sanitized

# Their entries are processed one after another, in short turns, but for many minutes.
ENDLESS = ("WriteTxnMarkers", "DeleteTopics")


@pytest.mark.manual
@pytest.mark.skipif(is_sanitized(), reason="sanitizers multiply the CPU time")
def test_no_request_holds_up_an_event_loop(make_broker):
    broker = make_broker(*sweep.OPTIONS)
    secret = sweep.fill(broker)

    def send_routes(deletes):
        for method, path, body in sweep.http_requests():
            if (method == "DELETE") == deletes and broker.client(key=secret).request(
                    method, path, body).status == 403:
                broker.admin().request(method, path, body)

    send_routes(deletes=False)
    for api, version, _, make in sweep.kafka_requests(broker.kafka()):
        if api not in ENDLESS:
            sweep.send_largest(lambda: log_in(broker.kafka(), secret), api, version, make)
    send_routes(deletes=True)
    limit_ms = 600 if has_test_hooks() else 200
    assert not [(line["operation"], line["cpu_ms"]) for line in broker.events("long-turn")
                if line["operation"] != "background" and line["cpu_ms"] >= limit_ms]
