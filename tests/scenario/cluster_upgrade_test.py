# SPDX-License-Identifier: Apache-2.0
"""From a single broker of the first format to a cluster, and from one feature level to the next."""
import pytest
from stored_data_test import ask_all, go_on

from data.stored import Stored, differences
from harness.broker import ROOT, BrokerFailed
from harness.traffic import Traffic

NEXT_RELEASE = {"ESKER_NEXT_RELEASE": "1"}


def test_a_folder_of_version_1_grows_into_three_nodes(make_cluster, data_root, monkeypatch):
    stored = Stored(ROOT / "tests" / "data" / "v1")
    content = stored.load()
    del content["answers"]["admin /raft"]
    stored.unpack(data_root / "stored", monkeypatch)
    cluster = make_cluster(0, *content["options"])
    cluster.admin_key = content["keys"]["admin"]
    cluster.add(data_dir=data_root / "stored")
    cluster.add()
    cluster.add()
    cluster.settle()[1].kill9()
    cluster.settle()
    assert differences(content["answers"], ask_all(cluster[2], content)) == []
    go_on(cluster[3], content)


@pytest.mark.hooks
def test_the_level_rises_with_the_last_member_and_bars_older_releases(cluster):
    def restart(node, environment):
        cluster[node].environment = environment
        cluster[node].restart()

    def levels():
        return {cluster.get(broker, "/cluster")["feature_level"] for broker in cluster.running}

    (old,) = levels()
    with Traffic(cluster) as traffic:
        for node, release in (1, NEXT_RELEASE), (1, {}), (1, NEXT_RELEASE), (2, NEXT_RELEASE):
            restart(node, release)
            cluster.settle()
        assert cluster[3].stop() == 0  # it counts while it is down
        traffic.advance()
        assert levels() == {old}
        restart(3, NEXT_RELEASE)
        cluster.until(lambda: levels() == {old + 1})

    refusal = f"the cluster has feature level {old + 1}; this program knows level {old}"
    with pytest.raises(BrokerFailed, match=refusal):
        cluster.add()
    for end in cluster[3].kill9, cluster[3].stop:  # the level is in its journal, then in a snapshot
        end()
        cluster[3].environment = {}
        assert cluster[3].start(ready=False).wait_exit() == 1
        assert refusal in cluster[3].log_text()
        restart(3, NEXT_RELEASE)
    traffic.judge()
