# SPDX-License-Identifier: Apache-2.0
"""A single broker whose journal has lost durable entries refuses to start, until the operator
accepts the loss."""
import json
import pathlib

import pytest

from harness import damage
from harness.restores import stop_without_spares

VALUES = [f"record-{number:03}" for number in range(30)]


@pytest.fixture
def written(make_broker):
    broker = make_broker("--shards", "1")
    client = broker.client()
    client.create_topic("log")
    for value in VALUES:
        client.produce("log", value)
    return broker


def journal(broker):
    return broker.data_dir / "journal" / "1-0"


def refusal(broker):
    broker.start(ready=False)
    assert broker.wait_exit() == 1, broker.log_text()
    return " ".join(line["text"] for line in broker.events("failed"))


@pytest.mark.parametrize("harm", [damage.truncate, damage.zero_tail, damage.delete_newest])
def test_a_journal_that_lost_its_end_is_refused_until_the_loss_is_accepted(written, harm):
    damage.wait_for_evidence(written)
    written.kill9()
    path, position = damage.place_of(journal(written), VALUES[20])
    harm(path, position)
    text = refusal(written)
    assert "missing" in text and "1-0" in text and "esker recover" in text, text
    assert refusal(written) == text, "a refusal changes nothing"

    written.start_recovered()
    assert written.events("journal-lost")
    client = written.client()
    if harm is damage.delete_newest and client.get("/topics/log").status == 404:
        client.create_topic("log")  # the first file had the topic too
    kept = client.values("log")
    assert kept == VALUES[:len(kept)]
    assert len(kept) >= 20 or harm is damage.delete_newest
    client.produce("log", "later")
    written.kill9()
    written.start()
    assert written.client().values("log") == [*kept, "later"]


@pytest.mark.parametrize("options", [(), ("--no-gap",)])
def test_a_group_that_is_ahead_of_an_accepted_loss_skips_no_new_record(written, options):
    commit = {"topic": "log", "partition": 0, "offset": len(VALUES) + 1}
    assert written.client().post("/groups/g/commit", commit).status == 200
    written.restart().client().produce("log", "lost")  # the commit is now in a snapshot
    damage.wait_for_evidence(written)
    written.kill9()
    damage.zero_tail(*damage.place_of(journal(written), "lost"))
    client = written.start_recovered(*options).client()
    assert client.values("log") == VALUES
    offset = client.produce("log", "new")[0]["offset"]
    assert (offset == len(VALUES)) == bool(options)
    page = client.get("/groups/g/consume?topic=log&partition=0").json
    assert [record["value"] for record in page["records"]] == ["new"]


def test_a_plan_does_nothing_to_a_sound_folder(written):
    written.stop()
    written.plan()
    client = written.start().client()
    assert client.produce("log", "new")[0]["offset"] == len(VALUES)


def test_records_that_reached_their_segments_outlive_the_journal(written):
    assert written.stop() == 0
    damage.flip(damage.journal_files(journal(written))[0], 20)
    assert ".journal" in refusal(written)
    written.start_recovered()
    written.client().produce("log", "later")
    assert written.restart().client().values("log") == [*VALUES, "later"]
    assert list(written.data_dir.glob("lost/journal-0-*/*.journal"))


def test_the_log_names_the_copy_that_has_the_records_after_the_damage(written):
    written.client().create_topic("other")
    written.client().produce("other", "of another topic")
    damage.wait_for_evidence(written)
    written.kill9()
    damage.flip(*damage.place_of(journal(written), VALUES[20]))
    [line] = written.start_recovered().events("journal-preserved")
    paths = sorted(map(str, pathlib.Path(line["directory"]).glob("*.journal")))
    said = written.esk("admin", "read-segment", *paths, "--json").stdout
    assert [json.loads(text)["value"] for text in said.splitlines()] == [
        *VALUES, "of another topic"]
    assert written.client().values("log") == VALUES[:20] + VALUES[21:]
    assert written.client().values("other") == ["of another topic"]


def test_the_evidence_is_exact_after_a_clean_stop(written):
    assert written.stop() == 0
    path = damage.journal_files(journal(written))[-1]
    whole = path.read_bytes()
    position, size, sequence = damage.frames(path)[-1]
    damage.zero_tail(path, position)
    assert f"frames {sequence} to {sequence} are missing" in refusal(written)
    path.write_bytes(whole[:position + size])  # only unused space is gone
    assert written.start().client().values("log") == VALUES


def test_a_damaged_evidence_file_does_not_stop_a_start(written):
    assert written.stop() == 0
    damage.flip(journal(written) / "evidence", 20)
    assert written.start().client().values("log") == VALUES
    assert written.events("journal-evidence-damaged")


def test_a_damaged_segment_is_set_aside_and_can_be_read(make_broker):
    broker = make_broker("--shards", "1")
    broker.client().create_topic("log", segment_bytes=8192)
    values = [f"{number}" * 3000 for number in range(7)]
    for value in values:
        broker.client().produce("log", value)
    stop_without_spares(broker)
    segments = sorted(broker.data_dir.glob("groups/*/*.segment"))
    damage.flip(segments[0], 4096 + 5000)
    segments[1].unlink()
    assert segments[1].name in refusal(broker)
    assert broker.start_recovered().client().values("log") == [values[0], *values[4:]]
    assert broker.restart().client().values("log") == [values[0], *values[4:]]
    [aside] = broker.data_dir.glob("lost/*/*.segment")
    for path, why in (aside, "is damaged"), (broker.data_dir, "is not a segment file"):
        result = broker.esk("admin", "read-segment", str(path), check=False)
        assert result.returncode == 1 and why in result.stderr, result
        assert (values[0] in result.stdout) == (path is aside)


def test_a_file_that_is_cut_behind_the_recorded_position_is_noticed_by_its_size(written):
    client, path = written.client(), journal(written) / "evidence"
    for _ in range(5000):  # until the journal is in a file that was prepared in full
        client.produce("log", "filler")
        damage.wait_for_evidence(written)
        earlier = path.read_bytes()
        if any(earlier[40:48]):
            break
    for value in "second-last", "very-last":
        client.produce("log", value)
    written.kill9()
    path.write_bytes(earlier)
    damage.truncate(*damage.place_of(journal(written), "very-last"))
    assert "was truncated" in refusal(written)
