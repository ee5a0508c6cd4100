# SPDX-License-Identifier: Apache-2.0
"""What an admin does after a secret or a password has leaked ends the leak."""
import base64
import json

import pytest
from tail_test import Events

from harness import logins
from harness.access import Admin


@pytest.fixture
def admin(make_broker):
    return Admin(make_broker("--auth", "required"))


def test_a_key_is_revoked_by_its_secret_which_no_log_line_has(admin):
    def esk(*words):
        return admin.broker.esk("--key", admin.secret, *words, check=False)

    key = json.loads(esk("key", "create", "shop", "--json").stdout)
    secret, holder = key["secret"], admin.broker.client(key=key["secret"])
    assert key["acls"] == [] and holder.get("/topics").status == 200
    assert holder.delete(f"/admin/keys/{secret}").status == 403
    assert esk("user", "delete", secret).returncode == 1
    assert esk("key", "revoke", secret[:-1]).returncode == 1
    assert esk("key", "revoke", secret).returncode == 0
    assert holder.get("/topics").status == 401
    admin.broker.wait_for_event("audit", operation="key_revoke", target=key["key_id"], status=200)
    assert secret[4:-1] not in admin.broker.log_text()


def test_a_new_password_ends_the_connections_of_the_old_one(admin):
    broker = admin.broker
    admin.http.create_topic("pay")
    assert admin.http.post("/admin/users", {"name": "ann", "password": "old"}).status == 201
    admin.allow("ann", "Read", "topic", "pay")
    admin.allow("ann", "Alter")
    kafka = logins.logged_in(broker.kafka(), "old", "ann")
    logins.set_password(admin.kafka, "ann", "old")  # As in Kafka, this ends no connection.
    quota = {"user": "ann", "consume_bytes_per_sec": 9999}
    assert admin.http.put("/admin/quotas", quota).status == 200
    kafka.call("Metadata", 12)
    basic = {"Authorization": "Basic " + base64.b64encode(b"ann:old").decode()}
    token = broker.client().post("/sessions", headers=basic).json["token"]
    tail = Events(broker, "/topics/pay/tail?partition=0", X_Es_Key=token)
    assert tail.status == 200

    ann = broker.client(key=token)
    assert ann.put("/admin/users/ann/password", {"password": "new"}).status == 200
    admin.http.produce("pay", "after")
    assert tail.error()
    with pytest.raises((OSError, EOFError)):
        kafka.call("Metadata", 12)
    logins.logged_in(broker.kafka(), "new", "ann")
