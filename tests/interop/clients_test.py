# SPDX-License-Identifier: Apache-2.0
"""Kafka's clients for Python, and kcat. tests/further has those for Java, Go and Node."""
import pytest

from interop import trials
from interop.clients import QUICK


def test_each_reads_what_all_wrote(make_broker):
    trials.each_reads_what_all_wrote(make_broker, QUICK)


@pytest.mark.parametrize("name", QUICK)
@pytest.mark.slow
def test_a_member_takes_over_from_a_killed_one(make_broker, name):
    trials.a_member_takes_over_from_a_killed_one(make_broker, name, name)


@pytest.mark.parametrize("name", QUICK)
@pytest.mark.slow
def test_it_authenticates_over_tls(make_broker, data_root, name):
    trials.it_authenticates_over_tls(make_broker, data_root, name)
