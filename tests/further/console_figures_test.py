# SPDX-License-Identifier: Apache-2.0
"""The console in Chromium: figures and labels mean what they say, and users see only their part."""
import socket

from harness import dead_letters, queues
from harness.waiting import until

pytest_plugins = ["console_fixtures"]


def test_a_mirror_that_has_never_connected_has_no_lag(broker, client, visit):
    with socket.socket() as unused:
        unused.bind(("127.0.0.1", 0))
        body = {"name": "m", "bootstrap_servers": f"127.0.0.1:{unused.getsockname()[1]}"}
        assert client.post("/admin/mirrors", body).status == 201
        tab = visit(broker, "/cluster", hurry=True)
        tab.see("m not copying")
        tab.see("Records to copy\nunknown\nLag\nunknown")


def test_a_seek_is_no_consumption_and_a_typo_no_refused_client(broker, client, visit):
    client.create_topic("t")
    client.produce("t", *["v"] * 100)
    client.post("/groups/g/commit", {"topic": "t", "partition": 0, "offset": 1})
    tab = visit(broker, "/groups/g", hurry=True)
    tab.click("Move offsets…")
    tab.submit(to="offset", offset="90")
    tab.click("Move 1 partition")
    tab.wait("rows('Partitions')[0]?.[1] === '90'")
    assert "Consumed\n0/s" in tab.text and "shrinking" not in tab.text
    assert not tab.run("all('path').some(node => node.getAttribute('d').includes('NaN'))")
    tab.go("/topics/t?where=total%3D%3E200")
    tab.see("(status 400)")
    tab.go("/topics/t?key=a&key=b&contains=c")
    tab.see("Or find")
    assert tab.text.count("And find") == 1
    [browser] = [each for each in client.get("/admin/clients?details=1").json["clients"]
                 if each["errors"]]
    assert browser["refusals"] == 0


def test_the_raft_groups_and_an_access_check_do_not_stay_behind(cluster, visit):
    cluster[1].client().create_topic("t", 3)
    cluster.settle()
    tab = visit(cluster[1], "/cluster", hurry=True)
    is_leader = "rows('Raft groups').some(row => row[1].endsWith('(node 3)'))"
    tab.wait(is_leader)
    cluster[3].kill9()
    tab.wait(f"!{is_leader}")
    tab.go("/acls")
    tab.click("Check access")
    tab.submit(user="al", resource_name="a")
    tab.wait("all('[role=status] .badge').length")
    tab.fill(resource_name="b")
    assert tab.run("all('[role=status] .badge').length") == 0


def test_keys_show_their_kind_their_expiry_and_their_names_in_acls(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    grants = [{"action": "read", "topic_prefix": "a"}]
    now_ms = admin.get("/status").json["time_ms"]
    brief = admin.post("/admin/keys",
                       {"name": "brief", "acls": grants, "expires_ms": now_ms + 1500})
    old = admin.post("/admin/keys", {"name": "shop", "acls": grants}).json
    admin.post("/admin/keys", {"name": "shop", "acls": grants, "replaces": old["key_id"]})
    tab = visit(broker, "/keys", key=admin.key, hurry=True)
    tab.click("New user")
    tab.submit(name="carl ", password="secret", again="secret")
    tab.wait("rows('Keys').some(row => row[0] === 'carl' && row[1].startsWith('user'))")
    until(lambda: broker.client(key=brief.json["secret"]).get("/whoami").status == 401)
    tab.see("brief expired")
    for label in "brief", "Replace…":
        tab.click(label)
    tab.submit(lifetime="never")
    tab.see("The secret of brief")
    tab.go("/acls")
    tab.wait("rows('ACLs').filter(row => row[0].includes('shop')).length === 2")
    tab.click("New ACL")
    tab.submit(resource_type="group", principal="User:carl", resource_name="grp*")
    tab.see("is no wildcard")
    assert {each["refusals"] for each in admin.get("/admin/clients").json["clients"]
            if "Mozilla" in (each["software"] or "") + (each["client_id"] or "")} == {0}


def test_a_reader_sees_no_change_and_a_revocation_ends_every_page(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    admin.create_topic("jobs")
    admin.produce("jobs", "confidential", "second")
    dead_letters.enable(admin)
    queues.take(admin, 1)
    admin.post("/subjects/jobs-value/versions", {"schema": '"int"'})
    # With any ACL, a key's grants alone no longer say what it may do.
    broker.esk("--key", admin.key, "acl", "add", "--allow-principal", "User:other", "--topic", "x")
    for address, text in [("/topics/jobs", "confidential"), ("/topics/jobs/0/0", "Copy link"),
                          ("/topics/jobs/config", "retention_ms"), ("/schemas", "jobs-value"),
                          ("/schemas/jobs-value", "Copy schema"), ("/acls", "(status 403)"),
                          ("/quotas", "(status 403)")]:
        key = admin.post("/admin/keys", {
            "name": "reader", "acls": [{"action": "read", "topic_prefix": "*"}]}).json
        tab = visit(broker, address, key=key["secret"], hurry=True)
        tab.see(text)
        tab.wait("performance.getEntriesByType('resource')"
                 ".filter(each => each.name.endsWith('/whoami')).length > 3")
        assert not tab.run("all('.writes').length"), address
        assert admin.delete(f"/admin/keys/{key['key_id']}").status == 200
        tab.see("or was revoked")
        assert "jobs" not in tab.run("document.body.innerText")
    assert tab.run("""import('/console/api.js').then(api => api.call({ path: '/whoami' }))
        .catch(error => error.status)""") == 401
    assert "or was revoked" in tab.text


def test_a_reader_cannot_move_or_delete_a_prepared_queue(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    assert admin.put("/groups/workers/queue", {"topic": "jobs"}).status == 200
    key = admin.post("/admin/keys", {
        "name": "reader", "acls": [{"action": "read", "topic_prefix": "*"}]}).json["secret"]
    broker.esk("--key", admin.key, "acl", "add", "--allow-principal", "User:reader", "--group", "*",
               "--operation", "Describe")
    for secret, count in (admin.key, 4), (key, 0):
        tab = visit(broker, "/groups/workers", key=secret)
        tab.rows("Jobs", 1)
        assert tab.run("all('.writes').length") == count
