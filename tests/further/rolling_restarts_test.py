# SPDX-License-Identifier: Apache-2.0
"""Rolling restarts by the manual, with the default delays, under six clients with their default
retries. The test spends eight minutes in those delays, and needs little CPU."""
import subprocess

from harness.waiting import until
from interop.clients import TRICKLING, driver

ROUNDS, PARTITIONS, INTERVAL_MS = 10, 6, 100
PATIENCE_S = 240  # On a busy machine, a JVM takes a minute to start.


def results(output):
    """Maps each number whose send has ended to "sent" or an error."""
    lines = output.read_text().split("\n")[:-1]
    return {int(number): result for number, result in (line.split(" ", 1) for line in lines)}


def await_sends(outputs):
    """Waits until all sends so far have ended, and some more, and checks that none has failed."""
    counts = {output: max(results(output), default=0) + PARTITIONS for output in outputs}
    for output, count in counts.items():
        until(lambda output=output, count=count: results(output).keys() >= set(range(count)),
              f"the sends of {output.name}", PATIENCE_S)
        assert set(results(output).values()) == {"sent"}, output.name


def stored_numbers(cluster, topic):
    client = cluster[1].client()
    return {int(value) for partition in range(PARTITIONS)
            for value in client.values(topic, partition)}


def test_no_client_sees_a_failed_send(make_cluster, data_root, monkeypatch, request):
    commands = {name: driver(name) for name in TRICKLING}
    monkeypatch.delenv("ESKER_LEAD_DELAY")
    monkeypatch.delenv("ESKER_STOP_DELAY")
    cluster = make_cluster(3)
    addresses = ",".join(broker.door("kafka") for broker in cluster)
    outputs, clients = [data_root / name for name in commands], []
    for output in outputs:
        cluster[1].client().create_topic(output.name, PARTITIONS)
        with output.open("w") as file:
            clients.append(subprocess.Popen(
                [*commands[output.name], addresses, "trickle", output.name, str(INTERVAL_MS)],
                stdout=file))
        request.addfinalizer(clients[-1].wait)
        request.addfinalizer(clients[-1].kill)
    await_sends(outputs)

    for _ in range(ROUNDS):
        for broker in cluster:
            assert broker.esk("cluster", "may-stop", "--wait").returncode == 0
            assert broker.restart().esk("cluster", "ready", "--wait").returncode == 0
        await_sends(outputs)
    cluster.settle()
    await_sends(outputs)

    for client in clients:
        client.kill()
    for output in outputs:
        sent = results(output)
        assert sent.keys() <= stored_numbers(cluster, output.name), output.name
        print(f"{output.name}: {len(sent)} sends")
