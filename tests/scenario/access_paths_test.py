# SPDX-License-Identifier: Apache-2.0
"""Access control on the less usual paths: Kafka's administration, Basic, references and aliases."""
import hashlib
import time
from concurrent.futures import ThreadPoolExecutor

from access_rules_test import differs
from acl_subjects_test import register
from costs_test import largest_step
from password_rules_test import add_user, header
from registry_tenants_test import admin, record  # noqa: F401

from harness import oidc
from harness.access import log_in
from harness.waiting import until

CLUSTER_AUTHORIZATION_FAILED = 31


def alter_config(kafka, api, kind, name, key):
    config = {"Name": key, "Value": "9000000"}
    if api == "IncrementalAlterConfigs":
        config["ConfigOperation"] = 0
    resource = {"ResourceType": kind, "ResourceName": name, "Configs": [config]}
    return kafka.call(api, 1, Resources=[resource], ValidateOnly=False)["Responses"][0]["ErrorCode"]


def administer(kafka):
    """Returns the error code of each request that changes the cluster."""
    codes = [alter_config(kafka, api, 4, "", "log.retention.ms")
             for api in ("AlterConfigs", "IncrementalAlterConfigs")]
    codes.append(kafka.call("AlterPartitionReassignments", 0, TimeoutMs=5000, Topics=[
        {"Name": "t", "Partitions": [{"PartitionIndex": 0, "Replicas": [2, 1]}]}])["ErrorCode"])
    codes.append(kafka.call("ElectLeaders", 1, ElectionType=0, TimeoutMs=5000,
                            TopicPartitions=[])["ErrorCode"])
    marker = {"ProducerId": 7, "ProducerEpoch": 0, "TransactionResult": False,
              "CoordinatorEpoch": 0, "Topics": [{"Name": "t", "PartitionIndexes": [0]}]}
    written = kafka.call("WriteTxnMarkers", 1, Markers=[marker])["Markers"][0]
    return [*codes, written["Topics"][0]["Partitions"][0]["ErrorCode"]]


def test_kafka_needs_a_login_to_administer_a_mixed_cluster(make_cluster):
    cluster = make_cluster(0)
    cluster.add("--auth", "required")
    node = cluster.add()
    until(lambda: differs(node))
    node.client().create_topic("t")
    assert administer(node.kafka()) == [CLUSTER_AUTHORIZATION_FAILED] * 5
    assert node.client().get("/cluster/defaults").json["changed"] == []
    assert alter_config(node.kafka(), "IncrementalAlterConfigs", 2, "t", "retention.ms") == 0
    codes = administer(log_in(node.kafka(), cluster.admin_key))
    assert codes[:4] == [0] * 4 and codes[4] != CLUSTER_AUTHORIZATION_FAILED


def test_a_refused_token_in_basic_does_not_reveal_a_user(make_broker):
    with oidc.Provider() as provider:
        broker = make_broker(*oidc.options(provider.url))
        broker.wait_for_event("oidc-keys")
        add_user(broker.admin(), "ann", "right")
        for secret, reason in [("x" * 126 + "..", "header"), (oidc.token(exp=1000), "expired")]:
            for user in ("ann", "nobody"):
                response = broker.client().get("/subjects", headers=header(f"{user}:{secret}"))
                assert response.status == 401 and reason in response.error


def test_a_latin1_password_from_kafkas_api_works_in_basic(admin):  # noqa: F811
    salt = b"s" * 20
    admin.kafka.call("AlterUserScramCredentials", 0, Upsertions=[{
        "Name": "ann", "Mechanism": 1, "Iterations": 4096, "Salt": salt,
        "SaltedPassword": hashlib.pbkdf2_hmac("sha256", "grüße§".encode("latin-1"), salt, 4096)}])
    assert [admin.broker.client().get("/subjects", headers=header(f"ann:{each}", "latin-1")).status
            for each in ("grüße§", "größe§")] == [200, 401]


def test_a_hidden_version_or_alias_target_does_not_show(admin):  # noqa: F811
    register(admin, "hr", record("Pay", doc="one"))
    register(admin, "orders-value", record("Order", ("Pay", "hr", 1)))
    register(admin, "hr", record("Pay", doc="two"))
    app = admin.add_user("app", "read:orders")
    for doc in ("", "two"):
        assert app.http.post("/subjects/hr", record("Pay", doc=doc)).json["version"] == 1
    assert register(app, "hr", record("Pay")).status == 200
    for target, shown in [("hr", None), ("orders-value", "orders-value")]:
        assert admin.http.put("/config/orders-key", {"alias": target}).json == {"alias": target}
        assert app.http.get("/config/orders-key").json.get("alias") == shown


def test_the_references_of_a_request_share_their_searches(admin):  # noqa: F811
    def body(count, *more):
        return {"schema": '"F"', "references": [
            *({"name": f"F{i}", "subject": "base", "version": 1} for i in range(count)), *more]}

    def refer(first):
        http = admin.broker.admin()
        for i in range(first, 600, 10):
            assert http.post(f"/subjects/s{i}/versions", body(1)).status == 200

    for subject in ("base", "hidden"):
        register(admin, subject, {"schema": '{"type":"fixed","name":"F","size":1}'})
    with ThreadPoolExecutor(10) as pool:
        list(pool.map(refer, range(10)))
    register(admin, "orders-value", body(1))
    path = "/compatibility/subjects/orders-value/versions/1"
    app = admin.add_user("app", "read:orders")
    admin.allow("other", "Read", "topic", "x")
    assert app.http.post(path, body(1000)).status == 200
    # One search visits the 600 referrers, and each further reference costs one step.
    assert 1000 <= largest_step(admin.http) < 2000
    hidden = {"name": "H", "subject": "hidden", "version": 1}
    assert app.http.post(path, body(2, hidden)).status == 403


def test_nodes_compare_the_protocol_of_an_open_listener(make_cluster):
    cluster = make_cluster(0, "--auth", "required")
    nodes = [cluster.add("--listener", f"name=in,protocol={inside},bind=127.0.0.1:0,auth=off",
                         "--listener", f"name=out,protocol={outside},bind=127.0.0.1:0")
             for inside, outside in [("kafka", "http"), ("http", "kafka")]]
    until(lambda: differs(nodes[0]))


def test_if_not_exists_warns_of_an_expired_key(broker, client):
    key = {"name": "svc", "acls": [{"action": "read", "topic_prefix": "x"}]}
    until(lambda: client.post("/admin/keys", {
        **key, "expires_ms": int(time.time() * 1000) + 300}).status == 201)
    until(lambda: "warning" in client.post("/admin/keys", {**key, "if_not_exists": True}).json)
    assert "has expired" in broker.esk("key", "create", "svc", "--if-not-exists").stderr


def test_esk_refuses_a_principal_that_matches_nobody(broker, client):
    for option, name, right in [("deny", "user:bob", "User:bob"), ("allow", "GROUP:a", "Group:a")]:
        result = broker.esk("acl", "add", f"--{option}-principal", name, "--cluster", check=False)
        assert result.returncode == 2 and f"write '{right}'" in result.stderr
    assert client.get("/admin/acls").json["acls"] == []
    broker.esk("acl", "add", "--deny-principal", "Group:a", "--topic", "t")
    broker.esk("acl", "remove", "--deny-principal", "user:bob", "--topic", "t", "--force")
