# SPDX-License-Identifier: Apache-2.0
"""How each client's producer goes on after write caching has lost its acknowledged records.
docs/reference/guarantees.md has the table that this test confirms."""
import contextlib
import itertools
import subprocess
import threading

import pytest

from harness.waiting import attempts, until
from interop.clients import FED, TRICKLING, driver

INTERVAL_MS = 20
PATIENCE_S = 240  # On a busy machine, a JVM takes a minute to start.
LATER_SENDS = 40
REACTIONS = dict.fromkeys(TRICKLING, "goes on") | {
    "kafka-python": "fails some sends", "aiokafka, idempotent": "fails all sends",
    "confluent-kafka, idempotent": "exits"}


class Trickle:
    def __init__(self, name, broker, output):
        self.output = output
        name, _, variant = name.partition(", ")
        action = "trickle-idempotently" if variant else "trickle"
        with output.open("w") as file:
            self.process = subprocess.Popen(
                [*driver(name), broker.door("kafka"), action, "t", str(INTERVAL_MS)],
                stdin=subprocess.PIPE, stdout=file, text=True)
        self.closing = threading.Event()
        self.counter = threading.Thread(target=self.count if name in FED else None)
        self.counter.start()

    def count(self):
        numbers = itertools.count()
        while not self.closing.wait(INTERVAL_MS / 1000) and self.process.poll() is None:
            with contextlib.suppress(BrokenPipeError):
                print(next(numbers), file=self.process.stdin, flush=True)

    def close(self):
        self.closing.set()
        self.process.kill()
        self.counter.join()
        self.process.wait()

    def results(self):
        lines = self.output.read_text().split("\n")[:-1]
        return {int(number): result for number, result in (line.split(" ", 1) for line in lines)}

    def sent(self):
        return {number for number, result in self.results().items() if result == "sent"}

    def await_results(self, count):
        count += len(self.results())
        until(lambda: len(self.results()) >= count, self.output.read_text, PATIENCE_S)

    def reaction(self, last_lost):
        """Returns None until enough later sends have ended."""
        if self.process.poll() is not None:
            return "exits"
        later = [result for number, result in sorted(self.results().items()) if number > last_lost]
        if len(later) < LATER_SENDS:
            return None
        if all("OutOfOrderSequenceNumber" in result for result in later[-LATER_SENDS:]):
            return "fails all sends"
        if later[-1] != "sent":
            return None
        return "goes on" if {*later} == {"sent"} else "fails some sends"


@pytest.mark.hooks
@pytest.mark.parametrize("name", REACTIONS)
def test_a_producer_after_a_loss(request, make_broker, make_cluster, data_root, name):
    def stored():
        return [*map(int, broker.client().values("t"))]

    switch = data_root / "stalled"
    broker = make_broker("--bind-kafka", make_cluster(0).reserve_address(),
                         environment={"ESKER_FAULTS": f"write:@{switch}:stall:*/journal/*"})
    broker.client().create_topic("t", write_caching=True)
    producer = Trickle(name, broker, data_root / "results")
    request.addfinalizer(producer.close)
    for _ in attempts("a loss", PATIENCE_S):
        producer.await_results(5)
        assert stored()  # The broker has flushed a batch, and so will remember the producer.
        switch.touch()
        broker.wait_for_event("fault-injected")
        producer.closing.wait(0.3)  # The loss is checked below, and tried again if there is none.
        broker.kill9()
        switch.unlink()
        sent = producer.sent()
        broker.start()
        if lost := sent - {*stored()}:
            break
    until(lambda: producer.reaction(max(lost)) == REACTIONS[name], producer.output.read_text,
          PATIENCE_S)
    assert not lost & {*stored()}
