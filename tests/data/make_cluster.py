# SPDX-License-Identifier: Apache-2.0
"""Makes the stored cluster of tests/data/VERSION/ (see stored_cluster.py).

usage: make_cluster.py VERSION ESKER ESK, with the programs of the release whose formats are kept.
An archive that exists is never made again.
"""
import os
import pathlib
import sys
import tempfile
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

from data.make_folder import AVRO, FOREVER_MS, call, numbered, pack, produce
from data.stored import ask
from data.stored_cluster import StoredCluster, addresses_reserved, start_nodes
from harness import Broker, HttpClient
from harness.bucket import COLD, figures, fill, objects
from harness.cluster import Cluster
from harness.kafka import batch
from harness.losses import wait_until_remembered
from harness.plans import accept_loss
from harness.queues import ack, take
from harness.transactions import Producer
from harness.waiting import until

TOPICS: dict[str, tuple[int, dict[str, Any]]] = {
    "orders": (3, {}),
    "latest": (1, {"cleanup_policy": "compact", "segment_bytes": 4096,
                   "tombstone_retention_ms": FOREVER_MS}),
    "cold": (1, COLD),
    "jobs": (1, {}),
    "payments": (1, {}),
    "lost": (1, {"segment_bytes": 4096}),
}


def write_over_http(client: HttpClient) -> None:
    for name, (partitions, config) in TOPICS.items():
        call(client, "POST", "/topics", {"name": name, "partitions": partitions,
                                         "config": {"retention_ms": None, **config}})
    produce(client, "orders", [{"key": f"user-{i}", "value": f"Grüße {i}", "headers": {"n": str(i)}}
                               for i in range(30)])
    produce(client, "orders", [{"value": "x" * 300000, "partition": 2}])
    produce(client, "orders", numbered(0, 10), producer_id="checkout")
    for i in range(40):
        produce(client, "latest", [{"key": f"key-{i % 7}", "value": f"{i} " + "v" * 400}])
    produce(client, "latest", [{"key": "key-1", "value": None}])
    call(client, "POST", "/groups/billing/commit", {"topic": "orders", "partition": 0, "offset": 4})
    call(client, "POST", "/subjects/orders-value/versions", {"schema": AVRO[0]})
    produce(client, "jobs", [{"value": f"job {i}"} for i in range(6)])
    assert ack(client, take(client, 2)).status == 200
    fill(client, 0, 24, "cold")


def write_transactions(cluster: Any) -> None:
    """Requests go to the coordinator and the leader on one connection, so names are chosen whose
    coordinator leads the partition. The last transaction stays open."""
    leader = cluster.leader("payments")
    kafka = leader.kafka()

    def coordinated_here(prefix: str, key_type: int) -> str:
        return next(name for name in (f"{prefix}-{n}" for n in range(100)) if kafka.call(
            "FindCoordinator", 3, Key=name, KeyType=key_type)["NodeId"] == leader.node)

    producer = Producer(kafka, coordinated_here("closed", 1))
    producer.run(True, "payments", b"committed 1")
    producer.run(False, "payments", b"aborted")
    assert producer.send_offset(coordinated_here("transactional", 0), "orders", 7) == 0
    producer.run(True, "payments", b"committed 2")
    assert Producer(kafka, coordinated_here("open", 1)).send("payments", b"open") == 0


def accept_a_loss(cluster: Any) -> None:
    """Both followers of `lost` lose a segment, so its last record follows a gap."""
    for number in range(12):
        cluster[1].client().produce("lost", f"{number:01000}")
    leader = cluster.settle().leader("lost")
    followers = [broker for broker in cluster if broker is not leader]
    group = f"{cluster.replicas('lost')[leader.node]['group_id']:016x}"
    cluster.until(lambda: all(row["applied_index"] > 12
                              for row in cluster.replicas("lost").values()))
    for broker in followers:
        wait_until_remembered(cluster, broker, leader)
    for broker in followers:
        assert broker.stop() == 0
        segment = sorted(broker.data_dir.glob(f"groups/{group}/*.segment"))[1]
        segment.with_suffix(".index").unlink()
        segment.unlink()
    for broker in followers:
        broker.start(ready=False)
    for broker in followers:
        broker.wait_ready()
        broker.wait_for_event("replica-lost")
    accept_loss(leader, "lost", "0")
    leader.wait_for_event("loss-accepted")
    leader.client().produce("lost", "after the gap")
    cluster.settle()


def paths_of(client: HttpClient) -> list[str]:
    paths = ["/subjects", "/schemas/ids/1"]
    for name, (partitions, _) in TOPICS.items():
        paths.append(f"/topics/{name}/config")
        paths += [f"/topics/{name}/consume?partition={number}&offset=0&max_records=10000"
                  for number in range(partitions) if name not in ("cold", "payments")]
    return paths + [f"/groups/{group['group']}/offsets" for group in client.get("/groups").json[
        "groups"] if group["group"] != "workers"]


def kill_together(cluster: Any) -> None:
    for broker in cluster:
        broker.process.kill()
    for broker in cluster:
        broker.wait_exit()


def make(stored: StoredCluster, cluster: Any, folder: pathlib.Path) -> None:
    client = start_nodes(cluster, folder)[1].client()
    write_over_http(client)
    accept_a_loss(cluster)
    cluster.settle()
    for broker in cluster:  # a clean stop moves the records from the journals to segments
        broker.restart()
        cluster.settle()
    client = cluster[1].client()
    assert call(client, "POST", "/admin/run-compaction")["records_removed"] > 0
    until(lambda: [row["end_offset"] for row in objects(client, "cold")][-1:] == [19])
    until(lambda: call(client, "POST", "/admin/run-retention")
          and figures(client, "cold").get("local_start_offset") == 20)
    kafka = cluster.leader("orders", 1).kafka()
    producer = kafka.call("InitProducerId", 1, TransactionalId=None)["ProducerId"]
    data = batch(b"idempotent", producer_id=producer, epoch=0, sequence=0)
    written = kafka.produce("orders", data, 1)
    assert written["ErrorCode"] == 0
    write_transactions(cluster)
    cluster.until(lambda: all(  # node 1, whose backup is taken, has applied everything
        row["applied_index"] == row["last_index"]
        for broker in cluster for row in cluster.get(broker, "/raft")["partitions"]))
    cluster[1].esk("backup", str(folder / "backup"))
    cluster[1].esk("topic", "export", "orders", str(folder / "export"))
    answers = {path: ask(client, path) for path in paths_of(client)}
    kill_together(cluster)
    pack(folder, stored.archive)
    stored.save({"answers": answers, "producer": {"id": producer, "offset": written["BaseOffset"]}})


def main(usage: str, kind: Any, make: Any) -> int:
    if len(sys.argv) != 4:
        print(usage, file=sys.stderr)
        return 2
    stored = kind(pathlib.Path(__file__).resolve().parent / sys.argv[1])
    if stored.archive.exists():
        print(f"{stored.archive} exists and stays as it is", file=sys.stderr)
        return 1
    os.environ["ESKER_BINARY"], os.environ["ESK_BINARY"] = sys.argv[2:]
    brokers: list[Broker] = []

    def make_broker(*options: str, data_dir: pathlib.Path, start: bool) -> Broker:
        brokers.append(Broker(data_dir, *options))
        return brokers[-1].start() if start else brokers[-1]

    with tempfile.TemporaryDirectory() as place, addresses_reserved():
        folder = pathlib.Path(place) / "packed"
        (folder / "store").mkdir(parents=True)
        try:
            make(stored, Cluster(make_broker, pathlib.Path(place)), folder)
        finally:
            for broker in brokers:
                if broker.running:
                    broker.kill9()
    print(f"{stored.archive}: {stored.archive.stat().st_size} bytes")
    return 0


if __name__ == "__main__":
    sys.exit(main(__doc__, StoredCluster, make))
