# SPDX-License-Identifier: Apache-2.0
"""An admin sees the names that use up the limits on groups. Others see only what ACLs allow."""
import re

import pytest

from harness.access import Admin
from harness.dead_letters import counts, enable, wait_for_dead
from harness.queues import ack, take


@pytest.fixture
def admin(make_broker):
    return Admin(make_broker("--auth", "required"))


def test_an_admin_lists_and_frees_the_names_that_outlive_their_groups(admin):
    user = admin.add_user("app", "read:t")
    admin.http.create_topic("t")
    names = [f"{number:03}" + "g" * 190 for number in range(200)]
    for name in names:
        commit = {"topic": "t", "partition": 0, "offset": 0}
        assert user.http.post(f"/groups/{name}/commit", commit).status == 200
    assert admin.http.put("/groups/later/config", {"share.delivery.count.limit": 3}).status == 200
    assert admin.http.delete("/topics/t").status == 200
    assert admin.http.get("/groups").json == {"groups": []}
    assert admin.http.delete(f"/groups/{names.pop()}").status == 200
    listed = admin.http.get("/admin/groups").json
    assert sorted(tuple(row.values()) for row in listed["owned"]) == [
        (name, user.key_id) for name in names]
    assert listed["configured"] == [{"group": "later"}]
    assert user.http.get("/admin/groups").status == 403
    shown = admin.broker.esk("--key", admin.secret, "admin", "group-names").stdout
    assert names[0] in shown and "later" in shown


@pytest.fixture
def worker(admin):
    """Its group has one dead job."""
    admin.http.create_topic("jobs")
    admin.http.produce("jobs", "a")
    enable(admin.http)
    user = admin.add_user("worker", "write:*")
    admin.allow("worker", "Read", "topic", "*")
    admin.allow("worker", "Read", "group", "workers")
    ack(user.http, take(user.http), "reject")
    wait_for_dead(user.http, 1)
    return user.http


@pytest.mark.parametrize("denied", [("DescribeConfigs", "group", "workers"),
                                    ("All", "topic", "dlq.jobs")])
def test_a_redrive_does_not_name_a_hidden_dead_letter_topic(admin, worker, denied):
    assert worker.post("/groups/workers/redrive", {"dry_run": True}).json["from"] == "dlq.jobs"
    admin.deny("worker", *denied)
    for is_dry_run in True, False:
        answer = worker.post("/groups/workers/redrive", {"dry_run": is_dry_run})
        assert answer.status == 403 and "dlq.jobs" not in answer.error
    named = worker.post("/groups/workers/redrive", {"from": "dlq.jobs"})
    assert named.status == (200 if "group" in denied else 403)


def test_the_totals_of_a_share_group_leave_out_hidden_topics(admin, worker):
    def totals(client):
        text = client.get("/metrics").body.decode()
        return re.findall(r"(?m)^esker_queue_(?:dead|removed)_records_total.* (\d+)$", text)

    admin.http.produce("jobs", "b", "c")
    assert admin.http.post("/topics/jobs/trim", {"partition": 0, "offset": 2}).status == 200
    ack(worker, take(worker))
    assert totals(worker) == ["1", "1"]
    admin.deny("worker", "All", "topic", "jobs")
    assert (totals(admin.http), totals(worker), counts(worker)) == (["1", "1"], ["0", "0"], {})
