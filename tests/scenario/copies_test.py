# SPDX-License-Identifier: Apache-2.0
"""The backup guide's procedures for snapshots, a move and a rehearsal, and the mistakes around
them. Where a broker names a remedy, the test takes its command from that message."""
import os
import re
import shutil

import pytest

from harness import damage, mirrors
from harness.bucket import COLD, QUICK, fill, freeze, status, value
from harness.copies import SMALL, advised, await_waiting, cluster_id, elsewhere, kill_all, snapshot
from harness.founding import listed_nodes, members, start_together
from harness.kafka_errors import Errors
from harness.losses import wait_until_remembered
from harness.recovery import GAP, contents, ranges, recover
from harness.restores import rejoin, restore
from harness.transactions import Producer, committed_values
from harness.waiting import until

REHEARSAL = ["--declare-copy", "rehearsal:monday"]


def found(make_cluster, size=3, *options):
    """Returns a cluster and its brokers. Each has the only replica of a partition of `single`."""
    cluster = make_cluster(0, *SMALL, *options)
    brokers = listed_nodes(cluster, size)
    client = start_together(cluster, brokers)[1].client()
    client.create_topic("orders", size)
    client.create_topic("single", size, replicas=1)
    write(cluster.settle(), "first")
    return cluster, brokers


def write(cluster, text, topics=("orders", "single")):
    client = cluster.running[0].client()
    for topic in topics:
        client.produce(topic, *({"value": text, "partition": n} for n in range(len(cluster.nodes))))


def read(cluster, topic):
    client = cluster.running[0].client()
    return [client.values(topic, n) for n in range(len(cluster.nodes))]


def declare(cluster, brokers, option):
    kill_all(cluster, brokers)
    for broker in brokers:
        broker.options += option
    return start_together(cluster, brokers)


def lose_after_snapshots(cluster, brokers):
    """Takes the snapshots in turn, with writes in between, and gives each broker its own."""
    volumes = []
    for number, broker in enumerate(brokers):
        volumes.append(snapshot(broker))
        counter = damage.counters(broker)[0]
        write(cluster.settle(), f"after-{number}")
        for witness in brokers[number + 1:]:
            # Only a higher counter reveals that the snapshot is older, and it rises with a delay.
            until(lambda b=broker, before=counter: damage.counters(b)[0] > before)
            wait_until_remembered(cluster, broker, witness)
    kill_all(cluster, brokers)
    for broker, volume in zip(brokers, volumes, strict=True):
        broker.data_dir = volume


def expect_all_volumes_used(cluster):
    written = ["first", *(f"after-{n}" for n in range(len(cluster.nodes) - 1))]
    assert sorted(read(cluster, "single")) == [written[:n + 1] for n in range(len(written))]
    for values in read(cluster, "orders"):
        assert len(values) >= 2 and values == written[:len(values)]


@pytest.mark.parametrize("size", [3, pytest.param(5, marks=pytest.mark.slow)])
def test_snapshots_of_different_moments_restore_a_cluster_once(make_cluster, size):
    cluster, brokers = found(make_cluster, size)
    client, old_id = brokers[0].client(), cluster_id(brokers[0])
    client.create_topic("paid")
    commit = {"topic": "orders", "partition": 0, "offset": 1}
    assert client.post("/groups/g/commit", commit).status == 200
    commits = client.get("/groups/g/offsets").json
    producer = Producer(cluster.settle().leader("paid").kafka())
    producer.run(True, "paid", b"committed")
    assert producer.send("paid", b"open") == Errors.NONE
    lose_after_snapshots(cluster, brokers)

    restore(cluster, brokers)
    expect_all_volumes_used(cluster)
    client, new_id = brokers[0].client(), cluster_id(brokers[0])
    assert new_id != old_id
    assert client.get("/groups/g/offsets").json == commits
    offset = client.produce("paid", "new")[0]["offset"]
    assert GAP < offset < 2 * GAP
    assert all(row["term"] > 1000 for row in cluster.replicas("paid").values())
    kafka = cluster.leader("paid").kafka()
    assert committed_values(kafka, "paid") == ["committed", "new"]
    assert Producer(kafka, "other").id > producer.id + GAP // 2

    declare(cluster, brokers, [])
    assert cluster_id(brokers[0]) == new_id
    assert brokers[0].client().produce("paid", "later")[0]["offset"] == offset + 1
    expected = read(cluster, "orders")
    cluster[1].kill9()  # The other nodes have the same records as the recovered one.
    until(lambda: all(cluster.leader("orders", n) for n in range(size)))
    assert read(cluster, "orders") == expected


@pytest.mark.slow
@pytest.mark.parametrize("size", [3, 5])
def test_a_start_without_the_step_destroys_nothing_and_names_it(make_cluster, size):
    cluster, brokers = found(make_cluster, size)
    lose_after_snapshots(cluster, brokers)
    for _ in range(2):
        kill_all(cluster, brokers)
        for broker in reversed(brokers):
            broker.start(ready=False).wait_for_event("node")
        for broker in brokers:
            broker.wait_for_event("ready")
    for broker in brokers[0], brokers[-1]:
        said = until(lambda b=broker: "lost data" in (text := " ".join(
            b.esk("status", check=False).stdout.split())) and text)
        assert "accept-loss" not in said and "esker recover" in said
        assert "esker recover" in broker.esk("cluster", "accept-loss", check=False).stderr
    restore(cluster, brokers)
    expect_all_volumes_used(cluster)


@pytest.mark.slow
def test_a_missing_volume_is_never_accepted_silently(make_cluster):
    cluster, brokers = found(make_cluster)
    lose_after_snapshots(cluster, brokers)
    shutil.rmtree(brokers[0].data_dir)
    brokers[0].data_dir.mkdir()
    brokers[1].start("recover", brokers[0].data_dir, brokers[2].data_dir, ready=False)
    assert brokers[1].wait_exit() == 1 and "has no broker's data" in brokers[1].log_text()
    plan = restore(cluster, brokers)  # The empty directory gets the others' replicas.
    assert any("node 1 is no source" in note for note in plan["notes"])
    assert sorted(ranges(plan, "single", "lost", n) for n in range(3)) == [
        [(0, None)], [(2, None)], [(3, None)]]
    assert sorted(map(len, read(cluster, "single"))) == [0, 2, 3]


@pytest.mark.slow
def test_an_intact_replica_beats_a_newer_one_that_was_salvaged(make_cluster):
    cluster, brokers = found(make_cluster)
    damaged, client = brokers[2], brokers[0].client()
    client.create_topic("t", segment_bytes=4096)
    fill(client, 0, 12)
    group = cluster.settle().replicas("t")[damaged.node]["group_id"]
    volumes = [snapshot(broker) for broker in brokers[:2]]
    fill(client, 12, 13)
    cluster.settle()
    assert damaged.stop() == 0
    kill_all(cluster, brokers)
    shutil.rmtree(damaged.data_dir / "groups" / f"{group:016x}")
    damaged.start().wait_for_event("replica-damaged")
    assert damaged.stop() == 0
    brokers[0].data_dir, brokers[1].data_dir = volumes
    restore(cluster, brokers, into=2)
    assert brokers[0].client().values("t") == [value(n) for n in range(12)]


@pytest.mark.slow
@pytest.mark.hooks
def test_an_interrupted_restore_continues(make_cluster):
    cluster, brokers = found(make_cluster)
    large = [os.urandom(300_000).hex() for _ in range(9)]  # Several reads for one segment.
    brokers[0].client().create_topic("large", 3, replicas=1)
    for text in large:
        write(cluster, text, ["large"])
    lose_after_snapshots(cluster, brokers)
    first, sources = brokers[0], [broker.data_dir for broker in brokers[1:]]
    plan = first.plan(*sources)
    for fault in ("sync:3:EIO:*/collected.parts/*", "rename:3:EIO:*/declarations*",
                  "sync:1:EIO:*/journal/2-0/*", "rename:2:EIO:*/esker.meta*",
                  "remove:2:EIO:*/collected.parts/*"):
        first.environment = {"ESKER_FAULTS": fault}
        assert first.start("recover", *sources, "--apply", plan["id"], ready=False).wait_exit() == 1
        assert "Input/output error" in first.log_text(), fault
        first.environment = {}
        assert first.start(ready=False).wait_exit() == 1
        assert f"--apply {plan['id']}" in first.log_text()
    assert first.plan(*sources, "--apply", plan["id"])["applied"]
    expect_all_volumes_used(rejoin(cluster, brokers, first))
    assert read(cluster, "large") == [large] * 3


@pytest.mark.slow
@pytest.mark.root
def test_a_recovery_without_room_changes_nothing(make_disk, make_cluster):
    cluster, brokers = found(make_cluster)
    lose_after_snapshots(cluster, brokers)
    first, disk = brokers[-1], make_disk(400)
    first.data_dir = shutil.copytree(first.data_dir, disk.folder / "data")
    disk.take(shutil.disk_usage(disk.folder).free - 2**20)
    before = contents(first.data_dir)
    first.start("recover", *(broker.data_dir for broker in brokers[:-1]), ready=False)
    assert first.wait_exit() == 1 and contents(first.data_dir) == before
    lacking_mib = int(re.search(r"volume by at least (\d+) MiB", first.log_text())[1])
    taken = disk.folder / "taken"
    os.truncate(taken, taken.stat().st_size - lacking_mib * 2**20)
    restore(cluster, brokers, into=-1)
    expect_all_volumes_used(cluster)


@pytest.mark.slow
def test_a_declaration_on_one_node_of_a_running_cluster_changes_nothing(make_cluster):
    cluster, brokers = found(make_cluster)
    brokers[2].restart("--declare-copy", "move:monday", ready=False)
    await_waiting([brokers[2]], "start this node without the option")
    for text in "rehearsal:monday", "restore:monday":
        brokers[2].restart("--declare-copy", text, ready=False).allow_exit(1)
        assert brokers[2].wait_exit() == 1 and "esker recover" in brokers[2].log_text()
    brokers[2].start()
    assert read(cluster.settle(), "single") == [["first"]] * 3


def test_a_stopped_cluster_moves_to_new_addresses(make_cluster):
    original, old = found(make_cluster)
    old_id = cluster_id(old[0])
    for broker in old:
        assert broker.stop() == 0
    cluster, brokers = elsewhere(make_cluster, original, [broker.data_dir for broker in old])
    brokers[0].start(ready=False).wait_for_event("copy-undeclared")
    move = advised(brokers[0].log_text(), "move")
    declare(cluster, brokers, move)
    assert cluster_id(brokers[0]) == old_id
    assert [broker.node for broker in brokers] == [broker.node for broker in old]
    assert brokers[0].client().produce("orders", {"value": "new", "partition": 0})[0]["offset"] == 1
    assert read(cluster, "single") == [["first"]] * 3
    until(lambda: b"127.0.0.1" not in (brokers[0].data_dir / "declarations").read_bytes())

    # The forgotten value does not declare a later copy.
    _, (copy, _) = elsewhere(make_cluster, original, [snapshot(brokers[0]), None])
    copy.start(*move, ready=False).wait_for_event("copy-undeclared")


@pytest.mark.slow
def test_nodes_get_new_addresses_in_turn_with_aliases_in_join(make_cluster):
    cluster, brokers = found(make_cluster)
    for broker in brokers:
        aliases = [other.cluster_address.replace("127.0.0.1", "localhost")
                   for other in brokers if other is not broker]
        broker.options += ["--cluster-bind", cluster.reserve_address(), "--join", ",".join(aliases)]
        cluster.enter(broker.restart())
        assert read(cluster.settle(), "single") == [["first"]] * 3


@pytest.mark.parametrize("join", [None, *(pytest.param(join, marks=pytest.mark.slow)
                                          for join in ("old", "new", "alias"))])
def test_a_node_whose_join_names_no_other_node_gets_a_new_address(make_cluster, join):
    cluster = make_cluster(2, *SMALL, "--shards", "1")
    first, new = cluster.settle()[1], cluster.reserve_address()
    own = {"old": first.cluster_address, "new": new, "alias": new.replace("127.0.0.1", "localhost")}
    first.kill9()
    first.start("--cluster-bind", new, *(["--join", own[join]] if join else []))
    until(lambda: cluster[2].events("node-alive", node=1, address=new))
    cluster.settle()[2].client().create_topic("later")


def await_finding(broker, words):
    until(lambda: any(words in line["detail"] for line in broker.events("copy-undeclared")),
          broker.log_text)
    assert not broker.events("ready")


def test_a_copy_without_join_does_not_take_the_place_of_its_original(make_broker, make_cluster):
    cluster = make_cluster(2, *SMALL, "--shards", "1")
    first, address = cluster.settle()[1], cluster.reserve_address()
    wait_until_remembered(cluster, first, cluster[2])
    copy = make_broker(*cluster.options, "--cluster-key", str(cluster.key_file), "--cluster-bind",
                       address, data_dir=snapshot(first), start=False)
    counter = damage.counters(first)[0]
    await_finding(copy.start(ready=False), "its original was found running")
    first.client().create_topic("later")
    until(lambda: damage.counters(first)[0] > counter)
    wait_until_remembered(cluster, first, cluster[2])
    first.kill9()
    copy.kill9()
    await_finding(copy.start(ready=False), "node 2 has seen it run with newer data")
    first.start()
    cluster.settle()
    assert not cluster[2].events("node-alive", address=address)
    copy.kill9()


@pytest.mark.slow
def test_a_copy_of_a_stopped_cluster_stays_apart_although_its_first_node_has_no_join(make_cluster):
    original = make_cluster(2, *SMALL, "--shards", "1").settle()
    for broker in original:
        assert broker.stop() == 0
    cluster, brokers = elsewhere(make_cluster, original, [snapshot(node) for node in original])
    at = brokers[0].options.index("--join")
    join, brokers[0].options[at:at + 2] = brokers[0].options[at:at + 2], []
    brokers[1].start(ready=False).wait_for_event("copy-undeclared")
    original[2].start()
    await_finding(brokers[0].start(ready=False), "another node with a new address waits")
    original[1].start()
    assert "--join must list all new addresses" in brokers[0].log_text()
    restore(cluster, brokers, *join, *REHEARSAL)
    assert cluster_id(brokers[0]) != cluster_id(original.settle()[1])


def with_seed(broker, address, seed):
    """The alias stands for a name that follows the seed, and so is no stored address."""
    broker.options += ["--cluster-bind", address, "--join", seed.replace("127.0.0.1", "localhost")]
    return broker


@pytest.mark.parametrize("is_seed_down", [False, True])
def test_nodes_with_one_seed_get_new_addresses_beside_a_running_member(make_cluster, is_seed_down):
    cluster = make_cluster(0, *SMALL, "--shards", "1")
    seed, second, third = (cluster.add() for _ in range(3))
    cluster.settle()
    new = [seed.cluster_address if is_seed_down else cluster.reserve_address(),
           cluster.reserve_address()]
    for broker, address in zip((seed, second), new, strict=True):
        broker.kill9()
        with_seed(broker, address, new[0])
    start_together(cluster, [second] if is_seed_down else [seed, second])
    third.client().create_topic("later", replicas=1)
    third.client().produce("later", "written")


@pytest.mark.slow
def test_nodes_get_new_addresses_in_turn_while_join_keeps_the_old_ones(make_cluster):
    cluster, brokers = found(make_cluster)
    for broker in brokers:
        cluster.enter(broker.restart("--cluster-bind", cluster.reserve_address()))
        assert read(cluster.settle(), "single") == [["first"]] * 3


def copies_with_one_seed(make_cluster, original, volumes):
    _, copies = elsewhere(make_cluster, original, volumes)
    return [with_seed(copy, copy.cluster_address, copies[0].cluster_address) for copy in copies]


def test_a_copied_seed_waits_if_a_node_that_asks_it_has_found_its_original(make_cluster):
    original = make_cluster(3, *SMALL, "--shards", "1")
    assert original[1].stop() == 0  # No member can tell this node from its copy.
    seed, other = copies_with_one_seed(make_cluster, original,
                                       [snapshot(original[1]), snapshot(original[2])])
    await_finding(other.start(ready=False), "its original was found running")
    await_finding(seed.start(ready=False), "waits for it, and may be a copy")
    seed.kill9()
    other.kill9()


@pytest.mark.slow
def test_a_copy_waits_if_its_seed_is_outdated(make_cluster):
    original = make_cluster(3, *SMALL, "--shards", "1")
    volume, counter = snapshot(original[1]), damage.counters(original[1])[0]
    original[1].client().create_topic("later")
    until(lambda: damage.counters(original[1])[0] > counter)
    wait_until_remembered(original, original[1], original[3])
    for node in 2, 1:
        assert original[node].stop() == 0
    seed, other = copies_with_one_seed(make_cluster, original, [volume, snapshot(original[2])])
    await_finding(seed.start(ready=False), "node 3 has seen it run with newer data")
    await_finding(other.start(ready=False), "leads to node 1, which may be a copy")
    seed.kill9()
    other.kill9()


def test_a_copy_whose_join_lists_the_other_copies_waits_before_those_start(make_cluster):
    original = make_cluster(3, *SMALL, "--shards", "1")
    for node in 1, 2:
        assert original[node].stop() == 0
    _, (copy, _, _) = elsewhere(make_cluster, original, [snapshot(original[1]), None, None])
    await_finding(copy.start(ready=False), "--join names more other nodes than are missing")
    copy.kill9()


def test_a_rehearsal_touches_neither_its_original_nor_the_source_of_a_mirror(
        make_broker, make_cluster, data_root):
    store = data_root / "store"
    source = mirrors.make_source(make_broker, make_cluster)
    original = make_cluster(0, *SMALL, *QUICK, "--tier", f"file://{store}",
                            "--tier-delete-delay", "50ms")
    old = listed_nodes(original, 3)
    client = start_together(original, old)[1].client()
    client.create_topic("t", **COLD)
    freeze(client, 0, 12)
    mirrors.create(old[0], source)
    mirrors.catch_up(old[0])
    cluster, brokers = elsewhere(make_cluster, original, [snapshot(broker) for broker in old])

    assert old[2].stop() == 0  # Its copy must not take its place.
    for broker in brokers:
        broker.start(ready=False)
    for broker in brokers:
        broker.wait_for_event("copy-undeclared")
    restore(cluster, brokers, *REHEARSAL)
    old[2].start()
    original.settle()
    assert not any(line.get("address") == copy.cluster_address or line["event"] == "other-cluster"
                   for broker in old for line in broker.log for copy in brokers)

    trial = brokers[0].client()
    assert trial.values("t") == [value(n) for n in range(12)]
    assert {status(broker.client())["state"] for broker in brokers} == {"rehearsal"}
    assert "is a rehearsal" in brokers[0].esk("tier", "claim", check=False).stderr
    fill(trial, 100, 108)
    brokers[0].esk("topic", "delete", "t")
    brokers[0].esk("mirror", "failover", "prod", "--yes", "--force")
    trial.produce("orders", "rehearsed")

    source.client().produce("orders", "f")
    mirrors.catch_up(old[0])
    client = old[0].client()
    assert client.values("orders") == source.client().values("orders") == list("abcdef")
    freeze(client, 12, 20)
    assert client.values("t") == [value(n) for n in range(20)]
    assert [path.name for path in store.iterdir() if path.is_dir()] == [status(client)["cluster"]]


@pytest.mark.slow
def test_a_backup_is_rehearsed_with_empty_nodes(make_broker, make_cluster, data_root):
    original, old = found(make_cluster)
    old[0].esk("backup", str(data_root / "backup"))
    volumes = [data_root / "a", recover(make_broker, "--restore", data_root / "backup"),
               data_root / "c"]
    cluster, brokers = elsewhere(make_cluster, original, volumes)
    declare(cluster, brokers, REHEARSAL)
    assert read(cluster, "single") == [["first"]] * 3


@pytest.mark.parametrize("options, offset", [([], GAP + 1), (["--no-gap"], 1)])
def test_a_single_broker_is_restored_from_a_snapshot(make_broker, options, offset):
    broker = make_broker(*SMALL)
    broker.client().create_topic("t")
    broker.client().produce("t", "old")
    client = make_broker(data_dir=snapshot(broker), start=False).start_recovered(*options).client()
    assert client.produce("t", "new")[0]["offset"] == offset
    assert client.values("t") == ["old", "new"]


@pytest.mark.parametrize("text", ["restore", "restore:", "clone:a", "move:a b", "move:" + "a" * 64])
def test_a_malformed_declaration_is_refused(make_broker, text):
    broker = make_broker("--declare-copy", text, start=False).start(ready=False)
    assert broker.wait_exit() == 2
    assert "must be move:LABEL" in broker.log_text()


def test_a_declared_restore_starts_no_empty_broker(make_broker):
    broker = make_broker("--declare-copy", "restore:a", start=False).start(ready=False)
    assert broker.wait_exit() == 1 and "esker recover" in broker.log_text()


def test_a_start_without_the_volume_loses_no_sole_replica(make_cluster, data_root):
    cluster, (first, _, node) = found(make_cluster)
    client = first.client()
    client.create_topic("many", 12, replicas=1)
    client.produce("many", *({"value": str(n), "partition": n} for n in range(12)))
    assert node.stop() == 0
    volume, retired = node.data_dir, node.node
    node.data_dir = data_root / "mount-point"
    del cluster.nodes[retired]
    cluster.enter(node.start())

    def holders(topic):
        rows = client.get(f"/cluster/topics/{topic}").json["partitions"]
        return {holder for row in rows for holder in row["replicas"]}

    until(lambda: retired not in holders("orders") and node.node in holders("orders"))
    assert members(cluster, "state")[retired] == "removing"
    assert node.node not in holders("many")
    assert node.stop() == 0
    node.data_dir = volume
    assert node.start(ready=False).wait_exit() == 1
    assert [client.values("many", n) for n in range(12)] == [[str(n)] for n in range(12)]

    assert "below the mount point, and start the node with that" in node.log_text()
    node.data_dir = data_root / "mount-point"
    node.start()
    assert read(cluster.settle(), "single") == [["first"]] * 3
    assert retired not in members(cluster, "state")


def test_a_refused_volume_says_how_to_save_its_records(make_broker, make_cluster, data_root):
    cluster = make_cluster(2, *SMALL)
    cluster[1].client().create_topic("orders")
    cluster[1].esk("cluster", "move", "orders", "0", "1", "--wait")
    cluster[1].client().produce("orders", "saved")
    volume = snapshot(cluster.settle()[1])
    cluster[1].allow_exit(1)
    cluster[2].esk("cluster", "remove", "1", "--yes", "--wait")
    assert cluster[1].wait_exit() == 1
    cluster[1].data_dir = volume
    assert cluster[1].start(ready=False).wait_exit() == 1
    assert f"`esker recover --data-dir {volume}`" in cluster[1].log_text()
    cluster[1].recover()
    make_broker(data_dir=volume).esk("topic", "export", "orders", str(data_root / "export"))
    assert '"saved"' in (data_root / "export").read_text()


def test_a_second_copy_without_deletions_starts_with_everything(make_broker):
    broker = make_broker(*SMALL, "--shards", "1", "--retention-interval", "20ms")
    client = broker.client()
    client.create_topic("kept")
    client.create_topic("traffic", segment_bytes=65536, retention_bytes=200_000)
    client.create_topic("deleted")
    for topic in "kept", "traffic", "deleted":
        client.produce(topic, "early")
    client = broker.restart().client()
    target = snapshot(broker)
    client.delete("/topics/deleted")
    first = {path.name for path in target.glob("journal/*/*.journal")}
    for _ in range(400):
        client.produce("traffic", "x" * 8000)
    client.produce("kept", "late")
    assert broker.restart().stop() == 0
    needed = max(broker.data_dir.glob("journal/*/*.journal")).relative_to(broker.data_dir)
    assert first - {path.name for path in broker.data_dir.glob("journal/*/*.journal")}
    shutil.copytree(broker.data_dir, target, dirs_exist_ok=True)
    broker.data_dir = target

    (target / needed).rename(target / "aside")
    assert broker.start(ready=False).wait_exit() == 1
    (target / "aside").rename(target / needed)
    assert broker.start().client().values("kept") == ["early", "late"]
    assert broker.restart().client().produce("traffic", "x")[0]["offset"] == 401
