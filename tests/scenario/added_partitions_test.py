# SPDX-License-Identifier: Apache-2.0
"""Partitions that a topic gets later: they serve like the first ones, and groups share them out."""
import concurrent.futures

from harness.waiting import until


def grow(client, count, topic="t"):
    return client.put(f"/topics/{topic}/partitions", {"partitions": count})


def test_added_partitions_keep_their_records_through_a_kill(broker, client):
    client.create_topic("t", 2)
    client.create_topic("neighbour", 3)
    assert grow(client, 3).json == {"name": "t", "partitions": 3, "added": 1}
    client.create_topic("later", 3)
    assert broker.esk("topic", "add-partitions", "t", "5").stdout == "t has 5 partitions\n"
    client.produce("t", *({"value": str(p), "partition": p, "sequence": p} for p in range(5)),
                   producer_id="p")
    for shards in ([], ["--shards", "5"], ["--shards", "1"]):  # from the journal, from snapshots
        broker.kill9()
        client = broker.start(*shards).client()
        assert [client.values("t", p) for p in range(5)] == [[str(p)] for p in range(5)]
        assert not any(client.values(name, p) for name in ("neighbour", "later") for p in range(3))
    [producer] = client.get("/admin/producers").json["producers"]
    assert [(p["topic"], p["partition"], p["last_sequence"]) for p in producer["partitions"]] == \
        [("t", p, p) for p in range(5)]
    folders = {g["group_id"] for g in client.get("/raft").json["partitions"] if g["topic"] == "t"}

    def stored():
        return len(list((broker.data_dir / "groups").iterdir()))
    before = stored()
    client.delete("/topics/t")
    until(lambda: client.get("/topics").status == 200 and stored() == before - len(folders))


def test_only_more_partitions_are_taken(broker, client):
    client.create_topic("t", 2)
    assert grow(client, 2).json["added"] == 0
    assert "has 2 partitions" in grow(client, 1).error
    assert [grow(client, count).status for count in (0, 10001, "3", None)] == [400] * 4
    assert grow(client, 3, "none").status == 404
    assert broker.esk("topic", "add-partitions", "t", "many", check=False).returncode == 2


def test_a_group_shares_out_new_partitions_and_moves_no_others(client):
    client.create_topic("t", 2)
    members = [client.post("/groups/g/join", {"topics": ["t"]}).json for _ in range(2)]

    def shares():
        answers = (client.get(f"/groups/g/assignment?member_id={m['member_id']}") for m in members)
        return [{p["partition"] for p in answer.json["assignment"]} for answer in answers]
    before = shares()
    grow(client, 6)
    until(lambda: [len(share) for share in shares()] == [3, 3])
    after = shares()
    assert after[0] | after[1] == set(range(6)) and before[0] < after[0] and before[1] < after[1]
    beat = {name: members[1][name] for name in ("member_id", "generation")}
    assert client.post("/groups/g/heartbeat", beat).json["status"] == "rebalance_required"


def test_growth_meets_joins_scrapes_and_a_deletion(broker, client):
    def act(number):
        own = broker.client()
        member = own.post(f"/groups/g{number}/join", {"topics": ["t"]})
        assert grow(own, 75 * number).status in (200, 400, 404)
        assert own.get("/metrics").status == 200
        return f"/groups/g{number}/assignment?member_id={member.json.get('member_id')}"
    client.create_topic("t")
    with concurrent.futures.ThreadPoolExecutor(8) as pool:
        paths = list(pool.map(act, range(1, 9)))
        until(lambda: all(len(client.get(path).json["assignment"]) == 600 for path in paths))
        racing = pool.map(act, range(9, 17))
        next(racing)
        assert client.delete("/topics/t").status == 200
        list(racing)
    assert not [g for g in client.get("/raft").json["partitions"] if g["topic"] == "t"]
