# SPDX-License-Identifier: Apache-2.0
"""The ACLs, identities, listeners, delayed jobs and dead letters of an earlier release keep their
effect in its data directory, its cluster and its backup (tests/data/stored_features.py)."""
import subprocess

import pytest
import stored_cluster_test

from data.stored import AGES
from data.stored_cluster import OPTIONS, start_nodes
from data.stored_features import PASSWORD, StoredFeatures, options_of
from harness import oidc
from harness.broker import ROOT, TIMEOUT_S, esker_binary
from harness.cluster import Cluster
from harness.dead_letters import counts
from harness.kafka import KafkaClient
from harness.logins import logged_in
from harness.queues import seen, take
from harness.waiting import until

VERSIONS = sorted(path.parent for path in (ROOT / "tests" / "data").glob("*/features.json"))
pytestmark = [pytest.mark.emulated, pytest.mark.parametrize("years", AGES),
              pytest.mark.parametrize("version", VERSIONS, ids=lambda path: path.name)]
addresses = stored_cluster_test.addresses


@pytest.fixture
def content(version, years, data_root, monkeypatch):
    stored = StoredFeatures(version)
    stored.unpack(data_root, monkeypatch, years)
    return stored.load()


def assert_whole(broker, stored, years):
    admin = broker.client(key=stored["key"])
    stored_cluster_test.assert_same_answers(admin, {
        path: {"records": answer["records"]} if "/consume?" in path else answer
        for path, answer in stored["answers"].items()})
    for user in "ann-1", "ann-2":
        topics = logged_in(broker.kafka(), PASSWORD, user).call("Metadata", 12, Topics=None)
        assert [topic["Name"] for topic in topics["Topics"] if not topic["IsInternal"]] == ["jobs"]
    for user, status in ("tom", 200), ("eve", 403):
        token = oidc.token(user, iat=1, nbf=1, exp=1 << 33)  # valid whatever the broker's clock
        assert broker.client(key=token).get("/groups/of-tom/offsets").status == status
    for number, key in enumerate(stored.get("readers", []), 1):
        assert [broker.client(key=key).delete(f"/groups/{group}-{number}").status
                for group in ("adopted", "created")] == [403, 200]

    # No delay is longer than a week. Later, the jobs are delivered if the downtime counts, which it
    # cannot for all data of releases before 0.6.
    taken = seen(take(admin))
    if taken and years > 0:
        assert taken == [("delayed 1", 2), ("delayed 2", 2)]
    else:
        assert taken == []
        until(lambda: counts(admin)["delayed"] == 2 or (years > 0 and len(seen(take(admin))) == 2))
    assert counts(admin)["dead"] == 2


def test_the_data_directory_opens_whole(content, years, make_broker, data_root):
    broker = make_broker(*OPTIONS, *options_of(1, data_root), data_dir=data_root / "single")
    assert_whole(broker, content["single"], years)


def test_the_cluster_opens_whole(addresses, content, years, make_broker, data_root, request):
    cluster = Cluster(make_broker, data_root)
    request.addfinalizer(cluster.close)
    cluster.admin_key = content["cluster"]["key"]
    start_nodes(cluster, data_root, lambda node: options_of(node, data_root))
    assert_whole(cluster[2], content["cluster"], years)
    outside = KafkaClient(cluster[2].wait_for_event("listening", listener="outside")["address"])
    request.addfinalizer(outside.close)
    nodes = logged_in(outside, PASSWORD, "ann-1").call("Metadata", 12, Topics=[])["Brokers"]
    assert sorted(node["Host"] for node in nodes) == [f"node-{n}.example" for n in (1, 2, 3)]


def test_the_cluster_backup_restores(content, years, make_broker, data_root):
    restored = data_root / "restored"
    subprocess.run([esker_binary(), "--restore", data_root / "backup", "--data-dir", restored],
                   check=True, timeout=TIMEOUT_S)
    broker = make_broker(*OPTIONS, *options_of(1, data_root), data_dir=restored)
    assert_whole(broker, content["cluster"], years)
