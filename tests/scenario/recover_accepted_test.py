# SPDX-License-Identifier: Apache-2.0
"""An --apply that succeeds has produced the accepted plan, at whichever attempt."""
import pytest

from harness import recovery
from harness.bucket import COLD, QUICK, Bucket, figures, fill, freeze, manifest_end, refusal, value
from harness.recovery import GAP, kept, ranges
from harness.restores import stop_without_spares
from harness.waiting import until

pytestmark = pytest.mark.hooks

DENIED = refusal(403, "AccessDenied")
BEFORE_CHANGES = "folder:1:EIO:*/collected.parts*"
AFTER_LOGS = "rename:1:EIO:*/reconcile*"
OTHER_PLAN = "not the id of the present plan"


@pytest.fixture
def bucket():
    with Bucket() as made:
        yield made


@pytest.fixture
def new(bucket, make_broker):
    """Makes a stopped broker with an empty directory."""
    return lambda: make_broker(*bucket.options, *QUICK, start=False,
                               environment=dict(bucket.environment))


def wait_until_stored(bucket, client, end, topic="t"):
    def lists():
        return [bucket.read(name) for name in bucket.names("/list.")]

    until(lambda: figures(client, topic).get("cold_end_offset") == end
          and end in map(manifest_end, lists()))


def interrupt(broker, fault, *words):
    broker.environment["ESKER_FAULTS"] = fault
    assert "Input/output error" in recovery.refusal(broker, *words)
    del broker.environment["ESKER_FAULTS"]


def fail_once_accepted(bucket, broker, is_due):
    """Makes the bucket fail in the run on the disk, and in all later ones."""
    def behave(call):
        is_accepted = (broker.data_dir / "declarations").exists()
        return DENIED if is_accepted and is_due(call) else bucket.honestly(call)

    bucket.behave = behave


def lose_segment(new, bucket, tiered):
    """Returns a stopped broker with the offsets 0-15, which lacks the segment of 4-7."""
    old = new().start()
    old.client().create_topic("t", tiered=tiered, segment_bytes=4096)
    fill(old.client(), 0, 16)
    if tiered:
        wait_until_stored(bucket, old.client(), 12)
    stop_without_spares(old)
    [path] = old.data_dir.glob(f"groups/*/{4:020}.segment")
    path.unlink()
    return old


@pytest.fixture
def backup(new, bucket, data_root):
    """Has the offsets 0-7 of t, whose uploads reach offset 15."""
    old = new().start()
    old.client().create_topic("t", **COLD)
    freeze(old.client(), 0, 8)
    old.esk("backup", path := str(data_root / "backup"))
    for first in 8, 12, 16:  # Each segment becomes an object of its own.
        freeze(old.client(), first, first + 4)
    wait_until_stored(bucket, old.client(), 16)
    old.kill9()
    return path


def test_a_repeat_fills_the_hole_of_the_first_attempt_from_the_store(new, bucket):
    source, heir = str(lose_segment(new, bucket, tiered=True).data_dir), new()
    plan = heir.plan(source)
    assert ranges(plan, "t", "kept") == [(0, 16)]
    fail_once_accepted(bucket, heir, lambda _: True)
    assert "AccessDenied" in recovery.refusal(heir, source, "--apply", plan["id"])
    bucket.behave = bucket.honestly
    assert heir.plan(source, "--apply", plan["id"])["applied"]
    assert heir.start().client().values("t") == [*map(value, range(16))]


@pytest.mark.parametrize("has_source", [False, True])
def test_a_repeat_shows_the_holes_of_the_first_attempt(new, bucket, has_source):
    old = lose_segment(new, bucket, tiered=False)
    heir, sources = (new(), [str(old.data_dir)]) if has_source else (old, [])
    plan = heir.plan(*sources)
    assert ranges(plan, "t", "lost") == [(4, 8), (16, None)]
    interrupt(heir, AFTER_LOGS, *sources, "--apply", plan["id"])
    assert heir.plan(*sources, "--apply", plan["id"])["partitions"] == plan["partitions"]


def test_a_run_on_the_disk_that_misses_an_earlier_recovery_stops(new, bucket, backup):
    successor = new().start_recovered(backup)
    successor.client().create_topic("later", **COLD)
    freeze(successor.client(), 0, 12, "later")
    wait_until_stored(bucket, successor.client(), 8, "later")
    heir = new()
    until(lambda: kept(heir.plan(backup)).get(("later", 0)) == [(0, 8)])
    successor.kill9()
    apply = backup, "--apply", heir.plan(backup)["id"]
    fail_once_accepted(bucket, heir, lambda call: call.query.get("prefix") == bucket.PREFIX)
    assert "would differ from the accepted plan" in recovery.refusal(heir, *apply)
    assert OTHER_PLAN in recovery.refusal(heir, *apply)
    bucket.behave = bucket.honestly
    assert heir.plan(*apply)["applied"]
    client = heir.start().client()
    assert client.values("later") == [*map(value, range(8))]
    assert client.values("t") == [*map(value, range(16))]


def test_a_repeat_that_cannot_look_for_an_earlier_recovery_is_another_plan(new, bucket, backup):
    heir = new()
    apply = backup, "--apply", heir.plan(backup)["id"]
    interrupt(heir, BEFORE_CHANGES, *apply)
    fail_once_accepted(bucket, heir, lambda call: call.query.get("prefix") == bucket.PREFIX)
    assert OTHER_PLAN in recovery.refusal(heir, *apply)


def test_an_object_that_is_lost_during_the_apply_needs_a_new_plan(new, bucket, backup):
    heir = new()
    apply = backup, "--apply", heir.plan(backup)["id"]
    [name] = bucket.names(f"/{8:020}")

    def behave(call):
        if (heir.data_dir / "declarations").exists():
            bucket.objects.pop(name, None)
        return bucket.honestly(call)

    bucket.behave = behave
    assert "would differ from the accepted plan" in recovery.refusal(heir, *apply)
    assert OTHER_PLAN in recovery.refusal(heir, *apply)
    assert ranges(heir.recover(backup), "t", "kept") == [(0, 8), (12, 16)]
    assert heir.start().client().values("t") == [*map(value, [*range(8), *range(12, 16)])]


@pytest.mark.parametrize(("option", "end", "gap"),
                         [("--without-uploads", 8, GAP), ("--no-gap", 16, 0)])
def test_a_repeat_has_the_accepted_options(new, backup, option, end, gap):
    heir = new()
    apply = backup, "--apply", heir.plan(backup, option)["id"]
    interrupt(heir, BEFORE_CHANGES, *apply, option)
    assert heir.plan(*apply)["applied"]
    client = heir.start().client()
    assert client.values("t") == [*map(value, range(end))]
    assert client.produce("t", "next")[0]["offset"] == 16 + gap


def test_a_repeat_takes_no_further_option(new, backup):
    heir = new()
    apply = backup, "--apply", heir.plan(backup)["id"]
    interrupt(heir, BEFORE_CHANGES, *apply)
    for option in ["--no-gap"], ["--without-uploads"], ["--declare-copy", "rehearsal:a"]:
        assert OTHER_PLAN in recovery.refusal(heir, *apply, *option)
    assert heir.plan(*apply)["applied"]
