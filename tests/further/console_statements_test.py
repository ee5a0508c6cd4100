# SPDX-License-Identifier: Apache-2.0
"""The console in Chromium: a form stores what it showed, and a page says only what is true."""
import csv
import io
import json
import subprocess

from harness import dead_letters, queues
from harness.framework_letters import connect_letter, write_letter
from harness.incidents import named_cluster
from harness.kafka import records_of
from harness.registries import required

pytest_plugins = ["console_fixtures"]

GO_READER = """package main
import ("encoding/csv"; "encoding/json"; "os")
func main() {
    rows, err := csv.NewReader(os.Stdin).ReadAll()
    if err != nil { panic(err) }
    json.NewEncoder(os.Stdout).Encode(rows)
}"""


def dead_jobs(client, *values):
    client.create_topic("jobs")
    client.produce("jobs", *values)
    dead_letters.enable(client)
    queues.ack(client, queues.take(client, len(values)), "reject")
    dead_letters.wait_for_dead(client, len(values))


def redrive(client, **options):
    assert client.post("/groups/workers/redrive", options).status == 200


def notes(tab):
    return tab.run("all('td.note').map(cell => cell.textContent)")


# --- Forms ---

def test_an_empty_text_is_no_tombstone_and_a_tombstone_is_shown_as_null(broker, client, visit):
    client.create_topic("t", cleanup_policy="compact")
    client.produce("t", {"key": "gone", "value": ""})
    write_letter(broker, "t", {"key": "kafka", "value": ""})
    tab = visit(broker, "/topics/t?order=oldest")
    tab.click("Produce")
    tab.fill(key="typed")
    tab.click("Send")
    tab.rows("Records", 3)
    for offset in 0, 1:
        tab.go(f"/topics/t/0/{offset}?order=oldest")
        tab.click("Produce again…")
        tab.click("Send")
        tab.see(f"offset {offset + 3}")
    assert [row[4] for row in tab.rows("Records", 5)] == ["null", "empty", "empty", "null", "empty"]
    stored = records_of(broker.kafka().fetch("t")["Records"])
    assert [each["value"] is None for each in stored] == [True, False, False, True, False]


def test_enter_in_the_topic_s_field_waits_for_that_topic_s_schema(broker, client, visit):
    for topic in "t", "typed":
        client.create_topic(topic)
    client.post("/subjects/typed-value/versions", {"schema": '"int"'})
    client.produce("t", "7")
    tab = visit(broker, "/topics/t/0/0")
    tab.click("Produce again…")
    tab.submit(topic="typed")
    tab.see("Nothing was sent yet")
    assert "not encoded with the topic’s schema" in tab.text and client.values("typed") == []
    tab.click("Send")
    tab.see("Written to typed")
    assert client.values("typed") == ["7"]


def test_a_deletion_spares_a_topic_that_was_created_again(broker, client, visit):
    client.create_topic("t", cleanup_policy="compact")
    tab = visit(broker, "/topics/t/config")
    tab.click("Delete topic…")
    tab.wait("performance.getEntriesByType('resource').some(each => /topic_id/.test(each.name))")
    assert client.delete("/topics/t").status == 200
    client.create_topic("t")
    client.produce("t", "new")
    tab.submit(name="t")
    tab.see("Nothing was deleted")
    assert client.values("t") == ["new"]
    for label in "Close", "Delete topic…":
        tab.click(label)
    tab.see("up to 1 record")
    tab.submit(name="t")
    tab.see("t is deleted")


def test_escape_warns_before_it_discards_a_typed_record(broker, client, visit):
    client.create_topic("t")
    tab = visit(broker, "/topics/t")
    tab.click("Produce")
    tab.fill(value="typed")
    tab.press("Escape")
    tab.see("Press Escape again")
    assert tab.run("all('textarea')[0].value") == "typed"
    tab.press("Escape")
    tab.wait("!document.querySelector('dialog')")


def test_a_new_topic_promises_deletions_only_under_a_policy_that_deletes(broker, client, visit):
    assert client.put("/cluster/defaults", {"config": {"cleanup_policy": "compact"}}).status == 200
    tab = visit(broker, "/topics")
    tab.click("New topic")
    tab.fill(retention="1h")
    for policy in "", "compact":
        tab.fill(policy=policy)
        tab.see("no effect with compact alone")
        tab.fill(policy="compact,delete")
        tab.see("deleted after 1 h")


def test_the_type_of_a_schema_is_recognized(broker, visit):
    tab = visit(broker, "/schemas")
    tab.click("New schema")
    for schema, kind in [('{"type":"array","items":"string"}', "avro"),
                         ('{"type":"array","items":{"type":"integer"}}', "json_schema"),
                         ('{"type":"map","values":"long"}', "avro"),
                         ('{"properties":{"items":{}},"required":["items"]}', "json_schema")]:
        tab.fill(schema=schema)
        assert tab.run("all('[name=type]')[0].value") == kind, schema


# --- Dead letters ---

def test_a_letter_shows_that_it_was_sent_back(broker, client, visit):
    dead_jobs(client, "redriven", "waiting", "corrected")
    redrive(client, until_offsets=[1])
    tab = visit(broker, "/topics/dlq.jobs/0/2?order=oldest", hurry=True)
    tab.call("Emulation.setDeviceMetricsOverride", width=1280, height=800, deviceScaleFactor=1,
             mobile=False)
    tab.click("Produce again…")
    tab.see("Produce to jobs")
    assert "already sent back" not in tab.text
    assert tab.run("named('Send').getBoundingClientRect().bottom"
                   "<= front().getBoundingClientRect().bottom")
    tab.click("Send")
    tab.wait("rows('Records').map(row => row[4].includes('sent or discarded')) == "
             "'true,false,true'")
    tab.go("/topics/dlq.jobs/0/0")
    tab.see("already sent back")
    tab.click("Produce again…")
    tab.see("already sent back, or discarded. To go on")
    tab.click("Close")
    tab.go("/topics/dlq.jobs/0/1")
    tab.click("Produce again…")
    tab.see("Produce to jobs")
    redrive(client)
    tab.click("Send")
    tab.see("already sent back")
    assert client.values("jobs")[3:] == ["redriven", "corrected", "waiting"]


def test_a_letter_that_a_redrive_has_kept_is_not_marked(broker, client, visit):
    client.create_topic("jobs")
    client.produce("jobs", "1", "not json", "2", "nor this")
    dead_letters.enable(client)
    queues.ack(client, queues.take(client, 4), "reject")
    dead_letters.wait_for_dead(client, 4)
    progress = {"Name": "dlq.jobs", "Partitions": [
        {"PartitionIndex": 0, "CommittedOffset": 4, "CommittedMetadata": "kept 1 2"}]}
    broker.kafka().call("OffsetCommit", 8, GroupId="workers.redrive", Topics=[progress])
    assert client.post("/groups/workers/redrive", {"dry_run": True}).json["sent"] == 2
    tab = visit(broker, "/topics/dlq.jobs?order=oldest")
    tab.wait("rows('Records').map(row => row[4].includes('sent or discarded')) == "
             "'true,false,true,false'")
    write_letter(broker, "dlq.jobs", connect_letter("v", 0))
    tab.go("/topics/dlq.jobs/0/4")
    tab.click("Produce again…")
    tab.see("Nothing records whether it was sent back")


def test_the_progress_of_redrives_is_no_ordinary_group(broker, client, visit):
    dead_jobs(client, "job")
    redrive(client)
    client.produce("dlq.jobs", "a record of somebody else")
    tab = visit(broker, "/")
    assert [row[0] for row in tab.rows("Groups with the most lag", 1)] == ["workers"]
    tab.go("/groups")
    assert [row[0] for row in tab.rows("Groups", 1)] == ["workers"]
    tab.go("/groups/workers")
    tab.click("Send dead jobs back")
    tab.click("Preview")
    tab.click("Give up these letters")
    tab.see("Sent 0 jobs")
    for label in "Close", "Send dead jobs back", "Preview":
        tab.click(label)
    tab.see("This would send 0 jobs")
    assert tab.run("all('button').map(node => node.textContent)") == ["Close"]


def test_a_key_that_may_not_read_the_letters_is_not_offered_a_redrive(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    admin.create_topic("jobs")
    admin.produce("jobs", "job")
    grants = [{"action": action, "topic_prefix": "jobs"} for action in ("read", "write")]
    key = admin.post("/admin/keys", {"name": "worker", "acls": grants}).json["secret"]
    queues.take(broker.client(key=key))
    dead_letters.enable(admin)
    tab = visit(broker, "/groups/workers", key=key)
    tab.see("You may not send dead jobs back: the dead-letter topic 'dlq.jobs'")
    assert not tab.run("Boolean(named('Send dead jobs back'))")


# --- Records ---

def test_a_follow_marks_records_that_were_deleted_while_it_was_away(broker, client, visit):
    client.create_topic("t", 2)
    for query in "", "&contains=hit":
        tab = visit(broker, "/topics/t?follow=1" + query)
        tab.see("Live")
        client.produce("t", {"value": "hit", "partition": 0})
        tab.see("1 arrived")
        visit(broker, "/topics").see("Topics")
        tab.wait("document.hidden")
        client.produce("t", {"value": "hit, but deleted", "partition": 1})
        assert client.post("/topics/t/trim", {"all": True}).status == 200
        client.produce("t", {"value": "hit again", "partition": 1})
        tab.call("Page.bringToFront")
        tab.see("2 arrived")
        assert notes(tab) == ["Records may be missing here, because of deletions in partition 1."]


def test_a_follow_lists_the_matches_behind_many_newer_records(broker, client, visit):
    client.create_topic("t")
    client.produce("t", "old hit")
    for _ in range(50):
        client.produce("t", "x" * 800_000)
    tab = visit(broker, "/topics/t?follow=1&contains=hit")
    tab.see("Live")
    client.produce("t", "new hit")
    assert [row[4] for row in tab.rows("Records", 2)] == ["new hit", "old hit"]


def test_a_long_list_has_rows_wherever_the_page_scrolls(broker, client, visit):
    client.create_topic("t")
    client.produce("t", *["one two"] * 128)
    tab = visit(broker, "/topics/t")
    for text in "one", "two":
        tab.submit(text=text)
        for count in 50, 100:
            tab.see(f"{count} records found")
            tab.click("Continue search")
        tab.see("128 records found")
        tab.run("all('[type=search]')[0].focus()")
        tab.wait("all('tbody tr')[0].ariaRowIndex === '2'")


def test_from_reads_a_timestamp_and_keeps_a_time_in_a_repeated_hour(broker, client, visit):
    first_ms = 1698539400000  # 02:30 in Berlin, which comes again an hour later
    client.create_topic("t")
    client.produce("t", *({"value": str(hour), "timestamp_ms": first_ms + hour * 3600000}
                          for hour in range(2)))
    tab = visit(broker, "/topics/t")
    tab.call("Emulation.setTimezoneOverride", timezoneId="Europe/Berlin")
    tab.load()
    assert [row[0] for row in tab.rows("Records", 2)] == [
        "2023-10-29 02:30:00.000+0100", "2023-10-29 02:30:00.000"]
    tab.submit(**{"from": str(first_ms + 3600000)})
    assert tab.rows("Records", 1)[0][4] == "1"
    tab.submit(partition="0")
    tab.wait(f"/partition=0.*timestamp_ms={first_ms + 3600000}/.test(location.hash)")


def test_python_and_go_read_the_csv_for_programs(broker, client, visit, download, tmp_path):
    required("go")
    values = ['a "quoted", é', "two\nlines", "=1"]
    client.create_topic("t")
    client.produce("t", *values)
    tab = visit(broker, "/topics/t?order=oldest")
    tab.rows("Records", 3)
    text = download(tab, "t.csv", format="exact_csv")
    head, *rows = csv.reader(io.StringIO(text, newline=""), strict=True)
    assert head[0] == "time (Asia/Tokyo)"
    assert [row[head.index("value")] for row in rows] == values
    (tmp_path / "reader.go").write_text(GO_READER)
    read = subprocess.run(["go", "run", "reader.go"], cwd=tmp_path, input=text.encode(),
                          capture_output=True, check=True)
    assert json.loads(read.stdout) == [head, *rows]


# --- Keys and quotas ---

def test_a_key_shows_every_quota_that_can_apply(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    assert admin.post("/admin/users", {"name": "dora", "password": "secret"}).status == 201
    for rate, entity in enumerate([{"user": "<default>"}, {"user": "dora", "client_id": "app"},
                                   {"client_id": "cron"}, {"user": "emil"}], 1):
        assert admin.put("/admin/quotas", entity | {"produce_bytes_per_sec": rate}).status == 200
    tab = visit(broker, "/keys", key=admin.key)
    tab.click("dora")
    for line in ("user <default>: produce 1 B/s", "user dora, client id app: produce 2 B/s",
                 "client id cron: produce 3 B/s"):
        tab.see(line)
    assert "emil" not in tab.text and "unlimited" not in tab.text
    tab.go("/quotas")
    tab.click("New quota")
    tab.submit(user="emil", produce="9")
    tab.see("This changes an existing quota (user emil: produce 4 B/s)")
    tab.click("Set quota")
    tab.see("9 B/s")


def test_keys_with_awkward_or_shared_names_are_revoked_without_wrong_advice(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    grants = [{"action": "read", "topic_prefix": "a"}]
    for name in "trail ", "  ", "carl", "carl":
        assert admin.post("/admin/keys", {"name": name, "acls": grants}).status == 201
    acl = {"permission": "allow", "principal": "User:carl", "operation": "read",
           "resource_type": "topic", "resource_name": "t"}
    assert admin.post("/admin/acls", {"acls": [acl]}).status == 200
    tab = visit(broker, "/keys", key=admin.key)
    for left, (label, typed) in enumerate([("“trail ”", "trail"), ("“  ”", " ")]):
        tab.click(label)
        tab.click("Revoke…")
        tab.submit(name=typed)
        tab.rows("Keys", 4 - left)
    tab.click("carl")
    tab.click("Revoke…")
    tab.see("on which another key named carl depends")
    assert "can remove" not in tab.text


def test_the_forms_for_access_take_an_expiry_and_speak_their_own_words(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    tab = visit(broker, "/keys", key=admin.key)
    tab.click("New key")
    tab.submit(name="shop", action="admin", prefix="orders", lifetime="90")
    tab.see("“90” is not a duration")
    tab.submit(lifetime="90d")
    tab.see("The prefix of grant 1 must be *")
    tab.submit(prefix="*", produce="0")
    tab.see("the produce quota must")
    tab.submit(produce="")
    tab.see("The secret of shop")
    [key] = [each for each in admin.get("/admin/keys").json["keys"] if each["name"] == "shop"]
    assert round((key["expires_ms"] - key["created_ms"]) / 86_400_000) == 90
    tab.go("/acls")
    tab.click("New ACL")
    tab.submit(principal="User:bo*", resource_name="t")
    tab.see("is no wildcard")
    assert admin.post("/admin/users", {"name": "dora", "password": "secret"}).status == 201
    tab = visit(broker, "/topics")
    tab.submit(user="dora", password="secret")
    tab.see("You may not read any topic")


# --- Failures of nodes ---

def test_a_hidden_notice_returns_when_a_further_node_dies(make_cluster, visit):
    cluster = named_cluster(make_cluster)
    cluster[1].client().create_topic("single", 3, replicas=1)
    cluster.settle()
    tab = visit(cluster[1], "/keys", hurry=True)
    cluster[2].kill9()
    tab.see("has not answered")
    tab.see("refuses writes")
    tab.run("document.querySelector('#health button').click()")
    cluster[3].kill9()
    tab.see("have not answered")


def test_a_dead_node_s_console_claims_no_health_and_leads_to_the_others(make_cluster, visit):
    cluster = named_cluster(make_cluster)
    tab = visit(cluster[1], "/", hurry=True)
    tab.see("Healthy")
    tab.see("Cluster of 3")
    cluster[1].kill9()
    tab.see("The broker has not answered")
    tab.wait("!front().innerText.includes('Healthy')")
    assert tab.run("all('#connection a').map(link => link.href)") == [
        cluster[number].url + "/#/" for number in (2, 3)]
