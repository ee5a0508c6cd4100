# SPDX-License-Identifier: Apache-2.0
"""ACLs in a cluster that has a paused node, or that is upgraded from the release 817bc27."""
import concurrent.futures
import signal

from harness.access import Admin, User
from harness.broker import pause
from harness.cluster import Cluster
from harness.kafka_errors import Errors
from harness.recovery import offset_partition
from harness.releases import released_broker
from harness.transactions import Producer
from harness.waiting import until

DENY = {"permission": "deny", "principal": "User:eve", "operation": "read",
        "resource_type": "topic", "resource_name": "orders"}


def test_taking_rights_away_names_the_nodes_that_lack_the_change(make_cluster):
    cluster = make_cluster(3, "--auth", "required")
    admin = Admin(cluster[1], cluster.admin_key)
    admin.add_user("granted", "read:orders")
    admin.allow("allowed", "Read", "topic", "orders")
    pause(cluster[3].process)
    try:
        requests = [("/admin/acls", {"acls": [DENY]})] * 2 + [
            ("/admin/acls/delete", {"filters": [{"principal": f"User:{name}"}]})
            for name in ("granted", "allowed")]
        with concurrent.futures.ThreadPoolExecutor(len(requests)) as pool:
            for answer in pool.map(
                    lambda each: cluster[1].client(key=admin.secret).post(*each), requests):
                assert (answer.status, answer.json["missing_nodes"]) == (202, [3])
        cluster[1].wait_for_event("acls-not-confirmed", node=3)
    finally:
        cluster[3].process.send_signal(signal.SIGCONT)
    until(lambda: admin.http.post("/admin/acls", {"acls": [DENY]}).status == 200)


def test_an_upgrade_protects_what_the_release_used_through_acls(make_broker, data_root, request):
    cluster = Cluster(make_broker, data_root, "--auth", "required")
    request.addfinalizer(cluster.close)
    release = released_broker("817bc27")
    for _ in range(3):
        cluster.add(program=release)
    admin = Admin(cluster.settle()[1], cluster.admin_key)
    admin.http.create_topic("orders")
    billing, eve = (admin.add_user(name, "write:orders") for name in ("billing", "eve"))
    admin.allow("billing", "Read", "group", "*")
    admin.allow("billing", "Write", "transactional_id", "*")
    admin.deny(eve.key_id, "All", "topic", "orders.eu")
    eve = admin.add_user("eve", "write:orders", replaces=eve.key_id)

    def uses(user):
        coordinator = cluster.leader("$offsets", offset_partition("tx"))
        commit = {"topic": "orders", "partition": 0, "offset": 0}
        return (User(cluster[1], user.secret).http.post("/groups/g/commit", commit).status,
                Producer(User(coordinator, user.secret).kafka, "tx").code)

    def run(program, *nodes):
        for node in nodes:
            cluster[node].program = program
            cluster[node].restart()
        return Admin(cluster.settle()[1], cluster.admin_key)

    allowed, refused = (200, Errors.NONE), (403, Errors.TRANSACTIONAL_ID_AUTHORIZATION_FAILED)
    on_subject = {"acls": [DENY | {"resource_type": "subject"}]}
    assert uses(billing) == allowed
    assert run(None, 1).http.post("/admin/acls", on_subject).status == 409
    assert uses(billing) == allowed
    assert cluster[1].client(key=eve.secret).get("/topics/orders.eu").status == 403
    run(release, 1)
    admin = run(None, 1, 2, 3)
    until(lambda: admin.http.post("/admin/acls", on_subject).status == 200)
    assert (uses(eve), uses(billing)) == (refused, allowed)
    assert admin.remove("*") == 2
    assert uses(eve) == uses(billing) == refused
