# SPDX-License-Identifier: Apache-2.0
"""Kafka's commands, as the image that replaces Kafka's has them."""
import contextlib
import os
import pathlib
import re
import signal
import socket
import subprocess

import pytest

from compare import commands
from compare.sides import Esker
from harness.broker import TIMEOUT_S, esker_binary
from harness.certificates import Authority
from harness.kafka_config import PLAIN_MODULE, variables
from harness.waiting import until

PROGRAM = pathlib.Path(os.environ.get("ESKER_BUILD") or pathlib.Path(esker_binary()).parent,
                       "kafka_tools")
SCRAM_MODULE = "org.apache.kafka.common.security.scram.ScramLoginModule required"


def attempt(words, feed="", **more):
    done = subprocess.run(words, executable=PROGRAM, input=feed.encode(), capture_output=True,
                          timeout=TIMEOUT_S, check=False, **more)
    return done.returncode, done.stdout.decode(), done.stderr.decode()


def run(address, line, feed=""):
    code, output, errors = attempt([*f"kafka-{line}".split(), "--bootstrap-server", address], feed)
    assert code == 0, errors
    return output


@contextlib.contextmanager
def running(address, line):
    with subprocess.Popen([*f"kafka-{line}".split(), "--bootstrap-server", address], text=True,
                          executable=PROGRAM, stdout=subprocess.PIPE) as process:
        try:
            yield process
        finally:
            process.kill()


def test_the_output_and_the_exit_codes_are_kafkas(make_broker, tmp_path):
    results = commands.run_all(attempt, Esker(make_broker), tmp_path)
    mistakes = [f"Esker: {ours}\nKafka: {kafkas}" for ours, kafkas in
                zip(results, commands.recorded(), strict=True) if ours != kafkas]
    assert not mistakes, "\n".join(mistakes)


@pytest.mark.parametrize("line, message", [
    ("kafka-topics.sh --list --zookeeper zk:2181", "no flag --zookeeper; use --bootstrap-server"),
    ("kafka-topics --create --topic a --replica-assignment 1", "no flag --replica-assignment"),
    ("kafka-topics --list --partitions 3", "--partitions does not go with"),
    ("kafka-topics --list --topic a --topic b", "--topic is given more than once"),
    ("kafka-topics --alter --topic a --config retention.ms=1", "use kafka-configs"),
    ("kafka-topics --list orders", "'orders' belongs to no flag"),
    ("kafka-configs --describe --entity-type brokers", "must be topics or users"),
    ("kafka-configs --alter --user a --add-config producer_byte_rate=1", "producer_byte_rate"),
    ("kafka-console-producer --topic a --producer-property linger.ms=5", "linger.ms"),
    ("kafka-console-consumer --topic a --property print.epoch=true", "print.epoch"),
    ("kafka-console-consumer --topic a --partition 0 --group g", "--group does not go with"),
    ("kafka-console-consumer --topic a --command-property ssl.provider=x", "ssl.provider"),
    ("kafka-consumer-groups --reset-offsets --group g --all-topics --by-duration 5m", "PT30M"),
    ("kafka-console-consumer --topic a --partition 0 --offset 5 --from-beginning",
     "--from-beginning does not go with"),
    ("kafka-consumer-groups --reset-offsets --group g --topic a --to-datetime 2030-02-30T00:00:00",
     "--to-datetime needs"),
    ("kafka-configs --alter --user a --add-config SCRAM-SHA-256=[iterations=4096,a=b,password=p]",
     "write SCRAM-SHA-256="),
    ("kafka-cluster unregister", "only cluster-id")])
def test_what_is_not_supported_fails_by_name_before_any_request(line, message):
    with socket.create_server(("127.0.0.1", 0)) as server:
        code, _, errors = attempt([*line.split(), "--bootstrap-server",
                                   f"127.0.0.1:{server.getsockname()[1]}"])
        assert code == 1 and message in errors
        server.setblocking(False)
        pytest.raises(BlockingIOError, server.accept)


def test_a_command_that_keeps_retrying_says_why_before_it_gives_up(make_broker):
    broker = make_broker("--auth", "required")
    words = ["kafka-topics", "--list", "--bootstrap-server", broker.door("kafka")]
    with subprocess.Popen(words, executable=PROGRAM, stderr=subprocess.PIPE, text=True) as process:
        line = process.stderr.readline()
        process.kill()
    assert line.startswith("Warning: ") and "security.protocol" in line


def test_storage_makes_ids_and_changes_nothing(tmp_path):
    ids = {attempt(["kafka-storage", "random-uuid"])[1] for _ in range(2)}
    assert len(ids) == 2 and all(re.fullmatch(r"\w[\w-]{21}\n", each) for each in ids)
    (tmp_path / "server.properties").write_text(f"log.dirs={tmp_path}/data\n")
    words = ["kafka-storage", "format", "-t", "id", "-c", tmp_path / "server.properties", "-g"]
    assert attempt(words)[0] == 0 and not (tmp_path / "data").exists()
    code, _, errors = attempt([*words, "--add-scram", "SCRAM-SHA-256=[name=a,password=b]"])
    assert code == 1 and "--add-scram is not supported" in errors


@pytest.mark.parametrize("variable, setting", [
    ("KAFKA_CFG_NUM_PARTITIONS", "num.partitions"), ("KAFKA_NUM__PARTITIONS", "\tnum.partitions")])
def test_an_override_wins_over_every_spelling_of_a_variable(tmp_path, variable, setting):
    script = pathlib.Path(__file__).parents[2] / "packaging/kafka/kafka-server-start.sh"
    (tmp_path / "file").write_text("# The KAFKA_ variables apply\n")
    (tmp_path / "start-esker").write_text(
        f'#!/bin/sh\nexec "{esker_binary()}" --print-config "$@"')
    (tmp_path / "start-esker").chmod(0o755)
    printed = subprocess.check_output(
        ["sh", script, tmp_path / "file", "--override", f"{setting}=3"], text=True,
        env=variables(log_retention_ms=5000) | {
            variable: "2", "PATH": f"{tmp_path}:{os.defpath}", "TMPDIR": tmp_path})
    assert "default-partitions = 3" in printed and "retention.ms=5000" in printed


def test_health_checks_fail_without_the_broker_and_others_wait_for_it(make_broker, make_cluster,
                                                                      tmp_path):
    address = make_cluster(0).reserve_address()
    (tmp_path / "quick").write_text("default.api.timeout.ms=0\n")

    def check(seconds):
        return [attempt(words)[0] for words in (
            ["cub", "kafka-ready", "-b", f"PLAINTEXT://{address}", "1", seconds],
            ["kafka-broker-api-versions", f"--bootstrap-server={address}"],
            ["kafka-topics", "--list", "--bootstrap-server", address, "--command-config",
             tmp_path / "quick"])]

    assert check("0") == [1, 1, 1]
    with running(address, "topics --create --topic late") as waiting:
        make_broker(f"--bind-kafka={address}")
        assert waiting.communicate(timeout=TIMEOUT_S)[0] == "Created topic late.\n"
    assert check("60") == [0, 0, 0]
    assert attempt(["cub", "kafka-ready", "-b", address, "2", "0"])[0] == 1


def test_the_timeout_holds_with_several_bootstrap_servers(make_broker, make_cluster, tmp_path):
    absent = make_cluster(0).reserve_address()
    address = make_broker("--topic=orders", f"--advertise-kafka={absent}").door("kafka")
    (tmp_path / "quick").write_text("default.api.timeout.ms=0\n")
    code, _, errors = attempt(["kafka-get-offsets", f"--bootstrap-server={absent},{address}",
                               "--command-config", tmp_path / "quick"])
    assert code == 1 and f"Timed out waiting for the broker: {absent}" in errors


def test_the_login_and_tls_come_from_the_command_config(make_broker, tmp_path):
    authority = Authority(tmp_path)
    server, client = authority.server(), authority.client()
    subprocess.run(["openssl", "pkcs12", "-export", "-passout", "pass:hidden", "-in",
                    client.certificate, "-inkey", client.key, "-out", tmp_path / "client.p12"],
                   check=True)
    broker = make_broker(f"--tls-cert={server.certificate}", f"--tls-key={server.key}", start=False,
                         environment=variables(
        listeners="A://127.0.0.1:0", listener_security_protocol_map="A:SASL_SSL",
        sasl_enabled_mechanisms="PLAIN,SCRAM-SHA-256,SCRAM-SHA-512",
        listener_name_a_ssl_client_auth="required", ssl_truststore_location=authority.certificate,
        listener_name_a_plain_sasl_jaas_config=f"{PLAIN_MODULE} user_root=first;"))
    address = broker.start(ready=False).wait_for_event("listening", listener="A")["address"]
    settings = {"security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN",
                "sasl.jaas.config": f'{PLAIN_MODULE} \\\n  username="root" password="first";',
                "ssl.truststore.location": authority.certificate, "ssl.truststore.type": "PEM",
                "ssl.keystore.location": tmp_path / "client.p12", "ssl.keystore.password": "hidden",
                "default.api.timeout.ms": 0}

    def ask(*words, changes=(), **more):
        lines = (f"{name} = {value}\n" for name, value in (settings | dict(changes)).items())
        (tmp_path / "client").write_text("".join(lines), "utf-8-sig", newline="\r\n")
        return attempt([*(words or ["kafka-cluster", "cluster-id"]), "--bootstrap-server", address,
                        "--command-config", tmp_path / "client"], **more)

    assert ask("kafka-configs", "--alter", "--user", "a,b", "--add-config",
               "SCRAM-SHA-256=[password=p=1],SCRAM-SHA-512=[iterations=4097,password=p=1]")[0] == 0
    for bits in (256, 512):
        assert ask(changes={"sasl.mechanism": f"SCRAM-SHA-{bits}", "sasl.jaas.config":
                            f'{SCRAM_MODULE} username="a,b" password="p=1";'})[0] == 0
    (tmp_path / "jaas").write_text(
        f"KafkaClient {{ {PLAIN_MODULE} username=root password=first; }};")
    assert ask(changes={"sasl.jaas.config": ""},
               env={"KAFKA_OPTS": f"-Djava.security.auth.login.config={tmp_path}/jaas"})[0] == 0
    for name, value, message in [
            ("sasl.jaas.config", f"{PLAIN_MODULE} username=root password=x;", "SASL_AUTH"),
            ("ssl.truststore.location", "", "TLS with"),
            ("ssl.keystore.password", "x", "key store"),
            ("ssl.keystore.location", "", "127.0.0.1"), ("ssl.cipher.suites", "x", "not supported"),
            ("security.protocol", "PLAINTEXT", "security.protocol")]:
        code, output, errors = ask(changes={name: value})
        assert (code, output) == (1, "") and message in errors, errors


def test_consumers_share_a_group_and_commit_what_they_have_printed(make_broker):
    address = make_broker("--topic=orders:2", "--group-initial-delay=0ms").door("kafka")
    line = "console-consumer --topic orders --group shop --from-beginning"
    with running(address, line) as one, running(address, line) as other:
        until(lambda: re.findall(r"console-consumer +(\d)", run(
            address, "consumer-groups --describe --group shop --members")) == ["1", "1"])
        run(address, "console-producer --topic orders --sync", "a\nb\n")
        assert sorted(each.stdout.readline() for each in (one, other)) == ["a\n", "b\n"]
        for each in (one, other):
            each.send_signal(signal.SIGINT)
        assert [each.wait(TIMEOUT_S) for each in (one, other)] == [130, 130]
    rows = run(address, "consumer-groups --describe --all-groups").split("\n")[2:-1]
    assert [row.split()[3:7] for row in rows] == [["1", "1", "0", "-"]] * 2


def test_a_topics_limit_refuses_only_the_lines_above_it(make_broker):
    address = make_broker().door("kafka")
    short = f":{address.rpartition(':')[2]},"  # Kafka's commands accept this form too.
    run(short, "topics --create --topic small --config max.message.bytes=1000")
    lines = [f"h:{number}\tkey\t{'x' * (2000 if number == 77 else number)}\n"
             for number in range(100)]
    code, _, errors = attempt(
        ["kafka-console-producer", "--topic=small", "--broker-list", address,
         "--property=parse.key=true", "--property=parse.headers=true"], "".join(lines))
    assert code == 0 and re.findall(r"(\d+) records were not written", errors) == ["1"]
    assert run(address, "console-consumer --topic small --partition 0 --offset 0 --max-messages 99 "
               "--property print.key=true --property print.headers=true") == "".join(
        lines[:77] + lines[78:])


def test_read_committed_skips_aborted_records(make_broker):
    from confluent_kafka import Producer
    address = make_broker("--topic=orders").door("kafka")
    producer = Producer({"bootstrap.servers": address, "transactional.id": "t"})
    producer.init_transactions(TIMEOUT_S)
    for value, end in [("a", producer.commit_transaction), ("b", producer.abort_transaction),
                       ("c", producer.commit_transaction)]:
        producer.begin_transaction()
        producer.produce("orders", value)
        producer.flush()
        end(TIMEOUT_S)
    line = "console-consumer --topic orders --partition 0 --offset 0 --max-messages 2"
    assert run(address, line) == "a\nb\n"
    assert run(address, f"{line} --isolation-level read_committed") == "a\nc\n"


def test_lines_reach_the_leaders_of_a_cluster_in_every_compression(make_cluster):
    cluster = make_cluster(3, "--group-initial-delay=0ms")
    address = next(iter(cluster)).door("kafka")
    run(address, "topics --create --topic orders --partitions 6")
    lines = [f"{number}\t{'x' * (number % 300)}" for number in range(1000)]
    for codec in ("gzip", "snappy", "lz4", "zstd"):
        run(address, f"console-producer --topic orders --property parse.key=true "
            f"--compression-codec {codec}", "\n".join(lines))
    output = run(address, "console-consumer --topic orders --from-beginning --group g "
                 "--max-messages 4000 --property print.key=true")
    assert sorted(output.splitlines()) == sorted(lines * 4)
    assert run(address, "consumer-groups --list") == "g\n"
    code, _, errors = attempt(
        ["kafka-console-producer", "--topic=orders", "--broker-list", address], "x" * (2 << 20))
    assert code == 1 and "max.request.size" in errors


@pytest.mark.slow
def test_a_consumer_outlives_its_bootstrap_server(make_cluster):
    first, *others = make_cluster(3, "--group-initial-delay=0ms")
    address = others[0].door("kafka")
    run(address, "topics --create --topic orders --replication-factor 3")
    with running(first.door("kafka"), "console-consumer --topic orders --from-beginning") as reader:
        run(address, "console-producer --topic orders --sync", "before\n")
        assert reader.stdout.readline() == "before\n"
        first.kill9()
        run(address, "topics --alter --topic orders --partitions 2")
        run(address, "console-producer --topic orders --sync", "after\nafter\n")
        assert [reader.stdout.readline() for _ in range(2)] == ["after\n"] * 2
