# SPDX-License-Identifier: Apache-2.0
"""The console in Chromium: unknown outcomes, and changes that delete records or cancel jobs."""
import signal

from harness import dead_letters, queues
from harness.broker import pause
from harness.framework_letters import write_letter
from harness.kafka_errors import Errors
from harness.transactions import Producer

pytest_plugins = ["console_fixtures"]

# The next change reaches the broker, but gets the response `window.instead` once that resolves.
REPLACE_RESPONSE = """const plain = fetch;
window.instead = Promise.withResolvers();
window.instead.promise.catch(() => null);
window.fetch = async (url, options) => {
  const response = await plain(url, options);
  if (!options.method) return response;
  window.fetch = plain;
  return window.instead.promise;
}; 0"""
TIMED_OUT = """new Response('{"error":"the leader was lost","code":"TIMEOUT","maybe_written":true}',
  {status: 504})"""


def is_in_view(tab, selector):
    return tab.run(f"""{{ const box = all('{selector}')[0].getBoundingClientRect();
      box.top >= 0 && box.bottom <= front().getBoundingClientRect().bottom }}""")


def test_an_unknown_outcome_is_named_and_a_second_send_stores_nothing(broker, client, visit):
    client.create_topic("t", 3)
    tab = visit(broker, "/topics/t")
    for value, response, cause in [("one", TIMED_OUT, "the leader was lost"),
                                   ("two", "Promise.reject()", "does not answer")]:
        tab.click("Produce")
        tab.fill(value=value)
        tab.run("{" + REPLACE_RESPONSE + "}")
        tab.click("Send")
        tab.see("Working…")
        tab.run(f"window.instead.resolve({response})")
        tab.see("The outcome is unknown")
        assert cause in tab.text
        tab.click("Send")
        tab.see("Written to")
    assert sorted(value for n in range(3) for value in client.values("t", n)) == ["one", "two"]


def test_a_produce_sends_what_the_form_shows_and_its_error_is_in_view(broker, client, visit):
    client.create_topic("t")
    headers = [("b", "1"), ("7", "2"), ("b", "3"), ("a", "4"), ("c", "5"), ("d", "6")]
    write_letter(broker, "t", {"value": "x" * 70_000, "headers": headers})
    tab = visit(broker, "/topics/t/0/0")
    tab.click("Produce again…")
    tab.click("Edit the value")
    tab.call("Input.insertText", text="y")
    tab.click("Add header")
    tab.submit(key="typed")
    assert tab.run("document.activeElement.name") == "value"
    tab.submit(key="", topic="misspelt")
    tab.see("(status 404)")
    assert is_in_view(tab, "[role=alert]") and is_in_view(tab, "[type=submit]")
    tab.submit(topic="t")
    tab.see("Written to")
    assert len(client.values("t")) == 2 and client.values("t")[1].count("x") == 70_000
    copy = client.get("/topics/t/records").json["records"][0]
    assert copy["key"] is None and copy["value_bytes"] == 70_001
    assert [(each["name"], each["value"]) for each in copy["headers"]] == headers


def test_a_change_names_the_nodes_that_have_not_confirmed_it(make_cluster, visit):
    cluster = make_cluster(3, "--auth", "required")
    admin = cluster[1].client(key=cluster.admin_key)
    assert admin.post("/admin/users", {"name": "dora", "password": "secret"}).status == 201
    acl = {"permission": "allow", "principal": "User:dora", "operation": "read",
           "resource_type": "topic", "resource_name": "payroll"}
    assert admin.post("/admin/acls", {"acls": [acl]}).status == 200
    tab = visit(cluster[1], "/keys", key=cluster.admin_key)
    tab.click("dora")
    tab.click("Delete…")
    tab.see("The name keeps 1 ACL")
    pause(cluster[3].process)
    try:
        tab.submit(name="dora")
        tab.see("Not confirmed by")
        assert "(node 3)" in tab.text
    finally:
        cluster[3].process.send_signal(signal.SIGCONT)


def test_a_setting_that_deletes_records_first_shows_how_many(broker, client, visit):
    assert client.put("/cluster/defaults", {"config": {"retention_ms": 60000}}).status == 200
    client.create_topic("t", retention_ms=None)
    client.produce("t", *[{"value": "old", "timestamp_ms": 1}] * 900, *["new"] * 100)
    before = client.get("/topics/t/config").json
    tab = visit(broker, "/topics/t/config")
    tab.fill(retention_bytes="1 GiB")
    tab.click("Reset to default")
    tab.see("reset from unlimited")
    tab.click("Save changes")
    tab.see("Retention will delete up to 900 records older than 1 min.")
    sent = len([each for each in tab.requests if each["method"] != "GET"])
    tab.click("Save changes", count=2)
    assert "Working…" not in tab.text
    assert len([each for each in tab.requests if each["method"] != "GET"]) == sent
    assert client.get("/topics/t/config").json == before
    tab.click("Save changes")
    tab.see("Saved.")
    assert client.get("/topics/t").json["own"].keys() >= {"retention_bytes"}
    assert client.get("/topics/t/config").json == before | {"retention_ms": 60000,
                                                            "retention_bytes": 1 << 30}
    tab.fill(cleanup_policy="compact")
    tab.click("Save changes")
    tab.see("Compaction will delete")


def test_a_form_changes_only_what_was_edited(broker, client, visit):
    client.create_topic("t", retention_ms=60000, seal_expired=True)
    tab = visit(broker, "/topics/t/config")
    tab.click("More settings, all at their defaults")
    tab.submit(min_cleanable_dirty_ratio=".3", retention_ms="1h")
    tab.see("Saved.")
    config = client.get("/topics/t/config").json
    assert config == config | {"retention_ms": 3600000, "seal_expired": True,
                               "min_cleanable_dirty_ratio": 0.3}
    quota = {"client_id": "app", "produce_bytes_per_sec": 1000}
    assert client.put("/admin/quotas", quota).status == 200
    tab.go("/quotas")
    tab.click("client id app")
    assert client.put("/admin/quotas", quota | {"consume_bytes_per_sec": 5}).status == 200
    tab.submit(produce="100 kB/s")
    tab.see("The quota is saved.")
    [row] = client.get("/admin/quotas").json["quotas"]
    assert (row["produce_bytes_per_sec"], row["consume_bytes_per_sec"]) == (100_000, 5)
    tab.see("5 B/s")
    for label in "Remove…", "Remove":
        tab.click(label)
    tab.see("no quotas yet")


def test_a_new_topic_s_retention_needs_a_unit(broker, client, visit):
    tab = visit(broker, "/topics")
    tab.click("New topic")
    for text in "30", "6M":
        tab.submit(name="t", retention=text)
        tab.see(f"“{text}” is not a duration with a unit")
    tab.fill(retention="7 days")
    tab.see("deleted after 7 d")
    tab.fill(retention="6m")
    tab.see("deleted after 6 min")
    assert client.get("/topics").json["topics"] == []


def test_an_abort_spares_the_next_transaction(broker, client, visit):
    client.create_topic("t")
    producer = Producer(broker.kafka(), "tx")
    assert producer.send("t", "first") == Errors.NONE
    tab = visit(broker, "/transactions")
    tab.click("Abort…")
    assert producer.end(True) == producer.send("t", "second") == Errors.NONE
    tab.submit(name="tx")
    tab.see("nothing was aborted")
    assert producer.end(True) == Errors.NONE


def test_a_redrive_sends_what_it_showed_and_no_corrected_letter(broker, client, visit):
    client.create_topic("jobs")
    client.produce("jobs", "a", "broken", "c", "late")
    dead_letters.enable(client)
    queues.ack(client, queues.take(client, 3), "reject")
    dead_letters.wait_for_dead(client, 3)
    tab = visit(broker, "/topics/dlq.jobs/0/1", hurry=True)
    tab.click("Produce again…")
    tab.fill(value="corrected")
    tab.click("Send")
    tab.see("Written to jobs")
    tab.wait("location.hash === '#/topics/dlq.jobs'")
    tab.go("/groups/workers")
    tab.see("Dead, awaiting a redrive\n2\nGiven up so far\n3")
    tab.click("Send dead jobs back")
    tab.click("Preview")
    tab.see("Send 2 jobs")
    queues.ack(client, queues.take(client, 1), "reject")
    dead_letters.wait_for_dead(client, 4)
    tab.click("Send 2 jobs")
    tab.see("Sent 2 jobs")
    assert client.values("jobs")[4:] == ["corrected", "a", "c"]
    tab.click("Close")
    tab.see("Dead, awaiting a redrive\n1\nGiven up so far\n4")


def test_whatever_cancels_jobs_names_them_first(broker, client, visit):
    client.create_topic("jobs")
    client.produce("jobs", *"abcde", {"value": "later", "delay_ms": 3600000})
    dead_letters.enable(client)
    queues.take(client, 2, lease_ms=3600000)
    tab = visit(broker, "/groups/workers", hurry=True)
    tab.wait("rows('Jobs')[0]?.slice(1, 4).join() === '3,2,1'")
    tab.click("Delete…")
    tab.see("This cancels 3 waiting jobs, 2 running jobs, 1 delayed job.")
    for label in "Close", "Move offsets…", "Preview":
        tab.click(label)
    tab.see("This cancels 2 running jobs, 1 delayed job.")
    for topic, text in [("jobs", "up to 6 records. The queue workers loses its jobs."),
                        ("dlq.jobs", "The queue workers loses its dead letters")]:
        tab.go(f"/topics/{topic}/config")
        tab.click("Delete topic…")
        tab.see(text)


def test_the_schema_forms_say_what_happened(broker, client, visit):
    tab = visit(broker, "/schemas")
    tab.click("New schema")
    tab.fill(subject="orders-value ", schema='{"type":"record","name":"O","fields":[]}')
    tab.click("Register")
    tab.click("New version…")
    tab.click("Register")
    tab.see("The schema is that of version 1")
    [schema] = client.get("/schemas").json["schemas"]
    assert (schema["subject"], schema["type"]) == ("orders-value", "avro")
    tab.click("Change level…")
    tab.click("Set level")
    tab.see("already uses the default")


def test_an_effect_is_current_and_needs_a_second_press(broker, client, visit):
    client.create_topic("t", retention_ms=None)
    client.produce("t", {"value": "old", "timestamp_ms": 1})
    tab = visit(broker, "/topics/t/config")
    tab.click("Reset to default")
    assert client.put("/cluster/defaults", {"config": {"retention_ms": 60000}}).status == 200
    tab.press("Enter")
    tab.see("up to 1 record older than 1 min.")
    tab.wait("!all('form')[0].ariaBusy")
    tab.run("var sends = 0; addEventListener('submit', () => sends++, true)")
    tab.call("Input.dispatchKeyEvent", type="keyDown", key="Enter", windowsVirtualKeyCode=13,
             text="\r", autoRepeat=True)
    assert tab.run("sends") == 0
    tab.press("Enter")
    tab.see("Saved.")
    tab.click("More settings, all at their defaults")
    tab.fill(seal_expired="true")
    tab.click("Save changes")
    tab.see("Retention will delete up to 1 record")


def test_a_change_that_fails_halfway_says_so(broker, client, visit):
    client.create_topic("t", retention_ms=60000)
    tab = visit(broker, "/topics/t/config")
    tab.run("""const plain = fetch;
      window.fetch = (url, options) => options.method !== 'DELETE' ? plain(url, options)
        : Promise.resolve(new Response('{"error":"refused"}', {status: 409})); 0""")
    tab.click("Reset to default")
    tab.submit(segment_ms="2h")
    tab.see("Only a part was done")


def test_an_effect_admits_what_an_unreadable_partition_hides(cluster, visit):
    client = cluster[1].client()
    client.create_topic("jobs", 3, replicas=1)
    cluster.settle()
    lost = next(number for number in range(3) if cluster.leader("jobs", number) is cluster[3])
    client.produce("jobs", {"value": "x" * 5000, "partition": lost})
    assert client.put("/groups/workers/queue", {"topic": "jobs"}).status in (200, 201)
    cluster[3].kill9()
    tab = visit(cluster[1], "/topics/jobs/config")
    tab.submit(retention_bytes="1 KiB")
    tab.see("oldest records beyond 1 KiB")
    tab.go("/groups/workers")
    tab.click("Delete…")
    tab.see("the jobs of the unreadable partitions")


def test_a_user_who_may_only_look_gets_no_buttons_and_no_false_empty_list(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    admin.create_topic("t")
    assert admin.post("/groups/g/commit", {"topic": "t", "partition": 0, "offset": 0}).status == 200
    quota = {"client_id": "app", "produce_bytes_per_sec": 9}
    assert admin.put("/admin/quotas", quota).status == 200
    grants = [{"action": "read", "topic_prefix": "t"}]
    key = admin.post("/admin/keys", {"name": "reader", "acls": grants}).json["secret"]
    acl = {"permission": "allow", "principal": "User:reader", "operation": "describe_configs",
           "resource_type": "cluster"}
    assert admin.post("/admin/acls", {"acls": [acl]}).status == 200
    tab = visit(broker, "/groups", key=key)
    tab.see("no groups that you may see")
    tab.go("/quotas")
    tab.rows("Quotas", 1)
    assert tab.run("all('tbody button').length") == 0


def test_a_removed_acl_takes_the_records_from_the_page(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    admin.create_topic("t")
    admin.produce("t", "salary")
    assert admin.post("/admin/users", {"name": "dora", "password": "secret"}).status == 201
    acl = {"permission": "allow", "principal": "User:dora", "operation": "read",
           "resource_type": "topic", "resource_name": "t"}
    assert admin.post("/admin/acls", {"acls": [acl]}).status == 200
    tab = visit(broker, "/topics/t/0/0", hurry=True)
    tab.submit(user="dora", password="secret")
    tab.see("Copy value")
    tab.wait("document.body.innerText.includes('at most 1 record')")
    assert admin.post("/admin/acls/delete", {"filters": [acl]}).status == 200
    tab.see("(status 403)")
    assert "salary" not in tab.run("document.body.innerText")
