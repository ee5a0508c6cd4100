# SPDX-License-Identifier: Apache-2.0
"""esk produce and the files that people have: what arrives, what is said, and how far it came."""
import json
import signal
import socket
import subprocess

import pytest

from harness.broker import TIMEOUT_S, esk_binary

CLEAN = "user-1:checkout\nuser-2:signup\n"
TOLD = ("is a Windows text file: the byte order mark and CR at line ends are removed; "
        "--raw keeps them\n")


def produce(broker, *arguments, stdin=b""):
    return subprocess.run([esk_binary(), "--server", broker.url, "produce", "t", *arguments],
                          input=stdin, capture_output=True, timeout=TIMEOUT_S, check=False)


def records(client):
    return [(record["key"], record["value"]) for record in client.consume("t")["records"]]


@pytest.fixture
def topic(client):
    client.create_topic("t")


@pytest.mark.parametrize("content, told", [
    (b"\xef\xbb\xbf" + CLEAN.encode(), 1),
    (CLEAN.replace("\n", "\r\n").encode(), 1),
    (b"\xef\xbb\xbf" + CLEAN.replace("\n", "\r\n").encode(), 1),
    (CLEAN.replace("\n", "\r\n").encode().removesuffix(b"\r\n"), 1),
    (CLEAN.replace("\n", "\r\n").encode() + b"\x1a", 1),
    (CLEAN.removesuffix("\n").encode(), 0),
], ids=["mark", "crlf", "mark-crlf", "no-last-end", "ctrl-z", "lf"])
def test_a_file_as_windows_saves_it_gives_the_same_records(broker, topic, client, data_root,
                                                           content, told):
    file = data_root / "events.txt"
    file.write_bytes(content)
    for arguments, stdin, name in [((str(file), str(file)), b"", str(file)),
                                   ((), content, "standard input")]:
        result = produce(broker, "-k:", *arguments, stdin=stdin)
        assert result.returncode == 0, result
        assert result.stderr.decode() == f"esk: {name} {TOLD}" * told
    assert records(client) == [("user-1", "checkout"), ("user-2", "signup")] * 3


def test_raw_keeps_every_byte(broker, topic, client):
    content = b"\xef\xbb\xbfa\r\nb\r\n"
    result = produce(broker, "--raw", stdin=content)
    assert (result.returncode, result.stderr) == (0, b"")
    assert records(client) == [(None, "\ufeffa\r"), (None, "b\r")]
    utf16 = "a\n".encode("utf-16")
    assert produce(broker, "--raw", stdin=utf16).returncode == 0


@pytest.mark.parametrize("encoding, name", [
    ("utf-16", "UTF-16"), ("utf-16-le", "UTF-16"), ("utf-16-be", "UTF-16"), ("utf-32", "UTF-32")])
def test_utf_16_is_refused_before_anything_is_sent(broker, topic, client, data_root, encoding,
                                                   name):
    good = data_root / "good.txt"
    good.write_text(CLEAN)
    bad = data_root / "bad.txt"
    bad.write_bytes(CLEAN.replace("\n", "\r\n").encode(encoding))
    result = produce(broker, str(good), str(bad))
    text = f"{bad} is {name}; save it as UTF-8, or use --raw to send its bytes"
    assert result.returncode == 1 and text in result.stderr.decode()
    result = produce(broker, stdin=bad.read_bytes())
    assert result.returncode == 1 and f"standard input is {name}".encode() in result.stderr
    result = produce(broker, str(good), str(data_root / "none"))
    assert result.returncode == 1 and b"No such file or directory; nothing was sent" in \
        result.stderr
    assert records(client) == []


def test_lines_that_end_in_cr_alone_are_not_one_record(broker, topic, client):
    result = produce(broker, stdin=b"a\rb\rc\r")
    assert result.returncode == 1 and b"its lines end in CR alone" in result.stderr
    assert records(client) == []


def test_what_is_not_utf_8_is_told_in_a_text(broker, topic, client):
    result = produce(broker, stdin="ok\r\nZürich\r\nKöln\r\n".encode("cp1252"))
    assert result.returncode == 0
    assert result.stderr.endswith(
        b"esk: standard input, line 2 is not UTF-8; such lines are sent unchanged\n"), result.stderr


@pytest.mark.parametrize("ends", ["\n", "\r\n"])
def test_empty_lines_do_not_end_an_import_with_keys(broker, topic, client, ends):
    content = ends.join(["a:1", "", "b:2", "  ", "c:3", "", ""])
    result = produce(broker, "-k:", stdin=content.encode())
    assert (result.returncode, result.stdout) == (0, b"3 records written\n")
    assert result.stderr.endswith(
        b"esk: 3 empty lines were skipped, the first is standard input, line 2\n")
    assert records(client) == [("a", "1"), ("b", "2"), ("c", "3")]


def test_lines_without_a_key_are_listed_and_the_others_sent(broker, topic, client):
    result = produce(broker, "-k:", "--batch", "1", "--json", stdin=b"a:1\nnone\nb:2\nnor here\n")
    assert result.returncode == 1
    summary = json.loads(result.stdout)
    assert (summary["records"], summary["lines_not_sent"]) == (2, 2)
    assert result.stderr.decode() == (
        "esk: standard input, line 2: no ':' between key and value; it was not sent\n"
        "esk: standard input, line 4: no ':' between key and value; it was not sent\n"
        "esk: 2 lines were not sent\n")
    assert records(client) == [("a", "1"), ("b", "2")]
    many = produce(broker, "-k:", stdin=b"none\n" * 1000)
    assert len(many.stderr.splitlines()) == 21
    assert many.stderr.endswith(b"esk: 1000 lines were not sent\n")


def start(url, *arguments):
    return subprocess.Popen([esk_binary(), "--server", url, "produce", "t", *arguments],
                            stdin=subprocess.PIPE, stdout=subprocess.PIPE, stderr=subprocess.PIPE)


@pytest.mark.parametrize("number", [signal.SIGINT, signal.SIGTERM])
def test_an_interrupted_import_says_how_far_it_came(broker, topic, client, number):
    process = start(broker.url, "-k:")
    process.stdin.write(b"a:1\n\nb:2\n")
    process.stdin.flush()
    written = 0
    while written < 2:
        written = client.consume("t", offset=written, wait_ms=30000)["next_offset"]
    process.send_signal(number)
    output, trouble = process.communicate(timeout=TIMEOUT_S)
    assert process.returncode == -number
    assert output == b"2 records written\n"
    assert (b"esk: interrupted: 2 records were written, up to line 3; nothing after that was "
            b"sent\n") in trouble


def test_a_second_interrupt_does_not_wait_for_the_answer():
    with socket.create_server(("127.0.0.1", 0)) as listener:
        process = start(f"http://127.0.0.1:{listener.getsockname()[1]}", "--retries", "0")
        process.stdin.write(b"a\nb\n")
        process.stdin.flush()
        connection, _ = listener.accept()
        with connection:
            received = b""
            while b'"b"' not in received:
                received += connection.recv(65536)
            process.send_signal(signal.SIGINT)
            process.send_signal(signal.SIGTERM)
            _, trouble = process.communicate(timeout=TIMEOUT_S)
    assert process.returncode in (-signal.SIGINT, -signal.SIGTERM)
    assert trouble == (b"esk: interrupted: 0 records were written; lines 1 to 2 may have been "
                       b"written or not\n")
