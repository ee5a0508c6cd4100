# SPDX-License-Identifier: Apache-2.0
"""A broker does not start if it would be more open than its options suggest."""

import os
import pathlib
import resource
import signal
import subprocess
from collections.abc import Callable

import pytest

from harness import crashes, oidc
from harness.broker import Broker, esker_binary, is_sanitized

type MakeBroker = Callable[..., Broker]
KAFKA = "name=a,protocol=kafka,bind=127.0.0.1:0"


def check(*options: str, **variables: str) -> subprocess.CompletedProcess[str]:
    """Runs the checks of a start, and nothing else."""
    return subprocess.run([esker_binary(), "--print-config", *options], env=os.environ | variables,
                          capture_output=True, text=True, check=False)


@pytest.mark.parametrize("options", [
    ["--bootstrap-key-file", "secret"], ["--strict-acls"], ["--super-users", "User:ops"],
    ["--allow-without-acl"], oidc.options("keys.json")[2:], ["--listener", f"{KAFKA},sasl=PLAIN"],
    ["--listener", f"{KAFKA},stored-passwords=none"]])
def test_an_option_for_logins_needs_a_choice_of_auth(options: list[str]) -> None:
    refused = check(*options)
    assert refused.returncode == 2 and options[0] in refused.stderr
    assert "no effect without --auth required" in refused.stderr
    assert check(*options, "--auth=required").returncode == 0
    assert check(*options, "--auth=off").returncode == 0
    assert check(*options, ESKER_AUTH="off").returncode == 0


@pytest.mark.parametrize(("options", "needed"), [
    (["--oidc-user-claim", "email"], "--oidc-jwks"),
    (["--tls-user-rules", "RULE:^CN=(.*)$/$1/"], "--tls-client-users on"),
    (["--listener", f"{KAFKA},tls-password-file=password"], "needs a certificate")])
def test_other_security_options_need_theirs(options: list[str], needed: str) -> None:
    refused = check("--auth=required", *options)
    assert refused.returncode == 2 and needed in refused.stderr


def test_a_misspelt_variable_stops_the_start(make_broker: MakeBroker) -> None:
    broker = make_broker(environment={"ESKER_AUHT": "required"}, start=False).start(ready=False)
    assert broker.wait_exit() == 2 and not broker.events("listening")
    for meant, names in {
        "ESKER_AUTH": "ESKER_AUTH_REQUIRED ESKER_REQUIRE_AUTH ESKER_AUTHENTICATION esker_auth "
                      "EKSER_AUTH",
        "ESKER_TLS_CERT": "ESKER_TLS_CERT_FILE ESKER_SSL_CERTIFICATE",
        "ESKER_STRICT_ACLS": "ESKER_STRICT_ACL", "ESKER_SUPER_USERS": "ESKER_SUPERUSER",
        "ESKER_OIDC_JWKS": "ESKER_OIDC_JWKS_URI",
    }.items():
        for name in names.split():
            refused = check(**{name: "secret"})
            assert refused.returncode == 2, name
            assert f"{name} is no option, but resembles the security option {meant};" in (
                refused.stderr)
            assert "secret" not in refused.stderr


def test_other_variables_do_not() -> None:
    others = ("ESKER ESKER_PATH ESKER_URL ESKER_HOST ESKER_PORT ESKER_KEY ESKER_AUTH_TOKEN "
              "ESKER_AUTH_PORT ESKER_AUTH_SERVICE_HOST ESKER_TLS_PORT ESKER_TLS_CA ESKER_SHRADS")
    assert check(**dict.fromkeys(others.split(), "x"), ESKER_AUHT="").returncode == 0
    assert check("--auth=off", ESKER_AUHT="required").returncode == 0


@pytest.mark.skipif(is_sanitized(), reason="the sanitizer turns core dumps off")
@pytest.mark.parametrize("number", [signal.SIGABRT, signal.SIGXCPU])
def test_a_core_dump_needs_an_option(make_broker: MakeBroker, tmp_path: pathlib.Path,
                                     number: signal.Signals) -> None:
    pattern = pathlib.Path("/proc/sys/kernel/core_pattern").read_text()
    size = 1 << 20
    if "/" in pattern or 0 <= resource.getrlimit(resource.RLIMIT_CORE)[1] < size:
        pytest.skip("this machine writes no core file to the working directory")
    for options, count in ([], 0), (["--core-dumps"], 1):
        folder = tmp_path / f"folder-{count}"
        folder.mkdir()
        broker = make_broker(*options, wrapper=["prlimit", f"--core={size}", "env", "-C", folder])
        crashes.expect(broker.process)
        assert broker.stop(number) == -number
        assert len(list(folder.iterdir())) == count
