# SPDX-License-Identifier: Apache-2.0
"""The wire reference in Chromium: its bytes decode as its own trees, and its search finds names."""
import html
import json
import re
import subprocess

import pytest

from harness.broker import esk_binary
from harness.browser import Tab

pytest_plugins = ["console_fixtures"]

# The name, type and value in each row of a section's tree.
TREE = """const treeOf = section => [...section.querySelectorAll('table.tree tbody tr')]
  .map(row => [...row.cells].slice(0, 3).map(cell => cell.textContent).join(' '));"""
# Puts a page's examples into this page, selects the bytes of each, and lets the script copy them.
COPY_ALL = """(async () => {
  const page = new DOMParser().parseFromString(await (await fetch(%s)).text(), 'text/html');
  return [...page.querySelectorAll('details.version')].map(section => {
    document.querySelector('main').replaceChildren(section);
    getSelection().selectAllChildren(section.querySelector('table.bytes tbody'));
    const clipboardData = new DataTransfer();
    document.dispatchEvent(new ClipboardEvent('copy', {clipboardData}));
    return [clipboardData.getData('text/plain'), treeOf(section)];
  });
})()"""
SEARCH = """const search = text => {
  const form = document.getElementById('search');
  form.q.value = text;
  form.dispatchEvent(new Event('input'));
  return [...document.querySelectorAll('main [data-find]:not([hidden]) a')]
    .map(link => link.getAttribute('href'));
};"""


@pytest.fixture
def atlas(browser, broker):
    """A tab on the index."""
    tab = Tab(browser, broker.url + "/kafka/", TREE + SEARCH)
    yield tab
    assert not tab.close()


def open_page(tab, name):
    tab.load("Page.navigate", url=tab.run(f"new URL({json.dumps(name)}, location).href"))


def pages(client):
    index = client.get("/kafka/").body.decode()
    return [*re.findall(r'<td><a href="([\w.]+)"', index), "RecordBatch.html"]


def words(lines):
    return [line.split() for line in lines]


def decoded(tree):
    return words(re.sub(r"\[0x\w+, \d+B].*", "", line) for line in tree.splitlines())


def drag(tab, first, last):
    """Selects from the left edge of one element to the right edge of another."""
    tab.run(f"{first}.scrollIntoView({{block: 'center'}})")
    start, end = (tab.run(f"{node}.getBoundingClientRect().toJSON()") for node in (first, last))
    for kind, x, box in [("mousePressed", start["left"] + 2, start),
                         ("mouseMoved", start["right"] - 2, start),
                         ("mouseMoved", end["right"] - 2, end),
                         ("mouseReleased", end["right"] - 2, end)]:
        tab.call("Input.dispatchMouseEvent", type=kind, button="left", buttons=1, clickCount=1,
                 x=x, y=box["y"] + box["height"] / 2)
    tab.call("Input.dispatchKeyEvent", type="keyDown", commands=["copy"])


def paste_into_decoder(tab):
    open_page(tab, "decode.html")
    tab.run("document.getElementById('bytes').focus()")
    tab.call("Input.dispatchKeyEvent", type="keyDown", commands=["paste"])
    tab.click("Decode")
    tab.wait("document.getElementById('result').firstChild")
    assert tab.run("all('#result p').map(node => node.textContent)") == []
    return decoded(tab.run("all('#result pre')[0].textContent"))


@pytest.mark.parametrize(("page", "section"), [
    ("AllocateProducerIds.html", "[name=request]"), ("AllocateProducerIds.html", "[name=response]"),
    ("Heartbeat.html", "[name=response]"), ("Fetch.html", "[name=request]"),
    ("RecordBatch.html", "")])
def test_dragged_and_copied_bytes_decode_as_the_page_s_tree(atlas, page, section):
    shown = f"details{section}[open]"
    open_page(atlas, page)
    tree = words(atlas.run(f"treeOf(all('{shown}')[0])"))
    drag(atlas, *(f"all('{shown} .bytes tbody td').at({at})" for at in (0, -1)))
    assert paste_into_decoder(atlas) == tree
    open_page(atlas, page)
    drag(atlas, *[f"all('{shown} .bytes tbody td')[3]"] * 2)  # The clipboard gets another text.
    atlas.run(f"all('{shown} button')[0].focus()")
    atlas.press("Enter")
    atlas.see("Copied")
    assert paste_into_decoder(atlas) == tree


def test_the_copy_of_every_version_of_every_message_decodes_as_its_tree(atlas, client):
    count = 0
    for page in pages(client):
        for text, tree in atlas.run(COPY_ALL % json.dumps(page)):
            answer = client.post("/kafka/decode", {"hex": text}).json
            [message] = answer["messages"]
            assert (answer["notes"], message["error"]) == ([], None), text
            assert decoded(message["tree"]) == words(tree), text
            count += 1
    assert count > 500


def test_esk_decodes_a_copy_and_a_dump_that_is_selected_from_its_first_byte(atlas):
    def esk(*arguments, text=None):
        return subprocess.run([esk_binary(), "kafka", *arguments], input=text, text=True,
                              capture_output=True, check=True).stdout

    for text, tree in atlas.run(COPY_ALL % json.dumps("AllocateProducerIds.html")):
        assert decoded(esk("decode", text=text))[2:2 + len(tree)] == words(tree)
    command = ["show", "AllocateProducerIds", "--request"]
    shown = esk(*command)
    selected = shown[shown.index("\n0000  ") + 7:shown.index("object tree")]
    assert esk("decode", text=selected) == esk("decode", text=esk(*command, "--hex"))


def test_the_search_finds_every_name_that_a_page_shows(atlas, client):
    places = {}
    for page in pages(client):
        source = client.get("/kafka/" + page).body.decode()
        text = html.unescape(re.sub(r"</?a\b[^>]*>", "", source))
        for pattern in (r"\+-- ([A-Za-z]\w*)", r'"(?:name|type)": *"(?:\[])?(\w+)"',
                        r"<summary>(\w+ v\d+)"):
            for name in re.findall(pattern, text):
                places.setdefault(name, set()).add(page)
    for name in re.findall(r'<tr id="(\w+)"', client.get("/kafka/errors.html").body.decode()):
        places.setdefault(name, set()).add("errors.html")
    assert len(places) > 1000
    names = sorted(places)
    for at in range(0, len(names), 200):
        some = names[at:at + 200]
        for name, found in zip(some, atlas.run(f"{json.dumps(some)}.map(search)"), strict=True):
            assert places[name] <= set(found), name
    assert atlas.run("search('AllocateProducerIdsRequest')") == ["AllocateProducerIds.html"]
    assert "Fetch.html" not in atlas.run("search('produce')")
    assert atlas.run("search('producer_id_sta')") == ["AllocateProducerIds.html"]
    atlas.see("AllocateProducerIds has ProducerIdStart")
