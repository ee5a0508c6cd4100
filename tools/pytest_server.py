# SPDX-License-Identifier: Apache-2.0
"""Runs a command, and meanwhile forks a process for each tools/pytest_client.py that it starts.

usage: pytest_server.py COMMAND...

Each test file has its own process, and importing pytest takes longer than many files' cases. This
server imports it once. A forked process takes over the client's arguments, environment, working
directory and standard streams, and the client gets its exit status. If the client ends first, as
at CTest's time limit, the forked process is interrupted.
"""
import contextlib
import gc
import importlib
import marshal
import os
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import threading

import run_pytest

# The harness is not among these, because it reads the environment when it is imported.
PRELOADED = ["pytest", "concurrent.futures.thread", "ctypes", "gzip", "http.client", "http.server",
             "pdb", "tarfile", "tomllib", "unittest", "urllib.request"]
REQUEST_BYTES_MAX = 1 << 20
EXIT_POLL_S = 0.1


def preload() -> None:
    plugins = importlib.import_module("_pytest.config").default_plugins
    for name in PRELOADED + [f"_pytest.{plugin}" for plugin in plugins]:
        importlib.import_module(name)
    gc.freeze()


def run_for(request: bytes, streams: list[int]) -> int:
    """Runs pytest in this process, as if it were the client's."""
    for number, stream in enumerate(streams):
        os.dup2(stream, number)
        os.close(stream)
    sys.argv, environment, directory = marshal.loads(request)
    os.chdir(directory)
    os.environ.clear()
    os.environ.update(environment)
    sys.pycache_prefix = environment.get("PYTHONPYCACHEPREFIX")
    sys.dont_write_bytecode = not sys.pycache_prefix
    signal.signal(signal.SIGINT, signal.default_int_handler)
    return run_pytest.main()


def serve(client: socket.socket) -> int:
    """Forks again, and supervises the new process. Only that process returns."""
    request, streams, _, _ = socket.recv_fds(client, REQUEST_BYTES_MAX, 3)
    if (pid := os.fork()) == 0:
        client.close()
        return run_for(request, streams)
    has_ended = threading.Event()

    def interrupt_when_abandoned() -> None:
        client.recv(1)
        if not has_ended.is_set():
            os.kill(pid, signal.SIGINT)

    threading.Thread(target=interrupt_when_abandoned).start()
    status = os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])
    has_ended.set()
    with contextlib.suppress(OSError):
        client.send(bytes([status if status >= 0 else 128 - status]))
    os._exit(0)


def main() -> int:
    folder = tempfile.mkdtemp(prefix="esker-pytest-")
    listener = socket.socket(socket.AF_UNIX, socket.SOCK_SEQPACKET)
    listener.bind(f"{folder}/socket")
    listener.listen()
    listener.settimeout(EXIT_POLL_S)
    preload()
    command = subprocess.Popen(sys.argv[1:],
                               env=os.environ | {"ESKER_PYTEST_SERVER": listener.getsockname()})
    signal.signal(signal.SIGINT, signal.SIG_IGN)  # Ctrl-C ends the command, and so the server.
    supervisors: list[int] = []
    while command.poll() is None:
        supervisors = [pid for pid in supervisors if os.waitpid(pid, os.WNOHANG)[0] == 0]
        try:
            client = listener.accept()[0]
        except TimeoutError:
            continue
        if (pid := os.fork()) == 0:
            listener.close()
            return serve(client)
        supervisors.append(pid)
        client.close()
    shutil.rmtree(folder)
    return command.returncode


if __name__ == "__main__":
    sys.exit(main())
