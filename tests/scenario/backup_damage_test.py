# SPDX-License-Identifier: Apache-2.0
"""esk backup of nodes whose files were damaged while they ran."""
import json
import pathlib
from collections.abc import Callable

import pytest

from harness.broker import Broker
from harness.kafka_errors import Errors
from harness.recovery import recover
from harness.transactions import Producer
from scenario.repair_test import VALUES, fill, flip, sealed_segment


def damage_snapshots(broker):
    paths = list(broker.data_dir.glob("groups/*/*.snapshot"))
    for path in paths:
        content = path.read_bytes()
        path.write_bytes(content[:-1] + bytes([content[-1] ^ 1]))
    return len(paths)


def refusal_of(broker, file):
    refused = broker.esk("backup", file, check=False)
    assert refused.returncode == 1 and not file.exists()
    return refused.stderr


def restore_partial(make_broker, file):
    """Returns the partitions that the restore names, and a client of the restored broker."""
    task = make_broker(start=False).start("--restore", str(file), ready=False)
    assert task.wait_exit() == 0, task.log_text()
    assert "the partial backup is restored" in task.log_text()
    named = [event["partition"] for event in task.events("backup-partial")]
    return named, make_broker(data_dir=task.data_dir).client()


def test_a_single_broker_repairs_snapshots_and_names_a_lost_segment(broker, make_broker, data_root):
    fill(broker.client())
    broker.client().create_topic("other")
    assert Producer(broker.kafka()).send("other", "kept") == Errors.NONE
    broker.restart()
    assert damage_snapshots(broker) >= 2  # of the catalogue, and of a partition's producers
    assert "is whole" in broker.esk("backup", data_root / "whole").stdout
    copy = make_broker(data_dir=recover(make_broker, "--restore", data_root / "whole"))
    assert copy.client().values("t") == VALUES

    sealed_segment(broker).unlink()
    file = data_root / "partial"
    assert "would lack t/0: a file is damaged or missing" in refusal_of(broker, file)
    assert broker.esk("backup", "--partial", file).stdout.split()[-1] == "t/0"
    checked = broker.esk("backup", "--check", file, check=False)
    assert checked.returncode == 1 and checked.stdout.split()[-1] == "t/0"
    named, client = restore_partial(make_broker, file)
    assert named == ["t/0"]
    assert client.get("/topics/other").status == 200


@pytest.mark.parametrize("number", [11, 13])  # the last batches of a sealed and the active segment
def test_a_damaged_batch_fails_the_backup_and_its_check(broker, data_root, number):
    fill(broker.client())
    broker.restart()
    flip(sorted(broker.data_dir.glob("groups/*/*.segment"))[number // 12], number)
    file = data_root / "partial"
    assert "damaged" in refusal_of(broker, file)
    assert "is partial" in broker.esk("backup", "--partial", file).stdout
    assert broker.esk("backup", "--check", file, check=False).returncode == 1


@pytest.mark.parametrize("options", [(), ("--journal-compression", "on")])
def test_the_check_finds_damage_at_the_end_of_an_active_segment(
        make_broker: Callable[..., Broker], data_root: pathlib.Path,
        options: tuple[str, ...]) -> None:
    broker = make_broker(*options)
    fill(broker.client())
    broker.restart()
    active = sorted(broker.data_dir.glob("groups/*/*.segment"))[1]
    flip(active, 13)
    broker.esk("backup", "--partial", data_root / "file")
    checked = json.loads(broker.esk("backup", "--check", data_root / "file", "--json",
                                    check=False).stdout)
    assert checked["damaged_segments"] == [str(active.relative_to(broker.data_dir))]
