# SPDX-License-Identifier: Apache-2.0
"""Tokens of an OIDC provider on all three protocols, and the provider's keys.

A user without ACLs may list topics, so status 200 of GET /topics means that a token is accepted.
"""
import gzip
import hmac
import json
import ssl
import time

import pytest
from cryptography.hazmat.primitives.serialization import Encoding, PublicFormat

from harness import oidc
from harness.broker import TIMEOUT_S
from harness.certificates import Authority
from harness.clock import is_emulated
from harness.es01 import Es01Client, Es01Error
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.logins import allow, is_admin, logged_in, sasl, start_sasl
from harness.oidc import claims, encode, public_jwk, token
from harness.waiting import until

pytestmark = pytest.mark.emulated

AUTH_OK, AUTH_FAILED = 0, 2  # Statuses of ES01's handshake.


@pytest.fixture
def provider():
    with oidc.Provider() as made:
        yield made


@pytest.fixture
def broker(make_broker, provider):
    made = make_broker(*oidc.options(provider.url), "--bind-binary", "127.0.0.1:0")
    made.wait_for_event("oidc-keys")
    return made


def key_file(folder, *keys):
    path = folder / "keys.json"
    path.write_text(json.dumps({"keys": keys}))
    return path


def list_topics(broker, secret):
    return broker.client(key=secret).get("/topics")


def test_a_token_is_accepted_on_every_protocol_and_inherits_nothing_from_a_key(broker):
    broker.admin().create_topic("orders")
    client = broker.client(key=token("bootstrap"))
    for _ in range(2):  # The second request finds the token in the cache.
        assert client.post("/topics", {"name": "mine", "partitions": 1}).status == 403
        assert client.get("/topics/orders").status == 403
        assert client.get("/admin/keys").status == 403
    assert not is_admin(logged_in(broker.kafka(), token("bootstrap", padding="x" * 9000)))
    with Es01Client(broker.door("binary"), token=token("bootstrap").encode()) as binary:
        assert binary.welcome[0] == AUTH_OK
        binary.ping()
        with pytest.raises(Es01Error, match="forbidden"):
            binary.consume("orders")
    assert is_admin(logged_in(broker.kafka(), broker.bootstrap_key()))
    assert client.key not in broker.log_text()


def test_acls_apply_to_the_user_of_a_token(broker):
    broker.admin().create_topic("orders")
    allow(logged_in(broker.kafka(), broker.bootstrap_key()), "ann", "topic", "orders")
    broker.client(key=token()).produce("orders", "http")
    assert logged_in(broker.kafka(), token()).produce("orders", batch("kafka"))["BaseOffset"] == 1
    with Es01Client(broker.door("binary"), token=token().encode()) as binary:
        assert binary.values("orders") == [b"http", b"kafka"]
    assert broker.client(key=token("bob")).get("/topics/orders").status == 403


def test_a_request_continues_with_its_body_after_its_token_is_checked(broker):
    def request(number, body, headers=""):
        return (f"POST /groups/g/commit HTTP/1.1\r\nHost: a\r\nContent-Length: {len(body)}\r\n"
                f"Authorization: Bearer {token(jti=number)}\r\n{headers}\r\n").encode()

    body = json.dumps({"topic": "orders", "partition": 0, "offset": 0}).encode()
    packed, large = gzip.compress(body), body + b" " * 300_000
    with broker.raw() as connection:
        connection.send(request(1, packed, "Content-Encoding: gzip\r\n") + packed
                        + request(2, large) + large + request(3, b"{") + b"{")
        # Only a body that was parsed names the topic for which the user is refused.
        assert [connection.read_answer()[0] for _ in range(3)] == [403, 403, 400]
        connection.send(request(4, body, "Expect: 100-continue\r\n"))
        assert connection.read_until(b"\r\n\r\n").startswith(b"HTTP/1.1 100")
        connection.send(body)
        assert connection.read_answer()[0] == 403


def test_invalid_claims_are_refused_without_a_fetch(broker, provider):
    now = int(time.time())
    for secret, reason in [
        (token(iss=oidc.ISSUER + "/"), "issuer"), (token(iss=None), "issuer"),
        (token(aud="other"), "audience"), (token(aud=["a", 1, "esk"]), "audience"),
        (token(aud=None), "audience"), (token(exp=now - 1), "has expired"),
        (token(exp=None), "expiry"), (token(exp=str(now + 60)), "expiry"),
        (token(nbf=now + 3000), "not valid yet"), (token(sub=None), "claim 'sub'"),
        (token(""), "claim 'sub'"), (token(7), "claim 'sub'"), (token("a\0b"), "claim 'sub'"),
        (token("a\nb"), "control characters"), (token("ANONYMOUS"), "reserved"),
        (token("k_0123456789abcdef"), "reserved"), ("a.b.c", "header"), ("..", "header"),
        (token(header={"crit": ["exp"]}), "crit"), (token() + "=", "base64url"),
    ]:
        response = list_topics(broker, secret)
        assert response.status == 401 and reason in response.error, response
    for changes in [{"aud": ["a", "esker"]}, {"nbf": now + 20}, {"exp": now + 600.5},
                    {"exp": 2**64 - 1}]:
        assert list_topics(broker, token(**changes)).status == 200, changes
    assert provider.request_count == 1
    response = sasl(broker.kafka(), token(exp=now - 1))
    assert response["ErrorCode"] == Errors.SASL_AUTHENTICATION_FAILED
    assert "has expired" in response["ErrorMessage"]
    with Es01Client(broker.door("binary"), token=token(aud="other").encode()) as binary:
        assert binary.welcome[0] == AUTH_FAILED and "audience" in binary.welcome[2]


def test_only_a_fitting_public_key_of_the_provider_verifies_a_token(make_broker, tmp_path):
    shared = b"a secret that the key set should not have"
    path = key_file(tmp_path, public_jwk("rsa", 2048), public_jwk("short", 1024),
                    public_jwk("first"), public_jwk("384", "P-384"), public_jwk("521", "P-521"),
                    public_jwk("rsa", 2048, kid="only-rs256", alg="RS256"),
                    public_jwk("encrypts", use="enc"), public_jwk("wraps", key_ops=["wrapKey"]),
                    {"kty": "oct", "kid": "shared", "k": encode(shared)}, {"kty": "OKP"}, 7)
    broker = make_broker(*oidc.options(path))
    assert broker.wait_for_event("oidc-keys")["keys"] == 5
    valid = [token(key="rsa", kind=2048, algorithm=family + bits)
             for family in ("RS", "PS") for bits in ("256", "384", "512")]
    valid += [token(), token(header={}), token(key="384", kind="P-384", algorithm="ES384"),
              token(key="521", kind="P-521", algorithm="ES512")]
    assert [list_topics(broker, secret).status for secret in valid] == [200] * len(valid)

    def with_hmac(key_id, secret):
        signed = f"{encode({'alg': 'HS256', 'kid': key_id})}.{encode(claims())}"
        return f"{signed}.{encode(hmac.digest(secret, signed.encode(), 'sha256'))}"

    pem = oidc.private_key("rsa", 2048).public_key().public_bytes(
        Encoding.PEM, PublicFormat.SubjectPublicKeyInfo)
    unsigned = [f"{encode({'alg': name})}.{encode(claims())}." for name in ("none", "None", None)]
    for secret in [*unsigned, with_hmac("rsa", pem), with_hmac("shared", shared)]:
        response = list_topics(broker, secret)
        assert response.status == 401 and "algorithm is not accepted" in response.error, response
    twice = encode(b'{"alg":"ES256","alg":"none"}')
    assert "header" in list_topics(broker, f"{twice}.{encode(claims())}.").error

    header, payload, signature = token().split(".")
    forged = [f"{header}.{payload}.", f"{header}.{encode(claims('bob'))}.{signature}",
              f"{header}.{payload}.{encode(bytes(64))}", token(header={"kid": "rsa"}),
              token(key="own", header={"jwk": public_jwk("own")}), token(key="encrypts"),
              token(key="wraps"), token(key="short", kind=1024, algorithm="RS256"),
              token(key="rsa", kind=2048, algorithm="PS256", header={"kid": "only-rs256"})]
    connections = [broker.raw() for _ in forged]  # All of these can wait for the same fetch.
    for connection, secret in zip(connections, forged, strict=True):
        connection.send(f"GET /topics HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {secret}\r\n"
                        "Connection: close\r\n\r\n")
    for connection in connections:
        with connection:
            response = connection.read_to_end()
        assert response.startswith(b"HTTP/1.1 401") and b"signature" in response


def test_the_first_token_of_a_new_key_is_accepted_and_a_withdrawn_key_is_not(broker, provider):
    old = token()
    assert list_topics(broker, old).status == 200
    provider.keys = [public_jwk("second")]
    assert list_topics(broker, token(key="second")).status == 200
    assert provider.request_count == 2
    assert list_topics(broker, old).status == 401


def test_keys_are_refreshed_and_outlast_a_failing_provider(make_broker, provider):
    provider.status = 500
    broker = make_broker(*oidc.options(provider.url), "--oidc-refresh-interval", "100ms")
    assert "status 500" in broker.wait_for_event("oidc-keys-failed")["error"]
    assert list_topics(broker, token()).status == 503
    with pytest.raises(ConnectionError):  # Kafka's clients retry after a disconnect.
        sasl(broker.kafka(), token())
    provider.status = 200
    broker.wait_for_event("oidc-keys-recovered")
    provider.keys = [public_jwk("first"), public_jwk("second")]
    broker.wait_for_event("oidc-keys", keys=2)
    provider.keys = "not a list"
    until(lambda: len(broker.events("oidc-keys-failed")) >= 2)
    assert list_topics(broker, token(key="second")).status == 200


def test_a_provider_that_hangs_delays_only_tokens_with_unknown_keys(make_broker, provider):
    broker = make_broker(*oidc.options(provider.url), "--shards", "1", "--bind-binary",
                         "127.0.0.1:0")
    broker.wait_for_event("oidc-keys")
    provider.has_request.clear()
    provider.may_respond.clear()
    new = token(key="second")
    waiting, leaving = broker.kafka(), broker.kafka()
    start_sasl(waiting, new)
    assert provider.has_request.wait(TIMEOUT_S)
    start_sasl(leaving, new)
    leaving.close()
    with broker.raw() as http, Es01Client(broker.door("binary"), greet=False) as binary:
        http.send(f"GET /topics HTTP/1.1\r\nHost: a\r\nAuthorization: Bearer {new}\r\n\r\n")
        binary.send(b"ES01" + bytes(4) + len(new).to_bytes(4, "big") + new.encode())
    assert list_topics(broker, token()).status == 200
    assert list_topics(broker, broker.bootstrap_key()).status == 200
    provider.keys = [public_jwk("second")]
    provider.may_respond.set()
    assert waiting.receive()["ErrorCode"] == Errors.NONE


def test_a_broker_stops_while_a_token_waits_for_the_provider(broker, provider):
    provider.has_request.clear()
    provider.may_respond.clear()
    start_sasl(broker.kafka(), token(key="second"))
    assert provider.has_request.wait(TIMEOUT_S)
    assert broker.stop() == 0
    assert not broker.events("oidc-keys-failed")


def test_a_connection_can_renew_its_token_but_not_change_its_user(broker):
    kafka = broker.kafka()
    assert 0 < sasl(kafka, token(exp=time.time() + 600))["SessionLifetimeMs"] <= 600_000
    assert 600_000 < sasl(kafka, token(exp=time.time() + 3600))["SessionLifetimeMs"] <= 3600_000
    assert "cannot change its user" in sasl(kafka, token("bob"))["ErrorMessage"]
    kafka = logged_in(broker.kafka(), token("bootstrap"))
    assert "cannot change its user" in sasl(kafka, broker.bootstrap_key())["ErrorMessage"]


def test_a_key_file_with_a_byte_order_mark_and_other_claims(make_broker, tmp_path):
    path = key_file(tmp_path, public_jwk("first"))
    path.write_bytes(b"\xef\xbb\xbf" + path.read_bytes().replace(b",", b",\r\n"))
    broker = make_broker(*oidc.options(f"file://{path}"), "--oidc-audience", "one, two",
                         "--oidc-user-claim", "azp", "--oidc-user-prefix", "k_")
    assert list_topics(broker, token(aud="two", azp="billing")).status == 200
    assert "claim 'azp'" in list_topics(broker, token(aud="one")).error
    refused = list_topics(broker, token(aud="one", azp="0123456789abcdef"))
    assert "the user k_0123456789abcdef" in refused.error
    key_file(tmp_path, public_jwk("second"))
    assert list_topics(broker, token(key="second", aud="one", azp="billing")).status == 200


def test_a_padded_key_is_used_and_keys_with_misplaced_padding_are_skipped(make_broker, tmp_path):
    key = public_jwk("first")
    x = key["x"]
    malformed = [key | {"x": x[:25] + "=" + x[26:]}, key | {"x": x[:41] + "=="}]
    path = key_file(tmp_path, *malformed, key | {"x": x + "="})
    broker = make_broker(*oidc.options(f"file://{path}"))
    assert list_topics(broker, token()).status == 200


def test_the_certificate_of_the_provider_is_checked(make_broker, tmp_path):
    authority = Authority(tmp_path)
    pair = authority.server()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.certificate, pair.key)
    with oidc.Provider(context) as provider:
        trusting = make_broker(*oidc.options(provider.url), "--oidc-ca", authority.certificate)
        assert list_topics(trusting, token()).status == 200
        # An emulator can need the fetch's whole timeout to read the system's authorities.
        unrelated = "--oidc-ca", Authority(tmp_path / "other", "other").certificate
        other = make_broker(*oidc.options(provider.url), *(unrelated if is_emulated() else ()))
        assert "certificate" in other.wait_for_event("oidc-keys-failed")["error"]


def test_wrong_options_prevent_the_start(make_broker, tmp_path):
    (tmp_path / "utf16").write_text('{"keys": []}', encoding="utf-16")
    (tmp_path / "discovery").write_text('{"jwks_uri": ""}')
    for options, reason in [
        (oidc.options("x")[:-2], "--oidc-audience is missing"),
        (["--oidc-issuer", "x"], "--oidc-jwks is missing"),
        (["--oidc-groups-claim", "x"], "--oidc-jwks is missing"),
        ([*oidc.options("x"), "--oidc-admin-groups", "x"], "needs --oidc-groups-claim"),
        ([*oidc.options("x"), "--oidc-issuer", "x", "--oidc-console-client", "x"], "'s URL"),
        ([*oidc.options("x"), "--oidc-jwks-token-file", "x"], "needs a URL"),
        (oidc.options(tmp_path / "absent"), "No such file"),
        (oidc.options(tmp_path / "utf16"), "UTF-16"),
        (oidc.options(tmp_path / "discovery"), "a key set must be"),
        (oidc.options(key_file(tmp_path)), "no public key"),
        (oidc.options("ftp://127.0.0.1/keys"), "must begin with https://"),
    ]:
        broker = make_broker(*options, start=False).start(ready=False)
        assert broker.wait_exit() != 0
        assert reason in broker.log_text()
