# SPDX-License-Identifier: Apache-2.0
"""A test that the server runs has the same surroundings and result as one that runs directly."""
import pathlib
import subprocess
import sys

import pytest

TOOLS = pathlib.Path(__file__).resolve().parents[1]
SERVER = [sys.executable, "-B", TOOLS / "pytest_server.py"]
CASES = """
import os, pytest, signal
def test_passes(): assert os.environ["CASE"] == "passes" and os.path.exists("a_test.py")
def test_fails(): assert False
def test_skips(): pytest.skip()
def test_dies(): os.kill(os.getpid(), signal.SIGKILL)
def test_hangs():
    os.kill(int(os.environ["CLIENT"]), signal.SIGKILL)
    while True: pass
"""


def run(server, folder, cases):
    (folder / "a_test.py").write_text(CASES)
    script = f"""cd "$0"; for case in {cases}; do
        CASE=$case sh -c 'CLIENT=$$ exec "$@"' sh "$@" -q -k test_$case; echo "status $?"
    done; exit 3"""
    done = subprocess.run([*server, "env", "-u", "ESKER_CASES", "sh", "-c", script, folder,
                           sys.executable, TOOLS / "pytest_client.py"],
                          capture_output=True, text=True, check=False, timeout=120)
    assert done.returncode == 3, done
    return done.stdout


@pytest.mark.parametrize("server", [SERVER, []], ids=["served", "direct"])
def test_the_client_has_the_output_and_the_status_of_pytest(server, tmp_path):
    output = run(server, tmp_path, "passes fails skips dies")
    assert [part.split()[0] for part in output.split("status ")[1:]] == ["0", "1", "77", "137"]
    assert "assert False" in output


def test_a_test_is_interrupted_when_its_client_is_killed(tmp_path):
    assert "KeyboardInterrupt" in run(SERVER, tmp_path, "hangs")
