# SPDX-License-Identifier: Apache-2.0
"""esk backup of brokers whose journal files were damaged while they ran."""
import pytest
from unopenable_file_test import VALUES, fill

from harness.recovery import recover
from scenario.backup_damage_test import refusal_of

BLOCK_BYTES = 4096


def flip(path, position):
    with path.open("r+b") as file:
        file.seek(position)
        byte = file.read(1)[0]
        file.seek(position)
        file.write(bytes([byte ^ 1]))


def journal_files(broker, choose):
    return [choose(folder.glob("*.journal")) for folder in broker.data_dir.glob("journal/*-*")]


def damage_first_frames(broker):
    """Damages every file's first frame. Files may be released meanwhile."""
    for path in broker.data_dir.glob("journal/*/*.journal"):
        try:
            flip(path, BLOCK_BYTES + 40)
        except FileNotFoundError:
            continue


def damage_newest_headers(broker):
    for path in journal_files(broker, max):
        flip(path, 20)


def delete_newest_files(broker):
    for path in journal_files(broker, max):
        path.unlink()


def expect_whole_backup(broker, make_broker, file):
    assert "is whole" in broker.esk("backup", file).stdout
    copy = make_broker(data_dir=recover(make_broker, "--restore", file))
    assert copy.client().values("log") == VALUES


@pytest.mark.parametrize(("harm", "restarts"), [
    (damage_first_frames, False), (damage_first_frames, True),
    (damage_newest_headers, True), (delete_newest_files, False)])
def test_a_single_broker_replaces_a_damaged_journal(broker, make_broker, data_root, harm, restarts):
    fill(broker)
    if restarts:
        broker.restart()
    harm(broker)
    expect_whole_backup(broker, make_broker, data_root / "backup")
    broker.kill9()
    assert broker.start().client().values("log") == VALUES


def test_every_node_replaces_its_damaged_journal(cluster, make_broker, data_root):
    fill(cluster[1])
    for broker in cluster:
        # A journal soon releases its first file, but keeps its second file until that is full.
        cluster.until(lambda broker=broker: all(int(path.stem, 16) > 1
                                                for path in journal_files(broker, max)),
                      "the journals have prepared a file")
        damage_newest_headers(broker)
    expect_whole_backup(cluster[2], make_broker, data_root / "backup")
    for broker in cluster:
        assert ".journal: the header is damaged" in broker.events("journal-damaged")[0]["detail"]
        assert not broker.restart().events("journal-lost")


@pytest.mark.hooks
def test_a_journal_that_cannot_be_checked_fails_the_backup(make_broker, data_root):
    switch = data_root / "refuses"
    broker = make_broker(start=False)
    broker.environment["ESKER_FAULTS"] = f"open:@{switch}:EACCES:*.journal"
    fill(broker.start())
    switch.touch()
    assert "a journal failed its check" in refusal_of(broker, data_root / "backup")
    assert not broker.events("journal-damaged")
    switch.unlink()
    expect_whole_backup(broker, make_broker, data_root / "backup")
