# SPDX-License-Identifier: Apache-2.0
"""Whatever reads a journal also reads its compressed frames. further/slow_volume_test.py shows when
the broker compresses them by itself."""
import json
import pathlib
import random
import string

import pytest

from harness import damage
from harness.erasure import erase, holders
from harness.journal import compressed_frames
from harness.recovery import restored
from harness.waiting import until

VALUES = [f"record-{number:03} " * 1000 for number in range(20)]


def saved_bytes(broker):
    lines = broker.client().get("/metrics").body.decode().splitlines()
    return sum(int(line.split()[-1]) for line in lines
               if line.startswith("esker_journal_saved_bytes_total"))


def write(make_broker, choice, values=VALUES):
    broker = make_broker("--shards", "1", "--journal-compression", choice)
    client = broker.client()
    client.create_topic("log")
    for value in values:
        client.produce("log", value)
    return broker


def place_of(broker, value):
    """Returns the journal file and the position of the compressed frame that has the value."""
    [place] = [(path, position) for path in broker.data_dir.glob("journal/*/*.journal")
               for position, records in compressed_frames(path.read_bytes())
               if value.encode() in records]
    return place


@pytest.mark.parametrize("choice", ["auto", "off"])
def test_a_light_load_is_not_compressed_unless_the_option_says_so(make_broker, choice):
    assert saved_bytes(write(make_broker, choice)) == 0


def test_a_start_replays_compressed_frames_whatever_its_own_option_is(make_broker):
    broker = write(make_broker, "on")
    assert saved_bytes(broker) > len(VALUES) * damage.BLOCK
    broker.kill9()
    place_of(broker, VALUES[-1])
    assert make_broker("--shards", "1", "--journal-compression", "off",
                       data_dir=broker.data_dir).client().values("log") == VALUES


def test_a_backup_with_compressed_frames_is_restored(make_broker):
    broker = write(make_broker, "on")
    assert restored(make_broker, broker, "--shards", "1").client().values("log") == VALUES
    assert not broker.events("journal-damaged")


def test_a_salvage_keeps_the_frames_around_a_damaged_one_readable(make_broker):
    broker = write(make_broker, "on", ["plain", *VALUES, "plain too"])
    damage.wait_for_evidence(broker)
    broker.kill9()
    path, position = place_of(broker, VALUES[10])
    damage.flip(path, position + 72)
    [line] = broker.start_recovered().events("journal-preserved")
    assert broker.client().values("log") == ["plain", *VALUES[:10], *VALUES[11:], "plain too"]
    paths = sorted(map(str, pathlib.Path(line["directory"]).glob("*.journal")))
    result = broker.esk("admin", "read-segment", *paths, "--json")
    assert f"the compressed batches at byte {position} are damaged" in result.stderr
    assert [json.loads(text)["value"] for text in result.stdout.splitlines()] == [
        "plain", *VALUES[:10], *VALUES[11:], "plain too"]


def test_an_erasure_reaches_the_compressed_frames_of_reused_files(make_broker):
    def numbers():
        return [int(path.stem, 16) for path in broker.data_dir.glob("journal/*/*.journal")]

    def has_filled_files():
        client.produce("other", *VALUES * 3)
        return max(numbers()) > first + 4

    # Shuffled words keep the text itself out of the compressed bytes.
    secret = " ".join(random.Random(1).choices(string.ascii_lowercase, k=4000))
    broker = make_broker("--shards", "1", "--journal-compression", "on", "--write-once-bytes", "0",
                         "--journal-file-bytes", "4MiB")
    client = broker.client()
    client.create_topic("people", cleanup_policy="compact")
    client.create_topic("other")
    client.produce("people", {"key": "ann", "value": secret})
    place_of(broker, secret)
    assert "journal" in holders(broker, text=secret)
    first = max(numbers())
    until(has_filled_files, "several journal files")
    erase(broker, "ann")
    assert not holders(broker, text=secret)
