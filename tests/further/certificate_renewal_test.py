# SPDX-License-Identifier: Apache-2.0
"""The broker notices renewed certificate files without a signal, which takes it a few seconds."""
import ssl

from harness.broker import TIMEOUT_S
from harness.certificates import Authority
from harness.es01 import Closed, Es01Client
from harness.waiting import until


def served_certificate(broker, authority, client):
    """The broker's certificate, or None if the broker refuses the client's certificate."""
    context = ssl.create_default_context(cafile=authority.certificate)
    context.load_cert_chain(client.certificate, client.key)
    try:
        with Es01Client(broker.door("binary"), tls=context, timeout=TIMEOUT_S) as connection:
            return connection.socket.getpeercert(binary_form=True)
    except (OSError, Closed):
        return None


def der(pair):
    return ssl.PEM_cert_to_DER_cert(pair.certificate.read_text())


def test_changed_files_are_used_once_they_are_complete(make_broker, data_root):
    authority, other = Authority(data_root / "ours"), Authority(data_root / "other", "other")
    client, first, second = authority.client(), authority.server(), authority.server()
    # As in a volume of Kubernetes, each file is a link into a folder that is itself a link.
    for folder, pair in (("first", first), ("second", second)):
        (data_root / folder).mkdir()
        for name, source in (("cert", pair.certificate), ("key", pair.key),
                             ("client-ca", authority.certificate)):
            (data_root / folder / name).write_bytes(source.read_bytes())
    (data_root / "..data").symlink_to("first")
    options = ["--bind-binary", "127.0.0.1:0"]
    for name in ("cert", "key", "client-ca"):
        (data_root / name).symlink_to(f"..data/{name}")
        options += [f"--tls-{name}", str(data_root / name)]
    broker = make_broker(*options, start=False)
    broker.start(ready=False)
    broker.wait_for_event("ready")

    def write_refused(name, content):
        failures = len(broker.events("certificate-reload-failed"))
        (data_root / name).write_bytes(content)
        until(lambda: len(broker.events("certificate-reload-failed")) > failures, "a refusal")
        assert served_certificate(broker, authority, client) == der(second)

    (data_root / "..next").symlink_to("second")
    (data_root / "..next").rename(data_root / "..data")
    until(lambda: served_certificate(broker, authority, client) == der(second), "the swap")

    write_refused("cert", second.certificate.read_bytes() + authority.certificate.read_bytes()[:99])
    write_refused("cert", first.certificate.read_bytes())
    (data_root / "key").write_bytes(first.key.read_bytes())
    until(lambda: served_certificate(broker, authority, client) == der(first), "the whole pair")

    (data_root / "client-ca").write_bytes(other.certificate.read_bytes())
    until(lambda: served_certificate(broker, authority, client) is None, "the new authority")
    assert served_certificate(broker, authority, other.client()) == der(first)
