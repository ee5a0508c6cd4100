# SPDX-License-Identifier: Apache-2.0
"""Cold storage with listings in short pages, behind a proxy, and with AWS_CA_BUNDLE."""
import shutil
import socketserver
import ssl
import subprocess
import threading
from collections.abc import Callable

import pytest

from harness.broker import Broker
from harness.bucket import COLD, QUICK, Bucket, freeze, status, value
from harness.certificates import Authority
from harness.waiting import attempts, until

FIRST = "/topics/t/consume?partition=0&offset=0"


class PagedBucket(Bucket):
    """Its continuation tokens have the characters of base64 that a query must escape."""
    page_size = 1

    def listing(self, query):
        prefix = query["prefix"].removeprefix(self.PREFIX)
        names = [name for name in self.names("") if name.startswith(prefix)]
        tag = "Prefix" if "delimiter" in query else "Key"
        if "delimiter" in query:
            names = sorted({name.split("/")[0] + "/" for name in names})
        after = bytes.fromhex(query.get("continuation-token", "").removeprefix("+/=")).decode()
        names = [name for name in names if name > after]
        page, more = names[:self.page_size], names[self.page_size:]
        text = "".join(f"<{tag}>{self.PREFIX}{name}</{tag}>" for name in page)
        text += f"<IsTruncated>{str(bool(more)).lower()}</IsTruncated>"
        if more:
            text += f"<NextContinuationToken>+/={page[-1].encode().hex()}</NextContinuationToken>"
        return 200, {}, f"<ListBucketResult>{text}</ListBucketResult>".encode()


@pytest.fixture
def bucket():
    with PagedBucket() as made:
        yield made


@pytest.fixture
def start(bucket, make_broker):
    return lambda **more: make_broker(*bucket.options, *QUICK, environment=bucket.environment,
                                      **more)


def lose_a_cluster(start, bucket):
    broker = start()
    broker.client().create_topic("t", **COLD)
    freeze(broker.client(), 0, 8)
    until(lambda: bucket.names("list.b") and bucket.names("catalogue.b"))
    cluster = status(broker.client())["cluster"]
    broker.kill9()
    return cluster


def test_a_restore_ignores_foreign_names_that_xml_forbids(start: Callable[..., Broker],
                                                          bucket: Bucket) -> None:
    lose_a_cluster(start, bucket)
    for name in "&#x1b;[D/a", "&#0;/a", "notes&#65535;/a", "notes\b/a":  # As stores list them.
        bucket.objects[name] = b"foreign"
    heir = start(start=False).start_recovered()
    assert heir.client().values("t") == [value(number) for number in range(4)]


def test_only_one_cluster_adopts_when_a_page_has_one_key(start, bucket):
    lost = lose_a_cluster(start, bucket)
    first, second = start(start=False), start(start=False)
    for broker in (first, second):
        broker.recover(f"--from-cluster={lost}")
    first.start().wait_for_event("tier-claimed")
    second.start().wait_for_event("tier-contested")
    assert first.client().values("t")[:4] == [value(n) for n in range(4)]


def test_a_restore_finds_its_cluster_behind_a_thousand_other_folders(start, bucket):
    bucket.page_size = 1000
    lose_a_cluster(start, bucket)
    bucket.objects.update({f"-----{n:04}/file": b"" for n in range(1001)})
    restored = start(start=False).start_recovered()
    assert restored.client().values("t")[:4] == [value(n) for n in range(4)]


class BrokenProxy(socketserver.StreamRequestHandler):
    """Answers every request with the server's `answer` and closes. It connects to nothing."""

    def handle(self):
        while self.rfile.readline().strip():
            pass
        self.wfile.write(self.server.answer)


@pytest.mark.parametrize("scheme, answer", [
    ("https", b"HTTP/1.1 200 Connection established\r\n\r\n"),
    ("http", b"HTTP/1.1 200 OK\r\nContent-Length: 6\r\n\r\nLog in"),
    ("http", b"HTTP/1.1 206 Partial Content\r\nContent-Length: 6\r\n")])
def test_a_failure_of_the_network_is_not_reported_as_damage(start, bucket, make_broker, scheme,
                                                            answer):
    broker = start()
    broker.client().create_topic("t", **COLD)
    freeze(broker.client(), 0, 8)
    broker.stop()
    with socketserver.TCPServer(("127.0.0.1", 0), BrokenProxy) as proxy:
        proxy.answer = answer
        threading.Thread(target=proxy.serve_forever, args=(0.02,), daemon=True).start()
        environment = bucket.environment | {
            f"{scheme}_proxy": f"http://127.0.0.1:{proxy.server_address[1]}",
            "no_proxy": "", "NO_PROXY": ""}
        behind = make_broker(*bucket.options[:3], f"{scheme}://store.invalid", *QUICK,
                             data_dir=broker.data_dir, environment=environment)
        client = behind.client()
        for _ in attempts("the read's last retry, which can outlast a request on a busy machine"):
            if not (refused := client.get(FIRST)).error.endswith("offset 0 in time"):
                break
        assert behind.stop() == 0
        proxy.shutdown()
    assert refused.status == 503 and "damaged" not in refused.error
    assert "store.invalid" in refused.error or "ignores ranges" in refused.error


def test_a_bundle_replaces_the_authorities_of_the_system(bucket, make_broker, data_root):
    system, other = Authority(data_root / "system"), Authority(data_root / "other")
    trusted = data_root / "trusted"
    trusted.mkdir()
    shutil.copy(system.certificate, trusted / "ca-certificates.crt")
    # Only the broker's own mount namespace sees this directory as the system's.
    wrapper = ["unshare", "-rm", "sh", "-ec", 'mount --bind "$0" /etc/ssl/certs; exec "$@"',
               str(trusted)]
    if not shutil.which("unshare") or subprocess.run(
            [*wrapper, "true"], capture_output=True, check=False).returncode != 0:
        pytest.skip("needs a mount namespace")
    pair = system.server()
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.certificate, pair.key)
    accept = bucket.get_request
    bucket.get_request = lambda: (context.wrap_socket(
        accept()[0], server_side=True, do_handshake_on_connect=False), None)

    def start_with(bundle):
        return make_broker(*bucket.options[:3], bucket.endpoint.replace("http", "https"), *QUICK,
                           wrapper=wrapper,
                           environment=bucket.environment | {"AWS_CA_BUNDLE": str(bundle)})

    refusing = start_with(other.certificate)
    until(lambda: bucket.calls or refusing.events("tier-failed"))
    assert not bucket.calls and "certificate" in refusing.wait_for_event("tier-failed")["text"]
    start_with("").wait_for_event("tier-claimed")
    start_with(system.certificate).wait_for_event("tier-claimed")
