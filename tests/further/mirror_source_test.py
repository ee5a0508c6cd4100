# SPDX-License-Identifier: Apache-2.0
"""Mirrors whose source is malformed, or whose certificate is wrong."""
import contextlib

import pytest

from harness.certificates import Authority
from harness.mirrors import Mirror
from harness.scripted_source import Log, ScriptedSource, stored


class DamagingSource(ScriptedSource):
    """Passes each response through `damage`."""

    damage = staticmethod(lambda api, frame: frame)

    def send(self, connection, api, frame):
        damaged = self.damage(api, frame)
        connection.sendall(damaged)
        if len(damaged) - 4 < int.from_bytes(damaged[:4]):
            raise ConnectionAbortedError


@pytest.fixture
def source():
    with contextlib.closing(DamagingSource()) as made:
        made.logs["t"] = Log(stored(0, "0"))
        yield made


def framed(data):
    return len(data).to_bytes(4) + data


def test_a_malformed_source_is_named_and_costs_no_record(source, client):
    mirror = Mirror(client, f"127.0.0.1:{source.port}")
    mirror.await_copy("t", [1])
    cases = [
        ("ApiVersions", lambda frame: b"HTTP/1.1 400 Bad Request\r\n\r\n", "not Kafka's protocol"),
        ("Metadata", lambda frame: framed(frame[4:13] + b"\xff" * 30), "Metadata is malformed"),
        ("ListOffsets", lambda frame: framed(frame[4:] + b"\0"), "bytes follow its last field"),
        ("Fetch", lambda frame: frame[:4] + bytes(4) + frame[8:], "correlation id"),
        ("Fetch", lambda frame: framed(frame[4:-9]), "Fetch is malformed"),
        ("Fetch", lambda frame: b"\x7f" + frame[1:], "but the limit is"),
        ("Fetch", lambda frame: frame[:-9], "closed the connection")]
    for offset, (name, damage, words) in enumerate(cases, start=1):
        source.damage = lambda api, frame, n=name, d=damage: d(frame) if api == n else frame
        source.disconnect()
        source.logs["t"].batches.append(stored(offset, str(offset)))
        mirror.wait_until(lambda status, w=words: w in (status["partitions"][0]["error"] or ""))
        del source.damage
        mirror.await_copy("t", [offset + 1])
    mirror.promote()
    assert client.values("t") == [str(offset) for offset in range(len(cases) + 1)]


def test_the_certificate_must_name_the_host(make_broker, tmp_path):
    authority = Authority(tmp_path / "tls")
    pair = authority.server("another.example")
    source = make_broker("--auth", "required", "--tls-cert", str(pair.certificate),
                         "--tls-key", str(pair.key), start=False)
    source.start(ready=False).wait_for_event("ready")
    source.esk("--server", f"https://{source.address}", "--ca", str(authority.certificate),
               "--key", source.bootstrap_key(), "topic", "create", "t")
    kafka, http = (source.door(name).replace("127.0.0.1", "localhost")
                   for name in ("kafka", "http"))
    client = make_broker("--mirror-credentials", str(tmp_path)).client()
    login = ("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=x\n"
             f"sasl.password={source.bootstrap_key()}\n"
             f"bearer.auth.token={source.bootstrap_key()}\n")
    trust = f"ssl.ca.location={authority.certificate}\n"
    any_host = "ssl.endpoint.identification.algorithm=none\n"
    for lines, words in (
            (trust, "name in the certificate does not match"),
            (any_host, "issuer is unknown"),
            ("ssl.ca.location=absent.pem", "absent.pem: No such file"),
            (trust + any_host + "schema.registry." + any_host.replace("none", "https"),
             "schemas are not copied"),
            (trust + any_host, None),
            ("enable.ssl.certificate.verification=false", None)):
        (tmp_path / "reader").write_text(login + lines)
        mirror = Mirror(client, kafka, credentials="reader", schema_registry=f"https://{http}")
        if words:
            mirror.await_warning(words)
        else:
            mirror.promote()
            assert client.delete("/topics/t").status < 300
        assert client.delete(f"{mirror.path}?delete_topics=true").status < 300
