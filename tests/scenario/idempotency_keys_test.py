# SPDX-License-Identifier: Apache-2.0
"""Records with an idempotency_key are stored once."""
import concurrent.futures
import itertools
import time

import pytest

from harness import mirrors, small_disks
from harness.access import Admin
from harness.clock import set_clock
from harness.limits import assert_reported, used
from harness.recovery import restored
from harness.waiting import until


def job(name, **fields):
    return {"idempotency_key": str(name), "value": str(name)} | fields


def send(client, *records, topic="t", **fields):
    return client.post(f"/topics/{topic}/produce", {"records": records, **fields})


def placed(results):
    return [(result["offset"], result.get("duplicate", False)) for result in results]


def places(results):
    return [(result["partition"], result["offset"]) for result in results]


def test_a_repeat_gets_the_first_offset(client):
    client.create_topic("t")
    assert placed(client.produce("t", job("a"), job("b"))) == [(0, False), (1, False)]
    mixed = job("c"), job("a", headers={"traceparent": "other"}), "plain", job("c"), job("d")
    assert placed(client.produce("t", *mixed)) == [
        (2, False), (0, True), (3, False), (2, True), (4, False)]
    assert placed(client.produce("t", job("d"), "plain")) == [(4, True), (5, False)]
    assert placed(client.produce("t", job("b", value="Yg=="), encoding="base64")) == [(1, True)]
    assert client.values("t") == ["a", "b", "c", "plain", "d", "plain"]


def test_a_large_batch_loses_only_its_duplicates(client):
    client.create_topic("t")
    records = [job(i, value=f"{i:01000}", headers={"n": str(i)}) for i in range(600)]
    client.produce("t", *records[::2])
    assert placed(client.produce("t", *records)) == [
        (i // 2 + 300 * (i % 2), i % 2 == 0) for i in range(600)]
    assert client.values("t") == [record["value"] for record in records[::2] + records[1::2]]


def test_a_repeat_with_other_contents_is_refused(client):
    client.create_topic("t")
    client.produce("t", job("a", key="k"), job("empty", value=""))
    for other in (job("a", key="k", value="b"), job("a", key="other"), job("a"),
                  job("a", key="a", value="k"), job("empty", value=None)):
        answer = send(client, job("new"), other)
        assert (answer.status, answer.json["code"]) == (422, "IDEMPOTENCY_KEY_REUSED"), answer
        assert "records[1].idempotency_key was used for offset" in answer.error
    answer = send(client, job("new"), job("new", value="other"))
    assert answer.status == 422 and "also that of records[0]" in answer.error
    assert client.values("t") == ["a", ""]


def test_a_refusal_says_if_other_partitions_were_written(client):
    client.create_topic("t", 2)
    client.produce("t", job("a", partition=0))
    answer = send(client, job("a", partition=0, value="other"), job("b", partition=1))
    assert answer.status == 422 and answer.json["maybe_written"], answer
    assert placed(client.produce("t", job("b", partition=1))) == [(0, True)]


def test_bad_keys_are_explained(client):
    client.create_topic("t")
    for wrong in "", "k" * 201, 7, ["k"]:
        answer = send(client, {"value": "v", "idempotency_key": wrong})
        assert answer.status == 400 and "string of 1 to 200 bytes" in answer.error
    answer = send(client, job("a", sequence=0, partition=0), producer_id="p")
    assert answer.status == 400 and "cannot be used with a producer_id" in answer.error
    assert send(client, *(job(i) for i in range(100001))).status == 413
    assert placed(client.produce("t", job("k" * 200), job("v", idempotency_key=None))) == [
        (0, False), (1, False)]


def test_the_idempotency_key_chooses_the_partition_of_a_record_without_a_key(client):
    client.create_topic("t", 5)
    first = client.produce("t", *map(job, range(40)))
    assert {result["partition"] for result in first} == set(range(5))
    assert places(client.produce("t", *map(job, reversed(range(40))))) == places(first)[::-1]
    keyed = client.produce("t", {"key": "k", "value": "v"}, job("x", key="k"), job("y", key="k"))
    assert len({result["partition"] for result in keyed}) == 1


def test_a_conditional_append_can_be_repeated(client):
    def append(expected, *records):
        return client.post("/topics/t/partitions/0/append",
                           {"expected_offset": expected, "records": records})

    client.create_topic("t")
    assert append(1, job("a")).json["end_offset"] == 0
    assert placed(append(0, job("a"), job("b")).json["results"]) == [(0, False), (1, False)]
    assert placed(append(0, job("a"), job("b")).json["results"]) == [(0, True), (1, True)]
    assert append(2, job("b"), job("c")).status == 422
    assert client.values("t") == ["a", "b"]


def test_one_user_cannot_suppress_the_record_of_another(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic("t")
    users = [admin.add_user(name, "write:t") for name in "ab"]
    for is_repeat in False, True:
        for offset, user in enumerate(users):
            http = admin.broker.client(key=user.secret)
            assert placed(http.produce("t", job("a"))) == [(offset, is_repeat)]
        admin.broker.restart()


def test_keys_survive_kills_restarts_and_a_restore(make_broker):
    """The large batches reach the journal only as references."""
    broker = make_broker()
    broker.client().create_topic("t", 2)
    records, first = [], []
    for number, end in enumerate([broker.kill9, broker.stop, broker.kill9, broker.kill9]):
        new = [job(f"{number}-{i}", value="v" * (3000 if number == 2 else 1)) for i in range(500)]
        first += places(broker.client().produce("t", *new))
        records += new
        end()
        again = broker.start().client().produce("t", *records)
        assert places(again) == first and all(result["duplicate"] for result in again)
    assert restored(make_broker, broker).client().produce("t", *records) == again


def test_a_mirror_copies_the_record_without_its_key(make_broker, broker, client):
    source = make_broker()
    source.client().create_topic("t")
    source.client().produce("t", job("a"))
    mirrors.create(broker, source)
    mirrors.catch_up(broker)
    broker.esk("mirror", "promote", "prod")
    assert placed(client.produce("t", job("a"), job("a"))) == [(1, False), (1, True)]
    assert client.values("t") == ["a", "a"]


def test_a_key_is_forgotten_after_the_window_and_not_before(broker, client, monkeypatch):
    client.create_topic("short", idempotency_window_ms=1000)
    client.create_topic("long", idempotency_window_ms=900000)
    client.create_topic("t")
    began = time.monotonic()
    for topic in "short", "long", "t":
        client.produce(topic, job("a"))
    until(lambda: placed(client.produce("short", job("a", value="a"))) == [(1, False)])
    assert time.monotonic() - began >= 1
    broker.stop()
    set_clock(monkeypatch, time.time() + 610)
    client = broker.start().client()
    assert placed(client.produce("long", job("a")) + client.produce("t", job("a"))) == [
        (0, True), (1, False)]


def test_full_memory_refuses_the_heaviest_user_and_forgets_nothing(make_broker):
    admin = Admin(make_broker("--auth", "required", "--memory", "32MiB", "--shards", "1"))
    admin.http.create_topic("t")
    heavy, light = (admin.add_user(name, "write:t").http for name in "ab")
    names = itertools.count()
    for size in 4000, 200, 10:
        while (answer := send(heavy, *(job(next(names)) for _ in range(size)))).status == 200:
            pass
    assert answer.status == 503 and "idempotency_window_ms, or raise --memory" in answer.error
    assert_reported(admin.broker, "producer_memory", admin.http)
    assert placed(heavy.produce("t", job(0))) == [(0, True)]
    assert send(light, *map(job, range(1000))).status == send(heavy, {"value": "v"}).status == 200
    # The chart's --memory is 16 times as large, and must hold 1,000 keys a second for 10 minutes.
    assert 16 * admin.http.consume("t")["high_watermark"] > 600 * 1000
    assert admin.http.put("/topics/t/config", {"idempotency_window_ms": 1000}).status == 200
    until(lambda: send(heavy, job("later")).status == 200)
    until(lambda: used(admin.http, "producer_memory") == 0)


def test_a_full_disk_still_recognizes_a_repeat(make_disk, make_broker):
    disk = make_disk(96)
    client = make_broker("--shards", "1", data_dir=disk.data_dir).client()
    client.create_topic("t")
    client.produce("t", job("a"))
    disk.leave(4 << 20)
    small_disks.write_until(client, "t", 507)
    assert placed(client.produce("t", job("a"))) == [(0, True)]


def test_concurrent_requests_on_all_nodes_store_a_record_once_through_changes_of_leader(cluster):
    def insist(node, records):
        def attempt():
            answer = send(node.client(), *records)
            assert answer.status in (200, 503, 504), answer
            return answer.status == 200 and answer.json["results"]

        return until(attempt)

    cluster[1].client().create_topic("t")
    known = {}
    for turn in range(3):
        leader = cluster.settle().leader("t")
        others = [node for node in cluster if node is not leader]
        batches = [[job(i) for i in range(start, 100 * turn + 100, step)]
                   for start, step in itertools.product(range(2), range(1, 5))]
        with concurrent.futures.ThreadPoolExecutor(16) as pool:
            results = pool.map(insist, others * len(batches), [b for b in batches for _ in others])
            if turn > 0:
                (leader.kill9 if turn == 1 else leader.stop)()
            for records, answers in zip((b for b in batches for _ in others), results, strict=True):
                for record, answer in zip(records, answers, strict=True):
                    assert known.setdefault(record["value"], answer["offset"]) == answer["offset"]
        if turn > 0:
            leader.start()
    follower = next(node for node in cluster.settle() if node is not cluster.leader("t"))
    assert send(follower.client(), job(0, value="other")).status == 422
    assert follower.client().values("t") == sorted(known, key=known.get) and len(known) == 300


def test_a_new_replica_gets_the_keys_with_its_snapshot(make_cluster):
    cluster = make_cluster(1)
    cluster[1].client().create_topic("t")
    first = cluster[1].client().produce("t", *map(job, range(5000)))
    cluster[1].restart()
    cluster.add()
    cluster.add()
    cluster.settle()[1].kill9()
    again = cluster.settle()[2].client().produce("t", *map(job, range(5000)))
    assert again == [result | {"duplicate": True} for result in first]


@pytest.mark.parametrize("batch", ["1", "100"])
def test_esk_can_run_again(broker, client, batch):
    client.create_topic("t")
    arguments = "produce", "t", "--batch", batch, "--idempotency-key"
    assert "2 records written" in broker.esk(*arguments, "day-1", stdin="a\na\n").stdout
    assert "1 record written, and 2 by an earlier run" in broker.esk(
        *arguments, "day-1", stdin="a\na\nb\n").stdout
    assert placed(client.produce("t", job("day-1:3", value="b"))) == [(2, True)]
    refused = broker.esk(*arguments, "day-1", stdin="c\n", check=False)
    assert refused.returncode == 1 and "line 1, idempotency_key was used" in refused.stderr
    for wrong in [""], ["k", "--binary"], ["k", "one", "two"]:
        assert broker.esk(*arguments, *wrong, stdin="c\n", check=False).returncode == 2
    assert client.values("t") == ["a", "a", "b"]
