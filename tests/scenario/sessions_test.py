# SPDX-License-Identifier: Apache-2.0
"""Session tokens, which stand for a user's password over HTTP."""
import base64
import hashlib
import hmac
import time

from harness.access import Admin
from harness.logins import set_password
from harness.waiting import until


def open_session(broker, password):
    pair = base64.b64encode(f"ann:{password}".encode()).decode()
    return broker.client().request("POST", "/sessions", headers={"Authorization": "Basic " + pair})


def status(broker, token):
    return broker.client(key=token).get("/whoami").status


def token_of(fields):
    return "ess_" + base64.b64encode(fields).decode()


def test_a_session_has_its_users_rights_until_the_password_or_the_key_ends(make_broker):
    broker = make_broker("--auth", "required")
    admin = Admin(broker)
    set_password(admin.kafka, "ann", "first")
    assert open_session(broker, "wrong").status == 401
    token = open_session(broker, "first").json["token"]
    client = broker.client(key=token)
    key = client.get("/whoami").json["key"]
    assert (key["name"], client.get("/admin/keys").status) == ("ann", 403)
    assert client.request("POST", "/sessions").status == 400
    for position in (0, 14, 47):  # The key's id, the expiry and the signature.
        fields = bytearray(base64.b64decode(token[4:]))
        fields[position] ^= 1
        assert status(broker, token_of(fields)) == 401
    assert status(broker, token[:-2] + "==") == 401
    set_password(admin.kafka, "ann", "second")
    second = open_session(broker, "second").json["token"]
    assert (status(broker, token), status(broker, second)) == (401, 200)
    admin.http.delete("/admin/keys/" + key["key_id"])
    assert status(broker, second) == 401
    assert token not in broker.log_text()


def test_every_node_accepts_a_session_until_it_expires(make_cluster):
    cluster = make_cluster(2, "--auth", "required")
    set_password(Admin(cluster[1], cluster.admin_key).kafka, "ann", "first")
    session = open_session(cluster[1], "first").json
    until(lambda: status(cluster[2], session["token"]) == 200)

    def expiring_at(time_ms):
        salted = hashlib.pbkdf2_hmac("sha256", b"first", base64.b64encode(b"ann"), 4096)
        stored = hashlib.sha256(hmac.digest(salted, b"Client Key", "sha256")).digest()
        key = hmac.digest(bytes.fromhex(cluster.key_file.read_text()), b"session tokens", "sha256")
        head = base64.b64decode(session["token"][4:])[:8] + time_ms.to_bytes(8, "big")
        return token_of(head + hmac.digest(key, head + stored, "sha256"))

    assert expiring_at(session["expires_at_ms"]) == session["token"]
    assert status(cluster[2], expiring_at(int(time.time()) * 1000 - 1000)) == 401
