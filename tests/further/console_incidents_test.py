# SPDX-License-Identifier: Apache-2.0
"""The console's overview states each incident once. ESKER_SCREENSHOTS names a folder for images."""
import os
import pathlib
import re

import pytest

from harness.incidents import INCIDENTS, two_dead_nodes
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
    tab.run(STUCK_AT_ONCE)

    def is_stated_once():
        incident.traffic()
        text = tab.text
        return all(len(re.findall(pattern, text, re.MULTILINE)) == 1
                   for pattern in (incident.cause, incident.effect, incident.remedy))

    until(is_stated_once, lambda: tab.text)
    save(tab, stage.__name__)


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
