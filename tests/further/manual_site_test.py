# SPDX-License-Identifier: Apache-2.0
"""The site of `./do docs`, opened from its files in Chromium."""
import importlib
import pathlib
import subprocess

import pytest

from harness.broker import ROOT
from harness.browser import Browser, Tab
from harness.registries import required

BACKGROUND = "getComputedStyle(document.body).backgroundColor.match(/\\d+/)[0]"


@pytest.fixture(scope="module")
def manual_site():
    subprocess.run([ROOT / "do", "setup", "docs"], check=True)
    with pytest.MonkeyPatch.context() as patch:
        patch.syspath_prepend(ROOT / "tools")
        return importlib.import_module("manual_site")


@pytest.fixture(scope="module")
def site(manual_site, tmp_path_factory):
    folder = tmp_path_factory.mktemp("site")
    assert manual_site.build(ROOT, folder)
    return folder


@pytest.fixture
def tab(site, tmp_path):
    required("chromium")
    browser = Browser("chromium", tmp_path)
    tab = Tab(browser, (site / "index.html").as_uri())
    yield tab
    assert [each["url"] for each in tab.requests
            if not each["url"].startswith(("file:", "data:"))] == []
    browser.close()


def test_the_search_finds_a_page_without_a_network(tab, site):
    tab.submit(q="rehearsal")
    tab.arrive(str(site / "search.html"))
    tab.wait("all('ul.search a').some(link => link.href.includes('guides/backup.html'))")


def test_the_search_for_an_option_finds_only_the_pages_that_name_it(tab, site):
    option = "--max-transaction-timeout"
    tab.submit(q=option)
    tab.arrive(str(site / "search.html"))
    tab.wait("document.querySelector('.search-summary')?.textContent.includes('finished')")
    links = tab.run("all('ul.search a').map(link => link.getAttribute('href'))")
    assert "docs/guides/frameworks.html" in links
    assert all(option in (site / link).read_text() for link in links)


def test_every_page_fits_a_phone_and_shows_its_pictures(tab, site):
    tab.look(phone=True)
    pages = sorted(site.glob("docs/**/*.html"))
    assert len(pages) == len(list(ROOT.glob("docs/**/*.md")))
    too_wide, picture_count = [], 0
    for page in pages:
        tab.load("Page.navigate", url=page.as_uri())
        if tab.run("document.documentElement.scrollWidth") > 390:
            too_wide.append(page.name)
        assert tab.run("[...document.images].every(image => image.naturalWidth > 0)"), page
        picture_count += tab.run("document.images.length")
    assert too_wide == [] and picture_count >= len(list(ROOT.glob("docs/diagrams/*.dot")))


def test_the_site_follows_the_systems_dark_scheme(tab):
    assert int(tab.run(BACKGROUND)) > 200
    tab.look("dark")
    tab.wait(f"{BACKGROUND} < 60")


@pytest.mark.parametrize("target", ["a.md#here", "a.md#gone", "gone.md", "gone.c"])
def test_a_broken_link_fails_the_build(manual_site, tmp_path, target):
    files = {"VERSION": "1", "README.md": f"# Top\n[link](docs/{target})",
             "docs/README.md": "# Index\n## All\n[A](a.md)", "docs/a.md": "# A\n## Here"}
    for name, text in files.items():
        path = pathlib.Path(tmp_path, "tree", name)
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text)
    assert manual_site.build(tmp_path / "tree", tmp_path / "site") == (target == "a.md#here")
