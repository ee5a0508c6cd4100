# SPDX-License-Identifier: Apache-2.0
"""What an HTTP member needs to hand partitions over without a repeat or a gap."""


def join(client, member=None):
    return client.post("/groups/crew/join", {
        "topics": ["orders"], "member_id": member and member["member_id"]}).json


def beat(client, member, **fields):
    return client.post("/groups/crew/heartbeat", member | fields)


def test_a_new_member_waits_until_the_old_one_has_released_the_generation(client):
    client.create_topic("orders", 2)
    old = join(client)
    first = old["generation"]
    assert beat(client, old, released_generation=first).json == {
        "status": "ok", "generation": first, "member_timeout_ms": 10000}
    new = join(client)
    second = new["generation"]
    assert beat(client, new, released_generation=second).json["status"] == "handover"
    assert beat(client, old, released_generation=first).json["status"] == "rebalance_required"
    old = join(client, old)
    assert beat(client, old, released_generation=first).json["status"] == "handover"
    assert beat(client, new, released_generation=second).json["status"] == "handover"
    assert beat(client, old, released_generation=second).json["status"] == "ok"
    assert beat(client, new, released_generation=second).json["status"] == "ok"


def test_a_plain_member_neither_waits_nor_is_awaited(client):
    client.create_topic("orders", 2)
    careful = join(client)
    beat(client, careful, released_generation=0)
    plain = join(client)
    generation = plain["generation"]
    assert beat(client, plain).json == {"status": "ok", "generation": generation}
    careful = join(client, careful)
    assert beat(client, careful, released_generation=generation).json["status"] == "ok"


def test_a_member_cannot_release_a_generation_that_it_has_not_seen(client):
    client.create_topic("orders")
    member = join(client)
    refusal = beat(client, member, released_generation=member["generation"] + 1)
    assert refusal.status == 400
    assert "released_generation" in refusal.error


def test_a_commit_for_a_deleted_topic_does_not_reach_its_successor(client):
    def commit(offset):
        body = {"topic": "orders", "partition": 0, "offset": offset, "topic_id": topic_id}
        assert client.post("/groups/crew/commit", body).status == 200
        return client.get("/groups/crew/offsets").json["offsets"]

    client.create_topic("orders")
    topic_id = client.consume("orders", with_topic_id=1)["topic_id"]
    assert commit(5) == {"orders": {"0": 5}}
    client.delete("/topics/orders")
    client.create_topic("orders")
    assert commit(7) == {}
