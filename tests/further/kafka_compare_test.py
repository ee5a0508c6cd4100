# SPDX-License-Identifier: Apache-2.0
"""The cases of tests/compare against Kafka 4.4 and Esker, field by field.

With ESKER_AGREE=1, Esker's answers in each case that passes become the agreed ones, which
tests/scenario/kafka_agreed_test.py holds it to without Kafka."""
import contextlib
import os

import pytest

from compare import acl_kinds, cases
from compare.deliberate import reason_for
from compare.sides import Esker, Kafka
from harness.kafka import definitions
from interop.clients import jars


@pytest.fixture(scope="module")
def kafka(tmp_path_factory):
    with contextlib.closing(Kafka(jars(), tmp_path_factory.mktemp("kafka"))) as side:
        side.start()
        yield side


@pytest.mark.parametrize("name", cases.CASES)
def test_esker_answers_as_kafka_does(name, kafka, make_broker):
    ours = cases.run(name, Esker(make_broker))
    found = cases.differences(cases.run(name, kafka), ours, name)
    mistakes = [f"{path}: Kafka {one}, Esker {other}" for path, one, other in found
                if reason_for(path) is None]
    assert not mistakes, "\n".join(mistakes)
    if os.environ.get("ESKER_AGREE"):
        cases.agree(name, ours)


def test_esker_authorizes_every_api_as_kafka_does(kafka, make_broker):
    esker = Esker(make_broker)
    ours, theirs = acl_kinds.run(esker), acl_kinds.run(kafka)
    mistakes = [f"{path}: Kafka {one}, Esker {other}" for path, one, other in
                cases.differences(theirs, ours, "")
                if not acl_kinds.is_known(*path.split("/")[1:], one, other)]
    assert not mistakes, "\n".join(mistakes)
    assert [label for label, row in theirs.items() if len(set(row.values())) < 2] == []
    apis = {label.split()[0] for label in ours} | acl_kinds.WITHOUT_ACLS
    assert {definitions(api)[0]["apiKey"] for api in apis} == {
        api["ApiKey"] for api in esker.connect().call("ApiVersions", 0)["ApiKeys"]}


def test_strict_acls_need_no_reservations_to_refuse_as_kafka_does(kafka, make_broker):
    kinds = {"allow All on the topic": acl_kinds.KINDS["allow All on the topic"]}
    esker = Esker(make_broker, "--strict-acls")
    assert acl_kinds.run(esker, kinds, []) == acl_kinds.run(kafka, kinds, [])
