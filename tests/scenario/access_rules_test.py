# SPDX-License-Identifier: Apache-2.0
"""Rules of access control that hold on every path: in a mixed cluster, in logs and in `esk`."""
import hmac
import json
import tomllib

import pytest

from harness.access import Admin
from harness.broker import ROOT
from harness.logins import sasl
from harness.waiting import until


def administrative_requests():
    for route in tomllib.loads((ROOT / "definitions/routes.toml").read_text())["route"]:
        parts = route["path"].split("/")
        if parts[1] in ("admin", "cluster") and route["method"] != "GET" and parts[2] != "rescue":
            yield route["method"], "/".join("1" if ":" in part else part for part in parts), {}


def listeners(open_name):
    return [word for name in ("inside", "outside") for word in (
        "--listener",
        f"name={name},protocol=http,bind=127.0.0.1:0" + ",auth=off" * (name == open_name))]


def differs(broker):
    reasons = broker.client().get("/cluster/health").json["reasons"]
    return any(reason["reason"] == "security_differs" for reason in reasons)


def test_a_node_without_authentication_lets_only_an_admin_key_administer(make_cluster):
    cluster = make_cluster(0)
    cluster.add("--auth", "required")
    node = cluster.add()
    until(lambda: differs(node))
    for request in administrative_requests():
        response = node.client().request(*request)
        assert response.status == 403 and "(node 1) requires" in response.error, request
    admin = node.client(key=cluster.admin_key)
    assert admin.put("/admin/log-level", {"level": "error"}).status == 200
    assert admin.post("/admin/run-retention").status == 200
    for operation in ("log_level_put", "run_retention"):
        assert node.wait_for_event("audit", operation=operation, status=200)["key"] != "none"

    challenge = node.client().get("/admin/rescue").json["challenge"]
    key = bytes.fromhex(cluster.key_file.read_text())
    body = {"proof": hmac.digest(key, f"esker rescue {challenge}".encode(), "sha256").hex()}
    assert node.client().post("/admin/rescue", {**body, "more": "x" * 5000}).status == 413
    rescued = node.client().post("/admin/rescue", body)
    assert (rescued.status, rescued.headers["Cache-Control"]) == (201, "no-store")
    assert node.client().post("/admin/rescue", body).status == 403
    assert "secret" in node.esk("key", "rescue", str(cluster.key_file)).stdout


def test_nodes_compare_each_listener(make_cluster):
    cluster = make_cluster(0, "--auth", "required")
    first = cluster.add(*listeners("inside"))
    cluster.add(*listeners("inside"), "--listener", "name=more,protocol=http,bind=127.0.0.1:0")

    def settings():
        return [node.get("security", "") for node in first.admin().get("/cluster").json["nodes"]]

    until(lambda: ["listener.inside=http,anonymous" in each for each in settings()] == [True, True])
    assert not differs(first)
    cluster.add(*listeners("outside"))
    until(lambda: differs(first))


def test_a_login_name_cannot_break_or_turn_an_audit_line(make_broker):
    broker = make_broker("--auth", "required")
    broker.admin().put("/admin/log-level", {"level": "error"})
    name = "é\u0085\u009b\u2028\u202e\u2066"
    sasl(broker.kafka(), "guess", name)
    assert broker.wait_for_event("audit", operation="login", status=401)["name"] == name
    assert not set(name[1:]) & set(broker.log_text())


def test_esk_refuses_an_acl_that_no_topic_can_match(broker, client):
    def deny(*words):
        return broker.esk("acl", "add", "--deny-principal", "User:eve", *words, check=False)

    prefixed = ("--resource-pattern-type", "prefixed")
    for words, advice in [(["payroll,pii"], "repeat --topic"), (["pay*"], "--topic 'pay' --res"),
                          (["*", *prefixed], "leave out"), (["pay roll"], "letters, digits")]:
        result = deny("--topic", "fine", "--topic", *words)
        assert result.returncode == 2 and advice in result.stderr
    assert "--group is not UTF-8" in deny("--group", "caf\udce9").stderr
    assert client.get("/admin/acls").json["acls"] == []
    assert deny("--topic", "*").returncode == deny("--topic", ".", *prefixed).returncode == 0
    assert "one exact name" in deny("--group", "a,b").stderr
    assert ["no host name matches" in deny("--topic", "t", "--deny-host", host).stderr
            for host in ("db.example", "10.0.0.0/8", "::1")] == [True, False, False]
    broker.esk("acl", "remove", "--topic", "pay*", "--force")


def test_a_second_key_with_a_name_gets_a_warning_or_is_not_created(broker, client):
    def create(*words):
        return broker.esk("--json", "key", "create", "svc", "--allow", "read:x", *words)

    first = create("--if-not-exists")
    key_id = json.loads(first.stdout)["key_id"]
    assert not first.stderr and "secret" in first.stdout
    assert json.loads(create("--if-not-exists").stdout) == {"key_id": key_id, "name": "svc"}
    assert len(client.get("/admin/keys").json["keys"]) == 1
    assert not create("--replaces", key_id).stderr
    second = create()
    assert "neither key" in second.stderr and "neither key" in json.loads(second.stdout)["warning"]
    for name, said in [("ann", "ann created"), ("ann", "ann exists")]:
        assert said in broker.esk("user", "create", name, "--if-not-exists", stdin="x").stdout
    assert broker.esk("user", "create", "ann", stdin="x", check=False).returncode == 1


@pytest.mark.hooks
def test_a_long_turn_is_logged_with_its_request(make_broker):
    broker = make_broker("--auth", "required", environment={"ESKER_LONG_TURN_MS": "2"})
    admin = Admin(broker)
    names = [{"Name": f"t{i}"} for i in range(20000)]

    def ask():
        admin.kafka.call("Metadata", 4, Topics=names, AllowAutoTopicCreation=False)
        return broker.events("long-turn", operation="Metadata")

    line = until(ask)[0]
    assert (line["protocol"], line["name"], line["peer"]) == ("kafka", "bootstrap", "127.0.0.1")
    assert line["cpu_ms"] >= 2
