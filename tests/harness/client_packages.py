# SPDX-License-Identifier: Apache-2.0
"""Programs that use the Python or the TypeScript package, and a proxy that makes requests fail.

A program takes commands as lines of JSON, and runs them concurrently. The handler of its workers
and members reports the events `start` and `end`, and does what the field `does` of a value says:
`wait` for the command `finish` with its `name`, `fail` or `postpone` once, or `reject`.
"""
import contextlib
import dataclasses
import http.client
import http.server
import itertools
import json
import os
import re
import subprocess
import sys
import threading

from harness.broker import ROOT
from harness.registries import required
from harness.waiting import TIMEOUT_S, until

DRIVERS = ROOT / "tests/harness/client_drivers"


def environment(**more):
    kept = {name: value for name, value in os.environ.items()
            if not name.lower().endswith("_proxy") and name not in ("ESK_KEY", "ESK_SERVER")}
    return kept | {"PYTHONPATH": str(ROOT / "clients/python")} | more


def link_typescript_package(folder):
    """Lets programs in the folder import the package's sources, which need no build."""
    (package := folder / "node_modules/esker-client").mkdir(parents=True)
    (package / "package.json").write_text('{"type": "module", "exports": "./index.js"}')
    source = ROOT / "clients/typescript/src/index.ts"
    (package / "index.js").write_text(f'export * from "{source.as_uri()}";')


def examples_of(guide, language):
    text = (ROOT / "docs/guides" / guide).read_text(encoding="utf-8")
    return re.findall(rf"(?s)```{language}\n(.*?)```", text)


class Program:
    def __init__(self, language, servers, client_options, producer_options):
        command = ([sys.executable, "-B", DRIVERS / "driver.py"] if language == "python"
                   else [required("node"), DRIVERS / "driver.mjs"])
        self.process = subprocess.Popen(
            [*command, json.dumps([servers, client_options, producer_options])], text=True,
            stdin=subprocess.PIPE, stdout=subprocess.PIPE, env=environment())
        self.lines, self.replies, self.numbers = [], {}, itertools.count()
        self.reader = threading.Thread(target=self.read, daemon=True)
        self.reader.start()

    def read(self):
        for line in self.process.stdout:
            with contextlib.suppress(ValueError):  # A kill may cut the last line.
                self.lines.append(said := json.loads(line))
                self.replies[said.get("id")] = said

    def begin(self, name, *given, **options):
        number = next(self.numbers)
        print(json.dumps([number, name, given, options]), file=self.process.stdin, flush=True)
        return number

    def wait(self, condition):
        def holds():
            is_alive = self.reader.is_alive()
            result = condition()
            assert result or is_alive, self.lines[-20:]
            return result
        return until(holds, lambda: self.lines[-20:])

    def result(self, number):
        reply = self.wait(lambda: self.replies.get(number))
        assert "error" not in reply, reply
        return reply["result"]

    def error(self, number):
        reply = self.wait(lambda: self.replies.get(number))
        assert "error" in reply, reply
        return reply["error"]

    def run(self, name, *given, **options):
        return self.result(self.begin(name, *given, **options))

    def events(self, kind, at_least=0):
        def found():
            return [line for line in list(self.lines) if line.get("event") == kind]
        self.wait(lambda: len(found()) >= at_least)
        return found()

    def values(self, kind, at_least=0):
        return [event["value"] for event in self.events(kind, at_least)]

    def wait_for_log(self, text):
        self.wait(lambda: any(text in line["text"] for line in self.events("log")))

    def wait_for_exit(self):
        """A timer or a request that is left over would keep the program running."""
        self.process.stdin.close()
        assert self.process.wait(TIMEOUT_S) == 0

    def kill(self):
        self.process.kill()
        self.process.wait()
        self.reader.join()
        self.process.stdin.close()
        self.process.stdout.close()


@dataclasses.dataclass
class Exchange:
    action: str  # The path's last part, such as `take`.
    body: dict
    headers: dict
    response: dict | None = None


class Proxy(http.server.ThreadingHTTPServer):
    """`rule` gets each Exchange and a function that forwards it. It returns a status and a body, or
    None to close the connection."""
    request_queue_size = 128

    def __init__(self, broker):
        super().__init__(("127.0.0.1", 0), ProxyHandler)
        self.target, self.url = broker.address, f"http://127.0.0.1:{self.server_port}"
        self.exchanges, self.rule = [], lambda _, forward: forward()
        threading.Thread(target=self.serve_forever, args=(0.05,), daemon=True).start()

    def seen(self, action, at_least=0):
        def found():
            return [each for each in list(self.exchanges) if each.action == action]
        until(lambda: len(found()) >= at_least, f"{at_least} requests for {action}")
        return found()

    def wait_for_more(self, action, count):
        self.seen(action, len(self.seen(action)) + count)


class ProxyHandler(http.server.BaseHTTPRequestHandler):
    def log_message(self, *_):
        pass

    def do_GET(self):
        sent = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        exchange = Exchange(self.path.partition("?")[0].rpartition("/")[2],
                            json.loads(sent or "{}"), self.headers)
        self.server.exchanges.append(exchange)

        def forward():
            with contextlib.closing(http.client.HTTPConnection(self.server.target)) as connection:
                connection.request(self.command, self.path,
                                   json.dumps(exchange.body) if sent else None)
                response = connection.getresponse()
                exchange.response = json.loads(response.read())
                return response.status, exchange.response

        with contextlib.suppress(OSError, http.client.HTTPException):
            if (answer := self.server.rule(exchange, forward)) is not None:
                status, body = answer
                self.send_response(status)
                self.end_headers()
                self.wfile.write((body if isinstance(body, str) else json.dumps(body)).encode())

    do_POST = do_PUT = do_DELETE = do_GET


def jobs(*values, **fields):
    return [{"value": json.dumps(value), **fields} for value in values]


def waiting(name):
    return {"does": "wait", "name": name}
