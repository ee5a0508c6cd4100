# SPDX-License-Identifier: Apache-2.0
"""Restores from a bucket that fails or refuses, and the check that precedes them."""
import itertools
import random
import threading

import pytest

from harness import recovery
from harness.bucket import (
    COLD,
    QUICK,
    Bucket,
    figures,
    freeze,
    has_manifest,
    manifest_end,
    refusal,
    status,
    value,
)
from harness.waiting import until

DENIED = refusal(403, "AccessDenied")


@pytest.fixture
def bucket():
    with Bucket() as made:
        yield made


@pytest.fixture
def start(bucket, make_broker):
    def started(*options):
        broker = make_broker(*bucket.options, *options, environment=bucket.environment)
        broker.wait_for_event("tier-claimed")
        return broker

    return started


@pytest.fixture
def new(bucket, make_broker):
    """A stopped broker with an empty directory."""
    return make_broker(*bucket.options, environment=bucket.environment, start=False)


def lose_cluster(start, bucket, partitions):
    """Each partition of t uploads one record, its number, and loses a second one."""
    old = start("--tier-interval", "10ms" if partitions < 100 else "1s", *QUICK[2:])
    client = old.client()
    client.create_topic("t", partitions, segment_bytes=4096)
    for first, _ in itertools.product(range(0, partitions, 500), range(2)):
        client.produce("t", *({"value": value(n) * 3, "partition": n}
                              for n in range(first, min(first + 500, partitions))))
    for partition, offset in (0, 1), (1, 2):
        client.post("/groups/g/commit", {"topic": "t", "partition": partition, "offset": offset})
    client.put("/topics/t/config", {"tiered": True, "segment_bytes": 4096})

    def is_listed():
        ends = [manifest_end(bucket.objects[name]) for name in bucket.names("list.b")]
        return ends == [1] * partitions and bucket.names("commits.b")

    until(is_listed, timeout_s=300)
    old.kill9()


def fail_some(bucket, share):
    """Requests fail in every way that the services call transient."""
    def cut(call):
        code, headers, body = bucket.honestly(call)
        return code, headers | {"Content-Length": len(body) + 1}, body[:len(body) // 2]

    chance, failed = random.Random(1), []
    faults = [*(lambda _, answer=answer: refusal(*answer) for answer in [
        (503, "SlowDown"), (500, "InternalError"), (502, ""), (504, ""), (429, ""), (408, ""),
        (400, "RequestTimeout")]), cut, lambda call: bucket.honestly(call) and None]

    def behave(call):
        # The order of concurrent requests varies, so chance alone might spare a whole method.
        if chance.random() >= share and call.command in failed:
            return bucket.honestly(call)
        failed.append(call.command)
        return faults[len(failed) % len(faults)](call)

    bucket.behave = behave
    return failed


@pytest.mark.parametrize("partitions, share", [
    (12, 0.15), pytest.param(2000, 0.05, marks=pytest.mark.slow)])
def test_one_run_restores_everything_while_requests_fail(start, new, bucket, partitions, share):
    lose_cluster(start, bucket, partitions)
    failed = fail_some(bucket, share)
    plan = new.recover(timeout_s=300)  # The bucket's Python answers four requests a partition.
    assert recovery.kept(plan) == {("t", n): [(0, 1)] for n in range(partitions)}
    assert len(failed) >= 9 and set(failed) == {"GET"}
    client = new.start().client()
    for n in range(0, partitions, 1 + partitions // 50):
        assert client.values("t", n) == [value(n) * 3]


def test_silences_are_restored(start, new, bucket):
    def start_with_silence(*options):
        broker = start(*options)
        broker.esk("silence", "set", "nightly", "--group", "report-*")
        return broker

    lose_cluster(start_with_silence, bucket, 2)
    [silence] = new.start_recovered().client().get("/admin/silences").json["silences"]
    assert silence == {"name": "nightly", "group": "report-*"}


def test_a_request_that_stalls_is_repeated(start, new, bucket):
    lose_cluster(start, bucket, 2)
    stalls = [bucket.hanging]
    bucket.behave = lambda call: (stalls.pop() if stalls and "list." in call.name
                                  else bucket.honestly)(call)
    assert recovery.kept(new.plan("--tier-timeout", "500ms"))["t", 0] == [(0, 1)] and not stalls


@pytest.mark.parametrize("options", [[], ["--no-gap"]])
def test_an_interrupted_restore_is_repeated_before_any_start(start, new, bucket, options):
    def refuse_second_read(call):
        is_due = "/2/list.b" in call.name and bucket.count("GET", "/2/list.b") > 1
        return DENIED if is_due else bucket.honestly(call)

    lose_cluster(start, bucket, 4)
    apply = "--apply", new.plan(*options)["id"], *options
    bucket.calls.clear()
    bucket.behave = refuse_second_read
    assert "topic t, partition 2" in recovery.refusal(new, *apply)
    assert bucket.count("GET", "/2/list.b") <= 3, "a refusal is checked, but not retried"
    bucket.behave = bucket.honestly
    assert new.start(ready=False).wait_exit() == 1 and "esker recover" in new.log_text()
    assert new.plan(*apply)["applied"]
    assert "was applied before" in recovery.refusal(new, *apply)
    client = new.start().client()
    assert [client.values("t", n) for n in range(4)] == [[value(n) * 3] for n in range(4)]
    # The commit within the restored records stays, and the one beyond them moves to the new end.
    assert client.get("/groups/g/offsets").json["offsets"] == {
        "t": {"0": 1, "1": figures(client, "t", 1)["high_watermark"]}}


def test_partitions_of_all_topics_are_read_concurrently(start, new, bucket):
    def answer_together(call):
        if call.command == "GET" and "list.a" in call.name:
            barrier.wait()
        return bucket.honestly(call)

    old, barrier = start(*QUICK), threading.Barrier(12, timeout=60)
    for topic in "tuv":
        old.client().create_topic(topic, 4, **COLD)
        freeze(old.client(), 0, 8, topic)
    old.kill9()
    bucket.behave = answer_together
    assert sum(map(len, recovery.kept(new.recover("--tier-timeout", "10m")).values())) == 3


def test_only_a_listing_turns_a_refusal_into_absence(start, new, bucket):
    def like_ceph(call):
        if call.query:
            return DENIED if "/topics/" in call.query["prefix"] and denied == "list" else (
                bucket.honestly(call))
        is_absent = call.command != "PUT" and call.name not in bucket.objects
        return DENIED if is_absent or denied in call.name else bucket.honestly(call)

    denied, bucket.behave = "nothing", like_ceph
    old = start(*QUICK)
    old.esk("tier", "check")
    client = old.client()
    client.create_topic("t", 2, **COLD)
    freeze(client, 0, 8)
    until(lambda: has_manifest(bucket, 4))
    old.stop()
    for denied in "/0/list.a", "list":
        assert "403 AccessDenied" in recovery.refusal(new), denied
    denied = "nothing"
    assert new.start_recovered().client().values("t") == [value(n) for n in range(4)]


def test_a_check_names_each_missing_right_and_claims_nothing(start, bucket):
    def failed_steps(behave):
        bucket.behave = lambda call: behave(call) or bucket.honestly(call)
        result = broker.esk("tier", "check", check=False)
        steps = [line.split("  ")[0] for line in result.stdout.splitlines() if "failed" in line]
        assert result.returncode == bool(steps)
        return steps

    broker = start(*QUICK)
    until(lambda: bucket.objects.clear() or status(broker.client())["state"] == "missing")
    assert failed_steps(lambda _: None) == [] and not bucket.objects
    assert status(broker.client())["state"] == "missing"
    assert failed_steps(lambda call: call.command == "PUT" and DENIED) == ["write"]
    assert "demands --tier-encryption" in broker.esk("tier", "check", check=False).stdout
    assert failed_steps(lambda _: refusal(404, "NoSuchBucket"))
    assert "create the bucket" in broker.esk("tier", "check", check=False).stdout
    assert failed_steps(lambda call: "delimiter" in call.query and DENIED) == ["list clusters"]
    assert failed_steps(lambda call: "/checks/" in call.query.get("prefix", "")
                        and bucket.listing({"prefix": "other"})) == ["list objects"]
    assert failed_steps(lambda call: call.headers["range"] and (200, {}, b"all")) == [
        "read a range"]
    assert failed_steps(lambda call: call.command == "PUT" and call.name in bucket.objects
                        and (200, {}, b"")) == ["overwrite"]
    assert failed_steps(lambda call: call.command == "GET" and call.name in bucket.objects
                        and DENIED) == ["read", "read a range"]
    assert not bucket.objects
    assert failed_steps(lambda call: call.command == "DELETE" and DENIED) == ["delete"]


def test_commits_return_with_only_the_first_copy_of_the_catalogue(start, new, bucket):
    def refuse_later_copies(call):
        stored = [*bucket.names("catalogue.a"), *bucket.names("catalogue.b")]
        is_later = call.command == "PUT" and call.name in stored
        return DENIED if is_later else bucket.honestly(call)

    bucket.behave = refuse_later_copies
    lose_cluster(start, bucket, 2)
    bucket.behave = bucket.honestly
    assert new.plan("--apply", new.plan()["id"])["applied"]
    assert new.start().client().get("/groups/g/offsets").json["offsets"].get("t", {}).get("0") == 1
