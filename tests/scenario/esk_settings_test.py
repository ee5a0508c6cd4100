# SPDX-License-Identifier: Apache-2.0
"""Which broker esk talks to, and which keys that broker gets to see."""
import http.server
import os
import socket
import subprocess
import threading

import pytest

from harness.broker import TIMEOUT_S, esk_binary


class Server:
    """Answers every request, and keeps the keys that came."""

    def __init__(self, status=200, location=None):
        self.keys = []
        outer = self

        class Handler(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                if self.path != "/healthz" or "Authorization" in self.headers:  # not a probe
                    outer.keys.append(self.headers["Authorization"])
                body = b'{"topics":[]}'
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                if location:
                    self.send_header("Location", location)
                self.end_headers()
                self.wfile.write(body)

            def log_message(self, *_):
                pass

        self.server = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Handler)
        self.url = f"http://127.0.0.1:{self.server.server_port}"
        threading.Thread(target=self.server.serve_forever, args=(0.01,),
                         daemon=True).start()

    def close(self):
        self.server.shutdown()
        self.server.server_close()


@pytest.fixture
def make_server():
    made = []

    def make(*arguments, **more):
        made.append(Server(*arguments, **more))
        return made[-1]

    yield make
    for server in made:
        server.close()


def run(*arguments, profiles="/dev/null", **variables):
    clean = {name: value for name, value in os.environ.items() if not name.startswith("ESK_")}
    return subprocess.run([esk_binary(), *arguments], capture_output=True, text=True,
                          stdin=subprocess.DEVNULL, timeout=TIMEOUT_S, check=False,
                          env={**clean, "ESK_PROFILES": str(profiles), **variables})


@pytest.mark.parametrize("option, named, environment", [
    (option, named, environment)
    for option in (False, True) for named in (False, True) for environment in (False, True)])
def test_the_nearest_server_is_asked_with_its_own_key(make_server, data_root, option, named,
                                                      environment):
    servers = {name: make_server() for name in ("option", "named", "environment", "default")}
    profiles = data_root / "profiles"
    profiles.write_text(f"[default]\nserver = {servers['default'].url}\nkey = of-default\n"
                        f"[far]\nserver = {servers['named'].url}\nkey = of-named\n")
    arguments = ["--server", servers["option"].url] if option else []
    arguments += ["--profile", "far"] if named else []
    variables = ({"ESK_SERVER": servers["environment"].url, "ESK_KEY": "of-environment"}
                 if environment else {})
    result = run("topic", "list", *arguments, profiles=profiles, **variables)
    assert result.returncode == 0, result
    asked = ("option" if option else "named" if named else
             "environment" if environment else "default")
    expected = {name: [] for name in servers}
    expected[asked] = [None if option else f"Bearer of-{asked}"]
    assert {name: server.keys for name, server in servers.items()} == expected


def test_a_key_goes_to_several_servers_only_if_it_is_meant_for_all(make_server):
    one, two, stranger = make_server(), make_server(), make_server()
    variables = {"ESK_SERVER": f"{one.url}, {two.url}", "ESK_KEY": "k"}
    keys = []
    for chosen in two.url, f"{two.url},{one.url}", f"{two.url},{stranger.url}":
        assert run("topic", "list", "--server", chosen, **variables).returncode == 0
        keys += [server.keys.pop() for server in (one, two, stranger) if server.keys]
    assert keys == ["Bearer k", "Bearer k", None]
    for wrong, cause in [(f"{one.url},", "is not a server address"),
                         (",".join(65 * [one.url]), "than 64"),
                         (f"{one.url},{two.url.replace('http', 'https')}", "all http or")]:
        assert cause in run("topic", "list", "--server", wrong).stderr
    assert one.keys == stranger.keys == []


def test_a_redirection_does_not_get_the_key(make_server):
    target = make_server()
    for status in (301, 307, 308):
        first = make_server(status, target.url + "/topics")
        result = run("topic", "list", "--server", first.url, "--key", "secret")
        assert result.returncode == 1 and f"the broker answered {status}" in result.stderr
        assert first.keys == ["Bearer secret"]
    assert target.keys == []


def test_a_key_that_was_not_sent_is_told_of(make_broker, data_root):
    broker = make_broker("--auth", "required")
    profiles = data_root / "profiles"
    profiles.write_text(f"[default]\nserver = http://127.0.0.1:1\nkey = {broker.bootstrap_key()}\n")
    result = run("topic", "list", "--server", broker.url, profiles=profiles)
    assert result.returncode == 1 and "for another server, so it was not sent" in result.stderr
    profiles.write_text(f"[default]\nserver = {broker.url}\nkey = \"{broker.bootstrap_key()}\"\n")
    assert run("topic", "list", "--server", broker.url, profiles=profiles).returncode == 0


@pytest.mark.parametrize("before, after", [
    (b"\xef\xbb\xbf[default]\n", b"\n"), (b"[Default]\r\n", b"\r\n"), (b"[ default ]\n", b"  \n"),
])
def test_a_profile_as_people_save_it_names_the_broker(broker, client, data_root, before, after):
    client.create_topic("orders")
    profiles = data_root / "profiles"
    profiles.write_bytes(before + b"server = " + broker.url.encode() + after)
    assert run("topic", "delete", "orders", profiles=profiles).stdout == "orders deleted\n"


def test_a_profile_that_is_not_understood_deletes_nothing(broker, client, data_root):
    client.create_topic("orders")
    profiles = data_root / "profiles"
    text = "[default]\r\nserver = http://127.0.0.1:1\r\n"
    for content, problem in [
            (text.encode("utf-16"), "line 1: UTF-16 is not taken; save it as UTF-8"),
            (text.encode("utf-16-le"), "line 1: UTF-16 is not taken; save it as UTF-8"),
            (text[11:].encode(), "line 1: no [SECTION] is above it"),
            (b"[default\n", "line 1: the closing ] is missing"),
            (b"[default]\nsevrer = x\n", "line 2: the valid settings are server,")]:
        profiles.write_bytes(content)
        result = run("topic", "delete", "orders", profiles=profiles, ESK_SERVER=broker.url)
        assert result.returncode == 2 and f"{profiles}, {problem}" in result.stderr, result
    result = run("topic", "delete", "orders", profiles=data_root, ESK_SERVER=broker.url)
    assert result.returncode == 2 and f"{data_root}: Is a directory" in result.stderr
    assert client.get("/topics/orders").status == 200


def test_another_binary_server_does_not_get_the_key(make_server, data_root):
    server = make_server()
    profiles = data_root / "profiles"
    profiles.write_text(f"[default]\nserver = {server.url}\nkey = of-default\n")
    with socket.create_server(("127.0.0.1", 0)) as listener:
        process = subprocess.Popen(
            [esk_binary(), "produce", "t", "-b", "--timeout", "2s"], stdin=subprocess.DEVNULL,
            stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL,
            env={**os.environ, "ESK_PROFILES": str(profiles),
                 "ESK_BINARY_SERVER": f"127.0.0.1:{listener.getsockname()[1]}"})
        connection, _ = listener.accept()
        with connection:
            hello = connection.recv(65536)
        assert hello.startswith(b"ES01") and b"of-default" not in hello
        process.kill()
        process.wait(TIMEOUT_S)
