# SPDX-License-Identifier: Apache-2.0
"""What a cluster of an earlier release stored opens whole: its nodes' data folders, its cold
storage, its backup and its export (tests/data/stored_cluster.py)."""
import subprocess
import tomllib

import pytest

from data.stored import AGES, ask, differences
from data.stored_cluster import (
    OPTIONS,
    StoredCluster,
    addresses_reserved,
    make_node,
    start_nodes,
    start_together,
)
from harness.broker import ROOT, TIMEOUT_S, esker_binary
from harness.bucket import value
from harness.kafka import batch
from harness.queues import seen, take

VERSIONS = sorted(path.parent for path in (ROOT / "tests" / "data").glob("*/cluster.json"))
LEVEL = len(tomllib.loads((ROOT / "definitions/features.toml").read_text("utf-8"))["releases"])
pytestmark = [pytest.mark.emulated,
              pytest.mark.parametrize("version", VERSIONS, ids=lambda path: path.name)]


@pytest.fixture(params=AGES)
def years(request):
    return request.param


@pytest.fixture
def content(version, years, data_root, monkeypatch):
    stored = StoredCluster(version)
    stored.unpack(data_root, monkeypatch, years)
    return stored.load()


@pytest.fixture
def addresses():
    """Named before make_broker, so that it is held until the brokers have stopped."""
    with addresses_reserved():
        yield


def assert_same_answers(client, answers):
    assert differences(answers, {path: ask(client, path) for path in answers}) == []


def await_level(cluster, level):
    cluster.until(lambda: {cluster.get(broker, "/cluster")["feature_level"]
                           for broker in cluster.running} == {level})


@pytest.mark.parametrize("years", [0], ids=["new"])
def test_the_nodes_go_on_without_a_member_that_returns_late(version, content, empty_cluster,
                                                            data_root):
    """Only a member of the previous release is awaited, because it may run that release again."""
    stored_level = int(version.name.removeprefix("v")) - 1
    absent = 1 + stored_level % 3
    cluster = start_nodes(empty_cluster, data_root, nodes=tuple({1, 2, 3} - {absent}))
    await_level(cluster, stored_level if stored_level == LEVEL - 1 else LEVEL)
    client = cluster.running[0].client()
    assert_same_answers(client, content["answers"])
    client.produce("jobs", "while one is away")

    start_together(cluster, [make_node(cluster, data_root, absent)]).settle()
    await_level(cluster, LEVEL)
    cluster.running[0].kill9()
    client = cluster.settle()[absent].client()
    assert client.values("jobs")[-1] == "while one is away"
    assert_same_answers(client, {path: answer for path, answer in content["answers"].items()
                                 if not path.startswith("/topics/jobs/consume")})


def test_the_nodes_open_their_folders_and_clients_go_on(content, empty_cluster, data_root):
    cluster = start_nodes(empty_cluster, data_root)
    await_level(cluster, LEVEL)
    for broker in cluster:
        assert_same_answers(broker.client(), content["answers"])
    client = cluster[2].client()
    assert client.values("cold") == [value(n) for n in range(24)]
    assert seen(take(client, 1)) == [("job 2", 1)]
    if "/topics/lost/config" in content["answers"]:
        assert client.produce("lost", "after the upgrade")[0]["offset"] == 12 + 2**32 + 1

    repeated = batch(b"idempotent", producer_id=content["producer"]["id"], epoch=0, sequence=0)
    answer = cluster.leader("orders", 1).kafka().produce("orders", repeated, 1)
    assert answer["BaseOffset"] == content["producer"]["offset"]

    # The open transaction is aborted here, unless it has timed out already.
    cluster[2].esk("txn", "abort", "--older-than", "0ms", check=False)
    client.produce("payments", "after the upgrade")
    cluster.until(lambda: "after the upgrade" in client.values("payments"))
    assert client.values("payments") == ["committed 1", "committed 2", "after the upgrade"]
    assert "sound" in cluster[3].esk("tier", "verify").stdout


def test_the_backup_restores(content, make_broker, data_root):
    restored = data_root / "restored"
    subprocess.run([esker_binary(), "--restore", data_root / "backup", "--data-dir", restored,
                    "--without-uploads"], check=True, timeout=TIMEOUT_S)
    client = make_broker(*OPTIONS, data_dir=restored).client()
    # A restored log may continue after a gap, so only its records are compared.
    assert_same_answers(client, {
        path: {"records": answer["records"]} if "/consume?" in path else answer
        for path, answer in content["answers"].items()})
    assert client.values("payments") == ["committed 1", "committed 2"]


def test_cold_storage_restores(content, make_broker, data_root):
    broker = make_broker(*OPTIONS, "--tier", f"file://{data_root / 'store'}", start=False)
    client = broker.start_recovered().client()
    assert client.values("cold") == [value(n) for n in range(20)]
    kept = ["/subjects", "/schemas/ids/1", "/topics/cold/config"]
    assert_same_answers(client, {path: content["answers"][path] for path in kept})
    # This topic was not tiered, so the commit moves to its next offset, above every commit.
    assert client.get("/groups/billing/offsets").json["offsets"] == {"orders": {"0": 7 + 2**32}}


def test_the_export_imports(content, broker, data_root):
    broker.esk("topic", "import", str(data_root / "export"))
    assert_same_answers(broker.client(), {path: answer for path, answer in content[
        "answers"].items() if path.startswith("/topics/orders/")})
