# SPDX-License-Identifier: Apache-2.0
"""What the Helm chart's hooks need: a reserved stop, a stop of all nodes, the check for members,
and the login with the cluster key."""
import concurrent.futures
import contextlib
import hmac
import http.client
import re
import secrets
import ssl
import subprocess
import time
from collections.abc import Callable

from harness.broker import esk_binary
from harness.certificates import Authority
from harness.clock import set_clock
from harness.cluster import Cluster
from harness.maintenance import await_ready
from harness.waiting import until

RESERVE = "/cluster/may-stop/reservation"


def await_permission(*brokers):
    for broker in brokers:
        broker.esk("cluster", "may-stop", str(broker.node), "--wait")


def test_one_node_has_the_reservation_until_it_is_back(cluster):
    await_permission(*cluster)
    await_permission(*cluster)  # A question has no effect.
    with concurrent.futures.ThreadPoolExecutor() as pool:
        answers = list(pool.map(lambda broker: broker.client().post(RESERVE), cluster))
    assert sorted(answer.status for answer in answers) == [200, 503, 503]
    holder, other, _ = sorted(cluster, key=lambda broker: answers[broker.node - 1].status)
    assert holder.client().post(RESERVE).json == {"may_stop": True, "reserved": True}

    other.restart()  # The reservation is stored.
    await_ready(other)
    for options in [], ["--reserve"], ["--reserve", "--brief"]:
        refused = other.esk("cluster", "may-stop", *options, check=False)
        assert refused.returncode == 1
        assert "--brief" in options or re.search(
            rf"node {holder.node}\)? has reserved its stop until \d{{4}}-", refused.stdout)
    assert "reserved_node" not in holder.client().get("/cluster/may-stop/partitions").json
    assert other.client().post(RESERVE).status == 503

    holder.restart()
    other.esk("cluster", "may-stop", "--reserve", "--max-wait=50s")  # This is below the bound.
    assert holder.client().post(RESERVE).status == 503
    assert other.esk("cluster", "may-stop", "1", "--reserve", check=False).returncode == 2


def test_a_caller_that_waits_gets_the_reservation(cluster: Cluster) -> None:
    await_permission(*cluster)
    assert cluster[1].esk("cluster", "may-stop", "--wait").stdout == "the node may stop\n"
    assert cluster[2].esk("cluster", "may-stop", "--max-wait=1ms", check=False).returncode == 1


def test_a_caller_without_the_right_to_reserve_only_asks(
        make_cluster: Callable[..., Cluster]) -> None:
    for broker in make_cluster(3, "--auth=required"):
        broker.esk("cluster", "may-stop", "--brief", "--max-wait=30s")


def test_a_reservation_ends_after_a_minute(cluster, monkeypatch):
    cluster[1].esk("cluster", "may-stop", "--reserve", "--wait")
    set_clock(monkeypatch, time.time() + 62)
    await_ready(cluster[2].restart())
    cluster[2].esk("cluster", "may-stop", "--reserve", "--max-wait=30s")


def test_only_an_admin_shortens_the_wait_of_the_last_node(make_cluster):
    cluster = make_cluster(3, "--auth=required")
    last, key = cluster[1], f"--cluster-key={cluster.key_file}"
    reader = last.admin().post("/admin/keys", {
        "name": "reader", "acls": [{"action": "read", "topic_prefix": "*"}]}).json["secret"]
    for path in RESERVE, "/cluster/may-stop/override":
        assert [last.client(key=each).post(path).status for each in (None, reader)] == [401, 403]
    hook = ["cluster", "may-stop", "--brief", "--reserve", key]
    last.esk(*hook, "--wait")

    servers = f"--server={cluster[2].url},{last.url}"
    cluster[2].kill9()
    cluster[3].kill9()
    until(lambda: last.esk(*hook, check=False).returncode == 1)
    assert last.esk("cluster", "allow-stop", check=False).returncode == 1
    assert last.esk(*hook, check=False).returncode == 1
    assert last.esk("cluster", "allow-stop", servers, key, check=False).returncode == 1
    allowed = last.esk("cluster", "allow-stop", servers, key, "--best-effort")
    assert allowed.stdout == f"the node at {last.address} may stop for two minutes\n"
    last.esk(*hook)


def test_only_the_cluster_key_replaces_a_client_certificate(make_cluster, tmp_path):
    """Authentication is off, so the certificates are the listener's only protection."""
    authority = Authority(tmp_path)
    pair, cluster = authority.server(), make_cluster(0)
    broker = cluster.add("--listener", "name=mutual,protocol=http,bind=127.0.0.1:0,"
                         f"tls-cert={pair.certificate},tls-key={pair.key},"
                         f"tls-client-ca={authority.certificate},tls-client-users=on")
    address = broker.wait_for_event("listening", listener="mutual")["address"]
    context = ssl.create_default_context(cafile=authority.certificate)
    for path in RESERVE, "/cluster/may-stop/override":
        client = http.client.HTTPSConnection(address, context=context)
        with contextlib.closing(client):
            client.request("POST", path, headers={"Authorization": f"Bearer cluster-key.{0:064}"})
            assert client.getresponse().status == 401
    for command in ["allow-stop", "--yes"], ["check-removed", "esker-3"]:
        broker.esk("cluster", *command, f"--server=https://{address}", "--insecure",
                   f"--cluster-key={cluster.key_file}")


def test_a_long_wait_sends_no_expired_token(make_cluster):
    """A rescue ends all tokens, as a minute does."""
    cluster = make_cluster(3, "--auth=required")
    broker, key = cluster[1], f"--cluster-key={cluster.key_file}"
    cluster[3].kill9()
    until(lambda: broker.client().get("/cluster/may-stop").status == 503)
    with subprocess.Popen([esk_binary(), "cluster", "may-stop", "--brief", "--reserve", key,
                           "--max-wait=60s", f"--server={broker.url}"],
                          stderr=subprocess.PIPE, text=True) as hook:
        assert "waiting" in hook.stderr.readline()
        broker.esk("key", "rescue", cluster.key_file)
        cluster[3].start()
        hook.communicate()
    assert hook.returncode == 0
    broker.esk("topic", "create", "last", key)
    broker.wait_for_event("audit", target="last")
    assert not [line for line in broker.events("audit") if "does not match" in str(line)]


def test_names_are_checked_against_the_members(make_cluster, monkeypatch):
    cluster = make_cluster(0)
    first, _, _, fourth = (cluster.add(f"--node-name=esker-{number}") for number in range(4))
    cluster.settle()
    first.esk("cluster", "check-removed", "esker-4", "esker")
    monkeypatch.setenv("ESK_NODES", "esker-4 esker-3")
    refused = first.esk("cluster", "check-removed", "--remedy=try later", check=False)
    assert refused.returncode == 1 and "first run esk cluster remove 4" in refused.stderr
    assert refused.stderr.endswith("esk: try later\n")
    first.esk("cluster", "remove", "esker-3", "--wait")
    first.esk("cluster", "check-removed")

    assert fourth.wait_exit() == 1
    for node in 1, 2, 3:
        cluster[node].kill9()
    assert "no node can tell" in first.esk("cluster", "check-removed", check=False).stderr
    monkeypatch.delenv("ESK_NODES")
    first.esk("cluster", "check-removed")


def test_the_cluster_key_logs_in_on_one_node(make_cluster, tmp_path):
    cluster = make_cluster(2, "--auth=required")
    broker, key = cluster[1], bytes.fromhex(cluster.key_file.read_text())
    broker.esk("topic", "create", "orders", f"--cluster-key={cluster.key_file}")
    broker.wait_for_event("audit", source="cluster_key", target="orders")
    (tmp_path / "other.key").write_text(secrets.token_hex(32))
    refused = broker.esk("topic", "list", f"--cluster-key={tmp_path}/other.key", check=False)
    assert refused.returncode == 1 and "does not match" in refused.stderr

    challenge = broker.client().get("/admin/rescue").json["challenge"]
    login, rescue = (hmac.new(key, f"esker {label} {challenge}".encode(), "sha256").hexdigest()
                     for label in ("login", "rescue"))
    assert [node.client(key=f"cluster-key.{proof}").get("/admin/keys").status for node, proof in [
        (broker, login), (broker, login), (broker, rescue), (cluster[2], login)]] == [
        200, 200, 401, 401]
    assert broker.client().post("/admin/rescue", {"proof": login}).status == 403
    assert len(broker.admin().get("/admin/keys").json["keys"]) == 1


def test_a_chosen_secret_is_not_taken_for_a_record_key(make_broker):
    broker = make_broker("--auth", "required")
    for key, warns in (secrets.token_hex(32), False), ("customer-17", True):
        said = broker.esk("consume", "orders", "--key", key, check=False).stderr
        assert ("401" in said) != warns
        assert ("does not select records" in said) == warns
