# SPDX-License-Identifier: Apache-2.0
"""esk topic erase. Each case searches the nodes' files for the bytes of the values."""
import base64
import json
import re
import subprocess
from concurrent.futures import ThreadPoolExecutor
from datetime import datetime
from pathlib import Path

import pytest

from harness.broker import esk_binary
from harness.erasure import SECRET, advice_in, blocked, blocked_by, contents, erase, fill, holders
from harness.guides import check_guide
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.mirrors import Mirror
from harness.transactions import Producer
from harness.waiting import attempts, until


def test_keys_leave_all_files_and_later_backups_whatever_hashed_them(broker, client, tmp_path):
    client.create_topic("people", 3, cleanup_policy="compact")
    client.create_topic("other")
    client.produce("other", "neighbour")
    for partition, key in enumerate(["ann", "ann", "eve"]):
        data = batch({"key": key, "value": SECRET if key == "ann" else "kept"})
        assert broker.kafka().produce("people", data, partition)["ErrorCode"] == Errors.NONE
    Producer(broker.kafka()).run(False, "people", {"key": "cid", "value": SECRET}, partition=2)
    settings = client.get("/topics/people/config").json

    plan = erase(broker, "ann", "cid", "--dry-run").stdout.splitlines()
    assert [line.split() for line in plan[1:3]] == [["ann", "0", "1", "0"], ["ann", "1", "1", "0"]]
    assert contents(client) == [("ann", SECRET)] and "journal" in holders(broker)

    result = erase(broker, "ann", "cid", "ann")
    assert not holders(broker)
    assert "1 of 2 keys found, 2 tombstones written" in result.stdout
    assert "no record was found for 1 key: 'cid'" in result.stderr
    assert all(words in result.stdout for words in
               ("in its tombstone", "earlier backups", "mirrors", "file system has freed"))
    assert client.get("/topics/people/config").json == settings
    assert not broker.events("keys-split")
    assert "0 tombstones written" in erase(broker, "ann").stdout
    broker.esk("backup", str(tmp_path / "later"))
    backup = (tmp_path / "later").read_bytes()
    assert b"kept" in backup and SECRET.encode() not in backup
    broker.kill9()
    client = broker.start().client()
    assert [contents(client, n) for n in range(3)] == [[("ann", None)]] * 2 + [[("eve", "kept")]]
    assert client.values("other") == ["neighbour"]


@pytest.mark.parametrize("is_clean", [False, True])
def test_a_trimmed_value_leaves_its_segment(broker, client, is_clean):
    fill(client, cleanup_policy="compact,delete")
    if is_clean:
        erase(broker, "nobody")
    body = {"topic": "people", "offsets": [2], "start_offsets": [1]}
    assert b"replica_behind" in client.post("/admin/run-erasure", body).body
    broker.esk("topic", "trim", "people", "--before", "1")
    assert holders(broker)
    assert "0 of 1 key found" in erase(broker, "ann").stdout
    assert not holders(broker)
    broker.restart()
    assert contents(broker.client()) == [("bob", "kept")]


@pytest.mark.parametrize("is_reused", [False, True])
def test_a_value_that_is_compacted_away_leaves_the_pool(broker, client, is_reused):
    client.create_topic("people", cleanup_policy="compact", segment_bytes=4096)
    client.create_topic("other")
    for key, value in ("ann", "x" * 3_000_000 + SECRET), ("ann", "y" * 5000), ("bob", "kept"):
        client.produce("people", {"key": key, "value": value})
    until(lambda: client.post("/admin/run-compaction") and "pool" in holders(broker))
    others = ["z" * 1_200_000] * is_reused
    if is_reused:  # Another topic's segment now ends in the value.
        client.produce("other", *others)
        until(lambda: "pool" not in holders(broker))
    erase(broker, "ann")
    assert not holders(broker)
    assert client.values("other") == others


@pytest.mark.slow
def test_ten_thousand_keys_take_one_pass(broker, client, tmp_path):
    client.create_topic("people", 2, cleanup_policy="compact")
    client.produce("people", *({"key": f"k{n}", "value": SECRET} for n in range(10_000)),
                   {"key": "bob", "value": "kept"})
    path = tmp_path / "keys.txt"
    path.write_bytes(b"\xef\xbb\xbf" + b"".join(b"k%d\r\n" % n for n in range(10_000)) + b"\r\n")
    result = json.loads(erase(broker, "--keys-file", str(path), "--json").stdout)
    assert [result[name] for name in ("outcome", "keys_found", "tombstones")] == [
        "erased", 10_000, 10_000]
    assert not holders(broker) and holders(broker, text="kept")
    searches = re.findall(r'^\w+requests_total{.*"records_more".*} (\d+)',
                          client.get("/metrics").body.decode(), re.MULTILINE)
    assert 10 <= sum(map(int, searches)) <= 12  # A response has 1,000 records.


@pytest.mark.parametrize("bits", [32, 64])
def test_a_forgotten_key_format_is_named(broker, client, bits):
    fill(client)
    broker.kafka().produce("people", batch({"key": (4711).to_bytes(bits // 8, "big"),
                                            "value": SECRET}))
    assert f"--key-format int{bits}" in blocked(broker, "ann", "4711")
    said = erase(broker, "4711", "--key-format", "text").stdout
    assert "1 key was not found" in said and "in no file" not in said
    erase(broker, "4711", "--key-format", f"int{bits}")
    assert json.loads(erase(broker, "ann", "4711", "--json").stdout)["not_found"] == ["4711"]
    assert not holders(broker)
    assert "No value was found" in erase(broker, "ann", "--dry-run").stdout
    assert json.loads(erase(broker, "cid", "--json").stdout)["outcome"] == "not_found"


def test_keys_may_be_binary_long_or_have_a_schema(broker, client):
    client.create_topic("people", cleanup_policy="compact")
    schema = client.post("/subjects/people-key/versions", {"schema": '"string"'}).json["id"]
    keys = [("int64", "-2", b"\xff" * 7 + b"\xfe"), ("int32", "7", b"\0\0\0\7"),
            ("hex", "ff 0a", b"\xff\n"), ("base64", "gA==", b"\x80"),
            ("text", "k" * 999, b"k" * 999), ("text", "ann", schema.to_bytes(5, "big") + b"\6ann")]
    broker.kafka().produce("people", batch(*({"key": key, "value": SECRET} for *_, key in keys)))
    for offset, (form, text, _) in enumerate(keys):
        plan = erase(broker, "--key-format", form, "--dry-run", "--json", "--", text).stdout
        assert [each["last_offset"] for each in json.loads(plan)["found"]] == [offset]
    lines = [base64.b64encode(key).decode() for key in [each[2] for each in keys[:-1]] + [b"ann"]]
    erase(broker, "--key-format", "base64", "--keys-file", "-", stdin="\n".join(lines))
    assert not holders(broker)


def test_doubtful_input_changes_nothing(broker, client):
    fill(client)
    for words, stdin, code, cause in [
            ([], None, 2, "no keys to erase"),
            (["--key-format", "int32", "2147483648"], None, 2, "does not fit --key-format int32"),
            (["--keys-file", "-", "--key-format", "hex"], "abc\n", 1, "line 1 does not fit"),
            (["ann", "--resume", "17:2"], None, 2, "the whole position"),
            (["ann", "--resume", "999:2:end"], None, 1, "began on another topic")]:
        result = erase(broker, *words, stdin=stdin, check=False)
        assert result.returncode == code and cause in result.stderr, result
    for offsets in [], [1, 1], [-1], "2":
        body = {"topic": "people", "offsets": offsets}
        assert client.post("/admin/run-erasure", body).status == 400
    assert client.post("/admin/run-erasure", {"topic": "people", "start_offsets": 1}).status == 400
    assert client.post("/topics/people/records/more", {"keys": ["?"]}).status == 400
    assert contents(client) == [("ann", SECRET), ("bob", "kept")]


def test_a_saved_file_of_keys_is_read_correctly_or_refused(broker, client, tmp_path):
    fill(client)
    path = tmp_path / "keys.txt"
    for text, cause in [
            ("ann\nbob \n", "line 2 begins or ends with white space"), ("ann\rbob", "a CR"),
            ('"ann"\n', "a quote"), ("'ann\n", "a quote"), ("\u201cann\u201d\n", "a quote"),
            ("ann\xa0\n", "invisible"), ("\u200bann\n", "invisible"), ("ann\x1a", "invisible"),
            ("bob\nann,Ann Lee\n", "line 2 has several cells"), ("ann\t7\n", "several cells"),
            ('["ann","bob"]', "several cells"), ("bob\nann\0\n", "a NUL"),
            ("\x1b[31mann\x1b[0m\n", "escape code")]:
        path.write_bytes(text.encode())
        assert cause in blocked(broker, "--keys-file", str(path))
    path.write_bytes("ann\r\n".encode("utf-16"))
    assert "UTF-16" in blocked(broker, "--keys-file", str(path))
    assert contents(client) == [("ann", SECRET), ("bob", "kept")]
    client.produce("people", {"key": "eu,7", "value": SECRET})
    path.write_bytes("ann\r\n\r\neu,6\r\neu,7".encode("utf-8-sig"))
    assert "2 of 3 keys found" in erase(broker, "--keys-file", str(path)).stdout
    assert not holders(broker)


def test_a_topic_without_compaction_shows_its_retention(broker, client):
    fill(client, cleanup_policy="delete", retention_ms=3_600_000)
    written_ms = client.consume("people")["records"][0]["timestamp_ms"]
    result = erase(broker, "ann", check=False)
    assert result.returncode == 1 and "not compacted, so nothing was changed" in result.stderr
    expires = datetime.fromisoformat(result.stdout.splitlines()[1].split()[-1])
    assert round(expires.timestamp() * 1000) == written_ms + 3_600_000
    assert client.post("/admin/run-erasure", {"topic": "people", "offsets": [2]}).status == 409
    assert contents(client) == [("ann", SECRET), ("bob", "kept")]


def test_a_writer_without_the_right_to_compact_changes_nothing(make_broker):
    broker = make_broker("--auth", "required")
    fill(admin := broker.admin())
    grants = [{"action": action, "topic_prefix": "people"} for action in ("read", "write")]
    key = admin.post("/admin/keys", {"name": "app", "acls": grants}).json["secret"]
    assert "403" in blocked(broker, "ann", "--key", key)
    erase(broker, "ann", "--dry-run", "--key", key)
    assert contents(admin) == [("ann", SECRET), ("bob", "kept")]
    erase(broker, "ann", "--key", admin.key)
    assert not holders(broker)


def acl(permission, user, operation, kind="topic", name="people"):
    return {"permission": permission, "principal": f"User:{user}", "operation": operation,
            "resource_type": kind, "resource_name": name}


def key_with(admin, user, *acls):
    grants = [{"action": "read", "topic_prefix": "other"}]
    secret = admin.post("/admin/keys", {"name": user, "acls": grants}).json["secret"]
    assert admin.post("/admin/acls", {"acls": acls}).status == 200
    return ["--key", secret]


RIGHTS = [["read"], ["write"], ["alter", "cluster", "kafka-cluster"]]


def test_acls_give_the_three_rights_and_each_is_checked_first(make_broker):
    broker = make_broker("--auth", "required")
    fill(admin := broker.admin())
    for missing in RIGHTS:
        user = f"no-{missing[0]}"
        key = key_with(admin, user, *(acl("allow", user, *each)
                                      for each in RIGHTS if each != missing))
        said = blocked(broker, "ann", *key)
        assert "403" in said and "changed nothing" in said
    assert contents(admin) == [("ann", SECRET), ("bob", "kept")]
    key = key_with(admin, "all", acl("deny", "all", "describe_configs"),
                   *(acl("allow", "all", *each) for each in RIGHTS))
    assert "assumes that the topic is compacted" in erase(broker, "ann", "--dry-run", *key).stderr
    erase(broker, "ann", *key)
    assert not holders(broker)


def test_a_key_whose_schema_is_hidden_does_not_count_as_absent(make_broker):
    broker = make_broker("--auth", "required")
    (admin := broker.admin()).create_topic("people", cleanup_policy="compact")
    schema = admin.post("/subjects/people-key/versions", {"schema": '"string"'}).json["id"]
    stored = schema.to_bytes(5, "big") + b"\6ann"
    admin.produce("people", {"key": stored.decode(), "value": SECRET})
    key = key_with(admin, "app", acl("deny", "app", "read", "subject", "people-key"),
                   *(acl("allow", "app", *each) for each in RIGHTS))
    assert "schema is unknown or hidden" in blocked(broker, "ann", *key)
    erase(broker, "ann", "--key-format", "text", "--dry-run", *key)
    erase(broker, stored.hex(), "--key-format", "hex", *key)
    assert not holders(broker)


def test_an_open_transaction_is_named_and_not_aborted(broker, client):
    fill(client)
    producer = Producer(broker.kafka(), name="slow-job")
    producer.send("people", {"key": "ann", "value": SECRET})
    assert "slow-job" in blocked(broker, "ann")
    body = {"topic": "people", "offsets": [3]}
    until(lambda: b"open_transaction" in client.post("/admin/run-erasure", body).body)
    assert producer.end(True) == Errors.NONE
    erase(broker, "ann")
    assert not holders(broker)


def test_a_resumed_run_keeps_what_followed_the_tombstone(broker, client):
    fill(client, min_compaction_lag_ms=3_600_000)
    said = blocked_by(broker, "min_compaction_lag_ms")
    assert holders(broker)
    client.produce("people", {"key": "ann", "value": "returned"})
    broker.esk("topic", "config", "people", "min_compaction_lag_ms=0")
    assert "began stay, for 1 key: 'ann'" in erase(broker, "ann", *advice_in(said)).stderr
    assert not holders(broker) and contents(client)[-1] == ("ann", "returned")
    # Compaction removes the tombstone too. The key bob stands for one that the run did not reach.
    erase(broker, "ann", "bob", *advice_in(said))
    erase(broker, "ann", "bob", *advice_in(said))
    assert contents(client) == [("ann", "returned"), ("bob", None)]


def test_files_in_lost_are_named_and_kept(broker, client):
    fill(client)
    (lost := Path(broker.data_dir, "lost")).mkdir()
    (lost / "journal-0-1").write_text(SECRET)
    # Each shard reports lost/, even while the topic's shard is still at an earlier step.
    said = until(lambda: (text := blocked(broker, "ann")).count("blocked on") == 1 and text)
    assert "lost/journal-0-1" in said and holders(broker) == {"lost"}
    (lost / "journal-0-1").unlink()
    erase(broker, "ann", *advice_in(said))


@pytest.mark.parametrize("flush_every", ["1", pytest.param("0", marks=pytest.mark.slow)])
def test_a_busy_neighbour_is_served_and_not_compacted(make_broker, flush_every):
    broker = make_broker("--journals", "1", "--flush-every-records", flush_every)
    fill(client := broker.client())
    client.create_topic("other", cleanup_policy="compact")
    values = []
    with ThreadPoolExecutor() as pool:
        erasure = pool.submit(erase, broker, "ann")
        for _ in attempts("the erasure's end"):
            values.append(f"{len(values):20000}")
            client.produce("other", {"key": "same", "value": values[-1]})
            client.produce("people", {"key": "bob", "value": "kept"})
            if erasure.done():
                break
    assert erasure.result() and not holders(broker)
    broker.restart()
    assert broker.client().values("other") == values


def test_the_guide_s_example_prints_what_it_shows(broker, tmp_path):
    check_guide(broker, "erasure.md", tmp_path)


@pytest.mark.slow
def test_a_mirror_s_copy_is_erased_after_its_source(make_broker, broker, client):
    fill((source := make_broker()).client())
    mirror = Mirror(client, source.door("kafka"))
    mirror.await_copy("people", [2])
    assert "mirror" in blocked(broker, "ann")
    erase(source, "ann")
    mirror.await_copy("people", [3])
    assert holders(broker)
    assert "0 tombstones written" in erase(broker, "ann").stdout
    assert not holders(source, broker)


def test_three_nodes_erase_through_kills_of_a_node_and_of_esk(cluster):
    first, victim = cluster[1], cluster[3]
    fill(client := first.client(), 3)
    until(lambda: all(holders(node) for node in cluster))
    with subprocess.Popen([esk_binary(), "--server", first.url, "topic", "erase", "people", "ann"],
                          stderr=subprocess.PIPE, stdout=subprocess.DEVNULL, text=True) as run:
        resume = advice_in(run.stderr.readline())
        victim.kill9()
        run.kill()
    blocked_by(first, "(node 3): the node does not respond", *resume)
    client.produce("people", {"key": "ann", "value": "returned", "partition": 0})
    victim.start(ready=False)
    erase(cluster[2], "ann", *resume)
    assert not holders(*cluster)
    assert [dict(contents(client, n)) for n in range(3)] == [
        {"bob": "kept", "ann": value} for value in ("returned", None, None)]
