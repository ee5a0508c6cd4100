# SPDX-License-Identifier: Apache-2.0
"""Following the remedy of a client's warning ends it, and a similar healthy client raises none."""
import contextlib
import re
import shlex
import signal
import socket
import ssl
import struct
import time

import pytest

from harness import members
from harness.access import Admin
from harness.broker import pause
from harness.certificates import Authority
from harness.kafka import batch, frame
from harness.kafka_errors import Errors
from harness.logins import sasl
from harness.raw import RawConnection
from harness.status import problems_in, status_text
from harness.waiting import until

REPEATS = 6  # One more than a warning needs.


def warnings(client, stuck_after_ms=1):
    """Leaves out the slow flushes of a loaded machine."""
    health = client.get(f"/status?stuck_after_ms={stuck_after_ms}").json["health"]
    return [each for each in problems_in(health) if each["reason"] != "flushes_slow"]


def warning_of(client, attempt, words=""):
    """Repeats the attempt until the status warns of it."""
    def found():
        attempt()
        return [each for each in warnings(client, 200)
                if each["reason"] == "client_refused" and words in each["cause"]]

    return until(found, lambda: accounts(client))[0]


def accounts(client, query=""):
    return client.get(f"/admin/clients?details=1&{query}").json["clients"]


def refusals(client):
    return {(account["protocol"], error["kind"]) for account in accounts(client)
            for error in account["errors"] if not error["transient"]}


def command_in(remedy):
    return shlex.split(re.search("`esk (.*?)`", remedy)[1])


def describe(kafka, topic, **fields):
    return kafka.call("Metadata", 12, Topics=[{"Name": topic}], **fields)["Topics"][0]["ErrorCode"]


@pytest.fixture
def admin(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic("pay")
    return admin


def test_each_remedy_for_an_acl_gives_only_the_missing_right(admin):
    kafka = admin.add_user("ann").kafka

    def follow(warning):
        admin.broker.esk(*command_in(warning["remedy"]), "--key", admin.secret)

    warning = warning_of(admin.http, lambda: describe(kafka, "pay"))
    assert "to describe this topic" in warning["cause"]
    follow(warning)
    assert describe(kafka, "pay") == kafka.produce("pay", batch("v"))["ErrorCode"] == Errors.NONE
    assert kafka.fetch("pay")["ErrorCode"] == Errors.TOPIC_AUTHORIZATION_FAILED
    follow(warning_of(admin.http, lambda: kafka.fetch("pay"), "to read this topic"))
    assert kafka.fetch("pay")["ErrorCode"] == Errors.NONE

    admin.deny("ann", "Write", "topic", "pay")
    remedy = warning_of(admin.http, lambda: kafka.produce("pay", batch("v")), "denies")["remedy"]
    assert "esk acl remove" in remedy and "esk acl add" not in remedy
    admin.broker.esk("acl", "remove", "--deny-principal", "User:ann", "--operation", "Write",
                     "--topic", "pay", "--key", admin.secret)
    assert kafka.produce("pay", batch("v"))["ErrorCode"] == Errors.NONE
    until(lambda: not warnings(admin.http))


def test_a_refused_consumer_gets_a_command_and_no_advice_on_its_network(admin):
    kafka = admin.add_user("ann").kafka
    admin.allow("bob", "Read", "group", "billing")
    admin.allow("ann", "Read", "topic", "pay")

    def find():
        describe(kafka, "pay")
        return kafka.call("FindCoordinator", 3, Key="billing")["ErrorCode"]

    remedy = warning_of(admin.http, find)["remedy"]
    assert [each["remarks"] for each in accounts(admin.http, "user=ann")] == [[]]
    admin.broker.esk(*command_in(remedy), "--key", admin.secret)
    assert find() == Errors.NONE


def test_successful_commands_of_a_user_count_as_no_error(admin):
    ann = admin.add_user("ann")
    admin.allow("ann", "All", "topic", "pay")
    ann.http.post("/groups/g/commit", {"topic": "pay", "partition": 0, "offset": 0})
    for command in ("topic describe pay", "group describe g", "status", "topic list", "group list",
                    "topic config pay", "produce pay", "consume pay"):
        admin.broker.esk(*command.split(), "--key", ann.secret, stdin="v\n")
    assert not [error for each in accounts(admin.http) for error in each["errors"]
                if error["kind"] == "FORBIDDEN"]
    assert not refusals(admin.http)


def test_an_unknown_effect_or_remedy_is_left_out(admin):
    ann = admin.add_user("ann")
    warning = warning_of(admin.http, lambda: ann.http.get("/admin/connections"))
    assert warning["effect"] == warning["remedy"] == ""
    until(lambda: ann.http.get("/admin/connections") and re.search(
        r"  warning .*user ann.*\n\n",
        status_text(admin.broker, "--key", admin.secret, "--stuck-after", "500ms")))


def test_a_record_that_is_too_large_after_decompression_is_logged_at_once(make_broker):
    broker = make_broker("--max-record-bytes", "5000")
    broker.client().create_topic("orders", max_message_bytes=1000)
    kafka, large = broker.kafka(), batch(b"v" * 5001, attributes=1)
    assert kafka.produce("orders", batch(b"v" * 5000, attributes=1))["ErrorCode"] == Errors.NONE
    for data in batch(b"v" * 2000), large:
        assert kafka.produce("orders", data)["ErrorCode"] == Errors.MESSAGE_TOO_LARGE
    event = broker.wait_for_event("record-too-large", topic="orders", client_id="test")
    assert "5001 bytes" in str(event)
    warning = warning_of(broker.client(), lambda: kafka.produce("orders", large))
    assert "raise `--max-record-bytes`" in warning["remedy"]
    assert len(broker.events("record-too-large")) == 1
    broker.restart("--max-record-bytes", "6000")
    assert broker.kafka().produce("orders", large)["ErrorCode"] == Errors.NONE


class Secured:
    """A broker with a TLS listener for each protocol. Kafka's demands a client certificate."""

    def __init__(self, make_broker, make_cluster, folder):
        self.authority, ports = Authority(folder), make_cluster(0)
        pair = self.authority.server()
        self.addresses = {name: ports.reserve_address() for name in ("kafka", "http", "binary")}
        self.broker = make_broker(*(
            f"--listener=name=safe-{name},protocol={name},bind={address},"
            f"tls-cert={pair.certificate},tls-key={pair.key}"
            + (f",tls-client-ca={self.authority.certificate}" if name == "kafka" else "")
            for name, address in self.addresses.items()))

    def send(self, protocol, data):
        with RawConnection(self.addresses[protocol]).socket as raw, contextlib.suppress(OSError):
            raw.sendall(data)
            raw.shutdown(socket.SHUT_WR)
            while raw.recv(65536):
                pass

    def is_served(self, context):
        with (RawConnection(self.addresses["kafka"]).socket as raw, contextlib.suppress(OSError),
              context.wrap_socket(raw, server_hostname="localhost") as secure):
            secure.sendall(frame("ApiVersions", 0, {}, 1, "app"))
            return bool(secure.recv(4))
        return False


@pytest.fixture
def secured(make_broker, make_cluster, tmp_path):
    return Secured(make_broker, make_cluster, tmp_path)


@pytest.mark.parametrize("version", ["TLSv1_2", "TLSv1_3"])
def test_the_remedies_lead_a_client_through_its_tls_settings(secured, version):
    client, context = secured.broker.client(), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.maximum_version = ssl.TLSVersion[version]

    def remedy(cause):
        return warning_of(client, lambda: secured.is_served(context), cause)["remedy"]

    plain = warning_of(client, lambda: secured.send("kafka", frame("ApiVersions", 0, {}, 1, "app")))
    assert re.fullmatch(r"A client \(127.0.0.1\) had \d+ failed TLS handshakes .*: at the listener "
                        r"safe-kafka, it sent a request without TLS\.", plain["cause"])
    assert "security.protocol=SSL" in plain["remedy"]
    assert "the authority that signed" in remedy("rejected the broker's certificate")
    context.load_verify_locations(secured.authority.certificate)
    assert "tls-client-ca" in remedy("sent no client certificate")
    wrong, right = secured.authority.expired_server(), secured.authority.client()
    context.load_cert_chain(wrong.certificate, wrong.key)
    assert "Renew the client's certificate" in remedy("did not pass verification")
    context.load_cert_chain(right.certificate, right.key)
    assert secured.is_served(context)
    until(lambda: not warnings(client))


def test_two_tls_mistakes_from_one_address_get_a_warning_each(secured):
    client, context = secured.broker.client(), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)

    def shows_both():
        secured.send("kafka", frame("ApiVersions", 0, {}, 1, "app"))
        assert not secured.is_served(context)
        causes = " ".join(each["cause"] for each in warnings(client, 200))
        return causes.count("without TLS") == causes.count("rejected the broker's") == 1

    until(shows_both, lambda: accounts(client))


def test_a_client_that_rejects_the_certificate_and_resets_is_counted(secured):
    client, context = secured.broker.client(), ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
    context.maximum_version = ssl.TLSVersion.TLSv1_2
    hello, received = ssl.MemoryBIO(), b""
    server_hello_done, unknown_ca_alert = b"\x0e\0\0\0", b"\x15\3\3\0\2\2\x30"
    with contextlib.suppress(ssl.SSLWantReadError):
        context.wrap_bio(ssl.MemoryBIO(), hello, server_hostname="a").do_handshake()
    with RawConnection(secured.addresses["http"]).socket as raw:
        raw.sendall(hello.read())
        while not received.endswith(server_hello_done):
            received += raw.recv(65536) or pytest.fail("the broker closed the connection")
        assert not refusals(client)
        pause(secured.broker.process)  # The broker then finds the alert and the reset together.
        raw.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
        raw.sendall(unknown_ca_alert)
    secured.broker.process.send_signal(signal.SIGCONT)
    assert until(lambda: refusals(client)) == {("http", "TLS_CERTIFICATE_REJECTED")}
    assert re.search(rb'tls_handshakes_total{.*"failed"} 1\n', client.get("/metrics").body)


def test_port_probes_at_a_tls_listener_stay_silent(secured):
    hello, client = ssl.MemoryBIO(), secured.broker.client()
    with contextlib.suppress(ssl.SSLWantReadError):
        ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT).wrap_bio(ssl.MemoryBIO(), hello,
                                                         server_hostname="a").do_handshake()
    ssl3_hello = b"\x16\3\0\0\x2d\1\0\0\x29\3\0" + bytes(33) + b"\0\2\0\x2f\1\0"
    for probe in b"", b"\n", b"PING\r\n", bytes(8), ssl3_hello, hello.read():
        for protocol in secured.addresses:
            secured.send(protocol, probe)
    assert not refusals(client) and len(accounts(client)) == 1
    secured.send("http", b"GET /topics HTTP/1.1\r\n\r\n")
    secured.send("binary", b"ES01\0\0\0\0")
    until(lambda: refusals(client) == {("http", "TLS_REQUIRED"), ("binary", "TLS_REQUIRED")})


def test_a_producer_that_never_arrives_gets_a_remark(make_broker, make_cluster):
    address = make_cluster(0).reserve_address()
    broker = make_broker("--advertise-kafka", address)
    client, kafka = broker.client(), broker.kafka()
    client.create_topic("orders")
    kafka.call("InitProducerId", 4, TransactionalId=None)
    for _ in range(REPEATS):
        describe(kafka, "orders")
    assert re.search(f"\nremark +The client has been sent to {address}.* An idle client",
                     broker.esk("client", "describe", "test").stdout)
    assert "remarks on 1 of" in broker.esk("client", "list").stderr and not warnings(client)
    kafka.produce("orders", batch("v"))
    assert [each["remarks"] for each in accounts(client, "client_id=test")] == [[]]


def test_an_earlier_arrival_does_not_hide_an_unreached_coordinator(broker, client):
    client.create_topic("orders")
    kafka = broker.kafka()
    kafka.fetch("orders")
    [warning] = until(lambda: kafka.call("FindCoordinator", 3, Key="g") and warnings(client))
    assert warning["reason"] == "kafka_address_unreached"
    kafka.fetch("orders")
    assert not warnings(client)


def test_an_automatic_topic_with_a_close_name_gets_a_remark(make_broker):
    broker = make_broker("--auth", "required", "--auto-create-topics", "1")
    admin = Admin(broker)
    for name in "orders", "borders", "logs-1":
        admin.http.create_topic(name)
    for name in "ordres", "logs-2", "clicks", "Clicks":
        describe(admin.kafka, name, AllowAutoTopicCreation=True)
    admin = Admin(broker.restart())
    names = [each["name"] for each in admin.http.get("/topics").json["topics"]]
    assert {name for name in names if "remarks" in admin.http.get(f"/topics/{name}").json} == {
        "ordres", "Clicks"}
    assert re.search("\nremark .*automatically.* the topic orders",
                     broker.esk("topic", "describe", "ordres", "--key", admin.secret).stdout)
    assert b"orders" not in admin.add_user("ann", "read:ordres").http.get("/topics/ordres").body
    assert not warnings(admin.http)


@pytest.mark.slow
def test_a_crash_loop_is_reported_until_the_client_logs_in(admin):
    secret = admin.add_user("ann").secret

    def log_in(password):
        with contextlib.closing(admin.broker.kafka()) as kafka:
            kafka.client_id = "billing"
            return sasl(kafka, password, "ann")["ErrorCode"] == Errors.NONE

    for pause_ms in 30000, 30000, 0:
        assert not warnings(admin.http, 300000) and not log_in("outdated")
        until(lambda ms=pause_ms: accounts(admin.http, "client_id=billing")[0]["idle_ms"] >= ms)
    [warning] = warnings(admin.http, 300000)
    assert "billing (user ann, 127.0.0.1) had 3 logins refused" in warning["cause"]
    until(lambda: log_in(secret) and not warnings(admin.http, 300000))


@pytest.mark.hooks
def test_two_nodes_and_a_slow_clock_are_reported_with_their_effects(make_cluster):
    def problems():
        health = cluster[1].client().get("/status?stuck_after_ms=300000").json["health"]
        return {each["reason"]: each for each in health.get("problems", [])}

    def codes():
        data = batch("v", timestamp=int(time.time() * 1000))
        with contextlib.closing(cluster[3].kafka()) as kafka:
            return {kafka.produce("orders", data, partition)["ErrorCode"] for partition in range(3)}

    cluster = make_cluster(1)
    assert "two_nodes" not in problems()
    cluster.add()
    assert "survives no failure" in until(lambda: problems().get("two_nodes"))["cause"]
    cluster.add(environment={"ESKER_CLOCK_AHEAD_MS": "-7200000"})
    cluster.settle()[1].client().create_topic("orders", 3)
    assert "refuses the records" in until(lambda: problems().get("clock_off"))["effect"]
    assert "two_nodes" not in problems()
    remedy = warning_of(cluster[1].client(), codes, "timestamp")["remedy"]
    assert "clocks of both the producer and the nodes" in remedy
    cluster[3].environment = {"ESKER_REBOOTED": "1"}
    cluster[3].restart()
    until(lambda: Errors.NONE in codes())
    until(lambda: not {"clock_off", "client_refused"} & set(problems()))


def test_a_kafka_client_at_the_http_port_is_told_the_right_listener(broker, client):
    def attempt():
        with contextlib.closing(RawConnection(client.address)) as connection:
            connection.send(frame("ApiVersions", 3, {}))
            assert b" 400 " in connection.read_until(b"\r\n")

    attempt()
    assert "speaks Kafka's protocol" in broker.wait_for_event("client-refused")["text"]
    assert "`listening` with `door=kafka`" in broker.esk("client", "describe", "-").stdout
    broker.wait_for_event("listening", door="kafka")
    assert "a Kafka listener" in warning_of(client, attempt, "speaks Kafka's protocol")["remedy"]


@pytest.mark.parametrize("sender", ["stale member", "no member", "http"])
def test_commits_are_reported_only_if_they_keep_being_refused(make_broker, sender):
    broker = make_broker("--group-initial-delay", "0s")
    client, outsider = broker.client(), broker.kafka()
    client.create_topic("orders")
    [member] = members.settle(members.Member(broker.kafka(), "g"))

    def stale():
        return members.commit(member.kafka, "g", {0: 0}, MemberId=member.id,
                              GenerationIdOrMemberEpoch=99)

    for _ in range(REPEATS):
        assert stale() + member.commit({0: 0}) == [Errors.ILLEGAL_GENERATION, Errors.NONE]
    assert not refusals(client)
    body = {"topic": "orders", "partition": 0, "offset": 0}
    warning = warning_of(client, {"stale member": stale,
                                  "no member": lambda: members.commit(outsider, "g", {0: 0}),
                                  "http": lambda: client.post("/groups/g/commit", body)}[sender])
    assert warning["groups"] == ["g"] and "no current member" in warning["remedy"]


def test_a_producer_that_changed_its_user_is_told_to_restart(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    admin.http.create_topic("orders")
    old, new = (admin.add_user(name, "write:orders").kafka for name in ("shop", "shop2"))

    def first_batch(kafka):
        answer = kafka.call("InitProducerId", 4, TransactionalId=None)
        return batch(b"v", producer_id=answer["ProducerId"], epoch=0, sequence=0)

    records = first_batch(old)
    warning = warning_of(admin.http, lambda: new.produce("orders", records))
    assert warning["remedy"].startswith("Restart the producer.")
    assert new.produce("orders", first_batch(new))["ErrorCode"] == Errors.NONE


@pytest.mark.parametrize("short", ["intermediate", "clients"])
def test_an_authority_that_expires_is_reported_until_it_is_renewed(make_broker, tmp_path, short):
    root, chain, key, trusted = Authority(tmp_path), *(tmp_path / name for name in "abc")

    def install(days):
        issuer = Authority(tmp_path, "intermediate", days.get("intermediate", 90), root)
        server = issuer.server()
        key.write_text(server.key.read_text())
        chain.write_text(server.certificate.read_text() + issuer.certificate.read_text())
        clients = Authority(tmp_path, "clients", days.get("clients", 90))
        with trusted.open("a") as file:  # The old authority stays in the file.
            file.write(clients.certificate.read_text())

    install({short: 1})
    broker = make_broker("--listener", "name=tls,protocol=kafka,bind=127.0.0.1:0,"
                         f"tls-cert={chain},tls-key={key},tls-client-ca={trusted}")
    client = broker.client()
    [warning] = until(lambda: warnings(client))
    assert warning["reason"] == "certificate_expiring" and "in 23 hours" in warning["cause"]
    broker.wait_for_event("authority-expires", subject=f"CN={short}")
    ends = dict(re.findall(r"\nesker_tls_(\w+)_expiry\w+ (.*)",
                           client.get("/metrics").body.decode()))
    assert round((float(ends["certificate"]) - float(ends["authority"])) / 86400) == 29
    install({})
    until(lambda: not warnings(client))


def test_the_consoles_own_errors_are_no_refusals(admin):
    console = {"X-Requested-With": "console"}
    assert admin.broker.client().get("/whoami", headers=console).status == 401
    assert admin.http.get("/topics/pay/records?where=a%3D%3E2", headers=console).status == 400
    assert not refusals(admin.http)
    assert admin.broker.client(key="esk_wrong").get("/whoami", headers=console).status == 401
    assert len(refusals(admin.http)) == 1
