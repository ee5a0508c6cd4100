# SPDX-License-Identifier: Apache-2.0
"""Users, quotas and the lifetime of keys, as an administrator manages them with esk."""
import json
import os
import pty
import subprocess
import time

import pytest
from kafka_access_test import Refused, log_in

from harness.access import Admin
from harness.broker import TIMEOUT_S, esk_binary
from harness.es01 import Es01Client, produce_payload, record
from harness.http import HttpClient
from harness.kafka_errors import Errors
from harness.waiting import until


@pytest.fixture
def guarded(make_broker):
    return make_broker("--auth", "required", "--bind-binary", "127.0.0.1:0")


def esk(broker, *arguments, **more):
    return broker.esk("--key", broker.bootstrap_key(), *arguments, **more)


def listed(client, name):
    (key,) = (key for key in client.get("/admin/keys").json["keys"] if key["name"] == name)
    return key


def test_a_user_from_creation_to_deletion(guarded, data_root):
    user, file = "ann/ü", data_root / "password.txt"
    esk(guarded, "user", "create", user, stdin="first\n")
    assert "exists" in esk(guarded, "user", "create", user, stdin="x", check=False).stderr
    assert "no key" in esk(guarded, "user", "password", "bob", stdin="x", check=False).stderr
    for wrong in ("", "\n", "a\nb\n", "a\tb", "x" * 1025):
        assert "must" in esk(guarded, "user", "password", user, stdin=wrong, check=False).stderr
    assert "last_used_ms" not in listed(guarded.admin(), user)
    log_in(guarded.kafka(), "first", "SCRAM-SHA-512", user)
    key = listed(guarded.admin(), user)
    assert key["last_used_ms"] >= key["created_ms"]

    file.write_bytes("\ufeffpäss word\r\n".encode())
    esk(guarded, "user", "password", user, "--password-file", str(file))
    for mechanism in ("PLAIN", "SCRAM-SHA-256", "SCRAM-SHA-512"):
        session = log_in(guarded.kafka(), "päss word", mechanism, user)
    with pytest.raises(Refused):
        log_in(guarded.kafka(), "first", "PLAIN", user)
    assert user in esk(guarded, "user", "list").stdout
    esk(guarded, "user", "delete", user)
    assert session.raw.read_to_end() == b""
    assert "last admin" in esk(guarded, "user", "delete", "bootstrap", check=False).stderr


def test_a_terminal_asks_twice_without_echo(broker):
    for again, code in ((b"typo\n", 1), (b"hidden\n", 0)):
        ours, theirs = pty.openpty()
        with subprocess.Popen([esk_binary(), "--server", broker.url, "user", "create", "ann"],
                              stdin=theirs, stderr=theirs) as process:
            os.close(theirs)
            shown = b""
            for prompt, reply in ((b"New password: ", b"hidden\n"), (b"the password: ", again)):
                while prompt not in shown:
                    shown += os.read(ours, 100)
                os.write(ours, reply)
            assert (process.wait(TIMEOUT_S), b"hidden" in shown) == (code, False)
        os.close(ours)
    log_in(broker.kafka(), "hidden", "SCRAM-SHA-256", "ann")


def test_alter_on_the_cluster_needs_a_login_and_spares_admins(make_broker):
    broker = make_broker("--auth", "required", "--listener",
                         "name=open,protocol=http,bind=127.0.0.1:0,auth=off")
    admin, body = Admin(broker), {"password": "x"}
    operator = admin.add_user("operator").http
    assert operator.put("/admin/users/operator/password", body).status == 403
    admin.allow("*", "Alter")
    assert operator.put("/admin/users/operator/password", body).status == 200
    assert operator.put("/admin/users/bootstrap/password", body).status == 403
    assert operator.delete("/admin/users/operator").status == 403
    anonymous = HttpClient(broker.wait_for_event("listening", listener="open")["address"])
    assert "needs a login" in anonymous.put("/admin/users/operator/password", body).error
    anonymous.close()


def test_quotas_are_set_listed_and_deleted(guarded):
    admin = Admin(guarded)
    admin.http.create_topic("orders")
    ann, body = admin.add_user("ann", "write:orders").http, {"records": [{"value": "x" * 200}]}
    esk(guarded, "quota", "set", "--user", "ann", "--produce-rate", "100")
    esk(guarded, "quota", "set", "--user", "ann", "--consume-rate", "1KiB")
    others = ("--user", "<default>", "--client-id", "app")
    esk(guarded, "quota", "set", *others, "--consume-rate", "5")
    assert [line.split() for line in esk(guarded, "quota", "list").stdout.splitlines()[1:]] == [
        ["ann", "-", "100", "1024", "-"], ["<default>", "app", "-", "5", "-"]]
    entity = admin.kafka.call("DescribeClientQuotas", 1)["Entries"][-1]["Entity"]
    assert [part["EntityName"] for part in entity] == [None, "app"]
    assert ann.post("/topics/orders/produce", body).status == 413
    esk(guarded, "quota", "set", "--user", "ann", "--produce-rate", "0")
    assert ann.post("/topics/orders/produce", body).status == 200
    assert esk(guarded, "quota", "delete", *others).stderr == ""
    assert "no quota was set" in esk(guarded, "quota", "delete", "--user", "anne").stderr
    assert admin.http.get("/admin/quotas").json["quotas"] == [
        {"user": "ann", "produce_bytes_per_sec": None, "consume_bytes_per_sec": 1024}]
    for arguments in (("set", "--user", "ann"), ("delete",)):
        assert esk(guarded, "quota", *arguments, check=False).returncode == 2
    assert admin.http.put("/admin/quotas", {"produce_bytes_per_sec": 1}).status == 400


def test_an_expiry_is_a_duration_or_a_time_in_the_future(guarded):
    def create(expires):
        return esk(guarded, "--json", "key", "create", "k", "-a", "read:x", f"--expires={expires}",
                   check=False)

    assert json.loads(create("2100-01-01T00:00Z").stdout)["expires_ms"] == 4102444800000
    assert "2100-01-01T00:00:00Z" in esk(guarded, "key", "list").stdout
    key = json.loads(create("90d").stdout)
    assert round((key["expires_ms"] - key["created_ms"]) / 86400000) == 90
    assert {create(wrong).returncode for wrong in ("90", "-1h", "2020-01-01", "soon", "")} == {2}
    assert "future" in guarded.admin().post("/admin/keys", {
        "name": "k", "acls": key["acls"], "expires_ms": 4102444800}).error


def test_an_expired_key_loses_its_sessions_and_is_no_admin(guarded):
    admin = Admin(guarded)
    lifetimes_s = (2 ** power / 2 for power in range(8))

    def connect():
        """Uses a longer lifetime each time, in case the machine is too slow for the last one."""
        key = admin.http.post("/admin/keys", {
            "name": "brief", "acls": [{"action": "admin", "topic_prefix": "*"}],
            "expires_ms": int((time.time() + next(lifetimes_s)) * 1000)}).json
        try:
            binary = Es01Client(guarded.door("binary"), token=key["secret"].encode())
            return key, binary, log_in(guarded.kafka(), key["secret"])
        except (KeyError, Refused, ConnectionError):
            return None

    key, binary, kafka = until(connect)
    with binary:
        until(lambda: "expired" in binary.error(1, produce_payload("none", [record(b"v")])))
    assert time.time() * 1000 >= key["expires_ms"]
    assert kafka.call("ApiVersions", 0)["ErrorCode"] == Errors.NONE  # Only revocation aborts.
    with pytest.raises(ConnectionError):
        until(lambda: not kafka.call("Metadata", 12))
    guarded.restart()
    assert guarded.client(key=key["secret"]).get("/topics").error == "the key has expired"
    guarded.wait_for_event("audit", operation="login", status=401, key=key["key_id"])
    with pytest.raises(Refused, match="expired"):
        log_in(guarded.kafka(), key["secret"], "SCRAM-SHA-256", key["key_id"])
    assert guarded.admin().delete("/admin/users/bootstrap").status == 409
    assert guarded.admin().delete(f"/admin/keys/{key['key_id']}").status == 200


def test_users_and_acls_that_were_prepared_without_authentication(broker):
    broker.esk("user", "create", "bootstrap", stdin="secret")
    broker.esk("acl", "add", "--allow-principal", "User:ann", "--producer", "--topic", "orders")
    broker.restart()
    assert broker.wait_for_event("acls-not-enforced")["level"] == "warn"
    broker.restart("--auth", "required")
    assert broker.events("bootstrap-key") and not broker.events("acls-not-enforced")
    assert broker.admin().get("/whoami").json["admin"]
    log_in(broker.kafka(), "secret", "PLAIN", "bootstrap")
    assert "--auth off" in broker.client().post("/admin/rescue").error
