# SPDX-License-Identifier: Apache-2.0
"""`esk cluster may-stop --while-name`, with a name server in a network of the test's own."""
import contextlib
import select
import socket
import struct
import subprocess

import pytest

from harness import namespaces
from harness.broker import esk_binary
from harness.waiting import TIMEOUT_S, until

NAME = "esker.shop.svc.cluster.local"
SERVFAIL, NXDOMAIN, REFUSED = 2, 3, 5
TYPE_A = b"\0\1"


@pytest.fixture
def name_server():
    if not namespaces.is_possible():
        pytest.skip("network namespaces need root, iproute2 and iptables")
    with contextlib.closing(namespaces.Network(0)), socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 53))
        yield server


def respond(server, answer):
    """Responds to one query with an address or an error code."""
    query, client = server.recvfrom(512)
    assert query[12:-4] == b"".join(bytes([len(label)]) + label
                                    for label in f"{NAME}.".encode().split(b"."))
    code, record = answer if isinstance(answer, int) else 0, b""
    if code == 0 and query[-4:-2] == TYPE_A:
        record = b"\xc0\x0c" + query[-4:] + struct.pack("!IH", 0, 4) + socket.inet_aton(answer)
    server.sendto(query[:2] + struct.pack("!5H", 0x8180 | code, 1, len(record) > 0, 0, 0) +
                  query[12:] + record, client)
    return query[-4:-2] == TYPE_A


@pytest.mark.mounts
def test_only_the_deletion_of_the_name_ends_the_wait(name_server, cluster, tmp_path):
    (tmp_path / "resolv.conf").write_text("nameserver 127.0.0.1\nsearch example\n"
                                          "options ndots:5 attempts:1 timeout:30\n")
    (tmp_path / "nsswitch.conf").write_text("hosts: dns files\n")
    cluster[3].kill9()
    until(lambda: cluster[1].client().get("/cluster/may-stop").status == 503)

    def wait_through(*answers):
        """Gives each answer to two lookups, and the last one to all further lookups."""
        with subprocess.Popen(
                ["unshare", "--mount", "sh", "-ec",
                 'for file in *.conf; do mount --bind $file /etc/$file; done; exec "$@"', "sh",
                 esk_binary(), "cluster", "may-stop", "--brief", "--wait", f"--while-name={NAME}",
                 f"--server={cluster[1].url}"], cwd=tmp_path, stdout=subprocess.PIPE,
                stderr=subprocess.PIPE, text=True) as hook:
            try:
                left = [answer for answer in answers[:-1] for _ in range(2)]
                while name_server in select.select([name_server, hook.stdout], [], [],
                                                   TIMEOUT_S)[0]:
                    if respond(name_server, left[0] if left else answers[-1]):
                        left = left[1:]
                assert not left, "the wait ended early"
                assert f"{NAME} was deleted from DNS" in hook.communicate(timeout=TIMEOUT_S)[1]
                assert hook.returncode == 1
            finally:
                hook.kill()

    wait_through(SERVFAIL, "10.96.0.7", REFUSED, NXDOMAIN)
    wait_through("10.96.0.7", "10.96.0.8")
