# SPDX-License-Identifier: Apache-2.0
"""Makes features.tar.xz and features.json in tests/data/VERSION/ (see stored_features.py).

usage: make_features.py VERSION ESKER ESK, with the programs of the release whose formats are kept.
An archive that exists is never made again.
"""
import functools
import pathlib
import sys
import time
from typing import Any

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[1]))

from data.make_cluster import kill_together, main
from data.make_folder import call, pack
from data.stored import ask
from data.stored_cluster import OPTIONS, start_nodes
from data.stored_features import DELAY_S, PASSWORD, StoredFeatures, options_of
from harness import Broker, oidc
from harness.access import Admin
from harness.dead_letters import enable, wait_for_dead
from harness.kafka_errors import Errors
from harness.logins import set_password
from harness.members import commit
from harness.queues import ack, take

PATHS = ["/admin/acls", "/admin/keys", "/groups/workers/config", "/groups/of-tom/offsets",
         "/topics/dlq.jobs/config", "/topics/dlq.jobs/consume?partition=0&offset=0",
         "/topics/jobs/consume?partition=0&offset=0"]


def write_round(brokers: list[Broker], key: str, number: int) -> str:
    """Returns the secret of a key that has created one group and adopted another."""
    admin = Admin(brokers[0], key)
    set_password(admin.kafka, f"ann-{number}", PASSWORD, bits=256 * number)
    admin.allow(f"ann-{number}", "Describe", "topic", "*", host="127.0.0.1")
    admin.deny(f"ann-{number}", "All", "topic", "dlq.*")
    admin.allow(f"ann-{number}", "Write", "transactional_id", "pay-*")
    admin.http.produce("jobs", f"dead {number}", f"delayed {number}")
    assert ack(admin.http, take(admin.http, 1, wait_ms=30000), "reject").status == 200
    assert ack(admin.http, take(admin.http, 1), "release", delay_ms=DELAY_S * 1000).status == 200
    wait_for_dead(admin.http, number)
    reader = admin.add_user(f"reader-{number}", "read:jobs")
    assert Errors.NONE in {  # Only the group's coordinator accepts the commit.
        commit(Admin(broker, key).kafka, f"adopted-{number}", {0: 0}, topic="jobs")[0]
        for broker in brokers}
    for group in "adopted", "created":
        call(reader.http, "POST", f"/groups/{group}-{number}/commit",
             {"topic": "jobs", "partition": 0, "offset": 0})
    return reader.secret


def write(brokers: list[Broker], key: str, settle: Any) -> dict[str, Any]:
    """A clean stop moves the first round to snapshots and segments. The second round follows it."""
    admin = Admin(brokers[0], key)
    admin.http.create_topic("jobs", retention_ms=None)
    enable(admin.http, retention_ms=None)
    admin.allow("tom", "Read", "topic", "jobs")
    admin.allow("tom", "Read", "group", "of-*")
    readers = [write_round(brokers, key, 1)]
    call(brokers[0].client(key=oidc.token("tom")), "POST", "/groups/of-tom/commit",
         {"topic": "jobs", "partition": 0, "offset": 1})
    for broker in brokers:
        broker.restart()
        settle()
    readers.append(write_round(brokers, key, 2))
    client = brokers[0].client(key=key)
    return {"key": key, "readers": readers, "made_at_s": int(time.time()),
            "answers": {path: ask(client, path) for path in PATHS}}


def make(stored: StoredFeatures, cluster: Any, folder: pathlib.Path) -> None:
    options = functools.partial(options_of, folder=folder.parent)
    single = cluster.make_broker(*OPTIONS, *options(1), data_dir=folder / "single", start=True)
    content = {"single": write([single], single.bootstrap_key(), lambda: None)}
    single.kill9()
    start_nodes(cluster, folder, options)
    content["cluster"] = write(list(cluster), cluster.admin_key, cluster.settle)
    cluster[1].esk("--key", cluster.admin_key, "backup", str(folder / "backup"))
    kill_together(cluster)
    pack(folder, stored.archive)
    stored.save(content)


if __name__ == "__main__":
    sys.exit(main(__doc__, StoredFeatures, make))
