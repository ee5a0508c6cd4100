# SPDX-License-Identifier: Apache-2.0
"""Clients of Kafka for Java, Go and Node, with each other and with those of tests/interop."""
import pytest

from interop import trials
from interop.clients import FURTHER, QUICK, SERVED


def test_each_reads_what_all_wrote(make_broker):
    trials.each_reads_what_all_wrote(make_broker, QUICK | FURTHER)


@pytest.mark.parametrize("name", FURTHER)
def test_a_member_takes_over_from_a_killed_one(make_broker, name):
    trials.a_member_takes_over_from_a_killed_one(make_broker, name, name)


@pytest.mark.parametrize("name", FURTHER)
def test_it_authenticates_over_tls(make_broker, data_root, name):
    trials.it_authenticates_over_tls(make_broker, data_root, name)


@pytest.mark.parametrize("names", [("java", "confluent-kafka"), ("kafka-python", "sarama")])
def test_clients_of_two_kinds_share_a_group(make_broker, names):
    trials.a_member_takes_over_from_a_killed_one(make_broker, *names)


@pytest.mark.parametrize("names", list(zip(["java", "franz-go", "kafka-python", "confluent-kafka"],
                                           SERVED, strict=True)), ids="+".join)
def test_a_served_member_comes_to_a_classic_one_and_goes(make_broker, names):
    trials.a_served_member_comes_to_a_classic_one_and_goes(make_broker, *names)
