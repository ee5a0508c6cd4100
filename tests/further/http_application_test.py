# SPDX-License-Identifier: Apache-2.0
"""The Python and TypeScript packages through kills and a rolling restart of three nodes, and
through an upgrade from the previous release."""
import contextlib
import itertools
import json
import shutil
import socket
import subprocess

import pytest

from harness.client_packages import examples_of
from harness.ports import reserved_address
from harness.registries import installed, required
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.waiting import until

pytest_plugins = ["harness.client_fixtures"]
PARTITIONS = 6


def nginx():
    """Installing Debian's package would start a server, so it is only unpacked."""
    if found := shutil.which("nginx"):
        return found
    required("apt-get")
    return installed("nginx", ["sh", "-ec", "apt-get download nginx; dpkg -x nginx_*.deb ."]
                     ) / "usr/sbin/nginx"


@contextlib.contextmanager
def behind_nginx(cluster, folder):
    def is_listening():
        with socket.socket() as probe:
            return probe.connect_ex(("127.0.0.1", int(address.split(":")[1]))) == 0

    address = cluster.reserve_address()
    site = examples_of("http-application.md", "nginx")[0].replace("8080", address)
    for node in cluster:
        site = site.replace(f"node{node.node}:9000", node.address)
    paths = "".join(f"{name}_temp_path temp;"
                    for name in ("client_body", "proxy", "fastcgi", "uwsgi", "scgi"))
    (folder / "nginx.conf").write_text("daemon off; master_process off; pid nginx.pid; events {}\n"
                                       f"http {{ access_log off; {paths}\n{site} }}")
    with subprocess.Popen([nginx(), "-p", folder, "-e", "stderr", "-c", "nginx.conf"]) as process:
        try:
            until(is_listening)
            yield address
        finally:
            process.kill()


class Application:
    """A producer that never pauses, a feed, a worker, and members that come and go."""

    def __init__(self, start, servers):
        self.producer, self.worker = start(servers), start(servers)
        self.members = [start(servers) for _ in range(2)]
        self.sends = []
        self.producer.run("createQueue", "mailer", "emails", partitions=PARTITIONS)
        self.producer.begin("feed", "emails", fromStart=True)
        # A job whose take was cut off returns only when its lease ends.
        self.runs = [(self.worker, self.worker.begin("work", "mailer", "emails", maxJobs=8,
                                                     leaseMs=5000))]
        self.turns = itertools.cycle(self.members)
        self.add_member()

    def add_member(self):
        member = next(self.turns)
        member.run("stop")
        self.runs.append((member, member.begin("consume", "statistics", "emails")))

    def send(self):
        if len(self.sends) < 50 or self.sends[-50] in self.producer.replies:
            for number in range(len(self.sends), len(self.sends) + 10):
                self.sends.append(self.producer.begin("send", "emails", {"name": number},
                                                      key=f"user-{number % 20}"))

    def numbers(self):
        """Returns what the feed, the worker and the members have handled."""
        for program, run in self.runs:
            assert "error" not in program.replies.get(run, {}), program.replies[run]
        return [[value["name"] for value in values] for values in (
            self.producer.values("feed"), self.worker.values("end"),
            [value for member in self.members for value in member.values("end")])]

    def advance(self):
        goal = len(self.sends) + 20
        until(lambda: self.send() or all(max(each, default=0) > goal for each in self.numbers()),
              timeout_s=120)
        self.send()  # These records are under way at the next fault.

    def check(self, client):
        written = [self.producer.result(send) for send in self.sends]
        expected = list(range(len(written)))
        until(lambda: all(set(each) == set(expected) for each in self.numbers()), timeout_s=120)
        stored = {(partition, offset): json.loads(value)["name"] for partition in range(PARTITIONS)
                  for offset, value in enumerate(client.values("emails", partition))}
        assert stored == {(each["partition"], each["offset"]): number
                          for number, each in enumerate(written)}
        for partition in range(PARTITIONS):
            numbers = [number for place, number in stored.items() if place[0] == partition]
            assert numbers == sorted(numbers)
        feed, _, members = self.numbers()
        assert sorted(feed) == sorted(members) == expected
        assert client.values("dlq.emails") == []


@pytest.mark.parametrize("route", ["direct", "nginx"])
def test_an_application_loses_and_repeats_nothing(cluster, start, tmp_path, route):
    with (behind_nginx(cluster, tmp_path) if route == "nginx"
          else contextlib.nullcontext([node.url for node in cluster])) as servers:
        application = Application(start, servers)
        application.advance()
        for end, node in itertools.product(["kill9", "stop"], cluster):
            getattr(node, end)()
            application.add_member()
            application.advance()
            node.start()
            cluster.settle()
            application.advance()
        application.check(cluster[1].client())


def test_an_application_runs_through_an_upgrade(make_broker, start):
    broker = make_broker("--bind", reserved_address(), start=False)
    broker.program = released_broker(PREVIOUS_RELEASE)
    application = Application(start, broker.start().url)
    application.advance()
    broker.stop()
    broker.program = None
    broker.start()
    application.advance()
    application.check(broker.client())
