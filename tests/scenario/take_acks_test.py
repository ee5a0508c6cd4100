# SPDX-License-Identifier: Apache-2.0
"""A take acknowledges finished jobs, over HTTP and ES01."""
import concurrent.futures
import itertools
import signal
import struct

import pytest

from harness.access import Admin
from harness.broker import pause
from harness.es01 import Es01Client, sized
from harness.offset_partitions import PARTITIONS, fnv1a
from harness.queues import ACCEPT, REJECT, RELEASE, ack, seen, take
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.waiting import until

TAKE, ACK_AND_TAKE = "/groups/workers/take", 0x32
HOUR_MS = 3600000
OFFSET_PARTITION = abs(int.from_bytes(fnv1a("workers").to_bytes(4), signed=True)) % PARTITIONS


@pytest.fixture
def broker(make_broker):
    return make_broker("--bind-binary", "127.0.0.1:0")


def start(client, count, partitions=1):
    client.create_topic("jobs", partitions)
    client.produce("jobs", *map(str, range(count)))


def naming(taken, *positions, **fields):
    return {"lease": taken["lease"], "records": [taken["records"][i] for i in positions]} | fields


def results(response):
    return [each.get("code", each.get("acknowledged")) for each in response["acks"]]


def entries(client):
    """Counts the committed entries in the offset partition of the group."""
    return next(row["commit_index"] for row in client.get("/raft").json["partitions"]
                if (row["topic"], row["partition"]) == ("$offsets", OFFSET_PARTITION))


def es01_ack(taken, *positions, action=ACCEPT):
    places = [taken["records"][i] for i in positions]
    return (struct.pack(">QIBiHI", int(taken["lease"].split("_")[1], 16), 0, action, -1, 0,
                        len(places))
            + b"".join(struct.pack(">IQ", each["partition"], each["offset"]) for each in places))


def es01_payload(*acks):
    return (sized(">H", b"jobs") + sized(">H", b"workers")
            + struct.pack(">4I", 0, 1, 1 << 20, len(acks)) + b"".join(acks))


def es01_take(connection, *acks):
    """Returns the values of the jobs, and the phrases of the take's error and of the acks'."""
    rest = connection.expect(connection.start(ACK_AND_TAKE, es01_payload(*acks)), 0xB2)

    def read(size):
        nonlocal rest
        assert len(rest) >= size
        head, rest = rest[:size], rest[size:]
        return head

    def read_sized(width):
        return read(max(int.from_bytes(read(width), signed=True), 0)).decode()

    values = []
    for _ in range(int.from_bytes(read(16)[12:])):
        read(21)
        values.append([read_sized(4) for _ in range(3)][1])
    errors = [read_sized(2)] + [read_sized(2) for _ in range(int.from_bytes(read(4)))]
    assert not rest
    return values, [error.partition(":")[0] for error in errors]


def check_parts(client):
    """The queue must have eight jobs."""
    first, second, third = take(client, 4), take(client, 2), take(client, 1)
    taken = take(client, ack=[
        naming(first, 0),
        naming(first, 0, 1),  # Changes nothing, because job 0 is finished.
        naming(first, 2, action="postpone", delay_ms=HOUR_MS),
        naming(first, 3, action="release", delay_ms=0, reason="busy"),
        naming(second, 0, action="reject"),
        {"lease": second["lease"]},
        third,
        {"lease": third["lease"]},
        {"lease": None, "records": []}])
    assert results(taken) == [1, "NOT_HELD", 1, 1, 1, 1, 1, "NOT_HELD", 0]
    assert "does not hold offset 0" in taken["acks"][1]["error"]
    assert seen(taken) == [("3", 2), ("7", 1)]
    assert ack(client, first).json == {"acknowledged": 1}  # Job 1 still ran.
    assert client.post("/groups/workers/ack", taken).json == {"acknowledged": 2}


def test_each_part_succeeds_alone_and_in_order(client):
    start(client, 8)
    check_parts(client)


def test_a_lease_shares_the_entry_of_the_take_and_is_durable(broker, client):
    start(client, 3)
    first = take(client, 1, lease_ms=HOUR_MS)
    before = entries(client)
    second = take(client, 1, ack=first["lease"], lease_ms=HOUR_MS)
    assert (results(second), seen(second)) == ([1], [("1", 1)])
    assert entries(client) == before + 1
    broker.kill9()
    client = broker.start().client()
    repeated = take(client, ack=first["lease"])
    assert (results(repeated), seen(repeated)) == (["NOT_HELD"], [("2", 1)])
    assert ack(client, second).json == {"acknowledged": 1}


def test_a_take_with_an_ack_does_not_wait(broker, client):
    start(client, 1)
    lease = take(client)["lease"]
    impatient = broker.client(timeout=20)
    assert take(impatient, ack=lease, wait_ms=30000) == {
        "lease": None, "lease_ms": None, "records": [], "acks": [{"acknowledged": 1}]}
    assert "acks" not in take(client, ack=None)
    client.produce("jobs", {"value": "later", "delay_ms": 300})
    taken = take(client, ack=[], wait_ms=20000)
    assert (taken["acks"], seen(taken)) == ([], [("later", 1)])


def test_a_bad_part_fails_alone_and_a_bad_take_applies_nothing(client):
    start(client, 2)
    taken = take(client, 1)
    record, lease = taken["records"][0], {"lease": taken["lease"]}
    for body in {"ack": 7}, {"ack": lease}, {"ack": [lease] * 1001}, {"max_records": 0}:
        assert client.post(TAKE, {"topic": "jobs", "ack": [lease]} | body).status == 400
    bad = [7, {}, {"lease": "l_1"}, lease | {"acton": "release"}, lease | {"action": None},
           lease | {"records": []}, lease | {"records": [record | {"partition": 1}]},
           lease | {"records": [record | {"topic": "absent"}]}]
    after = take(client, ack=[*bad, lease])
    assert results(after) == ["INVALID"] * 6 + ["NOT_FOUND"] * 2 + [1]
    assert results(take(client, ack="l_1")) == ["INVALID"]
    refused = client.post(TAKE, {"topic": "absent", "ack": [after] * 1000})
    assert (refused.status, results(refused.json)) == (404, [1] + ["NOT_HELD"] * 999)
    assert results(take(client, ack=[after] * 1000)) == ["NOT_HELD"] * 1000


def test_a_quota_refuses_only_the_take(make_broker):
    admin = Admin(make_broker("--auth", "required", "--bind-binary", "127.0.0.1:0"))
    admin.http.create_topic("jobs")
    admin.http.produce("jobs", *["x" * 1000] * 3)
    user = admin.add_user("worker", "write:jobs", consume_bytes_per_sec=10)
    taken = take(user.http)
    refused = user.http.post(TAKE, {"topic": "jobs", "ack": [naming(taken, 0)]})
    assert (refused.status, results(refused.json)) == (429, [1])
    with Es01Client(admin.broker.door("binary"), token=user.secret) as connection:
        assert es01_take(connection, es01_ack(taken, 1), es01_ack(taken, 0)) == (
            [], ["throttled", "", "not held"])
    assert ack(user.http, taken).json == {"acknowledged": 1}


def test_each_part_needs_the_right_to_its_topic(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    start(admin.http, 3)
    admin.http.create_topic("secret")
    admin.http.produce("secret", "a", "b")
    user = admin.add_user("worker", "write:*")
    hidden, other = take(user.http, 1, topic="secret"), take(user.http, 1, topic="secret")
    own = take(user.http, 1, ack=other["lease"])
    assert results(own) == [1]
    admin.deny("worker", "All", "topic", "secret")
    taken = take(user.http, 1, ack=[hidden, {"lease": hidden["lease"]}, {"lease": own["lease"]}])
    assert (results(taken), seen(taken)) == (["FORBIDDEN", "FORBIDDEN", 1], [("1", 1)])
    stranger = admin.add_user("stranger", "read:nothing")
    assert stranger.http.post(TAKE, {"topic": "jobs", "ack": taken["lease"]}).status == 403
    assert [ack(admin.http, each).json for each in (hidden, taken)] == [{"acknowledged": 1}] * 2


def test_es01_applies_no_ack_without_the_right_to_the_topic(make_broker):
    admin = Admin(make_broker("--auth", "required", "--bind-binary", "127.0.0.1:0"))
    start(admin.http, 2)
    user = admin.add_user("worker", "write:*")
    taken = take(user.http, 1)
    admin.deny("worker", "All", "topic", "jobs")
    with Es01Client(admin.broker.door("binary"), token=user.secret) as connection:
        assert "forbidden" in connection.error(ACK_AND_TAKE, es01_payload(es01_ack(taken, 0)))
    assert ack(admin.http, taken).json == {"acknowledged": 1}


@pytest.mark.parametrize("features", [0, 1])
def test_es01_reports_each_ack_after_the_jobs(broker, client, features):
    start(client, 4)
    first, second = take(client, 2), take(client, 1)
    with Es01Client(broker.door("binary"), features) as connection:
        before = entries(client)
        assert es01_take(connection, es01_ack(first, 0), es01_ack(first, 0, 1), es01_ack(first),
                         es01_ack(first, 1, action=9), es01_ack(second, 0, action=RELEASE)) == (
            ["2"], ["", "", "not held", "invalid request", "invalid request", ""])
        assert entries(client) == before + 1
        assert es01_take(connection, es01_ack(first, 1, action=REJECT)) == (["3"], ["", ""])
        assert es01_take(connection, es01_ack(first, 1)) == ([], ["", "not held"])
        for count in 0, 937:
            assert "send 1 to" in connection.error(ACK_AND_TAKE,
                                                   es01_payload(*[es01_ack(first, 0)] * count))


def coordinator_of(cluster):
    return cluster.leader("$offsets", OFFSET_PARTITION)


def topic_led_by(cluster, leader):
    """Creates the topic jobs until that node leads it."""
    client = leader.client()
    for attempt in itertools.count():
        client.create_topic("jobs")
        if cluster.settle().leader("jobs") is leader:
            return client
        client.delete("/topics/jobs")
        client.create_topic(f"filler-{attempt}")
    raise AssertionError


@pytest.mark.parametrize("leads", [True, False])
def test_a_node_forwards_the_acks_in_one_entry(make_cluster, leads):
    cluster = make_cluster(3).settle()
    coordinator = coordinator_of(cluster)
    gateway = next(node for node in cluster if node is not coordinator)
    topic_led_by(cluster, gateway if leads else coordinator).produce("jobs", *map(str, range(8)))
    client = gateway.client()
    check_parts(client)
    client.produce("jobs", "a", "b", "c")
    held = [take(client, 1), take(client, 1)]
    before = entries(coordinator.client())
    assert results(take(client, ack=held)) == [1, 1]
    assert entries(coordinator.client()) - before == (1 if leads else 2)


def test_a_lost_leader_does_not_delay_the_ack(make_cluster):
    cluster = make_cluster(3).settle()
    coordinator = coordinator_of(cluster)
    leader = next(node for node in cluster if node is not coordinator)
    topic_led_by(cluster, leader).produce("jobs", "a")
    client = coordinator.client()
    taken = take(client)
    before, term = entries(client), cluster.replicas("jobs")[leader.node]["term"]
    pause(leader.process)
    try:
        with concurrent.futures.ThreadPoolExecutor() as pool:
            response = pool.submit(coordinator.client().post, TAKE,
                                   {"topic": "jobs", "ack": taken["lease"]})
            until(lambda: entries(client) > before, "the acknowledgement")
            row = cluster.replicas("jobs", among=[coordinator])[coordinator.node]
            assert (row["term"], response.done()) == (term, False)
            assert results(response.result().json) == [1]
    finally:
        leader.process.send_signal(signal.SIGCONT)


def test_a_coordinator_of_the_previous_release_gets_separate_acks(make_cluster):
    cluster = make_cluster(0)
    old = cluster.add(program=released_broker(PREVIOUS_RELEASE))
    new = cluster.add()
    assert coordinator_of(cluster.settle()) is old
    start(new.client(), 8)
    check_parts(new.client())
    refused = old.client().post(TAKE, {"topic": "jobs", "ack": "l_0000000000000002"})
    assert (refused.status, refused.json["code"]) == (400, "INVALID"), refused
    assert "ack" in refused.error
    with Es01Client(old.door("binary")) as connection:
        assert "unknown opcode" in connection.error(ACK_AND_TAKE, es01_payload())


def test_a_take_that_meets_a_delayed_job_applies_its_ack_once(client):
    start(client, 1)
    client.produce("jobs", {"value": "later", "delay_ms": HOUR_MS})
    taken = client.post(TAKE, {"topic": "jobs"}).json
    response = client.post(TAKE, {"topic": "jobs", "ack": [naming(taken, 0)]}).json
    assert (response["records"], results(response)) == ([], [1])
