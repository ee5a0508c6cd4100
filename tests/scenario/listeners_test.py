# SPDX-License-Identifier: Apache-2.0
"""Several listeners, each with its own address, TLS and authentication."""
import pathlib
import signal
import socket
import ssl
import subprocess

import pytest

from harness.broker import TIMEOUT_S, esker_binary
from harness.certificates import Authority
from harness.es01 import Es01Client, Es01Error
from harness.http import HttpClient
from harness.kafka import KafkaClient, batch
from harness.kafka_errors import Errors


def listener(name, protocol="kafka", **more):
    keys = {"name": name, "protocol": protocol, "bind": "127.0.0.1:0"} | more
    return "--listener", ",".join(f"{key.replace('_', '-')}={text}" for key, text in keys.items())


def address_of(broker, name):
    return broker.wait_for_event("listening", listener=name)["address"]


@pytest.fixture
def connect():
    """connect(broker, listener's name, client's class) -> a client that the fixture closes"""
    clients = []

    def make(broker, name, kind=KafkaClient, *more):
        clients.append(kind(address_of(broker, name), *more))
        return clients[-1]

    yield make
    for client in clients:
        client.close()


def addresses(nodes, id_field="NodeId"):
    return {node[id_field]: f"{node['Host']}:{node['Port']}" for node in nodes}


def brokers(kafka):
    return addresses(kafka.call("Metadata", 12, Topics=[])["Brokers"])


def test_each_listener_advertises_its_own_address(make_broker, connect):
    broker = make_broker(*listener("inside"), *listener("outside", advertise="[::1]:19092"),
                         *listener("web", "http"), *listener("fast", "binary"),
                         "--advertise-kafka", "short.example:9092")
    assert brokers(broker.kafka()) == {1: "short.example:9092"}
    assert brokers(connect(broker, "inside")) == {1: address_of(broker, "inside")}
    outside = connect(broker, "outside")
    assert brokers(outside) == {1: "::1:19092"}
    asked = {"ResourceType": 4, "ResourceName": "1", "ConfigurationKeys": ["advertised.listeners"]}
    [result] = outside.call("DescribeConfigs", 4, Resources=[asked])["Results"]
    assert [config["Value"] for config in result["Configs"]] == ["outside://[::1]:19092"]

    web = connect(broker, "web", HttpClient, TIMEOUT_S)
    web.create_topic("orders")
    assert outside.produce("orders", batch(b"checkout"))["ErrorCode"] == Errors.NONE
    assert web.values("orders") == broker.client().values("orders") == ["checkout"]
    connect(broker, "fast", Es01Client).ping()


def test_a_listener_replaces_a_default_or_a_short_form_of_its_name(make_broker):
    def kafka_listeners(*options, **environment):
        broker = make_broker(*options, environment=environment)
        broker.wait_for_event("ready")
        assert not broker.events("door-closed")
        return [line.get("listener") for line in broker.events("listening", door="kafka")]

    assert kafka_listeners(*listener("inside"), ESKER_BIND_KAFKA="") == ["inside"]
    assert kafka_listeners(*listener("kafka")) == ["kafka"]
    both = f"{listener('a')[1]}; {listener('b')[1]}"
    assert kafka_listeners(ESKER_LISTENER=both) == [None, "a", "b"]


def test_a_file_names_several_listeners_unless_the_command_line_does(make_broker, data_root):
    file = data_root / "esker.conf"
    lines = [f"listener = {listener(name)[1]}" for name in ("a", "b")]
    file.write_bytes(b"\xef\xbb\xbf" + "\r\n".join(lines).encode())
    for options, names in (((), ["a", "b"]), (listener("c"), ["c"])):
        broker = make_broker("--config", str(file), "--bind-kafka", "none", *options)
        assert [line["listener"] for line in broker.events("listening", door="kafka")] == names


@pytest.mark.parametrize(("options", "cause"), [
    (("--listener", "PLAINTEXT://:9092"), "is not KEY=VALUE"),
    (("--listener", "name=a,protocol=kafka"), "bind is missing"),
    (("--listener", " ; "), "empty"),
    (("--listener", "name=a,name=b"), "name is given twice"),
    (listener("a", port="1"), "unknown key 'port'"),
    (listener("a", "amqp"), "unknown protocol 'amqp'"),
    (listener("a b"), "a name has at most 32 letters"),
    (listener("http"), "the name http is reserved"),
    (listener("a", bind="9092"), "bind is not an address"),
    (listener("a", advertise="0.0.0.0:9092"), "clients cannot connect to 0.0.0.0:9092"),
    (listener("a", auth="no"), "auth must be required or off"),
    (listener("a", auth="required"), "--listener a: auth=required needs --auth required"),
    (listener("a", tls="on"), "--listener a: TLS needs a certificate"),
    (listener("a", tls_client_ca="ca.pem"), "--listener a: TLS needs a certificate"),
    (listener("a", tls_cert="a.pem"), "tls-cert and tls-key must be given together"),
    (listener("a", tls="off", tls_client_ca="ca.pem"), "tls-client-ca is given with tls=off"),
    ((*listener("a"), *listener("a", "http")), "--listener a: two listeners have this name"),
    ((*listener("a"), "--advertise-kafka", "a:1"), "--advertise-kafka does not apply"),
    ([word for n in range(17) for word in listener(f"l{n}")], "at most 16 listeners"),
])
def test_a_wrong_listener_is_refused_with_its_cause(data_root, options, cause):
    result = subprocess.run([esker_binary(), "--data-dir", data_root / "data", *options],
                            capture_output=True, text=True, timeout=TIMEOUT_S, check=False)
    assert result.returncode == 2 and cause in result.stderr, result
    assert not (data_root / "data").exists()


def test_an_empty_host_binds_both_families(make_broker):
    broker = make_broker("--bind-kafka=:0", "--bind-binary=0.0.0.0:0", "--bind-registry=:0")
    broker.wait_for_event("ready")
    reached = [[accepts(host, line["address"]) for host in ("127.0.0.1", "::1")]
               for line in broker.events("listening")]
    if broker.door("kafka").startswith("0.") or not pathlib.Path("/proc/net/if_inet6").read_text():
        pytest.skip("this machine has no IPv6")
    assert reached == [[True, False], [True, True], [True, False], [True, True]]


def accepts(host, address):
    try:
        socket.create_connection((host, address.rpartition(":")[2])).close()
    except OSError:
        return False
    return True


def test_a_request_for_the_rest_proxy_is_told_the_route(client):
    for method, path, status, route in [
            ("POST", "/topics/orders", 405, "/topics/TOPIC/produce"),
            ("POST", "/kafka/v3/clusters/c/topics/orders/records", 404, "/topics/TOPIC/produce"),
            ("POST", "/consumers/billing", 404, "/groups/GROUP/consume"),
            ("GET", "/v3/clusters", 404, "GET /cluster")]:
        answer = client.request(method, path)
        assert answer.status == status and "REST Proxy" in answer.error and route in answer.error
    assert client.get("/topics/orders/other").error == "no such path"


def test_an_option_is_reported_until_it_has_the_option_that_it_needs(make_broker):
    def unused():
        return {each["option"]: each["needs"] for each in broker.events("option-unused")}

    broker = make_broker("--flush-interval", "2s", "--strict-acls", "--tier-interval", "1m",
                         "--allow-without-acl=false", "--stop-delay", "0s", "--auth=off")
    assert unused() == {"flush-interval": "flush-every-records", "strict-acls": "auth",
                        "tier-interval": "tier"}
    broker = make_broker("--flush-interval", "2s", "--flush-every-records", "0", "--strict-acls",
                         "--auth", "required")
    assert not unused()


def test_settings_without_effect_get_warnings(make_broker):
    broker = make_broker("--bind-kafka", "127.0.0.1:1", "--bind-kafka", "127.0.0.1:0", environment={
        "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://kafka:9092",
        "KAFKA_CFG_LOG_DIRS": "/data",
        "KAFKA_SSL_KEY_PASSWORD": "a secret",
        "KAFKA_PROCESS_ROLES": "broker",
        "KAFKA_SERVICE_HOST": "192.0.2.1",
        "KAFKA_PORT": "tcp://192.0.2.1:9092",
    })
    [repeated] = broker.events("option-repeated")
    assert (repeated["option"], repeated["value"]) == ("bind-kafka", "127.0.0.1:0")
    assert repeated["level"] == "warn" and "--listener" in str(repeated)
    assert len(broker.events("listening", door="kafka")) == 1
    [ignored] = broker.events("kafka-variables-ignored", level="warn")
    assert set(ignored["variables"].split(", ")) >= {
        "KAFKA_ADVERTISED_LISTENERS", "KAFKA_CFG_LOG_DIRS"}
    assert "--kafka-env" in str(ignored)
    assert "KAFKA_PROCESS_ROLES" in ignored["without_option"]
    assert not any(text in broker.log_text() for text in ("a secret", "_SERVICE_", "KAFKA_PORT"))


def test_an_open_listener_is_anonymous_and_the_others_authenticate(make_broker, connect):
    protocols = ("kafka", "http", "binary")
    broker = make_broker("--auth", "required", *(
        word for protocol in protocols
        for word in (*listener(f"open-{protocol}", protocol, auth="off"),
                     *listener(f"closed-{protocol}", protocol))))
    key = broker.bootstrap_key()
    broker.admin().create_topic("orders")

    with pytest.raises(ConnectionError):
        brokers(connect(broker, "closed-kafka"))
    assert connect(broker, "closed-http", HttpClient, TIMEOUT_S).get("/topics").status == 401
    assert "a key is required" in connect(broker, "closed-binary", Es01Client).welcome[2]

    kafka = connect(broker, "open-kafka")
    web = connect(broker, "open-http", HttpClient, TIMEOUT_S)
    binary = connect(broker, "open-binary", Es01Client)
    assert kafka.produce("orders", batch(b"v"))["ErrorCode"] == Errors.TOPIC_AUTHORIZATION_FAILED
    assert [web.get(path).status for path in ("/topics/orders", "/admin/keys")] == [403, 403]
    with pytest.raises(Es01Error, match="forbidden"):
        binary.values("orders")
    foreign = {"Origin": "https://evil.example"}
    assert web.get("/whoami").status == 200
    assert web.request("GET", "/whoami", headers=foreign).status == 403

    with_key = connect(broker, "open-kafka")
    with_key.call("SaslHandshake", 1, Mechanism="PLAIN")
    with_key.call("SaslAuthenticate", 1, AuthBytes=f"\0user\0{key}".encode())
    assert with_key.produce("orders", batch(b"v"))["ErrorCode"] == Errors.NONE
    assert connect(broker, "open-http", HttpClient, TIMEOUT_S, key).values("orders") == ["v"]
    assert connect(broker, "open-http", HttpClient, TIMEOUT_S, "wrong").get("/topics").status == 401
    assert len(connect(broker, "open-binary", Es01Client, 0, key.encode()).values("orders")) == 1

    write = {"permission": "allow", "principal": "User:ANONYMOUS", "operation": "write",
             "resource_type": "topic", "resource_name": "orders"}
    assert broker.admin().post("/admin/acls", {"acls": [write]}).status == 200
    assert kafka.produce("orders", batch(b"w"))["ErrorCode"] == Errors.NONE
    assert web.get("/topics/orders/consume?partition=0&offset=0").status == 403
    read = write | {"operation": "read"}
    assert broker.admin().post("/admin/acls", {"acls": [read]}).status == 200
    assert (web.values("orders"), len(binary.values("orders"))) == (["v", "w"], 2)


def health_over_tls(address, authority, own=None):
    """The serial number of the listener's certificate, once it has answered /healthz."""
    context = ssl.create_default_context(cafile=str(authority.certificate))
    if own is not None:
        context.load_cert_chain(str(own.certificate), str(own.key))
    host, _, port = address.rpartition(":")
    with socket.create_connection((host, int(port)), TIMEOUT_S) as plain, \
            context.wrap_socket(plain, server_hostname="localhost") as secure:
        secure.sendall(b"GET /healthz HTTP/1.1\r\nHost: localhost\r\n\r\n")
        if not secure.recv(4096).startswith(b"HTTP/1.1 200"):
            raise ConnectionError("the listener did not answer")
        return secure.getpeercert()["serialNumber"]


def test_each_listener_has_its_own_tls(make_broker, data_root, connect):
    authority = Authority(data_root / "certificates")
    shared, own, renewed = (authority.server() for _ in range(3))
    client = authority.client()
    broker = make_broker(
        "--tls-cert", str(shared.certificate), "--tls-key", str(shared.key),
        "--tls-client-ca", str(authority.certificate),
        *listener("http", "http", tls="off"), *listener("mutual", "http"),
        *listener("public", "http", tls_cert=own.certificate, tls_key=own.key,
                  tls_client_ca="none"), *listener("plain", tls="off"))
    mutual, public = address_of(broker, "mutual"), address_of(broker, "public")
    assert brokers(connect(broker, "plain")) == {1: address_of(broker, "plain")}
    with pytest.raises(OSError):
        health_over_tls(mutual, authority)
    before = health_over_tls(mutual, authority, client), health_over_tls(public, authority)
    assert before[0] != before[1]

    renewed.certificate.replace(own.certificate)
    renewed.key.replace(own.key)
    broker.process.send_signal(signal.SIGHUP)
    broker.wait_for_event("certificate-reloaded", file=str(own.certificate))
    assert health_over_tls(mutual, authority, client) == before[0]
    assert health_over_tls(public, authority) not in before


def add_node(cluster, number, **more):
    outside = listener("outside", advertise=f"outside-{number}.example:19092")
    return cluster.add(*outside, *listener("inside", bind=cluster.reserve_address()), **more)


def test_every_response_names_the_nodes_for_the_listener_in_use(make_cluster, connect):
    cluster = make_cluster(0)
    nodes = [add_node(cluster, 1), add_node(cluster, 2), cluster.add()]
    cluster.settle()
    wanted = {n: f"outside-{n}.example:19092" for n in (1, 2)}
    outside = connect(nodes[0], "outside")
    cluster.until(lambda: brokers(outside) == wanted, "the outside addresses")
    assert brokers(connect(nodes[0], "inside")) == {
        node.node: address_of(node, "inside") for node in nodes[:2]}
    assert brokers(nodes[0].kafka()) == {node.node: node.door("kafka") for node in nodes}
    described = outside.call("DescribeCluster", 1, EndpointType=1)
    assert addresses(described["Brokers"], "BrokerId") == wanted
    asked = [{"TopicName": "__cluster_metadata", "Partitions": [{"PartitionIndex": 0}]}]
    assert addresses(node | node["Listeners"][0] for node in
                     outside.call("DescribeQuorum", 2, Topics=asked)["Nodes"]) == wanted
    found = outside.call("FindCoordinator", 4, KeyType=0,
                         CoordinatorKeys=[f"group-{n}" for n in range(50)])["Coordinators"]
    reachable = addresses(row for row in found if row["ErrorCode"] == Errors.NONE)
    assert reachable and reachable.items() <= wanted.items()
    assert {row["ErrorCode"] for row in found} <= {Errors.NONE, Errors.COORDINATOR_NOT_AVAILABLE}

    nodes[0].client().create_topic("orders", partitions=3)
    cluster.settle()
    answers = [outside.call("Produce", 10, Acks=-1, TimeoutMs=30000, TopicData=[{
        "Name": "orders", "PartitionData": [{"Index": n, "Records": batch(b"v")}]}])
        for n in range(3)]
    hints = [addresses(answer["NodeEndpoints"]) for answer in answers
             if answer.get("NodeEndpoints")]
    assert hints and all(hint == wanted for hint in hints)

    rows = cluster.get(nodes[0], "/cluster")["nodes"]
    assert {"name": "outside", "protocol": "kafka", "address": wanted[2]} in rows[1]["listeners"]
    assert "listeners" not in rows[2]

    nodes[1].options = [word.replace("outside-2", "moved") for word in nodes[1].options]
    nodes[1].restart()
    cluster.until(lambda: brokers(outside).get(2) == "moved.example:19092", "the new address")
    nodes[0].restart()
    assert brokers(connect(nodes[0], "outside")) == wanted | {2: "moved.example:19092"}
