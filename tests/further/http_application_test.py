# SPDX-License-Identifier: Apache-2.0
"""The guide's two files lose nothing while three nodes restart behind the guide's nginx."""
import contextlib
import json
import os
import re
import shutil
import socket
import subprocess
import sys

import pytest

from harness.broker import ROOT
from harness.guides import check_guide
from harness.http import HttpClient
from harness.registries import NPM, installed, required
from harness.waiting import until

APPLICATION = ROOT / "examples/http-application"

# Each driver prints a line [ROLE, NUMBER] for each record. Its worker fails some jobs once.
PYTHON = """
import itertools, json, os, threading, app
threading.excepthook = lambda failure: (print(failure, file=os.sys.stderr), os._exit(1))
def log(role):
    return lambda value: os.write(1, json.dumps([role, value["number"]]).encode() + b"\\n")
failed, room = set(), threading.Semaphore(20)  # The producer must not outrun the worker.
def handle(value):
    if value["number"] % 10 == 0 and value["number"] not in failed:
        failed.add(value["number"])
        raise OSError("the mail server is down")
    log("worker")(value)
    room.release()
threading.Thread(target=app.work, args=("mailer", "emails", handle)).start()
threading.Thread(target=app.consume, args=("statistics", "emails", log("member"))).start()
for number in itertools.takewhile(lambda _: not os.path.exists("stop"), itertools.count()):
    room.acquire()
    app.produce("emails", {"number": number})
    log("producer")({"number": number})
log("end")({"number": number + 1})
"""
TYPESCRIPT = """
import { existsSync } from "node:fs";
import { consume, esker, feed, produce, work } from "./app.mjs";
esker.server = process.env.ESK_SERVER;
const log = (role) => (value) => console.log(JSON.stringify([role, value.number]));
const pause = () => new Promise((wake) => setTimeout(wake, 50));
let isFed = false;
feed("emails", (value) => { isFed = true; log("feed")(value); });
const failed = new Set();
work("mailer", "emails", (value) => {
  if (value.number % 10 === 0 && failed.size < failed.add(value.number).size) throw Error("down");
  log("worker")(value);
});
consume("statistics", "emails", log("member"));
let number = 0;
for (; !existsSync("stop"); await pause()) {
  const value = { number: isFed ? number++ : -1 };
  await produce("emails", value);
  log("producer")(value);
}
log("end")({ number });
"""


def python_command(_):
    return [sys.executable, "-B", "-c", PYTHON]


def typescript_command(folder):
    compiler = installed("typescript", [*NPM, "--prefix", ".", "typescript@7.1.2"])
    shutil.copy(APPLICATION / "app.ts", folder / "app.mts")
    subprocess.run([compiler / "node_modules/.bin/tsc", "--strict", "--skipLibCheck", "--target",
                    "es2022", "--lib", "es2022,dom", "app.mts"], cwd=folder, check=True)
    return [required("node"), "--input-type=module", "-e", TYPESCRIPT]


@contextlib.contextmanager
def running(command, **options):
    with subprocess.Popen(command, **options) as process:
        try:
            yield process
        finally:
            process.kill()


def nginx_command(cluster, address, folder):
    guide = (ROOT / "docs/guides/http-application.md").read_text(encoding="utf-8")
    site = re.search(r"(?s)```nginx\n(.*?)```", guide)[1].replace("8080", address)
    for node in cluster:
        site = site.replace(f"node{node.node}:9000", node.address)
    paths = "".join(f"{name}_temp_path temp;"
                    for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text("daemon off; master_process off; pid nginx.pid; events {}\n"
                                       f"http {{ access_log off; {paths}\n{site} }}")
    return [nginx(), "-p", folder, "-e", "stderr", "-c", "nginx.conf"]


def nginx():
    """Installing Debian's package would start a server, so it is only unpacked."""
    if found := shutil.which("nginx"):
        return found
    required("apt-get")
    return installed("nginx", ["sh", "-ec", "apt-get download nginx; dpkg -x nginx_*.deb ."]
                     ) / "usr/sbin/nginx"


def is_listening(address):
    host, port = address.split(":")
    with socket.socket() as probe:
        return probe.connect_ex((host, int(port))) == 0


def test_the_commands_of_the_guide_print_what_it_shows(broker, tmp_path):
    check_guide(broker, "http-application.md", tmp_path)


@pytest.mark.parametrize(("name", "end"), [("app.py", "# ---"), ("app.ts", "// ---")])
def test_the_producer_and_the_worker_have_at_most_35_lines(name, end):
    text = (APPLICATION / name).read_text(encoding="utf-8").partition(end)[0]
    assert "/produce" in text
    assert "/ack" in text
    assert len(re.findall(r'(?m)^ *(?!#|//|}$|"""|import |from )\S', text)) <= 35


@pytest.mark.parametrize(("command", "roles"), [
    (python_command, ["producer", "worker", "member"]),
    (typescript_command, ["producer", "worker", "member", "feed"])], ids=["python", "typescript"])
def test_an_application_loses_nothing_in_a_rolling_restart(cluster, tmp_path, command, roles):
    address, output = cluster.reserve_address(), tmp_path / "output"
    environment = {name: value for name, value in os.environ.items()
                   if not name.lower().endswith("_proxy")}
    environment |= {"ESK_SERVER": f"http://{address}", "PYTHONPATH": str(APPLICATION)}
    with contextlib.ExitStack() as stack:
        stack.enter_context(running(nginx_command(cluster, address, tmp_path)))
        until(lambda: is_listening(address))
        client = HttpClient(address)
        queue = {"topic": "emails", "partitions": 3}
        assert client.put("/groups/mailer/queue", queue).status == 200
        # A job whose take was cut off returns only when its lease ends.
        assert client.put("/groups/mailer/config",
                          {"share.record.lock.duration.ms": 5000}).status == 200
        cluster.settle()
        application = stack.enter_context(running(
            command(tmp_path), cwd=tmp_path, env=environment,
            stdout=stack.enter_context(output.open("w"))))

        def numbers(role):
            assert application.poll() is None
            lines = map(json.loads, output.read_text().split("\n")[:-1])
            return {number for each, number in lines if each == role and number >= 0}

        def await_progress():
            goal = max(numbers("producer"), default=0) + 5
            until(lambda: all(max(numbers(role), default=0) > goal for role in roles),
                  timeout_s=120)

        await_progress()
        for node in cluster:
            node.stop()
            await_progress()
            node.start()
            cluster.settle()
        await_progress()
        (tmp_path / "stop").touch()
        [count] = until(lambda: numbers("end"))
        for role in roles:
            until(lambda role=role: numbers(role) == set(range(count)), role, timeout_s=120)
        stored = [json.loads(value)["number"] for partition in range(3)
                  for value in client.values("emails", partition)]
        assert sorted(number for number in stored if number >= 0) == list(range(count))
        assert client.values("dlq.emails") == []


def test_the_worker_renews_its_lease_and_reports_a_lost_one(broker):
    script = """
import app
def handle(value):
    print(value, flush=True)
    input()
app.work("mailer", "emails", handle)
"""
    client = broker.client()
    client.put("/groups/mailer/queue", {"topic": "emails"})
    client.put("/groups/mailer/config", {"share.record.lock.duration.ms": 1000})
    client.produce("emails", "slow")
    with subprocess.Popen([sys.executable, "-B", "-c", script], cwd=APPLICATION, text=True,
                          env={"ESK_SERVER": broker.url}, stdin=subprocess.PIPE,
                          stdout=subprocess.PIPE, stderr=subprocess.PIPE) as worker:
        try:
            assert worker.stdout.readline() == "slow\n"
            other = client.post("/groups/mailer/take", {"topic": "emails", "wait_ms": 3000})
            assert other.json["records"] == []
            broker.esk("group", "seek", "mailer", "end", "--topic", "emails")
            print(file=worker.stdin, flush=True)
            assert "the lease of offset 0 was lost" in worker.stderr.readline()
        finally:
            worker.kill()
