# SPDX-License-Identifier: Apache-2.0
"""A queue belongs to the key that has created it, or to the workers that an admin has named."""
from collections.abc import Callable
from typing import Any

import es01_members_test as es01
import pytest

from harness import mirrors
from harness.access import Admin, User
from harness.broker import Broker
from harness.es01 import Es01Client, Es01Error
from harness.kafka_errors import Errors
from harness.members import commit
from harness.releases import PREVIOUS_RELEASE, released_broker
from harness.waiting import until

REMEDY = "esk queue create GROUP TOPIC --worker NAME"
NO_LETTERS = {"errors.deadletterqueue.topic.name": ""}
type Start = Callable[..., Broker]
type Take = Callable[[Admin, User], str | None]


def secure(broker: Broker) -> Admin:
    admin = Admin(broker)
    admin.http.create_topic("jobs")
    admin.http.produce("jobs", *"abcdefgh")
    return admin


@pytest.fixture
def admin(make_broker: Start) -> Admin:
    return secure(make_broker("--auth", "required", "--bind-binary", "127.0.0.1:0"))


def esk(admin: Admin, line: str, **more: Any) -> Any:
    return admin.broker.esk("--key", admin.secret, *line.split(), **more)


# Each of these asks the queue q for a job, and returns None or the text of its refusal.

def over_http(_: Admin, user: User) -> str | None:
    answer = user.http.post("/groups/q/take", {"topic": "jobs", "max_records": 1})
    assert answer.status == 403 or len(answer.json["records"]) == 1, answer
    return answer.error if answer.status == 403 else None


def over_es01(admin: Admin, user: User) -> str | None:
    with Es01Client(admin.broker.door("binary"), token=user.secret.encode()) as door:
        try:
            es01.call(door, es01.TAKE, es01.take(topic="jobs"))
        except Es01Error as error:
            return str(error)
    return None


def by_heartbeat(_: Admin, user: User) -> str | None:
    answer = user.kafka.call("ShareGroupHeartbeat", 1, GroupId="q", MemberId=user.secret[-8:],
                             MemberEpoch=0, SubscribedTopicNames=["jobs"])
    assert answer["ErrorCode"] in (Errors.NONE, Errors.GROUP_AUTHORIZATION_FAILED), answer
    return answer["ErrorMessage"] if answer["ErrorCode"] else None


def share_fetch(user: User) -> list[Any]:
    """Returns the records that a consumer gets which has skipped its heartbeat."""
    topic = user.kafka.call("Metadata", 12, Topics=[{"Name": "jobs"}])["Topics"][0]["TopicId"]
    answer = user.kafka.call("ShareFetch", 2, GroupId="q", MemberId="m", ShareSessionEpoch=0,
                             MaxRecords=1, Topics=[{"TopicId": topic, "Partitions": [{}]}])
    return [run for each in answer["Responses"] for run in each["Partitions"][0]["AcquiredRecords"]]


every_protocol = pytest.mark.parametrize("take", [over_http, over_es01, by_heartbeat])


@every_protocol
@pytest.mark.parametrize("preparation", ["queue create q jobs",
                                         "queue config q share.delivery.count.limit=9"])
def test_a_prepared_queue_has_only_named_workers(admin: Admin, take: Take,
                                                 preparation: str) -> None:
    esk(admin, preparation)
    worker, reader = admin.add_user("worker", "write:jobs"), admin.add_user("reader", "read:jobs")
    for _ in "before an admin's take", "after it":
        for user in reader, worker:
            assert REMEDY in (take(admin, user) or "")
            assert user.http.put("/groups/q/config", NO_LETTERS).status == 403
        assert take(admin, admin) is None
    assert "worker may take its jobs" in esk(admin, "queue create q jobs --worker worker").stdout
    assert take(admin, worker) is None and REMEDY in (take(admin, reader) or "")
    assert worker.http.put("/groups/q/config", NO_LETTERS).status == 403
    admin.allow("worker", "AlterConfigs", "group", "q")
    assert worker.http.put("/groups/q/config", NO_LETTERS).status == 200


def test_letters_copy_no_topic_that_their_setter_may_not_read(admin: Admin) -> None:
    esk(admin, "queue create q jobs")
    admin.http.create_topic("dlq.team", errors_deadletterqueue_group_enable=True)
    setter = admin.add_user("setter", "write:dlq.team")
    admin.allow("setter", "Read", "topic", "jobs")
    admin.allow("setter", "AlterConfigs", "group", "q")
    setting = {"errors.deadletterqueue.topic.name": "dlq.team"}
    assert setter.http.put("/groups/q/config", setting).status == 200

    admin.http.create_topic("salaries")
    admin.http.produce("salaries", "secret")
    lease = admin.http.post("/groups/q/take", {"topic": "salaries"}).json["lease"]
    assert admin.http.post("/groups/q/ack", {"lease": lease, "action": "reject"}).status == 200
    blocked = admin.broker.wait_for_event("dead-letters-blocked")
    assert "may not read 'salaries'" in blocked["error"] and not setter.http.values("dlq.team")
    assert admin.http.put("/groups/q/config", setting).status == 200
    until(lambda: admin.http.values("dlq.team") == ["secret"])


def test_no_other_request_claims_a_prepared_queue(admin: Admin) -> None:
    reader = admin.add_user("reader", "read:jobs")
    position = {"topic": "jobs", "partition": 0, "offset": 1}
    for preparation in "queue config q share.delivery.count.limit=9", "queue create q jobs":
        esk(admin, preparation)
        assert reader.http.post("/groups/q/commit", position).status == 403
        assert reader.http.post("/groups/q/join", {"topics": ["jobs"]}).status == 403
        assert not share_fetch(reader)
        assert "Refused" in esk(admin, "acl check reader Read group:q", check=False).stdout
    assert reader.http.post("/groups/readers/commit", position).status == 200


@every_protocol
def test_a_first_take_needs_write(admin: Admin, take: Take) -> None:
    creator, reader = admin.add_user("app", "write:jobs"), admin.add_user("reader", "read:jobs")
    refusal = take(admin, reader) or ""
    assert "needs write" in refusal and REMEDY in refusal and not share_fetch(reader)
    assert admin.http.get("/admin/groups").json["owned"] == []
    assert take(admin, creator) is None and REMEDY in (take(admin, reader) or "")
    assert creator.http.put("/groups/q/config", {"share.delivery.count.limit": 9}).status == 200
    assert take(admin, admin.add_user("app", "read:jobs", replaces=creator.key_id)) is None


@every_protocol
def test_owning_the_name_does_not_replace_write(admin: Admin, take: Take) -> None:
    reader = admin.add_user("reader", "read:*")
    admin.http.create_topic("gone")
    position = {"topic": "gone", "partition": 0, "offset": 0}
    assert reader.http.post("/groups/q/commit", position).status == 200
    assert reader.http.delete("/groups/q/offsets/gone").status == 200
    assert "needs write" in (take(admin, reader) or "")


def test_a_reader_that_owns_the_name_does_not_get_an_admins_queue(admin: Admin) -> None:
    reader = admin.add_user("reader", "read:jobs")
    position = {"topic": "jobs", "partition": 0, "offset": 0}
    assert reader.http.post("/groups/q/commit", position).status == 200
    assert reader.http.delete("/groups/q/offsets/jobs").status == 200
    assert "esk group delete" in esk(admin, "queue create q jobs", check=False).stderr
    assert "esk group delete" in (over_http(admin, admin) or "")
    esk(admin, "group delete q")
    esk(admin, "queue create q jobs")
    assert REMEDY in (over_http(admin, reader) or "")


def test_an_admin_adds_no_topic_to_the_queue_of_its_reader(admin: Admin) -> None:
    admin.http.create_topic("mine")
    owner = admin.add_user("x", acls=[{"action": "write", "topic_prefix": "mine"},
                                      {"action": "read", "topic_prefix": "jobs"}])
    worker = admin.add_user("w")
    assert owner.http.post("/groups/q/take", {"topic": "mine"}).status == 200
    for topic in "jobs", "new":
        refused = esk(admin, f"queue create q {topic} --worker w", check=False)
        assert refused.returncode == 1 and f"the key x ({owner.key_id})" in refused.stderr
    assert admin.http.get("/topics/new").status == 404
    assert worker.http.post("/groups/q/take", {"topic": "jobs"}).status == 403
    assert esk(admin, "queue create q mine").stderr == ""


def test_an_owner_adds_no_topic_that_it_may_only_read(admin: Admin) -> None:
    admin.http.create_topic("mine")
    owner = admin.add_user("x", acls=[{"action": "write", "topic_prefix": "mine"},
                                      {"action": "read", "topic_prefix": "jobs"}])
    worker = admin.add_user("w", "read:jobs")
    assert owner.http.post("/groups/q/take", {"topic": "mine"}).status == 200
    admin.allow("w", "Read", "group", "q")
    for user in owner, worker, admin:
        for take in over_http, over_es01:
            assert "does not read the topic 'jobs'" in (take(admin, user) or "")
        assert not share_fetch(user)
    owner.kafka.call("AlterShareGroupOffsets", 0, GroupId="q", Topics=[
        {"TopicName": "jobs", "Partitions": [{"PartitionIndex": 0, "StartOffset": 0}]}])
    assert owner.http.post("/groups/q/seek", {"topic": "jobs", "to": "start"}).status == 403
    assert over_http(admin, owner) is not None
    admin.allow("x", "Read", "group", "q")
    assert over_http(admin, owner) is None
    admin.remove("q")
    assert f"the key x ({owner.key_id})" in esk(admin, "queue create q jobs --worker w").stderr
    assert admin.http.delete("/topics/jobs").status == 200
    secure(admin.broker)
    assert over_http(admin, owner) is None


def test_only_a_worker_claims_the_group_of_the_redrives(admin: Admin) -> None:
    esk(admin, "queue create q jobs --worker worker")
    reader, worker = admin.add_user("reader", "read:*"), admin.add_user("worker", "write:*")
    position = {"topic": "dlq.jobs", "partition": 0, "offset": 99}
    for _ in "before an admin's commit", "after it":
        assert "redrives" in reader.http.post("/groups/q.redrive/commit", position).error
        assert reader.http.post("/groups/q.redrive/join", {"topics": ["jobs"]}).status == 403
        assert commit(reader.kafka, "q.redrive", {0: 99}, topic="dlq.jobs") == [
            Errors.GROUP_AUTHORIZATION_FAILED]
        admin.http.produce("dlq.jobs", "no letter")
        assert admin.http.post("/groups/q/redrive", {}).status == 200
    assert worker.http.post("/groups/q/redrive", {}).status == 200
    assert reader.http.post("/groups/other.redrive/commit", position).status == 200


def test_a_reader_that_claimed_that_group_first_does_not_keep_it(admin: Admin) -> None:
    reader = admin.add_user("reader", "read:*")
    position = {"topic": "jobs", "partition": 0, "offset": 0}
    assert reader.http.post("/groups/q.redrive/commit", position).status == 200
    for line in "queue create q jobs", "queue config q errors.deadletterqueue.topic.name=dlq.x":
        assert "esk group delete" in esk(admin, line, check=False).stderr
    assert admin.http.get("/groups/q").status == 404
    esk(admin, "group delete q.redrive")
    esk(admin, "queue create q jobs")
    assert reader.http.post("/groups/q.redrive/commit", position).status == 403


def test_a_worker_that_is_named_by_its_id_outlasts_a_rotation(admin: Admin) -> None:
    old = admin.add_user("twin")
    admin.add_user("twin")
    assert esk(admin, f"queue create q jobs --worker {old.key_id}").stderr == ""
    for name in "twin", "renamed":
        new = admin.add_user(name, replaces=old.key_id)
        assert over_http(admin, old) is None
        assert admin.http.delete(f"/admin/keys/{old.key_id}").status == 200
        assert over_http(admin, new) is None
        old = new
    assert "no key or user is named typo" in esk(admin, "queue create q jobs --worker typo").stderr


def test_a_workers_heartbeat_creates_no_queue_for_a_reader(admin: Admin) -> None:
    reader, worker = admin.add_user("reader", "read:jobs"), admin.add_user("worker", "read:jobs")
    position = {"topic": "jobs", "partition": 0, "offset": 0}
    assert reader.http.post("/groups/q/commit", position).status == 200
    assert reader.http.delete("/groups/q/offsets/jobs").status == 200
    admin.allow("worker", "Read", "group", "q")
    for user in worker, admin:
        assert "esk group delete" in (by_heartbeat(admin, user) or "")
    assert "needs write" in (over_http(admin, reader) or "")
    esk(admin, "group delete q")
    assert by_heartbeat(admin, worker) is None


def test_a_consumer_group_leaves_no_settings_for_a_later_queue(admin: Admin) -> None:
    reader = admin.add_user("reader", "read:jobs")
    position = {"topic": "jobs", "partition": 0, "offset": 0}
    skips_jobs = {"share.auto.offset.reset": "latest"}
    assert reader.http.post("/groups/q/commit", position).status == 200
    assert "no queue" in reader.http.put("/groups/q/config", skips_jobs).error
    assert reader.http.delete("/groups/q/offsets/jobs").status == 200
    assert "no queue" in reader.http.put("/groups/q/config", skips_jobs).error
    assert reader.http.delete("/groups/q").status == 200
    esk(admin, "queue create q jobs")
    assert over_http(admin, admin) is None


def test_an_existing_queue_of_a_reader_can_get_workers(admin: Admin) -> None:
    creator = admin.add_user("app", "write:jobs")
    assert over_http(admin, creator) is None
    owner = admin.add_user("app", "read:jobs", replaces=creator.key_id)
    assert admin.http.delete(f"/admin/keys/{creator.key_id}").status == 200
    worker = admin.add_user("worker")
    esk(admin, "queue create q jobs --worker worker")
    assert over_http(admin, worker) is None and over_http(admin, owner) is None


@pytest.mark.slow
def test_an_owner_from_the_previous_release_keeps_its_queue(make_broker: Start) -> None:
    broker = make_broker("--auth", "required", start=False)
    broker.program = released_broker(PREVIOUS_RELEASE)
    admin = secure(broker.start())
    assert admin.http.put("/groups/q/queue", {"topic": "jobs"}).status == 200
    secret = admin.add_user("reader", "read:jobs").secret
    for queue in "q", "own":
        assert broker.client(key=secret).post(
            f"/groups/{queue}/take", {"topic": "jobs", "max_records": 1}).status == 200
    broker.stop()
    broker.program = None
    owner = User(broker.start(), secret)
    assert over_http(admin, owner) is None and by_heartbeat(admin, owner) is None
    assert [owner.http.put(f"/groups/{queue}/config", {"share.delivery.count.limit": 9}).status
            for queue in ("q", "own")] == [403, 200]


def test_a_worker_gets_only_the_rights_that_it_lacks(admin: Admin) -> None:
    admin.add_user("app", "write:jobs")
    stranger = admin.add_user("stranger")
    esk(admin, "queue create q jobs --worker app --worker User:stranger --worker Group:ops")
    acls = admin.http.get("/admin/acls").json["acls"]
    assert {(acl["principal"], acl["resource_name"]) for acl in acls if not acl.get("key_id")} == {
        ("User:app", "q"), ("User:stranger", "q"), ("User:stranger", "jobs"), ("Group:ops", "q"),
        ("Group:ops", "jobs")}
    assert over_http(admin, stranger) is None
    admin.add_user("twin"), admin.add_user("twin")
    assert "several keys" in esk(admin, "queue create r jobs --worker twin", check=False).stderr
    assert admin.http.get("/groups/r").status == 404


def test_a_queue_stays_open_to_all_without_acls(make_broker: Start) -> None:
    admin = secure(make_broker("--auth", "required", "--allow-without-acl"))
    esk(admin, "queue create q jobs")
    for user in admin.add_user("ann"), admin, admin.add_user("bob"):
        assert over_http(admin, user) is None
        assert user is admin or user.http.put("/groups/q/config", NO_LETTERS).status == 403


@pytest.mark.parametrize("action", ["promote", "failover"])
def test_a_switch_names_the_queues_without_workers(make_broker: Start, make_cluster: Any,
                                                   action: str) -> None:
    source = mirrors.make_source(make_broker, make_cluster)
    for queue in "bare", "named":
        source.esk("queue", "create", queue, "orders")
    source.esk("queue", "config", "unused", "share.delivery.count.limit=9")
    source.esk("group", "commit", "readers", "orders", "0", "1")
    admin = Admin(make_broker("--auth", "required"))
    admin.allow("app", "Read", "group", "named")
    mirror = mirrors.Mirror(admin.http, source.door("kafka"))
    mirror.await_copy("orders", [5])
    mirror.refresh()
    if action == "promote":
        assert "the queue 'bare'" in esk(admin, "mirror promote prod --dry-run").stdout
    else:
        source.kill9()
    shown = esk(admin, f"mirror {action} prod").stdout
    assert "the queue 'bare'" in shown and "the queue 'unused'" in shown, shown
    assert "'named'" not in shown and "'readers'" not in shown
    app = admin.add_user("app", "write:orders")
    assert [app.http.post(f"/groups/{queue}/take", {"topic": "orders"}).status
            for queue in ("bare", "named")] == [403, 200]
