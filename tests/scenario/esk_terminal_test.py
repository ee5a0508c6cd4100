# SPDX-License-Identifier: Apache-2.0
"""esk for a person: colours, sizes, questions, progress, help, completion, and a broker's state."""
import contextlib
import json
import os
import pathlib
import pty
import re
import shutil
import subprocess
import termios

import pytest

from harness.broker import TIMEOUT_S, esk_binary


def on_terminal(broker, *arguments, typed=b"", columns=100, **variables):
    main, end = pty.openpty()
    termios.tcsetwinsize(end, (24, columns))
    environment = {"TERM": "xterm", "TZ": "CET-1", "ESK_SERVER": broker.url, **variables}
    process = subprocess.Popen([esk_binary(), *arguments], stdin=end, stdout=end, stderr=end,
                               env=environment)
    os.write(main, typed)
    os.close(end)
    output = b""
    with contextlib.suppress(OSError):  # the other end is closed
        while part := os.read(main, 65536):
            output += part
    os.close(main)
    process.wait(TIMEOUT_S)
    return output.decode().replace("\r\n", "\n")


@pytest.fixture(autouse=True)
def topic(client):
    client.create_topic("orders", partitions=2)
    client.produce("orders", {"value": "\x1b[31m", "partition": 1, "timestamp_ms": 1798095600007})
    client.post("/groups/crew/commit", {"topic": "orders", "partition": 1, "offset": 1})


def test_an_erasure_shows_the_progress_of_its_search(broker, client):
    client.create_topic("people", 2, cleanup_policy="compact")
    client.produce("people", *({"key": "ann", "value": "v", "partition": n % 2} for n in range(4)))
    shown = on_terminal(broker, "topic", "erase", "people", "ann", "--dry-run", NO_COLOR="1")
    assert shown.startswith("\r50%, 2 records, ") and "\r\x1b[KKEY" in shown


def test_a_line_has_time_and_offset_and_only_our_colours(broker):
    place, value = "2026-12-24T08:00:00.007 1/0  ", "\\u001b[31m\n"
    assert on_terminal(broker, "consume", "orders") == f"\x1b[2m{place}\x1b[0m{value}"
    assert on_terminal(broker, "consume", "none").startswith("\x1b[31mesk: \x1b[0m")
    for variables in ({"NO_COLOR": "1"}, {"TERM": "dumb"}):
        assert on_terminal(broker, "consume", "orders", **variables) == place + value
        assert on_terminal(broker, "consume", "none", **variables).startswith("esk: ")


def test_sizes_are_rounded_for_people_only(broker):
    assert "1610612736" in broker.esk("topic", "config", "orders", "retention_bytes=1.5g").stdout
    assert re.search(r" \d+ B .*retention_bytes +1.5 GiB\n",
                     on_terminal(broker, "topic", "describe", "orders"), re.DOTALL)


@pytest.mark.parametrize("typed, options, offset",
                         [(b"\n", [], 1), (b"Yes\n", [], 0), (b"", ["-y"], 0)])
def test_a_reset_asks(broker, client, typed, options, offset):
    output = on_terminal(broker, "admin", "reset-offsets", "orders", *options, typed=typed)
    assert ("[y/N]" in output) == bool(typed)
    assert client.get("/groups/crew/offsets").json["offsets"] == {"orders": {"1": offset}}


def test_progress_has_per_cent_rate_and_time_left(broker, data_root):
    for command in (["export", "orders"], ["import", "copy"]):
        assert re.match(r"\r100%, 1 records, [\d.]+ \w*B/s, 0s left\x1b\[K\r\x1b\[K1 record ",
                        on_terminal(broker, "topic", *command, data_root / "file"))


@pytest.mark.parametrize("columns", [50, 80])
def test_help_fits_the_width(broker, columns):
    for words in ([], ["topic"], ["consume"], ["produce"], ["key", "create"]):
        lines = on_terminal(broker, "help", *words, columns=columns).splitlines()
        assert columns - 12 < max(map(len, lines)) <= columns, words


COMPLETE = {
    "bash": '. "$SHARE/bash-completion/completions/esk"; COMP_LINE=$LINE; COMP_POINT=${#LINE}; '
            'read -a COMP_WORDS <<<"${LINE//:/ : }"; [[ $LINE == *" " ]] && COMP_WORDS+=(""); '
            'COMP_CWORD=$((${#COMP_WORDS[@]} - 1)); _esk; '
            'eval printf "%s\\\\\\\\n" "${COMPREPLY[@]}"',
    "zsh": 'compdef() { : }; compadd() { shift; print -l -- $@ }; . $SHARE/zsh/site-functions/_esk;'
           'words=("${(@s: :)LINE}"); CURRENT=$#words; _esk',
    "fish": 'source $SHARE/fish/vendor_completions.d/esk.fish; complete -C $LINE',
}


@pytest.mark.parametrize("shell", COMPLETE)
def test_shells_complete_names(broker, client, shell, tmp_path):
    if shutil.which(shell) is None:
        pytest.skip(f"no {shell} here")
    client.post("/groups/a%20$(b)/commit", {"topic": "orders", "partition": 0, "offset": 0})
    share = pathlib.Path(esk_binary()).parent / "generated" / "share"
    groups = {"crew", "a $(b)"}
    for line, names in {"consume or": {"orders"}, "topic delete x ": {"orders"},
                        "consume orders -g ": groups, "group offsets ": groups,
                        "produce orders --partition ": {"0", "1"},
                        "group commit crew orders ": {"0", "1"}}.items():
        result = subprocess.run(
            [shell, "-c", COMPLETE[shell]], capture_output=True, text=True, check=True,
            cwd=tmp_path, env={"PATH": f"{os.path.dirname(esk_binary())}:{os.environ['PATH']}",
                               "HOME": tmp_path, "SHARE": share,
                               "LINE": f"esk --server {broker.url} {line}"})
        assert {row.split("\t")[0] for row in result.stdout.splitlines()} == names, (line, result)


def test_ping(broker):
    assert re.fullmatch(rf"{broker.address} answered in [\d.]+ ms\n", broker.esk("ping").stdout)
    lines = broker.esk("ping", "--json", "-c2").stdout.splitlines()
    assert [json.loads(line)["round_trip_ms"] > 0 for line in lines] == [True, True]
    broker.stop()
    assert broker.esk("ping", check=False).returncode == 1


def test_status_and_version(broker):
    text = broker.esk("status").stdout
    assert re.search(r"(?s)produces +accepted\ntopics +1\npartitions +2\n.*disk +\d+% full, .* free"
                     r".*records .*journal +[1-9].*reuse pool ", text) and "\x1b" not in text
    version = json.loads(broker.esk("status", "--json").stdout)["version"]
    assert broker.esk("version").stdout == f"esk {version}\nesker {version} at {broker.address}\n"
    broker.restart("--auth", "required")
    key = broker.admin().post("/admin/keys", {
        "name": "r", "acls": [{"action": "read", "topic_prefix": "*"}]}).json["secret"]
    assert "Use an admin key" in broker.esk("status", "--key", key).stdout
    broker.stop()
    assert json.loads(broker.esk("version", "--json").stdout) == {"esk": version, "esker": None}
