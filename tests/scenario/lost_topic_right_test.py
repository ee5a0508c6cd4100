# SPDX-License-Identifier: Apache-2.0
"""A member of a consumer group (KIP-848) is told when it loses the right to a subscribed topic."""
from harness.access import Admin
from harness.kafka_errors import Errors
from harness.waiting import until


def test_heartbeats_fail_for_as_long_as_the_member_names_the_topic(make_broker):
    admin = Admin(make_broker("--auth", "required"))
    kafka = admin.add_user("app").kafka
    for topic in "orders", "stock":
        admin.http.create_topic(topic)
        admin.allow("app", "Read", "topic", topic)
    member = {"GroupId": "g", "MemberId": "m", "MemberEpoch": 0}
    held = []

    def heartbeat(**fields):
        answer = kafka.call("ConsumerGroupHeartbeat", 1, **member | {
            "SubscribedTopicNames": None, "TopicPartitions": held} | fields)
        if answer["ErrorCode"] == Errors.NONE:
            member["MemberEpoch"] = answer["MemberEpoch"]
            if answer["Assignment"]:
                held[:] = answer["Assignment"]["TopicPartitions"]
        return answer["ErrorCode"]

    def await_topics(count):
        until(lambda: heartbeat() == Errors.NONE and len(held) == count)

    assert heartbeat(SubscribedTopicNames=["orders", "stock"],
                     RebalanceTimeoutMs=60000) == Errors.NONE
    await_topics(2)
    admin.remove("orders")
    assert {heartbeat() for _ in range(3)} == {Errors.TOPIC_AUTHORIZATION_FAILED}
    admin.allow("app", "Read", "topic", "orders")
    await_topics(2)
    admin.remove("orders")
    assert heartbeat() == Errors.TOPIC_AUTHORIZATION_FAILED
    assert heartbeat(SubscribedTopicNames=["stock"]) == Errors.NONE
    await_topics(1)
    admin.remove("stock")
    assert heartbeat(MemberEpoch=-1) == Errors.NONE
