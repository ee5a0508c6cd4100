# SPDX-License-Identifier: Apache-2.0
"""Who keeps the object store when a data directory is copied without a declaration."""
import json
import os
import shutil
import signal

import pytest

from harness.broker import pause
from harness.bucket import COLD, QUICK, freeze, status, value
from harness.copies import SMALL, await_renewed_objection, confirm_claim, snapshot
from harness.damage import copy_folder
from harness.mounts import run
from harness.recovery import recover
from harness.releases import released_broker
from harness.status import status_text
from harness.waiting import until

KINDS = ["snapshot", "backup", "new cluster"]
ENDLESS_INQUIRY = ("--tier-interval", "1h")
# A deletion renews the claim, which would make a fresh copy stale.
NO_DELETIONS = ("--tier-delete-delay", "1d")
NO_RENEWALS = ("--tier-interval", "1h")  # A claim is also renewed after 120 intervals.
RELEASE_0_8, RELEASE_0_9 = "68aaea97", "f057438d"


@pytest.fixture
def options(data_root):
    return (*SMALL, *QUICK, "--tier", f"file://{data_root}/store", "--tier-delete-delay", "50ms")


@pytest.fixture
def release():
    """The commit that the original runs, or None for the broker under test."""


@pytest.fixture
def original(make_broker, options, release):
    broker = make_broker(*options, *NO_DELETIONS, start=False)
    broker.program = release and released_broker(release)
    broker.start().client().create_topic("t", **COLD)
    freeze(broker.client(), 0, 12)
    return broker


@pytest.fixture
def make_copy(make_broker, options, original):
    def make(kind, name="copy"):
        if kind == "machine":
            return clone_machine(make_broker, options, original)
        if kind == "backup":
            original.esk("backup", backup := f"{original.data_dir}.backup")
            folder = recover(make_broker, "--restore", backup)
        else:
            folder = snapshot(original, name)
        if kind != "new cluster":
            return make_broker(*options, data_dir=folder, start=False)
        copy = make_broker(*options, start=False)
        copy.recover(folder)
        return copy
    return make


def await_state(broker, state):
    client = broker.client()
    until(lambda: status(client)["state"] == state, broker.log_text)


def reboot(broker):
    place = broker.data_dir / "tier.place"
    place.write_bytes(b"rebooted" + place.read_bytes()[8:])
    return broker


def clone_machine(make_broker, options, original):
    """Returns a broker on a snapshot that finds itself in its recorded place, after a reboot."""
    clone = make_broker(*options)
    await_state(clone, "claimed")
    assert clone.stop() == 0
    place = (clone.data_dir / "tier.place").read_bytes()
    for path in clone.data_dir.iterdir():
        (shutil.rmtree if path.is_dir() else os.unlink)(path)
    for path in snapshot(original, clone.data_dir.name).iterdir():
        path.rename(clone.data_dir / path.name)
    (clone.data_dir / "tier.place").write_bytes(place)
    return reboot(clone)


def expect_unharmed(broker, first=12):
    freeze(broker.client(), first, first + 8)
    assert broker.client().values("t") == [value(n) for n in range(first + 8)]
    broker.esk("tier", "verify")


@pytest.mark.parametrize("kind", [*KINDS, "machine"])
def test_a_fresh_copy_yields_to_its_running_original(original, make_copy, kind):
    copy = make_copy(kind).start()
    await_state(copy, "contested")
    assert copy.client().values("t") == [value(n) for n in range(12)]
    copy.esk("topic", "delete", "t")
    assert original.stop() == 0
    await_state(copy.restart(), "contested")
    expect_unharmed(original.start())
    assert not {"tier-contested", "tier-inquiring"} & {line["event"] for line in original.log}


@pytest.mark.parametrize("kind, has_rebooted, keeps_copy", [
    ("backup", True, False),
    pytest.param("snapshot", True, False, marks=pytest.mark.slow),
    pytest.param("machine", True, False, marks=pytest.mark.slow),
    pytest.param("backup", False, True, marks=pytest.mark.slow),
    pytest.param("new cluster", False, False, marks=pytest.mark.slow),
    pytest.param("new cluster", True, True, marks=pytest.mark.slow)])
def test_a_copy_takes_over_after_a_loss_and_both_stop_if_the_original_returns(
        original, make_copy, kind, has_rebooted, keeps_copy):
    await_state(original.restart(*NO_RENEWALS), "claimed")
    copy = make_copy(kind)
    original.kill9()
    await_state(copy.start(), "claimed")
    if has_rebooted:
        reboot(original)
    await_state(original.start(), "contested")
    await_state(copy, "contested")
    assert "run esk tier claim" in copy.wait_for_event("tier-contested")["text"]
    until(lambda: "`esk tier claim`" in status_text(copy).partition("  remedy ")[2])

    kept, other = (copy, original) if keeps_copy else (original, copy)
    assert other.stop() == 0
    kept.esk("tier", "claim")
    await_state(other.start(), "contested")
    freeze(kept.client(), 12, 20)
    assert kept.client().values("t") == [value(n) for n in range(20)]
    # A restored backup has sealed and uploaded a segment, which the original lists as abandoned.
    report = json.loads(kept.esk("tier", "verify", "--json", check=False).stdout)
    assert report["objects"] > 0 and not report["faults"]
    assert "abandoned_objects" not in report or (kind, kept) == ("backup", original)


@pytest.mark.parametrize("kind", KINDS)
def test_a_copy_can_be_verified_while_it_inquires(original, make_copy, kind):
    await_state(original.restart(*NO_RENEWALS), "claimed")
    copy = make_copy(kind)
    original.kill9()
    await_state(copy.start(*ENDLESS_INQUIRY), "inquiring")
    report = json.loads(copy.esk("tier", "verify", "--json").stdout)
    assert report["objects"] > 0 and not report["faults"]


@pytest.mark.slow
def test_a_second_restore_yields_to_the_first(original, make_copy):
    first, second = make_copy("new cluster", "first"), make_copy("new cluster", "second")
    original.kill9()
    await_state(first.start(), "claimed")
    await_state(second.start(), "contested")
    expect_unharmed(first)


@pytest.mark.slow
def test_a_rehearsal_stays_one_until_it_is_recovered(original, make_copy):
    copy = make_copy("snapshot")
    original.kill9()
    await_state(copy.start("--declare-copy", "rehearsal:a").restart(), "rehearsal")
    said = copy.esk("tier", "claim", check=False).stderr
    assert "esker recover" in said and "fresh copies of the snapshots" in said
    assert "is a rehearsal" in copy.esk("tier", "check", check=False).stderr
    assert int(copy.esk("tier", "verify").stdout.removeprefix("sound:").split()[0]) > 0
    copy.stop()
    expect_unharmed(copy.start_recovered())


def test_a_clean_reboot_needs_no_wait_and_stale_clones_still_yield(original, make_copy):
    before = make_copy("machine")
    await_state(original.restart(), "claimed")
    assert original.stop() == 0
    await_state(reboot(original).start(), "claimed")
    after = make_copy("machine")
    await_state(original.restart(), "claimed")
    for clone in before, after:
        await_state(clone.start(), "contested")
        until(lambda c=clone: (c.data_dir / "tier.place").read_bytes() == bytes(16))
    expect_unharmed(original.restart())
    assert not {"tier-contested", "tier-inquiring"} & {line["event"] for line in original.log}


def test_a_clone_from_before_a_maintenance_does_not_stop_uploads(original, make_copy, data_root):
    assert original.stop() == 0
    clone = make_copy("machine")
    await_state(reboot(original).start(), "claimed")
    await_state(clone.start(), "contested")
    assert confirm_claim(original, data_root / "store")
    expect_unharmed(original)


@pytest.mark.slow
@pytest.mark.parametrize("deletion", [("topic", "delete", "t"),
                                      ("topic", "trim", "t", "--partition", "0", "--before", "12")])
@pytest.mark.parametrize("is_settled_by_claim", [False, True])
def test_the_first_of_two_equal_directories_deletes_nothing_while_the_second_runs(
        original, make_copy, data_root, deletion, is_settled_by_claim):
    assert original.stop() == 0
    clone, objects = make_copy("machine"), list(data_root.glob("store/**/*.records"))
    await_state(clone.start(), "claimed")
    await_state(reboot(original).start(), "contested")
    clone.wait_for_event("tier-objection")
    clone.esk(*deletion)
    await_renewed_objection(data_root / "store")
    assert objects and all(map(os.path.exists, objects))
    assert original.client().values("t") == [value(n) for n in range(12)]

    if is_settled_by_claim:
        clone.esk("tier", "claim")
    else:
        assert original.stop() == 0
    until(lambda: not any(map(os.path.exists, objects)))


def test_an_original_in_its_boot_stops_a_clone_that_has_resumed(original, make_copy):
    assert original.stop() == 0
    clone = make_copy("machine")
    await_state(clone.start(), "claimed")
    await_state(original.start(), "contested")
    await_state(clone, "contested")


@pytest.mark.parametrize("has_rebooted", [False, pytest.param(True, marks=pytest.mark.slow)])
def test_the_old_machine_of_a_declared_move_stops_nothing(
        original, make_copy, data_root, has_rebooted):
    assert original.stop() == 0
    moved = make_copy("snapshot")
    await_state(moved.start("--declare-copy", "move:a", *ENDLESS_INQUIRY), "inquiring")
    await_state(moved.restart(), "claimed")
    assert moved.stop() == 0
    await_state(reboot(moved).start(), "claimed")  # This leaves a takeover mark.
    await_state((reboot(original) if has_rebooted else original).start(), "contested")
    assert original.stop() == 0
    assert confirm_claim(moved, data_root / "store")
    assert not moved.events("tier-objection")


def test_a_declared_move_yields_to_a_running_original(original, make_copy):
    await_state(make_copy("snapshot").start("--declare-copy", "move:a"), "contested")
    expect_unharmed(original)


@pytest.fixture
def volumes_behind_fuse(make_disk, data_root):
    """Two directories with one device and inode number, as subvolumes of btrfs have there."""
    run("bindfs", "--version")
    disks, folder = make_disk(1).folder, data_root / "fuse"
    for name in "live", "trial":
        (disks / name).mkdir()
        run("mount", "-t", "tmpfs", "esker-test", disks / name)
    folder.mkdir()
    run("bindfs", disks, folder)
    yield folder / "live", folder / "trial"
    run("umount", "-l", folder)


@pytest.mark.root
@pytest.mark.parametrize("in_containers", [False, True])
def test_a_snapshot_with_its_originals_device_and_inode_yields(
        volumes_behind_fuse, make_broker, options, data_root, in_containers):
    def start(volume, *more):
        mount = ["unshare", "-m", "sh", "-c", 'mount --bind "$0" "$1" && shift && exec "$@"',
                 volume, data_root / "container"]
        return make_broker(*options, *more, wrapper=mount if in_containers else (),
                           data_dir=mount[-1] if in_containers else volume)

    live, trial = volumes_behind_fuse
    assert os.path.samefile(live, trial)
    (data_root / "container").mkdir()
    await_state(original := start(live), "claimed")
    original.kill9()
    await_state(original.start(), "claimed")
    assert not original.events("tier-inquiring")
    pause(original.process)  # It must not renew its claim after it was copied.
    try:
        run("cp", "-a", f"{data_root}/disk-0/live/.", data_root / "disk-0/trial")
        await_state(copy := start(trial, *ENDLESS_INQUIRY), "inquiring")
    finally:
        original.process.send_signal(signal.SIGCONT)
    await_state(copy, "contested")
    assert confirm_claim(original, data_root / "store")


def test_the_deletion_of_an_old_claim_is_no_answer(original, make_copy, data_root):
    [claims] = (data_root / "store").rglob("claims")
    assert original.stop() == 0
    old = next(claims.iterdir())
    await_state(original.start(), "claimed")
    assert original.stop() == 0
    old.touch()
    copy = make_copy("snapshot").start()
    copy.wait_for_event("tier-inquiring")
    old.unlink(missing_ok=True)
    await_state(copy, "claimed")
    assert list(claims.glob("takeover-*"))  # Only an unanswered inquiry leaves this mark.


@pytest.mark.parametrize("can_replace_files", [True, False])
def test_a_clean_stop_does_not_end_the_inquiry_after_a_crash(original, can_replace_files):
    original.kill9()
    if not can_replace_files:
        (original.data_dir / "tier.place.new").mkdir()
    await_state(reboot(original).start(*ENDLESS_INQUIRY), "inquiring")
    await_state(original.restart(*ENDLESS_INQUIRY), "inquiring")


def test_the_peers_of_a_rebooted_node_answer_before_their_next_listing(make_cluster, options):
    cluster = make_cluster(1, *options, *ENDLESS_INQUIRY)
    node = cluster.add(*QUICK)
    await_state(node, "claimed")
    assert node.stop() == 0
    reboot(node).start(*ENDLESS_INQUIRY).wait_for_event("tier-inquiring")
    await_state(node, "claimed")


def test_an_empty_node_that_joins_a_copy_inquires_too(make_cluster, options, data_root):
    original = make_cluster(1, *options, *NO_DELETIONS)[1]
    original.client().create_topic("t", **COLD)
    freeze(original.client(), 0, 12)
    volume, copy = data_root / "volume", make_cluster(0, *options, *ENDLESS_INQUIRY)
    pause(original.process)  # It must not renew its claim after it was copied.
    try:
        copy_folder(original.data_dir, volume)
        await_state(copy.add(data_dir=volume), "inquiring")
        await_state(copy.add(), "inquiring")
    finally:
        original.process.send_signal(signal.SIGCONT)
    for node in copy:
        await_state(node, "contested")
    expect_unharmed(original)
    assert not original.events("tier-contested")


@pytest.mark.slow
@pytest.mark.parametrize("kind", KINDS)
@pytest.mark.parametrize("release", [RELEASE_0_8, RELEASE_0_9])
def test_a_copy_yields_to_an_original_of_an_earlier_release(original, make_copy, kind):
    copy = make_copy(kind).start()
    await_state(copy, "contested")
    copy.esk("topic", "delete", "t")
    expect_unharmed(original)

    original.program = None  # The upgrade itself needs no wait.
    expect_unharmed(original.restart(), 20)
    assert not original.events("tier-inquiring")


@pytest.mark.slow
@pytest.mark.parametrize("release", [RELEASE_0_9])
@pytest.mark.parametrize("kind", ["snapshot", "machine"])
def test_an_original_of_0_9_stops_a_copy_that_has_taken_over(original, make_copy, kind):
    assert original.stop() == 0
    await_state(copy := make_copy(kind).start(), "claimed")
    await_state(original.start(), "contested")
    await_state(copy, "contested")


@pytest.mark.slow
@pytest.mark.parametrize("release", [RELEASE_0_9])
def test_a_stale_clone_of_0_9_does_not_stop_its_upgraded_original(original, make_copy, data_root):
    assert original.stop() == 0
    clone = make_copy("machine")
    clone.program, original.program = original.program, None
    await_state(reboot(original).start(), "claimed")
    await_state(clone.start(), "contested")
    assert clone.stop() == 0
    assert confirm_claim(original, data_root / "store")
