# SPDX-License-Identifier: Apache-2.0
"""What a promotion refuses, what it names, and what remains of a mirror between two stages."""
import base64
import contextlib
import ssl
import threading

import mirror_test
import pytest
from mirror_test import is_writable

from harness import oidc
from harness.access import Admin
from harness.certificates import Authority
from harness.kafka import records_of
from harness.members import Member, commit, committed, settle
from harness.mirrors import PATH, Mirror, allow_addresses, by_kind, catch_up, gauge, verify
from harness.scripted_source import APIS, Log, ScriptedSource, await_partition, stored
from harness.waiting import TIMEOUT_S, until

source = mirror_test.source


@pytest.fixture
def scripted():
    with contextlib.closing(ScriptedSource()) as made:
        yield made


def topics_of(client):
    return [topic["name"] for topic in client.get("/topics").json["topics"]]


def join_consumer_group(kafka, group):
    fields = {"GroupId": group, "MemberId": "AAAAAAAAAAAAAAAAAAAAAQ", "MemberEpoch": 0,
              "RebalanceTimeoutMs": 60000, "SubscribedTopicNames": ["orders"],
              "TopicPartitions": []}
    until(lambda: kafka.call("ConsumerGroupHeartbeat", 1, **fields)["Assignment"])


@pytest.mark.parametrize("join", [lambda kafka, group: settle(Member(kafka, group)),
                                  join_consumer_group], ids=["classic", "consumer"])
def test_a_consumer_on_the_source_prevents_the_promotion_of_its_topic(make_broker, broker, join):
    source = make_broker("--group-initial-delay", "0ms")
    for topic in "orders", "other":
        source.client().create_topic(topic)
    for group in "billing", "console":
        join(source.kafka(), group)
    broker.esk("mirror", "create", "prod", "--from", source.door("kafka"), "--group", "unrelated",
               "--exclude-group", "con.*")
    catch_up(broker)
    broker.esk("mirror", "promote", "prod", "other")
    refused = broker.esk("mirror", "promote", "prod", check=False)
    assert refused.returncode != 0 and "group 'billing' still consumes" in refused.stderr
    assert not is_writable(broker.client(), "orders")
    assert "group 'billing'" in broker.esk("mirror", "promote", "prod", "--force").stdout
    [warning] = by_kind(catch_up(broker))["source_read"]
    assert "group 'billing'" in warning


def test_a_promoted_topic_that_the_source_creates_again_is_named(source, broker, client):
    mirror = Mirror(client, source.door("kafka"))
    mirror.promote()
    source.client().delete("/topics/orders")
    assert mirror.refresh() == []
    source.client().create_topic("orders")
    assert "'orders' was promoted, but has since been created again" in mirror.refresh()[0]
    assert gauge(broker, "diverged_partitions") == 1


def test_skipped_topics_come_first_and_prevent_the_promotion(scripted, broker, client):
    scripted.logs = {name: Log() for name in (
        "t", "taken", "tmp-1", "__connect", "__other", "__consumer_offsets")}
    scripted.logs["t"].stable, scripted.logs["t"].batches = 0, [stored(0, "open")]
    client.create_topic("taken")
    broker.esk("mirror", "create", "prod", "--from", f"127.0.0.1:{scripted.port}", "--group", "",
               "--topic", ".*", "--topic", "__con.*", "--exclude-topic", "tmp-.*")
    shown = broker.esk("mirror", "promote", "prod", "--dry-run", check=False)
    assert shown.returncode == 1
    assert [line.split(",")[0] for line in shown.stdout.splitlines()[2:] if line] == [
        "obstacles to a promotion (2):", "warning: topic 'taken' is not copied",
        "warning: t/0 has an open transaction at offset 0 on the source",
        "topics that are not copied (1):", "warning: topic '__other' is not copied"]
    assert topics_of(client) == ["__connect", "t", "taken"]

    scripted.logs["t"].stable = None
    for chosen in {}, {"topics": ["t", "__connect"]}:
        assert "'taken' is not copied" in client.post(f"{PATH}/promote", chosen).error
    broker.esk("mirror", "config", "prod", "--exclude-topic", "taken")
    settings = client.get(PATH).json
    assert (settings["topics"], settings["exclude_topics"]) == (
        [".*", "__con.*"], ["tmp-.*", "taken"])
    assert "would succeed" in broker.esk("mirror", "promote", "prod", "--dry-run").stdout
    assert [topic.get("mirrored") for topic in client.get("/topics?totals=1").json["topics"]] == [
        True, True, None]
    broker.esk("mirror", "promote", "prod")
    assert is_writable(client, "t")


def test_many_warnings_of_one_kind_hide_no_other(make_broker, scripted):
    scripted.logs = {"t": Log(), "__t": Log()}
    scripted.acls = [{"ResourceType": 2, "ResourceName": "t", "PatternType": 3, "Acls": [
        {"Principal": f"User:u{number}", "Host": "*", "Operation": 3, "PermissionType": 3}
        for number in range(150)]}]
    admin = Admin(make_broker("--auth", "required"))
    mirror = Mirror(admin.http, f"127.0.0.1:{scripted.port}", acls=True)
    mirror.refresh()
    for status, listed in (admin.http.get(PATH).json, 100), (mirror.promote(dry_run=True), 150):
        assert [(row["kind"], row["count"], row["listed"]) for row in status["warning_groups"]] == [
            ("topic", 1, 1), ("no_password", 150, listed)]


def test_the_status_names_an_open_transaction(scripted, client):
    scripted.logs["t"] = Log(stored(0, "a"), stored(1, "open"), stable=1)
    Mirror(client, f"127.0.0.1:{scripted.port}").await_warning(
        "t/0 has an open transaction at offset 1")


def test_a_batch_with_equal_offset_deltas_gets_the_offsets_that_it_spans(scripted, broker, client):
    values = [str(number) for number in range(70)]
    scripted.logs["t"] = Log(stored(0, *({"value": value, "delta": 0} for value in values)))
    scripted.mirror_into(client)
    await_partition(client, "t", copied_offset=70)
    scripted.disconnect()
    scripted.logs["t"].batches.append(stored(70, "70"))
    await_partition(client, "t", copied_offset=71, error=None)
    assert [(record["offset"], record["value"].decode())
            for record in records_of(broker.kafka().fetch("t")["Records"])] == [
        (number, str(number)) for number in range(71)]
    assert verify(client, "/admin/mirrors/m") == (71, [])


class GatheringSource(ScriptedSource):
    """After the first OffsetFetch, it responds only once several are in flight."""

    def __init__(self):
        self.askers, self.has_several = [], threading.Event()
        super().__init__()

    def send(self, connection, api, frame):
        if api == "OffsetFetch":
            self.askers.append(connection)
            if len(set(self.askers)) >= 4:
                self.has_several.set()
            if len(self.askers) > 1:
                self.has_several.wait(TIMEOUT_S)
        connection.sendall(frame)


def test_the_groups_of_an_older_source_are_read_side_by_side(broker, client):
    with contextlib.closing(GatheringSource()) as source:
        source.logs["t"] = Log(stored(0, "a"))
        source.groups = {f"g{number}": 1 for number in range(70)}
        Mirror(client, f"127.0.0.1:{source.port}").promote()
    kafka = broker.kafka()
    assert all(committed(kafka, group) == {("t", 0): 1} for group in source.groups)


def test_copied_offsets_expire_only_after_their_promotion(source, make_broker):
    source.client().create_topic("other")
    for topic in "orders", "other":
        commit(source.kafka(), "dead", {0: 0}, topic=topic)
    broker = make_broker("--offsets-retention", "1s")
    mirror = Mirror(broker.client(), source.door("kafka"))
    catch_up(broker)
    kafka = broker.kafka()
    assert len(committed(kafka, "dead")) == 2
    mirror.promote("orders")
    source.stop()
    until(lambda: committed(kafka, "dead") == {("other", 0): 0})


def test_a_group_that_has_moved_is_not_rewound(source, broker, client):
    source.client().create_topic("first")
    there, here = source.kafka(), broker.kafka()
    for group in "moved", "trial":
        commit(there, group, {0: 1})
        commit(there, group, {0: 0}, topic="first")
    mirror = Mirror(client, source.door("kafka"))
    catch_up(broker)
    mirror.promote("first")
    commit(here, "moved", {0: 0}, topic="first")
    for group in "moved", "trial":
        commit(here, group, {0: 4})
    [warning] = mirror.promote(offsets="source")["warnings"]
    assert "group 'moved' is not rewound" in warning
    assert [committed(here, group)["orders", 0] for group in ("moved", "trial")] == [4, 1]


def test_oauthbearer_logs_in_with_a_token_from_the_provider(make_broker, tmp_path):
    with oidc.Provider() as provider:
        source = Admin(make_broker(*oidc.options(provider.url)))
        source.http.create_topic("orders")
        source.http.produce("orders", "a")
        source.allow("ann", "All", "topic", "*")
        basic = "Basic " + base64.b64encode(b"mirror:hunter2").decode()
        until(lambda: source.broker.client(key=oidc.token()).get("/topics").status == 200)
        (tmp_path / "reader").write_text(
            "security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
            "sasl.oauthbearer.method=oidc\nsasl.oauthbearer.client.id=mirror\n"
            "sasl.oauthbearer.client.secret=hunter2\nsasl.oauthbearer.scope=kafka read\n"
            f"sasl.oauthbearer.token.endpoint.url={provider.url}\n"
            "sasl.oauthbearer.extensions=logicalCluster=a,identityPoolId=b\n")
        client = make_broker("--mirror-credentials", str(tmp_path)).client()
        allow_addresses(tmp_path / "reader", source.broker.door("kafka"))
        mirror = Mirror(client, source.broker.door("kafka"), credentials="reader", groups=[])
        for provider.authorization, provider.grant, words in (
                ("another", {}, "status 403"), (basic, {}, "no access_token"),
                (basic, {"access_token": oidc.token(aud="other"), "expires_in": 0},
                 "refused the OAUTHBEARER login")):
            assert "hunter2" not in str(until(lambda w=words: w in (
                error := client.get(f"{PATH}?refresh=true").error) and error))
        provider.grant = {"access_token": oidc.token(), "expires_in": 3600}
        mirror.promote()
        assert client.values("orders") == ["a"]
        assert set(provider.forms) == {"grant_type=client_credentials&scope=kafka%20read"}


class LoginSource(ScriptedSource):
    login = None

    def respond(self, api, request):
        self.login = request.get("AuthBytes", self.login)
        return super().respond(api, request)


def test_oauthbearer_checks_the_provider_and_sends_its_extensions(make_broker, tmp_path,
                                                                  monkeypatch):
    monkeypatch.setitem(APIS, 17, ("SaslHandshake", 1))
    monkeypatch.setitem(APIS, 36, ("SaslAuthenticate", 2))
    authority = Authority(tmp_path / "tls")
    pair, context = authority.server(), ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(pair.certificate, pair.key)
    with oidc.Provider(context) as provider, contextlib.closing(LoginSource()) as source:
        provider.authorization = "Basic " + base64.b64encode(b"a:b").decode()
        provider.grant = {"access_token": "T"}
        text = ("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=OAUTHBEARER\n"
                "sasl.oauthbearer.client.id=a\nsasl.oauthbearer.client.secret=b\n"
                f"sasl.oauthbearer.token.endpoint.url={provider.url}\n"
                "sasl.oauthbearer.extensions=x=1,y=2\n")
        (tmp_path / "reader").write_text(text)
        client = make_broker("--mirror-credentials", str(tmp_path)).client()
        allow_addresses(tmp_path / "reader", f"127.0.0.1:{source.port}")
        mirror = Mirror(client, f"127.0.0.1:{source.port}", credentials="reader")
        mirror.await_warning("https.ca.location")
        assert provider.forms == []
        (tmp_path / "reader").write_text(f"{text}https.ca.location={authority.certificate}")
        mirror.refresh()
        assert source.login == b"n,,\1auth=Bearer T\1x=1\1y=2\1\1"
