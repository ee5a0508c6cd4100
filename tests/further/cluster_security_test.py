# SPDX-License-Identifier: Apache-2.0
"""Nodes with different security settings, the rescue of admin access, and keys across nodes."""
import hmac
import json
import re
import time

import pytest

from harness.access import acl, log_in
from harness.kafka_errors import Errors
from harness.logins import set_password
from harness.waiting import until

ADMIN_KEY = {"name": "root", "acls": [{"action": "admin", "topic_prefix": "*"}]}


def differing(broker):
    reasons = broker.client().get("/cluster/health").json["reasons"]
    return [", ".join(re.findall(r"node \d", reason["text"])) for reason in reasons
            if reason["reason"] == "security_differs"]


def create_acl(kafka):
    return kafka.call("CreateAcls", 3, Creations=[acl("eve", "All")])["Results"][0]["ErrorCode"]


def rescue(broker, key_file):
    return json.loads(broker.esk("--json", "key", "rescue", str(key_file)).stdout)["secret"]


def test_authentication_is_turned_on_and_off_node_by_node(make_cluster):
    cluster = make_cluster(3)
    anyone, kafka = cluster[3].client(), cluster[3].kafka()
    reader = anyone.post("/admin/keys", {
        "name": "reader", "acls": [{"action": "read", "topic_prefix": "*"}]}).json
    cluster[1].restart("--auth", "required")
    cluster.enter(cluster[1])
    until(lambda: all(differing(broker) == ["node 1"] for broker in cluster))
    assert b'health_reason{reason="security_differs"} 1' in anyone.get("/metrics").body
    assert [node["security"] for node in anyone.get("/cluster").json["nodes"]] == [
        "auth=required", "auth=off", "auth=off"]

    for client in (anyone, cluster[3].client(key=reader["secret"]), cluster[3].client(key="x")):
        for request in [("POST", "/admin/keys", ADMIN_KEY), ("GET", "/admin/keys"),
                        ("DELETE", f"/admin/keys/{reader['key_id']}"), ("POST", "/admin/backup"),
                        ("POST", "/admin/users", {"name": "eve", "password": "x"}),
                        ("PUT", "/admin/users/bootstrap/password", {"password": "x"}),
                        ("DELETE", "/admin/users/reader"), ("PUT", "/admin/quotas", {"user": "a"}),
                        ("DELETE", "/cluster/nodes/1"),
                        ("POST", "/admin/acls", {}), ("POST", "/admin/acls/delete", {})]:
            response = client.request(*request)
            assert response.status == 403 and "(node 1) requires" in response.error, request
    assert create_acl(kafka) == Errors.CLUSTER_AUTHORIZATION_FAILED
    (result,) = kafka.call("DeleteAcls", 3, Filters=[{
        "ResourceTypeFilter": 1, "PatternTypeFilter": 1, "Operation": 1, "PermissionType": 1,
    }])["FilterResults"]
    assert result["ErrorCode"] == Errors.CLUSTER_AUTHORIZATION_FAILED
    with pytest.raises(AssertionError, match=r"\(node 1\) requires"):
        set_password(kafka, "bootstrap", "mine")
    guesser = cluster[3].kafka()
    guesser.call("SaslHandshake", 1, Mechanism="SCRAM-SHA-256")
    guesser.call("SaslAuthenticate", 2, AuthBytes=b"n,,n=eve,r=nonce")
    cluster[3].wait_for_event("audit", operation="login", name="eve", status=401)
    anyone.create_topic("orders")
    assert cluster[3].client(key=cluster.admin_key).post("/admin/keys", ADMIN_KEY).status == 201
    assert create_acl(log_in(cluster[3].kafka(), cluster.admin_key)) == Errors.NONE
    assert cluster[3].wait_for_event("audit", operation="CreateAcls", status=200)["key"] != "none"

    for node, auth, expected in [(2, "required", ["node 3"]), (3, "required", []),
                                 (1, "off", ["node 1"]), (2, "off", ["node 3"])]:
        cluster.settle()[node].restart("--auth", auth)
        until(lambda expected=expected: differing(cluster[1]) == expected)
    assert cluster[1].events("acls-not-enforced")
    assert cluster.settle()[3].stop() == 0
    assert cluster.settle()[1].client().post("/admin/keys", ADMIN_KEY).status == 403
    secret = rescue(cluster[1], cluster.key_file)
    assert cluster[1].client(key=secret).get("/admin/keys").status == 200
    cluster[3].start("--auth", "off")
    until(lambda: cluster[1].client().post("/admin/keys", ADMIN_KEY).status == 201)


def test_the_cluster_key_replaces_an_expired_admin_while_a_node_is_dead(make_cluster, data_root):
    cluster = make_cluster(3, "--auth", "required")
    cluster[3].restart("--listener", "name=open,protocol=kafka,bind=127.0.0.1:0,auth=off")
    until(lambda: differing(cluster[1]) == ["node 3"])
    cluster.settle()[2].restart("--strict-acls")
    until(lambda: differing(cluster[1]) == ["node 2, node 3"])
    admin = cluster.settle()[1].admin()
    user = admin.post("/admin/keys", {**ADMIN_KEY, "name": "app"}).json
    cluster[3].client(key=user["secret"]).get("/topics")
    until(lambda: "last_used_ms" in admin.get("/admin/keys").json["keys"][0], "the use on node 3")
    assert admin.delete("/admin/users/app").status == 200
    last = admin.post("/admin/keys", {**ADMIN_KEY, "expires_ms": int(time.time() + 6) * 1000}).json
    assert admin.delete("/admin/users/bootstrap").status == 200
    cluster[3].kill9()
    until(lambda: cluster[2].client(key=last["secret"]).get("/topics").status == 401)
    until(lambda: cluster[2].client().get("/cluster/health").status == 200)
    cluster[1].restart()
    assert cluster[1].events("no-admin-key")

    file = data_root / "copy.key"
    file.write_text("0" * 64)
    assert "does not match" in cluster[2].esk("key", "rescue", str(file), check=False).stderr
    file.write_bytes(b"\xef\xbb\xbf# Ours\r\n" + cluster.key_file.read_bytes().strip() + b"\r\n")
    until(lambda: cluster[2].client().get("/cluster/health").status == 200)
    secret = rescue(cluster[2], file)
    until(lambda: cluster[1].client(key=secret).get("/admin/keys").status == 200)
    cluster[2].wait_for_event("admin-key-rescued")
    cluster[2].wait_for_event("audit", operation="rescue", status=201)

    client = cluster[2].client()
    text = f"esker rescue {client.get('/admin/rescue').json['challenge']}"
    proof = hmac.digest(bytes.fromhex(cluster.key_file.read_text()), text.encode(), "sha256").hex()
    assert [cluster[node].client().post("/admin/rescue", {"proof": given}).status
            for node, given in [(2, ""), (1, proof), (2, proof), (2, proof)]] == [
        403, 403, 201, 403]
