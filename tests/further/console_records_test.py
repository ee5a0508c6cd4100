# SPDX-License-Identifier: Apache-2.0
"""The console in Chromium: seeing, finding, reading, following and producing records."""
import json
import os
import subprocess

import pytest

from harness.browser import LAN_HOST
from harness.kafka import batch
from harness.kafka_errors import Errors
from harness.transactions import Producer

pytest_plugins = ["console_fixtures"]

TIME, PARTITION, OFFSET, KEY, VALUE = range(5)
NOON = 1703419200000  # 2023-12-24 12:00 UTC; the browser is in Tokyo, nine hours ahead


def column(tab, which, count):
    return [row[which] for row in tab.rows("Records", count)]


@pytest.fixture
def minutes(client):
    """Record n was written n minutes after noon."""
    client.create_topic("t", 3)
    client.produce("t", *({"key": f"k{n % 40}", "value": f"v{n}", "timestamp_ms": NOON + n * 60000}
                          for n in range(80)))


def test_newest_first_holds_across_partitions(broker, minutes, visit):
    tab = visit(broker, "/topics")
    tab.click("t")
    assert column(tab, VALUE, 50) == [f"v{n}" for n in range(79, 29, -1)]
    tab.see("at most 80 records")
    tab.click("Show more")
    assert column(tab, VALUE, 80) == [f"v{n}" for n in range(79, -1, -1)]
    assert all(request["url"].startswith((broker.url, "data:")) for request in tab.requests)


def test_refresh_never_changes_the_page_and_the_keyboard_reaches_a_record(broker, minutes, visit):
    tab = visit(broker, "/topics/t")
    tab.submit(where="key", text="k3")
    assert column(tab, VALUE, 2) == ["v43", "v3"]
    tab.run("named('Follow').focus()")
    tab.press("Tab", "ArrowDown", "Enter")
    tab.see("Copy value")
    shown = tab.text
    tab.load()
    tab.see("Copy value")
    assert tab.text == shown and "v3" in shown
    tab.wait("document.querySelector('tbody tr')")
    tab.press("Escape")
    tab.wait("document.activeElement.closest('tr')?.cells[4].textContent === 'v3'")
    assert column(tab, VALUE, 2) == ["v43", "v3"]
    assert tab.run("all('[name=text]')[0].value") == "k3"


def test_table_filter_plot_and_seek_share_one_named_time_zone(broker, client, minutes, visit):
    client.post("/groups/g/commit", {"topic": "t", "partition": 0, "offset": 0})
    tab = visit(broker, "/")
    for zone, time in [("Asia/Tokyo", "2023-12-24 22:15"), ("UTC", "2023-12-24 13:15")]:
        tab.fill(zone=zone)
        tab.wait(f"all('.plot')[0]?.innerText.includes('{zone}')")
        tab.go("/topics/t")
        tab.submit(**{"from": time})
        first = tab.rows("Records", 5)[0]
        assert (first[TIME], first[VALUE]) == (time + ":00.000", "v75")
        assert tab.text.count(f"({zone})") == 2
        tab.go("/groups/g")
        tab.click("Move offsets…")
        tab.fill(to="time", time=time)
        assert f"({zone})" in tab.text and str(NOON + 75 * 60000) in tab.text
        tab.go("/")
    tab.go("/topics/t")
    tab.submit(**{"from": "2023-12-24T14:17+0100"})
    assert column(tab, VALUE, 3)[0] == "v77"
    tab.submit(**{"from": "2023-02-30"})
    assert "is not a time" in tab.run("document.activeElement.validationMessage")
    tab.submit(partition="1", **{"from": "7"})
    tab.wait("rows('Records')[0]?.slice(1, 3).join() === '1,7'")


def test_digits_stay_in_row_detail_and_a_copy_over_plain_http(make_broker, visit):
    broker = make_broker("--auth", "required")
    value = '{"id":9007199254740993,"price":1.10,"id":"\\u00e9"}'
    broker.admin().create_topic("t")
    broker.admin().produce("t", value)
    tab = visit(broker, "/topics/t", key=broker.admin().key, host=LAN_HOST)
    assert tab.run("isSecureContext") is False
    assert column(tab, VALUE, 1) == [value]
    tab.go("/topics/t/0/0")
    tab.see('"id": 9007199254740993,\n  "price": 1.10,\n  "id": "é"')
    assert tab.copied("Copy value") == value
    assert tab.copied("Copy link") == tab.run("location.href")


def test_nothing_found_appears_only_after_a_complete_scan(broker, client, visit):
    client.create_topic("t")
    client.produce("t", "x" * 500 + " needle")
    for _ in range(5):
        client.produce("t", *["x" * 50_000] * 100)
    tab = visit(broker, "/topics/t")
    tab.rows("Records", 50)
    tab.call("Fetch.enable", patterns=[{"urlPattern": "*next=*"}])  # holds the second call
    tab.submit(text="absent")
    tab.see("of 501 offsets")
    tab.click("Stop")
    assert "No match so far" in tab.text and "Nothing found" not in tab.text
    tab.call("Fetch.disable")
    tab.click("Continue search")
    tab.see("Nothing found")
    assert "scanned 501 of 501" in tab.text
    tab.submit(text="needle")
    assert column(tab, VALUE, 1)[0].endswith("x needle")


def test_no_record_hides_another_or_becomes_markup(broker, client, visit):
    client.create_topic("t", timestamp_after_max_ms=2**63 - 1)
    markup = b"<img src=x onerror=alert(1)>"
    headers = [(b"h", b"1"), (markup, None), (b"h", b"2"), (b"\xff", b""), (b"h", b"1")]
    broker.kafka().produce("t", batch(
        {"value": b"\xff\x00AB", "timestamp": 2**62 + 1, "headers": headers},
        {"value": markup, "key": "\u202eab".encode(), "timestamp": -1}, attributes=1))
    tab = visit(broker, "/topics/t")
    assert column(tab, VALUE, 2) == [markup.decode(), "binary ff 00 41 42 ..AB"]
    assert column(tab, TIME, 2) == ["no time", f"{2**62 + 1} ms"]
    assert "U+202E" in column(tab, KEY, 2)[0]
    tab.go("/topics/t/0/0")
    tab.see("0000  ff 00 41 42")
    assert tab.run("all('.pairs > *').map(node => node.textContent)") == [
        "h", "1", markup.decode(), "null", "h", "2", "binary ff .", "empty", "h", "1"]
    assert tab.run("document.images.length") == 0


def test_a_text_with_signs_is_found_as_it_is_shown(broker, client, visit):
    client.create_topic("t")
    client.produce("t", "a\0\u202eb", "a␀‹U+202E›b")
    tab = visit(broker, "/topics/t")
    for row in tab.rows("Records", 2):
        tab.submit(text=row[VALUE])
        tab.wait(f"rows('Records').map(row => row[{OFFSET}]).join() === '{row[OFFSET]}'")


def test_null_and_empty_differ_and_a_key_goes_where_an_applications_would(broker, client, visit):
    client.create_topic("t", 50, partitioner="murmur2")
    home = client.produce("t", {"key": "ключ", "value": "null"})[0]["partition"]
    tab = visit(broker, "/topics/t")
    for count, fields in enumerate([{}, {"value_form": "null"},
                                    {"value": "aGk=", "value_form": "base64"}], 2):
        tab.click("Produce")
        tab.fill(key="ключ", **fields)
        tab.click("Send")
        tab.rows("Records", count)
    assert client.values("t", home) == ["null", "", None, "hi"]
    assert tab.run("all('td.main .badge').map(node => node.textContent)") == ["null", "empty"]


def test_a_record_is_repeated_as_it_was_by_the_page_and_by_its_curl_command(make_broker, visit):
    broker = make_broker("--auth", "required")
    admin = broker.admin()
    admin.create_topic("t")
    record = {"key": "it's", "value": "a\r\n$HOME é", "headers": {"__proto__": ["1", None]}}
    admin.produce("t", record)
    tab = visit(broker, "/topics/t/0/0", key=admin.key)
    tab.click("Produce again…")
    tab.see("Produce to t")
    command = tab.copied("Copy command")
    subprocess.run(["sh", "-c", command], check=True, capture_output=True,
                   env={"PATH": os.environ["PATH"], "ESK_KEY": admin.key})
    tab.click("Send")
    tab.rows("Records", 3)
    assert all(each | record == each for each in admin.consume("t")["records"])
    assert admin.key not in command + "".join(request["url"] for request in tab.requests)
    assert admin.key not in tab.run("JSON.stringify([localStorage, location, document.cookie])")


def record_response_sizes(tab):
    return tab.run("performance.getEntriesByType('resource')"
                   ".filter(each => each.name.includes('/t/records'))"
                   ".map(each => each.decodedBodySize)")


def test_only_the_start_of_8_mib_of_json_is_loaded(broker, client, visit, browser, tmp_path):
    value = json.dumps([{"measurement_number": n, "of": [n, 1.5]} for n in range(160_000)])
    client.create_topic("t")
    client.produce("t", value.ljust(8 << 20))
    tab = visit(broker, "/topics/t")
    tab.rows("Records", 1)
    tab.go("/topics/t/0/0")
    tab.wait("front().textContent.includes('The first 64 KiB of 8 MiB')")
    assert 64 << 10 < sum(record_response_sizes(tab)) < 128 << 10
    assert tab.run("document.querySelectorAll('*').length") < 2000
    browser.call("Browser.setDownloadBehavior", behavior="allow", downloadPath=str(tmp_path))
    tab.click("Download")
    while not any(each["state"] == "completed" for each in tab.events("Page.downloadProgress")):
        browser.read()
    assert (tmp_path / "t-0-0.bin").read_text() == value.ljust(8 << 20)


def count_reads(client):
    lines = client.get("/metrics").body.decode().splitlines()
    return sum(int(line.split()[1]) for line in lines if line.startswith("esker_storage_reads_"))


def test_a_million_gaps_open_with_few_reads_and_a_link_into_them_says_so(broker, client, visit):
    client.create_topic("t", cleanup_policy="compact", segment_bytes=4096)
    client.produce("t", {"key": "first", "value": "1"})
    body = json.dumps({"records": [{"key": "k", "value": "v"}] * 100_000})
    for _ in range(10):
        assert client.post("/topics/t/produce", body).status == 200
    client.produce("t", {"key": "last", "value": "1"})
    assert client.post("/admin/run-compaction").json["records_removed"] == 999_999
    tab = visit(broker, "/topics")
    tab.wait("named('t')")
    before = count_reads(client)
    tab.click("t")
    assert tab.rows("Records", 4)[2] == \
        ["partition 0: offsets 1–999999 removed, aborted or transaction markers"]
    assert len(record_response_sizes(tab)) == 1
    assert 0 < count_reads(client) - before < 60
    tab.go("/topics/t/0/12")
    tab.see("Offset 12 was removed")
    tab.click("The next is at 1000000.")
    tab.see("Copy value")
    tab.go("/topics/t/0/2000000")
    tab.see("not written yet")


def test_the_transaction_that_hides_records_is_named(broker, client, visit):
    client.create_topic("t")
    Producer(broker.kafka(), "earlier").run(False, "t", "aborted")
    assert Producer(broker.kafka(), "<billing>").send("t", "open") == Errors.NONE
    client.produce("t", "behind")
    tab = visit(broker, "/topics/t")
    tab.see("An open transaction hides the newest records: partition 0. Transaction <billing>")
    blocked = "cannot be read yet: an open transaction blocks consumers at offset 2."
    for offset, text in [(0, "belongs to an aborted transaction"), (1, "is the marker"),
                         (3, blocked)]:
        tab.go(f"/topics/t/0/{offset}")
        tab.see(f"Offset {offset} {text}")
    tab.see("Transaction <billing> has been open for")


def test_a_follow_keeps_the_last_thousand_pauses_and_outlives_a_restart(broker, client, visit):
    client.create_topic("t", 2)
    tab = visit(broker, "/topics/t")
    tab.click("Follow")
    tab.see("Live")
    client.produce("t", *({"value": str(n), "timestamp_ms": NOON + n} for n in range(1499)))
    tab.see("1,499 arrived")  # The partitions' records arrive in any order.
    client.produce("t", {"value": "1499", "timestamp_ms": NOON + 1499})
    tab.see("1,500 arrived · 500 dropped")
    assert tab.run("all('table')[0].ariaRowCount") == "1001"
    tab.click("Pause")
    client.produce("t", "/w==", encoding="base64")
    tab.see("Paused, 1 new")
    assert tab.run("rows('Records')[0][4]") == "1499"
    tab.click("Resume")
    tab.see("binary")
    broker.restart("--bind", broker.address)
    broker.client().produce("t", "after the restart")
    tab.see("after the restart")
    broker.client().produce("t", *[{"value": "v", "headers": {"h": [""] * 120}}] * 1000)
    tab.wait("/2,50[12] arrived/.test(front().innerText)")
    assert 500 < int(tab.run("all('table')[0].ariaRowCount")) < 800, "16 MiB come first"


def test_hidden_tabs_send_nothing_and_leave_their_connections_to_an_eleventh(broker, client, visit):
    client.create_topic("t")
    tabs = [visit(broker, "/", hurry=True)]
    tabs[0].see("Healthy")
    for _ in range(10):
        tabs.append(visit(broker, "/topics/t?follow=1"))
        tabs[-1].see("Live")
    last = visit(broker, "/topics", hurry=True)
    last.rows("Topics", 1)
    assert all(tab.run("document.hidden") for tab in tabs)
    sent = [len(tab.requests) for tab in tabs]
    client.produce("t", "meanwhile")
    last.wait(f"performance.getEntriesByName('{broker.url}/topics?totals=1').length > 8")
    assert [len(tab.requests) for tab in tabs] == sent
    tabs[1].call("Page.bringToFront")
    tabs[1].see("meanwhile")
