# SPDX-License-Identifier: Apache-2.0
"""Client certificates that name users, on all three protocols."""
import datetime
import http.client
import itertools
import ssl

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from harness.broker import TIMEOUT_S
from harness.certificates import Authority
from harness.es01 import Closed, Es01Client, Es01Error
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.logins import allow, is_admin, logged_in, sasl

AUTH_OK, AUTH_FAILED = 0, 2  # Statuses of ES01's handshake.
RULES = "RULE:^CN=(.*?),OU=Services$/$1/L"
NUMBERS = itertools.count()


@pytest.fixture(scope="module")
def authority(tmp_path_factory):
    made = Authority(tmp_path_factory.mktemp("certificates"))
    made.pair = made.server()
    return made


def identity(authority, subject=None, issuer=None, usage=ExtendedKeyUsageOID.CLIENT_AUTH, uris=()):
    """A client's TLS context, with a certificate for the subject if there is one."""
    context = ssl.create_default_context(cafile=authority.certificate)
    if subject is None:
        return context
    issuer = issuer or authority
    key, now = ec.generate_private_key(ec.SECP256R1()), datetime.datetime.now(datetime.UTC)
    builder = x509.CertificateBuilder(
        x509.load_pem_x509_certificate(issuer.certificate.read_bytes()).subject,
        x509.Name.from_rfc4514_string(subject) if isinstance(subject, str) else subject,
        key.public_key(), x509.random_serial_number(),
    ).not_valid_before(now - datetime.timedelta(hours=1)).not_valid_after(
        now + datetime.timedelta(days=1),
    ).add_extension(x509.ExtendedKeyUsage([usage]), critical=False)
    if uris:
        builder = builder.add_extension(x509.SubjectAlternativeName(
            [x509.DNSName("pod"), *map(x509.UniformResourceIdentifier, uris)]), critical=True)
    certificate = builder.sign(
        serialization.load_pem_private_key(issuer.key.read_bytes(), None), hashes.SHA256())
    path = authority.folder / f"user-{next(NUMBERS)}.pem"
    path.write_bytes(certificate.public_bytes(serialization.Encoding.PEM) + key.private_bytes(
        serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8,
        serialization.NoEncryption()))
    context.load_cert_chain(path)
    return context


def tls_options(authority):
    return ["--tls-cert", authority.pair.certificate, "--tls-key", authority.pair.key,
            "--tls-client-ca", authority.certificate]


@pytest.fixture
def start(make_broker, authority):
    def make(*options):
        broker = make_broker(*tls_options(authority), "--tls-client-users", "on", "--bind-binary",
                             "127.0.0.1:0", *options, start=False).start(ready=False)
        broker.wait_for_event("ready")
        return broker

    return make


def https(broker, context, key=None, address=None):
    client = broker.client(key=key)
    client.connection = http.client.HTTPSConnection(address or broker.address, timeout=TIMEOUT_S,
                                                    context=context)
    return client


def kafka(broker, context):
    client = broker.kafka()
    client.raw.socket = context.wrap_socket(client.raw.socket, server_hostname="localhost")
    return client


def binary(broker, context, token=""):
    return Es01Client(broker.door("binary"), tls=context, token=token.encode())


def test_a_certificate_inherits_nothing_from_a_key_and_a_presented_key_decides(start, authority):
    broker = start("--auth", "required", "--tls-user-rules", RULES)
    user, secret = identity(authority, "CN=Bootstrap,OU=Services"), broker.bootstrap_key()
    https(broker, user, secret).create_topic("orders")
    assert https(broker, user).get("/topics").status == 200
    assert https(broker, user).get("/topics/orders").status == 403
    assert https(broker, user).get("/admin/keys").status == 403
    assert https(broker, user, "wrong").get("/topics").status == 401

    plain = kafka(broker, user)
    first = plain.produce("orders", batch("x" * 600_000))  # Too large for an unknown client.
    assert first["ErrorCode"] == Errors.TOPIC_AUTHORIZATION_FAILED
    assert not is_admin(plain)
    assert "cannot change its user" in sasl(plain, secret)["ErrorMessage"]
    assert is_admin(logged_in(kafka(broker, user), secret))
    assert sasl(kafka(broker, user), "wrong")["ErrorCode"] == Errors.SASL_AUTHENTICATION_FAILED

    with binary(broker, user) as connection, pytest.raises(Es01Error, match="forbidden"):
        connection.produce("orders", "refused")
    with binary(broker, user, secret) as connection:
        connection.produce("orders", "accepted")
    with binary(broker, user, "wrong") as connection:
        assert connection.welcome[0] == AUTH_FAILED


@pytest.mark.parametrize(("rules", "name"), [(RULES, "ann"), ("DEFAULT", "CN=Ann,OU=Services")])
def test_acls_apply_to_the_name_that_the_rules_give(start, authority, rules, name):
    broker = start("--auth", "required", "--tls-user-rules", rules)
    user, other = (identity(authority, f"CN={cn},OU=Services") for cn in ("Ann", "Bob"))
    https(broker, other, broker.bootstrap_key()).create_topic("orders")
    allow(logged_in(kafka(broker, other), broker.bootstrap_key()), name, "topic", "orders")
    https(broker, user).produce("orders", "http")
    assert kafka(broker, user).produce("orders", batch("kafka"))["BaseOffset"] == 1
    with binary(broker, user) as connection:
        assert connection.values("orders") == [b"http", b"kafka"]
    assert https(broker, other).get("/topics/orders").status == 403


def test_a_subject_is_spelled_as_in_java_and_needs_a_rule_or_a_key(start, authority):
    broker = start("--auth", "required", "--tls-user-rules", RULES)
    attribute = x509.NameAttribute
    subject = x509.Name([x509.RelativeDistinguishedName(part) for part in [
        [attribute(NameOID.DOMAIN_COMPONENT, "org")], [attribute(NameOID.COUNTRY_NAME, "DE")],
        [attribute(NameOID.ORGANIZATION_NAME, " Müller #1 ")],
        [attribute(NameOID.LOCALITY_NAME, "a"), attribute(NameOID.USER_ID, "b")],
        [attribute(NameOID.COMMON_NAME, "ann,OU=Services")],
        [attribute(NameOID.EMAIL_ADDRESS, "a@b")]]])
    user = identity(authority, subject)
    response = https(broker, user).get("/topics")
    assert response.status == 401
    assert response.error == (
        "no rule of --tls-user-rules gives a user name to the certificate 1.2.840.113549.1.9.1="
        r"#1603614062,CN=ann\,OU\=Services,L=a+UID=b,O=\ Müller \#1\ ,C=DE,DC=org")
    with pytest.raises(ssl.SSLError, match="ACCESS_DENIED"):
        kafka(broker, user).call("Metadata", 12)
    with binary(broker, user) as connection:
        assert connection.welcome[0] == AUTH_FAILED and "no rule" in connection.welcome[2]
    assert https(broker, user, broker.bootstrap_key()).get("/admin/keys").status == 200


@pytest.mark.parametrize("auth", ["off", "required"])
def test_without_a_certificate_only_the_health_checks_answer(start, authority, auth):
    broker = start("--auth", auth, "--cors-origin", "https://ui.example")
    secret = broker.bootstrap_key() if auth == "required" else ""
    for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
        nobody = identity(authority)
        nobody.maximum_version = version
        client = https(broker, nobody, secret)
        assert {client.get(path).status for path in ("/healthz", "/readyz", "/cluster/ready",
                                                     "/cluster/may-stop")} == {200}
        for path in ("/topics", "/metrics", "/", "/kafka", "/cluster/health", "/nowhere"):
            response = client.get(path)
            assert response.status == 401 and "certificate is required" in response.error, path
        assert client.post("/topics", {"name": "orders", "partitions": 1}).status == 401
        preflight = {"origin": "https://ui.example", "access-control-request-method": "GET"}
        assert client.request("OPTIONS", "/topics", headers=preflight).status == 401
        with pytest.raises(OSError):
            kafka(broker, nobody).call("ApiVersions", 0)
        with pytest.raises((OSError, Closed)):
            binary(broker, nobody, secret)
    assert https(broker, identity(authority, "CN=ann")).get("/topics").status == 200


def test_an_invalid_certificate_ends_the_handshake(start, authority, tmp_path):
    broker = start("--auth", "required")
    for context in (identity(authority, "CN=ann", issuer=Authority(tmp_path)),
                    identity(authority, "CN=ann", usage=ExtendedKeyUsageOID.SERVER_AUTH)):
        for version in (ssl.TLSVersion.TLSv1_2, ssl.TLSVersion.TLSv1_3):
            context.maximum_version = version
            with pytest.raises((ssl.SSLError, ConnectionError)):
                https(broker, context).get("/healthz")


def test_a_page_of_another_site_cannot_use_the_certificate_of_a_browser(start, authority):
    broker = start("--auth", "required", "--cors-origin", "https://ui.example")
    client = https(broker, identity(authority, "CN=ann"))
    for origin, status in [("https://other.example", 403), ("https://ui.example", 200)]:
        headers = {"origin": origin, "sec-fetch-site": "cross-site"}
        assert client.get("/topics", headers=headers).status == status


def test_each_listener_has_its_own_switch(start, authority):
    names = {"inherits": "", "off": ",tls-client-users=off", "none": ",tls-client-ca=none"}
    broker = start("--auth", "required", "--listener", ";".join(
        f"name={name},protocol=http,bind=127.0.0.1:0{more}" for name, more in names.items()))
    user = identity(authority, "CN=ann")
    statuses = [
        https(broker, user, address=broker.wait_for_event("listening", listener=name)["address"])
        .get("/topics").status for name in names]
    assert statuses == [200, 401, 401]


def test_wrong_options_prevent_the_start(make_broker, authority):
    users = ["--tls-client-users", "on"]
    for options, reason in [
        ([*tls_options(authority)[:4], *users], "--tls-client-ca"),
        (["--listener", "name=a,protocol=kafka,bind=127.0.0.1:0,tls-client-users=on"],
         "needs tls-client-ca"),
        ([*tls_options(authority), *users, "--tls-user-rules", "DEFAULT,RULE:(/a/"],
         "--tls-user-rules: rule 2: the pattern is invalid"),
    ]:
        broker = make_broker(*options, start=False).start(ready=False)
        assert broker.wait_exit() != 0
        assert reason in broker.log_text()


def test_only_an_explicit_rule_makes_a_user_of_a_uri(start, authority):
    broker = start("--auth", "required", "--tls-user-rules",
                   r"RULE:^URI:spiffe:\/\/shop\/(.*)$/$1/,DEFAULT")

    def nameless(*uris):
        return identity(authority, x509.Name([]), uris=uris)

    for context in nameless("spiffe://shop/app"), identity(authority, "O=SPIRE",
                                                           uris=["spiffe://shop/app"]):
        assert https(broker, context).get("/whoami").json["user"] == "app"
        assert kafka(broker, context).call("Metadata", 12)["Brokers"]
    refusal = https(broker, nameless("spiffe://other/app")).get("/whoami")
    assert refusal.status == 401
    assert "URI:spiffe://other/app; it has an empty subject" in refusal.error
    ambiguous = nameless("spiffe://shop/app", "spiffe://shop/admin")
    assert "needs one URI" in https(broker, ambiguous).get("/whoami").error
    with pytest.raises(ssl.SSLError, match="ACCESS_DENIED"):
        kafka(broker, ambiguous).call("Metadata", 12)
    assert "empty subject" in str(broker.wait_for_event("connection-closed"))
    assert https(broker, ambiguous, key=broker.bootstrap_key()).get("/whoami").json["admin"]
