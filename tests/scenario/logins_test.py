# SPDX-License-Identifier: Apache-2.0
"""Passwords in HTTP Basic, the throttling of failed logins, and their audit lines."""
import base64
import concurrent.futures
import pathlib
import secrets
import threading

import pytest
from kafka_access_test import Refused, log_in

from harness.broker import TIMEOUT_S
from harness.es01 import Es01Client
from harness.logins import logged_in, set_password
from harness.waiting import attempts, until


@pytest.fixture
def guarded(make_broker):
    broker = make_broker("--auth", "required", "--bind-binary", "127.0.0.1:0")
    broker.root = logged_in(broker.kafka(), broker.bootstrap_key())
    for user in ("ann", "bob"):
        set_password(broker.root, user, "pä:ss")
    return broker


def basic(broker, user, password, path="/subjects", source="127.0.0.1"):
    client = broker.client()
    client.connection.source_address = (source, 0)
    credentials = base64.b64encode(f"{user}:{password}".encode()).decode()
    return client.get(path, headers={"Authorization": f"Basic {credentials}"})


def at_once(count, attempt):
    """A busy machine starts threads too slowly for a burst, so they wait for each other."""
    started = threading.Barrier(count)

    def run(number):
        started.wait()
        return attempt(number)

    with concurrent.futures.ThreadPoolExecutor(count) as pool:
        return list(pool.map(run, range(count)))


def logins(broker, **fields):
    return broker.events("audit", operation="login", **fields)


def total(lines):
    return sum(1 + line["more"] for line in lines)


def hasher_sleeps(broker):
    states = [(task / "status").read_text()
              for task in pathlib.Path(f"/proc/{broker.pid}/task").iterdir()
              if (task / "comm").read_text() == "compute\n"]
    assert states
    return sum(int(state.split("\nvoluntary_ctxt_switches:")[1].split()[0]) for state in states)


def test_the_registry_accepts_a_password_until_it_changes(guarded):
    assert set(at_once(40, lambda _: basic(guarded, "ann", "pä:ss").status)) == {200}
    before = hasher_sleeps(guarded)
    assert {basic(guarded, "ann", "pä:ss").status for _ in range(20)} == {200}
    assert hasher_sleeps(guarded) - before < 5, "the success is cached"
    assert basic(guarded, "ann", "pä:ss", "/topics").status == 401
    for user, password in [("ann", "pä"), ("ann", ""), ("", "pä:ss"), ("bootstrap", "pä:ss")]:
        assert basic(guarded, user, password).status == 401
    set_password(guarded.root, "ann", "new")
    assert [basic(guarded, "ann", password).status for password in ("pä:ss", "new")] == [401, 200]
    guarded.root.call("AlterUserScramCredentials", 0, Deletions=[{"Name": "ann", "Mechanism": 1}])
    assert basic(guarded, "ann", "new").status == 401


def test_wrong_passwords_throttle_only_their_user_at_their_address(guarded):
    assert basic(guarded, "ann", "pä:ss").status == 200
    for _ in attempts("a refusal of the right and cached password"):
        # Each guess is new, because the broker does not count the repeats of a wrong password.
        statuses = at_once(15, lambda _: basic(guarded, "ann", secrets.token_hex()).status)
        assert {401, 429} >= set(statuses)
        if (refusal := basic(guarded, "ann", "pä:ss")).status == 429:
            break
    assert refusal.headers["Retry-After"] == "1"
    assert basic(guarded, "ann", "pä:ss", source="127.0.0.2").status == 200
    assert basic(guarded, "bob", "pä:ss").status == 200
    assert basic(guarded, "ann", guarded.bootstrap_key()).status == 200
    until(lambda: basic(guarded, "ann", "pä:ss").status == 200, "the end of the throttling")


@pytest.mark.parametrize("mechanism", ["PLAIN", "SCRAM-SHA-256"])
def test_a_throttled_kafka_client_is_disconnected_so_that_it_retries(guarded, mechanism):
    def is_disconnected(_):
        with pytest.raises((Refused, ConnectionError)) as refusal:
            log_in(guarded.kafka(), secrets.token_hex(), mechanism, "ann")
        return refusal.type is ConnectionError

    until(lambda: any(at_once(15, is_disconnected)), "a disconnect")
    guarded.wait_for_event("audit", status=429, name="ann", mechanism=mechanism)
    log_in(guarded.kafka(), "pä:ss", mechanism, "bob")


def test_wrong_keys_keep_their_error_and_never_stop_a_right_key(guarded):
    def attempt(number):
        if number % 2:
            return guarded.client(key="wrong").get("/topics").status
        with Es01Client(guarded.door("binary"), token=b"wrong") as client:
            return client.welcome[0]

    assert at_once(30, attempt) == [2, 401] * 15
    assert guarded.admin().get("/topics").status == 200
    assert guarded.stop() == 0
    for mechanism in ("Bearer", "ES01"):
        assert total(logins(guarded, status=401, mechanism=mechanism)) == 15


def test_logins_are_audited_and_repeats_are_counted(guarded):
    at_once(5, lambda _: basic(guarded, "ann", "guess", source="127.0.0.2"))
    basic(guarded, guarded.bootstrap_key(), "swapped")
    log_in(guarded.kafka(), "pä:ss", "SCRAM-SHA-256", "bob")
    admin = guarded.admin()
    for _ in range(3):
        admin.get("/topics")
    guarded.client().get("/topics")
    assert guarded.stop() == 0
    assert [(line["name"], line["mechanism"], line["peer"], line["status"], line["more"])
            for line in logins(guarded)] == [
        ("bootstrap", "OAUTHBEARER", "127.0.0.1", 200, 0), ("ann", "Basic", "127.0.0.2", 401, 0),
        ("", "Basic", "127.0.0.1", 401, 0), ("bob", "SCRAM-SHA-256", "127.0.0.1", 200, 0),
        ("bootstrap", "Bearer", "127.0.0.1", 200, 0), ("ann", "Basic", "127.0.0.2", 401, 3)]
    assert "guess" not in guarded.log_text()


def test_many_names_cannot_flood_the_log(guarded):
    """A busy broker hashes passwords more slowly than the limit's rate. With SCRAM, the clients
    hash them, and then send their proofs together."""
    have_hashed = threading.Barrier(120)

    def when_all_have_hashed(message):
        have_hashed.wait(TIMEOUT_S)
        return message

    def attempt(number):
        with pytest.raises((Refused, ConnectionError)) as refusal:
            log_in(guarded.kafka(), "guess", "SCRAM-SHA-256", f"user{number}",
                   final=when_all_have_hashed)
        return 429 if refusal.type is ConnectionError else 401

    statuses = at_once(have_hashed.parties, attempt)
    assert guarded.stop() == 0
    throttled = logins(guarded, status=429)
    assert len(throttled) < total(throttled) == statuses.count(429)
    assert total(logins(guarded, status=401)) == statuses.count(401)
