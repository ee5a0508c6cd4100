# SPDX-License-Identifier: Apache-2.0
"""The console in Chromium: topics, groups, schemas, keys, trouble, and how every page looks.

With ESKER_SCREENSHOTS=FOLDER the last test leaves a picture of each page there."""
import json
import os
import pathlib
import random

from harness import dead_letters, logins, queues
from harness.bucket import COLD, QUICK, freeze
from harness.framework_letters import spring_letter
from harness.kafka import batch
from harness.registries import NPM, installed
from harness.transactions import Producer
from harness.waiting import until

pytest_plugins = ["console_fixtures"]


def commit(client, group, offset, partition=0, topic="t"):
    answer = client.post(f"/groups/{group}/commit",
                         {"topic": topic, "partition": partition, "offset": offset})
    assert answer.status == 200, answer


def register(client, subject, *properties):
    schema = {"type": "object", "properties": {name: {"type": "string"} for name in properties}}
    assert client.post("/schemas", {"subject": subject, "type": "json_schema",
                                    "schema": json.dumps(schema)}).status == 200


def test_saving_one_setting_leaves_the_others_and_deleting_asks_for_the_name(broker, client, visit):
    tab = visit(broker, "/")
    tab.click("Create the first")
    tab.submit(name="a b")
    tab.see("(status 400)")
    tab.submit(name="t", retention=f"{2**63 - 1}ms")
    tab.click("Partitions")
    tab.click("Add partitions…")
    tab.submit(partitions="3")
    tab.rows("Partitions", 3)
    tab.click("Settings")
    before = client.get("/topics/t/config").json
    assert before["retention_ms"] == 2**63 - 1
    tab.fill(segment_bytes="1.5 MiB")
    assert """-d '{"segment_bytes":1572864}'""" in tab.text and "changed from" in tab.text
    tab.press("Enter")
    tab.see("Saved.")
    assert client.get("/topics/t/config").json == before | {"segment_bytes": 1572864}
    assert tab.run("all('[name=retention_ms]')[0].value") == str(2**63 - 1)
    tab.click("More settings, all at their defaults")
    tab.submit(min_cleanable_dirty_ratio="0.25", retention_ms="unlimited")
    tab.wait("!front().innerText.includes('changed from')")
    after = client.get("/topics/t/config").json
    assert (after["min_cleanable_dirty_ratio"], after["retention_ms"]) == (0.25, None)
    tab.click("Delete topic…")
    tab.submit(name="T")
    tab.see("The name does not match")
    assert client.get("/topics/t").status == 200
    tab.submit(name="t")
    tab.see("There are no topics yet")


def test_of_ten_thousand_partitions_only_visible_rows_are_in_the_page(broker, client, visit):
    client.create_topic("t", 10000)
    client.produce("t", *["v"] * 10000)
    client.produce("t", {"value": "the largest", "partition": 7777})
    tab = visit(broker, "/topics/t/partitions")
    tab.see("Partition 0")
    assert tab.run("all('table')[0].ariaRowCount") == "10001"
    tab.run("scrollTo(0, 1e7)")
    tab.wait("named('Partition 9999')?.getBoundingClientRect().bottom < innerHeight")
    assert tab.run("rows('Partitions').length") <= 100
    tab.run("scrollTo(0, 0)")
    tab.see("Partition 0")
    tab.click("Size")
    tab.wait("rows('Partitions')[0][0] === 'Partition 7777'")
    tab.click("Records")
    # The search reads every partition, which can outlast a page's deadline on a busy machine.
    until(lambda: tab.run("rows('Records').length"), "the newest records", timeout_s=300)
    assert tab.rows("Records", 50)[0][4] == "the largest"


def test_the_worst_group_is_first_and_polls_move_neither_focus_nor_scroll(broker, client, visit):
    client.create_topic("t")
    client.produce("t", *["v"] * 100)
    for number in range(40):
        commit(client, f"g{number}", 10 + number)
    tab = visit(broker, "/groups", hurry=True)
    assert [row[1] for row in tab.rows("Groups", 40)] == [str(90 - n) for n in range(40)]
    top = tab.run("named('g30').focus(); scrollY")
    commit(client, "g30", 0)
    tab.wait("rows('Groups')[0].slice(0, 2).join() === 'g30,100'")
    assert top > 0 and tab.run("[document.activeElement.textContent, scrollY]") == ["g30", top]


def test_no_commit_is_none_and_a_seek_lands_where_it_was_previewed(make_broker, visit):
    broker = make_broker("--coord-member-timeout", "5m")
    client = broker.client()
    client.create_topic("t", 3)
    client.produce("t", *["v"] * 30)
    group = "a%2Fb%3F%20%23%25"
    commit(client, group, 4)
    commit(client, group, 2**53 + 1, partition=1)
    member = client.post(f"/groups/{group}/join", {"topics": ["t"]}).json["member_id"]
    tab = visit(broker, "/groups")
    tab.click("a/b? #%")
    assert [row[1:4] for row in tab.rows("Partitions", 3)] == [
        ["none", "10", "10"], ["4", "10", "6"], [str(2**53 + 1), "10", "beyond the end"]]
    tab.see("unknown: a commit is beyond the end")
    assert tab.rows("Members", 1)[0][::3] == [member, "t 0–2"]
    tab.click("Move offsets…")
    tab.click("Preview")
    tab.see("(status 409)")
    client.post(f"/groups/{group}/leave", {"member_id": member})
    for fields, wanted in [({"to": "end"}, 10), ({"to": "start"}, 0),
                           ({"to": "offset", "offset": "7"}, 7),
                           ({"to": "time", "time": "-1h"}, 0)]:
        tab.fill(**fields)
        tab.click("Preview")
        assert [row[2] for row in tab.rows("Moves", 3)] == [str(wanted)] * 3
        client.produce("t", *["later"] * 3)
        tab.click("Move 3 partitions")
        tab.click("Move offsets…")
        offsets = client.get(f"/groups/{group}/offsets").json["offsets"]["t"]
        assert list(offsets.values()) == [wanted] * 3
    tab.click("Preview")
    tab.rows("Moves", 3)
    commit(client, group, 5)
    tab.click("Move 3 partitions")
    tab.see("(status 409)")


def test_a_group_shows_its_age_and_rates_and_warns_of_retention(broker, client, visit):
    client.create_topic("t", retention_bytes=1000)
    client.produce("t", *["v" * 1000] * 3)
    commit(client, "g", 0)
    assert client.post("/topics/t/trim", {"partition": 0, "offset": 1}).status == 200
    tab = visit(broker, "/groups", hurry=True)
    assert tab.rows("Groups", 1)[0][3].endswith(" s")
    tab.click("g")
    assert tab.rows("Partitions", 1)[0][4].endswith(" s")
    for text in "Produced", "not at these rates", "100% used", "Deleted unread":
        tab.see(text)


def test_a_share_group_shows_its_jobs_by_state(broker, client, visit):
    client.create_topic("jobs")
    client.produce("jobs", *"abcdefghij")
    dead_letters.enable(client)
    queues.ack(client, queues.take(client, 1), "reject")
    queues.ack(client, queues.take(client, 2), "release", delay_ms=3600000)
    queues.take(client, 3, lease_ms=3600000)
    dead_letters.wait_for_dead(client, 1)
    tab = visit(broker, "/groups/workers", hurry=True)
    assert tab.rows("Jobs", 1) == [["jobs / 0", "4", "3", "2", "1"]]
    dead_letters.allow_letters(client, False)
    tab.see("Dead letters cannot be written")
    (letter,) = dead_letters.letters(client)
    gone = {"value": None, "headers": letter["headers"] | {"__dlq.errors.topic.id": "old"}}
    client.produce("dlq.jobs", *[gone] * 1300, "x")  # more than one response names
    tab.click("Send dead jobs back")
    tab.click("Preview")
    tab.see("offset 1301: 1 letter ignored")
    assert len(client.values("jobs")) == 10
    tab.click("Send 1 job")
    tab.see("Sent 1 job back from dlq.jobs.")
    assert client.values("jobs")[10:] == ["a"]


def test_no_group_gets_a_name_that_browsers_take_out_of_a_path(client):
    client.create_topic("t")
    for name in ("%2E", "%2E%2E"):
        body = {"topic": "t", "partition": 0, "offset": 0}
        assert client.post(f"/groups/{name}/commit", body).status == 400


def test_a_new_version_of_a_schema_shows_its_difference(broker, client, visit):
    register(client, "a/b", "id", "name")
    tab = visit(broker, "/schemas")
    tab.click("a/b")
    tab.click("New version…")
    text = tab.run("all('textarea')[0].value")
    tab.fill(schema=text.replace("name", "title"))
    tab.click("Register")
    tab.see("backward-incompatible")
    tab.fill(schema=text.replace('"id"', '"age":{},"id"').replace('"name"', '"tag":{},"name"'))
    tab.click("Register")
    tab.see("2 lines added, 0 removed")
    assert tab.run("all('ins').map(n => n.textContent.split('\"')[1])") == ["age", "tag"]
    tab.fill(version="1", against="2")
    tab.see("0 lines added, 2 removed")


def test_a_descriptor_is_shown_as_a_proto_file(broker, client, visit):
    body = {"schemaType": "PROTOBUF", "schema": 'syntax = "proto3"; message M { int32 a = 1; }'}
    client.post("/subjects/text/versions", body)
    descriptor = client.get("/schemas/ids/1?format=serialized").json["schema"]
    client.post("/subjects/s/versions", body | {"schema": descriptor})
    visit(broker, "/schemas/s").see("int32 a = 1;")


def test_an_acl_is_added_checked_and_removed(broker, client, visit):
    tab = visit(broker, "/acls")
    tab.see("ACLs are not enforced")
    tab.click("New ACL")
    tab.submit(permission="deny", pattern_type="prefixed", principal="User:<b>al",
               resource_name="pay*")
    tab.see("leave out the *")
    tab.submit(resource_name="pay")
    assert tab.rows("ACLs", 1)[0][:5] == ["User:<b>al", "deny", "read", "topic pay (prefix)", "*"]
    tab.click("Check access")
    tab.submit(user="<b>al", resource_name="payroll")
    tab.see("deny User:<b>al read on topic pay (prefix) from *")
    for label in ("Close", "Remove…", "Remove"):
        tab.click(label)
    tab.see("There are no ACLs yet.")
    assert client.get("/admin/acls").json["acls"] == []


def test_a_second_key_with_a_name_shows_a_warning(broker, client, visit):
    client.post("/admin/keys", {"name": "shop", "acls": [{"action": "read", "topic_prefix": "a"}]})
    tab = visit(broker, "/keys")
    tab.click("New key")
    tab.submit(name="shop", prefix="orders")
    tab.see("has this name too")


def test_a_user_is_created_and_gets_a_new_password(make_broker, visit):
    broker = make_broker("--auth", "required")
    tab = visit(broker, "/keys", key=broker.bootstrap_key())
    tab.click("New user")
    tab.submit(name="ann", password="first-secret", again="typo")
    tab.see("passwords differ")
    assert "first-secret" not in tab.text
    tab.submit(again="first-secret")
    tab.rows("Keys", 2)
    logins.logged_in(broker.kafka(), "first-secret", "ann")
    for label in ("ann", "Set password…"):
        tab.click(label)
    tab.submit(password="second", again="second")
    tab.see("has a new password")
    logins.logged_in(broker.kafka(), "second", "ann")


def test_quotas_are_shown_set_and_removed(make_broker, visit):
    broker = make_broker("--auth", "required")
    tab = visit(broker, "/quotas", key=broker.bootstrap_key())
    tab.click("New quota")
    tab.submit(user="<default>", client_id="<b>app", produce="fast")
    tab.see("is not a size")
    tab.submit(produce="1 MiB")
    name = "user <default>, client id <b>app"
    assert tab.rows("Quotas", 1)[0][:3:2] == [name, "not set"]
    assert broker.admin().get("/admin/quotas").json["quotas"] == [{
        "user": "<default>", "client_id": "<b>app", "produce_bytes_per_sec": 1 << 20,
        "consume_bytes_per_sec": None}]
    tab.click(name)
    tab.submit(produce="")
    tab.see("no quotas yet")
    assert broker.admin().get("/admin/quotas").json["quotas"] == []


def test_a_key_sees_its_part_a_403_never_signs_out_and_a_revocation_does(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    for name in ("orders", "orders.eu", "secret"):
        admin.create_topic(name)
    keys = visit(broker, "/keys", key=admin.key)
    keys.click("New key")
    keys.fill(name="shop", prefix="orders")
    keys.click("Add grant")
    keys.submit(action="write", prefix="orders.")
    tab = visit(broker, "/topics", key=keys.copied("Copy secret"), hurry=True)
    assert [row[0] for row in tab.rows("Topics", 2)] == ["orders", "orders.eu"]
    assert "New topic" not in tab.text and "Keys" not in tab.text
    for topic, buttons in [("orders", ""), ("orders.eu", "Produce")]:
        tab.go(f"/topics/{topic}/config")
        tab.see("retention_ms")
        # The right to write comes in a response of its own.
        tab.wait(f"all('main button:not(.skip)').map(b => b.textContent).join() === '{buttons}'")
    for address in ("/topics/secret", "/keys", "/cluster"):
        tab.go(address)
        tab.see("(status 403)")
    tab.go("/")
    tab.see("Healthy")
    keys.call("Page.bringToFront")
    for label in ("Close", "shop", "Revoke…"):
        keys.click(label)
    keys.submit(name="shop")
    keys.rows("Keys", 1)
    tab.call("Page.bringToFront")
    tab.see("or was revoked")


def test_a_key_that_may_write_only_through_an_acl_can_produce(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    admin.create_topic("orders", 1)
    grants = [{"action": "read", "topic_prefix": "orders"}]
    secret = admin.post("/admin/keys", {"name": "shop", "acls": grants}).json["secret"]
    write = {"permission": "allow", "principal": "User:shop", "operation": "write",
             "resource_type": "topic", "resource_name": "orders"}
    assert admin.post("/admin/acls", {"acls": [write]}).status == 200
    tab = visit(broker, "/topics/orders", key=secret)
    tab.click("Produce")
    tab.fill(value="through an ACL")
    tab.click("Send")
    tab.rows("Records", 1)
    assert admin.values("orders", 0) == ["through an ACL"]


def test_connections_show_a_client_id_as_text(broker, visit):
    kafka = broker.kafka()
    kafka.client_id = "<b>billing</b>"
    kafka.call("ApiVersions", 3, ClientSoftwareName="librdkafka", ClientSoftwareVersion="2.3.0")
    tab = visit(broker, "/connections?filter=billing")
    [row] = tab.rows("Connections", 1)
    assert row[1:5] == ["ANONYMOUS", "<b>billing</b>", "librdkafka/2.3.0", "kafka"]


def test_a_refused_client_is_listed_explained_and_named_by_its_topic(broker, client, visit):
    client.create_topic("orders", max_message_bytes=500)
    kafka = broker.kafka()
    kafka.client_id = "<b>billing</b>"
    kafka.call("ApiVersions", 3, ClientSoftwareName="librdkafka", ClientSoftwareVersion="2.3.0")
    for size in 100, 900:
        kafka.produce("orders", batch(b"v" * size))
    tab = visit(broker, "/clients?filter=billing")
    [row] = tab.rows("Clients", 1)
    assert row[:4] == [kafka.client_id, "ANONYMOUS", "127.0.0.1", "librdkafka/2.3.0"]
    assert row[-1] == "1"
    tab.go("/topics/orders")
    tab.see("<b>billing</b> (127.0.0.1) had 1 record refused for topic orders")
    tab.click("Show the client")
    assert tab.rows("Errors", 1)[0][:3] == ["MESSAGE_TOO_LARGE", "Produce", "orders"]
    assert tab.rows("Topics", 1)[0][0] == "orders"


def test_the_overview_names_the_silences(broker, client, visit):
    client.create_topic("orders")
    client.post("/groups/g/commit", {"topic": "orders", "partition": 0, "offset": 9})
    broker.esk("silence", "set", "<b>known", "--group", "g")
    visit(broker, "/").see("Silences: <b>known. They hide 1 warning")


def test_a_lost_broker_never_empties_a_list(broker, client, visit):
    client.create_topic("t")
    client.produce("t", "kept")
    records = visit(broker, "/topics/t")
    records.see("kept")
    tab = visit(broker, "/topics", hurry=True)
    tab.rows("Topics", 1)
    address = broker.address
    broker.kill9()
    tab.see("as of")
    assert tab.rows("Topics", 1) and tab.run("named('New topic').disabled")
    records.call("Page.bringToFront")
    records.click("Show")
    records.see("has not answered since")
    assert "kept" in records.text
    tab.call("Page.bringToFront")
    broker.start("--bind", address)
    broker.client().create_topic("u")
    tab.rows("Topics", 2)
    assert "as of" not in tab.text and not tab.run("named('New topic').disabled")


def stock(client):
    """A small shop."""
    chance = random.Random(1)
    for name, count in [("orders", 6), ("payments", 3), ("page-views", 12), ("stock.changes", 2)]:
        client.create_topic(name, count)
        for _ in range(40):
            client.produce(name, *({
                "key": f"customer-{chance.randrange(900)}", "headers": {"source": "checkout"},
                "value": json.dumps({"order": chance.randrange(10**6), "state": "paid", "lines": [
                    {"article": chance.choice(["kettle", "lamp"]), "price": 24.5}]}),
            } for _ in range(count)))
    client.produce("orders", {"value": None}, "iVBORw0KGgoAAAANSUhEUg==", encoding="base64")
    for partition in range(5):
        commit(client, "billing", chance.randrange(30), partition, "orders")
    commit(client, "analytics", 3, topic="page-views")
    client.post("/groups/billing/join", {"topics": ["orders"]})
    register(client, "orders-value", "order")
    register(client, "orders-value", "order", "state")


def test_a_dead_node_is_shown(cluster, visit):
    tab = visit(cluster[1], "/", hurry=True)
    tab.see("Healthy")
    cluster[3].kill9()
    tab.see("(node 3) has not answered")
    tab.go("/cluster")
    tab.see(cluster[3].door("http"))
    tab.see("17 partitions under-replicated")
    tab.go("/")
    tab.see("Degraded")
    cluster[2].kill9()
    tab.see("Unavailable")
    tab.see("(node 3) have not answered")
    assert "Healthy" not in tab.text


def test_a_node_is_shown_with_its_name(make_cluster, visit):
    visit(make_cluster(0).add("--node-name", "pod-7"), "/cluster", hurry=True).see("pod-7")


def test_cold_storage_is_shown_with_its_objects(make_broker, data_root, visit):
    broker = make_broker("--tier", f"file://{data_root}/<b>store", *QUICK)
    broker.client().create_topic("t", **COLD)
    freeze(broker.client(), 0, 8)
    tab = visit(broker, "/cluster")
    tab.see("<b>store")
    tab.see("in use")
    tab.click("1")
    tab.see("0–3")


# name, address, what is clicked there, what it shows in the end
PAGES = [
    ("topics", "/topics", [], "payments"),
    ("new-topic", "/topics?sort=name", ["New topic"], "Partitioner"),
    ("record", "/topics/orders/1/3", ["The same with curl"], "Copy command"),
    ("records", "/topics/orders", [], "Show more"),
    ("follow", "/topics/orders?follow=1&contains=lamp", [], "Live"),
    ("produce", "/topics/payments", ["Produce", "Add header"], "Remove"),
    ("letter", "/topics/orders-dlt/0/0", [], "Orders.java"),
    ("produce-again", "/topics/orders-dlt/0/0?order=oldest", ["Produce again…"], "as its origin"),
    ("partitions", "/topics/orders/partitions", [], "Partition 5"),
    ("consumers", "/topics/orders/consumers", [], "billing"),
    ("replicas", "/topics/orders/replicas", [], "Partition 5"),
    ("download", "/topics/page-views", ["Download…"], "Save file"),
    ("transactions", "/transactions", [], "stock.changes"),
    ("settings", "/topics/orders/config", [], "retention_ms"),
    ("groups", "/groups", [], "billing"),
    ("group", "/groups/billing", [], "orders / 5"),
    ("seek", "/groups/analytics", ["Move offsets…", "Preview"], "Nothing has moved"),
    ("schemas", "/schemas", [], "orders-value"),
    ("schema", "/schemas/orders-value", [], "added"),
    ("level", "/schemas", ["Change level…"], "Set level"),
    ("clients", "/clients", [], "127.0.0.1"),
    ("client", "/clients/details?address=127.0.0.1", [], "Errors"),
    ("keys", "/keys", [], "admin *"),
    ("cluster", "/cluster", [], "catalogue"),
    ("new-key", "/keys", ["New key"], "Create key"),
    ("quotas", "/quotas", [], "no quotas yet"),
    ("new-user", "/keys", ["New user"], "Create user"),
    ("new-quota", "/quotas?sort=name", ["New quota"], "Set quota"),
    ("acls", "/acls", [], "User:bootstrap"),
    ("new-acl", "/acls?sort=operation", ["New ACL"], "Add ACL"),
    ("check-access", "/acls", ["Check access"], "Address of the client"),
    ("cold", "/cluster", ["Segments"], "No segment"),
    ("error", "/topics/none", [], "does not exist"),
    ("overview", "/", [], "Journal latency"),
    ("sign-in", "/topics", ["Sign out"], "Sign in"),
]


def test_every_page_is_accessible_light_dark_and_on_a_phone(make_broker, visit):
    folder = installed("axe-core", [*NPM, "--prefix", ".", "axe-core@4.14.2"])
    broker = make_broker("--auth", "required", "--coord-member-timeout", "5m")
    admin = broker.admin()
    stock(admin)
    kafka = logins.logged_in(broker.kafka(), admin.key, admin.get("/whoami").json["key"]["name"])
    Producer(kafka, "stock-writer").send("stock.changes", "reserved")
    admin.create_topic("orders-dlt")
    kafka.produce("orders-dlt", batch(spring_letter(4711, '{"total":-5}', 2)))
    tab = visit(broker, "/", key=admin.key)
    tab.run((folder / "node_modules/axe-core/axe.min.js").read_text() + ";0")
    problems = []
    for name, address, clicks, text in PAGES:
        tab.go(address)
        for label in clicks:
            tab.click(label)
        tab.see(text)
        for look in ("phone", "dark", "light"):
            tab.look("dark" if look == "dark" else "light", phone=look == "phone")
            found = tab.run("axe.run({preload: false, resultTypes: ['violations']}).then(result =>"
                            "result.violations.map(each => each.id + ' ' + each.nodes[0].html))")
            if tab.run("front().scrollWidth > screen.width") and look == "phone":
                found.append("wider than the screen")
            problems += [f"{name}, {look}: {each}" for each in found]
            if pictures := os.environ.get("ESKER_SCREENSHOTS"):
                pathlib.Path(pictures, f"{name}-{look}.png").write_bytes(tab.screenshot())
    assert not problems, "\n".join(problems)

    # By now the history has points of the shop's records, or will within ten seconds.
    tab.submit(key=admin.key)
    tab.click("Overview")
    tab.see("Healthy")
    tab.click("As a table")
    tab.wait("rows('Records').length > 1")
    points = broker.admin().get("/history").json["points"]
    assert sum(point["records_in"] for point in points) == 924
    assert points[1]["span_ms"] >= 9990 and points[1]["flushes"] and points[1]["flush_p99_us"]


def test_the_trend_follows_the_brokers_rates_and_ages_have_whole_units(broker, visit):
    tab = visit(broker, "/groups")
    assert tab.run("""import('/console/groups.js').then(({ groupColumns }) =>
      [50, 90, 110, 200].map(consumed_per_s => groupColumns.trend.cell({
        lag: 500, trend: { values: [1, 500], perSecond: 99 }, produced_per_s: 100, consumed_per_s,
      }).at(-1).textContent))""") == ["growing", "steady", "steady", "shrinking"]
    # Kafka Streams commits every 30 s, and its rate sinks in between.
    assert tab.run("""import('/console/groups.js').then(({ groupColumns }) =>
      [29000, 90000].map(lag_ms => groupColumns.trend.cell({
        lag: 500, lag_ms, trend: { values: [1, 500] }, produced_per_s: 100, consumed_per_s: 55,
      }).at(-1).textContent))""") == ["steady", "growing"]
    assert tab.run("""import('/console/format.js').then(({ duration }) =>
      [1500, 76000, 600000, 5400000, 604800000n].map(duration))""") == [
        "1.5 s", "1 min 16 s", "10 min", "1 h 30 min", "7 d"]


def test_only_changed_settings_can_be_reset(broker, client, visit):
    assert client.put("/cluster/defaults", {"config": {"retention_ms": 60000}}).status == 200
    client.create_topic("t", segment_bytes=1 << 20)
    tab = visit(broker, "/topics/t/config")
    tab.see("Reset to default")
    assert tab.text.count("Reset to default") == 1
    tab.click("Reset to default")
    tab.click("Save changes")
    tab.see("Saved.")
    assert "Reset to default" not in tab.text


def test_the_json_view_shows_letters_and_keeps_controls_and_digits(broker, client, visit):
    client.create_topic("t")
    kept = r"\u001b\u202e\u200b\u0022\ud83d \\u00fc\n"
    client.produce("t", rf'{{"a":"M\u00fcller \ud83d\ude00 {kept}","n":9007199254740993.0}}')
    tab = visit(broker, "/topics/t/0/0")
    tab.see("Müller 😀 ")
    assert f"Müller 😀 {kept}" in tab.text and '"n": 9007199254740993.0' in tab.text
