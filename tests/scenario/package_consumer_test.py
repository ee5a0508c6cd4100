# SPDX-License-Identifier: Apache-2.0
"""The group members of the Python and TypeScript packages."""
import pytest

from harness.client_packages import jobs, waiting
from harness.waiting import until

pytest_plugins = ["harness.client_fixtures"]


def members(client):
    return [member["member_id"] for member in client.get("/groups/crew").json["members"]]


def offsets(client):
    return client.get("/groups/crew/offsets").json["offsets"].get("orders", {})


@pytest.mark.parametrize("busy", [0, 1])
def test_a_joining_member_repeats_nothing(broker, client, start, make_proxy, busy):
    """One of the two partitions moves, so in one case it is the one whose handler is at work."""
    client.create_topic("orders", 2)
    client.produce("orders", *jobs(0, waiting(0), *range(1, 50), partition=busy))
    old, new = start(broker.url), start((proxy := make_proxy(broker)).url)
    old.begin("consume", "crew", "orders")
    old.events("start", 2)
    client.produce("orders", *jobs(*range(50, 100), partition=1 - busy))
    new.begin("consume", "crew", "orders")
    [moved] = until(lambda: proxy.seen("join", 1)[0].response)["assignment"]
    if moved["partition"] == busy:
        proxy.seen("heartbeat", 15)
        assert new.events("start") == []
    else:
        assert new.values("end", 50) == list(range(50, 100))
    old.run("finish", 0)
    until(lambda: offsets(client) == {str(busy): 51, str(1 - busy): 50})
    for program in old, new:
        program.run("stop")
        program.wait_for_exit()
    handled = old.values("start") + new.values("start")
    assert sorted(each for each in handled if each != waiting(0)) == list(range(100))
    assert len(handled) == 101
    assert members(client) == []


def test_a_member_sends_heartbeats_while_its_handler_works(make_broker, start, make_proxy):
    broker = make_broker("--coord-member-timeout", "2s")
    (client := broker.client()).create_topic("orders")
    client.produce("orders", *jobs(waiting(0), 1))
    program = start((proxy := make_proxy(broker)).url)
    program.begin("consume", "crew", "orders")
    program.events("start", 1)
    before = members(client)
    proxy.wait_for_more("heartbeat", 12)  # A session lasts for ten.
    assert (members(client), offsets(client)) == (before, {})
    program.begin("stop")
    program.begin("finish", 0)
    until(lambda: members(client) == [])
    assert (program.values("start"), offsets(client)) == ([waiting(0)], {"0": 1})


def test_a_failed_handler_ends_the_member_after_a_commit_of_the_rest(broker, client, start):
    client.create_topic("orders")
    client.produce("orders", *jobs(0, 1, {"does": "fail"}, 3))
    program = start(broker.url)
    assert program.error(program.begin("consume", "crew", "orders"))["message"] == "no mail server"
    assert (program.values("end"), offsets(client), members(client)) == ([0, 1], {"0": 2}, [])
    assert program.error(program.begin("consume", "crew", "nowhere"))["name"] == "NotFoundError"


def test_a_member_handles_nothing_once_its_session_may_have_expired(make_broker, start, make_proxy):
    broker = make_broker("--coord-member-timeout", "1s")
    (client := broker.client()).create_topic("orders")
    client.produce("orders", *jobs(waiting(0), 1, 2))
    program = start((proxy := make_proxy(broker)).url)
    program.begin("consume", "crew", "orders")
    program.events("start", 1)
    proxy.rule = lambda exchange, forward: None if exchange.action == "heartbeat" else forward()
    until(lambda: members(client) == [])
    program.run("finish", 0)
    proxy.wait_for_more("heartbeat", 1)
    assert program.values("start") == [waiting(0)]
    proxy.rule = lambda _, forward: forward()
    assert program.values("end", 3) == [waiting(0), 1, 2]
    program.wait_for_log("has removed this member")


def test_a_member_starts_anew_in_a_recreated_topic(broker, client, start, make_proxy):
    client.create_topic("orders")
    client.produce("orders", *jobs(0, 1, waiting(0)))
    program = start((proxy := make_proxy(broker)).url)
    program.begin("consume", "crew", "orders")
    program.events("start", 3)
    proxy.rule = lambda *_: None
    client.delete("/topics/orders")
    client.create_topic("orders")
    client.produce("orders", *jobs(*"abcde"))
    proxy.rule = lambda _, forward: forward()
    program.run("finish", 0)
    program.wait(lambda: "e" in program.values("end"))
    assert program.values("end")[3:] == list("abcde")


def test_a_member_polls_more_partitions_than_it_can_wait_for(broker, client, start, make_proxy):
    client.create_topic("orders", 70)
    program = start(broker.url)
    program.begin("consume", "crew", "orders")
    for first in 0, 70:
        client.produce("orders", *(jobs(first + each, partition=each)[0] for each in range(70)))
        assert sorted(program.values("end", first + 70)) == list(range(first + 70))


def test_a_member_runs_on_a_broker_without_handovers(broker, client, start, make_proxy):
    def old_broker(exchange, forward):
        for name in exchange.body.keys() & {"released_generation", "topic_id"}:
            return 400, {"error": f"unknown field {name}", "code": "INVALID"}
        return forward()

    client.create_topic("orders")
    client.produce("orders", *jobs(0, 1))
    program = start((proxy := make_proxy(broker)).url)
    proxy.rule = old_broker
    program.begin("consume", "crew", "orders")
    until(lambda: offsets(client) == {"0": 2})
    assert program.values("end", 2) == [0, 1]


def test_a_slow_record_does_not_delay_the_commit_of_earlier_ones(broker, client, start):
    client.create_topic("orders")
    client.produce("orders", *jobs(0, 1, waiting(0), 3))
    start(broker.url).begin("consume", "crew", "orders")
    until(lambda: client.get("/groups/crew").status == 200 and offsets(client) == {"0": 2})
