# SPDX-License-Identifier: Apache-2.0
"""Tokens in the shapes of real providers, their groups, and the details of RFC 7628."""
import uuid

import pytest

from harness import dead_letters, oidc, queues
from harness.access import DENY, Admin, acl
from harness.es01 import Es01Client
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.logins import is_admin, logged_in, set_password
from harness.members import commit
from harness.oidc import public_jwk, token

GROUPS = ("--oidc-groups-claim", "groups")


@pytest.fixture
def provider():
    with oidc.Provider() as made:
        yield made


@pytest.fixture
def start(make_broker, provider):
    return lambda *options, **more: make_broker(*oidc.options(provider.url), *options, **more)


def whoami(broker, secret):
    """The user and the groups, or the reason for the refusal."""
    answer = broker.client(key=secret).get("/whoami")
    return answer.json["error"] if answer.status == 401 else (answer.json["user"],
                                                              answer.json["groups"])


def add_acl(admin, group, *parts, **fields):
    assert admin.create(acl("", *parts, **fields) | {"Principal": f"Group:{group}"}) == {
        Errors.NONE}


def test_cognito_names_the_audience_in_another_claim(start):
    broker = start("--oidc-audience-claim", "client_id", "--oidc-groups-claim", "cognito:groups")
    assert whoami(broker, token(aud=None, client_id="esker")) == ("ann", [])
    assert whoami(broker, token(client_id="esker", **{"cognito:groups": ["a"]})) == ("ann", ["a"])
    for wrong in (token(), token(client_id="other")):
        assert "audience (client_id)" in whoami(broker, wrong)


def test_kubernetes_serves_its_keys_for_a_token_that_rotates(start, provider, tmp_path):
    file = tmp_path / "token"
    file.write_text("one\r\nX-More: two")
    refused = start("--oidc-jwks-token-file", file, start=False).start(ready=False)
    assert refused.wait_exit() != 0 and "must hold one token" in refused.log_text()
    file.write_text("\ufeffof.the.pod\r\n")
    provider.authorization = "Bearer of.the.pod"
    broker = start("--oidc-jwks-token-file", file, "--oidc-groups-claim", "kubernetes.io.namespace")
    broker.wait_for_event("oidc-keys")
    file.write_text("rotated")
    provider.authorization, provider.keys = "Bearer rotated", [public_jwk("second")]
    user = "system:serviceaccount:shop:billing"
    secret = token(user, "second", aud=["esker"], **{"kubernetes.io": {"namespace": "shop"}})
    assert whoami(broker, secret) == (user, ["shop"])
    assert "of.the.pod" not in broker.log_text()


def test_keycloak_nests_its_roles_and_a_second_issuer_is_reported(start):
    broker = start("--oidc-groups-claim", "realm_access.roles", "--oidc-issuer", "second")
    assert [event["option"] for event in broker.events("option-repeated")] == ["oidc-issuer"]
    roles = ["/shop/billing", "a, b"]
    assert whoami(broker, token(iss="second", realm_access={"roles": roles})) == ("ann", roles)
    assert whoami(broker, token(iss="second", realm_access="roles")) == ("ann", [])


def test_entra_id_sends_200_groups_and_unknown_groups_refuse_the_token(start):
    broker = start(*GROUPS)
    ids = [str(uuid.UUID(int=number)) for number in range(200)]
    assert whoami(broker, token(groups=ids)) == ("ann", ids)
    for overage in ({"_claim_names": {"groups": "src1"}}, {"hasgroups": True}):
        assert "has left the claim 'groups' out" in whoami(broker, token(**overage))
    for wrong in (7, {"a": "b"}, ["a", 7], ["a\tadmins"], "a\0"):
        assert "a list of texts" in whoami(broker, token(groups=wrong))


def test_an_authorization_id_must_be_the_user_of_the_token(start):
    broker = start("--oidc-user-prefix", "oidc:")

    def log_in(name):
        kafka = broker.kafka()
        kafka.call("SaslHandshake", 1, Mechanism="OAUTHBEARER")
        message = f"n,a={name},\1host=h\1port=1\1auth=bearer  {token('cn=a,b')}\1\1"
        return kafka.call("SaslAuthenticate", 2, AuthBytes=message.encode())["ErrorCode"]

    assert log_in("cn=3Da=2Cb") == log_in("oidc:cn=3Da=2Cb") == Errors.NONE
    assert log_in("bob") == Errors.SASL_AUTHENTICATION_FAILED


@pytest.mark.parametrize("prefix", ["", "oidc:"])
def test_a_token_gets_no_rights_from_a_name_that_a_key_or_a_user_has(start, tmp_path, prefix):
    users = tmp_path / "users"
    users.write_text(f"{prefix}listed=secret\n{prefix}root=secret".replace(":", r"\:"))
    chosen = ["--oidc-user-prefix", prefix] if prefix else []
    broker = start(*GROUPS, *chosen, "--super-users", f"User:{prefix}root",
                   "--listener", f"name=other,protocol=kafka,bind=127.0.0.1:0,users={users}")
    admin = Admin(broker)
    admin.http.create_topic("orders")
    add_acl(admin, "staff", "All", "topic", "orders")
    key = admin.http.post("/admin/keys", {"name": f"{prefix}shop"}).json
    set_password(admin.kafka, f"{prefix}stored", "secret")
    for name in "shop", "stored", "listed", "free":
        admin.allow(prefix + name, "All", "topic", "orders")

    def may(name, **claims):
        secret = token(name, **claims)
        status = broker.client(key=secret).get("/topics/orders").status
        error = logged_in(broker.kafka(), secret).produce("orders", batch("a"))["ErrorCode"]
        assert (status, error) in ((200, Errors.NONE), (403, Errors.TOPIC_AUTHORIZATION_FAILED))
        return status == 200

    for name in "shop", "stored", "listed", "root":
        assert may(name) == bool(prefix) and may(name, groups=["staff"]), name
    assert may("free") and broker.client(key=key["secret"]).get("/topics/orders").status == 200
    if not prefix:
        assert "same name" in broker.client(key=token("shop")).get("/topics/orders").error
    assert admin.create(acl(f"{prefix}stored", "All", "topic", "orders", permission=DENY)) == {
        Errors.NONE}
    assert not may("stored", groups=["staff"])
    assert admin.http.delete(f"/admin/keys/{key['key_id']}").status < 300
    assert may("shop")


def test_groups_are_off_by_default(start):
    admin = Admin(start())
    admin.http.create_topic("orders")
    add_acl(admin, "shop", "All", "topic", "orders")
    assert admin.broker.client(key=token(groups=["shop"])).get("/topics/orders").status == 403


def test_acls_match_the_groups_of_a_token_on_every_protocol(start):
    broker = start(*GROUPS, "--bind-binary", "127.0.0.1:0")
    admin = Admin(broker)
    admin.http.create_topic("orders")
    add_acl(admin, "shop", "All", "topic", "ord*")
    add_acl(admin, "shop", "Read", "group", "billing")
    add_acl(admin, "interns", "Write", "topic", "orders", permission=DENY)
    admin.allow("bob", "All", "topic", "orders")
    kafka = broker.kafka()
    for groups, may in [(["x", "shop"], True), ([], False), (["bob", "Shop", "sho"], False),
                        (["shop", "interns"], False), (["x" * 300, "shop"], True)]:
        secret = token(groups=groups)
        produced = broker.client(key=secret).post("/topics/orders/produce",
                                                  {"records": [{"value": "a"}]})
        assert produced.status == (200 if may else 403)
        assert logged_in(kafka, secret).produce("orders", batch("a"))["ErrorCode"] == (
            Errors.NONE if may else Errors.TOPIC_AUTHORIZATION_FAILED)
        checked = broker.esk("--key", admin.secret, "acl", "check", "ann", "write", "topic:orders",
                             "--groups", ", ".join(groups or ["none"]), check=False)
        assert checked.stdout.startswith("Allowed" if may else "Refused"), checked
    assert commit(admin.add_user("shop", "read:*").kafka, "billing", {0: 1}) == [
        Errors.GROUP_AUTHORIZATION_FAILED]
    assert commit(kafka, "billing", {0: 1}) == [Errors.NONE]
    with Es01Client(broker.door("binary"), token=token(groups="shop").encode()) as binary:
        binary.consume("orders")
    assert broker.client(key=token("shop")).get("/topics/orders").status == 403


def test_members_of_an_admin_group_are_admins_until_their_next_token(start):
    broker = start(*GROUPS, "--oidc-admin-groups", "platform , on call")
    kafka = broker.kafka()
    for groups, may in [(["x", "on call"], True), (["plat", ""], False), (["platform"], True),
                        (None, False)]:
        secret = token("platform", groups=groups)
        assert is_admin(logged_in(kafka, secret)) == may
        created = broker.client(key=secret).post("/admin/keys", {
            "name": "made", "acls": [{"action": "read", "topic_prefix": "*"}]})
        assert ("secret" in created.json) == may, created


@pytest.mark.parametrize("group", ["shop", "admins"])
def test_dead_letters_are_written_with_the_rights_of_a_group(start, group):
    admin = Admin(start(*GROUPS, "--oidc-admin-groups", "admins"))
    for resource in ("topic", "group"):
        add_acl(admin, "shop", "All", resource, "*")
    client = admin.broker.client(key=token(groups=["x", group]))
    client.create_topic("jobs")
    dead_letters.enable(client)
    queues.take(client)
    client.produce("jobs", "job")
    assert queues.ack(client, queues.take(client), "reject").status == 200
    dead_letters.wait_for_dead(client, 1)
    assert [letter["value"] for letter in dead_letters.letters(client)] == ["job"]
