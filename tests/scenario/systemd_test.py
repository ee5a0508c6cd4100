# SPDX-License-Identifier: Apache-2.0
"""What the broker tells systemd: its notifications, its log's priorities and its exit codes."""
import os
import re
import shutil
import signal
import subprocess
import tempfile

import pytest

from harness.broker import esk_binary, esker_binary
from harness.certificates import Authority
from harness.systemd import Systemd
from harness.waiting import TIMEOUT_S, until

# Only loopback and a hosts file, so that no lookup and no connection leaves the test.
ISOLATE = 'ip link set lo up; mount --bind "$0" /etc/hosts; exec "$@"'


@pytest.fixture
def systemd():
    with Systemd() as receiver:
        yield receiver


@pytest.fixture
def node_options(data_root):
    key = data_root / "cluster.key"
    key.write_bytes(subprocess.check_output([esk_binary(), "cluster", "key"]))
    return "--shards", "1", "--cluster-key", str(key)


def isolated(folder, hosts=""):
    (folder / "hosts").write_text(hosts)
    return ["unshare", "--mount", "--net", "sh", "-ec", ISOLATE, str(folder / "hosts")]


def exit_code(broker):
    broker.start(ready=False).allow_exit(75)
    return broker.wait_exit()


def test_a_broker_is_started_when_it_serves(make_broker, systemd):
    broker = make_broker("--topic", "first", environment=systemd.environment, start=False)
    broker.start(ready=False)
    assert systemd.wait_for("READY") == {"READY": "1", "STATUS": "Serving"}
    assert broker.client().values("first") == []


def test_a_start_that_advances_extends_its_timeout(make_broker, data_root, systemd):
    source = make_broker("--shards", "1")
    source.esk("backup", str(data_root / "backup"))
    archive, pipe = (data_root / "backup").read_bytes(), data_root / "pipe"
    os.mkfifo(pipe)
    broker = make_broker("--restore", str(pipe), environment=systemd.environment, start=False)
    broker.start(ready=False)
    counts = [0]
    with pipe.open("wb") as slow:
        for part in archive[:200], archive[200:-1]:
            slow.write(part)
            slow.flush()
            counts.append(until(lambda: (count := int(re.search(
                r"(\d+) operations", systemd.wait_for("EXTEND_TIMEOUT_USEC")["STATUS"])[1]))
                > counts[-1] and count))
        assert "unpacking the backup" in systemd.wait_for("EXTEND_TIMEOUT_USEC")["STATUS"]
        slow.write(archive[-1:])
    assert broker.wait_exit() == 0 and not systemd.is_started


@pytest.mark.hooks
def test_a_stalled_start_releases_systemctl_and_goes_on(make_broker, data_root, systemd):
    pair, pipe = Authority(data_root / "tls").server(), data_root / "pipe"
    os.mkfifo(pipe)
    broker = make_broker("--tls-cert", str(pair.certificate), "--tls-key", str(pipe), start=False,
                         environment={"ESKER_STALL_TICKS": "2", **systemd.environment})
    broker.start(ready=False)
    assert "without progress" in systemd.wait_for("READY")["STATUS"]
    assert "EXTEND_TIMEOUT_USEC" in systemd.received[0]
    broker.wait_for_event("start-stalled")
    pipe.write_bytes(pair.key.read_bytes())
    systemd.wait_for("STATUS", "Serving")


def test_a_node_that_waits_for_others_is_started(make_cluster, make_broker, node_options, systemd):
    addresses = [make_cluster(0).reserve_address() for _ in range(2)]
    first, second = (make_broker(*node_options, "--cluster-bind", address, "--join",
                                 ",".join(addresses), start=False) for address in addresses)
    first.environment = systemd.environment
    first.start(ready=False)
    assert "needs other nodes" in systemd.wait_for("READY")["STATUS"]
    second.start()
    systemd.wait_for("STATUS", "Serving")


@pytest.mark.parametrize("options", [
    "--config MISSING", "--tls-cert MISSING --tls-key MISSING",
    "--cluster-bind 127.0.0.1:0 --cluster-key MISSING", "--mirror-credentials MISSING",
    "--auth required --bootstrap-key-file MISSING", "--data-dir MISSING/data",
    "--auth required --oidc-issuer i --oidc-audience a --oidc-jwks MISSING",
    "--auth required --listener name=x,protocol=kafka,bind=127.0.0.1:0,users=MISSING",
    ("--tier s3://bucket --tier-endpoint http://127.0.0.1:1 --tier-instance-role off "
     "--tier-keys MISSING")])
def test_a_missing_file_asks_for_another_start(data_root, systemd, options):
    command = [esker_binary(), "--bind", "127.0.0.1:0", "--bind-kafka", "none", "--shards", "1",
               *options.replace("MISSING", str(data_root / "missing")).split()]
    codes = [subprocess.run(command, cwd=data_root, env=os.environ | more, capture_output=True,
                            timeout=TIMEOUT_S, check=False).returncode
             for more in (systemd.environment, {})]
    assert codes[0] == 75 and codes[1] in (1, 2)
    assert str(data_root / "missing") in systemd.wait_for("STATUS", "Failed")["STATUS"]
    assert not systemd.is_started


@pytest.mark.mounts
@pytest.mark.namespaces
@pytest.mark.parametrize("option", ["--bind-kafka", "--cluster-bind"])
@pytest.mark.parametrize("host", ["10.77.0.1", "late.invalid"])
def test_a_missing_address_or_name_asks_for_another_start(make_broker, data_root, node_options,
                                                          systemd, option, host):
    more = node_options if option == "--cluster-bind" else ()
    broker = make_broker(*more, option, f"{host}:9003", environment=systemd.environment,
                         wrapper=isolated(data_root), start=False)
    assert exit_code(broker) == 75, broker.log_text()


@pytest.mark.parametrize("pattern", ["esker.meta", "groups/*/*.snapshot", "journal/*/*.journal"])
def test_a_stored_file_that_is_missing_is_damage(broker, systemd, pattern):
    broker.client().create_topic("t")
    assert broker.stop() == 0
    for file in broker.data_dir.glob(pattern):
        file.unlink()
    broker.environment = systemd.environment
    assert exit_code(broker) == 1


def test_invalid_options_and_other_failures_have_their_own_codes(make_broker, broker, systemd):
    for options, code in [(["--shards", "many"], 2), (["--tier-region", "x"], 2),
                          (["--bind-kafka", broker.address], 1)]:
        refused = make_broker(*options, environment=systemd.environment, start=False)
        assert exit_code(refused) == code


def test_lines_for_the_journal_have_priorities(data_root):
    def log(*options, is_journal=True):
        with tempfile.TemporaryFile("w+") as stream:
            status = os.fstat(stream.fileno())
            name = f"{status.st_dev}:{status.st_ino + (not is_journal)}"
            subprocess.run([esker_binary(), *options], stderr=stream, timeout=TIMEOUT_S,
                           env=os.environ | {"JOURNAL_STREAM": name, "TMPDIR": str(data_root)},
                           check=False)
            stream.seek(0)
            return stream.read()

    failing = "--ephemeral", "--log-level", "debug", "--tier-region", "x"
    assert {(line[:3], line.split()[1]) for line in log(*failing).splitlines()} == {
        ("<3>", "error"), ("<4>", "warn"), ("<6>", "info"), ("<7>", "debug")}
    assert log("--shards", "many").startswith("<3>esker: ")
    assert not re.search("(?m)^<", log(*failing, is_journal=False))


def test_a_failed_reload_is_in_both_statuses(make_cluster, make_broker, data_root, systemd):
    pair = Authority(data_root / "tls").server()
    broker = make_broker("--listener", f"name=outside,protocol=kafka,tls-cert={pair.certificate},"
                         f"tls-key={pair.key},bind={make_cluster(0).reserve_address()}",
                         environment=systemd.environment)
    shutil.move(pair.key, data_root / "key")
    broker.process.send_signal(signal.SIGHUP)
    assert str(pair.key) in systemd.wait_for("STATUS", "could not be reloaded")["STATUS"]
    assert "could not be reloaded" in broker.esk("status").stdout
    shutil.move(data_root / "key", pair.key)
    until(lambda: systemd.wait_for("STATUS")["STATUS"] == "Serving")
    assert "could not be reloaded" not in broker.esk("status").stdout


@pytest.mark.mounts
@pytest.mark.namespaces
def test_a_new_node_refuses_a_name_that_only_it_knows_as_loopback(make_broker, data_root,
                                                                  node_options):
    def node(other_address):
        hosts = f"127.0.1.1 esker-1\n{other_address} esker-2\n"
        return make_broker(*node_options, "--cluster-bind", "esker-1:9003", "--bind-kafka",
                           "esker-1:9092", "--join", "esker-1:9003,esker-2:9003", start=False,
                           wrapper=isolated(data_root, hosts))

    refused = node("10.77.0.2")
    assert exit_code(refused) == 1
    assert re.search("esker-1:9003 means .*127.0.1.1.*/etc/hosts",
                     refused.events("failed")[0]["text"])
    on_one_machine = node("127.0.1.2").start(ready=False)
    on_one_machine.wait_for_event("join-waits")
    assert len(on_one_machine.events("name-is-loopback")) == 2
