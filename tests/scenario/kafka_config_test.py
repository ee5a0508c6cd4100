# SPDX-License-Identifier: Apache-2.0
"""--kafka-config, --kafka-env and --print-config, apart from encryption and users."""
import socket
import subprocess

import pytest

from harness.broker import TIMEOUT_S, esker_binary
from harness.kafka_config import AUTHORIZER, PLAIN_MODULE, options_for, print_config, variables

LOCAL = "PLAINTEXT://127.0.0.1:0"
SASL = {"listeners": "SASL_PLAINTEXT://:1", "sasl_enabled_mechanisms": "PLAIN"}
JAAS = "listener_name_sasl__plaintext_plain_sasl_jaas_config"
JAAS_FILE = "-Djava.security.auth.login.config"


def test_the_settings_take_effect(make_broker, tmp_path):
    broker = make_broker(environment=variables(
        listeners=LOCAL, message_max_bytes=10**7, num_partitions=3, cfg_log_retention_hours=2,
        auto_create_topics_enable="False", create_topics="large:1:1, prices:2:1:compact",
        log_flush_interval_messages=1000, num_io_threads=8, nonsense=1))
    kafka, client = broker.kafka(), broker.client()
    (tmp_path / "value").write_bytes(bytes(9 * 10**6))
    subprocess.run(["kcat", "-b", broker.door("kafka"), "-Ptlarge", "-Xmessage.max.bytes=10000000",
                    tmp_path / "value"], check=True, timeout=TIMEOUT_S)
    kafka.call("Metadata", 12, Topics=[{"Name": "orders"}], AllowAutoTopicCreation=True)
    assert kafka.call("CreateTopics", 7, Topics=[{
        "Name": "orders", "NumPartitions": -1, "ReplicationFactor": -1,
    }])["Topics"][0]["NumPartitions"] == 3
    config = client.get("/topics/prices").json["config"]
    assert (config["retention_ms"], config["cleanup_policy"]) == (7200000, "compact")
    assert [line["setting"] for line in broker.events("kafka-setting")] == ["KAFKA_NONSENSE"]
    assert [client.get("/subjects", headers={"Host": host}).status
            for host in ("schema-registry:8081", "rebound.example")] == [200, 403]


@pytest.mark.parametrize("settings, listeners", [
    ({}, [":9092,advertise=localhost:9092"]),
    ({"cfg_zookeeper_connect": "zk:1"}, [":9092"]),
    ({"cfg_advertised_listeners": "PLAINTEXT://h:1"}, [":9092,advertise=h:1"]),
    ({"advertised_host_name": "h", "advertised_port": 2, "port": 1}, [":1,advertise=h:2"]),
    ({"advertised_listeners": "a://h:1, B://[::1]:2",
      "listener_security_protocol_map": "A:PLAINTEXT, b:plaintext"},
     [":1,advertise=h:1", ":2,advertise=[::1]:2"]),
    ({"listeners": "Q://:1,PLAINTEXT://0.0.0.0:2", "controller_listener_names": "Q"}, [":2"])])
def test_listeners_have_the_defaults_of_the_images(settings, listeners):
    assert [line.partition("bind=")[2] for line in options_for(**settings)
            if "protocol=kafka" in line] == listeners


def test_values_are_converted_and_eskers_options_win(tmp_path):
    file = tmp_path / "server.properties"
    file.write_text("broker.rack=file\nlog.retention.minutes=1\nlog.retention.hours=9\n")
    options = options_for(
        f"--kafka-config={file}", "--group-initial-delay=1s", "--topic-default=segment_ms=5",
        "--bind-kafka=h:1", group_initial_rebalance_delay_ms=0, log_roll_hours=1, broker_rack="r",
        offsets_retention_minutes=2, connections_max_idle_ms=-1, log4j_root_loglevel="TRACE",
        log_cleanup_policy="compact, delete", log_dirs=tmp_path, log_flush_interval_ms=9)
    assert set(options) == {
        "group-initial-delay = 1s", "topic-default = segment_ms=5", "rack = r", "log-level = debug",
        "topic-default = log.retention.ms=60000", "offsets-retention = 120000ms",
        "topic-default = log.cleanup.policy=compact,delete", "kafka-idle-timeout = 30d",
        f"data-dir = {tmp_path}", "bind-kafka = none", "allowed-hosts = auto",
        "listener = name=PLAINTEXT,protocol=kafka,bind=h:1",
        "listener = name=http,protocol=http,bind=127.0.0.1:9000"}
    file.write_text("\n".join(options))
    assert options_for("--kafka-env=false", f"--config={file}") == options


@pytest.mark.parametrize("encoding, newline", [("utf-8-sig", "\r\n"), ("latin-1", "\r")])
def test_properties_are_read_as_in_java(tmp_path, encoding, newline):
    file = tmp_path / "server.properties"
    file.write_text("num.partitions 2\n! not continued \\\n  num.parti\\\n  tions : 1\\ \n\t2 \n\n"
                    "log.dirs=/é\\u00e9\\ud83d\\ude00\\:\\\\\n#last", encoding, newline=newline)
    assert {"auto-create-topics = 12", "data-dir = /éé😀:\\"} < set(
        options_for(f"--kafka-config={file}"))


@pytest.mark.parametrize("contents, cause", [
    ("port=1".encode("utf-16"), "UTF-16"), (b"", "no settings"), (b"\nlog.dir=\\users", "line 2"),
    (b'port=1\n"listeners"=SSL://:1', "line 2"), (b"export KAFKA_LISTENERS=SSL://:1", "line 1")])
def test_a_file_that_may_be_misread_is_refused(tmp_path, contents, cause):
    (tmp_path / "file").write_bytes(contents)
    done = print_config(f"--kafka-config={tmp_path}/file")
    assert done.returncode == 2 and cause in done.stderr


@pytest.mark.parametrize("settings, remedy", [
    ({"listeners": "SSL://:1"}, "Set ssl.keystore.location"),
    ({"listeners": "SSL://:1", "ssl_client_auth": "requested"}, "required or none"),
    ({"listeners": "SECURE://:1"}, "Map the listener SECURE"),
    ({"listeners": '"PLAINTEXT://:1"'}, "without quotes"),
    ({"listeners": "SASL_PLAINTEXT://:1"}, "cannot offer GSSAPI"),
    ({"listeners": LOCAL, "advertised_listeners": "SSL://h:1"}, "Add its listener SSL"),
    ({"listeners": LOCAL, "cfg_listeners": "PLAINTEXT://:1"}, "Remove one"),
    (SASL | {JAAS: f'{PLAIN_MODULE} user_a="hidden"'}, "semicolon"),
    (SASL | {JAAS: f'{PLAIN_MODULE} user_a="${{hidden}}";'}, "placeholder"),
    (SASL | {JAAS: "com.example.Ldap required;"}, "no login modules"),
    (SASL | {"client_passwords_file": "/x"}, "remove it"),
    ({"listener_name_a_plain_sasl_server_callback_handler_class": "x"}, "no Java classes"),
    ({"authorizer_class_name": "com.example.Opa"}, "StandardAuthorizer"),
    ({"authorizer_class_name": AUTHORIZER, "super_users": "*"}, "no wildcard"),
    ({"authoriser_class_name": AUTHORIZER}, "Correct its name"),
    ({"ssl_enabled_protocols": "TLSv1.3"}, "Add TLSv1.2"),
    ({"listeners ": " SSL://:1"}, "Set ssl.keystore.location"),
    ({"listeners: a": "hidden"}, "equals sign after KAFKA_LISTENERS."),
    ({"listeners": "A://:1,ssl.key.password=hidden"}, "is no listener"),
    ({"listener_security_protocol_map": "A:SSL,\u00a0PLAINTEXT:SSL"}, "invisible"),
    ({"security_inter_broker_protocol": "SASL_SSL"}, "No listener has this protocol"),
    ({"inter_broker_listener_name": "SECURE", "listener": "SECURE://:1"}, "has this name"),
    ({"listener_security_protocol_map": "SECURE:SASL_SSL"}, "Map the listener PLAINTEXT"),
    ({"listener_security_protocol_map": "PLAINTEXT:PLAINTEXT,B:SASL"}, "Map the listener B"),
    ({"listeners": "A://:1", "listener_security_protocol_map": "A:SASL_TLS"}, "Map the listener A"),
    ({"listener_security_protocol_map": "PLAINTEXT:SSL,PLAINTEXT:PLAINTEXT"}, "two protocols"),
    (SASL | {"listeners": "SASL_PLAINTEXT://:1,PLAINTEXT://:2",
             "security_inter_broker_protocol": "SASL_PLAINTEXT",
             "inter_broker_listener_name": "PLAINTEXT"}, "has the protocol PLAINTEXT"),
    (SASL | {"listeners": "SASL_PLAINTEXT://:1,PLAINTEXT://:2", "controller_listener_names": "Q",
             "process_roles": "broker,controller"}, "PLAINTEXT would admit every client"),
    ({"listeners": "PLAINTEXT://:1", "process_roles": "broker,controller",
      "controller_quorum_voters": "1@host:1"}, "PLAINTEXT would admit every client"),
    (SASL | {JAAS: f'{PLAIN_MODULE} user_a="";'}, "password is empty"),
    (SASL | {"opts": f"{JAAS_FILE}=/first {JAAS_FILE}=/last"}, "/last"),
    ({"log_dirs": '"/data"'}, "without quotes"),
    ({"delete_topic_enable": "false"}, "ACL"),
    ({"log_retention_hours": "1 # hour"}, "whole number"),
    ({"process_roles": "controller"}, "Remove this service")])
def test_a_setting_that_cannot_be_honoured_is_refused(settings, remedy):
    done = print_config(**settings)
    assert done.returncode == 2 and remedy in done.stderr and "hidden" not in str(done)
    assert all(line[:1] in "#" for line in done.stdout.splitlines())


@pytest.mark.parametrize("sign", [
    {"controller_quorum_voters": "1@a:1,2@b:1"}, {"process_roles": "broker"}, {"broker_id": 2},
    {"offsets_topic_replication_factor": 3}, {"transaction_state_log_min_isr": 2},
    {"broker_id_command": "hostname"}])
def test_one_of_several_brokers_needs_a_cluster(sign, tmp_path):
    node = ["--cluster-bind=:9003", "--cluster-advertise=a:9003", "--cluster-key=key",
            f"--data-dir={tmp_path}"]
    assert "ESKER_JOIN=" in print_config(*node, **sign).stderr
    assert options_for(*node, "--join=a:9003,b:9003", **sign)
    (tmp_path / "esker.meta").touch()
    assert options_for(*node, **sign)


def print_in_image(mounts, *options):
    """The mount namespace looks like an image, whose user has named another --config."""
    if subprocess.run(["unshare", "-rm", "true"], check=False).returncode != 0:
        pytest.skip("needs user namespaces")
    script = f"""exec 3<"$0"; mount -t tmpfs none /mnt; mount -t tmpfs none /etc
        echo shards=1 | tee /etc/esker.conf /etc/own.conf; mkdir -p /mnt/shared/config
        mkdir -p /etc/kafka/kraft; put() {{ echo listeners=SSL://:1 >"$1"; }}; {mounts}
        setpriv --bounding-set=-all /dev/fd/3 --kafka-env --print-config --config=/etc/own.conf "$@"
        """
    return subprocess.run(["unshare", "-rm", "sh", "-ec", script, esker_binary(), *options],
                          text=True, capture_output=True, timeout=TIMEOUT_S, check=False)


@pytest.mark.parametrize("mode, remedy", [("700", "no certificate"), ("0", "Permission denied")])
def test_a_mounted_file_is_never_skipped(mode, remedy):
    mounts = f"put /mnt/shared/config/server.properties; chmod {mode} /mnt/shared"
    assert remedy in print_in_image(mounts).stderr


@pytest.mark.parametrize("path, then", [
    ("/etc/kafka/server.properties", ":"), ("/etc/kafka/kraft/server.properties", ":"),
    ("/mnt/server.properties", "mount --bind /mnt/server.properties /mnt/server.properties")])
def test_a_mounted_file_that_nothing_names_ends_the_start(path, then):
    mounts = f"put {path}; {then}"
    done = print_in_image(mounts)
    assert done.returncode == 2 and f"'kafka-server-start {path}'" in done.stderr
    assert "no certificate" in print_in_image(mounts, f"--kafka-config={path}").stderr
    assert "no certificate" in print_in_image(f"{mounts}; cp {path} /mnt/shared/config").stderr
    assert print_in_image("put /mnt/client.properties").returncode == 0


def test_a_protection_without_effect_is_reported():
    assert "AUTH: ignored. It protects no" in print_config(ssl_client_auth="required").stdout


def test_strict_acls_apply_without_an_authorizer():
    assert "super-users = *" not in options_for("--strict-acls", **SASL)


def test_kafkas_data_stays_untouched(make_broker):
    broker = make_broker(environment=variables(listeners=LOCAL), start=False)
    broker.data_dir.mkdir()
    (broker.data_dir / "meta.properties").touch()
    assert broker.start(ready=False).wait_exit() == 2 and "mirror" in broker.log_text()
    assert [path.name for path in broker.data_dir.iterdir()] == ["meta.properties"]
    assert "mirror" in print_config(log_dirs=f"/new,{broker.data_dir}").stderr


def test_the_printed_configuration_has_each_outcome_and_no_secret():
    text = print_config("--tier-endpoint=https://me:hidden/@store?hidden", **SASL, other="hidden",
                        jmx_port=1, **{JAAS: f'{PLAIN_MODULE} user_a="hidden";'}).stdout
    assert "hidden" not in text and "users=/run/secrets/SASL_PLAINTEXT.users,sasl=PLAIN" in text
    for outcome in ("LISTENERS: applied", "JMX_PORT: not needed", "OTHER: ignored"):
        assert f"# KAFKA_{outcome}. " in text


@pytest.mark.parametrize("settings", [
    {"listeners": "SASL_PLAINTEXT://:1,\nPLAINTEXT://:2,\nCONTROLLER://:3\n"},
    {"listeners": "SASL_PLAINTEXT://:1,PLAINTEXT://:2,B://:3", "controller_listener_names": "A,B"},
    {"listener_security_protocol_map": "SASL_PLAINTEXT:SASL_PLAINTEXT,UNUSED:SASL"},
    {"listener_security_protocol_map": "SASL_PLAINTEXT:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT"}])
def test_settings_that_open_no_unintended_port_are_accepted(settings):
    options = "".join(options_for(process_roles="broker,controller", **(SASL | settings)))
    assert "sasl=PLAIN" in options and "bind=:3" not in options


def test_an_empty_list_of_listeners_opens_no_default(tmp_path):
    (tmp_path / "file").write_text("listeners=\n")
    assert "It is empty" in print_config(f"--kafka-config={tmp_path}/file").stderr


@pytest.mark.parametrize("option, variable", [("bind", "BIND"), ("bind-registry", "BIND_REGISTRY")])
def test_a_taken_port_names_its_remedy(tmp_path, option, variable):
    with socket.create_server(("127.0.0.1", 0)) as taken:
        done = subprocess.run(
            [esker_binary(), f"--data-dir={tmp_path}", "--bind=127.0.0.1:0",
             f"--{option}=127.0.0.1:{taken.getsockname()[1]}"], env=variables(listeners=LOCAL),
            capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    assert done.returncode != 0 and f"port with --{option} or ESKER_{variable}" in done.stderr
