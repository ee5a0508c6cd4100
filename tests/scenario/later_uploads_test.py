# SPDX-License-Identifier: Apache-2.0
"""The uploads that followed a backup cost no record of that backup that was not deleted."""
import pathlib
from collections.abc import Callable

import pytest

from harness import bucket, damage
from harness.broker import Broker
from harness.copies import SMALL
from harness.kafka_errors import Errors
from harness.recovery import commit_of, ranges, recover
from harness.transactions import Producer
from harness.waiting import until

type MakeBroker = Callable[..., Broker]


class Site:
    """A broker with the tiered topic t, its object store and its backup."""

    def __init__(self, make_broker: MakeBroker, root: pathlib.Path) -> None:
        self.make_broker, self.store, self.backup = make_broker, root / "store", root / "backup"
        self.options = "--tier", f"file://{self.store}", *bucket.QUICK, *SMALL
        self.broker = make_broker(*self.options)
        self.client = self.broker.client()
        self.client.create_topic("t", tiered=True, segment_bytes=4096)

    def upload(self, first: int, end: int) -> None:
        """Writes records, and waits until the store lists all but the last four."""
        bucket.fill(self.client, first, end)
        listed = bucket.figures(self.client)["high_watermark"] - 4
        until(lambda: bucket.listed_end(self.store) == listed)

    def restore(self, way: str = "--restore") -> Broker:
        self.broker.stop()
        if way == "recover":
            return self.make_broker(*self.options, start=False).start_recovered(self.backup)
        return self.make_broker(*self.options, data_dir=recover(self.make_broker, way, self.backup))


@pytest.fixture
def site(make_broker: MakeBroker, data_root: pathlib.Path) -> Site:
    return Site(make_broker, data_root)


def files_with(folder: pathlib.Path, pattern: str, number: int) -> list[pathlib.Path]:
    text = bucket.value(number).encode()
    return [path for path in folder.rglob(pattern) if text in path.read_bytes()]


def numbers(broker: Broker) -> list[int]:
    return [int(value[:4]) for value in broker.client().values("t")]


@pytest.mark.parametrize("way", ["--restore", "recover"])
@pytest.mark.parametrize("commits", [True, False])
def test_an_upload_decides_a_transaction_everywhere(site: Site, way: str, commits: bool) -> None:
    site.client.create_topic("credit")
    producer = Producer(site.broker.kafka())
    assert producer.send("t", "debit") == producer.send("credit", "credit") == Errors.NONE
    assert producer.send_offset("g", "credit", 1) == Errors.NONE
    site.broker.esk("backup", site.backup)
    assert producer.end(commits) == Errors.NONE
    until(lambda: bucket.figures(site.client)["high_watermark"] == 2)  # With the marker.
    site.upload(0, 12)
    heir = site.restore(way)
    assert heir.client().values("t") == ["debit"] * commits + [*map(bucket.value, range(8))]
    assert heir.client().values("credit") == ["credit"] * commits
    assert commit_of(heir.kafka(), "g", "credit")[0] == (1 if commits else -1)


@pytest.mark.parametrize("way", ["--restore", "recover"])
def test_a_missing_object_keeps_the_log_of_the_backup(site: Site, way: str) -> None:
    site.upload(0, 12)
    site.broker.esk("backup", site.backup)
    site.upload(12, 24)
    [gone] = files_with(site.store, "*.records", 1)
    gone.unlink()
    heir = site.restore(way)
    assert numbers(heir) == [*range(12)]
    assert gone.name in heir.wait_for_event("tier-ahead")["detail"]


def test_a_repair_keeps_a_segment_whose_object_is_missing(site: Site) -> None:
    site.upload(0, 8)  # One object could otherwise have both segments.
    site.upload(8, 24)
    site.broker.restart().stop()  # The journal then has no copy of the records.
    [gone] = files_with(site.store, "*.records", 1)
    gone.unlink()
    [damaged] = files_with(site.broker.data_dir, "*.segment", 9)
    damage.flip(damaged, damaged.read_bytes().index(b"0009 "))
    assert ranges(site.broker.recover(), "t", "kept") == [(0, 24)]
    assert numbers(site.broker.start()) == [*range(24)]


def test_the_store_repairs_a_damaged_source(site: Site) -> None:
    site.upload(0, 24)
    site.broker.stop()
    [damaged] = files_with(site.broker.data_dir, "*.segment", 9)
    damage.flip(damaged, damaged.read_bytes().index(b"0009 "))
    heir = site.make_broker(*site.options, start=False)
    assert ranges(heir.recover(site.broker.data_dir), "t", "kept") == [(0, 24)]
    assert numbers(heir.start()) == [*range(24)]


@pytest.mark.parametrize("before", [4, 8, 16])
def test_a_restore_repeats_a_trim(site: Site, before: int) -> None:
    site.upload(0, 8)
    site.broker.esk("backup", site.backup)
    site.upload(8, 24)
    site.broker.esk("topic", "trim", "t", "--partition", "0", "--before", str(before), "--yes")
    site.upload(24, 32)
    heir = site.restore()
    heir.wait_for_event("reconciled")
    assert f"offsets 0-{min(before, 8) - 1} of partition 0 of t were trimmed" in heir.log_text()
    assert numbers(heir) == numbers(heir.restart()) == [*range(before, 28)]


@pytest.mark.parametrize("words", [(), ("--without-uploads",)])
def test_a_restore_reports_later_uploads_that_have_expired(site: Site, words: tuple[str]) -> None:
    site.broker.stop()
    site.options += "--tier-delete-delay", "1h"
    site.broker = site.make_broker(*site.options, data_dir=site.broker.data_dir)
    site.client = site.broker.client()
    site.upload(0, 8)
    site.broker.esk("backup", site.backup)
    site.upload(8, 24)
    lists = {path: path.read_bytes() for path in site.store.glob("*/topics/*/*/list.*")}
    site.broker.esk("topic", "trim", "t", "--partition", "0", "--before", "24", "--yes")
    until(lambda: any(path.read_bytes() != old for path, old in lists.items()))
    site.broker.stop()
    heir = site.make_broker(*site.options,
                            data_dir=recover(site.make_broker, "--restore", site.backup, *words))
    assert numbers(heir) == ([*range(8)] if words else [])
    until(lambda: "see tier-ahead" in heir.esk("tier", "verify", check=False).stderr)
    assert "have expired" in heir.wait_for_event("tier-ahead")["detail"]
    assert words or "later offsets 8-23 of partition 0 of t" in heir.log_text()


def test_a_backup_without_uploads_starts_without_the_store(
        make_broker: MakeBroker, data_root: pathlib.Path) -> None:
    with bucket.Bucket() as store:
        denied = bucket.refusal(403, "AccessDenied")
        store.behave = lambda call: store.honestly(call) if "claims" in call.path else denied
        options = *store.options, *bucket.QUICK, *SMALL
        broker = make_broker(*options, environment=store.environment)
        broker.client().create_topic("t", 2, tiered=True)
        bucket.fill(broker.client(), 0, 4)
        until(lambda: bucket.status(broker.client())["state"] == "claimed")
        broker.esk("backup", data_root / "backup")
        broker.stop()
        heir = make_broker(*options, environment=store.environment,
                           data_dir=recover(make_broker, "--restore", data_root / "backup"))
        assert numbers(heir) == [*range(4)]
        assert "403" in heir.wait_for_event("tier-ahead", 20, partition=1)["detail"]
        heir.stop()


def test_a_restored_broker_does_not_give_up_the_later_uploads_without_the_store(site: Site) -> None:
    site.broker.esk("backup", site.backup)
    site.upload(0, 12)
    site.broker.stop()
    folder = recover(site.make_broker, "--restore", site.backup)
    forgetful = site.make_broker(*SMALL, data_dir=folder, start=False).start(ready=False)
    assert forgetful.wait_exit() == 1 and "Give the old cluster's --tier" in forgetful.log_text()
    assert numbers(site.make_broker(*site.options, data_dir=folder)) == [*range(8)]
