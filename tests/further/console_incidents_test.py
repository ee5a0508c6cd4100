# SPDX-License-Identifier: Apache-2.0
"""The console's overview states each incident once. ESKER_SCREENSHOTS names a folder for images."""
import os
import pathlib
import re

import pytest

from harness.incidents import INCIDENTS, commit, refused_records, two_dead_nodes
from harness.waiting import until

pytest_plugins = ["console_fixtures"]

# Groups and transactions count as stuck at once, rather than after five minutes.
STUCK_AT_ONCE = """{
  const send = fetch;
  window.fetch = (url, more) => send(url.replace('after_ms=300000', 'after_ms=1'), more);
}"""


def save(tab, name):
    if folder := os.environ.get("ESKER_SCREENSHOTS"):
        pathlib.Path(folder, f"{name}.png").write_bytes(tab.screenshot())


@pytest.mark.usefixtures("make_disk")  # A disk must outlast its broker.
@pytest.mark.parametrize("stage", INCIDENTS)
def test_the_overview_explains_an_incident(request, visit, stage):
    incident = stage(request.getfixturevalue)
    tab = visit(incident.broker, "/", hurry=True)
    if incident.stuck_after_ms == 1:
        tab.run(STUCK_AT_ONCE)

    def is_stated_once():
        incident.traffic()
        tab.run("document.querySelectorAll('.warning details').forEach(each => each.open = true)")
        text = tab.text
        return all(len(re.findall(pattern, text, re.MULTILINE)) == 1
                   for pattern in (incident.cause, incident.effect, incident.remedy))

    until(is_stated_once, lambda: tab.text)
    save(tab, stage.__name__)


def test_each_warning_is_one_line_that_opens_and_leads_to_its_object(make_broker, visit):
    broker = make_broker("--coord-member-timeout", "10m")
    client = broker.client()
    for topic in "orders", "old":
        client.create_topic(topic)
    client.produce("orders", "unread")
    for group in "billing", "search", "audit", "abandoned":
        commit(client, group, 0)
    client.post("/groups/billing/commit", {"topic": "old", "partition": 0, "offset": 0})
    for group in "billing", "search", "audit":
        client.post(f"/groups/{group}/join", {"topics": ["orders"]})
    tab = visit(broker, "/", hurry=True)
    tab.run(STUCK_AT_ONCE)
    tab.see("The group audit has stopped")
    for phone in True, False:
        tab.look(phone=phone)
        tab.wait("[...document.querySelectorAll('.warning')].every(x => x.offsetHeight < 55)")
        save(tab, f"warnings_{'phone' if phone else 'desktop'}")
    assert "esk group seek" not in tab.text
    tab.run("document.querySelector('[data-key*=billing] summary').click()")
    commit(client, "audit", 1)
    until(lambda: "The group audit" not in tab.text)
    assert tab.text.count("esk group seek") == tab.text.count("esk group seek billing 1") == 1
    save(tab, "warning_open")
    tab.click("Topic orders")
    tab.see("Consumers")
    tab.see("The group billing has stopped")
    save(tab, "warnings_of_topic")
    tab.click("Group billing")
    tab.see("stable, with warnings")
    tab.see("No member subscribes to old")
    save(tab, "warnings_of_group")
    tab.click("Delete offsets…")
    tab.submit(topic="old", name="billing")
    until(lambda: list(client.get("/groups/billing/offsets").json["offsets"]) == ["orders"])
    tab.go("/groups")
    states = {row[0]: row[5] for row in tab.rows("Groups", 4)}
    assert (states["billing"], states["audit"]) == ("warning", "stable")


def test_a_warning_leads_to_its_client(request, visit):
    incident = refused_records(request.getfixturevalue)
    tab = visit(incident.broker, "/", hurry=True)
    tab.run(STUCK_AT_ONCE)
    find_link = "document.querySelector('.warning > a[href*=clients]')?.hash.slice(1)"
    tab.go(until(lambda: not incident.traffic() and tab.run(find_link)))
    tab.see("MESSAGE_TOO_LARGE")
    tab.see("Send smaller records")


def test_the_pages_of_a_topic_and_a_client_show_their_remarks(make_broker, make_cluster, visit):
    address = make_cluster(0).reserve_address()
    broker = make_broker("--advertise-kafka", address, "--auto-create-topics", "1")
    broker.client().create_topic("orders")
    for name in "ordres", "orders":
        broker.kafka().call("Metadata", 12, Topics=[{"Name": name}], AllowAutoTopicCreation=True)
    tab = visit(broker, "/topics/ordres", hurry=True)
    tab.wait("/automatic.* topic orders/.test(document.querySelector('.remark')?.innerText)")
    save(tab, "remark_of_topic")
    tab.go("/topics/orders")
    tab.wait("!document.querySelector('.remark')")
    tab.go("/clients/details?client_id=test&address=127.0.0.1")
    tab.see(f"The client has been sent to {address}")
    save(tab, "remark_of_client")


def test_pages_say_that_their_results_are_unconfirmed(request, visit):
    tab = visit(two_dead_nodes(request.getfixturevalue).broker, "/topics", hurry=True)
    tab.see("This page is unconfirmed")
    tab.see("n3 (node 2) and n2 (node 3) have not answered")
    until(lambda: tab.text.count("unwritable") == 4)
    save(tab, "topics")
    tab.go("/topics/orders")
    tab.see("Nothing found, but no leader has confirmed that.")
    tab.go("/topics/orders/replicas")
    tab.see("unwritable: no majority")
    tab.see("n1 (node 1), n3 (node 2), n2 (node 3)")
