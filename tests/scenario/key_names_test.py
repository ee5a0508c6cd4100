# SPDX-License-Identifier: Apache-2.0
"""A new key changes nothing for the clients that run, and gets no right that nobody gave it."""

import json
import time
from collections.abc import Callable
from typing import Any

import pytest

from harness import logins
from harness.access import Admin, User
from harness.broker import Broker
from harness.kafka_errors import Errors

HOUR_MS = 3_600_000


@pytest.fixture
def admin(make_broker: Callable[..., Broker]) -> Admin:
    made = Admin(make_broker("--auth", "required", "--super-users", "User:root"))
    made.http.create_topic("pay")
    return made


def reads(user: User) -> bool:
    return user.http.get("/topics/pay/consume?partition=0&offset=0").status == 200


def create(admin: Admin, name: str, **fields: Any) -> dict[str, Any]:
    answer = admin.http.post("/admin/keys", {"name": name, **fields})
    assert answer.status == 201, answer
    return answer.json


def esk(admin: Admin, *words: str, **more: Any) -> Any:
    return admin.broker.esk("--key", admin.secret, "--json", *words, **more)


def test_a_second_key_cannot_take_the_rights_of_a_name(admin: Admin) -> None:
    service, root = admin.add_user("svc"), admin.add_user("root")
    other = admin.add_user("other")
    admin.allow("svc", "Read", "topic", "pay")
    for name, user in ("svc", service), ("root", root):
        for fields in {}, {"replaces": other.key_id}:
            refused = admin.http.post("/admin/keys", {"name": name, **fields})
            assert refused.status == 409 and f"--replaces {user.key_id}" in refused.error
        assert esk(admin, "key", "create", name, check=False).returncode == 1
        assert reads(user) and reads(admin.add_user(name, replaces=user.key_id)) and reads(user)
    assert create(admin, "other")["key_id"] != other.key_id


def test_a_password_outlasts_a_key_with_its_name(admin: Admin) -> None:
    ann = admin.http.post("/admin/users", {"name": "ann", "password": "chosen"}).json
    for fields in {"replaces": ann["key_id"]}, {}:
        secret = create(admin, "ann", **fields)["secret"]
        for password in "chosen", secret:
            logins.logged_in(admin.broker.kafka(), password, "ann")
    assert logins.sasl(admin.broker.kafka(), "wrong", "ann")["ErrorCode"] != Errors.NONE


def limits(key: dict[str, Any]) -> tuple[Any, ...]:
    return (key["acls"], key["produce_bytes_per_sec"], key["consume_bytes_per_sec"],
            key["expires_ms"] - key["created_ms"] if "expires_ms" in key else None)


def test_a_replacement_inherits_each_limit_that_it_does_not_change(admin: Admin) -> None:
    old = create(admin, "shop", acls=[{"action": "read", "topic_prefix": "pay"}],
                 produce_bytes_per_sec=1000, consume_bytes_per_sec=2000,
                 expires_ms=int(time.time() * 1000) + HOUR_MS)
    grants, _, _, length_ms = limits(old)
    new = create(admin, "shop", replaces=old["key_id"])
    assert limits(new) == limits(old) and new["expires_ms"] > old["expires_ms"]
    assert reads(User(admin.broker, new["secret"]))
    listed = {key["key_id"]: key for key in admin.http.get("/admin/keys").json["keys"]}
    assert limits(listed[new["key_id"]]) == limits(old)
    changed = create(admin, "shop", replaces=old["key_id"], acls=[], produce_bytes_per_sec=None,
                     consume_bytes_per_sec=5)
    assert limits(changed) == ([], None, 5, length_ms)
    made = esk(admin, "key", "create", "shop", "--replaces", old["key_id"], "--expires", "never")
    assert limits(json.loads(made.stdout)) == (grants, 1000, 2000, None)


def test_a_removed_name_gives_its_acls_only_on_request(admin: Admin) -> None:
    for name in "ann", "svc", "gone", "unused":
        admin.allow(name, "Read", "topic", "pay" if name != "gone" else "old")
    for name in "ann", "svc", "gone":
        create(admin, name)  # ACLs may precede the first key of a name.
        assert admin.http.delete(f"/admin/users/{name}").status == 200
    for _ in range(2):
        for path, fields in ("keys", {}), ("users", {"password": "x"}):
            refused = admin.http.post(f"/admin/{path}", {"name": "ann", **fields})
            assert refused.status == 409 and "inherit_acls" in refused.error
        admin = Admin(admin.broker.restart())
    assert admin.remove("old") == 1
    admin.allow("gone", "Read", "topic", "pay")
    assert reads(admin.add_user("gone")) and reads(admin.add_user("unused"))
    made = json.loads(esk(admin, "key", "create", "svc", "--inherit-acls").stdout)
    assert reads(User(admin.broker, made["secret"]))
    esk(admin, "user", "create", "ann", "--inherit-acls", stdin="chosen")
    ann = logins.logged_in(admin.broker.kafka(), "chosen", "ann")
    assert ann.fetch("pay")["ErrorCode"] == Errors.NONE
