# SPDX-License-Identifier: Apache-2.0
"""Has tools/pytest_server.py run tools/run_pytest.py with these arguments, or runs it directly if
there is no server. It imports little, so that it starts quickly."""
import marshal
import os
import socket
import sys


def main() -> int:
    arguments = [os.path.join(os.path.dirname(__file__), "run_pytest.py"), *sys.argv[1:]]
    address = os.environ.pop("ESKER_PYTEST_SERVER", None)
    if address is None:
        os.execv(sys.executable, [sys.executable, *arguments])
    with socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET) as server:
        server.connect(address)
        request = marshal.dumps((arguments, dict(os.environ), os.getcwd()))
        socket.send_fds(server, [request], [0, 1, 2])
        status = server.recv(1)
    if not status:
        sys.exit("tools/pytest_server.py ended without the test's result")
    return status[0]


if __name__ == "__main__":
    sys.exit(main())
