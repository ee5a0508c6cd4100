# SPDX-License-Identifier: Apache-2.0
"""A redrive whose coordinator fails while it sends jobs."""
import concurrent.futures

from harness.dead_letters import enable, wait_for_dead
from harness.queues import ack, take
from harness.recovery import offset_partition
from harness.waiting import until

ROUTE = "/groups/workers/redrive"


def test_a_change_of_coordinator_loses_no_job_and_repeats_at_most_a_page(make_cluster):
    cluster = make_cluster(3)
    client, jobs = cluster[1].client(), [f"{number:600}" for number in range(600)]
    client.create_topic("jobs")
    enable(client)
    take(client)
    client.produce("jobs", *jobs)
    for dead in range(100, 601, 100):
        assert ack(client, take(client, 100, wait_ms=10000), "reject").status == 200
        wait_for_dead(client, dead)
    # Each job now needs a produce of its own.
    assert client.put("/topics/jobs/config", {"max_message_bytes": 1024}).status == 200
    coordinator = cluster.settle().leader("$offsets", offset_partition("workers.redrive"))
    one, other = (node.client() for node in cluster if node is not coordinator)

    def finish(through):
        until(lambda: not through.post(ROUTE, {}).json.keys() & {"error", "cursor"})

    with concurrent.futures.ThreadPoolExecutor(1) as pool:
        first = pool.submit(finish, one)
        assert other.consume("jobs", offset=600, wait_ms=25000)["records"]
        coordinator.kill9()
        finish(other)
        first.result()
    finish(other)
    sent = other.values("jobs")[600:]
    assert set(sent) == set(jobs)
    assert len(sent) <= 600 + 200
