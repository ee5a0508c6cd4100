# SPDX-License-Identifier: Apache-2.0
"""Any broker of a cluster answers any HTTP and ES01 call; Kafka's clients are sent to leaders."""
import itertools
import re
import struct
import subprocess

import es01_additions_test as es01
from tail_test import Events

from harness.broker import TIMEOUT_S, esk_binary
from harness.es01 import Es01Client, record
from harness.kafka import batch, records_of
from harness.kafka_errors import Errors
from harness.members import Member, commit, committed, settle
from harness.traffic import Traffic

BY_CHANCE = re.compile(rb'm_[0-9a-f]{16}|k_[0-9a-f]{16}|\d{13}|"(?:term|leader|\w+_index)":\d+'
                       rb'|"(?:uuid|topic_id|cursor)":"[^"]*"'
                       rb'|"(?:lag_ms|catch_up_ms|scanned_bytes|\w+_per_s)":[\w.]+')


def numbered(partition, *sequences):
    return [{"value": f"s{n}", "partition": partition, "sequence": n, "timestamp_ms": 50 + n}
            for n in sequences]


def conversation(clients):
    """Changes go to one client after the other, questions to all; what was answered."""
    turns = itertools.cycle(clients)
    heard = []

    def tell(method, path, body=None, status=200):
        answer = next(turns).request(method, path, body)
        assert answer.status == status, (path, answer)
        heard.append((path, BY_CHANCE.sub(b"", answer.body)))
        return answer.json

    def ask(*paths, status=200):
        for path, _ in itertools.product(paths, range(4)):
            tell("GET", path, status=status)

    tell("POST", "/topics", {"name": "t", "partitions": 4}, 201)
    for n in range(4):
        records = [{"key": f"k{p}", "value": f"v{n}", "partition": p, "timestamp_ms": 10 * n + p}
                   for p in range(4)]
        tell("POST", "/topics/t/produce", {"records": records})
        records = numbered(0, n, n + 1) + numbered(1, n) + numbered(2, 0)
        tell("POST", "/topics/t/produce", {"producer_id": "p", "records": records})
        tell("POST", "/topics/t/produce", {"producer_id": "p", "records": numbered(0, 99)}, 400)
    ask("/topics/t", "/topics?totals=1", "/topics/t/partitions", "/admin/producers",
        "/topics/t/consume?partition=0&offset=1", "/topics/t/consume?partition=1&timestamp_ms=20",
        "/topics/t/consume?partition=2&offset=999&wait_ms=1", "/topics/t/records",
        "/topics/t/records?timestamp_ms=21&key=k3")
    ask("/topics/t/consume?partition=4&offset=0", "/groups/nobody", status=404)
    for n in range(4):
        member = {"member_id": tell("POST", "/groups/g/join", {"topics": ["t"]})["member_id"]}
        tell("POST", "/groups/g/heartbeat", member | {"generation": 2 * n + 1})
        tell("POST", "/groups/g/commit", {"topic": "t", "partition": n, "offset": 2})
        held = next(turns).get(f"/groups/g/assignment?member_id={member['member_id']}")
        assert len(held.json["assignment"]) == 4
        ask("/groups/g", "/groups?totals=1", "/groups/g/consume?topic=t&partition=0")
        tell("DELETE", "/groups/g", status=409)
        tell("POST", "/groups/g/leave", member)
        tell("POST", "/groups/g/seek", {"to": "time", "timestamp_ms": 30})
    for n in range(4):
        tell("POST", "/topics/t/trim", {"offset": n})
        tell("POST", "/topics/t/trim", {"offset": 999}, 400)
        tell("POST", "/admin/reset-offsets", {"topic": "t"})
        ask("/groups/g/offsets")
    for method, path in [("POST", "/admin/run-retention"), ("POST", "/admin/run-compaction"),
                         ("DELETE", "/groups/g"), ("DELETE", "/admin/producers/p")]:
        tell(method, path)
    ask("/groups", "/admin/producers")
    return heard


def test_four_brokers_answer_as_one(make_broker, make_cluster):
    """With four, each partition has a broker without a replica."""
    cluster = make_cluster(4, "--auth", "required")
    clients = [broker.client(key=cluster.admin_key) for broker in cluster]
    alone = make_broker("--auth", "required").admin()
    for ours, expected in zip(conversation(clients), conversation([alone]), strict=True):
        assert ours == expected

    for client, partition in itertools.product([clients[0], alone], range(4)):
        client.post("/groups/m/commit", {"topic": "t", "partition": partition, "offset": 3})

    def series(name, *among):
        text = b"".join(client.get("/metrics").body for client in among).decode()
        return sorted(re.findall(rf"^esker_{name}{{.*", text, re.MULTILINE))

    assert series("group_lag_records", *clients) == series("group_lag_records", alone) != []
    assert len(series("partition_high_watermark", *clients)) == 4 * 3

    def key(prefix, **more):
        acls = [{"action": "read", "topic_prefix": prefix}]
        return clients[0].post("/admin/keys", {"name": "reader", "acls": acls, **more}).json

    clients[0].create_topic("u")
    wide, stranger = key("*"), key("*")
    narrow = key("u", replaces=wide["key_id"])
    for topic in "tu":
        body = {"topic": topic, "partition": 0, "offset": 1}
        assert cluster[2].client(key=wide["secret"]).post("/groups/h/commit", body).status == 200
    for broker, admin in zip(cluster, clients, strict=True):
        client = broker.client(key=narrow["secret"])
        assert client.get("/groups/h/offsets").json == {"offsets": {"u": {"0": 1}}}
        assert client.get("/groups").json["groups"][0]["topics"] == ["u"]
        assert broker.client(key=stranger["secret"]).get("/groups/h/offsets").status == 403
        for path in ("/metrics", "/status", "/history", "/raft", "/admin/tiered/t/0", "/",
                     "/topics/t/records/0/4/value"):
            assert admin.get(path, headers={"accept": "text/html"}).status == 200, path


def test_es01_and_tails_at_every_broker(cluster):
    cluster[1].client().create_topic("t", 3)
    doors = [Es01Client(broker.door("binary"), timeout=es01.SOON_S) for broker in cluster]
    tails = [Events(broker, "/topics/t/tail?partition=0") for broker in cluster]
    whole = [Events(broker, "/topics/t/tail") for broker in cluster]
    waits = [(door.start(es01.FETCH, es01.fetch("t", es01.LONG_MS)),
              door.start(es01.WATCH, es01.watch(["t"], es01.LONG_MS, (0, 0, 0), (0, 1, 0))))
             for door in doors]
    written = b"first", es01.headers((b"name", b"value"))
    es01.call(doors[0], es01.APPEND, es01.append("t", written))
    for door, (fetch, watch), tail, other in zip(doors, waits, tails, whole, strict=True):
        assert es01.fetched(door.expect(fetch, es01.FETCH | 0x80)) == [written]
        door.expect(watch, es01.WATCH | 0x80)
        assert tail.record()[1]["value"] == "first"
        cluster.until(lambda other=other: "first" in other.next().get("data", ""))
    for turn, door in enumerate(doors):
        ids = [door.start_produce("t", record(b"x" * (n % 7 * 9000), partition=1))
               for n in range(60)]
        offsets = [door.finish_produce(each)[0].offset for each in ids]
        assert offsets == list(range(60 * turn, 60 * turn + 60))
        assert len(door.values("t", 1)) == offsets[-1] + 1
        assert es01.call(door, es01.DESCRIBE, es01.text("t")) == struct.pack(
            ">BI6Q", 0, 3, 0, 1, 0, offsets[-1] + 1, 0, 0)
        joined = es01.call(door, es01.JOIN, es01.topics("t") + es01.text("g") + es01.text(""))
        assert es01.call(doors[turn - 1], es01.HEARTBEAT, es01.text("g") + joined[:28]) == b"\0"
        names = es01.text("t") + es01.text("g")
        es01.call(door, es01.COMMIT, names + (commits := struct.pack(">IQ", 1, turn)))
        assert es01.call(doors[turn - 1], es01.OFFSETS, names).endswith(commits)
        assert es01.call(doors[turn - 2], es01.LEAVE, es01.text("g") + joined[:20]) == b""

    client = cluster[2].client()
    client.produce("t", *numbered(0, 0), producer_id="p")
    body = {"producer_id": "p", "records": numbered(0, 2) + numbered(2, 0)}
    refusal = client.post("/topics/t/produce", body).json
    assert re.match("sequence gap.*some of the records were written", refusal["error"])
    assert refusal["maybe_written"] and refusal["written_in_part"]
    client.produce("t", *numbered(0, 1), producer_id="p")
    results = client.post("/topics/t/produce", body).json["results"]
    assert [result.get("duplicate", False) for result in results] == [False, True]


def partition_of(kafka, topic):
    return kafka.call("Metadata", 9, Topics=[{"Name": topic}])["Topics"][0]["Partitions"][0]


def test_kafka_clients_are_sent_to_leaders(cluster):
    kafka = cluster[2].kafka()
    asked = [{"Name": f"r{n}", "NumPartitions": 1, "ReplicationFactor": n}
             for n in (-1, 1, 2, 3, 5)]
    made = kafka.call("CreateTopics", 7, Topics=asked)["Topics"]
    assert [(t["ErrorCode"], t["ReplicationFactor"]) for t in made] == [
        (Errors.NONE, 3), (Errors.NONE, 1), (Errors.NONE, 3),
        (Errors.NONE, 3), (Errors.INVALID_REPLICATION_FACTOR, -1)]
    assert {b["BrokerId"]: f"{b['Host']}:{b['Port']}"
            for b in kafka.call("DescribeCluster", 1)["Brokers"]} == {
        broker.node: broker.door("kafka") for broker in cluster}
    cluster.until(lambda: len(partition_of(kafka, "r3")["IsrNodes"]) == 3)
    quorum = kafka.call("DescribeQuorum", 2, Topics=[
        {"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}])
    assert len(quorum["Topics"][0]["Partitions"][0]["CurrentVoters"]) == len(quorum["Nodes"]) == 3

    for topic in made[1], made[3]:
        name, row = topic["Name"], partition_of(kafka, topic["Name"])
        leader, other = cluster[row["LeaderId"]].kafka(), cluster[row["LeaderId"] % 3 + 1].kafka()
        hint = {"LeaderId": row["LeaderId"], "LeaderEpoch": row["LeaderEpoch"]}
        cluster.until(lambda other=other,
                      name=name: partition_of(other, name)["ErrorCode"] == Errors.NONE)
        refused = other.produce(name, batch(b"no"), version=11)
        assert (refused["ErrorCode"], refused["CurrentLeader"]) == (
            Errors.NOT_LEADER_OR_FOLLOWER, hint)
        answer = other.call("Fetch", 16, Topics=[{"TopicId": topic["TopicId"], "Partitions": [
            {"CurrentLeaderEpoch": row["LeaderEpoch"]}]}])
        refused = answer["Responses"][0]["Partitions"][0]
        assert (refused["ErrorCode"], refused["CurrentLeader"]) == (
            Errors.NOT_LEADER_OR_FOLLOWER, hint)
        assert len(answer["NodeEndpoints"]) == 3
        ends = other.call("ListOffsets", 7, Topics=[{"Name": name, "Partitions": [{}]}])
        assert ends["Topics"][0]["Partitions"][0]["ErrorCode"] == Errors.NOT_LEADER_OR_FOLLOWER
        assert leader.produce(name, batch(b"yes"))["BaseOffset"] == 0
        assert leader.fetch(name, 5, CurrentLeaderEpoch=row["LeaderEpoch"])["ErrorCode"] == \
            Errors.OFFSET_OUT_OF_RANGE

    def reassign(name, nodes):
        answer = kafka.call("AlterPartitionReassignments", 0, Topics=[
            {"Name": name, "Partitions": [{"PartitionIndex": 0, "Replicas": nodes}]}])
        return answer["Responses"][0]["Partitions"][0]["ErrorCode"]

    def holds(node):
        (folder,) = cluster[node].kafka().call("DescribeLogDirs", 4, Topics=None)["Results"]
        return "r1" in [topic["Name"] for topic in folder["Topics"]]

    source = partition_of(kafka, "r1")["LeaderId"]
    target = source % 3 + 1
    assert [reassign("r1", nodes) for nodes in (None, [9], [1, 1], [target])] == [
        Errors.NO_REASSIGNMENT_IN_PROGRESS, Errors.INVALID_REPLICA_ASSIGNMENT,
        Errors.INVALID_REPLICA_ASSIGNMENT, Errors.NONE]
    cluster.until(lambda: not kafka.call("ListPartitionReassignments", 0, Topics=None)["Topics"])
    assert partition_of(kafka, "r1")["ReplicaNodes"] == [target]
    assert records_of(cluster[target].kafka().fetch("r1")["Records"])[0]["value"] == b"yes"
    cluster.until(lambda: holds(target) and not holds(source))

    order = partition_of(kafka, "r3")["ReplicaNodes"][::-1]
    assert reassign("r3", order) == Errors.NONE
    elected = kafka.call("ElectLeaders", 2, TopicPartitions=[{"Topic": "r3", "Partitions": [0]}])
    assert elected["ReplicaElectionResults"][0]["PartitionResult"][0]["ErrorCode"] in (
        Errors.NONE, Errors.ELECTION_NOT_NEEDED)
    assert partition_of(kafka, "r3")["LeaderId"] == order[0]


def coordinator(cluster, group):
    kafka = cluster.running[0].kafka()

    def find():
        node = kafka.call("FindCoordinator", 3, Key=group)["NodeId"]
        return node > 0 and cluster[node].running and cluster[node]

    return cluster.until(find)


def test_members_outlive_their_coordinator(make_cluster):
    cluster = make_cluster(3, "--group-initial-delay", "0ms")
    cluster[1].client().create_topic("orders", 2)
    old = coordinator(cluster, "classic")
    other = cluster[old.node % 3 + 1]
    served = next(name for n in itertools.count() if coordinator(cluster, name := f"g{n}") is old)
    assert Member(other.kafka(), "classic").join()["ErrorCode"] == Errors.NOT_COORDINATOR
    assert commit(other.kafka(), "classic", {0: 1}) == [Errors.NOT_COORDINATOR]
    (member,) = settle(Member(old.kafka(), "classic"))
    assert member.commit({0: 7}) == [Errors.NONE]
    joined = other.client().post(f"/groups/{served}/join", {"topics": ["orders"]}).json
    assert [len(b.kafka().call("ListGroups", 4)["Groups"]) for b in (old, other)] == [2, 0]

    def carries_on():
        member.kafka = coordinator(cluster, "classic").kafka()
        code = member.heartbeat()
        assert code in (Errors.NONE, Errors.COORDINATOR_NOT_AVAILABLE, Errors.NOT_COORDINATOR)
        return code == Errors.NONE

    for move in old.kill9, old.start:
        move()
        cluster.settle()
        assert other.client().post(f"/groups/{served}/heartbeat", joined).json["status"] == "ok"
        cluster.until(carries_on)
        assert committed(member.kafka, "classic") == {("orders", 0): 7}
    assert coordinator(cluster, "classic") is old


def test_clients_go_on_through_a_kill(cluster):
    servers = ["--server", ",".join(broker.url for broker in cluster),
               "--binary-server", ",".join(broker.door("binary") for broker in cluster)]
    client = cluster[3].client()
    client.create_topic("lines", 3)
    tools = [subprocess.Popen([esk_binary(), *servers, "produce", "lines", *door], bufsize=0,
                              stdin=subprocess.PIPE) for door in ([], ["--binary"])]

    def write_lines(first):
        for tool, start in zip(tools, (first, 100 + first), strict=True):
            tool.stdin.write(b"".join(b"%d\n" % n for n in range(start, start + 10)))

    def lines():
        return sorted(int(value) for p in range(3) for value in client.values("lines", p))

    with Traffic(cluster):
        write_lines(0)
        cluster.until(lambda: len(lines()) == 20)
        write_lines(10)
        cluster[1].kill9()
        write_lines(20)
    for tool in tools:
        tool.stdin.close()
        assert tool.wait(TIMEOUT_S) == 0
    assert lines() == [*range(30), *range(100, 130)]
