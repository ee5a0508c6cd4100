# SPDX-License-Identifier: Apache-2.0
"""The console in Chromium: long names in windows of each width, and the way to the first record."""
import pytest

pytest_plugins = ["console_fixtures"]

LONG = "eu-central.warehouse.inventory.reservation-changed.v2"
# The texts of the cells that are cut, by their own edges or by those of their rows.
CUT = """all('td').filter(cell => {
  const [own, row] = [cell, cell.parentNode].map(node => node.getBoundingClientRect());
  return own.right > row.right + 1 || own.bottom > row.bottom + 1 ||
    [cell, ...cell.querySelectorAll('div')].some(node =>
      node.scrollWidth > node.clientWidth + 1 || node.scrollHeight > node.clientHeight + 1);
}).map(cell => cell.textContent)"""


def resize(tab, width):
    tab.call("Emulation.setDeviceMetricsOverride", width=width, height=900, deviceScaleFactor=1,
             mobile=False)
    tab.wait(f"innerWidth === {width}")


@pytest.mark.parametrize("count", [2, 120])
def test_long_names_can_be_read_at_each_width(broker, client, visit, count):
    client.create_topic(LONG, count)
    client.post("/groups/g/commit", {"topic": LONG, "partition": 0, "offset": 0})
    broker.esk("acl", "add", "--allow-principal", "User:projector", "--topic", LONG)
    tab = visit(broker, "/")
    for address in "/topics", "/groups/g", "/acls":
        tab.go(address)
        tab.wait(f"all('td').some(cell => cell.textContent.includes('{LONG}'))")
        for width in 400, 700, 880, 1100, 1400:
            resize(tab, width)
            assert tab.run(CUT) == [], (address, width)
            # Scrolling through a long table relies on rows of one height.
            assert tab.run("new Set(all('.sliced tbody tr').map(row => row.offsetHeight)).size") < 2


def test_a_name_that_is_cut_has_a_tooltip(broker, client, visit):
    client.create_topic("n" * 200, 120)
    client.post("/groups/g/commit", {"topic": "n" * 200, "partition": 0, "offset": 0})
    tab = visit(broker, "/groups/g")
    tab.wait("all('.sliced td a').length")
    assert tab.run("""const cell = all('.sliced td')[0];
        cell.dispatchEvent(new Event('pointerover', {bubbles: true})); cell.title""").startswith(
            "n" * 200 + " / ")


def test_a_table_scrolls_sideways_only_if_it_is_too_wide(broker, client, visit):
    client.create_topic("t")
    client.produce("t", '{"a":"%s"}' % ("x" * 80))
    tab = visit(broker, "/topics/t?columns=a,.a,a.,..a")
    tab.rows("Records", 1)
    for width, overflow in (700, "auto"), (1400, "clip"):
        resize(tab, width)
        tab.wait(f"getComputedStyle(all('.table')[0]).overflowX === '{overflow}'")


def test_the_first_record_is_two_keys_away_after_following_a_link(broker, client, visit):
    client.create_topic("t")
    client.produce("t", "first")
    tab = visit(broker, "/topics")
    tab.click("t")
    tab.rows("Records", 1)
    tab.press("Tab", "Enter")
    assert "first" in tab.run("document.activeElement.closest('tr').textContent")


def test_a_narrow_header_shows_the_current_section(broker, visit):
    tab = visit(broker, "/")
    resize(tab, 400)
    tab.go("/transactions")
    tab.wait("named('Transactions')?.getBoundingClientRect().right <= 400")
