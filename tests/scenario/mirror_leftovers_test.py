# SPDX-License-Identifier: Apache-2.0
"""Rights and schemas hold through upgrades, failed rounds, further mirrors and clean-ups."""
import contextlib

import mirror_copies_test
from mirror_copies_test import mirror_of
from mirror_rights_test import readable, stored
from mirror_schemas_test import purge, register
from mirror_stages_test import topics_of

from data.stored_cases import unpack_case
from harness.access import Admin
from harness.kafka_errors import Errors
from harness.members import Member, describe, settle
from harness.mirrors import Mirror, allow_addresses, by_kind
from harness.scripted_source import Log, ScriptedSource
from harness.waiting import until

source, target = mirror_copies_test.source, mirror_copies_test.target


def open_mirror(client, source):
    """Returns the stored mirror, which is told the new address of its source."""
    mirror = Mirror(client, None)
    mirror.change(bootstrap_servers=source.door("kafka"))
    return mirror


def test_the_grants_that_release_0_4_mirrored_are_removed(make_broker, data_root, monkeypatch):
    case = unpack_case("0_4_mirrored_grants", data_root, monkeypatch)
    source = make_broker("--auth", "required", data_dir=data_root / "source")
    target = Admin(make_broker("--auth", "required", "--mirror-credentials", str(data_root),
                               data_dir=data_root / "data"), case["admin"])
    assert "allow app read topic orders*" in stored(target)
    allow_addresses(data_root / "reader", source.door("kafka"))
    mirror = open_mirror(target.http, source)
    mirror.refresh()
    assert stored(target) == set()


class RefusingSource(ScriptedSource):
    error = Errors.CLUSTER_AUTHORIZATION_FAILED

    def respond(self, api, request):
        if api == "DescribeAcls" and self.error:
            return {"ErrorCode": self.error}
        return super().respond(api, request)


def test_unread_acls_hold_back_new_topics_and_are_not_called_missing(target):
    with contextlib.closing(RefusingSource()) as source:
        source.logs["t"], source.error = Log(), Errors.SECURITY_DISABLED
        source.broker_config["allow.everyone.if.no.acl.found"] = None
        mirror = Mirror(target.http, f"127.0.0.1:{source.port}", acls=True)
        mirror.refresh()
        source.error = Errors.CLUSTER_AUTHORIZATION_FAILED
        mirror.refresh()
        source.logs["new"] = Log()
        assert "'new' is not copied until" in " ".join(mirror.refresh())
        assert topics_of(target.http) == ["t"]
        assert "no_acl" not in by_kind(mirror.act("promote", dry_run=True).json)
        source.error = None
        mirror.refresh()
        assert topics_of(target.http) == ["new", "t"]


def test_a_reopened_mirror_copies_a_deny_before_its_topic(source, target):
    source.http.create_topic("secret")
    source.allow("ann", "Read", "topic", "*")
    ann = target.add_user("ann")
    mirror = mirror_of(source, target, acls=True, topics=["orders"])
    mirror.promote()
    source.deny("ann", "Read", "topic", "secret")
    mirror.change(topics=["orders", "secret"])
    until(lambda: "secret" in topics_of(target.http))
    assert "deny ann read topic secret" in stored(target)
    assert readable(ann, "orders", "secret") == {"orders"}


def test_a_second_mirror_changes_only_the_rights_on_what_it_copies(source, target):
    for topic in "pay", "again":
        source.http.create_topic(topic)
    source.allow("ann", "Read", "topic", "orders")
    mirror_of(source, target, acls=True, topics=["orders", "again"]).promote()
    target.remove("orders")
    target.http.delete("/topics/again")
    source.deny("bob", "Read", "topic", "*")
    mirror_of(source, target, name="two", acls=True, topics=["pay", "again"]).refresh()
    assert stored(target) == {"deny bob read topic pay", "deny bob read topic again"}


def test_the_end_of_a_trial_keeps_the_denials_that_hide_schemas(source, target):
    for subject in "hr-value", "orders-value":
        register(source.http, subject, subject[:2])
    for topic in "orders", "unused":
        source.deny("ann", "Read", "topic", topic)
    source.http.post("/admin/acls", {"acls": [
        {"permission": "deny", "principal": "User:ann", "operation": "read",
         "resource_type": "subject", "resource_name": name} for name in ("hr-value", "unused")]})
    mirror = mirror_of(source, target, acls=True, schema_registry=source.broker.url)
    mirror.refresh()
    assert target.http.delete(f"{mirror.path}?delete_topics=true").status == 200
    assert stored(target) == {"deny ann read subject hr-value", "deny ann read topic orders"}


def assert_has_ended(mirror, there):
    mirror.refresh()
    there.create_topic("new")
    assert "the mirror has been promoted" in " ".join(mirror.refresh())
    assert topics_of(mirror.client) == ["orders"]


def test_deleting_the_last_unpromoted_copy_ends_the_mirror(make_broker, client):
    source = make_broker()
    there = source.client()
    for topic in "orders", "junk":
        there.create_topic(topic)
    mirror = Mirror(client, source.door("kafka"))
    mirror.refresh()
    mirror.promote("orders")
    client.delete("/topics/junk")
    mirror.refresh()
    assert topics_of(client) == ["junk", "orders"]  # The source still has it.
    for side in there, client:
        side.delete("/topics/junk")
    assert_has_ended(mirror, there)


def test_a_mirror_that_release_0_4_promoted_by_name_has_ended(make_broker, data_root, monkeypatch):
    unpack_case("0_4_mirror_promoted_by_name", data_root, monkeypatch)
    source = make_broker(data_dir=data_root / "source")
    standby = make_broker(data_dir=data_root / "data")
    assert_has_ended(open_mirror(standby.client(), source), source.client())


def test_a_promoted_subject_keeps_its_references_and_stays_purged(make_broker, client):
    source = make_broker()
    there = source.client()
    for topic in "orders", "pay":
        there.create_topic(topic)
    register(there, "part", "P")
    register(there, "orders-value", "O", "P",
             references=[{"name": "P", "subject": "part", "version": 1}])
    register(there, "orders-key", "K")
    mirror = Mirror(client, source.door("kafka"), schema_registry=source.url)
    mirror.refresh()
    mirror.promote("orders")
    purge(client, "orders-key")
    mirror.refresh()
    assert client.get("/subjects").json == ["orders-value", "part"]
    for subject in "orders-key", "orders-value", "part":
        purge(there, subject)
    assert mirror.refresh() == []
    assert client.get("/subjects").json == ["orders-value", "part"]


def test_a_rebalancing_group_prevents_the_promotion(make_broker, client):
    source = make_broker("--group-initial-delay", "0ms")
    source.client().create_topic("orders")
    settle(Member(source.kafka(), "billing"))
    Member(newcomer := source.kafka(), "billing").begin_join()
    kafka = source.kafka()
    until(lambda: describe(kafka, "billing")["GroupState"] == "PreparingRebalance")
    mirror = Mirror(client, source.door("kafka"), groups=["other"])
    assert "group 'billing' is rebalancing" in mirror.act("promote").error
    mirror.promote(force=True)
    newcomer.close()


def test_a_dry_run_is_not_audited(source, target):
    mirror = mirror_of(source, target)
    mirror.promote(dry_run=True)
    mirror.promote()
    target.http.create_topic("last")
    target.broker.wait_for_event("audit", operation="topic_create")
    assert sum("promote" in line["operation"] for line in target.broker.events("audit")) == 1
