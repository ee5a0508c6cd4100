# SPDX-License-Identifier: Apache-2.0
"""The console in Chromium: the state of one job, its cancellation, and ordered queues."""
from typing import Any

from harness import HttpClient, queues
from harness.access import Admin
from harness.broker import Broker

pytest_plugins = ["console_fixtures"]


def test_a_job_is_found_and_cancelled_unless_it_runs(broker: Broker, client: HttpClient,
                                                     visit: Any) -> None:
    client.put("/groups/workers/queue", {"topic": "jobs"})
    client.produce("jobs", "runs", "races", "waits", {"value": "later", "delay_ms": 3_600_000})
    queues.take(client, 1, lease_ms=60_000)
    tab = visit(broker, "/groups/workers")
    tab.click("Find a job…")
    tab.submit(offset="0")
    tab.see("State\nrunning")
    assert "Attempts\n1" in tab.text and "Cancel this job" not in tab.text
    tab.submit(offset="1")
    tab.see("State\nwaiting")
    queues.take(client, 1, lease_ms=60_000)
    tab.click("Cancel this job")
    tab.see("(status 409)")
    tab.fill(offset="3")
    assert "Cancel this job" not in tab.text
    tab.click("Find")
    tab.see("State\ndelayed")
    assert "Due\n" in tab.text
    tab.click("Cancel this job")
    tab.see("The job is cancelled")
    tab.click("Find")
    tab.see("State\nfinished")
    tab.submit(offset="4")
    tab.see("(status 404)")
    assert client.get("/groups/workers/jobs/jobs/0/2").json["state"] == "waiting"


def test_an_admin_turns_the_order_on_and_a_worker_sees_it(make_broker: Any, visit: Any) -> None:
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic("jobs")
    admin.http.produce("jobs", *"abcd")
    owner = admin.add_user("app", "write:jobs")
    queues.ack(owner.http, queues.take(owner.http, 1))
    tab = visit(admin.broker, "/groups/workers", key=admin.secret)
    for label in "Turn order on…", "Save":
        tab.click(label)
    tab.see("run in order.")
    assert queues.seen(queues.take(owner.http)) == [("b", 1)]
    for label in "Turn order off…", "Save":
        tab.click(label)
    tab.see("run in no fixed order.")
    assert queues.seen(queues.take(owner.http)) == [("c", 1), ("d", 1)]
    tab = visit(admin.broker, "/groups/workers", key=owner.secret)
    tab.see("run in no fixed order.")
    assert "Turn order" not in tab.text
