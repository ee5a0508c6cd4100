# SPDX-License-Identifier: Apache-2.0
"""A certificate is accepted if any path leads to a trusted authority. OpenSSL is the reference."""
import contextlib
import datetime
import pathlib
import select
import socket
import ssl
import subprocess

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID

from harness.broker import esk_binary
from harness.waiting import TIMEOUT_S, until

PEM = serialization.Encoding.PEM
CA = x509.BasicConstraints(ca=True, path_length=None)
HOST = x509.SubjectAlternativeName([x509.DNSName("localhost")])
FOR_SERVERS = x509.ExtendedKeyUsage([ExtendedKeyUsageOID.SERVER_AUTH])


class Certificate:
    """Like those of `openssl x509 -req`, it does not name its issuer's key."""

    def __init__(self, name, issuer, *extensions, days=(-1, 1), key=None):
        self.name = x509.Name.from_rfc4514_string(f"CN={name}")
        self.key = key or ec.generate_private_key(ec.SECP256R1())
        issuer = issuer or self
        begin, end = (datetime.datetime.now(datetime.UTC) + datetime.timedelta(n) for n in days)
        builder = (x509.CertificateBuilder().subject_name(self.name).issuer_name(issuer.name)
                   .public_key(self.key.public_key()).serial_number(x509.random_serial_number())
                   .not_valid_before(begin).not_valid_after(end))
        for extension in extensions:
            builder = builder.add_extension(extension, critical=False)
        self.pem = builder.sign(issuer.key, hashes.SHA256()).public_bytes(PEM)


def save(path, *chain):
    key = chain[0].key.private_bytes(PEM, serialization.PrivateFormat.PKCS8,
                                     serialization.NoEncryption())
    path.write_bytes(b"".join(each.pem for each in chain) + key)
    return str(path)


def below(*issuers, extensions=(), **more):
    return [Certificate("client", issuers[0], *extensions, **more), *issuers]


OLD, NEW, FOREIGN = (Certificate("shop", None, CA) for _ in range(3))
EXPIRED = Certificate("shop", None, CA, days=(-3, -1))
SHALLOW = Certificate("shop", None, x509.BasicConstraints(ca=True, path_length=0))
TRUSTED = [EXPIRED, OLD, SHALLOW, NEW]
TEAM = Certificate("team", OLD, CA)
VALID = {
    "the old key": below(OLD)[:1],
    "the new key": below(NEW)[:1],
    "with its root": below(OLD),
    "an intermediate": below(TEAM),
    "out of order": [*below(TEAM)[:1], OLD, TEAM],
    "a renewed issuer": below(Certificate("team", OLD, CA, days=(-3, -1), key=TEAM.key), TEAM),
    "within the path length": below(SHALLOW)[:1],
}
INVALID = {
    "a foreign key": below(FOREIGN)[:1],
    "a foreign key with its root": below(FOREIGN),
    "a foreign key with a trusted root": [*below(FOREIGN), OLD],
    "a valid certificate behind its own": [Certificate("client", None), *below(OLD)],
    "self-signed with the root's name": [FOREIGN],
    "expired": below(OLD, days=(-3, -1)),
    "not valid yet": below(OLD, days=(1, 3)),
    "an expired root": below(EXPIRED),
    "an expired intermediate": below(Certificate("team", OLD, CA, days=(-3, -1))),
    "no intermediate": below(TEAM)[:1],
    "an issuer that is no authority": below(Certificate("team", OLD)),
    "beyond the path length": below(Certificate("team", SHALLOW, CA)),
    "for servers only": below(OLD, extensions=[FOR_SERVERS]),
    "an intermediate for servers only": below(Certificate("team", OLD, CA, FOR_SERVERS)),
    "many certificates of one name": below(*(Certificate("shop", FOREIGN, CA) for _ in range(9))),
}


def openssl_admits(client, server_file, authority):
    """OpenSSL also tries only one authority of a name, so it is asked about each."""
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(server_file)
    context.load_verify_locations(cadata=authority.pem.decode())
    context.verify_mode = ssl.CERT_REQUIRED
    up, down = ssl.MemoryBIO(), ssl.MemoryBIO()
    server = context.wrap_bio(up, down, server_side=True)
    try:
        for side in [client.wrap_bio(down, up), server] * 2:
            with contextlib.suppress(ssl.SSLWantReadError):
                side.do_handshake()
    except ssl.SSLCertVerificationError:
        return False
    return bool(server.getpeercert())


def esker_admits(client, port):
    try:
        with client.wrap_socket(socket.create_connection(("127.0.0.1", port), TIMEOUT_S)) as link:
            link.sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
            return link.recv(4) == b"HTTP"
    except (ssl.SSLError, ConnectionError):
        return False


def serve(make_broker, file, *options):
    broker = make_broker("--tls-cert", file, "--tls-key", file, *options, start=False)
    broker.start(ready=False).wait_for_event("ready")
    return int(broker.address.rpartition(":")[2])


@pytest.mark.parametrize("order", [1, -1])
def test_clients_are_judged_as_openssl_judges_them(make_broker, tmp_path, order):
    server = save(tmp_path / "server.pem", Certificate("server", NEW, HOST))
    port = serve(make_broker, server, "--tls-client-ca", save(tmp_path / "ca", *TRUSTED[::order]))
    verdicts = {}
    for name, chain in (VALID | INVALID).items():
        client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        client.check_hostname, client.verify_mode = False, ssl.CERT_NONE
        client.load_cert_chain(save(tmp_path / "client.pem", *chain))
        verdicts[name] = (any(openssl_admits(client, server, each) for each in TRUSTED),
                          esker_admits(client, port))
    assert verdicts == {name: (name in VALID,) * 2 for name in verdicts}


def test_esk_accepts_a_server_of_either_key_and_still_checks_its_name(make_broker, tmp_path):
    port = serve(make_broker, save(tmp_path / "server.pem", Certificate("server", OLD, HOST)))
    for host, trusted, code in [("localhost", [OLD, NEW], 0), ("localhost", [NEW, OLD], 0),
                                ("127.0.0.1", [OLD, NEW], 1), ("127.0.0.1", [NEW, OLD], 1),
                                ("localhost", [NEW, FOREIGN], 1)]:
        result = subprocess.run([esk_binary(), "--server", f"https://{host}:{port}", "--ca",
                                 save(tmp_path / "ca", *trusted), "topic", "list"],
                                capture_output=True, timeout=TIMEOUT_S, check=False)
        assert result.returncode == code, result


def context_of(folder, chain):
    client = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    client.check_hostname, client.verify_mode = False, ssl.CERT_NONE
    client.load_cert_chain(save(folder / "client.pem", *chain))
    return client


def connect(folder, chain, port):
    link = socket.create_connection(("127.0.0.1", port), TIMEOUT_S)
    return context_of(folder, chain).wrap_socket(link)


def is_served(link):
    link.sendall(b"HEAD /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
    return link.recv(4096).startswith(b"HTTP")


def is_closed(link):
    """Waits without OpenSSL, which reports a failed write again on the next link that must wait."""
    poll = select.poll()
    poll.register(link, select.POLLRDHUP)
    return bool(poll.poll(TIMEOUT_S * 1000))


def test_a_removed_authority_closes_its_connections_and_no_others(make_broker, tmp_path):
    server = save(tmp_path / "server.pem", Certificate("server", NEW, HOST))
    other = Certificate("other", None, CA)
    authorities = pathlib.Path(save(tmp_path / "ca", OLD, NEW, other))
    port = serve(make_broker, server, "--tls-client-ca", authorities)
    chains = [below(OLD)[:1], below(TEAM), below(NEW)[:1], below(other)[:1]]
    with contextlib.ExitStack() as stack:
        links = [stack.enter_context(connect(tmp_path, chain, port)) for chain in chains]
        assert all(is_served(link) for link in links)
        renewed = Certificate("other", None, CA, key=other.key)
        pathlib.Path(save(tmp_path / "next", NEW, renewed)).rename(authorities)
        assert is_closed(links[0]) and is_closed(links[1])
        assert is_served(links[2]) and is_served(links[3])
        pathlib.Path(save(tmp_path / "next", renewed)).rename(authorities)
        assert is_closed(links[2])
        assert is_served(links[3])


def test_each_path_of_a_cross_signed_chain_is_sent(make_broker, tmp_path):
    roots = [Certificate(name, None, CA) for name in ("old", "new")]
    middle = Certificate("middle", roots[0], CA)
    cross = Certificate("middle", roots[1], CA, key=middle.key)
    chain = [Certificate("server", middle, HOST), middle, cross]
    port = serve(make_broker, save(tmp_path / "server.pem", *chain, middle, FOREIGN))
    with connect(tmp_path, below(OLD), port) as link:
        sent = link.get_unverified_chain()
    assert sent == [ssl.PEM_cert_to_DER_cert(each.pem.decode()) for each in chain]


@pytest.mark.parametrize(("fault", "cause", "remedy"), [
    ("for servers only", "extended key usage lacks", "`clientAuth`"),
    ("expired", "has expired", "Renew"),
    ("not valid yet", "not valid yet", "clocks"),
    ("an issuer that is no authority", "issuer may not sign", "CA:TRUE"),
    ("no intermediate", "no trusted authority", "tls-client-ca")])
def test_the_status_says_why_a_certificate_is_refused(make_broker, tmp_path, fault, cause, remedy):
    server = save(tmp_path / "server.pem", Certificate("server", NEW, HOST))
    tls = f"tls-cert={server},tls-key={server},tls-client-ca={save(tmp_path / 'ca', OLD)}"
    broker = make_broker("--listener", f"name=mutual,protocol=http,bind=127.0.0.1:0,{tls}")
    port = int(broker.wait_for_event("listening", listener="mutual")["address"].rpartition(":")[2])
    client = context_of(tmp_path, INVALID[fault])

    def advice():
        assert not esker_admits(client, port)
        status = broker.esk("status", check=False).stdout
        return " ".join(status.split()) if "verification" in status else None

    said = until(advice)
    assert cause in said and remedy in said
