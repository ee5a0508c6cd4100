# SPDX-License-Identifier: Apache-2.0
"""Staged incidents, for the tests of esk status and of the console's overview."""
import dataclasses
import shutil
import subprocess
from collections.abc import Callable
from typing import Any

import pytest

from harness import bucket, small_disks
from harness.broker import TIMEOUT_S, esk_binary
from harness.certificates import Authority
from harness.transactions import Producer
from harness.waiting import until

N2, N3 = r"n2 \(node 3\)", r"n3 \(node 2\)"
TIME = r"\d+ (ms|seconds|minutes)"
Fixture = Callable[[str], Any]


@dataclasses.dataclass
class Incident:
    """The three texts are patterns. `repair` does what the remedy, which it gets, advises."""
    broker: Any
    cause: str
    effect: str
    remedy: str
    repair: Callable[[str], object]
    works: Callable[[], object]
    traffic: Callable[[], object] = lambda: None


def named_cluster(make_cluster: Any, **of_n3: Any) -> Any:
    """The names disagree with the ids: n3 is node 2."""
    cluster = make_cluster(0)
    for name in "n1", "n3", "n2":
        cluster.add("--node-name", name, **(of_n3 if name == "n3" else {}))
    cluster.settle()
    for topic in "orders", "invoices", "clicks", "audit":
        cluster[1].client().create_topic(topic)
    return cluster.settle()


def writer(broker: Any) -> Callable[[], bool]:
    client, body = broker.client(), {"records": [{"value": "v"}]}
    return lambda: bool(client.post("/topics/orders/produce", body).status == 200)


def dead_node(fixture: Fixture) -> Incident:
    cluster = named_cluster(fixture("make_cluster"))
    cluster[2].kill9()
    return Incident(cluster[1], f"{N3} has not answered for {TIME}",
                    "All 4 topics accept writes with fewer replicas", "Start it, and stop no other",
                    lambda _: cluster[2].start(), writer(cluster[1]))


def two_dead_nodes(fixture: Fixture) -> Incident:
    cluster = named_cluster(fixture("make_cluster"))
    cluster[2].kill9()
    cluster[3].kill9()

    def repair(_: str) -> None:
        cluster[3].start()
        until(writer(cluster[1]))
        cluster[2].start()

    return Incident(cluster[1], f"{N3} and {N2} have not answered for {TIME}",
                    r"All 4 topics refuse writes\. Groups cannot commit",
                    "Start either node; if they are lost, see docs/guides/recovery.md",
                    repair, writer(cluster[1]))


def full_disk(fixture: Fixture) -> Incident:
    disk = fixture("make_disk")(128)
    disk.take(64 * small_disks.MIB)
    broker = fixture("make_broker")(data_dir=disk.data_dir)
    client = broker.client()
    client.create_topic("orders")
    client.create_topic("clicks")
    small_disks.write_until(client, "clicks", 507)
    return Incident(broker, "The disk of the broker is full",
                    "The topics orders and clicks refuse writes", "Enlarge .*esk topic delete",
                    lambda _: broker.esk("topic", "delete", "clicks"), writer(broker),
                    lambda: small_disks.write(client, "clicks", quarters=4))


def slow_disk(fixture: Fixture) -> Incident:
    switch = fixture("data_root") / "slow"
    rules = {"ESKER_FAULTS": f"write:@{switch}:slow;sync:@{switch}:slow"}
    cluster = named_cluster(fixture("make_cluster"), environment=rules)
    switch.touch()
    return Incident(cluster[1], f"{N3} has a far slower disk", "Other nodes take over",
                    "Stop other programs that load the disk", lambda _: switch.unlink(),
                    writer(cluster[1]), writer(cluster[1]))


def slow_disk_of_a_single_broker(fixture: Fixture) -> Incident:
    switch = fixture("data_root") / "slow"
    broker = fixture("make_broker")(environment={"ESKER_FAULTS": f"write:@{switch}:slow"})
    broker.client().create_topic("orders")
    switch.touch()
    return Incident(broker, f"The disk of the broker is slow: a flush takes {TIME}", "Every write",
                    "Stop other programs", lambda _: switch.unlink(), writer(broker),
                    writer(broker))


def expired_certificate(fixture: Fixture) -> Incident:
    authority = Authority(fixture("data_root") / "certificates")
    old = authority.expired_server()
    address = fixture("make_cluster")(0).reserve_address()
    broker = fixture("make_broker")("--listener", f"name=outside,protocol=http,bind={address},"
                                    f"tls-cert={old.certificate},tls-key={old.key}")

    def over_tls() -> subprocess.CompletedProcess[str]:
        return subprocess.run(
            [esk_binary(), "--server", f"https://{address}", "--ca", authority.certificate,
             "status"], capture_output=True, text=True, timeout=TIMEOUT_S, check=False)

    def repair(_: str) -> None:
        refusal = over_tls().stderr
        assert "expired" in refusal and "cannot connect. Replace the broker's cert" in refusal
        new = authority.server()
        shutil.copy(new.key, old.key)
        shutil.copy(new.certificate, old.certificate)

    return Incident(broker, "A TLS certificate of the broker has expired",
                    "Clients that verify it cannot connect", "Replace the file", repair,
                    lambda: over_tls().returncode == 0)


def paste_command(broker: Any, remedy: str) -> str:
    """Runs the remedy's first command in a shell."""
    script = 'esk() { "$PROGRAM" "$@"; }; ' + remedy.split("`")[1]
    return subprocess.run(["/bin/sh", "-c", script], stdin=subprocess.DEVNULL, text=True,
                          env={"PROGRAM": str(esk_binary()), "ESK_SERVER": broker.url},
                          stdout=subprocess.PIPE, timeout=TIMEOUT_S, check=True).stdout


def commit(client: Any, group: str, offset: int) -> None:
    body = {"topic": "orders", "partition": 0, "offset": offset}
    assert client.post(f"/groups/{group}/commit", body).status == 200


def stuck_consumer(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    client.create_topic("orders")
    client.produce("orders", "a", "b", "c")
    commit(client, "billing", 1)
    commit(client, "finished", 3)

    def repair(remedy: str) -> None:
        assert "orders" in paste_command(broker, remedy)
        broker.esk("group", "seek", "billing", "2")

    # After the seek the group still lags, but it has advanced.
    return Incident(broker, r"The group billing has stopped advancing\.$",
                    f"Records in partition 0 of orders have waited for it for {TIME}",
                    "Start or restart its consumers.*esk group seek", repair,
                    lambda: client.get("/groups/billing").json["lag"] == 1)


def hanging_transaction(fixture: Fixture) -> Incident:
    broker, client = fixture("broker"), fixture("client")
    client.create_topic("orders")
    Producer(broker.kafka(), "Ann's job").send("orders", "open")
    client.produce("orders", "behind")
    commit(client, "blocked", 0)  # It waits for the transaction, and is no second problem.

    def works() -> bool:
        commit(client, "blocked", 3)
        return bool(client.values("orders") == ["behind"])

    return Incident(broker, f"The transaction Ann's job has been open for {TIME}",
                    "Consumers of orders that read only committed", "Restart .*esk txn abort",
                    lambda remedy: paste_command(broker, remedy), works)


def unreachable_object_store(fixture: Fixture) -> Incident:
    store = bucket.Bucket()
    fixture("request").addfinalizer(store.__exit__)
    broker = fixture("make_broker")(*store.options, *bucket.QUICK, environment=store.environment)
    client = broker.client()
    client.create_topic("t", **bucket.COLD)
    broker.wait_for_event("tier-claimed")
    store.behave = lambda _: None
    bucket.fill(client, 0, 12)
    return Incident(broker, r"The broker cannot use the object store: .+",
                    "Tiered topics keep new segments on the local disk", "Restore access",
                    lambda _: setattr(store, "behave", store.honestly),
                    lambda: bucket.objects(client))


INCIDENTS = [dead_node, two_dead_nodes, pytest.param(full_disk, marks=pytest.mark.root),
             pytest.param(slow_disk, marks=pytest.mark.hooks),
             pytest.param(slow_disk_of_a_single_broker, marks=pytest.mark.hooks),
             expired_certificate, stuck_consumer, hanging_transaction, unreachable_object_store]
