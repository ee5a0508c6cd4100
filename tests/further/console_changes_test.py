# SPDX-License-Identifier: Apache-2.0
"""The console in Chromium: a change acts only on what its form showed, whatever happens
meanwhile."""
import csv
import io
import json

import pytest

from harness import dead_letters, queues

pytest_plugins = ["console_fixtures"]

# Requests for a topic's schemas wait until the test calls release().
HOLD_SCHEMAS = """{
  const send = fetch, held = new Promise(resolve => window.release = resolve);
  window.fetch = async (url, ...more) => {
    if (/schemas/.test(url)) await (window.isHeld = true, held);
    return send(url, ...more);
  };
}"""


def requests_for(text):
    return f"performance.getEntriesByType('resource').filter(e => e.name.includes('{text}')).length"


@pytest.mark.parametrize("closes", [False, True])
def test_a_form_that_changes_after_send_stores_nothing(broker, client, visit, closes):
    client.create_topic("t")
    tab = visit(broker, "/topics/t")
    tab.click("Produce")
    tab.fill(value="shown")
    tab.run(HOLD_SCHEMAS)
    tab.click("Send")
    tab.wait("window.isHeld")
    if closes:
        tab.click("Close")
        tab.wait("!document.querySelector('dialog')")
    else:
        tab.fill(value="half-typ")
    tab.run("release()")
    tab.see("Nothing was sent")
    assert client.values("t") == []


def test_a_null_value_shows_no_text(broker, client, visit):
    client.create_topic("t")
    tab = visit(broker, "/topics/t")
    tab.click("Produce")
    tab.fill(value="abc")
    for form, shown in ("null", ""), ("text", "abc"):
        tab.fill(value_form=form)
        assert tab.run("all('textarea')[0].value") == shown


def test_a_deletion_spares_a_group_that_became_a_queue(broker, client, visit):
    client.create_topic("jobs")
    client.produce("jobs", *"ab")
    client.post("/groups/workers/commit", {"topic": "jobs", "partition": 0, "offset": 1})
    tab = visit(broker, "/groups/workers")
    tab.click("Delete…")
    tab.wait(requests_for("/groups/workers") + " > 1")
    assert client.delete("/groups/workers").status == 200
    queues.take(client, 1)
    tab.submit(name="workers")
    tab.see("Nothing was deleted")
    assert client.get("/groups/workers/queue").status == 200


def test_a_deletion_spares_a_subject_that_has_a_new_schema(broker, client, visit):
    client.post("/subjects/s/versions", {"schema": '"int"'})
    tab = visit(broker, "/schemas/s")
    tab.click("Delete…")
    tab.wait(requests_for("/latest?format=text"))
    assert client.delete("/subjects/s").status == 200
    assert client.post("/subjects/s/versions", {"schema": '"string"'}).status == 200
    tab.submit(name="s")
    tab.see("Nothing was deleted")
    assert client.get("/subjects").json == ["s"]


def test_an_error_keeps_the_names_of_the_user_s_own_fields(broker, client, visit):
    client.create_topic("t")
    schema = {"type": "record", "name": "r", "fields": [{"name": "client_id", "type": "int"}]}
    client.post("/subjects/t-value/versions", {"schema": json.dumps(schema)})
    tab = visit(broker, "/topics/t")
    tab.click("Produce")
    tab.fill(value="{}")
    tab.click("Send")
    tab.see("'client_id'")


def test_a_redrive_warns_of_a_consumer_group_and_counts_no_other_queue_s_letters(broker, client,
                                                                                 visit):
    client.create_topic("jobs")
    client.produce("jobs", "job")
    dead_letters.enable(client)
    client.put("/groups/other/config", {dead_letters.NAME: "dlq.jobs"})
    queues.ack(client, queues.take(client), "reject")
    dead_letters.wait_for_dead(client, 1)
    client.post("/groups/audit/commit", {"topic": "jobs", "partition": 0, "offset": 1})
    tab = visit(broker, "/groups/workers", hurry=True)
    for label in "Send dead jobs back", "Preview":
        tab.click(label)
    tab.see("the group 'audit' reads the topic 'jobs'")
    tab.click("Send 1 job")
    tab.see("Sent 1 job")
    lease = client.post("/groups/other/take", {"topic": "jobs", "max_records": 1}).json["lease"]
    client.post("/groups/other/ack", {"lease": lease, "action": "reject"})
    assert client.consume("dlq.jobs", offset=1, wait_ms=25000)["records"]
    tab = visit(broker, "/groups/workers")
    tab.see("Dead, awaiting a redrive\n0")


def test_a_redrive_that_stops_early_shows_its_report(broker, client, visit):
    client.create_topic("jobs")
    client.produce("jobs", "job")
    dead_letters.enable(client)
    client.produce("dlq.jobs", "no letter")
    queues.ack(client, queues.take(client), "reject")
    dead_letters.wait_for_dead(client, 1)
    tab = visit(broker, "/groups/workers")
    for label in "Send dead jobs back", "Preview":
        tab.click(label)
    tab.see("Send 1 job")
    client.post("/groups/audit/commit", {"topic": "jobs", "partition": 0, "offset": 1})
    tab.click("Send 1 job")
    tab.see("stopped before the last letter")
    tab.see("1 letter ignored")
    assert client.values("jobs") == ["job"]


def test_a_retention_that_would_delete_jobs_must_be_forced(broker, client, visit):
    client.put("/groups/workers/queue", {"topic": "jobs"})
    client.produce("jobs", {"value": "reminder", "delay_ms": 30 * 86400000})
    assert not queues.take(client)["records"]
    tab = visit(broker, "/topics/jobs/config")
    tab.see("Save changes")
    assert "Force" not in tab.text
    tab.submit(retention_ms="7d")
    tab.see("there are delayed jobs")
    tab.fill(force="yes")
    tab.click("Save changes")
    tab.see("Saved.")
    assert client.get("/topics/jobs").json["retention_chosen"]


def test_csv_tells_a_tombstone_from_an_empty_value(broker, client, visit, download):
    client.create_topic("t", cleanup_policy="compact")
    client.produce("t", {"key": "gone", "value": ""},
                   {"key": "kept", "value": "", "keep_empty": True})
    tab = visit(broker, "/topics/t?order=oldest")
    tab.rows("Records", 2)
    text = download(tab, "t.csv", format="exact_csv")
    head, *rows = csv.reader(io.StringIO(text, newline=""), quoting=csv.QUOTE_NOTNULL)
    assert [row[head.index("value")] for row in rows] == [None, ""]


def test_the_form_for_keys_gives_advice_that_it_can_follow(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    carl = admin.post("/admin/users", {"name": "carl", "password": "secret"}).json
    assert admin.post("/admin/users", {"name": "dora", "password": "secret"}).status == 201
    broker.esk("--key", admin.key, "acl", "add", "--allow-principal", "User:carl",
               "--operation", "Read", "--topic", "t")
    assert admin.delete(f"/admin/keys/{carl['key_id']}").status == 200
    tab = visit(broker, "/keys", key=admin.key)
    tab.click("dora")
    tab.see("Set password…")
    assert "Replace…" not in tab.text
    for label in "Close", "New key":
        tab.click(label)
    tab.submit(name="carl", prefix="orders", lifetime="never")
    tab.see("remove them on the page ACLs, or choose another name")
    tab.submit(name="shop")
    tab.see("The secret of shop")
    [key] = [each for each in admin.get("/admin/keys").json["keys"] if each["name"] == "shop"]
    assert key.get("expires_ms") is None and key["key_id"] in tab.text
