# SPDX-License-Identifier: Apache-2.0
"""A new key changes nothing for the clients that run, and gets no right that nobody gave it."""

import json
import pathlib
import time
from collections.abc import Callable
from typing import Any

import pytest

from harness import logins, oidc
from harness.access import Admin, User
from harness.broker import Broker
from harness.kafka import batch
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


def test_a_removed_super_user_gives_its_rights_only_on_request(admin: Admin) -> None:
    create(admin, "root")
    assert "--super-users" in esk(admin, "user", "delete", "root").stderr
    other = create(admin, "other")["key_id"]
    for end in admin.broker.kill9, admin.broker.stop:
        end()
        admin = Admin(admin.broker.start())
        for path, fields in (("keys", {}), ("keys", {"replaces": other}),
                             ("users", {"password": "x"})):
            refused = admin.http.post(f"/admin/{path}", {"name": "root", **fields})
            assert refused.status == 409 and "--super-users" in refused.error
    assert reads(admin.add_user("root", inherit_acls=True))


def test_a_removal_or_a_new_name_mentions_the_acls_of_the_old_name(admin: Admin) -> None:
    admin.allow("ann", "Read", "topic", "pay")
    first = create(admin, "ann")["key_id"]
    assert "warning" not in create(admin, "ann", replaces=first)
    assert "do not apply to the new name" in create(admin, "bob", replaces=first)["warning"]
    assert esk(admin, "key", "revoke", first).stderr == ""
    assert "the ACLs for this name stay" in esk(admin, "user", "delete", "ann").stderr
    assert esk(admin, "user", "delete", "bob").stderr == ""


def test_a_renamed_replacement_shares_the_quota_of_a_user_and_a_client(admin: Admin) -> None:
    def is_throttled(user: User) -> bool:
        records = [{"Name": "pay", "PartitionData": [{"Index": 0, "Records": batch(b"x" * 3000)}]}]
        return user.kafka.call("Produce", 9, Acks=1, TimeoutMs=9000,
                               TopicData=records)["ThrottleTimeMs"] > 0

    def limit(name: str, rate: int) -> None:
        assert admin.http.put("/admin/quotas", {"user": name, "client_id": "<default>",
                                                "produce_bytes_per_sec": rate}).status == 200

    first = admin.add_user("shop", "write:pay")
    limit("shop", 100)
    second = admin.add_user("shop-2", "write:pay", replaces=first.key_id)
    assert is_throttled(admin.add_user("shop-3", "write:pay", replaces=second.key_id))
    limit("shop-2", 10 ** 9)
    assert not is_throttled(second) and not is_throttled(admin.add_user("other", "write:pay"))


def test_a_key_takes_the_rights_of_an_oidc_user_only_on_request(
        make_broker: Callable[..., Broker], tmp_path: pathlib.Path) -> None:
    (tmp_path / "keys").write_text(json.dumps({"keys": [oidc.public_jwk("first")]}))
    admin = Admin(make_broker(*oidc.options(tmp_path / "keys"), "--super-users", "User:root"))
    admin.http.create_topic("pay")
    admin.allow("ann", "Read", "topic", "pay")

    def status_of_token() -> int:
        return admin.broker.client(key=oidc.token("ann")).get("/topics/pay").status

    for name in "ann", "root":
        for path, more in ("/admin/keys", {}), ("/admin/users", {"password": "chosen"}):
            refused = admin.http.post(path, {"name": name, **more})
            assert refused.status == 409 and "OIDC user" in refused.error
    assert status_of_token() == 200
    create(admin, "bob")
    key_id = create(admin, "ann", inherit_acls=True)["key_id"]
    assert status_of_token() == 403
    create(admin, "ann", replaces=key_id)


def test_if_not_exists_fails_only_where_a_given_option_differs(admin: Admin) -> None:
    same = "--allow read:pay --allow write:log --produce-rate 1KiB --expires 90d"

    def create_again(options: str) -> tuple[int, str]:
        done = esk(admin, "key", "create", "svc", "--if-not-exists", *options.split(), check=False)
        return done.returncode, done.stderr

    assert create_again(same) == create_again(same) == (0, "")
    code, said = create_again("--produce-rate 1KiB")
    assert code == 0 and "further grant read:pay" in said and "it expires 90d " in said
    other = create(admin, "other")["key_id"]
    for options, difference in {"--allow read:pay": "further grant write:log",
                                f"{same} --allow read:x": "lacks the grant read:x",
                                "--produce-rate 2KiB": "its --produce-rate is 1024",
                                "--consume-rate 2KiB": "no --consume-rate",
                                "--expires 30d": "it expires", "--expires never": "it expires",
                                f"--replaces {other}": "not replace"}.items():
        code, said = create_again(options)
        assert code == 1 and difference in said, options


def test_if_not_exists_fails_for_another_password(admin: Admin) -> None:
    def create_again(password: str) -> Any:
        return esk(admin, "user", "create", "ann", "--if-not-exists", stdin=password, check=False)

    assert create_again("chosen").returncode == create_again("chosen").returncode == 0
    refused = create_again("other")
    assert refused.returncode == 1 and "does not have this password" in refused.stderr
    logins.logged_in(admin.broker.kafka(), "chosen", "ann")
    operator = admin.add_user("operator")
    admin.allow("operator", "Alter")
    admin.add_user("boss", "admin:*")
    asked = operator.http.post("/admin/users",
                               {"name": "boss", "password": "x", "if_not_exists": True})
    assert asked.status == 200 and "password_matches" not in asked.json


def test_a_password_user_is_not_told_about_a_key(admin: Admin,
                                                 monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ESK_PASSWORD", "chosen")
    admin.http.post("/admin/users", {"name": "ann", "password": "chosen"})
    for command in "topic describe pay", "topic create other", "key list":
        refused = admin.broker.esk("--login", "ann", *command.split(), check=False)
        assert refused.returncode == 1 and "403" in refused.stderr, refused.stderr
        assert "the key" not in refused.stderr
    monkeypatch.setenv("ESK_PASSWORD", "wrong")
    said = admin.broker.esk("--login", "ann", "topic", "list", check=False).stderr
    assert "password is wrong" in said and "key" not in said.lower(), said
