# SPDX-License-Identifier: Apache-2.0
"""A destructive command of esk asks through the terminal, whatever is redirected."""
import pathlib
import sys

import pytest

from harness import Broker
from harness.broker import TIMEOUT_S, esk_binary
from harness.terminal import run_at_terminal


@pytest.fixture
def esk(broker: Broker) -> str:
    """The beginning of a command line for a broker with a record and a committed offset."""
    client = broker.client()
    client.create_topic("t")
    client.produce("t", {"value": "order"})
    client.post("/groups/g/commit", {"topic": "t", "partition": 0, "offset": 0})
    return f"{esk_binary()} --server {broker.url}"


def is_unharmed(broker: Broker) -> bool:
    client = broker.client()
    return (client.get("/groups/g/offsets").json.get("offsets") == {"t": {"0": 0}}
            and client.values("t") == ["order"])


@pytest.mark.parametrize("line", [
    "{esk} topic delete t", "{esk} topic trim t --before end 2>&1 | cat",
    "echo y | {esk} topic trim t --before end &>/dev/null", "{esk} group seek g end --json",
    "{esk} group delete g </dev/null", "{esk} group delete-offsets g t"])
def test_only_a_typed_yes_deletes(broker: Broker, esk: str, line: str) -> None:
    code, screen = run_at_terminal(line.format(esk=esk), b"n\n")
    assert code == 1 and "[y/N]" in screen and is_unharmed(broker)
    code, screen = run_at_terminal(line.format(esk=esk), b"y\n")
    assert code == 0 and not is_unharmed(broker), screen


def test_cancelling_a_job_asks(broker: Broker, esk: str) -> None:
    broker.esk("queue", "create", "q", "t")
    broker.client().produce("t", "second")
    before = broker.client().get("/groups/q/jobs/t/0/0").json
    code, screen = run_at_terminal(f"{esk} queue cancel q t 0 0", b"n\n")
    assert code == 1 and "Cancel the job at offset 0 of t/0 in the queue q? [y/N]" in screen
    assert broker.client().get("/groups/q/jobs/t/0/0").json == before
    for words, typed in ("0", b"y\n"), ("1 --yes", b""):
        code, screen = run_at_terminal(f"{esk} queue cancel q t 0 {words}", typed)
        assert code == 0 and "cancelled the job" in screen


def test_only_a_shorter_or_reset_retention_asks(broker: Broker, esk: str) -> None:
    def asks(words: str) -> bool:
        before = broker.client().get("/topics/t/config").json
        code, screen = run_at_terminal(f"{esk} topic config t {words}", b"n\n")
        assert code == ("[y/N]" in screen), screen
        assert code == 0 or broker.client().get("/topics/t/config").json == before
        return code == 1

    assert asks("retention_ms=2d") and asks("retention.bytes=1GiB --json")
    assert not asks("retention_ms=2d retention_bytes=1GiB --yes")
    assert asks("segment_ms=1h retention_ms=1d") and asks("retention_bytes=1MiB")
    for words in ("", "segment_ms=1h", "retention_ms=2d", "retention_ms=3d",
                  "--reset segment_ms", "retention_ms=unlimited"):
        assert not asks(words), words
    assert asks("--reset retention_ms") and asks("--reset segment_ms retention_ms=1d")
    assert run_at_terminal(f"{esk} topic config t retention_ms=1s", b"y\n")[0] == 0
    assert broker.client().get("/topics/t/config").json["retention_ms"] == 1000


def test_commands_that_remove_names_ask(esk: str) -> None:
    for command, question in {"topic delete a b": "Delete the topics a, b with all records?",
                              "key revoke k_1": "Revoke the key?",
                              "user delete ann": "Delete the user ann?",
                              "acl remove --allow-principal User:ann --topic t":
                                  "Remove the matching ACLs?",
                              "mirror delete prod": "Delete the mirror prod?",
                              "quota delete --user ann": "Delete the quotas?",
                              "silence delete s": "Delete the silence s?",
                              "txn abort x": "Abort the transaction x?",
                              "producer forget p": "Forget the producer p?"}.items():
        code, screen = run_at_terminal(f"{esk} {command}", b"\n")
        assert code == 1 and f"{question} [y/N]" in screen and "nothing was changed" in screen


@pytest.mark.parametrize("option", ["--yes", "--force"])
def test_an_option_confirms_the_removal_of_acls(esk: str, option: str) -> None:
    acl = "--allow-principal User:ann --topic t"
    code, screen = run_at_terminal(f"{esk} acl add {acl} && {esk} acl remove {acl} {option}", b"")
    assert code == 0 and "[y/N]" not in screen and "nothing was removed" not in screen


def test_a_background_job_needs_yes(broker: Broker, esk: str) -> None:
    code, screen = run_at_terminal(f"set -m; {esk} topic delete t & wait $!", b"y\n")
    assert code == 1 and "add --yes" in screen and is_unharmed(broker)
    assert run_at_terminal(f"set -m; {esk} topic delete t --yes & wait $!", b"")[0] == 0


def test_the_tests_do_not_ask_whoever_runs_them(broker: Broker, esk: str) -> None:
    script = f"import conftest, os; conftest.leave_terminal(); os.system('{esk} topic delete t')"
    tests = pathlib.Path(__file__).parents[1]
    line = f'cd {tests} && {sys.executable} -B -c "{script}" </dev/null'
    _, screen = run_at_terminal(line, b"n\n")
    assert "[y/N]" not in screen and broker.client().get("/topics/t").status == 404, screen


@pytest.mark.slow
def test_an_unanswered_question_fails(broker: Broker, esk: str) -> None:
    code, screen = run_at_terminal(f"{esk} topic delete t", b"y", 60 + TIMEOUT_S)
    assert code == 1 and "no answer came within a minute" in screen and is_unharmed(broker)
