# SPDX-License-Identifier: Apache-2.0
"""The mirror, expiring keys and subject ACLs of an earlier release keep their effect
(tests/data/stored_mirror.py)."""
import pytest
import stored_cluster_test

from data.stored import AGES
from data.stored_mirror import StoredMirror, start_source, start_standby
from harness.access import Admin
from harness.broker import ROOT
from harness.mirrors import PATH
from harness.waiting import until

VERSIONS = sorted(path.parent for path in (ROOT / "tests" / "data").glob("*/mirror.json"))
pytestmark = [pytest.mark.emulated, pytest.mark.parametrize("years", AGES),
              pytest.mark.parametrize("version", VERSIONS, ids=lambda path: path.name)]
addresses = stored_cluster_test.addresses


@pytest.fixture
def content(version, years, data_root, monkeypatch):
    stored = StoredMirror(version)
    stored.unpack(data_root, monkeypatch, years)
    return stored.load()


@pytest.fixture
def standby(addresses, content, make_broker, data_root):
    keys = content["keys"]
    return Admin(start_standby(make_broker, data_root, keys["source"]), keys["standby"])


def test_the_standby_opens_whole_without_its_source(content, standby):
    stored_cluster_test.assert_same_answers(standby.http, content["answers"])
    acls = standby.http.get("/admin/acls").json["acls"]
    copied = [acl for acl in content["acls"] if acl["principal"].startswith("User:ann-")]
    assert len(copied) == 4
    assert [acl for acl in copied if acl not in acls] == []
    for number in 1, 2:
        lasting, expired, subjects = (standby.broker.client(key=content["keys"][f"{name}-{number}"])
                                      for name in ("lasting", "expired", "subjects"))
        assert lasting.get("/topics/local").status == 200
        assert expired.get("/topics/local").status == 401
        assert subjects.get("/subjects/orders-value/versions").json == [1, 2]
        assert lasting.get("/subjects/orders-value/versions").status == 403


def test_the_mirror_resumes_and_can_be_promoted(content, standby, make_broker, data_root):
    source = Admin(start_source(make_broker, data_root), content["keys"]["source"])
    source.http.produce("orders", "order 3")
    source.http.produce("moved", "stays at the source")
    expected = ["order 1", "committed 1", "order 2", "committed 2", "order 3"]
    until(lambda: standby.http.values("orders") == expected)

    def copied():
        assert standby.http.get(f"{PATH}?refresh=true").status == 200
        return {acl["principal"] for acl in standby.http.get("/admin/acls").json["acls"]
                if "key_id" not in acl and acl["resource_type"] != "subject"}

    # The first round that reads the source's ACLs removes the copies of grants.
    until(lambda: copied() == {"User:ann-1", "User:ann-2"}, copied)
    assert standby.http.post("/topics/orders/produce", {"records": [{"value": "x"}]}).status != 200
    answer = standby.http.post(f"{PATH}/promote", {})
    assert answer.status == 200, answer
    standby.http.produce("orders", "order 4")
    assert standby.http.values("orders") == [*expected, "order 4"]
    assert standby.http.values("moved") == ["from the source", "after the promotion"]
