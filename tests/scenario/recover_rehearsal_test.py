# SPDX-License-Identifier: Apache-2.0
"""A recovery that is declared a rehearsal stays one, until a plan says otherwise."""
import pathlib
from collections.abc import Callable

import pytest

from harness.broker import Broker
from harness.bucket import COLD, QUICK, freeze, status
from harness.kafka import crc32c
from harness.recovery import contents, refusal

type MakeBroker = Callable[..., Broker]

REHEARSAL = ("--declare-copy", "rehearsal:a")
STAGE_POSITION, STAGE_COLLECTED = 8, 4  # The stage 2, as a zigzag varint.


@pytest.fixture
def options(data_root: pathlib.Path) -> tuple[str, ...]:
    return (*QUICK, "--tier", f"file://{data_root}/store", "--tier-delete-delay", "50ms")


@pytest.fixture
def backup(make_broker: MakeBroker, options: tuple[str, ...], data_root: pathlib.Path) -> str:
    original = make_broker(*options)
    original.client().create_topic("t", **COLD)
    freeze(original.client(), 0, 8)
    original.esk("backup", path := f"{data_root}/backup")
    assert original.stop() == 0
    return path


def ends_rehearsal(plan: dict) -> bool:
    return any("stops being a rehearsal" in note for note in plan["notes"])


@pytest.mark.parametrize("way", ["store", "backup"])
def test_a_rehearsal_is_remembered_without_its_option(make_broker, options, backup, data_root, way):
    stored = contents(data_root / "store")
    copy = make_broker(*options, start=False)
    sources = [backup] if way == "backup" else []
    assert not ends_rehearsal(copy.recover(*sources, *REHEARSAL))
    client = copy.start().client()
    assert status(client)["state"] == "rehearsal"
    assert client.delete("/topics/t").status == 200
    assert copy.stop() == 0 and contents(data_root / "store") == stored
    assert ends_rehearsal(copy.plan())
    assert ends_rehearsal(make_broker(*options, start=False).plan(copy.data_dir))


def test_a_rehearsal_s_plan_applies_only_as_a_rehearsal(make_broker, options, backup):
    copy = make_broker(*options, start=False)
    plan = copy.plan(backup, *REHEARSAL)
    assert "not the id of the present plan" in refusal(copy, backup, "--apply", plan["id"])


def test_an_interrupted_rehearsal_is_repeated_as_one(make_broker, options, backup):
    copy = make_broker(*options, start=False)
    accepted = backup, "--apply", copy.plan(backup, *REHEARSAL)["id"]
    copy.plan(*accepted, *REHEARSAL)
    file = copy.data_dir / "declarations"  # As if the process had ended before its last write.
    body = bytearray(file.read_bytes()[:-4])
    body[STAGE_POSITION] = STAGE_COLLECTED
    file.write_bytes(body + crc32c(body).to_bytes(4))
    plan = copy.plan(*accepted)
    assert plan["applied"] and not ends_rehearsal(plan)
    assert status(copy.start().client())["state"] == "rehearsal"
