# SPDX-License-Identifier: Apache-2.0
"""Where esk's output goes: to a reader that has seen enough, and to a terminal."""
import http.server
import json
import os
import pty
import re
import shlex
import signal
import subprocess
import threading

import pytest

from harness.broker import TIMEOUT_S, esk_binary


@pytest.fixture
def broker(make_broker):
    return make_broker("--bind-binary", "127.0.0.1:0")


def shell(broker, line):
    """A command line in which $ESK is the tool, with the exit codes of a pipe's parts."""
    servers = f"--server {broker.url} --binary-server {broker.door('binary')}"
    line = line.replace("$ESK", f"{shlex.quote(esk_binary())} {servers}")
    return subprocess.run(["bash", "-c", f"{line}; echo ${{PIPESTATUS[@]}} >&2"],
                          capture_output=True, text=True, timeout=TIMEOUT_S, check=False,
                          stdin=subprocess.DEVNULL)


def offsets(broker, group):
    return json.loads(broker.esk("group", "offsets", group, "--json").stdout)["offsets"]


@pytest.mark.parametrize("command", [
    "consume t", "consume -f t", "consume -f -b t", "consume -b t", "consume --json t",
    "consume -f -g readers t", "topic tail -o start t",
    "topic config t", "topic describe t", "--help", "topic create --help", "raft list"])
def test_a_reader_that_goes_ends_it_quietly(broker, client, command):
    client.create_topic("t", partitions=2000 if command == "raft list" else 2)
    client.produce("t", *[{"value": f"{i} " + "x" * 100, "partition": i % 2}
                          for i in range(3000)])
    result = shell(broker, f"$ESK {command} | head -1")
    codes = result.stderr.split()
    # What was written before the reader went is no reason to end by a signal.
    assert codes == ["141", "0"] or (len(result.stdout) < 65536 and codes == ["0", "0"]), result
    assert len(result.stdout.splitlines()) == 1
    if command.startswith(("consume", "topic tail")):
        assert codes == ["141", "0"]


def test_a_reader_that_is_away_from_the_start(broker, client):
    client.create_topic("t")
    client.produce("t", "a")
    for command in ("topic list", "consume t", "consume -f t", "group list", "admin catalogue",
                    "schema list", "topic tail t", "--version", "kafka list"):
        result = subprocess.run(
            ["bash", "-c", f'exec "$1" --server {broker.url} {command} >"/dev/fd/$0"',
             str(end := closed_pipe()), esk_binary()], pass_fds=[end], capture_output=True,
            timeout=TIMEOUT_S, check=False)
        os.close(end)
        assert (result.returncode, result.stderr) == (-signal.SIGPIPE, b""), (command, result)


def closed_pipe():
    """The end to write to of a pipe that nobody reads."""
    reader, writer = os.pipe()
    kept = os.dup(writer)
    os.close(writer)
    os.close(reader)
    return kept


def test_output_does_not_go_where_a_closed_descriptor_was(broker, client):
    client.create_topic("t")
    client.produce("t", "a")
    for command in ("consume t", "consume -f t", "topic list", "consume -b t"):
        result = shell(broker, f"$ESK {command} >&-")
        assert result.stderr == "esk: write to standard output: Bad file descriptor\n1\n"
    result = shell(broker, "$ESK produce t <&-")
    assert result.stderr == "esk: standard input: Bad file descriptor\n1\n"
    assert shell(broker, "$ESK topic describe none 2>&-").stderr == "1\n"


@pytest.mark.parametrize("way", ["", "-b", "-f", "-fb", "--json"])
def test_a_group_has_what_head_printed_and_no_more(broker, client, way):
    client.create_topic("t")
    client.produce("t", *[str(i) for i in range(1000)])
    result = shell(broker, f"$ESK consume {way} -g team t | head -3")
    assert len(result.stdout.splitlines()) == 3
    assert result.stderr.split() == ["141", "0"]
    assert offsets(broker, "team") == {"t": {"0": 3}}
    rest = broker.esk("consume", "-g", "team", "t").stdout
    assert rest == "".join(f"{i}\n" for i in range(3, 1000))
    assert offsets(broker, "team") == {"t": {"0": 1000}}


def test_a_loop_that_ends_half_way_has_committed_what_it_read(broker, client):
    client.create_topic("t")
    client.produce("t", *[str(i) + "x" * 5000 for i in range(100)])
    result = shell(broker, "$ESK consume -g team t | "
                           "while read -r line; do echo ${#line}; "
                           "[[ $line == 7x* ]] && break; done")
    assert len(result.stdout.splitlines()) == 8
    assert offsets(broker, "team") == {"t": {"0": 8}}


@pytest.mark.slow
def test_a_reader_that_waits_for_the_end_gets_all(broker, client):
    client.create_topic("t")
    client.produce("t", *[str(i) for i in range(2000)])
    process = subprocess.Popen([esk_binary(), "--server", broker.url, "consume", "-g", "team",
                                "t"], stdout=subprocess.PIPE)
    assert process.wait(TIMEOUT_S) == 0
    assert process.stdout.read() == b"".join(b"%d\n" % i for i in range(2000))
    process.stdout.close()
    assert offsets(broker, "team") == {"t": {"0": 2000}}


def test_an_interrupt_commits_what_was_printed(broker, client):
    client.create_topic("t")
    client.produce("t", "a", "b", "c")
    process = subprocess.Popen([esk_binary(), "--server", broker.url, "consume", "-f", "-g",
                                "team", "t"], stdout=subprocess.PIPE, bufsize=0)
    assert process.stdout.read(2) == b"a\n"
    assert process.stdout.read(1) == b"b"  # and not its line end
    process.send_signal(signal.SIGINT)
    assert process.wait(TIMEOUT_S) == -signal.SIGINT
    process.stdout.close()
    assert offsets(broker, "team") == {"t": {"0": 1}}


def on_terminal(*arguments):
    """Output and trouble of esk with a terminal for both."""
    main, end = pty.openpty()
    process = subprocess.Popen([esk_binary(), *arguments], stdin=subprocess.DEVNULL, stdout=end,
                               stderr=end, env={**os.environ, "ESK_PROFILES": "/dev/null",
                                                "NO_COLOR": "1"})
    os.close(end)
    output = b""
    try:
        while part := os.read(main, 65536):
            output += part
    except OSError:  # the last user of the other end has gone
        pass
    os.close(main)
    text = output.replace(b"\r\n", b"\n").decode()
    return process.wait(TIMEOUT_S), re.sub(r"^\S+ 0/0  ", "", text)  # a record's time and place


HOSTILE = "\x1b]0;title\x07\x1b[2Jred\u009b31m\u202egpj.exe\r\ttab"
SHOWN = "\\u001b]0;title\\u0007\\u001b[2Jred\\u009b31m\\u202egpj.exe\\u000d\ttab"


@pytest.mark.parametrize("options", [[], ["-b"], ["-f", "-n1"], ["--json"], ["-e", "raw"]])
def test_records_do_not_steer_a_terminal(broker, client, options):
    client.create_topic("t")
    client.produce("t", {"key": HOSTILE, "value": HOSTILE})
    command = ["--server", broker.url, "--binary-server", broker.door("binary"), "consume", "t",
               *([] if options == ["--json"] else ["-k", "="]), *options]
    code, output = on_terminal(*command)
    assert code == 0
    if options == ["--json"]:
        record = json.loads(output)
        assert (record["key"], record["value"]) == (HOSTILE, HOSTILE)
        assert output.isprintable() or output.rstrip("\n").isprintable()
    else:
        assert output.removeprefix("\r1 records\r\x1b[K") == f"{SHOWN}={SHOWN}\n"
        piped = subprocess.run([esk_binary(), *command], capture_output=True, check=True)
        assert piped.stdout.decode() == f"{HOSTILE}={HOSTILE}\n"


def test_a_tail_does_not_either(broker, client):
    client.create_topic("t")
    client.produce("t", HOSTILE)
    assert on_terminal("--server", broker.url, "topic", "tail", "t", "-o", "start", "-n1") == \
        (0, f"{SHOWN}\n")


def test_names_and_errors_of_a_server_do_not_either():
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self):
            is_good = self.path == "/topics?totals=1"
            body = json.dumps({"topics": [{"name": HOSTILE, "partitions": 1}]} if is_good else
                              {"error": HOSTILE}, ensure_ascii=False).encode()
            self.send_response(200 if is_good else 400)
            self.send_header("Content-Length", str(len(body)))
            self.end_headers()
            self.wfile.write(body)

        def log_message(self, *_):
            pass

    server = http.server.HTTPServer(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, args=(0.01,), daemon=True).start()
    url = f"http://127.0.0.1:{server.server_port}"
    _, output = on_terminal("--server", url, "topic", "list")
    assert SHOWN.replace("\t", "\\u0009") + "           1      -\n" in output
    _, output = on_terminal("--server", url, "group", "list")
    assert output == "esk: the broker answered 400: " + SHOWN.replace("\t", "\\u0009") + "\n"
    piped = subprocess.run([esk_binary(), "--server", url, "group", "list"], capture_output=True,
                           check=False)
    assert piped.stderr.decode() == f"esk: the broker answered 400: {HOSTILE}\n"
    server.shutdown()
    server.server_close()


def test_every_command_prints_a_warning_of_the_broker_once(broker):
    acl = "--allow-principal", "User:ann", "--topic", "t"
    for words in (["acl", "add", *acl], ["acl", "check", "ann", "read", "topic:t"], ["acl", "list"],
                  ["acl", "remove", *acl], ["queue", "create", "q", "t", "--worker", "ann"]):
        for form in [], ["--json"]:
            result = broker.esk(*words, *form, check=False)
            assert result.stderr.count("esk: warning: ACLs are not enforced") == 1, result
