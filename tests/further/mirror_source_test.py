# SPDX-License-Identifier: Apache-2.0
"""Mirrors whose source is malformed, withholds something, or has a wrong certificate."""
import contextlib
import itertools
import threading

import pytest

from harness.certificates import Authority
from harness.kafka_errors import Errors
from harness.members import Member, committed, settle
from harness.mirrors import Mirror, allow_addresses, verify
from harness.recovery import restored
from harness.scripted_source import Log, ScriptedSource, message, stored
from harness.waiting import TIMEOUT_S

COMPACTED = {"cleanup.policy": "compact"}


class DamagingSource(ScriptedSource):
    """Passes each response through `damage`."""

    damage = staticmethod(lambda api, frame: frame)

    def send(self, connection, api, frame):
        damaged = self.damage(api, frame)
        connection.sendall(damaged)
        if len(damaged) - 4 < int.from_bytes(damaged[:4]):
            raise ConnectionAbortedError


@pytest.fixture
def source():
    with contextlib.closing(DamagingSource()) as made:
        made.logs["t"] = Log(stored(0, "0"))
        yield made


def framed(data):
    return len(data).to_bytes(4) + data


def test_a_malformed_source_is_named_and_costs_no_record(source, client):
    mirror = Mirror(client, f"127.0.0.1:{source.port}")
    mirror.await_copy("t", [1])
    cases = [
        ("ApiVersions", lambda frame: b"HTTP/1.1 400 Bad Request\r\n\r\n", "not Kafka's protocol"),
        ("Metadata", lambda frame: framed(frame[4:13] + b"\xff" * 30), "Metadata is malformed"),
        ("ListOffsets", lambda frame: framed(frame[4:] + b"\0"), "bytes follow its last field"),
        ("Fetch", lambda frame: frame[:4] + bytes(4) + frame[8:], "correlation id"),
        ("Fetch", lambda frame: framed(frame[4:-9]), "Fetch is malformed"),
        ("Fetch", lambda frame: b"\x7f" + frame[1:], "but the limit is"),
        ("Fetch", lambda frame: frame[:-9], "closed the connection")]
    for offset, (name, damage, words) in enumerate(cases, start=1):
        source.damage = lambda api, frame, n=name, d=damage: d(frame) if api == n else frame
        source.disconnect()
        source.logs["t"].batches.append(stored(offset, str(offset)))
        mirror.wait_until(lambda status, w=words: w in (status["partitions"][0]["error"] or ""))
        del source.damage
        mirror.await_copy("t", [offset + 1])
    mirror.promote()
    assert client.values("t") == [str(offset) for offset in range(len(cases) + 1)]


def follow(source, client, **settings):
    mirror = Mirror(client, f"127.0.0.1:{source.port}", **settings)
    for name, log in source.logs.items():
        mirror.await_copy(name, [log.end])
    return mirror


def keyed(*pairs):
    """A compacted log. "k=v" is a record, "k" a tombstone and "" an offset without a record."""
    return Log(*(stored(offset, {"key": pair[0], "value": pair[2:] or None})
                 for offset, pair in enumerate(pairs) if pair), config=COMPACTED, response_bytes=1)


def test_only_a_promotion_stores_a_gap_at_the_end(source, client):
    log = source.logs["t"] = Log(stored(0, "a"), least_end=9, config=COMPACTED)
    source.logs["u"] = Log(start=5, least_end=9, config=COMPACTED)
    mirror = Mirror(client, f"127.0.0.1:{source.port}")
    mirror.wait_until(lambda status: [row["lag_ms"] for row in status["partitions"]] == [0, 0])
    log.batches.append(stored(4, "withheld"))
    mirror.promote()
    assert client.values("t") == ["a", "withheld"]
    assert verify(client) == (2, [])
    assert [client.produce(name, {"key": "k", "value": "v"})[0]["offset"]
            for name in "tu"] == [9, 9]


def test_records_that_only_list_offsets_shows_are_no_gap(source, client):
    source.logs["t"] = Log(stored(0, "a"), local_start=1, config=COMPACTED)
    status = Mirror(client, f"127.0.0.1:{source.port}").wait_until(
        lambda status: any(row["error"] or row["lag_ms"] == 0 for row in status["partitions"]))
    assert "no complete batch" in str(status["partitions"][0]["error"])


def test_verify_tells_compaction_from_missing_records(source, client):
    sides = {"lost": (("a=1", "", "z=1"), ("a=1", "b=1", "z=1")),
             "lost_tombstone": (("a=1", "", "z=1"), ("a=1", "a", "z=1")),
             "stale": (("a=1", "", "z=1"), ("", "", "z=1")),
             "cleaned_here": (("", "a=2", "", "", "z=1"), ("a=1", "a=2", "b=1", "b", "z=1")),
             "cleaned_there": (("a=1", "a=2", "b=1", "b", "z=1"), ("", "a=2", "", "", "z=1"))}
    source.logs = {name: keyed(*copy) for name, (copy, _) in sides.items()}
    follow(source, client)
    for name, (_, original) in sides.items():
        source.logs[name].batches = keyed(*original).batches
    assert verify(client) == (9, [("lost", 1), ("lost_tombstone", 1), ("stale", 0)])


def test_verify_continues_after_a_restart_and_beyond_its_memory(source, make_broker):
    def keys(offset, count):
        return stored(offset, *({"key": str(key), "value": "v"} for key in range(count)))

    source.logs = {"long": keyed(*[""] * 200, "z=1"),
                   "wide": Log(keys(12000, 11999), config=COMPACTED)}
    broker = make_broker("--memory", "32MiB")
    mirror = follow(source, broker.client())
    # A hundred faults end the first request, while the key at offset 0 is still open.
    source.logs["long"].batches[:0] = [keys(0, 1), *(stored(offset, *"x" * 16)
                                                     for offset in range(1, 129, 16))]
    source.logs["wide"].batches.insert(0, keys(0, 12000))
    first = mirror.act("verify").json
    assert mirror.act("verify", cursor=first["cursor"] + ":0" * 64).status == 400
    records, faults = verify(broker.restart().client(), cursor=first["cursor"])
    faults += [(fault["topic"], fault["offset"]) for fault in first["faults"]]
    assert sorted(faults) == [*(("long", offset) for offset in range(129)), ("wide", 11999)]
    assert first["records"] + records == 1 + 11999


def test_verify_reads_partitions_at_the_same_time(source, client):
    def meet(_, frame):
        if b"payload" in frame:
            barrier.wait(TIMEOUT_S)
        return frame

    source.logs = {name: Log(stored(0, "payload")) for name in "abcdef"}
    mirror, barrier = follow(source, client), threading.Barrier(len(source.logs))
    source.damage = meet
    assert mirror.act("verify").json.get("records") == 6


@pytest.mark.parametrize("denial", [{"Host": "10.0.0.0/99"}, {"Principal": "Role:guests"}])
def test_no_allow_is_copied_without_its_deny(source, broker, client, denial):
    def acl(name, pattern=3, **fields):
        return {"ResourceType": 2, "ResourceName": name, "PatternType": pattern, "Acls": [
            {"Principal": "User:ann", "Host": "*", "Operation": 3, "PermissionType": 3} | fields]}

    def copied():
        mirror.refresh()
        return {row["ResourceName"] for row in broker.kafka().call(
            "DescribeAcls", 3, ResourceTypeFilter=1, ResourceNameFilter=None, PatternTypeFilter=1,
            PrincipalFilter=None, HostFilter=None, Operation=1, PermissionType=1)["Resources"]}

    source.acls = [acl("pay", 4), acl("other")]
    mirror = follow(source, client, acls=True)
    assert copied() == {"pay", "other"}
    source.acls += [acl("*", Principal="User:*"), acl("payroll", PermissionType=2, **denial)]
    assert copied() == {"other"}
    refusal = mirror.act("promote")
    assert refusal.status == 409 and "DENY" in refusal.error
    source.acls.pop()
    assert copied() == {"pay", "other", "*"}


@pytest.mark.hooks
def test_downtime_that_only_the_wall_clock_shows_counts_as_lag(source, broker):
    log = source.logs["t"] = keyed("a=1")
    mirror = follow(source, broker.client())
    broker.stop()
    log.batches = keyed("", "", "z=1").batches
    broker.environment = {"ESKER_CLOCK_AHEAD_MS": str(2 * 86400000)}
    mirror.client = broker.start().client()
    mirror.client.create_topic("clock")
    mirror.client.produce("clock", "now")
    [row] = mirror.wait_until(lambda status: any(
        row["error"] or row["copied_offset"] == 3 for row in status["partitions"]))["partitions"]
    assert "delete.retention.ms" in str(row["error"])


def test_a_deleted_promoted_topic_stays_deleted(source, broker, client, make_broker):
    source.logs["u"] = Log()
    mirror = follow(source, client)
    assert mirror.act("promote", topics=["t"]).status == 200
    assert client.delete("/topics/t").status == 200
    assert "promoted and then deleted" in str(mirror.refresh())
    mirror.client = restored(make_broker, broker.restart()).client()
    mirror.change(topics=["t", "u"])
    mirror.promote()
    assert mirror.client.get("/topics/t").status == 404


def test_a_response_beyond_the_memory_is_not_read(source, make_broker):
    source.logs["large"] = Log(message(0, 1, bytes(12 << 20)))
    mirror = Mirror(make_broker("--memory", "32MiB").client(), f"127.0.0.1:{source.port}")
    mirror.await_copy("t", [1])
    status = mirror.wait_until(lambda status: any(
        row["state"] == "failed" or row["copied_offset"]
        for row in status["partitions"] if row["topic"] == "large"))
    assert "raise --memory" in str(status["partitions"][0]["error"])


def test_large_batches_leave_room_for_the_clients_of_sixteen_shards(source, make_broker):
    broker = make_broker("--memory", "256MiB", "--shards", "16")
    clients = [broker.client() for _ in range(48)]
    clients[0].create_topic("local")
    source.logs["t"] = Log(*(message(offset, 1, bytes(12 << 20)) for offset in range(4)))
    mirror = Mirror(clients[0], f"127.0.0.1:{source.port}")
    mirror.wait_until(lambda status: all(client.produce("local", "v") for client in clients)
                      and any(row["copied_offset"] == 4 for row in status["partitions"]))


def test_only_a_coordinator_s_response_removes_copied_commits(source, broker):
    source.groups = dict.fromkeys(names := ("deleted", "moving", "hidden"), 1)
    mirror = follow(source, broker.client())
    mirror.refresh()
    assert all(committed(broker.kafka(), name) for name in names)
    broker.stop()
    source.groups, source.unlisted = {}, {"moving": Errors.NOT_COORDINATOR,
                                          "hidden": Errors.GROUP_AUTHORIZATION_FAILED}
    mirror.client = broker.start().client()
    warnings = mirror.refresh()
    assert [name for name in names if committed(broker.kafka(), name)] == ["moving", "hidden"]
    assert "group 'hidden'" in str(warnings)


def test_a_promotion_outlasts_an_election_on_the_source(source, client):
    def elect(api, frame):
        if api == "DescribeConfigs" and next(rounds) == 14:
            source.logs["t"].error = Errors.NONE
        return frame

    mirror, rounds = follow(source, client), itertools.count()
    source.damage, source.logs["t"].error = elect, Errors.NOT_LEADER_OR_FOLLOWER
    mirror.promote()


def test_a_promotion_needs_topics_and_their_settings(source, broker, client):
    mirror = Mirror(client, f"127.0.0.1:{source.port}", topics=["t,u"])
    mirror.refresh()
    for command in "verify", "promote":
        result = broker.esk("mirror", command, "prod", check=False)
        assert result.returncode == 1 and "no topic that matches" in result.stderr
    source.logs["t"].config_error = Errors.TOPIC_AUTHORIZATION_FAILED
    mirror.change(topics=["t"])
    mirror.await_copy("t", [1])
    assert "DescribeConfigs" in mirror.act("promote").error
    source.logs["t"].config_error = Errors.NONE
    mirror.promote()


def test_the_source_s_offsets_wait_for_a_trial_consumer_to_stop(source, broker, client):
    source.groups = {"billing": 0}
    mirror, member = follow(source, client), Member(broker.kafka(), "billing")
    settle(member)
    assert "stop its consumers" in mirror.act("promote", offsets="source").error
    member.leave()
    client.post("/groups/billing/commit", {"topic": "t", "partition": 0, "offset": 1})
    assert "billing" in str(mirror.refresh())
    assert mirror.act("promote", offsets="source").json["warnings"] == []
    assert committed(broker.kafka(), "billing") == {("t", 0): 0}


def test_a_likely_wrong_user_or_address_is_named(source, make_broker, tmp_path):
    (tmp_path / "reader").write_text("security.protocol=PLAINTEXT")
    broker = make_broker("--mirror-credentials", str(tmp_path))
    mirror = follow(source, broker.client(), credentials="reader")
    assert "no group" in str(mirror.refresh())
    source.groups = {"billing": 0}
    assert mirror.refresh() == []
    Mirror(broker.client(), broker.door("kafka"), "own").await_warning("this cluster's own id")


def test_the_certificate_must_name_the_host(make_broker, tmp_path):
    authority = Authority(tmp_path / "tls")
    pair = authority.server("another.example")
    source = make_broker("--auth", "required", "--tls-cert", str(pair.certificate),
                         "--tls-key", str(pair.key), start=False)
    source.start(ready=False).wait_for_event("ready")
    source.esk("--server", f"https://{source.address}", "--ca", str(authority.certificate),
               "--key", source.bootstrap_key(), "topic", "create", "t")
    kafka, http = (source.door(name).replace("127.0.0.1", "localhost")
                   for name in ("kafka", "http"))
    client = make_broker("--mirror-credentials", str(tmp_path)).client()
    login = ("security.protocol=SASL_SSL\nsasl.mechanism=PLAIN\nsasl.username=x\n"
             f"sasl.password={source.bootstrap_key()}\n"
             f"bearer.auth.token={source.bootstrap_key()}\n")
    trust = f"ssl.ca.location={authority.certificate}\n"
    any_host = "ssl.endpoint.identification.algorithm=none\n"
    for lines, words in (
            (trust, "name in the certificate does not match"),
            (any_host, "issuer is unknown"),
            ("ssl.ca.location=absent.pem", "absent.pem: No such file"),
            (trust + any_host + "schema.registry." + any_host.replace("none", "https"),
             "schemas are not copied"),
            (trust + any_host, None),
            ("enable.ssl.certificate.verification=false", None)):
        (tmp_path / "reader").write_text(login + lines)
        allow_addresses(tmp_path / "reader", kafka, f"https://{http}")
        mirror = Mirror(client, kafka, credentials="reader", schema_registry=f"https://{http}")
        if words:
            mirror.await_warning(words)
        else:
            mirror.promote()
            assert client.delete("/topics/t").status < 300
        assert client.delete(f"{mirror.path}?delete_topics=true").status < 300
