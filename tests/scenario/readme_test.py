# SPDX-License-Identifier: Apache-2.0
"""The sessions of README.md and the tutorial work word for word, and the manual's links hold."""
import os
import pathlib
import re
import subprocess
import sys

import pytest

from harness.broker import TIMEOUT_S, esk_binary
from harness.guides import all_steps, console_blocks, steps_of
from harness.registries import required
from harness.stock_host import has_stock_hosts

ROOT = pathlib.Path(__file__).resolve().parents[2]


def without_time(text):
    return re.sub(r'"timestamp_ms":\d+', '"timestamp_ms":0', text)


@pytest.fixture
def reader(request, make_broker):
    """A broker, and a function that runs a command of the manual. Where namespaces are allowed, the
    broker has its default addresses on a host with Debian's /etc/hosts."""
    if has_stock_hosts():
        host = request.getfixturevalue("stock_host")
        return host.broker(), host.shell
    broker = make_broker()

    def shell(command):
        command = command.replace("localhost:9000", broker.address)
        return subprocess.run(
            ["sh", "-c", re.sub(r"\S+:9092\b", broker.door("kafka"), command)],
            env={**os.environ, "ESK_SERVER": broker.url,
                 "PATH": f"{os.path.dirname(esk_binary())}:{os.environ['PATH']}"},
            capture_output=True, text=True, timeout=60, check=False)

    return broker, shell


def follow(shell, steps):
    assert steps
    for command, expected in steps:
        if "kcat" in command:
            required("kcat")
        result = shell(command)
        assert result.returncode == 0, result
        assert without_time(result.stdout.strip()) == without_time(expected), command


def test_the_first_session_answers_as_the_manual_says(reader):
    page = (ROOT / "docs/reference/http-api.md").read_text(encoding="utf-8")
    steps = steps_of(console_blocks(page)[0])
    assert len(steps) == 5
    follow(reader[1], steps)


def run_job(shell, page, folder, line_count):
    """Runs the page's Python program until it has printed that many lines, and returns them."""
    (program,) = re.findall(r"(?s)```python\n(.*?)```", page)
    (folder / "job.py").write_text(program)
    os.mkfifo(folder / "output")
    result = shell(f"cd {folder}; PYTHONPATH={ROOT}/clients/python {sys.executable} -Bu job.py "
                   f">output 2>errors & timeout {TIMEOUT_S / 2} head -{line_count} output; kill $!")
    assert result.returncode == 0, (folder / "errors").read_text()
    return result.stdout.splitlines()


def test_the_readme_s_first_record_and_job_arrive(reader, tmp_path):
    page = (ROOT / "README.md").read_text(encoding="utf-8")
    follow(reader[1], all_steps(page))
    assert run_job(reader[1], page, tmp_path, 1) == ["mail to ann@example.com"]


def test_the_tutorial_prints_what_it_shows(reader, tmp_path):
    broker, shell = reader
    page = (ROOT / "docs/guides/tutorial.md").read_text(encoding="utf-8")
    before, after = page.split("`kill -9`")
    follow(shell, all_steps(before))
    broker.kill9()
    broker.start(ready=False).wait_for_event("ready")
    follow(shell, all_steps(after))
    assert run_job(shell, page, tmp_path, 2) == re.findall(r"`(attempt \d for \w+)`", page)


PAGES = [*sorted(ROOT.glob("*.md")), *sorted(ROOT.glob("docs/**/*.md")),
         *sorted(ROOT.glob("tests/*/README.md")), ROOT / "src/README.md",
         *sorted(ROOT.glob("bench/**/README.md")), ROOT / "console/README.md"]


def prose(page):
    """The text of a page without its fenced code blocks."""
    return re.sub(r"(?ms)^ *```.*?^ *```", "", page.read_text(encoding="utf-8"))


def links(page):
    """[(file, anchor)] for each relative link of a page. The anchor may be empty. The pages use no
    titles or references in links, so these count as files that do not exist."""
    forms = r"\]\(([^)]+)\)", r"\]\[([^]]+)\]", r"^\[.+\]: (\S+)", r' (?:href|src)="([^"]+)'
    found = re.finditer("|".join(forms), re.sub(r"`[^`\n]*`", "", prose(page)), re.MULTILINE)
    targets = [each[each.lastindex].partition("#") for each in found
               if "://" not in each[each.lastindex]]
    return [((page.parent / file).resolve() if file else page, anchor)
            for file, _, anchor in targets]


def anchors(page):
    """The anchors that GitHub generates for the headings of a page."""
    found = set()
    for heading in re.findall(r"^#+ (.*)", prose(page), re.MULTILINE):
        text = re.sub(r"\]\([^)]*\)", "", heading).strip().lower()
        name = anchor = re.sub(r"[^\w\- ]", "", text).replace(" ", "-")
        repeats = 0
        while anchor in found:
            repeats += 1
            anchor = f"{name}-{repeats}"
        found.add(anchor)
    return found


def broken_links(page):
    return [f"{file.name}#{anchor}" if anchor else file.name for file, anchor in links(page)
            if not file.exists() or (anchor and anchor not in anchors(file))]


@pytest.mark.parametrize("page", PAGES, ids=lambda page: str(page.relative_to(ROOT)))
def test_links_of_the_pages_lead_somewhere(page):
    assert broken_links(page) == []


def test_a_missing_file_or_anchor_is_found(tmp_path):
    page = tmp_path / "a.md"
    page.write_text("# `GET /a`: it's here\n## Twice\n## Twice\n```\n# comment\n```\n"
                    "[](#get-a-its-here) [](a.md#twice-1) [](a.md#twice-2)\n"
                    "[](#comment) [](b.md)\n")
    assert broken_links(page) == ["a.md#twice-2", "a.md#comment", "b.md"]


@pytest.mark.parametrize("text", ['<img src="b.png">', '<a href="b.md">', "[a][b]", "[a](b c.md)",
                                  '[a](a "title")', "[a]: b"])
def test_a_broken_link_of_another_form_is_found(tmp_path, text):
    (tmp_path / "a.md").write_text(text)
    assert len(broken_links(tmp_path / "a.md")) == 1


def test_the_index_lists_every_page():
    index = ROOT / "docs/README.md"
    unlisted = set(ROOT.glob("docs/**/*.md")) - {file for file, _ in links(index)} - {index}
    assert unlisted == set()


def test_the_pages_that_the_sources_name_exist():
    patterns = ["src/**/*.[ch]", "definitions/*.toml", "console/*.js", "monitoring/*.*",
                "packaging/**/*.yaml"]
    named = {found for pattern in patterns for file in ROOT.glob(pattern) for found in
             re.findall(r"(docs/[\w/-]+\.md)(?:#([\w-]+))?", file.read_text(encoding="utf-8"))}
    assert named
    assert [(path, anchor) for path, anchor in named if not (ROOT / path).is_file()
            or (anchor and anchor not in anchors(ROOT / path))] == []
