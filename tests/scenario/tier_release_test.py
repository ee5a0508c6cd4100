# SPDX-License-Identifier: Apache-2.0
"""Local files go only if their objects are readable, or if an outage has filled a disk."""
from collections.abc import Callable

import pytest

from harness.broker import Broker
from harness.bucket import (
    Bucket,
    figures,
    fill,
    has_manifest,
    manifest_end,
    objects,
    refusal,
    status,
    value,
)
from harness.http import HttpClient
from harness.losses import reasons
from harness.small_disks import MIB, write, write_until
from harness.waiting import until

OPTIONS = "--tier-interval", "50ms", "--retention-interval", "50ms"
DENIED = refusal(403, "AccessDenied")


@pytest.fixture
def bucket(monkeypatch):
    with Bucket() as made:
        for name, text in made.environment.items():
            monkeypatch.setenv(name, text)
        yield made


def refuse_manifests_beyond(bucket, end):
    def behave(call):
        is_manifest = call.command == "PUT" and "/list." in call.name
        return DENIED if is_manifest and manifest_end(call.body) > end else bucket.honestly(call)
    bucket.behave = behave


def lower_local_retention(client):
    until(lambda: client.put("/topics/t/config", {"local_retention_bytes": 0}).status == 200)


def run_retention(client: HttpClient) -> int:
    """Returns the local start after a complete pass."""
    assert client.post("/admin/run-retention").status == 200
    return figures(client)["local_start_offset"]


@pytest.mark.parametrize("fault", ["missing", "damaged", "refused"])
def test_the_last_readable_copy_stays(bucket: Bucket, make_broker: Callable[..., Broker],
                                      fault: str) -> None:
    broker = make_broker(*bucket.options, "--tier-interval", "50ms")
    client = broker.client()
    client.create_topic("t", tiered=True, segment_bytes=4096)
    for end in range(0, 16, 4):
        fill(client, end, end + 4)
        until(lambda end=end: end == 0 or has_manifest(bucket, end))
    name = objects(client)[1]["object"]
    intact = bucket.objects[name]
    if fault == "missing":
        del bucket.objects[name]
    elif fault == "damaged":
        bucket.objects[name] = bytes(len(intact))
    else:
        bucket.behave = lambda call: DENIED if call.name == name else bucket.honestly(call)
    lower_local_retention(client)
    assert run_retention(client) == 4
    assert client.values("t") == [value(number) for number in range(16)]
    until(lambda: "object_store_failing" in reasons(broker))
    bucket.objects[name], bucket.behave = intact, bucket.honestly
    until(lambda: figures(client)["local_start_offset"] == 12)
    until(lambda: "object_store_failing" not in reasons(broker))


@pytest.mark.root
def test_a_full_broker_keeps_the_last_copy_of_a_missing_object(bucket: Bucket,
                                                               uploaded: Broker) -> None:
    for name in [name for name in bucket.objects if name.endswith(".records")]:
        del bucket.objects[name]
    client = uploaded.start().client()
    lower_local_retention(client)
    until(lambda: "local segments" in str(status(client).get("last_error")))
    bucket.behave = lambda _: DENIED
    until(lambda: "403" in str(status(client).get("last_error")))
    write_until(client, "t", 507)
    assert run_retention(client) == 0


def test_a_new_leader_releases_exactly_what_the_stored_manifest_lists(bucket, make_cluster):
    cluster = make_cluster(3, *bucket.options, *OPTIONS)
    cluster[1].client().create_topic("t", tiered=True, segment_bytes=4096)
    for node in cluster.settle():
        node.wait_for_event("tier-claimed")
    first = cluster.leader("t")
    client = first.client()
    fill(client, 0, 12)
    until(lambda: has_manifest(bucket, 8))
    refuse_manifests_beyond(bucket, 8)
    fill(client, 12, 20)
    until(lambda: figures(client)["cold_end_offset"] == 16)
    first.kill9()
    client = cluster.leader("t").client()
    lower_local_retention(client)
    assert until(lambda: figures(client).get("local_start_offset")) == 8
    bucket.behave = bucket.honestly
    until(lambda: figures(client)["local_start_offset"] == 16)
    assert client.values("t") == [value(number) for number in range(20)]


@pytest.mark.root
@pytest.mark.slow
def test_a_broker_that_starts_in_an_outage_releases_once_its_disk_is_full(bucket, make_disk,
                                                                          make_broker):
    broker = make_broker(*bucket.options, *OPTIONS, data_dir=make_disk(64).data_dir)
    client = broker.client()
    client.create_topic("t", tiered=True, segment_bytes=MIB)
    for _ in range(11):
        assert write(client, "t", quarters=4) == 200
    until(lambda: has_manifest(bucket, 40))
    refuse_manifests_beyond(bucket, 40)
    assert write(client, "t", quarters=4) == 200
    until(lambda: figures(client)["cold_end_offset"] == 44)
    bucket.behave = lambda _: DENIED
    client = broker.restart().client()
    lower_local_retention(client)
    until(lambda: client.get("/admin/tier").json.get("last_error"))
    assert client.post("/admin/run-retention").status == 200
    assert figures(client)["local_start_offset"] == 0
    until(lambda: write(client, "t", quarters=4) and figures(client)["local_start_offset"])
    write_until(client, "t", 200)
    assert figures(client)["local_start_offset"] == 40


@pytest.mark.root
@pytest.mark.slow
def test_a_full_follower_that_is_behind_loses_its_released_files_too(bucket, make_disk,
                                                                     make_cluster):
    cluster = make_cluster(0, *bucket.options, *OPTIONS)
    for mib in 200, 200, 64:
        cluster.add(data_dir=make_disk(mib).data_dir)
    client = cluster.settle()[1].client()
    client.create_topic("t", tiered=True, segment_bytes=MIB)
    cluster[1].esk("cluster", "move", "t", "0", "1", "2", "3", "--wait")
    refuse_manifests_beyond(bucket, 60)
    for _ in range(16):
        write_until(client, "t", 200)
    until(lambda: has_manifest(bucket, 60))
    until(lambda: write(client, "t", quarters=4) and cluster[3].events("produce_no_space"))
    write_until(client, "t", 200)
    bucket.behave = lambda _: DENIED
    lower_local_retention(client)
    until(lambda: figures(client)["local_start_offset"] == 60)
    until(lambda: len({row["applied_index"] for row in cluster.replicas("t").values()}) == 1)
    until(lambda: min(int(path.name[:20])
                      for path in cluster[3].data_dir.glob("groups/*/*.segment")) == 60)


@pytest.fixture
def uploaded(bucket, make_disk, make_broker):
    """A stopped broker on a small disk, which still has the records that it has uploaded."""
    broker = make_broker(*bucket.options, *OPTIONS, data_dir=make_disk(64).data_dir)
    client = broker.client()
    client.create_topic("t", tiered=True, segment_bytes=MIB)
    for end in range(0, 12, 4):
        assert write(client, "t", quarters=4) == 200
        until(lambda end=end: end == 0 or has_manifest(bucket, end))
    assert broker.stop() == 0
    return broker


@pytest.mark.root
def test_a_full_broker_keeps_the_last_copies_if_its_bucket_is_gone(bucket, uploaded):
    bucket.behave = lambda _: refusal(404, "NoSuchBucket")
    client = uploaded.start().client()
    until(lambda: status(client).get("last_error"))
    lower_local_retention(client)
    write_until(client, "t", 507)
    assert client.post("/admin/run-retention").status == 200
    assert (figures(client)["local_start_offset"], status(client)["state"]) == (0, "missing")
    bucket.behave = bucket.honestly
    until(lambda: figures(client)["local_start_offset"])


@pytest.mark.root
@pytest.mark.slow
def test_a_full_broker_releases_if_an_outage_interrupts_its_inquiry(bucket, uploaded):
    def fail_after_inquiry(call):
        has_asked = any("/claims/ffffffffff" in name for name in list(bucket.objects))
        return DENIED if has_asked and "prefix" in call.query else bucket.honestly(call)

    bucket.behave = fail_after_inquiry
    (uploaded.data_dir / "tier.place").write_bytes(b"rebooted" * 2)
    client = uploaded.start().client()
    lower_local_retention(client)
    until(lambda: write(client, "t", quarters=4) and figures(client)["local_start_offset"])
    assert status(client)["state"] == "inquiring"


@pytest.mark.root
@pytest.mark.slow
def test_a_follower_without_room_to_catch_up_loses_its_released_files(bucket, make_disk,
                                                                      make_cluster):
    """The follower refuses no append, so it does not count as full."""
    cluster = make_cluster(0, *bucket.options, *OPTIONS)
    for mib in 200, 200, 88:  # The reserve and the watermark take 24 MiB, so 66 MiB cannot fit.
        cluster.add("--memory", "32MiB", data_dir=make_disk(mib).data_dir)
    client = cluster.settle()[1].client()
    client.create_topic("t", tiered=True, segment_bytes=MIB)
    cluster[1].esk("cluster", "move", "t", "0", "1", "2", "3", "--wait")
    refuse_manifests_beyond(bucket, 140)

    def write_and_replicate(size_mib):
        for _ in range(size_mib):
            write_until(client, "t", 200)
        until(lambda: len({row["applied_index"] for row in cluster.replicas("t").values()}) == 1)

    write_and_replicate(36)
    until(lambda: has_manifest(bucket, 140))
    cluster[3].stop()
    write_and_replicate(30)
    cluster[3].start().wait_for_event("install-failed")
    lower_local_retention(client)
    cluster[3].wait_for_event("segments-discarded")
    write_and_replicate(1)
