# SPDX-License-Identifier: Apache-2.0
"""Changing passwords, repeating wrong ones, and HTTP Basic as its standard describes it."""
import base64
import threading
import urllib.request

import pytest
from certificate_users_test import authority, https, identity, start  # noqa: F401
from kafka_access_test import Refused, log_in
from logins_test import at_once, basic

from harness import oidc
from harness.access import Admin
from harness.logins import set_password
from harness.waiting import until


@pytest.fixture
def admin(make_broker):
    return Admin(make_broker("--auth", "required"))


def add_user(http, name, password):
    response = http.post("/admin/users", {"name": name, "password": password})
    assert response.status == 201
    return response


def header(credentials, encoding="utf-8"):
    return {"Authorization": "Basic " + base64.b64encode(credentials.encode(encoding)).decode()}


def test_kafkas_api_replaces_the_brokers_password_but_not_its_own(admin):
    name = "twelve-bytes"  # Its salt has 16 bytes, like the broker's.

    def accepted():
        return [each for each in ("old", "new", "other")
                if basic(admin.broker, name, each).status == 200]

    add_user(admin.http, name, "old")
    set_password(admin.kafka, name, "new", bits=512)
    assert accepted() == ["new"]
    admin.broker.restart()
    set_password(Admin(admin.broker).kafka, name, "other", bits=256)
    assert accepted() == ["new", "other"]


def test_repeats_of_an_old_password_do_not_throttle_their_address(admin):
    users = [f"user{i}" for i in range(12)]
    for user in [*users, "ann"]:
        set_password(admin.kafka, user, "new")
    for _ in range(12):
        assert set(at_once(12, lambda i: basic(admin.broker, users[i], "old").status)) == {401}
    assert {basic(admin.broker, user, "new").status for user in ("ann", "user0")} == {200}
    set_password(admin.kafka, "user0", "old")
    assert basic(admin.broker, "user0", "old").status == 200


def test_scram_clients_with_an_old_password_do_not_lock_out_other_users(admin):
    users, others = [f"user{i}" for i in range(12)], ["ann", "bob", "eve"]
    for user in users + others:
        set_password(admin.kafka, user, "new")

    def is_throttled(number):
        with pytest.raises((Refused, ConnectionError)) as refusal:
            log_in(admin.broker.kafka(), "old", "SCRAM-SHA-256", users[number])
        return refusal.type is ConnectionError

    def act(number):
        if number < len(users):
            until(lambda: has_ended.is_set() or (is_throttled(number) and throttled.add(number)))
            return
        try:
            until(lambda: len(throttled) == len(users))
            for user in others:
                log_in(admin.broker.kafka(), "new", "SCRAM-SHA-256", user)
                next_refusals()
        finally:
            has_ended.set()

    def next_refusals():
        throttled.clear()
        until(lambda: throttled)

    has_ended, throttled = threading.Event(), set()
    assert not any(at_once(len(users), is_throttled))
    at_once(len(users) + 1, act)


def test_a_password_is_not_ignored_beside_a_certificate(start, authority):  # noqa: F811
    broker = start("--auth", "required")
    context = identity(authority, "CN=service")
    add_user(https(broker, context, broker.bootstrap_key()), "ann", "right")

    def whoami(credentials):
        return https(broker, context).get("/whoami", headers=header(credentials))

    assert [whoami(each).status for each in ("ann:wrong", "ann:", "ann")] == [401] * 3
    assert whoami("ann:right").json["key"]["name"] == "ann"
    assert whoami(":").json["user"] == "CN=service"


def test_the_registry_offers_basic_except_to_the_console(admin):
    def challenges(path, headers=None):
        return admin.broker.client().get(path, headers=headers).headers.get_all("WWW-Authenticate")

    bearer = 'Bearer realm="Esker"'
    assert challenges("/subjects") == ['Basic realm="Esker", charset="UTF-8"', bearer]
    assert challenges("/topics") == challenges("/subjects", {"X-Requested-With": "x"}) == [bearer]
    assert challenges("/subjects", {"X-Es-Key": "wrong"}) == [bearer + ', error="invalid_token"']
    add_user(admin.http, "ann", "pä:ss")
    passwords = urllib.request.HTTPPasswordMgrWithDefaultRealm()
    passwords.add_password(None, admin.broker.url, "ann", "pä:ss")
    opener = urllib.request.build_opener(urllib.request.ProxyHandler({}),
                                         urllib.request.HTTPBasicAuthHandler(passwords))
    assert opener.open(admin.broker.url + "/subjects").status == 200
    foreign = {**header("ann:pä:ss"), "Sec-Fetch-Site": "cross-site"}
    assert admin.broker.client().get("/subjects", headers=foreign).status == 403


def test_every_password_works_in_basic_and_a_name_that_cannot_gets_a_warning(make_broker):
    with oidc.Provider() as provider:
        broker = make_broker(*oidc.options(provider.url))
        broker.wait_for_event("oidc-keys")
        for i, password in enumerate(["x" * 126 + "..", oidc.token(key="unknown"), " grüße: "]):
            assert "warning" not in add_user(broker.admin(), f"user{i}", password).json
            for encoding in ("utf-8", "latin-1"):
                headers = header(f"user{i}:{password}", encoding)
                assert broker.client().get("/subjects", headers=headers).status == 200
        assert basic(broker, "user0", oidc.token()).status == 200
    created = add_user(broker.admin(), "team:ann", "secret").json
    assert "key's id" in created["warning"]
    assert basic(broker, created["key_id"], "secret").status == 200


def test_a_response_with_a_secret_is_not_stored(admin):
    key = {"name": "app", "acls": [{"action": "read", "topic_prefix": "x"}]}
    for response in (admin.http.post("/admin/keys", key), admin.http.post("/sessions")):
        assert response.status < 300 and response.headers["Cache-Control"] == "no-store"
