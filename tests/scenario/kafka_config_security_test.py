# SPDX-License-Identifier: Apache-2.0
"""Kafka's settings for encryption, users and ACLs, and the options that they become."""
import base64
import contextlib
import http.client
import ssl
import subprocess

import pytest

from harness.access import acl
from harness.broker import TIMEOUT_S
from harness.certificates import Authority
from harness.es01 import Es01Client
from harness.kafka import KafkaClient, batch
from harness.kafka_config import AUTHORIZER, PLAIN_MODULE, options_for, print_config, variables
from harness.kafka_errors import Errors
from harness.logins import is_admin, logged_in, sasl, set_password
from harness.registries import required
from harness.waiting import until

TWO = "A://127.0.0.1:0,B://127.0.0.1:0"


def address(broker, listener):
    return broker.wait_for_event("listening", listener=listener)["address"]


@pytest.fixture
def connect():
    with contextlib.ExitStack() as stack:
        yield lambda *where: stack.enter_context(contextlib.closing(KafkaClient(address(*where))))


def may_write(kafka, topic):
    return {Errors.NONE: True, Errors.TOPIC_AUTHORIZATION_FAILED: False}[
        kafka.produce(topic, batch(b"x"))["ErrorCode"]]


def test_users_belong_to_their_listener_and_last_while_they_are_named(make_broker, connect,
                                                                      tmp_path):
    jaas = tmp_path / "jaas.conf"
    jaas.write_text(f"""KafkaServer {{ {PLAIN_MODULE} // user_old="x"
        username="own" password="x" user_ann=" p=\\"é;" /* user_old="x" */; }};
        Client {{ other.Module required user_old="x"; }};
        b.KafkaServer {{ {PLAIN_MODULE} user_bob=second; }};""", "utf-8-sig", newline="\r\n")
    broker = make_broker("--bind-binary=127.0.0.1:0", environment=variables(
        listeners=TWO, listener_security_protocol_map="A:SASL_PLAINTEXT,B:SASL_PLAINTEXT",
        sasl_enabled_mechanisms="PLAIN", opts=f"-Xmx1g -Djava.security.auth.login.config={jaas}",
        listener_name_b_sasl_enabled_mechanisms="PLAIN,SCRAM-SHA-256"))
    password = ' p="é;'
    assert is_admin(logged_in(connect(broker, "A"), password, "ann"))
    for wrong in [("second", "bob"), ("x", "old"), ("x", "own"), ("x", "ann")]:
        assert sasl(connect(broker, "A"), *wrong)["ErrorCode"] == Errors.SASL_AUTHENTICATION_FAILED
    answer = connect(broker, "A").call("SaslHandshake", 1, Mechanism="SCRAM-SHA-256")
    assert answer["ErrorCode"] == Errors.UNSUPPORTED_SASL_MECHANISM
    subprocess.run(["kcat", "-Lm60", "-b", address(broker, "B"), "-Xsasl.mechanism=SCRAM-SHA-256",
                    "-Xsecurity.protocol=SASL_PLAINTEXT", "-Xsasl.username=bob",
                    "-Xsasl.password=second"], check=True, timeout=TIMEOUT_S)

    basic = {"Authorization": "Basic " + base64.b64encode(f"ann:{password}".encode()).decode()}
    token = broker.client().post("/sessions", headers=basic).json["token"]
    assert [broker.client(key=key).get("/topics").status for key in (token, None)] == [200, 401]
    with Es01Client(broker.door("binary")) as binary:
        assert "key is required" in binary.welcome[2]

    jaas.write_text(f"KafkaServer {{ {PLAIN_MODULE} user_bob=second; }};")
    assert broker.restart().client().post("/sessions", headers=basic).status == 401


@pytest.mark.parametrize("mechanism", ["SCRAM-SHA-256", "PLAIN"])
def test_scram_users_stay_out_of_listeners_without_scram(make_broker, connect, mechanism):
    broker = make_broker(environment=variables(
        listeners=TWO, listener_security_protocol_map="A:SASL_PLAINTEXT,B:SASL_PLAINTEXT",
        sasl_enabled_mechanisms="PLAIN",
        listener_name_b_sasl_enabled_mechanisms=f"PLAIN,{mechanism}",
        listener_name_a_plain_sasl_jaas_config=f"{PLAIN_MODULE} user_root=first;"))
    set_password(logged_in(connect(broker, "A"), "first", "root"), "tenant", "a password")
    assert broker.admin().post("/admin/users", {"name": "of-esk",
                                                "password": "a long password"}).status == 201

    def admits(listener, *login):
        return sasl(connect(broker, listener), *login)["ErrorCode"] == Errors.NONE

    has_scram = mechanism != "PLAIN"
    assert [admits(name, "a password", "tenant") for name in "AB"] == [False, has_scram]
    assert [admits(name, "a long password", "of-esk") for name in "AB"] == [False, True]
    assert admits("A", broker.bootstrap_key(), "key")
    basic = {"Authorization": "Basic " + base64.b64encode(b"tenant:a password").decode()}
    assert (broker.client().post("/sessions", headers=basic).status != 401) == has_scram


def test_an_authorizer_admits_super_users_and_resources_without_acls(make_broker, connect):
    broker = make_broker("--topic=open,pay.roll", environment=variables(
        cfg_listeners=TWO, cfg_listener_security_protocol_map="A:PLAINTEXT,B:SASL_PLAINTEXT",
        client_users="root,ann", client_passwords="r,a", cfg_authorizer_class_name=AUTHORIZER,
        cfg_super_users="User:root; User:later"))

    def users():
        return [logged_in(connect(broker, "B"), "r", "root"),
                logged_in(connect(broker, "B"), "a", "ann"), connect(broker, "A")]

    def create(kafka, *parts):
        return kafka.call("CreateAcls", 3, Creations=[acl(*parts)])["Results"][0]["ErrorCode"]

    root, *_ = everybody = users()
    assert [may_write(user, "open") for user in everybody] == [True, False, False]
    set_password(root, "later", "a password")
    assert is_admin(logged_in(connect(broker, "B"), "a password", "later"))
    assert create(root, "ann", "Write", "topic", "pay.*") == Errors.NONE

    broker.environment["KAFKA_CFG_ALLOW_EVERYONE_IF_NO_ACL_FOUND"] = "true"
    broker.restart()
    *_, anonymous = everybody = users()
    assert [may_write(user, "open") for user in everybody] == [True, True, True]
    assert [may_write(user, "pay.roll") for user in everybody] == [True, True, False]
    assert [broker.admin().get("/admin/acls/check?user=eve&operation=read&resource_type=subject"
                               f"&resource_name={topic}-value").json["allowed"]
            for topic in ("open", "pay.roll")] == [True, False]
    member = {"GroupId": "g", "MemberId": "m", "RebalanceTimeoutMs": 60000, "TopicPartitions": [],
              "SubscribedTopicRegex": ".*"}
    assigned = until(lambda: (anonymous.call("ConsumerGroupHeartbeat", 1, **member)["Assignment"]
                              or {}).get("TopicPartitions"))
    assert len(assigned) == 1
    assert create(anonymous, "ann", "Describe", "topic", "open") == Errors.NONE
    assert [may_write(user, "open") for user in everybody] == [True, False, False]
    assert create(anonymous, "ANONYMOUS", "Alter") == Errors.NONE
    assert create(anonymous, "eve", "Alter") == Errors.CLUSTER_AUTHORIZATION_FAILED
    assert broker.client().get("/topics").status == 401


@pytest.fixture(scope="module")
def stores(tmp_path_factory):
    folder = tmp_path_factory.mktemp("stores")
    authority = Authority(folder)
    server = authority.server()
    subprocess.run(["openssl", "pkcs12", "-export", "-passout", "pass:hidden", "-in",
                    server.certificate, "-inkey", server.key, "-out", folder / "key.jks"],
                   check=True)
    return authority, {
        "PKCS12": {"ssl_keystore_location": folder / "key.jks", "ssl_keystore_password": "hidden",
                   "ssl_truststore_location": authority.certificate},
        "PEM": {name: ("-----" + path.read_text().partition("-----")[2]).replace("\n", " \\\n")
                for name, path in [("ssl_keystore_key", server.key),
                                   ("ssl_keystore_certificate_chain", server.certificate),
                                   ("ssl_truststore_certificates", authority.certificate)]}}


@pytest.mark.parametrize("kind", ["PKCS12", "PEM"])
def test_the_other_ports_get_the_strictest_listeners_tls(make_broker, stores, kind):
    authority, settings = stores
    broker = make_broker("--bind-registry=127.0.0.1:0", start=False, environment=variables(
        listeners=TWO, listener_security_protocol_map="A:PLAINTEXT,B:SSL", **settings[kind],
        ssl_client_auth="required", authorizer_class_name=AUTHORIZER, super_users="User:client",
        ssl_principal_mapping_rules="RULE:^CN=(.*)$/$1/"))
    broker.start(ready=False).wait_for_event("ready")
    context, pair = ssl.create_default_context(cafile=authority.certificate), authority.client()
    for status in (401, 200):
        for name in ("http", "registry"):
            with contextlib.closing(
                    http.client.HTTPSConnection(address(broker, name), context=context)) as client:
                client.request("GET", "/admin/keys")
                assert client.getresponse().status == status
        context.load_cert_chain(pair.certificate, pair.key)
    subprocess.run(["kcat", "-Ptorders", "-b", address(broker, "B"), "-Xsecurity.protocol=SSL",
                    f"-Xssl.ca.location={authority.certificate}", f"-Xssl.key.location={pair.key}",
                    f"-Xssl.certificate.location={pair.certificate}",
                    "-Xssl.endpoint.identification.algorithm=none"],
                   input=b"x", check=True, timeout=TIMEOUT_S)


@pytest.mark.parametrize("imports", [False, True])
def test_a_store_with_a_key_trusts_only_what_java_trusts(make_broker, tmp_path, imports):
    issuer, trusted = Authority(tmp_path, "issuer"), Authority(tmp_path, "trusted")
    own, store = issuer.client("own"), tmp_path / "both.p12"
    subprocess.run(["openssl", "pkcs12", "-export", "-passout", "pass:hidden", "-in",
                    own.certificate, "-inkey", own.key, "-certfile", issuer.certificate, "-caname",
                    "issuer", "-out", store], check=True)
    if imports:
        subprocess.run([required("keytool"), "-J-XX:TieredStopAtLevel=1", "-importcert",
                        "-noprompt", "-keystore", store, "-storepass", "hidden", "-file",
                        trusted.certificate], check=True)
    broker = make_broker(start=False, environment=variables(
        listeners="SSL://127.0.0.1:0", ssl_client_auth="required", ssl_keystore_location=store,
        ssl_truststore_location=store, ssl_keystore_password="hidden",
        ssl_truststore_password="hidden"))
    broker.start(ready=False).wait_for_event("ready")

    def admits(pair):
        context = ssl.create_default_context()
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        context.load_cert_chain(pair.certificate, pair.key)
        with contextlib.closing(http.client.HTTPSConnection(address(broker, "http"),
                                                            context=context)) as client:
            try:
                client.request("GET", "/topics")
                return client.getresponse().status == 200
            except OSError:
                return False

    assert [admits(pair) for pair in (own, trusted.client("a"), issuer.client("b"))] == [
        True, imports, False]


def test_http_combines_the_protection_of_two_listeners(stores):
    [line] = [line for line in options_for(
        cfg_listeners="SSL://:1,SASL_PLAINTEXT://:2", **stores[1]["PEM"]) if "name=http" in line]
    assert all(f",{key}=/run/secrets/" in line for key in ("tls-key", "tls-client-ca", "users"))


def test_bitnamis_default_user_needs_bitnamis_listeners():
    for name, has_user in [("cfg_listeners", True), ("listeners", False)]:
        options = options_for(**{name: "SASL_PLAINTEXT://:1"}, cfg_node_id=1)
        assert (",users=" in str(options)) == has_user


def test_a_store_that_cannot_be_read_is_refused(stores, tmp_path):
    (tmp_path / "old").write_bytes(bytes.fromhex("feedfeed00000002"))
    for change, remedy in [({"ssl_keystore_password": "wrong"}, "check its password"),
                           ({"ssl_keystore_location": tmp_path / "old"}, "keytool -import")]:
        assert remedy in print_config(listeners="SSL://:1", **stores[1]["PKCS12"] | change).stderr
