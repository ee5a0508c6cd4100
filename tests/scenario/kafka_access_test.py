# SPDX-License-Identifier: Apache-2.0
"""Keys through the Kafka door: SASL, ACLs, quotas and SCRAM credentials, in every version."""
import hashlib
import hmac
import struct
import time
from base64 import b64decode, b64encode

import pytest

from data.stored import Stored
from harness.broker import ROOT
from harness.kafka import batch, records_of, versions
from harness.kafka_errors import Errors
from harness.waiting import attempts

MECHANISMS = ["PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512", "OAUTHBEARER"]
ANY = 1
TOPIC, GROUP, CLUSTER = MATCH, LITERAL, PREFIXED = ALL, READ, WRITE = 2, 3, 4
EVERY_ACL = {"ResourceTypeFilter": ANY, "ResourceNameFilter": None, "PatternTypeFilter": ANY,
             "PrincipalFilter": None, "HostFilter": None, "Operation": ANY, "PermissionType": ANY}


class Refused(Exception):
    """Its text has the error's name and the message."""


def exchange(kafka, token, version=2):
    """version None: a bare frame."""
    token = token.encode()
    if version is None:
        kafka.raw.send(struct.pack(">i", len(token)) + token)
        return kafka.read_frame().decode()
    answer = kafka.call("SaslAuthenticate", version, AuthBytes=token)
    if answer["ErrorCode"]:
        assert is_closed(kafka)
        raise Refused(f"{Errors(answer['ErrorCode']).name} {answer['ErrorMessage']}")
    return answer["AuthBytes"].decode()


def log_in(kafka, password, mechanism="PLAIN", user="anyone", version=2, final=lambda text: text):
    answer = kafka.call("SaslHandshake", int(version is not None), Mechanism=mechanism)
    assert answer == {"ErrorCode": Errors.NONE, "Mechanisms": MECHANISMS}
    if "SCRAM" not in mechanism:
        token = f"\0{user}\0{password}" if mechanism == "PLAIN" else \
            f"n,,\1more=1\1auth=Bearer {password}\1\1"
        assert exchange(kafka, token, version) == ""
        return kafka
    digest = "sha" + mechanism[-3:]
    first = f"n={user.replace('=', '=3D').replace(',', '=2C')},r=mine"
    challenge = exchange(kafka, "n,," + first, version)
    nonce, salt, iterations = (field[2:] for field in challenge.split(","))
    assert nonce.startswith("mine")
    salted = hashlib.pbkdf2_hmac(digest, password.encode(), b64decode(salt), int(iterations))
    last = final(f"c=biws,r={nonce}")
    transcript = f"{first},{challenge},{last}".encode()
    key = hmac.digest(salted, b"Client Key", digest)
    mask = hmac.digest(hashlib.new(digest, key).digest(), transcript, digest)
    proof = b64encode(bytes(a ^ b for a, b in zip(key, mask, strict=True))).decode()
    signature = hmac.digest(hmac.digest(salted, b"Server Key", digest), transcript, digest)
    assert exchange(kafka, f"{last},p={proof}", version) == "v=" + b64encode(signature).decode()
    return kafka


def is_closed(kafka):
    return kafka.raw.read_to_end() == b""


def is_admin(kafka):
    return {Errors.NONE: True, Errors.CLUSTER_AUTHORIZATION_FAILED: False}[
        kafka.call("DescribeClientQuotas", 1)["ErrorCode"]]


def make_key(broker, name="alice", action="read", **fields):
    acls = [{"action": action, "topic_prefix": "orders"}]
    answer = broker.admin().post("/admin/keys", {"name": name, "acls": acls, **fields})
    assert answer.status == 201, answer
    return answer.json["key_id"], answer.json["secret"]


def codes(results):
    return [result["ErrorCode"] for result in results]


@pytest.fixture
def guarded(make_broker):
    return make_broker("--auth", "required")


@pytest.fixture
def admin(guarded):
    return log_in(guarded.kafka(), guarded.bootstrap_key())


# SASL


def test_every_mechanism_in_every_version(guarded):
    key_id, secret = make_key(guarded, "a=b,ü")
    for mechanism in MECHANISMS:
        for version in [None, *versions("SaslAuthenticate")]:
            for user in (key_id, "a=b,ü"):
                assert not is_admin(log_in(guarded.kafka(), secret, mechanism, user, version))
        assert is_admin(log_in(guarded.kafka(), guarded.bootstrap_key(), mechanism, "bootstrap"))
        with pytest.raises(Refused, match="SASL_AUTHENTICATION_FAILED"):
            log_in(guarded.kafka(), secret + "x", mechanism, key_id)
    with pytest.raises(ConnectionError):
        log_in(guarded.kafka(), "wrong", version=None)
    assert secret not in guarded.log_text()


def test_steps_out_of_order_end_the_connection(guarded, admin):
    with pytest.raises(ConnectionError):
        is_admin(guarded.kafka())
    with pytest.raises(Refused, match="ILLEGAL_SASL_STATE"):
        exchange(guarded.kafka(), "\0a\0b")
    for names, code in ((["GSSAPI"], Errors.UNSUPPORTED_SASL_MECHANISM),
                        (["PLAIN", "PLAIN"], Errors.ILLEGAL_SASL_STATE)):
        kafka = guarded.kafka()
        assert codes(kafka.call("SaslHandshake", 1, Mechanism=name) for name in names)[-1] == code
        assert is_closed(kafka)
    admin.call("SaslHandshake", 1, Mechanism="PLAIN")
    with pytest.raises(ConnectionError):
        is_admin(admin)


def test_a_malformed_token_is_refused_with_its_cause(guarded):
    secret = guarded.bootstrap_key()
    for mechanism, token, cause in [
            ("PLAIN", "", "no password"), ("PLAIN", f"b\0a\0{secret}", "act as"),
            ("PLAIN", "x" * 40000, "at most"), ("OAUTHBEARER", "n,,\1auth=Basic x", "no bearer"),
            ("SCRAM-SHA-256", "p=tls-unique,,n=a,r=b", "channel binding"),
            ("SCRAM-SHA-256", "n,", "no user"), ("SCRAM-SHA-256", "n,a=b,n=a,r=b", "differs"),
            ("SCRAM-SHA-256", "n,,n=bootstrap,r=" + "x" * 2000, "too long")]:
        kafka = guarded.kafka()
        kafka.call("SaslHandshake", 1, Mechanism=mechanism)
        with pytest.raises(Refused, match=f"SASL_AUTHENTICATION_FAILED.*{cause}"):
            exchange(kafka, token)
    for final, cause in [(lambda text: text + "x", "nonce"), (lambda text: text + ",p=", "proof"),
                         (lambda text: text.replace("biws", "eSws"), "header")]:
        with pytest.raises(Refused, match=cause):
            log_in(guarded.kafka(), secret, "SCRAM-SHA-256", "bootstrap", final=final)


@pytest.mark.parametrize("mechanism", MECHANISMS[1:3])
def test_each_key_of_a_rotation_logs_in_by_name(guarded, mechanism):
    keys = [make_key(guarded)]
    for _ in range(2):
        keys.append(make_key(guarded, replaces=keys[-1][0]))
    with pytest.raises(Refused, match="wrong user or password"):
        log_in(guarded.kafka(), keys[1][1], mechanism, keys[0][0])
    while keys:
        for _, secret in keys:
            log_in(guarded.kafka(), secret, mechanism, "alice")
        key_id, secret = keys.pop(0)
        assert guarded.admin().delete(f"/admin/keys/{key_id}").status == 200
        with pytest.raises(Refused, match="wrong user or password"):
            log_in(guarded.kafka(), secret, mechanism, "alice")


def test_a_connection_moves_to_the_replacing_key_and_to_no_other(guarded):
    old_id, old = make_key(guarded)
    _, new = make_key(guarded, replaces=old_id)
    stays, moves = log_in(guarded.kafka(), old), log_in(log_in(guarded.kafka(), old), new)

    def revoke_before_the_proof(text):
        guarded.admin().delete(f"/admin/keys/{old_id}")
        return text

    with pytest.raises(Refused, match="SASL_AUTHENTICATION_FAILED"):
        log_in(guarded.kafka(), old, "SCRAM-SHA-256", old_id, final=revoke_before_the_proof)
    assert is_closed(stays)
    assert not is_admin(log_in(moves, new, "SCRAM-SHA-256", "alice"))
    with pytest.raises(Refused, match="only with the same key"):
        log_in(moves, guarded.bootstrap_key())


def test_a_session_ends_after_its_lifetime(make_broker):
    broker = make_broker("--auth", "required", "--kafka-session-lifetime", "200ms")
    kafka, began = broker.kafka(), time.monotonic()
    kafka.call("SaslHandshake", 1, Mechanism="PLAIN")
    answer = kafka.call("SaslAuthenticate", 1, AuthBytes=f"\0a\0{broker.bootstrap_key()}")
    assert answer["SessionLifetimeMs"] == 200
    with pytest.raises(ConnectionError):
        for _ in attempts("the end of the session"):
            assert is_admin(kafka)
    assert time.monotonic() - began > 0.19


def test_a_key_from_before_scram_says_what_to_do(make_broker, data_root, monkeypatch):
    stored = Stored(ROOT / "tests" / "data" / "v1")
    stored.unpack(data_root / "stored", monkeypatch)
    broker = make_broker("--auth", "required", data_dir=data_root / "stored")
    secret = stored.load()["keys"]["admin"]
    assert is_admin(log_in(broker.kafka(), secret))
    key_id = broker.client(key=secret).get("/admin/keys").json["keys"][0]["key_id"]
    with pytest.raises(Refused, match="replace the key"):
        log_in(broker.kafka(), secret, "SCRAM-SHA-512", key_id)


# ACLs


def acl(name="logs.", operation=READ, **fields):
    return {"ResourceType": TOPIC, "ResourceName": name, "ResourcePatternType": PREFIXED,
            "Principal": "User:alice", "Host": "*", "Operation": operation,
            "PermissionType": 3} | fields


ADMIN_ACL = acl("kafka-cluster", ALL, ResourceType=CLUSTER, ResourcePatternType=LITERAL)


def create(kafka, *acls, version=3):
    return kafka.call("CreateAcls", version, Creations=acls)["Results"]


def delete(kafka, version=3, **fields):
    return kafka.call("DeleteAcls", version, Filters=[EVERY_ACL | fields])["FilterResults"][0]


def listed(kafka, version=3, **fields):
    resources = kafka.call("DescribeAcls", version, **EVERY_ACL | fields)["Resources"]
    return sorted((row["Principal"][5:], resource["ResourceName"], row["Operation"])
                  for resource in resources for row in resource["Acls"])


def test_with_auth_off_any_secret_passes_and_acls_are_stored_with_a_warning(broker):
    kafka = log_in(broker.kafka(), "anything")
    assert codes(create(kafka, acl())) == [Errors.NONE]
    broker.wait_for_event("acls-not-enforced")
    assert listed(kafka) == [("alice", "logs.", READ)]
    assert codes(delete(kafka)["MatchingAcls"]) == [Errors.NONE] and listed(kafka) == []


def test_acls_come_and_go_in_every_version(guarded, admin):
    make_key(guarded)
    for version in versions("CreateAcls"):
        everything = acl("*", WRITE, ResourcePatternType=LITERAL)
        assert codes(create(admin, everything, everything, version=version)) == [
            Errors.NONE, Errors.NONE]
        prefixed = [("alice", "orders", READ)] if version else []  # version 0 knows no patterns
        assert listed(admin, version) == [
            ("alice", "*", WRITE), *prefixed, ("bootstrap", "kafka-cluster", ALL)]
        assert codes(delete(admin, version, Operation=WRITE)["MatchingAcls"]) == [Errors.NONE]
        assert listed(admin, ResourceTypeFilter=TOPIC) == [("alice", "orders", READ)]


def test_filters_and_namesakes(guarded, admin):
    both = sorted((make_key(guarded)[0], "orders", READ) for _ in range(2))
    assert listed(admin, PrincipalFilter="User:alice") == both
    assert listed(admin, PrincipalFilter=f"User:{both[0][0]}") == both[:1]
    assert listed(admin, PatternTypeFilter=MATCH, ResourceNameFilter="orders.eu") == both
    for nothing in ({"ResourceNameFilter": "orders.eu"}, {"HostFilter": "h"}, {"PermissionType": 2},
                    {"PatternTypeFilter": MATCH, "ResourceNameFilter": "orders2"},
                    {"PrincipalFilter": ""}, {"ResourceTypeFilter": GROUP}):
        assert listed(admin, **nothing) == []
    assert codes(delete(admin)["MatchingAcls"]) == [
        Errors.NONE, Errors.NONE, Errors.INVALID_REQUEST]  # its own stays
    assert listed(admin) == [("bootstrap", "kafka-cluster", ALL)]


def test_an_invalid_acl_is_refused_by_name(admin):
    for word, wrong in {
            "permission": acl(PermissionType=ANY), "host": acl(Host=""), "name": acl(""),
            "network": acl(Host="10.0.0.0/33"), "principal": acl(Principal="alice"),
            "pattern": acl(ResourcePatternType=MATCH), "operation": acl(operation=99),
            "control": acl("a\nb"), "cluster": ADMIN_ACL | {"ResourceName": "other"},
            "resource": acl(ResourceType=0)}.items():
        result, other = create(admin, wrong, acl())
        assert result["ErrorCode"] == Errors.INVALID_REQUEST and word in result["ErrorMessage"]
        assert other["ErrorCode"] == Errors.NONE
    assert listed(admin, ResourceTypeFilter=TOPIC) == [("alice", "logs.", READ)]
    assert delete(admin, Operation=0)["ErrorCode"] == Errors.INVALID_REQUEST
    with pytest.raises(ConnectionError):
        admin.call("DeleteAcls", 3, Filters=[EVERY_ACL] * 1001)


def test_an_edit_counts_at_once_on_other_doors(guarded, admin):
    guarded.admin().create_topic("logs.web")
    _, secret = make_key(guarded)
    kafka, https = log_in(guarded.kafka(), secret), [guarded.client(key=secret) for _ in range(4)]

    def statuses():
        return {http.get("/topics/logs.web/consume?partition=0&offset=0").status for http in https}

    assert statuses() == {403}
    create(admin, acl())
    assert statuses() == {200} and not is_admin(kafka)
    delete(admin, ResourceNameFilter="logs.")
    assert statuses() == {403}
    create(admin, ADMIN_ACL)
    assert is_admin(kafka) and statuses() == {403} and https[0].get("/admin/keys").status == 403
    delete(admin, PrincipalFilter="User:alice")  # This removes the key's grant too.
    assert is_closed(kafka)
    guarded.wait_for_event("audit", operation="CreateAcls", name="bootstrap",
                           target="allow User:alice read on prefixed topic logs. from *")


# Quotas and credentials


def set_quotas(kafka, user="alice", kind="user", version=1, dry=False, **rates):
    entity = [{"EntityType": kind, "EntityName": user}]
    ops = [{"Key": key, "Value": rate or 0, "Remove": rate is None} for key, rate in rates.items()]
    (entry,) = kafka.call("AlterClientQuotas", version, ValidateOnly=dry,
                          Entries=[{"Entity": entity, "Ops": ops}])["Entries"]
    assert entry["Entity"] == entity
    return entry["ErrorCode"]


def quotas(kafka, *components, version=1):
    answer = kafka.call("DescribeClientQuotas", version, Components=[
        {"EntityType": kind, "MatchType": how, "Match": name} for kind, how, name in components])
    return answer["ErrorCode"] or {
        entry["Entity"][0]["EntityName"]: {row["Key"]: row["Value"] for row in entry["Values"]}
        for entry in answer["Entries"]}


def credential(name="alice", **fields):
    return {"Name": name, "Mechanism": 2, "Iterations": 5000, "Salt": b"salt",
            "SaltedPassword": hashlib.pbkdf2_hmac("sha512", b"sesame", b"salt", 5000)} | fields


def alter(kafka, *upsertions, deletions=()):
    return codes(kafka.call("AlterUserScramCredentials", 0, Upsertions=upsertions,
                            Deletions=deletions)["Results"])


def credentials(kafka, *users):
    answer = kafka.call("DescribeUserScramCredentials", 0,
                        Users=[{"Name": user} for user in users] or None)
    return answer["ErrorCode"] or {
        row["User"]: row["ErrorCode"] or dict(map(dict.values, row["CredentialInfos"]))
        for row in answer["Results"]}


def test_quotas_are_those_of_the_key(guarded, admin):
    guarded.admin().create_topic("orders")
    _, secret = make_key(guarded, action="write", consume_bytes_per_sec=7)
    http, body = guarded.client(key=secret), {"records": [{"value": "x" * 100}]}
    for version in versions("AlterClientQuotas"):
        assert set_quotas(admin, version=version, producer_byte_rate=50) == Errors.NONE
        assert set_quotas(admin, dry=True, producer_byte_rate=60) == Errors.NONE
        for components in ([], [("user", 0, "alice")], [("user", 2, None)]):
            assert quotas(admin, *components, version=version) == {
                "alice": {"producer_byte_rate": 50, "consumer_byte_rate": 7}}
        assert http.post("/topics/orders/produce", body).status == 413
        assert set_quotas(admin, producer_byte_rate=None) == Errors.NONE
        assert http.post("/topics/orders/produce", body).status == 200
    assert quotas(admin, ("user", 1, None)) == quotas(admin, ("client-id", 2, None)) == {}
    assert quotas(admin, ("user", 0, None)) == quotas(admin, *[("ip", 2, None)] * 2) == \
        Errors.INVALID_REQUEST
    for rate in (0, -1, 1.5, 1e30, float("nan")):
        assert set_quotas(admin, producer_byte_rate=rate) == Errors.INVALID_REQUEST
    assert [set_quotas(admin, ""), set_quotas(admin, "127.0.0.1", kind="ip"),
            set_quotas(admin, colour=5)] == [Errors.INVALID_REQUEST] * 3
    assert set_quotas(admin, "keyless", producer_byte_rate=5) == Errors.NONE
    assert quotas(admin, ("user", 0, "keyless")) == {"keyless": {"producer_byte_rate": 5}}
    for user in ("alice", "keyless"):  # Strimzi sets one rate and removes the three others.
        assert set_quotas(admin, user, producer_byte_rate=None, consumer_byte_rate=9,
                          request_percentage=None, controller_mutation_rate=None) == Errors.NONE
        assert quotas(admin, ("user", 0, user)) == {user: {"consumer_byte_rate": 9}}


def test_a_user_made_through_this_door_outlives_kill_and_stop(guarded, admin):
    assert alter(admin, credential(), credential("bob")) == [Errors.NONE, Errors.NONE]
    assert alter(admin, deletions=[credential("bob")]) == [Errors.NONE]
    create(admin, acl())
    set_quotas(admin, consumer_byte_rate=9)
    for end in (guarded.kill9, guarded.stop):
        end()
        admin = log_in(guarded.start().kafka(), guarded.bootstrap_key())
        assert not is_admin(log_in(guarded.kafka(), "sesame", "SCRAM-SHA-512", "alice"))
        assert credentials(admin) == {"alice": {2: 5000}, "bootstrap": {1: 4096, 2: 4096}}
        assert listed(admin, ResourceTypeFilter=TOPIC) == [("alice", "logs.", READ)]
        assert quotas(admin) == {"alice": {"consumer_byte_rate": 9}}
    assert "bob" in guarded.esk("--key", guarded.bootstrap_key(), "key", "list").stdout
    with pytest.raises(Refused, match="no credential"):
        log_in(guarded.kafka(), "sesame", "SCRAM-SHA-512", "bob")


def test_a_salted_password_of_another_length_is_stored_as_in_kafka(admin):
    assert alter(admin, credential(SaltedPassword=b"short")) == [Errors.NONE]
    assert credentials(admin, "alice") == {"alice": {2: 5000}}


def test_wrong_credentials_change_nothing(admin):
    for wrong in ({"Name": ""}, {"Iterations": 4095}, {"Iterations": 16385}, {"Salt": bytes(129)},
                  {"SaltedPassword": b""}, {"SaltedPassword": bytes(1025)}):
        assert alter(admin, credential(**wrong)) == [Errors.UNACCEPTABLE_CREDENTIAL]
    assert alter(admin, credential("a\nb"), deletions=[credential(Mechanism=3)]) == [
        Errors.UNSUPPORTED_SASL_MECHANISM, Errors.INVALID_REQUEST]
    assert alter(admin, credential(), credential()) == [Errors.DUPLICATE_RESOURCE]
    assert alter(admin, deletions=[credential()]) == [Errors.RESOURCE_NOT_FOUND]
    assert credentials(admin, "alice", "bootstrap", "bootstrap") == {
        "alice": Errors.RESOURCE_NOT_FOUND, "bootstrap": Errors.DUPLICATE_RESOURCE}


def test_only_an_admin_sees_and_changes_users(guarded):
    kafka = log_in(guarded.kafka(), make_key(guarded)[1])
    assert delete(kafka)["MatchingAcls"] == listed(kafka) == []
    assert [*codes([delete(kafka), *create(kafka, ADMIN_ACL)]), set_quotas(kafka), quotas(kafka),
            *alter(kafka, credential("bootstrap")), credentials(kafka)] == \
                [Errors.CLUSTER_AUTHORIZATION_FAILED] * 6


# Records


def send_fetch(kafka, **fields):
    kafka.send("Fetch", 12, ReplicaId=-1, **fields, Topics=[
        {"Topic": "orders", "Partitions": [{"PartitionMaxBytes": 1 << 20}]}])
    return kafka


def test_grants_hold_and_a_waiting_fetch_ends_with_its_key_or_grant(guarded, admin):
    for topic in ("orders", "other"):
        guarded.admin().create_topic(topic)
    for end in (lambda key_id: guarded.admin().delete(f"/admin/keys/{key_id}"),
                lambda key_id: delete(admin, PrincipalFilter=f"User:{key_id}")):
        key_id, secret = make_key(guarded)
        kafka = log_in(guarded.kafka(), secret)
        assert codes([kafka.fetch("orders"), kafka.fetch("other"),
                      kafka.produce("orders", batch("a"))]) == [
                          Errors.NONE, Errors.TOPIC_AUTHORIZATION_FAILED,
                          Errors.TOPIC_AUTHORIZATION_FAILED]
        send_fetch(kafka, MinBytes=1, MaxWaitMs=600000)
        end(key_id)
        with pytest.raises(ConnectionError):
            kafka.receive()


def test_a_producer_over_its_quota_is_answered_and_then_waits(guarded):
    guarded.admin().create_topic("orders")
    records = batch("x" * 1330)
    kafka = log_in(guarded.kafka(), make_key(guarded, "a", "write", produce_bytes_per_sec=1000)[1])
    began = time.monotonic()
    answer = kafka.call("Produce", 9, Acks=-1, TopicData=[
        {"Name": "orders", "PartitionData": [{"Records": records}]}])
    assert answer["ThrottleTimeMs"] == pytest.approx(len(records) - 1000, abs=1)
    assert len(records_of(kafka.fetch("orders")["Records"])) == 1
    assert time.monotonic() - began > 0.3


def test_a_fetch_makes_a_debt_for_all_connections_and_doors(guarded):
    guarded.admin().create_topic("orders")
    for _ in range(2):
        guarded.admin().produce("orders", "x" * 2000)
    _, secret = make_key(guarded, consume_bytes_per_sec=10)
    first, second = (send_fetch(log_in(guarded.kafka(), secret)).receive() for _ in range(2))
    assert len(records_of(first["Responses"][0]["Partitions"][0]["Records"])) == 1
    assert second["Responses"] == []
    assert 0 < second["ThrottleTimeMs"] <= 3001 and 100000 < first["ThrottleTimeMs"] < 210000
    http = guarded.client(key=secret)
    assert http.get("/topics/orders/consume?partition=0&offset=0").status == 429
