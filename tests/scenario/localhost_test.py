# SPDX-License-Identifier: Apache-2.0
"""The name localhost reaches the default listeners, although it means both 127.0.0.1 and ::1."""
import contextlib
import hashlib
import json

import pytest

from harness.access import Admin, log_in
from harness.broker import ROOT
from harness.certificates import Authority
from harness.kafka import KafkaClient
from harness.kafka_errors import Errors
from harness.ports import require_ipv6
from harness.registries import required

PACKAGED = ROOT / "packaging/esker.conf"


def listening(host):
    return {line.split()[3] for line in host.shell("ss -Hltn").stdout.splitlines()}


def both(*ports):
    return {f"{address}:{port}" for address in ("127.0.0.1", "[::1]") for port in ports}


@pytest.mark.parametrize(("options", "expected"), [
    ([], both(9000, 9092)),
    (["--config", PACKAGED], both(9000, 9001, 9092)),
    (["--bind=127.0.0.1:9100"], {"127.0.0.1:9100", *both(9092)}),
    (["--bind=127.0.0.1:9100", "--bind-kafka=127.0.0.2:9092", "--dual-loopback=all"],
     {"127.0.0.2:9092", *both(9100)}),
    (["--dual-loopback=off"], {"127.0.0.1:9000", "127.0.0.1:9092"}),
    (["--bind-binary=[::1]:9092"], both(9000, 9092)),
])
def test_the_addresses_that_are_served(stock_host, options, expected):
    broker = stock_host.broker(*options)
    assert listening(stock_host) == expected
    assert not broker.events("ipv6-loopback-taken")


def test_an_ephemeral_broker_serves_both_addresses_at_any_port(stock_host, data_root):
    shown = stock_host.shell(f"""cd '{data_root}'; mkfifo input ready
        TMPDIR=. esker --ephemeral --stop-on-eof --bind 127.0.0.1:9100 --ready-file - \\
            <input >ready &
        exec 3>input; head -1 ready; ss -Hltn; exec 3>&-; wait""").stdout.splitlines()
    assert json.loads(shown[0]) == {"http": "127.0.0.1:9100", "kafka": "127.0.0.1:9092",
                                    "binary": None}
    assert {line.split()[3] for line in shown[1:]} == both(9100, 9092)


def test_outputs_name_only_the_ipv4_address(stock_host):
    required("kcat")
    broker = stock_host.broker()
    assert [line["address"] for line in broker.events("listening")] == [
        "127.0.0.1:9000", "127.0.0.1:9092"]
    metadata = json.loads(stock_host.shell("kcat -b '[::1]:9092' -L -J").stdout)
    assert [node["name"] for node in metadata["brokers"]] == ["127.0.0.1:9092"]
    shown = stock_host.shell("curl -sf 'http://[::1]:9000/admin/connections'").stdout
    assert {row["address"] for row in json.loads(shown)["connections"]} == {"127.0.0.1"}


def test_tls_applies_at_both_addresses(stock_host, data_root):
    authority = Authority(data_root)
    pair = authority.server()
    stock_host.broker("--tls-cert", pair.certificate, "--tls-key", pair.key)
    curl = f"curl -6sf --cacert '{authority.certificate}'"
    assert stock_host.shell(f"{curl} https://localhost:9000/healthz").returncode == 0
    assert stock_host.shell(f"{curl} http://localhost:9000/healthz").returncode != 0


@pytest.mark.parametrize("removal", ["ip address delete ::1/128 dev lo",
                                     "echo 1 >/proc/sys/net/ipv6/conf/all/disable_ipv6"])
def test_a_host_without_ipv6_starts_without_a_warning(stock_host, removal):
    assert stock_host.shell(removal).returncode == 0
    broker = stock_host.broker()
    assert listening(stock_host) == {"127.0.0.1:9000", "127.0.0.1:9092"}
    assert not broker.events("ipv6-loopback-taken")


def test_a_taken_port_gets_a_warning(stock_host):
    stock_host.broker("--bind=[::1]:9092", "--bind-kafka=none")
    broker = stock_host.broker("--bind-kafka=127.0.0.1:9092")
    (warning,) = broker.events("ipv6-loopback-taken")
    assert (warning["level"], warning["listener"]) == ("warn", "kafka")
    assert "[::1]:9092" in warning["text"]
    assert listening(stock_host) == both(9000, 9092)


@pytest.mark.parametrize("options", [[], ["--config", PACKAGED]])
@pytest.mark.parametrize("taken", ["127.0.0.1:9092", "[::1]:9092"])
def test_default_addresses_need_the_kafka_port(stock_host, make_broker, taken, options):
    stock_host.broker(f"--bind={taken}", "--bind-kafka=none", "--dual-loopback=off")
    broker = make_broker(*options, start=False, wrapper=stock_host.wrapper)
    broker.has_default_addresses = True
    assert broker.start(ready=False).wait_exit() == 1 and not broker.events("ready")
    assert all(words in broker.log_text() for words in (taken, "another program", "--bind-kafka"))


def test_a_closed_kafka_listener_does_not_take_the_other_address(stock_host):
    stock_host.broker("--bind=127.0.0.1:9092", "--bind-kafka=none", "--dual-loopback=off")
    assert stock_host.broker("--bind=127.0.0.1:9000").events("door-closed")
    assert listening(stock_host) == {"127.0.0.1:9092", *both(9000)}


def test_acls_for_the_ipv4_address_apply(make_broker):
    require_ipv6()
    broker = make_broker("--auth=required", "--dual-loopback=all")
    admin = Admin(broker)
    broker.admin().create_topic("orders")
    alice = admin.add_user("alice")
    with contextlib.closing(KafkaClient(broker.door("kafka").replace("127.0.0.1", "::1"))) as kafka:
        log_in(kafka, alice.secret)
        assert kafka.fetch("orders")["ErrorCode"] == Errors.TOPIC_AUTHORIZATION_FAILED
        admin.allow("alice", "Read", "topic", "orders", host="127.0.0.1")
        assert kafka.fetch("orders")["ErrorCode"] == Errors.NONE
        admin.allow("alice", "Read", "topic", "orders")
        admin.deny("alice", "Read", "topic", "orders", host="127.0.0.0/8")
        assert kafka.fetch("orders")["ErrorCode"] == Errors.TOPIC_AUTHORIZATION_FAILED


def test_the_packaged_options_are_those_of_the_last_release():
    """If an upgrade changes a file that the user has edited, dpkg stops and asks what to do."""
    assert hashlib.sha256(PACKAGED.read_bytes()).hexdigest().startswith("5dca9bbbfabd7f60")
