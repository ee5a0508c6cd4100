# SPDX-License-Identifier: Apache-2.0
"""esk logs in with a user's password."""
import os
import pty
import subprocess

import pytest

from harness.access import Admin
from harness.broker import TIMEOUT_S, esk_binary
from harness.waiting import until

PASSWORD = "päss: word"


@pytest.fixture
def guarded(make_broker):
    admin = Admin(make_broker("--auth", "required", "--bind-binary", "127.0.0.1:0"))
    for topic in "orders", "salaries":
        admin.http.create_topic(topic)
    assert admin.http.post("/admin/users", {"name": "ann", "password": PASSWORD}).status == 201
    admin.allow("ann", "All", "topic", "orders")
    return admin.broker


def esk(*arguments, stdin="", **variables):
    """Runs without a controlling terminal."""
    return subprocess.run([esk_binary(), *arguments], env=os.environ | variables, input=stdin,
                          capture_output=True, text=True, timeout=TIMEOUT_S, check=False,
                          start_new_session=True)


def test_a_password_logs_in_over_both_protocols(guarded):
    ann = {"ESK_SERVER": guarded.url, "ESK_BINARY_SERVER": guarded.door("binary"),
           "ESK_LOGIN": "ann", "ESK_PASSWORD": PASSWORD}
    listed = esk("topic", "list", **ann).stdout
    assert "orders" in listed and "salaries" not in listed
    for more in [], ["--binary"]:
        assert esk("produce", "orders", *more, stdin="x\n", **ann).returncode == 0
    assert guarded.admin().values("orders") == ["x", "x"]
    assert "salaries" in esk("--key", guarded.bootstrap_key(), "topic", "list", **ann).stdout
    for changes, code, text in [({"ESK_PASSWORD": "wrong"}, 1, "password is wrong"),
                                ({"ESK_PASSWORD": ""}, 2, "ann needs a password"),
                                ({"ESK_LOGIN": "a:b"}, 2, "without a colon"),
                                ({"ESK_KEY": "k"}, 2, "given together")]:
        result = esk("produce", "orders", "--retries", "9", stdin="y\n", **ann | changes)
        assert result.returncode == code and text in result.stderr, result
        assert "trying again" not in result.stderr


def test_each_refusal_names_its_remedy(guarded):
    assert "--login USER" in esk("topic", "list", ESK_SERVER=guarded.url).stderr
    words = ("--server", guarded.url, "--login", "ann", "consume", "salaries")
    assert "esk acl add" in esk(*words, ESK_PASSWORD=PASSWORD).stderr
    assert "ESK_PASSWORD is only for" in esk(*words, ESK_PASSWORD=PASSWORD, ESK_LOGIN="bob").stderr


def test_a_profile_s_password_is_only_for_its_user_and_its_server(guarded, tmp_path):
    (tmp_path / "profiles").write_text(
        f'[default]\nserver = {guarded.url}\nlogin = ann\npassword = "{PASSWORD}"\n', "utf-8")
    profiles = {"ESK_PROFILES": str(tmp_path / "profiles")}
    assert "orders" in esk("topic", "list", **profiles).stdout
    assert "bob needs a password" in esk("--login", "bob", "topic", "list", **profiles).stderr
    other = ("--server", guarded.url.replace("127.0.0.1", "localhost"), "topic", "list")
    assert "is for another server" in esk(*other, **profiles).stderr
    assert "needs a password" in esk("--login", "ann", *other, **profiles).stderr


def test_a_login_is_ignored_without_authentication(broker):
    assert esk("--server", broker.url, "--login", "ann", "topic", "list",
               ESK_PASSWORD="x").returncode == 0


def test_a_typed_password_outlasts_its_session(guarded):
    ours, theirs = pty.openpty()
    # The first terminal that a new session opens becomes its controlling terminal.
    command = ["sh", "-c", 'exec "$@" 2<>"$0"', os.ttyname(theirs), esk_binary(), "--server",
               guarded.url, "--login", "ann", "produce", "orders"]
    with subprocess.Popen(command, stdin=subprocess.PIPE, start_new_session=True) as process:
        shown = b""
        while b"Password: " not in shown:
            shown += os.read(ours, 100)
        os.write(ours, PASSWORD.encode() + b"\n")
        process.stdin.write(b"before\n")
        process.stdin.flush()
        until(lambda: guarded.admin().values("orders"))
        # Setting the password again ends the user's sessions.
        guarded.admin().put("/admin/users/ann/password", {"password": PASSWORD})
        process.communicate(b"after\n", TIMEOUT_S)
    assert process.returncode == 0 and guarded.admin().values("orders") == ["before", "after"]
    guarded.wait_for_event("request-refused", status="401")
    assert PASSWORD.encode() not in os.read(ours, 4096)
    os.close(ours)
    os.close(theirs)
