# SPDX-License-Identifier: Apache-2.0
"""Mirrors with real timeouts: refused promotions, clusters, restores and the console."""
import concurrent.futures
import signal

import pytest

from harness.access import Admin
from harness.broker import pause
from harness.members import commit, committed
from harness.mirrors import PATH, catch_up, create, gauge, make_source, states
from harness.recovery import restored
from harness.transactions import Producer
from harness.waiting import until

pytest_plugins = ["console_fixtures"]


@pytest.fixture
def source(make_broker, make_cluster):
    return make_source(make_broker, make_cluster)


def refusal(client, status):
    answer = client.post(f"{PATH}/promote", {})
    assert answer.status == status, answer
    assert "promoted" not in states(client.get(PATH).json).values()
    return answer.error


def test_a_promotion_waits_for_producers_transactions_and_the_source(source, broker, client):
    there = source.client()
    there.create_topic("idle")
    create(broker, source)
    catch_up(broker)
    with concurrent.futures.ThreadPoolExecutor() as pool:
        refused = pool.submit(refusal, client, 409)
        until(lambda: there.produce("orders", "more") and refused.done())
    assert "orders/0 still receives records" in refused.result()
    producer = Producer(source.kafka())
    producer.send("orders", "open")
    assert "open transaction" in refusal(client, 409)
    producer.end(True)
    producer.send_offset("billing", "orders", 3)
    commit(source.kafka(), "billing", {0: 1}, topic="idle")
    assert "group 'billing'" in refusal(client, 409)
    producer.end(True)
    written = there.values("orders")
    source.stop()
    assert "cannot be read" in refusal(client, 503)
    assert broker.esk("mirror", "verify", "prod", "--retries", "0", check=False).returncode == 1
    until(lambda: gauge(broker, "lag_seconds") > 1 and gauge(broker, "metadata_age_seconds") > 1)
    source.start()
    catch_up(broker)
    broker.esk("mirror", "promote", "prod")
    assert client.values("orders") == written and "open" in written
    assert committed(broker.kafka(), "billing")["orders", 0] == 3


def test_a_promotion_refuses_a_lagging_copy(source, broker, client):
    for _ in range(30):
        source.client().produce("orders", "x" * 500_000)
    create(broker, source, bytes_per_sec=1000)
    assert "orders/0 lags" in refusal(client, 409)
    broker.esk("mirror", "config", "prod", "--bytes-per-sec", "0")
    broker.esk("mirror", "status", "prod", "--wait")
    assert client.get(PATH).json["partitions"][0]["copied_offset"] == 35


def test_a_re_created_topic_fails_until_its_copy_is_deleted(source, broker, client, visit):
    commit(source.kafka(), "billing", {0: 3})
    create(broker, source)
    catch_up(broker)
    tab = visit(broker, "/cluster", hurry=True)
    assert tab.rows("Mirrored partitions", 1)[0][:4] == ["orders / 0", "following", "5", "5"]
    source.client().delete("/topics/orders")
    source.client().create_topic("orders", 2, retention_ms=7777777)
    source.client().produce("orders", {"partition": 0, "value": "other"})
    commit(source.kafka(), "billing", {0: 1})
    tab.see("1 failed")
    assert states(catch_up(broker)) == {("orders", 0): "failed"}
    assert gauge(broker, "failed_partitions") == 1
    assert broker.esk("mirror", "status", "prod", "--wait", check=False).returncode == 1
    assert "re-created" in refusal(client, 409)
    assert client.get("/topics/orders/config").json["retention_ms"] != 7777777
    assert committed(broker.kafka(), "billing") == {("orders", 0): 3}
    client.delete("/topics/orders")
    assert len(states(catch_up(broker))) == 2
    assert client.values("orders") == ["other"]


def test_another_cluster_is_not_copied(source, broker, client, make_broker):
    other = make_broker()
    other.client().create_topic("foreign")
    create(broker, source)
    catch_up(broker)
    broker.esk("mirror", "config", "prod", "--from", other.door("kafka"))
    assert "the source is now the cluster" in refusal(client, 409)
    assert client.get("/topics/foreign").status == 404
    broker.esk("mirror", "config", "prod", "--from", source.door("kafka"))
    source.client().produce("orders", "f")
    until(lambda: client.values("orders") == list("abcdef"))


def test_a_restored_broker_goes_on_copying_and_its_commits_do_not_expire(source, broker,
                                                                         make_broker):
    commit(source.kafka(), "billing", {0: 3})
    create(broker, source)
    catch_up(broker)
    broker = restored(make_broker, broker, "--offsets-retention", "1s")
    source.client().produce("orders", "f")
    commit(source.kafka(), "billing", {0: 6})
    catch_up(broker)
    here = broker.kafka()
    for _ in range(2):
        commit(here, "local", {0: 1})
        until(lambda: not committed(here, "local"))
    assert committed(here, "billing") == {("orders", 0): 6}
    broker.esk("mirror", "promote", "prod")
    assert broker.client().produce("orders", "new")[0]["offset"] == 6


def test_a_restored_cluster_goes_on_copying(source, cluster, make_broker):
    commit(source.kafka(), "billing", {0: 3})
    create(cluster[1], source)
    catch_up(cluster[1])
    broker = restored(make_broker, cluster[1])
    source.client().produce("orders", "f")
    commit(source.kafka(), "billing", {0: 6})
    broker.esk("mirror", "promote", "prod")
    assert broker.client().produce("orders", "new")[0]["offset"] == 6
    assert committed(broker.kafka(), "billing") == {("orders", 0): 6}


def test_the_first_key_claims_a_copied_group(source, make_broker):
    commit(source.kafka(), "billing", {0: 3})
    admin = Admin(make_broker("--auth", "required"))
    for command in f"create prod --from {source.door('kafka')}", "status prod --wait":
        admin.broker.esk("--key", admin.secret, "mirror", *command.split())
    assert committed(admin.kafka, "billing") == {("orders", 0): 3}
    body = {"topic": "orders", "partition": 0, "offset": 4}
    assert [admin.add_user(name, "read:orders").http.post("/groups/billing/commit", body).status
            for name in ("ann", "bob")] == [200, 403]


def test_a_returned_primary_takes_its_topics_back(source, broker, client):
    create(broker, source)
    catch_up(broker)
    broker.esk("mirror", "failover", "prod", "--force")
    source.client().produce("orders", "lost")
    offset = client.produce("orders", "new")[0]["offset"]
    commit(broker.kafka(), "billing", {0: offset})
    assert source.esk("consume", "orders", "--partition", "0", "--offset", "5").stdout == "lost\n"
    broker.esk("mirror", "delete", "prod")
    source.client().delete("/topics/orders")
    create(source, broker)
    source.esk("mirror", "promote", "prod")
    assert source.client().produce("orders", "back")[0]["offset"] == offset + 1
    assert source.client().values("orders") == [*"abcde", "new", "back"]
    assert committed(source.kafka(), "billing") == {("orders", 0): offset}


def test_a_broker_stops_while_its_source_is_silent(source, broker):
    create(broker, source)
    catch_up(broker)
    pause(source.process)
    try:
        assert broker.client().put(PATH, {"groups": ["a"]}).status == 200
        assert broker.stop() == 0
    finally:
        source.process.send_signal(signal.SIGCONT)


def test_a_cluster_goes_on_after_losing_the_catalogue_s_leader(source, cluster):
    there = source.client()
    there.create_topic("wide", 70)
    there.produce("wide", *({"partition": p, "value": "v"} for p in range(70)))
    groups = [f"g{number}" for number in range(60)]
    create(cluster[2], source)
    catch_up(cluster[3])
    dead = cluster.leader(None)
    dead.kill9()
    there.create_topic("late")
    for group in groups:
        there.post(f"/groups/{group}/commit", {"topic": "orders", "partition": 0, "offset": 4})
    cluster.settle()
    node = next(each for each in cluster.running if each is not cluster.leader(None))
    client = node.client()
    until(lambda: client.get("/topics/late").status == 200)
    node.esk("mirror", "status", "prod", "--wait")
    assert node.esk("mirror", "verify", "prod").stdout.startswith("75 records")
    deleted = groups.pop()
    source.kafka().call("DeleteGroups", 2, GroupsNames=[deleted])
    assert node.esk("mirror", "promote", "prod").stdout.count("promoted") == 72
    assert not client.get(f"/groups/{deleted}/offsets").json.get("offsets")
    for group in groups:
        assert client.get(f"/groups/{group}/offsets").json["offsets"] == {"orders": {"0": 4}}
    dead.start()
    cluster.settle()
    written = dead.client().produce("wide", *({"partition": p, "value": "v"} for p in range(70)))
    assert {row["offset"] for row in written} == {1}
