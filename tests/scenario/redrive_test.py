# SPDX-License-Identifier: Apache-2.0
"""The redrive of dead jobs. dead_letters_test.py has the questions that esk asks."""
import concurrent.futures
import time

import pytest
from kafka_compaction_test import compact

from harness.dead_letters import CONFIG, COPY, counts, enable, letters, wait_for_dead
from harness.kafka import batch, records_of
from harness.queues import ack, take
from harness.recovery import recover, restored
from harness.transactions import Producer

ROUTE = "/groups/workers/redrive"


def set_up(client, *values, copies=True, **config):
    client.create_topic("jobs")
    enable(client, **config)
    assert client.put(CONFIG, {COPY: copies}).status == 200
    take(client)
    if values:
        client.produce("jobs", *values)


def reject_all(client):
    dead = counts(client).get("dead", 0)
    while (taken := take(client, 500, encoding="base64"))["records"]:
        assert ack(client, taken, "reject").status == 200
        dead += len(taken["records"])
        wait_for_dead(client, dead)


def letter(offset, value=None, topic="jobs", partition=0, group="workers"):
    """A letter without a topic id, as 817bc27 wrote them."""
    fields = {"topic": topic, "partition": partition, "offset": offset, "group": group}
    return {"value": value,
            "headers": {"__dlq.errors." + name: str(text) for name, text in fields.items()}}


def redrive(client, **fields):
    """Returns the number of sent jobs, and the reason for each unsent letter's offset."""
    sent, reasons = 0, {}
    while True:
        answer = client.post(ROUTE, fields)
        assert answer.status == 200 and "error" not in answer.json, answer
        sent += answer.json["sent"]
        for row in answer.json["unsent"]:
            assert row["count"] < 10000 and row["offset"] not in reasons, row
            reasons |= {row["offset"] + i: row["reason"] for i in range(row["count"])}
        if "cursor" not in answer.json:
            return sent, reasons
        fields["cursor"] = answer.json["cursor"]


def progress(client):
    (row,) = client.get("/groups/workers.redrive").json["partitions"]
    return row["committed"], row["metadata"]


def trim(client, topic, offset):
    assert client.post(f"/topics/{topic}/trim", {"partition": 0, "offset": offset}).status == 200


@pytest.mark.parametrize("copies", [False, True])
def test_jobs_keep_their_bytes_whatever_the_clock_and_compaction_do(broker, client, copies):
    def stored(offset):
        return [(record["key"], record["value"], record["headers"])
                for record in records_of(kafka.fetch("jobs", offset)["Records"])]

    set_up(client, copies=copies, cleanup_policy="compact", segment_ms=0, tombstone_retention_ms=0)
    kafka = broker.kafka()
    headers = [("a", b"\xff"), ("a", None), ("", ""), ("__dlq.errors.topic", "other")]
    kafka.produce("jobs", batch(
        {"key": "k", "value": b"\0\xfe", "headers": headers}, {"key": "k", "value": ""},
        {"key": "k"}, {"key": ""}, {"value": ""}, {"headers": [("only", "1")]},
        timestamp=int(time.time() * 1000) + 60000, attributes=1))
    change = {"cleanup_policy": "compact,delete", "min_compaction_lag_ms": 3600000}
    assert client.put("/topics/jobs/config?force=true", change).status == 200
    client.produce("jobs", {"key": "tombstone", "value": ""})
    jobs = stored(0)
    reject_all(client)
    client.produce("dlq.jobs", *[{"key": "k", "value": "no letter"}] * 2)
    compact(client, 1)
    if copies:
        trim(client, "jobs", 7)
    assert redrive(client, include_doubtful=True) == (7, {7: "removed", 8: "invalid"})
    assert stored(7) == jobs


def test_a_job_of_a_compacted_topic_replaces_a_newer_value_only_on_request(client):
    set_up(client, {"key": "trimmed", "value": "old"}, {"key": "k", "value": "old"}, "no key")
    reject_all(client)
    assert client.put("/topics/jobs/config", {"cleanup_policy": "compact,delete"}).status == 200
    client.produce("jobs", {"key": "k", "value": "new"})
    trim(client, "jobs", 1)
    assert redrive(client) == (1, {0: "doubtful", 1: "doubtful"})
    assert client.values("jobs") == ["old", "no key", "new", "no key"]
    assert redrive(client, include_doubtful=True) == (2, {})


def test_a_record_of_a_new_topic_is_not_taken_for_the_job(broker, client):
    set_up(client, "not copied", copies=False)
    reject_all(client)
    client.put(CONFIG, {COPY: True})
    client.produce("jobs", "copied")
    reject_all(client)
    client.delete("/topics/jobs")
    assert redrive(client, dry_run=True) == (0, {0: "job_gone", 1: "not_found"})
    client.create_topic("jobs")
    client.produce("jobs", *[{"value": "pay", "timestamp_ms": 1}] * 2)
    ack(client, take(client))
    assert redrive(client) == (1, {0: "job_gone"})
    assert client.values("jobs") == ["pay", "pay", "copied"]


def test_kept_letters_wait_for_an_option_and_hold_up_no_others(broker, client):
    def run(*options):
        return broker.esk("queue", "redrive", "workers", "--from", "old", *options, check=False)

    set_up(client, *"ab")
    client.create_topic("old")
    client.produce("old", letter(1, "copy"), letter(0), letter(0, "x", group="others"),
                   letter(0, "x", partition=9), letter(1, "b"), letter(1, "b"), letter("1e3"))
    reasons = {1: "doubtful", 3: "not_found", 5: "duplicate", 6: "invalid"}
    assert redrive(client, dry_run=True, **{"from": "old"}) == (2, reasons)
    first = run()
    assert (first.returncode, first.stdout) == (1, "sent 2 jobs back from old\n")
    assert all(f"letter at offset {offset} of old/0" in first.stderr for offset in reasons)
    assert "1 letter of other groups" in first.stderr
    broker.kill9()
    client = broker.start().client()
    assert progress(client) == (7, "kept 1 2")
    assert run("--include-doubtful").returncode == 1
    assert [run("--discard").returncode, run().returncode] == [0, 0]
    assert client.values("jobs") == ["a", "b", "copy", "b", "a"]
    broker.esk("group", "seek", "workers.redrive", "start")
    assert "sent 2 jobs" in run().stdout


def test_a_full_list_of_kept_letters_stops_the_redrive(broker, client):
    set_up(client, *map(str, range(2100)))
    client.produce("dlq.jobs", *map(letter, range(2100)))
    result = broker.esk("queue", "redrive", "workers", check=False)
    assert (result.returncode, "too many kept letters" in result.stderr) == (1, True)
    assert redrive(client, include_doubtful=True) == (2100, {})


def test_a_copy_that_is_incomplete_or_changed_is_doubtful(client):
    set_up(client, {"value": "a", "headers": {"h": "x" * 2000}}, "x" * 2000, "c")
    reject_all(client)
    first, second, third = (each["headers"] for each in letters(client))
    # Release 0.11 wrote the first two letters like this if the jobs were too large.
    del first["__dlq.errors.header.h"]
    first["__dlq.errors.headers.omitted"] = "true"
    client.create_topic("old")
    client.produce("old", {"value": "a", "headers": first}, {"value": None, "headers": second},
                   {"value": "c", "headers": third}, {"value": "forged", "headers": third})
    old = {"from": "old"}
    assert redrive(client, dry_run=True, **old) == (3, {3: "doubtful"})
    trim(client, "jobs", 2)
    assert redrive(client, **old) == (1, {0: "doubtful", 1: "job_gone", 3: "doubtful"})


def test_a_refused_job_is_sent_once_its_topic_accepts_it(client):
    set_up(client, *({"key": str(i), "value": "plain" if i == 3 else None} for i in range(9)))
    reject_all(client)
    assert client.put("/topics/jobs/config", {"schema_validation": "id"}).status == 200
    assert redrive(client) == (8, {3: "refused"})
    client.put("/topics/jobs/config", {"schema_validation": "off"})
    assert redrive(client) == (1, {})
    assert [job["key"] for job in client.consume("jobs", offset=9)["records"]] == [*"012456783"]


def test_missing_letters_are_named_but_the_gap_of_a_restore_is_not(broker, client, make_broker):
    set_up(client, *"abc", copies=False)
    reject_all(client)
    trim(client, "dlq.jobs", 2)
    broker = restored(make_broker, broker)
    client = broker.client()
    client.produce("jobs", "d")
    reject_all(client)
    Producer(broker.kafka()).send("dlq.jobs", b"open")
    assert redrive(client) == (2, {0: "removed", 1: "removed", 2**32 + 4: "open_transaction"})
    assert client.values("jobs") == [*"abcdcd"]


def test_a_record_that_reuses_the_offset_of_a_lost_job_is_not_sent(broker, client, make_broker):
    set_up(client, "saved", copies=False)
    backup = f"{broker.data_dir}.backup"
    broker.esk("backup", backup)
    client.produce("jobs", {"value": "lost", "timestamp_ms": 1})
    reject_all(client)
    dead = [{"value": None, "headers": each["headers"]} for each in letters(client)]
    client = make_broker(data_dir=recover(make_broker, "--restore", backup, "--no-gap")).client()
    client.produce("dlq.jobs", *dead)  # As if this partition had survived.
    client.produce("jobs", {"value": "new", "timestamp_ms": 1})
    assert redrive(client) == (1, {1: "doubtful"})
    assert client.values("jobs") == ["saved", "new", "saved"]


def test_a_cursor_skips_no_letter_and_ends_before_jobs_that_die_again(client):
    set_up(client, *"abc")
    reject_all(client)
    for body in {"cursor": "x"}, {"dryrun": True}, {"discard": 1}, {"max_letters": 0}, {"from": ""}:
        assert client.post(ROUTE, body).status == 400
    assert redrive(client, dry_run=True, max_letters=1) == (3, {})
    first = client.post(ROUTE, {"max_letters": 1, "cursor": "0-2-3"}).json
    assert (first["sent"], first["topics"]) == (1, ["jobs"])
    reject_all(client)
    assert redrive(client, cursor=first["cursor"]) == (2, {})
    assert client.values("jobs") == [*"abcabc"]


def test_a_redrive_has_only_the_caller_s_rights_and_quota(make_broker):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    grants = [{"action": action, "topic_prefix": topic} for action, topic in
              (("write", "jobs"), ("read", "dlq"), ("read", "pay"))]
    worker, stranger = (broker.client(key=admin.post("/admin/keys", {
        "name": name, "acls": grants, "produce_bytes_per_sec": 1000}).json["secret"])
        for name in "ws")
    jobs = [f"{number:900}" for number in range(30)]
    for topic in "jobs", "pay", "secret":
        admin.create_topic(topic, max_message_bytes=1024)
    take(worker)
    named = {"permission": "allow", "principal": "User:w", "operation": "read",
             "resource_type": "group", "resource_name": "workers"}
    assert admin.post("/admin/acls", {"acls": [named]}).status == 200
    take(worker, topic="pay")
    enable(admin)
    admin.produce("dlq.jobs", *(letter(0, "x", topic) for topic in ("pay", "secret", "unknown")),
                  *(letter(99, job) for job in jobs))
    assert stranger.post(ROUTE, {}).status == 403
    assert worker.post(ROUTE, {"from": "secret"}).status == 403
    report = worker.post(ROUTE, {"include_doubtful": True}).json
    assert [row["reason"] for row in report["unsent"]] == ["forbidden"] * 3
    assert 0 < report["sent"] < 30 and report["retry_after_s"] > 0
    assert admin.values("pay") == admin.values("secret") == []
    assert redrive(admin) == (31 - report["sent"], {1: "doubtful", 2: "not_found"})
    assert admin.values("jobs") == jobs


@pytest.mark.hooks
def test_a_slow_redrive_does_not_take_back_the_progress_of_another(make_broker, tmp_path):
    stall = tmp_path / "stall"
    broker = make_broker("--write-once-bytes", "56KiB",
                         environment={"ESKER_FAULTS": f"write:@{stall}:stall:*.segment"})
    client = broker.client()
    client.create_topic("jobs", 2)
    enable(client)
    take(client)
    # Only the large job waits for a segment file.
    client.produce("dlq.jobs", letter(0, "a"), letter(0, "b" * 200000, partition=1), letter(1, "c"))
    stall.touch()
    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        slow = pool.submit(broker.client().post, ROUTE, {"max_letters": 2})
        assert client.consume("jobs", wait_ms=25000)["records"]
        broker.wait_for_event("fault-injected")
        commit = {"topic": "dlq.jobs", "partition": 0, "offset": 3}
        client.post("/groups/workers.redrive/commit", commit)
        stall.unlink()
        stopped = slow.result()
    assert (stopped.status, stopped.json["sent"], stopped.json["maybe_written"]) == (409, 2, True)
    assert "has changed its offsets" in stopped.error
    assert progress(client)[0] == 3


def check_concurrent_redrives(clients):
    client = clients[0]
    client.create_topic("jobs", 3)
    enable(client, 2)
    take(client)
    client.produce("jobs", *map(str, range(1000)))
    jobs = [client.values("jobs", partition) for partition in range(3)]
    reject_all(client)
    with concurrent.futures.ThreadPoolExecutor(len(clients)) as pool:
        assert sum(sent for sent, _ in pool.map(redrive, clients)) == 1000
    assert [client.values("jobs", partition) for partition in range(3)] == [2 * j for j in jobs]


def test_concurrent_redrives_on_different_nodes_send_each_job_once(make_cluster):
    check_concurrent_redrives([node.client() for node in make_cluster(2)])


def test_a_redrive_leaves_out_handled_letters_and_those_beyond_its_ends(broker, client):
    set_up(client, *"abcde")
    reject_all(client)
    for offset, status in (3, 200), (1, 200), (1, 200), (5, 404):
        assert client.post(ROUTE, {"handled": {"partition": 0, "offset": offset}}).status == status
    assert redrive(client, handled={"partition": 0, "offset": 0}, dry_run=True) == (0, {})
    client = broker.restart().client()
    assert client.get("/groups/workers/queue").json["awaiting_redrive"] == 3
    assert redrive(client, until_offsets=[]) == (0, {})
    assert redrive(client, until_offsets=[3]) == (2, {})
    assert redrive(client) == (1, {})
    assert client.values("jobs")[5:] == ["a", "c", "e"] and progress(client) == (5, None)
