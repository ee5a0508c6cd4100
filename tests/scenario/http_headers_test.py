# SPDX-License-Identifier: Apache-2.0
"""What heads say: dates, caches, targets in every form, and that a page sees each error."""
import email.utils
import time

import pytest

from harness.certificates import Authority

ORIGIN = "https://ui.example"


def test_answers_have_a_date(broker):
    client = broker.client()
    client.create_topic("orders")
    for method, path in (("GET", "/topics"), ("POST", "/topics"), ("GET", "/none"),
                         ("GET", "/kafka/")):
        before = int(time.time())
        date = client.request(method, path).headers["date"]
        assert date.endswith(" GMT")
        assert before - 1 <= email.utils.parsedate_to_datetime(date).timestamp() <= time.time()


def test_what_is_polled_is_not_stored(broker):
    client = broker.client()
    client.create_topic("orders")
    for path in ("/topics", "/topics/orders", "/topics/none", "/none", "/healthz", "/metrics",
                 "/topics/orders/consume?partition=0&offset=0", "/groups"):
        assert client.get(path).headers["cache-control"] == "no-store", path
    assert "cache-control" not in client.get("/kafka/").headers
    assert "cache-control" not in client.post("/topics", {"name": "other"}).headers


@pytest.mark.parametrize("line, status", [
    ("GET http://broker.example/healthz", 200), ("GET https://broker.example/healthz", 200),
    ("GET HTTP://localhost:9000/healthz?a=b", 200), ("GET http://broker.example?a=b", 404),
    ("GET http://broker.example:9000/healthz", 403),
    ("GET http://broker.example", 404), ("OPTIONS *", 204), ("GET *", 400),
])
def test_targets_in_every_form(broker, line, status):
    with broker.raw() as raw:
        for _ in range(1 if status in (400, 403) else 2):
            raw.send(f"{line} HTTP/1.1\r\nHost: a\r\n\r\n")
            got, headers, _ = raw.read_answer()
            assert got == status
        if status == 204:
            assert headers["allow"] == "GET, HEAD, POST, PUT, DELETE, OPTIONS"


EARLY = {
    "too many headers": (f"Origin: {ORIGIN}\r\n" + "X: y\r\n" * 100 + "\r\n", 431),
    "large headers": (f"Origin: {ORIGIN}\r\nX: {'y' * 16384}\r\n\r\n", 431),
    "a broken line": (f"Origin: {ORIGIN}\r\nX : y\r\n\r\n", 400),
    "no length": (f"X: y\nz\r\nOrigin: {ORIGIN}\r\n\r\n", 400),
    "another expectation": (f"Origin: {ORIGIN}\r\nExpect: tea\r\n\r\n", 400),
    "a large body": (f"Origin: {ORIGIN}\r\nContent-Length: 99999999999\r\n\r\n", 413),
    "a coding": (f"Origin: {ORIGIN}\r\nContent-Encoding: br\r\nContent-Length: 0\r\n\r\n", 415),
    "a broken body": (f"Origin: {ORIGIN}\r\nTransfer-Encoding: chunked\r\n\r\nx\r\n", 400),
}


@pytest.mark.parametrize("case", EARLY)
def test_a_page_sees_early_errors(make_broker, case):
    rest, status = EARLY[case]
    broker = make_broker("--cors-origin", ORIGIN)
    for origin, allowed in ((ORIGIN, ORIGIN), ("https://evil.example", None)):
        with broker.raw() as raw:
            raw.send("POST /topics HTTP/1.1\r\nHost: a\r\n" + rest.replace(ORIGIN, origin))
            got, headers, _ = raw.read_answer()
            assert got == status or not allowed  # a stranger may get 403 instead
            assert headers.get("access-control-allow-origin") == allowed
            assert headers["vary"] == "Origin"


def test_a_page_sees_an_error_that_comes_before_its_origin(make_broker):
    head = f"GET / HTTP/1.1\r\nHost: a\r\nX: {'y' * 16384}\r\nOrigin: {ORIGIN}\r\n\r\n"
    for options, allowed in ((["--cors-origin", ORIGIN], "*"), ([], None)):
        with make_broker(*options).raw() as raw:
            raw.send(head)
            status, headers, _ = raw.read_answer()
            assert status == 431 and headers.get("access-control-allow-origin") == allowed


def test_a_page_sees_that_the_port_speaks_tls(make_broker, data_root):
    pair = Authority(data_root / "certificates").server()
    tls = ["--tls-cert", str(pair.certificate), "--tls-key", str(pair.key)]
    for options, allowed in ((["--cors-origin", ORIGIN], "*"), ([], None)):
        broker = make_broker(*tls, *options, start=False)
        broker.start(ready=False)
        broker.wait_for_event("ready")
        with broker.raw() as raw:
            raw.send(f"GET /topics HTTP/1.1\r\nHost: a\r\nOrigin: {ORIGIN}\r\n\r\n")
            status, headers, body = raw.read_answer()
            assert status == 400 and b"speaks TLS" in body
            assert headers.get("access-control-allow-origin") == allowed
