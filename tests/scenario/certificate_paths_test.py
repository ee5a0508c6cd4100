# SPDX-License-Identifier: Apache-2.0
"""A certificate is accepted if any path leads to a trusted authority. OpenSSL is the reference."""
import contextlib
import datetime
import socket
import ssl
import subprocess

import pytest
from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID

from harness.broker import esk_binary
from harness.waiting import TIMEOUT_S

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
