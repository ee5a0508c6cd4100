# SPDX-License-Identifier: Apache-2.0
"""Makes mirror.tar.xz and mirror.json in tests/data/VERSION/ (see stored_mirror.py).

usage: make_mirror.py VERSION ESKER ESK, with the programs of the release whose formats are kept.
An archive that exists is never made again.
"""
import json
import pathlib
import sys
import time
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

from data.make_cluster import main
from data.make_folder import call, pack
from data.stored import ask
from data.stored_mirror import SOURCE_HTTP, SOURCE_KAFKA, StoredMirror, start_source, start_standby
from harness.access import Admin
from harness.logins import set_password
from harness.mirrors import Mirror, allow_addresses
from harness.transactions import Producer

YEAR_MS = 365 * 86400 * 1000
PATHS = ["/subjects", "/schemas/ids/1", "/schemas/ids/2", "/config/orders-value",
         "/groups/billing/offsets", "/topics/local/config",
         *(f"/topics/{topic}/consume?partition=0&offset=0" for topic in ("orders", "moved"))]


def write_source(source: Admin, number: int) -> None:
    source.http.produce("orders", f"order {number}")
    producer = Producer(source.kafka, f"till-{number}")
    producer.run(False, "orders", f"aborted {number}")
    producer.run(True, "orders", f"committed {number}")
    call(source.http, "POST", "/groups/billing/commit",
         {"topic": "orders", "partition": 0, "offset": number})
    call(source.http, "POST", "/subjects/orders-value/versions", {"schema": json.dumps({
        "type": "record", "name": "Order",
        "fields": [{"name": f"f{n}", "type": "int", "default": 0} for n in range(number)]})})
    set_password(source.kafka, f"ann-{number}", "password")
    source.allow(f"ann-{number}", "Read", "topic", "orders")
    source.deny(f"ann-{number}", "Write", "topic", "*")
    source.add_user(f"granted-{number}", "read:orders")


def write_standby(standby: Admin, number: int) -> dict[str, str]:
    """Returns the secrets of the new keys by their names."""
    now_ms = int(time.time() * 1000)
    keys = {name: standby.add_user(name, grant, **fields) for name, grant, fields in (
        (f"lasting-{number}", "read:local", {"expires_ms": now_ms + 70 * YEAR_MS}),
        (f"expired-{number}", "read:local", {"expires_ms": now_ms + 2000}),
        (f"subjects-{number}", "read:nothing", {}))}
    call(standby.http, "POST", "/admin/acls", {"acls": [
        {"permission": "allow", "principal": f"User:subjects-{number}", "operation": "read",
         "resource_type": "subject", "resource_name": "orders-value"}]})
    standby.http.create_topic("dropped")
    call(standby.http, "POST", "/groups/own/commit",
         {"topic": "dropped", "partition": 0, "offset": 0})
    call(standby.http, "DELETE", "/topics/dropped")
    return {name: user.secret for name, user in keys.items()}


def make(stored: StoredMirror, cluster: Any, folder: pathlib.Path) -> None:
    """A clean stop moves the first round to snapshots and segments. The second round follows it."""
    source = Admin(start_source(cluster.make_broker, folder))
    for topic in "orders", "moved":
        source.http.create_topic(topic, retention_ms=None)
    source.http.produce("moved", "from the source")
    write_source(source, 1)
    standby = Admin(start_standby(cluster.make_broker, folder, source.secret))
    allow_addresses(folder / "credentials" / "reader", SOURCE_KAFKA, f"http://{SOURCE_HTTP}")
    standby.http.create_topic("local", key_schema_validation="id",
                              subject_name_strategy="record_name")
    mirror = Mirror(standby.http, SOURCE_KAFKA, credentials="reader", acls=True,
                    schema_registry=f"http://{SOURCE_HTTP}")
    mirror.await_copy("orders", [5])
    assert mirror.act("promote", topics=["moved"]).status == 200
    standby.http.produce("moved", "after the promotion")
    keys = write_standby(standby, 1)
    standby = Admin(standby.broker.restart())
    mirror.client = standby.http
    write_source(source, 2)
    mirror.await_copy("orders", [10])
    mirror.refresh()
    keys |= write_standby(standby, 2)
    content = {"keys": {"source": source.secret, "standby": standby.secret, **keys},
               "acls": ask(standby.http, "/admin/acls")["acls"],
               "answers": {path: ask(standby.http, path) for path in PATHS}}
    for admin in standby, source:
        admin.broker.kill9()
    pack(folder, stored.archive)
    stored.save(content)


if __name__ == "__main__":
    sys.exit(main(__doc__, StoredMirror, make))
