# SPDX-License-Identifier: Apache-2.0
"""Whatever happens on a standby, its mirror keeps copying the source's positions."""
import json
import pathlib
import re
import shlex

import pytest

from harness.access import Admin
from harness.limits import used
from harness.mirrors import PATH, Mirror, catch_up, create, make_source
from harness.waiting import until


@pytest.fixture
def source(make_broker, make_cluster):
    return make_source(make_broker, make_cluster)


def commit(broker, group, offset, partition=0, topic="orders"):
    body = {"topic": topic, "partition": partition, "offset": offset}
    assert broker.client().post(f"/groups/{group}/commit", body).status == 200


def positions(broker, group, topic="orders"):
    return broker.client().get(f"/groups/{group}/offsets").json["offsets"].get(topic, {})


def take(broker, count):
    answer = broker.client().post("/groups/workers/take", {"topic": "orders", "max_records": count})
    assert answer.status == 200, answer
    return answer.json


def finish(broker, count):
    lease = take(broker, count)
    assert len(lease["records"]) == count
    body = {"lease": lease["lease"], "action": "accept"}
    assert broker.client().post("/groups/workers/ack", body).status == 200


@pytest.mark.parametrize(("choice", "expected"), [("source", 2), ("local", 5)])
def test_a_fail_over_after_a_drill_asks_which_commit_counts(source, broker, choice, expected):
    commit(source, "billing", 1)
    create(broker, source)
    catch_up(broker)
    commit(broker, "billing", 5)
    commit(broker, "only-here", 4)
    commit(source, "billing", 2)
    catch_up(broker)
    source.kill9()
    broker.restart()
    refusal = broker.client().post(f"{PATH}/failover", {})
    assert refusal.status == 409 and "'billing'" in refusal.error, refusal
    broker.esk("mirror", "failover", "prod", "--offsets", choice)
    assert positions(broker, "billing") == {"0": expected}
    assert positions(broker, "only-here") == {"0": 4}


def test_a_drill_after_the_loss_of_the_source_keeps_its_last_position(source, broker):
    commit(source, "billing", 1)
    create(broker, source)
    catch_up(broker)
    source.kill9()
    commit(broker, "billing", 5)
    broker.esk("mirror", "failover", "prod", "--offsets", "source")
    assert positions(broker, "billing") == {"0": 1}


def test_the_source_s_position_takes_no_memory_after_the_switch(source, make_broker):
    standby = make_broker("--shards", "1", "--journals", "1", "--offsets-retention", "1s")
    commit(source, "billing", 1)
    create(standby, source)
    catch_up(standby)
    before = used(standby.client(), "group_memory")
    commit(standby, "billing", 5)
    assert used(standby.client(), "group_memory") > before
    standby.esk("mirror", "promote", "prod", "--offsets", "local")
    until(lambda: used(standby.client(), "group_memory") == before)
    assert positions(standby, "billing") == {"0": 5}


def test_a_drill_s_commit_goes_where_the_source_has_none(source, make_cluster):
    source.client().create_topic("wide", 2)
    source.client().produce("wide", *({"partition": p, "value": "v"} for p in (0, 1)))
    commit(source, "billing", 1, topic="wide")
    standby = make_cluster(3).settle()[2]
    create(standby, source)
    until(lambda: len(catch_up(standby)["partitions"]) == 3)
    commit(standby, "billing", 1, 1, "wide")
    until(lambda: any("'billing'" in text for text in catch_up(standby)["warnings"]))
    source.kill9()
    standby.esk("mirror", "failover", "prod", "--offsets", "source")
    assert positions(standby, "billing", "wide") == {"0": 1}


def test_a_group_that_the_mirror_excludes_later_needs_no_choice(source, broker):
    commit(source, "billing", 1)
    create(broker, source)
    catch_up(broker)
    commit(broker, "billing", 5)
    broker.esk("mirror", "config", "prod", "--exclude-group", "billing")
    source.kill9()
    broker.esk("mirror", "failover", "prod")
    assert positions(broker, "billing") == {"0": 5}


def test_a_worker_s_drill_is_undone(source, broker):
    assert source.client().put("/groups/workers/queue", {"topic": "orders"}).status in (200, 201)
    finish(source, 1)
    create(broker, source)
    catch_up(broker)
    finish(broker, 4)
    finish(source, 1)
    catch_up(broker)
    source.kill9()
    assert broker.client().post(f"{PATH}/failover", {}).status == 409
    broker.esk("mirror", "failover", "prod", "--offsets", "source")
    assert [job["value"] for job in take(broker, 9)["records"]] == list("cde")


def test_the_search_for_delayed_jobs_leaves_a_copied_position_alone(source, broker, client):
    def delayed_count():
        return client.get("/groups/workers/queue").json["delayed"]

    later = {"value": "later", "delay_ms": 3_600_000}
    assert source.client().put("/groups/workers/queue", {"topic": "orders"}).status in (200, 201)
    finish(source, 5)
    source.client().produce("orders", later, later)
    create(broker, source)
    catch_up(broker)
    # One search covers all topics of the queue, so a local job shows that it has run.
    client.create_topic("local")
    assert client.put("/groups/workers/queue", {"topic": "local"}).status in (200, 201)
    client.produce("local", later)
    until(delayed_count)
    source.esk("queue", "cancel", "workers", "orders", "0", "5", "--yes")
    assert catch_up(broker)["warnings"] == []
    assert positions(broker, "workers") == {"0": 6}
    source.kill9()
    broker.esk("mirror", "failover", "prod")
    until(lambda: delayed_count() == 2)


def test_the_guide_s_standby_keeps_the_rights(make_broker, make_cluster, tmp_path):
    address = make_cluster(0).reserve_address()
    primary = Admin(make_broker("--auth=required", "--bind-kafka", address))
    standby = Admin(make_broker("--auth=required", "--mirror-credentials", str(tmp_path)))
    primary.http.create_topic("events")
    primary.allow("shop", "Read", "topic", "events")
    primary.deny("shop", "Write", "topic", "orders.audit")  # This topic does not exist yet.
    shop = standby.add_user("shop", "write:orders")

    def run(admin, command, *more):
        return admin.broker.esk("--key", admin.secret, *shlex.split(command), *more).stdout

    guide = (pathlib.Path(__file__).parents[2] / "docs/guides/mirrors.md").read_text()
    key, *acls = re.findall(r"(?m)^    esk ((?:key create|acl add) .*)", guide)
    secret = json.loads(run(primary, key, "--json"))["secret"]
    for command in acls:
        run(primary, command)
    recipe = (guide.split("## A standby cluster")[1].replace("\\\n", "").replace("SECRET", secret)
              .replace("http://primary.example:9000", primary.broker.url)
              .replace("primary.example:9092", address))
    (tmp_path / "reader").write_text(re.search(r"(?s)```properties\n(.*?)```", recipe)[1])
    run(standby, re.search(r"esk (mirror create .*)", recipe)[1])
    run(standby, "mirror status prod --wait")
    Mirror(standby.http, None).refresh()
    primary.broker.kill9()
    run(standby, "mirror failover prod")

    assert shop.http.get("/topics/events/consume?partition=0&offset=0").status == 200
    for topic, status in ("orders.new", 200), ("orders.audit", 403):
        standby.http.create_topic(topic)
        body = {"records": [{"value": "v"}]}
        assert shop.http.post(f"/topics/{topic}/produce", body).status == status


def test_the_source_s_dead_letters_await_a_redrive(source, broker, client):
    def awaiting(node):
        return node.client().get("/groups/workers/queue").json["awaiting_redrive"]

    assert source.client().put("/groups/workers/queue", {"topic": "orders"}).status in (200, 201)
    body = {"lease": take(source, 2)["lease"], "action": "reject"}
    assert source.client().post("/groups/workers/ack", body).status == 200
    until(lambda: awaiting(source) == 2)
    source.client().produce("dlq.orders", "no letter")
    create(broker, source)
    until(lambda: len(catch_up(broker)["partitions"]) == 2)
    source.kill9()
    broker.esk("mirror", "failover", "prod")
    assert awaiting(broker) == 2
    broker.esk("mirror", "delete", "prod", "--yes")
    assert awaiting(broker) == 2
    assert client.post("/groups/workers/redrive", {}).json["sent"] == 2
    assert awaiting(broker) == 0
