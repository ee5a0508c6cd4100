# SPDX-License-Identifier: Apache-2.0
"""Buckets that refuse only some requests, as under a retention policy or a hold."""
import pytest
from tier_bucket_test import FIRST, on_records

from harness.bucket import COLD, QUICK, Bucket, figures, fill, freeze, refusal, status, value
from harness.waiting import until


@pytest.fixture
def bucket():
    with Bucket() as made:
        yield made


@pytest.fixture
def start(bucket, make_broker):
    return lambda *options, **more: make_broker(*bucket.options, *QUICK, *options,
                                                environment=bucket.environment, **more)


@pytest.fixture
def broker(start):
    """The short delay also makes it upload unchanged metadata again and again."""
    made = start("--tier-delete-delay", "50ms")
    made.client().create_topic("t", **COLD)
    return made


def refuse(store, method, part):
    store.behave = lambda call: (refusal(403, "Locked") if call.command == method
                                 and part in call.name else store.honestly(call))


def verdict(client):
    return client.get("/cluster/health").json["verdict"]


def await_failure(client, name):
    until(lambda: verdict(client) == "degraded" and name in (status(client)["last_error"] or ""))


def lift(store, client):
    store.behave = store.honestly
    until(lambda: verdict(client) == "healthy")


def test_records_stay_on_the_disk_until_a_stored_manifest_lists_them(start, bucket, broker, client):
    freeze(client, 0, 8)
    manifest, = bucket.names("list.a")
    refuse(bucket, "PUT", manifest)
    fill(client, 8, 20)
    until(lambda: figures(client)["cold_end_offset"] == 16)
    for _ in range(2):
        client.post("/admin/run-retention")
        assert figures(client)["local_start_offset"] == 4
        client = broker.restart().client()
        await_failure(client, manifest)
    assert figures(client)["pending_bytes"] > 12000
    client.create_topic("other", **COLD)
    freeze(client, 0, 8, "other")
    assert verdict(client) == "degraded"
    verified = broker.esk("tier", "verify", check=False)
    assert verified.returncode == 1 and "t/0 offsets 4-15: a restore would not" in verified.stdout

    local_bytes = figures(client)["local_bytes"]
    client.post("/topics/t/trim", {"offset": 8})
    until(lambda: figures(client)["local_bytes"] < local_bytes)
    lift(bucket, client)
    until(lambda: figures(client)["local_start_offset"] == 16)
    broker.esk("tier", "verify")
    broker.kill9()
    heir = start(start=False).start_recovered()
    assert heir.client().values("t")[-8:] == [value(n) for n in range(8, 16)]


def fill_partition(client, partition):
    for at in 0, 4:
        client.produce("t", *({"value": value(n), "partition": partition}
                              for n in range(at, at + 4)))


def await_release(client, partition):
    until(lambda: figures(client, "t", partition).get("local_start_offset") == 4)


def grow(client, count):
    assert client.put("/topics/t/partitions", {"partitions": count}).status == 200


def test_added_partitions_wait_until_the_stored_catalogue_lists_them(start, bucket, broker, client):
    grow(client, 2)
    fill_partition(client, 1)
    await_release(client, 1)
    refuse(bucket, "PUT", "/catalogue.")
    grow(client, 3)
    fill_partition(client, 2)
    for first in 0, 8:
        freeze(client, first, first + 8)
        await_failure(client, "/catalogue.")
        row = figures(client, "t", 2)
        assert row["local_start_offset"] == 0 < row["pending_bytes"]
        client = broker.restart().client()
    lift(bucket, client)
    await_release(client, 2)
    broker.kill9()
    heir = start(start=False).start_recovered()
    assert figures(heir.client(), "t", 2)["cold_end_offset"] == 4


def test_a_restored_broker_waits_for_its_own_stored_catalogue(start, bucket, broker, client):
    freeze(client, 0, 8)
    broker.kill9()
    refuse(bucket, "PUT", "/catalogue.")
    heir = start(start=False).start_recovered()
    client, before = heir.client(), bucket.names(".records")
    fill(client, 8, 16)
    bucket.calls.clear()
    until(lambda: bucket.count("PUT", "/catalogue.") > 10)
    heir.esk("tier", "verify")
    assert bucket.names(".records") == before
    lift(bucket, client)
    freeze(client, 16, 20)


def test_every_node_learns_what_the_stored_catalogue_lists(bucket, make_cluster):
    cluster = make_cluster(0, *bucket.options, *QUICK)
    for _ in range(2):
        cluster.add(environment=bucket.environment)
    client = cluster.settle()[1].client()
    client.create_topic("t", **COLD)
    freeze(client, 0, 8)
    refuse(bucket, "PUT", "/catalogue.")
    grow(client, 3)
    for partition in 1, 2:
        fill_partition(client, partition)
    freeze(client, 8, 16)
    assert bucket.names("/1/") + bucket.names("/2/") == []
    bucket.behave = bucket.honestly
    for partition in 1, 2:
        await_release(client, partition)


def test_verify_finds_lost_and_outdated_copies_of_the_metadata(start, bucket):
    client = start().client()
    client.create_topic("t", **COLD)
    outdated = bucket.read(until(lambda: bucket.names("catalogue.a"))[0])
    grow(client, 2)
    fill_partition(client, 1)
    await_release(client, 1)
    for part, answer, fault in [("/catalogue", (200, {}, outdated), "does not list them"),
                                ("/catalogue", refusal(404, "NoSuchKey"), "is missing"),
                                ("/catalogue", (200, {}, b"?"), "is damaged"),
                                ("/list", refusal(404, "NoSuchKey"), "is missing"),
                                ("/list", (200, {}, b"?"), "is damaged")]:
        bucket.behave = lambda call, part=part, answer=answer: (
            answer if call.command == "GET" and part in call.path else bucket.honestly(call))
        found, = client.post("/admin/tiered/t/1/verify", {}).json["faults"]
        assert f"{part} {fault}" in found["error"]
        assert (found["start_offset"], found["end_offset"]) == (0, 3)


@pytest.mark.parametrize("part", ["/catalogue.", "/commits.", ".records"])
def test_other_uploads_do_not_hide_one_that_fails(bucket, client, part):
    freeze(client, 0, 8)
    refuse(bucket, "PUT", part)
    fill(client, 8, 12)
    await_failure(client, part)
    other = "/catalogue.b" if part == "/commits." else "/commits.b"
    for _ in range(5):
        bucket.calls.clear()
        until(lambda: bucket.count("PUT", other))
        assert verdict(client) == "degraded"
    lift(bucket, client)


def test_listings_do_not_hide_reads_that_fail(bucket, broker, client):
    freeze(client, 0, 8)
    client = broker.restart("--tier-interval", "200ms").client()
    refuse(bucket, "GET", ".records")
    until(lambda: client.get(FIRST).status == 503 and verdict(client) == "degraded")
    lift(bucket, client)


def test_a_call_that_succeeds_on_a_retry_is_no_failure(bucket, client):
    refusals = [refusal(500, "InternalError")] * 4
    on_records(bucket, "PUT", lambda call: refusals.pop() if refusals else bucket.honestly(call))
    fill(client, 0, 8)
    until(lambda: verdict(client) != "healthy" or figures(client).get("local_start_offset"))
    assert (verdict(client), status(client)["last_error"], refusals) == ("healthy", None, [])


@pytest.mark.parametrize("deletes_topics", [False, True])
def test_a_held_object_is_reported_and_keeps_no_other(bucket, client, deletes_topics):
    client.create_topic("u", **COLD)
    for topic in "tu":
        for first, end in (0, 8), (8, 12), (12, 16):
            freeze(client, first, end, topic)
    held = bucket.names(".records")[0]
    refuse(bucket, "DELETE", held)
    for topic in "tu":
        if deletes_topics:
            client.delete(f"/topics/{topic}")
        else:
            client.post(f"/topics/{topic}/trim", {"offset": 12})
    until(lambda: bucket.names(".records") == [held])
    await_failure(client, held)
    lift(bucket, client)
    until(lambda: not bucket.names(".records"))


def test_a_held_orphan_keeps_no_other(bucket, broker, client):
    def spoil(call):
        if call.command == "PUT" and ".records" in call.name:
            bucket.honestly(call)
        return refusal(403, "Locked") if ".records" in call.name else bucket.honestly(call)

    bucket.behave = spoil
    fill(client, 0, 8)
    held, = until(lambda: bucket.names(".records"))
    broker.restart()
    other, = until(lambda: set(bucket.names(".records")) - {held})
    broker.stop()
    refuse(bucket, "DELETE", held)
    client = broker.start().client()
    until(lambda: other not in bucket.objects)
    await_failure(client, held)
    lift(bucket, client)
    until(lambda: held not in bucket.objects)
