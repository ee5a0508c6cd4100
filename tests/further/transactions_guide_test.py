# SPDX-License-Identifier: Apache-2.0
"""Runs the consume-transform-produce loop of docs/guides/transactions.md through its errors."""
import json
import re
import signal
import subprocess

import pytest

from harness.guides import GUIDES
from harness.waiting import TIMEOUT_S, until
from interop.clients import python

PAGE = (GUIDES / "transactions.md").read_text("utf-8")
PROGRAM = re.search(r"(?s)## Consume, transform and produce.*?```python\n(.*?)```", PAGE)[1]

# The first commit succeeds, but reports a timeout, as if its response were late.
LATE_RESPONSE = """
import sys, confluent_kafka as kafka
class Producer(kafka.Producer):
    calls = 0
    def commit_transaction(self, *timeout):
        self.calls += 1
        if self.calls != 2:
            super().commit_transaction(*timeout)
        if self.calls == 1:
            error = kafka.KafkaError(kafka.KafkaError._TIMED_OUT, retriable=True)
            raise kafka.KafkaException(error)
kafka.Producer = Producer
"""

# Each commit begins only on SIGUSR1.
HELD_COMMIT = """
import signal, sys, confluent_kafka as kafka
signal.pthread_sigmask(signal.SIG_BLOCK, [signal.SIGUSR1])
class Producer(kafka.Producer):
    def commit_transaction(self, *timeout):
        print("committing", file=sys.stderr)
        signal.sigwait([signal.SIGUSR1])
        super().commit_transaction(*timeout)
kafka.Producer = Producer
"""


@pytest.fixture
def launch(tmp_path, request):
    def start(brokers, name="billing-1", program=PROGRAM):
        script, log = tmp_path / f"{name}.py", tmp_path / f"{name}.log"
        addresses = ",".join(broker.door("kafka") for broker in brokers)
        script.write_text(program.replace("localhost:9092", addresses))
        with log.open("w") as file:
            process = subprocess.Popen([*python(script), name], stderr=file)
        request.addfinalizer(lambda: (process.kill(), process.wait(), print(log.read_text())))
        process.log = log.read_text
        return process

    return start


def create_topics(client, **invoice_settings):
    client.create_topic("orders", 2)
    client.create_topic("invoices", **invoice_settings)


def order(number, partition):
    return {"partition": partition, "value": json.dumps({"id": number, "price": 20, "count": 3})}


def place_orders(client, numbers):
    client.produce("orders", *[order(number, number % 2) for number in numbers])


def expect_invoices(client, count):
    ends = {"offsets": {"orders": {"0": count // 2, "1": count // 2}}}
    until(lambda: client.get("/groups/billing/offsets").json == ends, "the group's commits")
    expected = sorted(json.dumps({"order": number, "due": 60}) for number in range(count))
    until(lambda: sorted(client.values("invoices")) == expected, lambda: client.values("invoices"))


def test_aborts_and_a_rebalance_neither_skip_nor_repeat_an_order(broker, client, launch):
    create_topics(client, max_message_bytes=70)
    place_orders(client, range(10))
    for name in "billing-1", "billing-2":  # The second takes over orders that the first has read.
        process = launch([broker], name)
        until(lambda process=process: "aborted:" in process.log(), process.log)
    broker.esk("topic", "config", "invoices", "max_message_bytes=1MiB")
    place_orders(client, range(10, 300))
    expect_invoices(client, 300)


def test_a_lasting_refusal_ends_the_program(broker, client, launch):
    create_topics(client, max_message_bytes=70)
    place_orders(client, range(2))
    process = launch([broker], program=PROGRAM.replace("< 60", "< 2"))
    assert process.wait(TIMEOUT_S) == 1 and "giving up" in process.log()


def test_a_commit_that_times_out_is_not_aborted(broker, client, launch):
    create_topics(client)
    launch([broker], program=LATE_RESPONSE + PROGRAM)
    for count in 10, 20:
        place_orders(client, range(count - 10, count))
        expect_invoices(client, count)


@pytest.mark.parametrize("is_broker_down", [False, True])
def test_ctrl_c_ends_the_program_after_its_transaction(broker, client, launch, is_broker_down):
    create_topics(client)
    place_orders(client, [0])
    process = launch([broker], program=HELD_COMMIT + PROGRAM)
    until(lambda: "committing" in process.log(), process.log)
    if is_broker_down:
        broker.kill9()
    process.send_signal(signal.SIGINT)
    process.send_signal(signal.SIGUSR1)
    if is_broker_down:
        assert process.wait(TIMEOUT_S) == 1 and "does not respond" in process.log()
    else:
        assert process.wait(TIMEOUT_S) == 0
        until(lambda: client.values("invoices") == ['{"order": 0, "due": 60}'], "the invoice")


def test_a_bad_order_is_followed_by_a_flush_and_an_abort(broker, client, launch):
    create_topics(client)
    client.produce("orders", order(17, 0), {"partition": 0, "value": "no JSON"})
    process = launch([broker])
    assert process.wait(TIMEOUT_S) == 1 and "JSONDecodeError" in process.log()
    # Without the flush, the abort would have dropped this invoice in the client.
    [aborted] = client.consume("invoices", isolation="read_uncommitted")["records"]
    assert f"`{aborted['value']}`" in PAGE
    client.produce("invoices", "later")
    assert client.values("invoices") == ["later"]


def test_a_fenced_program_exits_and_its_successor_continues(broker, client, launch):
    create_topics(client)
    process = launch([broker])
    place_orders(client, range(10))
    expect_invoices(client, 10)
    broker.kafka().call("InitProducerId", 5, TransactionalId="billing-1",
                        TransactionTimeoutMs=60000)
    place_orders(client, range(10, 20))
    assert process.wait(TIMEOUT_S) == 1 and "fenced" in process.log()
    launch([broker])
    expect_invoices(client, 20)


def test_the_program_outlasts_the_crash_of_each_node(cluster, launch):
    create_topics(cluster[1].client())
    launch(cluster)
    place_orders(cluster[1].client(), range(500))
    expect_invoices(cluster[1].client(), 500)
    for number, node in enumerate(cluster, 1):
        place_orders(node.client(), range(500 * number, 500 * (number + 1)))
        node.kill9()
        node.start()
        cluster.settle()
    expect_invoices(cluster[1].client(), 2000)
